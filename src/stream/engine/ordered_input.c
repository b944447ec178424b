/* Applies the entries of a cluster's replicated log to the engine, and provides the clock that follows them.
 * ordered_input.h explains entries, ticks and the ordered mode. An entry with points takes the normal path of input.c;
 * a tick is sent to every worker. */
#include "stream/engine/ordered_input.h"

#include "base/memory/mem.h"
#include "stream/engine/core.h"
#include "stream/runtime/waited_points.h"

#include <stdatomic.h>

/* --- The clock --- */

int64_t kap_engine_now(const struct kap_engine *e)
{
    return kap_engine_is_ordered(e) ? kap_clock_mono(e->clock) + e->ahead_ns : kap_clock_wall(e->clock);
}

/* Returns the time for nodes. While a thread processes an entry or a timer, that is its time, which is equal on all
 * replicas. */
static int64_t read_node_wall_clock(void *engine)
{
    const int64_t pinned_ns = kap_pinned_time();
    return pinned_ns ? pinned_ns : kap_engine_now(engine);
}

static int64_t read_node_mono_clock(void *engine)
{
    return kap_clock_mono(((const struct kap_engine *)engine)->clock);
}

const struct kap_clock *kap_engine_clock(struct kap_engine *e)
{
    if (!e->node_clock.ctx) /* Only the first call, at the start, may write: workers read the clock afterwards. */
        e->node_clock = (struct kap_clock){ read_node_wall_clock, read_node_mono_clock, e };
    return &e->node_clock;
}

/* --- Entries --- */

/* The message that advances the time of one worker. */
struct tick {
    struct kap_msg msg;
    struct kap_entry_time at;
};

static void run_tick(struct kap_worker *w, struct kap_msg *m)
{
    kap_worker_begin_entry(w, &((struct tick *)(void *)m)->at);
    kap_free(m);
}

static void send_tick(struct kap_worker *w, const struct kap_entry_time *at)
{
    struct tick *t = KAP_NEW(struct tick);
    *t = (struct tick){ { .run = run_tick }, *at };
    kap_worker_send(w, &t->msg);
}

void kap_engine_begin_ordered_input(struct kap_engine *e, void (*tick)(void *ctx), void *ctx)
{
    if (!e->request_tick) {
        e->request_tick = tick;
        e->tick_ctx = ctx;
    }
    e->ahead_ns = kap_engine_wall_ahead(e);
    e->is_ordered = true;
    void *task;
    kap_lock(&e->tasks_lock);
    for (size_t i = 0; kap_map_next(e->tasks, &i, NULL, &task);) {
        const struct kap_task *t = task;
        if (t->state == KAP_TASK_RUNNING)
            t->instance->has_replicas = true;
    }
    kap_unlock(&e->tasks_lock);
}

void kap_engine_end_ordered_input(struct kap_engine *e)
{
    e->is_ordered = false;
    /* Wake the workers, which may be waiting for a tick that will not arrive. */
    for (unsigned i = 0; i < e->nworkers; i++)
        send_tick(&e->workers[i], &(struct kap_entry_time){ 0 });
}

bool kap_engine_is_ordered(const struct kap_engine *e)
{
    return e->is_ordered;
}

bool kap_input_is_ordered(const struct kap_input *in)
{
    return in->is_ordered;
}

struct kap_line_batch *kap_input_points(struct kap_input *in)
{
    return &in->batch;
}

void kap_input_mark_waited(struct kap_input *in)
{
    in->at.has_waited = true;
}

bool kap_input_has_waited(const struct kap_input *in)
{
    return in->at.has_waited;
}

void kap_pin_entry_time(const struct kap_entry_time *at)
{
    kap_pin_entry(at->clock_ns, at->is_resubmitted);
    kap_set_points_waited(at->has_waited);
}

void kap_engine_apply(struct kap_engine *e, struct kap_input *in, const struct kap_entry_time *at)
{
    if (at->ahead_ns)
        e->ahead_ns = at->ahead_ns;
    if (at->clock_ns - e->applied_ns > KAP_OVERDUE_NS)
        e->resumed_ns = at->clock_ns;
    e->applied_ns = at->clock_ns;
    if (in) {
        in->at = *at;
        kap_input_apply(in);
        return;
    }
    for (unsigned i = 0; i < e->nworkers; i++)
        send_tick(&e->workers[i], at);
}

/* The arguments of fire_due_timers(). */
struct firing {
    struct kap_str task;
    int64_t until_ns;
};

/* Fires the task's timers up to `until_ns`, on its worker. The task is looked up each time, as a timer may make it
 * fail. */
static void fire_due_timers(struct kap_worker *w, void *firing)
{
    const struct firing *f = firing;
    struct kap_task *t;
    while ((t = kap_worker_find_task(w, f->task, 0)) && kap_instance_next_timer(t->instance) &&
           kap_instance_next_timer(t->instance) <= f->until_ns)
        kap_worker_fire_timer(w, t, f->until_ns);
}

void kap_engine_fire_before_rows(struct kap_engine *e, struct kap_str task, int64_t query_ns)
{
    struct kap_worker *w = kap_engine_is_ordered(e) ? kap_task_find_worker(e, task) : NULL;
    const int64_t now_ns = kap_engine_now(e);
    if (w)
        kap_worker_call(w, fire_due_timers, &(struct firing){ task, KAP_MIN(query_ns, now_ns) });
}

bool kap_engine_is_idle(const struct kap_engine *e)
{
    for (unsigned i = 0; i < e->nworkers; i++)
        if (atomic_load(&e->workers[i].queued_bytes))
            return false;
    return true;
}

/* On a single server the position follows the wall clock. In a cluster only entries advance it, because it must mean
 * the same on all members. */
int64_t kap_engine_position(struct kap_engine *e)
{
    kap_lock(&e->order_lock);
    if (!kap_engine_is_ordered(e))
        e->logged_ns = KAP_MAX(e->logged_ns, kap_clock_wall(e->clock));
    const int64_t latest_ns = e->logged_ns;
    kap_unlock(&e->order_lock);
    return latest_ns;
}
