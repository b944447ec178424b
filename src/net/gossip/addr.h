/* Addresses of gossip: as text, for sockets, and the one under which others reach this machine.
 *
 * The name of a machine often does not lead to that address: Debian's installer maps it to 127.0.1.1, a packaged
 * configuration says "localhost", and of several interfaces the name has one. So the address is used from which
 * this machine sends to the others. Ownership: plain data. Threads: any. */
#ifndef KAP_NET_GOSSIP_ADDR_H
#define KAP_NET_GOSSIP_ADDR_H

#include "net/gossip/swim.h"
#include <netdb.h>
#include <sys/socket.h>

enum { KAP_GOSSIP_HOST_BYTES = 256, KAP_GOSSIP_PORT_BYTES = 8 };

/* "host:port", "[::1]:port"; ":port" leaves host empty. False: it is no such thing. */
bool kap_gossip_addr_split(const char *text, char host[KAP_GOSSIP_HOST_BYTES], char port[KAP_GOSSIP_PORT_BYTES]);
struct kap_swim_addr kap_gossip_addr_from_sockaddr(const struct sockaddr *sa);
/* `family`: of the socket that it is for; one of IPv6 reaches IPv4 addresses in their mapped form. */
void kap_gossip_addr_to_sockaddr(const struct kap_swim_addr *a, int family, struct sockaddr_storage *ret);

/* The source address that this machine uses for packets to `to`; nothing is sent. False: there is no route. */
bool kap_gossip_addr_find_source(const struct kap_swim_addr *to, struct kap_swim_addr *ret);
bool kap_gossip_addr_is_loopback(const struct kap_swim_addr *a);
/* Does this machine have it? */
bool kap_gossip_addr_is_local(const struct kap_swim_addr *a);
/* Of what a name resolved to: the first that there is a way to, IPv4 before IPv6, so that members with both agree. */
struct kap_swim_addr kap_gossip_addr_pick(const struct addrinfo *found);

bool kap_gossip_addr_parse_ip(const char *ip, struct kap_swim_addr *ret); /* "10.0.0.1"; without a port */

struct kap_gossip_own {
    struct kap_swim_addr resolved; /* what the advertised name resolves to here; n 0: nothing */
    bool is_resolved_local;        /* this machine has that address: else it may be translated on the way */
    struct kap_swim_addr seen;     /* the address at which another member reached this one; n 0: not known */
    bool is_seen_local;
    struct kap_swim_addr current; /* that is advertised now; n 0: none */
};
/* The address to advertise, without a port, chosen from the source addresses of packets to the others; n 0: not
 * known yet. */
struct kap_swim_addr kap_gossip_addr_choose(const struct kap_gossip_own *own, const struct kap_swim_addr *sources,
                                            size_t n);

#endif
