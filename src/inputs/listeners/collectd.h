/* Parser for collectd's binary network protocol, which the UDP input (udp.h) calls to convert datagrams to line
 * protocol.
 *
 * As in InfluxDB 1.x, each value of a value list becomes one point. Its measurement is PLUGIN_DATASOURCE, its tags are
 * host, instance, type and type_instance, and its field is "value".
 *
 * The parser keeps no pointers into its configuration. It is read-only once created, so threads may share it. */
#ifndef KAP_INPUTS_LISTENERS_COLLECTD_H
#define KAP_INPUTS_LISTENERS_COLLECTD_H

#include "config/config.h"
#include "inputs/listeners/reading.h"

extern const struct kap_section kap_collectd_section; /* The [collectd] section of the configuration. */

/* The options of that section. The table in collectd.c describes each one. */
struct kap_collectd_config {
    bool enabled;
    struct kap_str bind_address, database, retention_policy, typesdb, security_level, auth_file, multivalue;
    int64_t batch_size, batch_pending, batch_timeout_ns, read_buffer;
};

struct kap_collectd;

/* Creates a parser. Reads the names of the data sources from `typesdb` (a file or a directory of files), and the
 * passwords from `auth_file`. */
enum kap_status kap_collectd_new(const struct kap_collectd_config *c, struct kap_collectd **ret, struct kap_error *err);
void kap_collectd_free(struct kap_collectd *c); /* Accepts NULL. */
/* Parses one datagram, as a kap_parse_input_fn. Rejects values whose signature or encryption is invalid, or weaker than
 * the configured security level. */
size_t kap_collectd_parse(const void *collectd, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret);

#endif
