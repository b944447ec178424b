/* The TICKscript node window(). It collects the points of each group of a stream in a ring
 * (stream/runtime/window_ring.h), and emits them as batches, by time or by count. The callbacks (stream/runtime/node.h)
 * run on the task's worker thread.
 *
 * A window by time has an *end*, at which it is due. If `every` is positive, it covers [end - period, end), and is
 * emitted when a point at or after the end arrives, before that point is added. If `every` is 0, it covers (time -
 * period, time], and is emitted at each point, including that point. Late points are an exception to these ranges.
 * Points stay in the order of arrival and expire only from the oldest side, so a window may also contain older points,
 * and a late point does not trigger it.
 *
 * *Progress* is a message which says that the time of the data has advanced although no point has arrived. It may emit
 * a window early.
 *
 * A window that feeds only alerts is also emitted once its group is *silent*, so that the last burst of a series does
 * not wait for a point that may never come. Points that still arrive for such a window are added to it, and it is
 * emitted again. One timer of the node checks all groups, by the arrival times that the runtime records anyway.
 *
 * Two kinds of points are dropped as errors: those from long before the window (is_imported()), and those from a host
 * whose clock is ahead, which would close the window for other hosts (is_premature()). "Ahead" means by more than
 * KAP_AHEAD_NS, ten minutes. Both tests depend only on the group's state and on kap_node_now(), so all replicas of the
 * task agree. An ordinary point reaches neither test.
 *
 * Throughout the file, `g` is this node's state for a group, and `kg` is the group itself. */
#include "stream/nodes/windows/window.h"

#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/engine/control_entries.h"
#include "stream/runtime/capture.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/time_limits.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/supplements.h"
#include "stream/runtime/window_fold.h"

#include <assert.h>

/* Older versions are still read. Version 1 stored points one by one, 2 lacked `was_emitted_early`, and 3 lacked
 * `keeps_late_points`. Version 5 adds the counts of a folded ring. Version 6 is for a ring with packed fields
 * (other_fields.h), and has such counts too. Other windows write version 4, which release 0.7.0 reads too. */
enum { UNFOLDED_VERSION = 4, FOLDED_VERSION = 5, SNAPSHOT_VERSION = 6 };

/* Snapshots have these flags in the upper half of `emitted_points`, which release 0.7.0 ignores. */
#define SAVED_SILENT (UINT64_C(1) << 32)
#define SAVED_FOLLOWS_SILENCE (UINT64_C(1) << 33)

/* How long a silent window waits for late points after its end, and after the task could not get input. */
#define GRACE_NS (30 * KAP_S)
/* Silence does not emit a window that had ended this long before it was loaded. A snapshot may have the last windows of
 * hosts that were removed months ago, and these must not page. */
#define STALE_NS (24 * KAP_HOUR)
/* The shortest time between two checks for silent groups. */
#define CHECK_STEP_MIN_NS (5 * KAP_S)

/* A reason for dropped points, which is shown to users who ask why a node emits nothing. */
#define BETWEEN_WINDOWS "it lies between two windows, as they are shorter than their interval"

/* The properties that the script has set; `props` below describes them. A window is by time if `period_ns` is not 0. */
struct config {
    int64_t period_ns, every_ns;
    int64_t period_count, every_count;
    bool align, fill_period;
};

/* The node-wide state. */
struct state {
    const struct config *cfg;
    /* The fields that nodes below read. The windows store no others. */
    struct kap_columns keep;
    /* Reused buffer for the fields of a point that is read from a ring. */
    struct kap_field_buf fields;
    /* The measurement of a window that a barrier has started, until its first point. */
    const struct kap_sym *placeholder_name;
    /* During on_rows() it collects the emitted windows; otherwise NULL. */
    struct kap_windows *windows;
    /* The longest time from a point until the window that contains it is due. */
    int64_t max_wait_ns;
    /* A point is late if it is older than the end of the window by more than this. */
    uint64_t late_ns;
    /* A point up to this far before the end is neither late nor is_far_back(). */
    uint64_t back_ns;
    /* A point at least this far after the end may come from a clock that is ahead. */
    uint64_t jump_ns;
    /* A group is silent after this time without data. It is 0 if silence closes no window of this node. */
    int64_t silence_ns;
    /* The time of the next check for silent groups, or 0 if none is scheduled. */
    int64_t check_ns;
    /* The interned tag name "host". */
    const struct kap_sym *host;
    /* A window has left out fields, so snapshots must say which were kept. */
    bool lacks_fields;
    /* `every` is longer than `period`, so some points are in no window. */
    bool has_gaps;
    /* The task shifts times, so a time ahead of the clock may be correct. */
    bool is_shifted;
};

enum __attribute__((packed)) phase {
    PHASE_NEW,    /* The group has had no point or barrier. */
    PHASE_OPEN,   /* It has a window. */
    PHASE_SILENT, /* The group has fallen silent, and needs no check until its next point. */
};

/* The window of one group. */
struct group {
    enum phase phase;
    /* Progress or silence has emitted the window, although no point after its end has arrived yet. */
    bool was_emitted_early;
    /* Silence has closed the previous window. So the series comes in bursts, and a further silence cuts nothing short.
     */
    bool follows_silence;
    /* The previous window was emitted early or by a barrier, and had `emitted_points` entries. Those after them in
     * the ring have arrived since, and stay for the next window even if they are too old for it. */
    bool keeps_late_points;
    uint32_t emitted_points;
    /* The measurement of the emitted batches. */
    const struct kap_sym *name;
    /* For a window by time: its end. */
    int64_t next_emit_ns;
    /* Snapshots store these two numbers for both kinds of windows. */
    union {
        /* For a window by count: the number of points so far, and the number at which it is emitted next. */
        struct {
            int64_t count, next_emit_count;
        };
        /* For a window by time. */
        struct {
            /* Not 0 if the window follows a clock that is ahead. */
            int64_t runs_ahead;
            /* When the window was last set back from such a clock, by the node's clock; 0 if never. */
            int64_t set_back_ns;
        };
    };
    /* The points of the window. */
    struct kap_ring ring;
    /* Bytes of the ring that are charged to the node. */
    size_t charged;
};

static enum kap_status check_period(const struct config *c, struct kap_error *err)
{
    if (c->period_ns == 0 && c->period_count == 0)
        return kap_fail(err, KAP_EINVAL, "window node must have either a non zero period or non zero period count");
    return KAP_OK;
}

/* Finds settings that the definition of a task accepts, but that cannot work. They become warnings. */
static enum kap_status precheck_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->period_ns < 0 || c->every_ns < 0)
        return kap_fail(err, KAP_EINVAL, "the period and every of a window must not be negative");
    return check_period(c, err);
}

/* Returns for each node index whether that node is `from` or below it. The caller frees the array. */
static bool *find_nodes_below(const struct kap_graph_node *from)
{
    const struct kap_graph *graph = from->graph;
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(from->graph);
    bool *is_below = KAP_ARRAY(bool, graph->n);
    is_below[from->index] = true;
    for (size_t i = 0; i < graph->n; i++)
        for (size_t k = 0; k < sorted[i]->nparents; k++)
            is_below[sorted[i]->index] |= is_below[sorted[i]->parents[k]->index];
    return is_below;
}

/* Returns whether the node's windows are emitted when their group is silent. Data that are written elsewhere keep their
 * times, and a barrier above says itself when windows close. Nodes that merge groups or streams have gone on without
 * the silent group, and would take its late window for the result of all. */
static bool closes_when_silent(const struct kap_graph_node *node)
{
    const struct config *c = node->config;
    if (c->period_ns <= 0 || c->every_ns <= 0 || c->every_ns > GAP_MAX_NS || !kap_serves_only_alerts(node))
        return false;
    for (const struct kap_graph_node *above = node; above->nparents; above = above->parents[0])
        if (above->type->run && above->type->run->emits_without_data)
            return false;
    KAP_AUTO_FREE bool *is_below = find_nodes_below(node);
    bool has_alert = false;
    for (size_t i = 0; i < node->graph->n; i++) {
        const struct kap_node_type *type = node->graph->nodes[i]->type;
        if (is_below[i] && (type == &kap_node_union || (type->run && type->run->grouping)))
            return false;
        has_alert |= is_below[i] && type->has_handlers;
    }
    return has_alert;
}

/* Finds out what the window has to keep of its points. */
static void find_kept_columns(const struct kap_graph_node *node, struct kap_columns *ret)
{
    const struct config *c = node->config;
    kap_columns_below(node, ret);
    kap_reduce_note_selector(node, ret);
    if (c->align && c->every_ns > 0 && c->every_ns <= c->period_ns)
        kap_reduce_note_fold(node, ret);
}

static enum kap_status open_window(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    KAP_TRY(check_period(s->cfg, err));
    find_kept_columns(kap_node_graph(n), &s->keep);
    s->placeholder_name = kap_sym_c("barrier");
    const int64_t fill_ns = s->cfg->fill_period ? s->cfg->period_ns : 0;
    if (__builtin_add_overflow(s->cfg->every_ns, fill_ns, &s->max_wait_ns))
        s->max_wait_ns = INT64_MAX;
    s->late_ns = (uint64_t)KAP_MAX(s->cfg->period_ns, s->max_wait_ns);
    s->jump_ns = s->cfg->every_ns < KAP_AHEAD_NS ? (uint64_t)KAP_AHEAD_NS - (uint64_t)s->cfg->every_ns : 0;
    s->back_ns = KAP_MIN(s->late_ns, (uint64_t)s->max_wait_ns + (uint64_t)KAP_AHEAD_NS);
    if (closes_when_silent(kap_node_graph(n)))
        s->silence_ns = KAP_MAX(MISSED_REPORTS * s->cfg->every_ns, GRACE_NS);
    s->host = kap_sym_c("host");
    s->has_gaps = s->cfg->every_ns > s->cfg->period_ns;
    const struct kap_graph *graph = kap_node_graph(n)->graph;
    for (size_t i = 0; i < graph->n; i++)
        s->is_shifted |= graph->nodes[i]->type->run && graph->nodes[i]->type->run->moves_times;
    return KAP_OK;
}

static void close_window(struct kap_node *n, void *state)
{
    struct state *s = state;
    kap_columns_done(&s->keep);
    kap_field_buf_done(&s->fields);
}

/* Updates the memory that is charged to the node to the size of the ring, and notes if the ring leaves out fields. */
static void update_charge(struct kap_node *n, struct state *s, struct group *g)
{
    if (g->ring.bytes == g->charged)
        return;
    kap_node_charge(n, (int64_t)g->ring.bytes - (int64_t)g->charged);
    g->charged = g->ring.bytes;
    if (!s->keep.all || s->keep.fold != KAP_FOLD_NONE || (g->ring.others && s->keep.rank != KAP_RANK_NONE))
        s->lacks_fields = true;
}

static void close_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    struct group *g = gs;
    kap_ring_done(&g->ring);
    update_charge(n, state, g);
}

/* Returns the sum of a time and a duration, limited to the range of int64_t. */
static int64_t add_saturating(int64_t t_ns, int64_t d_ns)
{
    int64_t sum_ns;
    return !__builtin_add_overflow(t_ns, d_ns, &sum_ns) ? sum_ns : d_ns < 0 ? INT64_MIN : INT64_MAX;
}

/* Returns the first moment for a check for silent groups from `due_ns` on. Checks happen at multiples of a step, so all
 * replicas close a window at the same moment, whenever they have started. Adding the node's index gives the windows of
 * a task a fixed order. */
static int64_t round_to_check(const struct kap_node *n, const struct state *s, int64_t due_ns)
{
    const int64_t step_ns = KAP_MAX(s->cfg->every_ns / 4, CHECK_STEP_MIN_NS);
    const int64_t steps = (clamp_time(due_ns, TIME_MAX_NS) + step_ns - 1) / step_ns;
    return steps * step_ns + (int64_t)kap_node_graph(n)->index;
}

/* Schedules a check at `due_ns` or soon after, unless an earlier one is scheduled. */
static void request_check(struct kap_node *n, struct state *s, int64_t due_ns)
{
    const int64_t at_ns = round_to_check(n, s, due_ns);
    if (s->check_ns && s->check_ns <= at_ns)
        return;
    s->check_ns = at_ns;
    kap_node_set_timer(n, 1, at_ns);
}

/* Schedules the check for a group that gets its first message, or the first after a silence. */
static void watch_for_silence(struct kap_node *n, struct state *s)
{
    const uint32_t arrival_s = n->instance->arrival_s;
    if (s->silence_ns)
        request_check(n, s, (arrival_s ? arrival_s * KAP_S : kap_node_now(n)) + s->silence_ns);
}

/* Starts the first window of a group, whose first message has the time `t_ns`, and computes when it is due. */
static void start_window(struct kap_node *n, struct state *s, struct group *g, const struct kap_sym *name, int64_t t_ns)
{
    const struct config *c = s->cfg;
    watch_for_silence(n, s);
    g->phase = PHASE_OPEN;
    g->name = name;
    if (c->period_ns)
        g->runs_ahead = kap_node_is_far_ahead(n, t_ns);
    else
        g->next_emit_count = c->fill_period ? c->period_count : c->every_count;
    if (!c->fill_period) {
        g->next_emit_ns = add_saturating(t_ns, c->every_ns);
        if (c->align)
            g->next_emit_ns = kap_time_truncate(g->next_emit_ns, c->every_ns);
        return;
    }
    const int64_t full_ns = add_saturating(t_ns, c->period_ns);
    g->next_emit_ns = full_ns;
    if (c->align) {
        /* The first window must cover a whole period, so its end is rounded up. The first few points may be left
         * out. */
        g->next_emit_ns = kap_time_truncate(full_ns, c->every_ns);
        if (g->next_emit_ns <= full_ns)
            g->next_emit_ns += c->every_ns;
    }
}

/* Emits the points of the ring as a batch with the time `tmax_ns`. */
static void emit_window(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg, int64_t tmax_ns)
{
    const struct kap_batch_begin b = {
        .time_ns = tmax_ns,
        .name = g->name,
        .group = kg,
        .size_hint = (uint32_t)KAP_MIN(kap_fold_count_points(&g->ring, 0), (size_t)UINT32_MAX),
    };
    if (s->windows)
        kap_windows_emit(s->windows, &b, &g->ring, &s->fields);
    else
        kap_emit_ring(n, &b, &g->ring, &s->fields);
}

/* Removes the points before `oldest_ns` from the oldest side of the ring. Points that arrived after their window was
 * emitted stay, and count in the next window as all late points do. */
static void pop_before(struct group *g, int64_t oldest_ns)
{
    if (!g->keeps_late_points) {
        kap_ring_pop_before(&g->ring, oldest_ns);
        return;
    }
    for (; g->emitted_points && g->ring.n && kap_ring_first_time(&g->ring) < oldest_ns; g->emitted_points--)
        kap_ring_pop(&g->ring, 1);
    g->keeps_late_points = false;
}

/* Removes the expired points if there are gaps between windows, and counts those between the previous window and this
 * one as dropped. */
static __attribute__((noinline)) void pop_gap(struct kap_node *n, const struct config *c, struct group *g)
{
    const bool keeps_late_points = g->keeps_late_points;
    pop_before(g, add_saturating(g->next_emit_ns, -c->every_ns));
    const size_t before = g->ring.n;
    g->keeps_late_points = keeps_late_points;
    pop_before(g, add_saturating(g->next_emit_ns, -c->period_ns));
    kap_node_note_dropped(n, before - g->ring.n, BETWEEN_WINDOWS);
}

/* Removes the expired points, and emits the window that ends at `next_emit_ns`. */
static inline void emit_due(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg)
{
    if (s->has_gaps)
        pop_gap(n, s->cfg, g);
    else
        pop_before(g, add_saturating(g->next_emit_ns, -s->cfg->period_ns));
    emit_window(n, s, g, kg, g->next_emit_ns);
}

/* Notes that the points which arrive from now on are late. */
static void mark_emitted(struct group *g)
{
    g->keeps_late_points = true;
    g->emitted_points = (uint32_t)g->ring.n;
}

/* Emits the open window before a point after its end has arrived. */
static void emit_early(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg)
{
    g->was_emitted_early = true;
    emit_due(n, s, g, kg);
    mark_emitted(g);
    update_charge(n, s, g);
}

/* Advances a window by time to `t_ns`. If it is due, emits it (unless it was emitted early), and starts the next
 * one. */
static void advance_time(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg, int64_t t_ns)
{
    const struct config *c = s->cfg;
    if (t_ns < g->next_emit_ns)
        return;
    const bool was_emitted_early = g->was_emitted_early;
    g->was_emitted_early = false;
    g->follows_silence &= was_emitted_early;
    if (c->every_ns == 0) {
        kap_ring_pop_before(&g->ring, add_saturating(t_ns, 1 - c->period_ns));
        emit_window(n, s, g, kg, t_ns);
        g->next_emit_ns = t_ns;
        return;
    }
    if (!was_emitted_early)
        emit_due(n, s, g, kg);
    /* The next end is counted from `t_ns`, not from the previous end, so windows in a pause of the data are skipped. */
    g->next_emit_ns = add_saturating(t_ns, c->every_ns);
    if (c->align)
        g->next_emit_ns = kap_time_truncate(g->next_emit_ns, c->every_ns);
}

/* Returns whether `a_ns` is more than `by_ns` later than `b_ns`, without overflow. */
static inline bool is_later_by(int64_t a_ns, int64_t b_ns, uint64_t by_ns)
{
    return a_ns > b_ns && (uint64_t)a_ns - (uint64_t)b_ns > by_ns;
}

/* Returns whether a point with this time continues a run (window_fold.h), so that no window has only one of it and the
 * last point. An aligned window begins a period before a multiple of `every`, or with the points that have arrived
 * after an early emission. The points of a wrong clock stay apart, because they may have to be removed again. */
static bool continues_run(const struct config *c, const struct group *g, int64_t t_ns)
{
    if (g->ring.n == 0 || (g->keeps_late_points && g->emitted_points >= g->ring.n))
        return false;
    const int64_t last_ns = kap_ring_last_time(&g->ring);
    const int64_t earlier_ns = KAP_MIN(t_ns, last_ns), later_ns = KAP_MAX(t_ns, last_ns);
    return !is_later_by(later_ns, earlier_ns, KAP_AHEAD_NS) &&
           kap_time_truncate(add_saturating(later_ns, c->period_ns), c->every_ns) <=
               add_saturating(earlier_ns, c->period_ns);
}

/* Adds a point to the ring of a window by time. Nothing is folded while a test looks at the points of the batches. */
static void store_point(const struct kap_node *n, const struct state *s, struct group *g, const struct kap_point *p)
{
    if (s->keep.fold != KAP_FOLD_NONE && !(n->capture && n->capture->batch_point) &&
        continues_run(s->cfg, g, p->time_ns))
        kap_fold_point(&g->ring, p, &s->keep);
    else
        kap_ring_push(&g->ring, p, &s->keep);
}

/* Returns the group's ring, which the caller releases, and gives the group an empty one. That continues the count of
 * chunks, so that the nodes below see all chunks as new, and drop the results that they have cached (sliding.h). */
static struct kap_ring take_ring(struct group *g)
{
    const struct kap_ring taken = g->ring;
    g->ring = (struct kap_ring){ .chunks = taken.chunks };
    return taken;
}

/* --- Points with unusual times --- */

/* Returns whether `t_ns` is so far before the end of the window that a wrong timestamp may have set that end. */
static inline bool is_far_back(const struct state *s, const struct group *g, int64_t t_ns)
{
    return is_later_by(g->next_emit_ns, t_ns, (uint64_t)s->max_wait_ns + (uint64_t)KAP_AHEAD_NS);
}

/* Returns false for an ordinary time, which is within the window or soon after it, and needs no further checks. */
static inline bool is_unusual(const struct state *s, const struct group *g, int64_t t_ns)
{
    if (t_ns < g->next_emit_ns)
        return __builtin_expect((uint64_t)g->next_emit_ns - (uint64_t)t_ns > s->back_ns, 0);
    return __builtin_expect((uint64_t)t_ns - (uint64_t)g->next_emit_ns >= s->jump_ns, 0);
}

/* Returns whether the time is that of imported old data: long before the window, and also long ago by the node's clock.
 * The second test rules out that another host's fast clock has moved the window. The third keeps the points that have
 * waited in Kafka while their host moved to this cell. */
static bool is_imported(const struct kap_node *n, const struct state *s, const struct group *g, int64_t t_ns)
{
    return is_later_by(g->next_emit_ns, t_ns, s->late_ns + (uint64_t)KAP_AHEAD_NS) &&
           is_later_by(kap_node_now(n), t_ns, KAP_AHEAD_NS) &&
           !kap_instance_has_condition(n->instance, KAP_CONTROL_ENTRY_CATCHING_UP);
}

/* Returns whether a point of the window has arrived after a much newer one, which shows that its senders' clocks
 * differ. */
static bool has_two_clocks(struct state *s, const struct group *g, struct kap_group *kg)
{
    struct kap_point p = { .name = g->name, .group = kg };
    int64_t previous_ns = INT64_MIN;
    for (struct kap_ring_iter it = kap_ring_begin(&g->ring); kap_ring_next(&g->ring, &it, &s->fields, &p);) {
        if (is_later_by(previous_ns, p.time_ns, KAP_AHEAD_NS))
            return true;
        previous_ns = p.time_ns;
    }
    return kap_fold_has_step_back(&g->ring);
}

/* For a time at or after the end of the window, returns whether it must be ignored: it is ahead of the clock, and other
 * hosts may still send points for the window. A group that has only the wrong clock must follow it, or it would get no
 * results. `tags` are those of the point, or NULL.
 *
 * Other hosts are assumed if the window was recently set back, if the time jumps ahead of points with a correct clock,
 * or if the window already mixes two clocks. */
static bool is_premature(const struct kap_node *n, struct state *s, const struct group *g, struct kap_group *kg,
                         const struct kap_tags *tags, int64_t t_ns)
{
    if (s->is_shifted || !kap_node_is_far_ahead(n, t_ns))
        return false;
    const int64_t now_ns = kap_node_now(n);
    if (g->set_back_ns && !is_later_by(now_ns, g->set_back_ns, KAP_AHEAD_NS))
        return is_later_by(t_ns, add_saturating(g->next_emit_ns, -s->max_wait_ns), KAP_AHEAD_NS);
    const bool is_one_host = kap_group_has_dim(kg, s->host) || (tags && kap_tags_eq(tags, kg->tags));
    if (is_one_host || is_later_by(now_ns, g->next_emit_ns, KAP_AHEAD_NS))
        return false;
    const int64_t last_ns = g->ring.n ? kap_ring_last_time(&g->ring) : add_saturating(g->next_emit_ns, -s->max_wait_ns);
    const bool is_jump = !g->runs_ahead && !kap_node_is_far_ahead(n, last_ns) &&
                         is_later_by(t_ns, last_ns, KAP_AHEAD_NS);
    return is_jump || has_two_clocks(s, g, kg);
}

static void report_ahead(struct kap_node *n, const struct kap_group *kg)
{
    kap_node_error(n, kg, "dropped a point that is dated more than ten minutes ahead of the clock and of its group");
}

/* Moves a window that has followed a clock that is ahead back to the time of `p`, and drops the points with such future
 * times. */
static void set_window_back(struct kap_node *n, struct state *s, struct group *g, const struct kap_point *p)
{
    const struct config *c = s->cfg;
    struct kap_ring former = take_ring(g);
    struct kap_point q = { .name = g->name, .group = p->group };
    g->was_emitted_early = g->keeps_late_points = false;
    for (struct kap_unfolding u = kap_unfold_begin(&former); kap_unfold_next(&u, &s->fields, &q);)
        if (kap_was_far_ahead(n, q.time_ns, p->time_ns))
            report_ahead(n, p->group);
        else
            store_point(n, s, g, &q);
    kap_ring_done(&former);
    g->runs_ahead = kap_node_is_far_ahead(n, p->time_ns);
    g->set_back_ns = kap_node_now(n);
    g->next_emit_ns = add_saturating(p->time_ns, c->every_ns);
    if (c->align)
        g->next_emit_ns = kap_time_truncate(g->next_emit_ns, c->every_ns);
}

static void note_late(struct kap_node *n)
{
    kap_node_note_late(n, "it is older than the open window, and was added to it");
}

/* Handles a point with an unusual time, which may set the window back. Returns false if the point is dropped. */
static __attribute__((noinline)) bool admit_unusual_point(struct kap_node *n, struct state *s, struct group *g,
                                                          const struct kap_point *p)
{
    if (p->time_ns >= g->next_emit_ns) {
        if (is_premature(n, s, g, p->group, p->tags, p->time_ns)) {
            report_ahead(n, p->group);
            return false;
        }
        g->runs_ahead = kap_node_is_far_ahead(n, p->time_ns);
    } else if (is_far_back(s, g, p->time_ns) &&
               kap_was_far_ahead(n, add_saturating(g->next_emit_ns, -s->max_wait_ns), p->time_ns)) {
        set_window_back(n, s, g, p);
    } else if (is_imported(n, s, g, p->time_ns)) {
        kap_node_error(n, p->group, "dropped a point that is more than ten minutes older than the open window");
        return false;
    } else if (is_later_by(g->next_emit_ns, p->time_ns, s->late_ns)) {
        note_late(n);
    }
    return true;
}

/* --- Silent groups --- */

/* Returns the time of the window's last point, or of its end if it is empty. */
static int64_t get_last_time(const struct group *g)
{
    return clamp_time(g->ring.n ? kap_ring_last_time(&g->ring) : g->next_emit_ns, TIME_MAX_NS);
}

/* Returns when silence closes the open window of a group whose data last arrived in the second `arrival_s`. The
 * window's end is counted from that arrival, because the clock of the sender may be wrong. */
static int64_t compute_closing_time(const struct state *s, const struct group *g, int64_t arrival_s)
{
    assert(g->phase == PHASE_OPEN);
    const int64_t rest_ns = clamp_time(g->next_emit_ns, TIME_MAX_NS) - get_last_time(g);
    const int64_t wait_ns = clamp_time(KAP_MIN(rest_ns, s->max_wait_ns), GAP_MAX_NS) + GRACE_NS;
    return arrival_s * KAP_S + KAP_MAX(s->silence_ns, wait_ns);
}

/* Marks the group as silent, and emits its window unless that is empty or has been emitted. */
static void close_silent_window(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg)
{
    g->phase = PHASE_SILENT;
    if (g->was_emitted_early || !g->ring.n ||
        kap_ring_newest_time(&g->ring) < add_saturating(g->next_emit_ns, -s->cfg->period_ns))
        return;
    const bool was_cut_short = n->instance->is_cut_short;
    n->instance->is_cut_short |= !g->follows_silence;
    emit_early(n, s, g, kg);
    n->instance->is_cut_short = was_cut_short;
}

/* Returns whether silence would have closed the window before the time `t_ns`, had the data arrived on time. Such a gap
 * in a backlog counts as silence, so that late data give the same events as punctual ones, and as a backtest. */
static inline bool is_after_gap(const struct kap_node *n, const struct state *s, const struct group *g, int64_t t_ns)
{
    return s->silence_ns && is_later_by(t_ns, g->next_emit_ns, GRACE_NS - KAP_S) && g->phase == PHASE_OPEN &&
           !g->was_emitted_early && t_ns >= round_to_check(n, s, compute_closing_time(s, g, get_last_time(g) / KAP_S));
}

/* Closes the group's window if that is due. Returns when to check the group again, or INT64_MAX. */
static int64_t check_group(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg, int64_t now_ns)
{
    if (g->phase != PHASE_OPEN)
        return INT64_MAX;
    if (n->arrivals_s[kg->index] * KAP_S > now_ns + GRACE_NS) { /* The clock was set back. */
        kap_node_prepare_change(n, kg);
        n->arrivals_s[kg->index] = (uint32_t)(now_ns / KAP_S);
    }
    const int64_t silent_ns = n->arrivals_s[kg->index] * KAP_S + s->silence_ns;
    if (silent_ns > now_ns)
        return silent_ns;
    const int64_t closing_ns = compute_closing_time(s, g, n->arrivals_s[kg->index]);
    if (closing_ns > now_ns)
        return closing_ns;
    kap_node_prepare_change(n, kg);
    n->instance->arrival_s = n->arrivals_s[kg->index]; /* The window is no newer than its last point. */
    close_silent_window(n, s, g, kg);
    kap_arena_reset(kap_node_scratch(n));
    return INT64_MAX;
}

/* Returns whether senders may still hold points that the task could not take: the server was down or paused when the
 * check was due at `due_ns`, has refused writes, or is behind in Kafka. A step of the clock ahead looks like a pause.
 */
static bool may_lack_input(const struct kap_node *n, int64_t due_ns, int64_t now_ns)
{
    const int64_t blocked_ns = KAP_MAX(kap_node_find_refused_write(n, now_ns), kap_node_find_input_lag(n, now_ns));
    return now_ns - due_ns > CHECK_STEP_MIN_NS || (blocked_ns && now_ns - blocked_ns < GRACE_NS);
}

/* Closes the windows of silent groups, and schedules the next check unless all are closed. A backfill closes none,
 * because its alert nodes would not see them. */
static void on_timer(struct kap_node *n, void *state, uint64_t id, int64_t now_ns)
{
    struct state *s = state;
    s->check_ns = 0;
    if (n->instance->is_backfilling || now_ns >= TIME_MAX_NS)
        return;
    if (may_lack_input(n, n->instance->timer_due_ns, now_ns)) {
        request_check(n, s, now_ns + GRACE_NS);
        return;
    }
    int64_t next_ns = INT64_MAX;
    struct kap_group *kg;
    void *gs;
    for (uint32_t i = 0; !kap_instance_has_failed(n->instance) && kap_node_next_group(n, &i, &kg, &gs);) {
        const int64_t again_ns = check_group(n, s, gs, kg, now_ns);
        next_ns = KAP_MIN(next_ns, again_ns);
    }
    if (next_ns < INT64_MAX)
        request_check(n, s, next_ns);
}

/* Ends the silence of a group, before it gets a point with the time `t_ns`. If that belongs to the closed window, the
 * window is open again, so that an agent which has buffered a part of a burst still has the whole burst counted. */
static __attribute__((noinline)) void end_silence(struct kap_node *n, struct state *s, struct group *g, int64_t t_ns)
{
    g->phase = PHASE_OPEN;
    if (t_ns >= g->next_emit_ns)
        g->follows_silence = true;
    else if (g->was_emitted_early)
        g->was_emitted_early = g->keeps_late_points = false;
    watch_for_silence(n, s);
}

/* Keeps silence from emitting the last window of a series that has changed a tag, as its new group takes over the
 * alert. That window would open the alert again in the former group, where no later point can end it. */
static void settle_succession(struct kap_node *n, void *state, struct kap_group *former, struct kap_group *successor)
{
    struct group *g = former && ((const struct state *)state)->silence_ns ? kap_node_find_state(n, former) : NULL;
    if (!g || g->phase != PHASE_OPEN || !kap_lifecycle_has_open_alert(n->instance, former))
        return;
    kap_node_prepare_change(n, former);
    g->phase = PHASE_SILENT;
}

/* --- Handling messages --- */

/* Adds a point to a window by count, removes the oldest one if the window is full, and emits the window if it is
 * due. */
static void add_point_by_count(struct kap_node *n, struct state *s, struct group *g, const struct kap_point *p)
{
    const struct config *c = s->cfg;
    kap_ring_push(&g->ring, p, &s->keep);
    if (g->ring.n > (size_t)c->period_count)
        kap_ring_pop(&g->ring, g->ring.n - (size_t)c->period_count);
    if (++g->count == g->next_emit_count) {
        if (c->every_count > c->period_count && g->count > c->period_count)
            kap_node_note_dropped(n, (size_t)(c->every_count - c->period_count), BETWEEN_WINDOWS);
        g->next_emit_count += c->every_count;
        emit_window(n, s, g, p->group, p->time_ns);
    }
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct group *g = gs;
    if (g->phase == PHASE_NEW)
        start_window(n, s, g, p->name, p->time_ns);
    else if (g->name == s->placeholder_name)
        g->name = p->name;
    if (s->cfg->period_ns && is_unusual(s, g, p->time_ns) && !admit_unusual_point(n, s, g, p))
        return;
    if (s->cfg->period_ns == 0) {
        add_point_by_count(n, s, g, p);
    } else if (s->cfg->every_ns == 0) {
        kap_ring_push(&g->ring, p, &s->keep);
        advance_time(n, s, g, p->group, p->time_ns);
    } else {
        if (is_after_gap(n, s, g, p->time_ns))
            close_silent_window(n, s, g, p->group);
        if (g->phase == PHASE_SILENT)
            end_silence(n, s, g, p->time_ns);
        advance_time(n, s, g, p->group, p->time_ns);
        store_point(n, s, g, p);
    }
    update_charge(n, s, g);
}

/* Returns the index of the only field of the rows that the window keeps. Returns -1 unless the window keeps exactly one
 * numeric field and no tags. */
static int find_only_kept_number(const struct state *s, const struct kap_rows *r)
{
    int kept = -1;
    if (s->keep.all || s->keep.tags)
        return -1;
    for (uint32_t i = 0; i < r->nfields; i++) {
        if (!kap_columns_has(&s->keep, r->fields[i].key))
            continue;
        if (kept >= 0 || (r->fields[i].type != KAP_FLOAT && r->fields[i].type != KAP_INT))
            return -1;
        kept = (int)i;
    }
    return kept;
}

static void prefetch_ring(const void *state, const void *gs, uint32_t group_index)
{
    kap_ring_prefetch(&((const struct group *)gs)->ring);
}

/* Prefetches the group states and rings of the rows that follow row `k`. Thousands of groups do not fit into the
 * processor's caches, and loads that start some rows ahead overlap with the work. */
static inline void prefetch_after(void *const *gs, uint32_t k, uint32_t n)
{
    enum { RING_AHEAD = 4, GROUP_AHEAD = 8 };
    if (k + GROUP_AHEAD < n) {
        const struct group *g = gs[k + GROUP_AHEAD];
        kap_prefetch(g);
        kap_prefetch(&g->ring.last);
        kap_prefetch(&g->charged);
    }
    if (k + RING_AHEAD < n)
        kap_ring_prefetch(&((const struct group *)gs[k + RING_AHEAD])->ring);
}

/* The fast path for several points at once, for a window by time that keeps a single numeric field. Returns how many
 * points it has processed. It leaves a point that needs admit_unusual_point() or end_silence() to on_point(). */
static uint32_t on_rows(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r)
{
    struct state *s = state;
    const int field = s->cfg->period_ns && s->cfg->every_ns ? find_only_kept_number(s, r) : -1;
    const union kap_cell *v = field < 0 ? NULL : kap_rows_cells(r, (uint32_t)field);
    if (!v)
        return 0;
    const struct kap_sym *key = r->fields[field].key, *name = r->points->name;
    const enum kap_type type = r->fields[field].type;
    struct kap_windows windows; /* Not zeroed, as most of this large struct is filled on demand. */
    kap_windows_begin(&windows, n, r);
    uint32_t k = 0;
    s->windows = &windows;
    for (bool has_failed = false; k < r->n && !has_failed; k++) {
        struct group *g = gs[k];
        prefetch_after(gs, k, r->n);
        const uint8_t i = r->at[k];
        const int64_t time_ns = r->points->time_ns[i];
        if (g->phase != PHASE_OPEN) {
            if (g->phase == PHASE_SILENT)
                break;
            start_window(n, s, g, name, time_ns);
        } else if (g->name == s->placeholder_name) {
            g->name = name;
        }
        if (is_unusual(s, g, time_ns)) {
            if (time_ns >= g->next_emit_ns || is_far_back(s, g, time_ns))
                break;
            note_late(n);
        }
        windows.k = k;
        if (time_ns >= g->next_emit_ns) {
            if (is_after_gap(n, s, g, time_ns))
                break;
            kap_rows_set_current(r, k);
            advance_time(n, s, g, r->points->groups[i], time_ns);
            has_failed = kap_rows_has_task_failed(r);
        }
        if (s->keep.fold == KAP_FOLD_NONE) {
            kap_ring_push_number(&g->ring, time_ns, key, type, v[i]);
        } else {
            const struct kap_field only = { key, kap_cell_value(type, v[i]) };
            store_point(n, s, g, &(struct kap_point){ .time_ns = time_ns, .nfields = 1, .fields = &only });
        }
        if (g->ring.bytes == g->charged)
            continue;
        kap_windows_prepare_charge(&windows);
        kap_rows_set_current(r, k);
        update_charge(n, s, g);
        has_failed = kap_rows_has_task_failed(r);
    }
    s->windows = NULL;
    kap_windows_end(&windows);
    return k;
}

/* A window by time treats a barrier as the passing of time, and does not pass it on. A window by count only passes it
 * on. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    struct state *s = state;
    struct group *g = gs;
    if (s->cfg->period_ns == 0) {
        kap_emit_barrier(n, b);
        return;
    }
    const bool opens_window = g->phase != PHASE_NEW ? b->time_ns >= g->next_emit_ns && !g->was_emitted_early
                                                    : !s->cfg->fill_period;
    if (g->phase == PHASE_NEW)
        start_window(n, s, g, b->group->dims->name ? b->group->dims->name : s->placeholder_name, b->time_ns);
    advance_time(n, s, g, b->group, b->time_ns);
    /* Points older than the barrier may still arrive, and must count in the next window. */
    if (opens_window && s->cfg->every_ns && !s->has_gaps)
        mark_emitted(g);
    update_charge(n, s, g);
}

/* Returns the number of points in the ring that have not been in any emitted window. */
static size_t count_pending(struct state *s, const struct group *g, struct kap_group *kg)
{
    const struct config *c = s->cfg;
    if (c->period_ns == 0) {
        const bool is_filling = c->fill_period && g->count < c->period_count;
        return KAP_MIN(g->ring.n, (size_t)(is_filling ? g->count : g->count + c->every_count - g->next_emit_count));
    }
    if (g->keeps_late_points)
        return kap_fold_count_points(&g->ring, KAP_MIN(g->emitted_points, g->ring.n));
    size_t pending = 0;
    struct kap_point p = { .name = g->name, .group = kg };
    for (struct kap_ring_iter it = kap_ring_begin(&g->ring);
         c->every_ns && kap_ring_next(&g->ring, &it, &s->fields, &p);)
        pending += pending || p.time_ns >= add_saturating(g->next_emit_ns, -c->every_ns);
    return kap_fold_count_points(&g->ring, g->ring.n - pending);
}

/* Counts the points that were never emitted as dropped, and passes the deletion of the group on. */
static bool on_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int in)
{
    if (gs)
        kap_node_note_dropped(n, count_pending(state, gs, kg), "its group ended before the window was due");
    kap_emit_delete_group(n, kg);
    return true;
}

/* Handles progress, the report that the time of the data has reached `time_ns` without a point. The window that is due
 * is emitted early, as the next point would emit it anyway. Later windows are not: without new points a window is not
 * emitted again. */
static void apply_progress(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int64_t time_ns)
{
    struct state *s = state;
    struct group *g = gs;
    if (g->phase == PHASE_NEW || s->cfg->period_ns == 0 || s->cfg->every_ns == 0)
        return;
    const int64_t due_ns = g->next_emit_ns;
    if (time_ns >= due_ns && !g->was_emitted_early &&
        !(is_unusual(s, g, time_ns) && is_premature(n, s, g, kg, NULL, time_ns))) {
        if (is_after_gap(n, s, g, time_ns)) {
            close_silent_window(n, s, g, kg);
        } else {
            g->follows_silence = false;
            emit_early(n, s, g, kg);
        }
    }
    /* The batch that is due has the time `due_ns` itself, so progress stops just before that until it has been
     * emitted. */
    kap_emit_progress(n, &(struct kap_progress){ due_ns + g->was_emitted_early - 1, kg });
}

static void on_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    kap_progress_groups(n, state, gs, p, apply_progress);
}

enum kap_type kap_window_find_number_type(const struct kap_node *below, const struct kap_graph_node *window,
                                          struct kap_group *kg, const struct kap_sym *field)
{
    const struct group *g = kap_node_find_state_above(below, window, kg);
    if (!g)
        return KAP_MISSING;
    enum kap_type type = KAP_MISSING;
    struct kap_field_buf fields = { 0 };
    struct kap_point p = { .name = g->name, .group = kg };
    struct kap_ring_iter it = kap_ring_begin(&g->ring);
    while (type == KAP_MISSING && kap_ring_next(&g->ring, &it, &fields, &p)) {
        const struct kap_value *v = kap_point_field(&p, field);
        if (v && (v->type == KAP_INT || v->type == KAP_FLOAT))
            type = v->type;
    }
    kap_field_buf_done(&fields);
    return type;
}

/* --- The node type and snapshots --- */

/* Returns the longest time between two batches of a group. That is 0 for a window by count, and for one with neither
 * every() nor fillPeriod(). */
static int64_t get_interval_ns(const struct kap_graph_node *node)
{
    const struct config *c = node->config;
    return c->fill_period ? KAP_MAX(c->every_ns, c->period_ns) : c->every_ns;
}

/* Returns how much older than its batch a point may be. */
static int64_t get_span_ns(const struct kap_graph_node *node)
{
    const int64_t period_ns = ((const struct config *)node->config)->period_ns;
    return period_ns ? period_ns : INT64_MAX; /* It is unknown for a window by count. */
}

/* Reports how much past data rebuilds the state, and for how long the results are incomplete without it. The next
 * window covers the period before its end, which is still in the future. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    const struct config *c = node->config;
    ret->ns = c->fill_period ? add_saturating(c->period_ns, c->every_ns) : c->period_ns;
    ret->partial_ns = c->fill_period ? 0 : c->period_ns;
    ret->partial_results = c->fill_period || c->every_count <= 0 ? 0 : (c->period_count - 1) / c->every_count;
    ret->points = c->fill_period ? add_saturating(c->period_count, c->every_count) : c->period_count;
}

/* The timer only brings forward a batch that the next point would emit, so a replay without timers ends with the same
 * points in the windows. Its moment differs between replicas only if the input waits for responses. */
static bool emits_async(const struct kap_graph_node *node)
{
    return kap_plan(node->parents[0])->is_delayed && closes_when_silent(node);
}

static int64_t get_latest_ns(const void *state, const void *gs)
{
    return kap_ring_newest_time(&((const struct group *)gs)->ring);
}

/* Reports the fields that are needed of the input: only those that the nodes below read. */
static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    kap_columns_below(node, c);
}

static void save_group(const struct state *s, const struct group *g, uint8_t version, struct kap_buf *out)
{
    struct kap_snap w = kap_snap_writer(out, version);
    kap_snap_sym(&w, g->name);
    kap_snap_i64(&w, g->next_emit_ns);
    kap_snap_i64(&w, g->count);
    kap_snap_i64(&w, g->next_emit_count);
    kap_snap_byte(&w, g->was_emitted_early);
    kap_snap_byte(&w, g->keeps_late_points);
    kap_snap_u64(&w, g->emitted_points | (g->phase == PHASE_SILENT ? SAVED_SILENT : 0) |
                         (g->follows_silence ? SAVED_FOLLOWS_SILENCE : 0));
    if (version == SNAPSHOT_VERSION)
        kap_ring_save_packed(&g->ring, &s->keep, &w);
    else
        kap_ring_save(&g->ring, &w);
    if (version > UNFOLDED_VERSION)
        kap_fold_save(&g->ring, &w);
}

/* Saves a folded window as one with points that give the same results, which the previous release can read. */
static void save_unfolded(struct state *s, const struct group *g, struct kap_group *kg, struct kap_buf *out)
{
    struct group unfolded = *g;
    struct kap_point p = { .name = g->name, .group = kg };
    struct kap_unfolding u = kap_unfold_begin(&g->ring);
    u.spreads_sums = true;
    unfolded.ring = (struct kap_ring){ 0 };
    while (kap_unfold_next(&u, &s->fields, &p))
        kap_ring_push(&unfolded.ring, &p, &s->keep);
    unfolded.emitted_points = (uint32_t)(unfolded.ring.n -
                                         kap_fold_count_points(&g->ring, KAP_MIN(g->emitted_points, g->ring.n)));
    save_group(s, &unfolded, UNFOLDED_VERSION, out);
    kap_ring_done(&unfolded.ring);
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    struct state *s = state;
    const struct group *g = gs;
    if (!kg && s->lacks_fields)
        kap_columns_save(&s->keep, out);
    if (!kg || g->phase == PHASE_NEW)
        return;
    const bool is_folded = s->keep.fold != KAP_FOLD_NONE;
    const uint8_t version = g->ring.others ? SNAPSHOT_VERSION : is_folded ? FOLDED_VERSION : UNFOLDED_VERSION;
    if (!kap_saving_has_older_reader()) {
        save_group(s, g, version, out);
    } else if (is_folded) {
        /* Members of this release load both in this order, and so continue with the exact state. */
        save_unfolded(s, g, kg, out);
        save_group(s, g, version, kap_saving_get_supplement(n, KAP_SUPPLEMENT_THIRD));
    } else {
        save_group(s, g, UNFOLDED_VERSION, out);
    }
}

/* Stores the loaded points again, as if they had just arrived. This folds those of an older snapshot, and converts
 * those that were saved for another script. */
static void store_again(const struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg)
{
    struct kap_ring loaded = take_ring(g);
    struct kap_point p = { .name = g->name, .group = kg };
    const size_t emitted = g->keeps_late_points ? KAP_MIN(g->emitted_points, loaded.n) : SIZE_MAX;
    struct kap_ring_iter it = kap_ring_begin(&loaded);
    g->keeps_late_points = false;
    for (size_t i = 0; i <= loaded.n; i++) {
        if (i == emitted)
            mark_emitted(g);
        if (kap_ring_next(&loaded, &it, &s->fields, &p))
            store_point(n, s, g, &p);
    }
    kap_ring_done(&loaded);
}

/* Reads the points of a group into its empty ring. */
static void load_ring(const struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg,
                      struct kap_snap *r)
{
    bool fits_script = true;
    if (r->version == SNAPSHOT_VERSION)
        fits_script = kap_ring_load_packed(&g->ring, r, &s->keep);
    else
        kap_ring_load(&g->ring, r, &s->keep);
    if (r->version > UNFOLDED_VERSION)
        kap_fold_load(&g->ring, r);
    if (g->ring.counts && !fits_script) /* accepts_state() has made sure that only the folded field is read. */
        kap_ring_drop_others(&g->ring);
    else if (!fits_script || (r->version <= UNFOLDED_VERSION && s->keep.fold != KAP_FOLD_NONE))
        store_again(n, s, g, kg);
}

/* Returns whether a snapshot has all fields that the nodes below read, after the script has changed. */
static bool accepts_state(const struct kap_graph_node *node, struct kap_str data)
{
    struct kap_columns needed = { 0 };
    find_kept_columns(node, &needed);
    const bool accepts = kap_columns_were_kept(&needed, data);
    kap_columns_done(&needed);
    return accepts;
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    struct state *s = state;
    struct group *g = gs;
    if (!kg || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, SNAPSHOT_VERSION, err));
    g->name = kap_snap_get_sym(&r);
    g->next_emit_ns = kap_snap_get_i64(&r);
    g->count = kap_snap_get_i64(&r);
    g->next_emit_count = kap_snap_get_i64(&r);
    g->was_emitted_early = r.version > 2 && kap_snap_get_byte(&r);
    g->keeps_late_points = r.version > 3 && kap_snap_get_byte(&r);
    const uint64_t emitted = r.version > 3 ? kap_snap_get_u64(&r) : 0;
    g->emitted_points = (uint32_t)emitted;
    g->follows_silence = emitted & SAVED_FOLLOWS_SILENCE;
    kap_ring_done(&g->ring);
    load_ring(n, s, g, kg, &r);
    g->phase = !g->name ? PHASE_NEW : emitted & SAVED_SILENT ? PHASE_SILENT : PHASE_OPEN;
    if (s->silence_ns && g->phase == PHASE_OPEN &&
        is_later_by(kap_node_now(n), add_saturating(g->next_emit_ns, s->silence_ns), STALE_NS))
        g->phase = PHASE_SILENT;
    if (s->silence_ns && g->phase == PHASE_OPEN)
        request_check(n, s, compute_closing_time(s, g, n->arrivals_s[kg->index]));
    update_charge(n, s, g);
    return kap_snap_end(&r, err);
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->period_count != 0 && c->period_ns != 0)
        return kap_fail(err, KAP_EINVAL, "cannot specify both period and periodCount");
    if (c->period_count != 0 && c->align)
        return kap_fail(err, KAP_EINVAL, "can only align windows based off time, not count");
    if (c->period_count != 0 && c->every_count <= 0)
        return kap_fail(err, KAP_EINVAL, "everyCount must be greater than zero");
    if (c->period_count < 0)
        return kap_fail(err, KAP_EINVAL, "periodCount must be greater than zero");
    return KAP_OK;
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    if (nargs)
        return kap_fail(err, KAP_EINVAL, "window takes no arguments");
    if (node->nparents && node->parents[0]->edge == KAP_EDGE_BATCH)
        return kap_fail(err, KAP_EINVAL, "cannot Window batch edge");
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(DURATION, struct config, period_ns, "period", NULL,
                "The time range that a window covers. Exclusive with periodCount; one of the two is needed."),
    KAP_PROP_AT(
        DURATION, struct config, every_ns, "every", NULL,
        "How often the window is emitted, by the times of the data. If it is less than period, windows "
        "overlap; if it is more, there are gaps. 0s, the default, emits at every point. A window is emitted "
        "when a point or barrier after its end arrives. One that feeds only alerts is also emitted when its group "
        "has had no data for three times this duration, and at least 30 s after its end."),
    KAP_PROP_AT(FLAG, struct config, align, "align", NULL,
                "Aligns the ends of windows to multiples of every (10:00, 10:05, ..). Without it they count from the "
                "first point of the group."),
    KAP_PROP_AT(FLAG, struct config, fill_period, "fillPeriod", NULL,
                "Emits the first window after a whole period. Without it the first windows contain only a part."),
    KAP_PROP_AT(INT, struct config, period_count, "periodCount", NULL,
                "The number of points in a window, the newest ones. Exclusive with period."),
    KAP_PROP_AT(INT, struct config, every_count, "everyCount", NULL,
                "The number of points of the group after which the window is emitted; required with "
                "periodCount, and then at least 1."),
    { 0 },
};

static const struct kap_node_run run = {
    .wait_reason = "it is kept in the window until that is due",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_window,
    .close = close_window,
    .group_close = close_group,
    .point = on_point,
    .rows = on_rows,
    .prefetch = prefetch_ring,
    .barrier = on_barrier,
    .progress = on_progress,
    .timer = on_timer,
    .settle_succession = settle_succession,
    .emits_async = emits_async,
    .delete_group = on_delete_group,
    .interval_ns = get_interval_ns,
    .span_ns = get_span_ns,
    .lookback = get_lookback,
    .latest_ns = get_latest_ns,
    .needed_columns = add_needed_columns,
    .save = save_state,
    .load = load_state,
    .accepts_state = accepts_state,
};

const struct kap_node_type kap_node_window = {
    .name = "window",
    .kind = "window",
    .doc = "Collects the latest points of each group and emits them as a batch, by time (period, every) or by number "
           "(periodCount, everyCount). A window by time leaves out [imported points and those of wrong "
           "clocks](../reference/data.md#late-points-and-wrong-clocks).",
    .signature = "()",
    .wants = KAP_EDGE_ANY, /* parse_args() refuses batches, with the error text that users know. */
    .provides = KAP_EDGE_BATCH,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .props = props,
    .check = check_config,
    .precheck = precheck_config,
    .run = &run,
};
