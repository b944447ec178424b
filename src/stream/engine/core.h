/* The internal structures of the engine, which runs tasks and routes points to them. Only the files of
 * src/stream/engine include this header; engine.h is the public interface.
 *
 * The path of a write through these structures:
 * 1. The receiving thread parses it into a `kap_input`, and finds the `kap_ingress_db` of its database.
 * 2. Under `order_lock` the input gets a *position*, an increasing time in nanoseconds. It is appended to the *input
 *    log* on the local disk, and queued for each `kap_worker` that has a task for that database.
 * 3. The worker looks up the *route* of each point's series. A route is the cached list of the *branches* that read the
 *    series, and a branch is one from() node of a task. A missing or stale route is built from the worker's index.
 * 4. The worker sorts the points by task (`kap_by_task`), and runs the nodes of each task on them.
 *
 * Further terms:
 * - A *task instance* is the nodes of a running task with their state (stream/runtime/instance.h).
 * - A *tap* is a pseudo task without nodes, which passes points to a callback.
 * - A *lagging* task is still catching up with earlier input, and gets no live input yet (catch_up.c).
 * - An *input buffer* keeps the input after a position for a task that is not running yet (input_buffer.h).
 * - In a cluster, input arrives as *entries* of the replicated log, in the same order on all members. A *tick* is an
 *   entry without points, which only advances the time (ordered_input.h).
 * - A *control entry* has no points either. It announces a condition of one server, such as refused writes, to all
 *   members (control_entries.h).
 * - A *silent* group is a group of a task that no longer gets data, such as that of a replaced host.
 *
 * Threads: a worker's index, routes and task instances belong to its thread. Other threads reach them only through
 * messages. The map of tasks is protected by `tasks_lock`, which is held only for short look-ups, never while nodes run
 * or a thread waits. */
#ifndef KAP_STREAM_ENGINE_CORE_H
#define KAP_STREAM_ENGINE_CORE_H

#include "base/containers/table.h"
#include "base/data/line.h"
#include "base/threads/lock.h"
#include "stream/engine/budget.h"
#include "stream/engine/engine.h"
#include "stream/engine/ordered_input.h"
#include "stream/engine/recovery.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/instance.h"

#include <semaphore.h>

/* Sets of workers are stored as masks of 64 bits. */
enum { KAP_WORKERS_MAX = 64 };
/* How often a worker counts silent groups within KAP_SILENT_GROUPS_HOURS. */
enum { KAP_SILENT_COUNTS = 8 };

/* In a cluster, a timer that is overdue by more than this fires once with the current time, as after a suspension of
 * the process. A timer that is less late fires with the time for which it was set. */
#define KAP_OVERDUE_NS (10 * KAP_S)

struct kap_worker;

/* A message to a worker, which calls `run` on its own thread, in the order of sending. Senders embed the message as the
 * first field of a struct that holds the arguments. */
struct kap_msg {
    struct kap_msg *next;
    void (*run)(struct kap_worker *w, struct kap_msg *m);
};

/* --- Input --- */

/* The arrival statistics of one measurement in one database and retention policy. All times are wall clock times of
 * arrival, not timestamps of points. */
struct kap_ingress {
    const struct kap_sym *name;
    /* Number of points since the start of the process. */
    _Atomic int64_t points;
    /* The latest second in which points arrived (since 1970), and the number of points in it and in the second
     * before. */
    _Atomic int64_t second, in_second, in_last_second;
    /* Number of points in the minute of `second`, without that second itself, and in the minute before. */
    _Atomic int64_t in_minute, in_last_minute;
    /* The two longest intervals between seconds with points, in seconds and the longest first, and the number of all
     * such intervals. */
    _Atomic int64_t pauses[2], npauses;
    /* The list is in the order of first appearance. */
    struct kap_ingress *next;
};

/* A database and retention policy that a write or a task has named. It lives as long as the engine. */
struct kap_ingress_db {
    /* The two names. This field must be first, as input.c casts its address back to the struct. */
    struct kap_source source;
    /* Bit i is set while worker i has a task or tap that reads this database. */
    _Atomic uint64_t workers;
    /* How often input buffers select this database or one of its measurements. Changes under `order_lock`. */
    _Atomic int nbuffered;
    /* Position of the latest write to this database in this process. Changes under `order_lock`. */
    _Atomic int64_t logged_ns;
    /* The server writes its own statistics here, so the input log may lack points of this database. */
    _Atomic bool has_statistics;
    /* For each worker, the number of its tasks and taps that read this database. Protected by `ingress_dbs_lock`. */
    uint32_t users[KAP_WORKERS_MAX];
    /* Maps the address of a measurement's interned name to its `kap_ingress`. Protected by `ingress_lock`. */
    struct kap_map *by_name;
    /* The same counters as a list, which only grows at its end. */
    struct kap_ingress *first, **last;
    struct kap_ingress_db *next;
};
_Static_assert(offsetof(struct kap_ingress_db, source) == 0, "its address is cast to the struct");

/* The message that queues an input for one worker. */
struct kap_input_msg {
    struct kap_msg msg;
    struct kap_input *in;
};

/* The parsed points of one write. All workers that read its database share it. After the last one has processed it, it
 * returns to the engine's pool. */
struct kap_input {
    struct kap_engine *engine;
    struct kap_line_parser *parser;
    struct kap_line_batch batch;
    struct kap_ingress_db *db;
    /* Memory that counts against the limit of each queue that has this input. */
    size_t bytes;
    /* Wall clock time at which parsing began. */
    int64_t began_ns;
    /* No task or input log needs the points, so they are only checked and counted. */
    bool is_discarded;
    /* The input comes from kap_engine_loop_back(), and counts against the limit `loop_bytes`. */
    bool is_loopback;
    /* `is_for_log`: the points belong in the input log. `is_logged`: the log also accepted points when parsing began,
     * or the input has a bookmark. Otherwise the points count as left out of the log. */
    bool is_for_log, is_logged;
    /* Position of the write, assigned when it is passed to the workers. */
    int64_t logged_ns;
    /* Copied from `kap_write`: the write passes through the replicated log; this server has made the points. */
    bool is_ordered, is_own;
    /* Position and time of the cluster's entry. All zero if the write is not an entry. */
    struct kap_entry_time at;
    /* How far a source such as Kafka has been read with these points. Borrowed, and usually empty. */
    struct kap_str bookmark;
    /* The input has two owners (kap_input_share()), so the next kap_input_free() only clears this flag. */
    _Atomic bool is_shared;
    /* Number of workers and catch-up passes that still use the input. */
    _Atomic unsigned refs;
    /* Link in the engine's pool of unused inputs. */
    struct kap_input *next;
    /* One message for each worker, so queueing needs no allocation. */
    struct kap_input_msg msgs[];
};

/* --- Tasks --- */

/* One from() node of a task, as it is listed in the worker's index. A branch outlives its task for as long as routes
 * refer to it. */
struct kap_branch {
    /* The from() node. NULL for a tap. */
    struct kap_node *node;
    struct kap_instance *instance;
    /* The task has left the worker, so `node`, `instance` and `task` may have been freed. */
    bool is_dead;
    /* One reference for each list of branches, and one while the task is on the worker. */
    uint32_t refs;
    struct kap_task *task;
    /* The database, measurement and tag value that the node selects. */
    struct kap_route_key key;
};

/* The callback of a tap, and the handle that kap_engine_tap() has returned for it. */
struct kap_tap {
    uint64_t handle;
    void (*fn)(void *ctx, const struct kap_point *p);
    void *ctx;
};

/* A FAILED task was ended by one of its nodes, and stays in the map to keep its error. STOPPING covers every
 * transition, also the opening of the nodes: the ID is taken, but other threads must not use the task. */
enum kap_task_state { KAP_TASK_RUNNING, KAP_TASK_FAILED, KAP_TASK_STOPPING };

/* The state with which budget.c limits the groups of a task. Only the task's worker uses it. */
struct kap_task_budget {
    /* Number of groups that the task may have while the process is short of memory. 0 while there is no shortage. */
    size_t max_groups;
    /* The tag whose new values cause most of the refused groups. NULL if new measurements cause them. */
    const struct kap_sym *tag;
    /* The same, but only for the latest refused group that was examined. */
    const struct kap_sym *sampled_tag;
    /* Lead of `tag` in the majority vote among the refused groups. */
    size_t votes;
    /* Monotonic times of the next report of refusals, and of the next sweep for silent groups. */
    int64_t report_at_ns, sweep_at_ns;
    /* Number of sweeps that are still to run. Each refusal resets it. */
    unsigned sweeps_left;
};

/* A task as the engine sees it, or a tap. Once it has a worker, the fields that change belong to that worker unless a
 * lock is named. */
struct kap_task {
    struct kap_str id;
    /* The ID of this run, which its events carry: the revision at which the task was enabled, or the ID of a replay. */
    struct kap_str run;
    /* Protected by `tasks_lock`. */
    enum kap_task_state state;
    /* The nodes are being opened, or kap_engine_recover() runs the task. Protected by `tasks_lock`. */
    bool is_opening;
    /* The worker has begun to pass live input to the task and to fire its timers. */
    bool is_admitted;
    /* The task's catch-up state while a pass feeds it earlier input, otherwise NULL. */
    struct kap_lagging_task *lagging;
    /* `is_lagging`: the task waits for a catch-up pass or is in one, and must not be stopped or freed. `is_reloaded`:
     * the reason is a reload. Both are protected by `tasks_lock`. */
    bool is_lagging, is_reloaded;
    /* NULL for a tap, and after the task has failed. */
    struct kap_instance *instance;
    /* The error that ended the task, or NULL. */
    char *error;
    struct kap_worker *worker;
    /* Increases with each start, so it orders tasks and tells a restarted task from its predecessor. */
    uint64_t seq;
    /* The databases and retention policies that the task reads, each once. */
    struct kap_ingress_db **ingress_dbs;
    size_t ningress_dbs;
    /* The task no longer counts in the `users` of these databases. */
    bool has_left_dbs;
    /* The point counters of the task's measurements when it started. For each database there is the number of counters,
     * followed by their values. */
    int64_t *start_counts;
    size_t nstart_counts;
    /* Some from() node names no measurement, and so reads all. */
    bool reads_all_names;
    struct kap_branch **branches;
    size_t nbranches;
    /* Used only if this is a tap. */
    struct kap_tap tap;
    /* Index in the worker's heap of timers, or SIZE_MAX if the task is not in it. */
    size_t timer_index;
    /* Wall clock minus monotonic clock when the nodes were opened. A later difference shows that the clock was set. */
    int64_t wall_ahead_ns;
    /* Positions in the input log at which the task's live input began, and at which it was stopped. */
    int64_t started_ns, stopped_ns;
    /* Points that the state already has from InfluxDB, and that are skipped if they also arrive as live input
     * (backfill_overlap.c). NULL if no such points are expected. */
    struct kap_point_set *backfilled;
    /* Link in the worker's list `backfilled_tasks`. */
    struct kap_task *next_backfilled;
    /* A stats() node counts the points of the task's `stream` node. */
    bool has_root_stats;
    /* With `has_root_stats`: the number of points of the task's measurements that its worker has received. */
    int64_t root_points;
    /* Link in the worker's list `root_stats_tasks`. */
    struct kap_task *next_root_stats;
    /* The input buffer of a reload, which begins at the position where this task stops. NULL if there is none. */
    struct kap_input_buffer *reload_buffer;
    /* The next fields are used by by_task.c during one batch. This one is the link in `kap_by_task.tasks`. */
    struct kap_task *next_by_task;
    /* The task's list in `kap_by_task.v`: first index, last index and length. */
    uint32_t first_point, last_point, npoints;
    /* The index of the gathered write whose time the task has reached. */
    uint32_t reached_write;
    /* The task is in the list `kap_by_task.tasks`. */
    bool has_points;
    struct kap_task_budget budget;
};

/* --- Workers --- */

/* One destination for the points of a series. */
struct kap_target {
    struct kap_branch *branch;
    /* The group of the series in that task, with a reference. NULL if it is not known from the series alone. */
    struct kap_group *group;
    /* The branch takes every point of the series, so its condition need not be evaluated. */
    bool decided;
};

/* The branches that read a series. All series of a routing table that have the same branches share one list. */
struct kap_branch_list {
    /* The table's `version` when the list was built, or 0 if a task has refused its group. The routes are stale if the
     * table has another version. */
    uint32_t version;
    /* The number of routes that use the list, and its hash in the table. */
    uint32_t refs, hash;
    /* The targets, without groups. */
    uint32_t n;
    struct kap_target v[];
};

/* The targets of one series. There may be millions of routes, so a route has only the groups. */
struct kap_series_route {
    /* The branches that read the series, or NULL until the route is built. */
    struct kap_branch_list *branches;
    union {
        struct kap_group *group;   /* The group in the only branch. */
        struct kap_group **groups; /* The group in each of several branches. */
    };
};

/* Returns the target of a route in its branch with index `i`. */
static inline struct kap_target kap_route_get_target(const struct kap_series_route *r, uint32_t i)
{
    const struct kap_branch_list *list = r->branches;
    return (struct kap_target){ list->v[i].branch, list->n == 1 ? r->group : r->groups[i], list->v[i].decided };
}

struct kap_index; /* Finds the branches that may read a series (index.c). */

/* A routing table (routes.c). A worker has one for its live input, and one for each catch-up pass. */
struct kap_routes {
    /* The branches to which the routes lead. */
    struct kap_index *index;
    /* Indexed by the ID of the series. */
    struct kap_series_route *v;
    uint32_t n;
    /* Increasing it makes all routes stale, which is needed after a change of the index. It begins at 1. */
    uint32_t version;
    /* The struct kap_branch_list of all routes. */
    struct kap_table branch_lists;
    /* A reused buffer for the targets of the route that is being built. */
    struct kap_target *targets;
    size_t targets_cap;
};

/* The points of the worker's current batch that are queued for their tasks (by_task.c). Consecutive points usually go
 * to the same task, so they are first collected in `latest`. They move to `v` when a point for another task follows. */
struct kap_by_task {
    /* The task that the points in `latest` are for, or NULL. */
    struct kap_task *current_task;
    /* When `nlatest` reaches this number, that task has KAP_ROWS_MAX queued points and is run. */
    uint32_t latest_limit;
    struct kap_rows_entry latest[KAP_ROWS_MAX];
    uint32_t nlatest;
    /* `v` has all other queued points, in one linked list for each task. */
    struct kap_waiting_point {
        struct kap_rows_entry entry;
        uint32_t next;
    } * v;
    /* Used length and capacity of `v`, and the first index of its free list. */
    uint32_t n, cap, free;
    /* The tasks that have had points of this batch, in the order of their first point. */
    struct kap_task *tasks, **last;
};

enum { KAP_GATHERED_MAX = 64 };

/* The writes that make up a worker's current batch (gathered_writes.c). */
struct kap_gathered_writes {
    /* The number of writes, and the index of the one whose points are being routed. */
    uint32_t n, current;
    struct kap_input *inputs[KAP_GATHERED_MAX];
    /* For each write, the index in the batch after its last point. */
    size_t ends[KAP_GATHERED_MAX];
    /* With several writes, copies of their points and cells. */
    struct kap_line_batch joined;
};

/* A thread that runs tasks, with its message queue and its routing tables. */
struct kap_worker {
    struct kap_engine *engine;
    /* Index in the engine's array `workers`. */
    unsigned number;
    pthread_t thread;
    /* --- The message queue, protected by `lock` --- */
    kap_mutex lock;
    /* Signalled to wake the thread. */
    pthread_cond_t ready;
    struct kap_msg *head, **tail;
    /* `is_sleeping`: the thread waits for `ready`, and has not been signalled yet. `should_quit`: the thread ends when
     * its queue is empty. */
    bool is_sleeping, should_quit;
    /* Number of further small writes that may be queued without waking the thread (worker.c). */
    unsigned writes_to_gather;
    /* Memory of the inputs that are queued or being processed. Needs no lock. */
    _Atomic size_t queued_bytes;
    /* --- Owned by the worker's thread. Other threads only access the atomic fields --- */
    /* The routes of the live input. */
    struct kap_routes routes;
    /* No message has arrived for a second. */
    bool is_idle;
    /* Monotonic time at which the thread last found messages. */
    int64_t last_message_ns;
    /* Monotonic time at which the silent groups of the tasks were last counted. */
    int64_t counted_ns;
    /* The times of the latest counts by the tasks' clock, oldest first. */
    int64_t count_times_ns[KAP_SILENT_COUNTS];
    /* Monotonic time of the last round of kap_budget_sweep_groups(). */
    int64_t swept_ns;
    /* Number of new groups that the tasks have requested. It paces the measuring of memory. */
    uint32_t new_groups;
    /* The tasks that have timers, the earliest first. */
    struct kap_heap timers;
    /* Wall clock minus monotonic clock at the last check. */
    int64_t wall_ahead_ns;
    /* The messages that were taken from the queue, and have not run yet. */
    struct kap_msg *taken;
    struct kap_gathered_writes gathered;
    /* The batch that is being processed, or NULL. */
    const struct kap_line_batch *batch;
    /* Position and time of the latest entry of the cluster. */
    struct kap_entry_time at;
    /* Monotonic time at which the worker last requested a tick. 0 if an entry has arrived since. */
    int64_t tick_requested_ns;
    /* Position of the latest input that the worker has processed. */
    _Atomic int64_t logged_ns;
    /* The catch-up passes for which the worker retains its live input (catch_up.c). */
    struct kap_feeder *following;
    /* The points of `batch` that are queued for their tasks. */
    struct kap_by_task by_task;
    /* The tasks that have a set `backfilled`. */
    struct kap_task *backfilled_tasks;
    /* Wall clock time at which all these sets are dropped. */
    _Atomic int64_t backfilled_until_ns;
    /* The tasks with `has_root_stats`. */
    struct kap_task *root_stats_tasks;
    /* Number of tasks and taps. A new task goes to the worker with the fewest. */
    _Atomic uint32_t ntasks;
    /* --- Wakes the threads that wait in kap_outputs_refresh() --- */
    kap_mutex published_lock;
    pthread_cond_t published;
};

/* A writer that has found a queue full. Its `wake` is called once when there may be space again. */
struct kap_waiter {
    void (*wake)(void *ctx);
    void *ctx;
    struct kap_waiter *next;
};

/* All input buffers of the engine, and the entries that memory keeps for them because the input log lacks them
 * (input_buffer.c). Changes under `order_lock`. */
struct kap_input_buffers {
    struct kap_input_buffer *list;
    /* The set of the measurements that any buffer selects. */
    struct kap_map *measurements;
    /* Number of buffers that make writers wait when the memory is full, instead of losing entries. */
    unsigned nbackpressure;
    /* The entries in memory, sorted by position. Indexes `first` to `n` - 1 are in use. */
    struct kap_kept_entry *kept;
    size_t first, n, cap, bytes;
    /* Position of the latest entry that was dropped for lack of memory. */
    _Atomic int64_t lost_ns;
    /* The entries exceed the memory limit, so writes to buffered databases wait. */
    _Atomic bool is_full;
    /* How to date an entry that is read from the input log and has no record in `kept`. If this is true (in a cluster),
     * its time is its position. Otherwise it has no time. */
    _Atomic bool are_positions_times;
};

/* Lagging tasks wait in one of three queues, so that a long replay does not delay a short one. BUFFERED tasks need only
 * their input buffer. RECENT ones also replay up to about one checkpoint interval of the input log, and LONG ones
 * replay more. */
enum kap_catch_up_kind { KAP_CATCH_UP_BUFFERED, KAP_CATCH_UP_RECENT, KAP_CATCH_UP_LONG, KAP_CATCH_UP_KINDS };

/* Lagging tasks that wait for the next catch-up pass (catch_up.c). Protected by `tasks_lock`. */
struct kap_catch_up_queue {
    struct kap_engine *engine; /* Set while a background job runs the passes of this queue, otherwise NULL. */
    struct kap_lagging_task *waiting;
};

/* The engine. Each mutex protects the fields of its paragraph, except for the atomic ones. */
struct kap_engine {
    const struct kap_clock *clock;
    /* What nodes call to reach the rest of the server. Borrowed. */
    const struct kap_services *services;
    struct kap_engine_limits limits;
    /* Interns the series of all inputs, and gives them dense IDs. */
    struct kap_series_cache *cache;
    /* The times at which conditions such as refused writes held. */
    struct kap_control_entries *control_entries;
    /* Resident memory of the process when it was last measured. */
    _Atomic size_t resident_bytes;

    kap_mutex ingress_dbs_lock;
    /* Maps "db\0rp" to a `kap_ingress_db`. */
    struct kap_map *ingress_dbs;
    struct kap_ingress_db *first_ingress_db;
    uint32_t ningress_dbs;
    /* Also protects the map and the list of `kap_ingress` in each database. */
    kap_mutex ingress_lock;
    /* Number of `kap_ingress` in all databases. */
    size_t ningress;

    kap_mutex pool_lock;
    /* Unused inputs, which are kept with their memory for later writes. */
    struct kap_input *pool;
    unsigned npool;

    kap_mutex tasks_lock;
    /* Broadcast when a task changes its state, has caught up or leaves the map. */
    pthread_cond_t tasks_changed;
    /* kap_engine_free() does not wait for tasks that are still being opened. */
    bool abandons_opening;
    /* Maps the ID to a `kap_task`. Taps are not in this map. */
    struct kap_map *tasks;
    /* Maps the handle to the `kap_task` of a tap. */
    struct kap_map *taps;
    /* The latest `seq` that a task or tap was given. */
    uint64_t task_seq;
    struct kap_catch_up_queue catch_up[KAP_CATCH_UP_KINDS];
    /* The monotonic time since which further tasks are about to join these queues (kap_engine_expect_starts()), or 0
     * if none are. */
    int64_t expects_starts_since_ns;
    /* Called on a worker, without the lock, when a node has ended its task. */
    void (*on_failure)(void *ctx, struct kap_str id, const char *error);
    void *on_failure_ctx;

    kap_mutex waiters_lock;
    struct kap_waiter *waiters;
    _Atomic unsigned nwaiters;
    /* While this counter is not 0, all queues count as full. It is set once at the start, and may be NULL. */
    const atomic_uint *backpressure;

    /* Held while an input gets its position, is logged and is queued, so that the input log and all workers get inputs
     * in the same order. */
    kap_mutex order_lock;
    /* Callbacks of the input log. All zero if there is no log. */
    struct kap_engine_log log;
    /* The latest position so far. Later inputs get higher ones. */
    int64_t logged_ns;
    struct kap_input_buffers buffers;
    /* --- Input from a cluster (ordered_input.c), not protected by a lock --- */
    /* Input and time come from the entries of the replicated log. */
    _Atomic bool is_ordered;
    /* The cluster's clock minus this member's monotonic clock. */
    _Atomic int64_t ahead_ns;
    /* Time of the latest entry. Only the thread that applies entries uses it. */
    int64_t applied_ns;
    /* Time of the latest entry that followed a pause of more than KAP_OVERDUE_NS. */
    _Atomic int64_t resumed_ns;
    /* Asks the cluster for a tick. Workers call it when a timer is due. */
    void (*request_tick)(void *ctx);
    void *tick_ctx;
    /* The clock that kap_engine_clock() returns. */
    struct kap_clock node_clock;

    /* Allows one snapshot of a task at a time. */
    kap_mutex saves_lock;
    /* The longest elapsed time and processor time that one part of a snapshot has taken. */
    _Atomic int64_t save_pause_max_ns, save_cpu_max_ns;

    /* The monotonic time until which kap_engine_slow_workers() has slowed the workers, or 0. */
    _Atomic int64_t slowed_until_ns;
    /* See kap_engine_delay_timers(). */
    _Atomic bool delays_timers;

    /* Wall clock time at which the series cache was last aged. */
    _Atomic int64_t aged_ns;
    /* Wall clock time of the latest points that this server did not make itself. */
    _Atomic int64_t last_arrival_ns;
    /* Totals of accepted points, of writes with bad lines, and of finding a queue full. */
    _Atomic int64_t points, parse_errors, waits;
    /* Memory of the queued loopback inputs, and the number of all inputs that workers still have. */
    _Atomic size_t loop_bytes, inflight;
    /* For tests: each point passes all nodes before the next one, without by_task.c. */
    bool one_by_one;
    unsigned nworkers;
    struct kap_worker *workers;
};

/* --- Workers (worker.c) --- */
/* Initializes the zeroed `w`, and starts its thread. */
enum kap_status kap_worker_start(struct kap_worker *w, struct kap_engine *e, unsigned number, struct kap_error *err);
/* Lets the worker run its remaining messages, joins its thread, and frees its contents. */
void kap_worker_stop(struct kap_worker *w);
/* Returns the worker of the calling thread, or NULL if the thread is not a worker. */
struct kap_worker *kap_worker_self(void);
/* Queues a message without waiting. Any thread may call it. `m` must stay valid until it has run. */
void kap_worker_send(struct kap_worker *w, struct kap_msg *m);
/* Runs `fn` on the worker after all earlier messages, and waits until it has returned. */
void kap_worker_call(struct kap_worker *w, void (*fn)(struct kap_worker *w, void *ctx), void *ctx);
/* The `run` function of a `kap_input_msg`: passes the points to the worker's tasks, and releases the input. */
void kap_worker_process_input(struct kap_worker *w, struct kap_msg *m);
/* The remaining functions of this section must be called on the worker.
 *
 * kap_worker_attach_task() connects the task's instance to the engine, so that its nodes can be woken.
 * kap_worker_admit_task() begins to pass live input to the task and to fire its timers. kap_worker_remove_task() undoes
 * both. The caller still has to free the instance. */
void kap_worker_attach_task(struct kap_task *t);
void kap_worker_admit_task(struct kap_worker *w, struct kap_task *t);
void kap_worker_remove_task(struct kap_worker *w, struct kap_task *t);
/* Advances the worker's time to that of a cluster's entry, and fires the timers that are due by then. */
void kap_worker_begin_entry(struct kap_worker *w, const struct kap_entry_time *at);
/* Fires the task's earliest timer, which must be due at `clock_ns`. If the task fails, its `instance` may become
 * NULL. */
void kap_worker_fire_timer(struct kap_worker *w, struct kap_task *t, int64_t clock_ns);
/* Does the same in the middle of a batch, where the caller has to end the task if it fails. */
void kap_worker_fire_earliest_timer(struct kap_worker *w, struct kap_task *t, int64_t clock_ns);
/* Fires all timers of a task that are due at `clock_ns`, in the middle of a batch. The caller ends the task if it
 * fails. */
void kap_worker_fire_in_batch(struct kap_worker *w, struct kap_task *t, int64_t clock_ns);
/* Drops the route of a series that has left the series cache, so that its ID can be reused. */
void kap_worker_forget_series(struct kap_worker *w, uint32_t id);
/* Passes points to one task only, without using routes. */
void kap_worker_feed(struct kap_worker *w, struct kap_task *t, const struct kap_line_batch *b);

/* --- Routing tables (routes.c), on the worker --- */
/* Initializes the zeroed table with an empty index. */
void kap_routes_init(struct kap_routes *all);
void kap_routes_done(struct kap_routes *all);
/* Builds the route of the point's series, and returns it. */
const struct kap_series_route *kap_routes_build(struct kap_routes *all, struct kap_engine *e,
                                                const struct kap_line_point *p);
/* Returns the route of the point's series, and builds it first if it is missing or stale. */
static inline const struct kap_series_route *kap_routes_get(struct kap_routes *all, struct kap_engine *e,
                                                            const struct kap_line_point *p)
{
    const struct kap_branch_list *list = p->series_id < all->n ? all->v[p->series_id].branches : NULL;
    return list && list->version == all->version ? &all->v[p->series_id] : kap_routes_build(all, e, p);
}
/* Drops the route of the series with this ID. */
void kap_routes_forget(struct kap_routes *all, uint32_t id);
/* Prefetches the routes of a batch whose series were last seen a while ago. */
void kap_routes_prefetch(const struct kap_routes *all, const struct kap_line_batch *b);
/* Returns whether the branch takes points of the series, and sets `*ret` if so. The caller then owns a reference to the
 * target's group, if it has one. */
bool kap_branch_find_target(struct kap_branch *b, const struct kap_series *s, struct kap_target *ret);
void kap_branch_unref(struct kap_branch *b);

/* --- Joining small writes (gathered_writes.c), on the worker --- */
/* Fills `w->gathered` with `first` and the writes that may follow it, which it removes from `w->taken`. Returns a batch
 * with all their points, which is valid until one of them is released. */
const struct kap_line_batch *kap_gathered_writes_take(struct kap_worker *w, struct kap_input *first);
void kap_gathered_writes_done(struct kap_gathered_writes *g);
/* Appends the points and cells of `b` to `to`. Their series, shapes and strings still belong to `b`. Any thread may
 * call this. */
void kap_join_points(struct kap_line_batch *to, const struct kap_line_batch *b);

/* Prefetches what a task needs for up to KAP_ROWS_MAX points of the batch (prefetch.c). */
void kap_prefetch_task_points(const struct kap_instance *s, const struct kap_line_batch *b,
                              const struct kap_rows_entry *v, uint32_t n);

/* --- Sorting a batch by task (by_task.c), on the worker --- */
void kap_by_task_init(struct kap_by_task *q);
void kap_by_task_done(struct kap_by_task *q);
/* Queues the point with index `point` of the worker's batch for a target. Runs the task if it then has enough
 * points. */
void kap_by_task_put(struct kap_worker *w, const struct kap_target *to, uint32_t point);
/* Runs the current task on its queued points. Must be called when `nlatest` has reached `latest_limit`. */
void kap_by_task_run_current(struct kap_worker *w);
/* Fills in a queued point. The fields are set one by one for speed: a compound literal would be built on the stack in
 * parts, and the processor would stall on those stores when it copies the whole. */
static inline void kap_by_task_set_entry(struct kap_rows_entry *x, const struct kap_target *to,
                                         const struct kap_graph_node *node, uint32_t point)
{
    x->group = to->group;
    x->node = node;
    x->point = point;
    x->decided = to->decided;
}

/* Runs all tasks on their queued points, and then removes the tasks that have failed. */
void kap_by_task_run_all(struct kap_worker *w);

/* --- Skipping points that backfilling has already read (backfill_overlap.c), on the worker --- */
/* For some seconds from now, the task skips live points that are in `backfilled`. Takes its own reference. */
void kap_backfill_overlap_begin(struct kap_worker *w, struct kap_task *t, struct kap_point_set *backfilled);
/* Drops the task's set, if it has one. */
void kap_backfill_overlap_end(struct kap_worker *w, struct kap_task *t);
/* Drops the sets of all tasks if their time is over. Called before each input. */
void kap_backfill_overlap_expire(struct kap_worker *w, int64_t now_ns);
/* Returns true if the branch's task already has point `i` of the worker's batch from InfluxDB. */
bool kap_backfill_overlap_has(const struct kap_worker *w, const struct kap_branch *b, size_t i);

/* Counts and sweeps the silent groups of the worker's tasks if that is due (silent_groups.c). Must be called on the
 * worker, between two messages. Returns the nanoseconds until the next call is needed. */
int64_t kap_worker_check_groups(struct kap_worker *w);

/* --- Callbacks by which nodes look up control entries (control_entries.c) --- */
/* Returns the latest time up to `until_ns` at which writes to a database of the task were refused for overload, or
 * 0. */
int64_t kap_task_find_refused_write(void *task, int64_t until_ns);
/* Returns the latest time up to `until_ns` at which points for the task may have been waiting in Kafka, or 0. */
int64_t kap_task_find_input_lag(void *task, int64_t until_ns);

/* --- Memory limits of tasks (budget.c), on a worker --- */
/* Returns false if the task has no memory for the new group `g`. Nodes call it through kap_node_admit_group(). */
bool kap_budget_admit_group(void *task, const struct kap_group *g);
/* Deletes silent groups of a task that has refused new ones. Called once a minute, between two messages. */
void kap_budget_sweep_groups(struct kap_task *t);

/* --- The index of branches (index.c), on the worker --- */
struct kap_index *kap_index_new(void);
void kap_index_free(struct kap_index *ix);
/* These two add a branch under the measurement and the optional tag value of its `key`, and remove it. They do not
 * change its reference count. */
void kap_index_add(struct kap_index *ix, struct kap_branch *b);
void kap_index_remove(struct kap_index *ix, struct kap_branch *b);
/* Sets `*ret` to the branches that may read the series, each once and in any order, and returns their number. The array
 * belongs to the index, and is valid until the next call. */
size_t kap_index_candidates(struct kap_index *ix, const struct kap_series *s, struct kap_branch ***ret);

/* --- The clock (ordered_input.c) --- */
/* Returns the current time: the cluster's while input comes from the replicated log, otherwise the wall clock's. */
int64_t kap_engine_now(const struct kap_engine *e);

/* --- Receiving input (input.c) --- */
/* Frees an input for good, whereas kap_input_free() may return it to the pool. Accepts NULL. */
void kap_input_destroy(struct kap_input *in);
/* Finds or creates the record of a database and retention policy. With `is_limited`, returns NULL instead of creating
 * more than `max_measurements` of them. */
struct kap_ingress_db *kap_ingress_db_get(struct kap_engine *e, struct kap_str db, struct kap_str rp, bool is_limited);
/* Adds `add` (1 or -1) to the number of the worker's tasks that read the database. */
void kap_ingress_db_add_users(struct kap_engine *e, struct kap_ingress_db *en, unsigned worker, int add);
/* Counts the points and passes them to the input log and the workers, even if the queues are full. Takes ownership. */
void kap_input_apply(struct kap_input *in);
void kap_input_unref(struct kap_input *in);
/* Frees all pooled inputs but one. A worker calls it when it becomes idle. */
void kap_input_shrink_pool(struct kap_engine *e);
/* Hook of the series cache: attaches a `kap_ingress` to a measurement that is seen for the first time. */
void kap_input_on_new_family(void *ctx, struct kap_family *f);
/* Hook of the series cache: has all workers drop their routes of evicted series, and then frees the series. */
void kap_input_on_series_retired(void *ctx, struct kap_series *list);
/* Wakes the waiting writers if the queue of `w` is at most half full and there is no backpressure. */
void kap_input_wake_writers(struct kap_engine *e, const struct kap_worker *w);
/* Returns the number of points in the last complete second. */
int64_t kap_ingress_rate(const struct kap_ingress *in, int64_t now_ns);
/* Returns an estimate of the number of points in the last 60 seconds. */
double kap_ingress_per_minute(const struct kap_ingress *in, int64_t now_ns);

/* --- Tasks (tasks.c) --- */
/* Returns true if the task reads that database and retention policy. */
bool kap_task_reads_source(const struct kap_task *t, const struct kap_source *source);
/* Returns true if a from() node of the task names that measurement, or names none. */
bool kap_task_reads(const struct kap_task *t, const struct kap_sym *measurement);
/* Handles a task that one of its nodes has ended: removes it from the worker, frees its instance and reports the error.
 * Does nothing if the task is being stopped anyway. Must be called on the worker. */
void kap_worker_end_failed_task(struct kap_worker *w, struct kap_task *t);
/* Stops all tasks and taps. */
void kap_tasks_stop_all(struct kap_engine *e);
/* Returns the worker of a task, or NULL if the task is not executing. */
struct kap_worker *kap_task_find_worker(struct kap_engine *e, struct kap_str id);
/* Returns the task with that ID if it is running on `w`, otherwise NULL. Unless `seq` is 0, the task must also have
 * that `seq`. Must be called on the worker. */
struct kap_task *kap_worker_find_task(struct kap_worker *w, struct kap_str id, uint64_t seq);

/* Returns the wall clock minus the monotonic clock. The difference changes only when the wall clock is set. */
static inline int64_t kap_engine_wall_ahead(const struct kap_engine *e)
{
    return kap_clock_wall(e->clock) - kap_clock_mono(e->clock);
}

#endif
