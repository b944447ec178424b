#include "api/http/bodies.h"

#include "base/mem.h"
#include "base/lock.h"

enum { SPARE_BODIES = 4, SPARE_LEAST_BYTES = 64 << 10, SPARE_MOST_BYTES = 2 << 20 };

#define ORDINARY_BYTES ((size_t)16 << 20)   /* that each request may have */
#define ORDINARY_BUDGET ((size_t)768 << 20) /* all of these: 48 requests that need all of it, thousands of usual ones */
#define LARGE_BUDGET ((size_t)192 << 20)    /* what requests have beyond them */

struct kap_bodies {
    kap_mutex lock;
    struct kap_buf spare[SPARE_BODIES];
    unsigned nspare;
    bool taken; /* a spare one, since the last look */
    size_t ordinary, large;
    size_t ordinary_budget, large_budget; /* On a small machine each is an eighth of its memory. */
    bool has_largest;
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

static void drop_spare(struct kap_bodies *b)
{
    while (b->nspare)
        kap_buf_done(&b->spare[--b->nspare]);
}

void kap_bodies_free(struct kap_bodies *b)
{
    drop_spare(b);
    kap_mutex_destroy(&b->lock);
    kap_free(b);
}

/* --- buffers --- */

void kap_bodies_take(struct kap_bodies *b, struct kap_buf *body)
{
    kap_lock(&b->lock);
    if (b->nspare) {
        const size_t max = body->max;
        *body = b->spare[--b->nspare];
        body->max = max;
        b->taken = true;
    }
    kap_unlock(&b->lock);
}

bool kap_bodies_give(struct kap_bodies *b, struct kap_buf *body)
{
    if (body->cap < SPARE_LEAST_BYTES || body->cap > SPARE_MOST_BYTES) {
        kap_buf_done(body);
        return false;
    }
    kap_buf_reset(body);
    kap_lock(&b->lock);
    const bool keep = b->nspare < SPARE_BODIES;
    if (keep) {
        b->spare[b->nspare++] = *body;
        *body = (struct kap_buf){ 0 };
    }
    kap_unlock(&b->lock);
    kap_buf_done(body);
    return keep;
}

bool kap_bodies_tidy(struct kap_bodies *b)
{
    kap_lock(&b->lock);
    if (!b->taken)
        drop_spare(b);
    b->taken = false;
    const bool left = b->nspare > 0;
    kap_unlock(&b->lock);
    return left;
}

/* --- the budget --- */

static size_t ordinary_part(size_t bytes)
{
    return KAP_MIN(bytes, ORDINARY_BYTES);
}

/* With the lock held. */
static bool has_room(struct kap_bodies *b, struct kap_body_share *share, size_t ordinary, size_t large)
{
    if (ordinary > ordinary_part(share->bytes) &&
        b->ordinary + ordinary - ordinary_part(share->bytes) > b->ordinary_budget)
        return false;
    const size_t own = share->bytes - ordinary_part(share->bytes);
    if (share->is_largest || large <= own || b->large - own + large <= b->large_budget)
        return true;
    if (b->has_largest)
        return false;
    b->has_largest = share->is_largest = true;
    b->large -= own; /* its part does not count against others */
    return true;
}

bool kap_bodies_hold(struct kap_bodies *b, struct kap_body_share *share, size_t bytes)
{
    if (bytes == share->bytes)
        return true;
    const size_t ordinary = ordinary_part(bytes), large = bytes - ordinary;
    kap_lock(&b->lock);
    const bool room = has_room(b, share, ordinary, large);
    if (room) {
        b->ordinary += ordinary - ordinary_part(share->bytes);
        if (!share->is_largest)
            b->large += large - (share->bytes - ordinary_part(share->bytes));
        share->bytes = bytes;
        if (bytes == 0 && share->is_largest)
            b->has_largest = share->is_largest = false;
    }
    kap_unlock(&b->lock);
    return room;
}
