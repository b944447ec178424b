/* Builds the rows of InfluxDB's query result format from points and batches, and writes them as JSON
 * (base/data/result.h). A row is a table with one column for each field or extra tag, and one line of values for each
 * point. */
#include "base/data/result.h"

#include "base/containers/sort.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/gotime.h"

#include <math.h>

static int column_cmp(const void *a, const void *b)
{
    return kap_str_cmp(*(const struct kap_str *)a, *(const struct kap_str *)b);
}

/* Creates an empty row in `arena`, or with an arena of its own if that is NULL. */
static struct kap_row *new_row(struct kap_arena *arena, const struct kap_sym *name, const struct kap_tags *tags)
{
    struct kap_row *r = arena ? KAP_ARENA_NEW(arena, struct kap_row) : KAP_NEW(struct kap_row);
    r->arena = arena ? arena : kap_arena_new();
    r->in_arena = arena;
    r->name = name;
    r->tags = kap_tags_ref(tags);
    return r;
}

/* Sets the columns from the first point: "time", and then in sorted order its fields and those of its tags that the
 * row's tags lack. */
static void set_columns(struct kap_row *r, const struct kap_point *p)
{
    r->columns = KAP_ARENA_ARRAY(r->arena, struct kap_str, 1 + p->nfields + p->tags->n);
    r->columns[0] = KAP_STR("time");
    size_t n = 1;
    for (uint32_t i = 0; i < p->nfields; i++)
        r->columns[n++] = kap_sym_str(p->fields[i].key);
    for (uint32_t i = 0; i < p->tags->n; i++)
        if (!kap_tags_get(r->tags, p->tags->v[i].key))
            r->columns[n++] = kap_sym_str(p->tags->v[i].key);
    kap_sort(r->columns + 1, n - 1, sizeof *r->columns, column_cmp);
    r->ncolumns = n;
}

/* Returns the value with its string, if it has one, copied into the row's arena. */
static struct kap_value copy_value(struct kap_row *r, struct kap_value v)
{
    if (v.type == KAP_STRING)
        v.s = kap_arena_str(r->arena, v.s);
    return v;
}

/* Returns a copy of the value of the point's tag named `column`, or a missing value. */
static struct kap_value get_tag_cell(struct kap_row *r, const struct kap_point *p, struct kap_str column)
{
    for (uint32_t i = 0; i < p->tags->n; i++)
        if (kap_str_eq(kap_sym_str(p->tags->v[i].key), column))
            return kap_value_s(kap_arena_str(r->arena, p->tags->v[i].val));
    return (struct kap_value){ .type = KAP_MISSING };
}

/* Returns a copy of the point's value for a column. A field takes precedence over a tag of the same name. */
static struct kap_value get_cell(struct kap_row *r, const struct kap_point *p, struct kap_str column)
{
    for (uint32_t i = 0; i < p->nfields; i++)
        if (kap_str_eq(kap_sym_str(p->fields[i].key), column))
            return copy_value(r, p->fields[i].v);
    return get_tag_cell(r, p, column);
}

/* Up to this number of fields, a linear search for each column is fast enough. */
enum { FEW_FIELDS = 32 };

static int field_cmp(const void *a, const void *b)
{
    const struct kap_field *const *x = a, *const *y = b;
    return kap_str_cmp(kap_sym_str((*x)->key), kap_sym_str((*y)->key));
}

/* Fills the values of a point with many fields. It sorts the fields like the columns and merges both lists, which
 * avoids quadratic time. */
static void set_many_values(struct kap_row *r, const struct kap_point *p, struct kap_value *to)
{
    const struct kap_field **sorted = KAP_ARRAY(const struct kap_field *, p->nfields);
    for (uint32_t i = 0; i < p->nfields; i++)
        sorted[i] = &p->fields[i];
    kap_sort((void *)sorted, p->nfields, sizeof *sorted, field_cmp);
    size_t at = 0;
    for (size_t i = 1; i < r->ncolumns; i++) {
        int order = -1;
        while (at < p->nfields && (order = kap_str_cmp(kap_sym_str(sorted[at]->key), r->columns[i])) < 0)
            at++;
        if (at < p->nfields && order == 0)
            to[i] = copy_value(r, sorted[at]->v);
        else
            to[i] = get_tag_cell(r, p, r->columns[i]);
    }
    kap_free((void *)sorted);
}

/* Fills `to` with the point's value for each column. */
static void set_values(struct kap_row *r, const struct kap_point *p, struct kap_value *to)
{
    to[0] = kap_value_time(p->time_ns);
    if (p->nfields > FEW_FIELDS) {
        set_many_values(r, p, to);
        return;
    }
    for (size_t i = 1; i < r->ncolumns; i++)
        to[i] = get_cell(r, p, r->columns[i]);
}

struct kap_row *kap_row_from_point_in(struct kap_arena *arena, const struct kap_point *p)
{
    struct kap_row *r = new_row(arena, p->name, p->tags);
    set_columns(r, p);
    r->nvalues = 1;
    r->values = KAP_ARENA_ARRAY(r->arena, struct kap_value, r->ncolumns);
    set_values(r, p, r->values);
    return r;
}

struct kap_row *kap_row_from_point(const struct kap_point *p)
{
    return kap_row_from_point_in(NULL, p);
}

struct kap_row *kap_row_from_batch_in(struct kap_arena *arena, const struct kap_batch *b)
{
    struct kap_row *r = new_row(arena, b->begin.name, b->begin.group->tags);
    if (b->n == 0)
        return r;
    set_columns(r, b->points[0]);
    r->nvalues = b->n;
    r->values = KAP_ARENA_ARRAY(r->arena, struct kap_value, r->ncolumns * b->n);
    for (size_t i = 0; i < b->n; i++)
        set_values(r, b->points[i], r->values + i * r->ncolumns);
    return r;
}

struct kap_row *kap_row_from_batch(const struct kap_batch *b)
{
    return kap_row_from_batch_in(NULL, b);
}

void kap_row_free(struct kap_row *r)
{
    if (!r)
        return;
    kap_tags_unref(r->tags);
    if (r->in_arena)
        return;
    kap_arena_free(r->arena);
    kap_free(r);
}

/* Appends a value as JSON. For a NaN or an infinity, it appends null and returns false. */
static bool add_value(struct kap_buf *out, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT:
        if (isfinite(v->f))
            kap_number_json(out, v->f);
        else
            kap_buf_add(out, KAP_STR("null"));
        return isfinite(v->f);
    case KAP_INT:
    case KAP_DURATION: kap_number_i64(out, v->i); return true;
    case KAP_STRING: kap_json_escape(out, v->s, true); return true;
    case KAP_BOOL: kap_buf_add(out, v->b ? KAP_STR("true") : KAP_STR("false")); return true;
    case KAP_TIME:
        kap_buf_addc(out, '"');
        kap_time_rfc3339nano(out, v->i);
        kap_buf_addc(out, '"');
        return true;
    case KAP_MISSING:
    case KAP_REGEX: break;
    }
    kap_buf_add(out, KAP_STR("null"));
    return true;
}

static void add_tags(struct kap_buf *out, const struct kap_tags *tags)
{
    kap_buf_add(out, KAP_STR("\"tags\":{"));
    for (uint32_t i = 0; i < tags->n; i++) {
        if (i)
            kap_buf_addc(out, ',');
        kap_json_escape(out, kap_sym_str(tags->v[i].key), true);
        kap_buf_addc(out, ':');
        kap_json_escape(out, tags->v[i].val, true);
    }
    kap_buf_addc(out, '}');
}

/* Appends "columns" and "values". Returns false if a value is NaN or infinite. */
static bool add_table(struct kap_buf *out, const struct kap_row *r)
{
    bool ok = true;
    kap_buf_add(out, KAP_STR("\"columns\":["));
    for (size_t i = 0; i < r->ncolumns; i++) {
        if (i)
            kap_buf_addc(out, ',');
        kap_json_escape(out, r->columns[i], true);
    }
    kap_buf_add(out, KAP_STR("],\"values\":["));
    for (size_t i = 0; i < r->nvalues * r->ncolumns; i++) {
        const bool is_first = i % r->ncolumns == 0;
        kap_buf_add(out, !is_first ? KAP_STR(",") : i ? KAP_STR("],[") : KAP_STR("["));
        ok &= add_value(out, &r->values[i]);
    }
    kap_buf_add(out, r->nvalues ? KAP_STR("]]") : KAP_STR("]"));
    return ok;
}

bool kap_row_write(const struct kap_row *r, struct kap_buf *out)
{
    bool ok = true;
    kap_buf_addc(out, '{');
    if (r->name && r->name->n) {
        kap_buf_add(out, KAP_STR("\"name\":"));
        kap_json_escape(out, kap_sym_str(r->name), true);
        kap_buf_addc(out, ',');
    }
    if (r->tags->n) {
        add_tags(out, r->tags);
        kap_buf_addc(out, ',');
    }
    if (r->ncolumns)
        ok = add_table(out, r);
    else if (out->p[out->n - 1] == ',')
        out->n--;
    kap_buf_addc(out, '}');
    return ok;
}

bool kap_row_json(const struct kap_row *r, struct kap_json *j)
{
    kap_json_raw(j, KAP_STR(""));
    return kap_row_write(r, j->out);
}
