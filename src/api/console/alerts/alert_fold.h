/* Folding: shows many related alerts as one row of the alert list, for example all alerts of a task with dc=ams. It
 * affects only the display, not notifications. A *row* here is a line of that list, not a row of the alert table.
 *
 * Three or more alerts are folded if they have the same task, level, state and acknowledging user, each reached its
 * level within a minute of the previous one, and they share a *pair*: a tag with a value. A folded row has a *key*, by
 * which a later request finds it again.
 *
 * Ownership: results are in the caller's arena, or borrowed from the selection of alerts (alert_select.h) and valid as
 * long as it is. Threads: no shared state. */
#ifndef KAP_API_CONSOLE_ALERT_FOLD_H
#define KAP_API_CONSOLE_ALERT_FOLD_H

#include "alerts/state/listing/list.h"
#include "api/console/alerts/alert_list.h"

struct alert_pair;   /* A tag with a value. It is private to alert_fold.c. */
struct kap_incident; /* Defined in alerts/incidents/incidents.h. */

/* An alert with the state in which the list shows it. */
struct alert_item {
    const struct kap_listed_alert *alert;
    enum kap_alert_state state;
    /* The alert's level; for an alert that has ended, the highest level that it had. */
    enum kap_level level;
    /* Who has acknowledged the alert (or had, when it ended), and their note. Empty if nobody has. */
    struct kap_str ack_by, ack_note;
    /* When the alert was acknowledged, or 0. */
    int64_t ack_ns;
    /* The pairs of the alert's tags, terminated by NULL. alert_fold_items() sets them. */
    struct alert_pair **pairs;
};

/* One line of the list: a single alert, a folded row, or an incident (alert_incident.h). */
struct alert_row {
    /* The row's part of the array of items. In a folded row, the alert that began first comes first. */
    struct alert_item *items;
    /* Number of items; 1 for a single alert. */
    size_t n;
    /* The pair that the alerts of a folded row share; NULL for other rows. */
    const struct alert_pair *pair;
    /* The incident, if the rows were grouped by incident; else NULL. */
    const struct kap_incident *incident;
};

/* Folds the items, and returns the rows and their number. Reorders `items`, so that each row is a contiguous part of
 * them. */
struct alert_row *alert_fold_items(struct alert_item *items, size_t n, struct kap_arena *arena, size_t *ret_n);

/* A summary of the tags in a folded row. */
struct alert_fold_summary {
    /* The tag and the value by which the row was folded. */
    const struct kap_sym *tag;
    struct kap_str value;
    /* The tag with the most different values, such as "host"; NULL if no tag has more than one. */
    const struct kap_sym *varying_tag;
    /* Number of different values of `varying_tag`. */
    size_t nvalues;
    /* When the last alert of the row reached its level. */
    int64_t last_ns;
    /* `all` has the pairs that every alert of the row has. `some` has the most frequent of the other pairs that at
     * least three alerts have. */
    struct alert_shared_pair {
        const struct kap_sym *tag;
        struct kap_str value;
        /* Number of the row's alerts that have this tag value. */
        size_t count;
    } all[64], some[8];
    size_t nall, nsome;
};

/* Summarizes a folded row that alert_fold_items() has returned. */
void alert_fold_summarize(const struct alert_row *row, struct alert_fold_summary *ret);

/* Returns the key of a folded row. The key still finds the row after more alerts have joined it. */
struct kap_str alert_fold_make_key(const struct alert_row *row, struct kap_arena *arena);
/* A decoded key. */
struct alert_fold_key {
    /* The task, the name of the level, and the value of `tag`. */
    struct kap_str task, level, value;
    /* The tag by which the row was folded; NULL if the server does not know that tag name, so no alert matches. */
    const struct kap_sym *tag;
    /* When the first alert of the row reached its level, in seconds since 1970. */
    int64_t began_s;
};

/* Decodes a key, with its texts in `arena`. Returns false if it is invalid. */
bool alert_fold_parse_key(struct kap_str key, struct kap_arena *arena, struct alert_fold_key *ret);
/* Returns whether the alert has the key's task and tag value. Level and time are not compared. */
bool alert_fold_key_matches(const struct alert_fold_key *key, const struct kap_listed_alert *a);
/* Keeps only the items that have the key's task, level and tag value and began together around its time, and updates
 * `*n`. This includes alerts that the list shows in another row. Returns KAP_EINVAL for an invalid key. */
enum kap_status alert_fold_keep_matching(struct kap_str key, struct alert_item *items, size_t *n,
                                         struct kap_arena *arena, struct kap_error *err);
/* Keeps only the items that a folded list of these items shows in the key's row, and updates `*n`. If that row does not
 * exist any more, keeps the matching alerts that are shown singly. Returns KAP_EINVAL for an invalid key. */
enum kap_status alert_fold_keep_row(struct kap_str key, struct alert_item *items, size_t *n, struct kap_arena *arena,
                                    struct kap_error *err);

#endif
