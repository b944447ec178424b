/* Implements point_set.h, a set of 64-bit hashes of points, as a hash table with linear probing that is at most three
 * quarters full. */
#include "stream/runtime/point_set.h"

#include "base/memory/mem.h"

#include <stdatomic.h>

enum { SLOTS_MIN = 64 };

struct kap_point_set {
    _Atomic uint32_t refs;
    /* The slots. Each has a key, or 0 if it is free. */
    uint64_t *v;
    /* The number of keys, and the number of slots, which is 0 or a power of two. */
    size_t n, slots;
};

struct kap_point_set *kap_point_set_new(void)
{
    struct kap_point_set *s = KAP_NEW(struct kap_point_set);
    s->refs = 1;
    return s;
}

struct kap_point_set *kap_point_set_ref(struct kap_point_set *s)
{
    atomic_fetch_add(&s->refs, 1);
    return s;
}

void kap_point_set_unref(struct kap_point_set *s)
{
    if (!s || atomic_fetch_sub(&s->refs, 1) > 1)
        return;
    kap_free(s->v);
    kap_free(s);
}

/* Combines the value `v` into a hash. */
static uint64_t mix_hash(uint64_t hash, uint64_t v)
{
    hash = (hash ^ v) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

uint64_t kap_point_key(const struct kap_point *p)
{
    const uint64_t series = mix_hash(mix_hash(mix_hash(p->db->hash, p->rp->hash), p->name->hash), p->tags->hash);
    const uint64_t key = mix_hash(series, (uint64_t)p->time_ns);
    return key ? key : 1;
}

/* Returns the slot that has the key, or else the free slot where it belongs. */
static uint64_t *find_slot(const struct kap_point_set *s, uint64_t key)
{
    size_t i = key & (s->slots - 1);
    while (s->v[i] && s->v[i] != key)
        i = (i + 1) & (s->slots - 1);
    return &s->v[i];
}

/* Doubles the number of slots, and inserts all keys again. */
static void grow_table(struct kap_point_set *s)
{
    uint64_t *old = s->v;
    const size_t nold = s->slots;
    s->slots = nold ? 2 * nold : SLOTS_MIN;
    s->v = KAP_ARRAY(uint64_t, s->slots);
    for (size_t i = 0; i < nold; i++)
        if (old[i])
            *find_slot(s, old[i]) = old[i];
    kap_free(old);
}

void kap_point_set_add(struct kap_point_set *s, uint64_t key)
{
    if (4 * (s->n + 1) > 3 * s->slots)
        grow_table(s);
    uint64_t *slot = find_slot(s, key);
    s->n += !*slot;
    *slot = key;
}

bool kap_point_set_has(const struct kap_point_set *s, uint64_t key)
{
    return s->slots && *find_slot(s, key);
}

void kap_point_set_write(const struct kap_point_set *s, struct kap_buf *out)
{
    for (size_t i = 0; i < s->slots; i++)
        if (s->v[i])
            kap_buf_addn(out, &s->v[i], sizeof s->v[i]);
}

struct kap_point_set *kap_point_set_read(struct kap_str bytes)
{
    struct kap_point_set *s = kap_point_set_new();
    uint64_t key;
    /* Grow to the final size first. The keys come in the order of their slots, and would form long probe chains in a
     * smaller table. */
    while (3 * s->slots < 4 * (bytes.n / sizeof key))
        grow_table(s);
    for (size_t at = 0; at + sizeof key <= bytes.n; at += sizeof key) {
        memcpy(&key, bytes.p + at, sizeof key);
        kap_point_set_add(s, key);
    }
    return s;
}
