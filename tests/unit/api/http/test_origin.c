/* Which web pages may call, header by header. */
#include "test.h"

#include "api/http/origin.h"
#include "base/memory/mem.h"
#include "lang/pipeline/descriptor.h"

static struct kap_origins *origins;

static bool is_member(void *ctx, struct kap_str address)
{
    return kap_str_is(address, "b.cluster.example:9092") || kap_str_is(address, "b.cluster.example");
}

static int start(void **cmocka_state)
{
    setenv("LOCALDOMAIN", "corp.example .", 1); /* the search domains of the resolver */
    static struct kap_str allowed[] = { { "https://Grafana.example.org/", 28 }, { "http://tools.example:8080", 25 } };
    origins = kap_origins_new(&(struct kap_origins_options){
        .allowed = &(const struct kap_strings){ allowed, 2 },
        .console_url = KAP_STR("https://kap.example.org/tools/, https://kap-b.example.org"),
        .hostname = KAP_STR("server1.example"),
        .is_member = is_member });
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_origins_free(origins);
    return 0;
}

struct call {
    bool passes;
    struct kap_browser_call headers;
};

static void check(const struct call *calls, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf why = { 0 };
        if (kap_origins_admit(origins, &calls[i].headers, &why) != calls[i].passes)
            fail_msg("call %zu %s: %s", i, calls[i].passes ? "is refused" : "passes", why.n ? why.p : "");
        assert_int_equal(why.n == 0, calls[i].passes);
    }
}

#define HERE "10.0.0.1:9092"
#define PROXIED(page) .origin = (page), .forwarded_for = "10.0.0.7"

TEST_WITH(changes_come_from_pages_of_this_server_and_listed_ones, start, stop)
{
    static const struct call calls[] = {
        { true, { "POST", "any.example:9092" } }, /* no browser */
        { true, { "POST", HERE, .site = "same-origin", .origin = "http://10.0.0.1:9092" } },
        { true, { "POST", HERE, .site = "none" } },
        { false, { "POST", HERE, .site = "cross-site", .origin = "https://evil.example" } },
        { false, { "POST", HERE, .site = "same-site", .origin = "http://10.0.0.1:9092" } },
        { false, { "DELETE", HERE, .site = "cross-site" } },
        { true, { "POST", HERE, .origin = "http://10.0.0.1:9092" } },
        { false, { "POST", HERE, .origin = "http://10.0.0.1:8080" } },
        { true, { "POST", HERE, .origin = "http://server1.example:9092" } },
        { false, { "POST", HERE, .origin = "http://server1.example" } },
        { true, { "POST", "10.0.0.1:80", .origin = "http://10.0.0.1" } },
        { true, { "POST", "[::1]:9092", .origin = "http://[::1]:9092" } },
        { false, { "POST", HERE, .origin = "http://evil.example" } },
        { false, { "PATCH", HERE, .origin = "null" } },
        { false, { "POST", HERE, .origin = "" } },
        { true, { "POST", HERE, .origin = "https://kap.example.org" } },
        { true, { "POST", HERE, .origin = "https://kap.example.org:443" } },
        { false, { "POST", HERE, .origin = "http://kap.example.org" } },
        { true, { "POST", HERE, .origin = "https://kap-b.example.org" } },
        { true, { "POST", HERE, .site = "cross-site", .origin = "https://evil.example", .for_links = true } },
        { true, { "POST", HERE, .origin = "https://grafana.example.org", .site = "cross-site" } },
        { true, { "POST", HERE, .origin = "http://tools.example:8080" } },
        { false, { "POST", HERE, .origin = "http://tools.example" } },
        { false, { "POST", HERE, .origin = "http://b.cluster.example:9092" } }, /* members' pages read */
        /* a proxy that passes the browser's headers on */
        { true, { "PATCH", HERE, PROXIED("http://chronograf:8888") } },
        { true, { "POST", HERE, PROXIED("http://chronograf:8888"), .content_type = "application/json" } },
        { true,
          { "POST", HERE, PROXIED("http://chronograf:8888"), .content_type = "Application/JSON ;charset=utf-8" } },
        { true, { "POST", HERE, PROXIED("http://chronograf:8888"), .for_proxied_pages = true } },
        /* a reverse proxy forwards what a foreign page sends without a preflight */
        { false, { "POST", HERE, PROXIED("http://evil.example") } },
        { false, { "POST", HERE, PROXIED("http://evil.example"), .content_type = "text/plain;charset=UTF-8" } },
        { false, { "POST", HERE, PROXIED("http://evil.example"), .content_type = "text/plain;application/json" } },
        { true, { "POST", HERE, PROXIED("http://10.0.0.1:9092"), .content_type = "text/plain" } },
        { false, { "POST", HERE, .origin = "http://evil.example", .site = "cross-site", .forwarded_for = "10.0.0.7" } },
        /* reading does no harm: the page does not get the answer */
        { true, { "GET", HERE, .origin = "http://evil.example", .site = "cross-site" } },
    };
    check(calls, KAP_COUNT(calls));
}

TEST_WITH(browsers_name_this_server, start, stop)
{
    static const char en[] = "en-US,en;q=0.9";
    static const struct call calls[] = {
        { true, { "GET", "rebound.example:9092" } },
        { true, { "GET", "rebound.example:9092", .language = "*", .mode = "cors" } },
        { false, { "GET", "rebound.example:9092", .language = en } },
        { false, { "GET", "rebound.example:9092", .language = "" } },
        { true, { "GET", "rebound.example:9092", .site = "same-origin" } }, /* TLS: the certificate fits */
        /* a script may set X-Forwarded-For, but not Connection */
        { false,
          { "GET", "rebound.example:9092", .language = en, .forwarded_for = "1.2.3.4", .connection = "keep-alive" } },
        /* Chronograf and Grafana over plain HTTP */
        { true, { "GET", "kapacitor.example:9092", .language = en, .forwarded_for = "1.2.3.4" } },
        { true, { "PATCH", "kapacitor.example:9092", .language = en, PROXIED("http://chronograf.example:8888") } },
        { false, { "PATCH", "rebound.example", .language = en, PROXIED("http://rebound.example") } },
        { true, { "GET", "kapacitor.monitoring.svc:9092", .language = en } },
        { true, { "GET", "alerts.Ops.Corp.example:9092", .language = en } }, /* below a search domain */
        { false, { "GET", "corp.example.evil.example", .language = en } },
        { false, { "GET", "evilcorp.example", .language = en } },
        { false, { "GET", "127.0.0.1.rebound.example", .language = en } },
        { false, { "POST", "rebound.example:9092", .origin = "http://rebound.example:9092" } },
        { false, { "GET", NULL, .language = en } },
        { true, { "GET", "127.0.0.1", .language = en } },
        { true, { "GET", "[::1]:9092", .language = en } },
        { true, { "GET", "localhost:9092", .language = en } },
        { true, { "GET", "SERVER1.example:9092", .language = en } },
        { true, { "GET", "server1.example.", .language = en } },
        { true, { "GET", "b.cluster.example:1234", .language = en } },
        { true, { "GET", "kap.example.org", .language = en } },
        { true, { "GET", "grafana.example.org", .language = en } },
        { true, { "GET", "kapacitor:9092", .language = en } }, /* of a container, an upstream */
    };
    check(calls, KAP_COUNT(calls));
}

TEST_WITH(answers_are_for_pages_that_are_known, start, stop)
{
    assert_true(kap_origins_may_read(origins, "http://b.cluster.example:9092"));
    assert_true(kap_origins_may_read(origins, "https://kap.example.org"));
    assert_true(kap_origins_may_read(origins, "https://grafana.example.org"));
    static const char *const others[] = { "https://evil.example",
                                          "null",
                                          "",
                                          "http://b.cluster.example:80",
                                          "http://grafana.example.org",
                                          "https://grafana.example.org.evil.example" };
    for (size_t i = 0; i < KAP_COUNT(others); i++)
        assert_false(kap_origins_may_read(origins, others[i]));
    static const struct call preflights[] = {
        { true, { "OPTIONS", HERE } },
        { true, { "OPTIONS", HERE, .origin = "http://evil.example" } }, /* no preflight: it asks for nothing */
        { true,
          { "OPTIONS", HERE, .origin = "https://grafana.example.org", .site = "cross-site",
            .preflight_method = "POST" } },
        { false,
          { "OPTIONS", HERE, .origin = "https://evil.example", .site = "cross-site", .preflight_method = "POST" } },
        { false, { "OPTIONS", HERE, .origin = "http://evil.example", .preflight_method = "GET" } },
    };
    check(preflights, KAP_COUNT(preflights));
}

TEST(a_star_lets_every_page_in)
{
    static struct kap_str all[] = { { "*", 1 } };
    struct kap_origins *open = kap_origins_new(
        &(struct kap_origins_options){ .allowed = &(const struct kap_strings){ all, 1 } });
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    const struct kap_browser_call call = { "POST", "any.example", .origin = "http://evil.example",
                                           .site = "cross-site" };
    assert_true(kap_origins_admit(open, &call, &why));
    assert_true(kap_origins_may_read(open, "http://evil.example"));
    kap_origins_free(open);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
