/* Resolves the addresses of other members for gossip and RPC, without blocking the libuv loop.
 *
 * uv_getaddrinfo() runs only two look-ups at a time. With a slow name server, all others would wait behind these, even
 * those of IP addresses. Here an IP address is converted at once, and each name gets a background thread, so callers
 * must limit the number of their look-ups. */
#ifndef KAP_NET_GOSSIP_NAME_LOOKUP_H
#define KAP_NET_GOSSIP_NAME_LOOKUP_H

#include <uv.h>

/* Receives the addresses, which it borrows. If there are none, `found` is NULL and `why` has the reason. */
typedef void (*kap_name_lookup_fn)(void *ctx, const struct addrinfo *found, const char *why);

/* Starts to resolve `host` and `port` to addresses of `family`, which may be AF_UNSPEC. An empty host means this
 * machine. Call it on the loop. The loop later calls `done` exactly once, and stays alive until then. */
void kap_name_lookup_start(uv_loop_t *loop, const char *host, const char *port, int family, kap_name_lookup_fn done,
                           void *ctx);

#endif
