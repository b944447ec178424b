/* Implements the TCP input of tcp.h. One thread waits with epoll on all listening sockets and connections, passes the
 * received bytes to the protocol's parser, and writes the resulting points to the engine or the cluster. */
#include "inputs/listeners/tcp.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "inputs/listeners/address.h"
#include "inputs/listeners/arrival.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { EVENTS = 32, CONNECTIONS_MAX = 4096, READ_BYTES = 64 << 10 };

/* A listening socket, with a copy of its struct kap_tcp_options. */
struct listener {
    int fd;
    bool is_quiet;
    char *bind, *db, *rp;
    kap_parse_input_fn parse;
    const void *protocol;
    struct kap_tcp_stats stats; /* Protected by `kap_tcp.lock`. */
    struct listener *next;
};

/* An accepted connection. Only the input's thread uses it. */
struct connection {
    int fd;
    struct listener *listener;
    /* Received bytes that the parser has not consumed yet. */
    struct kap_buf in;
    /* Links of the list of connections. `prev_link` is the pointer that points to this connection. */
    struct connection *next, **prev_link;
};

struct kap_tcp {
    struct kap_point_intake *intake;
    /* The epoll descriptor, and an eventfd that wakes the thread when it has to stop. */
    int epoll, wake;
    pthread_t thread;
    bool is_running;
    /* Protects the list of listeners, their statistics and `is_stopping`. */
    kap_mutex lock;
    struct listener *listeners, **last;
    struct connection *connections;
    bool is_stopping;
};

/* --- Connections --- */

static void close_connection(struct kap_tcp *t, struct connection *c)
{
    kap_lock(&t->lock);
    c->listener->stats.connections--;
    kap_unlock(&t->lock);
    *c->prev_link = c->next;
    if (c->next)
        c->next->prev_link = c->prev_link;
    close(c->fd);
    kap_buf_done(&c->in);
    kap_free(c);
}

static void log_parse_error(const struct listener *l, const char *why)
{
    if (l->is_quiet)
        return;
    kap_log_often(KAP_LOG_ERROR, l->stats.service, "failed to parse points", kap_kv_s("bind", l->bind),
                  kap_kv_s("err", why));
}

/* Writes the points that were parsed from `bytes` bytes of input as the body of `w`, and updates the statistics. */
static void write_points(struct kap_tcp *t, struct listener *l, struct kap_write *w, struct kap_parsed_input *parsed,
                         size_t bytes)
{
    w->body = kap_buf_str(&parsed->lines);
    struct kap_error err;
    size_t points = 0;
    if (parsed->invalid)
        log_parse_error(l, parsed->first_error.msg);
    if (parsed->lines.n && kap_intake_write(t->intake, w, &points, &err) != KAP_OK)
        log_parse_error(l, err.msg);
    kap_lock(&t->lock);
    l->stats.bytes_rx += (int64_t)bytes;
    l->stats.points_rx += (int64_t)points;
    l->stats.points_parse_fail += (int64_t)parsed->invalid;
    kap_unlock(&t->lock);
}

/* Parses and removes all complete messages in the connection's buffer, writes their points and sends any responses.
 * Returns false if the connection has to be closed. */
static bool process_input(struct kap_tcp *t, struct connection *c, int64_t arrival_ns)
{
    struct kap_write w = { .db = kap_str(c->listener->db), .rp = kap_str(c->listener->rp), .precision = KAP_STR("n") };
    bool stays_open = true;
    size_t at = 0;
    for (size_t n = 1; n && stays_open && at < c->in.n; at += n) {
        struct kap_parsed_input parsed = { 0 };
        const struct kap_str rest = kap_strn(c->in.p + at, c->in.n - at);
        kap_arrival_date_write(&w, arrival_ns);
        n = c->listener->parse(c->listener->protocol, rest, w.now_ns, &parsed);
        write_points(t, c->listener, &w, &parsed, n);
        stays_open = !parsed.should_close;
        /* Responses are short, so the thread does not wait for a client that fails to read them. */
        if (parsed.response.n)
            stays_open = send(c->fd, parsed.response.p, parsed.response.n, MSG_DONTWAIT | MSG_NOSIGNAL) >= 0 &&
                         stays_open;
        kap_buf_done(&parsed.lines);
        kap_buf_done(&parsed.response);
    }
    if (at)
        memmove(c->in.p, c->in.p + at, c->in.n - at);
    c->in.n -= at;
    return stays_open;
}

static void read_connection(struct kap_tcp *t, struct connection *c)
{
    char *p = kap_buf_reserve(&c->in, READ_BYTES);
    int64_t arrival_ns;
    const ssize_t n = kap_arrival_receive(c->fd, p, READ_BYTES, &arrival_ns);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (n > 0)
        c->in.n += (size_t)n;
    if (n <= 0 || !process_input(t, c, arrival_ns))
        close_connection(t, c);
}

static void accept_connection(struct kap_tcp *t, struct listener *l)
{
    const int fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0 && (errno == EMFILE || errno == ENFILE)) /* The connection stays queued, so epoll reports it again. */
        kap_sleep(10 * KAP_MS);
    if (fd < 0)
        return;
    kap_lock(&t->lock);
    const bool has_capacity = l->stats.connections < CONNECTIONS_MAX;
    l->stats.connections += has_capacity;
    kap_unlock(&t->lock);
    if (!has_capacity) {
        close(fd);
        return;
    }
    struct connection *c = KAP_NEW(struct connection);
    *c = (struct connection){ .fd = fd, .listener = l, .next = t->connections, .prev_link = &t->connections };
    if (c->next)
        c->next->prev_link = &c->next;
    t->connections = c;
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = c };
    if (epoll_ctl(t->epoll, EPOLL_CTL_ADD, fd, &event) != 0)
        close_connection(t, c);
}

/* Returns the listener to which the pointer of an epoll event refers, or NULL if it refers to something else. */
static struct listener *find_listener(struct kap_tcp *t, const void *p)
{
    kap_lock(&t->lock);
    struct listener *l = t->listeners;
    while (l && l != p)
        l = l->next;
    kap_unlock(&t->lock);
    return l;
}

static void *serve_sockets(void *arg)
{
    struct kap_tcp *t = arg;
    struct epoll_event events[EVENTS];
    for (;;) {
        const int n = epoll_wait(t->epoll, events, EVENTS, -1);
        kap_lock(&t->lock);
        const bool stopping = t->is_stopping;
        kap_unlock(&t->lock);
        if (stopping || (n < 0 && errno != EINTR))
            return NULL;
        /* Each socket has at most one event in the array, so none refers to a connection that this loop has already
         * closed. */
        for (int i = 0; i < n; i++) {
            struct listener *l = find_listener(t, events[i].data.ptr);
            if (l)
                accept_connection(t, l);
            else if (events[i].data.ptr)
                read_connection(t, events[i].data.ptr);
        }
    }
}

/* --- Setup and shutdown --- */

enum kap_status kap_tcp_new(struct kap_point_intake *intake, struct kap_tcp **ret, struct kap_error *err)
{
    struct kap_tcp *t = KAP_NEW(struct kap_tcp);
    struct epoll_event wake = { .events = EPOLLIN };
    t->intake = intake;
    t->last = &t->listeners;
    t->epoll = epoll_create1(EPOLL_CLOEXEC);
    t->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    kap_mutex_init(&t->lock, "listeners/tcp");
    if (t->epoll >= 0 && t->wake >= 0 && epoll_ctl(t->epoll, EPOLL_CTL_ADD, t->wake, &wake) == 0)
        t->is_running = kap_thread_start(&t->thread, "tcp input", serve_sockets, t) == 0;
    if (!t->is_running) {
        kap_tcp_free(t);
        return kap_fail(err, KAP_EINTERNAL, "the TCP input cannot be set up: %s", strerror(errno));
    }
    *ret = t;
    return KAP_OK;
}

void kap_tcp_stop(struct kap_tcp *t)
{
    if (!t || !t->is_running)
        return;
    kap_lock(&t->lock);
    t->is_stopping = true;
    kap_unlock(&t->lock);
    (void)!write(t->wake, &(uint64_t){ 1 }, sizeof(uint64_t));
    kap_thread_join(t->thread);
    t->is_running = false;
}

static void free_listener(struct listener *l)
{
    if (l->fd >= 0)
        close(l->fd);
    kap_free(l->bind);
    kap_free(l->db);
    kap_free(l->rp);
    kap_free(l);
}

void kap_tcp_free(struct kap_tcp *t)
{
    if (!t)
        return;
    kap_tcp_stop(t);
    while (t->connections)
        close_connection(t, t->connections);
    for (struct listener *l = t->listeners, *next; l; l = next) {
        next = l->next;
        free_listener(l);
    }
    if (t->epoll >= 0)
        close(t->epoll);
    if (t->wake >= 0)
        close(t->wake);
    kap_mutex_destroy(&t->lock);
    kap_free(t);
}

/* Returns a socket that listens at the address, or -1 with errno set. */
static int listen_at(const struct addrinfo *a)
{
    const int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
    kap_arrival_enable(fd);
    if (a->ai_family == AF_INET6) /* Let "::" accept IPv4 connections too. */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){ 0 }, sizeof(int));
    if (bind(fd, a->ai_addr, a->ai_addrlen) == 0 && listen(fd, SOMAXCONN) == 0)
        return fd;
    const int why = errno;
    close(fd);
    errno = why;
    return -1;
}

enum kap_status kap_tcp_listen(struct kap_tcp *t, const struct kap_tcp_options *o, int *ret_port, struct kap_error *err)
{
    struct addrinfo *list;
    int fd = -1, why = 0;
    KAP_TRY(kap_resolve_bind_address(o->bind, SOCK_STREAM, &list, err));
    for (const struct addrinfo *a = list; a && fd < 0; a = a->ai_next) {
        fd = listen_at(a);
        why = errno;
    }
    freeaddrinfo(list);
    if (fd < 0)
        return kap_fail(err, KAP_EIO, "listen tcp %.*s: %s", KAP_STR_ARG(o->bind), strerror(why));
    struct listener *l = KAP_NEW(struct listener);
    l->fd = fd;
    l->is_quiet = o->is_quiet;
    l->db = kap_strndup(o->db.p, o->db.n);
    l->rp = kap_strndup(o->rp.p, o->rp.n);
    l->parse = o->parse;
    l->protocol = o->protocol;
    l->bind = kap_strndup(o->bind.p, o->bind.n);
    l->stats = (struct kap_tcp_stats){ .service = o->service, .bind = l->bind };
    *ret_port = kap_socket_port(fd);
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = l };
    kap_lock(&t->lock);
    *t->last = l;
    t->last = &l->next;
    const bool ok = epoll_ctl(t->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
    kap_unlock(&t->lock);
    return ok ? KAP_OK : kap_fail(err, KAP_EIO, "listen tcp %.*s: %s", KAP_STR_ARG(o->bind), strerror(errno));
}

void kap_tcp_visit_stats(struct kap_tcp *t, void (*fn)(void *ctx, const struct kap_tcp_stats *s), void *ctx)
{
    kap_lock(&t->lock);
    for (const struct listener *l = t->listeners; l; l = l->next)
        fn(ctx, &l->stats);
    kap_unlock(&t->lock);
}
