/* Implements base/network/url.h: splitting any text into the parts of a URL, finding passwords in malformed URLs so
 * that they can be hidden, and validating URLs that users type. */
#include "base/network/url.h"

#include "base/network/address.h"
#include "base/text/text.h"

#include <arpa/inet.h>

#define BAD_SCHEME "the URL must begin with http:// or https://"
#define BAD_PORT "the port of the URL must be a number from 1 to 65535"

static bool is_letter(char c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Removes the first `n` bytes from *s, and returns them. */
static struct kap_str take_prefix(struct kap_str *s, size_t n)
{
    const struct kap_str first = kap_strn(s->p, n);
    *s = kap_strn(s->p + n, s->n - n);
    return first;
}

/* Returns the length of the longest prefix of `s` without any of the `characters`, like strcspn(). */
static size_t length_before(struct kap_str s, const char *characters)
{
    size_t n = 0;
    while (n < s.n && !(s.p[n] && strchr(characters, s.p[n])))
        n++;
    return n;
}

/* Splits a URL whose address ends at the first of the characters in `address_ends`. The first `login_bytes` bytes after
 * "://" belong to the login, even if they include such a character. */
static struct kap_url split_url(struct kap_str text, size_t login_bytes, const char *address_ends)
{
    struct kap_str s = text.p ? text : KAP_STR("");
    const char *slashes = memmem(s.p, s.n, "://", 3);
    struct kap_url url = { .has_scheme = slashes != NULL };
    url.scheme = take_prefix(&s, slashes ? (size_t)(slashes - s.p) : 0);
    (void)take_prefix(&s, slashes ? 3 : 0);
    url.address = take_prefix(&s, login_bytes +
                                      length_before(kap_strn(s.p + login_bytes, s.n - login_bytes), address_ends));
    url.rest = s;
    url.path = take_prefix(&s, length_before(s, "?#"));

    const char *at = memrchr(url.address.p, '@', url.address.n);
    url.login = take_prefix(&url.address, at ? (size_t)(at - url.address.p) + 1 : 0);
    url.password = kap_strn(url.login.p, at ? url.login.n - 1 : 0);
    url.user = take_prefix(&url.password, length_before(url.password, ":"));
    url.has_password = url.password.n > 0;
    (void)take_prefix(&url.password, url.has_password);
    return url;
}

struct kap_url kap_url_split(struct kap_str text)
{
    return split_url(text, 0, "/?#");
}

struct kap_url kap_url_split_at_slash(struct kap_str text)
{
    return split_url(text, 0, "/");
}

/* Guesses whether the URL was split within a password that has an unescaped '/', '?' or '#'. `before` is the text from
 * the supposed end of the address to a later '@'. For example, "http://user:pa/ss@host" at first seems to have the
 * address "user:pa", whose port is invalid. */
static bool is_within_password(const struct kap_url *url, struct kap_str before)
{
    const struct kap_address a = kap_address_split(url->address);
    if (kap_str_has_prefix(url->address, KAP_STR("[")))
        return false;
    const bool has_colon = memchr(url->address.p, ':', url->address.n);
    if (has_colon && (!a.has_port || kap_address_read_port(url->address) < 1))
        return true;
    const bool is_path = before.p[0] == '/';
    (void)take_prefix(&before, length_before(before, "?"));
    const bool is_parameter = memchr(before.p, '=', before.n);
    const bool is_host = memchr(url->address.p, '.', url->address.n) || kap_str_is(a.host, "localhost");
    return (has_colon || url->has_password || !is_path) && !is_parameter && !(is_host && is_path);
}

struct kap_url kap_url_split_leniently(struct kap_str text)
{
    /* The most '@' characters that are tried one by one. After that the last one is taken, which keeps the time
     * linear. */
    enum { TRIES = 16 };
    struct kap_url url = kap_url_split(text);
    for (int i = 0;; i++) {
        const char *at = i < TRIES ? memchr(url.rest.p, '@', url.rest.n) : memrchr(url.rest.p, '@', url.rest.n);
        if (!at || !is_within_password(&url, kap_strn(url.rest.p, (size_t)(at - url.rest.p))))
            return url;
        url = split_url(text, (size_t)(at - url.login.p), "/?#");
    }
}

void kap_url_add_public(struct kap_buf *out, struct kap_str text)
{
    const struct kap_url url = kap_url_split_leniently(text);
    kap_buf_addf(out, "%.*s%s%.*s%.*s", KAP_STR_ARG(url.scheme), url.has_scheme ? "://" : "", KAP_STR_ARG(url.address),
                 KAP_STR_ARG(url.path));
}

struct kap_str kap_url_find_public_address(struct kap_str text)
{
    const struct kap_str address = kap_url_split_leniently(text).address;
    return address.n ? address : KAP_STR("(no host)");
}

bool kap_url_is_http(struct kap_str text)
{
    const struct kap_str scheme = kap_url_split(text).scheme;
    return kap_str_is_nocase(scheme, "http") || kap_str_is_nocase(scheme, "https");
}

/* --- Validation --- */

/* Fails if the text has invalid UTF-8 or a control character. */
static enum kap_status check_characters(struct kap_str s, struct kap_error *err)
{
    while (s.n) {
        uint32_t rune;
        const size_t n = kap_utf8_decode(s.p, s.n, &rune);
        if (n == 0)
            return kap_fail(err, KAP_EINVAL, "the URL is not valid UTF-8");
        if (rune < ' ' || rune == 127)
            return kap_fail(err, KAP_EINVAL, "the URL contains a line break or another control character");
        (void)take_prefix(&s, n);
    }
    return KAP_OK;
}

/* Returns whether a host that begins with '[' is a valid IPv6 address, such as "[::1]", or "[fe80::1%25eth0]" with an
 * interface name. */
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

/* Fails unless the host is an IPv6 address in brackets or a plausible name, which may have non-ASCII letters. The text
 * must be valid UTF-8. */
static enum kap_status check_host(struct kap_str host, struct kap_error *err)
{
    if (host.n == 0)
        return kap_fail(err, KAP_EINVAL, "the URL has no host");
    if (host.p[0] == '[')
        return is_ipv6(host) ? KAP_OK : kap_fail(err, KAP_EINVAL, "the URL has an invalid IPv6 address");
    while (host.n) {
        uint32_t rune = 0;
        const char c = *take_prefix(&host, kap_utf8_decode(host.p, host.n, &rune)).p;
        const char *look_alike = kap_text_look_alike(rune);
        if (look_alike)
            return kap_fail(err, KAP_EINVAL, "the host of the URL contains %s", look_alike);
        if (c == ':')
            return kap_fail(err, KAP_EINVAL, BAD_PORT);
        if (rune < 0x80 && !is_letter(c) && !is_digit(c) && !strchr("-._", c))
            return kap_fail(err, KAP_EINVAL, "the host of the URL contains '%c'", c);
    }
    return KAP_OK;
}

static bool is_scheme(struct kap_str s)
{
    for (size_t i = 1; i < s.n; i++)
        if (!is_letter(s.p[i]) && !is_digit(s.p[i]) && !strchr("+-.", s.p[i]))
            return false;
    return s.n && is_letter(s.p[0]);
}

/* Returns whether the text looks like a list of URLs. A path or a query may legitimately contain another URL, so a
 * "://" only counts after a space, or after a comma or semicolon that precedes the query. */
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

/* Validates the login, the host and the port. */
static enum kap_status check_authority(const struct kap_url *url, struct kap_error *err)
{
    const struct kap_address a = kap_address_split(url->address);
    if (memchr(url->login.p, ' ', url->login.n))
        return kap_fail(err, KAP_EINVAL, "the user or the password of the URL contains a space: write %%20");
    if (url->login.n && memchr(url->login.p, '@', url->login.n - 1))
        return kap_fail(err, KAP_EINVAL, "the user or the password of the URL contains '@': write %%40");
    KAP_TRY(check_host(a.host, err));
    if (a.has_port && (kap_address_read_port(url->address) < 1 || !is_digit(a.port.p[0])))
        return kap_fail(err, KAP_EINVAL, BAD_PORT);
    return KAP_OK;
}

enum kap_status kap_url_parse(struct kap_str text, struct kap_url *ret, struct kap_error *err)
{
    const struct kap_str s = kap_str_trim(text);
    const struct kap_url url = kap_url_split(s);
    KAP_TRY(check_characters(s, err));
    if (!is_scheme(url.scheme))
        return kap_fail(err, KAP_EINVAL, BAD_SCHEME);
    /* The login is left out, because a password may contain a comma. */
    if (has_second_url(kap_strn(url.address.p, url.address.n + url.rest.n)))
        return kap_fail(err, KAP_EINVAL, "the URL is followed by another one");
    KAP_TRY(check_authority(&url, err));
    *ret = url;
    return KAP_OK;
}

enum kap_status kap_url_parse_http(struct kap_str text, struct kap_url *ret, struct kap_error *err)
{
    struct kap_url url;
    KAP_TRY(kap_url_parse(text, &url, err));
    if (!kap_url_is_http(kap_str_trim(text)))
        return kap_fail(err, KAP_EINVAL, BAD_SCHEME);
    *ret = url;
    return KAP_OK;
}
