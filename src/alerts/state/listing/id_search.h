/* Finds the listed alerts (list.h) with a given event ID in all topics, without copying the whole list. */
#ifndef KAP_ALERTS_STATE_ID_SEARCH_H
#define KAP_ALERTS_STATE_ID_SEARCH_H

#include "alerts/state/listing/list.h"

/* Calls `fn` once for each alert with this ID. `l` must be a listing of `ts`, and owns the alerts. */
void kap_listing_each_with_id(struct kap_listing *l, struct kap_topics *ts, struct kap_str id,
                              void (*fn)(void *ctx, const struct kap_listed_alert *a), void *ctx);

#endif
