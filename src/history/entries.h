/* The entries of the history of alerts and deliveries, and queries for them.
 * Ownership: what a callback gets is borrowed for the call. */
#ifndef KAP_HISTORY_ENTRIES_H
#define KAP_HISTORY_ENTRIES_H

#include "alerts/state/list.h"
#include "base/uuid.h"

/* What open web pages are informed of. */
enum kap_change_kind {
    KAP_CHANGE_ALERTS,
    KAP_CHANGE_DELIVERIES,
    KAP_CHANGE_SILENCES,
    KAP_CHANGE_HANDLERS,
    KAP_CHANGE_MEMBERS
};

/* A change of an alert's level, as it was then; its texts are borrowed for the call. */
struct kap_recorded_change {
    struct kap_listed_alert alert;
    int64_t at_ns; /* wall clock */
    bool silenced; /* no notification was sent */
};

/* How an attempt at a handler ended. */
struct kap_attempt_result {
    int64_t at_ns, took_ns;
    int status; /* of HTTP; 0: none */
    struct kap_str answer, error;
};

/* A delivery that ended. */
struct kap_recorded_delivery {
    struct kap_str topic, event, handler, kind, message;
    enum kap_level level;
    int64_t time_ns, since_ns; /* of the event's data; when it came, by the wall clock */
    uint64_t attempts;
    bool sent; /* false: it was given up */
    struct kap_attempt_result last;
    struct kap_str member; /* that has made it; "": this one */
};

/* What a notification said, without secrets. */
struct kap_history_message {
    struct kap_str topic, event, handler;
    int64_t ended_ns, time_ns; /* as the delivery has them */
    struct kap_str to, text;   /* "POST https://..." or ""; its beginning */
    size_t bytes;              /* of all of it */
};

enum { KAP_HISTORY_DAYS = 7 };
struct kap_history_task { /* what a task has alerted */
    struct kap_str task;
    uint64_t alerts; /* changes to another level than OK, since ever */
    int64_t last_ns;
    struct kap_history_day {
        int64_t number; /* since the epoch; 0: nothing */
        uint32_t alerts, ended, brief;
        uint32_t messages;    /* notifications that this member sent to people */
    } days[KAP_HISTORY_DAYS]; /* in no order; the latest that had any */
};

enum { KAP_HISTORY_HOURS = 24 };
struct kap_handler_health { /* how a handler does */
    struct kap_str topic, handler;
    struct kap_attempt_result last;
    int64_t failing_since_ns; /* since when; 0: it does not */
    struct kap_history_hour {
        uint32_t sent, given_up;
    } hours[KAP_HISTORY_HOURS]; /* the last ones, the present hour at the end */
};

struct kap_history_note { /* a line of the log about the cluster */
    int64_t at_ns;
    struct kap_str level, text, fields; /* "info"; the last an object in JSON */
};

struct kap_history_query {
    int64_t from_ns, to_ns;
    struct kap_str event, topic, task, handler; /* "": any; a change has a task, a delivery a handler */
    /* Deliveries are this member's own. With `with_absent` also those of all members that are not in `present`. */
    bool with_absent;
    kap_uuid *present;
    size_t npresent;
};

#endif
