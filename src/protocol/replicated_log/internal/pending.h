/* Pending events: those that the log has accepted, and that some handler has yet to get.
 *
 * A pending event has one delivery for each handler. An alert queue keeps the deliveries of one alert (a topic and
 * an event ID) in order. The state of that alert is the driver's row in the alert table, which the log copies and
 * stores as opaque bytes.
 *
 * Every member has the same pending events, so that any of them can take over. pending.c owns them, in memory and on
 * disk. deliveries.h has the functions that send them. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_PENDING_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_PENDING_H

#include "base/containers/sym.h"
#include "protocol/replicated_log/internal/events.h"

/* Age at which a pending event is written to disk. An event that is delivered sooner is never written. */
#define STORE_AFTER_NS (5 * KAP_MS)
/* Replaces STORE_AFTER_NS for an event that another member has too, and SAVE_EVERY_NS on followers. */
#define STORE_SHARED_AFTER_NS (200 * KAP_MS)
/* Interval at which changed alert states and the progress of the log are written to disk. */
#define SAVE_EVERY_NS (50 * KAP_MS)

enum {
    /* Most pending events that stay decoded, which means that the driver's object is kept besides the bytes. The others
     * are decoded when they are sent. */
    DECODED_MAX = 16384,
    /* First byte of the metadata of a stored event. Old metadata are a protobuf message, which never begins with this
       byte. */
    META_VERSION = 0xd1 - 256
};

/* The delivery of one pending event to one handler. */
struct pending_delivery {
    /* Next delivery for the same alert and handler. */
    struct pending_delivery *next;
    struct pending_event *event;
    /* Name from intern_handler(), so it can be compared by address. */
    const char *handler;
    /* Start of the wait for missing members, which may deliver the event first. */
    int64_t waiting_since;
    /* The leader may *delegate* a delivery to a follower that reaches the endpoint. During that attempt this is the
     * other side's process: on the leader that of the follower, and on the follower that of the leader. It is 0 if the
     * delivery is not delegated. */
    uint64_t peer_process;
    /* Number of failed attempts on this member. */
    uint32_t failures;
    /* Earlier events that the endpoint (the external system of the handler) did not accept were dropped in favour of
     * this one. */
    bool replaces_earlier;
    /* With `replaces_earlier`: the endpoint had been sent the open alert before those events. */
    bool was_alert_sent;
    /* This follower has finished the delegated delivery, but the log does not have the result yet. */
    bool has_ended;
    /* With `has_ended`: the endpoint has refused the event for good. */
    bool was_given_up;
    /* Another member has delivered the event while our attempt is in progress, so no further attempt is made. */
    bool is_sent_elsewhere;
    /* The attempt in progress was sent before the current view began. */
    bool was_sent_before_view;
    /* The endpoint has refused this event when another member sent it. On the leader that member was a follower, and on
     * a follower it was the leader. */
    bool was_refused_elsewhere : 1;
    /* On a follower: other members have yet to try, so a refusal returns the delivery to the leader. */
    bool returns_refusal : 1;
    /* When the endpoint refuses the event from the leader, the followers try in turn. On the leader, this is the index
     * in the view of the next follower to ask, or 0 if no such round has begun. */
    uint8_t next_follower;
    enum { DELIVERY_WAITING, DELIVERY_IN_PROGRESS, DELIVERY_DONE } state;
};

/* The unfinished deliveries of one alert to one handler, in the order of their events. Only the first one may be
 * attempted. */
struct delivery_queue {
    const char *handler;
    struct pending_delivery *first, **last;
};

/* The delivery queues of one alert, one for each handler. */
struct delivery_queues {
    uint32_t npending; /* Number of pending events of the alert. */
    uint32_t n;
    struct delivery_queue v[];
};

/* What the log keeps for one alert (a topic and an event ID): its pending deliveries, and when its state changed. The
 * state itself belongs to the driver. There may be hundreds of thousands, hence the bit fields. */
struct alert_queue {
    /* The pending deliveries, or NULL if there are none. */
    struct delivery_queues *queues;
    /* Data time of the event that has set the state. */
    int64_t time_ns;
    /* The log entry that last changed the state. While members are missing, the leader also advances it when a delivery
     * ends and the state dates from an earlier view. The index is stored on disk, so after a restart it still shows
     * that this side has made a delivery during the partition. */
    uint64_t index : 48;
    /* The state has to be written to disk. */
    bool is_dirty : 1;
    /* The deliveries that ended in the current view were sent before it began. So they do not count as independent
     * deliveries of this side of a partition. */
    bool was_sent_before_view : 1;
    /* An event may have been sent after the end of the lease (kap_replog_note_late()). The next join clears this. */
    bool was_sent_late : 1;
    /* This member and a joining one have delivered events independently, so the newest event has to be sent again. */
    bool needs_repetition : 1;
    /* A silence muted the latest event, so no handler was sent it. */
    bool is_muted : 1;
    /* An event has been sent to an external endpoint since the view last had all members. */
    bool was_sent_partitioned : 1;
    /* This member withdraws its changes of the alert in the current join. Read it with retraction_covers_state(). */
    bool is_retracted : 1;
    /* The ID is that of a grouped notification, and has no state (kap_replog_note_grouped()). */
    bool is_group : 1;
    /* Log entry at which the latest delivery ended. */
    uint64_t delivered_index : 48;
    /* Lowest 32 bits of the key of the event that was delivered last. */
    uint32_t delivered_key;
    /* Output ID of the event that has set the state. */
    struct output_id output_id;
    /* Number of the topic's symbol (base/containers/sym.h). */
    uint32_t topic;
    /* Length of the event ID, which follows without a terminating zero. */
    uint32_t id_n;
    char id[];
};

static inline struct kap_str alert_queue_topic(const struct alert_queue *aq)
{
    return kap_sym_str(kap_sym_at(aq->topic));
}

static inline struct kap_str alert_queue_id(const struct alert_queue *aq)
{
    return kap_strn(aq->id, aq->id_n);
}

/* Identifies the event that has set the state of an alert. Data times may repeat or go back, so only the output IDs
 * show which of two events is later. */
struct latest_event_state {
    int64_t time_ns;
    struct output_id output_id;
};

static inline struct latest_event_state alert_queue_latest(const struct alert_queue *aq)
{
    return (struct latest_event_state){ aq->time_ns, aq->output_id };
}

/* Returns the latest event after a change that has only a data time and no output ID, such as a *repetition* (sending
 * the current state to handlers again) or a command of the driver. The alert keeps its output ID if the time is
 * unchanged. */
static inline struct latest_event_state alert_queue_latest_at(const struct alert_queue *aq, int64_t time_ns)
{
    return time_ns == aq->time_ns ? alert_queue_latest(aq) : (struct latest_event_state){ time_ns, { time_ns, 1 } };
}

/* An accepted event with at least one delivery that has not ended. */
struct pending_event {
    /* The event. Its `topic` and `id` point into the alert queue. */
    struct kap_replog_event ev;
    struct alert_queue *alert_queue;
    /* Neighbours among all pending events, in the order of the log. */
    struct pending_event *prev, *next;
    /* Log entry of the event. */
    uint64_t index;
    struct event_report report;
    int64_t accepted_at;
    /* Number of all deliveries, and of those that have not ended. */
    size_t ndeliveries, nremaining;
    /* The event has been passed to the driver for writing to disk. */
    bool is_stored;
    /* One for each handler. The encoded event follows in the same allocation. */
    struct pending_delivery deliveries[];
};

/* All pending events and alert queues (pending.c). */
struct pending_events {
    /* The pending events by their key, and the alert queues by topic and event ID. */
    struct kap_table by_key, alert_queues;
    /* The list of pending events. All those before `unstored` are on disk, and NULL means that all are. */
    struct pending_event *oldest, *newest, *unstored;
    /* Number of pending events that are not on disk. */
    size_t nunstored;
    /* Number of pending events that are kept decoded. */
    size_t ndecoded;
    /* Number of deliveries that the driver or another member is attempting. */
    size_t nin_progress;
    struct kap_free_list free_list;
    /* The alerts whose states have to be written to disk. */
    struct alert_queue **dirty;
    size_t ndirty, dirty_cap;
    /* When the states and the progress of the log are next written, or INT64_MAX if no write is due. */
    int64_t save_at;
};

/* --- pending.c: pending events, alert queues and the disk --- */
/* Notes that no write to disk is due yet. */
void pending_init(struct kap_replog *replog);
/* Frees all pending events and alert queues. The disk is not changed. */
void pending_done(struct kap_replog *replog);
/* Makes sure that the event is decoded. Returns false if it cannot be read. */
bool pending_decode(struct kap_replog *replog, struct pending_event *e);
/* Marks a delivery as in progress. `peer_process` is the follower to which it is delegated, or 0. */
void delivery_start(struct kap_replog *replog, struct pending_delivery *delivery, uint64_t peer_process);
/* Marks a delivery that was in progress as waiting again. */
void delivery_stop(struct kap_replog *replog, struct pending_delivery *delivery);
/* Makes the event of the log entry `index` pending, with a delivery for each of the `handlers`, which are names from
 * intern_handler(). `aq` is its alert queue, or NULL to look it up. Always takes ownership of the decoded event.
 * Returns NULL if there are no handlers or the event is pending already. */
struct pending_event *pending_new(struct kap_replog *replog, struct alert_queue *aq, const struct kap_replog_event *ev,
                                  const struct event_report *report, uint64_t index, const char *const *handlers,
                                  size_t nhandlers);
/* Does the same as pending_new() for an event that is certainly not pending. `aq` must not be NULL. */
struct pending_event *pending_add(struct kap_replog *replog, struct alert_queue *aq, const struct kap_replog_event *ev,
                                  const struct event_report *report, uint64_t index, const char *const *handlers,
                                  size_t nhandlers);
/* Applies the end of a delivery at the log entry `index`, and reports it to the driver. `wall_ns` is the leader's wall
 * clock at that end. Frees the event if that was its last delivery. */
void pending_end_delivery(struct kap_replog *replog, struct pending_event *e, const char *handler, uint64_t index,
                          enum kap_delivery_verdict verdict, int64_t wall_ns);
/* Removes an event from memory, but not from the disk. */
void pending_free(struct kap_replog *replog, struct pending_event *e);
/* Notes that the event is on disk. */
void pending_mark_stored(struct kap_replog *replog, struct pending_event *e);
/* Returns the delivery of the event with this key to `handler`, which must be interned. The delivery may have ended.
 * Returns NULL if the event is not pending, or is not for that handler. */
struct pending_delivery *delivery_find(const struct kap_replog *replog, struct kap_replog_key key, const char *handler);
/* Returns the pending event with this key, or NULL if there is none. */
struct pending_event *pending_find(const struct kap_replog *replog, struct kap_replog_key key);
void pending_drop(struct kap_replog *replog,
                  struct pending_event *e); /* Removes an event from memory and from the disk. */
/* Prefetches the table slots of the event's source, key and alert queue, so that their cache misses overlap. */
void pending_prefetch(const struct kap_replog *replog, const struct kap_replog_event *ev);
/* Returns the alert queue of a topic and event ID, or NULL if there is none. */
struct alert_queue *alert_queue_find(const struct kap_replog *replog, struct kap_str topic, struct kap_str id);
/* Returns the alert queue of a topic and event ID, which is created if necessary. */
struct alert_queue *alert_queue_get(struct kap_replog *replog, struct kap_str topic, struct kap_str id);
/* Removes an alert queue from the table, and frees it. It must have no pending events, must not be dirty, and no
 * scheduled check or sync may refer to it. */
void alert_queue_free(struct kap_replog *replog, struct alert_queue *aq);
void alert_queues_shrink(struct kap_replog *replog); /* Shrinks the table after alert queues were freed. */
/* Notes that the entry `index` has changed the alert's state, whose latest event is `latest`. Clears `is_muted`, and
 * schedules the state for storing. */
void alert_queue_note_change(struct kap_replog *replog, struct alert_queue *aq, uint64_t index,
                             struct latest_event_state latest);
/* Schedules the alert's state for the next write to disk. */
void alert_queue_mark_dirty(struct kap_replog *replog, struct alert_queue *aq);
/* Call this when a delivery of the alert, or of a group that lists it, has set its `delivered_index`. */
void alert_queue_note_delivery(struct kap_replog *replog, struct alert_queue *aq);
/* Stores this event and all earlier ones at once. */
void store_through(struct kap_replog *replog, const struct pending_event *e);
/* Stores the progress of the log: the entry up to which the disk has all undelivered events, and the terms. */
void store_progress(struct kap_replog *replog);
void store_soon(
    struct kap_replog *replog); /* Makes the next tick store the changed states and the progress of the log. */
/* Stores the events and states whose time has come. */
void store_tick(struct kap_replog *replog);
/* Returns when store_tick() next has to store something. */
int64_t store_deadline(const struct kap_replog *replog);

#endif
