/* The run time of nodes: what a node file implements (struct kap_node_run) and what it may call (kap_emit_*, ...).
 *
 * A running task is one or more shards; a shard has one kap_node for each node of the graph. All calls into a node come
 * from the worker that runs the shard, one at a time: no locks, no queues between nodes, a node pushes to its children by
 * calling kap_emit_*. Messages are borrowed for the call.
 *
 * Group state: `run->group_size` bytes, zeroed, made at the group's first message, then group_open(); group_close() when
 * the group is deleted or the task stops. Nodes with several parents get `in`, the index of the parent (0..).
 *
 * Nothing may depend on thread timing, hash order, the wall clock (kap_node_now() is injected) or the system's random
 * numbers: the same input gives the same output on every member, byte for byte. */
#ifndef KAP_STREAM_RUNTIME_NODE_H
#define KAP_STREAM_RUNTIME_NODE_H

#include "base/clock.h"
#include "base/data/point.h"
#include "lang/pipeline/graph.h"

struct kap_node;
struct kap_columns;   /* stream/runtime/columns.h */
struct kap_field_buf; /* stream/runtime/util.h */
struct kap_ring;      /* stream/runtime/window_ring.h */
struct kap_rows;      /* base/data/rows.h */
struct kap_services;  /* stream/runtime/services.h */
struct kap_json;      /* base/json.h */

struct kap_explanation {  /* why did an alert come, or not? */
    struct kap_str event; /* its ID; "": the one that is nearest to its next level */
    int64_t at_ns;        /* of the data's time */
};

/* What nodes had passed on by then: fields of a point; of a batch how many points it had (field NULL), and between what their fields were. */
enum { KAP_EXPLANATION_VALUES = 32 };
enum kap_explanation_kind { KAP_EXPLANATION_FIELD, KAP_EXPLANATION_LOWEST, KAP_EXPLANATION_HIGHEST };
struct kap_explanation_values {
    size_t n;
    struct kap_explanation_value {
        const struct kap_graph_node *node;
        const struct kap_sym *field;
        enum kap_explanation_kind kind;
        double v;
    } v[KAP_EXPLANATION_VALUES];
};

/* How a node came to what it is working off: messages from the latest back to the one that entered. */
struct kap_message_cause {
    const struct kap_message_cause *previous; /* NULL: that one entered */
    const struct kap_graph_node *from;        /* the node that raised the message; NULL: none */
    const struct kap_point *point;            /* NULL: a batch, or none of both */
    const struct kap_batch_begin *batch;
    const struct kap_ring *ring; /* its points, if they are stored in a ring */
};

struct kap_barrier {
    int64_t time_ns; /* an older point of the group that follows is late */
    struct kap_group *group;
};

/* How far the time of the data has advanced on an edge, when no point shows it: a query returned no rows, or a
 * condition dropped a point. No older data follow. It only ends waiting, and has no other effect. */
struct kap_progress {
    int64_t time_ns;
    struct kap_group *group; /* NULL: of all groups */
};

/* What a source asks for, as far as an index can use it. NULL: any. A point whose tag `tag` is there and differs from
 * `tag_value` is never wanted. */
struct kap_route_key {
    const struct kap_sym *db, *rp, *name;
    const struct kap_sym *tag;
    struct kap_str tag_value; /* borrowed from the node until it closes */
};

struct kap_ring_value {
    int64_t time_ns;
    const struct kap_sym *name, *key;
    struct kap_value v; /* MISSING: nothing comes out; else a number */
};

/* What the state of a node needs of the past. */
struct kap_node_lookback {
    int64_t ns;                         /* so much time */
    int64_t points;                     /* and so many points of each group */
    int64_t partial_ns;                 /* after a start without state it emits incomplete results for so long */
    int64_t partial_results;            /* or so many of them for each group */
    bool is_unlimited;                  /* all points that ever came: it cannot be filled */
    bool has_history;                   /* it has earlier messages in its state, and is not filled with them */
    bool requests_checkpoints;          /* by kap_instance.needs_checkpoint, so it needs none after each query */
    const struct kap_graph_node *after; /* a node that is no parent, and whose needs come first; NULL: none */
};

/* Nodes of the task have begun without state. */
struct kap_lost_past {
    /* After a change of the script: by the index of each node, whether it has kept its state. NULL: the task is new, or has
     * begun anew. */
    const bool *kept;
    int64_t first_ns, last_ns; /* of the points that the other nodes were filled with; INT64_MAX, INT64_MIN: none */
};

/* What a node does while the state of its task is filled with points of the past: see stream/runtime/backfill_run.h. */
enum kap_on_past {
    KAP_PAST_RUNS,
    KAP_PAST_PASSES, /* passes messages on, and neither sends nor writes them */
    KAP_PAST_STOPS,  /* keeps its state, and passes nothing on */
};

/* After a restart a task processes points again that its checkpoint lacks: see stream/engine/recovery.h. */
enum kap_recovery_phase {
    KAP_RECOVERY_NONE,
    KAP_RECOVERY_OLD,     /* Nodes do what enum kap_on_past says. Those with `runs_in_recovery` run without output. */
    KAP_RECOVERY_EARLIER, /* A task that lagged has not had these points. Alert nodes raise what stored topics lack. */
    /* The outputs of these points may be lost. Nodes with `runs_in_recovery` or `is_idempotent` make up for them. */
    KAP_RECOVERY_RECENT,
    KAP_RECOVERY_MOVED, /* The same, in a cluster that has run on. Nodes with `may_repeat` run too. */
};

enum kap_wanted {
    KAP_UNWANTED,
    KAP_MAYBE_WANTED, /* it depends on the point */
    KAP_WANTED,       /* all points of the series */
};

struct kap_node_run {
    size_t state_size; /* node-wide state, zeroed */
    size_t group_size; /* state per group, zeroed; 0: none (gs is NULL) */
    /* task start; compile lambdas here */
    enum kap_status (*open)(struct kap_node *n, void *state, struct kap_error *err);
    void (*close)(struct kap_node *n, void *state); /* task stop; groups are closed before */
    void (*group_open)(struct kap_node *n, void *state, void *gs, struct kap_group *g);
    void (*group_close)(struct kap_node *n, void *state, void *gs, struct kap_group *g);

    /* NULL members pass the message on to the children (for points and batches too). `gs` is NULL for a node without
     * group_size, group_open and group_close; such a node shows a working_cardinality of 0. */
    void (*point)(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
    /* Several points of a stream, of whatever groups, in place of point() for each: see stream/runtime/rows.h. `gs` has the states
     * of their groups. Returns how many it has worked off, from the first on; what came of them was emitted. The next one comes
     * to point(), and those behind it here again: so all that is out of the ordinary, errors above all, is point()'s. */
    uint32_t (*rows)(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r);
    void (*begin)(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);
    void (*batch_point)(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
    void (*end)(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);
    /* A whole batch in columns, in place of begin, batch_point.. and end: for nodes that read one column of it and emit
     * nothing before the end. False: nothing was done, it shall come point by point. NULL: always so. */
    bool (*batch_ring)(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b,
                       const struct kap_ring *ring, int in);
    /* The same for nodes of which one point with one field comes out for a batch: that, in place of emitting it. */
    bool (*ring_value)(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b,
                       const struct kap_ring *ring, struct kap_ring_value *ret);
    void (*barrier)(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in);
    /* For nodes that wait for time to pass. NULL: it is passed on; kap_stop_progress: it is not, as the node emits at times of its
     * own. `gs` is NULL when the group has no state here, or for all groups. */
    void (*progress)(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in);
    /* True: the run time closes and forgets the group's state here. False: it stays, as another parent still has the
     * group. NULL: just passed on. */
    bool (*delete_group)(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in);
    /* True: deleting the group would end an alert. NULL: never. */
    bool (*has_open_alert)(void *state, void *gs, struct kap_group *g);
    /* A finite stream (replay) has ended on parent `in`: emit what is held back. The run time passes it on when all
     * parents are done. */
    void (*finish)(struct kap_node *n, void *state, int in);
    /* The node or its parent queries, and has been given all batches of a successful response. `time_ns` is that of batches without a time of
     * their own. */
    void (*end_response)(struct kap_node *n, void *state, int64_t time_ns);
    /* The task is being stopped: wait for what others still make of the messages that they were given, and emit it. What the
     * node itself holds back is not emitted: the end of a task says nothing about the data. */
    void (*drain)(struct kap_node *n, void *state);
    void (*timer)(struct kap_node *n, void *state, uint64_t id, int64_t now_ns);
    /* The watched node has emitted points of a group, alone or in a batch (0: a batch begins). */
    void (*count_emitted)(struct kap_node *n, void *state, void *gs, int64_t points);
    /* Something outside has called kap_node_wake(), once or more often. True: the task's state may have changed. */
    bool (*wake)(struct kap_node *n, void *state);

    /* Snapshot and restore; NULL: the node has no state worth keeping. One blob per group, in a versioned encoding;
     * and one for the node-wide state (g and gs NULL). */
    void (*save)(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out);
    /* Before a snapshot: a node passes on the outputs that it buffers, or begins to fetch state that lives outside. It is called
     * until it returns true, with messages in between. What the node emits meanwhile is in the snapshot. */
    bool (*prepare_save)(struct kap_node *n, void *state);
    enum kap_status (*load)(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                            struct kap_error *err);
    /* After a change below the node: whether a snapshot with this node-wide state has what is read now. NULL: always. */
    bool (*accepts_state)(const struct kap_graph_node *node, struct kap_str data);
    /* Sources below the stream root (from). The engine has an index of what each of them reads, determined once per
     * series. It saves calls and group look-ups; `point` must check again what the index did not decide.
     *
     * route_key fills what the index may use (ret is zeroed: everything is read). route returns whether points of
     * this series are read and, if it can be determined, the group that they belong to (*group, a reference; if it
     * stays NULL, `point` finds the group). Points then arrive with p->group set, otherwise NULL, and with
     * p->decided set if the answer was KAP_WANTED. Both may be NULL. */
    void (*route_key)(struct kap_node *n, void *state, struct kap_route_key *ret);
    enum kap_wanted (*route)(struct kap_node *n, void *state, const struct kap_point *series, struct kap_group **group);

    /* The functions that run a node whose options need more than these, so that others pay nothing for them. What is asked of the
     * graph alone still comes from this table. NULL: always these. */
    const struct kap_node_run *(*variant)(const struct kap_graph_node *node);

    /* The time between two messages that are emitted for a group, as the script defines it: every() of a window.
     * NULL: the same as between incoming ones. */
    int64_t (*interval_ns)(const struct kap_graph_node *node);
    /* How much older than its batch an emitted point may be; INT64_MAX: unknown. NULL: as much as incoming ones. */
    int64_t (*span_ns)(const struct kap_graph_node *node);
    /* What the node's own state needs of the past; *ret is zeroed. NULL: nothing. */
    void (*lookback)(const struct kap_graph_node *node, struct kap_node_lookback *ret);
    /* The time of the latest point that a group's state has, by the clock of incoming ones; INT64_MIN: none. NULL: unknown. */
    int64_t (*latest_ns)(const void *state, const void *gs);
    /* Calls fn for each lambda expression of the node. NULL: it has none. */
    void (*expressions)(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e), void *ctx);
    /* With KAP_PAST_STOPS: updates the node-wide state from a point of the past, without any output. May be NULL. */
    void (*learn)(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
    /* Before the first live message, for a node that depends on the state of those above it. May be NULL. */
    void (*lost_past)(struct kap_node *n, void *state, const struct kap_lost_past *lost);
    bool omits_empty_state; /* Snapshots name it only if it has node-wide state, as release 0.3.0 would refuse them. */
    bool moves_times;       /* messages leave with other times than they had */
    enum kap_on_past on_past;
    bool runs_in_recovery; /* it runs while its task continues from its own checkpoint, and repeats no output there */
    bool may_repeat;       /* an output that another member has made already counts once */
    bool is_idempotent;    /* so does one that this server has made before a crash */
    /* The field in which it adds the response of another system to its messages. NULL or "": there is none. */
    struct kap_str (*response_field)(const struct kap_graph_node *node);
    /* True: the node reports the end of a group to its children, and keeps the group as long as data of it may
     * arrive. NULL: never. */
    bool (*ends_groups)(const struct kap_graph_node *node);
    /* True: it may emit when a timer fires or a response arrives. NULL: it does if it has `timer` or `wake`, unless it passes the past. */
    bool (*emits_async)(const struct kap_graph_node *node);

    /* Adds to `c` what this node and those below read of its input (see stream/runtime/columns.h); NULL: everything. */
    void (*needed_columns)(const struct kap_graph_node *node, struct kap_columns *c);
    /* Members of the object that is open, see GET /explain, and what led to it. False: nothing is known. */
    bool (*explain)(struct kap_node *n, const void *state, const struct kap_explanation *q,
                    struct kap_explanation_values *values, struct kap_json *j);
    /* For people who ask why nothing comes (stream/engine/explain.h). Where each message in means one out: why one was dropped,
     * "the condition was false". Where messages are kept until more come: what for, "the window is not full yet". */
    const char *drop_reason, *wait_reason;
    /* Extra counters shown in node-stats; ends with NULL name; values are counted with kap_node_count(). */
    const char *const *counters;
};

/* What a node knows. */
const void *kap_node_config(const struct kap_node *n);
const struct kap_graph_node *kap_node_graph(const struct kap_node *n);
const char *kap_node_name(const struct kap_node *n);        /* "window2" */
struct kap_str kap_node_task(const struct kap_node *n);     /* task ID */
struct kap_str kap_node_task_run(const struct kap_node *n); /* enable revision or replay; identity of its events */
bool kap_node_has_replicas(const struct kap_node *n);       /* other members may run the task too */
bool kap_node_continues_replica(const struct kap_node *n);  /* the task began with the state of another member */
bool kap_node_is_replaying(const struct kap_node *n);       /* the present message is from the input log */
bool kap_node_is_in_query(const struct kap_node *n);        /* the present message is from the response to a query */
bool kap_node_is_recovering(const struct kap_node *n); /* it is, or another replica may have had it before a reload */
/* While the node is loaded: the task will get all its input since that time, and timers that are set to the past will fire
 * between the same points as they would have. */
bool kap_node_gets_input_since(const struct kap_node *n, int64_t time_ns);
const struct kap_services *kap_node_services(const struct kap_node *n);
struct kap_groups *kap_node_groups(const struct kap_node *n);
int64_t kap_node_now(const struct kap_node *n); /* wall clock, ns */
/* The time of the cluster's entry or timer that this thread processes, which is equal on all replicas. 0: there is none. */
int64_t kap_pinned_time(void);
/* A member has had the points of that entry while it was apart from the others, and has brought them afterwards. */
bool kap_points_are_resubmitted(void);
/* The time of the entry, timer or query that has caused the present message. It is equal on all replicas, however late they are. */
int64_t kap_node_input_time(const struct kap_node *n);
/* Reset when the message that entered the shard has been worked off: for results of one call. */
struct kap_arena *kap_node_scratch(struct kap_node *n);

/* Emitting to all children. Fields and tags may be the caller's own or borrowed from the input. */
void kap_emit_point(struct kap_node *n, const struct kap_point *p);
void kap_emit_begin(struct kap_node *n, const struct kap_batch_begin *b);
void kap_emit_batch_point(struct kap_node *n, const struct kap_point *p);
void kap_emit_end(struct kap_node *n, const struct kap_batch_begin *b);
void kap_emit_barrier(struct kap_node *n, const struct kap_barrier *b);
void kap_emit_delete_group(struct kap_node *n, struct kap_group *g);
/* Next to nothing where no node below acts on it. */
void kap_emit_progress(struct kap_node *n, const struct kap_progress *p);
bool kap_node_progress_wanted(const struct kap_node *n);
/* For kap_node_run.progress. */
void kap_stop_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in);
void kap_emit_batch(struct kap_node *n, const struct kap_batch *b); /* begin, points, end */
/* The same from a ring; `scratch` holds the fields of one point. */
void kap_emit_ring(struct kap_node *n, const struct kap_batch_begin *b, const struct kap_ring *ring,
                   struct kap_field_buf *scratch);

/* State of a group at this node; made when missing. Who changes the state of another group than that of the message
 * asks for it here each time: a snapshot that is being taken wants to see it before. */
void *kap_node_group_state(struct kap_node *n, struct kap_group *g);
/* The group's state at a node whose batch `n` is processing. NULL: there is none. */
const void *kap_node_find_state_above(const struct kap_node *n, const struct kap_graph_node *above,
                                      const struct kap_group *g);
/* All groups with state here, in order of first appearance: uint32_t i = 0; while (kap_node_next_group(...)). */
bool kap_node_next_group(struct kap_node *n, uint32_t *i, struct kap_group **g, void **gs);

/* Messages of the group may still come from `parent`: it has state of the group, or a node above it up to the next ones that
 * end groups. */
bool kap_node_group_may_come(const struct kap_node *n, const struct kap_graph_node *parent, const struct kap_group *g);
/* Closes and frees the group's state at this node; kap_emit_delete_group() reports it to the children. */
void kap_node_forget_group(struct kap_node *n, struct kap_group *g);
/* In open(): the node gets a call of run->emitted for the output of `source`, another node of the task. A group
 * that `source` deletes is also deleted here. */
void kap_node_watch(struct kap_node *n, const struct kap_graph_node *source);
/* The output of a stream node is counted when it is needed, as its points do not pass it. */
void kap_node_update_watchers(struct kap_node *n, const struct kap_graph_node *source);

/* Steps are taken down for nodes of tasks that ask for it, from the next message that enters on; it costs a few nanoseconds a node. */
void kap_node_record_causes(struct kap_node *n, bool on);
/* valid while the message is worked off; NULL: none are known */
const struct kap_message_cause *kap_node_message_cause(const struct kap_node *n);

/* A run-time error: counted, logged with task, node, group (rate-limited, not when quiet); never stops other groups. */
void kap_node_error(struct kap_node *n, const struct kap_group *g, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* For explain: counts points that the node leaves out by design, where kap_node_run.drop_reason cannot see them. `why` is a constant. */
void kap_node_note_dropped(struct kap_node *n, size_t points, const char *why);
/* The same for a point that came out of order and is not dropped. */
void kap_node_note_late(struct kap_node *n, const char *why);
/* A failure that ends the task: it stops executing once the present message is worked off, and shows this text as its
 * error, with the node's name in front. */
void kap_node_fail(struct kap_node *n, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void kap_node_count(struct kap_node *n, size_t counter, int64_t add); /* index into run->counters */
/* The working cardinality of a node without group state that keeps groups in its own way. */
void kap_node_set_cardinality(struct kap_node *n, int64_t groups);
/* Retained memory, charged to the node from the first byte (negative: given back). */
void kap_node_charge(struct kap_node *n, int64_t bytes);
/* timer(id) at wall time at_ns on the shard's worker; setting an id again replaces it; at_ns 0 cancels. */
void kap_node_set_timer(struct kap_node *n, uint64_t id, int64_t at_ns);

/* For nodes that work with something outside their worker. Any thread may call kap_node_wake() while the node is open:
 * wake() is called soon, on the worker. */
void kap_node_wake(struct kap_node *n);
/* No other task needs this thread: it belongs to a replay or a test, or the task is being stopped. The node may
 * wait. */
bool kap_node_may_block(const struct kap_node *n);

/* For a group that the node has just got from kap_groups_get(). False: it is new, and the task has no memory for it. Its message is
 * then counted, and must be dropped. */
bool kap_node_admit_group(struct kap_node *n, const struct kap_group *g);
/* The latest time up to `until_ns` at which writes to a database of the task were refused for overload; 0: none is known. */
int64_t kap_node_find_refused_write(const struct kap_node *n, int64_t until_ns);
/* The same for the time at which points of such a database may have been waiting in Kafka. */
int64_t kap_node_find_input_lag(const struct kap_node *n, int64_t until_ns);

#endif
