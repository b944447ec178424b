/* Implements point_counts.h, the queue of the numbers of points that the entries of a folded window stand for. */
#include "stream/runtime/point_counts.h"

#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "stream/runtime/util.h"

#include <assert.h>
#include <string.h>

/* Returns the length of an array for so many entries. Its spare part makes moving them to the front rare. */
static uint32_t choose_capacity(size_t entries)
{
    enum { SPARE_ENTRIES = 7 };
    return (uint32_t)(entries + entries / 4 + SPARE_ENTRIES);
}

size_t kap_point_counts_get_bytes(const struct kap_point_counts *c)
{
    return c ? sizeof *c + c->cap * sizeof *c->v : 0;
}

struct kap_point_counts *kap_point_counts_new(size_t entries, int64_t last_ns, int64_t newest_ns)
{
    struct kap_point_counts *c = kap_small_calloc(sizeof *c + choose_capacity(entries) * sizeof *c->v);
    c->cap = choose_capacity(entries);
    c->total = entries;
    c->last_ns = last_ns;
    c->newest_ns = newest_ns;
    c->ahead_ns = INT64_MIN;
    while (c->to < entries)
        c->v[c->to++] = 1;
    return c;
}

struct kap_point_counts *kap_point_counts_push(struct kap_point_counts *c, int64_t time_ns)
{
    if (c->to == c->cap) {
        c->to -= c->from;
        memmove(c->v, c->v + c->from, c->to * sizeof *c->v);
        c->from = 0;
        if (c->cap != choose_capacity(c->to)) {
            const size_t old_bytes = kap_point_counts_get_bytes(c);
            c->cap = choose_capacity(c->to);
            c = kap_small_realloc(c, old_bytes, kap_point_counts_get_bytes(c));
        }
    }
    c->v[c->to++] = 0;
    kap_point_counts_add(c, time_ns);
    return c;
}

void kap_point_counts_add(struct kap_point_counts *c, int64_t time_ns)
{
    assert(c->to > c->from && c->v[c->to - 1] < UINT16_MAX);
    c->v[c->to - 1]++;
    c->total++;
    if (c->last_ns > time_ns && (uint64_t)c->last_ns - (uint64_t)time_ns > KAP_AHEAD_NS)
        c->ahead_ns = c->last_ns;
    c->last_ns = time_ns;
    c->newest_ns = KAP_MAX(c->newest_ns, time_ns);
}

void kap_point_counts_pop(struct kap_point_counts *c, size_t entries)
{
    assert(entries <= c->to - c->from);
    for (; entries > 0; entries--)
        c->total -= c->v[c->from++];
}
