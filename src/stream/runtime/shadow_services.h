/* Adapts the services of tasks (services.h) for *shadow mode*, in which a server runs its tasks but must not affect
 * other systems. Nodes can still read what they need, while their requests and writes are discarded. The server calls
 * this once, when it sets up its services. */
#ifndef KAP_STREAM_RUNTIME_SHADOW_SERVICES_H
#define KAP_STREAM_RUNTIME_SHADOW_SERVICES_H

#include "stream/runtime/services.h"

/* Replaces the services with which httpPost, influxDBOut and the autoscale nodes change other systems. The replacements
 * do nothing, and report success. */
void kap_services_set_shadow_mode(struct kap_services *s);

#endif
