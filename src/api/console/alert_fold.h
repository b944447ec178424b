/* Alerts that belong together as one row: of one task, level and state, begun within a minute one after the other, with the value of a tag
 * in common; three or more. For the eye only.
 * Ownership: everything is in the caller's arena, or borrowed from the board while that is locked. Threads: none of its own. */
#ifndef KAP_API_CONSOLE_ALERT_FOLD_H
#define KAP_API_CONSOLE_ALERT_FOLD_H

#include "alerts/state/list.h"
#include "api/console/alert_list.h"

struct alert_pair;   /* a tag with a value */
struct kap_incident; /* alerts/incidents/incidents.h */

struct alert_item {
    const struct kap_listed_alert *alert;
    enum kap_alert_state state;
    enum kap_level level;            /* of one that ended the highest that it had */
    struct kap_str ack_by, ack_note; /* the user who has taken it, now or before; "": none */
    int64_t ack_ns;
    struct alert_pair **pairs; /* of its tags; alert_fold_items() sets them */
};

struct alert_row {
    struct alert_item *items; /* the one that began first is first */
    size_t n;                 /* 1: not folded */
    const struct alert_pair *pair;
    const struct kap_incident *incident; /* of rows that are one each; else NULL */
};

/* Sorts the items by what folds, and returns the rows, which are parts of them. */
struct alert_row *alert_fold_items(struct alert_item *items, size_t n, struct kap_arena *arena, size_t *ret_n);

struct alert_fold_summary {
    const struct kap_sym *tag;
    struct kap_str value;
    const struct kap_sym *varying_tag; /* the tag that differs most; NULL: none does */
    size_t nvalues;                    /* that it has */
    int64_t last_ns;                   /* when the latest one began */
    struct alert_shared_pair {
        const struct kap_sym *tag;
        struct kap_str value;
        size_t count;
    } all[64], some[8]; /* what all have in common, and what three or more do */
    size_t nall, nsome;
};
void alert_fold_summarize(const struct alert_row *row, struct alert_fold_summary *ret);

/* What finds the row again, also when others have joined it. */
struct kap_str alert_fold_make_key(const struct alert_row *row, struct kap_arena *arena);
struct alert_fold_key { /* what a key says */
    struct kap_str task, level, value;
    const struct kap_sym *tag; /* NULL: no alert has it any more */
    int64_t began_s;
};
bool alert_fold_parse_key(struct kap_str key, struct kap_arena *arena, struct alert_fold_key *ret);
/* of that task, with that tag value */
bool alert_fold_key_matches(const struct alert_fold_key *key, const struct kap_listed_alert *a);
/* Leaves the items that have what the key names, also those that another row shows. KAP_EINVAL: it is no key. */
enum kap_status alert_fold_keep_matching(struct kap_str key, struct alert_item *items, size_t *n,
                                         struct kap_arena *arena, struct kap_error *err);
/* Leaves the items of the one row that alert_fold_items() makes for the key: what a list of the same selection shows in it. KAP_EINVAL: it is no key. */
enum kap_status alert_fold_keep_row(struct kap_str key, struct alert_item *items, size_t *n, struct kap_arena *arena,
                                    struct kap_error *err);

#endif
