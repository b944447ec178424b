/* A *task instance*: the nodes of one running task, with their states and the edges between them.
 *
 * The engine (stream/engine) creates an instance for each live task, and the offline runner (offline_runner.h) for
 * tests, replays and backfills. They feed messages into it, fire its timers and take snapshots of its state. Node types
 * normally use only node.h, which also defines messages, groups, replicas and crash recovery.
 *
 * A message *enters* the instance at one node. That node calls its children directly, and they call theirs, so the
 * message has been processed completely when the call returns. There is no queue inside an instance.
 *
 * The implementation is in instance.c (creation, statistics), emit.c (messages), node.c (group states, errors, timers),
 * save.c (snapshots) and watch.c.
 *
 * Ownership: an instance owns its nodes, their states and its groups, and holds a reference to the task's graph.
 *
 * Threads: one thread at a time, normally the task's worker. Any thread may read the fields of type kap_counter. */
#ifndef KAP_STREAM_RUNTIME_INSTANCE_H
#define KAP_STREAM_RUNTIME_INSTANCE_H

#include "base/containers/heap.h"
#include "base/logging/log.h"
#include "base/containers/map.h"
#include "base/data/block.h"
#include "base/threads/lock.h"
#include "stream/runtime/capture.h"
#include "stream/runtime/stats.h"
#include "stream/runtime/node.h"
#include "stream/runtime/services.h"

#include <stdatomic.h>

/* A counter that one thread writes and any thread may read. With a single writer it needs no atomic addition. */
typedef _Atomic int64_t kap_counter;
static inline void kap_counter_add(kap_counter *c, int64_t n)
{
    atomic_store_explicit(c, atomic_load_explicit(c, memory_order_relaxed) + n, memory_order_relaxed);
}
static inline int64_t kap_counter_get(const kap_counter *c)
{
    return atomic_load_explicit(c, memory_order_relaxed);
}

struct kap_out_edge { /* An edge from a node to one of its children. */
    struct kap_node *to;
    int in;            /* Index of the emitting node among the parents of `to`. */
    kap_counter count; /* Number of points or whole batches that have passed the edge. */
};

/* The state of one group in one node. */
struct kap_group_state {
    struct kap_group *group;
    /* Index of the group in kap_node.group_order. */
    uint32_t order_index;
    /* The value of kap_instance.save_count when this state was last saved, or created. While the two are equal, the
     * snapshot in progress does not need the state. */
    uint32_t last_save;
    /* The node's own data, of kap_node_run.group_size bytes. */
    _Alignas(8) char data[];
};

/* A timer that a node has set with kap_node_set_timer(). */
struct kap_node_timer {
    struct kap_node *node;
    uint64_t id;
    int64_t at_ns;
    /* Sequence number, so that timers with equal times fire in the order in which they were set. */
    uint64_t seq;
    /* Index in the heap kap_instance.timers. */
    size_t heap_index;
};

/* A node counts its errors by *reason*, which is the format string passed to kap_node_error(). This is the number of
 * reasons in one list. */
enum { KAP_NODE_REASONS = 4 };
/* Dropped and late points are counted by reason too. These are the offsets of the three lists in kap_node.reasons, and
 * the total length. */
enum {
    KAP_REASONS_ERRORS = 0,
    KAP_REASONS_DROPPED = KAP_NODE_REASONS,
    KAP_REASONS_LATE = 2 * KAP_NODE_REASONS,
    KAP_REASONS_ALL = 3 * KAP_NODE_REASONS,
};

/* The number of errors, dropped points or late points with one reason. */
struct kap_node_reason {
    /* Identifies the reason by its address. It stays NULL in the last slot of a list, which counts all further
     * reasons. */
    const char *fmt;
    int64_t count;
    /* The latest message that was formatted for this reason. Owned. */
    char *text;
};

struct kap_watch;  /* The watchers of a node, defined in watch.c. */
struct kap_trace;  /* A trace of sampled messages (trace.h). */
struct kap_saving; /* A snapshot in progress, defined in save.c. */

/* Hashes of what a `stats` node counts, by which it notices an edit of the script. Both are 0 if they are unknown. */
struct kap_watch_hashes {
    /* Covers the watched node, all nodes above it, and the databases of the task. */
    uint64_t source;
    /* Covers only the databases, retention policies and measurements. */
    uint64_t measurements;
};

/* An old point on its way through the task (stream/nodes/sources/old_points.h). It takes the slow path. */
struct kap_old_point {
    /* Returns whether the node gets the point. */
    bool (*admit)(struct kap_old_point *old, const struct kap_graph_node *node);
    /* The point has raised an event, or was given to a window. */
    bool is_used;
};

/* One node of a running task. The fields that every message needs come first, so that they share cache lines. */
struct kap_node {
    /* The callbacks of the node's type. */
    const struct kap_node_run *run;
    struct kap_instance *instance;
    /* The node-wide state, of kap_node_run.state_size bytes. */
    void *state;
    /* The edges to the children. */
    struct kap_out_edge *out;
    /* The lengths of `out` and `by_index`. */
    uint32_t nout, nby_index;
    /* The group states, indexed by kap_group.index. A slot is NULL if the node has no state for that group. */
    struct kap_group_state **by_index;
    /* When data of each group last arrived, in seconds (group_lifecycle.h), indexed like `by_index`. This is a separate
     * array because a field in the group state would cost each message a cache miss. */
    uint32_t *arrivals_s;
    /* The hosts whose latest points have failed in this node (failing_hosts.h), or NULL if there are none. */
    struct kap_failing_hosts *failing_hosts;
    /* Callbacks that observe what the node emits, or NULL. */
    const struct kap_capture *capture;
    /* The `stats` nodes that count what this node emits, or NULL. */
    struct kap_watch *watch;
    /* Whether the node keeps a state for each group, and whether its open() has succeeded. */
    bool has_group_states, is_open;
    /* A node below uses progress messages. */
    bool is_progress_wanted;
    /* The node reports the groups that it emits to the task's group tracker. */
    bool is_tracked;
    /* kap_node_wake() was called, and the call of wake() is still due. */
    _Atomic bool is_woken;
    /* Number of points or batches that entered the instance at this node. */
    kap_counter collected;
    /* The groups in the order of their first appearance, each as kap_group.index + 1. A deleted group leaves a 0,
     * called a hole. */
    uint32_t *group_order;
    /* The length and capacity of `group_order`, and its number of holes. */
    uint32_t norder, cap_order, holes;
    /* The node's definition in the graph. */
    const struct kap_graph_node *gn;
    /* Number of parents whose input has ended. */
    size_t finished_parents;
    /* The value of kap_instance.search_count when a search last visited this node. */
    uint64_t last_search;
    /* For a `stats` node, what it counted when the loaded snapshot was saved. */
    struct kap_watch_hashes saved_watch;
    /* The node's struct kap_node_timer by ID. Is NULL until it sets one. */
    struct kap_map *timers;
    /* Limits the rate at which the node's errors are logged. */
    struct kap_log_limit error_log_limit;
    /* An array of KAP_REASONS_ALL reasons. Is NULL until the first one is counted. */
    struct kap_node_reason *reasons;
    /* The values that struct kap_node_stats reports. `cardinality` is the number of groups. successes.h describes
     * `successes`. */
    kap_counter errors, successes, cardinality, bytes, avg_exec_ns, cpu_ns;
    /* The node's own time and its number of calls for the message that is being timed (timing.h). */
    int64_t timed_ns, timed_calls;
    size_t ncounters;
    /* The values of the counters that kap_node_run.counters names. */
    kap_counter *counters;
};

/* Says what becomes of the alerts of a group that the life cycle of groups deletes (group_lifecycle.h). */
struct kap_group_deletion {
    /* The alerts stay open. */
    bool keeps_alerts;
    /* The text with which they end, or NULL for the default. */
    const char *reason;
};

/* One running task. */
struct kap_instance {
    /* Counts the messages that entered, the timers that fired and the wake-ups with an effect. As long as it stays the
     * same, the task's state has not changed. */
    kap_counter activity_count;
    /* Number of messages that entered. It selects those that are timed (timing.h). */
    uint32_t message_count;
    /* When the current message arrived, in seconds. It is 0 if the message does not stem from data. */
    uint32_t arrival_s;
    /* The value of `message_count` after the latest timed message, and the value above which the next one is timed. */
    uint32_t last_timed, next_timed;
    /* The current message is being timed. */
    bool is_timing;
    /* A node has turned on the recording of message paths (kap_node_record_causes()). */
    bool records_causes;
    /* The current message is timed, has its path recorded or is replayed, so emit.c cannot use its fast path. */
    bool uses_slow_path;
    /* The phase of crash recovery that the current message belongs to. */
    enum kap_recovery_phase recovery;
    /* In a crash recovery, a later point of the current point's series has an earlier time. */
    bool is_overtaken;
    /* Other replicas may have processed the current input before the task was reloaded, so alert nodes skip the points
     * for which their topic has an event. */
    bool overlaps_replicas;
    /* Valid during a crash recovery. */
    struct {
        /* Position of the current point in the input log. */
        int64_t position_ns;
        /* The position equals the time of the point's entry. Otherwise that time may be earlier. */
        bool is_entry_time;
        /* The replay lacks points, so its results may differ from those before the crash. */
        bool has_gap;
    } replay;
    /* The crash recovery has all of the task's input from this time on. Is 0 if there is no such time. */
    int64_t complete_after_ns;
    /* A batch task has processed the responses to all queries scheduled up to this time. Is 0 if that is unknown. */
    int64_t queried_ns;
    /* The scheduled time of the query whose response a batch task is processing, or 0 if there is none. */
    int64_t tick_ns;
    /* While a response is processed, responses up to this time of the data may lack series, as after an outage of
     * Prometheus. */
    int64_t incomplete_until_ns;
    /* The current response has changed a state that must survive a crash. */
    bool needs_checkpoint;
    /* Number of responses that a batch task has begun to process, but not finished. */
    unsigned unfinished_responses;
    /* Other members may run the task too. */
    _Atomic bool has_replicas;
    /* The task has started with the state of another member. */
    bool continues_replica;
    /* The errors of nodes are counted, but not logged. */
    bool hides_errors;
    /* The instance only builds state from past points. It cannot end alerts, so it must not declare groups gone. */
    bool is_backfilling;
    /* The current message stems from a window that the silence of its series has cut short. It may raise the level of
     * an alert, but does not lower it: the low count of a host that has died is no recovery. */
    bool is_cut_short;
    /* The time at which the timer that is firing was due. It follows a clock that was set back. */
    int64_t timer_due_ns;
    /* The path of the current message. It is recorded only on the slow path. */
    const struct kap_message_cause *cause;
    /* Describes the current message if it stems from an old point, and is NULL otherwise. */
    struct kap_old_point *old_point;
    /* The trace that follows a sample of the messages, or NULL. */
    struct kap_trace *trace;
    /* The snapshot that is being taken in parts, or NULL. */
    struct kap_saving *saving;
    /* Number of snapshots that were begun. */
    uint32_t save_count;
    /* Number of searches that kap_node_group_may_come() has begun. */
    uint64_t search_count;
    /* A node has ended the task, with the error in `failure`. */
    _Atomic bool has_failed;
    /* The input point that is being processed, to be quoted in error messages. May be NULL. */
    const struct kap_point *input_point;
    /* Time spent so far in the children of the node that is being timed. */
    int64_t child_ns;
    /* The monotonic time and the thread's processor time when the timed message entered. */
    int64_t timing_began_ns, timing_began_cpu_ns;
    /* Memory charged to all nodes together. */
    kap_counter bytes;
    /* The task's memory budget, or 0 for none. From this size on it refuses new groups, and at twice the size it
     * fails. */
    int64_t budget_bytes;
    /* Temporary memory for the nodes, which is reset after each message that entered. */
    struct kap_arena *scratch;
    /* The table of all groups that the nodes use. */
    struct kap_groups *groups;
    const struct kap_services *services;
    /* The `n` nodes, in the order of the graph. */
    struct kap_node *nodes;
    size_t n;
    /* The group tracker (group_tracker.h), or NULL. It is a further element of `nodes`, which `n` does not count. */
    struct kap_node *tracker;
    struct kap_graph *graph;
    /* The ID of the task. Owned. */
    struct kap_str task;
    /* The database of a live stream task that reads only one, or NULL. The creator of the instance sets it. */
    const struct kap_sym *sole_database;
    /* The ID of this run: the revision at which the task was enabled, or the ID of a replay. The creator of the
     * instance sets and owns it. */
    struct kap_str run;
    /* The struct kap_node_timer of all nodes, earliest first. */
    struct kap_heap timers;
    /* The sequence number of the timer that was set last. */
    uint64_t timer_seq;
    /* Is called with `timers_ctx` when a node has set or cancelled a timer, so the earliest one may have changed. May
     * be NULL. */
    void (*on_timers_changed)(struct kap_instance *s, void *ctx);
    void *timers_ctx;
    /* Returns how many points have arrived for the task's `stream` node, which the engine's routing index bypasses. Is
     * NULL if the points do pass that node. */
    int64_t (*count_stream_points)(void *ctx);
    /* The engine's implementations of kap_node_admit_group(), kap_node_find_refused_write() and
     * kap_node_find_input_lag(). They are NULL if no engine runs the instance. */
    bool (*admit_group)(void *ctx, const struct kap_group *g);
    int64_t (*find_refused_write)(void *ctx, int64_t until_ns);
    int64_t (*find_input_lag)(void *ctx, int64_t until_ns);
    /* The `ctx` of the four callbacks above. */
    void *engine_task;
    /* The time of the next check for groups that are gone (group_lifecycle.h), or 0 if none is scheduled. */
    int64_t next_check_ns;
    /* The time from which a check has to visit all groups, or 0 if none has to. */
    int64_t next_scan_ns;
    /* No group is forgotten before this time, because the task could not receive data for a while. */
    int64_t forget_from_ns;
    /* When the task resumed after it could receive no data for over a minute, or 0. */
    int64_t resumed_ns;
    /* Describes the deletion of a group that is in progress. It is zeroed if a node deletes the group. */
    struct kap_group_deletion deletion;
    /* Until this time a node may have failing hosts to report (failing_hosts.h). */
    kap_counter hosts_fail_until_ns;
    /* Number of groups when silent groups were first counted. */
    uint32_t initial_groups;
    /* Number of groups that no longer get data, if they are many, are the majority, and the task has gained groups
     * since `initial_groups` was set. Otherwise it is 0. */
    kap_counter silent_groups;
    /* The error of the first call of kap_node_fail(), or NULL. */
    struct kap_error *failure;
    /* The task's state was backfilled from this time on. Is 0 if it was not backfilled. */
    int64_t backfilled_from_ns;
    /* Protects the next three fields, which kap_node_wake() uses from other threads. */
    kap_mutex wake_lock;
    /* Asks the worker to call kap_instance_wake(). Is NULL while no worker runs the instance. */
    void (*request_wake)(void *ctx);
    void *wake_ctx;
    /* A call of kap_instance_wake() is due, so further requests are unnecessary. */
    bool is_wake_requested;
    /* A worker runs or has run the instance, so it is not that of a test, replay or backfill. */
    bool is_live;
};

/* Creates an instance of the graph and opens its nodes, parents first. `services` must outlive it. On failure nothing
 * is left open. */
enum kap_status kap_instance_new(struct kap_graph *g, struct kap_str task, const struct kap_services *services,
                                 struct kap_instance **ret, struct kap_error *err);
/* Pins the time that nodes see on this thread (kap_pinned_time()) to that of the cluster's entry or timer being
 * processed, so that all replicas see the same time. A time of 0 clears it. Returns the previous value. */
int64_t kap_pin_time(int64_t time_ns);
/* Sets the pinned time for the points of an entry, and what kap_points_are_resubmitted() returns on this thread. */
void kap_pin_entry(int64_t time_ns, bool is_resubmitted);
/* Sets when the write that this thread processes has arrived, which saves reading the clock for each point. A time of 0
 * clears it. */
void kap_set_write_time(int64_t time_ns);
/* Sets `arrival_s` for a message that enters the instance. */
void kap_instance_note_arrival(struct kap_instance *s);
/* Sets the fields `recovery` and `is_overtaken` for the messages that follow. */
void kap_instance_set_recovery(struct kap_instance *s, enum kap_recovery_phase phase, bool is_overtaken);
/* Closes all groups and nodes, children first, and frees the instance. Accepts NULL. */
void kap_instance_free(struct kap_instance *s);
/* Returns the node with that name, or NULL if there is none. */
struct kap_node *kap_instance_find_node(struct kap_instance *s, const char *name);

static inline bool kap_instance_has_failed(const struct kap_instance *s)
{
    return atomic_load_explicit(&s->has_failed, memory_order_relaxed);
}

/* Returns the number of elements of `nodes`, including the group tracker. */
static inline size_t kap_instance_count_nodes(const struct kap_instance *s)
{
    return s->n + (s->tracker != NULL);
}

/* Records that the node has received the current message for a group that has state in it. */
static inline void kap_node_note_arrival(struct kap_node *n, const struct kap_group *g)
{
    if (n->instance->arrival_s)
        n->arrivals_s[g->index] = n->instance->arrival_s;
}

/* Returns the group state at `index` in the node's `group_order`, or NULL if there is a hole. */
static inline struct kap_group_state *kap_node_group_at(const struct kap_node *n, uint32_t index)
{
    return n->group_order[index] ? n->by_index[n->group_order[index] - 1] : NULL;
}

/* Returns whether the node has a state for the group. */
bool kap_node_has_group(const struct kap_node *n, const struct kap_group *g);
/* Returns the node's own data for the group, or NULL if it has none. Unlike kap_node_group_state(), it creates
 * nothing. */
void *kap_node_find_state(const struct kap_node *n, const struct kap_group *g);
/* Closes and frees the group's state in this node, if there is one. */
void kap_node_forget_group(struct kap_node *n, struct kap_group *g);

/* Feeds a point into the instance at node `to`. Like the following kap_instance functions for messages, it returns when
 * all nodes have processed the message, and resets the scratch arena. */
void kap_instance_point(struct kap_instance *s, struct kap_node *to, const struct kap_point *p);
/* Delivers a point to a node as if its parent with index `in` had emitted it. */
void kap_node_deliver(struct kap_node *to, const struct kap_point *p, int in);
/* Feeds a whole batch into the instance at node `to`. */
void kap_instance_batch(struct kap_instance *s, struct kap_node *to, const struct kap_batch *b);
/* Feeds a block, which is a batch that has no group yet. The group is that of the block's tags, and also of its
 * measurement if `b->by_name` is set. The block is dropped if the task has no memory for a new group. */
void kap_instance_block(struct kap_instance *s, struct kap_node *to, const struct kap_block *b);
/* Feeds a barrier into the instance at node `to`. */
void kap_instance_barrier(struct kap_instance *s, struct kap_node *to, const struct kap_barrier *b);
/* Notifies a query node and its children that all batches of a successful response have been fed. `time_ns` is the time
 * of those batches that have no time of their own. */
void kap_instance_end_response(struct kap_instance *s, struct kap_node *query, int64_t time_ns);
/* Emits a progress message on behalf of the node `from`. */
void kap_instance_progress(struct kap_instance *s, struct kap_node *from, const struct kap_progress *p);
/* Feeds the deletion of a group to the node `to`, as if its first parent had emitted it. */
void kap_instance_delete_group(struct kap_instance *s, struct kap_node *to, struct kap_group *g);
/* Delivers the deletion of a group to the node `to` once for each of its parents, until the node has deleted the
 * group. */
void kap_node_end_group(struct kap_node *to, struct kap_group *g);
/* Notifies all nodes that the input has ended, so that they emit what they have buffered. */
void kap_instance_finish(struct kap_instance *s);
/* Lets all nodes complete their outstanding work (kap_node_run.drain) when the task is being stopped, although its
 * input has not ended. */
void kap_instance_drain(struct kap_instance *s);

/* Attaches the instance to a worker, or detaches it if `request_wake` is NULL. Any thread may call `request_wake`, with
 * `wake_lock` held. The worker then has to call kap_instance_wake(). */
void kap_instance_attach(struct kap_instance *s, void (*request_wake)(void *ctx), void *ctx);
/* Calls kap_node_run.wake of each node for which kap_node_wake() was called. */
void kap_instance_wake(struct kap_instance *s);

/* Fires the timers that are due at `now_ns`. A timer that is set during this call waits for the next call. Returns the
 * time of the next timer, or 0 if there is none. */
int64_t kap_instance_fire_timers(struct kap_instance *s, int64_t now_ns);
/* Returns the time of the earliest timer, or 0 if there is none. */
int64_t kap_instance_next_timer(const struct kap_instance *s);
/* Adjusts the timers after the wall clock was set back by `by_ns`, so that each keeps its remaining time. Times that
 * the nodes have stored themselves are not adjusted, and may lie in the future afterwards. */
void kap_instance_clock_set_back(struct kap_instance *s, int64_t by_ns);

/* Reads the statistics of the task. Any thread may call it while the instance exists. The caller releases `ret` with
 * kap_task_stats_done(). */
void kap_instance_stats(const struct kap_instance *s, struct kap_task_stats *ret);

/* --- Snapshots --- */
/* Appends a snapshot of the state of all nodes to `out`, in one call that may wait for nodes. Appends nothing if no
 * node has state to keep, or if the task has failed. */
void kap_instance_save(struct kap_instance *s, struct kap_buf *out);
/* The next four functions take a snapshot in parts, so that the task can process messages in between. The result is
 * still the state at the beginning, because a group's state is saved before it changes.
 *
 * This one lets the nodes prepare for the snapshot. Call it until it returns true. */
bool kap_instance_save_ready(struct kap_instance *s);
void kap_instance_save_begin(struct kap_instance *s); /* Begins a snapshot, and abandons an unfinished one. */
/* Appends the next part of the snapshot to `out`. It saves groups until `budget_ns` have passed, so that each call
 * makes some progress. Returns true when the snapshot is complete. */
bool kap_instance_save_part(struct kap_instance *s, int64_t budget_ns, struct kap_buf *out);
/* Releases the snapshot in progress, whether it is complete or not. */
void kap_instance_save_end(struct kap_instance *s);
/* Saves a group's state for the snapshot in progress, unless that has it already. Call it before the state changes. */
void kap_saving_touch(struct kap_node *n, struct kap_group_state *gs);
/* Does the same if a snapshot is in progress. Unlike kap_node_group_state(), it does not count as data of the group. */
static inline void kap_node_prepare_change(struct kap_node *n, const struct kap_group *g)
{
    if (n->instance->saving)
        kap_saving_touch(n, n->by_index[g->index]);
}
/* Restores a snapshot into a new instance. Set `changed` if the snapshot is from an earlier version of the script. A
 * node then gets its state only if it and all nodes above it are unchanged. After an error the state may be loaded in
 * part. */
enum kap_status kap_instance_load(struct kap_instance *s, struct kap_str data, bool changed, struct kap_error *err);
/* Notifies the nodes (kap_node_run.lost_past) that some or all of them have started without state. */
void kap_instance_lose_past(struct kap_instance *s, const struct kap_lost_past *lost);

/* Reports to the nodes that watch `n` (kap_node_watch()) that it has emitted `points` points of the group, of which the
 * newest has the time `time_ns`. */
void kap_watch_emitted(struct kap_node *n, struct kap_group *g, int64_t points, int64_t time_ns);
/* Returns the hashes of what the `stats` node counts. Its graph must be settled. */
struct kap_watch_hashes kap_watch_compute_hashes(const struct kap_graph_node *watcher);
/* Deletes the group in the nodes that watch `n`, and in the nodes below them. */
void kap_watch_forget(struct kap_node *n, struct kap_group *g);
/* Removes all watchers of `n`. */
void kap_watch_free(struct kap_node *n);

#endif
