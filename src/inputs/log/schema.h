/* What the input log has: databases, retention policies and measurements with their fields, tags and times.
 * Threads: any; it reads the names of each segment, and no points. */
#ifndef KAP_INPUTS_LOG_SCHEMA_H
#define KAP_INPUTS_LOG_SCHEMA_H

#include "base/json.h"

struct kap_log_schema_query {
    struct kap_str db, rp, measurement; /* "": any */
    size_t most_series;                 /* that are looked at, the newest first */
    size_t most_values;                 /* that are listed for a tag */
};

/* Writes InputSchema of docs/openapi.yaml. `folder` NULL: there is no log. */
void kap_log_schema_write(const char *folder, const struct kap_log_schema_query *q, struct kap_json *j);

#endif
