/* For whom a thread works, for the audit: set around each HTTP call, and by threads that change definitions themselves.
 * Ownership: borrowed from who sets it. Threads: each has its own. */
#ifndef KAP_BASE_ACTOR_H
#define KAP_BASE_ACTOR_H

#include "base/str.h"

struct kap_actor {
    struct kap_str user;    /* "": unknown */
    struct kap_str address; /* of the client; "": none */
    bool is_configuration;  /* it defines what the server's files say, and would do so again */
};

void kap_actor_set(const struct kap_actor *a); /* NULL: nobody any more */
const struct kap_actor *kap_actor(void);       /* NULL: the server itself */

#endif
