/* Internal header of the replicated log: the state of one member, the types of messages and log entries, and the
 * functions that the files of this folder call in each other. The public interface is replog.h. The reasons for the
 * protocol are in docs/internals/protocol.md.
 *
 * The replicas of a task run on several members (servers) of a cluster. The replicated log gives them the same input,
 * and has each of their alert events delivered once and in order. It is a state machine without I/O. Its *driver* (the
 * server or a simulator) supplies messages, the clock and storage, from one thread at a time, so there are no locks.
 *
 * Terms for members:
 * - A *view* is a numbered list of members that reach each other. The first one is the *leader*, which appends the log
 *   entries, and the *followers* apply them in order. There is no quorum: in a partition each side has its own view.
 *   Afterwards the members of the weaker view *join* the stronger one.
 * - The stronger view is the *winner* of the partition. A member of the losing side *resubmits* the points that only it
 *   has: it proposes them to the winner's leader. It also stops its tasks for the *merge* of its input with the
 *   winner's, and *retracts* (withdraws) the events that the winner computes itself. In a join, the leader merges the
 *   events and states of both sides.
 * - A *peer* is another member. It is *listed* while it belongs to the cluster, and *missing* if it is outside of our
 *   view but may be running.
 * - A *process* is a random number that identifies one run of a member, so it changes at each restart.
 * - A *suspension* is a time in which a process does not run, as in a paused virtual machine. A *cut* is a failure of
 *   the network that separates a member from the others.
 * - The *lease* is the time until which a leader may send events, as no follower can have taken over yet.
 *
 * Terms for alerts:
 * - A *source* is one series with one event ID, in one run of an alert node. All replicas give an event of a source the
 *   same *output ID*, and the *source record* has the latest accepted one. That is how duplicates are recognized.
 * - An event is a *proposal* until the leader *accepts* it into the log. It is then *pending* until its *deliveries*,
 *   one for each handler, have ended.
 * - An *alert queue* has the pending events of one topic and event ID. The *state* of that alert is the driver's row in
 *   the alert table, which the log copies and stores as opaque bytes.
 *
 * Terms for numbers: an *index* is the number of a log entry (a field that is described as a log entry holds its
 * index), and a *position* is the increasing time that orders the entries with input. Fields that end in `_at`,
 * `_since` or `_until` are nanoseconds of this member's monotonic clock. The *cluster's clock* is a wall clock that the
 * leader keeps and the followers copy from its entries.
 *
 * The files:
 *   replog.c      the entry points, and the dispatch of messages and ticks
 *   view.c        views: failure of members, failover, choice between two views
 *   health.c      when an impaired leader hands over
 *   standing_back.c  when a member leaves the work to a view that it cannot join
 *   weight.c      counts the points by which two views are compared
 *   join.c        the steps by which a member joins a view
 *   sync.c        sends the changes that the other side of a join lacks
 *   retraction.c  which changes the losing side of a partition withdraws
 *   retracted_events.c  keeps the withdrawn events until the winner can raise them
 *   log.c         writes, keeps and applies log entries
 *   output_id.c   computes and compares output IDs
 *   sources.c     the table of sources
 *   proposals.c   events of this member's replicas that are not accepted yet
 *   lead.c        the leader accepts events and starts deliveries
 *   pending.c     pending events and alert queues, in memory and on disk
 *   route.c       finds a member that reaches the endpoint of a handler
 *   commands.c    requests of any member to the driver of the leader
 *   input.c       writes of points as log entries, and the cluster's clock
 *   calls.c       requests to external systems that one replica makes for all
 *   responses.c   the table of recent such calls
 *   link.c        reliable, ordered messages between two processes
 *   relay.c       forwards messages through a third member
 *   invariants.c  consistency checks for builds with assertions
 *
 * A field of struct kap_replog or struct peer that is named like a file is written only by that file, and `contact`
 * only by link.c. Any file may assign to `stats` and `named`, draw from `random`, and fill the maps and scratch
 * buffers. Only replog.c assigns to the other fields. scripts/check-layers checks the assignments.
 *
 * A function X_on_Y() handles the message part or log entry Y, which it decodes from its struct reader (wire.h). `from`
 * is the peer that has sent it. X_init() sets up the state of the file X.c, and X_done() frees it. X_tick() does that
 * file's work in kap_replog_tick(), and X_deadline() returns the monotonic time at which it is next due, or INT64_MAX
 * if it is not. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_IMPL_H
#define KAP_PROTOCOL_REPLICATED_LOG_IMPL_H

#include "base/time/duration.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/memory/free_list.h"
#include "base/containers/sym.h"
#include "base/containers/table.h"
#include "base/daemon/timeouts.h"
#include "protocol/replicated_log/health.h"
#include "protocol/replicated_log/input.h"
#include "protocol/replicated_log/output_id.h"
#include "protocol/replicated_log/responses.h"
#include "protocol/replicated_log/wire.h"
#include <stdio.h>

/* How long a follower waits before it offers an event to the leader. Another replica has usually got the same event
 * into the log by then. */
#define OFFER_AFTER_NS (50 * KAP_MS)
/* Age at which a pending event is written to disk. An event that is delivered sooner is never written. */
#define STORE_AFTER_NS (5 * KAP_MS)
/* Replaces STORE_AFTER_NS for an event that another member has too, and SAVE_EVERY_NS on followers. */
#define STORE_SHARED_AFTER_NS (200 * KAP_MS)
/* Interval at which changed alert states and the progress of the log are written to disk. */
#define SAVE_EVERY_NS (50 * KAP_MS)
/* A member that refuses data accepts them again when they have kept coming for this long while the others got none. Its
 * clients then know no other member. Load balancers need some of this time to notice the refusals. */
#define SOLE_DATA_NS (15 * KAP_S)

enum {
    /* Number of recent terms that a log remembers. A term (struct term) is the part of the log that one view wrote. */
    TERMS_MAX = 64,
    /* A number of seconds that is significant when views are compared, as the length of a partition or as a lead in the
     * number of seconds with points (`data_seconds`). Two sides that both get data differ by less after a failover. */
    SIGNIFICANT_SECONDS = 10,
    /* Size of the ring `samples` of struct log, which gets one sample a second. */
    LOG_SAMPLES = 64,
    /* Most pending events that stay decoded, which means that the driver's object is kept besides the bytes. The others
     * are decoded when they are sent. */
    DECODED_MAX = 16384,
    /* First byte of the metadata of a stored event. Earlier releases stored a protobuf message there, which never
     * begins with this byte. */
    META_VERSION = 0xd1 - 256
};

/* --- Members and the links to them --- */

/* The role of a member in its view. */
enum role {
    /* In no view. The member asks to join one, or begins its own. */
    ROLE_OUTSIDE,
    /* Applies the entries of the leader. */
    ROLE_FOLLOWER,
    /* The leader is gone. The member claims the lead, and collects the entries that it lacks from the others. */
    ROLE_CANDIDATE,
    /* Appends entries and starts deliveries. */
    ROLE_LEADER,
};

/* A packet is closed when its parts reach this size. */
enum { PACKET_BYTES = 64 << 10 };

/* A numbered batch of *parts*, which are the single requests and responses of the protocol (enum part), for one peer.
 * It is kept until the peer acknowledges it. */
struct packet {
    struct packet *next;
    uint64_t number;
    size_t n;
    char bytes[];
};

/* The reliable channel to one peer. A message has a header and at most one packet. Each packet arrives once and in
 * order, even if the connection breaks in between. */
struct link {
    /* Parts that are collected for the next packet. */
    struct kap_buf out;
    /* Queue of the packets that are not acknowledged. */
    struct packet *first, **last;
    /* First packet that was never sent, or NULL if all were sent. */
    struct packet *unsent;
    /* Bytes of the queued packets that were sent, and of all queued packets. */
    size_t in_flight_bytes, unacked_bytes;
    /* The outgoing stream, and the number of its latest packet. A reset drops all packets and begins a new stream. */
    uint64_t stream, number;
    /* The peer's stream, and the number of the last packet that was read from it. */
    uint64_t in_stream, in_number;
    /* `resent_at` is the start of the current wait for an acknowledgement, and `sent_at` the time of the latest
     * message. */
    int64_t resent_at, sent_at;
    /* When the latest message with a packet was sent. */
    int64_t packet_sent_at;
    /* A packet from the peer is missing, so the peer has to resend. */
    bool has_gap;
    /* A message has to be sent, even if it has only a header. */
    bool is_header_due;
};

/* Progress of a *sync*, which sends a peer the changes that it lacks. A join has two: first from the joining member to
 * the leader, and then in the other direction. */
struct sync {
    /* What is being sent. The steps run in this order, and SYNC_NONE means that no sync is running. */
    enum { SYNC_NONE, SYNC_EVENTS, SYNC_RECORDS, SYNC_STATES, SYNC_RESPONSES, SYNC_END } step;
    /* This member is the leader, and adds the peer to the view at the end. */
    bool is_from_leader;
    /* `common_index` is the last entry that both logs have. Pending events are sent up to the entry `upto`: on the
     * leader its last entry when the sync began, and on a joining member UINT64_MAX. */
    uint64_t common_index, upto;
    /* Next pending event to send. */
    const struct pending_event *event;
    /* Next slot of the hash table that is being sent, and that table's count of rebuilds, which invalidate the slot. */
    size_t slot, rebuilds;
};

/* How much data a view has received since it last had all members. It decides which view wins a partition. */
struct weight {
    /* Number of points in that time. */
    uint64_t points;
    /* The member has begun to count points. */
    bool is_known;
    /* Members have been absent for SIGNIFICANT_SECONDS, in which most clients write at least once. */
    bool is_long;
};

/* How fit a member is to lead (health.c). */
struct health_report {
    /* The member reports its health, which Kapacitor 0.4.0 does not. */
    bool is_known;
    /* The faults that it has, and those that it may have as a leader. Both are bits of enum kap_impairment. */
    unsigned impairments, risks;
};

/* What the messages of a peer show about it. Each header carries the sender's clock, and *echoes* the latest clock
 * value that the sender has received from the other side. */
struct contact {
    /* When its latest message arrived by any path, and without a relay. */
    int64_t received_at, direct_at;
    /* Our latest clock value that the peer has echoed while it was in our view or joining it. Leases count from this
     * time. */
    int64_t echoed_at;
    /* Shortest and latest round-trip time. Both are 0 until one is measured. */
    int64_t min_rtt_ns, last_rtt_ns;
    /* The peer's latest clock value, which our headers echo. */
    uint64_t clock;
    /* Its current process, and the one before its latest restart. Each is 0 if it is not known. */
    uint64_t process, former_process;
    /* The peer's own state, from the header of its latest message. */
    struct status {
        /* A header has arrived that was addressed to our current process. Until then all fields are zero. */
        bool is_known;
        enum role role;
        /* The number of its view, the process of its leader, and its last log entry. */
        uint64_t view_number, leader, last_index;
        /* Number of members of its view that respond to their leader, including that leader. */
        size_t view_size;
        /* Number of seconds in which its log got points. */
        uint64_t data_seconds;
        /* Position of its latest points while it is in no view, and otherwise 0. */
        int64_t latest_points_ns;
        /* How much data its view has received. */
        struct weight weight;
        struct health_report health;
        /* `is_ready_to_leave`: the peer is leaving, and has passed on what the others need. `is_incomplete`: its log
         * may lack events or points. */
        bool is_ready_to_leave, is_incomplete;
        /* `awaits_commit`: the peer has writes that are not committed. `is_full`: too many input entries wait for its
         * tasks. */
        bool awaits_commit, is_full;
        /* The peer has points from another view that our log still lacks. */
        bool is_resubmitting;
    } status;
    /* The peer left its view in an orderly way before its restart, and has delivered nothing since. */
    bool has_left_cleanly;
};

/* What relay.c knows about a peer. */
struct peer_relay {
    /* The members that this peer reaches directly, with one bit for each index of our array `peers`. */
    unsigned __int128 reached_peers;
    /* When the direct connection last seemed to stall, or 0 if it never has. */
    int64_t stalled_at;
};

/* What view.c knows about a peer. A *claim* is a candidate's request to follow it in a new view. */
struct peer_view {
    /* When a message last showed that the peer is in our view. */
    int64_t confirmed_at;
    /* Since when the peer echoes our headers late, or 0 if it does not. */
    int64_t slow_since;
    /* View number of the latest claim that we have sent to the peer. */
    uint64_t sent_claim;
    /* View number of our latest claim that the peer has accepted, and its last log entry at that time. */
    uint64_t accepted_claim, accepted_index;
    /* View number of a claim of the peer that we have not processed yet (0 if there is none), and its last log
     * entry. */
    uint64_t received_claim, received_index;
};

/* What the leader knows about a peer that is joining its view. */
struct peer_join {
    /* Number of the peer's latest request to join. */
    uint64_t round;
    /* Last log entry that both members have. */
    uint64_t common_index;
    /* Last entry up to which the peer's log was the same as ours. It may be after `common_index`, as the disk of a
     * restarted peer may lack the latest entries. */
    uint64_t agreed_index;
    /* The entry that added the peer to the view. It is reset to 0 when the peer has that entry. */
    uint64_t admission_index;
    /* The peer was down from this log entry on. So if a delivery of ours has ended after this entry, it has reached its
     * endpoint later than all deliveries of the peer. The value is UINT64_MAX if no such entry is known. */
    uint64_t overlap_index;
    /* Position of the peer's latest input. */
    int64_t position_ns;
    /* The peer has neither restarted nor dropped events. So an accepted event that is not pending there was
     * delivered. */
    bool has_kept_running;
    /* The peer has restarted, and its disk had all undelivered events up to its last log entry. */
    bool has_stored_all;
    /* The peer's log may lack events. So an event that is not pending there may still be undelivered. */
    bool is_incomplete;
    /* The peer's side has accepted and delivered events that our log does not have. */
    bool has_unknown_events;
    /* Maps the key of a source to how far the peer has got in it (struct progress in join.c). */
    struct kap_map *progress;
    /* Set of the keys of our pending events that the peer has not delivered either. */
    struct kap_map *pending_keys;
};

/* A follower's write of points, which waits on the leader until it is appended to the log. */
struct received_write {
    struct received_write *next;
    /* Hash of the bytes, by which equal writes are recognized. */
    uint64_t digest;
    /* When the write arrived at the follower, by the cluster's clock. It is 0 for points that are resubmitted after a
     * partition. */
    int64_t arrived_ns;
    /* Number of points that came from outside the server. */
    uint32_t points;
    /* The log already has an equal write, so the bytes were not copied. */
    bool is_in_log;
    size_t n;
    char bytes[];
};

/* What input.c knows about a peer. */
struct peer_input {
    /* Queue of the peer's writes that are not in the log yet. */
    struct received_write *first, *last;
    /* Since when too many entries wait for the peer's tasks, or 0 if they do not. */
    int64_t full_since;
    /* When the peer was last known not to be in another view: it was in ours, in none, leaving or down. */
    int64_t accounted_for_at;
};

/* What a member announces by gossip while the log does not reach some peer (standing_back.c). */
struct beacon {
    /* Differs in each beacon of a member. */
    uint64_t serial;
    /* Number of members that respond in its view, or 0 if no other member should stand back for that view. */
    uint64_t size;
    /* The cluster's clock when the member began to lead, or INT64_MAX if it does not lead. */
    int64_t leads_since_ns;
    /* Number of seconds in which its log got points. */
    uint64_t data_seconds;
    bool stands_back;
};

/* What standing_back.c knows about a peer. */
struct peer_standing_back {
    /* The peer's latest beacon. */
    struct beacon beacon;
    /* When its current series of beacons began, and when the latest one arrived. */
    int64_t first_at, received_at;
    /* The series has lasted long enough to act on it. */
    bool is_trusted;
};

/* Another member of the cluster. */
struct peer {
    /* The fields up to `failure` come from the driver's member list (kap_replog_set_members()). */
    char id[KAP_REPLOG_ID];
    uint64_t id_hash;
    /* Whether the peer is in the member list, an RPC connection to it is up, and gossip reaches it. */
    bool is_listed, is_connected, is_gossiping;
    int64_t listed_at;
    /* Whether gossip or the connection show that the peer is gone. */
    struct kap_failure_report failure;

    struct link link;
    struct contact contact;
    struct peer_relay relay;
    struct peer_view view;
    struct peer_join join;
    struct sync sync;
    struct peer_input input;
    struct peer_standing_back standing_back;
};

/* A member as a view lists it. After a restart it has another process, and has to join again. */
struct view_member {
    char id[KAP_REPLOG_ID];
    uint64_t process;
};

/* The part of the log that was written in one view: the view's number, the process of its leader, and its first entry.
 * Two logs with the same term have the same entries in it, so terms show where two logs diverge. */
struct term {
    uint64_t number, leader, first_index;
};

/* --- Alert events --- */

/* An event that a replica on this member has raised, and that the leader has not accepted yet. */
struct proposal {
    /* Next proposal of the same source. */
    struct proposal *next;
    /* Last proposal of the source. Valid only in its first proposal. */
    struct proposal *last;
    /* Neighbours in the list of the proposals of all sources. */
    struct proposal *older, *newer;
    struct source *source;
    /* The event. Its `topic` and `id` point into its decoded event. */
    struct kap_replog_event ev;
    /* The output ID and the other facts by which duplicates are recognized. */
    struct event_report report;
    int64_t submitted_at;
    /* Number of its offer to the current leader, or 0 if it was not offered. */
    uint64_t serial;
};

/* One series with one event ID, in one run of an alert node. There may be hundreds of thousands. */
struct source {
    struct kap_replog_key key;
    /* Oldest proposal of the source, or NULL. */
    struct proposal *first;
    /* Numbers the events of this member's replica. */
    struct output_counter counter;
    /* The latest accepted event. */
    struct source_record record;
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
    /* The endpoint has refused the event from the other side: a follower if this member leads, and else the leader. */
    bool was_refused_elsewhere : 1;
    /* On a follower: other members have yet to try, so a refusal returns the delivery to the leader. */
    bool returns_refusal : 1;
    /* On the leader: index in the view of the follower that tries next, or 0 if the leader has not been refused. */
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
    /* Log entry that last changed the state, or at which this side of a partition delivered an event of an earlier
     * view. */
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

/* Collects the driver's decision about an event during the callback `accept`. */
struct kap_replog_handlers {
    struct kap_replog *d;
    /* Interned names of the handlers that get the event. */
    const char **v;
    size_t n, cap;
    /* A silence mutes the event. */
    bool is_muted;
    /* Bytes with which the drivers of the followers apply the same decision. */
    struct kap_buf note;
};

/* Consecutive log entries in memory. */
struct log_block {
    struct log_block *next;
    /* Index of the last entry in the block. */
    uint64_t last;
    /* The entries, each preceded by its length. */
    struct kap_buf entries;
};

/* A note for the leader to check whether deliveries of an alert can start, once the entry `index` is *committed*, which
 * means that enough members have it. */
struct scheduled_check {
    uint64_t index;
    struct alert_queue *alert_queue;
    int64_t scheduled_at;
};

/* A first-in, first-out queue of such checks. The waiting ones are `v[head]` to `v[n - 1]`. */
struct check_queue {
    struct scheduled_check *v;
    size_t head, n, cap;
};

/* A deleted topic and the log entry of its deletion, kept for members that join later. */
struct dropped_topic {
    char *name;
    uint64_t index;
};

/* --- The state of this member, one struct for each file --- */

/* This member's view and its role in it (view.c). */
struct view {
    enum role role;
    /* The members in the order in which they joined, the leader first. */
    struct view_member members[KAP_MEMBERS_MAX];
    /* Number of members, which is 0 outside of a view. */
    size_t n;
    /* The number of the view, and the process that leads it or claims to. Outside of a view, `number` is that of the
     * latest view and `leader` is 0. */
    uint64_t number, leader;
    /* Number of the view in which this member began to lead. Requests that were sent in earlier views are ignored. */
    uint64_t leads_from;
    /* The leader named by the latest view entry. It differs from `leader` while this member follows a candidate, which
     * accepts no requests yet. */
    uint64_t confirmed_leader;
    /* When the view or the leader last changed. Timeouts count from here, so a suspension of this process advances it
     * too. */
    int64_t changed_at;
    /* Since when this member could have received messages from all members of the view: none was added, and this
     * process was not suspended. */
    int64_t observing_since;
    /* Since when this leader receives messages from a *rival*, a member of another view. It is 0 if there is none. */
    int64_t rival_since;
    /* Since when a stronger view is known, or 0 if none is. */
    int64_t stronger_since;
    /* The cluster's clock when this member last abandoned its view and log for a stronger view. */
    int64_t abandoned_ns;
    /* `is_leaving`: kap_replog_leave() was called, at `leaving_at`. `has_left`: the others have taken over, or there is
     * no member to wait for. */
    bool is_leaving, has_left;
    int64_t leaving_at;
    /* Since when this leader is handing over because it is impaired, or 0 if it is not. */
    int64_t handing_over_since;
};

/* This member's fitness to lead (health.c). */
struct health {
    /* The argument of kap_replog_set_impairments(). */
    unsigned driver_impairments;
    /* The share of the recent time in which ticks were overdue, from 0 to 1. */
    double late_share;
    /* The latest tick before which that share was low, and the tick before that one. */
    int64_t prompt_at, late_since;
    /* `has_regular_ticks`: this member had peers at the previous tick. `is_slow`: it has KAP_IMPAIRED_SPEED. */
    bool has_regular_ticks, is_slow;
    /* The latest tick came a second or more after the one before it. */
    bool has_paused;
    /* `is_starved`: this member is so much slower than the leader that it refuses data. `is_needed`: it accepts them
     * all the same, as no other member gets any. */
    bool is_starved, is_needed;
    /* The leader's `data_seconds`, and since when this member has refused data without a change of that count. */
    uint64_t leader_data_seconds;
    int64_t sole_data_since;
    /* Since when this leader has a healthier follower, or 0 if it has none. */
    int64_t healthier_since;
    /* The impairments at the latest hand-over, its time, and for how long after it they count as risks. */
    unsigned former_impairments;
    int64_t handed_over_at, doubt_ns;
};

/* Whether this member leaves the work to a view that it cannot join (standing_back.c). */
struct standing_back {
    /* This member stands back. It is then in no view. */
    bool is_active;
    /* Our encoded beacon, which is empty if none is needed, and when it was made. */
    struct kap_buf beacon;
    int64_t updated_at;
    /* The value of the same name in our beacon, and the `leads_from` of the view for which it was set. */
    int64_t leads_since_ns;
    uint64_t leads_from;
    /* The counters of the same names in `stats` at the previous tick. */
    uint64_t delivered, failed;
    /* Since when all attempts to deliver have failed, or 0 if they have not. */
    int64_t failing_since;
    /* Since when clients write to this member while the other view gets no data, and from when on this member therefore
     * ignores that view. Each is 0 if it does not apply. */
    int64_t sole_data_since, needed_at;
};

/* This member's copy of the log (log.c). */
struct log {
    /* List of the blocks with entries that some member may still lack. */
    struct log_block *oldest, *newest;
    /* Buffer for the entry that the leader is writing. */
    struct kap_buf entry;
    /* Index of the last entry. */
    uint64_t last;
    /* The latest terms, the oldest first. */
    struct term terms[TERMS_MAX];
    size_t nterms;
    /* This member has not been in a view since its start, so all that it knows comes from its disk. */
    bool is_restarted;
    /* Events or points may be missing here: a join or the merge of the input after it was interrupted, or the others
     * continued when this member stopped. An incomplete view loses against a complete one. */
    bool is_incomplete;
    /* First entry whose pending event was dropped when this member left, or 0 if none was. */
    uint64_t lacks_from;
    /* After a restart: the wall clock when the previous process last stored its progress, or 0 if that is not known. */
    int64_t stopped_ns;
    /* A ring of samples of the log's last index, which show roughly when an entry was written. */
    struct log_sample {
        int64_t at;
        uint64_t last;
    } samples[LOG_SAMPLES];
    /* Number of samples taken, including overwritten ones. */
    size_t nsamples;
    struct dropped_topic *dropped;
    size_t ndropped, dropped_cap;
};

/* The scheduling of deliveries (lead.c). */
struct lead {
    /* All members of the view have the log up to `stable_index`. Enough of them have it up to `committed_index` that
     * its events may be sent. */
    uint64_t stable_index, committed_index;
    /* Alerts to check: those with a new event or a delivery to retry, and those whose previous delivery has just
     * ended. */
    struct check_queue after_commit, after_delivery;
    /* Alerts with events from before this member led or lost members. They have their own queue, so that new events do
     * not wait for all of them. */
    struct check_queue backlog;
    /* Results of deliveries that ended here while this member did not lead, and that no leader has received yet. */
    struct late_result {
        struct kap_replog_key key;
        const char *handler;
        bool was_given_up;
    } * late;
    size_t nlate, late_cap;
    /* During lead_accept_for(), the only handlers that may get the event. Otherwise NULL. */
    const char *const *only_handlers;
    size_t nonly;
};

/* This member's attempt to join a view (join.c). */
struct join {
    /* Process of the leader that was asked, or 0 if none is. */
    uint64_t asked_leader;
    /* Number of the latest request. */
    uint64_t round;
    /* When the request was sent, or the join last made progress. */
    int64_t asked_at;
    /* The leader has received our changes, and is sending its own. */
    bool is_welcomed;
    /* The terms of the leader's log. They become ours when all of its changes have arrived. */
    struct term terms[TERMS_MAX];
    size_t nterms;
};

/* The count of points behind the weight of this view (weight.c). */
struct weight_count {
    /* The weight that our headers report. */
    struct weight reported;
    /* A ring with the points of the latest seconds, which do not count yet, as they may be a backlog that the tasks
     * have not seen. */
    int64_t recent[4];
    /* Newest second in the ring, by the monotonic clock. */
    int64_t second;
    /* When the count last restarted. It does so while the view has all members, when a member is added to the cluster,
     * and while this member is in no view. */
    int64_t complete_at;
};

/* What this member withdraws after it has lost a partition, as the winner computes it again (retraction.c). */
struct retraction {
    /* Some alert queues and source records have `was_sent_partitioned` set. */
    bool has_sent;
    /* Changes are being retracted. This lasts from the leader's request for our changes until our tasks have stopped to
     * merge their input with the winner's. */
    bool is_active;
    /* Last log entry that both sides have. */
    uint64_t common_index;
    /* The cluster's clock at the last input of the abandoned log. */
    int64_t until_ns;
    /* Our tasks are already past the retracted events, and the winner may not have raised these again yet. */
    bool lacks_events;
    /* When the partition began, for the driver's callback `is_recomputed`. */
    struct kap_replog_partition_start partition_start;
};

/* Writes of points, and the cluster's clock (input.c). */
struct input {
    /* The driver's callbacks, which get the entries. */
    struct kap_replog_reader reader;
    /* Queue of this member's writes that are neither committed nor refused. `unlogged` is the first one that the log
     * lacks, and `unsent` the first one that was not sent to the leader. */
    struct kap_replog_write *first, *last, *unlogged, *unsent;
    /* Number of the view in which the writes were sent. They are sent again in each new view. */
    uint64_t view;
    /* Writes up to this log entry may be acknowledged to their clients. */
    uint64_t committed_index;
    /* Two generations of the set of digests of recent writes in the log. */
    struct kap_map *newer_digests, *older_digests;
    /* When the generations were last rotated, and when the writes were last checked for timeouts. */
    int64_t rotated_at, checked_at;
    /* A message has arrived that may let a write be appended or committed, so a tick is due. */
    bool has_news;
    /* Position of the latest input entry, and its time by the cluster's clock. */
    int64_t position_ns, clock_ns;
    /* Position of the latest entry with points, which may be from before this member's start. */
    int64_t latest_points_ns;
    /* How far the cluster's clock is ahead of our monotonic clock, and when that offset was last adjusted. */
    int64_t ahead_ns, slewed_at;
    /* On the leader: its wall clock minus its monotonic clock at the latest entry. A change shows that the clock was
     * set. */
    int64_t wall_ahead_ns;
    /* On the leader: since when the cluster's clock is far behind its wall clock, or 0 if it is not. */
    int64_t behind_since;
    /* On the leader: the cluster's clock at the latest entry with points that were resubmitted after a partition. */
    int64_t resubmitted_ns;
    /* The cluster's clock when the leader sent the latest entry, or 0 if none has arrived since this member joined. */
    int64_t leader_ns;
    /* Number of seconds in which the log got points. It is one of the criteria by which views are compared. */
    uint64_t data_seconds;
    /* When `data_seconds` last rose because of new points, or 0 if it never has. */
    int64_t counted_at;
    /* Latest second of the cluster's clock that this member has counted in `data_seconds`. */
    int64_t counted_second;
    /* First entry that carries the current value of `data_seconds`. */
    uint64_t counted_index;
    /* Since when this member may be cut off, as at least as many members are unreachable as are with it. On a leader it
     * then stays set until `expects_until` while any member is unreachable. Otherwise it is 0. */
    int64_t isolated_since;
    /* A leader that has regained its majority waits until this time for the remaining members. */
    int64_t expects_until;
    /* When the first points arrived after `isolated_since`, or 0 if none have. They show that our own network works. */
    int64_t first_data_at;
    /* More members are unreachable than are with this one. */
    bool is_minority;
    /* Until this time the leader appends no writes, so that the followers can send their older ones first. */
    int64_t gathers_until;
    /* Until this time the leader lets the resubmitted points of joining members go first. */
    int64_t yields_until;
    /* Since when too many entries wait for this member's tasks, or 0 if they do not. */
    int64_t full_since;
    /* This member has joined a view, and does not have that view's earlier input yet. */
    bool is_merging;
    /* This member may have input that the others lack, and has not joined a view since. */
    bool was_partitioned;
    /* After a join, this member's new writes wait until this time or kap_replog_end_resubmission(), so that its
     * resubmitted points go first. It is 0 if writes do not wait. */
    int64_t delays_until;
    /* During that wait, the latest resubmitted write in the queue, or NULL. */
    struct kap_replog_write *last_resubmitted;
};

/* All proposals of this member (proposals.c). */
struct proposals {
    /* The list of proposals, the oldest first. */
    struct proposal *first, *last;
    /* First proposal that was not offered to the leader, or NULL. */
    struct proposal *unsent;
    /* Number of the latest offer. */
    uint64_t serial;
    /* When all proposals are next checked. */
    int64_t check_at;
    /* When the log last got an event from another replica that was waiting here as a proposal, and when that proposal
     * had been submitted. Together they show whether the other replica is making progress. */
    int64_t matched_at, matched_submitted_at;
    struct kap_free_list free_list;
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

/* An opaque request to the driver of the leader, such as to end an alert. */
struct command {
    struct command *next;
    uint64_t process, number; /* The process that has sent the command, and its number in that process. */
    size_t n;
    char bytes[];
};

struct command_queue {
    struct command *first, *last;
    size_t n;
};

/* The commands that wait for their execution (commands.c). */
struct commands {
    struct command_queue own;      /* Commands of this member that no leader has executed yet. */
    struct command_queue received; /* On the leader: commands of other members. */
    const struct command *unsent;  /* First command in `own` that was not sent to the leader, or NULL. */
    uint64_t number;               /* Number of this member's latest command. */
    uint64_t view; /* Number of the view in which `own` was sent. The commands are sent again in each new view. */
};

/* A shared call that has succeeded or failed on this member, and whose outcome the log lacks yet. */
struct ended_call {
    uint64_t key;
    uint64_t view; /* Number of the view in which the outcome was sent to the leader, or 0 if it was not sent. */
};

/* This member's *shared calls*: requests to external systems that one replica makes for all (calls.c). */
struct calls {
    /* List of the calls that the driver has begun and not ended. */
    struct kap_replog_call *first;
    struct ended_call *ended;
    size_t nended, ended_cap;
    /* `has_news`: a call may be able to advance, so a tick is due. `has_made_latest`: this member itself made the call
     * that ended last. */
    bool has_news, has_made_latest;
    /* This member could not reach an external system, so it lets other members take its next calls first. */
    bool is_yielding;
    /* Process of the latest leader under which a call began. */
    uint64_t leader;
};

/* The table of all sources (sources.c). */
struct sources {
    struct kap_table by_key;
    int64_t sweep_at; /* When the table is next searched for unused sources. */
    uint8_t sweeps;   /* Number of these searches, modulo 256. It is the coarse clock by which sources age. */
};

/* One member of the replicated log. The code calls it `d` throughout. */
struct kap_replog {
    struct kap_replog_config config;
    /* The callbacks of the driver. */
    struct kap_replog_io io;
    /* This member's ID. */
    char self[KAP_REPLOG_ID];
    /* The random number that identifies this run of the member. It is never 0. */
    uint64_t process;
    /* When the driver last called in, when the previous tick ran, and when this object was created. */
    int64_t now, ticked_at, started_at;
    /* When the free lists of events are next emptied. */
    int64_t trim_free_lists_at;
    /* After a suspension or a network cut, the others may have continued without this member. Until this time it waits
     * for their messages: it appends no input, and its driver does not act on alert states. */
    int64_t passive_until;
    /* The driver has the definitions of the handlers. */
    bool has_definitions;
    /* The driver has passed in work that is not processed yet, so a tick is due at once. */
    bool is_tick_due;
    struct peer peers[KAP_MEMBERS_MAX];
    /* Number of used slots in `peers`, and of the peers that are listed. A single server has no listed peer. */
    size_t npeers, nlisted;
    /* The interned names of handlers, and the routes to their endpoints (struct route in route.c). */
    struct kap_map *handlers, *routes;
    /* The name that was interned last, cached because the next one is often the same. */
    const char *latest_handler;

    struct view view;
    struct health health;
    struct standing_back standing_back;
    struct log log;
    struct lead lead;
    struct join join;
    struct weight_count weight;
    struct retraction retraction;
    /* Encoded copies of the retracted events that the winner cannot raise yet. */
    struct kap_buf retracted_events;
    struct input input;
    struct proposals proposals;
    struct pending_events pending;
    struct sources sources;
    struct commands commands;
    struct calls calls;
    struct responses responses;

    /* All files may change the remaining fields, but they assign directly only to `stats` and `named`. */
    struct kap_replog_stats stats;
    struct kap_random random;
    /* The handlers that the driver has named for the event that is being accepted. */
    struct kap_replog_handlers named;
    /* Reusable buffers: one for encoded events, states and writes, and one for messages and the keys of routes. */
    struct kap_buf scratch, message_scratch;
};

/* Returns whether an event with this data time is so old that a later recovery may have been forgotten already. */
static inline bool is_beyond_memory(const struct kap_replog *d, int64_t time_ns)
{
    return d->config.forget_ns > 0 && time_ns < kap_clock_wall(d->config.clock) - d->config.forget_ns;
}

/* Returns whether a rule of the protocol is enabled. Only tests disable rules. */
static inline bool has_rule(const struct kap_replog *d, enum kap_replog_rule rule)
{
    return !(d->config.disabled_rules >> rule & 1);
}

/* The first byte of a message: it comes from its sender, or is wrapped for a third member to forward. */
enum message { MESSAGE_DIRECT = 1, MESSAGE_RELAYED };

/* The types of the parts of a packet. The values are sent to other members, so their order must not change. */
enum part {
    /* A log entry, from the leader, or from a follower to a candidate. */
    PART_LOG_ENTRY = 1,
    /* A follower offers an event to the leader. */
    PART_OFFER,
    /* Response to PART_OFFER: the event is a duplicate or out of date. */
    PART_OFFER_REJECTED,
    /* A candidate asks a member to follow it. */
    PART_CLAIM,
    /* Response to PART_CLAIM: the member follows, and this is the index of its last entry. */
    PART_CLAIM_ACCEPTED,
    /* A member asks the leader to let it join. */
    PART_JOIN,
    /* Response to PART_JOIN: asks for the changes since the last entry that both have. */
    PART_SEND_CHANGES,
    /* Keys of events up to that entry that are still pending at the joining member. */
    PART_PENDING,
    /* In a join: a pending event that the other side may lack. */
    PART_EVENT,
    /* In a join: a source record. */
    PART_RECORD,
    /* In a join: the state of an alert. */
    PART_STATE,
    /* The joining member has sent all of its changes. */
    PART_CHANGES_SENT,
    /* Response to PART_CHANGES_SENT: the leader begins to send its own changes. */
    PART_WELCOME,
    /* To a joining member: a topic was deleted. */
    PART_TOPIC,
    /* To the leader: a delivery has ended on this member. */
    PART_DELIVERED,
    /* The leader delegates a delivery to a follower. */
    PART_DELIVER,
    /* Response to PART_DELIVER: the attempt has failed. */
    PART_DELIVERY_FAILED,
    /* To a joining member: an event that an internal handler of the leader, such as `aggregate`, has collected. */
    PART_COLLECTED,
    /* A command for the driver of the leader. */
    PART_COMMAND,
    /* A write of points, for the leader to append. */
    PART_WRITE,
    /* Response to PART_WRITE: the log already has an equal write. */
    PART_WRITE_IN_LOG,
    /* Response to PART_COMMAND. It follows the log entries that the command has caused. */
    PART_EXECUTED,
    /* Asks the leader to assign a shared call to the sender. */
    PART_CALL,
    /* The logged response of a shared call, after PART_CALL or in a join. */
    PART_RESPONSE,
    /* To the leader: the sender has made a call, and this is the response. */
    PART_CALL_MADE,
    /* To the leader: the sender releases a call that it could not make. */
    PART_CALL_FAILED,
    /* Asks the member that has made a call for a chunk of its large response. */
    PART_READ,
    /* Response to PART_READ: the chunk. */
    PART_DATA,
    /* The entry with which a leader has passed on the lead, forwarded between the next leader and its followers. */
    PART_LEADER_TRANSFER,
    /* Unused. It reserves its number, so that the later parts keep theirs. */
    PART_SELECT,
    /* A joining member withdraws its changes of an alert, and needs the leader's state of it. */
    PART_RETRACTED,
};

/* The types of log entries. The values are sent to other members, so their order must not change. */
enum log_kind {
    /* An accepted event, with the handlers that get it. */
    LOG_EVENT = 1,
    /* A delivery has ended. */
    LOG_DELIVERED,
    /* A new view with its members. */
    LOG_VIEW,
    /* A topic was deleted. */
    LOG_TOPIC,
    /* The state of an alert has changed without an event. */
    LOG_STATE,
    /* A source record that the leader has taken from a joining member. */
    LOG_RECORD,
    /* A write of points, or an empty one that only advances time. */
    LOG_INPUT,
    /* A shared call is assigned to a member, or released. */
    LOG_CALL,
    /* The response of a shared call. */
    LOG_RESPONSE,
};

/* --- replog.c: entry points --- */
/* Passes a notice, such as a change of the leader, to the driver. `member` is the ID of the member concerned, and
 * `text` has the details. Both may be empty. */
void replog_send_notice(struct kap_replog *d, enum kap_replog_notice_kind kind, struct kap_str member,
                        const char *text);
/* Runs first in most entry points: updates `now`, and detects whether this process was suspended. */
void replog_enter(struct kap_replog *d);
void replog_enter_with_work(struct kap_replog *d); /* Does the same as replog_enter(), and makes a tick due at once. */
/* Returns the only copy of a handler's name, which lives as long as `d` and can be compared by address. */
const char *intern_handler(struct kap_replog *d, struct kap_str name);

/* --- sources.c: the table of sources --- */
/* Schedules the first search for unused sources. */
void sources_init(struct kap_replog *d);
/* Frees all sources and their table. */
void sources_done(struct kap_replog *d);
/* Returns whether an event is a duplicate or out of date, by its output ID or because the source already has its level.
 * Use it only for the oldest event of a replica that is not accepted yet. */
bool source_is_event_old(const struct kap_replog *d, const struct source *s, const struct kap_replog_event *ev,
                         const struct event_report *report);
/* Returns the source with this key, which is created if necessary, and marks it as used. */
struct source *source_get(struct kap_replog *d, struct kap_replog_key key);
/* Is called for each accepted event, whose log entry is `index`. If the event is a recovery (an OK event) which the
 * driver has raised on behalf of a source, resets the level in the record of that source. */
void sources_note_recovery(struct kap_replog *d, const struct kap_replog_event *ev, const struct event_report *report,
                           uint64_t index);
/* Periodically deletes the sources that are OK and have had no event for the configured time. Also frees the idle alert
 * queues of grouped notifications, which are messages that combine several alerts. */
void sources_expire(struct kap_replog *d);
/* Assigns the output ID to the next event of this member's replica, and returns the event's report. */
struct event_report source_make_report(const struct kap_replog *d, struct source *s, const struct kap_replog_event *ev);
/* Replaces the record of a source by one from another member or from the disk, as of the log entry `index`. The
 * replica's own output IDs count as uncertain afterwards. */
void source_set_record(struct source *s, const struct source_record *record, uint64_t index);

/* --- invariants.c --- */
/* Asserts that the state is consistent. It does nothing in release builds. */
void replog_check_invariants(const struct kap_replog *d);

/* --- link.c: reliable messages --- */
struct peer *peer_by_id(struct kap_replog *d, struct kap_str id); /* Returns the peer with this member ID, or NULL. */
/* Returns the peer that currently runs as this process, or NULL. This member is not a peer. */
struct peer *peer_by_process(struct kap_replog *d, uint64_t process);
/* Queues a copy of `bytes` as a part for the peer. It is sent by link_flush(). */
void link_add_part(struct peer *p, enum part part, struct kap_str bytes);
void link_reset(struct link *l); /* Drops all queued packets, and begins a new stream. It also initializes a link. */
/* Frees the packets and the buffer of a link, but not the struct itself. */
void link_free(struct link *l);
/* Makes the next tick send the peer a message with our status, even if no part is queued. */
void link_schedule_header(struct peer *p);
/* Sends the queued parts and scheduled headers to all listed peers, as far as flow control allows. */
void link_flush(struct kap_replog *d);
/* Resends overdue packets, and schedules heartbeats. */
void link_tick(struct kap_replog *d);
/* Returns whether so few bytes are unacknowledged that bulk data may be added. */
bool link_has_capacity(const struct peer *p);
/* Returns whether a peer that has sent a message in the last second has not acknowledged all parts yet. */
bool link_is_busy(const struct kap_replog *d);
/* Returns when a message, a heartbeat or a resend through a relay is next due. */
int64_t link_deadline(const struct kap_replog *d);
/* Processes a message of a peer: its header, and then its parts. `direct` is false if it came through a relay. */
void link_receive(struct kap_replog *d, struct peer *p, struct kap_str bytes, bool direct);
/* Passes one received part to the file that handles it. It is defined in replog.c. */
void replog_dispatch_part(struct kap_replog *d, struct peer *from, enum part part, struct kap_str bytes);

/* --- relay.c: forwarding through a third member --- */
/* Sends a message to a peer, and a copy through a third member if the direct connection is down or stalls. With
 * `was_sent`, the packet has been sent directly before and is overdue, so only the copy is sent. */
void relay_send(struct kap_replog *d, struct peer *to, struct kap_str bytes, bool was_sent);
/* Appends to a header the list of the peers that this member reaches directly. */
void relay_put_reached(const struct kap_replog *d, struct kap_buf *b);
/* Reads that list from the header of a peer. */
void relay_get_reached(struct kap_replog *d, struct peer *p, struct reader *r);
/* Processes a message of the type MESSAGE_RELAYED: reads it if it is for this member, and otherwise forwards it. */
void relay_receive(struct kap_replog *d, struct kap_str bytes);
/* Notes that the direct connection to the peer stalls, so that messages are relayed for a while. */
void relay_note_stall(struct kap_replog *d, struct peer *p);

/* --- view.c: views and leadership --- */
/* Returns whether the process is a member of our view. */
bool view_has(const struct kap_replog *d, uint64_t process);
/* Returns the leader if this member follows one that accepts requests. Returns NULL on the leader itself, outside of a
 * view, and while a candidate is still collecting entries. */
struct peer *view_leader(struct kap_replog *d);
/* Returns whether the peer responds slowly while another member does not. Commits do not wait for such a peer. */
bool view_is_peer_lagging(const struct kap_replog *d, const struct peer *p);
/* Returns the end of the lease that the follower `p` grants us. Before that time it does not take the lead without our
 * consent. */
int64_t view_lease_until(const struct kap_replog *d, const struct peer *p);
/* Returns whether this member leads and the peer is missing: outside of the view, but possibly running and
 * delivering. */
bool view_is_peer_missing(const struct kap_replog *d, const struct peer *p);
/* Returns whether any peer is missing, whatever this member's role is. */
bool view_has_missing_peers(const struct kap_replog *d);
/* Returns whether peers are missing and the view has at most half of the members, so that this side may be cut off. */
bool view_is_cut_off(const struct kap_replog *d);
/* Updates `rival_since`, which shows whether this leader receives messages from another view. */
void view_check_rivals(struct kap_replog *d);
/* Returns whether another view was discovered less than five seconds ago, so that one of the two is about to end. */
bool view_awaits_rival(const struct kap_replog *d);
/* Returns whether this member starts no deliveries, because it is leaving or handing over the lead. */
bool view_is_draining(const struct kap_replog *d);
/* Returns whether this member is draining and has a follower, to which it leaves new writes and decisions. */
bool view_is_passing_lead(const struct kap_replog *d);
/* Returns whether this member is leaving and no longer needed, because the others have all that it knows. */
bool view_is_ready_to_leave(const struct kap_replog *d);
/* Returns how long a delivery waits before it starts, in case a member of another view makes it. Returns INT64_MAX if
 * no delivery may start, because two views are about to merge. */
int64_t view_delivery_delay_ns(const struct kap_replog *d);
/* Returns the number of members of the view that respond to the leader, including the leader. */
size_t view_size(const struct kap_replog *d);
/* Detects failed members and stronger views, and advances claims, joins and leadership transfers. */
void view_tick(struct kap_replog *d);
/* Returns when view_tick() is next due, which is at most 100 ms after the latest tick. Returns INT64_MAX on a single
 * server that leads. */
int64_t view_deadline(const struct kap_replog *d);
/* Copies the members of the view except `id` to `ret`, and returns their number. */
size_t view_list_without(const struct kap_replog *d, const char *id, struct view_member *ret);
/* On the leader: appends a view without the peer. It does nothing if the peer is not in the view. */
void view_remove(struct kap_replog *d, const struct peer *p);
/* Takes this member out of its view, after which it joins or begins another one. `why` is for the server's log. */
void view_abandon(struct kap_replog *d, const char *why);
/* Does the same as view_abandon() when another view has won against ours. */
void view_yield(struct kap_replog *d, const char *why);
/* On the leader: appends the next view to the log, and applies it. */
void view_append(struct kap_replog *d, const struct view_member *members, size_t n);
/* Applies the view that begins at the log entry `index`, and takes the role that this member has in it. */
void view_set(struct kap_replog *d, uint64_t number, const struct view_member *members, size_t n, uint64_t index);
/* Handles PART_CLAIM: this member follows the candidate once its own leader is gone, unless the claim is outdated. */
void view_on_claim(struct kap_replog *d, struct peer *from, struct reader *r);
/* Handles PART_CLAIM_ACCEPTED: notes that the peer follows this candidate, and where its log ends. */
void view_on_claim_accepted(struct kap_replog *d, struct peer *from, struct reader *r);
/* Starts the timeouts of a new member, which is in no view yet. */
void view_init(struct kap_replog *d);
/* Makes sure that the next view that this member begins or appends has a higher number than `number`. */
void view_raise_number(struct kap_replog *d, uint64_t number);
/* Marks this member as leaving, for kap_replog_leave(). A leader withdraws the deliveries that were not sent yet. */
void view_begin_leaving(struct kap_replog *d);
/* Undoes view_begin_leaving(). A leader schedules its pending deliveries again. */
void view_cancel_leaving(struct kap_replog *d);
/* Notes that a message has just shown the peer to be in our view. */
void view_confirm(struct kap_replog *d, struct peer *p);
void view_forget(struct peer *p); /* Forgets the claims and confirmations of a peer that has restarted. */

/* --- health.c: when an impaired leader hands over --- */
/* Measures how late this member is, and looks for a healthier follower. */
void health_tick(struct kap_replog *d);
/* Returns what our headers say about this member's health. */
struct health_report health_make_report(const struct kap_replog *d);
/* Returns whether the peer reports that it is slow, while this member is prompt. */
bool health_is_peer_starved(const struct kap_replog *d, const struct peer *p);
/* Returns the healthiest follower if this member leads and is less healthy. Otherwise returns NULL. */
const struct peer *health_find_successor(struct kap_replog *d);
/* Returns whether there has been such a follower for long enough to hand over. */
bool health_should_hand_over(const struct kap_replog *d);
/* Reports the hand-over to the driver, and keeps this member from getting the lead back soon. */
void health_note_hand_over(struct kap_replog *d, const struct peer *successor);

/* --- standing_back.c: leaving the work to a view that cannot be joined --- */
/* Decides whether this member stands back, and updates its beacon. */
void standing_back_tick(struct kap_replog *d);
/* Returns whether beacons show a working view that ranks above ours. Any view does if this member is in none. */
bool standing_back_knows_better_view(const struct kap_replog *d);
/* Returns whether the peer's beacons say that it stands back. */
bool standing_back_is_reported_by(const struct kap_replog *d, const struct peer *p);
/* Notes that data from outside have arrived at this member, whether or not it accepts them. */
void standing_back_note_data(struct kap_replog *d);
/* Frees our beacon. */
void standing_back_done(struct kap_replog *d);

/* --- log.c: log entries --- */
/* Frees the entries in memory and the list of deleted topics. */
void log_done(struct kap_replog *d);
/* Uses up one index without writing an entry, when no other member reads the log. */
void log_skip(struct kap_replog *d);
/* Discards all entries and terms. The next entry follows the index `last`. */
void log_restart_at(struct kap_replog *d, uint64_t last);
/* Replaces the terms by those from the disk or from the leader, and sets the log's `is_incomplete` to `incomplete`. */
void log_set_terms(struct kap_replog *d, const struct term *terms, size_t n, bool incomplete);
/* Sets whether our log may lack events or points (`is_incomplete` of struct log). */
void log_set_incomplete(struct kap_replog *d, bool incomplete);
/* Adds the term of a view that has just begun. */
void log_begin_term(struct kap_replog *d, struct term term);
/* Notes that this member's state was loaded from disk. */
void log_note_restart(struct kap_replog *d);
/* Notes the wall-clock time at which the previous process last stored its progress. */
void log_note_stop(struct kap_replog *d, int64_t wall_ns);
/* Samples the last index once a second, for log_last_at(). */
void log_tick(struct kap_replog *d);
/* Returns an index such that all later entries were written after the time `at`, or UINT64_MAX if none is known. */
uint64_t log_last_at(const struct kap_replog *d, int64_t at);
/* Drops all pending events when this member leaves. The other members have them, and deliver them. */
void log_drop_pending(struct kap_replog *d);
/* Appends a term to an array of TERMS_MAX terms. If that is full, the oldest term is dropped. */
void terms_add(struct term *terms, size_t *n, struct term term);
/* Encodes the terms of our log. */
void put_terms(const struct kap_replog *d, struct kap_buf *b);
/* Decodes at most TERMS_MAX terms into `ret`, and returns their number. */
size_t get_terms(struct reader *r, struct term *ret);
/* On the leader: appends an entry, and queues it for the followers. The caller has to apply the change on this
 * member. */
void log_append(struct kap_replog *d, enum log_kind kind, struct kap_str body);
/* Does the same as log_append() in two steps. The caller adds the body to the returned buffer, and calls
 * log_end_entry(). Returns NULL if no other member reads the log. The index is used up all the same, and the caller
 * neither writes a body nor calls log_end_entry(). */
struct kap_buf *log_begin_entry(struct kap_replog *d, enum log_kind kind);
void log_end_entry(struct kap_replog *d);
/* Queues for a peer all entries after `index` that are still in memory, each as a part of the type `part`. */
void log_send_after(struct kap_replog *d, struct peer *to, enum part part, uint64_t index);
/* Applies a received entry if it comes from our leader, from the leader that is admitting this member, or, on a
 * candidate, from a member of its view. If earlier entries are missing, this member abandons its view. */
void log_on_entry(struct kap_replog *d, const struct peer *from, struct kap_str log_entry);
/* Applies the entry of a leadership transfer that another member has forwarded. */
void log_on_leader_transfer(struct kap_replog *d, struct reader *r);
/* Frees the blocks that have no entry after `upto`. */
void log_trim(struct kap_replog *d, uint64_t upto);
/* Decodes a list of handlers into an array of interned names, and sets `*ret_n` to their number. The caller frees
 * the array, which is never NULL. */
const char **get_handlers(struct kap_replog *d, struct reader *r, size_t *ret_n);
/* Appends the data time and the output ID of an alert's latest event to a message. */
void put_latest(struct kap_buf *b, struct latest_event_state latest);
/* Decodes what put_latest() has written. */
struct latest_event_state get_latest(struct reader *r);
/* Appends an event and its report to a message. `ev->encoded` must be set. */
void put_event(struct kap_buf *b, const struct kap_replog_event *ev, const struct event_report *report);
/* Decodes what put_event() has written into `ev` and `report`. The strings point into the reader's input, and
 * `ev->decoded` is NULL. */
void get_event(struct reader *r, struct kap_replog_event *ev, struct event_report *report);
/* Applies the deletion of a topic at the log entry `index`. `is_ours` means that our driver has deleted it already. */
void log_drop_topic(struct kap_replog *d, struct kap_str topic, uint64_t index, bool is_ours);

/* --- pending.c: pending events, alert queues and the disk --- */
/* Notes that no write to disk is due yet. */
void pending_init(struct kap_replog *d);
/* Frees all pending events and alert queues. The disk is not changed. */
void pending_done(struct kap_replog *d);
/* Makes sure that the event is decoded. Returns false if it cannot be read. */
bool pending_decode(struct kap_replog *d, struct pending_event *e);
/* Marks a delivery as in progress. `peer_process` is the follower to which it is delegated, or 0. */
void delivery_start(struct kap_replog *d, struct pending_delivery *delivery, uint64_t peer_process);
/* Marks a delivery that was in progress as waiting again. */
void delivery_stop(struct kap_replog *d, struct pending_delivery *delivery);
/* Makes the event of the log entry `index` pending, with a delivery for each of the `handlers`, which are names from
 * intern_handler(). `aq` is its alert queue, or NULL to look it up. Always takes ownership of the decoded event.
 * Returns NULL if there are no handlers or the event is pending already. */
struct pending_event *pending_new(struct kap_replog *d, struct alert_queue *aq, const struct kap_replog_event *ev,
                                  const struct event_report *report, uint64_t index, const char *const *handlers,
                                  size_t nhandlers);
/* Does the same as pending_new() for an event that is certainly not pending. `aq` must not be NULL. */
struct pending_event *pending_add(struct kap_replog *d, struct alert_queue *aq, const struct kap_replog_event *ev,
                                  const struct event_report *report, uint64_t index, const char *const *handlers,
                                  size_t nhandlers);
/* Applies the end of a delivery at the log entry `index`, and reports it to the driver. `wall_ns` is the leader's wall
 * clock at that end. Frees the event if that was its last delivery. */
void pending_end_delivery(struct kap_replog *d, struct pending_event *e, const char *handler, uint64_t index,
                          enum kap_delivery_verdict verdict, int64_t wall_ns);
/* Removes an event from memory, but not from the disk. */
void pending_free(struct kap_replog *d, struct pending_event *e);
/* Notes that the event is on disk. */
void pending_mark_stored(struct kap_replog *d, struct pending_event *e);
/* Returns the delivery of the event with this key to `handler`, which must be interned. The delivery may have ended.
 * Returns NULL if the event is not pending, or is not for that handler. */
struct pending_delivery *delivery_find(const struct kap_replog *d, struct kap_replog_key key, const char *handler);
/* Returns the pending event with this key, or NULL if there is none. */
struct pending_event *pending_find(const struct kap_replog *d, struct kap_replog_key key);
void pending_drop(struct kap_replog *d, struct pending_event *e); /* Removes an event from memory and from the disk. */
/* Prefetches the table slots of the event's source, key and alert queue, so that their cache misses overlap. */
void pending_prefetch(const struct kap_replog *d, const struct kap_replog_event *ev);
/* Returns the alert queue of a topic and event ID, or NULL if there is none. */
struct alert_queue *alert_queue_find(const struct kap_replog *d, struct kap_str topic, struct kap_str id);
/* Returns the alert queue of a topic and event ID, which is created if necessary. */
struct alert_queue *alert_queue_get(struct kap_replog *d, struct kap_str topic, struct kap_str id);
/* Removes an alert queue from the table, and frees it. It must have no pending events, must not be dirty, and no
 * scheduled check or sync may refer to it. */
void alert_queue_free(struct kap_replog *d, struct alert_queue *aq);
void alert_queues_shrink(struct kap_replog *d); /* Shrinks the table after alert queues were freed. */
/* Notes that the entry `index` has changed the alert's state, whose latest event is `latest`. Clears `is_muted`, and
 * schedules the state for storing. */
void alert_queue_note_change(struct kap_replog *d, struct alert_queue *aq, uint64_t index,
                             struct latest_event_state latest);
/* Schedules the alert's state for the next write to disk. */
void alert_queue_mark_dirty(struct kap_replog *d, struct alert_queue *aq);
/* Stores this event and all earlier ones at once. */
void store_through(struct kap_replog *d, const struct pending_event *e);
/* Stores the progress of the log: the entry up to which the disk has all undelivered events, and the terms. */
void store_progress(struct kap_replog *d);
void store_soon(struct kap_replog *d); /* Makes the next tick store the changed states and the progress of the log. */
/* Stores the events and states whose time has come. */
void store_tick(struct kap_replog *d);
/* Returns when store_tick() next has to store something. */
int64_t store_deadline(const struct kap_replog *d);

/* --- lead.c: accepting and delivering events --- */
/* Frees the queues of checks and the results that no leader has received. */
void lead_done(struct kap_replog *d);
/* Does the same as lead_accept() for an event of a joining member. Of the handlers that the driver chooses, only those
 * among the `n` interned `handlers` get it. */
void lead_accept_for(struct kap_replog *d, struct source *s, struct kap_replog_event *ev,
                     const struct event_report *report, const char *const *handlers, size_t n);
/* On the leader: has the driver choose the handlers of an event, appends it to the log, and schedules its deliveries.
 * Takes ownership of the decoded event. If a follower has offered the event, `from` is its process and `serial` the
 * number of the offer. Both are 0 for other events. */
void lead_accept(struct kap_replog *d, struct source *s, struct kap_replog_event *ev, const struct event_report *report,
                 uint64_t from, uint64_t serial);
/* Returns the key of an event: a hash of its source, data time, level and `nth`, which distinguishes events that are
 * equal in the other three. */
struct kap_replog_key event_key(const struct kap_replog_event *ev);
/* Takes over all pending events and proposals when this member begins to lead. */
void lead_begin(struct kap_replog *d);
/* Withdraws from the driver all deliveries that it has not sent yet. Deliveries that are delegated to followers
 * continue. */
void lead_pause(struct kap_replog *d);
/* Schedules the deliveries again that lead_pause() has withdrawn. */
void lead_resume(struct kap_replog *d);
/* Is called when the leader's view has changed and is cut off (view_is_cut_off()), so that the missing members may be
 * delivering too. Withdraws and reschedules the deliveries that were not sent yet, and marks the others as sent before
 * this view. */
void lead_split(struct kap_replog *d);
/* Stops all deliveries of this member when it gives up the lead or its view. An attempt that has been sent already may
 * still succeed, and its result is then reported to the next leader. */
void lead_end(struct kap_replog *d);
/* On the leader: computes how far the log is committed, trims it, and starts the deliveries that this allows. */
void lead_commit(struct kap_replog *d);
/* Returns whether checks of alert queues are scheduled. No alert queue may be freed meanwhile. */
bool lead_has_checks(const struct kap_replog *d);
/* Returns when lead_commit() can check the next alerts of `backlog` (struct lead). */
int64_t lead_deadline(const struct kap_replog *d);
/* Accepts an event that a follower offers, or rejects it as old. */
void lead_on_offer(struct kap_replog *d, struct peer *from, struct reader *r);
/* Handles a follower's report that it has finished a delivery. */
void lead_on_delivered(struct kap_replog *d, const struct peer *from, struct reader *r);
/* Sends the result of a delivery to the leader, where lead_on_delivered() reads it. `gave_up` is true if the delivery
 * has failed for good, and false if the event was sent. */
void lead_send_result(struct peer *leader, struct kap_replog_key key, const char *handler, bool gave_up);
/* Handles the result of an attempt, for kap_replog_report_outcome(). The leader logs a final result, and another member
 * reports it to the leader. `handler` must be interned. Returns false if the delivery is no longer in progress here. */
bool lead_handle_outcome(struct kap_replog *d, struct kap_replog_key key, const char *handler,
                         enum kap_delivery_verdict verdict);
/* Passes a delivery to this member's driver. Returns false if the event cannot be decoded. It then stays pending, for a
 * later release that can read it. */
bool lead_deliver(struct kap_replog *d, struct pending_delivery *delivery);
/* Takes a delivery back from the driver, so that it waits again. Returns false if it is not in progress on this member,
 * or has been sent already. */
bool lead_withdraw(struct kap_replog *d, struct pending_delivery *delivery);
/* Takes a delegated delivery back from the follower, and schedules it again. */
void lead_take_back(struct kap_replog *d, struct pending_delivery *delivery);
/* Delivers the latest event of an alert once more, so that it is the last one to arrive. */
void lead_repeat(struct kap_replog *d, struct alert_queue *aq);
/* On the leader: logs the event `given` as a repetition, and schedules its deliveries to the `n` handlers, for
 * kap_replog_notify(). Takes ownership of the decoded event. */
void lead_notify(struct kap_replog *d, const struct kap_replog_event *given, const struct kap_str *handlers, size_t n);
/* Appends the driver's current state of an alert to the log. `latest` identifies the event that has set the state. */
void lead_log_state(struct kap_replog *d, struct alert_queue *aq, struct latest_event_state latest);
/* On the leader: ends the deliveries of an event as dropped, because a joining member has made them or they are out of
 * date. Those to the `n` interned handlers in `but` stay. An attempt that has been sent already is left to finish, and
 * is not retried. The event may be freed. */
void lead_mark_delivered(struct kap_replog *d, struct pending_event *e, const char *const *but, size_t n);
/* Reports to a new leader the deliveries that have ended here, and whose results the log lacks. */
void lead_report_late(struct kap_replog *d);
/* Saves the results of such deliveries for lead_report_late(). Call it before pending events are dropped. */
void lead_save_late(struct kap_replog *d);

/* --- commands.c: requests to the driver of the leader --- */
/* Sends this member's commands to the leader, and sends them again in each new view. If this member no longer leads, it
 * drops the commands that it has received. */
void commands_tick(struct kap_replog *d);
/* On the leader: queues a PART_COMMAND, which the driver then fetches with kap_replog_next_command(). */
void commands_on_command(struct kap_replog *d, const struct peer *from, struct reader *r);
/* Handles PART_EXECUTED: drops this member's commands up to the confirmed one, and notifies the driver. */
void commands_on_executed(struct kap_replog *d, struct reader *r);
/* Frees both queues of commands, without executing or confirming them. */
void commands_done(struct kap_replog *d);

/* --- calls.c: shared calls --- */
/* Applies a LOG_CALL entry, which assigns or releases a call. */
void calls_on_owner(struct kap_replog *d, struct reader *in);
/* Applies a LOG_RESPONSE entry, or a PART_RESPONSE from the leader. */
void calls_on_response(struct kap_replog *d, struct reader *in);
/* Queues a PART_RESPONSE for a peer. */
void calls_send_response(struct peer *to, const struct response *r);
/* Handles any part that is about shared calls. */
void calls_on_part(struct kap_replog *d, struct peer *from, enum part part, struct reader *in);
/* Expires old responses, reports finished calls to the leader, and advances the waiting ones. */
void calls_tick(struct kap_replog *d);
/* Returns when a waiting call may next be able to advance. */
int64_t calls_deadline(const struct kap_replog *d);
/* Frees the table of responses and the unreported outcomes. The calls themselves belong to the driver. */
void calls_done(struct kap_replog *d);

/* --- route.c: delegating deliveries to followers --- */
/* Delegates a delivery if a follower is known to reach its endpoint. Returns false if the leader has to deliver it. */
bool route_delegate(struct kap_replog *d, struct pending_delivery *delivery);
/* Counts a failed attempt of the leader, and delegates the delivery after several. `is_unreached` means that the
 * attempt has waited in vain for a connection, which is enough by itself. */
void route_note_failure(struct kap_replog *d, struct pending_delivery *delivery, bool is_unreached);
/* Returns whether another member would try the delivery if the endpoint refused it from this one. */
bool route_passes_on_refusal(struct kap_replog *d, const struct pending_delivery *delivery);
/* Implements kap_replog_pass_on_refusal(). */
void route_note_refusal(struct kap_replog *d, struct kap_replog_key key, struct kap_str handler);
/* Notes that the leader has reached the endpoint itself. */
void route_note_reached(struct kap_replog *d, const struct pending_delivery *delivery);
/* Notes that a follower has made a delegated delivery, so that it gets the next ones too. */
void route_note_peer_reached(struct kap_replog *d, const struct peer *from, const struct pending_delivery *delivery);
/* On a follower: returns a delegated delivery to the leader after a failed attempt. */
void route_return_to_leader(struct kap_replog *d, struct pending_delivery *delivery);
/* On a follower: handles PART_DELIVER by starting the delivery. Otherwise it responds that the delivery has ended here
 * already, or that it cannot be made. */
void route_on_deliver(struct kap_replog *d, struct peer *from, struct reader *r);
/* On the leader: handles PART_DELIVERY_FAILED by taking the delivery back, and scheduling it again. */
void route_on_failed(struct kap_replog *d, const struct peer *from, struct reader *r);
/* Takes back the deliveries of followers that are no longer in the view. */
void route_members_changed(struct kap_replog *d);
/* Takes back the deliveries of a member that has joined again, as it has forgotten them. */
void route_member_joined(struct kap_replog *d, const struct peer *p);

/* --- proposals.c: events that are not accepted yet --- */
/* Takes an event of this member's replica, with its decoded event. The event is dropped if it is retracted or *old*
 * (the log has it or a later one), accepted if this member leads, and otherwise kept as a proposal. */
void proposal_new(struct kap_replog *d, struct source *s, const struct kap_replog_event *ev,
                  const struct event_report *report);
/* Is called after the record of a source has changed. Drops its proposals that have become old. Accepts the others if
 * this member leads, and otherwise offers them if they are due. */
void proposals_resolve(struct kap_replog *d, struct source *s);
/* Offers all proposals again after a change of the leader, or accepts them if this member is the new one. */
void proposals_offer_again(struct kap_replog *d);
/* Periodically drops the proposals that are old or retracted. The leader accepts the remaining ones, and any other
 * member offers those that have waited long enough. */
void proposals_tick(struct kap_replog *d);
/* Offers all proposals that were not offered yet, without the usual wait. */
void proposals_flush(struct kap_replog *d);
/* Returns when the proposals are next checked. */
int64_t proposals_deadline(const struct kap_replog *d);
/* Removes the proposal whose offer `serial` the leader has accepted or rejected. */
void proposals_remove_offered(struct kap_replog *d, const struct source *s, uint64_t serial);
/* Removes a proposal from its lists, and frees it together with its decoded event. */
void proposal_free(struct kap_replog *d, struct proposal *p);
/* Removes the proposal that equals an event in the log, and returns its decoded event, which the caller owns. Returns
 * NULL if there is no such proposal. `from` is the process that has offered the event, or 0 for the leader's own
 * replica. */
void *proposals_take(struct kap_replog *d, struct source *s, const struct event_report *report, uint64_t from);

/* --- sync.c: sending changes during a join --- */
/* Appends the handlers that still need a pending event, as get_handlers() reads them. */
void put_remaining_handlers(struct kap_buf *b, const struct pending_event *e);
/* Begins to send a peer our changes after the log entry `common_index`. */
void sync_begin(struct kap_replog *d, struct peer *to, uint64_t common_index);
/* Sends the next portion of each running sync. */
void sync_tick(struct kap_replog *d);
/* Stops the sync to this peer, if one is running. The peer is not notified. */
void sync_cancel(struct peer *p);
/* Returns the current time if a running sync can send more, and otherwise INT64_MAX. */
int64_t sync_deadline(const struct kap_replog *d);
/* Returns the first entry of the first view that began here after `common_index`, which is where our side of a
 * partition began. Returns UINT64_MAX if there is no such view. */
uint64_t sync_partition_index(const struct kap_replog *d, uint64_t common_index);
/* Returns whether a sync is running. Sources and alert queues must not be freed meanwhile. */
bool sync_is_running(const struct kap_replog *d);
/* Returns whether a joining peer is far enough to get new log entries, as the members of the view do. */
bool sync_receives_log(const struct peer *p);
/* Returns the entry up to which the log may be trimmed. That is `index`, or an earlier entry if a sync has still to
 * send the ones after it. */
uint64_t sync_limit_trim(const struct kap_replog *d, uint64_t index);
/* Moves the syncs past an event that is about to be freed. */
void sync_skip(struct kap_replog *d, const struct pending_event *e);

/* --- weight.c: how much data a view has received --- */
/* On the leader: adds points of the log to the weight of our view. `arrived_at` is when they arrived, by the monotonic
 * clock. */
void weight_add(struct kap_replog *d, uint32_t points, int64_t arrived_at);
/* Resets the weight while the view has all members. Otherwise updates it, or copies it from the leader. */
void weight_tick(struct kap_replog *d);

/* --- retraction.c: what the losing side of a partition withdraws --- */
/* Notes that an event has reached its endpoint, or still may. If that was in a partition, its alert cannot be
 * retracted. */
void retraction_note_sent(struct kap_replog *d, const struct pending_delivery *delivery);
/* Is called for each new view that includes this member. Ends the retraction if this member leads, and otherwise sets
 * `lacks_events` if a retraction is active. Forgets what was sent in a partition once the view has all members. */
void retraction_note_view(struct kap_replog *d);
/* Decides what this member retracts when it joins `leader`. `common_index` is the last entry that both logs have.
 * `evaluates_after_ns` is the position after which the leader's tasks will evaluate our resubmitted points, or 0 if
 * some of them do not run. */
void retraction_begin(struct kap_replog *d, const struct peer *leader, uint64_t common_index,
                      int64_t evaluates_after_ns);
/* Returns whether our changes of this alert's state are retracted. A retracted item must not be sent to the leader. */
bool retraction_covers_state(const struct kap_replog *d, const struct alert_queue *aq);
/* Returns whether a pending event is retracted: its alert is, and it was accepted after the two logs diverged. */
bool retraction_covers_event(const struct kap_replog *d, const struct pending_event *e);
/* Returns whether a source record is retracted: a retraction is active, the record has changed since the two logs
 * diverged, and no event of the source was sent to an external endpoint in the partition. */
bool retraction_covers_record(const struct kap_replog *d, const struct source_record *r);
/* Returns whether an event of our replica is retracted: it results from input of the abandoned log, and the winner
 * raises it itself. */
bool retraction_covers_proposal(const struct kap_replog *d, const struct kap_replog_event *ev);
/* Ends the retraction, when our tasks no longer raise events from the abandoned log. */
void retraction_end(struct kap_replog *d);
/* Clears `lacks_events` once all our tasks run again, as the retracted events are in the log by then. */
void retraction_tick(struct kap_replog *d);

/* --- retracted_events.c: copies of retracted events, for a member that is left alone during a join --- */
/* Keeps a copy of a retracted pending event that is about to be dropped. */
void retracted_events_keep_pending(struct kap_replog *d, const struct pending_event *e);
/* Keeps a copy of a retracted proposal that is about to be dropped. */
void retracted_events_keep_proposal(struct kap_replog *d, const struct proposal *p);
/* Accepts the copies into the log. A leader that is left alone calls this before it accepts later events. */
void retracted_events_restore(struct kap_replog *d);
/* Frees the copies. */
void retracted_events_discard(struct kap_replog *d);
/* Frees the copies once the winner has the points from which it can raise the events. */
void retracted_events_tick(struct kap_replog *d);

/* --- input.c: writes of points --- */
/* Creates the sets of digests, and sets the cluster's clock to our wall clock. */
void input_init(struct kap_replog *d);
/* Frees the digests and the writes received from peers. This member's own writes belong to the driver. */
void input_done(struct kap_replog *d);
/* Sends, appends, commits or refuses the waiting writes. */
void input_tick(struct kap_replog *d);
/* Returns when the waiting writes are next checked. */
int64_t input_deadline(const struct kap_replog *d);
/* Notes that the log has got the result of a query, which adds one point to the weight of the view. If there were no
 * recent writes, it also shows an isolated member that its network works. */
void input_note_rows(struct kap_replog *d);
/* Notes that our log has entries that the log of the leader which we join lacks. */
void input_note_partitioned(struct kap_replog *d);
/* Returns whether this member has points from another view that it has still to get into the log. */
bool input_is_resubmitting(const struct kap_replog *d);
/* Adjusts the writes when this member begins, joins or leaves a view, and notifies the driver. */
void input_note_step(struct kap_replog *d, enum kap_replog_step step);
/* Prepares the clock and the wait for older writes when this member begins to lead. */
void input_begin_leading(struct kap_replog *d);
/* On the leader: appends the first input entry for a member that has just joined, and whose own input ends at
 * `position_ns`. */
void input_admit(struct kap_replog *d, int64_t position_ns);
void input_forget(struct peer *p); /* Drops the peer's writes that are not in the log. */
/* Processes the header of a peer's message. `committed` is the entry up to which that peer considers writes
 * committed. */
void input_note_status(struct kap_replog *d, struct peer *p, uint64_t committed);
/* Applies a LOG_INPUT entry: takes over its position and the cluster's clock, and passes the write to the driver. */
void input_on_entry(struct kap_replog *d, struct reader *r);
/* On the leader: queues a follower's PART_WRITE, which input_tick() appends to the log. */
void input_on_write(struct kap_replog *d, struct peer *from, struct reader *r);
/* Handles PART_WRITE_IN_LOG: counts our write with that digest as logged, so that it only awaits the commit. */
void input_on_write_in_log(struct kap_replog *d, const struct peer *from, struct reader *r);

/* --- join.c: joining a view --- */
/* Is called for each view entry, with the view's `number` and the entry's `index`. Completes our join if the view
 * includes this member. Returns false if the entry must not be applied, because this member is still joining and the
 * view does not include it. */
bool join_may_follow(struct kap_replog *d, uint64_t number, const struct view_member *members, size_t n,
                     uint64_t index);
/* On the leader: adds a peer to the view, after all changes have been sent to it. */
void join_admit(struct kap_replog *d, struct peer *to);
/* Asks a leader to let this member join its view. */
void join_ask(struct kap_replog *d, struct peer *leader);
/* Forgets which leader this member has asked to join, so that its responses are ignored. */
void join_cancel(struct kap_replog *d);
/* Notes that our join makes progress, so that the request is not repeated yet. */
void join_note_progress(struct kap_replog *d);
/* On the leader: notes that the peer has the log up to `index`. Once that includes the entry which added it to the
 * view, its `admission_index` is cleared, and commits wait for it too. */
void join_note_index(struct peer *p, uint64_t index);
/* On the leader: handles PART_JOIN. Finds the last entry that both logs have, and asks for the peer's later changes
 * with PART_SEND_CHANGES. */
void join_on_request(struct kap_replog *d, struct peer *from, struct reader *r);
/* On a joining member: handles PART_SEND_CHANGES. Decides what to retract, and begins to send the other changes. */
void join_on_send_changes(struct kap_replog *d, struct peer *from, struct reader *r);
/* Encodes the key and the record of a source. */
void put_record(struct kap_buf *b, const struct source *s);
/* Decodes a record into `ret`, and returns its source, which is created if necessary. Returns NULL if the input is
 * damaged. */
struct source *get_record(struct kap_replog *d, struct reader *r, struct source_record *ret);
/* Returns whether this leader has received only a part of the changes of a joining member. */
bool join_is_receiving(const struct kap_replog *d);
void join_forget(struct peer *p); /* Frees what was collected about a peer's join, and cancels the sync to it. */
/* Handles the parts that carry the changes of a join, on the leader and on the joining member. */
void join_on_item(struct kap_replog *d, struct peer *from, enum part part, struct reader *r);

/* Returns how certain it is that the peer is alive or down (base/daemon/liveness.h). */
static inline enum kap_liveness peer_liveness(const struct kap_replog *d, const struct peer *p)
{
    return kap_liveness_of(&p->failure, p->contact.received_at, d->now);
}

/* On the leader: returns the last entry of our log that the peer has, or 0 if it does not follow this member. */
static inline uint64_t peer_last_index(const struct kap_replog *d, const struct peer *p)
{
    return p->contact.status.leader == d->process ? p->contact.status.last_index : 0;
}

/* Returns the bytes of a key, for use in a map or a message. */
static inline struct kap_str key_as_str(const struct kap_replog_key *key)
{
    return kap_strn((const char *)key, sizeof *key);
}

#endif
