/* Runs the queries of live batch tasks. A batch task gets its data by querying a store (an InfluxDB or a Prometheus) on
 * a schedule. The server registers each running task here. At each scheduled time, called a tick, the query of a query
 * node runs in a thread pool, never on an engine worker. The series of the response enter the task at that node as they
 * arrive. Each store has its own limit of concurrent queries (inputs/batch/store.h).
 *
 * A query is retried if its store is unavailable. Ticks that were missed, because the store was slow or the server was
 * down, are queried late within the limits of kap_batch_source_catch_up(). Older ones are skipped and reported as an
 * error. Every cluster member that runs a replica (a copy) of the task computes the same ticks.
 *
 * The options are borrowed until kap_batches_free(). All functions are thread-safe. */
#ifndef KAP_INPUTS_BATCH_BATCH_H
#define KAP_INPUTS_BATCH_BATCH_H

#include "base/time/clock.h"
#include "base/time/cron.h"
#include "base/daemon/shared_call.h"
#include "stream/engine/engine.h"
#include "net/influxdb/query.h"

struct kap_batches;
struct kap_config;

struct kap_batches_options {
    struct kap_engine *engine;
    struct kap_influxdb *influxdb;
    const struct kap_clock *clock;
    /* Time zone of cron schedules. */
    const struct kap_tz *zone;
    /* These begin and finish a shared call, in which one replica of a task sends the query and the others get its
     * response (see cluster/side_effects/shared_calls.h). If they are NULL, each replica queries for itself. */
    struct kap_shared_call *(*begin_shared_call)(void *ctx, const struct kap_shared_call_spec *work,
                                                 void (*is_ready)(void *arg), void *arg);
    enum kap_shared_call_outcome (*finish_shared_call)(struct kap_shared_call *call,
                                                       const struct kap_shared_call_spec *work,
                                                       struct kap_shared_call_result *ret);
    void *shared_call_ctx;
    /* Before the server restarted, it had completed all queries up to this tick, except those in `unfinished`. It is 0
     * if unknown. */
    int64_t done_ns;
    /* A task ID and a tick for each of these exceptions, encoded with base/data/binary.h. */
    struct kap_str unfinished;
    /* Saves the values that `done_ns` and `unfinished` are to have after the next restart. `time_ns` is the time of
     * this report on the engine's clock. May be NULL. */
    void (*report_progress)(void *ctx, int64_t time_ns, int64_t tick_ns, struct kap_str unanswered);
    void *progress_ctx;
    /* Waits until the alert events raised so far are delivered or stored. May be NULL. */
    void (*store_events)(void *ctx);
    /* Requests a checkpoint of a task whose later results depend on its latest response. After a crash, neither the
     * input log nor a repeated query would restore that response. Must not block. May be NULL. */
    void (*store_state)(void *ctx, struct kap_str task);
    void *store_ctx;
    /* Says which stores have the default query-offset. If it is NULL, no query begins before its tick. */
    const struct kap_config *config;
};

struct kap_batches *kap_batches_new(const struct kap_batches_options *options);
/* Cancels the queries in progress and frees the scheduler. Accepts NULL. */
void kap_batches_free(struct kap_batches *b);

/* Describes what a starting task has queried before. If all fields are zero, the task begins with the next tick. */
struct kap_batch_past {
    /* The task's state includes the responses up to this time. */
    int64_t queried_ns;
    /* The task ran before the server restarted, so the queries up to `kap_batches_options.done_ns` are not repeated
     * either. */
    bool is_restart;
    /* When the task was enabled, if it was reloaded later (at `anchor_ns`), and otherwise 0. Ticks that were missed
     * between the two times are queried too. */
    int64_t enabled_ns;
    /* The ticks are shifted by a hash of the task ID, so that tasks that were enabled together do not query at the same
     * moment. */
    bool is_spread;
};

/* Schedules the queries of a task that the engine is running. Does nothing for a stream task. Fails if a query reads a
 * database that is not in `dbrps`. `anchor_ns` is when the task was enabled or reloaded; schedules without align or
 * cron count their ticks from it. */
enum kap_status kap_batches_start(struct kap_batches *b, struct kap_str id, struct kap_graph *graph,
                                  const struct kap_dbrp *dbrps, size_t ndbrps, int64_t anchor_ns,
                                  struct kap_batch_past past, struct kap_error *err);
/* Stops starting queries, and calls `report_progress` for the last time. Call it at shutdown before the tasks are
 * stopped, because a later report would not list the queries that stopping cancels. The caller must store the pending
 * alert events itself. */
void kap_batches_halt(struct kap_batches *b);
/* Unschedules a task, cancels its queries in progress and waits for them to end. Does nothing for an unknown ID. */
void kap_batches_stop(struct kap_batches *b, struct kap_str id);

struct kap_batches_stats {
    /* Numbers of all finished query attempts, and of the failed ones. */
    uint64_t queries, failures;
    /* Number of query nodes in running tasks. */
    size_t scheduled;
};
struct kap_batches_stats kap_batches_stats(struct kap_batches *b);

#endif
