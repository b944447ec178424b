/* Implements other_fields.h, which stores the remaining fields of those points of a window that a selector such as
 * max() can still pick.
 *
 * The rows form a queue of bytes. Each row has its size at both ends, so that the queue can be shortened from either
 * side. The format exists only in memory:
 *
 *    row     size (4 bytes), number of the point, field..., rank (8), size (4)
 *    field   ID of the name << 4 | IS_ZERO | type, and the value unless it is zero
 *
 * Points are numbered by kap_other_fields.popped plus their index in the window. */
#include "stream/runtime/other_fields.h"

#include "base/mem.h"
#include "base/data/binary.h"

#include <math.h>

enum { TYPE_MASK = 7, IS_ZERO = 8, NAME_SHIFT = 4, SIZE_BYTES = 4, TAIL_BYTES = 8 + SIZE_BYTES };
_Static_assert((int)KAP_REGEX <= TYPE_MASK, "a type has three bits");

/* Returns the rank of a point, which is higher the more the selector prefers it. Returns NaN if the point has no usable
 * rank. Such a point displaces no earlier row, and keeps later points from displacing any row before it. */
static double rank_point(const struct kap_other_fields *o, const struct kap_point *p, const struct kap_columns *keep)
{
    if (keep->rank == KAP_RANK_NONE)
        return NAN;
    const struct kap_value *v = kap_point_field(p, keep->selected);
    if (!v || (v->type != KAP_INT && (v->type != KAP_FLOAT || isnan(v->f))))
        return NAN;
    /* A point far in the future must displace nothing, because the window removes it again if its host's clock turns
     * out to be wrong. */
    if (o && p->time_ns > o->latest_ns && (uint64_t)p->time_ns - (uint64_t)o->latest_ns > KAP_AHEAD_NS)
        return NAN;
    const double value = v->type == KAP_INT ? (double)v->i : v->f;
    return keep->rank == KAP_RANK_LATEST ? (double)p->time_ns : keep->rank == KAP_RANK_LARGEST ? value : -value;
}

/* Removes rows from the end of the queue as long as their rank is lower than `rank`. */
static void drop_lower_rows(struct kap_other_fields *o, double rank)
{
    for (double last; o->to > o->from; o->to -= kap_le32_at(o->rows + o->to - SIZE_BYTES)) {
        memcpy(&last, o->rows + o->to - TAIL_BYTES, sizeof last);
        if (!isless(last, rank))
            return;
    }
}

/* Returns `o`, or a reallocated copy of it, with space for `extra_bytes` after the last row. `o` may be NULL. */
static struct kap_other_fields *reserve_space(struct kap_other_fields *o, size_t extra_bytes)
{
    if (o && sizeof *o + o->to + extra_bytes <= o->bytes)
        return o;
    const size_t used = o ? o->to - o->from : 0, bytes = sizeof *o + used + used / 4 + extra_bytes;
    struct kap_other_fields *moved = kap_alloc(bytes);
    *moved = (struct kap_other_fields){ .popped = o ? o->popped : 0, .to = used, .bytes = bytes };
    if (o)
        memcpy(moved->rows, o->rows + o->from, used);
    kap_free(o);
    return moved;
}

/* Encodes a field at `to`, and returns the end of the encoding. */
static char *put_field(char *to, const struct kap_field *f)
{
    const enum kap_type type = f->v.type;
    const bool is_zero = type == KAP_BOOL ? !f->v.b : type == KAP_MISSING || (type != KAP_STRING && f->v.i == 0);
    to = kap_put_u64(to, (uint64_t)f->key->id << NAME_SHIFT | (is_zero ? IS_ZERO : 0) | type);
    if (is_zero || type == KAP_BOOL)
        return to;
    if (type == KAP_STRING)
        return kap_put_str(to, f->v.s);
    return type == KAP_FLOAT ? mempcpy(to, &f->v.f, sizeof f->v.f) : kap_put_i64(to, f->v.i);
}

/* Decodes the next field of a row, and appends it to `ret`. */
static void read_field(struct kap_reader *in, struct kap_field_buf *ret)
{
    const uint64_t head = kap_get_u64(in, "field");
    struct kap_value v = { .type = (enum kap_type)(head & TYPE_MASK) };
    if (head & IS_ZERO)
        v.i = 0;
    else if (v.type == KAP_BOOL)
        v.b = true;
    else if (v.type == KAP_STRING)
        v.s = kap_get_bytes(in, "value");
    else if (v.type == KAP_FLOAT)
        v.f = kap_get_f64(in, "value");
    else
        v.i = kap_get_i64(in, "value");
    kap_field_buf_add(ret, kap_sym_at((uint32_t)(head >> NAME_SHIFT)), v);
}

struct kap_other_fields *kap_other_fields_push(struct kap_other_fields *o, size_t index, const struct kap_point *p,
                                               const struct kap_columns *keep)
{
    const double rank = rank_point(o, p, keep);
    size_t max_row_bytes = SIZE_BYTES + KAP_U64_BYTES + TAIL_BYTES;
    for (uint32_t i = 0; i < p->nfields; i++)
        max_row_bytes += KAP_U64_BYTES + kap_value_max_bytes(&p->fields[i].v);
    if (o)
        drop_lower_rows(o, rank);
    o = reserve_space(o, max_row_bytes);
    char *const row = o->rows + o->to, *to = kap_put_u64(row + SIZE_BYTES, o->popped + index);
    for (uint32_t i = 0; i < p->nfields; i++)
        if (p->fields[i].key != keep->selected)
            to = put_field(to, &p->fields[i]);
    const uint32_t size = (uint32_t)(to - row) + TAIL_BYTES;
    memcpy(row, &size, sizeof size);
    memcpy(mempcpy(to, &rank, sizeof rank), &size, sizeof size);
    o->to += size;
    o->latest_ns = p->time_ns;
    return o;
}

/* Advances the offset `*at` to the first row whose number is not below `number`. Returns a reader for the fields of the
 * row with exactly that number, which is empty if there is no such row. */
static struct kap_reader find_row(const struct kap_other_fields *o, uint64_t number, size_t *at)
{
    for (uint32_t size; *at < o->to; *at += size) {
        size = kap_le32_at(o->rows + *at);
        struct kap_reader in = { .in = kap_strn(o->rows + *at + SIZE_BYTES, size - SIZE_BYTES - TAIL_BYTES) };
        const uint64_t found = kap_get_u64(&in, "number");
        if (found >= number)
            return found == number ? in : (struct kap_reader){ 0 };
    }
    return (struct kap_reader){ 0 };
}

void kap_other_fields_pop(struct kap_other_fields *o, size_t points)
{
    o->popped += points;
    (void)find_row(o, o->popped, &o->from);
}

void kap_other_fields_read(const struct kap_other_fields *o, size_t index, size_t *cursor, struct kap_field_buf *ret)
{
    *cursor = KAP_MAX(*cursor, o->from);
    for (struct kap_reader in = find_row(o, o->popped + index, cursor); in.in.n > 0;)
        read_field(&in, ret);
}
