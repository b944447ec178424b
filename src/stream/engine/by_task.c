/* Sorts the points of a worker's current batch by the task that reads them, and runs each task on up to KAP_ROWS_MAX
 * points at a time. A task's nodes and groups are then loaded into the processor's caches once for all these points,
 * and nodes can process many points in one call (stream/runtime/rows.h). Everything runs on the worker; core.h has the
 * structures and declarations.
 *
 * Consecutive points for the same task are collected in the array `latest`. All other queued points share the array
 * `v`, where those of each task form a linked list, because there may be thousands of tasks with one or two points
 * each. */
#include "stream/engine/catch_up.h"

#include "base/memory/mem.h"
#include "base/memory/prefetch.h"

/* Marks the end of the free list in `v`. */
enum { NONE = UINT32_MAX };

/* Moves the points in `latest` to the end of their task's list in `v`. */
static void move_latest_to_list(struct kap_by_task *q)
{
    struct kap_task *t = q->current_task;
    for (uint32_t i = 0; i < q->nlatest; i++) {
        uint32_t at = q->free;
        if (at != NONE) {
            q->free = q->v[at].next;
        } else {
            KAP_GROW(q->v, q->cap, q->n + 1);
            at = q->n++;
        }
        q->v[at].entry = q->latest[i];
        if (t->npoints++)
            q->v[t->last_point].next = at;
        else
            t->first_point = at;
        t->last_point = at;
    }
    q->nlatest = 0;
    q->current_task = NULL;
}

/* Returns true if the batch consists of several entries of a cluster, each of which has its own time. */
static bool has_several_entries(const struct kap_worker *w)
{
    return w->gathered.n > 1 && w->gathered.inputs[0]->at.position_ns;
}

static void pin_entry(const struct kap_worker *w, uint32_t index)
{
    kap_pin_entry_time(&w->gathered.inputs[index]->at);
}

/* Advances the task to the time of the entry with this index. Timers that its points of this batch have set fire
 * between the same entries as if these were processed one by one. */
static void advance_task(struct kap_worker *w, struct kap_task *t, uint32_t index)
{
    while (t->timer_index != SIZE_MAX && t->reached_write < index)
        kap_worker_fire_in_batch(w, t, w->gathered.inputs[++t->reached_write]->at.clock_ns);
    t->reached_write = index;
    pin_entry(w, index);
}

/* Runs the task on the points of one entry after the other. */
static void process_by_entry(struct kap_worker *w, struct kap_task *t, const struct kap_rows_entry *v, uint32_t n)
{
    for (uint32_t index = t->reached_write, from = 0, to = 0; from < n; index++, from = to) {
        while (to < n && v[to].point < w->gathered.ends[index])
            to++;
        if (to == from)
            continue;
        advance_task(w, t, index);
        kap_instance_rows(t->instance, w->batch, v + from, to - from);
    }
    pin_entry(w, w->gathered.current);
}

static void process_points(struct kap_worker *w, struct kap_task *t, const struct kap_rows_entry *v, uint32_t n)
{
    /* A failed task stays on the worker until all queued points are processed. */
    if (!t->instance || kap_instance_has_failed(t->instance))
        return;
    if (w->gathered.n > 1 || t->lagging)
        kap_prefetch_task_points(t->instance, w->batch, v, n);
    if (t->lagging)
        kap_lagging_task_feed_points(t->lagging, v, n);
    else if (has_several_entries(w))
        process_by_entry(w, t, v, n);
    else
        kap_instance_rows(t->instance, w->batch, v, n);
}

/* Runs the task on the points of its list in `v`, and puts their slots on the free list. */
static void process_listed_points(struct kap_worker *w, struct kap_task *t)
{
    struct kap_by_task *q = &w->by_task;
    struct kap_rows_entry v[KAP_ROWS_MAX];
    uint32_t n = 0;
    for (uint32_t at = t->first_point; n < t->npoints; at = q->v[at].next)
        v[n++] = q->v[at].entry;
    q->v[t->last_point].next = q->free;
    q->free = t->first_point;
    t->npoints = 0;
    process_points(w, t, v, n);
}

/* Prefetches the next task while the current one runs. With hundreds of tasks, little of each is still in the
 * processor's caches. */
static inline void prefetch_task(const struct kap_task *t)
{
    kap_prefetch(t->instance);
    kap_prefetch(&t->instance->trace);
    kap_prefetch(&t->instance->nodes);
    if (!t->next_by_task)
        return;
    kap_prefetch(&t->next_by_task->instance);
    kap_prefetch(&t->next_by_task->next_by_task);
}

void kap_by_task_run_all(struct kap_worker *w)
{
    struct kap_by_task *q = &w->by_task;
    struct kap_task *failed = NULL;
    move_latest_to_list(q);
    for (struct kap_task *t = q->tasks, *next; t; t = next) {
        next = t->next_by_task;
        if (next && next->instance)
            prefetch_task(next);
        t->has_points = false;
        if (t->npoints)
            process_listed_points(w, t);
        if (has_several_entries(w))
            advance_task(w, t, w->gathered.current);
        if (t->instance && kap_instance_has_failed(t->instance)) {
            t->next_by_task = failed;
            failed = t;
        }
    }
    q->tasks = NULL;
    q->last = &q->tasks;
    q->n = 0;
    q->free = NONE;
    /* Failed tasks are removed last, because that makes the routes stale, and the queued points rely on the old
     * routes. */
    while (failed) {
        struct kap_task *t = failed;
        failed = failed->next_by_task;
        kap_worker_end_failed_task(w, t);
    }
}

/* Makes `t` the task whose points are collected in `latest`, and lists it if this is its first point in the batch. */
static void switch_task(struct kap_worker *w, struct kap_task *t)
{
    struct kap_by_task *q = &w->by_task;
    move_latest_to_list(q);
    q->current_task = t;
    q->latest_limit = KAP_ROWS_MAX - t->npoints;
    if (t->has_points)
        return;
    t->has_points = true;
    t->reached_write = w->gathered.current;
    t->next_by_task = NULL;
    *q->last = t;
    q->last = &t->next_by_task;
}

void kap_by_task_run_current(struct kap_worker *w)
{
    struct kap_by_task *q = &w->by_task;
    struct kap_task *t = q->current_task;
    if (t->npoints) {
        move_latest_to_list(q);
        process_listed_points(w, t);
    } else {
        process_points(w, t, q->latest, q->nlatest);
        q->nlatest = 0;
    }
    if (kap_instance_has_failed(t->instance))
        kap_by_task_run_all(w);
}

/* Prefetches a point that its task will read soon. Another processor has parsed it, so it is not in this one's
 * caches. */
static inline void prefetch_point(const struct kap_line_batch *b, const struct kap_line_point *p)
{
    kap_prefetch(p->series);
    if (b->cells)
        kap_prefetch(b->cells + p->first_cell);
}

void kap_by_task_put(struct kap_worker *w, const struct kap_target *to, uint32_t point)
{
    struct kap_by_task *q = &w->by_task;
    if (to->branch->task != q->current_task)
        switch_task(w, to->branch->task);
    prefetch_point(w->batch, &w->batch->points[point]);
    kap_prefetch(to->group);
    kap_by_task_set_entry(&q->latest[q->nlatest++], to, to->branch->node->gn, point);
    if (q->nlatest == q->latest_limit)
        kap_by_task_run_current(w);
}

void kap_by_task_init(struct kap_by_task *q)
{
    q->last = &q->tasks;
    q->free = NONE;
}

void kap_by_task_done(struct kap_by_task *q)
{
    kap_free(q->v);
}
