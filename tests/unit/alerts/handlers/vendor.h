/* A service of a vendor on loopback: it sends the given answers, one for each request, and records the requests.
 * Answers are those that the vendors document. Threads: one for the server; read `requests` after vendor_close(). */
#ifndef KAP_TESTS_HANDLERS_VENDOR_H
#define KAP_TESTS_HANDLERS_VENDOR_H

#include "alerts/notify/http_sink.h"

#define VENDOR_REQUESTS 16

struct vendor {
    int fd, port;
    pthread_t thread;
    const char *const *answers; /* "STATUS[ Name: value\r\n..]\nBODY"; the last one is repeated; "" answers never;
                                   "HTTP/.." is sent as it is */
    char *heads[VENDOR_REQUESTS], *bodies[VENDOR_REQUESTS];
    size_t n;
};

static inline void vendor_answer(struct vendor *v, int fd, const char *answer)
{
    char text[4096];
    if (strncmp(answer, "HTTP/", 5) == 0) {
        send(fd, answer, strlen(answer), MSG_NOSIGNAL);
        return;
    }
    const char *body = strchr(answer, '\n');
    while (body && body > answer && body[-1] == '\r') /* line ends of headers are CR LF */
        body = strchr(body + 1, '\n');
    const char *headers = strchr(answer, ' ');
    if (headers && body && headers > body)
        headers = NULL;
    const int status = atoi(answer); /* NOLINT(cert-err34-c): constants of the tests */
    const size_t n = body ? strlen(body + 1) : 0;
    const int len = snprintf(text, sizeof text,
                             "HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: %zu\r\n%.*s\r\n%s", status, n,
                             headers ? (int)((body ? body : headers + strlen(headers)) - headers - 1) : 0,
                             headers ? headers + 1 : "", body ? body + 1 : "");
    send(fd, text, (size_t)len, MSG_NOSIGNAL);
}

static inline void *vendor_main(void *arg)
{
    struct vendor *v = arg;
    int fd;
    while ((fd = accept(v->fd, NULL, NULL)) >= 0) {
        struct kap_buf b = { 0 };
        char chunk[8192];
        size_t head, all = 0;
        ssize_t n;
        while (all == 0 && (n = recv(fd, chunk, sizeof chunk, 0)) > 0) {
            kap_buf_addn(&b, chunk, (size_t)n);
            all = sink_request(&b, &head);
        }
        if (all && v->n < VENDOR_REQUESTS) {
            v->heads[v->n] = kap_strndup(b.p, head);
            v->bodies[v->n++] = kap_strndup(b.p + head, all - head);
            const char *answer = v->answers[0];
            if (v->answers[1])
                v->answers++;
            if (*answer)
                vendor_answer(v, fd, answer);
            else
                (void)!recv(fd, chunk, sizeof chunk, 0); /* until the client gives up */
        }
        kap_buf_done(&b);
        close(fd);
    }
    return NULL;
}

/* `answers` end with NULL. */
static inline struct vendor *vendor_open(const char *const *answers)
{
    struct vendor *v = calloc(1, sizeof *v);
    v->answers = answers;
    v->fd = sink_listen(&v->port);
    pthread_create(&v->thread, NULL, vendor_main, v);
    return v;
}

/* Ends the server; what it was sent stays. */
static inline void vendor_close(struct vendor *v)
{
    if (v->fd < 0)
        return;
    shutdown(v->fd, SHUT_RDWR);
    pthread_join(v->thread, NULL);
    close(v->fd);
    v->fd = -1;
}

static inline void vendor_free(struct vendor *v)
{
    vendor_close(v);
    for (size_t i = 0; i < v->n; i++) {
        kap_free(v->heads[i]);
        kap_free(v->bodies[i]);
    }
    free(v);
}

#endif
