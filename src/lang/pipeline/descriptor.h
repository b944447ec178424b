/* Descriptors are constant tables that describe a type of node (struct kap_node_type) and the settings of a node, an
 * alert handler or a configuration section (struct kap_prop). Each setting, called a property, is a member of a plain C
 * struct, the "config struct". The same tables drive the evaluation of TICKscript, validation and its messages, the
 * formatter, DOT and JSON output, configuration sections with environment overrides and redaction, handler files, and
 * the generated reference pages.
 *
 * In TICKscript a chain method creates a node below another one, and a property method configures it:
 *   stream|window().period(10s)
 *
 * A UDF (user-defined function) is a node that an external program implements.
 *
 * Ownership: descriptors are constants. A node's config struct lives in the arena of its graph. It is zeroed, passed to
 * init(), and read-only after check(). Threads: everything here is read-only. */
#ifndef KAP_LANG_PIPELINE_DESCRIPTOR_H
#define KAP_LANG_PIPELINE_DESCRIPTOR_H

#include "base/memory/arena.h"
#include "base/error.h"
#include "base/data/value.h"
#include "lang/lambda/expr.h"

struct kap_graph;
struct kap_graph_node;

/* The kinds of argument that a script can pass to a method. */
enum kap_arg_kind {
    /* A float, int, string, bool, duration or regex, in `value`. */
    KAP_ARG_VALUE,
    /* A lambda expression, in `lambda`. */
    KAP_ARG_LAMBDA,
    /* Another node of the graph, in `node`. */
    KAP_ARG_NODE,
    /* The wildcard *, as in groupBy(*). */
    KAP_ARG_STAR,
    /* A list, in `list`. A list that is the only argument of a method is replaced by its items before the method is
     * called. */
    KAP_ARG_LIST,
    /* A field reference in double quotes. Most methods reject it, with a hint to use single quotes. */
    KAP_ARG_FIELD,
    /* The time(interval[, offset]) of groupBy(). The interval is in `value`, and the offset in `offset_ns`. */
    KAP_ARG_TIME,
};

/* One evaluated argument of a method call. `kind` says which members are set. */
struct kap_arg {
    enum kap_arg_kind kind;
    struct kap_value value;
    /* The body of the lambda, with variables replaced by their values. */
    const struct kap_expr *lambda;
    struct kap_graph_node *node;
    const struct kap_arg *list;
    size_t nlist;
    /* The offset of a KAP_ARG_TIME. */
    int64_t offset_ns;
    /* The argument's expression in the script, which gives messages a position. May be NULL. */
    const struct kap_expr *at;
};

struct kap_strings { /* A list of strings, allocated in the arena of the struct that contains it. */
    struct kap_str *v;
    size_t n;
};

/* The C type of a property's member, and the arguments that set it. */
enum kap_prop_kind {
    /* Terminates a table of properties. */
    KAP_PROP_END,
    /* An int64_t. */
    KAP_PROP_INT,
    /* A double. A script must pass a float, and an int literal is an error. */
    KAP_PROP_FLOAT,
    /* A struct kap_str. */
    KAP_PROP_STRING,
    /* A bool, set by one argument. */
    KAP_PROP_BOOL,
    /* A bool. The method takes no argument and sets it to true. */
    KAP_PROP_FLAG,
    /* An int64_t, in nanoseconds. */
    KAP_PROP_DURATION,
    /* A const struct kap_expr *. */
    KAP_PROP_LAMBDA,
    /* A struct kap_strings. Each call replaces the list by its arguments. */
    KAP_PROP_STRINGS,
    /* A struct kap_strings. Each call appends its arguments to the list. */
    KAP_PROP_STRINGS_ADD,
    /* Any other type. The property's set() function stores the arguments. */
    KAP_PROP_CALL,
    /* An option of a UDF, with arguments of `types`. It has no member; each call is recorded as a struct
     * kap_graph_call. */
    KAP_PROP_VALUES,
};

/* Describes one property: its names, and where and how its value is stored in the config struct. */
struct kap_prop {
    enum kap_prop_kind kind;
    /* The value is redacted wherever it is shown. */
    bool secret;
    /* The value may contain credentials. The API returns it, but the audit log and the history hide it. */
    bool sensitive;
    /* The property is a table in the configuration whose entries may be read from a separate file, as secrets may. */
    bool from_file;
    /* The strings are templates, which are checked together with the object and rendered by the handler itself. */
    bool is_template;
    /* The value is a multi-line text, so kap_prop_text() keeps its final newline. */
    bool keeps_final_newline;
    /* Name in TICKscript, such as "stateChangesOnly". NULL if scripts cannot set the property. */
    const char *name;
    /* Key in the configuration or a handler file, such as "state-changes-only". NULL if files cannot set the
     * property. */
    const char *option;
    /* Offset of the member in the config struct. */
    size_t offset;
    /* One sentence of documentation. */
    const char *doc;
    /* The TOML value that the sample configuration gives this key. If NULL, the sample shows the default. */
    const char *sample;
    /* For a string or a list of strings: values with this prefix are paths of files that the server reads, which needs
     * a permission (lang/pipeline/host.h). With "" every value is a path, and with NULL none is. */
    const char *path_prefix;
    /* For KAP_PROP_CALL, the parameter list for messages and documentation, such as "(key string, value string)". A
     * KAP_PROP_STRINGS_ADD that has a signature takes exactly one string per call. */
    const char *signature;
    /* For KAP_PROP_VALUES, the type of each argument. */
    const enum kap_type *types;
    size_t ntypes;
    /* For KAP_PROP_CALL, stores the arguments of one call. `member` points at `offset` in the config struct, so with
     * offset 0 it is the whole struct. Memory comes from `arena`. For a table in a file it is called with (key, value)
     * for each entry. */
    enum kap_status (*set)(void *member, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                           struct kap_error *err);
};

/* Returns the value `s` from a file, the environment or a request without trailing newlines, unless the property keeps
 * them. Secrets written by `echo`, and blocks of YAML and TOML, end with a newline that is not meant as part of the
 * value. A shortened string is copied to `arena`. */
static inline struct kap_str kap_prop_text(const struct kap_prop *p, struct kap_str s, struct kap_arena *arena)
{
    struct kap_str trimmed = s;
    while (!p->keeps_final_newline && trimmed.n &&
           (trimmed.p[trimmed.n - 1] == '\n' || trimmed.p[trimmed.n - 1] == '\r'))
        trimmed.n--;
    return trimmed.n < s.n ? kap_arena_str(arena, trimmed) : s;
}

/* Returns true if the value cannot be read from a member of known type, so that only the recorded calls describe it. */
static inline bool kap_prop_is_call(const struct kap_prop *p)
{
    return p->kind == KAP_PROP_CALL || p->kind == KAP_PROP_VALUES;
}

/* Returns true if the values must not appear in the audit log or the history. The keys of a table, such as headers, may
 * appear. */
static inline bool kap_prop_is_hidden(const struct kap_prop *p)
{
    return p->secret || p->sensitive;
}

/* Initializer for a property of kind KAP_PROP_`k` that is stored in `member` of the struct `type`. `tick` is its name
 * in scripts, `opt` its key in files, and `text` its documentation. */
#define KAP_PROP_AT(k, type, member, tick, opt, text) \
    { \
        .kind = KAP_PROP_##k, .name = (tick), .option = (opt), .offset = offsetof(type, member), .doc = (text) \
    }

/* Initializer for a file option whose values are paths on the server. */
#define KAP_PROP_PATH(k, type, member, opt, text) \
    { \
        .kind = KAP_PROP_##k, .option = (opt), .offset = offsetof(type, member), .doc = (text), .path_prefix = "" \
    }

/* The kind of data that passes from a node to its children: single points (stream) or batches of points. */
enum kap_edge {
    KAP_EDGE_NONE,
    KAP_EDGE_STREAM,
    KAP_EDGE_BATCH,
    KAP_EDGE_ANY,  /* As `wants`: either kind is accepted. As `provides`: the descriptor does not determine the kind. */
    KAP_EDGE_SAME, /* As `provides`: the same kind that the parent provides. */
};

struct kap_node_run; /* stream/runtime/node.h */

/* Which nodes a chain method may be called on. Only a few methods are allowed on the sources (the root nodes "stream"
 * and "batch") and on sinks (types with `no_children`). */
enum kap_below {
    KAP_BELOW_CHAIN,  /* Any node except sources and sinks. */
    KAP_BELOW_SOURCE, /* Only the source that provides the kind of data this type accepts (from, query). */
    KAP_BELOW_ANY,    /* Every node, including sources and sinks (stats, deadman). */
};

/* Describes one type of node: how scripts create and configure it, and which code runs it. */
struct kap_node_type {
    /* Name of the chain method, such as "httpOut". NULL if scripts cannot create the node ("noop"). */
    const char *name;
    /* Name in node IDs, statistics and DOT, such as "http_out". The sources are "stream" and "batch". */
    const char *kind;
    /* Type name in messages, such as "HTTPOutNode". If NULL, it is `name` capitalised plus "Node", as in "FromNode". */
    const char *shown;
    /* Which nodes the chain method may be called on. */
    enum kap_below below;
    /* With KAP_BELOW_SOURCE: the method may also be called on a node of its own type, as in from()|from(). */
    bool repeatable;
    /* One paragraph of documentation. */
    const char *doc;
    /* Parameter list of the chain method, such as "(endpoint string)". */
    const char *signature;
    /* The kind of data that the node accepts, and the kind that it emits. */
    enum kap_edge wants, provides;
    /* Size of the config struct in bytes. */
    size_t config_size;
    /* Sets the defaults in a zeroed config struct. May be NULL. */
    void (*init)(void *config);
    /* Stores the arguments of the chain method; NULL if it takes none. `node` is already linked to the node that the
     * method was called on. Further parents (join, union) are added with kap_graph_link(). */
    enum kap_status (*args)(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                            const struct kap_arg *args, size_t nargs, struct kap_error *err);
    /* The properties, terminated by KAP_PROP_END. NULL if there are none. */
    const struct kap_prop *props;
    /* Alert handlers can be attached like properties, as in alert().slack(). */
    bool has_handlers;
    /* The node is a sink, such as influxDBOut or kapacitorLoopback. */
    bool no_children;
    /* Any property is accepted. This is for a UDF whose options only the server knows. */
    bool accepts_any_option;
    /* The node runs a program, so the user who defines it needs the permission for that. */
    bool uses_host;
    /* The node keeps its state when its properties or parents are edited: its lineage, the hash that matches saved
     * states to nodes, covers only its type and arguments. */
    bool survives_edits;
    /* Set for a composite method such as deadman(), which stands for several nodes. Builds them below `parent`, and
     * returns in `ret` the node that the script continues with. */
    enum kap_status (*expand)(struct kap_graph_node *parent, const struct kap_arg *args, size_t nargs,
                              struct kap_graph_node **ret, struct kap_error *err);
    /* Validates the node when the task is defined. May be NULL. */
    enum kap_status (*check)(const struct kap_graph_node *node, struct kap_error *err);
    /* Reports a mistake that will make enabling the task fail. It is only a warning, because Kapacitor 1.5.7 accepts
     * such a definition. May be NULL. */
    enum kap_status (*precheck)(const struct kap_graph_node *node, struct kap_error *err);
    /* The functions that run the node. NULL for a composite method, which expand() replaces by other nodes. */
    const struct kap_node_run *run;
};

#endif
