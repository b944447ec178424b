/* collectd's binary network protocol. A value list becomes a point for each of its values: measurement PLUGIN_DATASOURCE,
 * tags host, instance, type and type_instance, field value, as InfluxDB 1.x makes them.
 * Ownership: the parser keeps copies. Threads: read-only once made. */
#ifndef KAP_INPUTS_LISTENERS_COLLECTD_H
#define KAP_INPUTS_LISTENERS_COLLECTD_H

#include "config/config.h"
#include "inputs/listeners/reading.h"

extern const struct kap_section kap_collectd_section; /* [collectd] */

struct kap_collectd_config {
    bool enabled;
    struct kap_str bind_address, database, retention_policy, typesdb, security_level, auth_file, multivalue;
    int64_t batch_size, batch_pending, batch_timeout_ns, read_buffer;
};

struct kap_collectd;

/* Reads the names of data sources (a file or a directory of them) and the passwords. */
enum kap_status kap_collectd_new(const struct kap_collectd_config *c, struct kap_collectd **ret, struct kap_error *err);
void kap_collectd_free(struct kap_collectd *c); /* NULL is fine */
/* A kap_parse_input_fn: one datagram. What was signed or encrypted wrongly, or not enough, is not taken. */
size_t kap_collectd_parse(const void *collectd, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret);

#endif
