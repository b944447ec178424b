/* Windows over a stream, by time or by count of points.
 *
 * By time with every > 0 a window is [oldest, emit time): it is emitted when a point at or past the emit time arrives,
 * before that point goes in. With every 0 it is (oldest, now]: emitted at each point, the point included. Points stay
 * in the order of their arrival, late ones too; what is too old goes from the oldest end only.
 *
 * Two kinds of points are left out as errors: those from long before the window (is_imported), and those of a clock that is ahead
 * and would close the window for other hosts (is_premature). Both depend only on the group's state and on kap_node_now(), so
 * replicas agree. The usual point reaches neither test. */
#include "stream/nodes/window.h"

#include "base/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/reduce.h"
#include "stream/runtime/window_ring.h"
#include "stream/runtime/rows.h"

/* 1 kept points one by one, 2 did not know windows that were emitted early, 3 not what came late for them. */
enum { SNAPSHOT_VERSION = 4 };

#define BETWEEN_WINDOWS "it lies between two windows, as they are shorter than their interval"

struct config {
    int64_t period_ns, every_ns;
    int64_t period_count, every_count;
    bool align, fill_period;
};

struct state {
    const struct config *cfg;
    struct kap_columns keep;
    struct kap_field_buf fields;            /* of the point that is being emitted */
    const struct kap_sym *placeholder_name; /* name of a window before its first point */
    struct kap_windows *windows;            /* in on_rows(): what is emitted goes there; else NULL */
    int64_t span_ns;                        /* at most so long after a point the window is due that it is in */
    uint64_t late_ns; /* a point is late if it is older than the end of the window by more than this */
    uint64_t back_ns; /* up to this far before the end, a point is neither late nor far back */
    uint64_t jump_ns; /* a point that is this far past the end may be of a clock that is ahead */
    const struct kap_sym *host;
    bool lacks_fields; /* a window has left out some */
    bool has_gaps;     /* every is longer than period */
    bool is_shifted;   /* the task moves times, so a time ahead of the clock may be right */
};

struct group {
    bool is_started;
    bool was_emitted_early; /* the window that is due was emitted before a point came that is past it */
    const struct kap_sym *name;
    bool
        keeps_late_points; /* points behind the first old_n came when their window had been emitted early or by a barrier */
    size_t emitted_points;
    int64_t next_emit_ns; /* by time */
    union {               /* snapshots have these two numbers for both kinds of windows */
        struct {          /* by count */
            int64_t count, next_emit_count;
        };
        struct {                 /* by time */
            int64_t runs_ahead;  /* not 0: the window follows a clock that is ahead */
            int64_t set_back_ns; /* by the clock: when it was last taken back from such a clock; 0: never */
        };
    };
    struct kap_ring ring;
    size_t charged;
};

static enum kap_status check_period(const struct config *c, struct kap_error *err)
{
    if (c->period_ns == 0 && c->period_count == 0)
        return kap_fail(err, KAP_EINVAL, "window node must have either a non zero period or non zero period count");
    return KAP_OK;
}

static enum kap_status precheck_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->period_ns < 0 || c->every_ns < 0)
        return kap_fail(err, KAP_EINVAL, "the period and every of a window must not be negative");
    return check_period(c, err);
}

static enum kap_status open_window(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    KAP_TRY(check_period(s->cfg, err));
    kap_columns_below(kap_node_graph(n), &s->keep);
    kap_reduce_note_selector(kap_node_graph(n), &s->keep);
    s->placeholder_name = kap_sym_c("barrier");
    const int64_t fill_ns = s->cfg->fill_period ? s->cfg->period_ns : 0;
    if (__builtin_add_overflow(s->cfg->every_ns, fill_ns, &s->span_ns))
        s->span_ns = INT64_MAX;
    s->late_ns = (uint64_t)KAP_MAX(s->cfg->period_ns, s->span_ns);
    s->jump_ns = s->cfg->every_ns < KAP_AHEAD_NS ? (uint64_t)KAP_AHEAD_NS - (uint64_t)s->cfg->every_ns : 0;
    s->back_ns = KAP_MIN(s->late_ns, (uint64_t)s->span_ns + (uint64_t)KAP_AHEAD_NS);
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

static void update_charge(struct kap_node *n, struct state *s, struct group *g)
{
    if (g->ring.bytes == g->charged)
        return;
    kap_node_charge(n, (int64_t)g->ring.bytes - (int64_t)g->charged);
    g->charged = g->ring.bytes;
    if (!s->keep.all || (g->ring.others && s->keep.rank != KAP_RANK_NONE))
        s->lacks_fields = true;
}

static void close_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    struct group *g = gs;
    kap_ring_done(&g->ring);
    update_charge(n, state, g);
}

/* At the ends of time. */
static int64_t add_saturating(int64_t t_ns, int64_t d_ns)
{
    int64_t sum_ns;
    return !__builtin_add_overflow(t_ns, d_ns, &sum_ns) ? sum_ns : d_ns < 0 ? INT64_MIN : INT64_MAX;
}

static void start_window(const struct kap_node *n, const struct config *c, struct group *g, const struct kap_sym *name,
                         int64_t t_ns)
{
    g->is_started = true;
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
        /* The first period is never a partial one: its first few points are left out. */
        g->next_emit_ns = kap_time_truncate(full_ns, c->every_ns);
        if (g->next_emit_ns <= full_ns)
            g->next_emit_ns += c->every_ns;
    }
}

static void emit_window(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg, int64_t tmax_ns)
{
    const struct kap_batch_begin b = {
        .time_ns = tmax_ns,
        .name = g->name,
        .group = kg,
        .size_hint = (uint32_t)KAP_MIN(g->ring.n, (size_t)UINT32_MAX),
    };
    if (s->windows)
        kap_windows_emit(s->windows, &b, &g->ring, &s->fields);
    else
        kap_emit_ring(n, &b, &g->ring, &s->fields);
}

/* Lets go what is older. What came too late for a window that was emitted early counts in the next one, as all late points do. */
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

/* The same where windows have gaps: counts the points between the previous window and this one. */
static __attribute__((noinline)) void pop_gap(struct kap_node *n, const struct config *c, struct group *g)
{
    const bool keeps_late_points = g->keeps_late_points;
    pop_before(g, add_saturating(g->next_emit_ns, -c->every_ns));
    const size_t before = g->ring.n;
    g->keeps_late_points = keeps_late_points;
    pop_before(g, add_saturating(g->next_emit_ns, -c->period_ns));
    kap_node_note_dropped(n, before - g->ring.n, BETWEEN_WINDOWS);
}

static inline void emit_due(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg)
{
    if (s->has_gaps)
        pop_gap(n, s->cfg, g);
    else
        pop_before(g, add_saturating(g->next_emit_ns, -s->cfg->period_ns));
    emit_window(n, s, g, kg, g->next_emit_ns);
}

/* The time has come to t_ns: emits the window if it is due. */
static void advance_time(struct kap_node *n, struct state *s, struct group *g, struct kap_group *kg, int64_t t_ns)
{
    const struct config *c = s->cfg;
    if (t_ns < g->next_emit_ns)
        return;
    const bool was_emitted_early = g->was_emitted_early;
    g->was_emitted_early = false;
    if (c->every_ns == 0) {
        kap_ring_pop_before(&g->ring, add_saturating(t_ns, 1 - c->period_ns));
        emit_window(n, s, g, kg, t_ns);
        g->next_emit_ns = t_ns;
        return;
    }
    if (!was_emitted_early)
        emit_due(n, s, g, kg);
    /* Counted from now, not from the last emission: windows that were missed are skipped. */
    g->next_emit_ns = add_saturating(t_ns, c->every_ns);
    if (c->align)
        g->next_emit_ns = kap_time_truncate(g->next_emit_ns, c->every_ns);
}

/* ---- points with unusual times ---- */

static inline bool is_later_by(int64_t a_ns, int64_t b_ns, uint64_t by_ns)
{
    return a_ns > b_ns && (uint64_t)a_ns - (uint64_t)b_ns > by_ns;
}

/* So much older than the window that is due that its time may have been a mistake. */
static inline bool is_far_back(const struct state *s, const struct group *g, int64_t t_ns)
{
    return is_later_by(g->next_emit_ns, t_ns, (uint64_t)s->span_ns + (uint64_t)KAP_AHEAD_NS);
}

/* False: the time is within the window or soon after it. */
static inline bool is_unusual(const struct state *s, const struct group *g, int64_t t_ns)
{
    if (t_ns < g->next_emit_ns)
        return __builtin_expect((uint64_t)g->next_emit_ns - (uint64_t)t_ns > s->back_ns, 0);
    return __builtin_expect((uint64_t)t_ns - (uint64_t)g->next_emit_ns >= s->jump_ns, 0);
}

/* The time is long before the window. It is also long ago, so a fast clock of another host is not the cause. */
static bool is_imported(const struct kap_node *n, const struct state *s, const struct group *g, int64_t t_ns)
{
    return is_later_by(g->next_emit_ns, t_ns, s->late_ns + (uint64_t)KAP_AHEAD_NS) &&
           is_later_by(kap_node_now(n), t_ns, KAP_AHEAD_NS);
}

/* A point of the window has arrived after a much newer one. */
static bool has_two_clocks(struct state *s, const struct group *g, struct kap_group *kg)
{
    struct kap_point p = { .name = g->name, .group = kg };
    int64_t previous_ns = INT64_MIN;
    for (struct kap_ring_iter it = kap_ring_begin(&g->ring); kap_ring_next(&g->ring, &it, &s->fields, &p);) {
        if (is_later_by(previous_ns, p.time_ns, KAP_AHEAD_NS))
            return true;
        previous_ns = p.time_ns;
    }
    return false;
}

/* The time is past the end of the window. True: it is ahead of the clock, and other hosts may still send points for the window.
 * A group that has only the wrong clock must follow it, or it would get no results. `tags` are those of the point, or NULL. */
static bool is_premature(const struct kap_node *n, struct state *s, const struct group *g, struct kap_group *kg,
                         const struct kap_tags *tags, int64_t t_ns)
{
    if (s->is_shifted || !kap_node_is_far_ahead(n, t_ns))
        return false;
    const int64_t now_ns = kap_node_now(n);
    if (g->set_back_ns && !is_later_by(now_ns, g->set_back_ns, KAP_AHEAD_NS))
        return is_later_by(t_ns, add_saturating(g->next_emit_ns, -s->span_ns), KAP_AHEAD_NS);
    const bool is_one_host = kap_group_has_dim(kg, s->host) || (tags && kap_tags_eq(tags, kg->tags));
    if (is_one_host || is_later_by(now_ns, g->next_emit_ns, KAP_AHEAD_NS))
        return false;
    const int64_t last_ns = g->ring.n ? kap_ring_last_time(&g->ring) : add_saturating(g->next_emit_ns, -s->span_ns);
    const bool is_jump = !g->runs_ahead && !kap_node_is_far_ahead(n, last_ns) &&
                         is_later_by(t_ns, last_ns, KAP_AHEAD_NS);
    return is_jump || has_two_clocks(s, g, kg);
}

static void report_ahead(struct kap_node *n, const struct kap_group *kg)
{
    kap_node_error(n, kg, "dropped a point that is dated more than ten minutes ahead of the clock and of its group");
}

/* Takes the time back from points that are dated ahead of the clock, and them out. */
static void set_window_back(struct kap_node *n, struct state *s, struct group *g, const struct kap_point *p)
{
    const struct config *c = s->cfg;
    struct kap_ring kept = { .chunks = g->ring.chunks }; /* a reader has to begin again */
    struct kap_point q = { .name = g->name, .group = p->group };
    for (struct kap_ring_iter it = kap_ring_begin(&g->ring); kap_ring_next(&g->ring, &it, &s->fields, &q);)
        if (kap_was_far_ahead(n, q.time_ns, p->time_ns))
            report_ahead(n, p->group);
        else
            kap_ring_push(&kept, &q, &s->keep);
    kap_ring_done(&g->ring);
    g->ring = kept;
    g->was_emitted_early = g->keeps_late_points = false;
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

/* False: the point is left out. */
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
               kap_was_far_ahead(n, add_saturating(g->next_emit_ns, -s->span_ns), p->time_ns)) {
        set_window_back(n, s, g, p);
    } else if (is_imported(n, s, g, p->time_ns)) {
        kap_node_error(n, p->group, "dropped a point that is more than ten minutes older than the open window");
        return false;
    } else if (is_later_by(g->next_emit_ns, p->time_ns, s->late_ns)) {
        note_late(n);
    }
    return true;
}

/* ---- messages ---- */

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
    if (!g->is_started)
        start_window(n, s->cfg, g, p->name, p->time_ns);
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
        advance_time(n, s, g, p->group, p->time_ns);
        kap_ring_push(&g->ring, p, &s->keep);
    }
    update_charge(n, s, g);
}

/* The one number that is kept of the points; -1: it is another number of things. */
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

/* Thousands of groups and their windows do not fit into the processor's caches. Loads that start some rows ahead overlap. */
static inline void prefetch_after(void *const *gs, uint32_t k, uint32_t n)
{
    enum { RING_AHEAD = 4, GROUP_AHEAD = 8 };
    if (k + GROUP_AHEAD < n) {
        const struct group *g = gs[k + GROUP_AHEAD];
        __builtin_prefetch(g);
        __builtin_prefetch(&g->ring.last);
        __builtin_prefetch(&g->charged);
    }
    if (k + RING_AHEAD < n)
        kap_ring_prefetch(&((const struct group *)gs[k + RING_AHEAD])->ring);
}

static uint32_t on_rows(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r)
{
    struct state *s = state;
    const int field = s->cfg->period_ns && s->cfg->every_ns ? find_only_kept_number(s, r) : -1;
    const union kap_cell *v = field < 0 ? NULL : kap_rows_cells(r, (uint32_t)field);
    if (!v)
        return 0;
    const struct kap_sym *key = r->fields[field].key, *name = r->points->name;
    const enum kap_type type = r->fields[field].type;
    struct kap_windows windows; /* most of it is filled as it is needed */
    kap_windows_begin(&windows, n, r);
    uint32_t k = 0;
    s->windows = &windows;
    for (bool has_failed = false; k < r->n && !has_failed; k++) {
        struct group *g = gs[k];
        prefetch_after(gs, k, r->n);
        const uint8_t i = r->at[k];
        const int64_t time_ns = r->points->time_ns[i];
        if (!g->is_started)
            start_window(n, s->cfg, g, name, time_ns);
        else if (g->name == s->placeholder_name)
            g->name = name;
        if (is_unusual(s, g, time_ns)) {
            if (time_ns >= g->next_emit_ns || is_far_back(s, g, time_ns))
                break;
            note_late(n);
        }
        windows.k = k;
        if (time_ns >= g->next_emit_ns) {
            kap_rows_set_current(r, k);
            advance_time(n, s, g, r->points->groups[i], time_ns);
            has_failed = kap_rows_has_task_failed(r);
        }
        kap_ring_push_number(&g->ring, time_ns, key, type, v[i]);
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

/* A window by time takes a barrier for the passing of time; by count it lets it pass. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    struct state *s = state;
    struct group *g = gs;
    if (s->cfg->period_ns == 0) {
        kap_emit_barrier(n, b);
        return;
    }
    const bool opens_window = g->is_started ? b->time_ns >= g->next_emit_ns && !g->was_emitted_early
                                            : !s->cfg->fill_period;
    if (!g->is_started)
        start_window(n, s->cfg, g, b->group->dims->name ? b->group->dims->name : s->placeholder_name, b->time_ns);
    advance_time(n, s, g, b->group, b->time_ns);
    if (opens_window && s->cfg->every_ns && !s->has_gaps) { /* for the points that are still under way */
        g->keeps_late_points = true;
        g->emitted_points = g->ring.n;
    }
    update_charge(n, s, g);
}

/* The number of points in the ring that were in no emitted window. */
static size_t count_pending(struct state *s, const struct group *g, struct kap_group *kg)
{
    const struct config *c = s->cfg;
    if (c->period_ns == 0) {
        const bool is_filling = c->fill_period && g->count < c->period_count;
        return KAP_MIN(g->ring.n, (size_t)(is_filling ? g->count : g->count + c->every_count - g->next_emit_count));
    }
    if (g->keeps_late_points)
        return g->ring.n - KAP_MIN(g->emitted_points, g->ring.n);
    size_t pending = 0;
    struct kap_point p = { .name = g->name, .group = kg };
    for (struct kap_ring_iter it = kap_ring_begin(&g->ring);
         c->every_ns && kap_ring_next(&g->ring, &it, &s->fields, &p);)
        pending += pending || p.time_ns >= add_saturating(g->next_emit_ns, -c->every_ns);
    return pending;
}

static bool on_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int in)
{
    if (gs)
        kap_node_note_dropped(n, count_pending(state, gs, kg), "its group ended before the window was due");
    kap_emit_delete_group(n, kg);
    return true;
}

/* The window that the next point would let out need not wait for it. Those that follow do: while no points come a window is
 * not emitted again. */
static void apply_progress(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int64_t time_ns)
{
    struct state *s = state;
    struct group *g = gs;
    if (!g->is_started || s->cfg->period_ns == 0 || s->cfg->every_ns == 0)
        return;
    const int64_t due_ns = g->next_emit_ns;
    if (time_ns >= due_ns && !g->was_emitted_early &&
        !(is_unusual(s, g, time_ns) && is_premature(n, s, g, kg, NULL, time_ns))) {
        g->was_emitted_early = true;
        emit_due(n, s, g, kg);
        g->keeps_late_points = true;
        g->emitted_points = g->ring.n;
        update_charge(n, s, g);
    }
    /* the batch that is due has that time itself */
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

/* ---- the descriptor and snapshots ---- */

static int64_t get_interval_ns(const struct kap_graph_node *node)
{
    const struct config *c = node->config;
    return c->fill_period ? KAP_MAX(c->every_ns, c->period_ns) : c->every_ns;
}

static int64_t get_span_ns(const struct kap_graph_node *node)
{
    const int64_t period_ns = ((const struct config *)node->config)->period_ns;
    return period_ns ? period_ns : INT64_MAX; /* it counts points */
}

/* The next window covers the period before its end, which is still to come. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    const struct config *c = node->config;
    ret->ns = c->fill_period ? add_saturating(c->period_ns, c->every_ns) : c->period_ns;
    ret->partial_ns = c->fill_period ? 0 : c->period_ns;
    ret->partial_results = c->fill_period || c->every_count <= 0 ? 0 : (c->period_count - 1) / c->every_count;
    ret->points = c->fill_period ? add_saturating(c->period_count, c->every_count) : c->period_count;
}

static int64_t get_latest_ns(const void *state, const void *gs)
{
    return kap_ring_newest_time(&((const struct group *)gs)->ring);
}

static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    kap_columns_below(node, c);
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    const struct group *g = gs;
    if (!kg && s->lacks_fields)
        kap_columns_save(&s->keep, out);
    if (!kg || !g->is_started)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_sym(&w, g->name);
    kap_snap_i64(&w, g->next_emit_ns);
    kap_snap_i64(&w, g->count);
    kap_snap_i64(&w, g->next_emit_count);
    kap_snap_byte(&w, g->was_emitted_early);
    kap_snap_byte(&w, g->keeps_late_points);
    kap_snap_u64(&w, g->emitted_points);
    kap_ring_save(&g->ring, &w);
}

static bool accepts_state(const struct kap_graph_node *node, struct kap_str data)
{
    struct kap_columns needed = { 0 };
    kap_columns_below(node, &needed);
    kap_reduce_note_selector(node, &needed);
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
    g->emitted_points = r.version > 3 ? kap_snap_get_u64(&r) : 0;
    kap_ring_load(&g->ring, &r, &s->keep);
    g->is_started = g->name != NULL;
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
    KAP_PROP_AT(DURATION, struct config, every_ns, "every", NULL,
                "How often the window is emitted, by the times of the data. If it is less than period, windows "
                "overlap; if it is more, there are gaps. 0s, the default, emits at every point. A window is emitted "
                "when a point or barrier after its end arrives."),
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
    .barrier = on_barrier,
    .progress = on_progress,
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
           "clocks](../guides/rules.md#late-points-and-wrong-clocks).",
    .signature = "()",
    .wants = KAP_EDGE_ANY, /* a batch is refused by args, in the words users know */
    .provides = KAP_EDGE_BATCH,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .props = props,
    .check = check_config,
    .precheck = precheck_config,
    .run = &run,
};
