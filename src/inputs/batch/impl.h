/* What the files of live batch tasks share: batch.c has the tasks, schedule.c decides when their queries run, query.c makes one
 * query, and progress.c records for the next process which ones were made. */
#ifndef KAP_INPUTS_BATCH_IMPL_H
#define KAP_INPUTS_BATCH_IMPL_H

#include "base/heap.h"
#include "base/map.h"
#include "base/pool.h"
#include "base/thread.h"
#include "inputs/batch/batch.h"
#include "inputs/batch/source.h"
#include "inputs/batch/store.h"

#define MAX_AHEAD_NS KAP_MINUTE /* An answered tick that lies further in the future came from a wrong clock. */

struct store {
    char *name; /* with its kind: "InfluxDB main" */
    struct kap_store_limiter limiter;
    struct kap_heap ready; /* askers that wait for the gate. One that has failed is due anew, so probes take turns. */
    char *last_error;      /* the text of the latest one */
    struct kap_prometheus *prometheus; /* NULL: it is an InfluxDB */
    int64_t recovered_ns;              /* the end of its latest outage; 0: it had none */
    /* What the latest review has found: */
    size_t waiting, late;
    const struct scheduled_query *oldest; /* of the late ones; valid during the review */
    struct store *next;
};

/* A query node of a running task. While it is busy, only the thread of its query changes it. */
struct scheduled_query {
    struct kap_batches *owner;
    char *task;
    struct kap_graph *graph;
    struct kap_batch_source *source;
    int64_t run_ns, anchor_ns;
    int64_t tick_ns;        /* what is asked for next */
    int64_t due_ns;         /* when */
    struct kap_heap *queue; /* the schedule, or `ready` of its store. NULL: it is busy, or has no further tick */
    size_t queue_index;     /* in `queue` */
    size_t by_tick_index;   /* in kap_batches.by_tick; SIZE_MAX: not in it */
    struct store *store;    /* NULL: it has not been due yet */
    struct kap_store_attempts attempts;
    unsigned set_backs;        /* of the clock, that it has followed */
    int64_t repeats_until_ns;  /* Earlier ticks were asked for before the clock was set back. */
    struct batch_query *query; /* that is under way; NULL: it is not busy */
    bool depends_on_past;
    bool follows_downtime; /* The cluster has not run for a while, and the store may not have either. */
    _Atomic bool is_stopped;
    struct scheduled_query *first, *next; /* those of one task, which are stopped together */
};

struct kap_batches {
    struct kap_batches_options opt;
    const struct kap_clock *input_clock; /* the engine's */
    pthread_t watcher;
    struct kap_pool *pool;      /* runs the queries. It and the watcher begin with the first batch task. */
    kap_mutex lock;             /* Protects all below, the stores and the askers. */
    pthread_cond_t changed;     /* wakes the watcher */
    pthread_cond_t query_ended; /* a query of a stopped task has ended, or all queries are halted */
    struct kap_map *tasks;      /* the first asker of each */
    struct kap_heap schedule, by_tick;
    struct store *stores;
    struct kap_batches_stats stats;
    int64_t next_wake_ns, next_check_ns; /* when the watcher wakes next, and reviews the stores; monotonic */
    int64_t highest_ns;                  /* of the clock, since it was set back */
    int64_t was_highest_ns;              /* when the clock was last near that time; monotonic */
    unsigned set_backs;
    int64_t done_ns;   /* the latest tick that has had its answer */
    size_t unreported; /* answers since `done` was called */
    bool has_watcher, is_reporting, is_halted;
};

/* --- query.c --- */

struct batch_query {
    struct scheduled_query *scheduled;
    int64_t tick_ns;
    uint64_t skipped_ticks;       /* ticks before this one */
    int64_t incomplete_until_ns;  /* see kap_instance.incomplete_until_ns */
    bool is_at_fault;             /* A failure is the fault of the query, and not of the store. */
    struct kap_shared_call *call; /* NULL: each replica asks */
    _Atomic bool has_thread;
    struct kap_error err; /* This and the rest are results. */
    enum kap_status status;
    enum kap_store_outcome outcome;
};
/* With the lock held. `is_ready` is called when this member has to make the query, or has the answer of another one. */
void batch_announce_query(struct batch_query *q, void (*is_ready)(void *query));
void batch_make_query(struct batch_query *q); /* without the lock */

/* --- schedule.c; with the lock held --- */

void batch_init_schedule(struct kap_batches *b);
enum kap_status batch_start_threads(struct kap_batches *b, struct kap_error *err); /* unless they run */
void batch_free_schedule(struct kap_batches *b);                                   /* after a halt, without the lock */
void batch_plan_tick(struct scheduled_query *a, int64_t after_ns);
void batch_cancel_tick(struct scheduled_query *a);
void batch_dispatch_query(void *query); /* Gives it a thread, unless it has one. Needs no lock. */
/* Visits the askers whose tick is not after `until_ns`. The others cost nothing. */
void batch_visit_ticks(const struct kap_batches *b, int64_t until_ns,
                       void (*fn)(const struct scheduled_query *a, void *ctx), void *ctx);

/* --- progress.c; with the lock held --- */

void batch_report_completion(struct kap_batches *b); /* releases the lock meanwhile */
void batch_report_at_once(struct kap_batches *b);
/* The time up to which the previous process has made the queries of a task. Needs no lock. */
int64_t batch_find_previous_progress(const struct kap_batches *b, struct kap_str id);

#endif
