/* The TICKscript node union(), which merges the messages of its parents in time order. It keeps a *source*, a queue of
 * messages, for each parent. A message is emitted once every parent has reached its time, or has been idle for too
 * long. Messages with equal times are ordered by the *rank* of their parents (union_order.h).
 *
 * There may be a thousand parents, each with a message for each point. So two heaps provide the only sources that
 * matter: the one with the earliest message, and the empty one whose time is least advanced.
 *
 * The deletion of a group is passed on only when the group has ended at all parents. The callbacks
 * (stream/runtime/node.h) run on the task's worker thread. */
#include "base/containers/heap.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/join/union_order.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/amplification.h"
#include "stream/runtime/util.h"

/* The properties that the script has set. */
struct config {
    /* The measurement of the output; empty to keep the names. */
    struct kap_str rename;
    /* How far an empty parent may lag until it is no longer waited for; 0 selects the default. */
    int64_t idle_ns;
};

/* The queue and the time of one parent. */
struct source {
    /* The queued messages are `n` elements from index `first`. */
    struct kap_message *v;
    size_t first, n, cap;
    /* Index in the heap `nonempty` or `empty`. */
    size_t heap_index;
    /* The order among messages with equal times. The arguments of union() come first, in their order. The node that
     * union() was called on comes last, although it is parent 0. */
    size_t rank;
    /* Whether `mark_ns` is set. It matters only while the queue is empty. */
    bool has_mark;
    /* Time of the last message taken from the queue, or a later time stored by apply_idle_time(). */
    int64_t mark_ns;
    /* The time up to which the parent has reported progress; INT64_MIN if none. */
    int64_t progress_ns;
};

/* Tracks at which parents a group is still active. */
struct group_tracker {
    struct kap_group *group;        /* The group as the parents send it; a reference. */
    struct kap_group *output_group; /* The group after rename(), which other groups may share; a reference. */
    uint8_t statuses[];             /* An enum kap_group_status for each parent. */
};

/* Older versions are still read. Version 1 lacked the groups, and 2 lacked the progress of the sources and
 * `latest_ns`. */
enum { SNAPSHOT_VERSION = 3 };

/* The state of the running node. */
struct state {
    /* The measurement of the output, or NULL to keep the names. */
    const struct kap_sym *rename;
    struct source *sources;
    /* Number of parents, and of those whose finite input has ended. */
    size_t nsources, nfinished;
    /* Sources with messages, ordered by the time of the first one. */
    struct kap_heap nonempty;
    /* Sources without messages, ordered by get_source_time(). */
    struct kap_heap empty;
    /* For each source, the batch that is still arriving. */
    struct kap_batch *open_batches;
    /* The latest time of any message; INT64_MIN before the first. */
    int64_t latest_ns;
    /* An empty source that lags further behind `latest_ns` is not waited for. */
    int64_t idle_ns;
    /* A struct group_tracker for each group, by the group's address. NULL if no node above ends groups. */
    struct kap_map *trackers;
    /* The number of trackers for each output group, by that group's address. */
    struct kap_map *output_group_counts;
    /* Ends the task if messages multiply without limit, as in repeated unions of a node with itself. */
    struct kap_amplification amplification;
    /* Orders messages with equal times. Unused (`nparents` is 0) if there are more than KAP_UNION_ORDER_PARENTS
     * parents. */
    struct kap_union_order order;
    /* The input of all parents has ended, so none is waited for. */
    bool is_draining;
};

/* Returns the time of the first queued message. The queue must not be empty. */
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

/* Returns the time that an empty source has reached by its messages or its progress, or INT64_MIN if that is
 * unknown. */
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

/* Takes a source out of its heap. Call it before changing the source's queue or times, and add_to_heap() afterwards. */
static void remove_from_heap(struct state *s, struct source *src)
{
    kap_heap_remove(src->n ? &s->nonempty : &s->empty, src->heap_index);
}

/* Puts a source into the heap that matches its queue. */
static void add_to_heap(struct state *s, struct source *src)
{
    kap_heap_push(src->n ? &s->nonempty : &s->empty, src);
}

static struct source *get_source_by_rank(const struct state *s, size_t rank)
{
    return &s->sources[(rank + 1) % s->nsources];
}

/* Returns the bytes of the pointer `*g` as a map key. */
static struct kap_str make_key(struct kap_group *const *g)
{
    return kap_strn((const char *)g, sizeof *g);
}

/* Adds `delta` to the number of trackers with this output group, and returns the new number. */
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

/* Frees a tracker. Returns true if it was the last one with its output group. */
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

/* Creates and registers the tracker of a group. */
static struct group_tracker *tracker_new(struct kap_node *n, struct state *s, struct kap_group *g)
{
    struct group_tracker *h = kap_calloc(1, sizeof *h + s->nsources);
    h->group = kap_group_ref(g);
    h->output_group = kap_group_renamed(n, g, s->rename);
    (void)count_output_group(s, h->output_group, 1);
    kap_map_put(s->trackers, make_key(&g), h);
    return h;
}

/* Records the status of a group at parent `in`, if groups are tracked. */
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

/* Records that the group has ended at parent `in`. Returns true if the deletion should be passed on: the group has
 * ended at all parents, and no other group shares its output group. */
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

/* Emits and frees a message of parent `in`. The status of its group is updated here and not on arrival, so that it
 * changes in time order too. Data that follow a deletion make the group active again. */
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

/* The `emit` callback of struct kap_union_order. */
static void emit_ordered(struct kap_node *n, void *ctx, size_t rank, struct kap_message *m)
{
    struct state *s = ctx;
    emit_message(n, s, (size_t)(get_source_by_rank(s, rank) - s->sources), m);
}

/* Returns whether the parent with this rank may still send a message with this time: its last message had that time,
 * and it has not reported progress up to it. */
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

/* Emits the messages at the end of the queue that are dated far ahead of the clock, when a much older one with
 * `time_ns` arrives. Otherwise a wrong timestamp would block the queue. */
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

/* Returns the time that every empty source is assumed to have reached, because no parent is waited for longer than
 * `idle_ns`. Returns INT64_MIN if there is no such time yet. */
static int64_t get_idle_time(const struct state *s)
{
    int64_t idle_ns;
    if (s->latest_ns == INT64_MIN || __builtin_sub_overflow(s->latest_ns, s->idle_ns, &idle_ns))
        return INT64_MIN;
    return idle_ns;
}

/* Stores in `mark_ns` the time that an empty source has reached or, being idle, is assumed to have reached. */
static void apply_idle_time(const struct state *s, struct source *src)
{
    const int64_t time_ns = KAP_MAX(get_source_time(src), get_idle_time(s));
    if (time_ns == INT64_MIN)
        return;
    src->has_mark = true;
    src->mark_ns = time_ns;
}

/* Queues a message, of which it takes ownership, and updates `latest_ns`. If that was far ahead of the clock, it is set
 * back. */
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
        /* The empty sources keep the time that they have reached by being idle. This does not change their order in the
         * heap. */
        for (size_t i = 0; i < state->empty.n; i++)
            apply_idle_time(state, state->empty.items[i]);
        state->latest_ns = time_ns;
    }
    append_message(s, m);
    add_to_heap(state, s);
}

/* Sets `*ret` to the time up to which messages can be emitted. Returns false if no message is queued, or if the time of
 * an empty source is still unknown. With `drain`, empty sources are ignored. */
static bool find_emit_limit(const struct state *s, bool drain, int64_t *ret)
{
    const struct source *first = kap_heap_peek(&s->nonempty), *slowest = drain ? NULL : kap_heap_peek(&s->empty);
    if (!first)
        return false;
    const int64_t passed_ns = slowest ? KAP_MAX(get_source_time(slowest), get_idle_time(s)) : INT64_MAX;
    *ret = KAP_MIN(get_head_time(first), passed_ns);
    return passed_ns != INT64_MIN;
}

/* Takes the messages up to `mark_ns` from a source, and emits them or passes them to `order`. */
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

/* Returns the time that all parents have reached. */
static int64_t get_common_time(const struct state *s)
{
    const struct source *first = kap_heap_peek(&s->nonempty), *slowest = kap_heap_peek(&s->empty);
    return KAP_MIN(first ? get_head_time(first) : INT64_MAX,
                   slowest ? KAP_MAX(get_source_time(slowest), get_idle_time(s)) : INT64_MAX);
}

/* Emits all messages whose time every parent has reached. With `drain`, emits all queued messages. */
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

/* Records how far a parent's time has advanced without data, and emits the messages that have waited for that. */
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

/* Queues the deletion of a group with the time of the parent's previous message, so that it does not overtake earlier
 * data. */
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

/* Emits all remaining messages once the finite input of every parent has ended. */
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
        kap_snap_u64(w, 0); /* An unused field of the format, which once counted queued deletions. */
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

/* Writes the messages of a source: first those that wait in `order`, then those in its queue. */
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

/* Reports the fields that are needed of the input: only those that the nodes below read. */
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
