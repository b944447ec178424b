/* Builds and examines the events of posted alerts, which come from other programs or from people and not from a task.
 *
 * An alert in Alertmanager's format expires unless its sender repeats it. An *open-ended* alert never expires: it stays
 * open until its sender closes it or a user ends it. Its ID does not depend on its labels, so its level can rise while
 * it is open. The `run` of its events says where it comes from.
 *
 * The functions are thread-safe. */
#ifndef KAP_ALERTS_STATE_POSTED_EVENT_H
#define KAP_ALERTS_STATE_POSTED_EVENT_H

#include "alerts/state/events/event.h"

#include <jansson.h>

/* The origins of open-ended alerts. Each is stored as the `run` of their events, and begins their IDs. */
#define KAP_ORIGIN_PERSON "page"
#define KAP_ORIGIN_OPSGENIE "opsgenie"
#define KAP_ORIGIN_HEARTBEAT "heartbeat"

/* The expiry time of an alert that must not expire, which is the start of the year 2100. */
#define KAP_NO_EXPIRY_NS INT64_C(4102444800000000000)

/* Sets the tags, the ID and the group of an event from a JSON object of labels. The event's topic and task must be set
 * already. The label "topic" becomes a tag only if the event is in the default topic. */
void kap_posted_event_set_labels(struct kap_event *ev, json_t *labels);
/* Sets the fields of an event from an alert in Alertmanager's JSON: its annotations, and generatorURL and endsAt unless
 * an annotation has that name. Also adds the event's data row. */
void kap_posted_event_set_fields(struct kap_event *ev, json_t *alert);
/* Returns the `endsAt` of a posted alert's event, or `default_ns` if it has none. */
int64_t kap_posted_event_get_end(const struct kap_event *ev, int64_t default_ns);
/* Sets one annotation of an event that nobody else uses yet, and with it the message and the details. Returns false,
 * and changes nothing, if the annotation has that text already. */
bool kap_posted_event_set_annotation(struct kap_event *ev, struct kap_str name, struct kap_str text);

/* The description of an open-ended alert. Everything in it is borrowed. */
struct kap_open_ended_alert {
    /* The alert's origin, which is one of the KAP_ORIGIN_ names. */
    const char *origin;
    /* `key` distinguishes the alert from the others of its origin. `name` becomes its label `alertname`. */
    struct kap_str topic, key, name;
    enum kap_level level;
    /* The time of the event, and the time since which the problem has existed. */
    int64_t time_ns, since_ns;
    /* The message, and an optional longer text. */
    struct kap_str summary, description;
    /* A JSON object of strings, or NULL. The label `severity` is added unless it is there. */
    json_t *labels;
};

/* Returns a new event for the alert, which the caller owns. */
struct kap_event *kap_open_ended_event_new(const struct kap_open_ended_alert *alert);
/* Returns the event ID of an open-ended alert, such as "heartbeat:backup". The result is in the arena. */
struct kap_str kap_open_ended_make_id(const char *origin, struct kap_str key, struct kap_arena *arena);
/* Returns whether the event is that of an open-ended alert. identity.h says which origin it has. */
bool kap_event_is_open_ended(const struct kap_event *ev);

/* Returns whether the event is a recovery that the server has made without data, because a user has ended the alert or
 * deleted its task, for example. It has the message "ID: REASON", and still the fields of the open alert. */
bool kap_event_is_closed(const struct kap_event *ev);
/* Returns whether the event ends a posted alert only because its sender has stopped repeating it. */
bool kap_event_has_expired(const struct kap_event *ev);
/* Returns the state of the event's alert for people: its level, "Resolved", or "No longer reported". */
const char *kap_event_describe_state(const struct kap_event *ev);

#endif
