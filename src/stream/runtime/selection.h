/* Finds out from the tags of a series alone whether the conditions of a script drop all its points. That decides which
 * alerts an edit of the script ends.
 *
 * Threads: any. */
#ifndef KAP_STREAM_RUNTIME_SELECTION_H
#define KAP_STREAM_RUNTIME_SELECTION_H

#include "stream/runtime/node.h"

/* The reasons with which an edit ends alerts. */
#define KAP_EXCLUDED_REASON "its rule no longer selects it"
#define KAP_REGROUPED_REASON "its data arrive in another group since its rule was changed"

/* Evaluates a condition, which may be NULL, for a series of which only these tags are known. */
enum kap_selection kap_selection_evaluate(const struct kap_expr *condition, const struct kap_tags *tags);
/* Returns whether the nodes above `node` certainly pass it no point with these tags. */
bool kap_selection_excludes_tags(const struct kap_graph_node *node, const struct kap_tags *tags);

#endif
