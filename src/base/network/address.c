/* Implements base/network/address.h, which splits "host:port" texts into their parts. */
#include "base/network/address.h"

/* Splits the text into host and port at `colon`. If `colon` is NULL, the whole text is the host. */
static struct kap_address split_at(struct kap_str text, const char *colon)
{
    const struct kap_str host = kap_strn(text.p ? text.p : "", colon ? (size_t)(colon - text.p) : text.n);
    const bool has_brackets = host.n >= 2 && host.p[0] == '[' && host.p[host.n - 1] == ']';
    return (struct kap_address){ .host = host,
                                 .name = has_brackets ? kap_strn(host.p + 1, host.n - 2) : host,
                                 .port = colon ? kap_strn(colon + 1, text.n - host.n - 1) : KAP_STR(""),
                                 .has_port = colon != NULL };
}

struct kap_address kap_address_split(struct kap_str text)
{
    const char *colon = text.n ? memrchr(text.p, ':', text.n) : NULL;
    const bool is_in_brackets = colon && memchr(colon, ']', (size_t)(text.p + text.n - colon));
    return split_at(text, is_in_brackets ? NULL : colon);
}

struct kap_address kap_address_split_optional(struct kap_str text)
{
    const struct kap_address a = kap_address_split(text);
    return kap_host_needs_brackets(a.host) ? split_at(text, NULL) : a;
}

int kap_address_read_port(struct kap_str text)
{
    int64_t port;
    return kap_str_to_i64(kap_address_split(text).port, &port) && port >= 0 && port <= UINT16_MAX ? (int)port : -1;
}

bool kap_host_needs_brackets(struct kap_str host)
{
    return host.n && host.p[0] != '[' && memchr(host.p, ':', host.n);
}
