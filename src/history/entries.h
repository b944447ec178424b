/* The types in which the alert history (history.h) returns its contents to the API and the web console, and the query
 * that selects them. The history records changes of alert levels and deliveries. A delivery is the sending of one event
 * to one handler, in one or more attempts.
 *
 * Ownership: these structs are passed to callbacks. They and their strings are valid only during the call. */
#ifndef KAP_HISTORY_ENTRIES_H
#define KAP_HISTORY_ENTRIES_H

#include "alerts/state/listing/list.h"
#include "base/numbers/uuid.h"

/* The kinds of live updates that are sent to open pages of the web console. */
enum kap_change_kind {
    KAP_CHANGE_ALERTS,
    KAP_CHANGE_DELIVERIES,
    KAP_CHANGE_SILENCES,
    KAP_CHANGE_HANDLERS,
    KAP_CHANGE_MEMBERS
};

/* A change of an alert's level, with the state that the alert had at that moment. */
struct kap_recorded_change {
    struct kap_listed_alert alert;
    int64_t at_ns; /* Wall-clock time of the change. */
    bool silenced; /* The alert was muted, so no notification was sent. */
};

/* Records a person's response to an alert, which is an acknowledgement, a handover or an escalation. */
struct kap_recorded_response {
    int64_t at_ns; /* Wall-clock time of the response. */
    /* The name of the person who has responded, and the note that this person has left. */
    struct kap_str by, note;
    /* The person to whom the alert was handed over. It is empty for an acknowledgement. */
    struct kap_str to;
    /* The person has moved the alert to its next step. `to` is empty then. */
    bool is_escalation;
};

/* The result of one attempt to deliver an event to a handler. */
struct kap_attempt_result {
    /* Wall-clock time at which the attempt ended, and its duration. */
    int64_t at_ns, took_ns;
    /* Status of the HTTP response, or 0 if there was none. */
    int status;
    /* The beginning of the response body, and the error message ("" after success). */
    struct kap_str answer, error;
};

/* A delivery that has ended, by success or by being given up. */
struct kap_recorded_delivery {
    /* The event's topic and ID, the handler's ID and kind (such as "slack"), and the event's message. */
    struct kap_str topic, event, handler, kind, message;
    enum kap_level level;
    /* Time of the event's data, and the wall-clock time at which the event arrived for delivery. */
    int64_t time_ns, since_ns;
    /* This is 0 for a *receipt*: what a service has reported later about a delivery that it had accepted, such as that
     * nobody answered a call. */
    uint64_t attempts;
    /* The delivery succeeded. Otherwise it was given up. */
    bool sent;
    /* The delivery has closed the alert's incident at a paging service, and has opened a new one. */
    bool has_reopened;
    /* The last attempt. */
    struct kap_attempt_result last;
    /* ID of the cluster member that made the delivery, or "" if it is from this member's own records. */
    struct kap_str member;
};

/* The text of a notification as it was sent, without secrets. */
struct kap_history_message {
    /* The event's topic and ID, and the handler's ID. */
    struct kap_str topic, event, handler;
    /* Wall-clock time at which the attempt ended, and the time of the event's data. They match those of the
     * delivery. */
    int64_t ended_ns, time_ns;
    /* The destination, such as "POST https://...", or ""; and the beginning of the text. */
    struct kap_str to, text;
    /* Length of the whole text. */
    size_t bytes;
};

/* Number of days for which the statistics of a task are kept. */
enum { KAP_HISTORY_DAYS = 7 };

/* Statistics on the alerts of one task. */
struct kap_history_task {
    struct kap_str task;
    /* Total number of changes to a level other than OK. */
    uint64_t alerts;
    /* Time of the latest such change. */
    int64_t last_ns;
    /* The counts of each day, in a ring indexed by the day's number modulo KAP_HISTORY_DAYS. An element may be unused
     * or left from an earlier week, so check its `number`. */
    struct kap_history_day {
        /* The day, counted from the epoch, or 0 if this element is unused. */
        int64_t number;
        /* Numbers of changes to a level other than OK, of recoveries, and of recoveries after less than five
         * minutes. */
        uint32_t alerts, ended, brief;
        /* Number of notifications that this member sent to people, as opposed to logs and programs. */
        uint32_t messages;
    } days[KAP_HISTORY_DAYS];
};

/* Number of hours for which the statistics of a handler are kept. */
enum { KAP_HISTORY_HOURS = 24 };

/* Statistics on the deliveries of one handler. */
struct kap_handler_health {
    struct kap_str topic, handler;
    /* The latest attempt. */
    struct kap_attempt_result last;
    /* Wall-clock time since which all attempts have failed, or 0 if the latest one succeeded. */
    int64_t failing_since_ns;
    /* The counts of deliveries in each of the last hours, ending with the current one. */
    struct kap_history_hour {
        uint32_t sent, given_up;
    } hours[KAP_HISTORY_HOURS];
};

/* A line of the server's log about the cluster, which the history keeps. */
struct kap_history_note {
    int64_t at_ns;
    /* The log level, such as "info"; the message; and its key-value pairs as a JSON object. */
    struct kap_str level, text, fields;
};

/* Selects entries of the history. */
struct kap_history_query {
    /* The range of wall-clock times, excluding `to_ns`. */
    int64_t from_ns, to_ns;
    /* Filters; an empty one matches everything. `task` applies only to changes, and `handler` not to changes. */
    struct kap_str event, topic, task, handler;
    /* Normally only this member's deliveries are returned. If this is set, so are the stored copies of the deliveries
     * of all members that are not listed in `present`. The caller asks the listed members directly. */
    bool with_absent;
    kap_uuid *present;
    size_t npresent;
    /* The deliveries include receipts (see struct kap_recorded_delivery), which must not be counted as messages. */
    bool with_receipts;
};

#endif
