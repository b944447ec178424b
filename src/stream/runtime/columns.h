/* Determines which fields and tags (*columns*) of a node's output the nodes below it read, so that a window stores no
 * others.
 *
 * Each node type declares what it reads in kap_node_run.needed_columns, using these functions. A type without that
 * callback reads everything. A *selector* is a function such as max() that picks one point of a batch.
 *
 * Threads: the functions only read the task's graph, and have no global state. */
#ifndef KAP_STREAM_RUNTIME_COLUMNS_H
#define KAP_STREAM_RUNTIME_COLUMNS_H

#include "base/containers/buf.h"
#include "lang/lambda/expr.h"
#include "lang/pipeline/graph.h"

/* Which point a selector picks: the one with the largest or smallest value, or the latest one. KAP_RANK_NONE means by
 * no such rule. */
enum kap_rank { KAP_RANK_NONE, KAP_RANK_LARGEST, KAP_RANK_SMALLEST, KAP_RANK_LATEST };

/* The partial result into which a window may fold points (window_fold.h). A sum includes the count. Snapshots store
 * these numbers. */
enum kap_fold { KAP_FOLD_NONE, KAP_FOLD_COUNT, KAP_FOLD_SUM, KAP_FOLD_MIN, KAP_FOLD_MAX };

/* A set of columns. It starts zeroed, and is released with kap_columns_done(). */
struct kap_columns {
    /* All fields and tags are read. */
    bool all;
    /* Tags are read, beyond those that identify the group. */
    bool tags;
    /* The names of the fields that are read. */
    const struct kap_sym **names;
    size_t n, cap;
    /* If the only reader is a selector, the field by which it selects (other_fields.h). Otherwise NULL. */
    const struct kap_sym *selected;
    /* How that selector picks its point. */
    enum kap_rank rank;
    /* The partial result that is enough for all readers, and the field of which they compute it. */
    enum kap_fold fold;
    const struct kap_sym *folded;
};

void kap_columns_done(struct kap_columns *c);
/* Adds the name, unless the set already has it or `all` is set. */
void kap_columns_add(struct kap_columns *c, const struct kap_sym *name);
/* Returns whether the name was added, or `all` is set. */
bool kap_columns_has(const struct kap_columns *c, const struct kap_sym *name);
/* Adds all names that an expression refers to. As they may be fields or tags, it also sets `tags`. */
void kap_columns_add_expr(struct kap_columns *c, const struct kap_expr *e);
/* Adds what the children of `node` read. kap_plan_make() must have been called for the graph. */
void kap_columns_below(const struct kap_graph_node *node, struct kap_columns *c);
/* Adds what the children of `node` read, except the field `made`. This is for a node that passes points on unchanged,
 * apart from setting that field. `made` may be NULL. */
void kap_columns_pass(const struct kap_graph_node *node, struct kap_columns *c, const struct kap_sym *made);

/* Appends the list of fields that a window stores. This is the node-wide state of a window that leaves out fields. */
void kap_columns_save(const struct kap_columns *kept, struct kap_buf *out);
/* Returns whether the saved state of a window is still usable when the nodes below read `needed`. `saved` comes from
 * kap_columns_save(), or is empty if the window stored all fields. */
bool kap_columns_were_kept(const struct kap_columns *needed, struct kap_str saved);

#endif
