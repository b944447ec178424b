/* What an answer of InfluxDB to a write means: the table of docs/internals/influxdb.md. A function of the answer alone. */
#ifndef KAP_NET_INFLUXDB_VERDICT_H
#define KAP_NET_INFLUXDB_VERDICT_H

#include "base/str.h"

struct kap_write_verdict {
    enum kap_write_fate {
        KAP_WRITE_TAKEN,
        KAP_WRITE_AGAIN,     /* the server cannot take it now */
        KAP_WRITE_WAITS,     /* an operator has to do something first */
        KAP_WRITE_TOO_LARGE, /* in parts, perhaps */
        KAP_WRITE_REFUSED,   /* it is the data's fault */
    } fate;
    enum { KAP_WRITE_NOTHING_MISSING, KAP_WRITE_NO_DATABASE, KAP_WRITE_NO_POLICY } missing;
    int64_t refused;  /* points of a write that was taken without them */
    int64_t pause_ns; /* that the server asks for; 0: it does not */
    bool doubtful;    /* the server failed: at this write, or at any */
};

/* `status` 0: there was no answer. `retry_after_s`: of the header, 0: none. */
struct kap_write_verdict kap_write_judge(long status, int64_t retry_after_s, struct kap_str text);

#endif
