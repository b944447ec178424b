/* A completion is a reference-counted callback that reports the result of an asynchronous write. A task that writes
 * points to InfluxDB passes one along with the points, and the InfluxDB client (net/influxdb) calls it when their
 * outcome is known.
 *
 * The creator sets the callbacks and the first reference. Both callbacks may be called on any thread. */
#ifndef KAP_BASE_COMPLETION_H
#define KAP_BASE_COMPLETION_H

#include <stdatomic.h>
#include <stdint.h>

struct kap_completion {
    /* Number of references. */
    atomic_uint refs;
    /* Receives the result of a write or of a part of it, so it may be called several times for one write. `done` is the
     * number of points written. `errors` is 1 if any point of that part was lost, and otherwise 0. */
    void (*on_result)(struct kap_completion *r, int64_t done, int64_t errors);
    /* Frees the completion. It is called when the last reference is released. */
    void (*free)(struct kap_completion *r);
};

/* Adds a reference and returns `r`. Accepts NULL. */
static inline struct kap_completion *kap_completion_ref(struct kap_completion *r)
{
    if (r)
        atomic_fetch_add(&r->refs, 1);
    return r;
}

/* Releases a reference, and frees the completion if that was the last one. Accepts NULL. */
static inline void kap_completion_unref(struct kap_completion *r)
{
    if (r && atomic_fetch_sub(&r->refs, 1) == 1)
        r->free(r);
}

#endif
