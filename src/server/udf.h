/* Makes the user-defined functions (UDFs) of the configuration available to TICKscripts. A UDF is an external program
 * or socket that processes points for a node, which a script writes as @name(). stream/nodes/udf.h implements these
 * nodes.
 *
 * The daemon, or `kapacitor test`, creates and frees the object on its main thread. The registry can be used by any
 * thread. */
#ifndef KAP_SERVER_UDF_H
#define KAP_SERVER_UDF_H

#include "config/config.h"
#include "stream/nodes/udf.h"

extern const struct kap_section kap_udf_section; /* Describes the configuration sections [udf.functions.NAME]. */

struct kap_udfs;

/* Requests the description of each function, and waits for the responses, because tasks cannot be parsed without them.
 * A function that cannot be used is only logged. Unless `data_dir` is NULL, the descriptions are stored there, and are
 * used after a restart for functions that cannot be reached. `config` is borrowed until *ret is freed. */
enum kap_status kap_udfs_new(const struct kap_config *config, const char *data_dir, struct kap_udfs **ret,
                             struct kap_error *err);
void kap_udfs_free(struct kap_udfs *u); /* Must be called after all tasks have ended. Accepts NULL. */
/* Makes functions fail that do not respond within two seconds. Used when the stop of the server takes too long. */
void kap_udfs_shorten_timeouts(struct kap_udfs *u);
/* Returns the types of nodes and handlers that scripts may use, including the functions. `u` owns the result. */
const struct kap_registry *kap_udfs_registry(const struct kap_udfs *u);

#endif
