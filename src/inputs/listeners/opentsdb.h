/* Parser for OpenTSDB's two write formats, which share one port: lines of the form "put METRIC TIME VALUE TAG=VALUE..",
 * and HTTP POST /api/put with JSON. The TCP input (tcp.h) calls it. Each data point is converted to line protocol with
 * the single field "value". The parser has no state and is thread-safe. */
#ifndef KAP_INPUTS_LISTENERS_OPENTSDB_H
#define KAP_INPUTS_LISTENERS_OPENTSDB_H

#include "config/config.h"
#include "inputs/listeners/reading.h"

extern const struct kap_section kap_opentsdb_section; /* The [opentsdb] section of the configuration. */

/* The options of that section. The table in opentsdb.c describes each one. */
struct kap_opentsdb_config {
    bool enabled, tls_enabled, log_point_errors;
    struct kap_str bind_address, database, retention_policy, consistency, certificate;
    int64_t batch_size, batch_pending, batch_timeout_ns;
};

/* Parses all complete lines or one HTTP request, and returns the number of bytes consumed, as a kap_parse_input_fn.
 * `protocol` is unused. */
size_t kap_opentsdb_parse(const void *protocol, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret);

#endif
