/* Implements the lists of IP networks of base/network/cidr.h. All networks are stored in IPv6 form, so one comparison
 * serves both address families. */
#include "base/network/cidr.h"

#include "base/memory/mem.h"

#include <arpa/inet.h>
#include <netinet/in.h>

/* An IPv4 address is stored as ::ffff:a.b.c.d, which adds 96 bits to its prefix length. */
enum { ADDRESS_BYTES = 16, V4_PREFIX = 96 };

struct kap_cidr {
    unsigned char address[ADDRESS_BYTES];
    /* Prefix length, counted in the IPv6 form. */
    unsigned bits;
};

/* Stores the IPv6 form of an address in `ret`. Returns false if the address is neither IPv4 nor IPv6. */
static bool to_ipv6_bytes(const struct sockaddr *a, unsigned char ret[ADDRESS_BYTES])
{
    static const unsigned char v4[12] = { [10] = 0xff, [11] = 0xff };
    if (a->sa_family == AF_INET6) {
        memcpy(ret, &((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, ADDRESS_BYTES);
    } else if (a->sa_family == AF_INET) {
        memcpy(ret, v4, sizeof v4);
        memcpy(ret + sizeof v4, &((const struct sockaddr_in *)(const void *)a)->sin_addr, 4);
    }
    return a->sa_family == AF_INET6 || a->sa_family == AF_INET;
}

/* Parses "ADDRESS/BITS". Returns false if the text is invalid. */
static bool parse_network(struct kap_str cidr, struct kap_cidr *ret)
{
    char text[INET6_ADDRSTRLEN];
    struct sockaddr_in v4 = { .sin_family = AF_INET };
    struct sockaddr_in6 v6 = { .sin6_family = AF_INET6 };
    const char *slash = cidr.n ? memchr(cidr.p, '/', cidr.n) : NULL;
    const size_t n = slash ? (size_t)(slash - cidr.p) : 0;
    int64_t bits;
    if (n == 0 || n >= sizeof text || !kap_str_to_i64(kap_strn(slash + 1, cidr.n - n - 1), &bits) || bits < 0)
        return false;
    memcpy(text, cidr.p, n);
    text[n] = '\0';
    const bool is_v4 = inet_pton(AF_INET, text, &v4.sin_addr) == 1;
    if (bits > (is_v4 ? 32 : 128) || (!is_v4 && inet_pton(AF_INET6, text, &v6.sin6_addr) != 1))
        return false;
    ret->bits = (unsigned)bits + (is_v4 ? V4_PREFIX : 0);
    return to_ipv6_bytes(is_v4 ? (const struct sockaddr *)&v4 : (const struct sockaddr *)&v6, ret->address);
}

static enum kap_status add_network(struct kap_cidrs *c, struct kap_str text, struct kap_error *err)
{
    struct kap_cidr r;
    if (!parse_network(text, &r))
        return kap_fail(err, KAP_EINVAL, "invalid CIDR address: %.*s: write \"10.0.0.0/8\", or \"private\"",
                        KAP_STR_ARG(text));
    c->v = kap_realloc(c->v, (c->n + 1) * sizeof *c->v);
    c->v[c->n++] = r;
    return KAP_OK;
}

static const char *const private_networks[] = { "127.0.0.0/8",    "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16",
                                                "169.254.0.0/16", "::1/128",    "fe80::/10",     "fc00::/7" };

enum kap_status kap_cidrs_add(struct kap_cidrs *c, struct kap_str text, struct kap_error *err)
{
    if (!kap_str_is(text, "private"))
        return add_network(c, text, err);
    for (size_t i = 0; i < KAP_COUNT(private_networks); i++)
        KAP_TRY(add_network(c, kap_str(private_networks[i]), err));
    return KAP_OK;
}

static bool network_contains(const struct kap_cidr *r, const unsigned char address[ADDRESS_BYTES])
{
    const unsigned whole = r->bits / 8, rest = r->bits % 8;
    return memcmp(address, r->address, whole) == 0 &&
           (rest == 0 || ((address[whole] ^ r->address[whole]) & (0xff00 >> rest) & 0xff) == 0);
}

bool kap_cidrs_have(const struct kap_cidrs *c, const struct sockaddr *a)
{
    unsigned char address[ADDRESS_BYTES];
    bool found = false;
    for (size_t i = 0; i < c->n && !found; i++)
        found = to_ipv6_bytes(a, address) && network_contains(&c->v[i], address);
    return found;
}

void kap_cidrs_done(struct kap_cidrs *c)
{
    kap_free(c->v);
    *c = (struct kap_cidrs){ 0 };
}
