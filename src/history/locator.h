/* Finds the locations of the hosts of new alerts, so that alerts can be grouped into incidents such as "22 of 24 hosts
 * in ams". A location is a tag value that the series of a host share, such as site=ams. For each location, the locator
 * also counts how many hosts the alert's task watches there.
 *
 * history.c owns the locator. It runs as a background timer, which asks the engine shortly after alerts have begun. It
 * also scans all series every few minutes, because the series of a host that has stopped sending soon leave the
 * engine's cache.
 *
 * Ownership: the caller owns the locator; the engine, the incidents and the clock are borrowed. Threads:
 * thread-safe. */
#ifndef KAP_HISTORY_LOCATOR_H
#define KAP_HISTORY_LOCATOR_H

#include "stream/engine/engine.h"
#include "alerts/incidents/incidents.h"

struct kap_locator;

struct kap_locator_options {
    struct kap_engine *engine;
    /* Supplies the open alerts that have no location yet, and receives the results. */
    struct kap_incidents *incidents;
    const struct kap_clock *clock;
    /* Called on the timer for each located alert, encoded by kap_incident_alert_pack(). The callee stores it and sends
     * it to the other members. */
    void (*found)(void *ctx, struct kap_str packed);
    void *ctx;
};

/* Creates a locator and starts its timer. The options are copied. */
struct kap_locator *kap_locator_new(const struct kap_locator_options *opts);
void kap_locator_free(struct kap_locator *l); /* Stops the timer and frees the locator. Accepts NULL. */
/* Makes the locator run soon, because there are new open alerts. It is cheap. */
void kap_locator_wake(struct kap_locator *l);

#endif
