/* Internal header of the module that runs the queries of live batch tasks (batch.h). batch.c starts and stops tasks,
 * schedule.c decides when their queries run, query.c runs one query, outages.c protects alerting rules from the
 * failures of their store, early_queries.c finds the stores for whose samples rules need not wait, late_rows.c finds
 * queries that run before their rows arrive, and progress.c records which queries have completed, so that the server
 * can continue there after a restart.
 *
 * Terms:
 * - A tick is a time at which a query node is scheduled to query.
 * - A store is a server that is queried: an InfluxDB or a Prometheus.
 * - A replica is the copy of a task that one cluster member runs. In a shared call, one replica sends the query and all
 *   use the response.
 * - The watcher is the thread that starts the queries that are due. The queries themselves run in a thread pool.
 * - A progress report is a call of `kap_batches_options.report_progress`.
 *
 * "The lock" is `kap_batches.lock`. */
#ifndef KAP_INPUTS_BATCH_IMPL_H
#define KAP_INPUTS_BATCH_IMPL_H

#include "base/containers/heap.h"
#include "base/containers/map.h"
#include "base/threads/pool.h"
#include "base/threads/thread.h"
#include "inputs/batch/batch.h"
#include "inputs/batch/source.h"
#include "inputs/batch/store.h"

/* A completed tick that lies more than this in the future is assumed to come from a wrong clock. */
#define MAX_AHEAD_NS KAP_MINUTE
/* Shortest downtime that counts as a possible outage of the store. A store that was down for less has lost only a few
 * scrapes. */
#define DOWNTIME_NS (30 * KAP_S)

/* A server that is queried, with the queries that wait for it. */
struct store {
    struct kap_batches *owner;
    /* Kind and name, such as "InfluxDB main". */
    char *name;
    /* Limits the concurrent queries, and pauses them while the store fails. */
    struct kap_store_limiter limiter;
    /* Scheduled queries that are due and wait for the limiter, ordered by `due_ns`. A failed query gets a later
     * `due_ns`, so different queries take turns at probing a store that is down. */
    struct kap_heap ready;
    /* Error message of the latest failed query. */
    char *last_error;
    /* Client of the store, or NULL if it is an InfluxDB. */
    struct kap_prometheus *prometheus;
    /* A query of this store may begin before its tick, so the store's flags are watched (early_queries.c). */
    bool has_early_queries;
    /* Monotonic times until which the store counts as one that only scrapes, and at which its flags are checked next.
     * The second is INT64_MAX during a check. */
    int64_t only_scrapes_until_ns, check_flags_ns;
    /* Early queries have begun for ticks up to this time. It is 0 if there was none. */
    int64_t early_tick_ns;
    /* End of the latest outage, or 0 if there was none. */
    int64_t recovered_ns;
    /* Number of scheduled queries that keep getting partial responses, and the reason in the latest of these. */
    size_t npartial;
    char *partial_reason;
    /* Numbers of queries whose tick has passed, and of those among them that are late, as counted by the latest
     * check_stores(). */
    size_t waiting, late;
    /* The late query with the oldest tick. Valid only during check_stores(). */
    const struct scheduled_query *oldest;
    struct store *next;
};

/* The schedule of one query node of a running task. While `query` is set, only the thread that runs that query changes
 * this struct. */
struct scheduled_query {
    struct kap_batches *owner;
    /* ID of the task. */
    char *task;
    struct kap_graph *graph;
    struct kap_batch_source *source;
    /* `run_ns` is when the task was enabled or reloaded. Ticks are counted from `anchor_ns`, which is `run_ns` shifted
     * by the task's spread (see `kap_batch_past.is_spread`). */
    int64_t run_ns, anchor_ns;
    /* The next tick to query. */
    int64_t tick_ns;
    /* When that query may start: at the tick minus `lead_ns`, or later for a retry. */
    int64_t due_ns;
    /* How long before its tick a query begins if the store only scrapes, and how long the next one does. */
    int64_t max_lead_ns, lead_ns;
    /* The heap that contains this struct: `kap_batches.schedule`, or `ready` of its store. It is NULL while a query is
     * in progress, and if there is no further tick. */
    struct kap_heap *queue;
    /* Index in `queue`. */
    size_t queue_index;
    /* Index in `kap_batches.by_tick`, or SIZE_MAX if absent. */
    size_t by_tick_index;
    /* The store to query. It is NULL until the first tick is due. */
    struct store *store;
    struct kap_store_attempts attempts;
    /* Value of `kap_batches.set_backs` to which this schedule is adjusted. */
    unsigned set_backs;
    /* Ticks before this time may have been queried already, before the clock was set back. */
    int64_t repeats_until_ns;
    /* The tick that was next when the clock was set back, or 0. */
    int64_t interrupted_tick_ns;
    /* The query in progress, or NULL. */
    struct batch_query *query;
    /* The results of the task depend on earlier responses, so each response is followed by a checkpoint. */
    bool depends_on_past;
    /* The next query is the first since the cluster was down for a while. The store may have been down too. */
    bool follows_downtime;
    /* The latest query has failed, whether by its own fault or the store's. */
    bool has_failed;
    /* When a query was last begun after a failed one, and after a long time without a response. They are 0 if that has
     * not happened. */
    int64_t retried_ns, resumed_ns;
    /* Number of partial responses in a row. */
    unsigned partial_responses;
    /* Whether the latest responses had no rows, and the tick of the first of them. */
    bool is_empty;
    int64_t first_empty_ns;
    /* How long after `first_empty_ns` the query of that tick is next repeated. */
    int64_t repeat_after_ns;
    /* How long after their tick late rows were last found, or 0 unless this query has the problem LateRows. */
    int64_t found_after_ns;
    /* The task is being stopped. This cancels the query in progress. */
    _Atomic bool is_stopped;
    /* Head and link of the list of the task's scheduled queries, which are stopped together. */
    struct scheduled_query *first, *next;
};

/* The scheduler for the queries of all live batch tasks. */
struct kap_batches {
    struct kap_batches_options opt;
    /* The engine's clock, which may be behind `opt.clock`. */
    const struct kap_clock *input_clock;
    pthread_t watcher;
    /* Runs the queries. The pool and the watcher are started with the first batch task. */
    struct kap_pool *pool;
    /* Protects all fields below, the stores and the scheduled queries. */
    kap_mutex lock;
    /* Wakes the watcher. */
    pthread_cond_t changed;
    /* Signalled when a query of a stopped task has ended, and at shutdown. */
    pthread_cond_t query_ended;
    /* Maps a task ID to the task's first scheduled query. */
    struct kap_map *tasks;
    /* `schedule` has the scheduled queries that are not due yet, ordered by `due_ns`. `by_tick` has all that have a
     * tick, including waiting and running ones, ordered by `tick_ns`. */
    struct kap_heap schedule, by_tick;
    struct store *stores;
    struct kap_batches_stats stats;
    /* Monotonic times at which the watcher next wakes up, and next checks the stores. */
    int64_t next_wake_ns, next_check_ns;
    /* Highest wall clock time seen since the clock was last set back. */
    int64_t highest_ns;
    /* Monotonic time at which the wall clock was last near `highest_ns`. */
    int64_t was_highest_ns;
    /* The wall clock times before and after its latest step ahead, or 0 if it has been set back since. */
    int64_t stepped_from_ns, stepped_to_ns;
    /* The wall clock time before it was last set back. */
    int64_t set_back_from_ns;
    /* A step ahead has returned to that time, so the clock was set back by mistake. */
    bool is_set_back_undone;
    /* Number of times that the wall clock was set back. */
    unsigned set_backs;
    /* The latest tick whose query has completed, over all tasks. */
    int64_t done_ns;
    /* Number of queries completed since the latest progress report. */
    size_t unreported;
    /* Whether the watcher was started, a thread is writing progress reports, and no more queries may begin. */
    bool has_watcher, is_reporting, is_halted;
    /* The scheduler is being freed. This cancels the checks of flags. */
    _Atomic bool is_freed;
};

/* --- query.c --- */

/* One attempt at the query for one tick. */
struct batch_query {
    struct scheduled_query *scheduled;
    int64_t tick_ns;
    /* Number of ticks before this one that were skipped as too old. */
    uint64_t skipped_ticks;
    /* How far rules can rely on the response, if the store is a Prometheus. */
    struct kap_batch_reliability reliability;
    /* A failure is attributed to the query, and not to the store. */
    bool is_at_fault;
    /* The shared call, or NULL if each replica queries for itself. */
    struct kap_shared_call *call;
    /* The query has been passed to the thread pool. */
    _Atomic bool has_thread;
    /* This field and the following ones are set by batch_make_query(). */
    struct kap_error err;
    enum kap_status status;
    enum kap_store_outcome outcome;
};
/* Begins the shared call for a query. `is_ready` is called when this member has to send the query, or has the response
 * from another member. Without shared calls it is called at once. The lock must be held. */
void batch_announce_query(struct batch_query *q, void (*is_ready)(void *query));
/* Gets the response, passes its rows to the task, and stores the result in `q`. Blocks, so the lock must not be
 * held. */
void batch_make_query(struct batch_query *q);

/* --- schedule.c (the lock must be held, unless noted) --- */

/* Initializes the two heaps `schedule` and `by_tick`. */
void batch_init_schedule(struct kap_batches *b);
/* Starts the thread pool and the watcher, unless they are running. */
enum kap_status batch_start_threads(struct kap_batches *b, struct kap_error *err);
/* Waits for the threads, and frees the stores and heaps. `is_halted` must be set, and the lock must not be held. */
void batch_free_schedule(struct kap_batches *b);
/* Schedules the first tick after `after_ns`, if there is one. */
void batch_plan_tick(struct scheduled_query *a, int64_t after_ns);
/* Returns the time up to which the ticks of rules at this query's store may have been queried early, or 0. */
int64_t batch_find_early_tick(const struct scheduled_query *a, int64_t now_ns);
/* Removes the scheduled query from all heaps. */
void batch_cancel_tick(struct scheduled_query *a);
/* Passes a struct batch_query to the thread pool, unless that has been done already. Does not need the lock. */
void batch_dispatch_query(void *query);
/* Calls `fn` for each scheduled query whose tick is at or before `until_ns`. The cost does not depend on the number of
 * others. */
void batch_visit_ticks(const struct kap_batches *b, int64_t until_ns,
                       void (*fn)(const struct scheduled_query *a, void *ctx), void *ctx);

/* --- outages.c (the lock must be held) --- */

/* Sets `q->reliability` for a query that begins at `now_ns`. */
void batch_assess_query(struct batch_query *q, int64_t now_ns);
/* Records that a response was partial for this reason, or that it was complete if the reason is empty. */
void batch_note_partial_response(struct scheduled_query *a, const char *reason);
/* Lets the alerts of the node's rules be repeated for some more intervals. Does nothing for other nodes. */
void batch_renew_rules(const struct scheduled_query *a);

/* --- early_queries.c --- */

/* Returns how long before their ticks the source's queries may begin if the store only scrapes. */
int64_t batch_find_max_lead(const struct kap_batches *b, const struct kap_batch_source *source);
/* Begins a check of the store's flags, if one is due. The lock must be held. */
void batch_watch_flags(struct store *s, int64_t mono_ns);

/* --- late_rows.c --- */

/* Records whether a successful response had rows, and raises or ends the problem LateRows. May send a further query, so
 * the lock must not be held. */
void batch_check_late_rows(const struct batch_query *q, bool has_rows);
/* Ends the problem LateRows if this query has raised it. */
void batch_end_late_rows(struct scheduled_query *a);

/* --- progress.c (the lock must be held, unless noted) --- */

/* Counts a completed query, and writes progress reports until all completed queries are covered. Returns at once if
 * another thread is already doing so. Releases the lock while it waits. */
void batch_report_completion(struct kap_batches *b);
/* Writes a progress report immediately, without waiting for alert events to be stored. */
void batch_report_at_once(struct kap_batches *b);
/* Returns the time up to which a task's queries had completed before the server restarted. Does not need the lock. */
int64_t batch_find_previous_progress(const struct kap_batches *b, struct kap_str id);

#endif
