/* The alert list that users see: the alerts of all topics, filtered, grouped into rows, sorted and paged. It is the
 * response of GET /alerts/events, and the console's page is rendered from it on the server. A *row* is one alert, one
 * incident, or a folded row of related alerts (alert_fold.h).
 *
 * Ownership: results are in the caller's arena. Threads: use it only on HTTP threads that may block. */
#ifndef KAP_API_CONSOLE_ALERT_LIST_H
#define KAP_API_CONSOLE_ALERT_LIST_H

#include "alerts/state/events/event.h"
#include "api/v1/api.h"

/* The most rows of one page. Each page costs a pass over all alerts, so a long list is read in a few large pages. */
enum { KAP_ALERT_PAGE_ROWS = 25000 };

/* The parameters of a list. A zeroed query means the first 50 unacknowledged and acknowledged alerts of all levels, one
 * in each row. */
struct kap_alert_query {
    /* A filter expression in the syntax of alerts/state/listing/filter.h. */
    struct kap_str filter;
    /* Comma-separated names of the states and of the levels to list. */
    struct kap_str state, level;
    /* Wildcard patterns for the task and for any topic of an alert. */
    struct kap_str task, topic;
    /* How to group: "true" folds related alerts, and "incident" makes one row for each incident. The key of a folded
     * row or the ID of an incident lists the alerts in it, by default in all states. */
    struct kap_str fold;
    /* Keeps only the alerts for which this text may stand in a command: as their ID, TOPIC/ID or name. */
    struct kap_str name;
    /* Keeps only the alerts of the incident with this ID, however they are grouped. */
    struct kap_str incident;
    /* The number of rows to skip, and the most to return. A `limit` of 0 means 50. */
    size_t offset, limit;
};

/* The state of an alert, in the order in which the list shows them. The API calls the first two "free" and "taken". An
 * inhibited alert counts as silenced. */
enum kap_alert_state { KAP_ALERT_UNACKNOWLEDGED, KAP_ALERT_ACKNOWLEDGED, KAP_ALERT_ENDED, KAP_ALERT_SILENCED };

/* One row of the list. Except for `level` and the last three, its fields describe the row's first alert. */
struct kap_alert_row {
    enum kap_alert_state state;
    /* The highest current level of the row's alerts, and the highest one since its first alert left OK. */
    enum kap_level level, worst;
    struct kap_str topic, id, task, message;
    /* The ID and the message, or the texts that replace them for people. */
    struct kap_str title, summary;
    /* When the alert left OK, reached its level, and ended. `ended_ns` is 0 while it is open. */
    int64_t open_ns, level_ns, ended_ns;
    /* Who has acknowledged the alert, and their note. Empty if nobody has. */
    struct kap_str ack_by, ack_note;
    /* When the alert was acknowledged. */
    int64_t ack_ns;
    /* The handler that was most recently notified with success; empty if there is none. */
    struct kap_str notified_handler;
    /* When that handler was notified. */
    int64_t notified_ns;
    /* Number of alerts in the row. */
    size_t count;
    /* ID and name of the incident, if the row is an incident of several alerts; else empty. */
    struct kap_str incident, incident_name;
};

/* One page of the list. */
struct kap_alert_list {
    struct kap_alert_row *rows;
    /* Number of rows on this page, and on all pages. */
    size_t n, total;
    /* Number of alerts by state and level that match the query's `filter`, `task` and `topic`. */
    size_t counts[KAP_ALERT_SILENCED + 1][KAP_LEVEL_CRITICAL + 1];
    /* The complete response of GET /alerts/events, as one line of JSON. */
    struct kap_str json;
};

/* Makes the page that the query asks for. Returns KAP_EINVAL if the query is invalid, and KAP_ENOTFOUND if it names an
 * unknown incident. */
enum kap_status kap_alert_list(const struct kap_api *api, const struct kap_alert_query *q, struct kap_arena *arena,
                               struct kap_alert_list *ret, struct kap_error *err);

#endif
