/* Where the points of listeners and scrapers go: to the engine, or in a cluster to its log.
 * Ownership: both are borrowed. Threads: any but a worker and the control loop's. */
#ifndef KAP_INPUTS_LISTENERS_INTAKE_H
#define KAP_INPUTS_LISTENERS_INTAKE_H

#include "base/forwarding_service.h"
#include "stream/engine/engine.h"

struct kap_point_intake {
    struct kap_engine *engine;
    const struct kap_forwarding_service *cluster; /* NULL: there is none */
};

bool kap_intake_has_members(const struct kap_point_intake *in);
/* As kap_engine_write(). It may wait for room. */
enum kap_status kap_intake_write(const struct kap_point_intake *in, const struct kap_write *w, size_t *n,
                                 struct kap_error *err);

#endif
