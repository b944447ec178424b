/* Lists what the input log (the points that this server has received) contains: its databases, retention policies and
 * measurements, with their fields, tags and time ranges. The HTTP API serves this listing. Only the summaries and names
 * of the log's segments are read, not their points. Any thread may call it. */
#ifndef KAP_INPUTS_LOG_SCHEMA_H
#define KAP_INPUTS_LOG_SCHEMA_H

#include "base/encoding/json.h"

struct kap_log_schema_query {
    /* Filters. An empty one matches every name. */
    struct kap_str db, rp, measurement;
    /* Number of series that are examined at most, from the newest segment on. Beyond it the result is marked as
     * truncated. */
    size_t most_series;
    /* Number of values that are listed at most for each tag. */
    size_t most_values;
};

/* Writes the listing to `j`, as the object InputSchema of docs/openapi.yaml. If `folder` is NULL there is no log, and
 * the listing is empty. */
void kap_log_schema_write(const char *folder, const struct kap_log_schema_query *q, struct kap_json *j);

#endif
