/* Graphite's plaintext protocol, "servers.web1.cpu.idle 97.5 1500000000": a template defines which parts of the
 * path are the measurement, the field and tags. Rules and messages are those of InfluxDB 1.x.
 * Ownership: the parser copies its arguments. Threads: read-only once created. */
#ifndef KAP_INPUTS_LISTENERS_GRAPHITE_H
#define KAP_INPUTS_LISTENERS_GRAPHITE_H

#include "config/config.h"
#include "inputs/listeners/reading.h"

extern const struct kap_section kap_graphite_section; /* [[graphite]] */

struct kap_graphite_config {
    bool enabled;
    struct kap_str bind_address, protocol, database, retention_policy, consistency, separator;
    struct kap_strings templates, tags;
    int64_t batch_size, batch_pending, batch_timeout_ns, udp_read_buffer;
};

struct kap_graphite;

/* KAP_EINVAL names the template or tag that makes no sense. */
enum kap_status kap_graphite_new(const struct kap_graphite_config *c, struct kap_graphite **ret, struct kap_error *err);
void kap_graphite_free(struct kap_graphite *g); /* NULL is fine */
/* A kap_parse_input_fn: whole lines. */
size_t kap_graphite_parse(const void *graphite, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret);

#endif
