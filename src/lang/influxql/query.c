/* What a task adds to a query. */
#include "base/mem.h"
#include "lang/influxql/ast.h"

const struct kap_influxql_source *kap_influxql_sources(const struct kap_influxql *q, size_t *n)
{
    *n = q->select->nsources;
    return q->sources;
}

bool kap_influxql_grouped_by_time(const struct kap_influxql *q)
{
    for (size_t i = 0; i < q->ndims; i++) {
        if (q->dims[i].kind == KAP_INFLUXQL_TIME)
            return true;
    }
    return false;
}

bool kap_influxql_writes(const struct kap_influxql *q)
{
    return q->select->target != NULL;
}

enum kap_status kap_influxql_group_by(struct kap_influxql *q, const struct kap_influxql_dim *dims, size_t n,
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

bool kap_influxql_lost_groups(const struct kap_influxql *q)
{
    return q->select->ndims > 0 && q->ndims == 0;
}

void kap_influxql_align_group(struct kap_influxql *q)
{
    q->align_group = true;
}

enum kap_status kap_influxql_fill(struct kap_influxql *q, struct kap_value fill, struct kap_error *err)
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
