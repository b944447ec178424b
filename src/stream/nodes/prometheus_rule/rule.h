/* The TICKscript node rule(), which implements an alerting rule of Prometheus. Each series in a response of the
 * queryProm node above it is an *alert instance*. An instance is first pending, and fires once it has been present for
 * long enough. The node emits a point for each firing instance, which an alert node turns into an event. An
 * *evaluation* processes one response.
 *
 * rule.c defines the node's properties, rule_texts.c expands labels and annotations, and rule_run.c tracks the
 * instances on the task's worker thread. */
#ifndef KAP_STREAM_NODES_RULE_H
#define KAP_STREAM_NODES_RULE_H

#include "stream/runtime/node.h"

/* The fields that emitted points have besides the annotations: a link to the expression's graph, the value of the
 * series, whether the alert still fires, and when its annotations last changed. */
#define KAP_RULE_LINK "generatorURL"
#define KAP_RULE_VALUE "_value"
#define KAP_RULE_FIRING "_firing"
#define KAP_RULE_UPDATED "_updated"

/* The labels or the annotations of a rule. Each entry has a name and the text of a template. */
struct kap_rule_entries {
    struct kap_tag *v;
    size_t n;
};

/* The argument and the properties of a rule node. */
struct kap_rule_config {
    /* The name of the alerts, and the file and rule group under which /api/v1/rules lists the rule. */
    struct kap_str name, file, group;
    /* How long an instance is pending, how long it keeps firing after its series disappears, and the most series that a
     * response may have (0 selects the default). */
    int64_t for_ns, keep_firing_ns, limit;
    struct kap_rule_entries labels, annotations;
};

/* An alert instance: one label set that is pending or firing. */
struct kap_rule_instance {
    /* An owned point whose tags are the labels, and whose fields are the annotations. */
    struct kap_point *point;
    /* The latest value of the series. */
    double value;
    /* Time of the first evaluation that had the series, postponed by the time for which it was paused. */
    int64_t active_ns;
    /* Time of the evaluation at which the annotations last changed. */
    int64_t updated_ns;
    /* If `is_missing`: time of the first evaluation that lacked the series, or that an outage has prevented. */
    int64_t missing_ns;
    /* Whether the instance fires instead of being pending, and whether the latest response lacked its series. */
    bool is_firing, is_missing;
};

extern const struct kap_node_type kap_node_rule;
extern const struct kap_node_run kap_rule_run;

/* Returns whether the node itself sets a field of this name, so that no annotation may have it. */
bool kap_rule_reserves_field(struct kap_str name);
/* Calls `fn` for each instance of the running rule node `n`. Returns the time of the latest evaluation, or 0 if there
 * has been none since the task started. Call it on the task's worker thread. */
int64_t kap_rule_visit_instances(const struct kap_node *n, void (*fn)(void *ctx, const struct kap_rule_instance *a),
                                 void *ctx);
/* Appends why the alert with these labels still fires although the latest response lacks its series. Appends nothing in
 * any other case. Call it on the task's worker thread. */
void kap_rule_explain_delayed_end(const struct kap_node *n, const struct kap_tags *labels, struct kap_buf *out);

#endif
