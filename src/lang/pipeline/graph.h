/* The graph that a script describes: nodes, edges, properties. Read-only once built and checked; a running
 * task keeps a reference. Ownership: shared, counted; the graph's arena owns nodes, configs, expressions.
 * Threads: built by one, then read by all. */
#ifndef KAP_LANG_PIPELINE_GRAPH_H
#define KAP_LANG_PIPELINE_GRAPH_H

#include "lang/pipeline/descriptor.h"

struct kap_buf;
struct kap_handler_type; /* lang/pipeline/handler.h */
struct kap_graph_owned;
struct kap_plan; /* stream/runtime/plan.h */

enum kap_task_type { KAP_TASK_STREAM, KAP_TASK_BATCH, KAP_TASK_INVALID };

/* What the configuration sets for nodes whose script says nothing. Zero: as Kapacitor behaves. */
struct kap_node_defaults {
    int64_t max_point_age_ns; /* maxAge() of from */
    bool keep_level_on_error; /* keepLevelOnError() of alert */
    bool fill_absent_counts;  /* fillAbsent() of query */
    /* The [[prometheus]] sections, for queryProm; borrowed. See lang/pipeline/prometheus_store.h. */
    const struct kap_prometheus_store *prometheus;
    size_t nprometheus;
};

/* What scripts may use. Lists end with NULL; handlers may be NULL. */
struct kap_registry {
    const struct kap_node_type *const *nodes;
    const struct kap_handler_type *const *handlers;
    /* @name(): a UDF's type, valid until the process ends; NULL: no such UDF. The function may be NULL. */
    const struct kap_node_type *(*udf)(void *ctx, struct kap_str name);
    void *ctx;
    struct kap_node_defaults defaults;
};

struct kap_graph_handler { /* an inline handler of an alert node */
    const struct kap_handler_type *type;
    void *options; /* type->options_size bytes, in the graph's arena */
};

/* A call that left more than the value of a member: its arguments are kept, for JSON, until kap_graph_settle(). Those of a UDF's
 * options stay. */
struct kap_graph_call {
    struct kap_graph_call *next; /* in order of the script */
    int handler;                 /* index of the handler it was made on; -1: the node */
    const struct kap_prop *prop; /* NULL: the method that made the node or the handler */
    const struct kap_arg *args;  /* without their places (kap_arg.at) */
    size_t nargs;
};

struct kap_graph_node {
    const struct kap_node_type *type;
    struct kap_graph *graph;
    int id;           /* running number of links in script order: a node with n parents takes n */
    size_t index;     /* in graph->nodes */
    const char *name; /* kind + id: "window2" */
    void *config;
    bool quiet;                      /* .quiet() */
    int line, character;             /* of the call that made it, from 1; 0: no script did */
    enum kap_edge edge;              /* what it provides here: STREAM, BATCH or NONE */
    struct kap_graph_node **parents; /* in order of linking */
    size_t nparents;
    struct kap_graph_node **children;
    size_t nchildren;
    struct kap_graph_handler *handlers;
    size_t nhandlers;
    struct kap_graph_call *calls, **calls_end;
    uint64_t lineage; /* once it is settled: see lang/pipeline/json.h */
};

struct kap_dbrp {
    struct kap_str db, rp;
};

struct kap_deadman { /* the [deadman] section of the configuration */
    int64_t interval_ns;
    double threshold;
    struct kap_str id, message; /* with NODE_NAME and INTERVAL to be replaced */
    bool global;                /* every task gets a deadman at its source */
};

struct kap_graph {
    enum kap_task_type type;
    struct kap_graph_node **nodes; /* in the order they were made; ids have gaps (see above) */
    size_t n;
    int next_id;
    const struct kap_registry *registry;
    struct kap_deadman deadman; /* defaults that deadman() uses */
    struct kap_node_defaults defaults;
    struct kap_dbrp *dbrps; /* what the task reads: of dbrp statements, else as it was defined */
    size_t ndbrps;
    struct kap_arena *arena;
    struct kap_arena *draft;                        /* what is of no use to a task that runs; NULL: it is settled */
    struct kap_graph_owned *owned, *owned_by_draft; /* see kap_graph_own() */
    struct kap_plan *plan; /* by index of the node; NULL: it has not run yet. See stream/runtime/plan.h */
    uint32_t refs;         /* use the functions */
};

struct kap_graph *kap_graph_new(enum kap_task_type type);
struct kap_graph *kap_graph_new_for(enum kap_task_type type, size_t bytes); /* that it will take, about */
struct kap_graph *kap_graph_ref(struct kap_graph *g);
void kap_graph_unref(struct kap_graph *g); /* NULL is fine */
/* Says what the task reads; copied. */
void kap_graph_set_dbrps(struct kap_graph *g, const struct kap_dbrp *dbrps, size_t n);
/* Keeps `p` until the graph goes: free_fn(p) is called then. */
void kap_graph_own(struct kap_graph *g, void *p, void (*free_fn)(void *p));
void kap_graph_own_draft(struct kap_graph *g, void *p, void (*free_fn)(void *p)); /* until it is settled */
/* Its JSON is not needed any more: records the lineage of each node and frees the draft. There may be thousands of
 * tasks. */
void kap_graph_settle(struct kap_graph *g);
/* More nodes than any task has; keeps a script within its size limit from making millions. */
#define KAP_GRAPH_NODES 10000
enum kap_status kap_graph_check_size(size_t nodes, struct kap_error *err);
/* Adds a node below `parent` (NULL: a root), config zeroed and init()ed; checks edge types. */
enum kap_status kap_graph_add(struct kap_graph *g, struct kap_graph_node *parent, const struct kap_node_type *type,
                              struct kap_graph_node **ret, struct kap_error *err);
/* Makes `parent` one more parent of `child`, which gets a new id and name by it (as in the reference). */
enum kap_status kap_graph_link(struct kap_graph_node *parent, struct kap_graph_node *child, struct kap_error *err);
/* Adds an inline handler to an alert node, options zeroed and init()ed. */
struct kap_graph_handler *kap_graph_add_handler(struct kap_graph_node *node, const struct kap_handler_type *type);
/* Runs every node's check(), parents before children. `failed` (may be NULL) is the node that did not pass. */
enum kap_status kap_graph_check(const struct kap_graph *g, const struct kap_graph_node **failed, struct kap_error *err);
/* The nodes, parents before children, in the order in which the reference lists them (DOT, statistics).
 * Owned array of g->n borrowed nodes. */
const struct kap_graph_node **kap_graph_sorted(const struct kap_graph *g) __attribute__((malloc));
/* The type of a kind in the registry, e.g. "noop" for composite methods; NULL: none. */
const struct kap_node_type *kap_registry_find_kind(const struct kap_registry *r, const char *kind);
/* How messages name a node's type: "*pipeline.FromNode". */
void kap_graph_add_type_name(struct kap_buf *b, const struct kap_node_type *type);

#endif
