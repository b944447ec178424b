/* Manages the memory of HTTP request bodies (bodies.h): a small free list of buffers, and two budgets. The first
 * ORDINARY_BYTES of each request are charged to the ordinary budget, and the rest to the large one. */
#include "api/http/bodies.h"

#include "base/memory/mem.h"
#include "base/threads/lock.h"

/* The length of the free list, and the range of buffer sizes that it accepts. */
enum { FREE_LIST_MAX = 4, MIN_REUSED_BYTES = 64 << 10, MAX_REUSED_BYTES = 2 << 20 };

#define ORDINARY_BYTES ((size_t)16 << 20) /* The part of each request that is charged to the ordinary budget. */
/* Enough for 48 requests of ORDINARY_BYTES, or thousands of typical ones. */
#define ORDINARY_BUDGET ((size_t)768 << 20)
#define LARGE_BUDGET ((size_t)192 << 20) /* For what all requests use beyond ORDINARY_BYTES each. */

struct kap_bodies {
    /* Protects all fields. */
    kap_mutex lock;
    struct kap_buf free_list[FREE_LIST_MAX];
    unsigned nfree;
    /* A buffer was taken from the free list since the last kap_bodies_tidy(). */
    bool was_reused;
    /* The bytes that are charged to each budget. */
    size_t ordinary_bytes, large_bytes;
    /* The limits. On a small machine each is lowered to about an eighth of the memory. */
    size_t ordinary_budget, large_budget;
    /* One request has been allowed to exceed the large budget. */
    bool has_exempt_request;
};

struct kap_bodies *kap_bodies_new(size_t memory_bytes)
{
    struct kap_bodies *b = KAP_NEW(struct kap_bodies);
    kap_mutex_init(&b->lock, "http/bodies");
    const size_t eighth = memory_bytes / 8;
    b->ordinary_budget = KAP_MIN(ORDINARY_BUDGET, KAP_MAX(eighth, 4 * ORDINARY_BYTES));
    b->large_budget = KAP_MIN(LARGE_BUDGET, eighth);
    return b;
}

static void clear_free_list(struct kap_bodies *b)
{
    while (b->nfree)
        kap_buf_done(&b->free_list[--b->nfree]);
}

void kap_bodies_free(struct kap_bodies *b)
{
    clear_free_list(b);
    kap_mutex_destroy(&b->lock);
    kap_free(b);
}

/* --- The free list --- */

void kap_bodies_reuse_buffer(struct kap_bodies *b, struct kap_buf *body)
{
    kap_lock(&b->lock);
    if (b->nfree) {
        const size_t max = body->max;
        *body = b->free_list[--b->nfree];
        body->max = max;
        b->was_reused = true;
    }
    kap_unlock(&b->lock);
}

bool kap_bodies_release_buffer(struct kap_bodies *b, struct kap_buf *body)
{
    if (body->cap < MIN_REUSED_BYTES || body->cap > MAX_REUSED_BYTES) {
        kap_buf_done(body);
        return false;
    }
    kap_buf_reset(body);
    kap_lock(&b->lock);
    const bool keep = b->nfree < FREE_LIST_MAX;
    if (keep) {
        b->free_list[b->nfree++] = *body;
        *body = (struct kap_buf){ 0 };
    }
    kap_unlock(&b->lock);
    kap_buf_done(body);
    return keep;
}

bool kap_bodies_tidy(struct kap_bodies *b)
{
    kap_lock(&b->lock);
    if (!b->was_reused)
        clear_free_list(b);
    b->was_reused = false;
    const bool left = b->nfree > 0;
    kap_unlock(&b->lock);
    return left;
}

/* --- The budgets --- */

static size_t ordinary_part(size_t bytes)
{
    return KAP_MIN(bytes, ORDINARY_BYTES);
}

/* Returns whether the request's charge may change to these ordinary and large parts. If only the large budget is too
 * small, the request becomes the one that may exceed it, unless another already is. The caller holds the lock. */
static bool check_budgets(struct kap_bodies *b, struct kap_body_share *share, size_t ordinary, size_t large)
{
    if (ordinary > ordinary_part(share->bytes) &&
        b->ordinary_bytes + ordinary - ordinary_part(share->bytes) > b->ordinary_budget)
        return false;
    const size_t old_large = share->bytes - ordinary_part(share->bytes);
    if (share->may_exceed_budget || large <= old_large || b->large_bytes - old_large + large <= b->large_budget)
        return true;
    if (b->has_exempt_request)
        return false;
    b->has_exempt_request = share->may_exceed_budget = true;
    b->large_bytes -= old_large; /* From here on, this request does not count against the large budget of the others. */
    return true;
}

bool kap_bodies_set_charge(struct kap_bodies *b, struct kap_body_share *share, size_t bytes)
{
    if (bytes == share->bytes)
        return true;
    const size_t ordinary = ordinary_part(bytes), large = bytes - ordinary;
    kap_lock(&b->lock);
    const bool fits = check_budgets(b, share, ordinary, large);
    if (fits) {
        b->ordinary_bytes += ordinary - ordinary_part(share->bytes);
        if (!share->may_exceed_budget)
            b->large_bytes += large - (share->bytes - ordinary_part(share->bytes));
        share->bytes = bytes;
        if (bytes == 0 && share->may_exceed_budget)
            b->has_exempt_request = share->may_exceed_budget = false;
    }
    kap_unlock(&b->lock);
    return fits;
}
