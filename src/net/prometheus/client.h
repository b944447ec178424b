/* A client that runs PromQL queries against one "store": a server with the query API of Prometheus, such as Thanos or
 * VictoriaMetrics, configured in a [[prometheus]] section. Batch tasks with queryProm use it, and so does the API. The
 * client keeps its connections open, and prefers the URL that sent the latest complete response. It is thread-safe. */
#ifndef KAP_NET_PROMETHEUS_CLIENT_H
#define KAP_NET_PROMETHEUS_CLIENT_H

#include "base/containers/buf.h"
#include "lang/pipeline/prometheus_store.h"
#include "net/prometheus/response.h"

struct kap_prometheus;

/* Creates a client. It borrows `store`, which must outlive it and have at least one URL. */
struct kap_prometheus *kap_prometheus_new(const struct kap_prometheus_store *store);
void kap_prometheus_free(struct kap_prometheus *p); /* Accepts NULL. */

struct kap_prometheus_query { /* An instant query or a range query. Times are truncated to milliseconds. */
    struct kap_str expression;
    int64_t time_ns;            /* Time of the evaluation, or of the first one in a range. */
    int64_t end_ns, step_ns;    /* End and step of a range query. A step of 0 means an instant query. */
    const _Atomic bool *cancel; /* Aborts the query when it becomes true. May be NULL. */
    bool accepts_partial;       /* A partial response is the result if no URL has a complete one. */
};

/* Runs a query and waits for the whole response, whose text replaces the content of `body`. The caller frees `ret` with
 * kap_prometheus_result_done(). The errors are:
 * - KAP_EIO: all URLs have failed or sent a partial response that is not accepted, or the query was cancelled.
 *   It may succeed later.
 * - KAP_EINVAL: the store refuses the query, or the series in its response cannot be read.
 * - KAP_ELIMIT: the response is too large. */
enum kap_status kap_prometheus_run_query(struct kap_prometheus *p, const struct kap_prometheus_query *q,
                                         struct kap_buf *body, struct kap_prometheus_result *ret,
                                         struct kap_error *err);
/* Has the store parse an expression without evaluating it, so that no data are read. The errors are those of a query.
 * Stores that lack the call, such as Prometheus before 2.38, cause KAP_EIO. */
enum kap_status kap_prometheus_parse_expression(struct kap_prometheus *p, struct kap_str expression,
                                                struct kap_error *err);
/* Replaces the content of `body` with the store's list of the names of all metrics, which is not parsed. The errors are
 * those of a query. */
enum kap_status kap_prometheus_list_metrics(struct kap_prometheus *p, struct kap_buf *body, struct kap_error *err);
/* Returns whether each URL of the store proves by its flags that it is a Prometheus which gets samples only by
 * scraping. The requests are aborted when `*cancel` becomes true. */
bool kap_prometheus_only_scrapes(struct kap_prometheus *p, const _Atomic bool *cancel);

#endif
