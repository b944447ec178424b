/* All timeouts by which a member (one server of the cluster) decides whether another member is slow, cut off or down.
 * They are in one file because they depend on each other, as the assertions at the end show. Only gossip has its own
 * timeouts, those of the SWIM protocol (net/gossip/swim.c). The failure detector (base/daemon/liveness.h) applies them,
 * and docs/internals/protocol.md shows the main ones on a time line.
 *
 * Members that reach each other form a view. One of them is the leader, which orders the entries of the replicated log
 * and sends the notifications. It may only send while it has a lease, which the responses of the other members
 * renew. */
#ifndef KAP_BASE_TIMEOUTS_H
#define KAP_BASE_TIMEOUTS_H

#include "base/time/duration.h"

/* --- Measured from the last message exchanged with another member --- */

#define KAP_HEARTBEAT_NS (500 * KAP_MS) /* Longest interval between two messages of the replicated log to a member. */
/* Shorter heartbeat interval, used while a member is missing from the view or contact with it is in doubt. */
#define KAP_FAST_HEARTBEAT_NS (100 * KAP_MS)
/* A write is acknowledged without waiting any longer for the silent member. */
#define KAP_WRITE_WAIT_NS (800 * KAP_MS)
/* Either the silent member or this one is considered slow or cut off. */
#define KAP_SILENCE_NS (2 * KAP_HEARTBEAT_NS)
#define KAP_LEASE_NS (1500 * KAP_MS)      /* The leader's lease expires, and it stops sending notifications. */
#define KAP_FRESH_NS (2 * KAP_S)          /* What the silent member reported last is out of date. */
#define KAP_KEEP_ALIVE_NS (2 * KAP_S)     /* The RPC connection to the silent member is probed. */
#define KAP_SLOW_LEASE_NS (3500 * KAP_MS) /* Length of the lease while all members respond slowly. */
/* The silent member is removed from the view. If it was the leader, the next member takes over. */
#define KAP_TAKEOVER_NS (4 * KAP_S)
#define KAP_LINK_DOWN_NS (3 * KAP_KEEP_ALIVE_NS) /* The RPC connection to the silent member is closed. */
#define KAP_MOVE_NS (15 * KAP_S)                 /* By this time the tasks of the silent member run on other members. */
/* The silence of a member no longer suggests that this member is the one that is cut off. */
#define KAP_CUT_OFF_NS (60 * KAP_S)
/* A stored response to a shared call (a request that one member makes for all) is discarded. Unlike the times above,
 * this one counts from the arrival of that response. */
#define KAP_RESPONSE_NS (5 * KAP_MINUTE)

/* --- Measured from the moment when this member's network works again --- */

#define KAP_HEARD_AGAIN_NS (3 * KAP_S) /* By this time messages from the other members have arrived again. */

/* --- Measured from the last check of the lease --- */

#define KAP_LATE_NS KAP_S /* A notification that is sent later than this may arrive after those of the next leader. */

/* --- Measured from the time of an input entry in the replicated log --- */

/* An input entry carries written points or a step of time. Each has a time by the clock, and a position, which is a
 * strictly increasing time that orders the entries. A position that is at most this much later than the entry's time
 * also becomes its time. Positions get further ahead than this if the clock of a member does. */
#define KAP_POSITION_AHEAD_NS (100 * KAP_MS)

/* --- Measured from the start of this member, while no message has arrived from some other members --- */

/* Tasks stop waiting for a copy of their state from those members, and start from the state that was saved on the local
 * disk (their checkpoints). */
#define KAP_START_NS (3 * KAP_S)
#define KAP_START_LEAD_NS (5 * KAP_S)    /* This member stops waiting for those members, and becomes the leader. */
#define KAP_START_ABSENT_NS (10 * KAP_S) /* Those members count as absent, even if they have newer task states. */

_Static_assert(KAP_LEASE_NS >= 3 * KAP_HEARTBEAT_NS, "a lease survives a lost heartbeat");
_Static_assert(KAP_SLOW_LEASE_NS < KAP_TAKEOVER_NS, "two leaders never send at the same time");
_Static_assert(KAP_TAKEOVER_NS < KAP_LINK_DOWN_NS, "alerts do not wait for a connection to be closed");
_Static_assert(KAP_START_NS < KAP_START_LEAD_NS && KAP_START_LEAD_NS < KAP_START_ABSENT_NS, "the order of a start");

#endif
