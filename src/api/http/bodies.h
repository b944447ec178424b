/* Memory of requests' bodies. Buffers are kept for the next bodies as long as they come; and one budget holds for all bodies
 * that are under way, with what was made of them already: points take several times the memory of their packed text.
 *
 * Every request may have ORDINARY_BYTES, which writes of Telegraf and of InfluxDB's subscriptions stay below. What goes beyond
 * comes from one budget, and one request at a time may exceed it, so that the largest body that the configuration allows arrives
 * when it is tried again.
 * Threads: all. */
#ifndef KAP_API_HTTP_BODIES_H
#define KAP_API_HTTP_BODIES_H

#include "base/buf.h"

#include <stdbool.h>

struct kap_bodies;

struct kap_body_share { /* of one request; zero at first */
    size_t bytes;
    bool may_exceed_budget; /* the one that may exceed the budget */
};

struct kap_bodies *kap_bodies_new(size_t memory_bytes); /* owned; the memory is that of the process */
void kap_bodies_free(struct kap_bodies *b);

/* A buffer of an earlier body for an empty one, if there is one. */
void kap_bodies_reuse_buffer(struct kap_bodies *b, struct kap_buf *body);
/* Returns a buffer. True: it is kept, and the caller has to call kap_bodies_tidy() later. */
bool kap_bodies_release_buffer(struct kap_bodies *b, struct kap_buf *body);
/* Frees the buffers when none was taken since the last call. True: some are left, to be looked at again. */
bool kap_bodies_tidy(struct kap_bodies *b);

/* A request holds so many bytes from now on; 0 at its end. False: there is no room, the share is as it was. */
bool kap_bodies_set_charge(struct kap_bodies *b, struct kap_body_share *share, size_t bytes);

#endif
