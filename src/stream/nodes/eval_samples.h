/* Recent input of an alert node and of the nodes above it: one sample per minute and series, for two hours. GET
 * /explain uses it to show why an alert was or was not raised.
 * The cost is one comparison per point. The number of sampled points per minute of data time is limited. Once all nodes
 * together use KAP_EVAL_SAMPLES_BYTES, they take no new series. Only series with few samples or with an alert then get room for more.
 * Ownership: the node's. Threads: the task's. */
#ifndef KAP_STREAM_NODES_EVAL_SAMPLES_H
#define KAP_STREAM_NODES_EVAL_SAMPLES_H

#include "alerts/state/event.h"
#include "lang/lambda/lambda.h"
#include "stream/runtime/node.h"

enum { KAP_EVAL_SAMPLES_BYTES = 32 << 20, KAP_EVAL_SAMPLES_LEVELS = KAP_LEVEL_CRITICAL + 1 };

struct kap_eval_samples {
    int64_t from_ns; /* points before this time are not sampled; INT64_MAX: none are */
    struct kap_eval_samples_store *store;
};

/* `levels`: the conditions of the levels; NULL: no condition. The node continues with the samples that it had when it was
 * closed minutes ago, as when its task is defined anew; not if `task` is "". */
void kap_eval_samples_open(struct kap_eval_samples *samples, struct kap_lambda *const levels[KAP_EVAL_SAMPLES_LEVELS],
                           struct kap_str task, const struct kap_graph_node *node);
void kap_eval_samples_close(struct kap_eval_samples *samples);
static inline bool kap_eval_samples_is_due(const struct kap_eval_samples *samples, const struct kap_point *p)
{
    return p->time_ns >= samples->from_ns;
}
/* Whether the steps of the next points are needed. This is so only for the first points of each minute, as the nodes
 * then process points one by one. */
bool kap_eval_samples_needs_causes(const struct kap_eval_samples *samples);
/* Whether the event ID of the series is stored. Otherwise kap_eval_samples_add_point() needs it. */
bool kap_eval_samples_has_series(const struct kap_eval_samples *samples, const struct kap_group *g);
/* Adds a point. `steps`: the outputs of the nodes above that led to the point; NULL: unknown. */
void kap_eval_samples_add_point(struct kap_eval_samples *samples, const struct kap_point *p, struct kap_str id,
                                enum kap_level level, const struct kap_message_cause *cause);
void kap_eval_samples_forget(struct kap_eval_samples *samples, const struct kap_group *g);

/* Appends the members of "why" in the response of GET /explain. False: there are no samples of that series. */
bool kap_eval_samples_explain(const struct kap_eval_samples *samples, const struct kap_explanation *q,
                              struct kap_explanation_values *values, struct kap_json *out);

#endif
