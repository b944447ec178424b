/* Descriptors: what a node, a handler or a config section offers, as data. One table drives the TICKscript binding,
 * validation and its messages, the formatter, DOT and JSON, the config section with environment overrides and redaction,
 * the handler-file options, and the generated reference pages.
 * Ownership: descriptors are constants. A config struct (config_size bytes, zeroed, then init()) lives in the arena of
 * the graph that holds it and is read-only after check(). Threads: read-only. */
#ifndef KAP_LANG_PIPELINE_DESCRIPTOR_H
#define KAP_LANG_PIPELINE_DESCRIPTOR_H

#include "base/arena.h"
#include "base/error.h"
#include "base/data/value.h"
#include "lang/lambda/expr.h"

struct kap_graph;
struct kap_graph_node;

/* A value that a script hands to a method: literals, lambdas, nodes, stars, lists. */
enum kap_arg_kind {
    KAP_ARG_VALUE,  /* value: FLOAT INT STRING BOOL DURATION REGEX */
    KAP_ARG_LAMBDA, /* lambda: resolved body */
    KAP_ARG_NODE,   /* node */
    KAP_ARG_STAR,
    KAP_ARG_LIST,  /* list[nlist]; a list given to a variadic method is expanded before it arrives */
    KAP_ARG_FIELD, /* a "reference" used as an argument (an error with a hint in most places) */
    KAP_ARG_TIME,  /* time(every[, offset]) of groupBy: value is the interval (DURATION), offset_ns the offset */
};
struct kap_arg {
    enum kap_arg_kind kind;
    struct kap_value value;
    const struct kap_expr *lambda;
    struct kap_graph_node *node;
    const struct kap_arg *list;
    size_t nlist;
    int64_t offset_ns;         /* KAP_ARG_TIME */
    const struct kap_expr *at; /* where it stands in the script, for messages; may be NULL */
};

struct kap_strings { /* a list of strings in the graph's arena */
    struct kap_str *v;
    size_t n;
};

enum kap_prop_kind {
    KAP_PROP_END,
    KAP_PROP_INT,         /* int64_t */
    KAP_PROP_FLOAT,       /* double; an int literal is accepted where the reference does */
    KAP_PROP_STRING,      /* struct kap_str */
    KAP_PROP_BOOL,        /* bool, one argument */
    KAP_PROP_FLAG,        /* bool, no argument: true */
    KAP_PROP_DURATION,    /* int64_t ns */
    KAP_PROP_LAMBDA,      /* const struct kap_expr * */
    KAP_PROP_STRINGS,     /* struct kap_strings: variadic, replaces */
    KAP_PROP_STRINGS_ADD, /* struct kap_strings: one or more, appended at each call */
    KAP_PROP_CALL,        /* set(): anything else */
    KAP_PROP_VALUES, /* values of `types`; no member, each call is kept (struct kap_graph_call): options of a UDF */
};

struct kap_prop {
    enum kap_prop_kind kind;
    bool secret;      /* redacted when shown */
    bool sensitive;   /* may hold credentials: the API returns it, but the audit and the history hide it */
    bool from_file;   /* of a configuration's table: its entries may stand in a file of their own, as secrets do */
    bool is_template; /* its texts are templates, checked when the object is */
    bool keeps_final_newline; /* a text of many lines: the line end after the last one is part of it */
    const char *name;         /* TICKscript spelling: "stateChangesOnly" */
    const char *option;       /* config / handler-file spelling: "state-changes-only"; NULL: not an option */
    size_t offset;            /* of the member in the config struct */
    const char *doc;          /* one sentence */
    const char *sample; /* of a configuration's key: the sample sets it to this TOML; NULL: it shows the default */
    /* Of a string or a list of strings: values that begin with this name files that the server reads
     * (lang/pipeline/host.h). "": all values do. NULL: none does. */
    const char *path_prefix;
    /* KAP_PROP_CALL: e.g. "(key string, value string)" for messages and docs; KAP_PROP_STRINGS_ADD: each call takes one */
    const char *signature;
    const enum kap_type *types; /* KAP_PROP_VALUES: of the arguments */
    size_t ntypes;
    /* KAP_PROP_CALL: `member` is what stands at `offset` of the object's config struct (0: the struct), memory comes from
     * `arena`. From a table of a file it is called with (key, value) for each entry. */
    enum kap_status (*set)(void *member, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                           struct kap_error *err);
};

/* The text that is meant by one of a file, the environment or a request. Secrets that were written by `echo`, and blocks of
 * YAML and TOML, end with a line end that is no part of them. */
static inline struct kap_str kap_prop_text(const struct kap_prop *p, struct kap_str s, struct kap_arena *arena)
{
    struct kap_str trimmed = s;
    while (!p->keeps_final_newline && trimmed.n &&
           (trimmed.p[trimmed.n - 1] == '\n' || trimmed.p[trimmed.n - 1] == '\r'))
        trimmed.n--;
    return trimmed.n < s.n ? kap_arena_str(arena, trimmed) : s;
}

/* It has no member of its own: its calls are what there is of it. */
static inline bool kap_prop_is_call(const struct kap_prop *p)
{
    return p->kind == KAP_PROP_CALL || p->kind == KAP_PROP_VALUES;
}

/* Its values must be in no record. Of a table, such as headers, the keys may be. */
static inline bool kap_prop_is_hidden(const struct kap_prop *p)
{
    return p->secret || p->sensitive;
}

#define KAP_PROP_AT(k, type, member, tick, opt, text) \
    { \
        .kind = KAP_PROP_##k, .name = (tick), .option = (opt), .offset = offsetof(type, member), .doc = (text) \
    }

/* An option that names files of the server. */
#define KAP_PROP_PATH(k, type, member, opt, text) \
    { \
        .kind = KAP_PROP_##k, .option = (opt), .offset = offsetof(type, member), .doc = (text), .path_prefix = "" \
    }

enum kap_edge {
    KAP_EDGE_NONE,
    KAP_EDGE_STREAM,
    KAP_EDGE_BATCH,
    KAP_EDGE_ANY,  /* wants: either; provides: one of them, it is not known here which */
    KAP_EDGE_SAME, /* provides: what its parent provides */
};

struct kap_node_run; /* stream/runtime/node.h */

/* Which nodes a chain method may be called on. The sources "stream" and "batch", and sinks (no_children), know few. */
enum kap_below {
    KAP_BELOW_CHAIN,  /* ordinary nodes, not sources and sinks */
    KAP_BELOW_SOURCE, /* only the source that provides what this one wants (from, query) */
    KAP_BELOW_ANY,    /* every node, sources and sinks too (stats, deadman) */
};

struct kap_node_type {
    const char *name;  /* TICKscript chain method: "httpOut"; NULL: not for scripts ("noop") */
    const char *kind;  /* node IDs, statistics, DOT: "http_out"; the sources are "stream" and "batch" */
    const char *shown; /* in messages: "HTTPOutNode"; NULL: name with a capital letter and "Node": "FromNode" */
    enum kap_below below;
    bool repeatable;       /* KAP_BELOW_SOURCE: may be called on its own type as well (from) */
    const char *doc;       /* one paragraph */
    const char *signature; /* of the chain method: "(endpoint string)" */
    enum kap_edge wants, provides;
    size_t config_size;
    void (*init)(void *config); /* defaults; may be NULL */
    /* The chain method's own arguments; NULL: takes none. `node` is already linked to the node it was called on;
     * additional parents (join, union) are added with kap_graph_link(). */
    enum kap_status (*args)(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                            const struct kap_arg *args, size_t nargs, struct kap_error *err);
    const struct kap_prop *props; /* ends with KAP_PROP_END; NULL: none */
    bool has_handlers;            /* alert: handler types are properties as well */
    bool no_children;             /* influxDBOut, kapacitorLoopback */
    bool accepts_any_option;      /* accepts any option: a UDF that only the server knows */
    bool uses_host;               /* runs a program: who defines it needs the right to that */
    bool survives_edits;          /* Its lineage has only its arguments, and neither properties nor parents. */
    /* Composite methods (deadman): build nodes below `parent` and return the node that the script continues with. */
    enum kap_status (*expand)(struct kap_graph_node *parent, const struct kap_arg *args, size_t nargs,
                              struct kap_graph_node **ret, struct kap_error *err);
    enum kap_status (*check)(const struct kap_graph_node *node, struct kap_error *err); /* at define; may be NULL */
    /* What the definition accepts, as in the reference, although enabling the task will fail: becomes a warning;
     * may be NULL. */
    enum kap_status (*precheck)(const struct kap_graph_node *node, struct kap_error *err);
    const struct kap_node_run *run; /* NULL: built away by expand() */
};

#endif
