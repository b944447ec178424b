/* Queries to one store with Prometheus' API. The client keeps its connections, and uses a URL until that fails.
 * Ownership: it borrows the store's settings. Threads: all. */
#ifndef KAP_NET_PROMETHEUS_CLIENT_H
#define KAP_NET_PROMETHEUS_CLIENT_H

#include "base/buf.h"
#include "lang/pipeline/prometheus_store.h"
#include "net/prometheus/response.h"

struct kap_prometheus;

struct kap_prometheus *kap_prometheus_new(const struct kap_prometheus_store *store);
void kap_prometheus_free(struct kap_prometheus *p); /* NULL is fine */

struct kap_prometheus_query { /* Times are cut to milliseconds. */
    struct kap_str expression;
    int64_t time_ns;            /* of the evaluation, or the first one */
    int64_t end_ns, step_ns;    /* of a range query; step 0: an instant query */
    const _Atomic bool *cancel; /* may be NULL */
};

/* Waits for the whole response, whose text replaces that of `body`. KAP_EIO: all URLs have failed, and the store may answer the
 * same query later. KAP_EINVAL: it refuses the query. KAP_ELIMIT: the response is too large. */
enum kap_status kap_prometheus_run_query(struct kap_prometheus *p, const struct kap_prometheus_query *q,
                                         struct kap_buf *body, struct kap_prometheus_result *ret,
                                         struct kap_error *err);

#endif
