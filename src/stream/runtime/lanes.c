/* Divides the groups of a task among lanes. A task stays on one worker when it has a stats or deadman node, when its
 * from() has no groupBy, when it has few groups, or when a point takes less than 250 ns. */
#include "stream/runtime/lanes.h"

#include "base/activity.h"
#include "base/log.h"
#include "base/mem.h"
#include "stream/runtime/rows.h"

#include <stdatomic.h>

/* Less work than this is not worth waking others. */
#define WORTH_NS INT64_C(500000)
/* Sorting a point into its lane and merging its output take about 100 ns, and no other worker helps with that. */
#define WORTH_POINT_NS 250
/* Room for more entries and fields than this is given back after a batch. */
enum { ENTRIES_KEPT = 16384 };
#define FIELDS_KEPT (4u << 20)

struct taped { /* a point, or progress, that has left a lane */
    uint32_t turn;
    int in;
    struct kap_node *to;
    struct kap_point p; /* of progress: time_ns and group */
    bool holds_tags, is_progress;
};

struct kap_tape { /* what leaves a lane */
    struct kap_lanes *lanes;
    struct kap_node *exits; /* of the task's shard: in place of the nodes that are not in all lanes */
    bool on;                /* it is kept; otherwise it is passed on at once */
    uint32_t turn;          /* that is being worked off */
    struct taped *v;
    size_t n, cap, next;
    struct kap_arena *fields;
};

/* ---- leaving a lane ---- */

/* The tags of what is being worked off, `entered`, and of its group are there as long as the batch is. */
static bool needs_hold(const struct kap_point *p, const struct kap_point *entered)
{
    return p->tags != entered->tags && !(p->group == entered->group && p->tags == p->group->tags);
}

static void tape(struct kap_tape *t, struct kap_node *to, const struct kap_point *p, int in,
                 const struct kap_point *entered)
{
    KAP_GROW(t->v, t->cap, t->n + 1);
    struct taped *x = &t->v[t->n++];
    struct kap_field *fields = kap_arena_raw(t->fields, p->nfields * sizeof *fields + 1);
    for (uint32_t i = 0; i < p->nfields; i++) {
        fields[i] = p->fields[i];
        if (fields[i].v.type == KAP_STRING)
            fields[i].v.s = kap_arena_str(t->fields, fields[i].v.s);
    }
    *x = (struct taped){ t->turn, in, to, *p, needs_hold(p, entered), false };
    x->p.fields = fields;
    if (x->holds_tags)
        kap_tags_ref(p->tags);
}

static void leave_lane(struct kap_node *exit, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_shard *lane = exit->shard;
    struct kap_node *to = &lane->first->nodes[exit->gn->index];
    if (lane->tape->on)
        tape(lane->tape, to, p, in, lane->entering);
    else if (lane == lane->first || lane->first->in_rows)
        kap_node_deliver(to, p, in);
    else
        kap_shard_relay(lane->first, to, p, in);
}

static void progress_leaves_lane(struct kap_node *exit, void *state, void *gs, const struct kap_progress *p, int in)
{
    struct kap_shard *lane = exit->shard;
    struct kap_tape *t = lane->tape;
    struct kap_node *to = &lane->first->nodes[exit->gn->index];
    if (!t->on) {
        if (lane == lane->first || lane->first->in_rows)
            kap_node_deliver_progress(to, p, in);
        else
            kap_shard_relay_progress(lane->first, to, p, in);
        return;
    }
    KAP_GROW(t->v, t->cap, t->n + 1);
    t->v[t->n++] = (struct taped){
        .turn = t->turn, .in = in, .to = to, .p = { .time_ns = p->time_ns, .group = p->group }, .is_progress = true
    };
}

static const struct kap_node_run exit_run = { .point = leave_lane, .progress = progress_leaves_lane };

bool kap_lane_taped(const struct kap_shard *lane)
{
    return lane->tape && lane->tape->on;
}

void kap_lane_turn(struct kap_shard *lane, uint32_t turn)
{
    lane->tape->turn = turn;
}

struct kap_node *kap_lane_exit(struct kap_node *n)
{
    return n->run == &exit_run && !n->shard->tape->on ? &n->shard->first->nodes[n->gn->index] : n;
}

static void make_exits(struct kap_shard *lane, struct kap_node *nodes, const bool *per_group)
{
    for (size_t i = 0; i < lane->n; i++) {
        if (per_group[i])
            continue;
        nodes[i].run = &exit_run;
        nodes[i].shard = lane;
        nodes[i].gn = lane->graph->nodes[i];
    }
}

/* ---- which nodes ---- */

static bool is_root(const struct kap_graph_node *gn)
{
    return gn->nparents == 0;
}

static bool below_root(const struct kap_graph_node *gn)
{
    for (size_t i = 0; i < gn->nparents; i++)
        if (is_root(gn->parents[i]))
            return true;
    return false;
}

static bool parents_are_there(const struct kap_graph_node *gn, const bool *per_group)
{
    for (size_t i = 0; i < gn->nparents; i++)
        if (!per_group[gn->parents[i]->index] && !is_root(gn->parents[i]))
            return false;
    return true;
}

/* The points of a window are not copied out of a lane one by one: the node that reads them must be in the lane too. */
static bool keeps_its_batches(const struct kap_graph_node *gn, const bool *per_group)
{
    for (size_t i = 0; gn->edge == KAP_EDGE_BATCH && i < gn->nchildren; i++)
        if (!per_group[gn->children[i]->index])
            return false;
    return true;
}

/* False: there is nothing to be gained. Nodes that go take those below along, and the windows above them. */
static bool find_per_group(const struct kap_shard *s, bool *per_group)
{
    for (size_t i = 0; i < s->n; i++)
        per_group[i] = s->nodes[i].run->per_group && s->nodes[i].run->per_group(&s->nodes[i], s->nodes[i].state);
    for (bool changed = true; changed;) {
        changed = false;
        for (size_t i = 0; i < s->n; i++) {
            const struct kap_graph_node *gn = s->graph->nodes[i];
            if (!per_group[i] || (parents_are_there(gn, per_group) && keeps_its_batches(gn, per_group)))
                continue;
            per_group[i] = false;
            changed = true;
        }
    }
    size_t working = 0;
    for (size_t i = 0; i < s->n; i++) {
        if (s->nodes[i].watch) /* a stats node counts what it emits */
            return false;
        if (below_root(s->graph->nodes[i]) && !per_group[i]) /* all input goes through the lanes, or none */
            return false;
        working += per_group[i] && !s->nodes[i].run->route;
    }
    return working > 0;
}

void kap_lanes_prepare(struct kap_shard *s, unsigned most)
{
    KAP_AUTO_FREE bool *per_group = KAP_ARRAY(bool, s->n + 1);
    if (most < 2 || s->graph->type != KAP_TASK_STREAM || !find_per_group(s, per_group))
        return;
    struct kap_lanes *ls = KAP_NEW(struct kap_lanes);
    ls->v[0] = s;
    atomic_init(&ls->n, 1);
    ls->most = KAP_MIN(most, (unsigned)KAP_LANES_MAX);
    ls->per_group = KAP_STEAL(per_group);
    s->lanes = ls;
}

/* ---- lanes ---- */

static void add_tape(struct kap_shard *lane, struct kap_lanes *ls)
{
    lane->tape = KAP_NEW(struct kap_tape);
    lane->tape->lanes = ls;
    lane->tape->fields = kap_arena_new_small();
}

static void free_tape(struct kap_tape *t)
{
    if (!t)
        return;
    kap_arena_free(t->fields);
    kap_free(t->exits);
    kap_free(t->v);
    kap_free(t);
}

/* What leaves the nodes that are in all lanes goes through exits from now on. */
static void set_exits(struct kap_shard *s, const bool *per_group)
{
    s->tape->exits = KAP_ARRAY(struct kap_node, s->n);
    make_exits(s, s->tape->exits, per_group);
    for (size_t i = 0; i < s->n; i++)
        for (size_t k = 0; per_group[i] && k < s->nodes[i].nout; k++) {
            const size_t child = s->nodes[i].gn->children[k]->index;
            if (!per_group[child])
                s->nodes[i].out[k].to = &s->tape->exits[child];
        }
}

static void close_lane(struct kap_shard *lane)
{
    lane->trace = NULL; /* the first lane's */
    free_tape(lane->tape);
    kap_shard_free(lane);
}

static bool open_lanes(struct kap_lanes *ls)
{
    struct kap_shard *s = ls->v[0];
    unsigned n = 1;
    struct kap_error err;
    for (; n < ls->most; n++) {
        if (kap_shard_new_lane(s, ls->per_group, &ls->v[n], &err) != KAP_OK)
            break;
        make_exits(ls->v[n], ls->v[n]->nodes, ls->per_group);
        add_tape(ls->v[n], ls);
        ls->v[n]->trace = s->trace;
    }
    if (n < ls->most) { /* these nodes were opened before, with the same settings */
        kap_log(KAP_LOG_WARN, "kapacitor", "task stays on one worker", kap_kv_n("task", s->task),
                kap_kv_s("err", err.msg));
        while (--n)
            close_lane(ls->v[n]);
        ls->most = 1;
        return false;
    }
    add_tape(s, ls);
    set_exits(s, ls->per_group);
    atomic_store(&ls->n, n);
    return true;
}

struct kap_shard *kap_lanes_find(struct kap_shard *s, const struct kap_group *g)
{
    struct kap_lanes *ls = s->lanes;
    if (atomic_load_explicit(&ls->n, memory_order_relaxed) == 1 && (ls->most == 1 || !open_lanes(ls)))
        return s;
    return ls->v[kap_lane_number(s, g)];
}

bool kap_lane_failed(struct kap_shard *lane)
{
    struct kap_shard *s = lane->first;
    if (lane != s && atomic_load_explicit(&lane->failed, memory_order_relaxed) && !atomic_load(&s->failed)) {
        s->failure = KAP_STEAL(lane->failure);
        atomic_store(&s->failed, true);
    }
    return atomic_load_explicit(&s->failed, memory_order_relaxed);
}

/* ---- a batch ---- */

void kap_lanes_put(struct kap_lanes *ls, unsigned lane, const struct kap_lane_entry *entry)
{
    struct kap_lane_queue *q = &ls->queues[lane];
    KAP_GROW(q->v, q->cap, q->n + 1);
    q->v[q->n] = *entry;
    q->v[q->n].lane = lane & 15;
    q->v[q->n++].turn = ls->nwaiting++;
}

void kap_lanes_work_off(const struct kap_lanes *ls, unsigned lane)
{
    kap_shard_rows(ls->v[lane], ls->batch, ls->queues[lane].v, ls->queues[lane].n);
}

/* One after the other, as they came; until the task fails. */
static void work_off_in_turn(const struct kap_lanes *ls)
{
    struct kap_lane_entry v[KAP_ROWS_MAX];
    size_t at[KAP_LANES_MAX] = { 0 };
    for (uint32_t turn = 0; turn < ls->nwaiting && !kap_lane_failed(ls->v[0]);) {
        size_t n = 0;
        for (; n < KAP_ROWS_MAX && turn < ls->nwaiting; turn++) {
            unsigned i = 0;
            while (at[i] == ls->queues[i].n || ls->queues[i].v[at[i]].turn != turn)
                i++;
            v[n++] = ls->queues[i].v[at[i]++];
        }
        kap_shard_rows(ls->v[0], ls->batch, v, n);
    }
}

/* ---- putting it together again ---- */

static void set_tapes(struct kap_lanes *ls, bool on)
{
    for (unsigned i = 0; i < ls->most; i++)
        ls->v[i]->tape->on = on;
}

/* The first turn at which a lane failed ends the task: what came after it did not happen. */
static uint32_t happened(const struct kap_lanes *ls, struct kap_shard **failed)
{
    uint32_t n = ls->nwaiting;
    *failed = NULL;
    for (unsigned i = 0; i < ls->most; i++) {
        if (!atomic_load(&ls->v[i]->failed) || ls->v[i]->tape->turn >= n)
            continue;
        *failed = ls->v[i];
        n = ls->v[i]->tape->turn + 1;
    }
    return n;
}

/* NULL: nothing is left that happened. */
static struct taped *next_taped(const struct kap_lanes *ls, uint32_t happened)
{
    struct kap_tape *first = NULL;
    uint32_t turn = happened;
    for (unsigned i = 0; i < ls->most; i++) {
        struct kap_tape *t = ls->v[i]->tape;
        if (t->next == t->n || t->v[t->next].turn >= turn)
            continue;
        first = t;
        turn = t->v[t->next].turn;
    }
    return first ? &first->v[first->next++] : NULL;
}

static void relay(struct kap_shard *s, const struct taped *x)
{
    if (x->is_progress)
        kap_shard_relay_progress(s, x->to, &(struct kap_progress){ x->p.time_ns, x->p.group }, x->in);
    else
        kap_shard_relay(s, x->to, &x->p, x->in);
}

static void go_on(struct kap_lanes *ls)
{
    struct kap_shard *s = ls->v[0], *failed;
    const uint32_t n = happened(ls, &failed);
    for (const struct taped *x;
         (failed || !atomic_load_explicit(&s->failed, memory_order_relaxed)) && (x = next_taped(ls, n));)
        relay(s, x);
    if (failed)
        (void)kap_lane_failed(failed);
}

static void wipe(struct kap_tape *t)
{
    for (size_t i = 0; i < t->n; i++)
        if (t->v[i].holds_tags)
            kap_tags_unref(t->v[i].p.tags);
    t->n = t->next = 0;
    if (kap_arena_bytes(t->fields) > FIELDS_KEPT) {
        kap_arena_free(t->fields);
        t->fields = kap_arena_new_small();
    }
    kap_arena_reset(t->fields);
    if (t->cap > ENTRIES_KEPT) {
        kap_free(t->v);
        t->v = NULL;
        t->cap = 0;
    }
}

/* What the nodes in the lanes take for a point on average, as far as it was measured. */
static int64_t point_ns(const struct kap_lanes *ls)
{
    int64_t ns = 0, points = 1;
    for (unsigned i = 0; i < ls->most; i++) {
        points += kap_counter_get(&ls->v[i]->moves);
        for (size_t k = 0; k < ls->v[i]->n; k++)
            ns += ls->per_group[k] ? kap_counter_get(&ls->v[i]->nodes[k].cpu_ns) : 0;
    }
    return ns / points;
}

bool kap_lanes_worth(const struct kap_lanes *ls, size_t points)
{
    const int64_t ns = point_ns(ls);
    return ns >= WORTH_POINT_NS && ns * (int64_t)points >= WORTH_NS;
}

static void forget_entries(struct kap_lanes *ls)
{
    ls->nwaiting = 0;
    ls->batch = NULL;
    for (unsigned i = 0; i < ls->most; i++) {
        struct kap_lane_queue *q = &ls->queues[i];
        q->n = 0;
        if (q->cap <= ENTRIES_KEPT)
            continue;
        kap_free(q->v);
        *q = (struct kap_lane_queue){ 0 };
    }
}

void kap_lanes_run(struct kap_lanes *ls, const struct kap_line_batch *b, bool always,
                   void (*spread)(struct kap_lanes *ls, void *ctx), void *ctx)
{
    KAP_WORK_ON(work, KAP_WORK_TASK, { ls->v[0]->task });
    ls->batch = b;
    /* A trace follows one point at a time. */
    if (!ls->v[0]->trace && (always || kap_lanes_worth(ls, ls->nwaiting))) {
        set_tapes(ls, true);
        spread(ls, ctx);
        set_tapes(ls, false);
        go_on(ls);
        for (unsigned i = 0; i < ls->most; i++)
            wipe(ls->v[i]->tape);
    } else {
        work_off_in_turn(ls);
    }
    forget_entries(ls);
}

void kap_lanes_free(struct kap_lanes *ls)
{
    if (!ls)
        return;
    for (unsigned i = 1; i < atomic_load(&ls->n); i++)
        close_lane(ls->v[i]);
    free_tape(ls->v[0]->tape);
    ls->v[0]->tape = NULL;
    if (ls->crew)
        ls->crew_free(ls->crew);
    kap_free(ls->per_group);
    for (unsigned i = 0; i < ls->most; i++)
        kap_free(ls->queues[i].v);
    kap_free(ls);
}
