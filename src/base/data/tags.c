/* Implements immutable, reference-counted tag sets (base/data/tags.h, base/data/tags_private.h). A set is one
 * allocation: the header, the sorted tags, and then the text of the values. */
#include "base/data/tags_private.h"
#include <stdatomic.h>

#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"

static struct kap_tags empty = { .refs = 1 };
const struct kap_tags *const kap_tags_empty = &empty;

/* Casts const away, so that the reference count can be changed. */
static struct kap_tags *get_mutable(const struct kap_tags *t)
{
    return (struct kap_tags *)(uintptr_t)t;
}

static uint64_t mix_hash(uint64_t h, uint64_t x)
{
    h = (h ^ x) * UINT64_C(0x9e3779b97f4a7c15);
    return h ^ (h >> 32);
}

/* Inserts a tag at its sorted position, or replaces the value if the key exists. Insertion sort is enough, because sets
 * are small and nearly always arrive sorted, which costs one comparison for each tag. */
static void insert_tag(struct kap_tags *t, struct kap_tag tag)
{
    uint32_t at = t->n;
    while (at > 0) {
        const int cmp = t->v[at - 1].key == tag.key ? 0 : kap_sym_cmp(t->v[at - 1].key, tag.key);
        if (cmp == 0) {
            t->v[at - 1].val = tag.val;
            return;
        }
        if (cmp < 0)
            break;
        at--;
    }
    memmove(&t->v[at + 1], &t->v[at], (t->n - at) * sizeof *t->v);
    t->v[at] = tag;
    t->n++;
}

const struct kap_tags *kap_tags_new(const struct kap_tag *v, size_t n)
{
    if (n == 0)
        return kap_tags_empty;
    size_t text_bytes = 0;
    for (size_t i = 0; i < n; i++)
        text_bytes += v[i].val.n + 1;
    struct kap_tags *t = (struct kap_tags *)kap_small_alloc(sizeof *t + n * sizeof *v + text_bytes);
    atomic_init(&t->refs, 1);
    t->n = 0;
    t->hash = 0;
    for (size_t i = 0; i < n; i++)
        insert_tag(t, v[i]);
    char *to = (char *)(t->v + n);
    for (uint32_t i = 0; i < t->n; i++) {
        const struct kap_str from = t->v[i].val;
        if (from.n)
            memcpy(to, from.p, from.n);
        to[from.n] = '\0';
        t->v[i].val = kap_strn(to, from.n);
        to += from.n + 1;
        t->hash = mix_hash(mix_hash(t->hash, t->v[i].key->hash), kap_str_hash(from));
    }
    return t;
}

const struct kap_tags *kap_tags_init_in_place(void *piece, const struct kap_tag *v, size_t n)
{
    struct kap_tags *t = piece;
    atomic_init(&t->refs, 1);
    t->n = (uint32_t)n;
    t->hash = 0;
    for (size_t i = 0; i < n; i++) {
        t->v[i] = v[i];
        t->hash = mix_hash(mix_hash(t->hash, v[i].key->hash), kap_str_hash(v[i].val));
    }
    return t;
}

const struct kap_tags *kap_tags_ref(const struct kap_tags *t)
{
    if (t != kap_tags_empty)
        atomic_fetch_add_explicit(&get_mutable(t)->refs, 1, memory_order_relaxed);
    return t;
}

void kap_tags_unref(const struct kap_tags *t)
{
    if (!t || t == kap_tags_empty)
        return;
    if (atomic_fetch_sub_explicit(&get_mutable(t)->refs, 1, memory_order_acq_rel) == 1)
        kap_small_free(get_mutable(t));
}

const struct kap_str *kap_tags_get(const struct kap_tags *t, const struct kap_sym *key)
{
    for (uint32_t i = 0; i < t->n; i++)
        if (t->v[i].key == key)
            return &t->v[i].val;
    return NULL;
}

bool kap_tags_are(const struct kap_tags *t, const struct kap_tag *v, size_t n)
{
    if (t->n != n)
        return false;
    for (size_t i = 0; i < n; i++)
        if (t->v[i].key != v[i].key || !kap_str_eq(t->v[i].val, v[i].val))
            return false;
    return true;
}

bool kap_tags_eq(const struct kap_tags *a, const struct kap_tags *b)
{
    return a == b || (a->hash == b->hash && kap_tags_are(a, b->v, b->n));
}

size_t kap_tags_bytes(const struct kap_tags *t)
{
    if (t == kap_tags_empty)
        return 0;
    size_t n = sizeof *t + t->n * sizeof *t->v;
    for (uint32_t i = 0; i < t->n; i++)
        n += t->v[i].val.n + 1;
    return n;
}
