/* Implements other_fields.h, which stores the remaining fields of those points of a window that a selector such as
 * max() can still pick.
 *
 * The points of a series have the same fields, with similar values. So the fields of one point are stored as the
 * *base*, and a row with the same names and types has only its changes from that. The rows form a queue of bytes. If
 * the selector ranks its points, each row has a tail, so that the queue can be shortened from either side. In memory
 * the format is:
 *
 *    row      size of the body, body, tail
 *    body     number of the point << 1 | HAS_CHANGES, and then either changes or field...
 *    changes  a bit for each field of the base, and the value of each changed one (for an integer, the difference)
 *    field    ID of the name << 4 | IS_ZERO | type, and the value unless it is zero
 *    tail     rank (8 bytes), size of the row (4)
 *
 * Points are numbered by kap_other_fields.popped plus their index in the window. A snapshot has the same changes, but
 * spells out the names, as their IDs differ between processes:
 *
 *    saved    time of the latest point, number of fields of the base, (name, type, value)..., saved row...
 *    row      index of the point << 1 | HAS_CHANGES, rank if rows have tails, and then either the size of the changes
 *             and the changes, or the number of fields and (name, type, value)... */
#include "stream/runtime/other_fields.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"

#include <assert.h>
#include <math.h>

enum { TYPE_MASK = 7, IS_ZERO = 8, NAME_SHIFT = 4, SIZE_BYTES = 4, TAIL_BYTES = 8 + SIZE_BYTES };
_Static_assert((int)KAP_REGEX <= TYPE_MASK, "a type has three bits");

enum { HAS_CHANGES = 1, STACK_BYTES = 2048 };
/* Sizes of memory and disks change by whole pages, so such a difference is stored as a number of pages. */
enum { PAGE_BYTES = 4096, IS_IN_PAGES = 1 };

/* A field of the base. A string is not stored, and always counts as changed. */
struct __attribute__((packed, may_alias)) base_field {
    uint32_t name;
    uint8_t type;
    uint64_t bits;
};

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

/* Returns `o`, or a reallocated copy of it, with space for `extra_bytes` after the last row, and not much more. */
static struct kap_other_fields *reserve_space(struct kap_other_fields *o, size_t extra_bytes)
{
    const size_t base_bytes = o->nbase * sizeof(struct base_field), used = o->to - o->from;
    const size_t bytes = sizeof *o + base_bytes + used + used / 8 + extra_bytes;
    if (sizeof *o + o->to + extra_bytes <= o->bytes && o->bytes <= 2 * bytes)
        return o;
    if (bytes <= o->bytes && o->bytes <= 2 * bytes) {
        memmove(o->rows + base_bytes, o->rows + o->from, used);
        o->from = base_bytes;
        o->to = base_bytes + used;
        return o;
    }
    struct kap_other_fields *moved = kap_alloc(bytes);
    memcpy(mempcpy(moved, o, sizeof *o + base_bytes), o->rows + o->from, used);
    moved->from = base_bytes;
    moved->to = base_bytes + used;
    moved->bytes = bytes;
    kap_free(o);
    return moved;
}

static inline uint64_t get_bits(const struct kap_value *v)
{
    return v->type == KAP_BOOL ? v->b : v->type == KAP_MISSING || v->type == KAP_STRING ? 0 : (uint64_t)v->i;
}

/* Returns an empty queue whose base is the other fields of `p`. */
static struct kap_other_fields *new_queue(const struct kap_point *p, const struct kap_columns *keep)
{
    const size_t bytes = sizeof(struct kap_other_fields) + p->nfields * sizeof(struct base_field);
    struct kap_other_fields *o = kap_calloc(1, bytes);
    struct base_field *base = (struct base_field *)o->rows;
    for (uint32_t i = 0; i < p->nfields; i++) {
        const struct kap_field *f = &p->fields[i];
        if (f->key != keep->selected)
            base[o->nbase++] = (struct base_field){ f->key->id, (uint8_t)f->v.type, get_bits(&f->v) };
    }
    o->from = o->to = o->nbase * sizeof *base;
    o->bytes = bytes;
    o->tail_bytes = keep->rank == KAP_RANK_NONE ? 0 : TAIL_BYTES;
    return o;
}

/* Encodes a changed value at `to`, and returns the end of the encoding, or NULL if the difference is too large. */
static inline char *put_change(char *to, const struct kap_value *v, int64_t difference)
{
    if (v->type == KAP_STRING)
        return kap_put_str(to, v->s);
    if (v->type == KAP_FLOAT)
        return mempcpy(to, &v->f, sizeof v->f);
    const bool is_in_pages = difference % PAGE_BYTES == 0;
    const uint64_t code = kap_zigzag((uint64_t)(is_in_pages ? difference / PAGE_BYTES : difference));
    return code > INT64_MAX ? NULL : kap_put_u64(to, code << 1 | (is_in_pages ? IS_IN_PAGES : 0));
}

/* Applies the next change of a row to `v`, which has the bits of the base. */
static void read_change(struct kap_reader *in, struct kap_value *v)
{
    if (v->type == KAP_STRING) {
        v->s = kap_get_bytes(in, "value");
    } else if (v->type == KAP_FLOAT) {
        v->f = kap_get_f64(in, "value");
    } else {
        const uint64_t code = kap_get_u64(in, "difference");
        v->i = (int64_t)((uint64_t)v->i + kap_unzigzag(code >> 1) * (code & IS_IN_PAGES ? PAGE_BYTES : 1));
    }
}

/* Encodes the other fields of `p` as changes at `to`. Returns the end of the encoding, or NULL if they do not fit the
 * base. */
static char *put_changes(char *to, const struct kap_other_fields *o, const struct kap_point *p,
                         const struct kap_sym *selected)
{
    const struct base_field *base = (const struct base_field *)o->rows;
    const uint32_t n = o->nbase;
    if (p->nfields < n)
        return NULL;
    uint8_t *changed = memset(to, 0, (n + 7) / 8);
    uint32_t i = 0;
    to += (n + 7) / 8;
    for (const struct kap_field *f = p->fields, *end = f + p->nfields; to && f < end; f++) {
        if (f->key == selected)
            continue;
        if (i == n || f->key->id != base[i].name || f->v.type != base[i].type)
            return NULL;
        const uint64_t difference = get_bits(&f->v) - base[i].bits;
        if (difference || f->v.type == KAP_STRING) {
            changed[i / 8] |= (uint8_t)(1 << i % 8);
            to = put_change(to, &f->v, (int64_t)difference);
        }
        i++;
    }
    return i == n ? to : NULL;
}

/* Appends the fields of a row with changes to `ret`. */
static void read_changes(struct kap_reader *in, const struct kap_other_fields *o, struct kap_field_buf *ret)
{
    const struct base_field *base = (const struct base_field *)o->rows;
    const struct kap_str changed = kap_get_raw(in, (o->nbase + 7) / 8, "changes");
    KAP_GROW(ret->v, ret->cap, ret->n + o->nbase);
    for (uint32_t i = 0; i < o->nbase && !in->bad; i++) {
        struct kap_field *f = &ret->v[ret->n++];
        f->key = kap_sym_at(base[i].name);
        f->v.type = (enum kap_type)base[i].type;
        f->v.i = (int64_t)base[i].bits;
        if ((uint8_t)changed.p[i / 8] >> i % 8 & 1)
            read_change(in, &f->v);
        if (f->v.type == KAP_BOOL)
            f->v = kap_value_b(f->v.i != 0);
    }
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

/* Encodes the body of the row for the point with this number, and returns its size. */
static size_t put_body(char *body, const struct kap_other_fields *o, uint64_t number, const struct kap_point *p,
                       const struct kap_sym *selected)
{
    char *to = put_changes(kap_put_u64(body, number << 1 | HAS_CHANGES), o, p, selected);
    if (to)
        return (size_t)(to - body);
    to = kap_put_u64(body, number << 1);
    for (uint32_t i = 0; i < p->nfields; i++)
        if (p->fields[i].key != selected)
            to = put_field(to, &p->fields[i]);
    return (size_t)(to - body);
}

/* Appends a row, and returns the queue, which may have moved. */
static struct kap_other_fields *append_row(struct kap_other_fields *o, struct kap_str body, double rank)
{
    o = reserve_space(o, KAP_U64_BYTES + body.n + o->tail_bytes);
    char *const row = o->rows + o->to, *tail = kap_put_str(row, body);
    const uint32_t size = (uint32_t)(tail - row) + o->tail_bytes;
    if (o->tail_bytes)
        memcpy(mempcpy(tail, &rank, sizeof rank), &size, sizeof size);
    o->to += size;
    return o;
}

struct kap_other_fields *kap_other_fields_push(struct kap_other_fields *o, size_t index, const struct kap_point *p,
                                               const struct kap_columns *keep)
{
    const double rank = rank_point(o, p, keep);
    size_t max_body_bytes = KAP_U64_BYTES;
    for (uint32_t i = 0; i < p->nfields; i++)
        max_body_bytes += KAP_U64_BYTES + kap_value_max_bytes(&p->fields[i].v);
    if (!o)
        o = new_queue(p, keep);
    if (o->tail_bytes)
        drop_lower_rows(o, rank);
    char small[STACK_BYTES], *body = max_body_bytes <= sizeof small ? small : kap_alloc(max_body_bytes);
    o = append_row(o, kap_strn(body, put_body(body, o, o->popped + index, p, keep->selected)), rank);
    if (body != small)
        kap_free(body);
    o->latest_ns = p->time_ns;
    return o;
}

void kap_other_fields_drop_last(struct kap_other_fields *o)
{
    assert(o->tail_bytes && o->to > o->from);
    double rank;
    memcpy(&rank, o->rows + o->to - TAIL_BYTES, sizeof rank);
    o->to -= kap_le32_at(o->rows + o->to - SIZE_BYTES);
    if (isnan(rank)) /* The point was far in the future, so its successor must displace nothing either. */
        o->latest_ns = INT64_MIN;
}

/* Advances the offset `*at` to the first row whose number is not below `number`. Returns the body of the row with
 * exactly that number, or an empty string if there is no such row. */
static struct kap_str find_row(const struct kap_other_fields *o, uint64_t number, size_t *at)
{
    while (*at < o->to) {
        struct kap_reader in = { .in = kap_strn(o->rows + *at, o->to - *at) };
        const struct kap_str body = kap_get_bytes(&in, "body");
        const uint64_t found = kap_get_u64(&(struct kap_reader){ .in = body }, "number") >> 1;
        if (found >= number)
            return found == number ? body : KAP_STR("");
        *at = o->to - in.in.n + o->tail_bytes;
    }
    return KAP_STR("");
}

void kap_other_fields_pop(struct kap_other_fields *o, size_t points)
{
    o->popped += points;
    (void)find_row(o, o->popped, &o->from);
}

void kap_other_fields_read(const struct kap_other_fields *o, size_t index, size_t *cursor, struct kap_field_buf *ret)
{
    *cursor = KAP_MAX(*cursor, o->from);
    struct kap_reader in = { .in = find_row(o, o->popped + index, cursor) };
    if (in.in.n > 0 && (kap_get_u64(&in, "number") & HAS_CHANGES))
        read_changes(&in, o, ret);
    while (in.in.n > 0)
        read_field(&in, ret);
}

/* --- Snapshots --- */

static void save_field(struct kap_buf *out, const struct kap_field *f)
{
    kap_add_str(out, kap_sym_str(f->key));
    char *const to = kap_buf_reserve(out, kap_value_max_bytes(&f->v));
    assert(to); /* The buffer has no size limit. */
    out->n += (size_t)(kap_put_value(to, &f->v) - to);
}

/* Replaces the content of `ret` with a saved list of fields. Their strings are copied into `strings`. */
static void load_fields(struct kap_reader *in, struct kap_arena *strings, struct kap_field_buf *ret)
{
    ret->n = 0;
    for (size_t left = kap_get_count(in, "fields"); left > 0; left--) {
        const struct kap_str name = kap_get_bytes(in, "name");
        const struct kap_value v = kap_get_value(in, strings);
        if (in->bad)
            return;
        kap_field_buf_add(ret, kap_sym(name), v);
    }
}

/* Appends the row at the reader's position, and advances past it. `fields` is a scratch buffer. */
static void save_row(const struct kap_other_fields *o, struct kap_reader *rows, struct kap_field_buf *fields,
                     struct kap_buf *out)
{
    struct kap_reader body = { .in = kap_get_bytes(rows, "body") };
    const struct kap_str tail = kap_get_raw(rows, o->tail_bytes, "tail");
    const uint64_t head = kap_get_u64(&body, "number");
    kap_add_u64(out, head - (o->popped << 1));
    if (tail.n)
        kap_buf_addn(out, tail.p, sizeof(double));
    if (head & HAS_CHANGES) {
        kap_add_str(out, body.in);
        return;
    }
    for (fields->n = 0; body.in.n > 0;)
        read_field(&body, fields);
    kap_add_u64(out, fields->n);
    for (uint32_t i = 0; i < fields->n; i++)
        save_field(out, &fields->v[i]);
}

void kap_other_fields_save(const struct kap_other_fields *o, struct kap_buf *out)
{
    const struct base_field *base = (const struct base_field *)o->rows;
    struct kap_field_buf fields = { 0 };
    kap_add_i64(out, o->latest_ns);
    kap_add_u64(out, o->nbase);
    for (uint32_t i = 0; i < o->nbase; i++) {
        struct kap_value v = { .type = (enum kap_type)base[i].type, .i = (int64_t)base[i].bits };
        if (v.type == KAP_STRING)
            v.s = KAP_STR("");
        else if (v.type == KAP_BOOL)
            v = kap_value_b(base[i].bits != 0);
        save_field(out, &(struct kap_field){ kap_sym_at(base[i].name), v });
    }
    for (struct kap_reader rows = { .in = kap_strn(o->rows + o->from, o->to - o->from) }; rows.in.n > 0;)
        save_row(o, &rows, &fields, out);
    kap_field_buf_done(&fields);
}

/* Reads the rest of a saved row that begins with `head`, and sets `body` to its body. `strings` and `fields` are
 * scratch space. */
static void load_body(const struct kap_other_fields *o, uint64_t head, struct kap_reader *in, struct kap_arena *strings,
                      struct kap_field_buf *fields, struct kap_buf *body)
{
    kap_buf_reset(body);
    kap_add_u64(body, head);
    if (head & HAS_CHANGES) {
        struct kap_reader changes = { .in = kap_get_bytes(in, "changes") };
        kap_buf_add(body, changes.in);
        fields->n = 0;
        read_changes(&changes, o, fields); /* Later readers rely on this check. */
        if (changes.bad || changes.in.n > 0)
            kap_reader_fail(in, "changes");
        return;
    }
    load_fields(in, strings, fields);
    for (uint32_t i = 0; i < fields->n; i++) {
        char *const to = kap_buf_reserve(body, KAP_U64_BYTES + kap_value_max_bytes(&fields->v[i].v));
        body->n += (size_t)(put_field(to, &fields->v[i]) - to);
    }
}

struct kap_other_fields *kap_other_fields_load(struct kap_str saved, size_t points, enum kap_rank rank)
{
    KAP_AUTO_ARENA struct kap_arena *strings = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_field_buf fields = { 0 };
    struct kap_reader in = { .in = saved };
    const int64_t latest_ns = kap_get_i64(&in, "time");
    load_fields(&in, strings, &fields);
    struct kap_other_fields *o = new_queue(&(struct kap_point){ .fields = fields.v, .nfields = fields.n },
                                           &(struct kap_columns){ .rank = rank });
    o->latest_ns = latest_ns;
    uint64_t next_index = 0;
    while (in.in.n > 0) {
        const uint64_t head = kap_get_u64(&in, "number");
        const double row_rank = o->tail_bytes ? kap_get_f64(&in, "rank") : NAN;
        if (head >> 1 < next_index)
            kap_reader_fail(&in, "number");
        next_index = (head >> 1) + 1;
        load_body(o, head, &in, strings, &fields, &body);
        o = append_row(o, kap_buf_str(&body), row_rank);
    }
    kap_field_buf_done(&fields);
    if (in.bad || next_index != points || points == 0) /* The last point always has a row. */
        kap_free(KAP_STEAL(o));
    return o;
}
