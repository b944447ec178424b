/* Implements base/data/line_sorted.h, which lets points share a shape (a list of field names and types) even if their
 * fields come in varying order. A family is all series of one measurement, and keeps the sorted shapes of its sets of
 * fields.
 *
 * Each set has a hash table of its names, so a line with a known set needs no sorting, and its names need no interning.
 * Sets are published in the family with a compare-and-swap, without a lock. */
#include "base/data/line_sorted.h"

#include "base/memory/mem.h"
#include "base/data/line_private.h"

#include <assert.h>
#include <stdlib.h>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum { SLOT_BITS = 9, SLOTS = 1 << SLOT_BITS, SIGNATURE_BYTES = 32 };

/* The name and type of a field in a form that is compared without a branch on its length. The processor could not
 * predict that, as the order of the fields varies. */
struct signature {
    char start[SIGNATURE_BYTES]; /* The first bytes of the name. */
    uint32_t length;
    enum kap_type type;
};

/* A set of fields that a family has had. */
struct kap_field_set {
    /* The sorted shape. It follows the signatures in the same allocation. */
    const struct kap_line_shape *shape;
    /* Hash table of the signatures. A slot has 1 + the field's index in the shape, or 0 if it is free. */
    uint8_t slots[SLOTS];
    struct signature signatures[];
};

static inline uint64_t load_word(const char *p)
{
    uint64_t word;
    memcpy(&word, p, sizeof word);
    return word;
}

/* Returns the slot at which the search for a name begins. `can_read_ahead` says that SIGNATURE_BYTES are readable at
 * the name, however short it is. */
static inline uint32_t get_first_slot(struct kap_str name, bool can_read_ahead)
{
    static const char masks[16] = "\xff\xff\xff\xff\xff\xff\xff\xff";
    char padded[8] = { 0 };
    const char *p = can_read_ahead || name.n >= 8 ? name.p : memcpy(padded, name.p, name.n);
    const size_t width = KAP_MIN(name.n, (size_t)8), last = name.n - width;
    const uint64_t mask = load_word(masks + 8 - width);
    const uint64_t sum = (load_word(p) & mask) + 3 * (load_word(p + last / 2) & mask) +
                         5 * (load_word(p + last) & mask);
    return (uint32_t)((sum + last) * UINT64_C(0x9e3779b97f4a7c15) >> (64 - SLOT_BITS));
}

/* Casts const away, so that the family's atomic members can be updated. */
static struct kap_family *get_writable(const struct kap_family *family)
{
    return (struct kap_family *)(uintptr_t)family;
}

void kap_line_note_order(const struct kap_family *family, const struct kap_field *fields, size_t n)
{
    uint32_t set_hash = 0, order_hash = 0;
    if (n < 2)
        return;
    for (size_t i = 0; i < n; i++) {
        set_hash += (uint32_t)fields[i].key->hash;
        order_hash += set_hash;
    }
    struct kap_family *f = get_writable(family);
    const uint64_t both = (uint64_t)set_hash << 32 | order_hash;
    for (size_t i = 0; i < KAP_COUNT(f->orders); i++) {
        const uint64_t seen = atomic_load_explicit(&f->orders[i], memory_order_relaxed);
        if (seen >> 32 != set_hash)
            continue;
        if (seen != both)
            f->is_shuffled = true;
        return;
    }
    f->orders[f->norders++ % KAP_COUNT(f->orders)] = both;
}

static int compare_names(const void *a, const void *b)
{
    return kap_sym_cmp(((const struct kap_field *)a)->key, ((const struct kap_field *)b)->key);
}

void kap_line_sort_fields(struct kap_field *fields, size_t n)
{
    qsort(fields, n, sizeof *fields, compare_names);
}

/* Returns true if the set's field with this index has the name and type of `field`. */
static inline bool matches_field(const struct kap_field_set *set, uint32_t index,
                                 const struct kap_line_raw_field *field, bool can_read_ahead)
{
    const struct signature *known = &set->signatures[index];
    if (known->length != field->name.n || known->type != field->type)
        return false;
#ifdef __SSE2__
    if (can_read_ahead && known->length <= SIGNATURE_BYTES) {
        const __m128i *a = (const __m128i *)(const void *)field->name.p,
                      *b = (const __m128i *)(const void *)known->start;
        const uint64_t low = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(_mm_loadu_si128(a), _mm_loadu_si128(b)));
        const uint64_t high = (unsigned)_mm_movemask_epi8(
            _mm_cmpeq_epi8(_mm_loadu_si128(a + 1), _mm_loadu_si128(b + 1)));
        return (uint32_t)__builtin_ctzll(~(high << 16 | low)) >= known->length;
    }
#endif
    return kap_str_eq(field->name, kap_sym_str(set->shape->fields[index].key));
}

/* Stores the values at `ret` in the order of the set's shape, which has as many fields. Returns false if the names or
 * types differ from those of the set. It is inlined so that the constant `can_read_ahead` is folded. */
static inline __attribute__((always_inline)) bool store_in_set(const struct kap_field_set *set,
                                                               const struct kap_line_raw_field *fields,
                                                               bool can_read_ahead, union kap_cell *ret)
{
    const uint32_t n = set->shape->n;
    uint64_t stored = 0;
    for (const struct kap_line_raw_field *field = fields; field < fields + n; field++) {
        uint32_t slot = get_first_slot(field->name, can_read_ahead);
        while (set->slots[slot] && !matches_field(set, set->slots[slot] - 1u, field, can_read_ahead))
            slot = (slot + 1) % SLOTS;
        if (!set->slots[slot])
            return false;
        const uint32_t index = set->slots[slot] - 1u;
        stored |= UINT64_C(1) << index;
        ret[index] = field->cell;
    }
    return stored == UINT64_MAX >> (64 - n); /* A name that occurs twice leaves another field out. */
}

const struct kap_line_shape *kap_line_store_known(const struct kap_family *family,
                                                  const struct kap_line_raw_field *fields, uint32_t n, const char *end,
                                                  union kap_cell *ret)
{
    assert(n > 0 && n <= KAP_LINE_FIELDS);
    const bool can_read_ahead = end - fields[n - 1].name.p >= SIGNATURE_BYTES;
    const struct kap_field_set *set;
    for (size_t i = 0; i < KAP_COUNT(family->sets) && (set = family->sets[i]); i++)
        if (set->shape->n == n &&
            (can_read_ahead ? store_in_set(set, fields, true, ret) : store_in_set(set, fields, false, ret)))
            return set->shape;
    return NULL;
}

/* Returns a new set with a copy of the shape. */
static struct kap_field_set *create_set(const struct kap_line_shape *shape)
{
    const size_t bytes = sizeof *shape + shape->n * sizeof *shape->fields;
    struct kap_field_set *set = kap_calloc(1, sizeof *set + shape->n * sizeof *set->signatures + bytes);
    set->shape = memcpy(set->signatures + shape->n, shape, bytes);
    for (uint32_t i = 0; i < shape->n; i++) {
        const struct kap_str name = kap_sym_str(shape->fields[i].key);
        set->signatures[i] = (struct signature){ .length = (uint32_t)name.n, .type = shape->fields[i].v.type };
        memcpy(set->signatures[i].start, name.p, KAP_MIN(name.n, (size_t)SIGNATURE_BYTES));
        uint32_t slot = get_first_slot(name, false);
        while (set->slots[slot])
            slot = (slot + 1) % SLOTS;
        set->slots[slot] = (uint8_t)(i + 1);
    }
    return set;
}

/* Publishes a copy of the shape in its family, and returns the copy. Returns the original if the family has no free
 * entry, or if another thread fills that first. Two threads may publish equal shapes, which only wastes an entry. */
static const struct kap_line_shape *share_shape(const struct kap_line_shape *shape)
{
    struct kap_family *family = get_writable(shape->family);
    size_t index = 0;
    while (index < KAP_COUNT(family->sets) && family->sets[index])
        index++;
    if (index == KAP_COUNT(family->sets))
        return shape;
    struct kap_field_set *set = create_set(shape), *none = NULL;
    if (atomic_compare_exchange_strong(&family->sets[index], &none, set))
        return set->shape;
    kap_free(set);
    return shape;
}

const struct kap_line_shape *kap_line_store_new(struct kap_line_batch *b, const struct kap_family *family,
                                                const struct kap_line_raw_field *fields,
                                                const struct kap_sym *const *keys, uint32_t n, union kap_cell *ret)
{
    struct kap_line_shape *shape = kap_line_shape_new(b, n);
    shape->family = family;
    for (uint32_t i = 0; i < n; i++) /* While they are sorted, the values hold the positions in the line. */
        shape->fields[i] = (struct kap_field){ keys[i], kap_value_i(i) };
    kap_line_sort_fields(shape->fields, n);
    for (uint32_t i = 0; i < n; i++) {
        if (i > 0 && shape->fields[i].key == shape->fields[i - 1].key)
            return NULL;
        const struct kap_line_raw_field *field = &fields[shape->fields[i].v.i];
        shape->fields[i].v = (struct kap_value){ .type = field->type };
        ret[i] = field->cell;
    }
    return share_shape(shape);
}
