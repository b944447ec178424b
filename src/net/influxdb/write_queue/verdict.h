/* Classifies InfluxDB's response to a write. The result, a "verdict", tells the write queue whether to go on, retry,
 * split the request or reject its points. It implements the table "Responses to writes" in docs/internals/influxdb.md.
 * The function depends only on the response, and is thread-safe. */
#ifndef KAP_NET_INFLUXDB_VERDICT_H
#define KAP_NET_INFLUXDB_VERDICT_H

#include "base/text/str.h"

struct kap_write_verdict {
    enum kap_write_outcome {
        /* The write is finished, though InfluxDB may have left out `refused` points. */
        KAP_WRITE_ACCEPTED,
        /* The server cannot accept the write at present, so it is retried. */
        KAP_WRITE_RETRY,
        /* Retries fail until an operator repairs the login, the database or the retention policy. */
        KAP_WRITE_NEEDS_OPERATOR,
        /* The request is too large, and may succeed in parts. */
        KAP_WRITE_TOO_LARGE,
        /* The data is at fault, so a retry would not help. */
        KAP_WRITE_REFUSED,
    } outcome;
    /* What InfluxDB reported as not found. */
    enum { KAP_WRITE_NOTHING_MISSING, KAP_WRITE_NO_DATABASE, KAP_WRITE_NO_POLICY } missing;
    /* Number of points that a partial write left out, or 0 if the response does not say. */
    int64_t refused;
    /* The delay that the server requests before a retry, limited to 15 minutes, or 0. It is set only for
     * KAP_WRITE_RETRY. */
    int64_t pause_ns;
    /* The status is 500, which may be caused by this write or may affect all writes. */
    bool is_server_error;
};

/* Returns the verdict for a response with the body `text`. `status` is 0 if there was no response, and `retry_after_s`
 * is 0 if it had no Retry-After header. */
struct kap_write_verdict kap_write_classify_response(long status, int64_t retry_after_s, struct kap_str text);

#endif
