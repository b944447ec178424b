/* Converts gossip addresses, and chooses the address that this member advertises; addr.h explains why that is needed.
 * The source address for a destination is found by connecting a UDP socket, which consults the routing table but sends
 * nothing. */
#include "net/gossip/addr.h"

#include "base/network/address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>
#include <unistd.h>

/* --- Conversions --- */

bool kap_gossip_addr_split(const char *text, char host[KAP_GOSSIP_HOST_BYTES], char port[KAP_GOSSIP_PORT_BYTES])
{
    const struct kap_str name = kap_address_split(kap_str(text)).name;
    const int number = kap_address_read_port(kap_str(text));
    if (name.n >= KAP_GOSSIP_HOST_BYTES || number < 0)
        return false;
    snprintf(host, KAP_GOSSIP_HOST_BYTES, "%.*s", KAP_STR_ARG(name));
    snprintf(port, KAP_GOSSIP_PORT_BYTES, "%u", (uint16_t)number);
    return true;
}

struct kap_swim_addr kap_gossip_addr_from_sockaddr(const struct sockaddr *sa)
{
    struct kap_swim_addr a = { .n = 0 };
    if (sa->sa_family == AF_INET) {
        const struct sockaddr_in *in = (const void *)sa;
        a.n = 4;
        a.port = ntohs(in->sin_port);
        memcpy(a.ip, &in->sin_addr, 4);
    } else if (sa->sa_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = (const void *)sa;
        const bool mapped = IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr);
        a.n = mapped ? 4 : 16;
        a.port = ntohs(in6->sin6_port);
        memcpy(a.ip, (const uint8_t *)&in6->sin6_addr + (mapped ? 12 : 0), a.n);
    }
    return a;
}

void kap_gossip_addr_to_sockaddr(const struct kap_swim_addr *a, int family, struct sockaddr_storage *ret)
{
    memset(ret, 0, sizeof *ret);
    if (family == AF_INET) {
        struct sockaddr_in *in = (void *)ret;
        in->sin_family = AF_INET;
        in->sin_port = htons(a->port);
        memcpy(&in->sin_addr, a->ip, 4);
        return;
    }
    struct sockaddr_in6 *in6 = (void *)ret;
    in6->sin6_family = AF_INET6;
    in6->sin6_port = htons(a->port);
    if (a->n == 4) {
        in6->sin6_addr.s6_addr[10] = in6->sin6_addr.s6_addr[11] = 0xff;
        memcpy(&in6->sin6_addr.s6_addr[12], a->ip, 4);
    } else {
        memcpy(&in6->sin6_addr, a->ip, 16);
    }
}

bool kap_gossip_addr_parse_ip(const char *ip, struct kap_swim_addr *ret)
{
    *ret = (struct kap_swim_addr){ .n = 0 };
    if (inet_pton(AF_INET, ip, ret->ip) == 1)
        ret->n = 4;
    else if (inet_pton(AF_INET6, ip, ret->ip) == 1)
        ret->n = 16;
    return ret->n > 0;
}

/* --- Addresses of this machine --- */

static int get_family(const struct kap_swim_addr *a)
{
    return a->n == 4 ? AF_INET : AF_INET6;
}

static socklen_t get_sockaddr_size(int family)
{
    return family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
}

static bool is_same_ip(const struct kap_swim_addr *a, const struct kap_swim_addr *b)
{
    return a->n == b->n && a->n > 0 && memcmp(a->ip, b->ip, a->n) == 0;
}

bool kap_gossip_addr_is_loopback(const struct kap_swim_addr *a)
{
    static const uint8_t loopback[16] = { [15] = 1 };
    return a->n == 4 ? a->ip[0] == 127 : a->n == 16 && memcmp(a->ip, loopback, sizeof loopback) == 0;
}

bool kap_gossip_addr_find_source(const struct kap_swim_addr *to, struct kap_swim_addr *ret)
{
    struct sockaddr_storage ss;
    const int family = get_family(to);
    socklen_t n = get_sockaddr_size(family);
    const int fd = to->n ? socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    kap_gossip_addr_to_sockaddr(to, family, &ss);
    const bool found = fd >= 0 && connect(fd, (const struct sockaddr *)&ss, n) == 0 &&
                       getsockname(fd, (struct sockaddr *)&ss, &n) == 0;
    if (fd >= 0)
        close(fd);
    if (found)
        *ret = kap_gossip_addr_from_sockaddr((const struct sockaddr *)&ss);
    return found;
}

bool kap_gossip_addr_is_local(const struct kap_swim_addr *a)
{
    struct ifaddrs *list = NULL;
    bool found = kap_gossip_addr_is_loopback(a);
    if (found || getifaddrs(&list) != 0)
        return found;
    for (const struct ifaddrs *i = list; i && !found; i = i->ifa_next) {
        const struct kap_swim_addr interface_addr = i->ifa_addr ? kap_gossip_addr_from_sockaddr(i->ifa_addr)
                                                                : (struct kap_swim_addr){ .n = 0 };
        found = is_same_ip(&interface_addr, a);
    }
    freeifaddrs(list);
    return found;
}

struct kap_swim_addr kap_gossip_addr_pick(const struct addrinfo *found)
{
    static const int families[] = { AF_INET, AF_INET6 };
    struct kap_swim_addr source;
    for (size_t f = 0; f < 2; f++)
        for (const struct addrinfo *i = found; i; i = i->ai_next) {
            const struct kap_swim_addr a = kap_gossip_addr_from_sockaddr(i->ai_addr);
            if (i->ai_family == families[f] && kap_gossip_addr_find_source(&a, &source))
                return a;
        }
    return kap_gossip_addr_from_sockaddr(found->ai_addr);
}

/* The order of preference is: an address behind which NAT seems to hide this machine; the current or the resolved
 * address, if packets to a remote member leave from it; any other source address that is not loopback; the resolved
 * address; a loopback source address. */
struct kap_swim_addr kap_gossip_addr_choose(const struct kap_gossip_own *own, const struct kap_swim_addr *sources,
                                            size_t n)
{
    const struct kap_swim_addr *non_loopback = NULL, *preferred[] = { &own->current, &own->resolved };
    if (own->seen.n && !own->is_seen_local)
        return own->seen; /* A member reached us at an address that we do not have, so NAT translates it. */
    if (own->resolved.n && !own->is_resolved_local && !own->seen.n)
        /* The name resolves to an address that we do not have. Assume NAT, until a member reaches us at a local address
         * and so shows that the name is out of date. */
        return own->resolved;
    for (size_t w = 0; w < 2; w++)
        for (size_t i = 0; i < n; i++)
            if (!kap_gossip_addr_is_loopback(&sources[i]) && is_same_ip(&sources[i], preferred[w]))
                return *preferred[w];
    for (size_t i = 0; i < n && !non_loopback; i++)
        non_loopback = kap_gossip_addr_is_loopback(&sources[i]) ? NULL : &sources[i];
    if (non_loopback)
        return *non_loopback;
    if (own->resolved.n && (n > 0 || !kap_gossip_addr_is_loopback(&own->resolved)))
        return own->resolved; /* All other members are on this machine, or none is known yet. */
    return n > 0 ? sources[0] : (struct kap_swim_addr){ .n = 0 };
}
