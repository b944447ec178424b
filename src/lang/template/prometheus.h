/* Templates in the labels and annotations of Prometheus alerting rules, such as "{{ $labels.instance }} is down". They
 * are Go templates (template.h) with the functions and variables of Prometheus and vmalert, such as $labels, $value and
 * $activeAt. The node that evaluates a rule expands them for its alerts. A template is read-only after parsing, so
 * several threads may expand it at once. */
#ifndef KAP_LANG_TEMPLATE_PROMETHEUS_H
#define KAP_LANG_TEMPLATE_PROMETHEUS_H

#include "lang/template/template.h"

/* The data of one alert that a rule's template can use. All of it is borrowed. */
struct kap_rule_data {
    /* The maps for $labels and $externalLabels, made by kap_t_tags() or kap_t_string_map(). */
    struct kap_tvalue labels, external_labels;
    struct kap_str external_url;
    /* The value of the alert's sample, for $value. */
    double value;
    /* Time of the rule's evaluation, which the template function `now` returns. */
    int64_t time_ns;
    /* The rest is for vmalert's variables. These are the rule's $expr and $for, and the alert's $activeAt. */
    struct kap_str expression;
    int64_t for_ns, active_ns;
    /* The numbers for $alertID and $groupID. */
    int64_t alert_id, group_id;
};

/* Returns the value that a template sees as its dot. It is allocated in `arena`, and borrows from `data`. */
struct kap_tvalue kap_rule_data_make_dot(const struct kap_rule_data *data, struct kap_arena *arena);

/* Parses a label or annotation. `alert` is the rule's name, for error messages. Release the result with
 * kap_template_free(). */
enum kap_status kap_rule_template_new(struct kap_str alert, struct kap_str text, struct kap_template **ret,
                                      struct kap_error *err);
/* Renders the template and appends the result to `out`. Intermediate strings are allocated in `scratch`. On failure it
 * appends "<error expanding template: ..>" instead, as Prometheus does, and returns false. */
bool kap_rule_template_expand(const struct kap_template *t, const struct kap_rule_data *data, struct kap_arena *scratch,
                              struct kap_buf *out);
/* Returns true if the template calls the function `query`, which in this server always returns an empty result. */
bool kap_rule_template_has_query(const struct kap_template *t);

#endif
