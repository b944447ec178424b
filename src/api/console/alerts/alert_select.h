/* Selects the alerts that match a query, and determines the state of each: unacknowledged, acknowledged, silenced or
 * ended. Most routes of the console get their alerts in this way. A selection is based on a *listing*
 * (alerts/state/listing/list.h), which is a copy of all alerts that are open or ended within the last hour.
 *
 * Ownership: the alerts are valid from alert_select() to alert_select_done(). The arena is the caller's. Threads: use
 * it only on HTTP threads that may block; a selection is used by one thread. */
#ifndef KAP_API_CONSOLE_ALERT_SELECT_H
#define KAP_API_CONSOLE_ALERT_SELECT_H

#include "alerts/state/listing/filter.h"
#include "alerts/silences/silences.h"
#include "api/console/alerts/alert_fold.h"

struct alert_selection {
    const struct kap_api *api;
    struct kap_arena *arena;
    /* All listed alerts, including those that the query did not select. */
    struct kap_listing *listing;
    /* The scripts that were evaluated to describe the alerts (tasks/rule_facts.h). */
    struct kap_map *rule_cache;
    /* Wall-clock time when the selection was made. */
    int64_t now_ns;
    /* The selected alerts, in no order. */
    struct alert_item *items;
    size_t n, cap;
    /* Number of alerts by state and level that match `filter`, `task` and `topic`, whether or not `states` and `levels`
     * select them. */
    size_t counts[KAP_ALERT_SILENCED + 1][KAP_LEVEL_CRITICAL + 1];
    /* The query's filter expression, parsed. */
    struct kap_alert_filter *filter;
    /* The query's wildcard patterns. An empty one matches everything. */
    struct kap_str task, topic;
    /* The query's name of an alert, or an empty text. */
    struct kap_str name;
    /* Bit sets of the states and levels to select. */
    unsigned states, levels;
    /* The selection holds the lock of the incidents, which the functions of alert_incident.h take. */
    bool holds_incidents_lock;
};

/* Makes a listing, and selects the alerts that match `q`. If `q` is NULL, nothing is selected, and only `listing` is of
 * use. Returns KAP_EINVAL for an invalid query. After a success, call alert_select_done(). */
enum kap_status alert_select(const struct kap_api *api, const struct kap_alert_query *q, struct kap_arena *arena,
                             struct alert_selection *ret, struct kap_error *err);
void alert_select_done(struct alert_selection *s);
/* Releases the lock of the incidents early, if the selection holds it. The items stay valid, but pointers to incidents
 * do not. */
void alert_unlock_incidents(struct alert_selection *s);

/* Returns whether the parameter `fold` names a single row, by its key or by an incident's ID, instead of a way to
 * group. */
bool alert_is_row_key(struct kap_str fold);

/* Returns the item of an alert: its state, and who has acknowledged it. */
struct alert_item alert_make_item(const struct alert_selection *s, const struct kap_listed_alert *a);

/* Returns an event that stands for the alert in this topic, as kap_listed_alert_as_event() does for its main
 * topic. */
struct kap_event alert_as_event(const struct kap_listed_alert *a, const struct kap_sym *topic);

/* Writes "escalation": for each on-call schedule of the alerts of a row, its current round and step, and the steps
 * still to come. */
void alert_write_escalations(const struct alert_selection *s, const struct alert_row *row, struct kap_json *j);
/* Writes a row as a JSON object. `latest` is the event of a single alert whose details are wanted, or NULL. This
 * function and the next two are in alert_json.c. */
void alert_write_row(const struct alert_selection *s, const struct alert_row *row, const struct kap_event *latest,
                     struct kap_json *j);
/* Does the same without the texts of alert_texts.h, and leaves the object open. */
void alert_begin_row(const struct alert_selection *s, const struct alert_row *row, const struct kap_event *latest,
                     struct kap_json *j);
/* Writes the members "tags" and "fields" of an alert into the current JSON object. */
void kap_alert_write_data(const struct kap_listed_alert *a, struct kap_json *j);

#endif
