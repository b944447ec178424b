/* The input of a cluster, for the layers that receive writes. cluster/input implements it. Threads: any but the loop's. */
#ifndef KAP_BASE_FORWARDING_SERVICE_H
#define KAP_BASE_FORWARDING_SERVICE_H

#include "base/error.h"
#include "base/str.h"

struct kap_input; /* stream/engine/engine.h */
struct kap_write;

/* What the client gets: KAP_OK when the write is committed and the tasks of this member have it, KAP_ELIMIT if a point is too
 * large, KAP_EINVAL if the write is quarantined, else a reason to try again. `why` is a constant. Called on any thread. */
typedef void (*kap_forwarded_fn)(void *ctx, enum kap_status status, const char *why);

struct kap_forwarding_service {
    void *ctx;
    bool (*has_members)(void *ctx); /* false: points go straight to the engine */
    /* Why the clients of that database are to use another member, as a constant; NULL: they are not. */
    const char *(*refusal)(void *ctx, struct kap_str database);
    /* Takes input that was parsed with kap_write.is_ordered. `must_be_taken`: its client does not repeat writes. */
    void (*send)(void *ctx, struct kap_input *in, bool must_be_taken, kap_forwarded_fn done, void *done_ctx);
    /* For line protocol with times in nanoseconds, whose sender gets no answer. KAP_ELIMIT: too many lines wait, and
     * `may_wait` is false. */
    enum kap_status (*send_lines)(void *ctx, const struct kap_write *w, bool may_wait, struct kap_error *err);
    /* The databases whose clients can use another member, so that a minority refuses their writes. */
    void (*list)(void *ctx, void (*fn)(void *fn_ctx, struct kap_str database), void *fn_ctx); /* in byte order */
    enum kap_status (*set)(void *ctx, struct kap_str database, bool on, struct kap_error *err);
};

#endif
