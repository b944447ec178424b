/* The common entry point for the points of the TCP and UDP listeners and of the scrapers. On a single server it passes
 * them to the engine, which runs the tasks. In a cluster it sends them to the replicated log, from which every member
 * receives them.
 *
 * The engine and the cluster are borrowed. Writing may block, so any thread may call except an engine worker and the
 * control loop. */
#ifndef KAP_INPUTS_LISTENERS_INTAKE_H
#define KAP_INPUTS_LISTENERS_INTAKE_H

#include "stream/engine/engine.h"

struct kap_point_intake {
    struct kap_engine *engine;
    /* Context of the two callbacks, or NULL if there is no cluster. They call cluster/input/writes.h, which is a higher
     * layer. */
    void *cluster;
    bool (*has_members)(void *cluster);
    enum kap_status (*send_lines)(void *cluster, const struct kap_write *w, bool may_wait, struct kap_error *err);
};

/* Returns whether the server is in a cluster with other members, so that points go through the replicated log. */
bool kap_intake_has_members(const struct kap_point_intake *in);
/* Writes line protocol, with the same results as kap_engine_write(). `*n` receives the number of points. May block
 * while the queues are full. */
enum kap_status kap_intake_write(const struct kap_point_intake *in, const struct kap_write *w, size_t *n,
                                 struct kap_error *err);

#endif
