/* Where the points of listeners and scrapers go: to the tasks of this member. If write forwarding is on for their database,
 * the other members that need them get them first, as those of /write.
 *
 * Forwarded points are collected while earlier ones are on their way, so many small datagrams are sent together. A listener
 * cannot refuse points, so they go to the tasks of this member also when the others cannot be reached.
 * Ownership: the engine is borrowed. Threads: any but a worker and the control loop's. */
#ifndef KAP_INPUTS_LISTENERS_INTAKE_H
#define KAP_INPUTS_LISTENERS_INTAKE_H

#include "stream/engine/engine.h"

struct kap_intake;

struct kap_intake_options {
    struct kap_engine *engine;
    /* NULL: nothing is forwarded */
    bool (*forwards)(void *ctx, struct kap_str database);
    /* Calls done() on any thread, once. `w` is borrowed until then. */
    void (*forward)(void *ctx, const struct kap_write *w, void (*done)(void *done_ctx, bool taken), void *done_ctx);
    void *ctx;
};

enum kap_status kap_intake_new(const struct kap_intake_options *options, struct kap_intake **ret,
                               struct kap_error *err);
/* As kap_engine_write(). It may wait for room. */
enum kap_status kap_intake_write(struct kap_intake *in, const struct kap_write *w, size_t *n, struct kap_error *err);
bool kap_intake_forwards(struct kap_intake *in, struct kap_str database);
/* After the last write. What was collected goes to the tasks first. NULL is fine. */
void kap_intake_free(struct kap_intake *in);

#endif
