/* An HTTP server on a loopback port, for tests of clients: it keeps each request as text and answers in turn what
 * it was given; the last answer is repeated. An answer may stop in the middle. */
#ifndef KAP_TESTS_UNIT_INFLUXDB_SERVER_H
#define KAP_TESTS_UNIT_INFLUXDB_SERVER_H

#include "base/containers/buf.h"
#include "base/memory/mem.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <strings.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define SERVER_REQUESTS 32

struct server_answer {
    int status; /* 0: the connection is closed without an answer */
    const char *body;
    size_t cut; /* bytes of the body that are not sent after all */
    int delay_ms;
    const char *location; /* where it sends to, a path of this server; may be NULL */
};

struct server {
    int fd;
    char url[64];
    pthread_t thread;
    pthread_mutex_t lock;
    const struct server_answer *answers;
    size_t nanswers, n;
    struct kap_buf requests[SERVER_REQUESTS]; /* head and body */
    bool stopping;
};

static inline size_t server_body_bytes(const char *head)
{
    const char *at = strcasestr(head, "content-length:");
    return at ? strtoul(at + 15, NULL, 10) : 0;
}

static inline void server_read(int fd, struct kap_buf *request)
{
    char piece[4096];
    for (size_t size = SIZE_MAX; request->n < size;) {
        const ssize_t n = recv(fd, piece, sizeof piece, 0);
        if (n <= 0)
            return;
        kap_buf_addn(request, piece, (size_t)n);
        const char *end = memmem(request->p, request->n, "\r\n\r\n", 4);
        if (end && size == SIZE_MAX)
            size = (size_t)(end + 4 - request->p) + server_body_bytes(request->p);
    }
}

static inline void server_answer(int fd, const struct server_answer *a)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct timespec pause = { .tv_sec = a->delay_ms / 1000, .tv_nsec = a->delay_ms % 1000 * 1000000L };
    nanosleep(&pause, NULL);
    if (a->status == 0)
        return;
    const size_t n = a->body ? strlen(a->body) : 0;
    kap_buf_addf(&text, "HTTP/1.1 %d X\r\nContent-Length: %zu\r\nConnection: close\r\n", a->status, n);
    if (a->location)
        kap_buf_addf(&text, "Location: %s\r\n", a->location);
    kap_buf_adds(&text, "\r\n");
    kap_buf_addn(&text, a->body ? a->body : "", n - a->cut);
    (void)!send(fd, text.p, text.n, MSG_NOSIGNAL);
}

static inline void *server_run(void *arg)
{
    struct server *s = arg;
    for (;;) {
        const int fd = accept(s->fd, NULL, NULL);
        pthread_mutex_lock(&s->lock);
        const bool stopping = s->stopping || fd < 0;
        pthread_mutex_unlock(&s->lock);
        if (stopping) {
            if (fd >= 0)
                close(fd);
            return NULL;
        }
        struct kap_buf request = { 0 };
        server_read(fd, &request);
        pthread_mutex_lock(&s->lock);
        const struct server_answer a = s->answers[KAP_MIN(s->n, s->nanswers - 1)];
        if (s->n < SERVER_REQUESTS)
            s->requests[s->n++] = request;
        else
            kap_buf_done(&request);
        pthread_mutex_unlock(&s->lock);
        server_answer(fd, &a);
        close(fd);
    }
}

static inline void server_start(struct server *s, const struct server_answer *answers, size_t n)
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof at;
    *s = (struct server){ .answers = answers, .nanswers = n, .lock = PTHREAD_MUTEX_INITIALIZER };
    s->fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(s->fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(s->fd, 16), 0);
    getsockname(s->fd, (struct sockaddr *)&at, &size);
    snprintf(s->url, sizeof s->url, "http://127.0.0.1:%d", ntohs(at.sin_port));
    assert_int_equal(pthread_create(&s->thread, NULL, server_run, s), 0);
}

static inline size_t server_requests(struct server *s)
{
    pthread_mutex_lock(&s->lock);
    const size_t n = s->n;
    pthread_mutex_unlock(&s->lock);
    return n;
}

/* Waits, as long as a loaded machine may take. */
static inline const char *server_request(struct server *s, size_t i)
{
    for (int tries = 0; tries < 3000; tries++) {
        if (server_requests(s) > i)
            return s->requests[i].p;
        nanosleep(&(struct timespec){ .tv_nsec = 10000000 }, NULL);
    }
    fail_msg("request %zu never came", i);
    return "";
}

static inline void server_stop(struct server *s)
{
    pthread_mutex_lock(&s->lock);
    s->stopping = true;
    pthread_mutex_unlock(&s->lock);
    shutdown(s->fd, SHUT_RDWR);
    pthread_join(s->thread, NULL);
    close(s->fd);
    for (size_t i = 0; i < s->n; i++)
        kap_buf_done(&s->requests[i]);
}

#endif
