/* The state of one member of the replicated log. The public interface is replog.h, and docs/internals/protocol.md
 * gives the properties of the protocol and the reasons for its rules.
 *
 * The log is a state machine without I/O. Its driver (the server or a simulator) supplies messages, the clock and
 * storage from one thread at a time, so there are no locks. Each subject has a header in internal/, which says what
 * it owns and what other files may call:
 *
 *   messages.h    the types of messages and of log entries
 *   link.h        reliable, ordered messages between two members
 *   view.h        which members work together, and which of them leads
 *   health.h      members that are running, but cannot do their work
 *   join.h        how a member enters a view
 *   log.h         the entries of the log
 *   input.h       writes of points, and the cluster's clock
 *   events.h      alert events that the log has not accepted yet
 *   pending.h     accepted events that are not delivered yet
 *   deliveries.h  sending these events to their handlers
 *   requests.h    commands and shared calls
 *
 * A field of the two structs below that is named like a file is written only by that file, and `contact` only by
 * link.c. Only replog.c assigns to the other fields, except where noted. scripts/check-layers enforces this.
 *
 * All these headers use the same names:
 * - A peer is another member. It is listed while it belongs to the cluster.
 * - A process is a random number that identifies a member from its start to its end.
 * - An index is the number of a log entry.
 * - Fields that end in `_at`, `_since` or `_until` are nanoseconds of this member's monotonic clock.
 * - X_on_Y() handles the message part or log entry Y from the peer `from`.
 * - X_tick() does the work of X.c in kap_replog_tick(). X_deadline() returns when that is next due, or INT64_MAX. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_IMPL_H
#define KAP_PROTOCOL_REPLICATED_LOG_IMPL_H

#include "base/daemon/timeouts.h"
#include "base/logging/invariant.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "protocol/replicated_log/internal/deliveries.h"
#include "protocol/replicated_log/internal/input.h"
#include "protocol/replicated_log/internal/join.h"
#include "protocol/replicated_log/internal/link.h"
#include "protocol/replicated_log/internal/requests.h"
#include <stdio.h>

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
    struct peer_congestion congestion;
    struct peer_relay relay;
    struct peer_view view;
    struct peer_presence presence;
    struct peer_join join;
    struct sync sync;
    struct peer_input input;
    struct peer_standing_back standing_back;
};

/* One member of the replicated log. */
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
    /* When the last peer was removed, or 0 if that has not happened. */
    int64_t left_alone_at;
    /* The interned names of handlers, and the routes to their endpoints (struct route in route.c). */
    struct kap_map *handlers, *routes;
    /* The name that was interned last, cached because the next one is often the same. */
    const char *latest_handler;

    struct view view;
    struct presence presence;
    struct health health;
    struct standing_back standing_back;
    struct log log;
    struct lead lead;
    struct join join;
    struct weight_count weight;
    struct retraction retraction;
    /* Encoded copies of the events that this member withdrew after a partition, until the other side can raise them
     * again (internal/join.h). */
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

/* Returns whether an event with this data time is so old that its alert may have returned to OK since, and the record
 * of that may have expired. */
static inline bool is_past_retention(const struct kap_replog *replog, int64_t time_ns)
{
    return replog->config.forget_ns > 0 && time_ns < kap_clock_wall(replog->config.clock) - replog->config.forget_ns;
}

/* Returns whether a rule of the protocol is enabled. Only tests disable rules. */
static inline bool has_rule(const struct kap_replog *replog, enum kap_replog_rule rule)
{
    return !(replog->config.disabled_rules >> rule & 1);
}

/* Returns how certain it is that the peer is alive or down (base/daemon/liveness.h). */
static inline enum kap_liveness peer_liveness(const struct kap_replog *replog, const struct peer *p)
{
    return kap_liveness_of(&p->failure, p->contact.received_at, replog->now);
}

/* On the leader: returns the last entry of our log that the peer has, or 0 if it does not follow this member. */
static inline uint64_t peer_last_index(const struct kap_replog *replog, const struct peer *p)
{
    return p->contact.status.leader == replog->process ? p->contact.status.last_index : 0;
}

/* --- replog.c: entry points --- */
/* Passes a notice, such as a change of the leader, to the driver. `member` is the ID of the member concerned, and
 * `text` has the details. Both may be empty. */
void replog_send_notice(struct kap_replog *replog, enum kap_replog_notice_kind kind, struct kap_str member,
                        const char *text);
/* Runs first in most entry points: updates `now`, and detects whether this process was suspended. */
void replog_enter(struct kap_replog *replog);
void replog_enter_with_work(
    struct kap_replog *replog); /* Does the same as replog_enter(), and makes a tick due at once. */
/* Returns the only copy of a handler's name, which lives as long as `replog` and can be compared by address. */
const char *intern_handler(struct kap_replog *replog, struct kap_str name);
/* Passes one received part to the file that handles it. */
void replog_dispatch_part(struct kap_replog *replog, struct peer *from, enum part part, struct kap_str bytes);

/* --- invariants.c --- */
/* Asserts that the state is consistent. It does nothing in release builds. */
void replog_check_invariants(const struct kap_replog *replog);

#endif
