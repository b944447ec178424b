/* Builds the values that templates work on (`struct kap_tvalue`), reports their Go types and truth, and writes them as
 * JSON the way Go's encoding/json does.
 *
 * template.h declares kap_t_json() and the functions that make values from tags, fields, pairs and rows. Their results
 * are in the given arena, and borrow their strings. Maps are sorted by key, and among equal keys the last one wins.
 * internal.h declares kap_t_typed_map() and the functions that return a value's Go type name, its underlying basic
 * type, and whether {{if}} takes it as true. */
#include "base/containers/buf.h"
#include "base/containers/sort.h"
#include "base/encoding/json.h"
#include "base/memory/mem.h"
#include "lang/template/internal.h"
#include "lang/template/times.h"
#include <math.h>
#include <stdlib.h>

struct kap_tvalue kap_t_value(struct kap_value v)
{
    switch (v.type) {
    case KAP_FLOAT: return (struct kap_tvalue){ .kind = KAP_T_FLOAT, .f = v.f };
    case KAP_INT: return kap_t_i64(v.i);
    case KAP_STRING: return kap_t_str(v.s);
    case KAP_BOOL: return (struct kap_tvalue){ .kind = KAP_T_BOOL, .b = v.b };
    case KAP_TIME: return kap_t_time(v.i);
    case KAP_DURATION: return kap_t_duration(v.i);
    case KAP_REGEX:
    case KAP_MISSING: break;
    }
    return (struct kap_tvalue){ .kind = KAP_T_NIL };
}

/* Returns a map that uses the array `v` without copying it. The keys must be sorted and unique. */
static struct kap_tvalue wrap_sorted_pairs(struct kap_arena *a, const char *type, bool has_string_values,
                                           const struct kap_tpair *v, size_t n)
{
    struct kap_tmap *m = KAP_ARENA_NEW(a, struct kap_tmap);
    *m = (struct kap_tmap){ .type = type, .has_string_values = has_string_values, .n = n, .v = v };
    return (struct kap_tvalue){ .kind = KAP_T_MAP, .map = m };
}

struct kap_tvalue kap_t_tags(struct kap_arena *a, const struct kap_tags *t)
{
    const size_t n = t ? t->n : 0;
    struct kap_tpair *v = KAP_ARENA_ARRAY(a, struct kap_tpair, n);
    for (size_t i = 0; i < n; i++)
        v[i] = (struct kap_tpair){ .key = kap_sym_str(t->v[i].key), .v = kap_t_str(t->v[i].val) };
    return wrap_sorted_pairs(a, "map[string]string", true, v, n);
}

/* A pair with its original index, which keeps equal keys in their order during sorting. */
struct indexed_pair {
    struct kap_tpair pair;
    size_t index;
};

static int compare_by_key(const void *a, const void *b)
{
    const struct indexed_pair *x = a, *y = b;
    const int cmp = kap_str_cmp(x->pair.key, y->pair.key);
    return cmp ? cmp : x->index < y->index ? -1 : 1;
}

struct kap_tvalue kap_t_typed_map(struct kap_arena *a, const char *type, bool strings, const struct kap_tpair *v,
                                  size_t n)
{
    struct indexed_pair *sorted = KAP_ARENA_ARRAY(a, struct indexed_pair, n);
    struct kap_tpair *out = KAP_ARENA_ARRAY(a, struct kap_tpair, n);
    for (size_t i = 0; i < n; i++)
        sorted[i] = (struct indexed_pair){ .pair = v[i], .index = i };
    kap_sort(sorted, n, sizeof *sorted, compare_by_key);
    size_t count = 0;
    for (size_t i = 0; i < n; i++) {
        if (count > 0 && kap_str_eq(out[count - 1].key, sorted[i].pair.key))
            count--;
        out[count++] = sorted[i].pair;
    }
    return wrap_sorted_pairs(a, type, strings, out, count);
}

struct kap_tvalue kap_t_map(struct kap_arena *a, const struct kap_tpair *v, size_t n)
{
    return kap_t_typed_map(a, "map[string]interface {}", false, v, n);
}

struct kap_tvalue kap_t_string_map(struct kap_arena *a, const struct kap_tpair *v, size_t n)
{
    return kap_t_typed_map(a, "map[string]string", true, v, n);
}

struct kap_tvalue kap_t_fields(struct kap_arena *a, const struct kap_field *fields, size_t n)
{
    struct kap_tpair *v = KAP_ARENA_ARRAY(a, struct kap_tpair, n);
    for (size_t i = 0; i < n; i++)
        v[i] = (struct kap_tpair){ .key = kap_sym_str(fields[i].key), .v = kap_t_value(fields[i].v) };
    return kap_t_map(a, v, n);
}

struct kap_tvalue kap_t_list(struct kap_arena *a, const char *type, const struct kap_tvalue *v, size_t n)
{
    struct kap_tvalue *copy = KAP_ARENA_ARRAY(a, struct kap_tvalue, n);
    if (n)
        memcpy(copy, v, n * sizeof *v);
    struct kap_tlist *l = KAP_ARENA_NEW(a, struct kap_tlist);
    *l = (struct kap_tlist){ .type = type, .n = n, .v = copy };
    return (struct kap_tvalue){ .kind = KAP_T_LIST, .list = l };
}

struct kap_tvalue kap_t_row(struct kap_arena *a, const struct kap_row *row)
{
    struct kap_tvalue *values = KAP_ARENA_ARRAY(a, struct kap_tvalue, row->nvalues);
    struct kap_tpair *cells = KAP_ARENA_ARRAY(a, struct kap_tpair, row->ncolumns);
    for (size_t i = 0; i < row->nvalues; i++) {
        for (size_t k = 0; k < row->ncolumns; k++)
            cells[k] = (struct kap_tpair){ .key = row->columns[k],
                                           .v = kap_t_value(row->values[i * row->ncolumns + k]) };
        values[i] = kap_t_map(a, cells, row->ncolumns);
    }
    struct kap_tpair *v = KAP_ARENA_ARRAY(a, struct kap_tpair, 3);
    v[0] = (struct kap_tpair){ KAP_STR("Name"), kap_t_str(row->name ? kap_sym_str(row->name) : KAP_STR("")) };
    v[1] = (struct kap_tpair){ KAP_STR("Tags"), kap_t_tags(a, row->tags) };
    v[2] = (struct kap_tpair){ KAP_STR("Values"), kap_t_list(a, "[]map[string]interface {}", values, row->nvalues) };
    struct kap_tstruct *st = KAP_ARENA_NEW(a, struct kap_tstruct);
    *st = (struct kap_tstruct){ .type = "*httppost.mappedRow", .n = 3, .v = v };
    return kap_t_struct(st);
}

const char *kap_t_type_name(struct kap_tvalue v)
{
    switch (v.kind) {
    case KAP_T_NONE:
    case KAP_T_NIL: return "interface {}";
    case KAP_T_BOOL: return "bool";
    case KAP_T_INT: return "int";
    case KAP_T_INT64: return "int64";
    case KAP_T_FLOAT: return "float64";
    case KAP_T_STRING: return "string";
    case KAP_T_TIME: return "time.Time";
    case KAP_T_DURATION: return "time.Duration";
    case KAP_T_MONTH: return "time.Month";
    case KAP_T_WEEKDAY: return "time.Weekday";
    case KAP_T_MAP: return v.map->type;
    case KAP_T_LIST: return v.list->type;
    case KAP_T_STRUCT: return v.st->type;
    case KAP_T_JS: return "template.JS";
    }
    return "";
}

bool kap_t_is_true(struct kap_tvalue v)
{
    switch (v.kind) {
    case KAP_T_NONE:
    case KAP_T_NIL: return false;
    case KAP_T_BOOL: return v.b;
    case KAP_T_INT:
    case KAP_T_INT64:
    case KAP_T_DURATION:
    case KAP_T_MONTH:
    case KAP_T_WEEKDAY: return v.i != 0;
    case KAP_T_FLOAT: return v.f != 0;
    case KAP_T_STRING:
    case KAP_T_JS: return v.s.n > 0;
    case KAP_T_MAP: return v.map->n > 0;
    case KAP_T_LIST: return v.list->n > 0;
    case KAP_T_TIME:
    case KAP_T_STRUCT: return true;
    }
    return false;
}

enum kap_t_basic kap_t_basic(struct kap_tvalue v)
{
    switch (v.kind) {
    case KAP_T_BOOL: return KAP_T_BASIC_BOOL;
    case KAP_T_INT:
    case KAP_T_INT64:
    case KAP_T_DURATION:
    case KAP_T_MONTH:
    case KAP_T_WEEKDAY: return KAP_T_BASIC_INT;
    case KAP_T_FLOAT: return KAP_T_BASIC_FLOAT;
    case KAP_T_STRING:
    case KAP_T_JS: return KAP_T_BASIC_STRING;
    default: return KAP_T_BASIC_NONE;
    }
}

/* --- JSON --- */

static void write_json_object(struct kap_json *j, const struct kap_tpair *v, size_t n);
static void write_json_struct(struct kap_json *j, const struct kap_tstruct *st);

static void write_json_value(struct kap_json *j, struct kap_tvalue v)
{
    switch (v.kind) {
    case KAP_T_NONE:
    case KAP_T_NIL: kap_json_null(j); return;
    case KAP_T_BOOL: kap_json_bool(j, v.b); return;
    case KAP_T_INT:
    case KAP_T_INT64:
    case KAP_T_DURATION:
    case KAP_T_MONTH:
    case KAP_T_WEEKDAY: kap_json_i64(j, v.i); return;
    case KAP_T_FLOAT: kap_json_f64(j, v.f); return;
    case KAP_T_STRING:
    case KAP_T_JS: kap_json_str(j, v.s); return;
    case KAP_T_TIME:
        if (v.zone || kap_t_is_in_year_one(v.i)) {
            KAP_AUTO_BUF struct kap_buf text = { 0 };
            kap_t_format_time(&text, v, KAP_STR("2006-01-02T15:04:05.999999999Z07:00"));
            kap_json_str(j, kap_buf_str(&text));
        } else {
            kap_json_time(j, v.i);
        }
        return;
    case KAP_T_MAP: write_json_object(j, v.map->v, v.map->n); return;
    case KAP_T_STRUCT: write_json_struct(j, v.st); return;
    case KAP_T_LIST:
        kap_json_array(j);
        for (size_t i = 0; i < v.list->n; i++)
            write_json_value(j, v.list->v[i]);
        kap_json_array_end(j);
        return;
    }
}

static void write_json_object(struct kap_json *j, const struct kap_tpair *v, size_t n)
{
    kap_json_object(j);
    for (size_t i = 0; i < n; i++) {
        kap_json_keyn(j, v[i].key);
        write_json_value(j, v[i].v);
    }
    kap_json_object_end(j);
}

/* Returns true if Go's tag option "omitempty" omits the value. */
static bool is_empty(struct kap_tvalue v)
{
    switch (v.kind) {
    case KAP_T_TIME:
    case KAP_T_STRUCT: return false;
    default: return !kap_t_is_true(v);
    }
}

/* Writes a struct as an object. If it has Go JSON tags, they rename its fields, and omit those tagged "-" and empty
 * ones tagged ",omitempty". */
static void write_json_struct(struct kap_json *j, const struct kap_tstruct *st)
{
    if (!st->json) {
        write_json_object(j, st->v, st->n);
        return;
    }
    kap_json_object(j);
    for (size_t i = 0; i < st->n; i++) {
        const struct kap_str name = kap_strn(st->json[i], strcspn(st->json[i], ","));
        if (kap_str_is(name, "-") || (st->json[i][name.n] && is_empty(st->v[i].v)))
            continue;
        kap_json_keyn(j, name);
        write_json_value(j, st->v[i].v);
    }
    kap_json_object_end(j);
}

bool kap_t_json(struct kap_tvalue v, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    write_json_value(&j, v);
    return !j.bad_float;
}
