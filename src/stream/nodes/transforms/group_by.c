/* The groupBy node: gives its input another grouping. A point of a stream only changes its group. The points of batches
 * are sorted into new batches, one for each new group. A new batch may get points from several incoming batches of the
 * same time, one for each old group. So the new batches are *pending* until a batch of another time begins. The
 * callbacks are those of stream/runtime/node.h. */
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/runtime/columns.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

/* A new batch that is still being filled. */
struct pending_batch {
    /* The new group. A reference is held. */
    struct kap_group *group;
    struct kap_batch batch;
    /* The memory that is charged to the node for the batch. */
    size_t bytes;
    /* The group was deleted, which is reported to the children after its batch. */
    bool is_deleted;
};

/* Node-wide state. */
struct state {
    struct kap_grouper grouper;
    /* Maps the address of each new group to its struct pending_batch, in order of appearance. */
    struct kap_map *pending;
    /* `last_ns` is set. */
    bool has_time;
    /* The time of the pending batches. */
    int64_t last_ns;
    /* The header of the batch that is arriving. Its group is borrowed until the end of the batch. */
    struct kap_batch_begin begin;
};

/* Returns the bytes of the pointer *g as a map key. */
static struct kap_str make_key(struct kap_group *const *g)
{
    return kap_strn((const char *)g, sizeof(struct kap_group *));
}

static enum kap_status open_group_by(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    kap_grouper_open(&s->grouper, kap_node_config(n));
    s->pending = kap_map_new();
    return KAP_OK;
}

static void free_pending(struct kap_node *n, struct pending_batch *pb)
{
    kap_node_charge(n, -(int64_t)pb->bytes);
    kap_batch_clear(kap_node_groups(n), &pb->batch);
    kap_group_unref(kap_node_groups(n), pb->group);
    kap_free(pb);
}

static void close_group_by(struct kap_node *n, void *state)
{
    struct state *s = state;
    void *pb;
    for (size_t i = 0; kap_map_next(s->pending, &i, NULL, &pb);)
        free_pending(n, pb);
    kap_map_free(s->pending);
    kap_grouper_close(&s->grouper);
}

/* Returns the new dimensions for a point with these tags. A grouping by measurement is inherited from the `old`
 * group. */
static struct kap_dims compute_dims(struct state *s, const struct kap_group *old, const struct kap_tags *tags)
{
    struct kap_dims d = kap_grouper_dims(&s->grouper, tags);
    d.by_name |= old->dims->by_name;
    return d;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    const struct kap_dims d = compute_dims(state, p->group, p->tags);
    struct kap_point q = *p;
    q.group = kap_groups_get(kap_node_groups(n), &d, p->name, p->tags);
    if (kap_node_admit_group(n, q.group))
        kap_emit_point(n, &q);
    kap_group_unref(kap_node_groups(n), q.group);
}

/* Advances the time to `t_ns`. If that differs from the time of the pending batches, they are complete, and are
 * emitted. */
static void flush_pending(struct kap_node *n, struct state *s, int64_t t_ns)
{
    if (s->has_time && t_ns == s->last_ns)
        return;
    s->has_time = true;
    s->last_ns = t_ns;
    struct kap_map *pending = s->pending;
    s->pending = kap_map_new();
    kap_node_set_cardinality(n, 0);
    void *v;
    for (size_t i = 0; kap_map_next(pending, &i, NULL, &v);) {
        struct pending_batch *pb = v;
        kap_batch_sort(&pb->batch);
        pb->batch.begin.size_hint = (uint32_t)pb->batch.n;
        kap_emit_batch(n, &pb->batch);
        if (pb->is_deleted)
            kap_emit_delete_group(n, pb->group);
        free_pending(n, pb);
    }
    kap_map_free(pending);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    flush_pending(n, s, b->time_ns);
    s->begin = *b;
}

/* Passes on progress that applies to all groups. The progress of one old group says nothing about the new groups. */
static void on_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    if (p->group)
        return;
    if (kap_node_graph(n)->edge == KAP_EDGE_BATCH)
        flush_pending(n, state, p->time_ns);
    kap_emit_progress(n, p);
}

/* Copies a point into the pending batch of its new group. */
static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    const struct kap_dims d = compute_dims(s, s->begin.group, p->tags);
    struct kap_group *g = kap_groups_get(kap_node_groups(n), &d, s->begin.name, p->tags);
    if (!kap_node_admit_group(n, g)) {
        kap_group_unref(kap_node_groups(n), g);
        return;
    }
    struct pending_batch *pb = kap_map_get(s->pending, make_key(&g));
    if (!pb) {
        pb = KAP_NEW(struct pending_batch);
        pb->group = kap_group_ref(g);
        pb->batch.begin = s->begin;
        pb->batch.begin.group = g;
        kap_map_put(s->pending, make_key(&g), pb);
        kap_node_set_cardinality(n, (int64_t)kap_map_len(s->pending));
    }
    struct kap_point q = *p;
    q.group = g;
    kap_batch_add(&pb->batch, &q);
    const size_t bytes = kap_point_bytes(pb->batch.points[pb->batch.n - 1]) + sizeof(void *);
    pb->bytes += bytes;
    kap_node_charge(n, (int64_t)bytes);
    kap_group_unref(kap_node_groups(n), g);
}

/* Does nothing, so that the end of the incoming batch is not passed on. */
static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
}

static bool is_same_grouping(const struct kap_grouper *g, const struct kap_dims *d)
{
    bool same = !g->has_star && g->dims.n == d->n && (d->by_name || !g->dims.by_name);
    for (uint32_t i = 0; same && i < d->n; i++)
        same = g->dims.names[i] == d->names[i];
    return same;
}

/* Emits pending batches of another time. The barrier itself is passed on only if its group is also a group of the new
 * grouping. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    struct state *s = state;
    if (kap_node_graph(n)->edge == KAP_EDGE_BATCH)
        flush_pending(n, s, b->time_ns);
    if (is_same_grouping(&s->grouper, b->group->dims))
        kap_emit_barrier(n, b);
}

static void on_finish(struct kap_node *n, void *state, int in)
{
    struct state *s = state;
    /* The input has ended, so this makes the next call emit the pending batches whatever their time. */
    s->has_time = false;
    flush_pending(n, s, s->last_ns);
}

static bool on_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    struct pending_batch *pb = kap_map_get(((struct state *)state)->pending, make_key(&g));
    if (pb)
        pb->is_deleted = true;
    else
        kap_emit_delete_group(n, g);
    return true;
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct state *s = state;
    if (g || (!s->has_time && !kap_map_len(s->pending)))
        return;
    struct kap_snap w = kap_snap_writer(out, 1);
    kap_snap_u64(&w, s->has_time);
    kap_snap_i64(&w, s->last_ns);
    kap_snap_u64(&w, kap_map_len(s->pending));
    void *pb;
    for (size_t i = 0; kap_map_next(s->pending, &i, NULL, &pb);)
        kap_snap_batch(&w, &((const struct pending_batch *)pb)->batch);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                  struct kap_error *err)
{
    struct state *s = state;
    if (g || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    s->has_time = kap_snap_get_u64(&r) != 0;
    s->last_ns = kap_snap_get_i64(&r);
    for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
        struct pending_batch *pb = KAP_NEW(struct pending_batch);
        if (!kap_snap_get_batch(&r, kap_node_groups(n), &pb->batch)) {
            kap_free(pb);
            break;
        }
        /* The batch was loaded with a reference to its group, which is taken over. */
        pb->group = pb->batch.begin.group;
        for (size_t i = 0; i < pb->batch.n; i++)
            pb->bytes += kap_point_bytes(pb->batch.points[i]) + sizeof(void *);
        kap_node_charge(n, (int64_t)pb->bytes);
        struct pending_batch *same = kap_map_put(s->pending, make_key(&pb->group), pb);
        if (same)
            free_pending(n, same);
    }
    kap_node_set_cardinality(n, (int64_t)kap_map_len(s->pending));
    return kap_snap_end(&r, err);
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    return kap_group_by_set(config, arena, args, nargs, err);
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    return kap_group_by_check(node->config, err);
}

static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    c->tags = true;
    kap_columns_below(node, c);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(
        FLAG, struct kap_group_by, by_name, "byMeasurement", NULL,
        "Makes the measurement a part of the group, so that points of several measurements are in separate groups."),
    KAP_PROP_AT(STRINGS, struct kap_group_by, exclude, "exclude", NULL,
                "Tags that * does not include: groupBy(*).exclude('host') groups by all tags except host. Without * it "
                "has no effect."),
    { 0 },
};

static const struct kap_group_by *get_grouping(const struct kap_graph_node *node)
{
    return node->config;
}

static const struct kap_node_run run = {
    .grouping = get_grouping,
    .state_size = sizeof(struct state),
    .open = open_group_by,
    .close = close_group_by,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .progress = on_progress,
    .end = on_batch_end,
    .barrier = on_barrier,
    .delete_group = on_delete_group,
    .finish = on_finish,
    .save = save_state,
    .load = load_state,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_group_by = {
    .name = "groupBy",
    .kind = "groupby",
    .doc = "Groups the data by other tags; * stands for all tags. barrier() applies to the groups above it: use it "
           "below groupBy().",
    .signature = "(tags ...string or *)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct kap_group_by),
    .args = parse_args,
    .props = props,
    .check = check_config,
    .run = &run,
};
