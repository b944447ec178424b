/* Data that this member keeps for a short time, for other replicas to read: results of work that was done once.
 * Ownership: what is put is taken. Threads: one at a time. */
#ifndef KAP_CLUSTER_ONCE_ONCE_RESULTS_H
#define KAP_CLUSTER_ONCE_ONCE_RESULTS_H

#include "base/buf.h"

#define KAP_ONCE_BYTES ((size_t)64 << 20) /* of all results; older ones are deleted for a new one */
#define KAP_ONCE_KEPT_NS (60 * INT64_C(1000000000))

struct kap_once_results;

struct kap_once_results *kap_once_results_new(void);
void kap_once_results_free(struct kap_once_results *r); /* NULL is fine */
void kap_once_results_put(struct kap_once_results *r, uint64_t key, struct kap_buf *data, int64_t now_ns);
/* "": there is no such result, or no more of it. Valid until the next put. */
struct kap_str kap_once_results_read(const struct kap_once_results *r, uint64_t key, uint64_t offset, size_t max);
void kap_once_results_expire(struct kap_once_results *r, int64_t now_ns);

#endif
