#include "base/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/same_time.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

struct config {
    struct kap_strings on;
    struct kap_str delimiter;
    int64_t tolerance_ns;
    bool drop_field_name;
};

struct state {
    const struct config *cfg;
    const struct kap_sym **on;
};

/* The flat point of one time as it grows. Its fields' text lies in an arena that is reset with each point. */
struct group {
    bool timed; /* time_ns is set */
    bool open;  /* points of this time came */
    int64_t time_ns;
    const struct kap_sym *name;
    struct kap_field_buf fields;
    struct kap_arena *text;
    size_t charged;
    struct kap_same_time near; /* with a tolerance: points until it is known which go together */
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

static void charge(struct kap_node *n, struct group *g)
{
    const size_t bytes = g->fields.cap * sizeof *g->fields.v + (g->text ? kap_arena_bytes(g->text) : 0);
    kap_node_charge(n, (int64_t)bytes - (int64_t)g->charged);
    g->charged = bytes;
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    struct group *g = gs;
    kap_same_time_done(&g->near, n);
    kap_field_buf_done(&g->fields);
    kap_arena_free(g->text);
    g->text = NULL;
    charge(n, g);
}

static void clear(struct group *g)
{
    g->open = false;
    g->fields.n = 0;
    if (g->text)
        kap_arena_reset(g->text);
}

/* The first part of the field names; false: a tag is missing. */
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

static void add(struct kap_node *n, const struct state *s, struct group *g, const struct kap_point *p)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    g->open = true;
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

static struct kap_point flat(const struct group *g, struct kap_group *kg)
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
    const struct kap_point q = flat(g, kg);
    if (q.nfields)
        kap_emit_point(n, &q);
    clear(g);
}

/* ---- with a tolerance ---- */

struct near {
    struct kap_node *n;
    const struct state *s;
    struct group *g;
    struct kap_group *kg;
    bool in_batch;
};

static bool differ(void *ctx, const struct kap_point *a, const struct kap_point *b)
{
    const struct state *s = ((struct near *)ctx)->s;
    for (size_t i = 0; i < s->cfg->on.n; i++)
        if (!kap_str_eq(*kap_tags_get(a->tags, s->on[i]), *kap_tags_get(b->tags, s->on[i])))
            return true;
    return false;
}

static void flatten_near(void *ctx, const struct kap_message *v, size_t count, int64_t time_ns)
{
    const struct near *near = ctx;
    struct group *g = near->g;
    clear(g);
    g->timed = true;
    g->time_ns = time_ns;
    for (size_t i = 0; i < count; i++)
        add(near->n, near->s, g, v[i].point);
    const struct kap_point q = flat(g, near->kg);
    if (q.nfields && near->in_batch)
        kap_emit_batch_point(near->n, &q);
    else if (q.nfields)
        kap_emit_point(near->n, &q);
    clear(g);
}

static void pass_near(struct near *near, int64_t time_ns)
{
    kap_same_time_pass(&near->g->near, near->n, time_ns, near->s->cfg->tolerance_ns,
                       &(struct kap_same_time_fns){ differ, flatten_near, near });
}

/* A point without the tags is dropped, but its time counts. */
static void add_near(struct near *near, const struct kap_point *p)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    if (add_prefix(near->n, near->s, p, &name))
        kap_same_time_add(&near->g->near, near->n, p, near->s->cfg->tolerance_ns,
                          &(struct kap_same_time_fns){ differ, flatten_near, near });
    else
        pass_near(near, p->time_ns);
}

/* ---- messages ---- */

static void point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct group *g = gs;
    const int64_t t_ns = kap_time_round(p->time_ns, s->cfg->tolerance_ns);
    if (!g->name)
        g->name = p->name;
    if (g->timed && t_ns != g->time_ns && g->open)
        emit_flat(n, g, p->group);
    if (s->cfg->tolerance_ns && !g->open) { /* it is open when a snapshot had points */
        add_near(&(struct near){ n, s, g, p->group, false }, p);
    } else {
        g->timed = true;
        g->time_ns = t_ns;
        add(n, s, g, p);
    }
    charge(n, g);
}

static void pass_time(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int64_t time_ns)
{
    const struct state *s = state;
    struct group *g = gs;
    if (g->open && kap_time_round(time_ns, s->cfg->tolerance_ns) > g->time_ns)
        emit_flat(n, g, kg);
    pass_near(&(struct near){ n, s, g, kg, false }, time_ns);
}

/* Points that may still be separated are a tag of the flat one: servers that do not know the tag use the flat one. */
static int64_t passed(const struct state *s, const struct group *g, int64_t time_ns)
{
    const int64_t passed_ns = kap_same_time_passed(g ? &g->near : NULL, time_ns, s->cfg->tolerance_ns);
    return g && g->open ? KAP_MIN(passed_ns, g->time_ns) : passed_ns;
}

static void barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    pass_time(n, state, gs, b->group, b->time_ns);
    kap_emit_barrier(n, &(struct kap_barrier){ passed(state, gs, b->time_ns), b->group });
}

static void progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    struct kap_progress out = *p;
    void *g;
    kap_progress_groups(n, state, gs, p, pass_time);
    out.time_ns = passed(state, gs, p->time_ns);
    for (uint32_t i = 0; !p->group && kap_node_next_group(n, &i, NULL, &g);)
        out.time_ns = passed(state, g, out.time_ns);
    kap_emit_progress(n, &out);
}

static void begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct group *g = gs;
    struct kap_batch_begin nb = *b;
    nb.size_hint = 0;
    clear(g);
    g->name = b->name;
    g->timed = false;
    kap_emit_begin(n, &nb);
}

static void batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct group *g = gs;
    const int64_t t_ns = kap_time_round(p->time_ns, s->cfg->tolerance_ns);
    if (s->cfg->tolerance_ns) {
        add_near(&(struct near){ n, s, g, p->group, true }, p);
        return;
    }
    if (g->timed && t_ns != g->time_ns && g->open) {
        const struct kap_point q = flat(g, p->group);
        if (q.nfields)
            kap_emit_batch_point(n, &q);
        clear(g);
    }
    g->timed = true;
    g->time_ns = t_ns;
    add(n, s, g, p);
}

static void end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct group *g = gs;
    pass_near(&(struct near){ n, state, g, b->group, true }, INT64_MAX);
    if (g->open) {
        const struct kap_point q = flat(g, b->group);
        if (q.nfields)
            kap_emit_batch_point(n, &q);
        clear(g);
    }
    kap_emit_end(n, b);
    charge(n, g);
}

/* Points that may yet go apart are a tag of the flat one: servers that do not know of it go on with the flat one. */
#define POINTS_TAG "\1points"

static const struct kap_tags *points_tag(const struct kap_same_time *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_snap w = kap_snap_writer(&b, 1);
    kap_snap_u64(&w, s->n);
    for (size_t i = 0; i < s->n; i++)
        kap_snap_point(&w, s->v[i].point);
    return kap_tags_new(&(struct kap_tag){ kap_sym_c(POINTS_TAG), kap_buf_str(&b) }, 1);
}

static enum kap_status load_points(struct kap_node *n, const struct state *s, struct group *g, struct kap_str data,
                                   struct kap_error *err)
{
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
        struct kap_point *p = kap_snap_get_point(&r, kap_node_groups(n));
        if (!p)
            break;
        kap_same_time_load(&g->near, n, p, s->cfg->tolerance_ns);
        kap_point_free(kap_node_groups(n), p);
    }
    return kap_snap_end(&r, err);
}

static void save(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    const struct group *g = gs;
    struct group one = { 0 }; /* of all that is held */
    if (!kg || (!g->timed && !g->near.n))
        return;
    for (size_t i = 0; i < g->near.n; i++)
        add(n, s, &one, g->near.v[i].point);
    if (g->near.n) {
        one.name = g->name;
        one.time_ns = kap_time_round(g->near.v[0].point->time_ns, s->cfg->tolerance_ns);
    }
    const struct kap_tags *tags = g->near.n ? points_tag(&g->near) : kap_tags_ref(kg->tags);
    struct kap_snap w = kap_snap_writer(out, 1);
    struct kap_point q = flat(g->near.n ? &one : g, kg);
    q.tags = tags;
    kap_snap_u64(&w, g->near.n ? one.open : g->open);
    kap_snap_point(&w, &q);
    kap_tags_unref(tags);
    kap_field_buf_done(&one.fields);
    kap_arena_free(one.text);
}

static enum kap_status load(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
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
        g->timed = true;
        g->open = is_open;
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
        charge(n, g);
    }
    return kap_snap_end(&r, err);
}

static void init(void *config)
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
    .holds = "points of the same time are gathered until a later one comes",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_flatten,
    .close = close_flatten,
    .group_close = group_close,
    .point = point,
    .begin = begin,
    .batch_point = batch_point,
    .end = end,
    .barrier = barrier,
    .progress = progress,
    .save = save,
    .load = load,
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
    .init = init,
    .props = props,
    .run = &run,
};
