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
    size_t place; /* in state.waiting or state.quiet */
    /* Of one time the nodes that union() was given come first, in their order, then the one that it was called on, which is the
     * first parent. */
    size_t rank;
    /* while there are no messages; see also pass_time() */
    bool seen;
    int64_t mark_ns;   /* time of the last message that was at the head */
    int64_t passed_ns; /* the time that it has reported; INT64_MIN: none */
};

/* The parents that have a group. */
struct holders {
    struct kap_group *group; /* as the parents have it */
    struct kap_group *below; /* what rename() makes of it, maybe of others too */
    uint8_t stays[];         /* by parent: enum kap_stay */
};

enum { SNAPSHOT_VERSION = 3 }; /* 1 had no holders, 2 did not contain the time of sources */

struct state {
    const struct kap_sym *rename; /* NULL: names stay */
    struct source *sources;
    size_t nsources, finished;
    struct kap_heap waiting;  /* sources with messages, by the time of the first one */
    struct kap_heap quiet;    /* the others, by their own times */
    struct kap_batch *coming; /* of each source: the arriving batch */
    int64_t latest_ns;        /* of the messages of all sources; INT64_MIN: none came */
    int64_t idle_ns;          /* a source that is further behind the latest one is not waited for */
    struct kap_map *holders;  /* kap_group pointer -> struct holders; NULL: groups do not end */
    struct kap_map *below;    /* kap_group pointer -> number of struct holders with that `below` */
    struct kap_amplification surge;
    struct kap_union_order turns; /* of up to KAP_UNION_ORDER_PARENTS */
    bool draining;
};

static int64_t head_time(const struct source *src)
{
    return kap_message_time(&src->v[src->first]);
}

static int waiting_cmp(const void *a, const void *b)
{
    const struct source *x = a, *y = b;
    const int64_t x_ns = head_time(x), y_ns = head_time(y);
    if (x_ns != y_ns)
        return x_ns < y_ns ? -1 : 1;
    return x->rank < y->rank ? -1 : x->rank > y->rank;
}

/* INT64_MIN: not known. */
static int64_t own_time(const struct source *src)
{
    return src->seen ? KAP_MAX(src->mark_ns, src->passed_ns) : src->passed_ns;
}

static int quiet_cmp(const void *a, const void *b)
{
    const int64_t x = own_time(a), y = own_time(b);
    return x < y ? -1 : x > y;
}

static void source_moved(void *item, size_t index)
{
    ((struct source *)item)->place = index;
}

static void leave(struct state *s, struct source *src)
{
    kap_heap_remove(src->n ? &s->waiting : &s->quiet, src->place);
}

static void come_back(struct state *s, struct source *src)
{
    kap_heap_push(src->n ? &s->waiting : &s->quiet, src);
}

static struct source *source_of(const struct state *s, size_t rank)
{
    return &s->sources[(rank + 1) % s->nsources];
}

static struct kap_str key_of(struct kap_group *const *g)
{
    return kap_strn((const char *)g, sizeof *g);
}

/* Returns how many there are then. */
static uintptr_t count_below(struct state *s, struct kap_group *below, int more)
{
    const uintptr_t count = (uintptr_t)kap_map_get(s->below, key_of(&below)) + (uintptr_t)more;
    if (count)
        (void)kap_map_put(s->below, key_of(&below), (void *)count); /* NOLINT(performance-no-int-to-ptr) */
    else
        (void)kap_map_del(s->below, key_of(&below));
    return count;
}

/* True: no other group has the same one below. */
static bool holders_free(struct kap_node *n, struct state *s, struct holders *h)
{
    const bool last = count_below(s, h->below, -1) == 0;
    kap_group_unref(kap_node_groups(n), h->below);
    kap_group_unref(kap_node_groups(n), h->group);
    kap_free(h);
    return last;
}

static void close_union(struct kap_node *n, void *state)
{
    struct state *s = state;
    if (s->turns.nparents)
        kap_union_order_close(&s->turns);
    for (size_t i = 0; i < s->nsources; i++) {
        struct source *src = &s->sources[i];
        for (size_t k = 0; k < src->n; k++)
            kap_message_done(n, &src->v[src->first + k]);
        kap_free(src->v);
        kap_batch_clear(kap_node_groups(n), &s->coming[i]);
    }
    kap_heap_done(&s->waiting);
    kap_heap_done(&s->quiet);
    kap_free(s->sources);
    kap_free(s->coming);
    void *h;
    for (size_t i = 0; s->holders && kap_map_next(s->holders, &i, NULL, &h);)
        (void)holders_free(n, s, h);
    kap_map_free(s->holders);
    kap_map_free(s->below);
}

static struct holders *holders_new(struct kap_node *n, struct state *s, struct kap_group *g)
{
    struct holders *h = kap_calloc(1, sizeof *h + s->nsources);
    h->group = kap_group_ref(g);
    h->below = kap_group_renamed(n, g, s->rename);
    (void)count_below(s, h->below, 1);
    kap_map_put(s->holders, key_of(&g), h);
    return h;
}

static void set_stay(struct kap_node *n, struct state *s, struct kap_group *g, size_t in, enum kap_stay stay)
{
    if (!s->holders)
        return;
    struct holders *h = kap_map_get(s->holders, key_of(&g));
    if (!h)
        h = holders_new(n, s, g);
    h->stays[in] = stay;
}

/* The group has ended on this side; true: now on all, and no other one has the same name below. */
static bool ended(struct kap_node *n, struct state *s, struct kap_group *g, size_t in)
{
    set_stay(n, s, g, in, KAP_STAY_OVER);
    struct holders *h = s->holders ? kap_map_get(s->holders, key_of(&g)) : NULL;
    if (!h)
        return true;
    if (!kap_group_ended(n, h->stays, g))
        return false;
    kap_map_del(s->holders, key_of(&g));
    return holders_free(n, s, h);
}

/* The groups of a source change in the order of time too: a message after the end of a group begins it again. */
static void emit(struct kap_node *n, struct state *s, size_t in, struct kap_message *m)
{
    if (m->kind == KAP_MESSAGE_POINT || m->kind == KAP_MESSAGE_BATCH)
        set_stay(n, s, kap_message_group(m), in, KAP_STAY_HERE);
    if (m->kind != KAP_MESSAGE_DELETE || ended(n, s, m->barrier.group, in)) {
        if (s->rename)
            kap_message_rename(n, m, s->rename);
        kap_message_emit(n, m);
    }
    kap_message_done(n, m);
}

static void emit_turn(struct kap_node *n, void *ctx, size_t rank, struct kap_message *m)
{
    struct state *s = ctx;
    emit(n, s, (size_t)(source_of(s, rank) - s->sources), m);
}

/* Its last message had that time, and it has not reported that there are no more. */
static bool may_send(void *ctx, size_t rank, int64_t time_ns)
{
    const struct state *s = ctx;
    const struct source *src = source_of(s, rank);
    return !s->draining && src->n == 0 && src->seen && src->mark_ns == time_ns && src->passed_ns < time_ns;
}

static enum kap_status open_union(struct kap_node *n, void *state, struct kap_error *err)
{
    const struct config *c = kap_node_config(n);
    struct state *s = state;
    s->rename = c->rename.n ? kap_sym(c->rename) : NULL;
    s->nsources = kap_node_graph(n)->nparents;
    s->sources = KAP_ARRAY(struct source, s->nsources + 1);
    s->coming = KAP_ARRAY(struct kap_batch, s->nsources + 1);
    s->latest_ns = INT64_MIN;
    kap_heap_init(&s->waiting, waiting_cmp, source_moved);
    kap_heap_init(&s->quiet, quiet_cmp, source_moved);
    for (size_t i = 0; i < s->nsources; i++) {
        s->sources[i].passed_ns = INT64_MIN;
        s->sources[i].rank = i ? i - 1 : s->nsources - 1;
        come_back(s, &s->sources[i]);
    }
    if (s->nsources <= KAP_UNION_ORDER_PARENTS) {
        kap_union_order_open(&s->turns, n, s->nsources);
        s->turns.emit = emit_turn;
        s->turns.may_send = may_send;
        s->turns.ctx = s;
    }
    s->idle_ns = kap_idle_ns(kap_node_graph(n), c->idle_ns);
    if (kap_plan(kap_node_graph(n))->ends_groups) {
        s->holders = kap_map_new();
        s->below = kap_map_new();
    }
    return KAP_OK;
}

/* Messages whose time is ahead of the clock are emitted when others arrive behind them. */
static void let_go_ahead(struct kap_node *n, struct state *s, struct source *src, int64_t time_ns)
{
    size_t left = src->n;
    while (left && kap_was_ahead(n, kap_message_time(&src->v[src->first + left - 1]), time_ns))
        left--;
    for (size_t i = left; i < src->n; i++)
        emit(n, s, (size_t)(src - s->sources), &src->v[src->first + i]);
    src->n = left;
}

static void append(struct source *s, struct kap_message m)
{
    if (s->first && s->first + s->n == s->cap) {
        memmove(s->v, s->v + s->first, s->n * sizeof *s->v);
        s->first = 0;
    }
    KAP_GROW(s->v, s->cap, s->first + s->n + 1);
    s->v[s->first + s->n++] = m;
}

/* How far the time of a source without messages has come because it is not waited for. */
static int64_t idle_time(const struct state *s)
{
    int64_t idle_ns;
    if (s->latest_ns == INT64_MIN || __builtin_sub_overflow(s->latest_ns, s->idle_ns, &idle_ns))
        return INT64_MIN;
    return idle_ns;
}

/* A source without a message: its time is the one that it has reported, or it is not waited for. */
static void pass_time(const struct state *s, struct source *src)
{
    const int64_t time_ns = KAP_MAX(own_time(src), idle_time(s));
    if (time_ns == INT64_MIN)
        return;
    src->seen = true;
    src->mark_ns = time_ns;
}

static void push(struct kap_node *n, struct state *state, struct source *s, struct kap_message m)
{
    const int64_t time_ns = kap_message_time(&m);
    if (!kap_amplification_goes_on(n, &state->surge, time_ns)) {
        kap_message_done(n, &m);
        return;
    }
    leave(state, s);
    let_go_ahead(n, state, s, time_ns);
    if (time_ns > state->latest_ns) {
        state->latest_ns = time_ns;
    } else if (kap_was_ahead(n, state->latest_ns, time_ns)) {
        for (size_t i = 0; i < state->quiet.n; i++) /* what has passed stays so; their order does too */
            pass_time(state, state->quiet.items[i]);
        state->latest_ns = time_ns;
    }
    append(s, m);
    come_back(state, s);
}

/* The time up to which all can go: false when nothing waits, or a parent has not shown anything yet. */
static bool find_mark(const struct state *s, bool drain, int64_t *ret)
{
    const struct source *first = kap_heap_peek(&s->waiting), *last = drain ? NULL : kap_heap_peek(&s->quiet);
    if (!first)
        return false;
    const int64_t passed_ns = last ? KAP_MAX(own_time(last), idle_time(s)) : INT64_MAX;
    *ret = KAP_MIN(head_time(first), passed_ns);
    return passed_ns != INT64_MIN;
}

static void emit_to(struct kap_node *n, struct state *s, struct source *src, int64_t mark_ns)
{
    leave(s, src);
    while (src->n && head_time(src) <= mark_ns) {
        struct kap_message m = src->v[src->first++];
        if (--src->n == 0)
            src->first = 0;
        if (s->turns.nparents)
            kap_union_order_take(&s->turns, src->rank, &m);
        else
            emit(n, s, (size_t)(src - s->sources), &m);
    }
    src->seen = true;
    src->mark_ns = mark_ns;
    come_back(s, src);
}

/* How far all parents have come. */
static int64_t reached(const struct state *s)
{
    const struct source *first = kap_heap_peek(&s->waiting), *last = kap_heap_peek(&s->quiet);
    return KAP_MIN(first ? head_time(first) : INT64_MAX, last ? KAP_MAX(own_time(last), idle_time(s)) : INT64_MAX);
}

static void release(struct kap_node *n, struct state *s, bool drain)
{
    int64_t mark_ns;
    while (find_mark(s, drain, &mark_ns)) {
        struct source *src = kap_heap_peek(&s->waiting);
        if (head_time(src) > mark_ns)
            break;
        emit_to(n, s, src, mark_ns);
    }
    if (s->turns.n && (drain || reached(s) > s->turns.time_ns))
        kap_union_order_pass(&s->turns);
}

static void point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    push(n, s, &s->sources[in], kap_message_point(n, p));
    release(n, s, false);
}

static void begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    kap_batch_clear(kap_node_groups(n), &s->coming[in]);
    s->coming[in].begin = *b;
}

static void batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    kap_batch_add(&((struct state *)state)->coming[in], p);
}

static void end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    push(n, s, &s->sources[in], kap_message_batch(n, &s->coming[in]));
    release(n, s, false);
}

static void barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    struct state *s = state;
    push(n, s, &s->sources[in], kap_message_barrier(n, b));
    release(n, s, false);
}

static void progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    struct state *s = state;
    struct source *src = &s->sources[in];
    const int64_t before_ns = src->passed_ns;
    leave(s, src);
    src->passed_ns = KAP_MAX(src->passed_ns, p->time_ns);
    come_back(s, src);
    release(n, s, false);
    if (s->turns.n && before_ns < s->turns.time_ns && src->passed_ns >= s->turns.time_ns)
        kap_union_order_recheck(&s->turns);
}

static void timer(struct kap_node *n, void *state, uint64_t id, int64_t now_ns)
{
    struct state *s = state;
    release(n, s, false);
    kap_union_order_timer(&s->turns, now_ns);
}

/* It waits its turn behind what came before it. */
static bool delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    struct state *s = state;
    struct source *src = &s->sources[in], now = *src;
    pass_time(s, &now);
    push(n, s, src,
         kap_message_delete(n, g, src->n ? kap_message_time(&src->v[src->first + src->n - 1]) : now.mark_ns));
    release(n, s, false);
    return true;
}

static void finish(struct kap_node *n, void *state, int in)
{
    struct state *s = state;
    if (++s->finished < s->nsources)
        return;
    if (s->turns.nparents)
        kap_union_order_pass(&s->turns);
    s->draining = true;
    release(n, s, true);
}

static void save_holders(const struct state *s, struct kap_snap *w)
{
    void *v;
    kap_snap_u64(w, s->holders ? kap_map_len(s->holders) : 0);
    for (size_t i = 0; s->holders && kap_map_next(s->holders, &i, NULL, &v);) {
        const struct holders *h = v;
        kap_snap_group(w, h->group);
        kap_snap_u64(w, 0); /* was a number of ends that wait */
        for (size_t k = 0; k < s->nsources; k++)
            kap_snap_byte(w, h->stays[k]);
    }
}

static void load_holders(struct kap_node *n, struct state *s, struct kap_snap *r)
{
    for (size_t left = kap_snap_get_count(r); left && !r->bad; left--) {
        struct kap_group *g = kap_snap_get_group(r, kap_node_groups(n));
        r->bad |= !g || !s->holders || kap_map_get(s->holders, key_of(&g));
        if (!r->bad) {
            struct holders *h = holders_new(n, s, g);
            (void)kap_snap_get_u64(r);
            for (size_t k = 0; k < s->nsources; k++)
                h->stays[k] = kap_snap_get_byte(r);
        }
        if (g)
            kap_group_unref(kap_node_groups(n), g);
    }
}

/* What waits for its turn stands in front of what waits for time. */
static void save_messages(const struct state *s, const struct source *src, struct kap_snap *w)
{
    size_t count = src->n;
    for (size_t i = 0; i < s->turns.n; i++)
        count += s->turns.v[i].rank == src->rank && s->turns.v[i].m.kind != KAP_MESSAGE_NONE;
    kap_snap_u64(w, count);
    for (size_t i = 0; i < s->turns.n; i++)
        if (s->turns.v[i].rank == src->rank && s->turns.v[i].m.kind != KAP_MESSAGE_NONE)
            kap_snap_message(w, &s->turns.v[i].m);
    for (size_t i = 0; i < src->n; i++)
        kap_snap_message(w, &src->v[src->first + i]);
}

static void save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct state *s = state;
    if (g)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_u64(&w, s->nsources);
    for (size_t i = 0; i < s->nsources; i++) {
        const struct source *src = &s->sources[i];
        struct source now = *src;
        pass_time(s, &now);
        kap_snap_u64(&w, src->n ? true : now.seen);
        kap_snap_i64(&w, src->n ? head_time(src) : now.mark_ns);
        kap_snap_i64(&w, src->passed_ns);
        save_messages(s, src, &w);
    }
    kap_snap_i64(&w, s->latest_ns);
    save_holders(s, &w);
}

static enum kap_status load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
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
        leave(s, src);
        src->seen = kap_snap_get_u64(&r) != 0;
        src->mark_ns = kap_snap_get_i64(&r);
        if (r.version > 2)
            src->passed_ns = kap_snap_get_i64(&r);
        for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
            struct kap_message m;
            if (!kap_snap_get_message(&r, n, &m))
                break;
            append(src, m);
            s->latest_ns = KAP_MAX(s->latest_ns, kap_message_time(&m));
        }
        come_back(s, src);
    }
    if (r.version > 2)
        s->latest_ns = kap_snap_get_i64(&r);
    if (r.version > 1)
        load_holders(n, s, &r);
    if (s->turns.nparents && kap_heap_peek(&s->waiting))
        kap_union_order_start_timer(&s->turns);
    return kap_snap_end(&r, err);
}

static enum kap_status args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                            const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    return kap_link_nodes(node, args, nargs, err);
}

static void needs(const struct kap_graph_node *node, struct kap_columns *c)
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
    .holds = "it waits until the other parents are as far in time",
    .state_size = sizeof(struct state),
    .open = open_union,
    .close = close_union,
    .point = point,
    .begin = begin,
    .batch_point = batch_point,
    .end = end,
    .barrier = barrier,
    .progress = progress,
    .timer = timer,
    .delete_group = delete_group,
    .finish = finish,
    .save = save,
    .load = load,
    .needs = needs,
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
    .args = args,
    .props = props,
    .run = &run,
};
