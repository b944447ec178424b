/* What a running task is doing, node by node, why points do not come through, and why an alert came, or did not. */
#ifndef KAP_STREAM_ENGINE_EXPLAIN_H
#define KAP_STREAM_ENGINE_EXPLAIN_H

#include "stream/engine/engine.h"
#include "stream/runtime/node.h"

struct kap_explain {     /* why did it alert, or not? */
    struct kap_str node; /* the alert node; "": the first that knows */
    struct kap_explanation why;
};

typedef void (*kap_explain_fn)(void *ctx, const struct kap_graph *graph, struct kap_json *j);

/* Appends {"nodes":[..]}, parents before children. Of each: "node", "kind", "parents", "emits" (points or batches), "line" and
 * "character" of its call in the script, "in" and "out" (points, or whole batches), "dropped" [{"count","why"}] where each message
 * in means one out, "holds" (what it waits for), "errors" [{"count","error"}] by kind, "groups", "bytes", "cpu_ns", "edges"
 * [{"to","processed"}].
 * `asked`, unless NULL, adds "why" as the alert node tells it, and to the nodes "values", "ranges" and "points", what they had
 * passed on by then; where nothing is known they are left out. add(), unless NULL, writes further members.
 * KAP_ENOTFOUND: the task does not execute. */
enum kap_status kap_engine_explain(struct kap_engine *e, struct kap_str id, const struct kap_explain *question,
                                   kap_explain_fn add, void *ctx, struct kap_json *j, struct kap_error *err);

#endif
