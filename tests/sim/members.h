/* Simulated members that deliver alert events with src/protocol/delivery, and their environment: feeders, disks, an
 * endpoint.
 *
 * The simulation makes points, and each point raises an event. Each member has a feeder, which writes the points in
 * order to the member's replica of the task. It keeps points that the member cannot receive and sends them later,
 * as Telegraf does. The endpoint records what arrives. members_judge() counts what users would notice: events that
 * are lost, repeated, out of order or late.
 * Ownership: members_free() frees all. */
#ifndef KAP_TESTS_SIM_MEMBERS_H
#define KAP_TESTS_SIM_MEMBERS_H

#include "net.h"
#include "alerts/notify/reach.h"
#include "protocol/delivery/delivery.h"

enum { MEMBERS_MAX = 8, MEMBERS_HANDLERS = 2 };

struct members;

struct members_options {
    int members;
    int spares; /* running, each alone, until they are added */
    size_t redundancy;
    int64_t flush_ns;    /* of the feeders; 0: 50 ms */
    int64_t endpoint_ns; /* duration of a request; 0: 5 ms */
    int64_t delay_ns;    /* delay-per-member */
    bool shares_id;      /* all sources raise events of one ID */
    bool repeats;        /* all events are CRITICAL */
    /* the data of each member are later by this time than those of the previous one, also in data time */
    int64_t phase_ns;
    int64_t late_ns;  /* half of the sources date their data up to this time ago, in no order */
    int64_t ahead_ns; /* data are dated by the wall clock, and one event of each source this much ahead */
    bool subscribes;  /* each point has a write of its own to each member: after a cut they arrive late, in no order */
    /* a member that was down gets no data of that time: its replica takes the state of another one */
    bool takes_states;
    bool leaves_at_once; /* an attempt that has begun is completed, whatever happens meanwhile */
    size_t state_bytes;  /* additional size of each state */
    size_t event_bytes;  /* additional size of each event */
    bool silences;       /* see members_silence() */
    uint32_t without;    /* disabled rules: see enum kap_delivery_rule */
};

struct members *members_new(uint64_t seed, const struct members_options *options);
void members_free(struct members *m);
struct sim *members_sim(struct members *m);
struct kap_random *members_random(struct members *m);

/* Each source gets a point every `every_ns`, for this time; the simulation continues. */
void members_feed(struct members *m, int sources, int64_t every_ns, int64_t for_ns);
void members_fill(struct members *m, int ids); /* each ID gets one event, within as many milliseconds */
void members_run(struct members *m, int64_t for_ns);

/* ---- faults ---- */
void members_kill(struct members *m, int member);
void members_start(struct members *m, int member);
void members_wipe(struct members *m, int member); /* it is down, and its disk is lost */
void members_stop(struct members *m, int member); /* gracefully; it is down when it has left, after 10 s at most */
void members_freeze(struct members *m, int member, bool frozen);
/* disconnects it from everything: members, feeders, endpoint */
void members_cut(struct members *m, int member, bool dark);
void members_partition(struct members *m, unsigned left);         /* between members only; 0: heals */
void members_break(struct members *m, int a, int b, bool broken); /* the connection between two members */
/* of the packets between members: the system sends them again, and later ones wait */
void members_lose(struct members *m, int percent);
/* messages of this time arrive at its end, all at once */
void members_stall(struct members *m, int from, int to, int64_t for_ns);
void members_lag(struct members *m, int member, int64_t slow_ns); /* messages from it and to it take this much longer */
void members_lose_between(struct members *m, int a, int b, int percent);
void members_deafen(struct members *m, int member, bool deaf);      /* it gets no data; the feeder keeps them */
void members_renew(struct members *m, int member);                  /* its replicas begin to take states from others */
void members_take_state(struct members *m, int member, int from);   /* its replicas have taken the states */
void members_forget_feed(struct members *m, int member);            /* the feeder loses the data that it keeps */
void members_miss_feed(struct members *m, int member, int other);   /* it never gets what only the other has got */
void members_feed_again(struct members *m, int member, int points); /* the last points are sent again */
/* Events of this ID are accepted, but not sent. The latest one is, when the silence has ended. */
void members_silence(struct members *m, int id, int64_t for_ns);
void members_refuse(struct members *m, bool refuses);         /* the endpoint refuses requests */
void members_slow(struct members *m, int64_t endpoint_ns);    /* requests take this long from now on */
void members_bar(struct members *m, int member, bool barred); /* only this member does not reach the endpoint */
void members_add(struct members *m, int member);
void members_remove(struct members *m, int member);
bool members_is_up(const struct members *m, int member);
bool members_seeks(const struct members *m, int member); /* its replica looks for a state */
size_t members_view(const struct members *m);            /* size of the largest view */
int members_leader(const struct members *m);             /* of the largest view; -1: none */

/* ---- results ---- */
struct members_verdict {
    int events, lost, stale;
    int twice, disorder; /* except what nobody can avoid.. */
    int repeated;        /* ..which is counted here */
    int differ;          /* states of members that differ from the leader's */
    size_t link_bytes;   /* the largest amount that a member had for others */
    int64_t pause_ns;    /* the longest time between two deliveries of a member without faults */
    int delayed;         /* events that took longer than 4 s */
};
struct members_verdict members_judge(struct members *m);
struct kap_delivery_stats members_stats(const struct members *m, int member);
void members_report(struct members *m); /* prints what went wrong, with the history */

#endif
