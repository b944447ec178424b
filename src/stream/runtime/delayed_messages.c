/* Implements delayed_messages.h, the queue of messages that wait in a node for a background job. The queue is a linked
 * list. Each item stores the context in which its message arrived, which is restored in the task instance while the
 * item is started or finished. */
#include "stream/runtime/delayed_messages.h"

#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "base/time/duration.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/waited_points.h"

/* Maximum size of a queue. */
#define QUEUE_MAX_BYTES ((size_t)32 << 20)
/* A task that stops waits for its jobs until the oldest message has this age. */
#define DRAIN_WAIT_NS (5 * KAP_S)
/* A snapshot waits for the queue to empty until the oldest message has this age. */
#define SAVE_WAIT_NS KAP_S
#define LAGGING_NS (30 * KAP_S) /* A message that waits longer than this is reported as a problem of the server. */
/* One wake-up finishes at most ITEMS_AT_ONCE items, so that the worker's other tasks are not blocked. */
enum { ITEMS_AT_ONCE = 4096, SNAPSHOT_VERSION = 1 };

/* The kind of a queued message. Snapshots store these values. */
enum kind { POINT, BATCH, BARRIER, PROGRESS, DELETE_GROUP, KINDS };

/* What nodes can query about the current message. The fields are copies of kap_pinned_time(),
 * kap_points_are_resubmitted(), kap_points_have_waited() and the corresponding fields of struct kap_instance. */
struct context {
    int64_t pinned_ns, tick_ns, position_ns;
    enum kap_recovery_phase recovery;
    bool is_resubmitted, has_waited, is_overtaken, overlaps_replicas, is_entry_time, has_gap;
};

/* An element of the queue. Kinds other than POINT and BATCH keep their time and group in `m.batch.begin`. */
struct kap_delayed_item {
    struct kap_delayed_message m;
    struct kap_delayed_item *next;
    enum kind kind;
    /* Memory charged to the node for this item and its job. */
    size_t bytes;
    struct context context;
};

static struct context read_context(const struct kap_instance *s)
{
    return (struct context){ .pinned_ns = kap_pinned_time(),
                             .tick_ns = s->tick_ns,
                             .position_ns = s->replay.position_ns,
                             .has_gap = s->replay.has_gap,
                             .recovery = s->recovery,
                             .is_resubmitted = kap_points_are_resubmitted(),
                             .has_waited = kap_points_have_waited(),
                             .is_overtaken = s->is_overtaken,
                             .overlaps_replicas = s->overlaps_replicas,
                             .is_entry_time = s->replay.is_entry_time };
}

/* Makes `c` the context of the current message, and returns the previous context. */
static struct context swap_context(struct kap_instance *s, const struct context *c)
{
    const struct context before = read_context(s);
    kap_pin_entry(c->pinned_ns, c->is_resubmitted);
    kap_set_points_waited(c->has_waited);
    s->tick_ns = c->tick_ns;
    s->replay.position_ns = c->position_ns;
    s->replay.is_entry_time = c->is_entry_time;
    s->replay.has_gap = c->has_gap;
    s->recovery = c->recovery;
    s->is_overtaken = c->is_overtaken;
    s->overlaps_replicas = c->overlaps_replicas;
    s->uses_slow_path = s->is_timing || s->records_causes || s->recovery;
    return before;
}

/* --- The list of items --- */

/* Adds `bytes` to the memory accounts of the item, the queue and the node. */
static void charge_item(struct kap_node *n, struct kap_delayed *b, struct kap_delayed_item *item, size_t bytes)
{
    item->bytes += bytes;
    b->bytes += bytes;
    kap_node_charge(n, (int64_t)bytes);
}

static void append_item(struct kap_node *n, struct kap_delayed *b, struct kap_delayed_item *item)
{
    size_t bytes = sizeof *item + (item->m.point ? kap_point_bytes(item->m.point) : 0);
    for (size_t i = 0; i < item->m.batch.n; i++)
        bytes += kap_point_bytes(item->m.batch.points[i]);
    charge_item(n, b, item, bytes);
    item->m.since_ns = kap_clock_mono(&kap_clock_system);
    *(b->first ? &b->last->next : &b->first) = item;
    b->last = item;
    if (!b->unstarted)
        b->unstarted = item;
}

static void remove_first(struct kap_node *n, struct kap_delayed *b)
{
    struct kap_delayed_item *item = b->first;
    b->first = item->next;
    b->bytes -= item->bytes;
    kap_node_charge(n, -(int64_t)item->bytes);
    kap_jobs_release_job(item->m.job);
    if (item->m.point)
        kap_point_free(kap_node_groups(n), item->m.point);
    kap_batch_clear(kap_node_groups(n), &item->m.batch);
    if (item->m.batch.begin.group)
        kap_group_unref(kap_node_groups(n), item->m.batch.begin.group);
    kap_free(item);
}

void kap_delayed_done(struct kap_node *n, struct kap_delayed *b)
{
    int64_t left = 0;
    kap_jobs_free(b->jobs);
    for (; b->first; remove_first(n, b))
        left += b->first->kind <= BATCH;
    if (left && n->instance->is_live)
        kap_log(KAP_LOG_WARN, "kapacitor",
                "task stops with requests that it has not made; they are lost unless its state is kept",
                kap_kv_n("task", kap_node_task(n)), kap_kv_s("node", kap_node_name(n)), kap_kv_i("requests", left));
}

/* --- Starting and finishing messages --- */

/* Calls the node's start() for each point or batch that has not been started yet. */
static void start_items(struct kap_node *n, struct kap_delayed *b)
{
    for (struct kap_delayed_item *item = KAP_STEAL(b->unstarted); item && b->start; item = item->next) {
        if (item->kind > BATCH)
            continue;
        const struct context before = swap_context(n->instance, &item->context);
        charge_item(n, b, item, b->start(n, b, &item->m));
        (void)swap_context(n->instance, &before);
        kap_progress_made();
    }
}

/* Emits a barrier, progress or deletion, or calls the node's finish() for a point or batch. Returns false if the item
 * has another job to wait for. */
static bool finish_item(struct kap_node *n, struct kap_delayed *b, struct kap_delayed_item *item)
{
    const struct kap_batch_begin *at = &item->m.batch.begin;
    switch (item->kind) {
    case BARRIER: kap_emit_barrier(n, &(struct kap_barrier){ at->time_ns, at->group }); return true;
    case PROGRESS: kap_emit_progress(n, &(struct kap_progress){ at->time_ns, at->group }); return true;
    case DELETE_GROUP:
        kap_emit_delete_group(n, at->group);
        kap_node_forget_group(n, at->group);
        return true;
    default: return b->finish(n, b, &item->m);
    }
}

/* Tries to finish and remove the oldest item. Returns false if the queue is empty, or if that item's job is not
 * done. */
static bool advance_first(struct kap_node *n, struct kap_delayed *b)
{
    struct kap_delayed_item *item = b->first;
    if (!item || (item->m.job && !item->m.job->is_done))
        return false;
    const struct context before = swap_context(n->instance, &item->context);
    if (finish_item(n, b, item))
        remove_first(n, b);
    (void)swap_context(n->instance, &before);
    kap_progress_made();
    return true;
}

bool kap_delayed_wake(struct kap_node *n, void *state)
{
    size_t steps = 0;
    start_items(n, state);
    for (; steps < ITEMS_AT_ONCE && advance_first(n, state); steps++)
        kap_arena_reset(kap_node_scratch(n));
    if (steps == ITEMS_AT_ONCE)
        kap_node_wake(n);
    return steps > 0;
}

void kap_delayed_drain(struct kap_node *n, void *state)
{
    struct kap_delayed *b = state;
    if (!b->first)
        return;
    const int64_t until_ns = b->first->m.since_ns + DRAIN_WAIT_NS;
    while (kap_delayed_wake(n, b) || (b->first && kap_jobs_await_job(b->jobs, b->first->m.job, until_ns)))
        continue;
    kap_jobs_halt(b->jobs);
    while (kap_delayed_wake(n, b))
        continue;
}

static bool is_lagging(const struct kap_delayed *b)
{
    return b->first && kap_clock_mono(&kap_clock_system) - b->first->m.since_ns > LAGGING_NS;
}

void kap_delayed_report_result(struct kap_delayed *b, const char *error)
{
    kap_jobs_report_failure(b->jobs, !error && is_lagging(b) ? "points wait for more than 30 s" : error);
}

/* --- Adding messages --- */

/* Returns the maximum size of the node's queue, in bytes. */
static size_t find_limit(const struct kap_node *n)
{
    return n->instance->budget_bytes ? KAP_MIN((size_t)n->instance->budget_bytes / 4, QUEUE_MAX_BYTES)
                                     : QUEUE_MAX_BYTES;
}

/* Appends a message and starts its job. The message is finished at once if it has nothing to wait for, as in a test or
 * replay, where jobs run synchronously. */
static void add_message(struct kap_node *n, struct kap_delayed *b, enum kind kind, struct kap_delayed_message m)
{
    struct kap_delayed_item *item = KAP_NEW(struct kap_delayed_item);
    const bool is_first = !b->first;
    *item = (struct kap_delayed_item){ .m = m, .kind = kind, .context = read_context(n->instance) };
    item->m.run = kap_sym(n->instance->is_live ? kap_node_task_run(n) : KAP_STR(""));
    if (m.batch.begin.group)
        kap_group_ref(m.batch.begin.group);
    append_item(n, b, item);
    start_items(n, b);
    while ((is_first || !n->instance->is_live) && advance_first(n, b))
        continue;
}

/* Returns whether the queue has space for another point or batch, and reports the loss if not. It also reports a queue
 * that lags. */
static bool check_capacity(struct kap_node *n, struct kap_delayed *b, const struct kap_group *g)
{
    if (is_lagging(b))
        kap_delayed_report_result(b, NULL);
    if (b->bytes < find_limit(n))
        return true;
    kap_node_error(n, g, "too many requests wait: the point or batch is dropped");
    kap_problem_raise(KAP_PROBLEM_QUEUE_OVERFLOWS, kap_node_task(n),
                      "task %.*s drops points: too many requests wait at %s", KAP_STR_ARG(kap_node_task(n)),
                      kap_node_name(n));
    return false;
}

void kap_delayed_add_point(struct kap_node *n, struct kap_delayed *b, const struct kap_point *p)
{
    if (check_capacity(n, b, p->group))
        add_message(n, b, POINT,
                    (struct kap_delayed_message){ kap_point_copy(p), { .begin = { p->time_ns, p->name, p->group } } });
}

void kap_delayed_add_batch(struct kap_node *n, struct kap_delayed *b, struct kap_batch *batch)
{
    struct kap_batch taken = *batch;
    *batch = (struct kap_batch){ 0 };
    if (check_capacity(n, b, taken.begin.group))
        add_message(n, b, BATCH, (struct kap_delayed_message){ .batch = taken });
    else
        kap_batch_clear(kap_node_groups(n), &taken);
}

/* Queues a message without points. If the queue is full it is dropped silently, because a later barrier or progress
 * makes up for it. */
static void add_signal(struct kap_node *n, struct kap_delayed *b, enum kind kind, int64_t time_ns, struct kap_group *g)
{
    if (b->bytes < find_limit(n))
        add_message(n, b, kind, (struct kap_delayed_message){ .batch.begin = { .time_ns = time_ns, .group = g } });
}

void kap_delayed_pass_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *barrier, int in)
{
    add_signal(n, state, BARRIER, barrier->time_ns, barrier->group);
}

void kap_delayed_pass_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    if (kap_node_progress_wanted(n))
        add_signal(n, state, PROGRESS, p->time_ns, p->group);
}

/* If the queue is full, the deletion overtakes the queued messages, so that the group does not stay for ever. */
bool kap_delayed_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    struct kap_delayed *b = state;
    const bool is_queued = b->first && b->bytes < find_limit(n);
    if (is_queued)
        add_signal(n, b, DELETE_GROUP, 0, g);
    else
        kap_emit_delete_group(n, g);
    return !is_queued;
}

/* --- Snapshots --- */

/* After a crash, a single server repeats the requests that are in its checkpoint. So the snapshot gives a fast endpoint
 * a moment to respond first. */
bool kap_delayed_prepare(struct kap_node *n, void *state)
{
    struct kap_delayed *b = state;
    if (kap_node_may_block(n)) {
        kap_delayed_drain(n, b);
        return true;
    }
    if (b->first && !b->save_deadline_ns)
        b->save_deadline_ns = b->first->m.since_ns + SAVE_WAIT_NS;
    return !b->first || kap_clock_mono(&kap_clock_system) >= b->save_deadline_ns;
}

static void write_item(struct kap_snap *w, const struct kap_delayed_item *item)
{
    const struct context *c = &item->context;
    const struct kap_batch_begin *at = &item->m.batch.begin;
    kap_snap_byte(w, (uint8_t)item->kind);
    kap_snap_byte(w, (uint8_t)c->recovery);
    kap_snap_byte(w, (uint8_t)(c->is_resubmitted | c->is_overtaken << 1 | c->overlaps_replicas << 2 |
                               c->is_entry_time << 3 | c->has_gap << 4 | c->has_waited << 5));
    kap_snap_i64(w, c->pinned_ns);
    kap_snap_i64(w, c->tick_ns);
    kap_snap_i64(w, c->position_ns);
    kap_snap_bytes(w, kap_sym_str(item->m.run));
    if (item->kind == POINT) {
        kap_snap_point(w, item->m.point);
    } else if (item->kind == BATCH) {
        kap_snap_batch(w, &item->m.batch);
    } else {
        kap_snap_i64(w, at->time_ns);
        kap_snap_byte(w, at->group != NULL);
        if (at->group)
            kap_snap_group(w, at->group);
    }
}

void kap_delayed_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    struct kap_delayed *b = state;
    b->save_deadline_ns = 0;
    if (g || !b->first)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    for (const struct kap_delayed_item *item = b->first; item; item = item->next)
        write_item(&w, item);
}

static struct context read_saved_context(struct kap_snap *r)
{
    struct context c = { .recovery = kap_snap_get_byte(r) };
    const uint8_t flags = kap_snap_get_byte(r);
    c.is_resubmitted = flags & 1;
    c.is_overtaken = flags & 2;
    c.overlaps_replicas = flags & 4;
    c.is_entry_time = flags & 8;
    c.has_gap = flags & 16;
    c.has_waited = flags & 32;
    c.pinned_ns = kap_snap_get_i64(r);
    c.tick_ns = kap_snap_get_i64(r);
    c.position_ns = kap_snap_get_i64(r);
    r->bad |= c.recovery > KAP_RECOVERY_MOVED;
    return c;
}

/* Decodes the next item of a snapshot. It always returns an item, and sets `r->bad` if that is invalid for this
 * node. */
static struct kap_delayed_item *read_item(struct kap_node *n, struct kap_snap *r)
{
    struct kap_delayed_item *item = KAP_NEW(struct kap_delayed_item);
    struct kap_batch_begin *at = &item->m.batch.begin;
    item->kind = kap_snap_get_byte(r);
    item->context = read_saved_context(r);
    item->m.run = kap_sym(kap_snap_get_bytes(r));
    if (item->kind == POINT) {
        const struct kap_point *p = item->m.point = kap_snap_get_point(r, kap_node_groups(n));
        if (p && p->group)
            *at = (struct kap_batch_begin){ p->time_ns, p->name, kap_group_ref(p->group) };
    } else if (item->kind == BATCH) {
        (void)kap_snap_get_batch(r, kap_node_groups(n), &item->m.batch);
    } else {
        at->time_ns = kap_snap_get_i64(r);
        at->group = kap_snap_get_byte(r) ? kap_snap_get_group(r, kap_node_groups(n)) : NULL;
    }
    const enum kind of_other_edge = kap_node_graph(n)->edge == KAP_EDGE_BATCH ? POINT : BATCH;
    r->bad |= item->kind >= KINDS || item->kind == of_other_edge || (!at->group && item->kind != PROGRESS);
    return item;
}

/* The jobs are not started here, but at the wake-up, when a worker runs the task. */
enum kap_status kap_delayed_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                 struct kap_error *err)
{
    struct kap_delayed *b = state;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, SNAPSHOT_VERSION, err));
    while (r.in.n && !r.bad)
        append_item(n, b, read_item(n, &r));
    for (; r.bad && b->first; b->unstarted = NULL)
        remove_first(n, b);
    kap_node_wake(n);
    return kap_snap_end(&r, err);
}
