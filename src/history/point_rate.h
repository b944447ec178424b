/* The points per second of the last hour, for the cluster page.
 * Ownership: the daemon's; the engine is borrowed until closed. Threads: reading from all, the rest from the
 * loop's. */
#ifndef KAP_HISTORY_POINT_RATE_H
#define KAP_HISTORY_POINT_RATE_H

#include "base/stats.h"
#include "base/loop.h"

struct kap_point_rate;
struct kap_engine; /* stream/engine/engine.h */

struct kap_point_rate *kap_point_rate_new(struct kap_loop *loop, struct kap_engine *engine);
/* Points a second in each half minute, the oldest first; the last is not over. Returns their number. */
size_t kap_point_rate_read(struct kap_point_rate *c, double ret[KAP_CURVE_POINTS]);
void kap_point_rate_close(struct kap_point_rate *c); /* NULL is fine */
void kap_point_rate_free(struct kap_point_rate *c);  /* after the loop has drained; NULL is fine */

#endif
