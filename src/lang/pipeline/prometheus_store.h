/* One [[prometheus]] section: a server with Prometheus' query API. Graphs have these sections among their defaults, because the
 * schedule of `queryProm` and the labels of `rule` depend on them. Ownership: the configuration's. Threads: read-only. */
#ifndef KAP_LANG_PIPELINE_PROMETHEUS_STORE_H
#define KAP_LANG_PIPELINE_PROMETHEUS_STORE_H

#include "base/duration.h"
#include "lang/pipeline/descriptor.h"

#define KAP_PROMETHEUS_INTERVAL_NS KAP_MINUTE
#define KAP_PROMETHEUS_NAME "prometheus" /* of a series without the label __name__ */
/* A rule decides at the end of each response, also of an empty one. In recordings an empty batch of this name stands for that end. */
#define KAP_PROMETHEUS_END "end of response"

struct kap_prometheus_store {
    bool enabled, insecure_skip_verify;
    struct kap_str name;
    struct kap_strings urls;
    int64_t interval_ns, offset_ns, timeout_ns, settle_ns;
    struct kap_str max_response_size; /* for kap_size_parse() */
    struct kap_str username, password, token;
    struct kap_str ssl_ca, ssl_cert, ssl_key;
    struct kap_str external_url;
    struct kap_strings headers, external_labels; /* a name, its value, the next name.. */
};

#endif
