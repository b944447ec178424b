/* Measures how many points per second this server received during the last hour, for the chart on the cluster page of
 * the web console. A timer on the control loop samples the engine's counter of points every 30 seconds.
 *
 * Ownership: the daemon owns the object. The engine is borrowed until kap_point_rate_close(). Threads: any thread may
 * call kap_point_rate_read(); the other functions run on the loop's thread. */
#ifndef KAP_HISTORY_POINT_RATE_H
#define KAP_HISTORY_POINT_RATE_H

#include "base/daemon/stats.h"
#include "base/threads/loop.h"

struct kap_point_rate;
struct kap_engine; /* stream/engine/engine.h */

/* Takes the first sample and starts the timer. */
struct kap_point_rate *kap_point_rate_new(struct kap_loop *loop, struct kap_engine *engine);
/* Fills `ret` with the mean points per second of each half minute, oldest first, and returns the number of values. The
 * last interval is still running. */
size_t kap_point_rate_read(struct kap_point_rate *c, double ret[KAP_CURVE_POINTS]);
void kap_point_rate_close(struct kap_point_rate *c); /* Stops the timer. Accepts NULL. */
/* Frees the object. Call it after kap_point_rate_close(), once the loop has finished closing its handles. Accepts
 * NULL. */
void kap_point_rate_free(struct kap_point_rate *c);

#endif
