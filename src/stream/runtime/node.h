/* The interface between the runtime and the node types in stream/nodes (window, eval, alert and so on). A node type
 * implements the callbacks of struct kap_node_run, and may call the functions at the end of this file.
 *
 * A task is a graph of nodes. A running task is a *task instance* (instance.h), which has one struct kap_node for each
 * node of the graph. Data flow from parents ("above") to children ("below") as *messages*: points, batches of points,
 * barriers, progress, and deletions of groups. A node emits a message with kap_emit_point() and its siblings, which
 * call the children directly. There are no queues between nodes, and a message is valid only during the call.
 *
 * Other terms:
 * - Group: the points that have equal values for the tags of groupBy(). A node may have a state for each group.
 * - Snapshot: the serialized state of a node. A checkpoint is a file with the snapshots of all nodes of a task.
 * - Backfill: running past points through a task before it starts, to build its state without any output.
 * - Crash recovery: processing the points since the checkpoint again, from the input log on the local disk.
 * - Replica: a task on one member of a cluster. All replicas get the same input, as *entries* of the replicated log.
 *
 * Nodes must be deterministic, because all replicas have to compute the same output, byte for byte. Nothing may depend
 * on thread timing, hash order, the system's random numbers or the system's clock (use kap_node_now()).
 *
 * Threads: one thread, normally the task's worker, makes all calls into the nodes of an instance, so nodes need no
 * locks. Only kap_node_wake() may be called from other threads. */
#ifndef KAP_STREAM_RUNTIME_NODE_H
#define KAP_STREAM_RUNTIME_NODE_H

#include "base/data/point.h"
#include "base/time/clock.h"
#include "lang/pipeline/graph.h"

struct kap_node;
struct kap_columns;   /* stream/runtime/columns.h */
struct kap_field_buf; /* stream/runtime/util.h */
struct kap_group_by;  /* stream/runtime/util.h */
struct kap_ring;      /* stream/runtime/window_ring.h */
struct kap_rows;      /* base/data/rows.h */
struct kap_services;  /* stream/runtime/services.h */
struct kap_json;      /* base/encoding/json.h */

struct kap_explanation {  /* A user's question to an alert node (GET /explain): why was an alert raised, or why not? */
    struct kap_str event; /* The event ID. If it is empty, the node picks the ID that is nearest to its next level. */
    int64_t at_ns;        /* The moment in question, in the time of the data. */
};

/* Maximum number of values in struct kap_explanation_values. */
enum { KAP_EXPLANATION_VALUES = 32 };

/* Whether a value is a field of a point, or the minimum or maximum of a field in a batch. */
enum kap_explanation_kind { KAP_EXPLANATION_FIELD, KAP_EXPLANATION_LOWEST, KAP_EXPLANATION_HIGHEST };

/* Part of the response to a kap_explanation: what the nodes above the alert node had emitted at that moment. For a
 * point these are its fields. For a batch they are the range of each field, and the number of points. */
struct kap_explanation_values {
    size_t n;
    struct kap_explanation_value {
        /* The node that emitted the value. */
        const struct kap_graph_node *node;
        /* The name of the field, or NULL if `v` is the number of points of a batch. */
        const struct kap_sym *field;
        enum kap_explanation_kind kind;
        double v;
    } v[KAP_EXPLANATION_VALUES];
};

/* One step on the path of the current message through the graph. The steps form a list, from the message that the node
 * is processing back to the one that entered the task. Alert nodes read it to record the values that led to an
 * alert. */
struct kap_message_cause {
    /* The previous step, or NULL if this message entered the task. */
    const struct kap_message_cause *previous;
    /* The node that emitted the message, or NULL if there is none. */
    const struct kap_graph_node *from;
    /* The message if it is a point, else NULL. */
    const struct kap_point *point;
    /* The message if it is a batch, or the begin or end of one, else NULL. */
    const struct kap_batch_begin *batch;
    /* The points of that batch if they are stored in a *ring*, the column store of a window (window_ring.h). Otherwise
     * NULL. */
    const struct kap_ring *ring;
};

/* A message which declares that a group's data are complete up to a time. The barrier() node emits it. */
struct kap_barrier {
    int64_t time_ns; /* A point of the group that follows with an earlier time is late. */
    struct kap_group *group;
};

/* A message which says how far the time of the data has advanced when no point shows it, because a query returned no
 * rows or a condition dropped a point. No older data follow. It only lets nodes stop waiting, and has no other
 * effect. */
struct kap_progress {
    int64_t time_ns;
    struct kap_group *group; /* The group whose time has advanced, or NULL for all groups. */
};

/* The points that a `from` node reads, in the form that the engine's routing index uses. A NULL field matches
 * anything. */
struct kap_route_key {
    /* Database, retention policy and measurement. */
    const struct kap_sym *db, *rp, *name;
    /* The node never reads a point that has this tag with another value than `tag_value`. */
    const struct kap_sym *tag;
    /* Borrowed from the node until it closes. */
    struct kap_str tag_value;
};

/* The result of kap_node_run.ring_value: a point with one field. */
struct kap_ring_value {
    int64_t time_ns;
    /* The measurement, and the name of the field. */
    const struct kap_sym *name, *key;
    /* A number, or KAP_MISSING if the batch yields no point. */
    struct kap_value v;
};

/* The *lookback* of a node: how much past data its own state depends on, and so how much a backfill has to read. */
struct kap_node_lookback {
    /* The state depends on the points of this duration. */
    int64_t ns;
    /* It also depends on this number of points of each group. */
    int64_t points;
    /* After a start without state, results are incomplete for this duration. */
    int64_t partial_ns;
    /* After such a start, this number of results of each group is incomplete. */
    int64_t partial_results;
    /* The state depends on all points that ever arrived, so no backfill can restore it. */
    bool is_unlimited;
    /* The state contains earlier messages, but a backfill does not restore them. */
    bool has_history;
    /* The node sets kap_instance.needs_checkpoint itself, so its task needs no checkpoint after each query. */
    bool requests_checkpoints;
    /* A node that is not a parent, but to whose lookback this one is added, such as the node that `stats` counts. May
     * be NULL. */
    const struct kap_graph_node *after;
};

/* Says which nodes of a task have started without their earlier state, and how far a backfill has made up for that. */
struct kap_lost_past {
    /* After an edit of the script, says for each node index whether that node has kept its state. Is NULL if the task
     * is new or has restarted without any state. */
    const bool *kept;
    /* The time range of the points with which the other nodes were backfilled. Without such points these are INT64_MAX
     * and INT64_MIN. */
    int64_t first_ns, last_ns;
};

/* A gap in the data of a group that has just ended (group_lifecycle.h). */
struct kap_group_gap {
    /* The timestamp from which messages of the group have its new data. It is 0 if the gap was no outage of the group.
     */
    int64_t returned_ns;
    /* The length of a gap that was no outage of the group, as when the server or its queries have paused. */
    int64_t excused_ns;
};

/* Whether a condition passes the points of a series. The lowest of two values is the result of AND. */
enum kap_selection { KAP_EXCLUDED, KAP_MAYBE_SELECTED, KAP_SELECTED };

/* The past points that a query reads: those of a period which ends `offset_ns` before the query is made. */
struct kap_query_range {
    int64_t period_ns, offset_ns;
    /* No row of a response is dated later than the newest point of its series. */
    bool has_point_times;
};

/* What a node does with past points, during a backfill (backfill_run.h) or a crash recovery. */
enum kap_on_past {
    /* The node processes them like live points. */
    KAP_PAST_RUNS,
    /* The node passes them to its children, but sends and writes nothing. */
    KAP_PAST_PASSES,
    /* The node keeps its state unchanged, and passes nothing on. */
    KAP_PAST_STOPS,
};

/* The phases of a crash recovery (stream/engine/recovery.h). The phase of a replayed point says whether its outputs,
 * such as events and writes, were completed before the crash, and thereby which nodes have to produce them again. The
 * flags named here are fields of struct kap_node_run. */
enum kap_recovery_phase {
    /* The point is not replayed. */
    KAP_RECOVERY_NONE,
    /* The outputs were stored, or are too old to repeat. Nodes follow their `on_past`, except that those with
     * `runs_in_recovery` run without output. */
    KAP_RECOVERY_OLD,
    /* The point is older than those of KAP_RECOVERY_RECENT, so its outputs are missing only if the task was lagging.
     * Alert nodes raise the events that the stored topics lack. */
    KAP_RECOVERY_EARLIER,
    /* The outputs may have been lost in the crash. Nodes with `runs_in_recovery` or `is_idempotent` produce them
     * again. */
    KAP_RECOVERY_RECENT,
    /* The task has moved here from another member, or the cluster knows which outputs were made. Nodes with
     * `runs_in_recovery` or `may_repeat` run. */
    KAP_RECOVERY_MOVED,
};

/* Whether a `from` node reads the points of a series. This is the result of kap_node_run.route. */
enum kap_wanted {
    KAP_UNWANTED,
    KAP_MAYBE_WANTED, /* It depends on the individual point. */
    KAP_WANTED,       /* The node reads all points of the series. */
};

/* The implementation of a node type. Every callback is optional. The callbacks share these parameters:
 * - `state` is the node-wide state.
 * - `gs` is the node's state for the group of the message. It is NULL if `group_size` is 0.
 * - `in` is the index, from 0, of the parent that emitted the message.
 *
 * Callbacks that take a kap_graph_node describe the node as the script defines it, and need no running task. */
struct kap_node_run {
    /* Size of the node-wide state, which the runtime allocates and zeroes. */
    size_t state_size;
    /* Size of the state for each group, which the runtime allocates and zeroes at the group's first message. A node
     * without `group_size`, group_open() and group_close() tracks no groups, and reports a working_cardinality of 0. */
    size_t group_size;
    /* Initializes the node when the task starts, for example by compiling its lambdas. */
    enum kap_status (*open)(struct kap_node *n, void *state, struct kap_error *err);
    /* Releases the node-wide state when the task stops. All groups have been closed before. */
    void (*close)(struct kap_node *n, void *state);
    /* Initializes the state of a group, before the group's first message. */
    void (*group_open)(struct kap_node *n, void *state, void *gs, struct kap_group *g);
    /* Releases the state of a group when the group is deleted or the task stops. */
    void (*group_close)(struct kap_node *n, void *state, void *gs, struct kap_group *g);

    /* Processes a point of a stream. If this or another callback for a message is NULL, the runtime passes that message
     * on to the children. */
    void (*point)(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
    /* Processes several points of a stream, of any groups, as a faster alternative to point() (rows.h). `gs` has the
     * group state for each point. Returns how many points from the first on it has processed, and emitted the results
     * of. The runtime passes the next point to point(), and the rest to rows() again. So rows() can leave all unusual
     * cases, above all errors, to point(). */
    uint32_t (*rows)(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r);
    /* These three process a batch: its header, each of its points, and its end. */
    void (*begin)(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);
    void (*batch_point)(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
    void (*end)(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);
    /* Processes a whole batch that is stored in columns (window_ring.h), in place of the three callbacks above. It
     * suits nodes that read one column and emit nothing before the end of the batch. Returns false if it has done
     * nothing, and the runtime then delivers the batch point by point, as it does if this callback is NULL. */
    bool (*batch_ring)(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b,
                       const struct kap_ring *ring, int in);
    /* Like batch_ring(), for nodes that reduce a batch to one point with one field. Stores that point in `ret` instead
     * of emitting it. */
    bool (*ring_value)(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b,
                       const struct kap_ring *ring, struct kap_ring_value *ret);
    /* Processes a barrier. */
    void (*barrier)(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in);
    /* Processes a progress message, in a node that waits for the time of the data to advance. A node that emits at
     * times of its own sets this to kap_stop_progress(), which does not pass the message on. `gs` is NULL if the group
     * has no state here, or if the message is for all groups. */
    void (*progress)(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in);
    /* Processes the deletion of a group. Returns true if the runtime is to close and free the group's state in this
     * node, and false if another parent still has the group. If the callback is NULL, the deletion is passed on and the
     * state is freed. */
    bool (*delete_group)(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in);
    /* Returns whether deleting the group would end an alert. If the callback is NULL, it never would. */
    bool (*has_open_alert)(void *state, void *gs, struct kap_group *g);
    /* The next four serve alerts. This one returns a hash of the event ID that the tags of the group give. */
    uint64_t (*hash_event_id)(struct kap_node *n, void *state, struct kap_group *g);
    /* Lets `successor` continue the open alert of `former` if it has the same event ID, and evaluates the message that
     * was waiting for this decision. `former` is NULL if the succession has failed (group_succession.c). */
    void (*settle_succession)(struct kap_node *n, void *state, struct kap_group *former, struct kap_group *successor);
    /* Marks the group's alerts if it has no usable data, and unmarks them if it has. The task last had data of the
     * group at `arrival_ns`, and `is_silent` says that more are overdue. Returns the arrival time from which the result
     * may differ, or INT64_MAX. */
    int64_t (*check_silence)(struct kap_node *n, void *state, struct kap_group *g, int64_t arrival_ns, bool is_silent);
    /* Continues the alerts that an equal deadman has left open, and adds their groups to its node `stats`. */
    void (*adopt_alerts)(struct kap_node *n, void *state, struct kap_node *stats);
    /* Is called when a long gap in a group's data ends, before the node gets the new data. */
    void (*note_gap)(struct kap_node *n, void *state, struct kap_group *g, struct kap_group_gap gap);
    /* Evaluates the node's condition for a series of which only these tags are known. Only filters have it. */
    enum kap_selection (*select_tags)(const struct kap_graph_node *node, const struct kap_tags *tags);
    /* Returns whether the node adds tags, or changes their values. If the callback is NULL, it does not. */
    bool (*sets_tags)(const struct kap_graph_node *node);
    /* Returns the tags by which the node groups its output. It is NULL if the node keeps the groups of its input. */
    const struct kap_group_by *(*grouping)(const struct kap_graph_node *node);
    /* Returns the range that a query node reads. It is NULL in other nodes. */
    struct kap_query_range (*query_range)(const struct kap_graph_node *node);
    /* Returns whether the script says that the node's data arrive only now and then. */
    bool (*has_rare_data)(const struct kap_graph_node *node);
    /* Is called when finite input, such as a replay, has ended on parent `in`. The node emits what it has buffered. The
     * runtime calls the children once all parents have finished. */
    void (*finish)(struct kap_node *n, void *state, int in);
    /* Is called on a query node and its children after all batches of a successful response were delivered. `time_ns`
     * is the time of those batches that have no time of their own. */
    void (*end_response)(struct kap_node *n, void *state, int64_t time_ns);
    /* Is called when the task is being stopped. The node waits for the results of messages that it has handed to
     * something outside (a UDF, a request), and emits them. It does not emit what it buffers itself, because the data
     * have not ended. */
    void (*drain)(struct kap_node *n, void *state);
    /* Is called when a timer of kap_node_set_timer() is due. */
    void (*timer)(struct kap_node *n, void *state, uint64_t id, int64_t now_ns);
    /* Counts points of a group that the watched node (kap_node_watch()) has emitted, alone or in a batch. `points` is 0
     * at the beginning of a batch. It is required in a node that calls kap_node_watch(). */
    void (*count_emitted)(struct kap_node *n, void *state, void *gs, int64_t points);
    /* Is called after one or more calls of kap_node_wake(). Returns true if the task's state may have changed. */
    bool (*wake)(struct kap_node *n, void *state);

    /* Appends state to a snapshot, in a versioned encoding (snapshot.h). It is called once for the node-wide state,
     * with `g` and `gs` NULL, and once for each group. A node without state worth keeping leaves it NULL. */
    void (*save)(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out);
    /* Is called before a snapshot until it returns true, and messages may arrive between the calls. The node passes on
     * the outputs that it buffers, or begins to fetch state from outside the process. The snapshot includes the effect
     * of what it emits meanwhile. */
    bool (*prepare_save)(struct kap_node *n, void *state);
    /* Restores what one call of save() has written. It is not called if save() wrote nothing. */
    enum kap_status (*load)(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                            struct kap_error *err);
    /* Returns whether a saved state still has all that the nodes below read after an edit of the script. `data` is the
     * saved node-wide state. If the callback is NULL, the state is always accepted. */
    bool (*accepts_state)(const struct kap_graph_node *node, struct kap_str data);
    /* These two are for `from` nodes, which select points from the input stream. The engine keeps an index of what each
     * of them reads, computed once per series, which saves calls and group look-ups. point() must check whatever the
     * index has not decided.
     *
     * route_key() describes what the node reads. `ret` is zeroed, which means everything.
     *
     * route() returns whether the node reads the points of `series`. If it can determine their group, it stores a new
     * reference in `*group`. The points then arrive with `p->group` set; otherwise that is NULL, and point() looks the
     * group up. They arrive with `p->is_selected` set if the result was KAP_WANTED. */
    void (*route_key)(struct kap_node *n, void *state, struct kap_route_key *ret);
    enum kap_wanted (*route)(struct kap_node *n, void *state, const struct kap_point *series, struct kap_group **group);

    /* Prefetches further memory that a point of the group with this index will need. `gs` is the group's state, or NULL
     * if the node keeps none. */
    void (*prefetch)(const void *state, const void *gs, uint32_t group_index);

    /* Returns the callbacks that run this particular node. It lets a rarely used option have its own, so that other
     * nodes do not pay for it. The callbacks that describe a kap_graph_node are still taken from the original
     * struct. */
    const struct kap_node_run *(*variant)(const struct kap_graph_node *node);

    /* Returns the time between two messages that the node emits for a group, such as every() of a window. If the
     * callback is NULL, the interval is that of the input. */
    int64_t (*interval_ns)(const struct kap_graph_node *node);
    /* Returns how much older than its batch an emitted point may be, or INT64_MAX if that is unknown. If the callback
     * is NULL, the span is that of the input. */
    int64_t (*span_ns)(const struct kap_graph_node *node);
    /* Describes in `ret`, which is zeroed, how much past data the node's own state needs. If the callback is NULL, it
     * needs none. */
    void (*lookback)(const struct kap_graph_node *node, struct kap_node_lookback *ret);
    /* Returns the time of the newest input point that a group's state contains, or INT64_MIN if it contains none. If
     * the callback is NULL, that time is unknown. */
    int64_t (*latest_ns)(const void *state, const void *gs);
    /* Calls `fn` for each lambda expression of the node. It is NULL if the node has none. */
    void (*expressions)(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e), void *ctx);
    /* Replaces point() during a backfill, in a node with KAP_PAST_STOPS. It updates the node's state from a past
     * point, without any output. */
    void (*learn)(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
    /* Reports, before the first live message, that nodes of the task have started without state. It is for nodes that
     * depend on the state of those above them, as an alert node does on a full window. */
    void (*lost_past)(struct kap_node *n, void *state, const struct kap_lost_past *lost);
    /* The node changes the times of the messages that it passes on, as shift() does. */
    bool moves_times;
    /* The node's timers emit messages for groups that get no data. These do not count as data (group_lifecycle.h). */
    bool emits_without_data;
    /* The node drops points that only repeat the previous one, so these still count as data for the alerts below. */
    bool drops_repetitions;
    /* The node fails for a point that lacks a certain field. That is also assumed of nodes with expressions(). */
    bool needs_field;
    /* What the node does with past points. In a crash recovery the next three flags make exceptions. */
    enum kap_on_past on_past;
    /* The node runs while its task recovers from its own checkpoint, and itself avoids repeating an output. */
    bool runs_in_recovery;
    /* The node may repeat an output that another member has made (KAP_RECOVERY_MOVED), because a repeated output has no
     * further effect. */
    bool may_repeat;
    /* The node may also repeat an output that this server has made before a crash (KAP_RECOVERY_RECENT). Set
     * `may_repeat` too. Neither flag applies if the replay has a gap, that is, lacks points. */
    bool is_idempotent;
    /* Returns the name of the field in which the node adds the response of another system to its messages, such as
     * codeField() of httpPost. There is no such field if the name is empty or the callback is NULL. */
    struct kap_str (*response_field)(const struct kap_graph_node *node);
    /* Returns whether the node decides when a group ends: it keeps the group as long as data of it may arrive, and then
     * emits its deletion. If the callback is NULL, it does not. */
    bool (*ends_groups)(const struct kap_graph_node *node);
    /* Returns whether the node may emit without an input message, when a timer fires or a response arrives. If the
     * callback is NULL, that is assumed for nodes with timer() or wake(), unless their `on_past` is KAP_PAST_PASSES. */
    bool (*emits_async)(const struct kap_graph_node *node);

    /* Adds to `c` the fields and tags of the node's input that it or the nodes below read (columns.h). If the callback
     * is NULL, everything is read. */
    void (*needed_columns)(const struct kap_graph_node *node, struct kap_columns *c);
    /* Responds to the question `q` of GET /explain. It writes members into the JSON object that is open in `j`, and
     * stores in `values` the data that led to the result. Returns false if the node knows nothing about it. */
    bool (*explain)(struct kap_node *n, const void *state, const struct kap_explanation *q,
                    struct kap_explanation_values *values, struct kap_json *j);
    /* Texts for users who ask why a node emits nothing (stream/engine/explain.h). A node that normally emits one
     * message for each input sets `drop_reason`, such as "the condition was false". A node that buffers messages until
     * more arrive sets `wait_reason`, such as "the window is not full yet". */
    const char *drop_reason, *wait_reason;
    /* Names of the node's own counters in node-stats, terminated by NULL. The node increments them with
     * kap_node_count(). */
    const char *const *counters;
};

/* Returns the node's options from the script, in the config struct of its type. */
const void *kap_node_config(const struct kap_node *n);
/* Returns the node's definition in the task's graph. */
const struct kap_graph_node *kap_node_graph(const struct kap_node *n);
const char *kap_node_name(const struct kap_node *n);    /* Returns the node's name, such as "window2". */
struct kap_str kap_node_task(const struct kap_node *n); /* Returns the ID of the task. */
/* Returns the ID of this run of the task, which its events carry: the revision at which the task was enabled, or the ID
 * of a replay. */
struct kap_str kap_node_task_run(const struct kap_node *n);
bool kap_node_has_replicas(const struct kap_node *n); /* Returns whether other members may run the task too. */
/* Returns whether the task has started with the state of another member. */
bool kap_node_continues_replica(const struct kap_node *n);
/* Returns whether the current message is replayed from the input log, in a crash recovery. */
bool kap_node_is_replaying(const struct kap_node *n);
/* Returns whether the current message comes from the response to a query. */
bool kap_node_is_in_query(const struct kap_node *n);
/* Returns whether the current message may have been processed before: it is replayed from the input log, or another
 * replica may have processed it before the task was reloaded. */
bool kap_node_is_recovering(const struct kap_node *n);
/* Returns whether the task will get all its input since `time_ns`. If so, timers that are set to the past fire between
 * the same points as they would have without the restart. Call it from kap_node_run.load. */
bool kap_node_gets_input_since(const struct kap_node *n, int64_t time_ns);
/* Returns the functions through which the node reaches the world outside its task. */
const struct kap_services *kap_node_services(const struct kap_node *n);
/* Returns the instance's table of groups, which all its nodes share. */
struct kap_groups *kap_node_groups(const struct kap_node *n);
/* Returns the wall clock time in nanoseconds. That is the pinned time if there is one, and a simulated time in a
 * test. */
int64_t kap_node_now(const struct kap_node *n);
/* Returns the *pinned time*: the time of the cluster's entry or timer that the calling thread is processing. It is
 * equal on all replicas. Returns 0 if there is none. */
int64_t kap_pinned_time(void);
/* Returns whether the points of the current entry are resubmitted: a member received them while it was partitioned from
 * the others, and has proposed them again afterwards. */
bool kap_points_are_resubmitted(void);
/* Returns the time of the entry, timer or query that has caused the current message. It is equal on all replicas,
 * however late they process the message. */
int64_t kap_node_input_time(const struct kap_node *n);
/* Returns an arena for temporary results. It is reset when the message that entered the task has been processed. */
struct kap_arena *kap_node_scratch(struct kap_node *n);

/* These functions pass a message to all children of `n`, and return when those have processed it. The fields and tags
 * may be the caller's own, or borrowed from its input. */
void kap_emit_point(struct kap_node *n, const struct kap_point *p);
void kap_emit_begin(struct kap_node *n, const struct kap_batch_begin *b);
void kap_emit_batch_point(struct kap_node *n, const struct kap_point *p);
void kap_emit_end(struct kap_node *n, const struct kap_batch_begin *b);
void kap_emit_barrier(struct kap_node *n, const struct kap_barrier *b);
void kap_emit_delete_group(struct kap_node *n, struct kap_group *g);
/* Passes a progress message to all children. It costs almost nothing if no node below uses progress. */
void kap_emit_progress(struct kap_node *n, const struct kap_progress *p);
/* Returns whether a node below `n` uses progress messages. */
bool kap_node_progress_wanted(const struct kap_node *n);
/* An implementation of kap_node_run.progress that discards the message. */
void kap_stop_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in);
/* Emits a whole batch: its begin, its points and its end. */
void kap_emit_batch(struct kap_node *n, const struct kap_batch *b);
/* Emits the points of a ring as a batch. `scratch` is used for the fields of one point at a time. */
void kap_emit_ring(struct kap_node *n, const struct kap_batch_begin *b, const struct kap_ring *ring,
                   struct kap_field_buf *scratch);

/* Returns the node's state for a group, and creates it if necessary. A node must call this each time before it changes
 * the state of another group than that of the current message, so that a snapshot in progress can save the old state
 * first. */
void *kap_node_group_state(struct kap_node *n, struct kap_group *g);
/* Returns the group's state in the node `above`, whose batch `n` is processing. Returns NULL if there is none. */
const void *kap_node_find_state_above(const struct kap_node *n, const struct kap_graph_node *above,
                                      const struct kap_group *g);
/* Iterates over the groups that have state in this node, in the order of their first appearance. Start with `*i` at 0.
 * Returns false after the last group. `g` and `gs` may be NULL. */
bool kap_node_next_group(struct kap_node *n, uint32_t *i, struct kap_group **g, void **gs);

/* Returns whether messages of the group may still arrive from `parent`. That is so if `parent` or a node above it has
 * state for the group. The search goes no higher than the nearest nodes that end groups (kap_node_run.ends_groups). */
bool kap_node_group_may_come(const struct kap_node *n, const struct kap_graph_node *parent, const struct kap_group *g);
/* Closes and frees the group's state in this node only. Use kap_emit_delete_group() to notify the children. */
void kap_node_forget_group(struct kap_node *n, struct kap_group *g);
/* Makes `n` watch `source`, another node of the task: kap_node_run.count_emitted is then called for the output of
 * `source`, and a group that `source` deletes is also deleted in `n` and below it. Call it from kap_node_run.open. */
void kap_node_watch(struct kap_node *n, const struct kap_graph_node *source);
/* Brings the watchers of `source` up to date; call it before using their counts. This matters if `source` is the task's
 * `stream` node, because the engine routes points past that node and only counts them. */
void kap_node_update_watchers(struct kap_node *n, const struct kap_graph_node *source);

/* Turns the recording of message paths (struct kap_message_cause) on or off for the whole task, from the next message
 * that enters it. Recording costs a few nanoseconds per node. */
void kap_node_record_causes(struct kap_node *n, bool on);
/* Returns the path of the current message, or NULL if it was not recorded. The path is valid while the message is
 * processed. */
const struct kap_message_cause *kap_node_message_cause(const struct kap_node *n);

/* Reports an error in processing a message of group `g`, which may be NULL. The error is counted, and logged with task,
 * node and group at a limited rate, unless the node is quiet(). The task keeps running. */
void kap_node_error(struct kap_node *n, const struct kap_group *g, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Counts, for GET /explain, points that the node drops by design and that kap_node_run.drop_reason does not cover.
 * `why` must be a string constant. */
void kap_node_note_dropped(struct kap_node *n, size_t points, const char *why);
/* Counts in the same way a point that arrived out of order, but is not dropped. */
void kap_node_note_late(struct kap_node *n, const char *why);
/* Reports a failure that ends the task once the current message has been processed. The task shows the text as its
 * error, after the name of the node. */
void kap_node_fail(struct kap_node *n, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Adds to one of the node's own counters. `counter` is an index into kap_node_run.counters. */
void kap_node_count(struct kap_node *n, size_t counter, int64_t add);
/* Sets the number of groups that the statistics report, for a node that manages groups itself instead of using
 * `group_size`. */
void kap_node_set_cardinality(struct kap_node *n, int64_t groups);
/* Accounts for memory that the node retains, or has released if `bytes` is negative. The task fails if it retains more
 * than twice its memory budget. */
void kap_node_charge(struct kap_node *n, int64_t bytes);
/* Schedules a call of kap_node_run.timer with `id` for the wall clock time `at_ns`. It replaces an earlier timer with
 * the same `id`. An `at_ns` of 0 cancels the timer. */
void kap_node_set_timer(struct kap_node *n, uint64_t id, int64_t at_ns);

/* Has the task's worker call kap_node_run.wake soon. Any thread may call this while the node is open, for example when
 * a response for the node has arrived. */
void kap_node_wake(struct kap_node *n);
/* Returns whether the node may block, because no other task needs this thread. That is so in a replay or a test, and
 * while the task is being stopped. */
bool kap_node_may_block(const struct kap_node *n);

/* Checks a group that the node has just got from kap_groups_get(). Returns false if the group is new and the task has
 * no memory left for it. The message is then counted as dropped, and the caller must drop it. */
bool kap_node_admit_group(struct kap_node *n, const struct kap_group *g);
/* Returns the latest time up to `until_ns` at which the server refused writes to a database of the task because of
 * overload. Returns 0 if no such time is known. */
int64_t kap_node_find_refused_write(const struct kap_node *n, int64_t until_ns);
/* Returns the latest time up to `until_ns` at which points for a database of the task may have been waiting in Kafka.
 * Returns 0 if no such time is known. */
int64_t kap_node_find_input_lag(const struct kap_node *n, int64_t until_ns);

#endif
