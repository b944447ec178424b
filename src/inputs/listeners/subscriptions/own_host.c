/* Implements own_host.h. The kernel's routes tell the source address, so no packet is sent to InfluxDB. */
#include "inputs/listeners/subscriptions/own_host.h"

#include "base/network/address.h"
#include "base/network/url.h"
#include "net/gossip/addr.h"

#include <arpa/inet.h>

/* Returns the host of an address without its brackets, as a C string in the arena. */
static const char *copy_name(struct kap_arena *arena, struct kap_str address)
{
    return kap_arena_str(arena, kap_address_split_optional(address).name).p;
}

static bool is_loopback_name(const char *name)
{
    struct kap_swim_addr ip;
    return strcasecmp(name, "localhost") == 0 ||
           (kap_gossip_addr_parse_ip(name, &ip) && kap_gossip_addr_is_loopback(&ip));
}

/* Finds the address from which this machine connects to the host `name`. Returns false if the name is unknown or has no
 * route. */
static bool find_source_address(const char *name, struct kap_swim_addr *ret)
{
    struct addrinfo *found;
    /* The port has no effect on the route. */
    if (getaddrinfo(name, "8086", &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &found) != 0)
        return false;
    const struct kap_swim_addr remote = kap_gossip_addr_pick(found);
    freeaddrinfo(found);
    return kap_gossip_addr_find_source(&remote, ret);
}

/* Returns whether an IP address stands for all interfaces, as 0.0.0.0 does. */
static bool is_wildcard(const struct kap_swim_addr *ip)
{
    static const uint8_t zeros[sizeof ip->ip];
    return memcmp(ip->ip, zeros, ip->n) == 0;
}

/* Returns an IP address as the host of a URL. */
static struct kap_str format_host(struct kap_arena *arena, const struct kap_swim_addr *ip)
{
    char text[INET6_ADDRSTRLEN] = "";
    (void)inet_ntop(ip->n == sizeof(struct in_addr) ? AF_INET : AF_INET6, ip->ip, text, sizeof text);
    return kap_str(kap_arena_printf(arena, KAP_HOST_FORMAT, KAP_HOST_ARG(kap_str(text))));
}

enum kap_status kap_subscriptions_replace_loopback(const struct kap_config_influxdb *section,
                                                   struct kap_str bind_address, struct kap_arena *arena,
                                                   struct kap_str *host, struct kap_error *err)
{
    struct kap_swim_addr source, bound;
    const char *bound_name = copy_name(arena, bind_address);
    /* A server that listens only on the loopback interface can be reached under no other address. */
    if (!is_loopback_name(copy_name(arena, *host)) || is_loopback_name(bound_name))
        return KAP_OK;
    for (size_t i = 0; i < section->urls.n; i++) {
        if (!find_source_address(copy_name(arena, kap_url_split(section->urls.v[i]).address), &source))
            continue;
        const bool is_bound = kap_gossip_addr_parse_ip(bound_name, &bound) && !is_wildcard(&bound);
        if (!kap_gossip_addr_is_loopback(&source))
            *host = format_host(arena, is_bound ? &bound : &source);
        return KAP_OK;
    }
    /* The subscriptions then stay as they are. With the loopback name, a failure of DNS would redirect them. */
    return kap_fail(err, KAP_EIO, "no route to InfluxDB is known, and so no address at which it reaches this server");
}
