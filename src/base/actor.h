/* For whom a thread works, for the audit: set around each HTTP call, and by threads that change definitions themselves.
 * Ownership: borrowed from who sets it. Threads: each has its own. */
#ifndef KAP_BASE_ACTOR_H
#define KAP_BASE_ACTOR_H

#include "base/buf.h"

struct kap_actor {
    struct kap_str user;      /* "": unknown */
    struct kap_str address;   /* of the client; "": none */
    bool is_configuration;    /* it defines what the server's files say, and would do so again */
    struct kap_buf *subjects; /* lines for the record of the request; NULL: it gets no record */
};

void kap_actor_set(const struct kap_actor *a); /* NULL: nobody any more */
const struct kap_actor *kap_actor(void);       /* NULL: the server itself */
/* Names something that the request changes, if that is no definition and not in its path. */
void kap_actor_note_subject(const char *kind, struct kap_str parent, struct kap_str id);

#endif
