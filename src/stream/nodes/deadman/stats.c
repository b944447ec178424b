/* Implements stats.h, the node stats(). It counts the points that another node (its *source*) emits for each group, and
 * a timer reports the totals at each multiple of the interval (a *tick*). While the source has no groups, the node
 * reports 0 for a *placeholder* group without tags, so that a deadman alert fires even if no data ever arrive. */
#include "stream/nodes/deadman/stats.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"
#include "stream/nodes/deadman/stats_edits.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"

struct config {
    int64_t interval_ns;
    /* Accepted but without effect: ticks are always multiples of the interval, so that all members have the same
     * ones. */
    bool align;
};

/* The node-wide state. */
struct state {
    uint64_t ticks;          /* Number of ticks since the task started. */
    int64_t opened_ns;       /* When this instance of the task started. */
    int64_t saved_ns;        /* When the loaded snapshot was saved. */
    unsigned adoption_ticks; /* Number of ticks at which the node has looked for alerts to adopt. */
    bool serves_only_alerts; /* No counts leave the task, so those of groups that are about to go may be left out. */
    bool is_vacant;          /* The last group was retired, so the lack of data is intended. */
    bool has_placeholder;    /* The latest report may have been that of the placeholder. */
    bool had_placeholder;    /* The loaded snapshot says that the latest report was that of the placeholder. */
};

/* The IDs of the node's timers. */
enum { TICK = 1, ADOPTION };
/* A renamed task may start before the old one is deleted. So a deadman looks for alerts to adopt before its first
 * ADOPTION_TICKS reports, and once a minute during its first ADOPTION_NS. */
enum { ADOPTION_TICKS = 10 };
#define ADOPTION_NS (10 * KAP_MINUTE)

/* Sets the timer to the next multiple of the interval. */
static void schedule_next_tick(struct kap_node *n)
{
    const struct config *c = kap_node_config(n);
    kap_node_set_timer(n, TICK, kap_time_truncate(kap_node_now(n), c->interval_ns) + c->interval_ns);
}

/* Returns whether the node continues the alerts of an equal deadman. Below a barrier that deletes groups it does not,
 * as the barrier would not know the groups. */
static bool adopts_alerts(const struct kap_node *n)
{
    return kap_node_services(n)->alert_each_inheritable && !kap_plan(n->gn->watched)->ends_groups;
}

static void schedule_adoption(struct kap_node *n, const struct state *s)
{
    if (adopts_alerts(n) && kap_node_now(n) - s->opened_ns < ADOPTION_NS)
        kap_node_set_timer(n, ADOPTION, kap_time_truncate(kap_node_now(n), KAP_MINUTE) + KAP_MINUTE);
}

/* Lets the alert node of a deadman, which is below its derivative node, adopt open alerts. */
static void adopt_alerts(struct kap_node *n)
{
    const struct kap_node *rate = n->nout == 1 ? n->out[0].to : NULL;
    struct kap_node *alert = rate && rate->nout == 1 ? rate->out[0].to : NULL;
    if (alert && alert->run->adopt_alerts)
        alert->run->adopt_alerts(alert, alert->state, n);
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
    struct state *s = state;
    KAP_TRY(precheck_config(kap_node_graph(n), err));
    s->opened_ns = kap_node_now(n);
    s->serves_only_alerts = kap_serves_only_alerts(n->gn);
    kap_node_watch(n, n->gn->watched);
    schedule_adoption(n, s);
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

/* Returns whether the group is about to be retired or replaced, so that a deadman must not report its silence. */
static bool is_leaving(const struct kap_node *n, const struct state *s, const struct kap_group *g)
{
    return s->serves_only_alerts && (kap_succession_has_moved_watch(n, g) || kap_lifecycle_is_retired(n->instance, g));
}

/* Handles a tick: reports the count of each group, or the placeholder if there is no group. */
static void report_counts(struct kap_node *n, struct state *s, int64_t now_ns)
{
    const struct config *c = kap_node_config(n);
    const int64_t time_ns = kap_time_truncate(now_ns, c->interval_ns);
    struct kap_group *kg;
    void *gs;
    bool has_reported = s->is_vacant;
    s->ticks++;
    kap_node_update_watchers(n, n->gn->watched);
    if (adopts_alerts(n) && s->adoption_ticks < ADOPTION_TICKS) {
        s->adoption_ticks++;
        adopt_alerts(n);
    }
    kap_stats_drop_former_groups(n, c->interval_ns);
    for (uint32_t i = 0; kap_node_next_group(n, &i, &kg, &gs); has_reported = true)
        if (!is_leaving(n, s, kg))
            emit_count(n, kg, time_ns, ((const struct kap_stats_group *)gs)->points);
    if (!has_reported)
        report_placeholder(n, time_ns);
    else if (s->has_placeholder)
        delete_placeholder(n);
    s->has_placeholder = !has_reported;
    schedule_next_tick(n);
}

static void on_timer(struct kap_node *n, void *state, uint64_t id, int64_t now_ns)
{
    if (id == TICK) {
        report_counts(n, state, now_ns);
        return;
    }
    adopt_alerts(n);
    schedule_adoption(n, state);
}

static bool on_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    ((struct state *)state)->is_vacant = kap_counter_get(&n->cardinality) == 1 &&
                                         kap_lifecycle_is_retired(n->instance, g);
    kap_emit_delete_group(n, g);
    return true;
}

/* Is called when the source has emitted points of a group. */
static void on_source_emitted(struct kap_node *n, void *state, void *gs, int64_t points)
{
    struct kap_stats_group *g = gs;
    g->points += points;
    g->status = KAP_STATS_CURRENT;
    ((struct state *)state)->is_vacant = false;
}

/* Brings the counts up to date before a snapshot, as the output of a `stream` node is counted only on demand. */
static bool prepare_save(struct kap_node *n, void *state)
{
    kap_node_update_watchers(n, n->gn->watched);
    return true;
}

/* Snapshot versions, which have the same contents. The second says that the latest report was that of the placeholder,
 * and the third that the last group was retired. */
enum { VERSION = 2, PLACEHOLDER_VERSION = 3, VACANT_VERSION = 4 };
/* Is saved in place of the status CURRENT for a group that is being replaced. An edit may end its succession, and must
 * not leave it behind as a dead host. */
enum { SAVED_AS_REPLACED = KAP_STATS_EXCLUDED + 1 };

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    const struct kap_stats_group *g = gs;
    const uint8_t node_version = s->is_vacant ? VACANT_VERSION : s->has_placeholder ? PLACEHOLDER_VERSION : VERSION;
    struct kap_snap w = kap_snap_writer(out, kg ? VERSION : node_version);
    if (kg) {
        kap_snap_i64(&w, g->points);
        const bool is_replaced = g->status == KAP_STATS_CURRENT && kap_succession_has_moved_watch(n, kg);
        kap_snap_byte(&w, is_replaced ? SAVED_AS_REPLACED : (uint8_t)g->status);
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
    const uint64_t ticks = kap_snap_get_u64(r);
    s->saved_ns = saved_ns;
    s->is_vacant = r->version == VACANT_VERSION;
    const bool is_resumed = kap_stats_can_resume(n, kap_node_graph(n), saved_ns);
    s->had_placeholder = r->version == PLACEHOLDER_VERSION;
    /* After a gap the placeholder may have been reported since the snapshot. Loading a group takes this assumption
     * back. */
    s->has_placeholder = s->had_placeholder || !is_resumed;
    if (is_resumed) {
        s->ticks = ticks;
        kap_node_set_timer(n, TICK, kap_time_truncate(saved_ns, interval_ns) + interval_ns);
    }
    return kap_snap_end(r, err);
}

/* Loads the node-wide state (if `kg` is NULL) or that of a group. */
static enum kap_status load_snapshot(struct kap_node *n, void *state, void *gs, struct kap_group *kg,
                                     struct kap_str data, struct kap_error *err)
{
    struct state *s = state;
    struct kap_stats_group *g = gs;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, VACANT_VERSION, err));
    if (!kg)
        return load_node_state(n, s, &r, err);
    s->has_placeholder = s->had_placeholder;
    if (g->is_loaded) { /* A backfill has found the group again, so the edited script produces it. */
        g->status = KAP_STATS_CURRENT;
        return KAP_OK;
    }
    g->is_loaded = true;
    g->points = kap_snap_get_i64(&r);
    const uint8_t saved = r.version > 1 ? kap_snap_get_byte(&r) : 0;
    const bool has_status = saved >= KAP_STATS_FORMER && saved <= KAP_STATS_EXCLUDED;
    const int64_t silent_since_ns = kap_lifecycle_get_arrival(n->instance, kg) + KAP_S;
    const bool was_silent = s->saved_ns > silent_since_ns && s->saved_ns - silent_since_ns >= kap_stats_interval(n->gn);
    g->status = kap_stats_classify_group(n, kg, has_status ? (enum kap_stats_status)saved : KAP_STATS_CURRENT,
                                         was_silent);
    if (saved == SAVED_AS_REPLACED && g->status == KAP_STATS_FORMER)
        g->status = KAP_STATS_DOUBTFUL;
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
                                  (kap_node_gets_input_since(n, saved_ns) && emits_in_recovery(stats->watched)));
}

int64_t kap_stats_interval(const struct kap_graph_node *node)
{
    return node->type == &kap_node_stats ? ((const struct config *)node->config)->interval_ns : 0;
}

const struct kap_graph_node *kap_stats_source(const struct kap_graph_node *node)
{
    return node->watched;
}

enum kap_status kap_stats_add(struct kap_graph_node *node, int64_t interval_ns, bool align, struct kap_graph_node **ret,
                              struct kap_error *err)
{
    struct kap_graph_node *stats;
    KAP_TRY(kap_graph_add(node->graph, NULL, &kap_node_stats, &stats, err));
    *(struct config *)stats->config = (struct config){ .interval_ns = interval_ns, .align = align };
    stats->watched = node;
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
    if (node->watched->nparents == 0)
        return;
    ret->ns = c->interval_ns > INT64_MAX / 2 ? INT64_MAX : 2 * c->interval_ns;
    ret->after = node->watched;
}

static const struct kap_node_run run = {
    .on_past = KAP_PAST_STOPS,
    .progress = kap_stop_progress,
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct kap_stats_group),
    .open = open_stats,
    .timer = on_timer,
    .emits_without_data = true,
    .delete_group = on_delete_group,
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
