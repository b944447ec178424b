/* The alerts of all topics for users: filtered, folded, sorted and paged. GET /alerts/events answers with it, and
 * the page's first rows come from it.
 * Ownership: results are in the caller's arena. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_ALERT_LIST_H
#define KAP_API_CONSOLE_ALERT_LIST_H

#include "alerts/state/event.h"
#include "api/v1/api.h"

struct kap_alert_query {         /* all zero: what is free and taken, all levels, the first 50 rows, not folded */
    struct kap_str filter;       /* alerts/state/filter.h */
    struct kap_str state, level; /* lists with commas */
    struct kap_str task, topic;  /* patterns */
    struct kap_str fold;         /* "true", "incident", or the key of a folded row: what is in it */
    size_t offset, limit;
};

enum kap_alert_state { KAP_ALERT_UNACKNOWLEDGED, KAP_ALERT_ACKNOWLEDGED, KAP_ALERT_ENDED, KAP_ALERT_SILENCED };

struct kap_alert_row {
    enum kap_alert_state state;
    enum kap_level level, worst; /* was: of one that ended, the highest that it had */
    struct kap_str topic, id, task, message;
    int64_t open_ns, level_ns, ended_ns; /* 0: does not apply */
    struct kap_str ack_by, ack_note;     /* "": none */
    int64_t ack_ns;
    struct kap_str notified_handler; /* handler of the latest notification that arrived; "": there was none */
    int64_t notified_ns;
    size_t count;                           /* alerts */
    struct kap_str incident, incident_name; /* of several alerts that are one row; else "" */
};

struct kap_alert_list {
    struct kap_alert_row *rows;
    size_t n, total;
    size_t counts[KAP_ALERT_SILENCED + 1][KAP_LEVEL_CRITICAL + 1];
    struct kap_str json; /* the whole answer as GET /alerts/events gives it, in one line */
};

/* KAP_EINVAL says what is wrong with the query. */
enum kap_status kap_alert_list(const struct kap_api *api, const struct kap_alert_query *q, struct kap_arena *arena,
                               struct kap_alert_list *ret, struct kap_error *err);

#endif
