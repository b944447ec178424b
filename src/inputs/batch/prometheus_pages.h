/* Answers the past ticks of a queryProm node from range queries. A page has many ticks, so a week takes a few requests.
 * Ownership: the caller's; store and expression are borrowed. Threads: one at a time. */
#ifndef KAP_INPUTS_BATCH_PROMETHEUS_PAGES_H
#define KAP_INPUTS_BATCH_PROMETHEUS_PAGES_H

#include "net/prometheus/client.h"

struct kap_prometheus_pages;

struct kap_prometheus_pages *kap_prometheus_pages_new(const struct kap_prometheus_store *store);
void kap_prometheus_pages_free(struct kap_prometheus_pages *p); /* NULL is fine */
/* The result of an instant query at q->time_ns. Later calls are expected at each step up to q->end_ns, with the same expression. */
enum kap_status kap_prometheus_pages_read_tick(struct kap_prometheus_pages *p, const struct kap_prometheus_query *q,
                                               struct kap_prometheus_result *ret, struct kap_error *err);

#endif
