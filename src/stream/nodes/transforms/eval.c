/* The eval node: computes new fields and tags from lambda expressions. The expressions are evaluated in order, and may
 * read the results of earlier ones. The callbacks are those of stream/runtime/node.h.
 *
 * A point takes one of three paths, which give the same result:
 * - The general path looks up each output field by its name.
 * - Nearly all points have the same field names as the one before. After the general path the node therefore makes a
 *   *plan*, which says by index where each output field comes from, and uses it for the following points that fit it.
 * - on_rows() evaluates many points at once, column by column. */
#include "base/memory/mem.h"
#include "stream/runtime/columns.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/services.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

/* The arguments and properties of the node. The table `props` documents the properties. */
struct config {
    const struct kap_expr **lambdas;
    size_t nlambdas;
    struct kap_strings as, tags, keep;
    bool has_keep; /* The script calls keep(), with or without names. */
};

/* The place from which an output field is copied. */
struct source {
    /* The value is the result of an expression, and not a field of the input. */
    bool is_result;
    /* The index of that expression or field. */
    uint32_t index;
};

/* The plan for points whose fields have the keys `in`, in this order. It does not apply to a point with a tag that has
 * the name of a field or result that an expression reads. */
struct plan {
    bool is_usable;
    /* A filter for such tags, with the name_bit() of each field or result that an expression reads. */
    uint64_t name_bits;
    /* The keys of the input fields. */
    const struct kap_sym **in;
    uint32_t nin, cap_in;
    /* The source of each field in the `out` buffer of the state. */
    struct source *out;
    uint32_t cap_out;
};

/* A compiled expression, and the name of its result. */
struct expression {
    struct kap_lambda *lambda;
    const struct kap_sym *as;
    bool is_tag, is_read_later; /* The result becomes a tag; a later expression reads the result. */
};

/* Node-wide state. */
struct state {
    const struct config *cfg;
    struct plan plan;
    struct expression *exprs;
    /* The interned names of keep(). */
    const struct kap_sym **keep;
    /* At least one expression has a state, as with sigma(). */
    bool is_stateful;
    /* The fields and tags of the point that is being emitted. With a plan, the keys of `out` stay from one point to the
     * next. */
    struct kap_field_buf out;
    struct kap_tag_buf tags;
    /* The result of each expression. Its key is the name under which later expressions read it, or NULL if they do
     * not. */
    struct kap_field *results;
};

/* Group state. */
struct group {
    struct kap_lambda_state **lambdas; /* The state of each expression, or NULL if no expression has one. */
};

static void close_eval(struct kap_node *n, void *state)
{
    struct state *s = state;
    for (size_t i = 0; s->exprs && i < s->cfg->nlambdas; i++)
        kap_lambda_free(s->exprs[i].lambda);
    kap_free(s->exprs);
    kap_free(s->results);
    kap_free(s->keep);
    kap_free(s->plan.in);
    kap_free(s->plan.out);
    kap_field_buf_done(&s->out);
    kap_tag_buf_done(&s->tags);
}

static enum kap_status open_eval(struct kap_node *n, void *state, struct kap_error *err)
{
    const struct config *c = kap_node_config(n);
    struct state *s = state;
    s->cfg = c;
    s->exprs = KAP_ARRAY(struct expression, c->nlambdas);
    s->results = KAP_ARRAY(struct kap_field, c->nlambdas);
    s->keep = KAP_ARRAY(const struct kap_sym *, c->keep.n + 1);
    for (size_t i = 0; i < c->nlambdas; i++) {
        struct expression *x = &s->exprs[i];
        if (kap_lambda_borrow(c->lambdas[i], NULL, &x->lambda, err) != KAP_OK) {
            close_eval(n, state);
            return kap_wrap(err, "Failed to compile %zu expression", i);
        }
        s->is_stateful |= kap_lambda_stateful(x->lambda);
        x->as = kap_sym(c->as.v[i]);
        const struct kap_sym *const *refs = NULL;
        const size_t nrefs = kap_lambda_refs(x->lambda, &refs);
        for (size_t k = 0; k < i; k++)
            s->exprs[k].is_read_later |= kap_syms_has(refs, nrefs, s->exprs[k].as);
        for (size_t t = 0; t < c->tags.n; t++)
            x->is_tag |= kap_str_eq(c->tags.v[t], c->as.v[i]);
    }
    for (size_t i = 0; i < c->keep.n; i++)
        s->keep[i] = kap_sym(c->keep.v[i]);
    return KAP_OK;
}

static void group_open(struct kap_node *n, void *state, void *gs, struct kap_group *g)
{
    const struct state *s = state;
    if (!s->is_stateful)
        return;
    struct group *group = gs;
    group->lambdas = KAP_ARRAY(struct kap_lambda_state *, s->cfg->nlambdas);
    for (size_t i = 0; i < s->cfg->nlambdas; i++)
        group->lambdas[i] = kap_lambda_state_new(s->exprs[i].lambda);
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *g)
{
    const struct state *s = state;
    struct group *group = gs;
    for (size_t i = 0; group->lambdas && i < s->cfg->nlambdas; i++)
        kap_lambda_state_free(group->lambdas[i]);
    kap_free(group->lambdas);
}

/* Makes result i visible to later expressions. If the point has a field or tag of the same name, they read that
 * instead, and its value also replaces the result. */
static void expose_result(struct state *s, size_t i, const struct kap_point *p)
{
    struct kap_field *made = &s->results[i];
    const struct kap_value *own = kap_point_field(p, s->exprs[i].as);
    const struct kap_str *tag = own ? NULL : kap_tags_get(p->tags, s->exprs[i].as);
    made->key = own || tag ? NULL : s->exprs[i].as;
    if (own || tag)
        made->v = own ? *own : kap_value_s(*tag);
}

/* Evaluates all expressions into `s->results`. `planned` says that the point fits the plan, so the keys of the results
 * are still right. */
static enum kap_status evaluate_expressions(struct kap_node *n, struct state *s, struct group *gs,
                                            const struct kap_point *p, bool planned, struct kap_error *err)
{
    struct kap_lambda_env env = kap_lambda_env_point(p);
    env.clock = kap_node_services(n)->clock;
    env.scratch = kap_node_scratch(n);
    env.extra_fields = s->results;
    env.has_distinct_names = planned;
    const size_t nlambdas = s->cfg->nlambdas;
    for (size_t i = 0; i < nlambdas; i++) {
        env.nextra_fields = i;
        const struct expression *x = &s->exprs[i];
        KAP_TRY(kap_lambda_eval(x->lambda, gs->lambdas ? gs->lambdas[i] : NULL, &env, &s->results[i].v, err));
        if (!x->is_read_later || (planned && s->results[i].key))
            continue;
        /* Without a plan the key of the result may change, and the old plan depends on it. */
        s->plan.is_usable = planned;
        expose_result(s, i, p);
    }
    return KAP_OK;
}

/* Returns the last result with this name, or NULL. */
static const struct kap_field *find_result(const struct state *s, const struct kap_sym *name)
{
    for (size_t i = s->cfg->nlambdas; i-- > 0;)
        if (s->exprs[i].as == name)
            return &s->results[i];
    return NULL;
}

/* Returns true if any expression refers to the name. */
static bool is_read(const struct state *s, const struct kap_sym *name)
{
    for (size_t i = 0; i < s->cfg->nlambdas; i++) {
        const struct kap_sym *const *refs = NULL;
        const size_t n = kap_lambda_refs(s->exprs[i].lambda, &refs);
        if (kap_syms_has(refs, n, name))
            return true;
    }
    return false;
}

/* Fills `s->out` with the fields that keep() names. Fails if one of them does not exist. */
static enum kap_status build_kept_fields(struct state *s, const struct kap_point *p, struct kap_error *err)
{
    s->out.n = 0;
    for (size_t i = 0; i < s->cfg->keep.n; i++) {
        const struct kap_field *made = find_result(s, s->keep[i]);
        const struct kap_value *v = made ? &made->v : kap_point_field(p, s->keep[i]);
        if (!v) {
            /* A tag that an expression reads may be kept as a field. */
            const struct kap_str *tag = kap_tags_get(p->tags, s->keep[i]);
            if (!tag || !is_read(s, s->keep[i]))
                return kap_fail(err, KAP_EINVAL, "cannot keep field \"%s\", field does not exist", s->keep[i]->s);
            kap_field_buf_set(&s->out, s->keep[i], kap_value_s(*tag));
            continue;
        }
        kap_field_buf_set(&s->out, s->keep[i], *v);
    }
    return KAP_OK;
}

/* Fills `s->out` with the fields of the emitted point, on the general path. */
static enum kap_status build_fields(struct state *s, const struct kap_point *p, struct kap_error *err)
{
    if (s->cfg->has_keep && s->cfg->keep.n)
        return build_kept_fields(s, p, err);
    if (s->cfg->has_keep)
        kap_field_buf_copy(&s->out, p->fields, p->nfields);
    else
        s->out.n = 0;
    for (size_t i = 0; i < s->cfg->nlambdas; i++)
        if (s->cfg->has_keep || !s->exprs[i].is_tag)
            kap_field_buf_set(&s->out, s->exprs[i].as, s->results[i].v);
    return KAP_OK;
}

/* Stores a new reference to the tags of the emitted point in *ret, or NULL if the point keeps its tags. */
static enum kap_status build_tags(struct state *s, const struct kap_point *p, const struct kap_tags **ret,
                                  struct kap_error *err)
{
    *ret = NULL;
    if (!s->cfg->tags.n)
        return KAP_OK;
    kap_tag_buf_copy(&s->tags, p->tags);
    for (size_t i = 0; i < s->cfg->nlambdas; i++) {
        if (!s->exprs[i].is_tag)
            continue;
        const struct kap_value *v = &find_result(s, s->exprs[i].as)->v;
        if (v->type != KAP_STRING)
            return kap_fail(err, KAP_EINVAL, "result of a tag expression must be of type string, got %s",
                            kap_go_type(v->type));
        kap_tag_buf_set(&s->tags, s->exprs[i].as, v->s);
    }
    *ret = kap_tag_buf_tags(&s->tags);
    return KAP_OK;
}

static uint64_t name_bit(const struct kap_sym *name)
{
    return UINT64_C(1) << (name->hash % 64);
}

/* Returns true if an expression reads the name, and it is a field of the point or an earlier result. */
static __attribute__((noinline)) bool is_read_field(const struct state *s, const struct kap_point *p,
                                                    const struct kap_sym *name)
{
    bool field = kap_point_field(p, name) != NULL;
    for (size_t i = 0; i < s->cfg->nlambdas && !field; i++)
        field = s->exprs[i].is_read_later && s->exprs[i].as == name;
    return field && is_read(s, name);
}

/* Returns true if a tag of the point has the name of a field or result that an expression reads. */
static bool has_read_tag(const struct state *s, const struct kap_point *p)
{
    for (uint32_t i = 0; i < p->tags->n; i++)
        if (s->plan.name_bits & name_bit(p->tags->v[i].key) && is_read_field(s, p, p->tags->v[i].key))
            return true;
    return false;
}

static bool fits_plan(const struct state *s, const struct kap_point *p)
{
    const struct plan *plan = &s->plan;
    if (!plan->is_usable || plan->nin != p->nfields)
        return false;
    const struct kap_field *const fields = p->fields;
    for (uint32_t i = 0, n = plan->nin; i < n; i++)
        if (plan->in[i] != fields[i].key)
            return false;
    return !has_read_tag(s, p);
}

/* Returns the index of the field with this key, or `n` if there is none. */
static uint32_t find_field_index(const struct kap_field *v, size_t n, const struct kap_sym *key)
{
    uint32_t i = 0;
    while (i < n && v[i].key != key)
        i++;
    return i;
}

/* Records in the plan where each field of `s->out` came from. Returns false if one is neither an input field nor a
 * result. */
static bool plan_sources(struct state *s, const struct kap_point *p)
{
    KAP_GROW(s->plan.out, s->plan.cap_out, s->out.n);
    for (uint32_t i = 0; i < s->out.n; i++) {
        const struct kap_field *made = find_result(s, s->out.v[i].key);
        const uint32_t at = made ? (uint32_t)(made - s->results)
                                 : find_field_index(p->fields, p->nfields, s->out.v[i].key);
        if (!made && at == p->nfields)
            return false;
        s->plan.out[i] = (struct source){ made != NULL, at };
    }
    return true;
}

/* Computes the plan's filter `name_bits`. */
static void plan_names(struct state *s, const struct kap_point *p)
{
    s->plan.name_bits = 0;
    for (size_t i = 0; i < s->cfg->nlambdas; i++) {
        const struct kap_sym *const *refs = NULL;
        const size_t n = kap_lambda_refs(s->exprs[i].lambda, &refs);
        for (size_t k = 0; k < n; k++)
            s->plan.name_bits |= is_read_field(s, p, refs[k]) ? name_bit(refs[k]) : 0;
    }
}

/* Makes the plan from a point that the general path has just processed without an error. */
static void make_plan(struct state *s, const struct kap_point *p)
{
    struct plan *plan = &s->plan;
    KAP_GROW(plan->in, plan->cap_in, p->nfields);
    for (uint32_t i = 0; i < p->nfields; i++)
        plan->in[i] = p->fields[i].key;
    plan->nin = p->nfields;
    plan_names(s, p);
    plan->is_usable = !has_read_tag(s, p) && plan_sources(s, p);
}

/* Copies the values of the output fields as the plan says. */
static void copy_planned_fields(struct state *s, const struct kap_point *p)
{
    const struct kap_field *const sources[] = { p->fields, s->results };
    const struct source *from = s->plan.out;
    for (struct kap_field *f = s->out.v, *const end = f + s->out.n; f < end; f++, from++)
        kap_value_set(&f->v, &sources[from->is_result][from->index].v);
}

/* Computes the output point *q. If it has new tags, *new_tags is a reference to them that the caller releases, and
 * otherwise NULL. Returns false if the point is dropped because of an error. */
static bool make_point(struct kap_node *n, struct state *s, struct group *gs, const struct kap_point *p,
                       struct kap_point *q, const struct kap_tags **new_tags)
{
    struct kap_error err;
    const bool planned = fits_plan(s, p);
    *new_tags = NULL;
    enum kap_status status = evaluate_expressions(n, s, gs, p, planned, &err);
    if (status == KAP_OK && planned) {
        copy_planned_fields(s, p);
    } else if (status == KAP_OK) {
        s->plan.is_usable = false; /* The plan depends on `s->out`, which is about to be overwritten. */
        status = build_fields(s, p, &err);
        if (status == KAP_OK)
            make_plan(s, p);
    }
    if (status == KAP_OK)
        status = build_tags(s, p, new_tags, &err);
    if (status == KAP_OK) {
        *q = kap_point_with(p, &s->out);
        if (*new_tags)
            q->tags = *new_tags;
        return true;
    }
    if (!kap_node_graph(n)->quiet)
        kap_node_error(n, p->group, "error evaluating expression: %s", err.msg);
    return false;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct kap_point q;
    const struct kap_tags *new_tags;
    if (!make_point(n, s, gs, p, &q, &new_tags))
        return;
    if (!new_tags) {
        kap_emit_point(n, &q);
        return;
    }
    q.group = kap_regroup(n, p->group, p->name, q.tags);
    kap_emit_point(n, &q);
    kap_group_unref(kap_node_groups(n), q.group);
    kap_tags_unref(new_tags);
}

/* --- Evaluating several points at once --- */

/* The columns for evaluating several points at once. */
struct columns {
    /* `all` has the input fields, followed by the results. `out` has the columns that are emitted. */
    struct kap_rows_field all[KAP_ROWS_FIELDS], out[KAP_ROWS_FIELDS];
    /* For each emitted column, its index in `all`. */
    uint8_t from[KAP_ROWS_FIELDS];
    /* The numbers of emitted columns and of input fields. */
    uint32_t n, nfields;
};

/* Adds column `from` of `all` to the output, in place of an earlier column with the same name. */
static void add_output_column(struct columns *c, uint32_t from)
{
    uint32_t i = 0;
    while (i < c->n && c->all[c->from[i]].key != c->all[from].key)
        i++;
    c->from[i] = (uint8_t)from;
    c->n += i == c->n;
}

/* Chooses the emitted columns, as build_fields() does for one point. Returns false if a name in keep() is neither a
 * field nor a result. */
static bool choose_output_columns(const struct state *s, struct columns *c)
{
    const uint32_t nlambdas = (uint32_t)s->cfg->nlambdas;
    for (size_t i = 0; i < s->cfg->keep.n; i++) {
        uint32_t from = c->nfields + nlambdas;
        while (from > 0 && c->all[from - 1].key != s->keep[i])
            from--;
        if (from == 0)
            return false;
        add_output_column(c, from - 1);
    }
    if (s->cfg->keep.n)
        return true;
    for (uint32_t i = s->cfg->has_keep ? 0 : c->nfields; i < c->nfields + nlambdas; i++)
        add_output_column(c, i);
    return true;
}

/* Determines the columns and their types before anything is evaluated. Returns false if these points have to be
 * processed one by one. */
static bool prepare_rows(const struct state *s, const struct kap_rows *r, struct columns *c)
{
    struct kap_rows seen = *r;
    struct kap_lambda_rows form;
    bool may_fail = false;
    if (s->cfg->tags.n || r->nfields + s->cfg->nlambdas > KAP_ROWS_FIELDS)
        return false;
    c->n = 0;
    c->nfields = r->nfields;
    memcpy(c->all, r->fields, r->nfields * sizeof *c->all);
    seen.fields = c->all;
    for (size_t i = 0; i < s->cfg->nlambdas; i++) {
        const struct expression *x = &s->exprs[i];
        if (!kap_lambda_prepare_rows(x->lambda, &seen, &form))
            return false;
        if (x->is_read_later && (kap_rows_find(r, x->as) >= 0 || kap_rows_has_tag(r, x->as)))
            return false; /* Later expressions would have to read the point's own value instead of the result. */
        may_fail |= form.may_fail;
        c->all[seen.nfields++] = (struct kap_rows_field){ x->as, form.type, KAP_ROWS_LATER, NULL };
    }
    return !(may_fail && s->is_stateful) && choose_output_columns(s, c);
}

static uint32_t on_rows(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r)
{
    const struct state *s = state;
    struct columns c;
    struct kap_lambda_state *states[KAP_ROWS_MAX];
    const struct kap_lambda_env env = { .clock = kap_node_services(n)->clock, .scratch = kap_node_scratch(n) };
    if (!prepare_rows(s, r, &c))
        return 0;
    struct kap_rows seen = *r;
    seen.fields = c.all;
    for (size_t i = 0; i < s->cfg->nlambdas && seen.n; i++) {
        for (uint32_t k = 0; s->is_stateful && k < seen.n; k++)
            states[k] = ((const struct group *)gs[k])->lambdas[i];
        seen.n = kap_lambda_rows_eval(s->exprs[i].lambda, &seen, s->is_stateful ? states : NULL, &env,
                                      &c.all[seen.nfields].v);
        seen.nfields++;
    }
    for (uint32_t i = 0; i < c.n; i++)
        c.out[i] = c.all[c.from[i]];
    seen.fields = c.out;
    seen.nfields = c.n;
    kap_emit_rows(n, &seen);
    return seen.n;
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_batch_begin nb = *b;
    nb.size_hint = 0;
    kap_emit_begin(n, &nb);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_point q;
    const struct kap_tags *new_tags;
    if (!make_point(n, state, gs, p, &q, &new_tags))
        return;
    kap_emit_batch_point(n, &q);
    kap_tags_unref(new_tags);
}

static void visit_expressions(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e),
                              void *ctx)
{
    const struct config *cfg = node->config;
    for (size_t i = 0; i < cfg->nlambdas; i++)
        fn(ctx, cfg->lambdas[i]);
}

static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    const struct config *cfg = node->config;
    for (size_t i = 0; i < cfg->nlambdas; i++)
        kap_columns_add_expr(c, cfg->lambdas[i]);
    for (size_t i = 0; i < cfg->keep.n; i++)
        kap_columns_add(c, kap_sym(cfg->keep.v[i]));
    struct kap_columns below = { 0 };
    kap_columns_below(node, &below);
    c->tags |= below.tags;
    if (cfg->has_keep && !cfg->keep.n) {
        c->all |= below.all;
        for (size_t i = 0; i < below.n; i++)
            kap_columns_add(c, below.names[i]);
    }
    kap_columns_done(&below);
}

/* Saves the group's state of each expression, each with its length in front. */
static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct state *s = state;
    const struct group *group = gs;
    if (!g || !group->lambdas)
        return;
    struct kap_snap w = kap_snap_writer(out, 1);
    for (size_t i = 0; i < s->cfg->nlambdas; i++)
        kap_snap_lambda(&w, group->lambdas[i]);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                  struct kap_error *err)
{
    const struct state *s = state;
    struct group *group = gs;
    if (!g || !group->lambdas || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    for (size_t i = 0; i < s->cfg->nlambdas; i++)
        KAP_TRY(kap_snap_get_lambda(&r, group->lambdas[i], err));
    return kap_snap_end(&r, err);
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    struct config *c = config;
    c->lambdas = KAP_ARENA_ARRAY(arena, const struct kap_expr *, nargs ? nargs : 1);
    for (size_t i = 0; i < nargs; i++) {
        if (args[i].kind != KAP_ARG_LAMBDA)
            return kap_fail(err, KAP_EINVAL, "eval expects lambda expressions, argument %zu is none", i + 1);
        c->lambdas[c->nlambdas++] = args[i].lambda;
    }
    return KAP_OK;
}

static enum kap_status set_keep(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                struct kap_error *err)
{
    struct config *c = config;
    c->has_keep = true;
    return kap_args_strings(&c->keep, arena, args, nargs, "keep", err);
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->as.n != c->nlambdas)
        return kap_fail(
            err, KAP_EINVAL,
            "must specify same number of expressions and .as() names: got %zu as names, and %zu expressions.", c->as.n,
            c->nlambdas);
    for (size_t t = 0; t < c->tags.n; t++) {
        bool found = false;
        for (size_t i = 0; i < c->as.n && !found; i++)
            found = kap_str_eq(c->as.v[i], c->tags.v[t]);
        if (!found)
            return kap_fail(err, KAP_EINVAL, "invalid tag name \"%.*s\", name is not present is .as() names",
                            KAP_STR_ARG(c->tags.v[t]));
    }
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRINGS, struct config, as, "as", NULL,
                "The names of the results, one for each expression, in their order. Required."),
    KAP_PROP_AT(STRINGS, struct config, tags, "tags", NULL,
                "Names of results that become tags instead of fields. Their values must be strings. With another type "
                "the point is dropped, and an error is counted."),
    { .kind = KAP_PROP_CALL,
      .name = "keep",
      .signature = "(fields ...string)",
      .set = set_keep,
      .doc = "The fields of the emitted points: existing ones and results. keep() without names keeps all of them. "
             "Without keep() only the results are emitted. If a named field is missing, the point is dropped, and an "
             "error is counted." },
    { 0 },
};

/* Passes a barrier on, unless the node sets a tag of its group. The points of that group may move to others, for which
 * the barrier does not hold. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    const struct state *s = state;
    for (size_t i = 0; s->cfg->tags.n && i < s->cfg->nlambdas; i++)
        if (s->exprs[i].is_tag && kap_group_has_dim(b->group, s->exprs[i].as))
            return;
    kap_emit_barrier(n, b);
}

static bool sets_tags(const struct kap_graph_node *node)
{
    return ((const struct config *)node->config)->tags.n > 0;
}

static const struct kap_node_run run = {
    .sets_tags = sets_tags,
    .drop_reason = "an expression failed",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_eval,
    .close = close_eval,
    .group_open = group_open,
    .group_close = group_close,
    .point = on_point,
    .rows = on_rows,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .barrier = on_barrier,
    .save = save_state,
    .load = load_state,
    .needed_columns = add_needed_columns,
    .expressions = visit_expressions,
};

const struct kap_node_type kap_node_eval = {
    .name = "eval",
    .kind = "eval",
    .doc = "Computes new fields from expressions. They are evaluated in order, and can use the results of earlier "
           "ones. If an expression fails, the point is dropped, and an error is counted.",
    .signature = "(expressions ...lambda)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .props = props,
    .check = check_config,
    .run = &run,
};
