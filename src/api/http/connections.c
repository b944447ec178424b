/* The watchdog that shuts down stalled and half-closed HTTP connections (connections.h). Its thread learns of hang-ups
 * through an epoll instance of its own, and periodically checks each connection against the timeout of its stage. */
#include "api/http/connections.h"

#include "api/http/request.h"
#include "base/daemon/problems.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/network/socket_owner.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define MIN_CHECK_MS 100   /* The shortest interval between two checks of all connections. */
#define CHECKS_PER_MS 4    /* So many connections make that interval a millisecond longer. */
#define FAST_CHECK_MS 1000 /* The interval while a request is incomplete or a client has hung up. */
#define SLOW_CHECK_MS 5000 /* The interval while any other connections are open. */

/* An eighth of the connections is kept free for new clients, but at most this many. */
enum { MAX_SPARE_CONNECTIONS = 256 };

struct kap_connection {
    struct kap_connections *watchdog;
    int fd;
    struct kap_client_pace pace;
    /* Time spent in the listen queue, until kap_connection_take_accept_delay() clears it. */
    int64_t accept_delay_ns;
    /* When the stage began or the last piece of the body arrived, by the monotonic clock. */
    _Atomic int64_t since_ns;
    _Atomic enum kap_connection_stage stage;
    /* The result of kap_connection_is_from_owner(), once `is_owner_known` is set. Only one request at a time asks. */
    bool is_owner_known, is_from_owner;
    /* The request whose response is being streamed, or NULL. The watchdog's lock protects this field and those
     * below. */
    struct kap_request *rq;
    /* `is_hung_up` is set when epoll reports a hang-up, and `is_shut_down` once the socket has been shut down. */
    bool is_hung_up, is_shut_down;
};

struct kap_connections {
    struct kap_connection_limits limits;
    /* `epoll` reports hang-ups, and `wake` is an eventfd that wakes the thread. */
    int epoll, wake;
    pthread_t thread;
    /* Protects all fields below. */
    kap_mutex lock;
    /* All `n` connections, indexed by file descriptor. */
    struct kap_connection **by_fd;
    size_t nby_fd;
    _Atomic size_t n; /* It may be read without the lock. */
    bool is_stopping;
};

static int64_t now_ns(void)
{
    return kap_clock_mono(&kap_clock_system);
}

/* --- Checking one connection --- */

bool kap_connection_is_from_owner(struct kap_connection *c)
{
    if (!c->is_owner_known)
        c->is_from_owner = kap_socket_is_from_owner(c->fd);
    c->is_owner_known = true;
    return c->is_from_owner;
}

bool kap_connection_is_hung_up(const struct kap_connection *c)
{
    struct pollfd p = { .fd = c->fd, .events = POLLRDHUP };
    return poll(&p, 1, 0) == 1 && (p.revents & (POLLRDHUP | POLLHUP | POLLERR)) != 0;
}

/* The FIN of a client that has received the response also acknowledges it. A reset does not, so a client that resets
 * the connection at once may wrongly seem to have missed the response. */
bool kap_connection_has_missed_response(const struct kap_connection *c)
{
    int unacknowledged = 0;
    return kap_connection_is_hung_up(c) && ioctl(c->fd, TIOCOUTQ, &unacknowledged) == 0 && unacknowledged > 0;
}

static bool has_unread_data(const struct kap_connection *c)
{
    int unread = 0;
    return ioctl(c->fd, FIONREAD, &unread) != 0 || unread > 0;
}

/* Returns whether the client has hung up and all its data has been read. It polls the socket again, because
 * `is_hung_up` may have been set for an earlier connection with the same descriptor. */
static bool peer_is_gone(struct kap_connection *c)
{
    c->is_hung_up = kap_connection_is_hung_up(c);
    return c->is_hung_up && !has_unread_data(c);
}

static bool took_too_long(const struct kap_connection_limits *l, enum kap_connection_stage stage, int64_t age_ns)
{
    switch (stage) {
    case KAP_CONNECTION_IDLE: return age_ns > l->idle_ns;
    case KAP_CONNECTION_HEAD: return age_ns > l->head_ns;
    case KAP_CONNECTION_BODY: return age_ns > l->silence_ns;
    case KAP_CONNECTION_BUSY:
    case KAP_CONNECTION_STREAM: break;
    }
    return false;
}

/* Shuts the socket down, and ends the response that is being streamed on it, if any. */
static void shut_down_connection(struct kap_connection *c, enum kap_connection_stage stage)
{
    c->is_shut_down = true;
    shutdown(c->fd, SHUT_RDWR);
    if (stage == KAP_CONNECTION_STREAM && c->rq)
        kap_request_abandon(c->rq);
}

/* Shuts the connection down if it has timed out or its client is gone. Returns whether it should be checked again
 * soon. */
static bool check_connection(struct kap_connection *c, int64_t now)
{
    const struct kap_connection_limits *l = &c->watchdog->limits;
    const enum kap_connection_stage stage = c->stage;
    const int64_t age_ns = now - c->since_ns;
    if (c->is_shut_down)
        return false;
    if (took_too_long(l, stage, age_ns) ||
        (c->is_hung_up && stage != KAP_CONNECTION_BUSY && age_ns > l->hung_up_ns && peer_is_gone(c)))
        shut_down_connection(c, stage);
    return c->is_hung_up || stage == KAP_CONNECTION_HEAD || stage == KAP_CONNECTION_BODY;
}

/* --- Room for new clients --- */

bool kap_connections_are_crowded(const struct kap_connections *w)
{
    const size_t limit = w->limits.count;
    return limit && w->n > limit - KAP_MIN((limit + 7) / 8, (size_t)MAX_SPARE_CONNECTIONS);
}

/* At the limit, shuts down the connection that has been idle for the longest time. One that has just been opened or
 * used is spared, because its next request is probably on its way. The caller holds the lock. */
static void make_room(struct kap_connections *w)
{
    if (!w->limits.count || w->n < w->limits.count)
        return;
    struct kap_connection *oldest = NULL;
    int64_t oldest_ns = now_ns() - KAP_CONNECTION_PATIENCE_NS;
    for (size_t fd = 0; fd < w->nby_fd; fd++) {
        struct kap_connection *c = w->by_fd[fd];
        if (!c || c->is_shut_down || c->stage != KAP_CONNECTION_IDLE || c->since_ns >= oldest_ns || has_unread_data(c))
            continue;
        oldest = c;
        oldest_ns = c->since_ns;
    }
    if (oldest)
        shut_down_connection(oldest, KAP_CONNECTION_IDLE);
}

/* Raises the problem while the server is crowded. The caller must not hold the lock. */
static void report_crowding(const struct kap_connections *w)
{
    if (!kap_connections_are_crowded(w))
        return;
    if (!kap_problem_is_open(KAP_PROBLEM_CONNECTIONS_WAIT, KAP_STR("")))
        kap_log(KAP_LOG_WARN, "http", "nearly all HTTP connections are in use, so clients have to reconnect",
                kap_kv_i("limit", (int64_t)w->limits.count));
    kap_problem_raise(KAP_PROBLEM_CONNECTIONS_WAIT, KAP_STR(""),
                      "nearly all %zu HTTP connections are in use, so clients have to reconnect: raise the limit of "
                      "open files (LimitNOFILE, ulimit -n), or [http] max-connections",
                      w->limits.count);
}

/* --- The watchdog's thread --- */

static void note_hang_ups(struct kap_connections *w, const struct epoll_event *events, int n)
{
    for (int i = 0; i < n; i++) {
        const int fd = events[i].data.fd;
        uint64_t count;
        if (fd == w->wake)
            (void)!read(w->wake, &count, sizeof count);
        else if ((size_t)fd < w->nby_fd && w->by_fd[fd])
            w->by_fd[fd]->is_hung_up = true;
    }
}

/* Checks all connections, with the lock held. Returns the milliseconds until the next check, or -1 if there are no
 * connections. */
static int check_all_connections(struct kap_connections *w)
{
    const int64_t now = now_ns();
    bool soon = kap_connections_are_crowded(w);
    make_room(w);
    for (size_t fd = 0; fd < w->nby_fd; fd++)
        if (w->by_fd[fd])
            soon |= check_connection(w->by_fd[fd], now);
    return soon ? FAST_CHECK_MS : w->n ? SLOW_CHECK_MS : -1;
}

/* The thread's main loop. Thousands of clients may hang up in a second, so not each event causes a check. The
 * shortest interval grows with the number of connections, which bounds the thread's share of a processor. */
static void *run_watchdog(void *arg)
{
    struct kap_connections *w = arg;
    struct epoll_event events[64];
    kap_lock(&w->lock);
    for (int64_t checked_ns = 0; !w->is_stopping;) {
        const int min_ms = MIN_CHECK_MS + (int)(w->n / CHECKS_PER_MS);
        const bool is_due = now_ns() - checked_ns >= min_ms * KAP_MS;
        const int timeout_ms = is_due ? check_all_connections(w) : min_ms;
        if (is_due)
            checked_ns = now_ns();
        kap_unlock(&w->lock);
        report_crowding(w);
        const int n = epoll_wait(w->epoll, events, KAP_COUNT(events), timeout_ms);
        kap_lock(&w->lock);
        note_hang_ups(w, events, n);
    }
    kap_unlock(&w->lock);
    return NULL;
}

static void wake_watchdog(struct kap_connections *w)
{
    const uint64_t one = 1;
    (void)!write(w->wake, &one, sizeof one);
}

static bool add_fd(struct kap_connections *w, int fd, uint32_t events)
{
    struct epoll_event ev = { .events = events, .data.fd = fd };
    return epoll_ctl(w->epoll, EPOLL_CTL_ADD, fd, &ev) == 0;
}

static void close_fds(struct kap_connections *w)
{
    if (w->epoll >= 0)
        close(w->epoll);
    if (w->wake >= 0)
        close(w->wake);
}

enum kap_status kap_connections_new(const struct kap_connection_limits *limits, struct kap_connections **ret,
                                    struct kap_error *err)
{
    struct kap_connections *w = KAP_NEW(struct kap_connections);
    w->limits = *limits;
    w->epoll = epoll_create1(EPOLL_CLOEXEC);
    w->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    kap_mutex_init(&w->lock, "http/connections");
    if (w->epoll < 0 || w->wake < 0 || !add_fd(w, w->wake, EPOLLIN) ||
        kap_thread_start(&w->thread, "http watch", run_watchdog, w) != 0) {
        const enum kap_status st = kap_fail(err, KAP_EIO, "cannot watch HTTP connections: %s", strerror(errno));
        close_fds(w);
        kap_mutex_destroy(&w->lock);
        kap_free(w);
        return st;
    }
    *ret = w;
    return KAP_OK;
}

void kap_connections_free(struct kap_connections *w)
{
    if (w == NULL)
        return;
    kap_lock(&w->lock);
    w->is_stopping = true;
    kap_unlock(&w->lock);
    wake_watchdog(w);
    kap_thread_join(w->thread);
    close_fds(w);
    kap_mutex_destroy(&w->lock);
    kap_free(w->by_fd);
    kap_free(w);
}

size_t kap_connections_count(struct kap_connections *w)
{
    return w->n;
}

/* --- Registering connections --- */

static void index_fd(struct kap_connections *w, struct kap_connection *c)
{
    const size_t old = w->nby_fd;
    if ((size_t)c->fd >= old) {
        KAP_GROW(w->by_fd, w->nby_fd, (size_t)c->fd + 1);
        memset(w->by_fd + old, 0, (w->nby_fd - old) * sizeof *w->by_fd);
    }
    w->by_fd[c->fd] = c;
}

/* Returns the kernel's record of the connection, which is all zeros if it is unknown. */
static struct tcp_info read_tcp_info(int fd)
{
    struct tcp_info info = { 0 };
    socklen_t size = sizeof info;
    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size);
    return info;
}

int64_t kap_socket_get_data_age(int fd)
{
    return read_tcp_info(fd).tcpi_last_data_recv * KAP_MS;
}

int64_t kap_connection_get_data_age(const struct kap_connection *c)
{
    return kap_socket_get_data_age(c->fd);
}

int64_t kap_connection_take_accept_delay(struct kap_connection *c)
{
    const int64_t delay_ns = c->accept_delay_ns;
    c->accept_delay_ns = 0;
    return delay_ns;
}

/* The client's latest acknowledgement is that in its FIN. */
bool kap_connection_has_given_up(const struct kap_connection *c)
{
    const struct tcp_info info = read_tcp_info(c->fd);
    const int64_t waited_ns = ((int64_t)info.tcpi_last_data_recv - info.tcpi_last_ack_recv) * KAP_MS;
    return info.tcpi_state == TCP_CLOSE_WAIT && waited_ns >= KAP_CONNECTION_PATIENCE_NS;
}

struct kap_connection *kap_connection_open(struct kap_connections *w, int fd)
{
    struct kap_connection *c = KAP_NEW(struct kap_connection);
    c->watchdog = w;
    c->fd = fd;
    c->accept_delay_ns = kap_connection_get_data_age(c);
    c->since_ns = now_ns();
    kap_lock(&w->lock);
    index_fd(w, c);
    const bool is_first = w->n++ == 0;
    /* The socket is in the library's epoll instance as well. This one only reports hang-ups. */
    if (!add_fd(w, fd, EPOLLRDHUP | EPOLLET))
        c->is_hung_up = true; /* Without epoll the connection is polled every second instead. */
    make_room(w);
    kap_unlock(&w->lock);
    report_crowding(w);
    if (is_first || w->n == w->limits.count)
        wake_watchdog(w);
    return c;
}

void kap_connection_close(struct kap_connection *c)
{
    struct kap_connections *w = c->watchdog;
    kap_lock(&w->lock);
    epoll_ctl(w->epoll, EPOLL_CTL_DEL, c->fd, NULL);
    w->by_fd[c->fd] = NULL;
    w->n--;
    kap_unlock(&w->lock);
    kap_free(c);
}

void kap_connection_refuse(struct kap_connection *c, const char *bytes)
{
    if (bytes)
        (void)!send(c->fd, bytes, strlen(bytes), MSG_NOSIGNAL | MSG_DONTWAIT);
    kap_lock(&c->watchdog->lock);
    c->is_shut_down = true;
    kap_unlock(&c->watchdog->lock);
    shutdown(c->fd, SHUT_RDWR);
}

struct kap_client_pace *kap_connection_get_pace(struct kap_connection *c)
{
    return &c->pace;
}

int64_t kap_connection_get_stage_age(const struct kap_connection *c)
{
    return now_ns() - c->since_ns;
}

void kap_connection_set_stage(struct kap_connection *c, enum kap_connection_stage stage, struct kap_request *rq)
{
    if (c == NULL)
        return;
    c->since_ns = now_ns();
    const enum kap_connection_stage before = atomic_exchange(&c->stage, stage);
    if (before != KAP_CONNECTION_STREAM && stage != KAP_CONNECTION_STREAM)
        return;
    kap_lock(&c->watchdog->lock);
    c->rq = stage == KAP_CONNECTION_STREAM ? rq : NULL;
    kap_unlock(&c->watchdog->lock);
}
