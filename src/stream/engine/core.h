/* The engine's own structures: workers, their queues, and their index of what tasks read. Private to src/stream/engine.
 *
 * A worker's index, routes and shards belong to its thread. Other threads access them by messages, which are
 * functions that the worker runs in the order in which they were sent. The list of tasks is protected by
 * tasks_lock, which is held only for short look-ups, never while nodes run or a thread waits. */
#ifndef KAP_STREAM_ENGINE_CORE_H
#define KAP_STREAM_ENGINE_CORE_H

#include "base/data/line.h"
#include "base/lock.h"
#include "stream/engine/engine.h"
#include "stream/engine/ordered_input.h"
#include "stream/engine/recovery.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/instance.h"

#include <semaphore.h>

enum { KAP_WORKERS_MAX = 64 };
#define KAP_OVERDUE_NS \
    (10 * KAP_S) /* In a cluster, timers that are overdue for longer fire once, as after a suspension. */

struct kap_worker;

struct kap_msg {
    struct kap_msg *next;
    void (*run)(struct kap_worker *w, struct kap_msg *m);
};

/* ---- input ---- */

struct kap_ingress { /* points of one measurement of one source */
    const struct kap_sym *name;
    _Atomic int64_t points;
    _Atomic int64_t second, in_second, in_last_second; /* for rates: `second` is the one being counted */
    _Atomic int64_t in_minute, in_last_minute;         /* of the data up to that second */
    _Atomic int64_t pauses[2], npauses;                /* the longest ones, in seconds; how many there were */
    struct kap_ingress *next;                          /* in order of first appearance */
};

struct kap_ingress_db { /* a database and policy; lives as long as the engine */
    struct kap_source source;
    _Atomic uint64_t workers;        /* bit set: that worker runs something that wants it */
    _Atomic int nbuffered;           /* of its measurements; changes under the order lock, as does the next */
    _Atomic int64_t logged_ns;       /* the position of its latest entry in this process */
    _Atomic bool has_statistics;     /* see kap_engine_expect_statistics() */
    uint32_t users[KAP_WORKERS_MAX]; /* under ingress_dbs_lock */
    struct kap_map *by_name;         /* kap_ingress by address of the name; under ingress_lock */
    struct kap_ingress *first, **last;
    struct kap_ingress_db *next;
};

struct kap_input_msg {
    struct kap_msg msg;
    struct kap_input *in;
};

struct kap_input {
    struct kap_engine *engine;
    struct kap_line_parser *parser;
    struct kap_line_batch batch;
    struct kap_ingress_db *db;
    size_t bytes;
    int64_t began_ns;
    bool is_discarded;          /* neither a task nor the input log wants its points */
    bool is_loopback;           /* counts against loop_bytes */
    bool is_for_log, is_logged; /* its points belong into the input log; and it had room when they began to arrive */
    int64_t logged_ns;          /* the time of its entries there; 0: it has none */
    bool is_ordered, is_own;    /* see struct kap_write */
    struct kap_entry_time at;   /* zeros: it is no entry of a cluster */
    struct kap_str bookmark;    /* see kap_input_set_bookmark() */
    _Atomic unsigned refs;
    struct kap_input *next;      /* pool */
    struct kap_input_msg msgs[]; /* one for each worker */
};

/* ---- tasks ---- */

/* What a from() node wants, as a line in the index. Outlives its task as long as routes mention it. */
struct kap_branch {
    struct kap_node *node; /* NULL: a tap */
    struct kap_instance *instance;
    bool is_dead;
    uint32_t refs; /* of routes, and one of the index while it is alive */
    struct kap_task *task;
    struct kap_route_key key;
};

struct kap_tap {
    uint64_t handle;
    void (*fn)(void *ctx, const struct kap_point *p);
    void *ctx;
};

enum kap_task_state { KAP_TASK_RUNNING, KAP_TASK_FAILED, KAP_TASK_STOPPING };

struct kap_task_budget {               /* budget.c; the worker's own */
    size_t max_groups;                 /* while the process is short of memory; else 0 */
    const struct kap_sym *tag;         /* whose new values were refused; NULL: the measurement */
    const struct kap_sym *sampled_tag; /* the same for the latest group that was examined */
    size_t votes;                      /* for `tag` */
    int64_t report_at_ns, sweep_at_ns; /* monotonic */
    unsigned sweeps_left;
};

struct kap_task { /* a running task, or a tap */
    struct kap_str id;
    struct kap_str run;
    enum kap_task_state state;        /* under tasks_lock */
    bool is_opening;                  /* as well */
    bool is_admitted;                 /* its worker passes it live input; the worker's own, as is the next */
    struct kap_lagging_task *lagging; /* while a pass feeds it: see catch_up.c */
    bool is_lagging, is_reloaded;     /* under tasks_lock. A task that is behind is neither stopped nor freed */
    struct kap_instance *instance;    /* NULL: failed, or a tap */
    char *error;                      /* once it failed */
    struct kap_worker *worker;
    uint64_t seq; /* order of starts */
    struct kap_ingress_db **ingress_dbs;
    size_t ningress_dbs;
    bool has_left_dbs;     /* It no longer counts among their users. */
    int64_t *start_counts; /* ingress counts at the start: see tasks.c */
    size_t nstart_counts;
    bool reads_all_names; /* some from() takes any measurement */
    struct kap_branch **branches;
    size_t nbranches;
    struct kap_tap tap;
    size_t timer_index;               /* in the worker's heap, SIZE_MAX: not in it */
    int64_t wall_ahead_ns;            /* of the monotonic clock, when its nodes were opened */
    int64_t started_ns, stopped_ns;   /* positions in the input log: see stream/engine/recovery.h */
    struct kap_point_set *backfilled; /* see backfill_overlap.c; NULL: nothing of it may still arrive */
    struct kap_task *next_backfilled;
    bool has_root_stats; /* a stats node watches its root */
    int64_t root_points; /* then: the points of its databases that its worker has had */
    struct kap_task *next_root_stats;
    struct kap_input_buffer *reload_buffer; /* see kap_engine_buffer_input_after(); NULL: there is none */
    /* While a batch is worked off: see by_task.c. */
    struct kap_task *next_by_task;
    uint32_t first_point, last_point, npoints;
    bool has_points;
    struct kap_task_budget budget;
};

/* ---- workers ---- */

struct kap_target {
    struct kap_branch *branch;
    struct kap_group *group;
    uint32_t version;     /* of a route: see there */
    uint32_t n : 31;      /* likewise */
    uint32_t decided : 1; /* nothing is left to be found out about its points */
};

/* The tasks that read the points of a series, by the ID of the series. There may be millions of them, and most have
 * one target. A target has room for the data of the route: the number of targets, and the version of the index with
 * which they were determined. A route of another version is stale. */
struct kap_series_route {
    union {
        struct kap_target one;
        struct kap_target *many; /* where its branch would be */
    };
};
static inline const struct kap_target *kap_route_targets(const struct kap_series_route *r)
{
    return r->one.n == 1 ? &r->one : r->many;
}

struct kap_index; /* index.c */

struct kap_by_task {               /* by_task.c: points of the present batch that wait for their tasks */
    struct kap_task *current_task; /* that the latest ones are for; NULL: none */
    uint32_t latest_limit;         /* so many latest ones, and the task's points are worked off */
    struct kap_rows_entry latest[KAP_ROWS_MAX];
    uint32_t nlatest;
    struct kap_waiting_point {
        struct kap_rows_entry entry;
        uint32_t next;
    } * v; /* the others, linked by task */
    uint32_t n, cap, free;
    struct kap_task *tasks, **last;
};

struct kap_worker {
    struct kap_engine *engine;
    unsigned number;
    pthread_t thread;
    /* the queue */
    kap_mutex lock;
    pthread_cond_t ready;
    struct kap_msg *head, **tail;
    bool is_sleeping, should_quit;
    unsigned writes_to_gather; /* so many more small writes do not wake it: see worker.c */
    _Atomic size_t queued_bytes;
    /* the thread's own */
    struct kap_index *index;
    bool is_idle; /* no message has come for a while */
    int64_t last_message_ns;
    int64_t aged_ns;     /* monotonic: when the groups of its tasks were aged last */
    int64_t swept_ns;    /* the same for kap_budget_sweep_groups() */
    uint32_t new_groups; /* that its tasks have asked for */
    uint32_t version;
    struct kap_series_route *routes;
    uint32_t nroutes;
    struct kap_heap timers;             /* tasks by their next timer */
    int64_t wall_ahead_ns;              /* of the monotonic clock, when the worker has last looked */
    const struct kap_line_batch *batch; /* that is being worked off */
    struct kap_entry_time at;           /* of the latest entry of a cluster */
    int64_t tick_requested_ns;          /* monotonic: when it has asked for a tick; 0: an entry has come since */
    _Atomic int64_t logged_ns;          /* of the latest input that was worked off */
    struct kap_feeder *following;       /* passes that retain its input: see catch_up.c */
    struct kap_by_task by_task;         /* the points of that batch which wait for their tasks */
    struct kap_task *backfilled_tasks;  /* tasks with points that were read from InfluxDB a moment ago */
    _Atomic int64_t backfilled_until_ns;
    struct kap_task *root_stats_tasks; /* see kap_task.has_root_stats */
    _Atomic uint32_t ntasks;
    /* For the threads that wait in kap_outputs_refresh(). */
    kap_mutex published_lock;
    pthread_cond_t published;
};

struct kap_waiter {
    void (*wake)(void *ctx);
    void *ctx;
    struct kap_waiter *next;
};

struct kap_input_buffers { /* input_buffer.c; changes under the order lock */
    struct kap_input_buffer *list;
    struct kap_map *measurements; /* of all holds */
    unsigned nbackpressure;       /* holds that do */
    struct kap_kept_entry *kept;  /* by position, from `first` on */
    size_t first, n, cap, bytes;
    _Atomic int64_t lost_ns;          /* the position of the latest entry that did not fit */
    _Atomic bool is_full;             /* so input waits */
    _Atomic bool are_positions_times; /* of the entries that are not kept; else these have no time */
};

enum kap_catch_up_kind { KAP_CATCH_UP_BUFFERED, KAP_CATCH_UP_RECENT, KAP_CATCH_UP_LONG, KAP_CATCH_UP_KINDS };
struct kap_catch_up_queue {    /* catch_up.c; under tasks_lock */
    struct kap_engine *engine; /* NULL: no job runs its passes */
    struct kap_lagging_task *waiting;
};

struct kap_engine {
    const struct kap_clock *clock;
    const struct kap_services *services;
    struct kap_engine_limits limits;
    struct kap_series_cache *cache;
    struct kap_control_entries *control_entries;
    _Atomic size_t resident_bytes; /* of the process, when it was last measured */

    kap_mutex ingress_dbs_lock;
    struct kap_map *ingress_dbs; /* by "db\0rp" */
    struct kap_ingress_db *first_ingress_db;
    uint32_t ningress_dbs;
    kap_mutex ingress_lock;
    size_t ningress;

    kap_mutex pool_lock;
    struct kap_input *pool;
    unsigned npool;

    kap_mutex tasks_lock;
    pthread_cond_t tasks_changed;
    bool abandons_opening; /* tasks_lock; see kap_engine_abandon_opening() */
    struct kap_map *tasks; /* by id; taps are not in it */
    struct kap_map *taps;  /* by handle */
    uint64_t task_seq;
    struct kap_catch_up_queue catch_up[KAP_CATCH_UP_KINDS];
    void (*on_failure)(void *ctx, struct kap_str id, const char *error);
    void *on_failure_ctx;

    kap_mutex waiters_lock;
    struct kap_waiter *waiters;
    _Atomic unsigned nwaiters;
    const atomic_uint *backpressure; /* NULL: input is not slowed down */

    kap_mutex order_lock;      /* input reaches all workers in the same order */
    struct kap_engine_log log; /* zeroed: there is none */
    int64_t logged_ns;         /* later entries of the log have later times */
    struct kap_input_buffers buffers;
    /* ordered_input.c */
    _Atomic bool is_ordered;
    _Atomic int64_t ahead_ns;   /* see struct kap_entry_time */
    int64_t applied_ns;         /* the time of the latest entry */
    _Atomic int64_t resumed_ns; /* that of the latest one after a pause of KAP_OVERDUE_NS */
    void (*request_tick)(void *ctx);
    void *tick_ctx;
    struct kap_clock node_clock;

    kap_mutex saves_lock; /* one snapshot at a time */
    _Atomic int64_t save_pause_max_ns, save_cpu_max_ns;

    _Atomic int64_t aged_ns;         /* when the series cache was aged last */
    _Atomic int64_t last_arrival_ns; /* when the latest points came */
    _Atomic int64_t points, parse_errors, waits;
    _Atomic size_t loop_bytes, inflight;
    bool one_by_one;
    unsigned nworkers;
    struct kap_worker *workers;
};

/* worker.c */
enum kap_status kap_worker_start(struct kap_worker *w, struct kap_engine *e, unsigned number, struct kap_error *err);
void kap_worker_stop(struct kap_worker *w);
struct kap_worker *kap_worker_self(void); /* of the calling thread; NULL: it is none */
void kap_worker_send(struct kap_worker *w, struct kap_msg *m);
/* Runs fn on the worker, after what was sent before, and waits for it. */
void kap_worker_call(struct kap_worker *w, void (*fn)(struct kap_worker *w, void *ctx), void *ctx);
void kap_worker_process_input(struct kap_worker *w, struct kap_msg *m);
/* On the worker: lets the nodes of a task be woken; passes it live input and fires its timers; ends both, and leaves its shard to
 * the caller. */
void kap_worker_attach_task(struct kap_task *t);
void kap_worker_admit_task(struct kap_worker *w, struct kap_task *t);
void kap_worker_remove_task(struct kap_worker *w, struct kap_task *t);
/* On the worker: fires the timers that are due before an entry of a cluster. */
void kap_worker_begin_entry(struct kap_worker *w, const struct kap_entry_time *at);
void kap_worker_fire_timer(struct kap_worker *w, struct kap_task *t, int64_t clock_ns); /* the next one, which is due */
void kap_worker_forget_series(struct kap_worker *w, uint32_t id);
/* On the worker: gives points to one of its tasks only. */
void kap_worker_feed(struct kap_worker *w, struct kap_task *t, const struct kap_line_batch *b);

/* by_task.c: all on the worker */
void kap_by_task_init(struct kap_by_task *q);
void kap_by_task_done(struct kap_by_task *q);
/* A point of the worker's batch, for a task. */
void kap_by_task_put(struct kap_worker *w, const struct kap_target *to, uint32_t point);
void kap_by_task_run_current(struct kap_worker *w);
/* Sets the members one by one. A whole entry would be made on the stack in parts, and its copy would wait for those stores. */
static inline void kap_by_task_set_entry(struct kap_rows_entry *x, const struct kap_target *to,
                                         const struct kap_graph_node *node, uint32_t point)
{
    x->group = to->group;
    x->node = node;
    x->point = point;
    x->decided = to->decided;
}
void kap_by_task_run_all(struct kap_worker *w); /* works off all that wait */

/* backfill_overlap.c: all on the worker */
void kap_backfill_overlap_begin(struct kap_worker *w, struct kap_task *t, struct kap_point_set *backfilled);
void kap_backfill_overlap_end(struct kap_worker *w, struct kap_task *t);
/* Before each input: forgets what does not arrive any more. */
void kap_backfill_overlap_expire(struct kap_worker *w, int64_t now_ns);
/* Whether the state of the branch's task has the i-th point of the worker's batch from InfluxDB. */
bool kap_backfill_overlap_has(const struct kap_worker *w, const struct kap_branch *b, size_t i);

/* group_aging.c: on the worker, between two messages. Returns the time until the next call. */
int64_t kap_worker_age_groups(struct kap_worker *w);

/* control_entries.c */
int64_t kap_task_find_refused_write(void *task, int64_t until_ns); /* see kap_node_find_refused_write() */
int64_t kap_task_find_input_lag(void *task, int64_t until_ns);     /* see kap_node_find_input_lag() */

/* budget.c: all on a worker */
void kap_budget_measure_process(struct kap_engine *e);
bool kap_budget_admit_group(void *task, const struct kap_group *g); /* see kap_node_admit_group() */
/* Once a minute, between two messages: a task that has refused groups deletes silent ones. */
void kap_budget_sweep_groups(struct kap_task *t);

/* index.c: all on the worker */
struct kap_index *kap_index_new(void);
void kap_index_free(struct kap_index *ix);
void kap_index_add(struct kap_index *ix, struct kap_branch *b);
void kap_index_remove(struct kap_index *ix, struct kap_branch *b);
/* Branches that may want a series, in any order, each once. The array is the index's, until the next call. */
size_t kap_index_candidates(struct kap_index *ix, const struct kap_series *s, struct kap_branch ***ret);

/* ordered_input.c */
int64_t kap_engine_now(const struct kap_engine *e);

/* input.c */
void kap_input_destroy(struct kap_input *in); /* NULL is fine */
struct kap_ingress_db *kap_ingress_db_get(struct kap_engine *e, struct kap_str db, struct kap_str rp, bool is_limited);
void kap_ingress_db_add_users(struct kap_engine *e, struct kap_ingress_db *en, unsigned worker, int add);
void kap_input_apply(struct kap_input *in); /* see kap_engine_apply() */
void kap_input_unref(struct kap_input *in);
void kap_input_shrink_pool(struct kap_engine *e); /* gives memory back that the next input would have used */
void kap_input_on_new_family(void *ctx, struct kap_family *f);
void kap_input_on_series_retired(void *ctx, struct kap_series *list);
void kap_input_wake_writers(struct kap_engine *e, const struct kap_worker *w);
int64_t kap_ingress_rate(const struct kap_ingress *in, int64_t now_ns);
double kap_ingress_per_minute(const struct kap_ingress *in, int64_t now_ns);

/* tasks.c */
bool kap_task_reads(const struct kap_task *t, const struct kap_sym *measurement);
void kap_worker_end_failed_task(struct kap_worker *w, struct kap_task *t);
void kap_tasks_stop_all(struct kap_engine *e);
struct kap_worker *kap_task_find_worker(struct kap_engine *e, struct kap_str id); /* NULL: it does not execute */
/* On its worker: the task of that ID if it runs here, and is that one (seq 0: any). */
struct kap_task *kap_worker_find_task(struct kap_worker *w, struct kap_str id, uint64_t seq);

/* It changes only when the wall clock is set. */
static inline int64_t kap_engine_wall_ahead(const struct kap_engine *e)
{
    return kap_clock_wall(e->clock) - kap_clock_mono(e->clock);
}

#endif
