/* All timeouts by which a member decides whether another one is slow, cut off or down. Gossip has its own, which are
 * those of SWIM (net/gossip/swim.c). base/liveness.h decides with them, and docs/internals/protocol.md shows the main ones in order. */
#ifndef KAP_BASE_TIMEOUTS_H
#define KAP_BASE_TIMEOUTS_H

#include "base/duration.h"

/* ---- since the last message of another member ---- */

#define KAP_HEARTBEAT_NS (500 * KAP_MS)          /* the longest time between two messages about alerts */
#define KAP_FAST_HEARTBEAT_NS (100 * KAP_MS)     /* the same to members that are missed */
#define KAP_WRITE_WAIT_NS (800 * KAP_MS)         /* a write is answered without it */
#define KAP_SILENCE_NS (2 * KAP_HEARTBEAT_NS)    /* it is slow or cut off, or this member is */
#define KAP_LEASE_NS (1500 * KAP_MS)             /* the leader stops sending alerts */
#define KAP_FRESH_NS (2 * KAP_S)                 /* what it said last is out of date */
#define KAP_KEEP_ALIVE_NS (2 * KAP_S)            /* its connection is probed */
#define KAP_SLOW_LEASE_NS (3500 * KAP_MS)        /* the lease while all members answer slowly */
#define KAP_TAKEOVER_NS (4 * KAP_S)              /* it is removed from the view; the next member leads */
#define KAP_LINK_DOWN_NS (3 * KAP_KEEP_ALIVE_NS) /* its connection is closed */
#define KAP_MOVE_NS (15 * KAP_S)                 /* its tasks run on other members by then */
#define KAP_CUT_OFF_NS (60 * KAP_S)              /* its silence no longer means that this member may be cut off */
#define KAP_RESPONSE_NS (5 * KAP_MINUTE)         /* the responses to its external calls are forgotten */

/* ---- since the return of this member's network ---- */

#define KAP_HEARD_AGAIN_NS (3 * KAP_S) /* the other members are heard by then */

/* ---- since the last check of the lease ---- */

#define KAP_LATE_NS KAP_S /* a delivery that leaves later may arrive after those of the next leader */

/* ---- since the time of an entry of the input ---- */

/* A position that is at most this much later becomes the time of its entry. Positions get further ahead if the clock of a member does. */
#define KAP_POSITION_AHEAD_NS (100 * KAP_MS)

/* ---- since the start of this member, for members that were not heard yet ---- */

#define KAP_START_NS (3 * KAP_S)         /* tasks begin with their own checkpoints */
#define KAP_START_LEAD_NS (5 * KAP_S)    /* this member leads */
#define KAP_START_ABSENT_NS (10 * KAP_S) /* they count as absent, also those that have newer states */

_Static_assert(KAP_LEASE_NS >= 3 * KAP_HEARTBEAT_NS, "a lease survives a lost heartbeat");
_Static_assert(KAP_SLOW_LEASE_NS < KAP_TAKEOVER_NS, "two leaders never send at the same time");
_Static_assert(KAP_TAKEOVER_NS < KAP_LINK_DOWN_NS, "alerts do not wait for a connection to be closed");
_Static_assert(KAP_START_NS < KAP_START_LEAD_NS && KAP_START_LEAD_NS < KAP_START_ABSENT_NS, "the order of a start");

#endif
