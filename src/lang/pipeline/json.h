/* The graph as JSON: what a script means, for tools. Threads: reads the graph only. */
#ifndef KAP_LANG_PIPELINE_JSON_H
#define KAP_LANG_PIPELINE_JSON_H

#include "base/json.h"
#include "lang/pipeline/graph.h"

/* {"nodes":[{"id","type","name","arguments":[..],"properties":{..},"handlers":[..]}],"edges":[{"parent","child"}]}
 * "arguments" are those of the chain method. A property that may be called several times, or with more than a value, is
 * the list of its calls' arguments: nodes by name, durations as scripts write them, lambdas and regular expressions as text,
 * "*" for a star. Secrets are left out. Not of a graph that is settled. */
void kap_graph_json(const struct kap_graph *g, struct kap_json *j);

/* The lineage of each node: a hash of the node and of all nodes that data pass on their way to it. Nodes of two
 * graphs with the same lineage produce the same output from the same data, so one can continue with the state of
 * the other. Handlers do not count. */
void kap_graph_compute_lineages(struct kap_graph *g);

#endif
