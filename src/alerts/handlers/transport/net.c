/* Implements the deliveries over TCP of net.h on top of a channel. To learn that the peer has received the data, it
 * polls the kernel's send queue (SIOCOUTQ) until that is empty. */
#include "alerts/handlers/transport/net.h"

#include "alerts/handlers/transport/channel.h"
#include "base/daemon/stopping.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { RESPONSE_BYTES = 512 };

static bool is_closed(int fd)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_state == TCP_CLOSE;
}

bool kap_tcp_await_ack(int fd, const struct kap_handler_env *env, int64_t timeout_ns)
{
    const struct linger reset_on_close = { .l_onoff = 1 };
    const int64_t began_ns = kap_clock_mono(&kap_clock_system);
    int unsent = 0;
    useconds_t pause_us = 50;
    for (bool was_closed = false; ioctl(fd, SIOCOUTQ, &unsent) == 0 && unsent > 0; was_closed = is_closed(fd)) {
        const int64_t waited_ns = kap_clock_mono(&kap_clock_system) - began_ns;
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

/* Returns the port of an address, which may be the name of a service as in "host:logstash", or -1 if it has none. */
static int find_port(struct kap_str address)
{
    const struct kap_str given = kap_address_split(address).port;
    const int number = kap_address_read_port(address);
    if (number >= 0 || given.n == 0)
        return number;
    KAP_AUTO_FREE char *name = kap_strndup(given.p, given.n);
    struct servent entry, *found = NULL;
    char space[1024];
    getservbyname_r(name, "tcp", &entry, space, sizeof space, &found);
    return found ? ntohs((uint16_t)found->s_port) : -1;
}

static enum kap_status open_channel(const struct kap_tcp_call *call, struct kap_channel **ret, struct kap_error *err)
{
    const struct kap_address to = kap_address_split(call->address);
    const struct kap_str host = to.name.n ? to.name : KAP_STR("localhost");
    if (!to.has_port)
        return kap_fail(err, KAP_EINVAL, "missing port in address");
    const int port = find_port(call->address);
    KAP_AUTO_FREE char *address = kap_asprintf(KAP_HOST_FORMAT ":%d", KAP_HOST_ARG(host), port);
    /* The address becomes part of a URL, in which "host/x:514" would mean the port 80. */
    if (port < 0 || strpbrk(address, "/?#@"))
        return kap_fail(err, KAP_EIO, "unknown host or port");
    const struct kap_channel_options options = { .address = address,
                                                 .timeout_ns = call->timeout_ns,
                                                 .cancel = call->env->is_stopping };
    return kap_channel_open(&options, ret, err);
}

/* Sends the data, and waits until the peer has acknowledged them or the monotonic time `until_ns` has come. */
static enum kap_status deliver_data(const struct kap_tcp_call *call, struct kap_channel *channel, int64_t until_ns,
                                    struct kap_buf *response, struct kap_error *err)
{
    const int fd = kap_channel_socket(channel);
    if (!kap_may_send(call->env))
        return kap_fail(err, KAP_EIO, "%s", strerror(ECANCELED));
    kap_channel_disable_cancel(channel);
    KAP_TRY(kap_channel_write(channel, call->data, err));
    if (response) {
        kap_channel_renew_deadline(channel, call->response_wait_ns);
        (void)kap_channel_read_some(channel, RESPONSE_BYTES, response, NULL);
    }
    int error = end_sending(fd);
    if (error == 0 && !kap_tcp_await_ack(fd, call->env, until_ns - kap_clock_mono(&kap_clock_system)))
        error = is_closed(fd) ? ECONNRESET : ETIMEDOUT;
    return error ? kap_fail(err, KAP_EIO, "%s", strerror(error)) : KAP_OK;
}

enum kap_status kap_tcp_exchange(const struct kap_tcp_call *call, struct kap_buf *response, struct kap_error *err)
{
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + call->timeout_ns;
    struct kap_channel *channel = NULL;
    if (open_channel(call, &channel, err) != KAP_OK)
        return kap_wrap(err, "dial tcp %.*s", KAP_STR_ARG(call->address));
    const enum kap_status status = deliver_data(call, channel, until_ns, response, err);
    kap_channel_close(channel);
    return status == KAP_OK ? KAP_OK : kap_wrap(err, "tcp %.*s", KAP_STR_ARG(call->address));
}
