/* Requests go through a proxy or directly as those of Go programs do, and headers are one line each. */
#include "alerts/notify/http_sink.h"

#include "base/network/http.h"
#include "test.h"

#include <netdb.h>
#include <semaphore.h>

static size_t drop(char *p, size_t size, size_t n, void *ctx)
{
    return size * n;
}

static void ask(const char *url, const char *proxy, struct curl_slist *headers)
{
    CURL *h = curl_easy_init();
    kap_http_url(h, kap_str(url));
    if (proxy)
        kap_http_proxy(h, proxy);
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, drop);
    assert_int_equal(curl_easy_perform(h), CURLE_OK);
    curl_easy_cleanup(h);
    curl_slist_free_all(headers);
}

static void set_environment(const char *lower, const char *upper, const char *no_proxy)
{
    const char *const names[] = { "http_proxy", "HTTP_PROXY", "no_proxy" }, *const values[] = { lower, upper,
                                                                                                no_proxy };
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        if (values[i])
            setenv(names[i], values[i], 1);
        else
            unsetenv(names[i]);
    }
}

/* Which requests reach the proxy: none is sent to another machine. */
TEST(proxies)
{
    struct http_sink *proxy = sink_open(0), *server = sink_open(0);
    char there[64], line[64], own[2][64];
    snprintf(there, sizeof there, "http://127.0.0.1:%d", proxy->port);
    snprintf(line, sizeof line, " %s\n", there);
    snprintf(own[0], sizeof own[0], "http://127.0.0.1:%d/", server->port);
    snprintf(own[1], sizeof own[1], "http://localhost:%d/", server->port);
    const struct {
        const char *lower, *upper, *no_proxy, *url, *explicit;
        bool through;
    } cases[] = {
        { there, NULL, NULL, own[0], NULL, false },
        { there, NULL, NULL, own[1], NULL, false },
        { there, NULL, "example.org", own[1], NULL, false },
        { there, NULL, NULL, "http://other.invalid/", NULL, true },
        { there, NULL, "example.org", "http://other.invalid/", NULL, true },
        { NULL, there, NULL, "http://other.invalid/", NULL, true },
        { NULL, there, NULL, own[0], NULL, false },
        { line, NULL, NULL, "http://other.invalid/", NULL, true },
        { "", line, NULL, "http://other.invalid/", NULL, true },
        { NULL, NULL, NULL, own[0], there, true },
        { there, NULL, NULL, own[0], "", false },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        set_environment(cases[i].lower, cases[i].upper, cases[i].no_proxy);
        const size_t before = proxy->n;
        ask(cases[i].url, cases[i].explicit, NULL);
        if (proxy->n - before != cases[i].through)
            fail_msg("case %zu: %s went %s", i, cases[i].url, cases[i].through ? "directly" : "through the proxy");
    }
    set_environment(NULL, NULL, NULL);
    sink_close(proxy);
    sink_close(server);
}

/* Lists as Go programs read them. */
TEST(names_without_proxy)
{
    static const struct {
        const char *list;
        bool through;
    } cases[] = { { "a.org, *.invalid", false }, { "a.org,x.invalid:80", false }, { "x.invalid:8080", true },
                  { "a.org,*", false },          { "::1,[::1]:80,a.org", true },  { "X.Invalid", false } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct http_sink *proxy = sink_open(0);
        char there[64];
        snprintf(there, sizeof there, "http://127.0.0.1:%d", proxy->port);
        set_environment(there, NULL, cases[i].list);
        CURL *h = curl_easy_init();
        kap_http_url(h, KAP_STR("http://x.invalid/"));
        struct curl_slist *nowhere = curl_slist_append(NULL, "x.invalid:80:127.0.0.1"); /* no name server is asked */
        curl_easy_setopt(h, CURLOPT_RESOLVE, nowhere);
        curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, drop);
        if (!cases[i].through)
            curl_easy_setopt(h, CURLOPT_PORT, 1L);
        curl_easy_perform(h);
        if (proxy->n != cases[i].through)
            fail_msg("%s", cases[i].list);
        curl_easy_cleanup(h);
        curl_slist_free_all(nowhere);
        set_environment(NULL, NULL, NULL);
        sink_close(proxy);
    }
}

TEST(words_of_answers)
{
    static const char *const cases[][2] = {
        { "\n<!DOCTYPE HTML>\n<html><head><TITLE>\n502 Bad Gateway</TITLE></head><body>x", "502 Bad Gateway" },
        { "<html><title>half", "<html><title>half" },
        { "<html><title></title>x", "<html><title></title>x" },
        { " no <title>page</title>\n", "no <title>page</title>" },
        { "", "" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++)
        assert_true(kap_str_is(kap_http_error_text(kap_str(cases[i][0])), cases[i][1]));
}

/* What a Kubernetes secret or a block of YAML ends with is no part of a header, and never the end of all headers. */
TEST(headers)
{
    struct http_sink *server = sink_open(0);
    char url[64];
    snprintf(url, sizeof url, "http://127.0.0.1:%d/a b?q=%%zz&ü", server->port);
    struct curl_slist *list = kap_http_header(NULL, "Authorization: Bearer abc\n");
    list = kap_http_header(list, "X-Two:  two\r\n\r\nlines ");
    ask(url, NULL, kap_http_header(list, "X-Three: 3"));
    assert_int_equal(server->n, 1);
    assert_non_null(strstr(server->heads[0], "GET /a%20b?q=%25zz&%C3%BC HTTP"));
    assert_non_null(strstr(server->heads[0], "Authorization: Bearer abc\r\n"));
    assert_non_null(strstr(server->heads[0], "X-Two: two    lines\r\n"));
    assert_non_null(strstr(server->heads[0], "X-Three: 3\r\n"));
    sink_close(server);
}

static void set_up_request(CURL *h, const char *host, int port, long timeout_ms)
{
    KAP_AUTO_FREE char *url = kap_asprintf("http://%s:%d/", host, port);
    curl_easy_reset(h);
    kap_http_set_up(h, (struct kap_http_tls){ 0 });
    kap_http_url(h, kap_str(url));
    kap_http_proxy(h, "");
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, drop);
    curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, timeout_ms);
}

TEST(no_idle_connection_is_used_after_a_time_out)
{
    struct http_sink *server = sink_open(0);
    CURL *h = curl_easy_init();
    for (int i = 0; i < 4; i++) {
        set_up_request(h, "127.0.0.1", server->port, 0);
        curl_easy_setopt(h, CURLOPT_FRESH_CONNECT, (long)(i < 3));
        assert_int_equal(kap_http_perform(h, NULL), CURLE_OK);
    }
    assert_int_equal(sink_connected(server), 3);
    assert_non_null(strstr(server->heads[0], "\r\nUser-Agent: kapacitor/" KAP_VERSION "\r\n"));
    server->status = 0;
    set_up_request(h, "127.0.0.1", server->port, 2100);
    assert_int_equal(kap_http_perform(h, NULL), CURLE_OPERATION_TIMEDOUT);
    server->status = 200;
    set_up_request(h, "127.0.0.1", server->port, 0);
    assert_int_equal(kap_http_perform(h, NULL), CURLE_OK);
    assert_int_equal(sink_connected(server), 4);
    curl_easy_cleanup(h);
    sink_close(server);
}

static sem_t lookup_began;
static atomic_bool lookup_ended;

/* In place of the C library's: the name servers are silent about one name, and know no other. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **ret)
{
    if (strcmp(name, "silent.invalid") != 0)
        return EAI_NONAME;
    sem_post(&lookup_began);
    sleep(20);
    lookup_ended = true;
    return EAI_AGAIN;
}

TEST(a_request_ends_while_its_lookup_hangs)
{
    int running;
    CURL *h = curl_easy_init();
    CURLM *multi = kap_http_new_multi();
    sem_init(&lookup_began, 0, 0);
    set_up_request(h, "silent.invalid", 80, 0);
    curl_multi_add_handle(multi, h);
    curl_multi_perform(multi, &running);
    assert_int_equal(running, 1);
    sem_wait(&lookup_began);
    curl_multi_remove_handle(multi, h);
    curl_easy_cleanup(h);
    curl_multi_cleanup(multi);
    assert_false(lookup_ended);

    h = curl_easy_init();
    set_up_request(h, "silent.invalid", 80, 100);
    assert_int_not_equal(kap_http_perform(h, NULL), CURLE_OK);
    curl_easy_cleanup(h);
    assert_false(lookup_ended);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
