/* Finds out which Prometheus rule continues which after a change. The ID of a rule's task cannot tell that, because it
 * depends on the rule's file and name, and among rules of one name also on the labels of all of them.
 *
 * Threads: any. */
#ifndef KAP_API_V1_PLAN_RULE_PAIRS_H
#define KAP_API_V1_PLAN_RULE_PAIRS_H

#include "stream/nodes/prometheus_rule/rule.h"

/* A rule before or after the change. It borrows everything. */
struct kap_rule_version {
    struct kap_str task, expression;
    const struct kap_rule_config *config;
    /* The alert node that the rule feeds. */
    const struct kap_graph_node *alert;
    /* The rule's version on the other side of the change, or NULL. */
    const struct kap_rule_version *partner;
};

/* Sets the partners, of which each version gets at most one. The most similar versions are paired first. Those that
 * share neither the name, the expression nor the task are never paired. */
void kap_rule_versions_pair(struct kap_rule_version *before, size_t nbefore, struct kap_rule_version *after,
                            size_t nafter);
/* Returns a hash of the rule's labels that does not depend on their order. */
uint64_t kap_rule_hash_labels(const struct kap_rule_config *rule);

#endif
