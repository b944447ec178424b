/* The flatten node: merges the points of a group that have the same time into one *flat point*. The values of the on()
 * tags become part of the field names. With on('host'), for example, the field "used" of host "a" becomes "a.used". The
 * callbacks are those of stream/runtime/node.h.
 *
 * Without a tolerance, each point is added to the flat point at once, which is emitted when another time arrives. With
 * a tolerance, points first wait in a struct kap_same_time until it is known which of them belong together. */
#include "base/memory/mem.h"
#include "stream/nodes/join/same_time.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

/* The properties of the node. The table `props` documents them. */
struct config {
    struct kap_strings on;
    struct kap_str delimiter;
    int64_t tolerance_ns;
    bool drop_field_name;
};

/* Node-wide state, with the interned names of the on() tags. */
struct state {
    const struct config *cfg;
    const struct kap_sym **on;
};

/* Group state: the flat point that is being built. */
struct group {
    /* `time_ns` is set. */
    bool has_time;
    /* Points of that time have arrived, and are not emitted yet. */
    bool is_open;
    int64_t time_ns;
    /* The measurement of flat points. */
    const struct kap_sym *name;
    struct kap_field_buf fields;
    /* Holds the string values of `fields`, and is reset for each flat point. It is NULL before the first string. */
    struct kap_arena *text;
    /* The bytes that are charged to the node for this group. */
    size_t charged;
    /* With a tolerance: the points that wait until it is known which belong together. */
    struct kap_same_time waiting;
};

static enum kap_status open_flatten(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    s->on = KAP_ARRAY(const struct kap_sym *, s->cfg->on.n + 1);
    for (size_t i = 0; i < s->cfg->on.n; i++)
        s->on[i] = kap_sym(s->cfg->on.v[i]);
    return KAP_OK;
}

static void close_flatten(struct kap_node *n, void *state)
{
    kap_free(((struct state *)state)->on);
}

/* Updates the memory that is charged to the node for the group. */
static void update_charge(struct kap_node *n, struct group *g)
{
    const size_t bytes = g->fields.cap * sizeof *g->fields.v + (g->text ? kap_arena_bytes(g->text) : 0);
    kap_node_charge(n, (int64_t)bytes - (int64_t)g->charged);
    g->charged = bytes;
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    struct group *g = gs;
    kap_same_time_done(&g->waiting, n);
    kap_field_buf_done(&g->fields);
    kap_arena_free(g->text);
    g->text = NULL;
    update_charge(n, g);
}

static void clear_flat_point(struct group *g)
{
    g->is_open = false;
    g->fields.n = 0;
    if (g->text)
        kap_arena_reset(g->text);
}

/* Appends the values of the on() tags to `name`, as the first part of the field names. If a tag is missing, it reports
 * a node error and returns false. */
static bool add_prefix(struct kap_node *n, const struct state *s, const struct kap_point *p, struct kap_buf *name)
{
    for (size_t i = 0; i < s->cfg->on.n; i++) {
        const struct kap_str *tag = kap_tags_get(p->tags, s->on[i]);
        if (!tag) {
            kap_node_error(n, p->group, "point missing tag for flatten operation: tag %s is missing from point",
                           s->on[i]->s);
            return false;
        }
        if (i > 0)
            kap_buf_add(name, s->cfg->delimiter);
        kap_buf_add(name, *tag);
    }
    return true;
}

/* Adds the fields of a point to the flat point, under their new names. */
static void merge_point(struct kap_node *n, const struct state *s, struct group *g, const struct kap_point *p)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    g->is_open = true;
    if (!add_prefix(n, s, p, &name))
        return;
    const size_t prefix = name.n, expected = (size_t)g->fields.n + p->nfields;
    for (uint32_t i = 0; i < p->nfields; i++) {
        name.n = prefix;
        if (!s->cfg->drop_field_name) {
            if (prefix)
                kap_buf_add(&name, s->cfg->delimiter);
            kap_buf_add(&name, kap_sym_str(p->fields[i].key));
        }
        struct kap_value v = p->fields[i].v;
        if (v.type == KAP_STRING) {
            if (!g->text)
                g->text = kap_arena_new();
            v.s = kap_arena_str(g->text, v.s);
        }
        kap_field_buf_set(&g->fields, kap_sym(kap_buf_str(&name)), v);
    }
    if (g->fields.n < expected)
        kap_node_note_dropped(n, 1, "a value was replaced by another one with the same time and name");
}

/* Returns the flat point, which borrows its fields from the group state. */
static struct kap_point get_flat_point(const struct group *g, struct kap_group *kg)
{
    return (struct kap_point){
        .time_ns = g->time_ns,
        .db = kap_sym_empty,
        .rp = kap_sym_empty,
        .name = g->name,
        .tags = kg->tags,
        .group = kg,
        .nfields = g->fields.n,
        .fields = g->fields.v,
    };
}

static void emit_flat(struct kap_node *n, struct group *g, struct kap_group *kg)
{
    const struct kap_point q = get_flat_point(g, kg);
    if (q.nfields)
        kap_emit_point(n, &q);
    clear_flat_point(g);
}

/* --- Merging with a tolerance --- */

/* The context for the callbacks of same_time.h. */
struct near_context {
    struct kap_node *n;
    const struct state *s;
    struct group *g;
    struct kap_group *kg;
    /* Flat points are emitted as points of a batch. */
    bool in_batch;
};

/* Returns true if the points differ in one of the on() tags. */
static bool has_other_tags(void *ctx, const struct kap_point *a, const struct kap_point *b)
{
    const struct state *s = ((struct near_context *)ctx)->s;
    for (size_t i = 0; i < s->cfg->on.n; i++)
        if (!kap_str_eq(*kap_tags_get(a->tags, s->on[i]), *kap_tags_get(b->tags, s->on[i])))
            return true;
    return false;
}

/* Emits one flat point for `count` points that belong together, with the time `time_ns`. */
static void flatten_near(void *ctx, const struct kap_message *v, size_t count, int64_t time_ns)
{
    const struct near_context *near = ctx;
    struct group *g = near->g;
    clear_flat_point(g);
    g->has_time = true;
    g->time_ns = time_ns;
    for (size_t i = 0; i < count; i++)
        merge_point(near->n, near->s, g, v[i].point);
    const struct kap_point q = get_flat_point(g, near->kg);
    if (q.nfields && near->in_batch)
        kap_emit_batch_point(near->n, &q);
    else if (q.nfields)
        kap_emit_point(near->n, &q);
    clear_flat_point(g);
}

/* Emits the waiting points that are complete, given that nothing older than `time_ns` will arrive. */
static void advance_near_time(struct near_context *near, int64_t time_ns)
{
    kap_same_time_advance(&near->g->waiting, near->n, time_ns, near->s->cfg->tolerance_ns,
                          &(struct kap_same_time_fns){ has_other_tags, flatten_near, near });
}

/* Adds a point to those that wait. A point without the on() tags is dropped, but still advances the time. */
static void add_near(struct near_context *near, const struct kap_point *p)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    if (add_prefix(near->n, near->s, p, &name))
        kap_same_time_add(&near->g->waiting, near->n, p, near->s->cfg->tolerance_ns,
                          &(struct kap_same_time_fns){ has_other_tags, flatten_near, near });
    else
        advance_near_time(near, p->time_ns);
}

/* --- Processing messages --- */

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct group *g = gs;
    const int64_t t_ns = kap_time_round(p->time_ns, s->cfg->tolerance_ns);
    if (!g->name)
        g->name = p->name;
    if (g->has_time && t_ns != g->time_ns && g->is_open)
        emit_flat(n, g, p->group);
    /* With a tolerance, a flat point is open only if it was loaded from a snapshot. */
    if (s->cfg->tolerance_ns && !g->is_open) {
        add_near(&(struct near_context){ n, s, g, p->group, false }, p);
    } else {
        g->has_time = true;
        g->time_ns = t_ns;
        merge_point(n, s, g, p);
    }
    update_charge(n, g);
}

/* Emits the flat points that are complete, given that nothing older than `time_ns` will arrive. */
static void advance_time(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int64_t time_ns)
{
    const struct state *s = state;
    struct group *g = gs;
    if (g->is_open && kap_time_round(time_ns, s->cfg->tolerance_ns) > g->time_ns)
        emit_flat(n, g, kg);
    advance_near_time(&(struct near_context){ n, s, g, kg, false }, time_ns);
}

/* Returns the time before which the group will emit nothing more, given that nothing older than `time_ns` will arrive.
 * `g` is NULL for a group without state. */
static int64_t compute_output_time(const struct state *s, const struct group *g, int64_t time_ns)
{
    const int64_t passed_ns = kap_same_time_output_progress(g ? &g->waiting : NULL, time_ns, s->cfg->tolerance_ns);
    return g && g->is_open ? KAP_MIN(passed_ns, g->time_ns) : passed_ns;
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
    struct group *g = gs;
    struct kap_batch_begin nb = *b;
    nb.size_hint = 0;
    clear_flat_point(g);
    g->name = b->name;
    g->has_time = false;
    kap_emit_begin(n, &nb);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct group *g = gs;
    const int64_t t_ns = kap_time_round(p->time_ns, s->cfg->tolerance_ns);
    if (s->cfg->tolerance_ns) {
        add_near(&(struct near_context){ n, s, g, p->group, true }, p);
        return;
    }
    if (g->has_time && t_ns != g->time_ns && g->is_open) {
        const struct kap_point q = get_flat_point(g, p->group);
        if (q.nfields)
            kap_emit_batch_point(n, &q);
        clear_flat_point(g);
    }
    g->has_time = true;
    g->time_ns = t_ns;
    merge_point(n, s, g, p);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct group *g = gs;
    advance_near_time(&(struct near_context){ n, state, g, b->group, true }, INT64_MAX);
    if (g->is_open) {
        const struct kap_point q = get_flat_point(g, b->group);
        if (q.nfields)
            kap_emit_batch_point(n, &q);
        clear_flat_point(g);
    }
    kap_emit_end(n, b);
    update_charge(n, g);
}

/* A snapshot holds one flat point. Points that wait with a tolerance may still go into different flat points, so they
 * are also encoded in this tag of it. */
#define POINTS_TAG "\1points"

/* Returns a new tag set with only POINTS_TAG, whose value is the encoded waiting points. */
static const struct kap_tags *make_points_tag(const struct kap_same_time *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_snap w = kap_snap_writer(&b, 1);
    kap_snap_u64(&w, s->n);
    for (size_t i = 0; i < s->n; i++)
        kap_snap_point(&w, s->v[i].point);
    return kap_tags_new(&(struct kap_tag){ kap_sym_c(POINTS_TAG), kap_buf_str(&b) }, 1);
}

/* Restores the waiting points from the value of POINTS_TAG. */
static enum kap_status load_points(struct kap_node *n, const struct state *s, struct group *g, struct kap_str data,
                                   struct kap_error *err)
{
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
        struct kap_point *p = kap_snap_get_point(&r, kap_node_groups(n));
        if (!p)
            break;
        kap_same_time_load(&g->waiting, n, p, s->cfg->tolerance_ns);
        kap_point_free(kap_node_groups(n), p);
    }
    return kap_snap_end(&r, err);
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    const struct group *g = gs;
    struct group merged = { 0 }; /* A flat point of all waiting points. */
    if (!kg || (!g->has_time && !g->waiting.n))
        return;
    for (size_t i = 0; i < g->waiting.n; i++)
        merge_point(n, s, &merged, g->waiting.v[i].point);
    if (g->waiting.n) {
        merged.name = g->name;
        merged.time_ns = kap_time_round(g->waiting.v[0].point->time_ns, s->cfg->tolerance_ns);
    }
    const struct kap_tags *tags = g->waiting.n ? make_points_tag(&g->waiting) : kap_tags_ref(kg->tags);
    struct kap_snap w = kap_snap_writer(out, 1);
    struct kap_point q = get_flat_point(g->waiting.n ? &merged : g, kg);
    q.tags = tags;
    kap_snap_u64(&w, g->waiting.n ? merged.is_open : g->is_open);
    kap_snap_point(&w, &q);
    kap_tags_unref(tags);
    kap_field_buf_done(&merged.fields);
    kap_arena_free(merged.text);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    struct group *g = gs;
    if (!kg || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    const bool is_open = kap_snap_get_u64(&r) != 0;
    struct kap_point *p = kap_snap_get_point(&r, kap_node_groups(n));
    const struct kap_str *points = p ? kap_tags_get(p->tags, kap_sym_c(POINTS_TAG)) : NULL;
    if (p)
        g->name = p->name;
    if (points) {
        const enum kap_status st = load_points(n, state, g, *points, err);
        kap_point_free(kap_node_groups(n), p);
        return st;
    }
    if (p) {
        g->has_time = true;
        g->is_open = is_open;
        g->time_ns = p->time_ns;
        for (uint32_t i = 0; i < p->nfields; i++) {
            struct kap_value v = p->fields[i].v;
            if (v.type == KAP_STRING) {
                if (!g->text)
                    g->text = kap_arena_new();
                v.s = kap_arena_str(g->text, v.s);
            }
            kap_field_buf_add(&g->fields, p->fields[i].key, v);
        }
        kap_point_free(kap_node_groups(n), p);
        update_charge(n, g);
    }
    return kap_snap_end(&r, err);
}

static void init_config(void *config)
{
    ((struct config *)config)->delimiter = KAP_STR(".");
}

static enum kap_status set_drop(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                struct kap_error *err)
{
    struct config *c = config;
    c->drop_field_name = true;
    if (nargs == 0)
        return KAP_OK;
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_BOOL, "dropOriginalFieldName", err));
    c->drop_field_name = args[0].value.b;
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRINGS, struct config, on, "on", NULL,
                "The tags whose values, in this order, form the first parts of the new field names. Required. Points "
                "that lack one of them are dropped and counted as errors. The tags themselves are removed."),
    KAP_PROP_AT(STRING, struct config, delimiter, "delimiter", NULL,
                "The text between the parts of a field name; \".\" by default."),
    KAP_PROP_AT(DURATION, struct config, tolerance_ns, "tolerance", NULL,
                "Points whose times differ by less than this are merged; 0s by default. Points whose times round to "
                "the same multiple of it are merged first, then the remaining ones. The result has the rounded time."),
    { .kind = KAP_PROP_CALL,
      .name = "dropOriginalFieldName",
      .signature = "(drop ...bool)",
      .set = set_drop,
      .doc = "Omits the old field name from the new one. For points with one field; of several fields the last one "
             "remains." },
    { 0 },
};

static const struct kap_node_run run = {
    .wait_reason = "points of the same time are gathered until a later one comes",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_flatten,
    .close = close_flatten,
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

const struct kap_node_type kap_node_flatten = {
    .name = "flatten",
    .kind = "flatten",
    .doc = "Merges the points of a group that have the same time into one point. The values of tags become parts of "
           "field names.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .init = init_config,
    .props = props,
    .run = &run,
};
