/* Computes the labels and annotations that a rule() node (rule.h) gives to the alert of a series, by expanding the
 * rule's Prometheus templates. A struct kap_rule_texts holds the parsed templates. It belongs to its node, and only the
 * task's worker thread uses it. */
#ifndef KAP_STREAM_NODES_RULE_TEXTS_H
#define KAP_STREAM_NODES_RULE_TEXTS_H

#include "lang/template/prometheus.h"
#include "stream/nodes/prometheus_rule/rule.h"

struct kap_rule_texts;

/* Parses the templates of the node `rule`, whose graph must outlive the result. */
struct kap_rule_texts *kap_rule_texts_new(const struct kap_graph_node *rule);
void kap_rule_texts_free(struct kap_rule_texts *t); /* Accepts NULL. */
/* Returns the URL of the expression's graph in Prometheus, borrowed from `t`. It is empty if no Prometheus server is
 * configured. */
struct kap_str kap_rule_texts_get_link(const struct kap_rule_texts *t);
/* Returns the data for the templates of a series with this value, allocated in `scratch`. Its `active_ns` and
 * `alert_id` are 0, because they follow from the labels. The caller sets them for the annotations. */
struct kap_rule_data kap_rule_texts_make_data(const struct kap_rule_texts *t, const struct kap_point *series,
                                              double value, struct kap_arena *scratch);
/* Returns the labels of the alert for a series with these tags, a reference that the caller releases. They consist of
 * the external labels, those of the series, and those of the rule. For equal names the later one in this order wins. */
const struct kap_tags *kap_rule_texts_expand_labels(const struct kap_rule_texts *t, const struct kap_tags *series,
                                                    const struct kap_rule_data *data, struct kap_arena *scratch);
/* Sets the fields of `*ret` to the annotations, which are allocated in `scratch`. */
void kap_rule_texts_expand_annotations(const struct kap_rule_texts *t, const struct kap_rule_data *data,
                                       struct kap_arena *scratch, struct kap_point *ret);

#endif
