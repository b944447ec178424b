/* The run time of one graph: a shard, the nodes in it and the edges between them. Private to the engine;
 * node files see it through stream/runtime/node.h.
 *
 * A node pushes a message to its children by calling them (run to completion): there is no queue inside a
 * shard. Ownership: a shard owns its nodes, their states and its groups; it holds a reference to the graph.
 * Threads: one at a time, except for counters, which are written by that one and may be read by all. */
#ifndef KAP_STREAM_RUNTIME_INSTANCE_H
#define KAP_STREAM_RUNTIME_INSTANCE_H

#include "base/heap.h"
#include "base/log.h"
#include "base/map.h"
#include "base/data/block.h"
#include "base/lock.h"
#include "stream/runtime/capture.h"
#include "stream/runtime/stats.h"
#include "stream/runtime/node.h"
#include "stream/runtime/services.h"

#include <stdatomic.h>

/* A counter with one writer. */
typedef _Atomic int64_t kap_counter;
static inline void kap_counter_add(kap_counter *c, int64_t n)
{
    atomic_store_explicit(c, atomic_load_explicit(c, memory_order_relaxed) + n, memory_order_relaxed);
}
static inline int64_t kap_counter_get(const kap_counter *c)
{
    return atomic_load_explicit(c, memory_order_relaxed);
}

struct kap_out_edge { /* one edge */
    struct kap_node *to;
    int in;            /* index of this parent at `to` */
    kap_counter count; /* points, or whole batches */
};

struct kap_group_state {
    struct kap_group *group;
    uint32_t order_index; /* place in kap_node.group_order */
    uint32_t last_save;   /* number of the last save that has it, or that it came after */
    _Alignas(8) char data[];
};

struct kap_node_timer {
    struct kap_node *node;
    uint64_t id;
    int64_t at_ns;
    uint64_t seq; /* equal times fire in the order they were set */
    size_t heap_index;
};

/* Errors are counted by kind: by the format that a node passes to kap_node_error(). */
enum { KAP_NODE_REASONS = 4 };
/* Dropped and late points are counted in the same way. A node has one array, in which the three lists begin here. */
enum {
    KAP_REASONS_ERRORS = 0,
    KAP_REASONS_DROPPED = KAP_NODE_REASONS,
    KAP_REASONS_LATE = 2 * KAP_NODE_REASONS,
    KAP_REASONS_ALL = 3 * KAP_NODE_REASONS,
};
struct kap_node_reason {
    const char *fmt; /* identifies the kind; NULL in the last place: all others */
    int64_t count;
    char *text; /* the latest one that was looked at; owned */
};

struct kap_watch;  /* watch.c */
struct kap_trace;  /* trace.h */
struct kap_saving; /* snapshot.c */

/* What every message touches stands first. */
struct kap_node {
    const struct kap_node_run *run;
    struct kap_instance *instance;
    void *state;
    struct kap_out_edge *out;
    uint32_t nout, nby_index;
    struct kap_group_state **by_index; /* groups with state, by index of the group */
    /* By the same index; 0 after each message: see stream/runtime/silent_groups.h. In the states it would cost each message a
     * cache miss. */
    uint8_t *silences;
    const struct kap_capture *capture;
    struct kap_watch *watch; /* stats nodes that count what it emits; may be NULL */
    bool has_group_states, is_open;
    bool is_progress_wanted; /* a node below acts on it */
    _Atomic bool is_woken;   /* from outside: wake() is to be called */
    kap_counter collected;   /* what entered at this node, not over an edge */
    uint32_t *group_order;   /* indices of groups + 1 in order of appearance; 0: a hole */
    uint32_t norder, cap_order, holes;
    const struct kap_graph_node *gn;
    size_t finished_parents; /* parents that are done */
    uint64_t last_search;    /* the latest one that came here: see kap_instance.search_count */
    struct kap_map *timers;
    struct kap_log_limit error_log_limit; /* log lines about errors */
    struct kap_node_reason *reasons;      /* KAP_REASONS_ALL of them; NULL: none yet */
    kap_counter errors, responses, cardinality, bytes, avg_exec_ns, cpu_ns;
    int64_t timed_ns, timed_calls; /* in the message that is being timed */
    size_t ncounters;
    kap_counter *counters;
};

struct kap_instance {
    kap_counter activity_count;      /* messages that entered and timers that fired */
    uint32_t message_count;          /* messages that entered; see timing.h */
    uint32_t last_timed, next_timed; /* see timing.h */
    bool is_timing;
    bool records_causes; /* a node wants to know the steps of messages */
    bool uses_slow_path; /* the present message is timed, followed or recovered */
    enum kap_recovery_phase recovery;
    bool is_overtaken;       /* in a recovery: a later point of the present one's series has an earlier time */
    bool overlaps_replicas;  /* see kap_buffered_input.overlaps */
    struct {                 /* in a recovery */
        int64_t position_ns; /* of the present point */
        bool is_entry_time;  /* that is the time of its entry too; else the time may be earlier */
        bool has_gap;        /* its results may differ from those before the crash, as it lacks points */
    } replay;
    int64_t complete_after_ns; /* see kap_node_gets_input_since(); 0: there is no such time */
    int64_t queried_ns;        /* of a batch task: it has had the answers of all ticks up to this time; 0: not known */
    int64_t tick_ns;           /* of a batch task: that of the answer which it processes; 0: there is none */
    int64_t incomplete_until_ns;           /* during an answer: up to this time of the data, answers may lack series */
    bool needs_checkpoint;                 /* The present answer has changed a state that must survive a crash. */
    unsigned unfinished_responses;         /* of a batch task: those that it has had only a part of so far */
    _Atomic bool has_replicas;             /* see kap_node_has_replicas() */
    bool continues_replica;                /* see kap_node_continues_replica() */
    bool hides_errors;                     /* errors are counted, and not logged */
    const struct kap_message_cause *cause; /* of the present message, while it is watched */
    struct kap_trace *trace;               /* a sample of the messages is followed; NULL: none is */
    struct kap_saving *saving;             /* a snapshot is being taken, part by part; NULL: none is */
    uint32_t save_count;                   /* that were begun */
    uint64_t search_count;                 /* for groups above a node */
    _Atomic bool has_failed;               /* a node has ended the task: see failure */
    const struct kap_point *input_point;   /* the point that is being worked off, for messages; NULL: none is */
    int64_t child_ns;                      /* what the children of the node that is being timed took */
    int64_t timing_began_ns, timing_began_cpu_ns; /* while timing */
    kap_counter bytes;                            /* charged to these nodes */
    int64_t budget_bytes;                         /* see kap_engine_limits.task_bytes (0: none) */
    struct kap_arena *scratch;
    struct kap_groups *groups;
    const struct kap_services *services;
    struct kap_node *nodes; /* in the order of the graph */
    size_t n;
    struct kap_graph *graph;
    struct kap_str task;
    struct kap_str run; /* revision of the enabled task, or replay; set by the creator of the shard; borrowed */
    struct kap_heap timers;
    uint64_t timer_seq;
    void (*on_timers_changed)(struct kap_instance *s, void *ctx); /* the earliest timer changed */
    void *timers_ctx;
    /* Points that came for the stream node, where an index keeps them from it; NULL: they pass it. */
    int64_t (*count_stream_points)(void *ctx);
    /* See the functions of these names in node.h. NULL: no engine runs the shard. */
    bool (*admit_group)(void *ctx, const struct kap_group *g);
    int64_t (*find_refused_write)(void *ctx, int64_t until_ns);
    int64_t (*find_input_lag)(void *ctx, int64_t until_ns);
    void *engine_task;          /* the `ctx` of these three */
    uint32_t initial_groups;    /* their number when silent ones were first looked for */
    kap_counter silent_groups;  /* see struct kap_task_stats */
    struct kap_error *failure;  /* the first of kap_node_fail(); NULL until then */
    int64_t backfilled_from_ns; /* its state has points that were read from InfluxDB, from then on; 0: none */
    /* Calls from outside. While a worker runs the shard, `call_in` asks it to call kap_instance_wake(), once. */
    kap_mutex wake_lock;
    void (*request_wake)(void *ctx);
    void *wake_ctx;
    bool is_wake_requested;
    bool is_live; /* A worker runs it, or has run it. */
};

/* Makes the nodes of a graph and opens them, parents first. On failure nothing is left open. */
enum kap_status kap_instance_new(struct kap_graph *g, struct kap_str task, const struct kap_services *services,
                                 struct kap_instance **ret, struct kap_error *err);
int64_t kap_pin_time(int64_t time_ns);                    /* see kap_pinned_time(); returns the value before */
void kap_pin_entry(int64_t time_ns, bool is_resubmitted); /* the same, for points: see kap_points_are_resubmitted() */
void kap_instance_set_recovery(struct kap_instance *s, enum kap_recovery_phase phase, bool is_overtaken);
/* Closes all groups and nodes, children first. NULL is fine. */
void kap_instance_free(struct kap_instance *s);
struct kap_node *kap_instance_find_node(struct kap_instance *s, const char *name); /* NULL: none of that name */

static inline bool kap_instance_has_failed(const struct kap_instance *s)
{
    return atomic_load_explicit(&s->has_failed, memory_order_relaxed);
}

/* The group at that place in the order; NULL: a hole. */
static inline struct kap_group_state *kap_node_group_at(const struct kap_node *n, uint32_t index)
{
    return n->group_order[index] ? n->by_index[n->group_order[index] - 1] : NULL;
}
bool kap_node_has_group(const struct kap_node *n, const struct kap_group *g);
/* State of a group, NULL when there is none yet; closes and forgets it. */
void *kap_node_find_state(const struct kap_node *n, const struct kap_group *g);
void kap_node_forget_group(struct kap_node *n, struct kap_group *g);

/* One message enters; the scratch arena is reset when it has been worked off. */
void kap_instance_point(struct kap_instance *s, struct kap_node *to, const struct kap_point *p);
/* A point comes over an edge. */
void kap_node_deliver(struct kap_node *to, const struct kap_point *p, int in);
void kap_instance_batch(struct kap_instance *s, struct kap_node *to, const struct kap_batch *b);
/* A batch without a group: it gets that of its tags, and of its name when it asks for it. */
void kap_instance_block(struct kap_instance *s, struct kap_node *to, const struct kap_block *b);
void kap_instance_barrier(struct kap_instance *s, struct kap_node *to, const struct kap_barrier *b);
void kap_instance_end_response(struct kap_instance *s, struct kap_node *query,
                               int64_t time_ns); /* see kap_node_run.end_response */
void kap_instance_progress(struct kap_instance *s, struct kap_node *from, const struct kap_progress *p);
void kap_instance_delete_group(struct kap_instance *s, struct kap_node *to, struct kap_group *g);
/* The same from all parents of the node. */
void kap_instance_end_group(struct kap_instance *s, struct kap_node *to, struct kap_group *g);
void kap_instance_finish(struct kap_instance *s); /* the data has ended */
void kap_instance_drain(struct kap_instance *s);  /* the task is being stopped, but its data continue */

/* A worker begins to run the shard, or (call_in NULL) does so no more. */
void kap_instance_attach(struct kap_instance *s, void (*request_wake)(void *ctx), void *ctx);
/* Lets the nodes know that were called from outside. */
void kap_instance_wake(struct kap_instance *s);

/* Timers that are due; returns the time of the next one, 0: none. */
int64_t kap_instance_fire_timers(struct kap_instance *s, int64_t now_ns);
int64_t kap_instance_next_timer(const struct kap_instance *s);
/* The wall clock was set back by so much: timers keep the time that is left. Nodes find their own notes of it in the future. */
void kap_instance_clock_set_back(struct kap_instance *s, int64_t by_ns);

/* Statistics, from any thread while the shard lives. Owned: kap_task_stats_done(). */
void kap_instance_stats(const struct kap_instance *s, struct kap_task_stats *ret);

/* A snapshot of all nodes' state, and its way back into a fresh shard of the same graph. It may be taken in parts,
 * with messages worked off in between: what comes out is the state at the beginning, because a group's state that is
 * about to change is saved before it does. Nothing comes out when no node has state to keep. */
/* all at once; may wait for nodes; nothing once it failed */
void kap_instance_save(struct kap_instance *s, struct kap_buf *out);
bool kap_instance_save_ready(struct kap_instance *s); /* false: not yet, ask again */
void kap_instance_save_begin(struct kap_instance *s); /* gives up one that is not finished */
/* Appends groups until `budget_ns` have passed (at least one). True: all of them are saved. */
bool kap_instance_save_part(struct kap_instance *s, int64_t budget_ns, struct kap_buf *out);
void kap_instance_save_end(struct kap_instance *s); /* finished or not */
/* Before a group's state changes while a snapshot is being taken. */
void kap_saving_touch(struct kap_node *n, struct kap_group_state *gs);
/* `changed`: the snapshot is of another form of the task; only nodes that are the same, with all above them, take their
 * state. */
enum kap_status kap_instance_load(struct kap_instance *s, struct kap_str data, bool changed, struct kap_error *err);
void kap_instance_lose_past(struct kap_instance *s, const struct kap_lost_past *lost); /* see kap_node_run.lost_past */

/* Calls the nodes that watch `n`. */
void kap_watch_emitted(struct kap_node *n, struct kap_group *g, int64_t points);
void kap_watch_forget(struct kap_node *n, struct kap_group *g);
void kap_watch_free(struct kap_node *n);

#endif
