/* union: merges the messages of its parents in the order of time. A message is emitted once every parent has shown
 * one at or after its time; those with the same time are ordered by the rank of their parents (turns.h).
 *
 * There may be a thousand parents, each with a message for each point. So only the deciding ones are examined: the
 * parent with the earliest message, and the one whose time is least advanced among those without a message. */
#include "base/heap.h"
#include "base/map.h"
#include "base/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/union_order.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/amplification.h"
#include "stream/runtime/util.h"

struct config {
    struct kap_str rename;
    int64_t idle_ns;
};

struct source {
    struct kap_message *v; /* a queue: first .. first + n of v */
    size_t first, n, cap;
    size_t heap_index; /* in state.waiting or state.quiet */
    /* Of one time the nodes that union() was given come first, in their order, then the one that it was called on, which is the
     * first parent. */
    size_t rank;
    /* while there are no messages; see also apply_idle_time() */
    bool has_mark;
    int64_t mark_ns;     /* time of the last message that was at the head */
    int64_t progress_ns; /* the time that it has reported; INT64_MIN: none */
};

/* The parents that have a group. */
struct group_tracker {
    struct kap_group *group;        /* as the parents have it */
    struct kap_group *output_group; /* what rename() makes of it, maybe of others too */
    uint8_t statuses[];             /* by parent: enum kap_group_status */
};

enum { SNAPSHOT_VERSION = 3 }; /* 1 had no holders, 2 did not contain the time of sources */

struct state {
    const struct kap_sym *rename; /* NULL: names stay */
    struct source *sources;
    size_t nsources, nfinished;
    struct kap_heap nonempty;            /* sources with messages, by the time of the first one */
    struct kap_heap empty;               /* the others, by their own times */
    struct kap_batch *open_batches;      /* of each source: the arriving batch */
    int64_t latest_ns;                   /* of the messages of all sources; INT64_MIN: none came */
    int64_t idle_ns;                     /* a source that is further behind the latest one is not waited for */
    struct kap_map *trackers;            /* kap_group pointer -> struct group_tracker; NULL: groups do not end */
    struct kap_map *output_group_counts; /* kap_group pointer -> number of struct group_tracker with that `below` */
    struct kap_amplification amplification;
    struct kap_union_order order; /* of up to KAP_UNION_ORDER_PARENTS */
    bool is_draining;
};

static int64_t get_head_time(const struct source *src)
{
    return kap_message_time(&src->v[src->first]);
}

static int compare_nonempty(const void *a, const void *b)
{
    const struct source *x = a, *y = b;
    const int64_t x_ns = get_head_time(x), y_ns = get_head_time(y);
    if (x_ns != y_ns)
        return x_ns < y_ns ? -1 : 1;
    return x->rank < y->rank ? -1 : x->rank > y->rank;
}

/* INT64_MIN: not known. */
static int64_t get_source_time(const struct source *src)
{
    return src->has_mark ? KAP_MAX(src->mark_ns, src->progress_ns) : src->progress_ns;
}

static int compare_empty(const void *a, const void *b)
{
    const int64_t x = get_source_time(a), y = get_source_time(b);
    return x < y ? -1 : x > y;
}

static void set_heap_index(void *item, size_t index)
{
    ((struct source *)item)->heap_index = index;
}

static void remove_from_heap(struct state *s, struct source *src)
{
    kap_heap_remove(src->n ? &s->nonempty : &s->empty, src->heap_index);
}

static void add_to_heap(struct state *s, struct source *src)
{
    kap_heap_push(src->n ? &s->nonempty : &s->empty, src);
}

static struct source *get_source_by_rank(const struct state *s, size_t rank)
{
    return &s->sources[(rank + 1) % s->nsources];
}

static struct kap_str make_key(struct kap_group *const *g)
{
    return kap_strn((const char *)g, sizeof *g);
}

/* Returns how many there are then. */
static uintptr_t count_output_group(struct state *s, struct kap_group *output_group, int delta)
{
    const uintptr_t count = (uintptr_t)kap_map_get(s->output_group_counts, make_key(&output_group)) + (uintptr_t)delta;
    if (count)
        (void)kap_map_put(s->output_group_counts, make_key(&output_group),
                          (void *)count); /* NOLINT(performance-no-int-to-ptr) */
    else
        (void)kap_map_del(s->output_group_counts, make_key(&output_group));
    return count;
}

/* True: no other group has the same one below. */
static bool tracker_free(struct kap_node *n, struct state *s, struct group_tracker *h)
{
    const bool is_last = count_output_group(s, h->output_group, -1) == 0;
    kap_group_unref(kap_node_groups(n), h->output_group);
    kap_group_unref(kap_node_groups(n), h->group);
    kap_free(h);
    return is_last;
}

static void close_union(struct kap_node *n, void *state)
{
    struct state *s = state;
    if (s->order.nparents)
        kap_union_order_close(&s->order);
    for (size_t i = 0; i < s->nsources; i++) {
        struct source *src = &s->sources[i];
        for (size_t k = 0; k < src->n; k++)
            kap_message_done(n, &src->v[src->first + k]);
        kap_free(src->v);
        kap_batch_clear(kap_node_groups(n), &s->open_batches[i]);
    }
    kap_heap_done(&s->nonempty);
    kap_heap_done(&s->empty);
    kap_free(s->sources);
    kap_free(s->open_batches);
    void *h;
    for (size_t i = 0; s->trackers && kap_map_next(s->trackers, &i, NULL, &h);)
        (void)tracker_free(n, s, h);
    kap_map_free(s->trackers);
    kap_map_free(s->output_group_counts);
}

static struct group_tracker *tracker_new(struct kap_node *n, struct state *s, struct kap_group *g)
{
    struct group_tracker *h = kap_calloc(1, sizeof *h + s->nsources);
    h->group = kap_group_ref(g);
    h->output_group = kap_group_renamed(n, g, s->rename);
    (void)count_output_group(s, h->output_group, 1);
    kap_map_put(s->trackers, make_key(&g), h);
    return h;
}

static void set_group_status(struct kap_node *n, struct state *s, struct kap_group *g, size_t in,
                             enum kap_group_status status)
{
    if (!s->trackers)
        return;
    struct group_tracker *h = kap_map_get(s->trackers, make_key(&g));
    if (!h)
        h = tracker_new(n, s, g);
    h->statuses[in] = status;
}

/* The group has ended on this side; true: now on all, and no other one has the same name below. */
static bool end_group_at_parent(struct kap_node *n, struct state *s, struct kap_group *g, size_t in)
{
    set_group_status(n, s, g, in, KAP_GROUP_ENDED);
    struct group_tracker *h = s->trackers ? kap_map_get(s->trackers, make_key(&g)) : NULL;
    if (!h)
        return true;
    if (!kap_group_has_ended(n, h->statuses, g))
        return false;
    kap_map_del(s->trackers, make_key(&g));
    return tracker_free(n, s, h);
}

/* The groups of a source change in the order of time too: a message after the end of a group begins it again. */
static void emit_message(struct kap_node *n, struct state *s, size_t in, struct kap_message *m)
{
    if (m->kind == KAP_MESSAGE_POINT || m->kind == KAP_MESSAGE_BATCH)
        set_group_status(n, s, kap_message_group(m), in, KAP_GROUP_ACTIVE);
    if (m->kind != KAP_MESSAGE_DELETE || end_group_at_parent(n, s, m->barrier.group, in)) {
        if (s->rename)
            kap_message_rename(n, m, s->rename);
        kap_message_emit(n, m);
    }
    kap_message_done(n, m);
}

static void emit_ordered(struct kap_node *n, void *ctx, size_t rank, struct kap_message *m)
{
    struct state *s = ctx;
    emit_message(n, s, (size_t)(get_source_by_rank(s, rank) - s->sources), m);
}

/* Its last message had that time, and it has not reported that there are no more. */
static bool may_send(void *ctx, size_t rank, int64_t time_ns)
{
    const struct state *s = ctx;
    const struct source *src = get_source_by_rank(s, rank);
    return !s->is_draining && src->n == 0 && src->has_mark && src->mark_ns == time_ns && src->progress_ns < time_ns;
}

static enum kap_status open_union(struct kap_node *n, void *state, struct kap_error *err)
{
    const struct config *c = kap_node_config(n);
    struct state *s = state;
    s->rename = c->rename.n ? kap_sym(c->rename) : NULL;
    s->nsources = kap_node_graph(n)->nparents;
    s->sources = KAP_ARRAY(struct source, s->nsources + 1);
    s->open_batches = KAP_ARRAY(struct kap_batch, s->nsources + 1);
    s->latest_ns = INT64_MIN;
    kap_heap_init(&s->nonempty, compare_nonempty, set_heap_index);
    kap_heap_init(&s->empty, compare_empty, set_heap_index);
    for (size_t i = 0; i < s->nsources; i++) {
        s->sources[i].progress_ns = INT64_MIN;
        s->sources[i].rank = i ? i - 1 : s->nsources - 1;
        add_to_heap(s, &s->sources[i]);
    }
    if (s->nsources <= KAP_UNION_ORDER_PARENTS) {
        kap_union_order_open(&s->order, n, s->nsources);
        s->order.emit = emit_ordered;
        s->order.may_send = may_send;
        s->order.ctx = s;
    }
    s->idle_ns = kap_parent_idle_limit_ns(kap_node_graph(n), c->idle_ns);
    if (kap_plan(kap_node_graph(n))->ends_groups) {
        s->trackers = kap_map_new();
        s->output_group_counts = kap_map_new();
    }
    return KAP_OK;
}

/* Messages whose time is ahead of the clock are emitted when others arrive behind them. */
static void emit_future_messages(struct kap_node *n, struct state *s, struct source *src, int64_t time_ns)
{
    size_t left = src->n;
    while (left && kap_was_far_ahead(n, kap_message_time(&src->v[src->first + left - 1]), time_ns))
        left--;
    for (size_t i = left; i < src->n; i++)
        emit_message(n, s, (size_t)(src - s->sources), &src->v[src->first + i]);
    src->n = left;
}

static void append_message(struct source *s, struct kap_message m)
{
    if (s->first && s->first + s->n == s->cap) {
        memmove(s->v, s->v + s->first, s->n * sizeof *s->v);
        s->first = 0;
    }
    KAP_GROW(s->v, s->cap, s->first + s->n + 1);
    s->v[s->first + s->n++] = m;
}

/* How far the time of a source without messages has come because it is not waited for. */
static int64_t get_idle_time(const struct state *s)
{
    int64_t idle_ns;
    if (s->latest_ns == INT64_MIN || __builtin_sub_overflow(s->latest_ns, s->idle_ns, &idle_ns))
        return INT64_MIN;
    return idle_ns;
}

/* A source without a message: its time is the one that it has reported, or it is not waited for. */
static void apply_idle_time(const struct state *s, struct source *src)
{
    const int64_t time_ns = KAP_MAX(get_source_time(src), get_idle_time(s));
    if (time_ns == INT64_MIN)
        return;
    src->has_mark = true;
    src->mark_ns = time_ns;
}

static void queue_message(struct kap_node *n, struct state *state, struct source *s, struct kap_message m)
{
    const int64_t time_ns = kap_message_time(&m);
    if (!kap_amplification_check(n, &state->amplification, time_ns)) {
        kap_message_done(n, &m);
        return;
    }
    remove_from_heap(state, s);
    emit_future_messages(n, state, s, time_ns);
    if (time_ns > state->latest_ns) {
        state->latest_ns = time_ns;
    } else if (kap_was_far_ahead(n, state->latest_ns, time_ns)) {
        for (size_t i = 0; i < state->empty.n; i++) /* what has passed stays so; their order does too */
            apply_idle_time(state, state->empty.items[i]);
        state->latest_ns = time_ns;
    }
    append_message(s, m);
    add_to_heap(state, s);
}

/* The time up to which all can go: false when nothing waits, or a parent has not shown anything yet. */
static bool find_emit_limit(const struct state *s, bool drain, int64_t *ret)
{
    const struct source *first = kap_heap_peek(&s->nonempty), *slowest = drain ? NULL : kap_heap_peek(&s->empty);
    if (!first)
        return false;
    const int64_t passed_ns = slowest ? KAP_MAX(get_source_time(slowest), get_idle_time(s)) : INT64_MAX;
    *ret = KAP_MIN(get_head_time(first), passed_ns);
    return passed_ns != INT64_MIN;
}

static void emit_up_to(struct kap_node *n, struct state *s, struct source *src, int64_t mark_ns)
{
    remove_from_heap(s, src);
    while (src->n && get_head_time(src) <= mark_ns) {
        struct kap_message m = src->v[src->first++];
        if (--src->n == 0)
            src->first = 0;
        if (s->order.nparents)
            kap_union_order_add(&s->order, src->rank, &m);
        else
            emit_message(n, s, (size_t)(src - s->sources), &m);
    }
    src->has_mark = true;
    src->mark_ns = mark_ns;
    add_to_heap(s, src);
}

/* How far all parents have come. */
static int64_t get_common_time(const struct state *s)
{
    const struct source *first = kap_heap_peek(&s->nonempty), *slowest = kap_heap_peek(&s->empty);
    return KAP_MIN(first ? get_head_time(first) : INT64_MAX,
                   slowest ? KAP_MAX(get_source_time(slowest), get_idle_time(s)) : INT64_MAX);
}

static void emit_ready_messages(struct kap_node *n, struct state *s, bool drain)
{
    int64_t mark_ns;
    while (find_emit_limit(s, drain, &mark_ns)) {
        struct source *src = kap_heap_peek(&s->nonempty);
        if (get_head_time(src) > mark_ns)
            break;
        emit_up_to(n, s, src, mark_ns);
    }
    if (s->order.n && (drain || get_common_time(s) > s->order.time_ns))
        kap_union_order_flush(&s->order);
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    queue_message(n, s, &s->sources[in], kap_message_point(n, p));
    emit_ready_messages(n, s, false);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    kap_batch_clear(kap_node_groups(n), &s->open_batches[in]);
    s->open_batches[in].begin = *b;
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    kap_batch_add(&((struct state *)state)->open_batches[in], p);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    queue_message(n, s, &s->sources[in], kap_message_batch(n, &s->open_batches[in]));
    emit_ready_messages(n, s, false);
}

static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    struct state *s = state;
    queue_message(n, s, &s->sources[in], kap_message_barrier(n, b));
    emit_ready_messages(n, s, false);
}

static void on_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    struct state *s = state;
    struct source *src = &s->sources[in];
    const int64_t before_ns = src->progress_ns;
    remove_from_heap(s, src);
    src->progress_ns = KAP_MAX(src->progress_ns, p->time_ns);
    add_to_heap(s, src);
    emit_ready_messages(n, s, false);
    if (s->order.n && before_ns < s->order.time_ns && src->progress_ns >= s->order.time_ns)
        kap_union_order_recheck(&s->order);
}

static void on_timer(struct kap_node *n, void *state, uint64_t id, int64_t now_ns)
{
    struct state *s = state;
    emit_ready_messages(n, s, false);
    kap_union_order_timer(&s->order, now_ns);
}

/* It waits its turn behind what came before it. */
static bool on_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    struct state *s = state;
    struct source *src = &s->sources[in], copy = *src;
    apply_idle_time(s, &copy);
    queue_message(n, s, src,
                  kap_message_delete(n, g, src->n ? kap_message_time(&src->v[src->first + src->n - 1]) : copy.mark_ns));
    emit_ready_messages(n, s, false);
    return true;
}

static void on_finish(struct kap_node *n, void *state, int in)
{
    struct state *s = state;
    if (++s->nfinished < s->nsources)
        return;
    if (s->order.nparents)
        kap_union_order_flush(&s->order);
    s->is_draining = true;
    emit_ready_messages(n, s, true);
}

static void save_trackers(const struct state *s, struct kap_snap *w)
{
    void *v;
    kap_snap_u64(w, s->trackers ? kap_map_len(s->trackers) : 0);
    for (size_t i = 0; s->trackers && kap_map_next(s->trackers, &i, NULL, &v);) {
        const struct group_tracker *h = v;
        kap_snap_group(w, h->group);
        kap_snap_u64(w, 0); /* was a number of ends that wait */
        for (size_t k = 0; k < s->nsources; k++)
            kap_snap_byte(w, h->statuses[k]);
    }
}

static void load_trackers(struct kap_node *n, struct state *s, struct kap_snap *r)
{
    for (size_t left = kap_snap_get_count(r); left && !r->bad; left--) {
        struct kap_group *g = kap_snap_get_group(r, kap_node_groups(n));
        r->bad |= !g || !s->trackers || kap_map_get(s->trackers, make_key(&g));
        if (!r->bad) {
            struct group_tracker *h = tracker_new(n, s, g);
            (void)kap_snap_get_u64(r);
            for (size_t k = 0; k < s->nsources; k++)
                h->statuses[k] = kap_snap_get_byte(r);
        }
        if (g)
            kap_group_unref(kap_node_groups(n), g);
    }
}

/* What waits for its turn stands in front of what waits for time. */
static void save_messages(const struct state *s, const struct source *src, struct kap_snap *w)
{
    size_t count = src->n;
    for (size_t i = 0; i < s->order.n; i++)
        count += s->order.v[i].rank == src->rank && s->order.v[i].m.kind != KAP_MESSAGE_NONE;
    kap_snap_u64(w, count);
    for (size_t i = 0; i < s->order.n; i++)
        if (s->order.v[i].rank == src->rank && s->order.v[i].m.kind != KAP_MESSAGE_NONE)
            kap_snap_message(w, &s->order.v[i].m);
    for (size_t i = 0; i < src->n; i++)
        kap_snap_message(w, &src->v[src->first + i]);
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct state *s = state;
    if (g)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_u64(&w, s->nsources);
    for (size_t i = 0; i < s->nsources; i++) {
        const struct source *src = &s->sources[i];
        struct source copy = *src;
        apply_idle_time(s, &copy);
        kap_snap_u64(&w, src->n ? true : copy.has_mark);
        kap_snap_i64(&w, src->n ? get_head_time(src) : copy.mark_ns);
        kap_snap_i64(&w, src->progress_ns);
        save_messages(s, src, &w);
    }
    kap_snap_i64(&w, s->latest_ns);
    save_trackers(s, &w);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                  struct kap_error *err)
{
    struct state *s = state;
    if (g || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, SNAPSHOT_VERSION, err));
    if (kap_snap_get_u64(&r) != s->nsources)
        return kap_fail(err, KAP_EINVAL, "snapshot of a union with other parents");
    for (size_t i = 0; i < s->nsources; i++) {
        struct source *src = &s->sources[i];
        remove_from_heap(s, src);
        src->has_mark = kap_snap_get_u64(&r) != 0;
        src->mark_ns = kap_snap_get_i64(&r);
        if (r.version > 2)
            src->progress_ns = kap_snap_get_i64(&r);
        for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
            struct kap_message m;
            if (!kap_snap_get_message(&r, n, &m))
                break;
            append_message(src, m);
            s->latest_ns = KAP_MAX(s->latest_ns, kap_message_time(&m));
        }
        add_to_heap(s, src);
    }
    if (r.version > 2)
        s->latest_ns = kap_snap_get_i64(&r);
    if (r.version > 1)
        load_trackers(n, s, &r);
    if (s->order.nparents && kap_heap_peek(&s->nonempty))
        kap_union_order_start_timer(&s->order);
    return kap_snap_end(&r, err);
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    return kap_link_nodes(node, args, nargs, err);
}

static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    kap_columns_below(node, c);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct config, rename, "rename", NULL,
                "The measurement of the result; by default each point keeps its own."),
    KAP_PROP_AT(DURATION, struct config, idle_ns, "idle", NULL,
                "A parent without data is not waited for when the time of the others is further ahead than this. The "
                "default is a minute, plus the intervals of windows and queries above."),
    { 0 },
};

static const struct kap_node_run run = {
    .wait_reason = "it waits until the other parents are as far in time",
    .state_size = sizeof(struct state),
    .open = open_union,
    .close = close_union,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .barrier = on_barrier,
    .progress = on_progress,
    .timer = on_timer,
    .delete_group = on_delete_group,
    .finish = on_finish,
    .save = save_state,
    .load = load_state,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_union = {
    .name = "union",
    .kind = "union",
    .doc = "Merges the data of several nodes into one stream, ordered by time. Points with the same time and tags have "
           "the order of the nodes in the parentheses, followed by the node that union() is called on, whichever "
           "arrives first. For this a point waits until time advances, at most a second.",
    .signature = "(nodes ...node)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .props = props,
    .run = &run,
};
