/* Passes messages (points, batches, barriers, progress and deletions of groups) through the nodes of a running task.
 * This is the hot path of stream processing. node.h and instance.h declare and explain the functions.
 *
 * There are three layers. The kap_instance functions feed a message into the task. The kap_emit functions pass a node's
 * output to all its children. The deliver functions call one node with its state for the message's group, or pass the
 * message on if the node has no callback for it.
 *
 * A message takes a *slow path* (kap_instance.uses_slow_path) if it is timed, if its path through the graph is
 * recorded, if it is replayed in a crash recovery, or if it is an old point. */
#include "stream/runtime/instance.h"
#include "stream/runtime/timing.h"
#include "stream/runtime/trace.h"

#include "base/threads/activity.h"
#include "base/memory/mem.h"
#include "stream/runtime/window_fold.h"
#include "stream/runtime/failing_hosts.h"
#include "stream/runtime/successes.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"

#include <stdatomic.h>

/* Returns the node's state for the group, and records the arrival of its data. This is the fast case of
 * kap_node_group_state(), which it calls if the state is missing or a snapshot is in progress. */
static inline void *get_group_state(struct kap_node *n, struct kap_group *g)
{
    if (!n->has_group_states)
        return NULL;
    if (g->index >= n->nby_index || !n->by_index[g->index] || n->instance->saving)
        return kap_node_group_state(n, g);
    struct kap_group_state *gs = n->by_index[g->index];
    kap_node_note_arrival(n, g);
    return n->run->group_size ? gs->data : NULL;
}

void kap_instance_set_recovery(struct kap_instance *s, enum kap_recovery_phase phase, bool is_overtaken)
{
    s->recovery = phase;
    s->is_overtaken = is_overtaken;
}

/* Returns what the node does with the current message. Outside a crash recovery every node runs. Within one, a node
 * runs only if it avoids repeating its outputs, or if repeating them is harmless. Otherwise its `on_past` applies.
 *
 * `runs_in_recovery` is ignored if old points are added to the state of another replica. Nobody has received the
 * outputs of these points, so the node must not record them as sent. */
static inline enum kap_on_past choose_handling(const struct kap_node *n)
{
    const enum kap_recovery_phase phase = n->instance->recovery;
    if (phase == KAP_RECOVERY_NONE || (n->run->runs_in_recovery && !n->instance->continues_replica))
        return KAP_PAST_RUNS;
    const bool may_repeat = phase == KAP_RECOVERY_MOVED ? n->run->may_repeat
                                                        : phase == KAP_RECOVERY_RECENT && n->run->is_idempotent;
    return may_repeat && !n->instance->replay.has_gap ? KAP_PAST_RUNS : n->run->on_past;
}

/* These two measure the call of a node if the current message is timed. Not every message on the slow path is. */
static struct kap_timed begin_timed_call(struct kap_instance *s)
{
    return s->is_timing ? kap_timed_begin(s) : (struct kap_timed){ 0 };
}

static void end_timed_call(struct kap_node *n, struct kap_timed t)
{
    if (n->instance->is_timing)
        kap_timed_end(n, t, 1);
}

/* Returns the step that extends the current message's path to node `n`, from its parent with index `in`. */
static struct kap_message_cause make_cause(const struct kap_node *n, int in, const struct kap_point *p,
                                           const struct kap_batch_begin *b, const struct kap_ring *ring)
{
    return (struct kap_message_cause){ n->instance->cause, (size_t)in < n->gn->nparents ? n->gn->parents[in] : NULL, p,
                                       b, ring };
}

/* Delivers one message to a node that has a callback for it. `call_own` is the call of that callback, and may use the
 * group state `gs`. On the slow path the call is timed and added to the message's path, or skipped if a crash recovery
 * requires that. */
#define DELIVER(n, in, group, point, batch, ring, call_own) \
    do { \
        void *gs = get_group_state((n), (group)); \
        if (!(n)->instance->uses_slow_path) { \
            call_own; \
            break; \
        } \
        if (choose_handling(n) != KAP_PAST_RUNS) \
            break; \
        const struct kap_message_cause step = make_cause((n), (in), (point), (batch), (ring)); \
        const struct kap_timed started = begin_timed_call((n)->instance); \
        (n)->instance->cause = &step; \
        call_own; \
        (n)->instance->cause = step.previous; \
        end_timed_call((n), started); \
    } while (0)

/* Delivers a point on the slow path. It is not inlined, to keep the fast path short. */
static __attribute__((noinline)) void deliver_point_slowly(struct kap_node *n, void *gs, const struct kap_point *p,
                                                           int in)
{
    struct kap_instance *s = n->instance;
    if (s->old_point && !s->old_point->admit(s->old_point, n->gn))
        return;
    if (choose_handling(n) == KAP_PAST_PASSES)
        kap_emit_point(n, p);
    if (choose_handling(n) != KAP_PAST_RUNS)
        return;
    const struct kap_message_cause step = make_cause(n, in, p, NULL, NULL);
    const struct kap_timed started = begin_timed_call(s);
    s->cause = &step;
    n->run->point(n, n->state, gs, p, in);
    s->cause = step.previous;
    end_timed_call(n, started);
}

static inline void deliver_point(struct kap_node *n, const struct kap_point *p, int in)
{
    void *gs = get_group_state(n, p->group);
    if (!n->run->point)
        kap_emit_point(n, p);
    else if (n->instance->uses_slow_path)
        deliver_point_slowly(n, gs, p, in);
    else
        n->run->point(n, n->state, gs, p, in);
}

static void deliver_begin(struct kap_node *n, const struct kap_batch_begin *b, int in)
{
    if (!n->run->begin || choose_handling(n) == KAP_PAST_PASSES) {
        get_group_state(n, b->group);
        kap_emit_begin(n, b);
        return;
    }
    DELIVER(n, in, b->group, NULL, b, NULL, n->run->begin(n, n->state, gs, b, in));
}

static void deliver_batch_point(struct kap_node *n, const struct kap_point *p, int in)
{
    if (!n->run->batch_point || choose_handling(n) == KAP_PAST_PASSES) {
        kap_emit_batch_point(n, p);
        return;
    }
    const int64_t errors = kap_counter_get(&n->errors);
    DELIVER(n, in, p->group, p, NULL, NULL, n->run->batch_point(n, n->state, gs, p, in));
    if (kap_node_counts_rows(n->gn) && kap_counter_get(&n->errors) == errors)
        kap_node_note_success(n);
}

static void deliver_end(struct kap_node *n, const struct kap_batch_begin *b, int in)
{
    if (!n->run->end || choose_handling(n) == KAP_PAST_PASSES) {
        kap_emit_end(n, b);
        return;
    }
    DELIVER(n, in, b->group, NULL, b, NULL, n->run->end(n, n->state, gs, b, in));
}

static void deliver_barrier(struct kap_node *n, const struct kap_barrier *b, int in)
{
    if (!n->run->barrier || choose_handling(n) == KAP_PAST_PASSES) {
        kap_emit_barrier(n, b);
        return;
    }
    DELIVER(n, in, b->group, NULL, NULL, NULL, n->run->barrier(n, n->state, gs, b, in));
}

/* Delivers the deletion of a group, and frees the node's state for it unless the node's callback keeps it. A snapshot
 * in progress saves that state first. */
static void deliver_delete_group(struct kap_node *n, struct kap_group *g, int in)
{
    if (n->instance->saving && n->has_group_states && kap_node_has_group(n, g))
        (void)kap_node_group_state(n, g);
    bool is_deleted = true;
    if (!n->run->delete_group)
        kap_emit_delete_group(n, g);
    else
        is_deleted = n->run->delete_group(n, n->state, n->has_group_states ? kap_node_find_state(n, g) : NULL, g, in);
    if (is_deleted)
        kap_node_forget_group(n, g);
}

/* Delivers a progress message. Unlike other messages, it does not create a state for a group that the node does not
 * have. */
static void deliver_progress(struct kap_node *n, const struct kap_progress *p, int in)
{
    void *gs = NULL;
    if (p->group && n->has_group_states && kap_node_has_group(n, p->group))
        gs = get_group_state(n, p->group);
    if (n->run->progress)
        n->run->progress(n, n->state, gs, p, in);
    else
        kap_emit_progress(n, p);
}

void kap_node_deliver(struct kap_node *to, const struct kap_point *p, int in)
{
    deliver_point(to, p, in);
}

void kap_emit_point(struct kap_node *n, const struct kap_point *p)
{
    /* Shows that the thread is not stuck, because one input message may release any number of points. */
    kap_progress_made();
    if (n->is_tracked)
        kap_tracker_note(n, p->group, p->time_ns);
    kap_failing_hosts_note_success(n, p->group);
    if (n->capture && n->capture->point)
        n->capture->point(n->capture->ctx, p);
    if (n->watch && !n->instance->old_point)
        kap_watch_emitted(n, p->group, 1, p->time_ns);
    for (size_t i = 0; i < n->nout; i++) {
        kap_counter_add(&n->out[i].count, 1);
        deliver_point(n->out[i].to, p, n->out[i].in);
    }
}

void kap_emit_begin(struct kap_node *n, const struct kap_batch_begin *b)
{
    if (n->is_tracked)
        kap_tracker_note(n, b->group, b->time_ns);
    if (n->capture && n->capture->begin)
        n->capture->begin(n->capture->ctx, b);
    if (n->watch)
        kap_watch_emitted(n, b->group, 0, b->time_ns);
    for (size_t i = 0; i < n->nout; i++)
        deliver_begin(n->out[i].to, b, n->out[i].in);
}

void kap_emit_batch_point(struct kap_node *n, const struct kap_point *p)
{
    kap_progress_made();
    kap_failing_hosts_note_success(n, p->group);
    if (n->capture && n->capture->batch_point)
        n->capture->batch_point(n->capture->ctx, p);
    if (n->watch)
        kap_watch_emitted(n, p->group, 1, p->time_ns);
    for (size_t i = 0; i < n->nout; i++)
        deliver_batch_point(n->out[i].to, p, n->out[i].in);
}

void kap_emit_end(struct kap_node *n, const struct kap_batch_begin *b)
{
    kap_progress_made();
    if (n->capture && n->capture->end)
        n->capture->end(n->capture->ctx, b);
    for (size_t i = 0; i < n->nout; i++) {
        kap_counter_add(&n->out[i].count, 1);
        deliver_end(n->out[i].to, b, n->out[i].in);
    }
}

void kap_emit_barrier(struct kap_node *n, const struct kap_barrier *b)
{
    if (n->capture && n->capture->barrier)
        n->capture->barrier(n->capture->ctx, b);
    for (size_t i = 0; i < n->nout; i++)
        deliver_barrier(n->out[i].to, b, n->out[i].in);
}

void kap_emit_progress(struct kap_node *n, const struct kap_progress *p)
{
    for (size_t i = 0; n->is_progress_wanted && i < n->nout; i++)
        deliver_progress(n->out[i].to, p, n->out[i].in);
}

bool kap_node_progress_wanted(const struct kap_node *n)
{
    return n->is_progress_wanted;
}

void kap_stop_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
}

void kap_emit_delete_group(struct kap_node *n, struct kap_group *g)
{
    if (n->capture && n->capture->delete_group)
        n->capture->delete_group(n->capture->ctx, g);
    if (n->watch)
        kap_watch_forget(n, g);
    for (size_t i = 0; i < n->nout; i++)
        deliver_delete_group(n->out[i].to, g, n->out[i].in);
}

void kap_emit_batch(struct kap_node *n, const struct kap_batch *b)
{
    kap_emit_begin(n, &b->begin);
    for (size_t i = 0; i < b->n; i++)
        kap_emit_batch_point(n, b->points[i]);
    kap_emit_end(n, &b->begin);
}

/* Returns whether all children accept a batch as a ring, and no capture needs its single points. */
static bool can_emit_whole_ring(const struct kap_node *n)
{
    if (n->capture)
        return false;
    for (size_t i = 0; i < n->nout; i++)
        if (!n->out[i].to->run->batch_ring)
            return false;
    return true;
}

/* Returns a point with the measurement and group of the batch, to be completed by kap_ring_next(). */
static struct kap_point make_ring_point(const struct kap_batch_begin *b)
{
    return (struct kap_point){ .db = kap_sym_empty, .rp = kap_sym_empty, .name = b->name, .group = b->group };
}

/* Delivers a batch to one child as a ring, or point by point if the child declines the ring. */
static void deliver_ring(struct kap_out_edge *out, const struct kap_batch_begin *b, const struct kap_ring *ring,
                         struct kap_field_buf *scratch)
{
    struct kap_node *n = out->to;
    bool done = false;
    kap_progress_made();
    DELIVER(n, out->in, b->group, NULL, b, ring, done = n->run->batch_ring(n, n->state, gs, b, ring, out->in));
    kap_counter_add(&out->count, 1);
    if (done)
        return;
    struct kap_point p = make_ring_point(b);
    deliver_begin(n, b, out->in);
    for (struct kap_unfolding u = kap_unfold_begin(ring); kap_unfold_next(&u, scratch, &p);) {
        deliver_batch_point(n, &p, out->in);
        kap_progress_made();
    }
    deliver_end(n, b, out->in);
}

void kap_emit_ring(struct kap_node *n, const struct kap_batch_begin *b, const struct kap_ring *ring,
                   struct kap_field_buf *scratch)
{
    if (can_emit_whole_ring(n)) {
        if (n->watch)
            kap_watch_emitted(n, b->group, (int64_t)kap_fold_count_points(ring, 0), b->time_ns);
        for (size_t i = 0; i < n->nout; i++)
            deliver_ring(&n->out[i], b, ring, scratch);
        return;
    }
    struct kap_point p = make_ring_point(b);
    kap_emit_begin(n, b);
    for (struct kap_unfolding u = kap_unfold_begin(ring); kap_unfold_next(&u, scratch, &p);)
        kap_emit_batch_point(n, &p);
    kap_emit_end(n, b);
}

/* Counts a message that enters the task, and decides whether it is timed. */
static void begin_input(struct kap_instance *s)
{
    kap_counter_add(&s->activity_count, 1);
    kap_instance_note_arrival(s);
    kap_timing_begin(s, 1);
}

/* Cleans up after the message that entered the task has been processed. */
static void end_input(struct kap_instance *s)
{
    if (s->trace)
        kap_trace_leave(s->trace);
    kap_timing_end(s, 1);
    s->input_point = NULL;
    kap_arena_reset(s->scratch);
}

void kap_instance_point(struct kap_instance *s, struct kap_node *to, const struct kap_point *p)
{
    KAP_WORK_ON(work, KAP_WORK_TASK, { s->task });
    begin_input(s);
    if (s->trace)
        kap_trace_enter(s->trace, to, p, NULL);
    s->input_point = p;
    kap_counter_add(&to->collected, 1);
    deliver_point(to, p, 0);
    end_input(s);
}

void kap_instance_batch(struct kap_instance *s, struct kap_node *to, const struct kap_batch *b)
{
    KAP_WORK_ON(work, KAP_WORK_TASK, { s->task });
    begin_input(s);
    kap_lifecycle_backdate_old_rows(to, b);
    /* Each point counts, because nodes may emit it as a message of its own. */
    kap_counter_add(&s->activity_count, (int64_t)b->n);
    if (s->trace)
        kap_trace_enter(s->trace, to, NULL, &b->begin);
    kap_counter_add(&to->collected, 1);
    deliver_begin(to, &b->begin, 0);
    for (size_t i = 0; i < b->n; i++) {
        s->input_point = b->points[i];
        deliver_batch_point(to, b->points[i], 0);
        kap_progress_made();
    }
    s->input_point = NULL;
    deliver_end(to, &b->begin, 0);
    end_input(s);
}

void kap_instance_block(struct kap_instance *s, struct kap_node *to, const struct kap_block *b)
{
    const struct kap_sym **names = KAP_ARRAY(const struct kap_sym *, b->tags->n + 1);
    for (uint32_t i = 0; i < b->tags->n; i++)
        names[i] = b->tags->v[i].key;
    const struct kap_dims dims = { .by_name = b->by_name, .n = b->tags->n, .names = names };
    struct kap_batch batch = { .n = b->n, .points = KAP_ARRAY(struct kap_point *, b->n + 1) };
    struct kap_group *g = kap_groups_get(s->groups, &dims, b->name, b->tags);
    batch.begin = (struct kap_batch_begin){ b->time_ns, b->name, g, (uint32_t)b->n };
    for (size_t i = 0; i < b->n; i++) {
        b->points[i].group = g;
        batch.points[i] = &b->points[i];
    }
    if (kap_node_admit_group(to, g))
        kap_instance_batch(s, to, &batch);
    else
        s->incomplete_until_ns = KAP_MAX(s->incomplete_until_ns, b->time_ns);
    for (size_t i = 0; i < b->n; i++)
        b->points[i].group = NULL;
    kap_group_unref(s->groups, g);
    kap_free((void *)batch.points);
    kap_free((void *)names);
}

void kap_instance_barrier(struct kap_instance *s, struct kap_node *to, const struct kap_barrier *b)
{
    begin_input(s);
    deliver_barrier(to, b, 0);
    end_input(s);
}

static void deliver_end_response(struct kap_instance *s, struct kap_node *n, int64_t time_ns)
{
    if (!n->run->end_response)
        return;
    begin_input(s);
    n->run->end_response(n, n->state, time_ns);
    end_input(s);
}

void kap_instance_end_response(struct kap_instance *s, struct kap_node *query, int64_t time_ns)
{
    kap_counter_add(&query->successes, 1);
    kap_tracker_note_query_result(query, true);
    deliver_end_response(s, query, time_ns);
    for (size_t i = 0; i < query->nout; i++)
        deliver_end_response(s, query->out[i].to, time_ns);
    s->incomplete_until_ns = 0;
}

void kap_instance_progress(struct kap_instance *s, struct kap_node *from, const struct kap_progress *p)
{
    begin_input(s);
    s->arrival_s = 0; /* Progress of all groups does not show that any of them has data. */
    kap_emit_progress(from, p);
    end_input(s);
}

void kap_instance_delete_group(struct kap_instance *s, struct kap_node *to, struct kap_group *g)
{
    begin_input(s);
    /* Keeps the group alive, because the last node that closes it would free it while callers still use it. */
    kap_group_ref(g);
    deliver_delete_group(to, g, 0);
    kap_group_unref(s->groups, g);
    end_input(s);
}

void kap_node_end_group(struct kap_node *to, struct kap_group *g)
{
    kap_group_ref(g);
    for (size_t in = 0; in < KAP_MAX(to->gn->nparents, 1) && kap_node_has_group(to, g); in++)
        deliver_delete_group(to, g, (int)in);
    kap_group_unref(to->instance->groups, g);
}

/* Notifies the node that the input from parent `in` has ended, and its children once that is so for all its parents. */
static void finish_node(struct kap_node *n, int in)
{
    if (n->run->finish)
        n->run->finish(n, n->state, in);
    if (++n->finished_parents < n->gn->nparents)
        return;
    for (size_t i = 0; i < n->nout; i++)
        finish_node(n->out[i].to, n->out[i].in);
}

void kap_instance_finish(struct kap_instance *s)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].gn->nparents == 0)
            finish_node(&s->nodes[i], 0);
    end_input(s);
}

void kap_instance_drain(struct kap_instance *s)
{
    for (size_t i = 0; i < s->n; i++) /* Parents come before their children. */
        if (s->nodes[i].run->drain)
            s->nodes[i].run->drain(&s->nodes[i], s->nodes[i].state);
    end_input(s);
}
