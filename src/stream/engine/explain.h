/* Describes a running task as JSON, for `kapacitor explain` and the console: what each node has received and emitted,
 * why points did not pass, and why an alert was or was not raised.
 *
 * Threads: any except workers. The call waits for the task's worker. */
#ifndef KAP_STREAM_ENGINE_EXPLAIN_H
#define KAP_STREAM_ENGINE_EXPLAIN_H

#include "stream/engine/engine.h"
#include "stream/runtime/node.h"

/* The question why an alert was raised, or why it was not. */
struct kap_explain {
    /* The name of the alert node. If empty, the first one that has an explanation is used. */
    struct kap_str node;
    /* The event ID and the time in question. */
    struct kap_explanation why;
};

/* Writes further members into the top-level JSON object. */
typedef void (*kap_explain_fn)(void *ctx, const struct kap_graph *graph, struct kap_json *j);

/* Writes {"nodes":[..]} to `j`, with parents before their children. Each node has these members:
 * - "node", "kind", "parents", and "emits" (points or batches).
 * - "line" and "character" of its call in the script.
 * - "in" and "out", which count points or whole batches, and "edges": [{"to","processed"}].
 * - "dropped" and "late": [{"count","why"}]. A node that normally emits one message for each it receives counts the
 *   missing ones as dropped.
 * - "holds", which says what the node waits for before it emits.
 * - "errors": [{"count","error"}], by kind of error.
 * - "groups", "bytes", "cpu_ns" and "counters".
 *
 * If `question` is not NULL, the result also has "why", the explanation of the alert node. The nodes then have
 * "values", "ranges" and "points", which show what they had emitted at that time. Members for which nothing is known
 * are left out. `add` may be NULL.
 *
 * Returns KAP_ENOTFOUND if the task is not executing, and KAP_ESTATE if it was restarted with another graph during the
 * call. */
enum kap_status kap_engine_explain(struct kap_engine *e, struct kap_str id, const struct kap_explain *question,
                                   kap_explain_fn add, void *ctx, struct kap_json *j, struct kap_error *err);

#endif
