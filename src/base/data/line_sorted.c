/* Implements base/data/line_sorted.h, which lets points share a shape (a list of field names and types) even if their
 * fields come in varying order. A family is all series of one measurement, and keeps the sorted shapes of its sets of
 * fields.
 *
 * The shape of a set of fields is found by a hash that does not depend on their order, so a known set needs no sorting.
 * Sets are published in the family with a compare-and-swap, without a lock. */
#include "base/data/line_sorted.h"

#include "base/mem.h"
#include "base/data/line_private.h"

#include <assert.h>
#include <stdlib.h>

enum { SLOTS = 2 * KAP_LINE_FIELDS };

/* A set of fields that a family has had. Its sorted shape follows this struct in the same allocation. */
struct kap_field_set {
    /* Hash of the names and types, independent of their order. */
    uint64_t hash;
    /* Hash table by the symbol ID of a field name. A slot has 1 + the field's index in the shape, or 0 if it is
     * free. */
    uint8_t slots[SLOTS];
};

static inline struct kap_line_shape *get_shape(struct kap_field_set *set)
{
    return (struct kap_line_shape *)(void *)(set + 1);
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

static inline union kap_cell make_cell(struct kap_line_batch *b, const struct kap_value *v)
{
    if (v->type == KAP_STRING)
        return (union kap_cell){ .s = kap_line_box_string(b, v->s) };
    return (union kap_cell){ .i = v->type == KAP_BOOL ? v->b : v->i };
}

/* Stores the values at `ret` in the order of the set's shape. Returns false if the names or types differ from those of
 * the set. */
static bool store_in_set(struct kap_line_batch *b, struct kap_field_set *set, const struct kap_field *fields,
                         uint32_t n, union kap_cell *ret)
{
    const struct kap_line_shape *shape = get_shape(set);
    uint64_t stored = 0;
    for (const struct kap_field *f = fields; f < fields + n; f++) {
        uint32_t slot = f->key->id % SLOTS;
        while (set->slots[slot] && shape->fields[set->slots[slot] - 1].key != f->key)
            slot = (slot + 1) % SLOTS;
        const int index = set->slots[slot] - 1;
        if (index < 0 || shape->fields[index].v.type != f->v.type || stored >> index & 1)
            return false;
        stored |= UINT64_C(1) << index;
        ret[index] = make_cell(b, &f->v);
    }
    return n == shape->n;
}

/* Publishes a copy of the shape as the family's set number `index`, and returns the copy. Returns the original shape if
 * another thread has filled that entry first. */
static const struct kap_line_shape *share_shape(const struct kap_line_shape *shape, uint64_t hash, size_t index)
{
    const size_t bytes = sizeof *shape + shape->n * sizeof *shape->fields;
    struct kap_field_set *set = kap_calloc(1, sizeof *set + bytes), *none = NULL;
    set->hash = hash;
    memcpy(get_shape(set), shape, bytes);
    for (uint32_t i = 0; i < shape->n; i++) {
        uint32_t slot = shape->fields[i].key->id % SLOTS;
        while (set->slots[slot])
            slot = (slot + 1) % SLOTS;
        set->slots[slot] = (uint8_t)(i + 1);
    }
    if (atomic_compare_exchange_strong(&get_writable(shape->family)->sets[index], &none, set))
        return get_shape(set);
    kap_free(set);
    return shape;
}

const struct kap_line_shape *kap_line_store_sorted(struct kap_line_batch *b, const struct kap_family *family,
                                                   struct kap_field *fields, uint32_t n, union kap_cell *ret)
{
    assert(n <= KAP_LINE_FIELDS);
    uint64_t hash = 0;
    for (uint32_t i = 0; i < n; i++)
        hash += fields[i].key->hash * fields[i].v.type;
    size_t index = 0;
    for (struct kap_field_set *set; index < KAP_COUNT(family->sets) && (set = family->sets[index]); index++)
        if (set->hash == hash && store_in_set(b, set, fields, n, ret))
            return get_shape(set);
    kap_line_sort_fields(fields, n);
    struct kap_line_shape *shape = kap_line_shape_new(b, n);
    shape->family = family;
    for (uint32_t i = 0; i < n; i++) {
        if (i > 0 && fields[i].key == fields[i - 1].key)
            return NULL;
        shape->fields[i] = (struct kap_field){ fields[i].key, { .type = fields[i].v.type } };
        ret[i] = make_cell(b, &fields[i].v);
    }
    return index < KAP_COUNT(family->sets) ? share_shape(shape, hash, index) : shape;
}
