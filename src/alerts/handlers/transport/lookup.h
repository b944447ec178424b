/* Host name lookups with a time limit, for the alert handlers that do not connect through libcurl. getaddrinfo() cannot
 * be cancelled, so it runs on a background thread, and the caller merely stops waiting. Concurrent callers that need
 * the same name share one lookup.
 *
 * The functions are thread-safe and block. Results are allocated in the arena. */
#ifndef KAP_ALERTS_HANDLERS_LOOKUP_H
#define KAP_ALERTS_HANDLERS_LOOKUP_H

#include "base/error.h"
#include "base/memory/arena.h"

#include <netdb.h>
#include <stdatomic.h>

/* What to look up, and how long to wait. */
struct kap_lookup {
    const char *host, *port; /* `port` may be NULL. */
    int family;              /* AF_INET or AF_INET6, or 0 for any family. */
    int64_t timeout_ns;
    const atomic_bool *cancel; /* Optional flag that ends the wait when it is set. */
};

/* Resolves a host, and sets `ret` to the list of its addresses for TCP. Returns KAP_EIO if the lookup fails, times out
 * or is cancelled. */
enum kap_status kap_look_up_host(const struct kap_lookup *wanted, struct kap_arena *arena, struct addrinfo **ret,
                                 struct kap_error *err);
/* Returns this machine's fully qualified name from the latest successful lookup, or NULL if none is known. Each call
 * refreshes the name in the background. Callers wait for a result only during the first second after the first call. */
const char *kap_look_up_own_name(struct kap_arena *arena);

#endif
