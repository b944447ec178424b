/* rule: an alerting rule of Prometheus. rule.c has its definition, rule_texts.c makes labels and annotations, and rule_run.c keeps
 * pending and firing alerts. */
#ifndef KAP_STREAM_NODES_RULE_H
#define KAP_STREAM_NODES_RULE_H

#include "stream/runtime/node.h"

/* The fields of its points that are no annotations. */
#define KAP_RULE_LINK "generatorURL"
#define KAP_RULE_VALUE "_value"
#define KAP_RULE_FIRING "_firing"
#define KAP_RULE_UPDATED "_updated"

struct kap_rule_entries { /* names with templates */
    struct kap_tag *v;
    size_t n;
};

struct kap_rule_config {
    struct kap_str name, file, group;
    int64_t for_ns, keep_firing_ns, limit;
    struct kap_rule_entries labels, annotations;
};

struct kap_rule_instance {   /* a pending or firing alert */
    struct kap_point *point; /* The tags are its labels, and the fields its annotations. */
    double value;
    int64_t active_ns;  /* its first tick */
    int64_t updated_ns; /* the tick at which its annotations have changed last */
    int64_t missing_ns; /* with is_missing: the first tick that has lacked it */
    bool is_firing, is_missing;
};

extern const struct kap_node_type kap_node_rule;
extern const struct kap_node_run kap_rule_run;

bool kap_rule_reserves_field(struct kap_str name);
/* On the task's worker. Returns the time of the latest evaluation; 0: there was none since the task has started. */
int64_t kap_rule_visit_instances(const struct kap_node *n, void (*fn)(void *ctx, const struct kap_rule_instance *a),
                                 void *ctx);

#endif
