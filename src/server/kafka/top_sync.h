/* Keeps a cell in agreement with its top (base/daemon/cell_identity.h), which is the server in [alertmanager]. The
 * `alertmanager` handler sends the alerts there. In addition, the cell's leader polls the top's HTTP API:
 *
 * - It copies the top's retirements, and ends the alerts that were ended there. So these actions have the same effect
 * as on a single cluster.
 * - After a move, it keeps looking for the alerts of its new hosts (moved_alerts.h), since a host may return later.
 * - It ends the alerts of its former hosts that another cell has continued.
 * - It continues the alerts of its hosts that no cell repeats any more.
 *
 * Nothing is stored, so any member can continue. The requests run on a timer. */
#ifndef KAP_SERVER_TOP_SYNC_H
#define KAP_SERVER_TOP_SYNC_H

#include "api/v1/api.h"
#include "inputs/kafka/offsets.h"

struct kap_top_sync;

/* Starts polling. `find_move` is called with `ctx` before each round, to get the cell's latest move. It returns false
 * if this member is not to poll. */
struct kap_top_sync *kap_top_sync_new(const struct kap_api *api,
                                      bool (*find_move)(void *ctx, struct kap_kafka_move *ret), void *ctx);
/* Cancels a request in progress, and waits for the timer. Must not be called on the control loop. Accepts NULL. */
void kap_top_sync_free(struct kap_top_sync *t);

#endif
