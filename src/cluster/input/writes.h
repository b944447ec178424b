/* Passes writes to the replicated log of a cluster: see order.h. Threads: any but the loop's. */
#ifndef KAP_CLUSTER_INPUT_WRITES_H
#define KAP_CLUSTER_INPUT_WRITES_H

#include "base/error.h"
#include "base/str.h"

struct kap_input; /* stream/engine/engine.h */
struct kap_write;
struct kap_order;

/* What the client gets: KAP_OK when the write is committed and the tasks of this member have it, KAP_ELIMIT if a point is too
 * large, KAP_EINVAL if the write is quarantined, else a reason to try again. `why` is a constant. Called on any thread. */
typedef void (*kap_forwarded_fn)(void *ctx, enum kap_status status, const char *why);

bool kap_order_has_members(struct kap_order *o); /* false: points go straight to the engine */
/* Why the clients of that database are to use another member, as a constant; NULL: they are not. */
const char *kap_order_get_refusal(struct kap_order *o, struct kap_str database);
/* Takes input that was parsed with kap_write.is_ordered. `must_be_taken`: its client does not repeat writes. */
void kap_order_send_input(struct kap_order *o, struct kap_input *in, bool must_be_taken, kap_forwarded_fn done,
                          void *done_ctx);
/* For line protocol with times in nanoseconds, whose sender gets no answer. KAP_ELIMIT: too many lines wait, and
 * `may_wait` is false. */
enum kap_status kap_order_send_lines(struct kap_order *o, const struct kap_write *w, bool may_wait,
                                     struct kap_error *err);
/* The databases whose clients can use another member, so that a minority refuses their writes. */
void kap_order_each_database(struct kap_order *o, void (*fn)(void *ctx, struct kap_str database),
                             void *ctx); /* in byte order */
enum kap_status kap_order_set_database(struct kap_order *o, struct kap_str database, bool on, struct kap_error *err);

#endif
