/* Finds out where alerts are: the place of their host, and how many hosts their task watches there. It asks the engine
 * on a timer, shortly after alerts have begun, and surveys the series every few minutes, as they leave the
 * engine's cache when they are silent.
 * Ownership: the caller's; the engine and the incidents are borrowed. Threads: all. */
#ifndef KAP_HISTORY_LOCATOR_H
#define KAP_HISTORY_LOCATOR_H

#include "stream/engine/engine.h"
#include "alerts/incidents/incidents.h"

struct kap_locator;

struct kap_locator_options {
    struct kap_engine *engine;
    struct kap_incidents *incidents;
    const struct kap_clock *clock;
    /* A problem with its place, as kap_incident_alert_pack() writes it: to be stored and sent to other members. */
    void (*found)(void *ctx, struct kap_str packed);
    void *ctx;
};

struct kap_locator *kap_locator_new(const struct kap_locator_options *opts);
void kap_locator_free(struct kap_locator *l); /* NULL is fine */
void kap_locator_wake(struct kap_locator *l); /* there are new problems; cheap */

#endif
