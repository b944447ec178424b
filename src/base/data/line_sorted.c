/* Implements base/data/line_sorted.h, which lets points share a shape (a list of field names and types) even if their
 * fields come in varying order. A family is all series of one measurement, and keeps the sorted shapes of its sets of
 * fields.
 *
 * The shape of a set of fields is found by a hash that does not depend on their order, so a known set needs no sorting,
 * and its names need no interning. Sets are published in the family with a compare-and-swap, without a lock. */
#include "base/data/line_sorted.h"

#include "base/mem.h"
#include "base/data/line_private.h"

#include <assert.h>
#include <stdlib.h>

enum { SLOT_BITS = 8, SLOTS = 1 << SLOT_BITS, SIGNATURE_BYTES = 32 };

/* The name and type of a field in a form that is hashed and compared without branches. The processor could not predict
 * those, as the order of the fields varies. */
struct signature {
    /* Parts of the name, which may overlap. They cover a name of up to SIGNATURE_BYTES. */
    uint64_t words[4];
    uint32_t length_and_type, hash;
};

/* A set of fields that a family has had. */
struct kap_field_set {
    /* The sum of the hashes of the signatures, which is independent of their order. */
    uint64_t hash;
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

/* The bytes from the name up to `end` must be readable. */
static inline __attribute__((always_inline)) void make_signature(struct kap_str name, enum kap_type type,
                                                                 const char *end, struct signature *ret)
{
    static const char masks[16] = "\xff\xff\xff\xff\xff\xff\xff\xff";
    char padded[8] = { 0 };
    const char *p = end - name.p >= 8 ? name.p : memcpy(padded, name.p, name.n);
    const size_t width = KAP_MIN(name.n, (size_t)8), last = name.n - width;
    const uint64_t mask = load_word(masks + 8 - width), odd = UINT64_C(0x9e3779b97f4a7c15);
    ret->words[0] = load_word(p) & mask;
    ret->words[1] = load_word(p + KAP_MIN(last, (size_t)8)) & mask;
    ret->words[2] = load_word(p + KAP_MIN(last, (size_t)16)) & mask;
    ret->words[3] = load_word(p + last) & mask;
    ret->length_and_type = (uint32_t)name.n << 8 | type;
    const uint64_t sum = (ret->words[0] + 2 * ret->words[1] + 5 * ret->words[2] + 9 * ret->words[3]) * odd;
    ret->hash = (uint32_t)((sum ^ sum >> 32 ^ ret->length_and_type) * odd >> 32);
}

static inline uint32_t get_first_slot(const struct signature *s)
{
    return s->hash >> (32 - SLOT_BITS);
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

/* Returns the index of the field in the set's shape, or -1. */
static inline int find_field(const struct kap_field_set *set, const struct signature *s, struct kap_str name)
{
    for (uint32_t slot = get_first_slot(s); set->slots[slot]; slot = (slot + 1) % SLOTS) {
        const int index = set->slots[slot] - 1;
        const struct signature *known = &set->signatures[index];
        const uint64_t differs = (s->words[0] ^ known->words[0]) | (s->words[1] ^ known->words[1]) |
                                 (s->words[2] ^ known->words[2]) | (s->words[3] ^ known->words[3]) |
                                 (s->length_and_type ^ known->length_and_type);
        if (!differs && (name.n <= SIGNATURE_BYTES || kap_str_eq(name, kap_sym_str(set->shape->fields[index].key))))
            return index;
    }
    return -1;
}

/* Stores the values at `ret` in the order of the set's shape. Returns false if the names or types differ from those of
 * the set. */
static bool store_in_set(const struct kap_field_set *set, const struct kap_line_raw_field *fields,
                         const struct signature *signatures, uint32_t n, union kap_cell *ret)
{
    uint64_t stored = 0;
    for (uint32_t i = 0; i < n; i++) {
        const int index = find_field(set, &signatures[i], fields[i].name);
        if (index < 0 || stored >> index & 1)
            return false;
        stored |= UINT64_C(1) << index;
        ret[index] = fields[i].cell;
    }
    return n == set->shape->n;
}

const struct kap_line_shape *kap_line_store_known(const struct kap_family *family,
                                                  const struct kap_line_raw_field *fields, uint32_t n, const char *end,
                                                  union kap_cell *ret)
{
    assert(n <= KAP_LINE_FIELDS);
    struct signature signatures[KAP_LINE_FIELDS];
    uint64_t hash = 0;
    for (uint32_t i = 0; i < n; i++) {
        make_signature(fields[i].name, fields[i].type, end, &signatures[i]);
        hash += signatures[i].hash;
    }
    const struct kap_field_set *set;
    for (size_t i = 0; i < KAP_COUNT(family->sets) && (set = family->sets[i]); i++)
        if (set->hash == hash && store_in_set(set, fields, signatures, n, ret))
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
        make_signature(name, shape->fields[i].v.type, name.p + name.n, &set->signatures[i]);
        set->hash += set->signatures[i].hash;
        uint32_t slot = get_first_slot(&set->signatures[i]);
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
