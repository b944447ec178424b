/* Resolves the bind addresses of the TCP and UDP inputs, and finds the port of a bound socket. See address.h. */
#include "inputs/listeners/address.h"

#include "base/memory/mem.h"
#include "base/network/address.h"

#include <arpa/inet.h>
#include <unistd.h>

/* Returns the address family for listening on all interfaces. That is IPv6, whose "::" accepts IPv4 too, unless the
 * machine has no IPv6. */
static int find_wildcard_family(int type)
{
    const struct sockaddr_in6 any = { .sin6_family = AF_INET6 };
    const int fd = socket(AF_INET6, type | SOCK_CLOEXEC, 0);
    const bool has_ipv6 = fd >= 0 && bind(fd, (const struct sockaddr *)&any, sizeof any) == 0;
    if (fd >= 0)
        close(fd);
    return has_ipv6 ? AF_INET6 : AF_INET;
}

enum kap_status kap_resolve_bind_address(struct kap_str bind, int type, struct addrinfo **ret, struct kap_error *err)
{
    struct addrinfo hints = { .ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_socktype = type };
    const struct kap_address a = kap_address_split(bind);
    if (!a.has_port)
        return kap_fail(err, KAP_EINVAL, "address %.*s: missing port in address", KAP_STR_ARG(bind));
    KAP_AUTO_FREE char *host = kap_strndup(a.name.p, a.name.n), *port = kap_strndup(a.port.p, a.port.n);
    hints.ai_family = *host ? AF_UNSPEC : find_wildcard_family(type);
    const int failed = getaddrinfo(*host ? host : NULL, port, &hints, ret);
    return failed ? kap_fail(err, KAP_EIO, "listen %s %.*s: %s", type == SOCK_DGRAM ? "udp" : "tcp", KAP_STR_ARG(bind),
                             gai_strerror(failed))
                  : KAP_OK;
}

int kap_socket_port(int fd)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } at = { .v6 = { 0 } };
    socklen_t size = sizeof at;
    if (getsockname(fd, &at.any, &size) != 0)
        return 0;
    const in_port_t port = at.any.sa_family == AF_INET6 ? at.v6.sin6_port : at.v4.sin_port;
    return ntohs(port);
}
