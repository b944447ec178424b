/* One query of a live batch task: it is sent, or its answer is taken from another replica, and the rows enter the task. */
#include "inputs/batch/impl.h"

#include "base/gotime.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/problems.h"
#include "stream/engine/ordered_input.h"
#include "stream/runtime/instance.h"

#define QUERY_NS KAP_MINUTE                        /* when an answer takes longer, another replica asks as well */
enum { BLOCKS_AT_ONCE = 64, ROWS_AT_ONCE = 1024 }; /* in one call of the worker */

struct delivery {
    struct batch_query *query;
    struct asker *asker;
    int64_t tick_ns;
    struct kap_block *blocks[BLOCKS_AT_ONCE]; /* that the task has not got yet */
    size_t nblocks, rows;
    int64_t queried_ns; /* of the task, after this answer */
    bool has_begun;     /* the task has had a part of it */
    bool is_whole;      /* The answer is in memory, so its blocks can wait for each other. */
    bool is_complete;   /* No further block follows. */
    bool has_due_timer, wants_checkpoint;
};

static struct kap_node *find_node(struct kap_instance *s, const struct asker *a)
{
    return kap_instance_node(s, kap_batch_source_node(a->source)->name);
}

/* The task may have failed and started again since the first part. */
static void end_answer(struct kap_instance *s, const struct delivery *d)
{
    s->answers -= d->has_begun && s->answers > 0;
}

/* An error of the node is counted, and seen by explain and trace. One that the store has caused is not logged for each task. */
static void report_failure(struct kap_instance *s, void *ctx)
{
    const struct delivery *d = ctx;
    const bool was_silent = s->silent, blames_store = d->query->outcome == KAP_STORE_FAILED && !d->query->is_blamed;
    end_answer(s, d);
    s->silent |= blames_store;
    kap_node_error(find_node(s, d->asker), NULL, "error executing query: %s", d->query->err.msg);
    s->silent = was_silent;
}

static void report_gap(struct kap_instance *s, void *ctx)
{
    const struct batch_query *q = ctx;
    const bool was_silent = s->silent;
    KAP_AUTO_BUF struct kap_buf until = { 0 };
    kap_time_rfc3339nano(&until, q->tick_ns);
    s->silent |= kap_problem_is_open(KAP_PROBLEM_STORE_FAILS, kap_str(q->asker->store->name));
    kap_node_error(find_node(s, q->asker), NULL,
                   "%llu queries until %.*s were left out: the answers before took too long, or the server did not run",
                   (unsigned long long)q->left_out, KAP_STR_ARG(kap_buf_str(&until)));
    s->silent = was_silent;
}

static void report_query(const struct asker *a, int64_t tick_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (!kap_log_enabled(KAP_LOG_DEBUG))
        return;
    (void)kap_batch_source_text(a->source, tick_ns, &text);
    kap_log(KAP_LOG_DEBUG, "batch", "starting next batch query", kap_kv_s("task", a->task),
            kap_kv_s("node", kap_batch_source_node(a->source)->name), kap_kv_n("query", kap_buf_str(&text)));
}

/* Points that are not in this answer will not come later. */
static void report_progress(struct kap_instance *s, struct delivery *d)
{
    const struct asker *a = d->asker;
    const struct kap_progress p = { .time_ns = kap_batch_source_progress(a->source, a->anchor_ns, d->tick_ns) };
    struct kap_node *node = find_node(s, a);
    s->tick_ns = d->tick_ns;
    s->doubt_until_ns = KAP_MAX(s->doubt_until_ns, d->query->doubt_until_ns);
    kap_instance_answered(s, node, kap_batch_source_time(a->source, d->tick_ns));
    kap_instance_progress(s, node, &p);
    s->tick_ns = 0;
    d->wants_checkpoint = s->wants_checkpoint;
    s->wants_checkpoint = false;
    s->queried_ns = KAP_MAX(s->queried_ns, d->queried_ns);
    end_answer(s, d);
}

static void deliver_blocks(struct kap_instance *s, void *ctx)
{
    struct delivery *d = ctx;
    struct kap_node *node = find_node(s, d->asker);
    for (size_t i = 0; i < d->nblocks && !atomic_load(&s->failed); i++) {
        s->answers += !d->has_begun;
        d->has_begun = true;
        kap_node_count(node, KAP_QUERY_BATCHES, 1);
        kap_node_count(node, KAP_QUERY_POINTS, (int64_t)d->blocks[i]->n);
        s->tick_ns = d->tick_ns;
        kap_instance_block(s, node, d->blocks[i]);
        s->tick_ns = 0;
    }
    if (d->is_complete && !atomic_load(&s->failed))
        report_progress(s, d);
}

/* The timers that were due at the tick fire before its first rows. */
static void deliver_unless_timer_is_due(struct kap_instance *s, void *ctx)
{
    struct delivery *d = ctx;
    const int64_t timer_ns = kap_instance_next_timer(s);
    d->has_due_timer = d->nblocks && !d->has_begun && timer_ns && timer_ns <= d->tick_ns;
    if (!d->has_due_timer)
        deliver_blocks(s, d);
}

static enum kap_status flush_blocks(struct delivery *d, struct kap_error *err)
{
    struct kap_engine *engine = d->asker->owner->opt.engine;
    const struct kap_str task = kap_str(d->asker->task);
    enum kap_status st = d->nblocks && atomic_load(&d->asker->stopped)
                             ? kap_fail(err, KAP_ESTATE, "the task is being stopped")
                             : kap_engine_with_task(engine, task, deliver_unless_timer_is_due, d, err);
    if (st == KAP_OK && d->has_due_timer) {
        kap_engine_fire_before_rows(engine, task, d->tick_ns);
        st = kap_engine_with_task(engine, task, deliver_blocks, d, err);
    }
    while (d->nblocks)
        kap_block_free(d->blocks[--d->nblocks]);
    d->rows = 0;
    return st;
}

static enum kap_status take_block(void *ctx, struct kap_block *block, struct kap_error *err)
{
    struct delivery *d = ctx;
    kap_batch_source_stamp(d->asker->source, d->tick_ns, block);
    d->blocks[d->nblocks++] = block;
    d->rows += block->n;
    return d->is_whole && d->nblocks < BLOCKS_AT_ONCE && d->rows < ROWS_AT_ONCE ? KAP_OK : flush_blocks(d, err);
}

/* A query whose first rows are in the task cannot be repeated. */
static bool ask_store(void *ctx, struct kap_shared_call_result *ret)
{
    struct delivery *d = ctx;
    struct batch_query *q = d->query;
    struct asker *a = d->asker;
    struct kap_batch_request request = { .cancel = &a->stopped,
                                         .copy = ret ? &ret->data : NULL,
                                         .prometheus = a->store->prometheus,
                                         .doubt_until_ns = q->doubt_until_ns };
    d->is_whole = request.prometheus != NULL;
    report_query(a, q->tick_ns);
    q->status = kap_batch_source_ask(a->source, a->owner->opt.influxdb, q->tick_ns, &request, take_block, d, &q->err);
    q->outcome = request.is_unavailable && !d->has_begun ? KAP_STORE_FAILED : KAP_STORE_ANSWERED;
    return q->status == KAP_OK;
}

void batch_announce_query(struct batch_query *q, void (*is_ready)(void *query))
{
    const struct asker *a = q->asker;
    const struct kap_batches_options *opt = &a->owner->opt;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_buf_addf(&name, "%s %lld %lld", kap_batch_source_node(a->source)->name, (long long)a->run_ns,
                 (long long)q->tick_ns);
    if (q->tick_ns < a->repeats_until_ns) /* The members still have the answer from before the clock was set back. */
        kap_buf_addf(&name, " %u", a->set_backs);
    const struct kap_shared_call_spec work = {
        .task = kap_str(a->task), .name = kap_buf_str(&name), .most_ns = QUERY_NS, .yields = a->store->gate.yields
    };
    if (opt->begin_once)
        q->call = opt->begin_once(opt->once_ctx, &work, is_ready, q);
    else
        is_ready(q);
}

/* Asks, unless another replica of the task has done it: then its answer is read. */
static void ask_once(struct delivery *d)
{
    struct batch_query *q = d->query;
    struct asker *a = d->asker;
    struct kap_shared_call_result result = { 0 };
    const struct kap_shared_call_spec work = { .cancel = &a->stopped, .run = ask_store, .ctx = d };
    kap_lock(&a->owner->lock); /* The query may have been ready before its announcement has returned. */
    struct kap_shared_call *call = KAP_STEAL(q->call);
    kap_unlock(&a->owner->lock);
    const enum kap_shared_call_outcome end = call ? a->owner->opt.finish_once(call, &work, &result)
                                                  : (ask_store(d, NULL), KAP_SHARED_CALL_RAN);
    if (end == KAP_SHARED_CALL_KNOWN) {
        d->is_whole = true;
        q->status = kap_batch_source_read(a->source, q->tick_ns, kap_buf_str(&result.data), &q->doubt_until_ns,
                                          take_block, d, &q->err);
        q->outcome = KAP_STORE_ANSWERED_ELSEWHERE;
    }
    if (end == KAP_SHARED_CALL_CANCELLED || (q->status != KAP_OK && atomic_load(&a->stopped))) {
        q->status = kap_fail(&q->err, KAP_ESTATE, "the task is being stopped");
        q->outcome = KAP_STORE_CANCELLED;
    }
    kap_buf_done(&result.data);
}

/* The time before the first tick that a node of the task has not asked for. */
static int64_t queried_after(struct asker *a, int64_t tick_ns)
{
    int64_t next_ns = INT64_MAX;
    kap_lock(&a->owner->lock);
    if (!kap_batch_source_due(a->source, a->anchor_ns, tick_ns, &next_ns))
        next_ns = tick_ns + 1;
    for (const struct asker *other = a->first; other; other = other->next)
        if (other != a)
            next_ns = KAP_MIN(next_ns, other->tick_ns);
    kap_unlock(&a->owner->lock);
    return next_ns - 1;
}

void batch_make_query(struct batch_query *q)
{
    struct asker *a = q->asker;
    const struct kap_batches_options *opt = &a->owner->opt;
    const struct kap_str task = kap_str(a->task);
    struct delivery d = { .query = q, .asker = a, .tick_ns = q->tick_ns };
    if (q->left_out)
        (void)kap_engine_with_task(opt->engine, task, report_gap, q, NULL);
    ask_once(&d);
    if (q->status != KAP_OK) {
        if (d.nblocks)
            (void)flush_blocks(&d, NULL);
        if (!atomic_load(&a->stopped))
            (void)kap_engine_with_task(opt->engine, task, report_failure, &d, NULL);
        return;
    }
    d.queried_ns = queried_after(a, q->tick_ns);
    d.is_complete = true;
    q->status = flush_blocks(&d, &q->err);
    if (q->status == KAP_OK && opt->store_state && (a->depends_on_past || d.wants_checkpoint))
        opt->store_state(opt->store_ctx, task);
}
