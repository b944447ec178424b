/* Which columns of a stream are read further down, so that a window keeps no others.
 * A node type says what it reads through kap_node_run.needed_columns; one that has no such function reads everything. */
#ifndef KAP_STREAM_RUNTIME_COLUMNS_H
#define KAP_STREAM_RUNTIME_COLUMNS_H

#include "base/buf.h"
#include "lang/lambda/expr.h"
#include "lang/pipeline/graph.h"

enum kap_rank { KAP_RANK_NONE, KAP_RANK_LARGEST, KAP_RANK_SMALLEST, KAP_RANK_LATEST }; /* what a selector prefers */

struct kap_columns {
    bool all;                     /* every field, and tags */
    bool tags;                    /* tags outside the group are read */
    const struct kap_sym **names; /* fields that are read */
    size_t n, cap;
    const struct kap_sym *selected; /* the only reader is a selector of this field (other_fields.h); or NULL */
    enum kap_rank rank;
};

void kap_columns_done(struct kap_columns *c);
void kap_columns_add(struct kap_columns *c, const struct kap_sym *name);
bool kap_columns_has(const struct kap_columns *c, const struct kap_sym *name);
/* All names in an expression; they may be fields or tags. */
void kap_columns_add_expr(struct kap_columns *c, const struct kap_expr *e);
/* What the children of `node` read. The graph has a plan (stream/runtime/plan.h). */
void kap_columns_below(const struct kap_graph_node *node, struct kap_columns *c);
/* What is read below, of a node that passes points on as they are, or with a field named `made` set anew. */
void kap_columns_pass(const struct kap_graph_node *node, struct kap_columns *c, const struct kap_sym *made);

/* The node-wide state of a window that has left out fields: which ones it has kept. */
void kap_columns_save(const struct kap_columns *kept, struct kap_buf *out);
bool kap_columns_were_kept(const struct kap_columns *needed, struct kap_str saved); /* empty: all were */

#endif
