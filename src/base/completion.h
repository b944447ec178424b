/* For data that are handed over now, and whose result is known later. The sender gets the result, on any thread.
 * Ownership: shared; free() is called when the last reference is released. */
#ifndef KAP_BASE_COMPLETION_H
#define KAP_BASE_COMPLETION_H

#include <stdatomic.h>
#include <stdint.h>

struct kap_completion {
    atomic_uint refs;
    void (*on_result)(struct kap_completion *r, int64_t done, int64_t errors);
    void (*free)(struct kap_completion *r);
};

static inline struct kap_completion *kap_completion_ref(struct kap_completion *r) /* NULL is fine */
{
    if (r)
        atomic_fetch_add(&r->refs, 1);
    return r;
}

static inline void kap_completion_unref(struct kap_completion *r) /* NULL is fine */
{
    if (r && atomic_fetch_sub(&r->refs, 1) == 1)
        r->free(r);
}

#endif
