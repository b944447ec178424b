/* Which TLS servers a client trusts, and how often it reads the authorities. */
#include "alerts/notify/http_sink.h"
#include "test.h"

#include "base/http.h"

#include <openssl/ssl.h>
#include <signal.h>
#include <sys/inotify.h>
#include <sys/stat.h>

enum { CONNECTIONS_MAX = 32 };

/* An HTTPS server with a certificate that it has signed itself. It keeps connections open, and prefers HTTP/2. */
static struct server {
    const char *file;
    SSL_CTX *tls;
    int fd, port;
    pthread_t thread;
} of_file = { "default.pem" }, of_folder = { "folder/any name" }, own = { "own.pem" };
static struct server *const servers[] = { &of_file, &of_folder, &own };
static char dir[TEMP_PATH_BYTES];
static char why[CURL_ERROR_SIZE];

static void *serve_connection(void *ssl)
{
    static const char response[] = "HTTP/1.1 204 No Content\r\n\r\n";
    char request[4096];
    SSL_set_accept_state(ssl);
    while (SSL_read(ssl, request, sizeof request) > 0)
        SSL_write(ssl, response, sizeof response - 1);
    close(SSL_get_fd(ssl));
    SSL_free(ssl);
    return NULL;
}

static void *accept_connections(void *arg)
{
    const struct server *s = arg;
    pthread_t threads[CONNECTIONS_MAX];
    size_t n = 0;
    for (int fd; n < CONNECTIONS_MAX && (fd = accept(s->fd, NULL, NULL)) >= 0; n++) {
        SSL *ssl = SSL_new(s->tls);
        SSL_set_fd(ssl, fd);
        pthread_create(&threads[n], NULL, serve_connection, ssl);
    }
    while (n)
        pthread_join(threads[--n], NULL);
    return NULL;
}

static int choose_http2(SSL *ssl, const unsigned char **ret, unsigned char *ret_n, const unsigned char *offered,
                        unsigned n, void *ctx)
{
    *ret = memmem(offered, n, "h2", 2);
    *ret_n = 2;
    return *ret ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

static void write_certificate(const struct server *s, const char *path)
{
    FILE *f = fopen("new", "we");
    assert_true(f && PEM_write_X509(f, SSL_CTX_get0_certificate(s->tls)));
    fclose(f);
    assert_int_equal(rename("new", path), 0);
}

static void start_server(struct server *s)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    X509 *x = X509_new();
    X509_NAME *name = X509_get_subject_name(x);
    X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC, (const unsigned char *)s->file, -1, -1, 0);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)"127.0.0.1", -1, -1, 0);
    X509_set_issuer_name(x, name);
    X509_gmtime_adj(X509_getm_notBefore(x), -3600);
    X509_gmtime_adj(X509_getm_notAfter(x), 3600);
    X509_set_pubkey(x, key);
    s->tls = SSL_CTX_new(TLS_server_method());
    assert_true(X509_sign(x, key, NULL) && SSL_CTX_use_cert_and_key(s->tls, x, key, NULL, 1));
    X509_free(x);
    EVP_PKEY_free(key);
    SSL_CTX_set_alpn_select_cb(s->tls, choose_http2, NULL);
    write_certificate(s, s->file);
    s->fd = sink_listen(&s->port);
    pthread_create(&s->thread, NULL, accept_connections, s);
}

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
    for (size_t i = 0; i < KAP_COUNT(servers); i++) {
        shutdown(servers[i]->fd, SHUT_RDWR);
        pthread_join(servers[i]->thread, NULL);
        close(servers[i]->fd);
        SSL_CTX_free(servers[i]->tls);
        unlink(servers[i]->file);
    }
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
