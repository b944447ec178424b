/* Implements what the runtime offers to the nodes of a running task, except emitting messages (emit.c): accessors, the
 * state for each group, error reports, memory accounting, timers and wake-ups. node.h and instance.h declare and
 * explain the functions. */
#include "stream/runtime/instance.h"
#include "stream/runtime/trace.h"

#include "base/threads/activity.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "base/data/line.h"
#include "stream/runtime/failing_hosts.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/waited_points.h"

#include <stdatomic.h>
#include <stdio.h>

/* An error in the log quotes at most this many bytes of the input point. */
enum { POINT_SHOWN_BYTES = 400 };

const void *kap_node_config(const struct kap_node *n)
{
    return n->gn->config;
}

const struct kap_graph_node *kap_node_graph(const struct kap_node *n)
{
    return n->gn;
}

const char *kap_node_name(const struct kap_node *n)
{
    return n->gn->name;
}

struct kap_str kap_node_task(const struct kap_node *n)
{
    return n->instance->task;
}

bool kap_node_is_replaying(const struct kap_node *n)
{
    return n->instance->recovery != KAP_RECOVERY_NONE;
}

bool kap_node_is_recovering(const struct kap_node *n)
{
    return kap_node_is_replaying(n) || n->instance->overlaps_replicas;
}

bool kap_node_gets_input_since(const struct kap_node *n, int64_t time_ns)
{
    const int64_t after_ns = n->instance->complete_after_ns;
    return after_ns && time_ns >= after_ns;
}

bool kap_node_has_replicas(const struct kap_node *n)
{
    return n->instance->has_replicas;
}

bool kap_node_continues_replica(const struct kap_node *n)
{
    return n->instance->continues_replica;
}

struct kap_str kap_node_task_run(const struct kap_node *n)
{
    return n->instance->run.p ? n->instance->run : KAP_STR("");
}

const struct kap_services *kap_node_services(const struct kap_node *n)
{
    return n->instance->services;
}

struct kap_groups *kap_node_groups(const struct kap_node *n)
{
    return n->instance->groups;
}

/* The time of the cluster's entry or timer that this thread is processing, or 0. */
static _Thread_local int64_t pinned_ns;
/* The points of that entry were resubmitted after a network partition. */
static _Thread_local bool are_resubmitted;
/* The value of kap_points_have_waited(). */
static _Thread_local bool points_have_waited;
/* When the write that this thread is processing has arrived, or 0. */
static _Thread_local int64_t write_ns;

int64_t kap_pin_time(int64_t time_ns)
{
    const int64_t before_ns = pinned_ns;
    pinned_ns = time_ns;
    return before_ns;
}

int64_t kap_pinned_time(void)
{
    return pinned_ns;
}

void kap_pin_entry(int64_t time_ns, bool is_resubmitted)
{
    pinned_ns = time_ns;
    are_resubmitted = is_resubmitted;
    points_have_waited = false;
}

void kap_set_points_waited(bool have_waited)
{
    points_have_waited = have_waited;
}

bool kap_points_have_waited(void)
{
    return points_have_waited;
}

void kap_set_write_time(int64_t time_ns)
{
    write_ns = time_ns;
}

void kap_instance_note_arrival(struct kap_instance *s)
{
    int64_t time_ns = s->recovery != KAP_RECOVERY_NONE ? s->replay.position_ns : pinned_ns ? pinned_ns : write_ns;
    if (!time_ns)
        time_ns = kap_node_input_time(s->nodes);
    s->arrival_s = kap_lifecycle_to_seconds(time_ns);
}

bool kap_points_are_resubmitted(void)
{
    return are_resubmitted;
}

int64_t kap_node_now(const struct kap_node *n)
{
    return kap_clock_wall(n->instance->services->clock);
}

bool kap_node_is_in_query(const struct kap_node *n)
{
    return n->instance->tick_ns != 0;
}

int64_t kap_node_input_time(const struct kap_node *n)
{
    return n->instance->tick_ns ? n->instance->tick_ns : kap_node_now(n);
}

struct kap_arena *kap_node_scratch(struct kap_node *n)
{
    return n->instance->scratch;
}

/* Returns the size of one group's state in this node, including its header. */
static size_t group_state_bytes(const struct kap_node *n)
{
    return sizeof(struct kap_group_state) + n->run->group_size;
}

/* Removes the holes that deleted groups have left in `group_order`, once they make up half of it. It does nothing
 * during a snapshot, which iterates over that array and stores indices into it. */
static void compact_group_order(struct kap_node *n)
{
    if (n->holes < 16 || n->holes * 2 < n->norder || n->instance->saving)
        return;
    uint32_t to = 0;
    for (uint32_t i = 0; i < n->norder; i++) {
        if (!n->group_order[i])
            continue;
        n->group_order[to] = n->group_order[i];
        kap_node_group_at(n, to)->order_index = to;
        to++;
    }
    n->norder = to;
    n->holes = 0;
}

bool kap_node_has_group(const struct kap_node *n, const struct kap_group *g)
{
    return g->index < n->nby_index && n->by_index[g->index];
}

static bool ends_groups(const struct kap_graph_node *node)
{
    return node->type->run->ends_groups && node->type->run->ends_groups(node);
}

/* Returns whether `node` or a node above it has state for the group. It does not search above a node that ends groups.
 * One search visits each node once, however many paths lead to it. */
static bool has_group_at_or_above(struct kap_instance *s, const struct kap_graph_node *node, const struct kap_group *g)
{
    struct kap_node *n = &s->nodes[node->index];
    if (n->last_search == s->search_count)
        return false;
    n->last_search = s->search_count;
    bool has = kap_node_has_group(n, g);
    for (size_t i = 0; i < node->nparents && !has && !ends_groups(node); i++)
        has = has_group_at_or_above(s, node->parents[i], g);
    return has;
}

bool kap_node_group_may_come(const struct kap_node *n, const struct kap_graph_node *parent, const struct kap_group *g)
{
    n->instance->search_count++;
    return has_group_at_or_above(n->instance, parent, g);
}

void *kap_node_find_state(const struct kap_node *n, const struct kap_group *g)
{
    if (!kap_node_has_group(n, g) || !n->run->group_size)
        return NULL;
    return n->by_index[g->index]->data;
}

const void *kap_node_find_state_above(const struct kap_node *n, const struct kap_graph_node *above,
                                      const struct kap_group *g)
{
    return kap_node_find_state(&n->instance->nodes[above->index], g);
}

void *kap_node_group_state(struct kap_node *n, struct kap_group *g)
{
    if (!n->has_group_states)
        return NULL;
    if (g->index >= n->nby_index) {
        const uint32_t cap = g->index + g->index / 4 + 8; /* Zeroing makes the spare slots resident too. */
        n->by_index = kap_realloc((void *)n->by_index, cap * sizeof *n->by_index);
        memset((void *)(n->by_index + n->nby_index), 0, (cap - n->nby_index) * sizeof *n->by_index);
        n->arrivals_s = kap_realloc(n->arrivals_s, cap * sizeof *n->arrivals_s);
        n->nby_index = cap;
    }
    struct kap_group_state *gs = n->by_index[g->index];
    if (!gs) {
        compact_group_order(n);
        gs = kap_small_calloc(group_state_bytes(n));
        gs->group = kap_group_ref(g);
        gs->order_index = n->norder;
        gs->last_save = n->instance->save_count;
        KAP_GROW(n->group_order, n->cap_order, n->norder + 1);
        n->group_order[n->norder++] = g->index + 1;
        n->by_index[g->index] = gs;
        n->arrivals_s[g->index] = 0;
        kap_lifecycle_note_new_state(n, g);
        kap_counter_add(&n->cardinality, 1);
        kap_node_charge(n, (int64_t)group_state_bytes(n));
        if (n->run->group_open)
            n->run->group_open(n, n->state, n->run->group_size ? gs->data : NULL, g);
    }
    if (n->instance->saving)
        kap_saving_touch(n, gs);
    kap_node_note_arrival(n, g);
    return n->run->group_size ? gs->data : NULL;
}

void kap_node_forget_group(struct kap_node *n, struct kap_group *g)
{
    if (!kap_node_has_group(n, g))
        return;
    struct kap_group_state *gs = n->by_index[g->index];
    if (n->instance->saving)
        kap_saving_touch(n, gs);
    if (n->run->group_close)
        n->run->group_close(n, n->state, n->run->group_size ? gs->data : NULL, g);
    n->by_index[g->index] = NULL;
    n->group_order[gs->order_index] = 0;
    n->holes++;
    kap_counter_add(&n->cardinality, -1);
    kap_node_charge(n, -(int64_t)group_state_bytes(n));
    kap_group_unref(n->instance->groups, gs->group);
    kap_small_free(gs);
}

bool kap_node_next_group(struct kap_node *n, uint32_t *i, struct kap_group **g, void **gs)
{
    while (*i < n->norder && !n->group_order[*i])
        (*i)++;
    if (*i >= n->norder)
        return false;
    struct kap_group_state *s = kap_node_group_at(n, (*i)++);
    if (g)
        *g = s->group;
    if (gs)
        *gs = n->run->group_size ? s->data : NULL;
    return true;
}

/* Returns the counter for the reason `fmt` in the list at offset `list` of `reasons`. A new reason takes a free slot.
 * If there is none, it shares the last slot with all further reasons. */
static struct kap_node_reason *get_reason(struct kap_node *n, size_t list, const char *fmt)
{
    if (!n->reasons)
        n->reasons = KAP_ARRAY(struct kap_node_reason, KAP_REASONS_ALL);
    struct kap_node_reason *v = n->reasons + list;
    for (size_t i = 0; i + 1 < KAP_NODE_REASONS; i++) {
        if (!v[i].fmt)
            v[i].fmt = fmt;
        if (v[i].fmt == fmt)
            return &v[i];
    }
    return &v[KAP_NODE_REASONS - 1];
}

/* Counts dropped or late points under the reason `why`. */
static void note_points(struct kap_node *n, size_t list, size_t points, const char *why)
{
    struct kap_node_reason *reason = get_reason(n, list, why);
    reason->count += (int64_t)points;
    if (!reason->text)
        reason->text = kap_strdup(why);
}

void kap_node_note_dropped(struct kap_node *n, size_t points, const char *why)
{
    if (points)
        note_points(n, KAP_REASONS_DROPPED, points, why);
}

void kap_node_note_late(struct kap_node *n, const char *why)
{
    note_points(n, KAP_REASONS_LATE, 1, why);
}

/* Writes the input point that is being processed, if there is one, in line protocol. A long line is truncated. */
static void format_input_point(const struct kap_instance *s, struct kap_buf *b)
{
    if (!s->input_point)
        return;
    kap_line_write(b, s->input_point, 1);
    if (b->n && b->p[b->n - 1] == '\n')
        b->n--;
    if (b->n > POINT_SHOWN_BYTES) {
        b->n = POINT_SHOWN_BYTES;
        kap_buf_adds(b, "..");
    }
}

void kap_node_error(struct kap_node *n, const struct kap_group *g, const char *fmt, ...)
{
    int64_t not_logged = 0;
    kap_counter_add(&n->errors, 1);
    struct kap_node_reason *reason = get_reason(n, KAP_REASONS_ERRORS, fmt);
    reason->count++;
    kap_failing_hosts_note_error(n, g);
    const bool should_log = !n->gn->quiet && !n->instance->hides_errors && !kap_node_is_recovering(n) &&
                            kap_log_enabled(KAP_LOG_ERROR) &&
                            kap_log_limit_allows(&n->error_log_limit, kap_node_now(n), &not_logged);
    const bool is_traced = n->instance->trace != NULL;
    /* One text for each reason is enough, and formatting is the most expensive step here. */
    if (reason->text && !should_log && !is_traced)
        return;
    char text[512];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    kap_free(reason->text);
    reason->text = kap_strdup(text);
    if (is_traced)
        kap_trace_error(n->instance->trace, n, text);
    if (!should_log)
        return;
    KAP_AUTO_BUF struct kap_buf point = { 0 };
    format_input_point(n->instance, &point);
    struct kap_kv kvs[8] = { kap_kv_n("task", n->instance->task), kap_kv_s("node", n->gn->name) };
    size_t k = 2;
    if (g)
        kvs[k++] = kap_kv_n("group", kap_group_id(g));
    if (point.n)
        kvs[k++] = kap_kv_n("point", kap_buf_str(&point));
    kvs[k++] = kap_kv_s("err", text);
    if (not_logged)
        kvs[k++] = kap_kv_i("not_logged", not_logged);
    kap_log_write(KAP_LOG_ERROR, "kapacitor", "error evaluating node", kvs);
}

void kap_node_record_causes(struct kap_node *n, bool on)
{
    n->instance->records_causes = on;
}

const struct kap_message_cause *kap_node_message_cause(const struct kap_node *n)
{
    return n->instance->cause;
}

void kap_node_fail(struct kap_node *n, const char *fmt, ...)
{
    kap_counter_add(&n->errors, 1);
    struct kap_instance *s = n->instance;
    if (atomic_load(&s->has_failed))
        return;
    va_list ap;
    va_start(ap, fmt);
    s->failure = KAP_NEW(struct kap_error);
    (void)kap_vfail(s->failure, KAP_ESTATE, fmt, ap);
    va_end(ap);
    (void)kap_wrap(s->failure, "%s", n->gn->name);
    atomic_store(&s->has_failed, true);
}

void kap_node_count(struct kap_node *n, size_t counter, int64_t add)
{
    if (counter < n->ncounters)
        kap_counter_add(&n->counters[counter], add);
}

void kap_node_set_cardinality(struct kap_node *n, int64_t groups)
{
    kap_counter_add(&n->cardinality, groups - kap_counter_get(&n->cardinality));
}

void kap_node_charge(struct kap_node *n, int64_t bytes)
{
    struct kap_instance *s = n->instance;
    kap_counter_add(&n->bytes, bytes);
    kap_counter_add(&s->bytes, bytes);
    const int64_t retained = bytes > 0 && s->budget_bytes ? kap_counter_get(&s->bytes) : 0;
    if (retained - s->budget_bytes > s->budget_bytes)
        kap_node_fail(n, "the task holds %lld bytes, which is more than twice its memory budget of %lld",
                      (long long)retained, (long long)s->budget_bytes);
}

bool kap_node_admit_group(struct kap_node *n, const struct kap_group *g)
{
    const struct kap_instance *s = n->instance;
    if (g->refs > 1 || !s->admit_group || s->admit_group(s->engine_task, g))
        return true;
    kap_node_note_dropped(n, 1, "its group is new, and the task has no memory for it");
    return false;
}

int64_t kap_node_find_refused_write(const struct kap_node *n, int64_t until_ns)
{
    const struct kap_instance *s = n->instance;
    return s->find_refused_write ? s->find_refused_write(s->engine_task, until_ns) : 0;
}

int64_t kap_node_find_input_lag(const struct kap_node *n, int64_t until_ns)
{
    const struct kap_instance *s = n->instance;
    return s->find_input_lag ? s->find_input_lag(s->engine_task, until_ns) : 0;
}

static struct kap_str make_timer_key(const uint64_t *id)
{
    return kap_strn((const char *)id, sizeof *id);
}

static void report_timers_changed(struct kap_instance *s)
{
    if (s->on_timers_changed)
        s->on_timers_changed(s, s->timers_ctx);
}

void kap_node_set_timer(struct kap_node *n, uint64_t id, int64_t at_ns)
{
    struct kap_instance *s = n->instance;
    if (!n->timers)
        n->timers = kap_map_new();
    struct kap_node_timer *t = (struct kap_node_timer *)kap_map_get(n->timers, make_timer_key(&id));
    if (t)
        kap_heap_remove(&s->timers, t->heap_index);
    if (at_ns == 0) {
        kap_map_del(n->timers, make_timer_key(&id));
        kap_free(t);
    } else {
        if (!t) {
            t = KAP_NEW(struct kap_node_timer);
            t->node = n;
            t->id = id;
            kap_map_put(n->timers, make_timer_key(&id), t);
        }
        t->at_ns = at_ns;
        t->seq = ++s->timer_seq;
        kap_heap_push(&s->timers, t);
    }
    report_timers_changed(s);
}

int64_t kap_instance_next_timer(const struct kap_instance *s)
{
    const struct kap_node_timer *t = (const struct kap_node_timer *)kap_heap_peek(&s->timers);
    return t ? t->at_ns : 0;
}

void kap_instance_clock_set_back(struct kap_instance *s, int64_t by_ns)
{
    for (size_t i = 0; i < s->timers.n; i++)
        ((struct kap_node_timer *)s->timers.items[i])->at_ns -= by_ns;
}

int64_t kap_instance_fire_timers(struct kap_instance *s, int64_t now_ns)
{
    KAP_WORK_ON(work, KAP_WORK_TASK, { s->task });
    /* A timer that is set during this call waits for the next one, so the loop always ends. */
    const uint64_t last_seq = s->timer_seq;
    for (;;) {
        struct kap_node_timer *t = (struct kap_node_timer *)kap_heap_peek(&s->timers);
        if (!t || t->at_ns > now_ns || t->seq > last_seq)
            break;
        s->timer_due_ns = t->at_ns;
        kap_heap_pop(&s->timers);
        struct kap_node *n = t->node;
        const uint64_t id = t->id;
        kap_map_del(n->timers, make_timer_key(&id));
        kap_free(t);
        kap_counter_add(&s->activity_count, 1);
        kap_progress_made();
        s->uses_slow_path = s->recovery != KAP_RECOVERY_NONE;
        s->arrival_s = n->run->emits_without_data ? 0 : kap_lifecycle_to_seconds(now_ns);
        if (id == KAP_LIFECYCLE_TIMER)
            kap_lifecycle_check(s, now_ns);
        else if (n->run->timer)
            n->run->timer(n, n->state, id, now_ns);
        s->uses_slow_path = false;
        kap_arena_reset(s->scratch);
    }
    return kap_instance_next_timer(s);
}

/* --- Wake-ups from other threads --- */

void kap_node_wake(struct kap_node *n)
{
    struct kap_instance *s = n->instance;
    atomic_store(&n->is_woken, true);
    kap_lock(&s->wake_lock);
    if (s->request_wake && !s->is_wake_requested)
        s->request_wake(s->wake_ctx);
    s->is_wake_requested = true;
    kap_unlock(&s->wake_lock);
}

bool kap_node_may_block(const struct kap_node *n)
{
    return !n->instance->request_wake;
}

void kap_instance_attach(struct kap_instance *s, void (*request_wake)(void *ctx), void *ctx)
{
    kap_lock(&s->wake_lock);
    s->is_live = true;
    s->request_wake = request_wake;
    s->wake_ctx = ctx;
    if (request_wake && s->is_wake_requested)
        request_wake(ctx);
    kap_unlock(&s->wake_lock);
}

void kap_instance_wake(struct kap_instance *s)
{
    KAP_WORK_ON(work, KAP_WORK_TASK, { s->task });
    kap_lock(&s->wake_lock);
    s->is_wake_requested = false;
    kap_unlock(&s->wake_lock);
    bool has_changed = false;
    kap_instance_note_arrival(s);
    for (size_t i = 0; i < s->n; i++)
        if (atomic_exchange(&s->nodes[i].is_woken, false) && s->nodes[i].run->wake)
            has_changed = s->nodes[i].run->wake(&s->nodes[i], s->nodes[i].state) || has_changed;
    if (has_changed)
        kap_counter_add(&s->activity_count, 1);
    kap_arena_reset(s->scratch);
}
