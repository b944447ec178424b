/* Implements ranking.h, the accumulator of top() and bottom(). The best points so far are in a binary heap with the
 * worst of them at the root, which a better point replaces. `sign` is 1 for top() and -1 for bottom(). */
#include "stream/nodes/aggregates/ranking.h"
#include "base/memory/mem.h"

#include <inttypes.h>

/* Returns a positive number if `a` ranks above `b`, and otherwise a negative one. For equal values the earlier point
 * ranks higher. */
static int compare_ranks(const struct kap_ranked *a, const struct kap_ranked *b, int sign)
{
    int c = 0;
    if (a->v.type == KAP_INT)
        c = a->v.i < b->v.i ? -1 : a->v.i > b->v.i;
    else
        c = a->v.f < b->v.f ? -1 : a->v.f > b->v.f;
    if (c)
        return c * sign;
    if (a->time_ns != b->time_ns)
        return a->time_ns < b->time_ns ? 1 : -1;
    return a->seq < b->seq ? 1 : -1;
}

/* Frees what an entry owns. */
static void release_entry(struct kap_ranked *x)
{
    kap_tags_unref(x->tags);
    kap_free(x->key);
}

void kap_ranking_reset(void *acc, const struct kap_reduce_config *c, enum kap_type type)
{
    struct kap_ranking *r = acc;
    for (size_t i = 0; i < r->n; i++)
        release_entry(&r->v[i]);
    r->n = 0;
    r->seq = 0;
}

void kap_ranking_to_floats(void *acc)
{
    struct kap_ranking *r = acc;
    for (size_t i = 0; i < r->n; i++)
        r->v[i].v = kap_as_float(r->v[i].v);
}

void kap_ranking_done(void *acc)
{
    struct kap_ranking *r = acc;
    kap_ranking_reset(r, NULL, KAP_MISSING);
    kap_free(r->v);
    *r = (struct kap_ranking){ 0 };
}

static void swap_entries(struct kap_ranked *a, struct kap_ranked *b)
{
    const struct kap_ranked t = *a;
    *a = *b;
    *b = t;
}

/* Moves the last entry up to its position in the heap. */
static void sift_up(struct kap_ranking *r, int sign)
{
    for (size_t i = r->n - 1; i > 0 && compare_ranks(&r->v[i], &r->v[(i - 1) / 2], sign) < 0; i = (i - 1) / 2)
        swap_entries(&r->v[i], &r->v[(i - 1) / 2]);
}

/* Moves the entry at index `i` down to its position in the heap. */
static void sift_down(struct kap_ranking *r, size_t i, int sign)
{
    for (;;) {
        size_t worst = i;
        for (size_t child = 2 * i + 1; child <= 2 * i + 2 && child < r->n; child++)
            if (compare_ranks(&r->v[child], &r->v[worst], sign) < 0)
                worst = child;
        if (worst == i)
            return;
        swap_entries(&r->v[i], &r->v[worst]);
        i = worst;
    }
}

/* Sets the entry's key to the values that the point has for the fields or tags in `names`. Each string is prefixed with
 * its length, so that different lists of values never give the same key. */
static void set_key(struct kap_ranked *x, const struct kap_strings *names, const struct kap_point *p)
{
    struct kap_buf b = { 0 };
    for (size_t i = 0; i < names->n; i++) {
        const struct kap_sym *name = kap_sym(names->v[i]);
        const struct kap_value *v = kap_point_field(p, name);
        const struct kap_str *tag = v ? NULL : kap_tags_get(p->tags, name);
        const struct kap_str text = v && v->type == KAP_STRING ? v->s : tag ? *tag : kap_strn("", 0);
        if (v && v->type != KAP_STRING)
            kap_buf_addf(&b, "%d %" PRIx64 ",", v->type, v->type == KAP_BOOL ? (uint64_t)v->b : (uint64_t)v->i);
        else
            kap_buf_addf(&b, "%zu:%.*s,", text.n, KAP_STR_ARG(text));
    }
    x->key_len = b.n;
    x->key = kap_buf_take(&b);
}

/* Returns the index of the entry with the same key as `x`. Returns `r->n` if there is none, or if `x` has no key. */
static size_t find_key(const struct kap_ranking *r, const struct kap_ranked *x)
{
    size_t i = x->key ? 0 : r->n;
    while (i < r->n && !(r->v[i].key && r->v[i].key_len == x->key_len && memcmp(r->v[i].key, x->key, x->key_len) == 0))
        i++;
    return i;
}

enum kap_reduce_choice kap_ranking_add(struct kap_ranking *r, const struct kap_reduce_config *c, struct kap_value v,
                                       const struct kap_point *p, int sign)
{
    struct kap_ranked x = { .v = v, .time_ns = p->time_ns, .seq = r->seq++, .tags = p->tags };
    if (c->n <= 0)
        return KAP_REDUCE_PASS;
    kap_tags_ref(x.tags);
    if (c->fields_and_tags.n)
        set_key(&x, &c->fields_and_tags, p);
    const size_t same_key_index = find_key(r, &x);
    if (same_key_index == r->n && r->n < (size_t)c->n) {
        KAP_GROW(r->v, r->cap, r->n + 1);
        r->v[r->n++] = x;
        sift_up(r, sign);
        return KAP_REDUCE_PASS;
    }
    /* The new point competes with the entry that has its key, or else with the worst one. */
    const size_t at = same_key_index < r->n ? same_key_index : 0;
    if (compare_ranks(&x, &r->v[at], sign) > 0) {
        swap_entries(&x, &r->v[at]);
        sift_down(r, at, sign);
    }
    release_entry(&x);
    return KAP_REDUCE_PASS;
}

/* Orders the output by time, and for equal times the best entry first. */
static int compare_for_output(const void *a, const void *b, void *sign)
{
    const struct kap_ranked *x = a, *y = b;
    if (x->time_ns != y->time_ns)
        return x->time_ns < y->time_ns ? -1 : 1;
    return -compare_ranks(x, y, *(const int *)sign);
}

void kap_ranking_emit(struct kap_ranking *r, struct kap_results *out, int sign)
{
    if (r->n > 1)
        qsort_r(r->v, r->n, sizeof *r->v, compare_for_output, &sign);
    for (size_t i = 0; i < r->n; i++)
        kap_results_add(out, (struct kap_reduce_result){
                                 .v = r->v[i].v, .has_time = true, .time_ns = r->v[i].time_ns, .tags = r->v[i].tags });
}

void kap_ranking_save(const void *acc, struct kap_snap *w)
{
    const struct kap_ranking *r = acc;
    kap_snap_u64(w, r->seq);
    kap_snap_u64(w, r->n);
    for (size_t i = 0; i < r->n; i++) {
        kap_snap_value(w, &r->v[i].v);
        kap_snap_i64(w, r->v[i].time_ns);
        kap_snap_u64(w, r->v[i].seq);
        kap_snap_tags(w, r->v[i].tags);
        kap_snap_bytes(w, kap_strn(r->v[i].key ? r->v[i].key : "", r->v[i].key_len));
    }
}

void kap_ranking_load(void *acc, struct kap_snap *in)
{
    struct kap_ranking *r = acc;
    r->seq = kap_snap_get_u64(in);
    for (size_t left = kap_snap_get_count(in); left && !in->bad; left--) {
        KAP_GROW(r->v, r->cap, r->n + 1);
        struct kap_ranked *x = &r->v[r->n++];
        x->v = kap_snap_get_value(in);
        x->time_ns = kap_snap_get_i64(in);
        x->seq = kap_snap_get_u64(in);
        x->tags = kap_snap_get_tags(in);
        const struct kap_str key = in->version < 3 ? kap_strn("", 0) : kap_snap_get_bytes(in);
        x->key = key.n ? kap_strndup(key.p, key.n) : NULL;
        x->key_len = key.n;
    }
}

enum kap_status kap_ranking_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                 const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct kap_reduce_config *c = config;
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_INT, c->reducer->name, err));
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_STRING, c->reducer->name, err));
    c->n = args[0].value.i;
    c->field = kap_arena_str(arena, args[1].value.s);
    return kap_args_strings(&c->fields_and_tags, arena, args + 2, nargs - 2, c->reducer->name, err);
}
