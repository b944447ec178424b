/* Which TLS servers a client trusts, and how often it reads the authorities. */
#include "test.h"
#include "tls_server.h"

#include "base/network/http.h"

#include <signal.h>
#include <sys/inotify.h>
#include <sys/stat.h>

static struct server of_file = { "default.pem" }, of_folder = { "folder/any name" }, own = { "own.pem" };
static struct server *const servers[] = { &of_file, &of_folder, &own };
static char dir[TEMP_PATH_BYTES];
static char why[CURL_ERROR_SIZE];

static int start_servers(void **state)
{
    signal(SIGPIPE, SIG_IGN);
    assert_true(mkdtemp(TEMP_PATH(dir, "kap-authorities-XXXXXX")) && chdir(dir) == 0 && mkdir("folder", 0700) == 0);
    setenv("SSL_CERT_FILE", of_file.file, 1);
    setenv("SSL_CERT_DIR", "missing:folder/", 1);
    for (size_t i = 0; i < KAP_COUNT(servers); i++)
        start_server(servers[i]);
    return 0;
}

static int stop_servers(void **state)
{
    for (size_t i = 0; i < KAP_COUNT(servers); i++)
        stop_server(servers[i]);
    return rmdir("folder") || rmdir(dir);
}

static CURLcode request_with(CURL *h, const struct server *s, struct kap_http_tls tls)
{
    KAP_AUTO_FREE char *url = kap_asprintf("https://127.0.0.1:%d/", s->port);
    curl_easy_reset(h);
    kap_http_set_up(h, tls);
    kap_http_url(h, kap_str(url));
    curl_easy_setopt(h, CURLOPT_ERRORBUFFER, why);
    return kap_http_perform(h, NULL);
}

static CURLcode request(const struct server *s, const char *ca_file)
{
    CURL *h = curl_easy_init();
    const CURLcode code = request_with(h, s, (struct kap_http_tls){ .ca_file = ca_file });
    curl_easy_cleanup(h);
    return code;
}

/* One handle makes all requests, so a connection that other authorities have verified is at hand. */
TEST(a_file_replaces_the_default_authorities)
{
    const struct {
        const struct server *server;
        struct kap_http_tls tls;
        bool is_trusted;
    } cases[] = {
        { &of_file, { NULL }, true },        { &of_folder, { "" }, true },      { &of_file, { own.file }, false },
        { &of_folder, { own.file }, false }, { &own, { own.file }, true },      { &own, { .skip_verify = true }, true },
        { &own, { NULL }, false },           { &own, { of_file.file }, false },
    };
    CURLcode codes[KAP_COUNT(cases)];
    CURL *h = curl_easy_init();
    for (size_t i = 0; i < KAP_COUNT(cases); i++)
        codes[i] = request_with(h, cases[i].server, cases[i].tls);
    curl_easy_cleanup(h);
    for (size_t i = 0; i < KAP_COUNT(cases); i++)
        if (codes[i] != (cases[i].is_trusted ? CURLE_OK : CURLE_PEER_FAILED_VERIFICATION))
            fail_msg("case %zu: %s", i, curl_easy_strerror(codes[i]));
}

TEST(new_handles_read_no_file_again)
{
    char events[1024];
    const int watch = inotify_init1(IN_NONBLOCK);
    for (int round = 0; round < 2; round++) {
        assert_int_equal(request(&of_folder, NULL), CURLE_OK);
        assert_int_equal(request(&own, own.file), CURLE_OK);
        for (size_t i = 0; i < KAP_COUNT(servers); i++)
            assert_true(inotify_add_watch(watch, servers[i]->file, IN_OPEN) >= 0);
    }
    assert_int_equal(read(watch, events, sizeof events), -1);
    close(watch);
}

TEST(a_changed_file_is_read_again_and_a_missing_one_is_named)
{
    write_certificate(&own, "changing.pem");
    assert_int_equal(request(&own, "changing.pem"), CURLE_OK);
    write_certificate(&of_file, "changing.pem");
    assert_int_equal(request(&own, "changing.pem"), CURLE_PEER_FAILED_VERIFICATION);
    assert_int_equal(request(&of_file, "changing.pem"), CURLE_OK);
    unlink("changing.pem");
    assert_int_equal(request(&of_file, "changing.pem"), CURLE_SSL_CACERT_BADFILE);
    assert_non_null(strstr(why, "changing.pem"));
}

int main(void)
{
    return run_all_tests(start_servers, stop_servers);
}
