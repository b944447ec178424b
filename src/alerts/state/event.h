/* Alert events and their levels.
 * Identity of an event, for deduplication across members: topic, task, node, run, event ID, data time, level, and a
 * number among events that are otherwise equal in that replica. `run` is the replay's ID or the task's enable revision.
 * Ownership: shared, counted; immutable once collected. Threads: all. */
#ifndef KAP_ALERTS_STATE_EVENT_H
#define KAP_ALERTS_STATE_EVENT_H

#include "base/buf.h"
#include "base/error.h"
#include "base/data/result.h"

enum kap_level { KAP_LEVEL_OK, KAP_LEVEL_INFO, KAP_LEVEL_WARNING, KAP_LEVEL_CRITICAL };

const char *kap_level_name(enum kap_level l);                /* "OK", "INFO", "WARNING", "CRITICAL" */
bool kap_level_parse(struct kap_str s, enum kap_level *ret); /* any case; a prefix is enough: "warn" */

enum { KAP_PUBLISHED_MAX = 15 }; /* the most topics that an event is published through, which ends loops */

struct kap_event_state {
    enum kap_level level;
    int64_t time_ns;
    int64_t duration_ns;
    struct kap_str message, details; /* "" if the caller gave no arena for copies */
    /* Only from kap_topics_restore_group(): */
    bool is_of_run;    /* the run that asks has raised it */
    int64_t raised_ns; /* its kap_event.sequence */
    uint16_t
        end_count; /* the low bits of kap_topics_get_end_counter() after the table has last ended an alert of this ID */
};

/* What an alert node looks up when a group receives the first message of an event ID. */
struct kap_alert_lookup {
    struct kap_str anonymous, named; /* its topics; "": none */
    struct kap_str task, run, group, id;
    const struct kap_sym *rule; /* alerts/state/rule.h */
};

struct kap_event {
    _Atomic uint32_t refs;
    struct kap_event *next;   /* in a list that passes events to another thread */
    uint64_t source[2];       /* see kap_event_hash_source(); zero: not computed yet */
    uint64_t key[2];          /* in src/protocol/replicated_log, set by the thread that runs it; zero before */
    struct kap_event *origin; /* of a published event: the event that its strings are borrowed from; else NULL */
    struct kap_str topic;
    /* identity */
    struct kap_str task, node, run, id;
    int64_t time_ns;
    enum kap_level level;
    uint32_t nth;
    /* Its order in the replica that raised it. In a cluster it is the cluster's clock at that entry, or the time of that query.
     * 0: no node has raised it. */
    uint64_t sequence;
    const struct kap_sym *rule; /* of its alert node (alerts/state/rule.h); NULL: not known. Not in the binary form */
    /* See struct kap_replog_event for these four. They are not in the binary form. */
    int64_t batch_ns, after_ns;
    uint16_t replica;
    bool is_of_entry;
    bool is_of_leader; /* no other member makes this event. It is not in the binary form either */
    /* content */
    enum kap_level previous;     /* of the latest notification; */
    enum kap_level level_before; /* of the topic, set there */
    struct kap_str message;
    struct kap_str details;   /* read them with kap_event_get_details() */
    bool has_default_details; /* they are the whole event as JSON in HTML, and are not generated yet */
    int64_t duration_ns;
    bool recoverable;
    bool is_replayed; /* of a replay: ignored if the topic has a newer state */
    /* Its tags are those of its group, and the level of the group depends on no other data. Since the previous event no
     * change of the level was suppressed by flapping. */
    bool reports_all_changes;
    bool is_internal_only; /* update state, run only publish and aggregate */
    bool is_quiet;    /* a recovery without notification: update state, run only publish, which passes the flag on */
    bool from_labels; /* of alert().fromLabels() */
    bool is_forced;   /* an end that the alert table has made, and not the node. Not in the binary form */
    /* The number of topics that it was published through. `previous` is the level of the last one if this topic has no
     * state of the ID yet. */
    uint8_t publish_count;
    /* data for templates and handlers */
    struct kap_str name, group, category;
    struct kap_str hostname, cluster_id, server_id; /* of the member that raised it; with whole_details only */
    const struct kap_tags *tags;
    struct kap_field *fields;
    size_t nfields;
    struct kap_row **rows; /* data: the series */
    size_t nrows;
    /* While it is sent to a handler with `group`, `title` or `text` (alerts/notify/group_data.h); else NULL. */
    const struct kap_group_data *group_data;
    struct kap_arena *arena; /* owns everything, including the event itself */
    struct kap_str encoded;  /* its binary form, while a caller holds that; else empty */
};

/* Node and run of alerts that another program has posted (POST /api/v2/alerts), and their topic unless they name
 * one. */
#define KAP_POSTED_RUN "posted"
#define KAP_POSTED_TOPIC "alertmanager"
static inline bool kap_event_is_posted(const struct kap_event *ev)
{
    return kap_str_is(ev->node, KAP_POSTED_RUN);
}

/* It has labels and annotations of its own, as Prometheus' alerts do: see alerts/state/labels.h. */
static inline bool kap_event_has_labels(const struct kap_event *ev)
{
    return ev->from_labels || kap_event_is_posted(ev);
}

static inline const struct kap_str *kap_event_get_alertname(const struct kap_event *ev)
{
    return ev->from_labels ? &ev->name : &ev->task;
}

/* "main:TASK:alert2", the topic of an alert node's own handlers. */
static inline bool kap_topic_is_anonymous(struct kap_str topic)
{
    return kap_str_has_prefix(topic, KAP_STR("main:")) && topic.n > 5 && memchr(topic.p + 5, ':', topic.n - 5);
}

struct kap_event *kap_event_new(void); /* with one reference and an arena, all else zero */
struct kap_event *kap_event_ref(struct kap_event *ev);
void kap_event_unref(struct kap_event *ev); /* NULL is fine */
/* Prefetches an event that will be read soon: see base/prefetch.h. */
void kap_event_prefetch(const struct kap_event *ev);
/* Freed events are kept for reuse. Releases the memory of those that were not reused since the last call. */
void kap_events_trim(void);
/* A shallow copy for handlers, which may modify it. All data are borrowed. It must not be referenced with
 * kap_event_ref(). */
struct kap_event kap_event_borrow(const struct kap_event *ev);
/* The same event on another topic, without a copy of its data. Owned. */
struct kap_event *kap_event_derive(struct kap_event *ev, struct kap_str topic);
/* The result is in the event or in the arena. */
struct kap_str kap_event_get_details(const struct kap_event *ev, struct kap_arena *arena);
/* An end that the alert table raises has the source of its group, with this bit of the second half inverted. */
enum { KAP_EVENT_FORCED_END_BIT = 1 };
/* Identifies the source of an event, equally on all members: the series, the run of the node and the event ID. */
void kap_event_hash_source(const struct kap_event *ev, uint64_t ret[2]);
/* Identifies the event, equally on all members, by 32 hexadecimal digits: for idempotency keys. */
enum { KAP_EVENT_KEY_LEN = 32 };
void kap_event_format_key(const struct kap_event *ev, char out[KAP_EVENT_KEY_LEN + 1]);
/* The JSON that handlers send: id, message, details, time, duration, level, data, previousLevel, recoverable. NaN and
 * infinite values in the data, which JSON cannot represent, are null. */
void kap_event_json(const struct kap_event *ev, struct kap_json *j);
/* Only its data: {"series":[..]}. */
void kap_event_data_json(const struct kap_event *ev, struct kap_json *j);
/* Complete binary form, for the outbox and for RPC: a version byte, then unsigned LEB128 numbers (zigzag where signed)
 * and length-prefixed bytes. Decoding checks all input: KAP_EINVAL names the invalid part. */
void kap_event_encode(const struct kap_event *ev, struct kap_buf *out);
enum kap_status kap_event_decode(struct kap_str data, struct kap_event **ret, struct kap_error *err);
/* Read single values of the binary form: the topic, and the run of the task that raised it. Borrowed from
 * the data. */
bool kap_encoded_event_get_topic(struct kap_str data, struct kap_str *ret);
bool kap_encoded_event_get_run(struct kap_str data, struct kap_str *ret);
uint64_t kap_encoded_event_get_sequence(struct kap_str data);                       /* 0: it cannot be read */
void kap_encoded_event_set_previous(char *data, size_t n, enum kap_level previous); /* Damaged data is not changed. */
/* Whether it was raised by an alert node of that task, for that group. */
bool kap_encoded_event_is_of_group(struct kap_str data, const struct kap_alert_lookup *who);

#endif
