/* Notices that this process was suspended: it was stopped, or its machine was. Waiting for a processor does not count, as
 * all is late then.
 * Ownership: the caller's; kap_stall_close() on the loop, kap_stall_free() after the loop has drained. */
#ifndef KAP_CLUSTER_TRANSFER_STALL_H
#define KAP_CLUSTER_TRANSFER_STALL_H

#include "base/loop.h"

struct kap_stall;

/* stood(ctx) is called on the loop when it continues. */
struct kap_stall *kap_stall_new(struct kap_loop *loop, void (*stood)(void *ctx), void *ctx);
void kap_stall_start(struct kap_stall *p); /* the loop's; once is enough */
/* The process was suspended, and the loop has not noticed it yet. Any thread. */
bool kap_stall_now(const struct kap_stall *p);
void kap_stall_close(struct kap_stall *p);
void kap_stall_free(struct kap_stall *p); /* NULL is fine */

#endif
