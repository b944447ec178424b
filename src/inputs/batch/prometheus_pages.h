/* Fetches past results for a queryProm node efficiently, as for backtests and replays.
 *
 * Such a node makes one instant query at each scheduled time (tick). This module instead sends one range query for many
 * ticks, keeps its response as a page, and returns one tick of it at a time. A week of ticks then takes only a few
 * requests.
 *
 * The caller owns the object, which borrows the store's settings and the expression. Only one thread may use it at a
 * time. */
#ifndef KAP_INPUTS_BATCH_PROMETHEUS_PAGES_H
#define KAP_INPUTS_BATCH_PROMETHEUS_PAGES_H

#include "net/prometheus/client.h"

struct kap_prometheus_pages;

/* Creates the object with a client of its own for the Prometheus server `store`. */
struct kap_prometheus_pages *kap_prometheus_pages_new(const struct kap_prometheus_store *store);
void kap_prometheus_pages_free(struct kap_prometheus_pages *p); /* Accepts NULL. */
/* Stores in `*ret` what an instant query at `q->time_ns` would return; the caller owns it. Fetches a new page if
 * necessary, assuming that further calls follow with the same expression at every `q->step_ns` up to `q->end_ns`. */
enum kap_status kap_prometheus_pages_read_tick(struct kap_prometheus_pages *p, const struct kap_prometheus_query *q,
                                               struct kap_prometheus_result *ret, struct kap_error *err);

#endif
