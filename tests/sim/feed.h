/* Members and what feeds them, on a simulated network. Each member has its forwarder (protocol/forwarding/forwarder.h), its notes of
 * points (stream/engine/received.h) and one task, whose state is taken from others as daemon/handover does it.
 *
 * What has to hold: the task sees each ID's points once and in order on every member where it runs, as on a single server
 * that got everything once. */
#ifndef KAP_TESTS_SIM_FEED_H
#define KAP_TESTS_SIM_FEED_H

#include "base/duration.h"

#include <stdbool.h>
#include <stdint.h>

struct feed;

enum feed_kind {
    FEED_BALANCER,     /* clients write to any one member, in order, and to the next when it does not take a write */
    FEED_TELEGRAF,     /* each member is sent all every 10 s, and what it did not take again */
    FEED_SUBSCRIPTION, /* each member is sent all by 40 writers at once, which give up after 30 s: no order */
};

struct feed *feed_new(uint64_t seed, int members, enum feed_kind kind);
void feed_free(struct feed *f);
void feed_run(struct feed *f, int64_t for_ns);

void feed_kill(struct feed *f, int member);
void feed_stop(struct feed *f, int member);  /* gracefully */
void feed_start(struct feed *f, int member); /* after either */
void feed_pause(struct feed *f, int member);
void feed_resume(struct feed *f, int member);
void feed_dark(struct feed *f, int member); /* disconnects it from everything */
void feed_part(struct feed *f, int member); /* only the other members do not */
/* The first `n` members reach each other, and so do the others. Clients reach all. feed_heal() of the first ones ends it. */
void feed_split(struct feed *f, int n);
void feed_break(struct feed *f, int a, int b); /* only these two do not reach each other, until feed_heal() */
void feed_heal(struct feed *f, int member);

void feed_forward(struct feed *f);                      /* writes are forwarded, though each member is sent all */
void feed_every(struct feed *f, int64_t ns);            /* between two points */
void feed_far(struct feed *f, int64_t ns);              /* what members say to each other takes so long */
void feed_slow(struct feed *f, int member, int64_t ns); /* it answers writes so late */

int feed_refused(const struct feed *f); /* writes that running members have answered with 503 so far */
/* All members run the task, reach each other and are in step. */
bool feed_is_whole(const struct feed *f);
bool feed_is_last(const struct feed *f, int member); /* no other one is well: what it has is lost with it */

struct feed_verdict {
    int points;         /* that clients have written */
    int missing;        /* in the end, on any member */
    int twice;          /* counted more than once */
    int disorder;       /* seen before one that was written earlier, or after a later one */
    int taken;          /* states from other members */
    int waited;         /* points whose client waited for more than half a second */
    int64_t longest_ns; /* from writing a point to the answer that it is taken */
};
/* Lets the clients end, and waits until nothing moves any more. */
struct feed_verdict feed_judge(struct feed *f);
/* What happened, to stderr; also while it happens, when KAP_TRACE is set. */
void feed_report(const struct feed *f);

#endif
