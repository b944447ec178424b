/* Applies one method call of a TICKscript to the graph that is being built, by looking the method up in the descriptor
 * tables (descriptor.h, handler.h). A call creates a node (|window()), sets a property (.period(10s)), adds a handler
 * to an alert node (.slack()), or creates the node of a user-defined function (@name()). The evaluator in lang/tick is
 * the main caller; readers of configuration and handler files use the functions for single properties. Error messages
 * are those of Kapacitor 1.5.7 where it has one.
 *
 * Threads: one at a time for each graph. */
#ifndef KAP_LANG_PIPELINE_BIND_H
#define KAP_LANG_PIPELINE_BIND_H

#include "lang/pipeline/graph.h"

/* What a method is called on: a node, or the handler that was last added to it, as in .slack().channel('#x'). */
struct kap_bind_target {
    struct kap_graph_node *node;
    int handler; /* Index into `node->handlers`, or -1 or KAP_BIND_DATA for the node itself. */
};

/* Stands for an alert node after one of its properties of the kind KAP_PROP_FLAG or KAP_PROP_CALL, such as all(). It is
 * still the node itself, but error messages name its type AlertNodeData, as in Kapacitor 1.5.7. */
#define KAP_BIND_DATA (-2)

/* One method call, with its arguments already evaluated. */
struct kap_bind_call {
    enum kap_op op; /* The operator before the name: KAP_OP_PIPE, KAP_OP_DOT or KAP_OP_AT. */
    struct kap_str name;
    const struct kap_arg *args;
    size_t nargs;
    int line, character; /* Position in the script, for messages. With line 0 they name no position. */
};

/* Applies `call` to `on`, and stores in `ret` the target of the next call of the chain. `hint` is NULL or a buffer of
 * at least 256 bytes, which receives a suggestion such as "did you mean |from(..)?", or "". */
enum kap_status kap_bind_call(struct kap_bind_target on, const struct kap_bind_call *call, struct kap_bind_target *ret,
                              char *hint, struct kap_error *err);

/* Returns the property with this TICKscript name, ignoring the case of the first letter, or NULL if there is none. */
const struct kap_prop *kap_bind_find(const struct kap_prop *props, struct kap_str name);
/* Returns the parameter list of a property for documentation, such as "(value duration)". */
const char *kap_prop_arguments(const struct kap_prop *prop);
/* Checks `args` and stores them in the property `prop` of the struct `config`. Strings are copied to `arena`. `shown`
 * is the object's type name for messages. */
enum kap_status kap_bind_set(void *config, struct kap_arena *arena, const struct kap_prop *prop, const char *shown,
                             const struct kap_arg *args, size_t nargs, struct kap_error *err);
/* Returns true if the names are equal except for the case of their first letter. */
bool kap_bind_name_is(struct kap_str name, const char *method);
/* Returns true if a key from a file names `option`, ignoring case, '-' and '_'. So "toTemplates" matches
 * "to-templates". */
bool kap_bind_key_is(struct kap_str key, const char *option);

#endif
