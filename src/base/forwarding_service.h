/* Databases whose writes go to all members that need them, for the layers that take writes in. cluster/forwarding
 * implements it. */
#ifndef KAP_BASE_FORWARDING_SERVICE_H
#define KAP_BASE_FORWARDING_SERVICE_H

#include "base/error.h"
#include "base/str.h"

struct kap_write; /* stream/engine/engine.h */

struct kap_forwarding_service {
    void *ctx;
    bool (*wants)(void *ctx, struct kap_str database);
    bool (*away)(void *ctx);  /* this process was suspended, and its tasks do not hold back yet what it missed */
    bool (*ready)(void *ctx); /* false: this member cannot promise that the others get what it takes in */
    /* Sends it to the others; done() is called on any thread, with `taken` once each has it or is not waited for. `w` is
     * borrowed until then, its now_ns set. */
    void (*send)(void *ctx, const struct kap_write *w, void (*done)(void *done_ctx, bool taken), void *done_ctx);
    void (*list)(void *ctx, void (*fn)(void *fn_ctx, struct kap_str database), void *fn_ctx); /* in byte order */
    enum kap_status (*set)(void *ctx, struct kap_str database, bool on, struct kap_error *err);
};

#endif
