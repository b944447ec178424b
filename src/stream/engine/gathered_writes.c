/* Joins small writes that follow each other in a worker's queue into one batch. One host's write has only a point or
 * two for each task, and loading a task into the processor's caches costs more than processing these.
 *
 * Which writes are joined depends on timing, so it must not change any result. In a cluster, each write is an entry
 * with its own time, and by_task.c lets each task pass through these times. core.h has the declarations. */
#include "stream/engine/core.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* The most points of a write that is joined with others, and of the joined batch. */
enum { WRITE_POINTS_MAX = 512, BATCH_POINTS_MAX = 2048 };

/* Returns true if the worker has nothing to do between the two writes. */
static bool may_follow(const struct kap_worker *w, const struct kap_input *before, const struct kap_input *in)
{
    if (before->batch.n > WRITE_POINTS_MAX || in->batch.n > WRITE_POINTS_MAX || w->backfilled_tasks ||
        w->engine->one_by_one)
        return false;
    if (!before->at.position_ns) /* Nodes record the second in which data arrive. */
        return !in->at.position_ns && in->began_ns / KAP_S == before->began_ns / KAP_S &&
               in->at.has_waited == before->at.has_waited;
    const struct kap_task *due = kap_heap_peek(&w->timers);
    return in->at.position_ns && before->at.clock_ns && in->at.clock_ns >= before->at.clock_ns &&
           !w->root_stats_tasks && (!due || kap_instance_next_timer(due->instance) > in->at.clock_ns);
}

void kap_join_points(struct kap_line_batch *to, const struct kap_line_batch *b)
{
    KAP_GROW(to->points, to->cap, to->n + b->n);
    KAP_GROW(to->cells, to->cap_cells, to->ncells + b->ncells);
    for (size_t i = 0; i < b->n; i++) {
        to->points[to->n] = b->points[i];
        to->points[to->n++].first_cell += (uint32_t)to->ncells;
    }
    if (b->ncells)
        memcpy(to->cells + to->ncells, b->cells, b->ncells * sizeof *b->cells);
    to->ncells += b->ncells;
}

const struct kap_line_batch *kap_gathered_writes_take(struct kap_worker *w, struct kap_input *first)
{
    struct kap_gathered_writes *g = &w->gathered;
    g->inputs[0] = first;
    g->ends[0] = first->batch.n;
    for (g->n = 1; g->n < KAP_GATHERED_MAX && w->taken && w->taken->run == first->msgs[0].msg.run; g->n++) {
        struct kap_input *in = ((struct kap_input_msg *)(void *)w->taken)->in;
        const size_t end = g->ends[g->n - 1] + in->batch.n;
        if (end > BATCH_POINTS_MAX || !may_follow(w, g->inputs[g->n - 1], in))
            break;
        g->inputs[g->n] = in;
        g->ends[g->n] = end;
        w->taken = w->taken->next;
    }
    if (g->n == 1)
        return &first->batch;
    g->joined.n = g->joined.ncells = 0;
    for (uint32_t i = 0; i < g->n; i++)
        kap_join_points(&g->joined, &g->inputs[i]->batch);
    return &g->joined;
}

void kap_gathered_writes_done(struct kap_gathered_writes *g)
{
    kap_free(g->joined.points);
    kap_free(g->joined.cells);
}
