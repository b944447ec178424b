/* Implements stats.h, the node stats(). It counts the points that another node (its *source*) emits for each group, and
 * a timer reports the totals at each multiple of the interval (a *tick*). While the source has no groups, the node
 * reports 0 for a *placeholder* group without tags, so that a deadman alert fires even if no data ever arrive. */
#include "stream/nodes/stats.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

struct config {
    /* The node whose output is counted. */
    const struct kap_graph_node *source;
    int64_t interval_ns;
    /* Accepted but without effect: ticks are always multiples of the interval, so that all members have the same
     * ones. */
    bool align;
};

/* The node-wide state. */
struct state {
    uint64_t ticks;        /* Number of ticks since the task started. */
    bool is_resumed;       /* The loaded snapshot continues without a gap, so loading it does not count as a restart. */
    uint64_t ticks_before; /* The `ticks` of the loaded snapshot. */
    bool has_placeholder;  /* The latest report may have been that of the placeholder. */
    bool had_placeholder;  /* The loaded snapshot says that the latest report was that of the placeholder. */
};

/* The state of a group that the source has emitted. */
struct group {
    /* Total number of points. */
    int64_t points;
    /* The group comes from a snapshot, and has had no points since the restart. */
    bool is_silent;
};

/* The ID of the node's timer. */
enum { TICK = 1 };
/* A group that has been silent since one restart is forgotten at the next, but only if there were this many ticks in
 * between. Otherwise the process may have run too briefly to report its silence. */
#define REPORTED_TICKS 3

/* Sets the timer to the next multiple of the interval. */
static void schedule_next_tick(struct kap_node *n)
{
    const struct config *c = kap_node_config(n);
    kap_node_set_timer(n, TICK, kap_time_truncate(kap_node_now(n), c->interval_ns) + c->interval_ns);
}

/* Checks the interval. An error is a warning when the task is defined, and makes its start fail. */
static enum kap_status precheck_config(const struct kap_graph_node *node, struct kap_error *err)
{
    if (((const struct config *)node->config)->interval_ns <= 0)
        return kap_fail(err, KAP_EINVAL, "stats node must have positive interval");
    return KAP_OK;
}

static enum kap_status open_stats(struct kap_node *n, void *state, struct kap_error *err)
{
    const struct config *c = kap_node_config(n);
    KAP_TRY(precheck_config(kap_node_graph(n), err));
    kap_node_watch(n, c->source);
    schedule_next_tick(n);
    return KAP_OK;
}

/* Emits a point whose field "emitted" has the count of a group. */
static void emit_count(struct kap_node *n, struct kap_group *g, int64_t time_ns, int64_t points)
{
    struct kap_field emitted = { .key = kap_sym_c("emitted"), .v = kap_value_i(points) };
    const struct kap_point p = {
        .time_ns = time_ns,
        .db = kap_sym_empty,
        .rp = kap_sym_empty,
        .name = kap_sym_c("stats"),
        .tags = g->tags,
        .group = g,
        .nfields = 1,
        .fields = &emitted,
    };
    kap_emit_point(n, &p);
}

/* Returns a reference to the placeholder group, which has no tags. */
static struct kap_group *get_placeholder(struct kap_node *n)
{
    const struct kap_dims none = { 0 };
    return kap_groups_get(kap_node_groups(n), &none, NULL, kap_tags_empty);
}

/* Reports a count of 0 for a source that has no groups, which is exactly what a deadman has to detect. */
static void report_placeholder(struct kap_node *n, int64_t time_ns)
{
    struct kap_group *g = get_placeholder(n);
    emit_count(n, g, time_ns, 0);
    kap_group_unref(kap_node_groups(n), g);
}

/* Deletes the placeholder in the nodes below, as it gets no further point that could end its alert. Does nothing if the
 * source really has a group without tags. */
static void delete_placeholder(struct kap_node *n)
{
    struct kap_group *g = get_placeholder(n), *kg;
    bool is_real = false;
    void *gs;
    for (uint32_t i = 0; !is_real && kap_node_next_group(n, &i, &kg, &gs);)
        is_real = kg == g;
    if (!is_real)
        kap_emit_delete_group(n, g);
    kap_group_unref(kap_node_groups(n), g);
}

/* Handles a tick: reports the count of each group, or the placeholder if there is no group. */
static void on_timer(struct kap_node *n, void *state, uint64_t id, int64_t now_ns)
{
    const struct config *c = kap_node_config(n);
    struct state *s = state;
    const int64_t time_ns = kap_time_truncate(now_ns, c->interval_ns);
    struct kap_group *kg;
    void *gs;
    bool has_reported = false;
    s->ticks++;
    kap_node_update_watchers(n, c->source);
    for (uint32_t i = 0; kap_node_next_group(n, &i, &kg, &gs); has_reported = true)
        emit_count(n, kg, time_ns, ((const struct group *)gs)->points);
    if (!has_reported)
        report_placeholder(n, time_ns);
    else if (s->has_placeholder)
        delete_placeholder(n);
    s->has_placeholder = !has_reported;
    schedule_next_tick(n);
}

/* Is called when the source has emitted points of a group. */
static void on_source_emitted(struct kap_node *n, void *state, void *gs, int64_t points)
{
    struct group *g = gs;
    g->points += points;
    g->is_silent = false;
}

/* Brings the counts up to date before a snapshot, as the output of a `stream` node is counted only on demand. */
static bool prepare_save(struct kap_node *n, void *state)
{
    kap_node_update_watchers(n, ((const struct config *)kap_node_config(n))->source);
    return true;
}

/* Snapshot versions. Both have the same contents; the higher one says that the latest report was that of the
 * placeholder. */
enum { VERSION = 2, PLACEHOLDER_VERSION = 3 };

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    const struct group *g = gs;
    struct kap_snap w = kap_snap_writer(out, !kg && s->has_placeholder ? PLACEHOLDER_VERSION : VERSION);
    if (kg) {
        kap_snap_i64(&w, g->points);
        kap_snap_byte(&w, g->is_silent);
    } else {
        kap_snap_i64(&w, kap_node_now(n));
        kap_snap_u64(&w, s->ticks);
    }
}

/* Loads the node-wide part of a snapshot. If the counts continue without a gap, the timer is set to the first tick
 * after the snapshot. */
static enum kap_status load_node_state(struct kap_node *n, struct state *s, struct kap_snap *r, struct kap_error *err)
{
    const int64_t interval_ns = ((const struct config *)kap_node_config(n))->interval_ns;
    const int64_t saved_ns = kap_snap_get_i64(r);
    s->ticks_before = kap_snap_get_u64(r);
    s->is_resumed = kap_stats_can_resume(n, kap_node_graph(n), saved_ns);
    s->had_placeholder = r->version == PLACEHOLDER_VERSION;
    /* After a gap the placeholder may have been reported since the snapshot. Loading a group takes this assumption
     * back. */
    s->has_placeholder = s->had_placeholder || !s->is_resumed;
    if (s->is_resumed) {
        s->ticks = s->ticks_before;
        kap_node_set_timer(n, TICK, kap_time_truncate(saved_ns, interval_ns) + interval_ns);
    }
    return kap_snap_end(r, err);
}

/* Loads the node-wide state (if `kg` is NULL) or that of a group. After a restart it marks the group as silent, or
 * forgets it if it was already silent for long enough. */
static enum kap_status load_snapshot(struct kap_node *n, void *state, void *gs, struct kap_group *kg,
                                     struct kap_str data, struct kap_error *err)
{
    struct state *s = state;
    struct group *g = gs;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, PLACEHOLDER_VERSION, err));
    if (!kg)
        return load_node_state(n, s, &r, err);
    s->has_placeholder = s->had_placeholder;
    g->points = kap_snap_get_i64(&r);
    g->is_silent = r.version > 1 && kap_snap_get_byte(&r) != 0;
    if (!s->is_resumed && g->is_silent && s->ticks_before >= REPORTED_TICKS)
        kap_node_forget_group(n, kg);
    else if (!s->is_resumed)
        g->is_silent = true;
    return kap_snap_end(&r, err);
}

/* Returns whether the node emits the same points during crash recovery as it did live. That is not so if it or a node
 * above waits for the clock or a response, or has outputs. The counts would then be too low, and a deadman would raise
 * a false alert. */
static bool emits_in_recovery(const struct kap_graph_node *node)
{
    for (; node->nparents == 1; node = node->parents[0])
        if (kap_plan(node)->emits_async || (node->type->run && node->type->run->on_past != KAP_PAST_RUNS))
            return false;
    return node->type == &kap_node_stream;
}

bool kap_stats_can_resume(const struct kap_node *n, const struct kap_graph_node *stats, int64_t saved_ns)
{
    const struct config *c = stats->config;
    const int64_t now_ns = kap_node_now(n);
    return now_ns >= saved_ns && (now_ns - saved_ns <= c->interval_ns / 100 ||
                                  (kap_node_gets_input_since(n, saved_ns) && emits_in_recovery(c->source)));
}

int64_t kap_stats_interval(const struct kap_graph_node *node)
{
    return node->type == &kap_node_stats ? ((const struct config *)node->config)->interval_ns : 0;
}

const struct kap_graph_node *kap_stats_source(const struct kap_graph_node *node)
{
    return node->type == &kap_node_stats ? ((const struct config *)node->config)->source : NULL;
}

enum kap_status kap_stats_add(struct kap_graph_node *node, int64_t interval_ns, bool align, struct kap_graph_node **ret,
                              struct kap_error *err)
{
    struct kap_graph_node *stats;
    KAP_TRY(kap_graph_add(node->graph, NULL, &kap_node_stats, &stats, err));
    *(struct config *)stats->config = (struct config){ .source = node, .interval_ns = interval_ns, .align = align };
    if (node->nchildren == 0) {
        struct kap_graph_node *noop;
        KAP_TRY(kap_graph_add(node->graph, node, &kap_node_noop, &noop, err));
    }
    *ret = stats;
    return KAP_OK;
}

/* Handles stats(interval) in a script, by adding a stats node for `parent`. */
static enum kap_status expand_stats_call(struct kap_graph_node *parent, const struct kap_arg *args, size_t nargs,
                                         struct kap_graph_node **ret, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_DURATION, "stats", err));
    if (nargs != 1)
        return kap_fail(err, KAP_EINVAL, "stats expects one interval");
    return kap_stats_add(parent, args[0].value.i, false, ret, err);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(FLAG, struct config, align, "align", NULL,
                "Has no effect: the node always emits at multiples of the interval, by the clock of the server, so "
                "that all members of a cluster emit at the same times. Kapacitor 1.5.7 counts from the start of the "
                "task unless this is set."),
    { 0 },
};

static int64_t get_interval_ns(const struct kap_graph_node *node)
{
    return ((const struct config *)node->config)->interval_ns;
}

/* Requests two intervals of past data, from which the node learns the groups, so that a deadman also reports a group
 * that stopped just before the start. A source without parents needs none, as all its points are in one group. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    const struct config *c = node->config;
    if (c->source->nparents == 0)
        return;
    ret->ns = c->interval_ns > INT64_MAX / 2 ? INT64_MAX : 2 * c->interval_ns;
    ret->after = c->source;
}

static const struct kap_node_run run = {
    .on_past = KAP_PAST_STOPS,
    .progress = kap_stop_progress,
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_stats,
    .timer = on_timer,
    .interval_ns = get_interval_ns,
    .lookback = get_lookback,
    .count_emitted = on_source_emitted,
    .prepare_save = prepare_save,
    .save = save_state,
    .load = load_snapshot,
};

const struct kap_node_type kap_node_stats = {
    .name = "stats",
    .kind = "stats",
    .doc = "Emits, at each interval and for each group, the number of points that the node above has emitted.",
    .signature = "(interval duration)",
    .below = KAP_BELOW_ANY,
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_STREAM,
    .config_size = sizeof(struct config),
    .props = props,
    .expand = expand_stats_call,
    .precheck = precheck_config,
    .run = &run,
};
