/* The combine node, which joins a stream with itself. It has k lambda expressions, and gathers the points of a group
 * that have the same time (same_time.h). It then tries every *combination* of k of these points. If each expression is
 * true for a different point of the combination, it emits one point that has the fields and tags of all k, prefixed
 * with the names from as(). */
#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "stream/nodes/join/same_time.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

/* The arguments and properties of the node. The table `props` documents the properties. */
struct config {
    const struct kap_expr **lambdas;
    size_t nlambdas;
    struct kap_strings as;
    struct kap_str delimiter;
    int64_t tolerance_ns, max;
};

/* Node-wide state. */
struct state {
    const struct config *cfg;
    struct kap_lambda **lambdas;
    /* Scratch buffers for the fields and tags of an emitted point. */
    struct kap_field_buf fields;
    struct kap_tag_buf tags;
};

/* Group state. */
struct group {
    /* The measurement of emitted points. */
    const struct kap_sym *name;
    /* The points that wait until no more of their time can arrive. */
    struct kap_same_time points;
    /* The state of each expression. */
    struct kap_lambda_state **lambdas;
};

static void close_combine(struct kap_node *n, void *state)
{
    struct state *s = state;
    for (size_t i = 0; s->lambdas && i < s->cfg->nlambdas; i++)
        kap_lambda_free(s->lambdas[i]);
    kap_free(s->lambdas);
    kap_field_buf_done(&s->fields);
    kap_tag_buf_done(&s->tags);
}

static enum kap_status open_combine(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    s->lambdas = KAP_ARRAY(struct kap_lambda *, s->cfg->nlambdas);
    for (size_t i = 0; i < s->cfg->nlambdas; i++) {
        if (kap_lambda_new(s->cfg->lambdas[i], NULL, &s->lambdas[i], err) != KAP_OK) {
            close_combine(n, state);
            return kap_wrap(err, "Failed to compile %zu expression", i);
        }
    }
    return KAP_OK;
}

static void group_open(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    const struct state *s = state;
    struct group *g = gs;
    g->lambdas = KAP_ARRAY(struct kap_lambda_state *, s->cfg->nlambdas);
    for (size_t i = 0; i < s->cfg->nlambdas; i++)
        g->lambdas[i] = kap_lambda_state_new(s->lambdas[i]);
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    const struct state *s = state;
    struct group *g = gs;
    kap_same_time_done(&g->points, n);
    for (size_t i = 0; i < s->cfg->nlambdas; i++)
        kap_lambda_state_free(g->lambdas[i]);
    kap_free(g->lambdas);
}

/* --- Finding combinations --- */

/* The working data for combining the points of one time. A *slot* is a position in the combination that is being
 * tried. */
struct search {
    struct kap_node *n;
    struct state *s;
    struct group *g;
    struct kap_group *kg;
    /* The points of that time. */
    const struct kap_point **points;
    size_t npoints;
    /* At [expression * npoints + point]: the expression is true for the point. */
    bool *matches;
    /* By slot: the index of its point in `points`. */
    size_t *indices;
    /* By slot: the expression that is assigned to its point, or NO_OWNER. */
    size_t *owner;
    /* By slot: the present search of assign_point() has already tried to reassign it. */
    bool *tried;
    /* By point: the point is in a combination that was emitted. */
    bool *is_used;
    /* By expression: the point that is assigned to it. */
    const struct kap_point **chosen;
};

#define NO_OWNER SIZE_MAX

/* Returns `name` with the prefix of the i-th expression and the delimiter in front. */
static const struct kap_sym *make_prefixed_name(struct state *s, size_t i, const struct kap_sym *name)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_add(&b, s->cfg->as.v[i]);
    kap_buf_add(&b, s->cfg->delimiter);
    kap_buf_add(&b, kap_sym_str(name));
    return kap_sym(kap_buf_str(&b));
}

/* Emits the point that combines those in `a->chosen`. The tags that define the group get no prefix. */
static void emit_combination(const struct search *a)
{
    struct state *s = a->s;
    s->fields.n = 0;
    s->tags.n = 0;
    for (size_t i = 0; i < s->cfg->nlambdas; i++) {
        const struct kap_point *p = a->chosen[i];
        for (uint32_t f = 0; f < p->nfields; f++)
            kap_field_buf_set(&s->fields, make_prefixed_name(s, i, p->fields[f].key), p->fields[f].v);
        for (uint32_t t = 0; t < p->tags->n; t++) {
            const struct kap_tag *tag = &p->tags->v[t];
            const bool dim = kap_syms_has(a->kg->dims->names, a->kg->dims->n, tag->key);
            kap_tag_buf_set(&s->tags, dim ? tag->key : make_prefixed_name(s, i, tag->key), tag->val);
        }
    }
    const struct kap_point q = {
        .time_ns = a->chosen[0]->time_ns,
        .db = kap_sym_empty,
        .rp = kap_sym_empty,
        .name = a->g->name,
        .tags = kap_tag_buf_tags(&s->tags),
        .group = a->kg,
        .nfields = s->fields.n,
        .fields = s->fields.v,
    };
    kap_emit_point(a->n, &q);
    kap_tags_unref(q.tags);
}

/* Returns true if the expression is true for the point in slot `at`. */
static bool matches_slot(const struct search *a, size_t expression, size_t at)
{
    return a->matches[expression * a->npoints + a->indices[at]];
}

/* Assigns to the expression the first free point of the combination for which it is true. If there is none, it tries to
 * move another expression to a different point (an augmenting path of bipartite matching). Returns false if that is
 * impossible. */
static bool assign_point(const struct search *a, size_t expression)
{
    const size_t k = a->s->cfg->nlambdas;
    for (size_t at = 0; at < k; at++)
        if (a->owner[at] == NO_OWNER && matches_slot(a, expression, at)) {
            a->owner[at] = expression;
            return true;
        }
    for (size_t at = 0; at < k; at++) {
        if (a->tried[at] || !matches_slot(a, expression, at))
            continue;
        a->tried[at] = true;
        if (assign_point(a, a->owner[at])) {
            a->owner[at] = expression;
            return true;
        }
    }
    return false;
}

/* Emits the present combination if each expression can be assigned a point of its own. */
static void try_combination(const struct search *a)
{
    const size_t k = a->s->cfg->nlambdas;
    for (size_t at = 0; at < k; at++)
        a->owner[at] = NO_OWNER;
    for (size_t i = 0; i < k; i++) {
        memset(a->tried, 0, k * sizeof *a->tried);
        if (!assign_point(a, i))
            return;
    }
    for (size_t at = 0; at < k; at++) {
        a->chosen[a->owner[at]] = a->points[a->indices[at]];
        a->is_used[a->indices[at]] = true;
    }
    emit_combination(a);
}

/* Returns the binomial coefficient "n choose k", or INT64_MAX if it is very large. `max` is not used. */
static int64_t count_combinations(size_t n, size_t k, int64_t max)
{
    __int128 count = 1;
    for (size_t i = 0; i < k; i++) {
        count = count * (__int128)(n - i) / (__int128)(i + 1);
        if (count > (__int128)INT64_MAX / 2)
            return INT64_MAX;
    }
    return (int64_t)count;
}

/* Advances `indices` to the next combination of k out of n, in lexicographic order. Returns false after the last
 * one. */
static bool next_combination(size_t *indices, size_t n, size_t k)
{
    kap_progress_made();
    size_t i = k;
    while (i > 0 && indices[i - 1] == i - 1 + n - k)
        i--;
    if (i == 0)
        return false;
    indices[i - 1]++;
    for (; i < k; i++)
        indices[i] = indices[i - 1] + 1;
    return true;
}

/* Fills `a->matches`. An expression that fails counts as false. */
static void evaluate_expressions(struct search *a)
{
    struct kap_error err;
    for (size_t p = 0; p < a->npoints; p++) {
        for (size_t i = 0; i < a->s->cfg->nlambdas; i++) {
            bool *match = &a->matches[i * a->npoints + p];
            if (kap_node_predicate(a->n, a->s->lambdas[i], a->g->lambdas[i], a->points[p], match, &err) == KAP_OK)
                continue;
            *match = false;
            kap_node_error(a->n, a->kg, "error evaluating lambda expression: %s", err.msg);
        }
    }
}

/* Tries all combinations of `a->points`, unless there are more than max() allows. */
static void try_all_combinations(struct search *a)
{
    const size_t k = a->s->cfg->nlambdas, n = a->npoints;
    const int64_t max = a->s->cfg->max, count = n < k ? 0 : count_combinations(n, k, max);
    a->matches = KAP_ARRAY(bool, n *k);
    a->indices = KAP_ARRAY(size_t, 2 * k);
    a->owner = a->indices + k;
    a->tried = KAP_ARRAY(bool, k + n);
    a->is_used = a->tried + k;
    a->chosen = KAP_ARRAY(const struct kap_point *, k);
    evaluate_expressions(a);
    if (count > max) {
        kap_node_error(a->n, a->kg,
                       "refusing to perform combination as total combinations %lld exceeds max combinations %lld",
                       (long long)count, (long long)max);
    } else if (count > 0) {
        for (size_t i = 0; i < k; i++)
            a->indices[i] = i;
        do
            try_combination(a);
        while (next_combination(a->indices, n, k));
    }
    for (size_t p = 0; p < n && count <= max; p++)
        if (!a->is_used[p])
            kap_node_note_dropped(a->n, 1, "it fits no combination with the other points of its time");
    kap_free(a->matches);
    kap_free(a->indices);
    kap_free(a->tried);
    kap_free((void *)a->chosen);
}

/* --- Processing messages --- */

/* Combines `n` points that count as having the time `time_ns`. same_time.c calls it when no more such points can
 * arrive. */
static void combine_points(void *ctx, const struct kap_message *v, size_t n, int64_t time_ns)
{
    struct search *a = ctx;
    a->points = KAP_ARRAY(const struct kap_point *, n);
    a->npoints = n;
    for (size_t i = 0; i < n; i++) {
        v[i].point->time_ns = time_ns;
        a->points[i] = v[i].point;
    }
    try_all_combinations(a);
    kap_free((void *)a->points);
}

/* Returns true if the points belong to different series. */
static bool is_other_series(void *ctx, const struct kap_point *a, const struct kap_point *b)
{
    return a->name != b->name || !kap_tags_eq(a->tags, b->tags);
}

static void add_point(struct kap_node *n, struct state *s, struct group *g, const struct kap_point *p)
{
    struct search a = { .n = n, .s = s, .g = g, .kg = p->group };
    kap_same_time_add(&g->points, n, p, s->cfg->tolerance_ns,
                      &(struct kap_same_time_fns){ is_other_series, combine_points, &a });
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct group *g = gs;
    if (!g->name)
        g->name = p->name;
    add_point(n, state, g, p);
}

/* Combines the waiting points that are complete, given that nothing older than `time_ns` will arrive. */
static void advance_time(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int64_t time_ns)
{
    struct state *s = state;
    struct group *g = gs;
    struct search a = { .n = n, .s = s, .g = g, .kg = kg };
    kap_same_time_advance(&g->points, n, time_ns, s->cfg->tolerance_ns,
                          &(struct kap_same_time_fns){ is_other_series, combine_points, &a });
}

/* Returns the time before which the group will emit nothing more, given that nothing older than `time_ns` will arrive.
 * `g` is NULL for a group without state. */
static int64_t compute_output_time(const struct state *s, const struct group *g, int64_t time_ns)
{
    return kap_same_time_output_progress(g ? &g->points : NULL, time_ns, s->cfg->tolerance_ns);
}

static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    advance_time(n, state, gs, b->group, b->time_ns);
    kap_emit_barrier(n, &(struct kap_barrier){ compute_output_time(state, gs, b->time_ns), b->group });
}

static void on_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    struct kap_progress out = *p;
    void *g;
    kap_progress_groups(n, state, gs, p, advance_time);
    out.time_ns = compute_output_time(state, gs, p->time_ns);
    for (uint32_t i = 0; !p->group && kap_node_next_group(n, &i, NULL, &g);)
        out.time_ns = compute_output_time(state, g, out.time_ns);
    kap_emit_progress(n, &out);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    ((struct group *)gs)->name = b->name;
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    add_point(n, state, gs, p);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    advance_time(n, state, gs, b->group, INT64_MAX);
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    const struct group *g = gs;
    if (!kg)
        return;
    struct kap_snap w = kap_snap_writer(out, 1);
    kap_snap_sym(&w, g->name);
    kap_snap_u64(&w, g->points.n > 0);
    kap_snap_i64(&w, g->points.n ? kap_time_round(g->points.v[0].point->time_ns, s->cfg->tolerance_ns) : 0);
    for (size_t i = 0; i < s->cfg->nlambdas; i++)
        kap_snap_lambda(&w, g->lambdas[i]);
    kap_snap_u64(&w, g->points.n);
    for (size_t i = 0; i < g->points.n; i++)
        kap_snap_point(&w, g->points.v[i].point);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    const struct state *s = state;
    struct group *g = gs;
    if (!kg || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    g->name = kap_snap_get_sym(&r);
    (void)kap_snap_get_u64(&r); /* Skips the flag that says whether there are points. */
    (void)kap_snap_get_i64(&r); /* Skips the rounded time of the points. */
    for (size_t i = 0; i < s->cfg->nlambdas; i++)
        KAP_TRY(kap_snap_get_lambda(&r, g->lambdas[i], err));
    for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
        struct kap_point *p = kap_snap_get_point(&r, kap_node_groups(n));
        if (!p)
            break;
        kap_same_time_load(&g->points, n, p, s->cfg->tolerance_ns);
        kap_point_free(kap_node_groups(n), p);
    }
    return kap_snap_end(&r, err);
}

/* --- Node definition --- */

static void init_config(void *config)
{
    struct config *c = config;
    c->delimiter = KAP_STR(".");
    c->max = 1000000;
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct config *c = config;
    c->lambdas = KAP_ARENA_ARRAY(arena, const struct kap_expr *, nargs + 1);
    for (size_t i = 0; i < nargs; i++) {
        if (args[i].kind != KAP_ARG_LAMBDA)
            return kap_fail(err, KAP_EINVAL, "combine expects lambda expressions, argument %zu is none", i + 1);
        c->lambdas[c->nlambdas++] = args[i].lambda;
    }
    return KAP_OK;
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->as.n == 0)
        return kap_fail(err, KAP_EINVAL, "a call to combine.as() is required to specify the output stream prefixes.");
    if (c->as.n != c->nlambdas)
        return kap_fail(err, KAP_EINVAL,
                        "number of prefixes specified by combine.as() must match the number of combine expressions");
    for (size_t i = 0; i < c->as.n; i++) {
        const struct kap_str name = c->as.v[i], d = c->delimiter;
        if (name.n == 0)
            return kap_fail(err, KAP_EINVAL,
                            "must provide a prefix name for the combine node, see .as() property method");
        if (d.n == 0 || memmem(name.p, name.n, d.p, d.n))
            return kap_fail(err, KAP_EINVAL,
                            "cannot use name %.*s as field prefix, it contains the delimiter character %.*s",
                            KAP_STR_ARG(name), KAP_STR_ARG(d));
        for (size_t k = 0; k < i; k++)
            if (kap_str_eq(c->as.v[k], name))
                return kap_fail(err, KAP_EINVAL, "cannot use the same prefix name see .as() property method");
    }
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRINGS, struct config, as, "as", NULL,
                "The prefixes of fields and tags, one for each expression, in their order. Required; they must differ "
                "and not be empty."),
    KAP_PROP_AT(STRING, struct config, delimiter, "delimiter", NULL,
                "The text between prefix and name; \".\" by default."),
    KAP_PROP_AT(
        DURATION, struct config, tolerance_ns, "tolerance", NULL,
        "Points whose times differ by less than this are combined; 0s by default. Points whose times round to the same "
        "multiple of it are combined first, then the remaining ones. The result has the rounded time."),
    KAP_PROP_AT(INT, struct config, max, "max", NULL,
                "The largest number of combinations for the points of one time. If there are more, none is emitted and "
                "an error is counted. This limits time and memory."),
    { 0 },
};

static const struct kap_node_run run = {
    .wait_reason = "points of the same time are gathered until a later one comes",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_combine,
    .close = close_combine,
    .group_open = group_open,
    .group_close = group_close,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .barrier = on_barrier,
    .progress = on_progress,
    .save = save_state,
    .load = load_state,
};

const struct kap_node_type kap_node_combine = {
    .name = "combine",
    .kind = "combine",
    .doc = "Combines the points of one time and group with each other. Each expression must be true for one point of a "
           "combination. Points are taken in the order of their arrival.",
    .signature = "(expressions ...lambda)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_STREAM,
    .config_size = sizeof(struct config),
    .init = init_config,
    .args = parse_args,
    .props = props,
    .check = check_config,
    .run = &run,
};
