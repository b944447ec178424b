/* OpenTSDB's two ways to write, at one port: lines "put METRIC TIME VALUE TAG=VALUE..", and HTTP POST /api/put with JSON.
 * A reading becomes a point with one field, value. Threads: read-only. */
#ifndef KAP_INPUTS_LISTENERS_OPENTSDB_H
#define KAP_INPUTS_LISTENERS_OPENTSDB_H

#include "config/config.h"
#include "inputs/listeners/reading.h"

extern const struct kap_section kap_opentsdb_section; /* [opentsdb] */

struct kap_opentsdb_config {
    bool enabled, tls_enabled, log_point_errors;
    struct kap_str bind_address, database, retention_policy, consistency, certificate;
    int64_t batch_size, batch_pending, batch_timeout_ns;
};

/* A kap_parse_input_fn: whole lines, or one request; `protocol` is not used. */
size_t kap_opentsdb_parse(const void *protocol, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret);

#endif
