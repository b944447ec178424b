/* The newest data time of each stream of points. A point with a later time cannot have arrived before, so most points
 * need no search among the received ones (stream/engine/received.h).
 *
 * A stream is a series with one set of field names, identified by a 32-bit hash. Streams with the same hash share an
 * entry: some of their new points then look late, which costs a search and changes no result.
 * Ownership: embedded by value; zeros are an empty table. Threads: one at a time. */
#ifndef KAP_STREAM_ENGINE_NEWEST_H
#define KAP_STREAM_ENGINE_NEWEST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_arrival {
    uint64_t hash; /* of the whole point; not 0 */
    int64_t time_ns;
    uint32_t stream; /* equal for equal points */
};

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
/* Records points with the numbers from `number` on, after kap_newest_reserve(). It stops after the first late point: one
 * that is not later than all others of its stream. Returns the index of that point, or `n`. */
size_t kap_newest_advance(struct kap_newest *t, const struct kap_arrival *points, size_t n, uint32_t number);

#endif
