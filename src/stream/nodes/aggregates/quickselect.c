/* Implements quickselect.h. Integers and floats are first mapped to unsigned keys with the same order, so that one
 * selection routine serves both types. */
#include "stream/nodes/aggregates/quickselect.h"
#include "base/memory/mem.h"

/* A range of up to this many keys is sorted instead of partitioned. */
enum { SORT_THRESHOLD = 16 };

/* Maps a value to an unsigned key, so that keys compare as their values do. */
static uint64_t make_key(union kap_ring_cell v, enum kap_type type)
{
    uint64_t u;
    if (type == KAP_FLOAT)
        v.f += 0.0; /* Turns -0 into 0. */
    memcpy(&u, &v, sizeof u);
    const uint64_t sign = UINT64_C(1) << 63;
    if (type == KAP_FLOAT && (u & sign))
        return ~u;
    return u ^ sign;
}

void kap_quickselect_begin(struct kap_quickselect *o, const struct kap_reduce_column *col)
{
    *o = (struct kap_quickselect){ .n = col->ring->n, .type = col->type };
    o->v = kap_alloc(o->n * sizeof *o->v);
    o->keys = kap_alloc(o->n * sizeof *o->keys);
    size_t at = 0;
    for (struct kap_ring_span span = { 0 }; kap_ring_next_span(col->ring, col->key, &span);)
        for (uint32_t i = 0; i < span.n; i++, at++) {
            o->v[at] = span.v[i];
            o->keys[at] = make_key(span.v[i], col->type);
        }
}

void kap_quickselect_done(struct kap_quickselect *o)
{
    kap_free(o->v);
    kap_free(o->keys);
    *o = (struct kap_quickselect){ 0 };
}

static int compare_keys(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static uint64_t median_of_3(uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t low = KAP_MIN(a, b), high = KAP_MAX(a, b);
    return KAP_MAX(low, KAP_MIN(high, c));
}

/* Returns the key with rank `k`. Reorders the keys so that none before index `k` is larger, and none after it is
 * smaller. The number of partitioning rounds is limited to about 2 log2(n), which prevents quadratic time. */
static uint64_t select_key(uint64_t *keys, size_t n, size_t k)
{
    size_t low = 0, high = n; /* The range [low, high) contains rank `k`, and is not in order yet. */
    unsigned rounds_left = 2 * (64 - (unsigned)__builtin_clzll(n | 1));
    while (high - low > SORT_THRESHOLD && rounds_left--) {
        const uint64_t pivot = median_of_3(keys[low], keys[low + (high - low) / 2], keys[high - 1]);
        size_t i = low, j = high - 1;
        for (;;) {
            while (keys[i] < pivot)
                i++;
            while (keys[j] > pivot)
                j--;
            if (i >= j)
                break;
            const uint64_t t = keys[i];
            keys[i++] = keys[j];
            keys[j--] = t;
        }
        /* Keys before `split` are at most the pivot, and the others are at least the pivot. */
        const size_t split = i > j ? i : i + 1;
        if (k < split)
            high = split;
        else
            low = split;
    }
    qsort(keys + low, high - low, sizeof *keys, compare_keys);
    return keys[k];
}

size_t kap_quickselect_index(struct kap_quickselect *o, size_t rank)
{
    const uint64_t key = select_key(o->keys, o->n, rank);
    size_t nsmaller = 0, index = 0;
    for (size_t i = 0; i < o->n; i++)
        nsmaller += o->keys[i] < key;
    for (size_t equal_to_skip = rank - nsmaller;; index++)
        if (make_key(o->v[index], o->type) == key && equal_to_skip-- == 0)
            return index;
}
