/* Name lookups with a time limit, for handlers that do not use libcurl. getaddrinfo() cannot be cancelled, so it runs in the
 * background, once for all callers that ask for a name at the same time.
 * Ownership: results are in the arena. Threads: all; the calls block. */
#ifndef KAP_ALERTS_HANDLERS_LOOKUP_H
#define KAP_ALERTS_HANDLERS_LOOKUP_H

#include "base/arena.h"
#include "base/error.h"

#include <netdb.h>
#include <stdatomic.h>

struct kap_lookup {
    const char *host, *port; /* port: NULL for none */
    int family;              /* 0: any */
    int64_t timeout_ns;
    const atomic_bool *cancel; /* may be NULL */
};

/* The addresses are those for TCP. */
enum kap_status kap_look_up_host(const struct kap_lookup *wanted, struct kap_arena *arena, struct addrinfo **ret,
                                 struct kap_error *err);
/* The name of this machine with its domain, from the latest lookup that has succeeded; NULL: none is known.
 * Only the first lookup is waited for, and for a second at most. */
const char *kap_look_up_own_name(struct kap_arena *arena);

#endif
