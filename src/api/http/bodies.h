/* Manages the HTTP server's memory for request bodies. It keeps a few buffers for reuse while bodies keep arriving. It
 * also limits the memory of all bodies in progress, including what has been made from them: parsed points take several
 * times the memory of their compressed text.
 *
 * The first 16 MiB of each request are charged to the ordinary budget; writes of Telegraf and of InfluxDB subscriptions
 * stay below that. The rest is charged to the large budget. One request at a time may exceed the large budget, so that
 * the largest body that the configuration allows succeeds when it is retried.
 *
 * All functions are thread-safe. */
#ifndef KAP_API_HTTP_BODIES_H
#define KAP_API_HTTP_BODIES_H

#include "base/containers/buf.h"

#include <stdbool.h>

struct kap_bodies;

struct kap_body_share { /* The memory that is charged to one request. It is initially zero. */
    size_t bytes;
    bool may_exceed_budget; /* This is the one request that may exceed the large budget. */
};

/* Creates the manager, which the caller frees. `memory_bytes` is the memory available to the process, from which the
 * budgets are derived. */
struct kap_bodies *kap_bodies_new(size_t memory_bytes);
void kap_bodies_free(struct kap_bodies *b);

/* Gives the empty `body` a buffer from an earlier request, if one is available. */
void kap_bodies_reuse_buffer(struct kap_bodies *b, struct kap_buf *body);
/* Takes the buffer out of `body`, and frees it or keeps it for reuse. Returns true if it is kept, in which case the
 * caller must call kap_bodies_tidy() later. */
bool kap_bodies_release_buffer(struct kap_bodies *b, struct kap_buf *body);
/* Frees the kept buffers if none was reused since the previous call. Returns true if some remain, in which case it must
 * be called again. */
bool kap_bodies_tidy(struct kap_bodies *b);

/* Sets the memory that is charged to a request to `bytes`, which must be 0 when the request ends. Returns false, and
 * changes nothing, if a budget would be exceeded. */
bool kap_bodies_set_charge(struct kap_bodies *b, struct kap_body_share *share, size_t bytes);

#endif
