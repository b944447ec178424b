/* The UDFs of the configuration, made usable in scripts.
 * Ownership: owned by the daemon; the configuration is borrowed until freed. Threads: as stream/nodes/udf.h. */
#ifndef KAP_SERVER_UDF_H
#define KAP_SERVER_UDF_H

#include "config/config.h"
#include "stream/nodes/udf.h"

extern const struct kap_section kap_udf_section; /* [udf.functions.NAME] */

struct kap_udfs;

/* Asks the functions what they are, and waits for that, as tasks need it; one that cannot be used is logged.
 * `data_dir`: see kap_udf_functions_new(). */
enum kap_status kap_udfs_new(const struct kap_config *config, const char *data_dir, struct kap_udfs **ret,
                             struct kap_error *err);
void kap_udfs_free(struct kap_udfs *u);             /* after all tasks; NULL is fine */
void kap_udfs_shorten_timeouts(struct kap_udfs *u); /* see kap_udf_host_shorten_timeouts() */
/* What scripts may use, with the functions. */
const struct kap_registry *kap_udfs_registry(const struct kap_udfs *u);

#endif
