/* Finds the acknowledgements in the registry (silences.h) that an action on a few alerts may have to change. The cost
 * does not depend on the number of alerts that the other acknowledgements list. Expired ones are found too. */
#ifndef KAP_ALERTS_SILENCES_ACK_SEARCH_H
#define KAP_ALERTS_SILENCES_ACK_SEARCH_H

#include "alerts/silences/silences.h"

/* Calls `fn` for each acknowledgement or handover that lists the alert, once for each time that it does. */
void kap_silences_each_ack_of(struct kap_silences *ss, struct kap_str topic, struct kap_str event,
                              void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);
/* Calls `fn` for each acknowledgement that covers the incident of any of its alerts. */
void kap_silences_each_incident_ack(struct kap_silences *ss, void (*fn)(void *ctx, const struct kap_silence *s),
                                    void *ctx);

#endif
