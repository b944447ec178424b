/* Implements the UDP input of udp.h. The reader thread waits with epoll on all sockets and appends their datagrams to
 * one queue. The writer, a timer in the background pool, parses them and writes the points to the engine or the
 * cluster. So reading continues while a write blocks. */
#include "inputs/listeners/udp.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/threads/thread.h"
#include "base/threads/timer.h"
#include "inputs/listeners/address.h"
#include "inputs/listeners/arrival.h"
#include "stream/engine/overload.h"

#include <errno.h>
#include <linux/sock_diag.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define DATAGRAM_BYTES 65536
#define EVENTS 16
#define READS_PER_TURN 64 /* Maximum number of datagrams read from one socket before the others get a turn. */

/* An open socket, with a copy of its struct kap_udp_options. */
struct kap_udp_socket {
    int fd, port;
    char *bind, *db, *rp;
    const char *service;
    bool is_subscription;
    kap_parse_input_fn parse;
    const void *protocol;
    bool needs_newline;
    int64_t max_queued; /* Maximum number of queued datagrams. */
    int64_t queued;     /* Number of queued datagrams. `kap_udp.lock` protects this field and the following ones. */
    bool is_full;       /* The maximum is reached, so the socket is not being read. */
    bool is_closing;
    /* The kernel's count of dropped datagrams at the latest report. Only the writer uses it. */
    uint32_t reported_drops;
    struct kap_udp_stats stats;
    struct kap_udp_socket *next;
};

struct datagram {
    struct kap_udp_socket *socket;
    struct datagram *next;
    int64_t arrival_ns; /* A monotonic time. */
    size_t n;
    char text[]; /* The `n` bytes of the datagram, followed by a newline. */
};

struct kap_udp {
    struct kap_point_intake *intake;
    /* The epoll descriptor, and an eventfd that wakes the reader when it has to stop. */
    int epoll, wake;
    pthread_t reader;
    bool has_reader;
    struct kap_timer writer;
    /* Protects the fields from `sockets` to `is_stopping`. */
    kap_mutex lock;
    /* Signalled when the reader or the writer has finished with a socket. */
    pthread_cond_t idle;
    struct kap_udp_socket *sockets, **last;
    /* The sockets that the reader and the writer are using at the moment, or NULL. */
    const struct kap_udp_socket *read_from, *written_from;
    struct datagram *queue, **queue_end;
    bool is_stopping;
    /* The reader's receive buffer. */
    char datagram[DATAGRAM_BYTES];
};

/* --- The reader thread --- */

/* Sets the epoll events of a socket; 0 suspends reading. The lock must be held. */
static void set_epoll_events(const struct kap_udp *u, struct kap_udp_socket *s, uint32_t events)
{
    struct epoll_event event = { .events = events, .data.ptr = s };
    (void)epoll_ctl(u->epoll, EPOLL_CTL_MOD, s->fd, &event);
}

/* Queues a copy of the datagram that was just received. Returns whether the socket may queue another one. */
static bool enqueue(struct kap_udp *u, struct kap_udp_socket *s, size_t bytes, int64_t arrival_ns)
{
    struct datagram *d = kap_alloc(sizeof *d + bytes + 1);
    *d = (struct datagram){ .socket = s, .arrival_ns = arrival_ns, .n = bytes };
    memcpy(d->text, u->datagram, bytes);
    d->text[bytes] = '\n';
    kap_lock(&u->lock);
    if (!u->queue)
        kap_timer_within(&u->writer, 0);
    *u->queue_end = d;
    u->queue_end = &d->next;
    s->stats.bytes_rx += (int64_t)bytes;
    const bool full = ++s->queued >= s->max_queued;
    s->is_full = full;
    if (full)
        set_epoll_events(u, s, 0);
    kap_unlock(&u->lock);
    return !full;
}

/* Receives and queues one datagram. Returns false if there was none, or if the socket may not queue any more. */
static bool read_datagram(struct kap_udp *u, struct kap_udp_socket *s)
{
    int64_t arrival_ns;
    const ssize_t n = kap_arrival_receive(s->fd, u->datagram, sizeof u->datagram, &arrival_ns);
    if (n >= 0)
        return enqueue(u, s, (size_t)n, arrival_ns);
    if (errno != EAGAIN && errno != EINTR) {
        kap_lock(&u->lock);
        s->stats.read_fail++;
        kap_unlock(&u->lock);
    }
    return false;
}

static bool is_open(const struct kap_udp *u, const struct kap_udp_socket *socket)
{
    for (const struct kap_udp_socket *s = u->sockets; s; s = s->next)
        if (s == socket)
            return !s->is_closing;
    return false;
}

/* Reads up to READS_PER_TURN datagrams. It first checks that `s` is still open, since an epoll event may refer to a
 * socket that has been freed. */
static void read_socket(struct kap_udp *u, struct kap_udp_socket *s)
{
    kap_lock(&u->lock);
    const bool open = is_open(u, s) && !s->is_full;
    u->read_from = open ? s : NULL;
    kap_unlock(&u->lock);
    for (int i = 0; open && i < READS_PER_TURN && read_datagram(u, s); i++)
        continue;
    kap_lock(&u->lock);
    u->read_from = NULL;
    pthread_cond_broadcast(&u->idle);
    kap_unlock(&u->lock);
}

static void *run_reader(void *arg)
{
    struct kap_udp *u = arg;
    struct epoll_event events[EVENTS];
    for (;;) {
        const int n = epoll_wait(u->epoll, events, EVENTS, -1);
        kap_lock(&u->lock);
        const bool stopping = u->is_stopping;
        kap_unlock(&u->lock);
        if (stopping || (n < 0 && errno != EINTR))
            return NULL;
        for (int i = 0; i < n; i++)
            if (events[i].data.ptr)
                read_socket(u, events[i].data.ptr);
    }
}

/* --- The writer --- */

static void count_write(struct kap_udp_stats *st, enum kap_status status, int64_t points)
{
    st->points_rx += points;
    st->points_tx += points;
    if (status == KAP_EINVAL)
        st->points_parse_fail++;
    else if (status != KAP_OK)
        st->tx_fail++;
}

static void log_parse_error(const struct kap_udp_socket *s, const char *why)
{
    kap_log_often(KAP_LOG_ERROR, s->service, "failed to parse points", kap_kv_s("bind", s->bind), kap_kv_s("err", why));
}

/* Parses a datagram and writes its points. `*ret_invalid` receives the number of readings that the socket's own parser
 * has rejected. */
static enum kap_status write_datagram(struct kap_udp *u, const struct datagram *d, size_t *ret_points,
                                      size_t *ret_invalid)
{
    const struct kap_udp_socket *s = d->socket;
    struct kap_parsed_input parsed = { 0 };
    struct kap_error err;
    struct kap_write w = {
        .db = kap_str(s->db), .rp = kap_str(s->rp), .precision = KAP_STR("n"), .is_subscribed = s->is_subscription
    };
    kap_arrival_date_write(&w, d->arrival_ns);
    if (s->parse)
        (void)s->parse(s->protocol, kap_strn(d->text, d->n + s->needs_newline), w.now_ns, &parsed);
    if (parsed.invalid)
        log_parse_error(s, parsed.first_error.msg);
    w.body = s->parse ? kap_buf_str(&parsed.lines) : kap_strn(d->text, d->n);
    const enum kap_status st = kap_intake_write(u->intake, &w, ret_points, &err);
    if (st == KAP_EINVAL)
        log_parse_error(s, err.msg);
    *ret_invalid = parsed.invalid;
    kap_buf_done(&parsed.lines);
    kap_buf_done(&parsed.response);
    return st;
}

/* Removes and returns the oldest queued datagram, or returns NULL if there is none or the input is stopping. The lock
 * must be held. */
static struct datagram *dequeue(struct kap_udp *u)
{
    struct datagram *d = u->is_stopping ? NULL : u->queue;
    if (d == NULL)
        return NULL;
    u->queue = d->next;
    if (u->queue == NULL)
        u->queue_end = &u->queue;
    u->written_from = d->socket;
    return d;
}

/* Returns how many datagrams the kernel has dropped since the socket was opened. */
static uint32_t read_kernel_drops(const struct kap_udp_socket *s)
{
    uint32_t info[SK_MEMINFO_VARS] = { 0 };
    socklen_t size = sizeof info;
    (void)getsockopt(s->fd, SOL_SOCKET, SO_MEMINFO, info, &size);
    return info[SK_MEMINFO_DROPS];
}

/* Reports an overload if the kernel has dropped further datagrams. Call it while the socket's queue is full. */
static void report_drops(const struct kap_udp *u, struct kap_udp_socket *s)
{
    const uint32_t drops = read_kernel_drops(s);
    if (drops != s->reported_drops)
        kap_engine_report_overload(u->intake->engine, kap_str(s->db), "are dropped by the kernel");
    s->reported_drops = drops;
}

static int64_t run_writer(void *arg)
{
    struct kap_udp *u = arg;
    struct datagram *d;
    kap_lock(&u->lock);
    while ((d = dequeue(u)) != NULL) {
        struct kap_udp_socket *s = d->socket;
        size_t points = 0, invalid = 0;
        const bool is_full = s->is_full;
        kap_unlock(&u->lock);
        if (is_full)
            report_drops(u, s);
        const enum kap_status st = write_datagram(u, d, &points, &invalid);
        kap_free(d);
        kap_lock(&u->lock);
        count_write(&s->stats, st, (int64_t)points);
        s->stats.points_parse_fail += (int64_t)invalid;
        s->queued--;
        if (s->is_full && !s->is_closing) {
            s->is_full = false;
            set_epoll_events(u, s, EPOLLIN);
        }
        u->written_from = NULL;
        pthread_cond_broadcast(&u->idle);
    }
    kap_unlock(&u->lock);
    return KAP_TIMER_IDLE;
}

/* Discards the queued datagrams of a socket, or of all sockets if `s` is NULL. */
static void drop_queued(struct kap_udp *u, const struct kap_udp_socket *s)
{
    struct datagram **at = &u->queue;
    while (*at) {
        struct datagram *d = *at;
        if (s && d->socket != s) {
            at = &d->next;
            continue;
        }
        *at = d->next;
        kap_free(d);
    }
    u->queue_end = at;
}

/* --- Setup and shutdown --- */

enum kap_status kap_udp_new(struct kap_point_intake *intake, struct kap_udp **ret, struct kap_error *err)
{
    struct kap_udp *u = KAP_NEW(struct kap_udp);
    struct epoll_event wake = { .events = EPOLLIN };
    u->intake = intake;
    u->last = &u->sockets;
    u->queue_end = &u->queue;
    u->epoll = epoll_create1(EPOLL_CLOEXEC);
    u->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    kap_mutex_init(&u->lock, "listeners/udp");
    kap_cond_init(&u->idle);
    kap_timer_start(&u->writer, "udp-write", run_writer, u, KAP_TIMER_IDLE);
    if (u->epoll >= 0 && u->wake >= 0 && epoll_ctl(u->epoll, EPOLL_CTL_ADD, u->wake, &wake) == 0)
        u->has_reader = kap_thread_start(&u->reader, "udp", run_reader, u) == 0;
    if (!u->has_reader) {
        kap_udp_free(u);
        return kap_fail(err, KAP_EINTERNAL, "the UDP input cannot be set up: %s", strerror(errno));
    }
    *ret = u;
    return KAP_OK;
}

static void free_socket(struct kap_udp_socket *s)
{
    if (s->fd >= 0)
        close(s->fd);
    kap_free(s->bind);
    kap_free(s->db);
    kap_free(s->rp);
    kap_free(s);
}

void kap_udp_stop(struct kap_udp *u)
{
    kap_lock(&u->lock);
    u->is_stopping = true;
    kap_unlock(&u->lock);
    if (u->has_reader) {
        (void)!write(u->wake, &(uint64_t){ 1 }, sizeof(uint64_t));
        kap_thread_join(u->reader);
    }
    u->has_reader = false;
    kap_timer_stop(&u->writer);
}

void kap_udp_free(struct kap_udp *u)
{
    if (!u)
        return;
    kap_udp_stop(u);
    drop_queued(u, NULL);
    while (u->sockets) {
        struct kap_udp_socket *s = u->sockets;
        u->sockets = s->next;
        free_socket(s);
    }
    if (u->epoll >= 0)
        close(u->epoll);
    if (u->wake >= 0)
        close(u->wake);
    pthread_cond_destroy(&u->idle);
    kap_mutex_destroy(&u->lock);
    kap_free(u);
}

/* --- Sockets --- */

/* Returns a socket that is bound to the address, or -1 with errno set. */
static int bind_socket(const struct addrinfo *a, const struct kap_udp_options *o)
{
    const int fd = socket(a->ai_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    const int bytes = (int)KAP_MIN(o->read_buffer_bytes, INT32_MAX);
    kap_arrival_enable(fd);
    if (a->ai_family == AF_INET6) /* Let "::" receive IPv4 datagrams too. */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){ 0 }, sizeof(int));
    if ((bytes > 0 && setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes) != 0) ||
        bind(fd, a->ai_addr, a->ai_addrlen) != 0) {
        const int why = errno;
        close(fd);
        errno = why;
        return -1;
    }
    return fd;
}

static enum kap_status open_fd(const struct kap_udp_options *o, int *ret, struct kap_error *err)
{
    struct addrinfo *list;
    int fd = -1, why = 0;
    KAP_TRY(kap_resolve_bind_address(o->bind, SOCK_DGRAM, &list, err));
    for (const struct addrinfo *a = list; a && fd < 0; a = a->ai_next) {
        fd = bind_socket(a, o);
        why = errno;
    }
    freeaddrinfo(list);
    if (fd < 0)
        return kap_fail(err, KAP_EIO, "listen udp %.*s: %s", KAP_STR_ARG(o->bind), strerror(why));
    *ret = fd;
    return KAP_OK;
}

enum kap_status kap_udp_open(struct kap_udp *u, const struct kap_udp_options *o, struct kap_udp_socket **ret,
                             struct kap_error *err)
{
    int fd = -1;
    KAP_TRY(open_fd(o, &fd, err));
    struct kap_udp_socket *s = KAP_NEW(struct kap_udp_socket);
    s->fd = fd;
    s->port = kap_socket_port(fd);
    s->max_queued = KAP_MAX(o->buffer, 1);
    s->db = kap_strndup(o->db.p, o->db.n);
    s->rp = kap_strndup(o->rp.p, o->rp.n);
    s->service = s->stats.service = o->service ? o->service : "udp";
    s->is_subscription = o->is_subscription;
    s->parse = o->parse;
    s->protocol = o->protocol;
    s->needs_newline = o->needs_newline;
    s->bind = kap_asprintf("%.*s:%d", KAP_STR_ARG(kap_address_split(o->bind).host), s->port);
    s->stats.bind = s->bind;
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = s };
    kap_lock(&u->lock);
    const bool ok = epoll_ctl(u->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
    if (ok) {
        *u->last = s;
        u->last = &s->next;
    }
    kap_unlock(&u->lock);
    if (!ok) {
        free_socket(s);
        return kap_fail(err, KAP_EIO, "listen udp %.*s: %s", KAP_STR_ARG(o->bind), strerror(errno));
    }
    *ret = s;
    return KAP_OK;
}

void kap_udp_close(struct kap_udp *u, struct kap_udp_socket *s)
{
    kap_lock(&u->lock);
    s->is_closing = true;
    (void)epoll_ctl(u->epoll, EPOLL_CTL_DEL, s->fd, NULL);
    while (u->read_from == s || u->written_from == s)
        kap_cond_wait(&u->idle, &u->lock);
    drop_queued(u, s);
    struct kap_udp_socket **at = &u->sockets;
    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
    if (u->last == &s->next)
        u->last = at;
    kap_unlock(&u->lock);
    free_socket(s);
}

int kap_udp_port(const struct kap_udp_socket *s)
{
    return s->port;
}

void kap_udp_visit_stats(struct kap_udp *u, void (*fn)(void *ctx, const struct kap_udp_stats *s), void *ctx)
{
    kap_lock(&u->lock);
    for (struct kap_udp_socket *s = u->sockets; s; s = s->next) {
        s->stats.kernel_drops = read_kernel_drops(s);
        fn(ctx, &s->stats);
    }
    kap_unlock(&u->lock);
}
