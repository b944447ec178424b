/* Evaluation samples: the recent input of an alert node, and the outputs of the nodes above that led to it. GET
 * /explain uses them to show why an alert was or was not raised. (The module has nothing to do with the eval node.) A
 * *series* is a group of the alert node. Each has about one sample per minute, for two hours, and one more at each
 * change of its level.
 *
 * A point that is not sampled costs one comparison, and the number of sampled points per minute of data time is
 * limited. Once all nodes together use KAP_EVAL_SAMPLES_BYTES, they add no new series. Only series with few samples or
 * with an open alert then get space for more.
 *
 * Ownership: the struct is embedded in the alert node's state. Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_EVAL_SAMPLES_H
#define KAP_STREAM_NODES_EVAL_SAMPLES_H

#include "alerts/state/events/event.h"
#include "base/data/rows.h"
#include "lang/lambda/lambda.h"
#include "stream/runtime/node.h"

enum { KAP_EVAL_SAMPLES_BYTES = 12 << 20, KAP_EVAL_SAMPLES_LEVELS = KAP_LEVEL_CRITICAL + 1 };

/* The samples of one alert node. */
struct kap_eval_samples {
    /* Points before this data time are not sampled. It is INT64_MAX if no points are. */
    int64_t from_ns;
    /* The private data, or NULL while the samples are closed. */
    struct kap_eval_samples_store *store;
};

/* Begins sampling for an alert node. `levels` has the condition of each level, or NULL for a level without one, and is
 * borrowed. */
void kap_eval_samples_open(struct kap_eval_samples *samples, struct kap_lambda *const levels[KAP_EVAL_SAMPLES_LEVELS],
                           const struct kap_graph_node *node);
/* Ends sampling, and frees the samples. */
void kap_eval_samples_close(struct kap_eval_samples *samples);
/* Returns true if the point should be passed to kap_eval_samples_add_point(). */
static inline bool kap_eval_samples_is_due(const struct kap_eval_samples *samples, const struct kap_point *p)
{
    return p->time_ns >= samples->from_ns;
}
/* Returns true if the runtime should record the causes of the next points: the outputs of the nodes above that lead to
 * them. That is so only for the first points of each minute, as the nodes then have to process points one by one. */
bool kap_eval_samples_needs_causes(const struct kap_eval_samples *samples);
/* Returns true if a point of the group would begin a series. Only then does kap_eval_samples_add_point() need its event
 * ID. */
bool kap_eval_samples_needs_id(const struct kap_eval_samples *samples, const struct kap_group *g);
/* Records a point with the level that the alert node has given it. `cause` lists the outputs of the nodes above that
 * led to the point, and is NULL if they are unknown. Without an ID, `id.p` is NULL. */
void kap_eval_samples_add_point(struct kap_eval_samples *samples, const struct kap_point *p, struct kap_str id,
                                enum kap_level level, const struct kap_message_cause *cause);
/* Records the rows that are due, with the levels at their positions. Stops at the first row that needs its event ID or
 * its causes, and returns the number of rows before it. */
uint32_t kap_eval_samples_add_rows(struct kap_eval_samples *samples, const struct kap_rows *rows,
                                   const uint8_t *levels);
/* Prefetches the series of the group with this index, if points are being sampled. */
void kap_eval_samples_prefetch(const struct kap_eval_samples *samples, uint32_t group_index);
/* Deletes the samples of a group. */
void kap_eval_samples_forget(struct kap_eval_samples *samples, const struct kap_group *g);

/* Returns the group of the series with this event ID, or NULL if there is none. */
const struct kap_group *kap_eval_samples_find_group(const struct kap_eval_samples *samples, struct kap_str event);

/* Appends the members of the object "why" in the response of GET /explain, and adds the outputs of the nodes above to
 * `values`. Returns false if there are no samples of the requested series. */
bool kap_eval_samples_explain(const struct kap_eval_samples *samples, const struct kap_explanation *q,
                              struct kap_explanation_values *values, struct kap_json *out);

#endif
