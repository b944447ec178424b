/* Decides the *identity* of an alert, whatever its source:
 *
 * - The *origin* is the kind of its source, such as a task or a sender that uses Opsgenie's API.
 * - The *rule* is the name of the check that has raised it. Alerts that only arrived by the same route have none.
 * - The *subject* is the tag that says what it is about, such as a host or a pod.
 * - The *name* is the short text by which people refer to it.
 *
 * Inhibitions, incidents, lists, notifications and the API ask this module, so that they agree. The identity follows
 * from an alert's event, and is not stored. listing/listed_event.h makes such an event for a listed or a past alert.
 *
 * Ownership: results point into the event unless they are appended to a buffer. Threads: any. */
#ifndef KAP_ALERTS_STATE_IDENTITY_H
#define KAP_ALERTS_STATE_IDENTITY_H

#include "alerts/state/events/event.h"
#include "lang/pipeline/descriptor.h"

/* --- Origin --- */

enum kap_origin {
    /* An alert node of a script, or an `aggregate` handler. */
    KAP_FROM_TASK,
    /* A Prometheus rule that this server evaluates. */
    KAP_FROM_RULE_FILE,
    /* A post in Alertmanager's format. The server's alerts about itself have this origin too. */
    KAP_FROM_PROMETHEUS,
    /* The alerts of the remaining origins are open-ended (posted_event.h). */
    KAP_FROM_OPSGENIE,
    KAP_FROM_HEARTBEAT,
    KAP_FROM_PERSON,
};

/* Returns the origin of the event's alert. A sender cannot choose it by the labels or the ID of its alert. */
enum kap_origin kap_identity_get_origin(const struct kap_event *ev);
/* Returns the origin as the API spells it, such as "rule-file". */
const char *kap_origin_get_name(enum kap_origin origin);

static inline bool kap_origin_is_open_ended(enum kap_origin origin)
{
    return origin >= KAP_FROM_OPSGENIE;
}

/* --- Rule --- */

/* The label `alertname` of an alert of Opsgenie's API whose sender has given none. */
#define KAP_OPSGENIE_ALERTNAME "Opsgenie"

/* Returns whether the alert's label `alertname` only names the route by which it arrived, as "HeartbeatOverdue" does.
 * Alerts that share such a label may be about anything. */
bool kap_identity_is_named_after_route(const struct kap_event *ev);
/* Returns the name of the alert's rule, which is its task or its label `alertname`. Returns "" if it has no rule. */
struct kap_str kap_identity_get_rule(const struct kap_event *ev);
/* Returns whether one rule has raised both events: the same alert node, or senders that gave the same `alertname`. An
 * alert without a rule is like no other alert. */
bool kap_events_have_same_rule(const struct kap_event *a, const struct kap_event *b);
/* Returns the fingerprint of the alert with this event ID. `labels` must include `alertname`. The result is what
 * Alertmanager computes, except for the origins whose different alerts can have equal labels. */
uint64_t kap_identity_make_fingerprint(struct kap_str id, const struct kap_tags *labels);

/* --- Subject --- */

struct kap_subject {
    /* The tag is the empty symbol, and the value is "", if the alert has no subject. */
    const struct kap_sym *tag;
    struct kap_str value;
    /* The subject is a node, a pod or another object of Kubernetes. */
    bool is_kubernetes_object;
    /* The namespace of such an object, or "". */
    struct kap_str space;
};

/* Replaces the ordered list of the tags that name a subject. An empty list selects the default. The list is borrowed.
 * Call this before other threads use the module. */
void kap_identity_set_subject_tags(struct kap_strings tags);
/* Returns the list that is in use. */
struct kap_strings kap_identity_get_subject_tags(void);
/* Returns what the alert is about, which is the first tag of that list that it has. */
struct kap_subject kap_identity_find_subject(const struct kap_event *ev);

/* --- Name --- */

/* Appends the alert's name. That is the event ID of a script's alert, a text such as "DiskFull on web1" for an alert of
 * a Prometheus rule, and the beginning of the message for an open-ended alert. Different alerts can have one name. */
void kap_identity_write_name(const struct kap_event *ev, struct kap_buf *out);

/* Writes the member "identity" of the API's objects for alerts. */
void kap_identity_write_json(const struct kap_event *ev, struct kap_json *j);

#endif
