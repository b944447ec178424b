/* Services (stream/runtime/services.h) for shadow mode: nodes get what they ask for, and what would change something outside
 * the server is left out. */
#ifndef KAP_STREAM_RUNTIME_SHADOW_SERVICES_H
#define KAP_STREAM_RUNTIME_SHADOW_SERVICES_H

#include "stream/runtime/services.h"

/* From now on httpPost, influxDBOut and the autoscale nodes have no effect; for them it looks as if all had worked. */
void kap_services_set_shadow_mode(struct kap_services *s);

#endif
