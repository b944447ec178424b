/* Parses gossip addresses, converts them from and to socket addresses, and chooses the address that this member
 * advertises to the other members. The functions have no state and are thread-safe.
 *
 * The machine's host name often does not resolve to an address that others can reach: Debian's installer maps it to
 * 127.0.1.1, a packaged configuration says "localhost", or the name belongs to the wrong one of several interfaces. So
 * the source address from which this machine sends packets to the other members is preferred to the name. Only an
 * address that NAT seems to translate to this machine takes precedence over it. */
#ifndef KAP_NET_GOSSIP_ADDR_H
#define KAP_NET_GOSSIP_ADDR_H

#include "net/gossip/swim.h"
#include <netdb.h>
#include <sys/socket.h>

enum { KAP_GOSSIP_HOST_BYTES = 256, KAP_GOSSIP_PORT_BYTES = 8 };

/* Splits "host:port" or "[::1]:port". For ":port", `host` is empty. Returns false if the text has no valid port, or the
 * host is too long. */
bool kap_gossip_addr_split(const char *text, char host[KAP_GOSSIP_HOST_BYTES], char port[KAP_GOSSIP_PORT_BYTES]);
/* Converts a socket address. An IPv4-mapped address becomes IPv4. For other families than IPv4 and IPv6 the result is
 * empty (its `n` is 0). */
struct kap_swim_addr kap_gossip_addr_from_sockaddr(const struct sockaddr *sa);
/* Converts `a` for use with a socket of the given family. For an IPv6 socket, an IPv4 address is put in its mapped
 * form. An IPv6 address must not be converted for an IPv4 socket. */
void kap_gossip_addr_to_sockaddr(const struct kap_swim_addr *a, int family, struct sockaddr_storage *ret);

/* Finds the source IP address that this machine uses for packets to `to`, without sending any. The port in `*ret` is
 * meaningless. Returns false if there is no route, or `to` is empty. */
bool kap_gossip_addr_find_source(const struct kap_swim_addr *to, struct kap_swim_addr *ret);
bool kap_gossip_addr_is_loopback(const struct kap_swim_addr *a);
/* Returns true if `a` is a loopback address or belongs to an interface of this machine. */
bool kap_gossip_addr_is_local(const struct kap_swim_addr *a);
/* Picks the first result of getaddrinfo() to which there is a route, or else the first result. IPv4 is preferred, so
 * that members with both families agree. `found` must not be NULL. */
struct kap_swim_addr kap_gossip_addr_pick(const struct addrinfo *found);

/* Parses an IP address without a port, such as "10.0.0.1". Returns false if it is invalid. */
bool kap_gossip_addr_parse_ip(const char *ip, struct kap_swim_addr *ret);

/* What is known about this member's own address. An address whose `n` is 0 is unknown. */
struct kap_gossip_own {
    /* What the configured advertise name resolves to on this machine. */
    struct kap_swim_addr resolved;
    /* This machine has the address `resolved`. If not, it may be a public address that NAT translates. */
    bool is_resolved_local;
    /* The address at which another member has reached this one. */
    struct kap_swim_addr seen;
    /* This machine has the address `seen`. */
    bool is_seen_local;
    /* The address that is currently advertised. */
    struct kap_swim_addr current;
};
/* Chooses the IP address to advertise; the caller sets the port. `sources` are the `n` source addresses of this
 * machine's packets to the other members. The result's `n` is 0 if no address is usable yet. The order of preference
 * is:
 * - `own->seen`, if this machine does not have it, so that NAT must be translating it.
 * - `own->resolved`, if this machine does not have it and `own->seen` is unknown, which suggests NAT too.
 * - A source address that is not loopback, if possible the current or the resolved one.
 * - `own->resolved`, unless it is loopback and there are no sources.
 * - A loopback source address. */
struct kap_swim_addr kap_gossip_addr_choose(const struct kap_gossip_own *own, const struct kap_swim_addr *sources,
                                            size_t n);

#endif
