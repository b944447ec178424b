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
    uint32_t stream; /* 0: the entry is free */
    uint32_t number; /* of its latest point; the lower half */
    int64_t time_ns;
};

struct kap_newest {
    struct kap_newest_entry *v; /* open addressing */
    size_t used, slots;
};

void kap_newest_done(struct kap_newest *t);
/* Makes room for `more` streams. It may forget streams whose latest point has a number below `oldest`. */
void kap_newest_reserve(struct kap_newest *t, size_t more, uint32_t oldest);

static inline size_t kap_newest_home(const struct kap_newest *t, uint32_t stream)
{
    return (size_t)((uint64_t)stream * t->slots >> 32);
}

/* Records a point, after kap_newest_reserve(). `stream` is not 0. True: the point is later than all others of its
 * stream. */
static inline bool kap_newest_advance(struct kap_newest *t, uint32_t stream, uint32_t number, int64_t time_ns)
{
    size_t i = kap_newest_home(t, stream);
    while (t->v[i].stream != stream && t->v[i].stream)
        i = i + 1 == t->slots ? 0 : i + 1;
    struct kap_newest_entry *e = &t->v[i];
    const bool is_later = !e->stream || time_ns > e->time_ns;
    t->used += !e->stream;
    *e = (struct kap_newest_entry){ stream, number, is_later ? time_ns : e->time_ns };
    return is_later;
}

#endif
