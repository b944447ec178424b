/* Delivery of alert events in a cluster: each event reaches its handlers once, in order, also while members fail. A
 * sans-I/O state machine.
 *
 * Members that reach each other share a view: a numbered list, the longest-running member first. The first one
 * leads. It alone accepts events, writes them into a log that all members apply, and has them delivered. An event
 * that a replica of a task raises on another member is a proposal. It is dropped when the log has it; if the log
 * does not get it in time, it is offered to the leader. A delivery starts when the members have the log up to its
 * event, so a new leader knows what was delivered. There is no quorum: a member that is alone continues, and brings its points when it joins the others again.
 * The log also has the input of the tasks (input.h), and their calls to external systems (calls.h).
 *
 * Inputs: kap_replog_submit (from a task of this member), _command, _message, _outcome, _members, _tick. Outputs are calls
 * of struct kap_replog_io while an input is handled; they must not call inputs. Messages are sent by _tick, which
 * is due at once when there are some, so that many events share a message.
 * Time: mono_ns of the injected clock. Ownership: arguments are copied, except forms; what callbacks get is
 * borrowed until they return. Threads: one at a time. Failure: a message that cannot be read is counted and
 * dropped. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_REPLOG_H
#define KAP_PROTOCOL_REPLICATED_LOG_REPLOG_H

#include "base/members.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/liveness.h"

struct kap_replog;

enum { KAP_REPLOG_ID = 64 /* bytes of a member's ID, with its terminating zero */ };

struct kap_replog_key {
    uint64_t hi, lo;
};
/* The driver may end the alert of a source without a replica. The source of that event has this bit of `lo` inverted. */
enum { KAP_REPLOG_END_OF = 1 };

/* An event as a replica of a task raises it. */
struct kap_replog_event {
    /* What raised it: a series of data, in one run of an alert node, with one event ID. */
    struct kap_replog_key source;
    struct kap_str topic, id;
    int64_t time_ns; /* of the data */
    int64_t batch_ns,
        after_ns; /* the times of its batch, and of the source's previous event; 0: it has none, or it is not known */
    int64_t raised_ns; /* by the cluster's clock */
    bool is_of_entry;  /* that is the time of the input's entry, and so equal on all replicas */
    int32_t level, previous;
    uint16_t replica; /* changes when the task starts again on this member */
    bool is_single;   /* no other member raises it */
    /* The level depends on this source alone, and each change of it raises an event. Replicas may see the same
     * change at different data times. */
    bool reports_changes;
    bool is_derived;    /* made of accepted events, not of data: every member makes it, and the leader's is enough */
    bool is_repetition; /* a repetition, as older events may have arrived after it: for handlers only */
    bool stays_due; /* of a repetition: if a merge drops it, the driver repeats it, and no other handler is concerned */
    void *decoded;  /* the driver's, which frees it with release(); NULL: there is only the blob */
    /* Bytes for the driver. Of a submitted event they reach accept() on the leader, and must live as long as the form. On
     * followers they are those of kap_replog_note_buffer(). */
    struct kap_str note;
    /* Set on followers: the leader has decided whether a silence holds the event back. */
    bool is_decided, is_muted;
    /* Set when it is accepted: */
    struct kap_replog_key key;
    uint32_t nth;   /* among otherwise equal events */
    uint64_t index; /* its position in the log: later events have higher ones */
    struct kap_str encoded;
    /* Set when it is delivered: */
    int64_t accepted_ns; /* when it was accepted, by the clock */
    unsigned failures;   /* attempts of this member */
};

/* accept() adds the handlers that are to get the event. */
struct kap_replog_handlers;
void kap_replog_add_handler(struct kap_replog_handlers *to, struct kap_str handler);
void kap_replog_mark_muted(struct kap_replog_handlers *to); /* a silence holds the event back */
/* The buffer for what followers need to apply the leader's decision. NULL: this member follows, or no other reads the log. */
struct kap_buf *kap_replog_note_buffer(struct kap_replog_handlers *to);

enum kap_delivery_verdict {
    KAP_DELIVERY_SENT,    /* the endpoint accepted it */
    KAP_DELIVERY_FAILED,  /* an attempt failed; the driver will make another one */
    KAP_DELIVERY_GAVE_UP, /* it will never succeed */
    KAP_DELIVERY_DROPPED, /* for ended() only: a newer event replaces it, or the other side of a partition has sent it */
    KAP_DELIVERY_UNREACHED, /* as KAP_DELIVERY_FAILED, after a long wait for a connection */
};

enum kap_replog_store_kind {
    KAP_REPLOG_STORE_EVENT,    /* key, meta, blob, handlers whose deliveries have not ended */
    KAP_REPLOG_STORE_DONE,     /* key, handler: this delivery has ended */
    KAP_REPLOG_STORE_DROP,     /* key: all deliveries have ended */
    KAP_REPLOG_STORE_STATE,    /* topic, id, index, blob */
    KAP_REPLOG_STORE_TOPIC,    /* topic: its states are deleted */
    KAP_REPLOG_STORE_POSITION, /* blob; written after all that was stored before */
};
struct kap_replog_store {
    enum kap_replog_store_kind kind;
    struct kap_replog_key key;
    struct kap_str meta, blob, handler, topic, id;
    const struct kap_str *handlers;
    size_t nhandlers;
    uint64_t index;
    bool is_marked; /* DROP: some handlers were stored as DONE */
};

enum kap_replog_notice_kind {
    KAP_REPLOG_LEADS,   /* this member leads from now on */
    KAP_REPLOG_FOLLOWS, /* this member follows `member` */
    KAP_REPLOG_LEFT_OUT,

    KAP_REPLOG_BAD_MESSAGE,
};
struct kap_replog_notice {
    enum kap_replog_notice_kind kind;
    struct kap_str member, topic, id;
    const char *text;
};

/* Which events of an ID a handler is still sent whose endpoint did not accept them, when there is a newer one. */
enum kap_delivery_keeps {
    KAP_DELIVERY_KEEPS_ALL,
    KAP_DELIVERY_KEEPS_NEWEST,
    KAP_DELIVERY_KEEPS_INCIDENT, /* the newest; none, if the alert is over and the endpoint was never sent a problem */
};

struct kap_replog_merge {
    bool is_newer;      /* the state of the joining member has the later event */
    bool both_changed;  /* the leader's state has changed too since both had the same log */
    bool has_delivered; /* the joining member has kept running, and has delivered an event of this ID since then */
};

struct kap_replog_partition_start { /* of a member that has lost a partition */
    int64_t wall_ns;                /* when it last heard the winner */
    int64_t resubmitted_after_ns;   /* The winner gets its points after this position. */
};

struct kap_replog_io {
    void (*send)(void *ctx, struct kap_str member, struct kap_str bytes); /* the message may be lost */
    /* Appends the binary form of ev->form, including ev->nth. */
    void (*encode)(void *ctx, const struct kap_replog_event *ev, struct kap_buf *ret);
    /* The event is accepted. Called on each member: updates the topic's state and runs internal handlers. Adds the
     * external handlers; only the leader's list is used. Returns the form: ev->form, or a new one made of ev->blob;
     * NULL: it cannot be read. */
    void *(*accept)(void *ctx, const struct kap_replog_event *ev, struct kap_replog_handlers *ret);
    /* Writes the previous level that `accept` has given the form into a copy of ev->blob, which outlives the form. May be NULL. */
    void (*set_previous)(void *ctx, const struct kap_replog_event *ev, char *blob);
    /* a form made of ev->blob; NULL: it cannot be read */
    void *(*decode)(void *ctx, const struct kap_replog_event *ev);
    /* the form of the ID's latest event, or NULL */
    void *(*latest_event)(void *ctx, struct kap_str topic, struct kap_str id);
    bool (*is_open)(void *ctx, struct kap_str topic, struct kap_str id); /* whether the ID has a problem; may be NULL */
    /* Whether another run of the same task and group has raised the ID's latest event, and is past this one. The runs are
     * different sources, so their output IDs do not tell. Within one log only a later run is past it, as a new run may get late
     * points. May be NULL. */
    bool (*is_superseded)(void *ctx, const struct kap_replog_event *ev, bool is_of_other_log);
    /* Whether the winner of a partition raises this event itself, if it is true. It has a form or a blob. NULL: always. */
    bool (*is_recomputed)(void *ctx, const struct kap_replog_event *ev,
                          const struct kap_replog_partition_start *partition_start);
    /* Whether the handler also succeeds on a machine without a network. NULL: none does. */
    bool (*is_local)(void *ctx, struct kap_str topic, struct kap_str handler);
    /* On followers: the leader has accepted the latest event of an ID for these handlers, once more or after it was held
     * back. May be NULL. */
    void (*accept_repetition)(void *ctx, const struct kap_replog_event *ev, const char *const *handlers, size_t n);
    /* On each member: a delivery has ended at this time of the leader's wall clock. May be NULL. */
    void (*delivery_ended)(void *ctx, const struct kap_replog_event *ev, struct kap_str handler,
                           enum kap_delivery_verdict verdict, int64_t wall_ns);
    /* NULL: all */
    enum kap_delivery_keeps (*keep_policy)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str handler);
    /* Whether `former` was removed and `handler` has its destination. Their events then arrive in one order. May be NULL. */
    bool (*is_successor)(void *ctx, struct kap_str topic, struct kap_str handler, struct kap_str former);
    void (*release)(void *ctx, void *decoded);
    /* Makes attempts until one succeeds or the delivery is given up. Each result is passed to
     * kap_replog_report_outcome(). */
    void (*deliver)(void *ctx, const struct kap_replog_event *ev, struct kap_str handler);
    /* Cancels a delivery, unless the event was already sent. */
    bool (*withdraw)(void *ctx, const struct kap_replog_event *ev, struct kap_str handler);
    /* Appends the state of an event ID, for members that lack it and for the disk. False: there is none. */
    bool (*state_get)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret);
    /* An empty blob deletes the state. */
    void (*state_set)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob);
    /* On the leader: combines the state of a joining member with its own. False: they are equal. If it is NULL, the
     * newer state counts alone. */
    bool (*state_merge)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob,
                        struct kap_replog_merge how);
    /* The leader has executed this member's commands up to that number. May be NULL. */
    void (*commands_executed)(void *ctx, uint64_t number);
    /* Makes the event in ev->blob the state of its ID, without other effects. May be NULL. */
    void (*state_from_event)(void *ctx, const struct kap_replog_event *ev);
    /* The leader lists what its internal handlers have collected, and a joining member takes each item at the same
     * position of the log. False: the item is damaged. Both may be NULL. */
    void (*each_collected)(void *ctx, void (*fn)(void *fn_ctx, struct kap_str item), void *fn_ctx);
    bool (*receive_collected)(void *ctx, struct kap_str item);
    void (*topic_drop)(void *ctx, struct kap_str topic); /* another member deleted it */
    void (*store)(void *ctx, const struct kap_replog_store *op);
    void (*notice)(void *ctx, const struct kap_replog_notice *n);
    void *ctx;
};

/* Rules of the protocol. Tests disable them one at a time to show that each is needed. */
enum kap_replog_rule {
    KAP_REPLOG_OUTPUT_ID,       /* an event whose ID is not higher than that of the latest accepted one is old */
    KAP_REPLOG_LEVEL,           /* a change to the level that is already known is old */
    KAP_REPLOG_RESUME,          /* a replica that has taken a state continues the IDs of the log */
    KAP_REPLOG_STATE_GAP,       /* a member hands over a state when the log has the events in it */
    KAP_REPLOG_LATE_DATA,       /* a leader that may be cut off adds no input to the log for a while */
    KAP_REPLOG_COMMIT,          /* an event is sent when the members have it.. */
    KAP_REPLOG_IN_ORDER,        /* ..and know that the previous one was delivered */
    KAP_REPLOG_LEASE,           /* a leader that does not hear the others sends nothing */
    KAP_REPLOG_WAIT_FOR_OTHERS, /* members that were missed may deliver first */
    KAP_REPLOG_ONE_VIEW,        /* of two views that hear each other, one ends */
    KAP_REPLOG_CLAIM_ANSWERS,   /* a member that claims the lead first gets the others' end of the log */
    KAP_REPLOG_ONE_LEADER,      /* a member that hears its leader follows no other one */
    KAP_REPLOG_HAND_OVER,       /* a member that leaves waits until the others know all */
    KAP_REPLOG_SETTLED,         /* events that a joining member has delivered are not delivered again */
    KAP_REPLOG_NEWEST_AGAIN,    /* if both sides delivered events of an ID, the newest is delivered once more */
    KAP_REPLOG_LATE_OUTCOME,    /* deliveries that ended after a change of the leader are reported to it */
    KAP_REPLOG_OTHER_ROUTE,     /* if the leader does not reach an endpoint, other members try */
    KAP_REPLOG_RELAY,           /* a third member forwards messages */
    KAP_REPLOG_RESEND,          /* lost messages are sent again */
    KAP_REPLOG_RULES
};

struct kap_replog_config {
    struct kap_str self; /* member ID */
    const struct kap_clock *clock;
    uint64_t seed;     /* must differ at each start */
    size_t redundancy; /* members that must have an event before it is sent; 0: all */
    /* delay-per-member: the longest time that a follower waits before it offers an event; 0: 10 s */
    int64_t delay_ns;
    int64_t forget_ns;  /* event IDs and series that were OK and without events for this long are forgotten; 0: never */
    size_t max_pending; /* events; 0: 1,000,000 */
    bool persist_states;     /* [alert] persist-topics */
    uint32_t disabled_rules; /* disabled rules, a bit for each */
};

struct kap_replog *kap_replog_new(const struct kap_replog_config *config, const struct kap_replog_io *io);
void kap_replog_free(struct kap_replog *d);

/* At the start, before any input: what the disk has. The position comes first. */
void kap_replog_load_position(struct kap_replog *d, struct kap_str blob);
/* `latest`: the latest event of the event ID; its form is not taken. */
void kap_replog_load_state(struct kap_replog *d, const struct kap_replog_event *latest, uint64_t index,
                           struct kap_str blob);
/* ev->key as it was stored; meta: "" for events of an earlier format. Takes the form. */
void kap_replog_load_event(struct kap_replog *d, const struct kap_replog_event *ev, struct kap_str meta,
                           const struct kap_str *handlers, size_t nhandlers);
void kap_replog_finish_loading(struct kap_replog *d); /* after all of that */

/* The event and outcomes are processed by the next kap_replog_tick(), which is due at once, so that one call
 * processes many. Takes the form, also on failure. KAP_ELIMIT: too many events are pending. */
enum kap_status kap_replog_submit(struct kap_replog *d, const struct kap_replog_event *ev, struct kap_error *err);

/* For the driver of a leader; they do nothing on other members. kap_replog_accept() is kap_replog_submit() for an event
 * that no replica raises, and accepts it at once. Takes the form. */
void kap_replog_accept(struct kap_replog *d, const struct kap_replog_event *ev);
/* Delivers the state of an ID to these handlers, under a key of its own. Followers get it by accepted_again(). Takes the
 * form. */
void kap_replog_notify(struct kap_replog *d, const struct kap_replog_event *ev, const struct kap_str *handlers,
                       size_t n);
/* The driver has changed or deleted a state without an event. `time_ns`: of its latest event. */
void kap_replog_state_changed(struct kap_replog *d, struct kap_str topic, struct kap_str id, int64_t time_ns);

/* Sends a command to the driver of the leader, and to each later leader until one has executed it. So commands must be
 * idempotent. They keep their order. Returns its number for executed(); 0: too many are pending. */
uint64_t kap_replog_send_command(struct kap_replog *d, struct kap_str command);
/* On the leader: the next command, borrowed until kap_replog_command_done(). False: there is none. */
bool kap_replog_next_command(struct kap_replog *d, struct kap_str *ret);
void kap_replog_command_done(struct kap_replog *d);

/* Whether this member leads, has no incomplete changes of a joining member, and is not about to merge with another view. Only
 * then may its driver act on states. */
bool kap_replog_may_decide(const struct kap_replog *d);
bool kap_replog_is_replicated(const struct kap_replog *d); /* other members read the log */
bool kap_replog_has_pending(const struct kap_replog *d, struct kap_str topic, struct kap_str id);
void kap_replog_store_state(struct kap_replog *d, struct kap_str topic, struct kap_str id); /* with the next ones */
void kap_replog_receive(struct kap_replog *d, struct kap_str member, struct kap_str bytes);
/* False: other members lead, and this delivery is no longer wanted. The driver makes no other attempt. If
 * it was sent, it may have arrived after later ones. */
bool kap_replog_report_outcome(struct kap_replog *d, struct kap_replog_key key, struct kap_str handler,
                               enum kap_delivery_verdict verdict);
/* An event of this ID has left after its lease may have ended. If another view has delivered one meanwhile, the newest is sent again. */
void kap_replog_note_late(struct kap_replog *d, struct kap_str topic, struct kap_str id);
/* During ended(): the delivery of the ID `carrier`, which has no state, counts as one of `id` too. */
void kap_replog_note_grouped(struct kap_replog *d, struct kap_str topic, struct kap_str id, struct kap_str group_id);

/* All listed members, after any change. The list may contain this member. Listed as KAP_LIFE_UNKNOWN, this
 * member does not have the definitions of handlers yet; it does not lead until it has them, or for five seconds. */
void kap_replog_set_members(struct kap_replog *d, const struct kap_member_life *members, size_t n);
/* The driver has deleted the state of this ID. */
void kap_replog_forget(struct kap_replog *d, struct kap_str topic, struct kap_str id);
/* The driver has deleted the topic. Only a deletion on the leader reaches the other members. */
void kap_replog_drop_topic(struct kap_replog *d, struct kap_str topic);

/* This member leaves: it starts no deliveries and hands over the lead. It has left when kap_replog_stats().busy
 * is 0. */
void kap_replog_leave(struct kap_replog *d);
void kap_replog_cancel_leave(struct kap_replog *d);
/* Before the state of a task is handed over: its receiver does not raise the events in it, and its later events would make them old.
 * The log has the events that were submitted so far when executed() has reached the returned number. */
uint64_t kap_replog_flush(struct kap_replog *d);
/* This member was removed from its cluster: pending events belong to the others, as do those that are not accepted yet. */
void kap_replog_detach(struct kap_replog *d);

void kap_replog_tick(struct kap_replog *d);
void kap_replog_save(struct kap_replog *d);              /* writes everything to the disk; before the end */
int64_t kap_replog_deadline(const struct kap_replog *d); /* mono_ns; INT64_MAX: none */

/* The driver checks this by itself, also right before an event is sent: a process that was suspended does not know
 * that others have taken over. */
struct kap_replog_lease {
    int64_t until_ns; /* no event is sent after this time */
    /* others may have delivered the event, and may be heard again soon: its endpoint must have been reachable for
     * this long.. */
    int64_t reachable_ns;
    int64_t since_ns; /* ..after this time, when the others were missed */
};
struct kap_replog_lease kap_replog_lease(const struct kap_replog *d);

/* How this member's side compares with the members that may be running apart from it. */
enum kap_replog_side {
    KAP_REPLOG_MAJORITY,
    KAP_REPLOG_HALF,
    KAP_REPLOG_MINORITY,
    KAP_REPLOG_LOSING, /* to another view, until its tasks have stopped for the merge */
};
enum kap_replog_side kap_replog_get_side(const struct kap_replog *d);

/* IDs of the members of the view, the leader first; borrowed until the next input. */
size_t kap_replog_view(const struct kap_replog *d, struct kap_str *ret, size_t max);

struct kap_replog_stats {
    size_t pending, pending_bytes, proposals, records, states;
    size_t at_risk;     /* on a member that is alone: pending events that are not on the disk */
    size_t backlog;     /* with other members: the pending events, and on a follower its proposals too */
    size_t unconfirmed; /* events that this member has proposed; on the leader, entries that a follower lacks */
    size_t link_bytes;  /* not acknowledged by other members */
    size_t busy;        /* deliveries in progress; while leaving: 0 when it has left */
    bool leads;
    bool will_store; /* events, states or the position wait for store() */
    uint64_t view;   /* number of the view */
    /* events: of this member, from others, accepted, old, offered to the leader */
    uint64_t submitted, received, counted, old, offered;
    /* deliveries that succeeded; failed attempts; deliveries given up; delivered by a joining member */
    uint64_t delivered, failed, gave_up, settled;
    uint64_t repeated, refused, views, joins, take_overs, hand_overs, bad_messages;
};
struct kap_replog_stats kap_replog_stats(const struct kap_replog *d);

#endif
