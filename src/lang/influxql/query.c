/* Reads the properties of a parsed InfluxQL query, and applies the settings of its batch task: the GROUP BY dimensions,
 * their alignment and the fill option. influxql.h declares the functions. The getters report what the query reads
 * (measurements, databases, time zone), whether it writes with INTO, and which columns InfluxDB's response will have.
 * The setters only store their values, which take effect when print.c prints the query. */
#include "base/memory/mem.h"
#include "lang/influxql/ast.h"

const struct kap_influxql_source *kap_influxql_sources(const struct kap_influxql *q, size_t *n)
{
    *n = q->select->nsources;
    return q->sources;
}

bool kap_influxql_is_grouped_by_time(const struct kap_influxql *q)
{
    for (size_t i = 0; i < q->ndims; i++) {
        if (q->dims[i].kind == KAP_INFLUXQL_TIME)
            return true;
    }
    return false;
}

struct kap_str kap_influxql_get_zone(const struct kap_influxql *q)
{
    return q->select->zone;
}

bool kap_influxql_has_into(const struct kap_influxql *q)
{
    return q->select->target != NULL;
}

bool kap_influxql_get_text_dim(const struct kap_influxql *q, size_t i, struct kap_influxql_dim *ret)
{
    if (i >= q->select->ndims)
        return false;
    const struct ql_expr *e = q->select->dims[i];
    if (e->kind == QL_EXPR_CALL) {
        const bool has_offset = e->nargs == 2 && e->args[1]->kind == QL_EXPR_DURATION;
        *ret = (struct kap_influxql_dim){ KAP_INFLUXQL_TIME, KAP_STR(""), e->args[0]->i, has_offset ? e->args[1]->i : 0,
                                          .follows_now = e->nargs == 2 && !has_offset };
    } else if (e->kind == QL_EXPR_WILDCARD) {
        *ret = (struct kap_influxql_dim){ .kind = KAP_INFLUXQL_STAR, .tag = KAP_STR("") };
    } else {
        *ret = (struct kap_influxql_dim){ .kind = e->kind == QL_EXPR_REGEX ? KAP_INFLUXQL_REGEX : KAP_INFLUXQL_TAG,
                                          .tag = e->text };
    }
    return true;
}

enum kap_status kap_influxql_set_group_by(struct kap_influxql *q, const struct kap_influxql_dim *dims, size_t n,
                                          struct kap_error *err)
{
    size_t times = 0;
    for (size_t i = 0; i < n; i++)
        times += dims[i].kind == KAP_INFLUXQL_TIME;
    if (times > 1)
        return kap_fail(err, KAP_EINVAL, "groupBy cannot have more than one time dimension");
    q->dims = KAP_ARENA_ARRAY(q->arena, struct kap_influxql_dim, n + 1);
    q->ndims = n;
    for (size_t i = 0; i < n; i++) {
        q->dims[i] = dims[i];
        q->dims[i].tag = kap_arena_str(q->arena, dims[i].tag);
    }
    return KAP_OK;
}

static bool is_count(const struct ql_expr *e)
{
    return e->kind == QL_EXPR_CALL && kap_str_is_nocase(e->text, "count");
}

bool kap_influxql_has_only_counts(const struct kap_influxql *q)
{
    for (size_t i = 0; i < q->select->nfields; i++)
        if (!is_count(q->select->fields[i].expr))
            return false;
    return true;
}

bool kap_influxql_get_measurement(const struct kap_influxql *q, struct kap_str *ret)
{
    if (q->select->nsources != 1 || q->select->sources[0].regex)
        return false;
    *ret = q->select->sources[0].name;
    return ret->n > 0;
}

/* Returns the name of a selected column in InfluxDB's response: its alias, or else the name of its function or field.
 * Returns "" for other expressions, and for a call with a wildcard or regular expression, which expands to columns that
 * only InfluxDB knows. */
static struct kap_str get_column_name(const struct ql_field *f)
{
    const struct ql_expr *e = f->expr;
    for (size_t i = 0; e->kind == QL_EXPR_CALL && i < e->nargs; i++)
        if (e->args[i]->kind == QL_EXPR_WILDCARD || e->args[i]->kind == QL_EXPR_REGEX)
            return KAP_STR("");
    return f->alias.n ? f->alias : e->kind == QL_EXPR_CALL || e->kind == QL_EXPR_VAR ? e->text : KAP_STR("");
}

bool kap_influxql_get_column(const struct kap_influxql *q, size_t i, struct kap_arena *arena,
                             struct kap_influxql_column *ret)
{
    if (i >= q->select->nfields)
        return false;
    const struct ql_field *fields = q->select->fields;
    /* InfluxDB numbers repeated names, as in count and count_1. Aliases get their names first. */
    size_t duplicates = 0;
    *ret = (struct kap_influxql_column){ get_column_name(&fields[i]), is_count(fields[i].expr) };
    for (size_t k = 0; k < q->select->nfields && ret->name.n && !fields[i].alias.n; k++)
        duplicates += (k < i || fields[k].alias.n) && kap_str_eq(get_column_name(&fields[k]), ret->name);
    if (duplicates)
        ret->name = kap_str(kap_arena_printf(arena, "%.*s_%zu", KAP_STR_ARG(ret->name), duplicates));
    return true;
}

void kap_influxql_align_group(struct kap_influxql *q)
{
    q->align_group = true;
}

enum kap_status kap_influxql_set_fill(struct kap_influxql *q, struct kap_value fill, struct kap_error *err)
{
    struct ql_select *s = q->select;
    switch (fill.type) {
    case KAP_INT:
        s->fill = QL_FILL_INT;
        s->fill_int = fill.i;
        return KAP_OK;
    case KAP_FLOAT:
        s->fill = QL_FILL_FLOAT;
        s->fill_float = fill.f;
        return KAP_OK;
    case KAP_STRING:
        return ql_fill_find(fill.s, &s->fill)
                   ? KAP_OK
                   : kap_fail(err, KAP_EINVAL, "unexpected fill option %.*s", KAP_STR_ARG(fill.s));
    default: return kap_fail(err, KAP_EINVAL, "fill wants a number or one of 'null', 'none', 'previous', 'linear'");
    }
}
