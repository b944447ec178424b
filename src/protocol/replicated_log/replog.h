/* The replicated log, by which a cluster delivers each alert event to its handlers once and in order, even while
 * members fail. The log also carries the input of the tasks (input.h) and their requests to external systems (calls.h).
 *
 * The members that reach each other share a *view*: a numbered list in the order of joining. Its first member is the
 * *leader*. Only the leader *accepts* events. It appends them to the log, which the *followers* apply, and starts a
 * *delivery* for each handler. An event is *pending* until its deliveries have ended. They start only when the members
 * have the event's entry, so a new leader knows what was delivered.
 *
 * Each replica of a task raises the same events. On a follower an event is a *proposal*: it is dropped when the log
 * gets it from another replica, and offered to the leader if that does not happen in time. There is no quorum. A member
 * that is cut off continues alone, in a view of its own. When the two sides of such a partition meet, the stronger view
 * is the *winner*. The members of the losing side join it, and *resubmit* the points that only they have.
 *
 * This is a state machine without I/O. Its *driver* (src/cluster/log, or a simulator in tests) passes in events,
 * messages and results, and calls kap_replog_tick() when kap_replog_deadline() is reached. Output leaves through the
 * callbacks of struct kap_replog_io, which must not pass new input back in. Messages are sent by the tick, so that many
 * events share one. The driver owns the *state* of each alert (a topic and event ID), which is opaque here.
 *
 * Time: deadlines and leases are nanoseconds of the configured monotonic clock. Ownership: arguments are copied, except
 * decoded events, and callbacks borrow their arguments until they return. Threads: one at a time, which in the server
 * is the control loop. Errors: a message that cannot be read is counted and dropped. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_REPLOG_H
#define KAP_PROTOCOL_REPLICATED_LOG_REPLOG_H

#include "base/daemon/members.h"
#include "base/containers/buf.h"
#include "base/time/clock.h"
#include "base/error.h"
#include "base/daemon/position.h"
#include "base/daemon/liveness.h"

struct kap_replog;

enum { KAP_REPLOG_ID = 64 /* Size of a member ID with its terminating zero. */ };

/* A 128-bit hash that identifies an event or a source of events. */
struct kap_replog_key {
    uint64_t hi, lo;
};
/* The driver may end an alert by raising an OK event that no replica has raised. The `source` of that event is the key
 * of the real source with this bit of `lo` inverted. The log uses the bit to find the real source, and to reset its
 * level. */
enum { KAP_REPLOG_FORCED_END_BIT = 1 };

/* An alert event. The driver fills in the fields up to `note` when a replica of a task raises it. */
struct kap_replog_event {
    /* Identifies what raised the event: one series of data with one event ID, in one run of an alert node. */
    struct kap_replog_key source;
    struct kap_str topic, id;
    /* Time of the data. */
    int64_t time_ns;
    /* The time of the event's batch, and of the source's previous event. Each is 0 if there is none or it is not
     * known. */
    int64_t batch_ns, after_ns;
    /* When the event was raised, by the clock that the cluster shares. */
    int64_t raised_ns;
    /* `raised_ns` is the time of an input entry of the log, and so is equal on all replicas. */
    bool is_of_entry;
    /* The new level and the previous one. The level 0 is OK. */
    int32_t level, previous;
    /* Changes when the task starts again on this member. */
    uint16_t replica;
    /* No other member raises this event. */
    bool is_single;
    /* The level depends on this source alone, and each change of it raises an event. So a change to the level that the
     * source already has is a duplicate, even if the replicas saw it at different data times. */
    bool reports_changes;
    /* The event is made from accepted events and not from data. Every member makes it, so the leader's copy is enough
     * and followers do not offer theirs. */
    bool is_derived;
    /* The event is a *repetition*: it only goes to handlers and does not change the state, as when the latest event is
     * sent again because older ones may have arrived after it. */
    bool is_repetition;
    /* When two views merge, a repetition that only the joining member has is dropped, and the leader sends the alert's
     * newest event again instead. This flag prevents the latter. The driver sets it if it will send the repetition
     * again by itself, and the alert's other handlers do not need it. */
    bool stays_due;
    /* The driver's object for the event, which its callback `release` frees. It is NULL if there is only `encoded`. */
    void *decoded;
    /* Opaque bytes for the driver. Those of a submitted event reach the callback `accept` on the leader, and must live
     * as long as `decoded`. On followers they are what the leader wrote to kap_replog_note_buffer(). */
    struct kap_str note;
    /* `is_decided` is set on followers: the leader has decided whether a silence mutes the event, and `is_muted` is the
     * result. */
    bool is_decided, is_muted;
    /* The fields from here to `encoded` are set when the event is accepted. `key` identifies the event on all
     * members. */
    struct kap_replog_key key;
    /* Distinguishes events with the same source, time and level. */
    uint32_t nth;
    /* Number of its log entry. Later events have higher ones. */
    uint64_t index;
    struct kap_str encoded;
    /* The last two fields are set when the event is passed to the callback `deliver`. When it was accepted, by the
     * monotonic clock. */
    int64_t accepted_ns;
    /* Number of this member's failed attempts to deliver it to the handler. */
    unsigned failures;
    /* Other members have yet to try, whose credentials may be better. So the driver should report a refusal with
     * kap_replog_pass_on_refusal(), instead of giving up. */
    bool passes_on_refusal;
};

/* Collects the decision of the callback `accept`: the handlers that get the event. */
struct kap_replog_handlers;
/* Adds the handler with this ID to those that get the event. The ID is copied. */
void kap_replog_add_handler(struct kap_replog_handlers *to, struct kap_str handler);
void kap_replog_mark_muted(struct kap_replog_handlers *to); /* Notes that a silence mutes the event. */
/* Returns a buffer for what the followers need to apply the leader's decision. Returns NULL if this member does not
 * lead, or no other member reads the log. */
struct kap_buf *kap_replog_note_buffer(struct kap_replog_handlers *to);

/* The result of an attempt to deliver an event to a handler. */
enum kap_delivery_verdict {
    /* The endpoint, which is the external system of the handler, has accepted the event. */
    KAP_DELIVERY_SENT,
    /* The attempt has failed, and the driver will make another one. */
    KAP_DELIVERY_FAILED,
    /* The delivery will never succeed. */
    KAP_DELIVERY_GAVE_UP,
    /* Only for the callback `delivery_ended`: a newer event replaces this one, or the other side of a partition has
     * sent it. */
    KAP_DELIVERY_DROPPED,
    /* Like KAP_DELIVERY_FAILED, but after a long wait for a connection. */
    KAP_DELIVERY_UNREACHED,
};

/* The operations on the disk. Each comment names the fields of struct kap_replog_store that are set. */
enum kap_replog_store_kind {
    /* Store a pending event: `key`, `meta`, `blob`, and the `handlers` whose deliveries have not ended. */
    KAP_REPLOG_STORE_EVENT,
    /* One delivery of an event has ended: `key`, `handler`. */
    KAP_REPLOG_STORE_DONE,
    /* Delete an event, as all its deliveries have ended: `key`, `is_marked`. */
    KAP_REPLOG_STORE_DROP,
    /* Store the state of an alert: `topic`, `id`, `index`, `blob`. */
    KAP_REPLOG_STORE_STATE,
    /* Delete the states of a topic: `topic`. */
    KAP_REPLOG_STORE_TOPIC,
    /* Store how far the log has got: `blob`. It must reach the disk after all earlier operations. */
    KAP_REPLOG_STORE_POSITION,
};

/* An operation for the callback `store`. The kap_replog_load_*() functions take the data back at a start. */
struct kap_replog_store {
    enum kap_replog_store_kind kind;
    struct kap_replog_key key;
    struct kap_str meta, blob, handler, topic, id;
    const struct kap_str *handlers;
    size_t nhandlers;
    uint64_t index;
    bool is_marked; /* Some deliveries of the event may have been stored with KAP_REPLOG_STORE_DONE. */
};

enum kap_replog_notice_kind {
    /* This member has become the leader. */
    KAP_REPLOG_LEADS,
    /* This member has begun to follow `member`. */
    KAP_REPLOG_FOLLOWS,
    /* This member is no longer in its view, and has to join one again. */
    KAP_REPLOG_LEFT_OUT,

    /* A message cannot be read. */
    KAP_REPLOG_BAD_MESSAGE,
    /* This member is impaired, and passes the lead to `member` (health.h). */
    KAP_REPLOG_HANDS_OVER,
    /* This member stands back, as the view of `member` works without it (health.h). */
    KAP_REPLOG_STANDS_BACK,
    /* The link to `member` does not keep up with the log, so the two members work separately. */
    KAP_REPLOG_CONGESTED,
};

/* A report for the server's log. `text` has the details, and may be empty. */
struct kap_replog_notice {
    enum kap_replog_notice_kind kind;
    struct kap_str member, topic, id;
    const char *text;
};

/* Which events of an alert a handler still gets when its endpoint has not accepted them, and there is a newer one. */
enum kap_delivery_keeps {
    KAP_DELIVERY_KEEPS_ALL,
    KAP_DELIVERY_KEEPS_NEWEST,
    /* Only the newest, and none if the alert has recovered before the endpoint was sent it. */
    KAP_DELIVERY_KEEPS_INCIDENT,
};

/* How a joining member's state of an alert relates to the leader's. */
struct kap_replog_merge {
    /* The joining member's state has the later event. */
    bool is_newer;
    /* The leader has changed the state too since the two logs diverged, or has delivered one of its events. */
    bool both_changed;
    /* Whether the joining member, and whether the leader, may have delivered an event of this alert since then. */
    bool has_member_sent, has_leader_sent;
};

/* The start of a partition, as seen by a member that has lost it. */
struct kap_replog_partition_start {
    /* When the winner's leader was last in this member's view, by the wall clock. */
    int64_t wall_ns;
    /* The winner gets this member's points after this position, which is the increasing time that orders the input
     * (input.h). */
    kap_position resubmitted_after;
};

/* The callbacks of the driver. Each gets `ctx` as its first argument. A callback that returns a decoded event passes
 * its ownership to the log. */
struct kap_replog_io {
    /* Sends a message to a member. The message may be lost. This callback gets `send_ctx` in place of `ctx`. */
    void (*send)(void *send_ctx, struct kap_str member, struct kap_str bytes);
    void *send_ctx;
    /* Appends the encoding of `ev->decoded`, including `ev->nth`, to `ret`. */
    void (*encode)(void *ctx, const struct kap_replog_event *ev, struct kap_buf *ret);
    /* Is called on each member for an accepted event. Updates the alert's state, runs the internal handlers, and adds
     * the external ones to `ret`, of which only the leader's list is used. Returns `ev->decoded`, or else decodes
     * `ev->encoded`. Returns NULL if that cannot be read. */
    void *(*accept)(void *ctx, const struct kap_replog_event *ev, struct kap_replog_handlers *ret);
    /* Writes the previous level, which `accept` may have changed in the decoded event, into `blob`. That is a copy of
     * `ev->encoded` which outlives the decoded event. May be NULL. */
    void (*set_previous)(void *ctx, const struct kap_replog_event *ev, char *blob);
    /* Decodes `ev->encoded`. Returns NULL if it cannot be read. */
    void *(*decode)(void *ctx, const struct kap_replog_event *ev);
    /* Returns the latest event of an alert, of which only `decoded` and `level` are set. `decoded` is NULL if the alert
     * has no event. */
    struct kap_replog_event (*latest_event)(void *ctx, struct kap_str topic, struct kap_str id);
    /* Returns whether the alert's level is other than OK. May be NULL. */
    bool (*is_open)(void *ctx, struct kap_str topic, struct kap_str id);
    /* Returns whether the alert has a level that was muted, and has not been sent since. Unlike the log, the state
     * knows that after a restart too. May be NULL. */
    bool (*is_held_back)(void *ctx, struct kap_str topic, struct kap_str id);
    /* Returns whether `ev` is out of date, because another run of the same task and group has raised the alert's latest
     * event. A run lasts from a start of the task to its stop, and has its own sources, so the log cannot compare the
     * two events itself. Normally the other run must have started later, and its event must have the same or a later
     * data time. If `is_of_other_log` is set, `ev` comes from the other side of a partition, and any other run with a
     * later data time counts. May be NULL. */
    bool (*is_superseded)(void *ctx, const struct kap_replog_event *ev, bool is_of_other_log);
    /* Returns whether the winner of a partition will raise this event itself, if the data justify it. The losing side
     * may then withdraw the event instead of delivering it. `ev` has `decoded` or `encoded`. If the callback is NULL,
     * that is assumed of all events. */
    bool (*is_recomputed)(void *ctx, const struct kap_replog_event *ev,
                          const struct kap_replog_partition_start *partition_start);
    /* On the leader, after it has merged the states of a joining member: returns whether these show that an undelivered
     * event of its own side is false. `ev` has `decoded` or `encoded`. May be NULL. */
    bool (*is_refuted)(void *ctx, const struct kap_replog_event *ev);
    /* Returns whether the state knows of a receiver that may have the open alert. It is needed with `is_refuted`. */
    bool (*may_have_arrived)(void *ctx, struct kap_str topic, struct kap_str id);
    /* Optional. Reports an attempt that may get no outcome here, because this member's lead ends, the follower that
     * makes it has left the view, or this member may have made it just before it was killed. */
    void (*note_running_attempt)(void *ctx, const struct kap_replog_event *ev, struct kap_str handler);
    /* Returns whether the handler succeeds even on a machine without a network. Its deliveries in a partition do not
     * keep the losing side from withdrawing an alert. If the callback is NULL, none does. */
    bool (*is_local)(void *ctx, struct kap_str topic, struct kap_str handler);
    /* Is called on followers when the leader sends the latest event of an alert to these handlers, once more or after
     * it was muted. May be NULL. */
    void (*accept_repetition)(void *ctx, const struct kap_replog_event *ev, const char *const *handlers, size_t n);
    /* Is called on each member when a delivery has ended. `wall_ns` is the leader's wall clock at that moment. May be
     * NULL. */
    void (*delivery_ended)(void *ctx, const struct kap_replog_event *ev, struct kap_str handler,
                           enum kap_delivery_verdict verdict, int64_t wall_ns);
    /* Is called when this member discards a delivery that has not ended, as at a join. May be NULL. */
    void (*delivery_discarded)(void *ctx, const struct kap_replog_event *ev, struct kap_str handler);
    /* Returns which undelivered events of an alert the handler still gets. If the callback is NULL, it gets all. */
    enum kap_delivery_keeps (*keep_policy)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str handler);
    /* Returns whether the event has to wait for a pause between the handler's messages, and the later event `next` of
     * its alert may be sent in its place. May be NULL. */
    bool (*is_replaceable_in_pause)(void *ctx, const struct kap_replog_event *ev, const struct kap_replog_event *next,
                                    struct kap_str handler);
    /* Returns whether the handler `former` was removed and `handler` has its destination, as after a rename. Their
     * events are then delivered in one order. May be NULL. */
    bool (*is_successor)(void *ctx, struct kap_str topic, struct kap_str handler, struct kap_str former);
    /* Frees a decoded event. */
    void (*release)(void *ctx, void *decoded);
    /* Begins a delivery. The driver makes attempts until one succeeds or it gives up, and passes each result to
     * kap_replog_report_outcome(). */
    void (*deliver)(void *ctx, const struct kap_replog_event *ev, struct kap_str handler);
    /* Cancels a delivery. Returns false if the event has been sent already. */
    bool (*withdraw)(void *ctx, const struct kap_replog_event *ev, struct kap_str handler);
    /* Appends the state of an alert to `ret`, for the disk or for members that lack it. Returns false if there is no
     * state. */
    bool (*state_get)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret);
    /* Replaces the state of an alert. An empty `blob` deletes the state. */
    void (*state_set)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob);
    /* On the leader: combines a joining member's state of an alert, which is `blob`, with its own. Returns false if
     * they are equal. If the callback is NULL, the newer state replaces the other. */
    bool (*state_merge)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob,
                        struct kap_replog_merge how);
    /* On the leader: returns a positive number if a joining member's state `blob` has to replace its own, and a
     * negative one if it must not. With 0, or if the callback is NULL, the output IDs of their latest events decide. */
    int (*state_compare)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob);
    /* Is called when the leader has executed this member's commands up to `number`. May be NULL. */
    void (*commands_executed)(void *ctx, uint64_t number);
    /* Makes the event in `ev->encoded` the state of its alert, without other effects. May be NULL. */
    void (*state_from_event)(void *ctx, const struct kap_replog_event *ev);
    /* On the leader, `each_collected` calls `fn` for each item that internal handlers (those that run inside the
     * server, such as `aggregate`) have collected. A joining member passes each item to `receive_collected` at the same
     * point of the log, which returns false for a damaged item. Both may be NULL. */
    void (*each_collected)(void *ctx, void (*fn)(void *fn_ctx, struct kap_str item), void *fn_ctx);
    bool (*receive_collected)(void *ctx, struct kap_str item);
    /* Deletes a topic that another member has deleted. */
    void (*topic_drop)(void *ctx, struct kap_str topic);
    /* Queues an operation for the disk. */
    void (*store)(void *ctx, const struct kap_replog_store *op);
    /* Reports a change of this member's role or an unreadable message, for the server's log. */
    void (*notice)(void *ctx, const struct kap_replog_notice *n);
    void *ctx;
};

/* The rules of the protocol, each with the failure that it prevents. Tests disable one at a time to show that it is
 * needed. */
enum kap_replog_rule {
    /* An event is dropped unless its output ID (output_id.h) is higher than that of its source's latest accepted event.
     * Otherwise the event of each replica would be sent. */
    KAP_REPLOG_OUTPUT_ID,
    /* A change to the level that the source already has is dropped. Otherwise a change that two replicas saw at
     * different data times would be sent twice. */
    KAP_REPLOG_LEVEL,
    /* A replica that has started from a transferred state continues the output IDs of the log. Otherwise its new events
     * could count as duplicates. */
    KAP_REPLOG_RESUME,
    /* A member transfers a task's state only when the log has the events that led to it. Otherwise the receiver's later
     * events would overtake them, and they would be dropped as old. */
    KAP_REPLOG_STATE_GAP,
    /* A leader that may be cut off appends no input for a while. Otherwise its tasks would run on without the points of
     * the others, and raise false alerts. */
    KAP_REPLOG_LATE_DATA,
    /* An event is sent only when the members have its entry. Otherwise a new leader would accept and send it again. */
    KAP_REPLOG_COMMIT,
    /* An event is sent only when the members know that the previous one was delivered. Otherwise a new leader would
     * repeat the older event after the newer one. */
    KAP_REPLOG_IN_ORDER,
    /* A leader sends nothing when its followers have stopped responding. Otherwise it and its successor would both
     * send. */
    KAP_REPLOG_LEASE,
    /* A leader waits before it sends if members are missing, as they may deliver the same event first. */
    KAP_REPLOG_WAIT_FOR_OTHERS,
    /* Of two views that reach each other, one ends. Otherwise both would go on sending each event. */
    KAP_REPLOG_ONE_VIEW,
    /* A member that claims the lead first collects the entries that the others have. Otherwise it would lack accepted
     * events and results of deliveries. */
    KAP_REPLOG_CLAIM_ANSWERS,
    /* A member that still receives messages from its leader follows no other one. Otherwise two leaders would have a
     * lease. */
    KAP_REPLOG_ONE_LEADER,
    /* A leader that leaves waits until its deliveries have ended and the others have its log. Otherwise its successor
     * would repeat them. */
    KAP_REPLOG_HAND_OVER,
    /* Events that a joining member has delivered are removed. Otherwise the leader would deliver them again. */
    KAP_REPLOG_SETTLED,
    /* If both sides of a partition have delivered events of an alert, the newest is sent once more. Otherwise an older
     * one might be the last to arrive. */
    KAP_REPLOG_NEWEST_AGAIN,
    /* Deliveries that end after a change of the leader are reported to the new one. Otherwise it would repeat them. */
    KAP_REPLOG_LATE_OUTCOME,
    /* If the leader does not reach an endpoint, other members try. Otherwise a fault of its network would block the
     * alerts. */
    KAP_REPLOG_OTHER_ROUTE,
    /* A third member forwards messages. Otherwise one broken connection would split the view. */
    KAP_REPLOG_RELAY,
    /* Lost messages are sent again. Otherwise a link would stall at the first loss. */
    KAP_REPLOG_RESEND,
    /* Number of rules. */
    KAP_REPLOG_RULES
};

struct kap_replog_config {
    /* This member's ID. */
    struct kap_str self;
    const struct kap_clock *clock;
    /* Seed for random numbers. It must differ at each start, as it identifies this run of the member. */
    uint64_t seed;
    /* Number of members that must have an event before it is sent. The value 0 means all members of the view. */
    size_t redundancy;
    /* The longest time that a follower waits before it offers an event (the setting `delay-per-member`). The value 0
     * means 10 s. The built-in waits of 50 to 300 ms apply if they are shorter. */
    int64_t delay_ns;
    /* Sources that are OK and have had no event for this long are forgotten. The value 0 keeps them forever. */
    int64_t forget_ns;
    /* Limit of the pending events and proposals together. The value 0 means 1,000,000. */
    size_t max_pending;
    /* Whether the states of alerts are stored (the setting `persist-topics` of [alert]). */
    bool persist_states;
    /* For tests: one bit for each enum kap_replog_rule that is disabled. */
    uint32_t disabled_rules;
};

/* Creates a member that is in no view yet. Copies both structs. The clock must outlive the result. */
struct kap_replog *kap_replog_new(const struct kap_replog_config *config, const struct kap_replog_io *io);
/* Frees the member with its pending events and proposals, without storing them. Accepts NULL. */
void kap_replog_free(struct kap_replog *replog);

/* Loads the `blob` of KAP_REPLOG_STORE_POSITION. The kap_replog_load_*() functions pass in what the disk has. They are
 * called at the start, before any other input, and this one first. */
void kap_replog_load_position(struct kap_replog *replog, struct kap_str blob);
/* Loads the state of an alert, and passes it to the callback `state_set`. `index` and `blob` are those of
 * KAP_REPLOG_STORE_STATE. `latest` is the event that has set the state, whose decoded event stays with the caller. */
void kap_replog_load_state(struct kap_replog *replog, const struct kap_replog_event *latest, uint64_t index,
                           struct kap_str blob);
/* Loads a pending event, and takes ownership of its decoded event. `ev->key` is the stored key. `meta` is that of
 * KAP_REPLOG_STORE_EVENT, or empty for events of an earlier format. `handlers` are those that still have to get the
 * event. */
void kap_replog_load_event(struct kap_replog *replog, const struct kap_replog_event *ev, struct kap_str meta,
                           const struct kap_str *handlers, size_t nhandlers);
/* Ends the loading. Brings the states up to date with the pending events, which may have been stored without them. */
void kap_replog_finish_loading(struct kap_replog *replog);

/* Submits an event that a replica on this member has raised. Its deliveries start at a later kap_replog_tick(), so that
 * one tick handles many events. Takes ownership of the decoded event, even on failure. Returns KAP_ELIMIT if the
 * pending events and proposals have reached `max_pending`. */
enum kap_status kap_replog_submit(struct kap_replog *replog, const struct kap_replog_event *ev, struct kap_error *err);

/* Accepts at once an event that the leader's driver has made, and that no replica raises. Takes ownership of the
 * decoded event. This function and the next two change nothing on a member that does not lead. */
void kap_replog_accept(struct kap_replog *replog, const struct kap_replog_event *ev);
/* Delivers the current state of an alert to these handlers, as a repetition with a key of its own. Followers get it in
 * their callback `accept_repetition`. Takes ownership of the decoded event. */
void kap_replog_notify(struct kap_replog *replog, const struct kap_replog_event *ev, const struct kap_str *handlers,
                       size_t n);
/* Replicates a state that the driver has changed or deleted without an event. `time_ns` is the time of its latest
 * event. */
void kap_replog_state_changed(struct kap_replog *replog, struct kap_str topic, struct kap_str id, int64_t time_ns);

/* Sends an opaque command to the driver of the leader, and to each later leader until one has executed it. So commands
 * must be idempotent. They keep their order. Returns the number that the callback `commands_executed` will report, or 0
 * if too many commands are waiting. An empty command is confirmed, but never passed to the driver. */
uint64_t kap_replog_send_command(struct kap_replog *replog, struct kap_str command);
/* On the leader: sets `ret` to the next command, which is borrowed until kap_replog_command_done(). Returns false if
 * there is none, or if kap_replog_may_decide() is false. */
bool kap_replog_next_command(struct kap_replog *replog, struct kap_str *ret);
/* Removes that command after its execution, and confirms it to its sender. Do not call kap_replog_send_command() or
 * kap_replog_flush() between the two calls: this member's own commands come first, so the new one could be confirmed
 * instead. */
void kap_replog_command_done(struct kap_replog *replog);

/* Returns whether the driver may act on the states of alerts. That requires that this member leads, is not in the
 * middle of receiving a joining member's changes, is not about to transfer the lead or merge with another view, and is
 * not waiting for messages after a suspension or a network cut. */
bool kap_replog_may_decide(const struct kap_replog *replog);
/* Returns whether the cluster has other members, whether or not they run. */
bool kap_replog_has_peers(const struct kap_replog *replog);
/* Returns whether other members read the log, as followers or in a join. */
bool kap_replog_is_replicated(const struct kap_replog *replog);
/* Returns whether the alert has deliveries that have not ended. */
bool kap_replog_has_pending(const struct kap_replog *replog, struct kap_str topic, struct kap_str id);
/* Returns whether one of them is for this handler. */
bool kap_replog_has_pending_for(const struct kap_replog *replog, struct kap_str topic, struct kap_str id,
                                struct kap_str handler);
/* Schedules the state of an alert for the next write to disk. */
void kap_replog_store_state(struct kap_replog *replog, struct kap_str topic, struct kap_str id);
/* Processes a message from another member. Messages from members that are not listed are ignored. */
void kap_replog_receive(struct kap_replog *replog, struct kap_str member, struct kap_str bytes);
/* Reports the result of an attempt to deliver the event with this `key` to a handler. Returns false if the delivery is
 * no longer this member's, as after a change of the leader. The driver then makes no further attempt. If the event was
 * sent, it may have arrived after later ones. */
bool kap_replog_report_outcome(struct kap_replog *replog, struct kap_replog_key key, struct kap_str handler,
                               enum kap_delivery_verdict verdict);
/* Reports that the endpoint has refused an event that was delivered with `passes_on_refusal`. The driver makes no
 * further attempt, and reports no other outcome. */
void kap_replog_pass_on_refusal(struct kap_replog *replog, struct kap_replog_key key, struct kap_str handler);
/* Notes that an event of this alert was sent when the lease (kap_replog_lease()) may have ended. If another view has
 * delivered one meanwhile, the newest event is sent again when the views merge. */
void kap_replog_note_late(struct kap_replog *replog, struct kap_str topic, struct kap_str id);
/* Notes that the delivery of a grouped notification (one message for several alerts), whose ID `group_id` has no state,
 * counts as a delivery of the alert `id` too. Call it from the callback `delivery_ended`. */
void kap_replog_note_grouped(struct kap_replog *replog, struct kap_str topic, struct kap_str id,
                             struct kap_str group_id);

/* Sets the list of all members of the cluster, after any change. The list may contain this member. If it has the life
 * KAP_LIFE_UNKNOWN there, it lacks the definitions of the handlers, and begins no view until it has them or five
 * seconds have passed. */
void kap_replog_set_members(struct kap_replog *replog, const struct kap_member_life *members, size_t n);
/* Frees what the log keeps for an alert whose state the driver has deleted, unless that is still in use. */
void kap_replog_forget(struct kap_replog *replog, struct kap_str topic, struct kap_str id);
/* Notes that the driver has deleted a topic. Only a deletion on the leader reaches the other members. */
void kap_replog_drop_topic(struct kap_replog *replog, struct kap_str topic);

/* Begins to leave the view, as before a shutdown: this member starts no more deliveries, and transfers the lead. It has
 * left when `busy` of kap_replog_stats() is 0. */
void kap_replog_leave(struct kap_replog *replog);
/* Undoes kap_replog_leave(). */
void kap_replog_cancel_leave(struct kap_replog *replog);
/* Offers all proposals to the leader at once. The log has the events submitted so far when the callback
 * `commands_executed` has reached the returned number. Wait for that before a task's state is transferred: the receiver
 * does not raise these events, and its later ones would make them count as old. Returns 0 if there are no proposals to
 * wait for, and UINT64_MAX, which is never reached, if too many commands are waiting. */
uint64_t kap_replog_flush(struct kap_replog *replog);
/* Drops all pending events and proposals after this member was removed from its cluster. The others deliver them. */
void kap_replog_detach(struct kap_replog *replog);
/* Forgets the entries that this log shares with that of its former cluster. Call it when a removed server has deleted
 * its states. If it is added again, the two sides then exchange all states, and not only those that have changed. */
void kap_replog_forget_history(struct kap_replog *replog);

/* Does all work that is due: runs the timers, starts deliveries, stores data and sends messages. */
void kap_replog_tick(struct kap_replog *replog);
/* Passes all unstored events and states to the callback `store`, as before a shutdown. */
void kap_replog_save(struct kap_replog *replog);
/* Returns the monotonic time at which kap_replog_tick() is next due, or INT64_MAX if it is not. */
int64_t kap_replog_deadline(const struct kap_replog *replog);

/* The conditions under which this member may send events. The driver checks them itself right before it sends one, as a
 * process that was suspended does not know yet that others have taken over. */
struct kap_replog_lease {
    /* No event may be sent after this time. It is 0 if this member may send none. */
    int64_t until_ns;
    /* If this is not 0, this member may be cut off, and the others may have delivered the event. Its endpoint must then
     * have been reachable for this long, which gives their messages time to arrive too. */
    int64_t reachable_ns;
    /* When the others went missing. Only reachability after this time counts for `reachable_ns`. */
    int64_t since_ns;
};
/* Returns this member's current lease. Messages and ticks change it, so the driver has to read it again after ticks. */
struct kap_replog_lease kap_replog_lease(const struct kap_replog *replog);

/* How the size of this member's side compares with the number of members that may be running in other views. A member
 * that knows of a stronger view counts as a minority, and so does one that is in no view after a partition. */
enum kap_replog_side {
    KAP_REPLOG_MAJORITY,
    KAP_REPLOG_HALF,
    KAP_REPLOG_MINORITY,
    /* This side has lost a partition. That lasts until its tasks have stopped to merge their input with the
     * winner's. */
    KAP_REPLOG_LOSING,
};
/* Returns on which side of a possible partition this member is. Without a partition that is KAP_REPLOG_MAJORITY. */
enum kap_replog_side kap_replog_get_side(const struct kap_replog *replog);

/* Returns for how long a member has been out of reach that may be running and receiving requests, or -1 if there is
 * none. A member no longer counts after an hour. */
int64_t kap_replog_get_absence_ns(const struct kap_replog *replog);

/* Writes the IDs of at most `max` members of the view to `ret`, the leader first, and returns their number. The IDs are
 * borrowed until the next call that changes the log. */
size_t kap_replog_view(const struct kap_replog *replog, struct kap_str *ret, size_t max);

/* Current sizes, and counters since the start. */
struct kap_replog_stats {
    /* Pending events and their encoded size; proposals; known sources; known alerts. */
    size_t pending, pending_bytes, proposals, records, states;
    /* On a member that is alone in its view: the pending events that are not on disk. */
    size_t at_risk;
    /* In a view with other members: the pending events, and on a follower its proposals too. */
    size_t backlog;
    /* On the leader, the entries that some follower lacks. On other members, the proposals. */
    size_t unconfirmed;
    /* Bytes that other members have not acknowledged. */
    size_t link_bytes;
    /* Deliveries in progress, plus one while this member is leaving and has not left yet. */
    size_t busy;
    /* This member is the leader. */
    bool leads;
    /* Events, states or the progress of the log are waiting for the callback `store`. */
    bool will_store;
    /* Number of the current view. */
    uint64_t view;
    /* Events that were submitted here, received in the log, accepted, dropped as old, and offered to the leader. */
    uint64_t submitted, received, counted, old, offered;
    /* Deliveries that succeeded, failed attempts, deliveries given up, and deliveries that a joining member had
     * made. */
    uint64_t delivered, failed, gave_up, settled;
    /* In this order: repetitions; events refused for `max_pending`; changes of the view; members that this leader has
     * admitted; pending events taken over, and passed on, with the lead; unreadable messages. */
    uint64_t repeated, refused, views, joins, take_overs, hand_overs, bad_messages;
};
/* Returns a copy of the current sizes and counters. */
struct kap_replog_stats kap_replog_stats(const struct kap_replog *replog);

#endif
