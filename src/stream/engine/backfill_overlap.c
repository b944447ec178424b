/* A task whose state was filled from InfluxDB (tasks/backfill.c) has points that may arrive here a moment later, as InfluxDB passes on what
 * is written to it after it has stored that. They are left out for some seconds. */
#include "stream/engine/core.h"

#include "stream/engine/input_buffer.h"
#include "stream/runtime/point_set.h"

#define ARRIVE_NS INT64_C(15000000000)

void kap_already_read_begin(struct kap_worker *w, struct kap_task *t, struct kap_point_set *read)
{
    t->read = kap_point_set_ref(read);
    t->next_read = w->reads;
    w->reads = t;
    w->reads_until_ns = kap_clock_wall(w->engine->clock) + ARRIVE_NS;
}

void kap_already_read_end(struct kap_worker *w, struct kap_task *t)
{
    struct kap_task **at = &w->reads;
    if (!t->read)
        return;
    while (*at != t)
        at = &(*at)->next_read;
    *at = t->next_read;
    kap_point_set_unref(t->read);
    t->read = NULL;
}

void kap_already_read_expire(struct kap_worker *w, int64_t now_ns)
{
    while (w->reads && now_ns > w->reads_until_ns)
        kap_already_read_end(w, w->reads);
}

bool kap_already_read(const struct kap_worker *w, const struct kap_branch *b, size_t i)
{
    struct kap_line_room room;
    struct kap_point p;
    if (b->dead || !b->task->read)
        return false;
    kap_line_batch_point(w->batch, i, &room, &p);
    return kap_point_set_has(b->task->read, kap_point_key(&p));
}

struct taking {
    struct kap_str id;
    struct kap_point_set *read;
};

static void take_read(struct kap_worker *w, void *ctx)
{
    struct taking *taking = ctx;
    const struct kap_task *t = kap_worker_task(w, taking->id, 0);
    if (t && t->read)
        taking->read = kap_point_set_ref(t->read);
}

struct kap_point_set *kap_engine_take_read(struct kap_engine *e, struct kap_str id)
{
    struct kap_worker *w = kap_task_worker(e, id);
    struct taking taking = { id, NULL };
    if (w && kap_clock_wall(e->clock) <= w->reads_until_ns) /* the call waits behind all input of the worker */
        kap_worker_call(w, take_read, &taking);
    return taking.read;
}
