/* The table of the newest point time of each series (newest_times.h): an array in the order of arrival, with a hash
 * table to find its elements. Series that have left the dedup window are dropped when the array is full. */
#include "cluster/input/newest_times.h"

#include "base/memory/mem.h"

#include <assert.h>

void kap_newest_times_done(struct kap_newest_times *t)
{
    kap_free(t->v);
    kap_free(t->slots);
    *t = (struct kap_newest_times){ 0 };
}

size_t kap_newest_times_bytes(const struct kap_newest_times *t)
{
    return t->cap * (sizeof *t->v + 2 * sizeof *t->slots);
}

/* Returns the slot that has this hash, or the free slot where it belongs. */
static uint32_t *find_slot(const struct kap_newest_times *t, uint32_t hash)
{
    const size_t nslots = 2 * t->cap;
    size_t i = (size_t)((uint64_t)hash * nslots >> 32);
    while (t->slots[i] && t->v[t->slots[i] - 1].hash != hash)
        i = i + 1 == nslots ? 0 : i + 1;
    return &t->slots[i];
}

const struct kap_newest_time *kap_newest_times_find(const struct kap_newest_times *t, uint32_t hash)
{
    const uint32_t slot = t->cap ? *find_slot(t, hash) : 0;
    return slot ? &t->v[slot - 1] : NULL;
}

/* Returns the index of a series in `v`, and adds the series if it is new. The table must have space. */
static size_t find_or_add_series(struct kap_newest_times *t, uint32_t hash)
{
    uint32_t *slot = find_slot(t, hash);
    if (!*slot) {
        assert(t->n < t->cap);
        t->v[t->n] = (struct kap_newest_time){ .hash = hash, .newest_ns = INT64_MIN };
        *slot = (uint32_t)++t->n;
    }
    return *slot - 1;
}

void kap_newest_times_set(struct kap_newest_times *t, const struct kap_newest_time *v, size_t n, size_t cap)
{
    assert(n <= cap);
    struct kap_newest_times old = *t;
    *t = (struct kap_newest_times){ .v = KAP_ARRAY(struct kap_newest_time, cap + 1),
                                    .cap = cap,
                                    .slots = KAP_ARRAY(uint32_t, 2 * cap + 1) };
    for (size_t i = 0; i < n; i++)
        t->v[find_or_add_series(t, v[i].hash)] = v[i];
    kap_newest_times_done(&old);
}

void kap_newest_times_reserve(struct kap_newest_times *t, size_t more, uint32_t oldest)
{
    if (t->n + more <= t->cap)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < t->n; i++)
        if ((int32_t)(t->v[i].number - oldest) >= 0)
            t->v[kept++] = t->v[i];
    kap_newest_times_set(t, t->v, kept, (kept + more) * 3 / 2);
}

size_t kap_newest_times_advance(struct kap_newest_times *t, const struct kap_dedup_key *points, size_t n,
                                uint64_t number)
{
    struct kap_newest_time *const v = t->v;
    size_t i = 0, next = t->next;
    for (; i < n; i++) {
        if (next >= t->n || v[next].hash != points[i].series_hash)
            next = find_or_add_series(t, points[i].series_hash);
        struct kap_newest_time *s = &v[next++];
        s->number = (uint32_t)(number + i);
        if (points[i].time_ns <= s->newest_ns)
            break;
        s->newest_ns = points[i].time_ns;
    }
    t->next = next;
    return i;
}
