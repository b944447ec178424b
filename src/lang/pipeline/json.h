/* Writes the graph of a task as JSON, which shows tools what a script means. A part of the same encoding is hashed to
 * recognise unchanged nodes after a script is edited. Threads: kap_graph_json() only reads the graph, while
 * kap_graph_compute_lineages() changes its nodes. */
#ifndef KAP_LANG_PIPELINE_JSON_H
#define KAP_LANG_PIPELINE_JSON_H

#include "base/encoding/json.h"
#include "lang/pipeline/graph.h"

/* Writes the graph, which must not have been passed to kap_graph_settle() yet, in this form:
 *   {"nodes":[{"id","type","name","arguments":[..],"properties":{..},"handlers":[..]}],"edges":[{"parent","child"}]}
 * "arguments" are those of the method that created the node. A property that can be called several times, or with more
 * than one value, is a list with the arguments of each call. Nodes are written by name, durations as in scripts,
 * lambdas and regular expressions as text, and a star as "*". Secrets are left out. */
void kap_graph_json(const struct kap_graph *g, struct kap_json *j);

/* Sets the `lineage` of each node: a hash of its type, arguments and properties, and of its parents' lineages. A node
 * may continue with the state of a node of another graph that has the same lineage. For a type with `survives_edits`,
 * only the type and the arguments count. The node's ID, alert handlers, secrets, and the arguments of a node with
 * several parents never count. The graph must not be settled yet. */
void kap_graph_compute_lineages(struct kap_graph *g);

#endif
