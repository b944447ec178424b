/* Simulated members that deliver alert events with src/protocol/replicated_log, and their environment: writers, disks, an
 * endpoint.
 *
 * The simulation makes points, and writers send them to the members, which propose them to the replicated log. Each
 * member has a replica of one task, which raises an event when the level of a source changes: in the right order, each
 * point does that. The endpoint records what arrives. members_judge() counts what users would notice: points and events
 * that are lost, repeated, out of order or late.
 * Ownership: members_free() frees all. */
#ifndef KAP_TESTS_SIM_MEMBERS_H
#define KAP_TESTS_SIM_MEMBERS_H

#include "net.h"
#include "alerts/notify/dispatcher/reachability.h"
#include "protocol/replicated_log/health.h"

enum { MEMBERS_MAX = 8, MEMBERS_HANDLERS = 2 };
#define MEMBERS_RETURN_NS (3500 * KAP_MS) /* in which a member that is back opens its connections and joins */

struct members;

enum members_feed {
    MEMBERS_TELEGRAF, /* each member has a writer, which sends all points in order and keeps those that are not taken */
    MEMBERS_SUBSCRIPTION, /* each point has a write of its own to each member: after a cut they arrive late, in no order */
    MEMBERS_BALANCER, /* clients write to any one member, in order, and to the next one after a refusal or a timeout */
    MEMBERS_ONE_ADDRESS, /* One writer sends all points to the member of members_address(), and keeps refused ones. */
};

struct members_options {
    enum members_feed feed;
    int members;
    int spares; /* running, each alone, until they are added */
    size_t redundancy;
    int64_t flush_ns;    /* of Telegraf; 0: 50 ms */
    int64_t gone_ns;     /* until the others find that the address of a killed member refuses connections; 0: 1 s */
    int64_t endpoint_ns; /* duration of a request; 0: 5 ms */
    int64_t delay_ns;    /* delay-per-member */
    bool real_tasks;     /* replicas run the TICKscript of members_tasks.c, for up to 10 sources */
    bool shares_id;      /* all sources raise events of one ID */
    bool repeats;        /* all events are CRITICAL */
    /* as with a batch task, the events of each member are dated this much later than those of the previous one */
    int64_t phase_ns;
    int64_t late_ns;         /* half of the sources date their data up to this time ago, in no order */
    int64_t unit_ns;         /* data times are rounded down to this precision, so that many are equal */
    int64_t ahead_ns;        /* data are dated by the wall clock, and one event of each source this much ahead */
    bool slow_states;        /* it takes seconds to get the state of another replica */
    bool leaves_at_once;     /* an attempt that has begun is completed, whatever happens meanwhile */
    size_t state_bytes;      /* additional size of each state */
    size_t event_bytes;      /* additional size of each event */
    size_t point_bytes;      /* Each point takes this many additional bytes in the log. */
    bool silences;           /* see members_silence() */
    bool gossips;            /* The members exchange their beacons. */
    bool without_forwarding; /* The members do not know that the clients of a balancer can turn to another one. */
    /* The replicas also alert if one of the first so many sources lacks data. See struct point_window. */
    int watched_sources;
    /* Is called after each input of a member's log, so that a test can change its state. May be NULL. */
    void (*tamper)(struct kap_replog *replog);
    uint32_t without; /* disabled rules: see enum kap_replog_rule */
};

struct members *members_new(uint64_t seed, const struct members_options *options);
void members_free(struct members *m);
struct sim *members_sim(struct members *m);
struct kap_random *members_random(struct members *m);

/* Each source gets a point every `every_ns`, for this time; the simulation continues. */
void members_feed(struct members *m, int sources, int64_t every_ns, int64_t for_ns);
/* An agent on the machine of that member writes one more source to it, also while it is cut off. Beside subscriptions it sends each point once, and otherwise it keeps those that are refused. */
void members_feed_locally(struct members *m, int member, int source, int64_t every_ns);
/* One more source writes to Kafka. Only the leader reads it, and a new leader continues after the committed points. */
void members_feed_by_kafka(struct members *m, int source, int64_t every_ns);
/* Sets the one member that the writer of MEMBERS_ONE_ADDRESS knows. */
void members_address(struct members *m, int member);
/* Only its replica raises a CRITICAL event of this ID, as a `deadman` does for data that it lacks. */
void members_raise_false(struct members *m, int member, int id);
void members_end_feed(struct members *m);      /* no more points are made */
void members_fill(struct members *m, int ids); /* each ID gets one event, within as many milliseconds */
void members_tick(struct members *m, int member, bool is_looped); /* It proposes a write without points. */
void members_run(struct members *m, int64_t for_ns);

/* ---- faults ---- */
enum fault { KILL, STOP, PAUSE, DARK, PART, FAULT_KINDS };
void members_away(struct members *m, enum fault fault, int member, int64_t for_ns); /* begins it, runs, and ends it */
void members_kill(struct members *m, int member);
void members_start(struct members *m, int member);
void members_wipe(struct members *m, int member); /* it is down, and its disk is lost */
/* The member is down, and its address no longer refuses connections, as its machine is gone. */
void members_vanish(struct members *m, int member);
void members_stop(struct members *m, int member); /* gracefully; it is down when it has left, after 10 s at most */
void members_freeze(struct members *m, int member, bool frozen);
/* disconnects it from everything: members, writers, endpoint */
void members_cut(struct members *m, int member, bool dark);
void members_partition(struct members *m, unsigned left);         /* between members only; 0: heals */
void members_break(struct members *m, int a, int b, bool broken); /* the connection between two members */
void members_break_one_way(struct members *m, int from, int to);  /* members_break() ends that */
/* of the packets between members: the system sends them again, and later ones wait */
void members_lose(struct members *m, int percent);
/* messages of this time arrive at its end, all at once */
void members_stall(struct members *m, int from, int to, int64_t for_ns);
void members_lag(struct members *m, int member, int64_t slow_ns); /* messages from it and to it take this much longer */
void members_lose_between(struct members *m, int a, int b, int percent);
/* It is sent no data. Its Telegraf keeps them, and a subscription drops them. */
void members_deafen(struct members *m, int member, bool deaf);
void members_miss_feed(struct members *m, int member,
                       int other); /* it is never sent what the other one has confirmed */
void members_feed_again(struct members *m, int member, int points); /* the last points are sent again */
void members_renew(struct members *m, int member,
                   int64_t for_ns); /* its replica takes a state, which takes this long */
/* Its tasks take this long for each entry, and a few entries fill its queue. 0 ends that. */
void members_slow_reader(struct members *m, int member, int64_t entry_ns);
/* Events of this ID are accepted, but not sent. The latest one is, when the silence has ended. */
void members_silence(struct members *m, int id, int64_t for_ns);
void members_refuse(struct members *m, bool refuses);         /* the endpoint refuses requests */
void members_slow(struct members *m, int64_t endpoint_ns);    /* requests take this long from now on */
void members_bar(struct members *m, int member, bool barred); /* only this member does not reach the endpoint */
/* Sets the impairments that the member's driver reports, as bits of enum kap_impairment. It causes no fault itself. */
void members_impair(struct members *m, int member, unsigned impairments);
/* Sets whether the member cannot read Kafka. */
void members_lose_kafka(struct members *m, int member, bool is_lost);
/* Drops the messages of the log from and to this member that have at least `bytes`, while gossip still works. The
 * value 0 ends that. It needs the option `gossips`. */
void members_block(struct members *m, int member, size_t bytes);
/* Limits each connection from and to this member to so many bytes a second. The value 0 ends that. */
void members_throttle(struct members *m, int member, size_t bytes_per_second);
/* Runs the simulation while a second process with this member's ID sends messages to the others. It gets no responses. */
void members_run_clone(struct members *m, int member, int64_t for_ns);
/* Lets the members with a bit in `starved` run for only a few milliseconds at a time. */
void members_starve(struct members *m, unsigned starved, int64_t for_ns);
/* Returns what `member` reports about `other`, which may be itself. */
enum kap_member_condition members_get_condition(const struct members *m, int member, int other);
bool members_stands_back(const struct members *m, int member);
int members_count_hand_overs(const struct members *m); /* Returns how often an impaired leader has handed over. */
void members_add(struct members *m, int member);
void members_remove(struct members *m, int member);
bool members_is_up(const struct members *m, int member);
bool members_decides(const struct members *m, int member);  /* see kap_replog_may_decide() */
bool members_seeks(const struct members *m, int member);    /* it is not in step, or its replica looks for a state */
size_t members_logged(const struct members *m, int member); /* the points of its input log */
bool members_are_united(const struct members *m);           /* all listed members are in one view */
bool members_are_whole(const struct members *m);            /* all are in one view, and their replicas run */
/* The same, but only as far as the leader knows. One that has just woken still lists the members that have left it. */
bool members_seem_whole(const struct members *m);
bool members_are_linked(const struct members *m);             /* all have connected again after their faults */
size_t members_view(const struct members *m);                 /* size of the largest view */
bool members_is_in_view(const struct members *m, int member); /* the largest one */
bool members_have_other_view(const struct members *m);        /* than the leader's, or still a former one */
int members_leader(const struct members *m);                  /* of the largest view; -1: none */

/* ---- results ---- */
struct members_latest_entry {
    int64_t position_ns, clock_ns;
};
struct members_latest_entry members_latest_entry(const struct members *m, int member);

struct members_input_verdict {
    /* A member has continued without the points that it had missed, as no running member had them. */
    bool has_gap;
    /* A replica has continued from its checkpoint, after a merge that fetched only the points after this time. */
    int64_t unfetched_until_ns;
    int unfetched; /* The missing points that were made until then. */
    int points;
    int missing;  /* committed, but not in the replica of a member of the final view; or never committed */
    int twice;    /* counted again by a replica */
    int disorder; /* seen by a replica before an earlier point of its source, or after a later one */
    int differ; /* replicas of the final view that do not run, or have other points or another order than the leader's */
    int backwards;      /* entries whose position is not after all that their member has had */
    int clock_back;     /* entries whose clock is before that of the previous one */
    int64_t jump_ns;    /* the largest change of the cluster's clock between two entries, beyond slewing */
    int64_t ahead_ns;   /* the most by which the position of an entry with points was later than its time */
    int taken, dropped; /* states from other members; queues of entries that were given up */
    size_t queued;      /* the most entries that waited for a slow reader */
    int refused;        /* writes that a running member did not commit */
    int waited;         /* points that were committed after more than half a second */
    int64_t slowest_ns; /* from sending a write to its answer */
    int64_t longest_ns; /* from making a point to the answer that it is committed */
};
struct members_input_verdict members_judge_input(struct members *m);
/* Each point counts once on all members, in whatever order. */
bool members_count_once(const struct members_input_verdict *v);

struct members_verdict {
    struct members_input_verdict input;
    int events, lost, stale;
    int unraised;        /* lost ones that the leader's replica has never raised */
    int overtaken;       /* the same, but only if a late merge has brought points after newer ones */
    int wrong;           /* events of a replica that an undisturbed server does not raise */
    int wrong_sent;      /* those of them that have arrived */
    int twice, disorder; /* except what nobody can avoid.. */
    int repeated;        /* ..which is counted here */
    int differ;          /* states of members that differ from the leader's */
    size_t link_bytes;   /* the largest amount that a member had for others */
    int64_t pause_ns;    /* the longest time between two deliveries of a member without faults */
    int delayed;         /* events that took longer than 4 s */
};
struct members_verdict members_judge(struct members *m);
struct kap_replog_stats members_stats(const struct members *m, int member);
uint64_t members_messages(const struct members *m); /* that the members have sent each other */
void members_report(struct members *m);             /* prints what went wrong, with the history */

#endif
