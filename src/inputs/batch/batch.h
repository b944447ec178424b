/* Live batch tasks: each query node of a running task is asked on its schedule, never on a worker; the answer's series enter
 * the task at the node as they arrive. Each store has its own share of threads (inputs/batch/store.h).
 *
 * A query is repeated if its store is unavailable. Ticks that were missed (the store was slow, the server did not run) are made up
 * for within the limits of kap_batch_source_catch_up(), and the others are counted as errors. The same ticks happen on every member
 * that runs the task. Ownership: options are borrowed until kap_batches_free(). Threads: all. */
#ifndef KAP_INPUTS_BATCH_BATCH_H
#define KAP_INPUTS_BATCH_BATCH_H

#include "base/clock.h"
#include "base/cron.h"
#include "base/shared_call.h"
#include "stream/engine/engine.h"
#include "net/influxdb/query.h"

struct kap_batches;

struct kap_batches_options {
    struct kap_engine *engine;
    struct kap_influxdb *influxdb;
    const struct kap_clock *clock;
    const struct kap_tz *zone; /* of cron schedules */
    /* One replica of a task asks, and the others get its answer: see cluster/side_effects/shared_calls.h. NULL: each asks. */
    struct kap_shared_call *(*begin_shared_call)(void *ctx, const struct kap_shared_call_spec *work,
                                                 void (*is_ready)(void *arg), void *arg);
    enum kap_shared_call_outcome (*finish_shared_call)(struct kap_shared_call *call,
                                                       const struct kap_shared_call_spec *work,
                                                       struct kap_shared_call_result *ret);
    void *shared_call_ctx;
    /* The previous process has made its queries up to this tick, except for those that `unanswered` lists. 0: not known. */
    int64_t done_ns;
    struct kap_str unfinished; /* the ID of a task and a tick for each one, in the forms of base/data/binary.h */
    /* The same for the next process. `time_ns` dates the report by the engine's clock. May be NULL. */
    void (*report_progress)(void *ctx, int64_t time_ns, int64_t tick_ns, struct kap_str unanswered);
    void *progress_ctx;
    void (*store_events)(void *ctx); /* waits until the events so far are delivered or stored; may be NULL */
    /* Asks for a checkpoint of a task whose later results depend on its latest answer. Neither the input log nor a repeated query
     * would bring that answer back after a crash. Must not wait; may be NULL. */
    void (*store_state)(void *ctx, struct kap_str task);
    void *store_ctx;
};

struct kap_batches *kap_batches_new(const struct kap_batches_options *options);
void kap_batches_free(struct kap_batches *b); /* ends what is under way; NULL is fine */

struct kap_batch_past { /* zeros: the task begins with the next tick */
    int64_t queried_ns; /* its state has the responses up to this time */
    bool is_restart;    /* it does not repeat the queries up to kap_batches_options.done_ns either */
    /* A task that was reloaded at `anchor_ns` makes up for earlier queries too, back to this time. 0: it was not reloaded. */
    int64_t enabled_ns;
    bool is_spread; /* A hash of the ID shifts its ticks. */
};

/* Begins to ask for a task that the engine runs. Nothing happens for a stream task. Refused: a query from a
 * database that is not the task's. `anchor_ns`: see inputs/batch/source.h. */
enum kap_status kap_batches_start(struct kap_batches *b, struct kap_str id, struct kap_graph *graph,
                                  const struct kap_dbrp *dbrps, size_t ndbrps, int64_t anchor_ns,
                                  struct kap_batch_past past, struct kap_error *err);
/* Before all tasks are stopped: begins no more queries, and calls `report_progress` for the last time. A later call would not list the
 * queries that were cut off. The caller stores the events. */
void kap_batches_halt(struct kap_batches *b);
/* Waits for its queries that are under way, which are cut off. Nothing happens for an unknown one. */
void kap_batches_stop(struct kap_batches *b, struct kap_str id);

struct kap_batches_stats {
    uint64_t queries, failures;
    size_t scheduled;
};
struct kap_batches_stats kap_batches_stats(struct kap_batches *b);

#endif
