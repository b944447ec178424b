/* User defined functions as node types: @name() in a script. The function itself is asked once what it reads, emits
 * and accepts as options. If it does not answer, the script is refused with the reason, and the next script asks
 * again.
 * Ownership: programs are borrowed, like the host, until the functions are freed; no graph may live longer than
 * them. Threads: all functions from any thread; those that ask wait for the answer. */
#ifndef KAP_STREAM_NODES_UDF_H
#define KAP_STREAM_NODES_UDF_H

#include "lang/pipeline/graph.h"
#include "stream/udf/session.h"

struct kap_udf_functions;

/* Begins to ask them all, and does not wait. `dir` (NULL: none) keeps what they say: one that cannot be reached when
 * the server starts again is taken to be what it was. */
struct kap_udf_functions *kap_udf_functions_new(struct kap_udf_host *h, const struct kap_udf_program *programs,
                                                size_t n, const char *dir);
void kap_udf_functions_free(struct kap_udf_functions *fs); /* NULL is fine */
/* For struct kap_registry: `functions` is a struct kap_udf_functions. NULL: there is none of that name. */
const struct kap_node_type *kap_udf_find_type(void *functions, struct kap_str name);
/* For struct kap_registry where functions cannot be asked: any name is valid, with any options. */
const struct kap_node_type *kap_udf_get_generic_type(void *ctx, struct kap_str name);
/* Whether the i-th one can be used; waits for its answer. */
enum kap_status kap_udf_function_check(struct kap_udf_functions *fs, size_t i, struct kap_error *err);

#endif
