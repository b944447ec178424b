/* The newest data time of each stream of points. A point with a later time cannot have arrived before, so most points
 * need no search among the received ones (engine/received.h).
 *
 * A stream is a series with one set of field names, identified by a 32-bit hash. Streams with the same hash share an
 * entry: some of their new points then look late, which costs a search and changes no result.
 * Ownership: embedded by value; zeros are an empty table. Threads: one at a time. */
#ifndef KAP_ENGINE_NEWEST_H
#define KAP_ENGINE_NEWEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_newest_entry {
    uint32_t stream;
    uint32_t number; /* of its latest point; the lower half */
    int64_t time_ns;
};

struct kap_newest {
    struct kap_newest_entry *v; /* in the order of their first points: clients usually repeat that order */
    size_t n, cap;
    size_t next;     /* the index after that of the latest point's stream */
    uint32_t *slots; /* open addressing, twice `cap` of them: 1 + an index of `v`; 0: free */
};

void kap_newest_done(struct kap_newest *t);
size_t kap_newest_bytes(const struct kap_newest *t);
/* Makes room for `more` streams. It may forget streams whose latest point has a number below `oldest`. */
void kap_newest_reserve(struct kap_newest *t, size_t more, uint32_t oldest);
/* The index of a stream, which is added if need be. */
size_t kap_newest_find(struct kap_newest *t, uint32_t stream);

/* Records a point, after kap_newest_reserve(). True: the point is later than all others of its stream. */
static inline bool kap_newest_advance(struct kap_newest *t, uint32_t stream, uint32_t number, int64_t time_ns)
{
    const size_t i = t->next < t->n && t->v[t->next].stream == stream ? t->next : kap_newest_find(t, stream);
    struct kap_newest_entry *e = &t->v[i];
    const bool is_later = time_ns > e->time_ns;
    t->next = i + 1;
    e->number = number;
    if (is_later)
        e->time_ns = time_ns;
    return is_later;
}

#endif
