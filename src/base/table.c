#include "base/table.h"

#include "base/prefetch.h"
#include "base/mem.h"
#include "base/small_alloc.h"

enum {
    FEWEST = 8,
    KEPT = 4096,        /* places that an empty table keeps, at most */
    SPARSE_MAX = 16384, /* A table with more entries always stays dense, to save memory. */
};
#define REMOVED UINT32_MAX           /* stands where a item was, so that those behind it are found */
#define IS_OTHER (UINT32_C(1) << 31) /* the rest is a place in `others` */
#define MIX UINT32_C(0x9e3779b1)     /* hashes may be small numbers */

void kap_table_done(struct kap_table *t)
{
    kap_free(t->places);
    kap_free((void *)t->others);
    *t = (struct kap_table){ 0 };
}

/* ---- numbers of items ---- */

/* A free place among the others holds the next free one + 1. */
static uint32_t number_of(struct kap_table *t, void *item)
{
    const uint32_t number = kap_small_number(item);
    if (number)
        return number;
    uint32_t place = t->free_other;
    if (place) {
        t->free_other = (uint32_t)(uintptr_t)t->others[--place];
    } else {
        KAP_GROW(t->others, t->others_cap, t->nothers + 1);
        place = t->nothers++;
    }
    t->others[place] = item;
    return IS_OTHER | place;
}

static void *item_of(const struct kap_table *t, uint32_t number)
{
    return number & IS_OTHER ? t->others[number & ~IS_OTHER] : kap_small_at(number);
}

static void forget_number(struct kap_table *t, uint32_t number)
{
    if (!(number & IS_OTHER))
        return;
    const uint32_t place = number & ~IS_OTHER;
    t->others[place] = (void *)(uintptr_t)t->free_other;
    t->free_other = place + 1;
}

/* ---- places ---- */

static size_t place_of(const struct kap_table *t, uint64_t hash, size_t step)
{
    const size_t home = (uint64_t)((uint32_t)hash * MIX) * t->nplaces >> 32, place = home + step;
    return place < t->nplaces ? place : place - t->nplaces;
}

static void insert(struct kap_table *t, struct kap_table_place added)
{
    size_t step = 0, place;
    while (t->places[place = place_of(t, added.hash, step)].item)
        step++;
    t->places[place] = added;
    t->used++;
}

/* Each removal leaves a tombstone, which lengthens searches until the table is rebuilt. */
static bool has_turnover(const struct kap_table *t)
{
    return t->n <= SPARSE_MAX && t->used - t->n > t->n / 4;
}

/* Drops the tombstones. The load factor is then 3/5, or 1/4 for a sparse table. */
static void rebuild(struct kap_table *t, bool is_sparse)
{
    const struct kap_table old = *t;
    t->nplaces = KAP_MAX(is_sparse ? 4 * t->n : t->n + t->n / 3 * 2 + 2, (uint32_t)FEWEST);
    t->places = KAP_ARRAY(struct kap_table_place, t->nplaces);
    t->used = 0;
    t->rebuilt++;
    for (size_t i = 0; i < old.nplaces; i++)
        if (old.places[i].item && old.places[i].item != REMOVED)
            insert(t, old.places[i]);
    kap_free(old.places);
}

void kap_table_fit(struct kap_table *t)
{
    if (t->nplaces > FEWEST && t->n < t->nplaces / 4)
        rebuild(t, false);
    if (t->n == 0) {
        kap_free((void *)KAP_STEAL(t->others));
        t->nothers = t->others_cap = t->free_other = 0;
    }
}

void kap_table_add(struct kap_table *t, uint64_t hash, void *item)
{
    const bool is_sparse = has_turnover(t);
    if (8 * ((uint64_t)t->used + 1) > (is_sparse ? 4 : 7) * (uint64_t)t->nplaces)
        rebuild(t, is_sparse);
    insert(t, (struct kap_table_place){ (uint32_t)hash, number_of(t, item) });
    t->n++;
}

void *kap_table_match(const struct kap_table *t, uint64_t hash, size_t *at)
{
    const size_t n = t->nplaces;
    for (size_t step = *at, place = place_of(t, hash, step); step++ < n; place = place + 1 < n ? place + 1 : 0) {
        const struct kap_table_place p = t->places[place];
        if (!p.item)
            break;
        if (p.hash == (uint32_t)hash && p.item != REMOVED) {
            *at = step;
            return item_of(t, p.item);
        }
    }
    return NULL;
}

void kap_table_expect(const struct kap_table *t, uint64_t hash)
{
    if (t->places)
        kap_prefetch(&t->places[place_of(t, hash, 0)]);
}

/* NULL: it is not there. */
static struct kap_table_place *find(const struct kap_table *t, uint64_t hash, const void *item)
{
    const void *found;
    for (size_t at = 0; (found = kap_table_match(t, hash, &at));)
        if (found == item)
            return &t->places[place_of(t, hash, at - 1)];
    return NULL;
}

void kap_table_replace(struct kap_table *t, uint64_t hash, const void *item, void *by)
{
    struct kap_table_place *p = find(t, hash, item);
    forget_number(t, p->item);
    p->item = number_of(t, by);
}

void kap_table_remove(struct kap_table *t, uint64_t hash, const void *item)
{
    struct kap_table_place *p = find(t, hash, item);
    if (!p)
        return;
    forget_number(t, p->item);
    p->item = REMOVED;
    if (--t->n == 0 && t->nplaces > KEPT) {
        const uint32_t rebuilt = t->rebuilt;
        kap_table_done(t);
        t->rebuilt = rebuilt + 1;
        return;
    }
    /* Where nothing stands behind it, nothing has to be found over it. */
    for (size_t i = (size_t)(p - t->places); t->places[i].item == REMOVED; i = (i ? i : t->nplaces) - 1) {
        if (t->places[i + 1 < t->nplaces ? i + 1 : 0].item)
            break;
        t->places[i].item = 0;
        t->used--;
    }
}

void *kap_table_next(const struct kap_table *t, size_t *i)
{
    while (*i < t->nplaces) {
        const uint32_t number = t->places[(*i)++].item;
        if (number && number != REMOVED)
            return item_of(t, number);
    }
    return NULL;
}
