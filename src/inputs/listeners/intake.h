/* Where the points of listeners and scrapers go: to the engine, or in a cluster to its log.
 * Ownership: both are borrowed. Threads: any but a worker and the control loop's. */
#ifndef KAP_INPUTS_LISTENERS_INTAKE_H
#define KAP_INPUTS_LISTENERS_INTAKE_H

#include "stream/engine/engine.h"

struct kap_point_intake {
    struct kap_engine *engine;
    /* The cluster is a higher layer: see cluster/input/writes.h. NULL: there is none. */
    void *cluster;
    bool (*has_members)(void *cluster);
    enum kap_status (*send_lines)(void *cluster, const struct kap_write *w, bool may_wait, struct kap_error *err);
};

bool kap_intake_has_members(const struct kap_point_intake *in);
/* As kap_engine_write(). It may wait for room. */
enum kap_status kap_intake_write(const struct kap_point_intake *in, const struct kap_write *w, size_t *n,
                                 struct kap_error *err);

#endif
