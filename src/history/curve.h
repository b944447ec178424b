/* The points per second of the last hour, for the cluster page.
 * Ownership: the daemon's; the engine is borrowed until closed. Threads: reading from all, the rest from the
 * loop's. */
#ifndef KAP_HISTORY_CURVE_H
#define KAP_HISTORY_CURVE_H

#include "base/stats.h"
#include "base/loop.h"

struct kap_curve;
struct kap_engine; /* stream/engine/engine.h */

struct kap_curve *kap_curve_new(struct kap_loop *loop, struct kap_engine *engine);
/* For kap_api.curve. */
size_t kap_curve_read(void *curve, double ret[KAP_CURVE_POINTS]);
void kap_curve_close(struct kap_curve *c); /* NULL is fine */
void kap_curve_free(struct kap_curve *c);  /* after the loop has drained; NULL is fine */

#endif
