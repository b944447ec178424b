/* What an answer of InfluxDB to a write means: the table of docs/internals/influxdb.md. A function of the answer alone. */
#ifndef KAP_NET_INFLUXDB_VERDICT_H
#define KAP_NET_INFLUXDB_VERDICT_H

#include "base/str.h"

struct kap_write_verdict {
    enum kap_write_outcome {
        KAP_WRITE_ACCEPTED,
        KAP_WRITE_RETRY,          /* the server cannot take it now */
        KAP_WRITE_NEEDS_OPERATOR, /* an operator has to do something first */
        KAP_WRITE_TOO_LARGE,      /* in parts, perhaps */
        KAP_WRITE_REFUSED,        /* it is the data's fault */
    } outcome;
    enum { KAP_WRITE_NOTHING_MISSING, KAP_WRITE_NO_DATABASE, KAP_WRITE_NO_POLICY } missing;
    int64_t refused;      /* points of a write that was taken without them */
    int64_t pause_ns;     /* that the server asks for; 0: it does not */
    bool is_server_error; /* the server failed: at this write, or at any */
};

/* `status` 0: there was no answer. `retry_after_s`: of the header, 0: none. */
struct kap_write_verdict kap_write_classify_response(long status, int64_t retry_after_s, struct kap_str text);

#endif
