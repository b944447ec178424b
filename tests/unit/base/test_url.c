/* URLs, addresses, percent encoding and base64, compared with libcurl and OpenSSL. */
#include "seeded.h"

#include "base/encoding/base64.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/network/url.h"

#include <curl/curl.h>
#include <openssl/evp.h>

TEST(mistakes_are_named)
{
    static const char *const bad[][2] = {
        { "kap.example.org", "the URL must begin with http:// or https://" },
        { "ftp://example.org", "the URL must begin with http:// or https://" },
        { "https:/example.org", "the URL must begin with http:// or https://" },
        { "https://", "the URL has no host" },
        { "https://a.example.org https://b.example.org", "the URL is followed by another one" },
        { "https://example.org/a.ics,https://example.org/b.ics", "the URL is followed by another one" },
        { "https://example.org (ours)", "the host of the URL contains ' '" },
        { "https://example.org\xc2\xa0", "the host of the URL contains a non-breaking space" },
        { "https://example.org/a\nb", "the URL contains a line break or another control character" },
        { "https://example.org:90x", "the port of the URL must be a number from 1 to 65535" },
        { "https://example.org:65536/", "the port of the URL must be a number from 1 to 65535" },
        { "https://[::1/", "the URL has an invalid IPv6 address" },
    };
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        struct kap_url url;
        struct kap_error err;
        FAILS(kap_url_parse_http(kap_str(bad[i][0]), &url, &err), &err, bad[i][1]);
    }
}

struct parts {
    const char *scheme, *login, *host, *port, *rest;
};

static struct parts add_random_url(struct kap_random *r, struct kap_buf *out)
{
    struct parts p;
    p.scheme = ONE_OF(r, "http", "https", "HTTPS");
    p.login = ONE_OF(r, "", "", "ann@", "ann:a,b%20c@");
    p.host = ONE_OF(r, "example.org", "kap_a", "192.0.2.1", "[2001:db8::1]");
    p.port = ONE_OF(r, "", ":1", ":9092", ":65535");
    p.rest = ONE_OF(r, "", "/", "/a/b.ics", "?a=b", "/p?msg=all is well", "/r?to=a,https://example.org/#x", "/a@b:c");
    kap_buf_addf(out, "%s://%s%s%s%s", p.scheme, p.login, p.host, p.port, p.rest);
    return p;
}

static void check_parts(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_url url;
    struct kap_error err;
    kap_buf_adds(&text, ONE_OF(r, "", " "));
    const struct parts p = add_random_url(r, &text);
    kap_buf_adds(&text, ONE_OF(r, "", "\r\n"));
    OK(kap_url_parse_http(kap_buf_str(&text), &url, &err), &err);
    STR_EQ(url.scheme, p.scheme);
    STR_EQ(url.login, p.login);
    STR_EQ(kap_address_split(url.address).host, p.host);
    STR_EQ(kap_address_split(url.address).port, p.port + (*p.port != 0));
    STR_EQ(url.rest, p.rest);

    kap_buf_adds(&text, ONE_OF(r, " ", ", ", "\n"));
    (void)add_random_url(r, &text);
    assert_int_equal(kap_url_parse_http(kap_buf_str(&text), &url, &err), KAP_EINVAL);
}

TEST(the_parts_are_found_and_a_second_url_is_refused)
{
    for_seeds(2000, check_parts);
}

/* With any byte inserted, the parts are still the whole text, and libcurl accepts the host and the port. */
static void check_damaged(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf good = { 0 }, text = { 0 };
    struct kap_url url;
    (void)add_random_url(r, &good);
    const size_t at = kap_random_below(r, good.n + 1);
    kap_buf_addn(&text, good.p, at);
    kap_buf_addc(&text, (char)kap_random_below(r, 256));
    kap_buf_adds(&text, good.p + at);
    if (kap_url_parse_http(kap_buf_str(&text), &url, NULL) != KAP_OK)
        return;
    KAP_AUTO_FREE char *origin = kap_asprintf("%.*s://%.*s%.*s", KAP_STR_ARG(url.scheme), KAP_STR_ARG(url.login),
                                              KAP_STR_ARG(url.address));
    KAP_AUTO_FREE char *whole = kap_asprintf("%s%.*s", origin, KAP_STR_ARG(url.rest));
    STR_EQ(kap_str_trim(kap_buf_str(&text)), whole);
    CURLU *u = curl_url();
    const CURLUcode code = curl_url_set(u, CURLUPART_URL, origin, 0);
    curl_url_cleanup(u);
    if (code != CURLUE_OK)
        fail_msg("%s: %s", origin, curl_url_strerror(code));
}

TEST(no_character_is_left_unread)
{
    for_seeds(20000, check_damaged);
}

static void add_random_bytes(struct kap_random *r, struct kap_buf *out)
{
    kap_buf_adds(out, "");
    for (uint64_t n = kap_random_below(r, 12); n; n--) {
        if (kap_random_below(r, 2))
            kap_buf_addc(out, (char)kap_random_below(r, 256));
        else
            kap_buf_adds(out, ONE_OF(r, "%", "%2", "f", "+", " ", "@", ":", "://", "/", "?", "#"));
    }
}

TEST(malformed_urls_are_split)
{
    static const char *const cases[][6] = {
        { "curl http://a:b:c@d e@h:x/p@q?r#s", "curl http", "a", "b:c@d e", "h:x", "/p@q" },
        { "://:p@", "", "", "p", "", "" },
        { "a@h#/p", "", "a", "", "h", "" },
        { "http://u:p@{{ .Host }}?to=a://b@c", "http", "u", "p", "{{ .Host }}", "" },
        { NULL, "", "", "", "", "" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const struct kap_url url = kap_url_split(kap_str(cases[i][0]));
        const struct kap_str parts[] = { url.scheme, url.user, url.password, url.address, url.path };
        for (size_t k = 0; k < KAP_COUNT(parts); k++)
            STR_EQ(parts[k], cases[i][k + 1]);
    }
    STR_EQ(kap_url_split_at_slash(KAP_STR("tcp://u:a#b?c@h/p@q")).password, "a#b?c");
}

static void check_address(struct kap_random *r)
{
    const char *name = ONE_OF(r, "", "a.example", "192.0.2.1", "::", "2001:db8::1", "fe80::1%eth0");
    const int port = (int)kap_random_below(r, 70000);
    KAP_AUTO_FREE char *host = kap_asprintf(KAP_HOST_FORMAT, KAP_HOST_ARG(kap_str(name)));
    KAP_AUTO_FREE char *joined = kap_asprintf("%s:%d", host, port), *bare = kap_asprintf("%s:%d", name, port);
    STR_EQ(kap_address_split(kap_str(joined)).host, host);
    STR_EQ(kap_address_split(kap_str(bare)).name, name);
    STR_EQ(kap_address_split(kap_str(host)).name, name);
    STR_EQ(kap_address_split_optional(kap_str(joined)).name, name);
    STR_EQ(kap_address_split_optional(kap_str(name)).name, name);
    assert_int_equal(kap_address_read_port(kap_str(joined)), port <= 65535 ? port : -1);
    assert_int_equal(kap_address_read_port(kap_str(host)), -1);
}

TEST(a_joined_address_is_split_again)
{
    for_seeds(500, check_address);
}

static void check_percent(struct kap_random *r)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf plain = { 0 }, part = { 0 }, form = { 0 }, link = { 0 };
    int n = 0;
    add_random_bytes(r, &plain);
    const struct kap_str s = kap_buf_str(&plain);
    char *encoded = curl_easy_escape(NULL, s.p, (int)s.n), *decoded = curl_easy_unescape(NULL, s.p, (int)s.n, &n);
    kap_url_escape_part(&part, s);
    kap_url_escape(&form, s);
    kap_link_escape(&link, s);
    STR_EQ(kap_buf_str(&part), encoded);
    assert_true(kap_str_eq(kap_percent_decode(arena, s, 0), kap_strn(decoded, (size_t)n)));
    assert_true(kap_str_eq(kap_percent_decode(arena, kap_buf_str(&form), KAP_PERCENT_FORM), s));
    assert_true(kap_str_eq(kap_percent_decode(arena, kap_buf_str(&link), 0), s));
    assert_null(strpbrk(kap_buf_str(&link).p, " /?#"));
    curl_free(encoded);
    curl_free(decoded);
}

TEST(percent_encoding_equals_that_of_libcurl)
{
    for_seeds(5000, check_percent);
}

static void check_base64(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 }, usual = { 0 }, url = { 0 }, back = { 0 };
    char want[64];
    add_random_bytes(r, &plain);
    const struct kap_str s = kap_buf_str(&plain);
    EVP_EncodeBlock((unsigned char *)want, (const unsigned char *)s.p, (int)s.n);
    kap_base64(&usual, s);
    STR_EQ(kap_buf_str(&usual), want);
    assert_true(kap_base64_decode(&back, kap_str(want)) && kap_str_eq(kap_buf_str(&back), s));
    kap_buf_reset(&back);
    kap_base64url(&url, s);
    assert_null(strpbrk(kap_buf_str(&url).p, "+/="));
    assert_true(kap_base64url_decode(&back, kap_buf_str(&url)) && kap_str_eq(kap_buf_str(&back), s));
}

TEST(base64_equals_that_of_openssl_and_other_forms_are_refused)
{
    static const char *const bad[][2] = { { "YQ", "YQ==" }, { "Y===", "Y" }, { "Y=Q=", "YQ\n" }, { "-_-_", "+/+/" } };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    for_seeds(5000, check_base64);
    for (size_t i = 0; i < KAP_COUNT(bad); i++) {
        assert_false(kap_base64_decode(&out, kap_str(bad[i][0])));
        assert_false(kap_base64url_decode(&out, kap_str(bad[i][1])));
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}

static void check_public_form(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 }, shown = { 0 };
    kap_buf_adds(&url, "https://ann:");
    for (size_t n = kap_random_below(r, 12); n > 0; n--)
        kap_buf_adds(&url, ONE_OF(r, "a", "1", "/", "?", "#", "@", ":", "%", ","));
    kap_buf_adds(&url, "@a.example:1/b@c?to=d@e");
    kap_url_add_public(&shown, kap_buf_str(&url));
    STR_EQ(kap_buf_str(&shown), "https://a.example:1/b@c");
}

TEST(the_public_form_has_no_part_of_an_unencoded_password)
{
    for_seeds(2000, check_public_form);
}
