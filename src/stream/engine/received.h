/* Which points the states of tasks contain. This makes each point count once, whatever path it takes and however
 * often it arrives.
 *
 * A member of a cluster records the hash of each arriving point, with a number in the order in which all workers
 * process the points. A state contains the points up to a number. A member that takes a state from another one also
 * takes these records: the *history* of the state. The state contains the points of the history up to that number.
 *
 * Equal points are one point: the same database, policy, measurement, tags, time and fields. A task skips a point
 * that its state contains.
 *
 * A point that is the newest of its series is only appended. Records are indexed when a late point may be among them.
 *
 * Ownership: as described at the functions. Threads: one at a time, except for
 * kap_received_adopt(). Limits: bytes of records, and their age. */
#ifndef KAP_STREAM_ENGINE_RECEIVED_H
#define KAP_STREAM_ENGINE_RECEIVED_H

#include "base/buf.h"
#include "base/error.h"
#include "base/lock.h"
#include "stream/engine/newest.h"

#define KAP_RECEIVED_BYTES (32u << 20)                  /* of own records, 8 a point; an index has 11 to 22 more */
#define KAP_RECEIVED_NS (INT64_C(900) * 1000 * 1000000) /* for which a point is remembered */

struct kap_received;

/* What is known of the points of a batch, in their order. */
struct kap_repeat {
    uint32_t point;   /* index in the batch */
    uint32_t history; /* that has it; 0: it came here before */
    uint64_t number;  /* there, or when it came here last */
};
struct kap_repeats {
    struct kap_repeat *v;
    size_t n, cap;
};

enum { KAP_HISTORY_KEPT = 1 }; /* the history of the states that were here at the last stop */

/* What the state of a task contains. Zeros: the state was kept here during a restart. */
struct kap_contains {
    uint32_t history; /* of the member that it was taken from; 0: none */
    uint32_t upto;    /* the last point there that it has */
    uint64_t from;    /* the first point here that the task received itself */
};
/* Which points are in a state of another member, by its numbers: those up to `upto`. Where it took the state itself, what came to it
 * before `from` is in it only if the one that it was taken from had it. 0: it did not. */
struct kap_span {
    uint64_t from, upto;
};

static inline bool kap_contains(const struct kap_contains *c, const struct kap_repeat *r)
{
    if (!r->history)
        return r->number >= c->from;
    if (!c->history)
        return r->history == KAP_HISTORY_KEPT;
    return c->history == r->history && (int32_t)(c->upto - (uint32_t)r->number) >= 0; /* they are never far apart */
}

struct kap_received *kap_received_new(size_t max_bytes);
void kap_received_free(struct kap_received *r); /* NULL is fine */

/* Records points that come now. Returns the number of the first one; `repeats` gets those that are known. */
uint64_t kap_received_add(struct kap_received *r, const struct kap_arrival *points, size_t n, int64_t now_ns,
                          struct kap_repeats *repeats);
/* The same for a part of a batch, which begins at index `offset`. It appends to `repeats`. */
void kap_received_add_part(struct kap_received *r, const struct kap_arrival *points, size_t n, size_t offset,
                           int64_t now_ns, struct kap_repeats *repeats);
uint64_t kap_received_next(const struct kap_received *r); /* the number that the next point gets */

/* Appends the records, as bytes for kap_received_adopt() on another member. `origin` and `last`: what an earlier call
 * returned, if the other side has it. Then only new records are appended. */
void kap_received_give(struct kap_received *r, uint64_t origin, uint64_t last, struct kap_buf *out);

struct kap_history_id {
    uint64_t origin, last; /* for kap_received_give() */
    uint32_t id;
};
/* Adopts the records of another member. `in_states`: its points that are in states with which tasks start here.
 * `lock` protects `r` and is taken here for short times. KAP_ENOTFOUND: they continue others that are not here any
 * more: request all of them. */
enum kap_status kap_received_adopt(struct kap_received *r, kap_mutex *lock, struct kap_str records,
                                   struct kap_span in_states, int64_t now_ns, struct kap_history_id *ret,
                                   struct kap_error *err);
/* Whether a state that contains `c` contains a point that was held back. `before`: the number of its previous arrival
 * here; 0: none. */
bool kap_received_had(const struct kap_received *r, const struct kap_contains *c, uint64_t hash, uint64_t before);

/* For the next start: appends all that is known; and its way back into a fresh one. `away_ns`: since it was saved. */
void kap_received_save(const struct kap_received *r, int64_t now_ns, struct kap_buf *out);
enum kap_status kap_received_load(struct kap_received *r, struct kap_str saved, int64_t now_ns, int64_t away_ns,
                                  struct kap_error *err);

size_t kap_received_bytes(const struct kap_received *r);

#endif
