/* Which alerts a query means. They are valid from alert_select() to alert_select_done().
 * Ownership: the arena is the caller's. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_ALERT_SELECT_H
#define KAP_API_CONSOLE_ALERT_SELECT_H

#include "alerts/state/filter.h"
#include "alerts/silences/silences.h"
#include "api/console/alert_fold.h"

struct alert_selection {
    const struct kap_api *api;
    struct kap_arena *arena;
    struct kap_listing *listing;
    int64_t now_ns;
    struct alert_item *items;
    size_t n, cap;
    size_t counts[KAP_ALERT_SILENCED + 1][KAP_LEVEL_CRITICAL + 1];
    /* of the query */
    struct kap_alert_filter *filter;
    struct kap_str task, topic;
    unsigned states, levels;   /* bits */
    bool holds_incidents_lock; /* they are locked: see alert_incident.h */
};

/* NULL instead of a query: nothing is selected. */
enum kap_status alert_select(const struct kap_api *api, const struct kap_alert_query *q, struct kap_arena *arena,
                             struct alert_selection *ret, struct kap_error *err);
void alert_select_done(struct alert_selection *s);
/* The items stay valid, the incidents of rows do not. */
void alert_unlock_incidents(struct alert_selection *s);

/* Whether the parameter `fold` is the key of one row. */
bool alert_is_row_key(struct kap_str fold);

/* Its state, and the user who has taken it. */
struct alert_item alert_make_item(const struct alert_selection *s, const struct kap_listed_alert *a);

/* An event for silences and matchers. */
struct kap_event alert_as_event(const struct kap_listed_alert *a, const struct kap_sym *topic);

/* Rows as JSON objects; `details`: those of one alert, or NULL. */
void alert_write_row(const struct alert_selection *s, const struct alert_row *row, const struct kap_str *details,
                     struct kap_json *j);
/* Tags and fields, as members of the object that is open. */
void kap_alert_write_data(const struct kap_listed_alert *a, struct kap_json *j);

#endif
