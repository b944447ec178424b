/* The graph of a task: the nodes that its TICKscript creates, their settings, and the edges along which data flow from
 * parents to children. kap_tick_eval() builds it. It only describes the task; stream/runtime runs it.
 *
 * What is needed only to evaluate the script and to print the graph as JSON is kept in a separate arena, the "draft".
 * Settling the graph frees the draft.
 *
 * Ownership: a graph is reference-counted, and a running task holds a reference. Its arena owns the nodes, their config
 * structs and their expressions. Threads: one thread builds and checks the graph, and after that any thread may read
 * it. */
#ifndef KAP_LANG_PIPELINE_GRAPH_H
#define KAP_LANG_PIPELINE_GRAPH_H

#include "lang/pipeline/descriptor.h"

struct kap_buf;
struct kap_handler_type; /* lang/pipeline/handler.h */
struct kap_graph_owned;
struct kap_plan; /* stream/runtime/plan.h */

/* Whether a task processes incoming points (stream) or the results of periodic queries (batch). */
enum kap_task_type { KAP_TASK_STREAM, KAP_TASK_BATCH, KAP_TASK_INVALID };

/* The settings of the configuration that nodes read. */
struct kap_node_defaults {
    /* Groups without data for this long are deleted. With 0 they are kept. */
    int64_t forget_groups_ns;
    /* The [[prometheus]] sections (lang/pipeline/prometheus_store.h), for `queryProm` nodes. They are borrowed. */
    const struct kap_prometheus_store *prometheus;
    size_t nprometheus;
};

/* The types of nodes and handlers that scripts may use. Both lists are terminated by NULL, and `handlers` may be
 * NULL. */
struct kap_registry {
    const struct kap_node_type *const *nodes;
    const struct kap_handler_type *const *handlers;
    /* Returns the node type of the user-defined function (UDF) that scripts call as @name(), or NULL if there is none.
     * The type is valid until the process ends. The function pointer may be NULL. */
    const struct kap_node_type *(*udf)(void *ctx, struct kap_str name);
    /* Passed to udf(). */
    void *ctx;
    struct kap_node_defaults defaults;
};

struct kap_graph_handler { /* A handler that the script attaches to an alert node, as in .slack(). */
    const struct kap_handler_type *type;
    void *options; /* The options struct, `type->options_size` bytes in the graph's arena. */
};

/* A recorded method call, unless it sets a secret. Calls are kept for the JSON output and the validation
 * until kap_graph_settle(). Those that set options of a UDF are kept as long as the graph. */
struct kap_graph_call {
    /* The node's next call, in the order of the script. */
    struct kap_graph_call *next;
    /* Index of the handler that the call was made on. It is negative for the node itself. */
    int handler;
    /* The property that was set, or NULL for the method that created the node or handler. */
    const struct kap_prop *prop;
    /* The arguments. Their `at` must not be used, as the parsed script may have been freed. */
    const struct kap_arg *args;
    size_t nargs;
};

/* One node of a graph. */
struct kap_graph_node {
    const struct kap_node_type *type;
    struct kap_graph *graph;
    /* Number of the node, assigned in the order of the script. Each link to a parent takes a new number, so a node with
     * n parents uses up n. */
    int id;
    /* Index in `graph->nodes`. */
    size_t index;
    /* The type's `kind` followed by `id`, such as "window2". */
    const char *name;
    /* The node's settings, in a struct that `type` describes. */
    void *config;
    /* The script called .quiet(), which suppresses the node's error messages. */
    bool quiet;
    /* Position of the call that created the node, counted from 1. Both are 0 if no script created it. */
    int line, character;
    /* What this node emits: KAP_EDGE_STREAM, KAP_EDGE_BATCH or KAP_EDGE_NONE. */
    enum kap_edge edge;
    /* The parents, in the order in which they were linked. */
    struct kap_graph_node **parents;
    size_t nparents;
    struct kap_graph_node **children;
    size_t nchildren;
    /* For a `stats` node, which has no parents, the node whose output it counts. Otherwise NULL. */
    const struct kap_graph_node *watched;
    struct kap_graph_handler *handlers;
    size_t nhandlers;
    /* The list of recorded calls, and the link at which the next one is appended. */
    struct kap_graph_call *calls, **calls_end;
    /* A hash of the node's type and settings and of its parents' lineages, which matches saved states to nodes
     * (json.h). It is set when the graph is settled. */
    uint64_t lineage;
};

/* An InfluxDB database and retention policy. */
struct kap_dbrp {
    struct kap_str db, rp;
};

/* The [deadman] section of the configuration. A deadman alerts when at most `threshold` points arrive per interval. */
struct kap_deadman {
    int64_t interval_ns;
    double threshold;
    struct kap_str id, message; /* Templates for the alert. The words NODE_NAME and INTERVAL in them are replaced. */
    bool global;                /* Every task gets a deadman at its source node. */
};

struct kap_graph {
    enum kap_task_type type;
    /* The `n` nodes in the order of their creation. An index is not an `id`, as IDs have gaps. */
    struct kap_graph_node **nodes;
    size_t n;
    /* The next unused `id` for a node. */
    int next_id;
    const struct kap_registry *registry;
    /* The defaults for deadman(). */
    struct kap_deadman deadman;
    struct kap_node_defaults defaults;
    /* The databases that the task reads, from the script's dbrp statements or else from the task's definition. */
    struct kap_dbrp *dbrps;
    size_t ndbrps;
    struct kap_arena *arena;
    /* The arena for data that a running task does not need. NULL once the graph is settled. */
    struct kap_arena *draft;
    /* Objects to be freed with the graph, and objects to be freed with the draft. */
    struct kap_graph_owned *owned, *owned_by_draft;
    /* The execution plan of each node (stream/runtime/plan.h), by its `index`. NULL until the graph first runs. */
    struct kap_plan *plan;
    /* Reference count. Change it only with kap_graph_ref() and kap_graph_unref(). */
    uint32_t refs;
};

/* Returns an empty graph with one reference. */
struct kap_graph *kap_graph_new(enum kap_task_type type);
/* Like kap_graph_new(), with an estimate of the arena's size. */
struct kap_graph *kap_graph_new_for(enum kap_task_type type, size_t bytes);
struct kap_graph *kap_graph_ref(struct kap_graph *g);
void kap_graph_unref(struct kap_graph *g); /* Accepts NULL. */
/* Sets the databases that the task reads. The array and its strings are copied. */
void kap_graph_set_dbrps(struct kap_graph *g, const struct kap_dbrp *dbrps, size_t n);
/* Makes the graph the owner of `p`, so that free_fn(p) is called when the graph is freed. */
void kap_graph_own(struct kap_graph *g, void *p, void (*free_fn)(void *p));
/* Like kap_graph_own(), but `p` is already freed when the graph is settled. */
void kap_graph_own_draft(struct kap_graph *g, void *p, void (*free_fn)(void *p));
/* Computes the lineage of each node and frees the draft, to save memory when there are thousands of tasks. After this
 * the graph cannot be written as JSON. Does nothing if the graph is already settled. */
void kap_graph_settle(struct kap_graph *g);
/* Maximum number of nodes, far more than a real task has. A script within its size limit could otherwise create
 * millions. */
#define KAP_GRAPH_NODES 10000
/* Fails with KAP_ELIMIT if `nodes` exceeds KAP_GRAPH_NODES. */
enum kap_status kap_graph_check_size(size_t nodes, struct kap_error *err);
/* Adds a node with default settings below `parent`, or a root if that is NULL. Fails if the graph is full, or if the
 * type does not accept the kind of data that the parent emits. */
enum kap_status kap_graph_add(struct kap_graph *g, struct kap_graph_node *parent, const struct kap_node_type *type,
                              struct kap_graph_node **ret, struct kap_error *err);
/* Adds `parent` to the parents of `child`, which must have no children yet. As in Kapacitor 1.5.7, `child` gets a new
 * ID and name. */
enum kap_status kap_graph_link(struct kap_graph_node *parent, struct kap_graph_node *child, struct kap_error *err);
/* Adds a handler with default options to an alert node. The result is valid until the node gets another handler. */
struct kap_graph_handler *kap_graph_add_handler(struct kap_graph_node *node, const struct kap_handler_type *type);
/* Calls check() of every node, parents before children, and stops at the first error. The node that failed is stored in
 * `failed`, unless that is NULL. */
enum kap_status kap_graph_check(const struct kap_graph *g, const struct kap_graph_node **failed, struct kap_error *err);
/* Returns the `g->n` nodes with parents before children, in the order in which Kapacitor 1.5.7 lists them in DOT and
 * statistics. The caller frees the array, but not the nodes. */
const struct kap_graph_node **kap_graph_sorted(const struct kap_graph *g) __attribute__((malloc));
/* Returns the node type with this `kind`, or NULL. It also finds types that scripts cannot name, such as "noop". */
const struct kap_node_type *kap_registry_find_kind(const struct kap_registry *r, const char *kind);
/* Appends the name that messages use for a node type, such as "*pipeline.FromNode". */
void kap_graph_add_type_name(struct kap_buf *b, const struct kap_node_type *type);

#endif
