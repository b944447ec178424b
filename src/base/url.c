#include "base/url.h"

#include "base/text.h"

#include <arpa/inet.h>

static bool is_letter(char c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static struct kap_str cut(struct kap_str *s, size_t n)
{
    const struct kap_str first = kap_strn(s->p, n);
    *s = kap_strn(s->p + n, s->n - n);
    return first;
}

/* The length of the beginning that has none of these characters. */
static size_t length_before(struct kap_str s, const char *characters)
{
    size_t n = 0;
    while (n < s.n && !strchr(characters, s.p[n]))
        n++;
    return n;
}

static enum kap_status check_characters(struct kap_str s, struct kap_error *err)
{
    while (s.n) {
        uint32_t rune;
        const size_t n = kap_utf8_decode(s.p, s.n, &rune);
        if (n == 0)
            return kap_fail(err, KAP_EINVAL, "the URL is not valid UTF-8");
        if (rune < ' ' || rune == 127)
            return kap_fail(err, KAP_EINVAL, "the URL contains a line break or another control character");
        (void)cut(&s, n);
    }
    return KAP_OK;
}

/* "[::1]", or with the name of an interface "[fe80::1%25eth0]". */
static bool is_ipv6(struct kap_str host)
{
    char text[INET6_ADDRSTRLEN] = "";
    struct in6_addr address;
    if (host.n < 2 || host.p[host.n - 1] != ']')
        return false;
    const struct kap_str inner = kap_strn(host.p + 1, host.n - 2);
    const size_t n = length_before(inner, "%");
    if (n >= sizeof text || n + 1 == inner.n || length_before(inner, " ") < inner.n)
        return false;
    memcpy(text, inner.p, n);
    return inet_pton(AF_INET6, text, &address) == 1;
}

static enum kap_status check_host(struct kap_str host, struct kap_error *err)
{
    if (host.n == 0)
        return kap_fail(err, KAP_EINVAL, "the URL has no host");
    if (host.p[0] == '[')
        return is_ipv6(host) ? KAP_OK : kap_fail(err, KAP_EINVAL, "the URL has an invalid IPv6 address");
    while (host.n) {
        uint32_t rune = 0;
        const char c = *cut(&host, kap_utf8_decode(host.p, host.n, &rune)).p;
        const char *odd = kap_text_look_alike(rune);
        if (odd)
            return kap_fail(err, KAP_EINVAL, "the host of the URL contains %s", odd);
        if (rune < 0x80 && !is_letter(c) && !is_digit(c) && !strchr("-._", c))
            return kap_fail(err, KAP_EINVAL, "the host of the URL contains '%c'", c);
    }
    return KAP_OK;
}

static bool is_port(struct kap_str port)
{
    int64_t number;
    return port.n > 1 && port.p[0] == ':' && is_digit(port.p[1]) &&
           kap_str_to_i64(kap_strn(port.p + 1, port.n - 1), &number) && number >= 1 && number <= 65535;
}

/* A path or a query may contain another URL. One that follows a space, or a comma in the path, is a second item of a
 * list. */
static bool has_second_url(struct kap_str s)
{
    bool in_query = false, is_separated = false;
    for (size_t i = 0; i < s.n; i++) {
        in_query |= s.p[i] == '?';
        is_separated |= s.p[i] == ' ' || (!in_query && (s.p[i] == ',' || s.p[i] == ';'));
        if (is_separated && kap_str_has_prefix(kap_strn(s.p + i, s.n - i), KAP_STR("://")))
            return true;
    }
    return false;
}

static enum kap_status read_authority(struct kap_str s, struct kap_url *url, struct kap_error *err)
{
    const char *at = memrchr(s.p, '@', s.n);
    url->login = cut(&s, at ? (size_t)(at - s.p) + 1 : 0);
    const char *bracket = s.n && s.p[0] == '[' ? memchr(s.p, ']', s.n) : NULL;
    url->host = cut(&s, bracket ? (size_t)(bracket - s.p) + 1 : length_before(s, ":"));
    url->port = s;
    if (memchr(url->login.p, ' ', url->login.n))
        return kap_fail(err, KAP_EINVAL, "the user or the password of the URL contains a space: write %%20");
    if (at && memchr(url->login.p, '@', url->login.n) != at)
        return kap_fail(err, KAP_EINVAL, "the user or the password of the URL contains '@': write %%40");
    KAP_TRY(check_host(url->host, err));
    if (url->port.n && !is_port(url->port))
        return kap_fail(err, KAP_EINVAL, "the port of the URL must be a number from 1 to 65535");
    return KAP_OK;
}

enum kap_status kap_url_parse(struct kap_str text, struct kap_url *ret, struct kap_error *err)
{
    struct kap_str s = text.n ? kap_str_trim(text) : KAP_STR("");
    struct kap_url url;
    size_t n = 0;
    KAP_TRY(check_characters(s, err));
    while (n < s.n && (is_letter(s.p[n]) || (n > 0 && (is_digit(s.p[n]) || strchr("+-.", s.p[n])))))
        n++;
    url.scheme = cut(&s, n);
    if (n == 0 || !kap_str_has_prefix(s, KAP_STR("://")))
        return kap_fail(err, KAP_EINVAL, "the URL must begin with http:// or https://");
    (void)cut(&s, 3);
    const size_t authority = length_before(s, "/?#");
    const char *at = memrchr(s.p, '@', authority); /* a password may contain a comma */
    if (has_second_url(at ? kap_strn(at, s.n - (size_t)(at - s.p)) : s))
        return kap_fail(err, KAP_EINVAL, "the URL is followed by another one");
    KAP_TRY(read_authority(cut(&s, authority), &url, err));
    url.rest = s;
    *ret = url;
    return KAP_OK;
}

enum kap_status kap_url_parse_http(struct kap_str text, struct kap_url *ret, struct kap_error *err)
{
    struct kap_url url;
    KAP_TRY(kap_url_parse(text, &url, err));
    if (!kap_str_is_nocase(url.scheme, "http") && !kap_str_is_nocase(url.scheme, "https"))
        return kap_fail(err, KAP_EINVAL, "the URL must begin with http:// or https://");
    *ret = url;
    return KAP_OK;
}
