/* Implements the blocking TCP helpers of net.h with non-blocking sockets and poll(). To learn that the peer has
 * received the data, it polls the kernel's send queue (SIOCOUTQ) until that is empty. Deadlines (`until_ns`) are on the
 * monotonic clock. */
#include "alerts/handlers/transport/net.h"

#include "alerts/handlers/transport/lookup.h"
#include "base/daemon/stopping.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static int64_t mono_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * KAP_S + t.tv_nsec;
}

/* Waits until the socket is ready for `events`. Returns 0, ETIMEDOUT or ECANCELED. With an `env`, the wait is cancelled
 * as soon as the server begins to stop. Without one, it is cancelled only when the shutdown cannot wait any longer. */
static int wait_for_socket(int fd, short events, int64_t until_ns, const struct kap_handler_env *env)
{
    enum { STOP_CHECK_MS = 100 };
    for (;;) {
        const int64_t left_ns = until_ns - mono_ns();
        if (left_ns <= 0)
            return ETIMEDOUT;
        struct pollfd p = { .fd = fd, .events = events };
        const int rc = poll(&p, 1, (int)KAP_MIN(left_ns / KAP_MS + 1, STOP_CHECK_MS));
        if (rc > 0 || (rc < 0 && errno != EINTR))
            return 0; /* The next call on the socket reports any error. */
        if ((env && kap_server_is_stopping(env)) || kap_stop_is_overdue())
            return ECANCELED;
    }
}

/* Connects to one address. Returns the socket, or -1 with an errno value in `error`. */
static int connect_one(const struct addrinfo *a, int64_t until_ns, const struct kap_handler_env *env, int *error)
{
    const int fd = socket(a->ai_family, a->ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC, a->ai_protocol);
    if (fd < 0) {
        *error = errno;
        return -1;
    }
    socklen_t size = sizeof *error;
    *error = connect(fd, a->ai_addr, a->ai_addrlen) == 0 ? 0 : errno;
    if (*error == EINPROGRESS) {
        *error = wait_for_socket(fd, POLLOUT, until_ns, env);
        if (*error == 0 && getsockopt(fd, SOL_SOCKET, SO_ERROR, error, &size) < 0)
            *error = errno;
    }
    if (*error == 0)
        return fd;
    close(fd);
    return -1;
}

/* Connects to the first address that responds. Each gets an equal share of the remaining time, so that a silent one
 * does not use up that of the others. Returns the socket, or -1 with an errno value in `error`. */
static int connect_any(const struct addrinfo *all, int64_t until_ns, const struct kap_handler_env *env, int *error)
{
    int64_t untried = 0;
    int fd = -1;
    for (const struct addrinfo *a = all; a; a = a->ai_next)
        untried++;
    for (const struct addrinfo *a = all; a && untried > 0 && fd < 0; a = a->ai_next, untried--) {
        const int64_t now_ns = mono_ns();
        fd = connect_one(a, now_ns + (until_ns - now_ns) / untried, env, error);
    }
    return fd;
}

/* Writes all of `data`. Returns 0 or an errno value. */
static int send_all(int fd, struct kap_str data, int64_t until_ns)
{
    while (data.n) {
        const ssize_t n = send(fd, data.p, data.n, MSG_NOSIGNAL);
        if (n >= 0) {
            data.p += n;
            data.n -= (size_t)n;
        } else if (errno == EAGAIN) {
            if (wait_for_socket(fd, POLLOUT, until_ns, NULL) != 0)
                return ETIMEDOUT;
        } else if (errno != EINTR) {
            return errno;
        }
    }
    return 0;
}

static bool is_closed(int fd)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_state == TCP_CLOSE;
}

bool kap_tcp_await_ack(int fd, const struct kap_handler_env *env, int64_t timeout_ns)
{
    const struct linger reset_on_close = { .l_onoff = 1 };
    const int64_t began_ns = mono_ns();
    int unsent = 0;
    useconds_t pause_us = 50;
    for (bool was_closed = false; ioctl(fd, SIOCOUTQ, &unsent) == 0 && unsent > 0; was_closed = is_closed(fd)) {
        const int64_t waited_ns = mono_ns() - began_ns;
        if (was_closed || waited_ns > timeout_ns || kap_stop_is_overdue() ||
            (waited_ns > KAP_S && !kap_may_send(env))) {
            setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset_on_close, sizeof reset_on_close);
            return false;
        }
        kap_sleep(pause_us * INT64_C(1000));
        pause_us = KAP_MIN(2 * pause_us, 50000U);
    }
    return true;
}

/* Shuts down the sending direction, and returns the socket's pending errno value or 0. A reset at this point means that
 * the peer did not accept the data. */
static int end_sending(int fd)
{
    int error = 0;
    socklen_t size = sizeof error;
    shutdown(fd, SHUT_WR);
    return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0 ? errno : error;
}

/* Appends the first bytes that the peer sends before the deadline, if there are any. */
static void read_response(int fd, int64_t until_ns, struct kap_buf *response)
{
    char chunk[512];
    if (wait_for_socket(fd, POLLIN, until_ns, NULL) != 0)
        return;
    const ssize_t n = recv(fd, chunk, sizeof chunk, 0);
    kap_buf_addn(response, chunk, n > 0 ? (size_t)n : 0);
}

enum kap_status kap_tcp_exchange(const struct kap_tcp_call *call, struct kap_buf *response, struct kap_error *err)
{
    const struct kap_address to = kap_address_split(call->address);
    if (!to.has_port)
        return kap_fail(err, KAP_EINVAL, "dial tcp: address %.*s: missing port in address", KAP_STR_ARG(call->address));
    KAP_AUTO_FREE char *host = to.name.n ? kap_strndup(to.name.p, to.name.n) : kap_strdup("localhost");
    KAP_AUTO_FREE char *port = kap_strndup(to.port.p, to.port.n);
    const int64_t until_ns = mono_ns() + call->timeout_ns;
    const struct kap_lookup lookup = { host, port, AF_UNSPEC, call->timeout_ns, call->env->is_stopping };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct addrinfo *all;
    if (kap_look_up_host(&lookup, arena, &all, err) != KAP_OK) {
        kap_wrap(err, "dial tcp");
        return KAP_EIO;
    }
    int error = 0;
    const int fd = connect_any(all, until_ns, call->env, &error);
    if (fd < 0)
        return kap_fail(err, KAP_EIO, "dial tcp %.*s: %s", KAP_STR_ARG(call->address), strerror(error));
    error = kap_may_send(call->env) ? send_all(fd, call->data, until_ns) : ECANCELED;
    if (error == 0 && response)
        read_response(fd, mono_ns() + call->response_wait_ns, response);
    if (error == 0)
        error = end_sending(fd);
    if (error == 0 && !kap_tcp_await_ack(fd, call->env, until_ns - mono_ns()))
        error = is_closed(fd) ? ECONNRESET : ETIMEDOUT;
    close(fd);
    return error ? kap_fail(err, KAP_EIO, "tcp %.*s: %s", KAP_STR_ARG(call->address), strerror(error)) : KAP_OK;
}
