/* A URL is read to its last character, or refused. */
#include "seeded.h"

#include "base/address.h"
#include "base/mem.h"
#include "base/url.h"

#include <curl/curl.h>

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

int main(void)
{
    return run_all_tests(NULL, NULL);
}
