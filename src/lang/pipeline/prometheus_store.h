/* The settings of one [[prometheus]] section of the configuration, which describes a "store": a server with the query
 * API of Prometheus. A task's graph refers to these sections, because the schedule of its `queryProm` nodes and the
 * labels of its `rule` nodes depend on them.
 *
 * Ownership: the structs belong to the configuration. Threads: they are read-only. */
#ifndef KAP_LANG_PIPELINE_PROMETHEUS_STORE_H
#define KAP_LANG_PIPELINE_PROMETHEUS_STORE_H

#include "base/time/duration.h"
#include "lang/pipeline/descriptor.h"

/* The default time between queries. */
#define KAP_PROMETHEUS_INTERVAL_NS KAP_MINUTE
#define KAP_PROMETHEUS_NAME "prometheus" /* The measurement name of a series that has no label __name__. */
/* In recordings, an empty batch with this name marks the end of one query response. A `rule` node needs the mark,
 * because it evaluates at the end of each response, even of an empty one. */
#define KAP_PROMETHEUS_END "end of response"

struct kap_prometheus_store {
    bool enabled, insecure_skip_verify;
    struct kap_str name;
    struct kap_strings urls;
    /* `interval_ns` is the time between queries, `offset_ns` how far in the past expressions are evaluated, and
     * `timeout_ns` the time limit of a request. For `settle_ns` after an outage of the store, rules end no alerts,
     * because the store's data have a gap. */
    int64_t interval_ns, offset_ns, timeout_ns, settle_ns;
    /* Size limit of a response, as a text for kap_size_parse() such as "16m". */
    struct kap_str max_response_size;
    struct kap_str username, password, token;
    struct kap_str ssl_ca, ssl_cert, ssl_key;
    /* The address of the store for people, used in the links of alerts. */
    struct kap_str external_url;
    /* HTTP headers for requests, and labels that alerts get unless they have them. In both lists names and values
     * alternate. */
    struct kap_strings headers, external_labels;
};

#endif
