/* Makes user defined functions (UDFs) available as node types, which a script calls as @name(). A UDF is an external
 * program that receives points and returns points (stream/udf/session.h).
 *
 * To build its node type, each UDF is asked once for its *info*: whether it reads and emits streams or batches, and
 * which options it has. If it does not respond, a script that uses it is refused with the reason, and the next script
 * asks again.
 *
 * All functions are thread-safe. Those that need a UDF's info block until it has responded. */
#ifndef KAP_STREAM_NODES_UDF_H
#define KAP_STREAM_NODES_UDF_H

#include "lang/pipeline/graph.h"
#include "stream/udf/session.h"

struct kap_udf_functions;

/* Creates the set of all configured UDFs, and requests the info of the `n` programs without waiting. The host and the
 * programs are borrowed until the set is freed. Unless `dir` is NULL, the infos are stored there, and are used for UDFs
 * that cannot be reached after a restart. */
struct kap_udf_functions *kap_udf_functions_new(struct kap_udf_host *h, const struct kap_udf_program *programs,
                                                size_t n, const char *dir);
/* Frees the set, which must outlive all graphs that use its node types. Accepts NULL. */
void kap_udf_functions_free(struct kap_udf_functions *fs);
/* Returns the node type of the UDF `name`, or NULL if none is configured. This is the `udf` callback of struct
 * kap_registry, and `functions` is a struct kap_udf_functions. On the control loop (the main thread) it never waits,
 * and returns the type of kap_udf_get_generic_type() if the info is not known yet. */
const struct kap_node_type *kap_udf_find_type(void *functions, struct kap_str name);
/* A `udf` callback for code that cannot ask UDFs. For any name it returns a type that accepts any options, and cannot
 * run. */
const struct kap_node_type *kap_udf_get_generic_type(void *ctx, struct kap_str name);
/* Waits for the info of UDF number `i`. Returns an error with the reason if the UDF has not responded. */
enum kap_status kap_udf_function_check(struct kap_udf_functions *fs, size_t i, struct kap_error *err);

#endif
