/* Parser for Graphite's plaintext protocol, which the TCP and UDP inputs call to convert lines such as
 * "servers.web1.cpu.idle 97.5 1500000000" to line protocol. A configured template defines which parts of the dotted
 * path become the measurement, the field and the tags. The rules and error messages are those of InfluxDB 1.x.
 *
 * The parser copies its configuration. It is read-only once created, so threads may share it. */
#ifndef KAP_INPUTS_LISTENERS_GRAPHITE_H
#define KAP_INPUTS_LISTENERS_GRAPHITE_H

#include "config/config.h"
#include "inputs/listeners/reading.h"

extern const struct kap_section kap_graphite_section; /* The [[graphite]] section of the configuration. */

/* The options of that section. The table in graphite.c describes each one. */
struct kap_graphite_config {
    bool enabled;
    struct kap_str bind_address, protocol, database, retention_policy, consistency, separator;
    struct kap_strings templates, tags;
    int64_t batch_size, batch_pending, batch_timeout_ns, udp_read_buffer;
};

struct kap_graphite;

/* Creates a parser. Fails with KAP_EINVAL and a message that names the invalid template or tag. */
enum kap_status kap_graphite_new(const struct kap_graphite_config *c, struct kap_graphite **ret, struct kap_error *err);
void kap_graphite_free(struct kap_graphite *g); /* Accepts NULL. */
/* Parses all complete lines of `in` and returns their length in bytes, as a kap_parse_input_fn. */
size_t kap_graphite_parse(const void *graphite, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret);

#endif
