/* The labels and annotations that a rule gives to a series. Ownership: the node's. Threads: the task's. */
#ifndef KAP_STREAM_NODES_RULE_TEXTS_H
#define KAP_STREAM_NODES_RULE_TEXTS_H

#include "stream/nodes/rule.h"

struct kap_rule_texts;

struct kap_rule_texts *kap_rule_texts_new(const struct kap_graph_node *rule);
void kap_rule_texts_free(struct kap_rule_texts *t);                     /* NULL is fine */
struct kap_str kap_rule_texts_get_link(const struct kap_rule_texts *t); /* to the expression's graph; may be empty */
/* Sets the fields of *ret, which are in `scratch`, and its tags, which are a reference. */
void kap_rule_texts_expand(const struct kap_rule_texts *t, const struct kap_point *series, double value,
                           struct kap_arena *scratch, struct kap_point *ret);

#endif
