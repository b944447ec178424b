/* Keeps a backfilled task from counting points twice. Backfilling (tasks/backfill.c) builds the state of a starting
 * task from past points in InfluxDB. InfluxDB forwards a write to its subscribers only after storing it, so a point
 * that backfilling has read may still arrive as live input. The task therefore keeps the set of the points that were
 * read for some seconds, and its worker skips them. core.h and input_buffer.h declare the functions. */
#include "stream/engine/core.h"

#include "stream/engine/input_buffer.h"
#include "stream/runtime/point_set.h"

/* How long a worker keeps these sets after the start of its latest backfilled task. */
#define OVERLAP_NS INT64_C(15000000000)

void kap_backfill_overlap_begin(struct kap_worker *w, struct kap_task *t, struct kap_point_set *backfilled)
{
    t->backfilled = kap_point_set_ref(backfilled);
    t->next_backfilled = w->backfilled_tasks;
    w->backfilled_tasks = t;
    w->backfilled_until_ns = kap_clock_wall(w->engine->clock) + OVERLAP_NS;
}

void kap_backfill_overlap_end(struct kap_worker *w, struct kap_task *t)
{
    struct kap_task **at = &w->backfilled_tasks;
    if (!t->backfilled)
        return;
    while (*at != t)
        at = &(*at)->next_backfilled;
    *at = t->next_backfilled;
    kap_point_set_unref(t->backfilled);
    t->backfilled = NULL;
}

void kap_backfill_overlap_expire(struct kap_worker *w, int64_t now_ns)
{
    while (w->backfilled_tasks && now_ns > w->backfilled_until_ns)
        kap_backfill_overlap_end(w, w->backfilled_tasks);
}

bool kap_backfill_overlap_has(const struct kap_worker *w, const struct kap_branch *b, size_t i)
{
    struct kap_line_field_buf room;
    struct kap_point p;
    if (b->is_dead || !b->task->backfilled)
        return false;
    kap_line_batch_point(w->batch, i, &room, &p);
    return kap_point_set_has(b->task->backfilled, kap_point_key(&p));
}

/* Argument and result of ref_backfilled(), which runs on the worker. */
struct lookup {
    struct kap_str id;
    struct kap_point_set *backfilled;
};

static void ref_backfilled(struct kap_worker *w, void *ctx)
{
    struct lookup *lookup = ctx;
    const struct kap_task *t = kap_worker_find_task(w, lookup->id, 0);
    if (t && t->backfilled)
        lookup->backfilled = kap_point_set_ref(t->backfilled);
}

struct kap_point_set *kap_engine_get_backfilled(struct kap_engine *e, struct kap_str id)
{
    struct kap_worker *w = kap_task_find_worker(e, id);
    struct lookup lookup = { id, NULL };
    /* The time is checked first, because a call to the worker waits behind all its queued input. */
    if (w && kap_clock_wall(e->clock) <= w->backfilled_until_ns)
        kap_worker_call(w, ref_backfilled, &lookup);
    return lookup.backfilled;
}
