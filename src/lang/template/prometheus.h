/* The templates in labels and annotations of Prometheus' alerting rules, with $labels, $value, $externalLabels and $externalURL.
 * Ownership and threads: as in template.h. */
#ifndef KAP_LANG_TEMPLATE_PROMETHEUS_H
#define KAP_LANG_TEMPLATE_PROMETHEUS_H

#include "lang/template/template.h"

struct kap_rule_data {
    struct kap_tvalue labels, external_labels; /* from kap_t_tags() or kap_t_string_map() */
    struct kap_str external_url;
    double value;
    int64_t time_ns; /* of the evaluation, for the function now */
};

/* `alert` is the name of the rule, for messages. kap_template_free() frees the result. */
enum kap_status kap_rule_template_new(struct kap_str alert, struct kap_str text, struct kap_template **ret,
                                      struct kap_error *err);
/* Appends the result to `out`. On failure it appends "<error expanding template: ..>" instead, as Prometheus does, and returns false. */
bool kap_rule_template_expand(const struct kap_template *t, const struct kap_rule_data *data, struct kap_arena *scratch,
                              struct kap_buf *out);
/* Does it call the function query, whose result is always empty here? */
bool kap_rule_template_has_query(const struct kap_template *t);

#endif
