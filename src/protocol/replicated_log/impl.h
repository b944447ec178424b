/* What the files of src/protocol/replicated_log share:
 *   record     the IDs of outputs, by which the log takes each event once
 *   proposals  events of this member's replicas that are not accepted yet
 *   log        the entries that the leader writes and all members apply
 *   pending    accepted events that are not delivered to all their handlers
 *   lead       what the leader does: accepts events, starts deliveries
 *   commands   requests of any member to the driver of the leader
 *   route      which member reaches the endpoint of a handler
 *   view       the members that reach each other; leader and followers
 *   join       how a member joins a view
 *   weight     the points by which the sides of a partition are compared
 *   apart      what the losing side retracts when it joins
 *   sync       sends a joining member the changes that it lacks
 *   input      the writes of all members, as entries of the log
 *   calls      calls of replicas to external systems, and their responses, as entries of the log
 *   responses  the table of recent calls
 *   link       numbered messages between two processes
 *   relay      messages by way of a third member
 *   sources    the records of all series
 *
 * Each part of struct kap_replog and of struct peer is written by the file of its name alone, `contact` by link.c, and
 * what belongs to no part by replog.c. scripts/check-layers enforces this. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_IMPL_H
#define KAP_PROTOCOL_REPLICATED_LOG_IMPL_H

#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/free_list.h"
#include "base/sym.h"
#include "base/table.h"
#include "base/timeouts.h"
#include "protocol/replicated_log/input.h"
#include "protocol/replicated_log/output_id.h"
#include "protocol/replicated_log/responses.h"
#include "protocol/replicated_log/wire.h"
#include <stdio.h>

#define OFFER_AFTER_NS (50 * KAP_MS)         /* the leader's replica has usually raised the event by then */
#define STORE_AFTER_NS (5 * KAP_MS)          /* an event that is delivered sooner is not written to the disk.. */
#define STORE_SHARED_AFTER_NS (200 * KAP_MS) /* ..and this long if another member has it too */
#define SAVE_EVERY_NS (50 * KAP_MS)          /* states and the position in the log */

enum {
    TERMS_MAX = 64,
    SIGNIFICANT_SECONDS = 10, /* more than two sides with data can differ by after a takeover */
    LOG_SAMPLES = 64,         /* one a second */
    DECODED_MAX = 16384,      /* pending events that stay decoded; the others are decoded when they are sent */
    HANDLERS_MAX = 256,       /* of one event */
    META_VERSION = 0xd1 - 256 /* earlier versions stored a protobuf message, which never begins with this byte */
};

/* ---- members ---- */

enum role {
    ROLE_OUTSIDE, /* in no view: asks to join one, or begins one */
    ROLE_FOLLOWER,
    ROLE_CANDIDATE, /* the leader is gone: collects from the others what they have of its log */
    ROLE_LEADER,
};

enum { PACKET_BYTES = 64 << 10 };

struct packet {
    struct packet *next;
    uint64_t number;
    size_t n;
    char bytes[];
};

/* Messages between two processes. Each arrives once and in order, also when the connection breaks. */
struct link {
    struct kap_buf out;                    /* parts of the next packet */
    struct packet *first, **last;          /* not acknowledged */
    struct packet *unsent;                 /* the first one that was not sent; NULL: all were sent */
    size_t in_flight_bytes, unacked_bytes; /* bytes: sent and not acknowledged; all that are not acknowledged */
    uint64_t stream, number;               /* of this process; a new stream drops the packets of the old one */
    uint64_t in_stream, in_number;         /* of the other process: the last packet that was read */
    int64_t resent_at, sent_at;
    int64_t packet_sent_at; /* the latest message that had a packet */
    bool has_gap;           /* a packet from the other process is missing */
    bool is_header_due;     /* a message is to be sent, if only its header */
};

/* sends a member the changes that it lacks: the leader to a joining member, and a joining member to the leader */
struct sync {
    enum { SYNC_NONE, SYNC_EVENTS, SYNC_RECORDS, SYNC_STATES, SYNC_RESPONSES, SYNC_END } step;
    bool is_from_leader; /* the leader sends, and adds the member to the view at the end */
    uint64_t common_index,
        upto; /* the last log entry that both have; the last one of this member when the sync began */
    const struct pending_event *event; /* the next one to send */
    size_t slot, rebuilds;             /* position in a table, and how often the table had been rebuilt then */
};

struct weight {
    uint64_t points;
    bool is_known; /* The member has begun to count points. */
    bool is_long;  /* Members have been missing for SIGNIFICANT_SECONDS, in which most clients write at least once. */
};

struct contact {                      /* what the messages of a member show */
    int64_t received_at, direct_at;   /* by any path; without a relay */
    int64_t echoed_at;                /* our time in the latest header that it answered */
    int64_t min_rtt_ns, last_rtt_ns;  /* duration of its fastest answer, 0: none yet; and of the latest one */
    uint64_t clock;                   /* of its latest header, to be returned in the answer */
    uint64_t process, former_process; /* 0: never heard */
    struct status {                   /* in the header of its latest message */
        bool is_known;
        enum role role;
        uint64_t view_number, leader, last_index;
        size_t view_size;      /* members of its view that the leader hears */
        uint64_t data_seconds; /* these two: see struct input */
        int64_t latest_points_ns;
        struct weight weight;
        bool is_ready_to_leave, is_incomplete;
        bool awaits_commit, is_full; /* it has writes that wait for their answer; see kap_replog_set_full() */
        bool is_resubmitting;        /* see input_is_resubmitting() */
    } status;
    bool has_left_cleanly; /* it left its view before its restart, and has delivered nothing since */
};

struct peer_relay {
    unsigned __int128 reached_peers; /* the peers that it hears, one bit each, by their position in peers[] */
    int64_t stalled_at;              /* when its connection seemed to stall; 0: never */
};

struct peer_view {
    int64_t confirmed_at;                    /* the last time that it was heard as a member of our view */
    int64_t slow_since;                      /* since when its answers are slow; 0: they are not */
    uint64_t sent_claim;                     /* the number of the view for which it was asked for its end of the log */
    uint64_t accepted_claim, accepted_index; /* the claim that it answered, and its last log entry then */
    uint64_t received_claim, received_index; /* the view that it claims, until it is answered, and its last log entry */
};

struct peer_join {         /* on the leader, while the member joins */
    uint64_t round;        /* number of its latest request */
    uint64_t common_index; /* the last log entry that we have in common.. */
    uint64_t
        agreed_index; /* ..and the entry up to which its log was the same as ours; its disk may lack some of these */
    uint64_t admission_index; /* the log entry that added it to the view, until it has that; 0: it has */
    uint64_t overlap_index;   /* deliveries that ended here after this entry arrived after all of its deliveries */
    int64_t position_ns;      /* of its latest input */
    bool has_kept_running;    /* it was not restarted: an event that is not pending there was delivered */
    bool has_stored_all;      /* it was restarted, and its disk had all undelivered events up to its last log entry */
    bool is_incomplete;       /* an event that is not pending there may not have been delivered: see struct log */
    bool has_unknown_events;  /* some events were accepted and delivered there, and not here */
    struct kap_map *progress; /* of each source there */
    struct kap_map *pending_keys; /* keys of events that are pending there too */
};

struct received_write { /* of another member, on the leader */
    struct received_write *next;
    uint64_t digest;
    int64_t arrived_ns; /* at that member, by the cluster's clock; 0: it is brought */
    uint32_t points;    /* see struct kap_replog_write */
    bool is_in_log;     /* the log has it, and its bytes were not copied */
    size_t n;
    char bytes[];
};

struct peer_input {
    struct received_write *first, *last; /* not in the log yet */
    int64_t full_since;                  /* since when it is full; 0: it is not */
    int64_t accounted_for_at;            /* the last time that it was in our view, or in none */
};

struct peer { /* another member */
    /* as the membership reports it */
    char id[KAP_REPLOG_ID];
    uint64_t id_hash;
    bool is_listed, is_connected;
    int64_t listed_at;
    struct kap_failure_report failure;

    struct link link;
    struct contact contact;
    struct peer_relay relay;
    struct peer_view view;
    struct peer_join join;
    struct sync sync;
    struct peer_input input;
};

struct view_member { /* of the view */
    char id[KAP_REPLOG_ID];
    uint64_t process;
};

struct term { /* the time of one view, in the log: it begins with the entry `from` */
    uint64_t number, leader, first_index;
};

/* ---- events ---- */

struct proposal {                   /* an event that a replica of this member raised, and that is not accepted yet */
    struct proposal *next;          /* of its source */
    struct proposal *last;          /* of the source, in its first proposal */
    struct proposal *older, *newer; /* of all sources */
    struct source *source;
    struct kap_replog_event ev; /* topic and ID belong to the form */
    struct event_report report;
    int64_t submitted_at;
    uint64_t serial; /* of its offer to the leader; 0: not offered */
};

struct source { /* a series in one run of an alert node; there may be hundreds of thousands */
    struct kap_replog_key key;
    struct proposal *first;
    struct output_counter counter;
    struct source_record record;
};

struct pending_delivery {          /* an event that is to be delivered to one handler */
    struct pending_delivery *next; /* for the same event ID and handler */
    struct pending_event *event;
    const char *handler;   /* interned */
    int64_t waiting_since; /* when the delivery was due: members of another view may deliver first */
    uint64_t
        peer_process; /* DELIVERY_IN_PROGRESS: the process that was asked to deliver it, or that asked this one; 0: neither */
    uint32_t failures;         /* attempts of this member */
    bool replaces_earlier;     /* earlier events, which the endpoint did not accept */
    bool was_alert_sent;       /* then: the endpoint had accepted a problem before them */
    bool has_ended;            /* the delivery that the leader asked for has ended; the log does not have that yet */
    bool was_given_up;         /* then: the endpoint has refused it */
    bool is_sent_elsewhere;    /* DELIVERY_IN_PROGRESS, and delivered by another member: there is no other attempt */
    bool was_sent_before_view; /* DELIVERY_IN_PROGRESS, and sent before the present view began */
    enum { DELIVERY_WAITING, DELIVERY_IN_PROGRESS, DELIVERY_DONE } state;
};

struct delivery_queue { /* the targets of an event ID with one handler, in the order of their events */
    const char *handler;
    struct pending_delivery *first, **last;
};

struct delivery_queues {
    uint32_t npending; /* events */
    uint32_t n;
    struct delivery_queue v[];
};

struct alert_queue {                /* the events of one event ID; there may be hundreds of thousands */
    struct delivery_queues *queues; /* NULL: none is pending */
    int64_t time_ns;
    uint64_t index : 48;           /* of the log entry that changed its state */
    bool is_dirty : 1;             /* its state is to be stored */
    bool was_sent_before_view : 1; /* the latest delivery was sent before the view in which it ended */
    bool was_sent_late : 1;        /* see kap_replog_note_late(); until the next join */
    bool needs_repetition : 1;     /* this member and a joining one delivered events independently */
    bool is_muted : 1;             /* a silence held its latest event back, so no handler was sent it */
    bool was_sent_partitioned : 1; /* an event has left this machine since the view last had all members */
    bool is_retracted : 1;         /* see retraction_covers_state() */
    bool is_group : 1;             /* see kap_replog_note_grouped() */
    uint64_t delivered_index : 48; /* the log entry at which the latest delivery ended.. */
    uint32_t delivered_key;        /* ..and the event that it delivered */
    struct output_id output_id;    /* see struct latest_event_state */
    uint32_t topic;                /* ID of a symbol */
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

/* The event that has set the state of a chain. Data times may repeat or go back, so only output IDs show which of two is later. */
struct latest_event_state {
    int64_t time_ns;
    struct output_id output_id;
};

static inline struct latest_event_state alert_queue_latest(const struct alert_queue *aq)
{
    return (struct latest_event_state){ aq->time_ns, aq->output_id };
}

/* For a change without an output ID, such as a repetition or a command. */
static inline struct latest_event_state alert_queue_latest_at(const struct alert_queue *aq, int64_t time_ns)
{
    return time_ns == aq->time_ns ? alert_queue_latest(aq) : (struct latest_event_state){ time_ns, { time_ns, 1 } };
}

struct pending_event {          /* an accepted event that is not delivered to all its handlers */
    struct kap_replog_event ev; /* topic and ID belong to the chain */
    struct alert_queue *alert_queue;
    struct pending_event *prev, *next; /* in the order of the log */
    uint64_t index;
    struct event_report report;
    int64_t accepted_at;
    size_t ndeliveries, nremaining;
    bool is_stored;
    struct pending_delivery deliveries[]; /* followed by the binary form of the event */
};

struct kap_replog_handlers {
    struct kap_replog *d;
    const char **v;
    size_t n, cap;
    bool is_muted;
    struct kap_buf note;
};

struct log_block { /* consecutive entries of the log */
    struct log_block *next;
    uint64_t last; /* the index of its last entry */
    struct kap_buf entries;
};

struct scheduled_check { /* the deliveries of a chain may start when all members have the log up to `index` */
    uint64_t index;
    struct alert_queue *alert_queue;
    int64_t scheduled_at;
};

struct check_queue {
    struct scheduled_check *v;
    size_t head, n, cap;
};

struct dropped_topic {
    char *name;
    uint64_t index;
};

/* ---- the state of a member ---- */

struct view {
    enum role role;
    struct view_member members[KAP_MEMBERS_MAX];
    size_t n;
    uint64_t number, leader; /* outside: the number of the latest view */
    uint64_t leads_from;     /* the view with which this member began to lead */
    uint64_t
        confirmed_leader; /* the leader whose view was received. A member that only claims the lead accepts no offers */
    int64_t changed_at;   /* the view, or which other members are heard */
    int64_t
        observing_since; /* since then it could have heard all members of the view: none was added, and it has not paused */
    int64_t rival_since;    /* since when a member of another view is heard; 0: none is heard */
    int64_t stronger_since; /* since when there is a stronger view; 0: there is none */
    int64_t abandoned_ns;   /* the cluster's clock in the log that it has last given up for that of a stronger view */
    bool is_leaving, has_left;
    int64_t leaving_at;
};

struct log {
    struct log_block *oldest, *newest; /* the blocks with entries that not all members have */
    struct kap_buf entry;              /* the one that is being written */
    uint64_t last;
    struct term terms[TERMS_MAX];
    size_t nterms;
    bool is_restarted; /* this member was in no view since its start: all that it knows is from the disk */
    /* Some events or points may be missing here: joining or the merge was interrupted, or others continued when this member
     * stopped. */
    bool is_incomplete;
    uint64_t lacks_from; /* the first entry whose event was dropped when this member left; 0: none was */
    int64_t stopped_ns;  /* restarted: when its position was stored last, by the wall clock; 0: not known */
    struct log_sample {  /* a ring: the last entry at some times */
        int64_t at;
        uint64_t last;
    } samples[LOG_SAMPLES];
    size_t nsamples;
    struct dropped_topic *dropped;
    size_t ndropped, dropped_cap;
};

struct lead {
    uint64_t stable_index,
        committed_index; /* all members have the log up to here; as many as an event needs before it is sent */
    struct check_queue after_commit,
        after_delivery;         /* deliveries of new events; and those that follow a delivery that has ended */
    struct check_queue backlog; /* events of the former leader: new events do not wait for all of them */
    struct
        late_result { /* deliveries that ended after this member had stopped leading, and that no leader knows of yet */
        struct kap_replog_key key;
        const char *handler;
        bool was_given_up;
    } * late;
    size_t nlate, late_cap;
    const char *const *only_handlers; /* handlers that the event being accepted may be delivered to; NULL: all */
    size_t nonly;
};

struct join {              /* of this member */
    uint64_t asked_leader; /* the process that was asked to let it join */
    uint64_t round;        /* number of these requests */
    int64_t asked_at;
    bool is_welcomed;             /* that leader is sending what it has */
    struct term terms[TERMS_MAX]; /* of its log, which are ours when all of it has arrived */
    size_t nterms;
};

struct weight_count {
    struct weight reported; /* to the other members */
    int64_t recent[4];      /* a ring: the points of the latest seconds, up to `second` */
    int64_t second;
    int64_t complete_at; /* when the view last had all members */
};

struct retraction {
    bool has_sent;         /* some chains and records have `was_sent_partitioned` */
    bool is_active;        /* from the leader's request for the changes until the tasks have stopped for the merge */
    uint64_t common_index; /* the last log entry that both sides have */
    int64_t until_ns;      /* the time of the last input in the former log */
    bool lacks_events;     /* Its tasks are past the retracted events, and the log may not have these again yet. */
    struct kap_replog_partition_start partition_start;
};

struct input {
    struct kap_replog_reader reader;
    /* Writes of this member until their answer; the first one that the log lacks, and that the leader was not sent. */
    struct kap_replog_write *first, *last, *unlogged, *unsent;
    uint64_t view;                                 /* in which they were sent */
    uint64_t committed_index;                      /* the log entry up to which writes are answered */
    struct kap_map *newer_digests, *older_digests; /* digests of the latest entries */
    int64_t rotated_at, checked_at;
    bool has_news;                 /* a message may let a write be appended or answered, so a tick is due */
    int64_t position_ns, clock_ns; /* of the latest entry */
    int64_t latest_points_ns;      /* the position of the latest entry with points, also from before the start */
    int64_t ahead_ns, slewed_at;   /* see struct kap_replog_entry */
    int64_t wall_ahead_ns;         /* on the leader: its wall clock less its monotonic one, at the latest entry */
    int64_t behind_since;   /* on the leader: since when the cluster's clock is far behind its own; 0: it is not */
    int64_t resubmitted_ns; /* on the leader: the time of the latest entry with brought points */
    int64_t leader_ns; /* the cluster's clock when the leader sent the latest entry; 0: none has come in this view */
    uint64_t data_seconds;  /* seconds in which the log got data */
    int64_t counted_at;     /* when that number last changed; 0: it has not */
    int64_t counted_second; /* the latest of them that this member has counted, by the cluster's clock */
    uint64_t counted_index; /* the first entry that has this number */
    int64_t isolated_since; /* since when it misses as many members as are with it; 0: it does not */
    int64_t expects_until;  /* a leader that has its majority again waits until then for the other members */
    int64_t first_data_at;  /* when the first data arrived after that; 0: none have */
    bool is_minority;       /* it misses more */
    int64_t gathers_until;  /* the leader waits for older writes of the others */
    int64_t yields_until;   /* and for those that joining members bring */
    int64_t full_since;     /* see struct peer_input */
    bool is_merging;        /* it has joined a view, and has not got that view's earlier input */
    bool was_partitioned;   /* it may have entries that the others lack, and has joined no view since */
    int64_t delays_until;   /* see kap_replog_end_resubmission(); 0: writes do not wait */
    struct kap_replog_write *last_resubmitted; /* meanwhile; NULL: none waits for its answer */
};

struct proposals {
    struct proposal *first, *last;
    struct proposal *unsent; /* the first one that was not offered; NULL: none */
    uint64_t serial;         /* of the latest offer */
    int64_t check_at;        /* of the next pass through all of them */
    int64_t matched_at,
        matched_submitted_at; /* when the log last got one from another replica, and since when that one had waited */
    struct kap_free_list free_list;
};

struct pending_events {
    struct kap_table by_key, alert_queues;
    struct pending_event *oldest, *newest, *unstored;
    size_t nunstored;
    size_t ndecoded;     /* events that are decoded */
    size_t nin_progress; /* deliveries that the driver or another member has */
    struct kap_free_list free_list;
    struct alert_queue **dirty; /* chains whose states are to be stored */
    size_t ndirty, dirty_cap;
    int64_t save_at;
};

struct command {
    struct command *next;
    uint64_t process, number; /* who has sent it, and its number there */
    size_t n;
    char bytes[];
};

struct command_queue {
    struct command *first, *last;
    size_t n;
};

struct commands {
    struct command_queue own;      /* not executed yet */
    struct command_queue received; /* by the leader, from other members */
    const struct command *unsent;  /* the first own one that the leader was not sent; NULL: none */
    uint64_t number;               /* of the latest own one */
    uint64_t view;                 /* in which the own ones were sent */
};

struct ended_call { /* of this member; the log lacks its end */
    uint64_t key;
    uint64_t view; /* in which it was sent to the leader; 0: in none */
};

struct calls {
    struct kap_replog_call *first;
    struct ended_call *ended;
    size_t nended, ended_cap;
    bool has_news, has_made_latest;
    bool is_yielding; /* see kap_replog_release_call() */
    uint64_t leader;  /* the latest one under which a call began */
};

struct sources {
    struct kap_table by_key;
    int64_t sweep_at; /* when sources without events are looked for next */
    uint8_t sweeps;   /* how often that was done */
};

struct kap_replog {
    struct kap_replog_config config;
    struct kap_replog_io io;
    char self[KAP_REPLOG_ID];
    uint64_t process;
    int64_t now, ticked_at, started_at;
    int64_t trim_free_lists_at;
    int64_t passive_until; /* after a suspension or a cut: it appends no input, and its driver does not act on states */
    bool has_definitions;  /* the definitions of handlers are known */
    bool is_tick_due;      /* there were inputs since the last tick */
    struct peer peers[KAP_MEMBERS_MAX];
    size_t npeers, nlisted;
    struct kap_map *handlers, *routes;
    const char *latest_handler; /* the latest one that was looked up: the next one is often the same */

    struct view view;
    struct log log;
    struct lead lead;
    struct join join;
    struct weight_count weight;
    struct retraction retraction;
    struct input input;
    struct proposals proposals;
    struct pending_events pending;
    struct sources sources;
    struct commands commands;
    struct calls calls;
    struct responses responses;

    /* for all files */
    struct kap_replog_stats stats;
    struct kap_random random;
    struct kap_replog_handlers named;
    struct kap_buf scratch, message_scratch;
};

static inline bool has_rule(const struct kap_replog *d, enum kap_replog_rule rule)
{
    return !(d->config.disabled_rules >> rule & 1);
}

enum message { MESSAGE_DIRECT = 1, MESSAGE_RELAYED };

/* The parts of a message. */
enum part {
    PART_LOG_ENTRY = 1,  /* from the leader */
    PART_OFFER,          /* an event, to the leader */
    PART_OFFER_REJECTED, /* the answer: the event is not accepted, it is old */
    PART_CLAIM,
    PART_CLAIM_ACCEPTED, /* the answer: the last log entry of this member */
    PART_JOIN,
    PART_SEND_CHANGES, /* the answer to PART_JOIN: asks for the changes since this log entry */
    PART_PENDING,      /* keys of events up to that entry that are still pending at the joining member */
    PART_EVENT,        /* a pending event that the other member may lack */
    PART_RECORD,
    PART_STATE,
    PART_CHANGES_SENT,
    PART_WELCOME,         /* the leader begins to send what it has */
    PART_TOPIC,           /* the topic was deleted */
    PART_DELIVERED,       /* a delivery has ended, from a member that does not lead */
    PART_DELIVER,         /* the leader asks this member to deliver an event */
    PART_DELIVERY_FAILED, /* the answer when the delivery failed */
    PART_COLLECTED,       /* an event that an internal handler of the leader has collected */
    PART_COMMAND,         /* to the leader */
    PART_WRITE,           /* to the leader */
    PART_WRITE_IN_LOG,    /* the answer if the log has an equal one */
    PART_EXECUTED,        /* the answer, which follows the log entries that the command has caused */
    PART_CALL,            /* asks the leader to assign an external call to the sender */
    PART_RESPONSE,        /* the answer if the log has its response; also a response that the other member may lack */
    PART_CALL_MADE,       /* the response, to the leader */
    PART_CALL_FAILED,     /* to the leader */
    PART_READ,            /* asks the member that has made a call for a part of its data */
    PART_DATA,            /* the answer */
    PART_LEADER_TRANSFER, /* the entry with which a leader has left, from a follower to the next leader */
    PART_SELECT,          /* No member sends this part. It keeps the numbers of the later ones. */
    PART_RETRACTED,       /* a joining member needs the leader's state of this event ID */
};

enum log_kind {
    LOG_EVENT = 1,
    LOG_DELIVERED,
    LOG_VIEW,
    LOG_TOPIC,
    LOG_STATE,
    LOG_RECORD,
    LOG_INPUT,
    LOG_CALL,
    LOG_RESPONSE,
};

/* replog.c */
void replog_send_notice(struct kap_replog *d, enum kap_replog_notice_kind kind, struct kap_str member,
                        const char *text);
void replog_enter(struct kap_replog *d);           /* each input begins here */
void replog_enter_with_work(struct kap_replog *d); /* the same for one that makes a tick due */
const char *intern_handler(struct kap_replog *d, struct kap_str name);

/* sources.c */
void sources_init(struct kap_replog *d);
void sources_done(struct kap_replog *d);
/* Whether the first event of a replica that is not accepted yet is old. */
bool source_is_event_old(const struct kap_replog *d, const struct source *s, const struct kap_replog_event *ev,
                         const struct event_report *report);
struct source *source_get(struct kap_replog *d, struct kap_replog_key key);
void sources_note_recovery(struct kap_replog *d, const struct kap_replog_event *ev, const struct event_report *report,
                           uint64_t index);
void sources_expire(struct kap_replog *d);
/* Numbers the next event of this member's replica. */
struct event_report source_make_report(const struct kap_replog *d, struct source *s, const struct kap_replog_event *ev);
void source_set_record(struct source *s, const struct source_record *record,
                       uint64_t index); /* of another log, or of the disk */

/* invariants.c */
void replog_check_invariants(const struct kap_replog *d);

/* link.c */
struct peer *peer_by_id(struct kap_replog *d, struct kap_str id);     /* NULL: there is none */
struct peer *peer_by_process(struct kap_replog *d, uint64_t process); /* NULL: there is none */
void link_add_part(struct peer *p, enum part part, struct kap_str bytes);
void link_reset(struct link *l); /* drops all packets */
void link_free(struct link *l);
void link_schedule_header(struct peer *p); /* a message is sent at the next tick */
void link_flush(struct kap_replog *d);
void link_tick(struct kap_replog *d);
bool link_has_capacity(const struct peer *p);
bool link_is_busy(const struct kap_replog *d); /* a running member has not acknowledged all messages */
int64_t link_deadline(const struct kap_replog *d);
void link_receive(struct kap_replog *d, struct peer *p, struct kap_str bytes, bool direct);
void replog_dispatch_part(struct kap_replog *d, struct peer *from, enum part part, struct kap_str bytes);

/* relay.c: messages between two members that do not reach each other, or not in time, go through a third one */
/* `was_sent`: the message was sent directly, and there was no answer in time. */
void relay_send(struct kap_replog *d, struct peer *to, struct kap_str bytes, bool was_sent);
void relay_put_reached(const struct kap_replog *d, struct kap_buf *b);
void relay_get_reached(struct kap_replog *d, struct peer *p, struct reader *r);
void relay_receive(struct kap_replog *d, struct kap_str bytes);
void relay_note_stall(struct kap_replog *d, struct peer *p);

/* view.c */
bool view_has(const struct kap_replog *d, uint64_t process);
/* the leader, if it accepts offers and outcomes now; NULL: it does not */
struct peer *view_leader(struct kap_replog *d);
bool view_is_peer_lagging(const struct kap_replog *d,
                          const struct peer *p); /* the others do not wait for its answers */
/* it does not take the lead before this time without asking us */
int64_t view_lease_until(const struct kap_replog *d, const struct peer *p);
/* it may be running, and may have delivered events */
bool view_is_peer_missing(const struct kap_replog *d, const struct peer *p);
bool view_has_missing_peers(const struct kap_replog *d); /* members outside of the view may deliver too */
bool view_is_cut_off(const struct kap_replog *d);        /* most others are missed: this member may be cut off */
void view_check_rivals(struct kap_replog *d);
bool view_awaits_rival(const struct kap_replog *d); /* another view is heard, and one of both will end in a moment */
/* this member leaves, and the others know what it knows, or its view does */
bool view_is_ready_to_leave(const struct kap_replog *d);
/* How long an event waits before its delivery starts, in case a member of another view delivers it. INT64_MAX: such
 * a member is heard. */
int64_t view_delivery_delay_ns(const struct kap_replog *d);
size_t view_size(const struct kap_replog *d); /* the number of members that hear each other */
void view_tick(struct kap_replog *d);
int64_t view_deadline(const struct kap_replog *d);
size_t view_list_without(const struct kap_replog *d, const char *id, struct view_member *ret); /* the other members */
void view_remove(struct kap_replog *d, const struct peer *p); /* on the leader; it need not be in the view */
void view_abandon(struct kap_replog *d, const char *why);
void view_append(struct kap_replog *d, const struct view_member *members, size_t n); /* as the leader */
void view_set(struct kap_replog *d, uint64_t number, const struct view_member *members, size_t n, uint64_t index);
void view_on_claim(struct kap_replog *d, struct peer *from, struct reader *r);
void view_on_claim_accepted(struct kap_replog *d, struct peer *from, struct reader *r);
void view_init(struct kap_replog *d);
void view_restore(struct kap_replog *d, uint64_t number); /* of the latest view before the start */
void view_begin_leaving(struct kap_replog *d);
void view_cancel_leaving(struct kap_replog *d);
void view_confirm(struct kap_replog *d, struct peer *p); /* it is a member of this view, as of now */
void view_forget(struct peer *p);                        /* it was restarted */

/* log.c */
void log_done(struct kap_replog *d);
void log_skip(struct kap_replog *d);                      /* an entry that no other member reads */
void log_restart_at(struct kap_replog *d, uint64_t last); /* an empty log after this entry, without terms */
void log_set_terms(struct kap_replog *d, const struct term *terms, size_t n, bool incomplete);
void log_set_incomplete(struct kap_replog *d, bool incomplete);
void log_begin_term(struct kap_replog *d, struct term term);
void log_note_restart(struct kap_replog *d);
void log_note_stop(struct kap_replog *d, int64_t wall_ns);
void log_tick(struct kap_replog *d);
/* Entries after this one were written after that time. UINT64_MAX: that is known of none. */
uint64_t log_last_at(const struct kap_replog *d, int64_t at);
void log_drop_pending(struct kap_replog *d); /* the other members have these events, and deliver them */
void terms_add(struct term *terms, size_t *n, struct term term);
void put_terms(const struct kap_replog *d, struct kap_buf *b);
size_t get_terms(struct reader *r, struct term *ret);
/* as the leader: writes and sends the entry, does not apply it */
void log_append(struct kap_replog *d, enum log_kind kind, struct kap_str body);
/* The same in two steps: the caller adds the body to the buffer. NULL: no member reads the log; the entry is complete. */
struct kap_buf *log_begin_entry(struct kap_replog *d, enum log_kind kind);
void log_end_entry(struct kap_replog *d);
void log_send_after(struct kap_replog *d, struct peer *to, enum part part, uint64_t index);
void log_on_entry(struct kap_replog *d, const struct peer *from, struct kap_str log_entry);
void log_on_leader_transfer(struct kap_replog *d, struct reader *r);
void log_trim(struct kap_replog *d, uint64_t upto);
size_t get_handlers(struct kap_replog *d, struct reader *r, const char **ret); /* room for HANDLERS_MAX */
void put_latest(struct kap_buf *b, struct latest_event_state latest);
struct latest_event_state get_latest(struct reader *r);
void put_event(struct kap_buf *b, const struct kap_replog_event *ev, const struct event_report *report);
void get_event(struct reader *r, struct kap_replog_event *ev, struct event_report *report);
void log_drop_topic(struct kap_replog *d, struct kap_str topic, uint64_t index, bool is_ours);

/* pending.c */
void pending_init(struct kap_replog *d);
void pending_done(struct kap_replog *d);
bool pending_decode(struct kap_replog *d, struct pending_event *e); /* false: it cannot be read */
void delivery_start(struct kap_replog *d, struct pending_delivery *delivery,
                    uint64_t peer_process);                                  /* `by`: see struct pending_delivery */
void delivery_stop(struct kap_replog *d, struct pending_delivery *delivery); /* it waits again */
/* `c`: the chain of the event; NULL: it is looked up. */
struct pending_event *pending_new(struct kap_replog *d, struct alert_queue *aq, const struct kap_replog_event *ev,
                                  const struct event_report *report, uint64_t index, const char *const *handlers,
                                  size_t nhandlers);
/* The same for an event that is certainly new. */
struct pending_event *pending_add(struct kap_replog *d, struct alert_queue *aq, const struct kap_replog_event *ev,
                                  const struct event_report *report, uint64_t index, const char *const *handlers,
                                  size_t nhandlers);
void pending_end_delivery(struct kap_replog *d, struct pending_event *e, const char *handler, uint64_t index,
                          enum kap_delivery_verdict verdict, int64_t wall_ns);
void pending_free(struct kap_replog *d, struct pending_event *e);
void pending_mark_stored(struct kap_replog *d, struct pending_event *e);
struct pending_delivery *delivery_find(const struct kap_replog *d, struct kap_replog_key key, const char *handler);
struct pending_event *pending_find(const struct kap_replog *d, struct kap_replog_key key);
void pending_drop(struct kap_replog *d, struct pending_event *e); /* also from the disk */
/* Prefetches where its source, key and chain are looked up, so that the processor waits for all of them at once. */
void pending_prefetch(const struct kap_replog *d, const struct kap_replog_event *ev);
/* NULL: there is none */
struct alert_queue *alert_queue_find(const struct kap_replog *d, struct kap_str topic, struct kap_str id);
struct alert_queue *alert_queue_get(struct kap_replog *d, struct kap_str topic, struct kap_str id);
void alert_queue_free(struct kap_replog *d, struct alert_queue *aq);
void alert_queues_shrink(struct kap_replog *d); /* returns the memory of freed ones */
void alert_queue_note_change(struct kap_replog *d, struct alert_queue *aq, uint64_t index,
                             struct latest_event_state latest);
void alert_queue_mark_dirty(struct kap_replog *d, struct alert_queue *aq); /* its state, with the next ones */
void store_through(struct kap_replog *d, const struct pending_event *e);   /* this event and earlier ones, now */
void store_progress(struct kap_replog *d);
void store_soon(struct kap_replog *d); /* states and position, at the next tick */
void store_tick(struct kap_replog *d);
int64_t store_deadline(const struct kap_replog *d);

/* lead.c */
void lead_done(struct kap_replog *d);
/* An event of a joining member, which is delivered to these handlers at most. */
void lead_accept_for(struct kap_replog *d, struct source *s, struct kap_replog_event *ev,
                     const struct event_report *report, const char *const *handlers, size_t n);
void lead_accept(struct kap_replog *d, struct source *s, struct kap_replog_event *ev, const struct event_report *report,
                 uint64_t from, uint64_t serial);
struct kap_replog_key event_key(const struct kap_replog_event *ev);
void lead_begin(struct kap_replog *d);
void lead_pause(struct kap_replog *d); /* withdraws deliveries that were not sent yet */
void lead_split(
    struct kap_replog
        *d); /* continues without members that may be running, and may deliver the events that are sent from now on */
void lead_end(struct kap_replog *d);
void lead_commit(struct kap_replog *d);           /* starts deliveries of events that enough members have */
bool lead_has_checks(const struct kap_replog *d); /* some chains are to be looked at */
int64_t lead_deadline(const struct kap_replog *d);
void lead_on_offer(struct kap_replog *d, struct peer *from, struct reader *r);
void lead_on_delivered(struct kap_replog *d, const struct peer *from, struct reader *r);
bool lead_handle_outcome(struct kap_replog *d, struct kap_replog_key key, const char *handler,
                         enum kap_delivery_verdict verdict);
/* False: the event cannot be decoded. It stays for a later version that can. */
bool lead_deliver(struct kap_replog *d, struct pending_delivery *delivery);
bool lead_withdraw(struct kap_replog *d,
                   struct pending_delivery *delivery); /* false: it was sent already, or not started */
void lead_take_back(struct kap_replog *d,
                    struct pending_delivery *delivery); /* the delivery, from the member that was asked for it */
void lead_repeat(struct kap_replog *d, struct alert_queue *aq); /* delivers its latest event again */
void lead_notify(struct kap_replog *d, const struct kap_replog_event *given, const struct kap_str *handlers, size_t n);
void lead_log_state(struct kap_replog *d, struct alert_queue *aq,
                    struct latest_event_state latest); /* as the driver has it now */
/* The event was delivered elsewhere, except to the handlers in `but`. */
void lead_mark_delivered(struct kap_replog *d, struct pending_event *e, const char *const *but, size_t n);
void lead_report_late(struct kap_replog *d); /* to a new leader: deliveries that ended here */
void lead_save_late(struct kap_replog *d);   /* for lead_report_late(), before pending events are dropped */

/* commands.c */
void commands_tick(struct kap_replog *d);
void commands_on_command(struct kap_replog *d, const struct peer *from, struct reader *r);
void commands_on_executed(struct kap_replog *d, struct reader *r);
void commands_done(struct kap_replog *d);

/* calls.c */
void calls_on_owner(struct kap_replog *d, struct reader *in);
void calls_on_response(struct kap_replog *d, struct reader *in);
void calls_send_response(struct peer *to, const struct response *r);
void calls_on_part(struct kap_replog *d, struct peer *from, enum part part, struct reader *in);
void calls_tick(struct kap_replog *d);
int64_t calls_deadline(const struct kap_replog *d);
void calls_done(struct kap_replog *d);

/* route.c */
/* asks the member that reaches the endpoint; false: this member does */
bool route_delegate(struct kap_replog *d, struct pending_delivery *delivery);
void route_note_failure(struct kap_replog *d, struct pending_delivery *delivery,
                        bool is_unreached); /* of this member, which leads */
void route_note_reached(struct kap_replog *d, const struct pending_delivery *delivery);
void route_note_peer_reached(struct kap_replog *d, const struct peer *from, const struct pending_delivery *delivery);
void route_return_to_leader(struct kap_replog *d, struct pending_delivery *delivery);
void route_on_deliver(struct kap_replog *d, struct peer *from, struct reader *r);
void route_on_failed(struct kap_replog *d, const struct peer *from, struct reader *r);
void route_members_changed(struct kap_replog *d);
void route_member_joined(struct kap_replog *d, const struct peer *p);

/* proposals.c */
void proposal_new(struct kap_replog *d, struct source *s, const struct kap_replog_event *ev,
                  const struct event_report *report);
void proposals_resolve(struct kap_replog *d, struct source *s); /* after a change of its record */
void proposals_offer_again(struct kap_replog *d);               /* after a change of the leader */
void proposals_tick(struct kap_replog *d);
void proposals_flush(struct kap_replog *d); /* offers all of them now */
int64_t proposals_deadline(const struct kap_replog *d);
void proposals_remove_offered(struct kap_replog *d, const struct source *s, uint64_t serial);
void proposal_free(struct kap_replog *d, struct proposal *p);
/* The event was accepted, from the offer of a process or else (0) from the leader's replica. Removes its proposal, and returns
 * its form. NULL: there is none. */
void *proposals_take(struct kap_replog *d, struct source *s, const struct event_report *report, uint64_t from);

/* sync.c */
void sync_begin(struct kap_replog *d, struct peer *to, uint64_t common_index); /* the changes since that log entry */
void sync_tick(struct kap_replog *d);
void sync_cancel(struct peer *p);
int64_t sync_deadline(const struct kap_replog *d);
uint64_t sync_partition_index(const struct kap_replog *d, uint64_t common_index);
bool sync_is_running(const struct kap_replog *d); /* a sync is running: nothing may be forgotten meanwhile */
bool sync_receives_log(const struct peer *p);     /* it gets new log entries, as the members of the view do */
uint64_t sync_limit_trim(const struct kap_replog *d, uint64_t index); /* log entries after this one are needed */
void sync_skip(struct kap_replog *d, const struct pending_event *e);  /* the event is about to be removed */

/* weight.c */
void weight_add(struct kap_replog *d, uint32_t points, int64_t arrived_at);
void weight_tick(struct kap_replog *d);

/* retraction.c */
void retraction_note_sent(struct kap_replog *d,
                          const struct pending_delivery *delivery); /* The event has arrived, or still may. */
void retraction_note_view(struct kap_replog *d);
/* Decides what this member retracts. `judges_after_ns`: the leader's kap_replog_reader.evaluates_after. */
void retraction_begin(struct kap_replog *d, const struct peer *leader, uint64_t common_index,
                      int64_t evaluates_after_ns);
bool retraction_covers_state(const struct kap_replog *d, const struct alert_queue *aq);
bool retraction_covers_event(const struct kap_replog *d, const struct pending_event *e);
bool retraction_covers_record(const struct kap_replog *d, const struct source_record *r);
bool retraction_covers_proposal(const struct kap_replog *d, const struct kap_replog_event *ev);
void retraction_end(struct kap_replog *d);
void retraction_tick(struct kap_replog *d);

/* input.c */
void input_init(struct kap_replog *d);
void input_done(struct kap_replog *d);
void input_tick(struct kap_replog *d);
int64_t input_deadline(const struct kap_replog *d);
void input_note_rows(struct kap_replog *d);             /* The log has the result of a query. */
void input_note_partitioned(struct kap_replog *d);      /* its log has entries that the leader's lacks */
bool input_is_resubmitting(const struct kap_replog *d); /* points from another view, which the log lacks yet */
void input_note_step(struct kap_replog *d, enum kap_replog_step step);
void input_begin_leading(struct kap_replog *d);
void input_admit(struct kap_replog *d,
                 int64_t position_ns); /* after a member with input up to there was added to the view */
void input_forget(struct peer *p);     /* its writes that are not in the log */
void input_note_status(struct kap_replog *d, struct peer *p, uint64_t committed); /* after the header of a message */
void input_on_entry(struct kap_replog *d, struct reader *r);
void input_on_write(struct kap_replog *d, struct peer *from, struct reader *r);
void input_on_write_in_log(struct kap_replog *d, const struct peer *from, struct reader *r);

/* join.c */
/* False: we are still joining, and this view does not contain us. */
bool join_may_follow(struct kap_replog *d, uint64_t number, const struct view_member *members, size_t n,
                     uint64_t index);
void join_admit(struct kap_replog *d, struct peer *to); /* it has received all changes */
void join_ask(struct kap_replog *d, struct peer *leader);
void join_cancel(struct kap_replog *d);
void join_note_progress(struct kap_replog *d);        /* the request need not be repeated yet */
void join_note_index(struct peer *p, uint64_t index); /* the last log entry that it has */
void join_on_request(struct kap_replog *d, struct peer *from, struct reader *r);
void join_on_send_changes(struct kap_replog *d, struct peer *from, struct reader *r);
void put_record(struct kap_buf *b, const struct source *s);
struct source *get_record(struct kap_replog *d, struct reader *r,
                          struct source_record *ret); /* NULL: it cannot be read */
bool join_is_receiving(const struct kap_replog *d);   /* changes of a joining member */
void join_forget(struct peer *p);                     /* the state of its join */
void join_on_item(struct kap_replog *d, struct peer *from, enum part part, struct reader *r);

static inline enum kap_liveness peer_liveness(const struct kap_replog *d, const struct peer *p)
{
    return kap_liveness_of(&p->failure, p->contact.received_at, d->now);
}

/* The last entry of this leader's log that the member has. */
static inline uint64_t peer_last_index(const struct kap_replog *d, const struct peer *p)
{
    return p->contact.status.leader == d->process ? p->contact.status.last_index : 0;
}

static inline struct kap_str key_as_str(const struct kap_replog_key *key)
{
    return kap_strn((const char *)key, sizeof *key);
}

#endif
