/* Alert events and their levels. An alert node of a task raises an event to report the level of an alert, which is
 * named by its *event ID*. The event goes to a topic, becomes the state of its ID in the alert table (table.h), and is
 * delivered to the topic's handlers. This header also has the event's JSON and its binary form, the *encoded event*.
 *
 * In a cluster several members run the same task, so they raise the same events. Duplicates are recognised by the
 * event's identity: topic, task, node, run, event ID, data time, level and `nth`.
 *
 * Ownership: events are shared and reference-counted, and must not be changed once they were collected (passed to their
 * topic). Threads: any. */
#ifndef KAP_ALERTS_STATE_EVENT_H
#define KAP_ALERTS_STATE_EVENT_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/data/result.h"

/* The severity of an alert, in increasing order. An event with the level OK is a recovery. */
enum kap_level { KAP_LEVEL_OK, KAP_LEVEL_INFO, KAP_LEVEL_WARNING, KAP_LEVEL_CRITICAL };

const char *kap_level_name(enum kap_level l); /* Returns "OK", "INFO", "WARNING" or "CRITICAL". */
/* Parses the name of a level in any case. A prefix such as "warn" is enough. Returns false if `s` names no level. */
bool kap_level_parse(struct kap_str s, enum kap_level *ret);

/* Maximum number of topics that an event is published through. It ends loops of `publish` handlers. */
enum { KAP_PUBLISHED_MAX = 15 };

/* The stored state of an event ID, which is a summary of its latest event. */
struct kap_event_state {
    enum kap_level level;
    int64_t time_ns;
    int64_t duration_ns;
    /* Both are empty if the caller gave no arena for the copies. */
    struct kap_str message, details;
    /* --- Set only by kap_topics_restore_group() --- */
    /* The event was raised by the run of the task that is asking. */
    bool is_of_run;
    /* The event's `sequence`, which tells when it was raised. */
    int64_t raised_ns;
    /* Low bits of the counter of kap_topics_get_end_counter() when the table itself last ended an alert with this
     * ID. */
    uint16_t end_count;
    /* The second since which the group had no data, if its alert has not been renewed since. Otherwise 0. */
    uint32_t silent_since_s;
};

struct kap_graph;

/* Identifies a group of an alert node and its event ID. The node uses it to look up the stored state when the group
 * receives its first message with that ID. */
struct kap_alert_lookup {
    /* The topic of the node's own handlers, and the topic that its topic() property names. Each is empty if the node
     * has none. */
    struct kap_str anonymous, named;
    struct kap_str task, run, group, id;
    /* Identifies the alert node (alerts/state/events/rule.h). */
    const struct kap_sym *rule;
    /* The graph of the node's task, or NULL if it is unknown. Commands do not carry it. */
    const struct kap_graph *graph;
};

struct kap_event {
    _Atomic uint32_t refs;
    /* Link in a list that passes events to another thread. */
    struct kap_event *next;
    /* Cached result of kap_event_hash_source(), or zero if it was not computed yet. */
    uint64_t source[2];
    /* Key of the event in the replicated log. It is zero until the control loop sets it. */
    uint64_t key[2];
    /* For a result of kap_event_derive(), the event whose data it borrows. Otherwise NULL. */
    struct kap_event *origin;
    struct kap_str topic;
    /* --- Identity --- */
    /* Task and node that raised the event, the run, and the event ID. `run` is the task's enable revision, or the ID of
     * a replay. */
    struct kap_str task, node, run, id;
    /* Time of the data that caused the event. */
    int64_t time_ns;
    enum kap_level level;
    /* Distinguishes events of one replica whose identity is otherwise equal. */
    uint32_t nth;
    /* Orders the events of the replica that raised them. In a cluster it is the cluster's clock at the input entry, or
     * the time of the query, that caused the event. It is 0 if no node raised the event. */
    uint64_t sequence;
    /* Identifies the alert node (alerts/state/events/rule.h), or is NULL if that is unknown. It is not encoded. */
    const struct kap_sym *rule;
    /* --- Used by the replicated log to recognise duplicates (struct kap_replog_event); not encoded --- */
    /* Time of the event's batch, and of the previous event of its source. Each is 0 if there is none or it is
     * unknown. */
    int64_t batch_ns, after_ns;
    /* Changes each time the task starts on this member. */
    uint16_t replica;
    /* `sequence` is the time of the input entry, and so is equal on all replicas. */
    bool is_of_entry;
    /* Only the leader creates this event. */
    bool is_of_leader;
    /* --- Content --- */
    /* Previous level that handlers are shown: that of the latest event that was not muted. */
    enum kap_level previous;
    /* Level that the ID had in the topic before this event, even if that was muted. The alert table sets it. */
    enum kap_level level_before;
    struct kap_str message;
    /* Read this field with kap_event_get_details(). */
    struct kap_str details;
    /* The details are the default, which is the whole event as HTML-escaped JSON. They are generated on demand. */
    bool has_default_details;
    /* Time since the alert left the level OK. */
    int64_t duration_ns;
    /* Handlers will be sent a recovery, as the node has no noRecoveries(). */
    bool recoverable;
    /* The event comes from a replay, and is ignored if the topic has a newer state. */
    bool is_replayed;
    /* Each change of this source's level raises an event: the tags are those of the group, the group's level depends on
     * no other data, and flapping has suppressed no change since the previous event. */
    bool reports_all_changes;
    /* The event updates the state, but only `publish` and `aggregate` handlers get it. */
    bool is_internal_only;
    /* The event is a recovery without notification (noRecoveries()). It updates the state, and only `publish` handlers
     * get it, which pass this flag on. */
    bool is_quiet;
    /* The event was raised by alert().fromLabels(). */
    bool from_labels;
    /* The event is a recovery that the alert table has raised instead of the node. This flag is not encoded. */
    bool is_forced;
    /* Number of topics that the event was published through. If its present topic has no state for the ID yet,
     * `previous` is the previous level in the topic that published it. */
    uint8_t publish_count;
    /* --- Data for templates and handlers --- */
    /* Name of the measurement, ID of the group, and the category by which the event can be inhibited. */
    struct kap_str name, group, category;
    /* Identify the member that raised the event. They are set only with `has_default_details`. */
    struct kap_str hostname, cluster_id, server_id;
    const struct kap_tags *tags;
    struct kap_field *fields;
    size_t nfields;
    /* The series that caused the event, which are "data" in its JSON. */
    struct kap_row **rows;
    size_t nrows;
    /* Data for the templates of a handler with `group`, `title` or `text` (alerts/notify/content/group_data.h). It is
     * set only while the event is sent to that handler. */
    const struct kap_group_data *group_data;
    /* Owns all memory of the event, including this struct. */
    struct kap_arena *arena;
    /* The encoded event while a caller holds it, which saves encoding it again. Otherwise empty. */
    struct kap_str encoded;
};

/* A *posted* alert comes from another program, such as Prometheus (POST /api/v2/alerts). Its events have KAP_POSTED_RUN
 * as their node and run, and go to KAP_POSTED_TOPIC unless they name a topic. */
#define KAP_POSTED_RUN "posted"
#define KAP_POSTED_TOPIC "alertmanager"
static inline bool kap_event_is_posted(const struct kap_event *ev)
{
    return kap_str_is(ev->node, KAP_POSTED_RUN);
}

/* Returns whether the event has labels and annotations, as the alerts of Prometheus do
 * (alerts/state/events/labels.h). */
static inline bool kap_event_has_labels(const struct kap_event *ev)
{
    return ev->from_labels || kap_event_is_posted(ev);
}

/* Returns the value of the event's label `alertname`, which points into the event. */
static inline const struct kap_str *kap_event_get_alertname(const struct kap_event *ev)
{
    return ev->from_labels ? &ev->name : &ev->task;
}

/* Returns whether the name is that of an *anonymous topic*, such as "main:TASK:alert2". Such a topic has the handlers
 * in the script of one alert node. */
static inline bool kap_topic_is_anonymous(struct kap_str topic)
{
    return kap_str_has_prefix(topic, KAP_STR("main:")) && topic.n > 5 && memchr(topic.p + 5, ':', topic.n - 5);
}

struct kap_event *kap_event_new(void); /* Returns an empty event with one reference and its own arena. */
struct kap_event *kap_event_ref(struct kap_event *ev);
void kap_event_unref(struct kap_event *ev); /* Releases a reference. Accepts NULL. */
/* Prefetches an event that will be read soon into the processor's cache. */
void kap_event_prefetch(const struct kap_event *ev);
/* Frees the events in the pool of reusable events that were not needed since the previous call. */
void kap_events_trim(void);
/* Returns a shallow copy whose fields the caller may change. All its data is borrowed from `ev`, and it must not be
 * passed to kap_event_ref(). */
struct kap_event kap_event_borrow(const struct kap_event *ev);
/* Returns a new reference-counted event that equals `ev` except for its topic. It shares the data of `ev` and keeps
 * that alive. The caller owns the result. */
struct kap_event *kap_event_derive(struct kap_event *ev, struct kap_str topic);
/* Returns the event's details, and generates them if necessary. The result points into the event or the arena. */
struct kap_str kap_event_get_details(const struct kap_event *ev, struct kap_arena *arena);
/* A recovery that the alert table raises has the source hash of its group, with this bit of the second half
 * inverted. */
enum { KAP_EVENT_FORCED_END_BIT = 1 };
/* Computes a 128-bit hash of the event's source: its topic, series, node, run and event ID. All members get the same
 * hash. */
void kap_event_hash_source(const struct kap_event *ev, uint64_t ret[2]);
/* Length of the key that kap_event_format_key() writes. */
enum { KAP_EVENT_KEY_LEN = 32 };

/* Writes a hash of the event's identity as hexadecimal digits, for use as an idempotency key. All members get the same
 * key. */
void kap_event_format_key(const struct kap_event *ev, char out[KAP_EVENT_KEY_LEN + 1]);
/* Writes the JSON that handlers send: id, message, details, time, duration, level, data, previousLevel and recoverable.
 * NaN and infinite values in the data become null, as JSON cannot represent them. */
void kap_event_json(const struct kap_event *ev, struct kap_json *j);
/* Writes only the event's data, as {"series":[..]}. */
void kap_event_data_json(const struct kap_event *ev, struct kap_json *j);
/* Appends the encoded event, which is used for the disk and between members. It is a version byte, followed by unsigned
 * LEB128 numbers (zigzag where signed) and length-prefixed strings. */
void kap_event_encode(const struct kap_event *ev, struct kap_buf *out);
/* Decodes an event, which the caller then owns. All input is checked, and KAP_EINVAL names the invalid part. */
enum kap_status kap_event_decode(struct kap_str data, struct kap_event **ret, struct kap_error *err);
/* These two read the topic or the run of an encoded event without decoding it. The result points into `data`. They
 * return false if the data is damaged. */
bool kap_encoded_event_get_topic(struct kap_str data, struct kap_str *ret);
bool kap_encoded_event_get_run(struct kap_str data, struct kap_str *ret);
/* Returns the `sequence` of an encoded event, or 0 if it cannot be read. */
uint64_t kap_encoded_event_get_sequence(struct kap_str data);
/* Overwrites the previous level in an encoded event. Damaged data is not changed. */
void kap_encoded_event_set_previous(char *data, size_t n, enum kap_level previous);
/* Returns whether the encoded event was raised for the task and group in `who`. An empty task or group in the event
 * matches any. */
bool kap_encoded_event_is_of_group(struct kap_str data, const struct kap_alert_lookup *who);

#endif
