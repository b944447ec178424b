/* The distinct() node: emits each different value of a field once, with the time of its first appearance. It is a
 * reducer, whose callbacks and surrounding node reduce.h describes. */
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/nodes.h"

/* One distinct value, with the time of the first point that had it. */
struct item {
    int64_t time_ns;
    struct kap_value v; /* If the value is a string, it points to `text`. */
    char text[];
};

/* The accumulator of a group. */
struct acc {
    /* Maps the bytes of each value to its struct item, which the map owns. */
    struct kap_map *seen;
    /* Number of NaNs so far. NaNs differ from each other, so each gets its number as its key. */
    uint64_t nans;
};

static void clear_values(struct acc *a)
{
    void *item;
    for (size_t i = 0; a->seen && kap_map_next(a->seen, &i, NULL, &item);)
        kap_free(item);
    kap_map_free(a->seen);
    *a = (struct acc){ 0 };
}

static void reset_acc(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    struct acc *a = acc;
    clear_values(a);
    a->seen = kap_map_new();
}

/* Adds a value unless the set has it already. The key of a string is its text. Other keys have nine bytes, of which the
 * last marks a NaN. */
static void insert_value(struct acc *a, const struct kap_value *v, int64_t time_ns)
{
    char number[9] = { 0 };
    struct kap_str key = kap_strn(number, sizeof number);
    if (v->type == KAP_STRING) {
        key = v->s;
    } else if (v->type == KAP_BOOL) {
        number[0] = (char)v->b;
    } else if (v->type == KAP_INT) {
        memcpy(number, &v->i, sizeof v->i);
    } else if (v->f != v->f) {
        number[8] = 1;
        a->nans++;
        memcpy(number, &a->nans, sizeof a->nans);
    } else {
        const double f = v->f == 0 ? 0 : v->f; /* 0 and -0 are the same value. */
        memcpy(number, &f, sizeof f);
    }
    if (kap_map_get(a->seen, key))
        return;
    struct item *item = kap_alloc(sizeof *item + (v->type == KAP_STRING ? v->s.n : 0));
    item->time_ns = time_ns;
    item->v = *v;
    if (v->type == KAP_STRING) {
        if (v->s.n)
            memcpy(item->text, v->s.p, v->s.n);
        item->v.s.p = item->text;
    }
    kap_map_put(a->seen, key, item);
}

/* Converts the integers in the set to floats, when the field turns out to have both types. */
static void to_floats(void *acc)
{
    struct acc *a = acc, ints = *a;
    *a = (struct acc){ .seen = kap_map_new() };
    void *v;
    for (size_t i = 0; kap_map_next(ints.seen, &i, NULL, &v);) {
        const struct kap_value f = kap_as_float(((struct item *)v)->v);
        insert_value(a, &f, ((struct item *)v)->time_ns);
    }
    clear_values(&ints);
}

static enum kap_reduce_choice add_value(void *acc, const struct kap_reduce_config *c, struct kap_value v,
                                        const struct kap_point *p)
{
    insert_value(acc, &v, p->time_ns);
    return KAP_REDUCE_PASS;
}

/* Orders results by the time of their first appearance, then by value. */
static int compare_results(const void *a, const void *b)
{
    const struct kap_reduce_result *x = a, *y = b;
    if (x->time_ns != y->time_ns)
        return x->time_ns < y->time_ns ? -1 : 1;
    switch (x->v.type) {
    case KAP_STRING: return kap_str_cmp(x->v.s, y->v.s);
    case KAP_BOOL: return (int)x->v.b - (int)y->v.b;
    case KAP_INT: return x->v.i < y->v.i ? -1 : x->v.i > y->v.i;
    default: return x->v.f < y->v.f ? -1 : x->v.f > y->v.f;
    }
}

static void compute_result(void *acc, const struct kap_reduce_config *c, struct kap_results *out)
{
    const struct acc *a = acc;
    void *v;
    for (size_t i = 0; kap_map_next(a->seen, &i, NULL, &v);) {
        const struct item *item = v;
        kap_results_add(out, (struct kap_reduce_result){ .v = item->v, .has_time = true, .time_ns = item->time_ns });
    }
    kap_sort_stable(out->v, out->n, sizeof *out->v, compare_results);
}

static void free_values(void *acc)
{
    clear_values(acc);
}

static void save_acc(const void *acc, struct kap_snap *w)
{
    const struct acc *a = acc;
    kap_snap_u64(w, kap_map_len(a->seen));
    void *v;
    for (size_t i = 0; kap_map_next(a->seen, &i, NULL, &v);) {
        const struct item *item = v;
        kap_snap_i64(w, item->time_ns);
        kap_snap_value(w, &item->v);
    }
}

static void load_acc(void *acc, struct kap_snap *r)
{
    for (size_t left = kap_snap_get_count(r); left && !r->bad; left--) {
        const int64_t time_ns = kap_snap_get_i64(r);
        const struct kap_value v = kap_snap_get_value(r);
        insert_value(acc, &v, time_ns);
    }
}

static const struct kap_reducer reducer = {
    .name = "distinct",
    .accepts = KAP_ACCEPT_ALL,
    .reset = reset_acc,
    .add = add_value,
    .to_floats = to_floats,
    .emit = compute_result,
    .done = free_values,
    .save = save_acc,
    .load = load_acc,
};

KAP_REDUCE_NODE(distinct, "distinct", KAP_EDGE_BATCH, "(field string)", kap_reduce_args,
                "The distinct values of a field, in the order of their first appearance.");
