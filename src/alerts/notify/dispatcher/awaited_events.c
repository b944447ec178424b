/* The ordered set of positions of announced alert events that awaited_events.h describes. It is a sorted array.
 * Removing a position only marks its entry, and marked entries are dropped when they reach the front. */
#include "alerts/notify/dispatcher/awaited_events.h"

#include "base/memory/mem.h"

#include <string.h>

enum { ENTRIES_MAX = 65536 };

/* Returns the index of the first entry whose position is not below `order`. */
static size_t find_index(const struct kap_awaited *a, uint64_t order)
{
    size_t low = a->first, high = a->n;
    while (low < high) {
        const size_t mid = low + (high - low) / 2;
        if (a->v[mid].order < order)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

/* Drops the entries before the index `to`, and those after them that are marked as removed. */
static void drop_entries(struct kap_awaited *a, size_t to, int64_t now_ns)
{
    while (to < a->n && a->v[to].is_removed)
        to++;
    if (to != a->first)
        a->since_ns = now_ns;
    a->first = to;
    if (a->first == a->n)
        a->first = a->n = 0;
}

void kap_awaited_add(struct kap_awaited *a, uint64_t order, int64_t now_ns)
{
    if (a->n - a->first == ENTRIES_MAX)
        drop_entries(a, a->first + 1, now_ns);
    if (a->n == a->cap && a->first > a->cap / 2) { /* Reuse the free entries at the front instead of growing. */
        memmove(a->v, a->v + a->first, (a->n - a->first) * sizeof *a->v);
        a->n -= a->first;
        a->first = 0;
    }
    const size_t at = find_index(a, order);
    if (at < a->n && a->v[at].order == order)
        return;
    KAP_GROW(a->v, a->cap, a->n + 1);
    memmove(a->v + at + 1, a->v + at, (a->n - at) * sizeof *a->v);
    a->v[at] = (struct kap_awaited_entry){ order, false };
    a->n++;
    if (at == a->first)
        a->since_ns = now_ns;
}

void kap_awaited_remove(struct kap_awaited *a, uint64_t order, int64_t now_ns)
{
    const size_t at = find_index(a, order);
    if (at == a->n || a->v[at].order != order)
        return;
    a->v[at].is_removed = true;
    drop_entries(a, a->first, now_ns);
}

void kap_awaited_skip(struct kap_awaited *a, uint64_t order, int64_t now_ns)
{
    drop_entries(a, find_index(a, order), now_ns);
}

uint64_t kap_awaited_first(const struct kap_awaited *a)
{
    return a->first < a->n ? a->v[a->first].order : UINT64_MAX;
}

void kap_awaited_done(struct kap_awaited *a)
{
    kap_free(a->v);
    *a = (struct kap_awaited){ 0 };
}
