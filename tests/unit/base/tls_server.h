/* A TLS server on 127.0.0.1 with a certificate that it has signed itself. It responds to whatever it reads with an HTTP
 * status of 204, keeps connections open, and prefers HTTP/2. Threads: one that accepts, and one for each connection. */
#ifndef KAP_TESTS_UNIT_BASE_TLS_SERVER_H
#define KAP_TESTS_UNIT_BASE_TLS_SERVER_H

#include "alerts/notify/http_sink.h"
#include "test.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>

enum { CONNECTIONS_MAX = 256 };

struct server {
    const char *file; /* gets the certificate, in the current folder */
    const char *name; /* in the certificate, such as "DNS:example.org"; NULL means "IP:127.0.0.1" */
    bool speaks_smtp; /* It offers STARTTLS, and refuses the first command after that. */
    SSL_CTX *tls;
    int fd, port;
    pthread_t thread;
    atomic_int requests; /* the connections on which a client has sent something after the handshake */
};

static inline void offer_starttls(int fd)
{
    static const char *const replies[] = { "220 ready\r\n", "250-hello\r\n250 STARTTLS\r\n", "220 go ahead\r\n" };
    char command[512];
    for (size_t i = 0; i < KAP_COUNT(replies) && (i == 0 || recv(fd, command, sizeof command, 0) > 0); i++)
        send(fd, replies[i], strlen(replies[i]), MSG_NOSIGNAL);
}

static inline void *serve_connection(void *ssl)
{
    struct server *s = SSL_get_app_data(ssl);
    const char *response = s->speaks_smtp ? "554 no service\r\n" : "HTTP/1.1 204 No Content\r\n\r\n";
    char request[4096];
    if (s->speaks_smtp)
        offer_starttls(SSL_get_fd(ssl));
    SSL_set_accept_state(ssl);
    for (bool is_first = true; SSL_read(ssl, request, sizeof request) > 0; is_first = false) {
        s->requests += is_first;
        SSL_write(ssl, response, (int)strlen(response));
    }
    close(SSL_get_fd(ssl));
    SSL_free(ssl);
    return NULL;
}

static inline void *accept_connections(void *arg)
{
    struct server *s = arg;
    pthread_t threads[CONNECTIONS_MAX];
    int copies[CONNECTIONS_MAX]; /* of the sockets, to end the connections that clients keep */
    size_t n = 0;
    for (int fd; n < CONNECTIONS_MAX && (fd = accept(s->fd, NULL, NULL)) >= 0; n++) {
        SSL *ssl = SSL_new(s->tls);
        SSL_set_fd(ssl, fd);
        SSL_set_app_data(ssl, s);
        copies[n] = dup(fd);
        pthread_create(&threads[n], NULL, serve_connection, ssl);
    }
    while (n--) {
        shutdown(copies[n], SHUT_RDWR);
        pthread_join(threads[n], NULL);
        close(copies[n]);
    }
    return NULL;
}

static inline int choose_http2(SSL *ssl, const unsigned char **ret, unsigned char *ret_n, const unsigned char *offered,
                               unsigned n, void *ctx)
{
    *ret = memmem(offered, n, "h2", 2);
    *ret_n = 2;
    return *ret ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

static inline void write_certificate(const struct server *s, const char *path)
{
    FILE *f = fopen("new", "we");
    assert_true(f && PEM_write_X509(f, SSL_CTX_get0_certificate(s->tls)));
    fclose(f);
    assert_int_equal(rename("new", path), 0);
}

static inline void start_server(struct server *s)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    X509 *x = X509_new();
    X509_NAME *name = X509_get_subject_name(x);
    X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC, (const unsigned char *)s->file, -1, -1, 0);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const unsigned char *)"test", -1, -1, 0);
    X509_EXTENSION *host = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, s->name ? s->name : "IP:127.0.0.1");
    assert_true(host && X509_add_ext(x, host, -1));
    X509_EXTENSION_free(host);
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

static inline void stop_server(struct server *s)
{
    shutdown(s->fd, SHUT_RDWR);
    pthread_join(s->thread, NULL);
    close(s->fd);
    SSL_CTX_free(s->tls);
    unlink(s->file);
}

#endif
