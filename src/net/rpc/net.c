/* The top level of the RPC service between cluster members, which net.h describes: the listener, the timer, and the
 * sending of messages, calls and responses. The timer expires calls, checks every connection, and dials (connects to)
 * the members that have no link. A link is the one lasting connection to a member, and a stranger is a process that is
 * not known to be a member. Each side of a connection first identifies itself with a hello frame.
 *
 * impl.h documents the structs, and kap_rpc_net_wake(), which makes the timer fire early. */
#include "net/rpc/impl.h"

#include "base/network/address.h"
#include "base/network/socket_owner.h"
#include "base/logging/log.h"
#include "base/numbers/random.h"
#include "base/daemon/timeouts.h"
#include "base/version.h"
#include "base/time/tz.h"
#include "net/gossip/addr.h"
#include "net/rpc/tls.h"

/* Interval of the timer, and the backlog of the listening socket. */
enum { TICK_MS = 250, BACKLOG = 128 };

/* Time limit for a connection that we dialled to a member to become its link. */
#define NOT_ADMITTED_NS (10 * KAP_S)
#define HELLO_NS (5 * KAP_S) /* Time limit for the TLS handshake and the other side's hello. */
/* Time limit for resolving a name. The C library waits 5 s for the first name server before it asks the second. */
#define LOOKUP_NS (7 * KAP_S)

/* --- Timer --- */

/* Counts a shrinking write queue as a sign of life, because the response to our ping may be delayed behind megabytes of
 * data. */
static void note_write_progress(struct conn *c, int64_t now)
{
    const size_t unsent = uv_stream_get_write_queue_size((const uv_stream_t *)&c->tcp);
    if (unsent < c->unsent_bytes)
        c->active_ns = now;
    c->unsent_bytes = unsent;
}

/* Closes the connection if a timeout has expired or it is not needed any more, and pings it if it is an idle link. */
static void check_conn(struct kap_rpc_net *net, struct conn *c, int64_t now)
{
    const int64_t keep_alive_ns = net->config.keep_alive_ns;
    if (c->is_closing)
        return;
    note_write_progress(c, now);
    if (c->is_resolving) {
        if (now - c->opened_ns > LOOKUP_NS)
            kap_rpc_conn_close(c, false, "the name cannot be resolved on this machine (no name server responds)");
    } else if (!c->is_open) {
        if (now - c->opened_ns > net->config.connect_ns && !kap_rpc_conn_dial_next(c))
            kap_rpc_conn_close(c, false, "no connection in time");
    } else if (!c->has_received_hello && now - c->opened_ns > HELLO_NS) {
        kap_rpc_conn_close(c, false, "no hello in time");
    } else if (c->is_close_queued && c->close_at_ns <= now && !c->open_requests && !kap_rpc_conn_find_call(net, c)) {
        kap_rpc_conn_shutdown(c, "not needed any more");
    } else if (c->waiting_since_ns) {
        kap_rpc_retry_link(c);
    } else if (c->dialled_peer && c->has_received_hello && !c->linked_peer && now - c->opened_ns > NOT_ADMITTED_NS) {
        kap_rpc_conn_shutdown(c, "not admitted as a member");
    } else if (c->linked_peer && now - c->active_ns > KAP_LINK_DOWN_NS / KAP_KEEP_ALIVE_NS * keep_alive_ns) {
        kap_rpc_conn_close(c, false, "no sign of life");
    } else if (c->linked_peer && now - c->active_ns > keep_alive_ns && now - c->pinged_ns > keep_alive_ns) {
        c->pinged_ns = now;
        kap_rpc_conn_send(c, KAP_RPC_PING, KAP_RPC_NONE, 0, KAP_STR(""));
    } else if (!c->linked_peer && !c->is_one_call && !c->dialled_peer && c->has_received_hello &&
               now - c->active_ns > 60 * KAP_S) {
        kap_rpc_conn_close(c, false, "idle stranger");
    }
}

/* Extends the idle and closing times of all connections if the timer is late. While this process was stopped or busy it
 * did not read, so that time must not count as silence of the other side. */
static void compensate_for_pause(struct kap_rpc_net *net, int64_t now)
{
    const int64_t paused = now - net->ticked_ns - TICK_MS * KAP_MS;
    if (net->ticked_ns > 0 && paused > TICK_MS * KAP_MS)
        for (struct conn *c = net->conns; c; c = c->next) {
            c->active_ns += KAP_MIN(paused, now - c->active_ns);
            c->close_at_ns += c->close_at_ns ? paused : 0;
        }
    net->ticked_ns = now;
}

/* Returns a call with an ID up to `last_call` that has timed out or has already failed, or NULL if there is none. */
static struct call *find_overdue_call(struct kap_rpc_net *net, uint64_t last_call, int64_t now)
{
    struct call *call = net->calls;
    while (call && (call->id > last_call || (call->conn && call->deadline_ns > now)))
        call = call->next;
    return call;
}

static void on_timer(uv_timer_t *t)
{
    struct kap_rpc_net *net = t->data;
    const int64_t now = kap_rpc_now_ns();
    /* Calls that the callbacks start are left for the next run. Otherwise a caller that retries a failed call at once
     * would keep this function from returning. */
    const uint64_t last_call = net->last_call;
    compensate_for_pause(net, now);
    for (struct call *call; (call = find_overdue_call(net, last_call, now));) {
        struct kap_error err = call->err;
        if (call->conn)
            kap_fail(&err, KAP_ETIMEOUT, "no response in time");
        kap_rpc_call_end(net, call, err.status, KAP_STR(""), &err);
    }
    for (struct conn *c = net->conns, *next; c; c = next) {
        next = c->next;
        check_conn(net, c, now);
    }
    for (size_t i = 0; i < net->n_peers; i++) {
        struct peer *p = net->peers[i];
        if (p->is_listed && !p->link && !p->dialling && p->dial_at_ns <= now)
            kap_rpc_dial_peer(net, p);
    }
}

void kap_rpc_net_wake(struct kap_rpc_net *net)
{
    /* With a delay of 0, a timer that restarts itself would starve the loop. */
    uv_timer_start(&net->timer, on_timer, 1, TICK_MS);
}

/* --- Listening, start and shutdown --- */

/* Closes the oldest incoming connection of a stranger if there are too many, so that strangers cannot lock members
 * out. */
static void limit_strangers(struct kap_rpc_net *net)
{
    struct conn *oldest = NULL;
    size_t strangers = 0;
    for (struct conn *c = net->conns; c; c = c->next)
        if (!c->is_outgoing && !c->linked_peer && c->welcome != KAP_WELCOME_MEMBER) {
            oldest = c;
            strangers++;
        }
    if (strangers <= KAP_RPC_STRANGERS)
        return;
    net->stats.refused++;
    kap_rpc_conn_close(oldest, false, "too many connections");
}

static void on_connection(uv_stream_t *s, int status)
{
    struct kap_rpc_net *net = s->data;
    if (status < 0 || net->is_closing)
        return;
    struct conn *c = kap_rpc_conn_new(net);
    c->address = kap_strdup("?");
    if (uv_accept(s, (uv_stream_t *)&c->tcp) != 0) {
        kap_rpc_conn_close(c, false, "it was gone at once");
        return;
    }
    limit_strangers(net);
    char name[KAP_IP_BYTES];
    kap_rpc_conn_get_ip(c, false, name);
    kap_free(c->address);
    c->address = kap_strdup(name[0] ? name : "?");
    kap_rpc_conn_start(c);
}

/* Converts the bind address "host:port" to a socket address. Blocks while a host name is resolved. */
static enum kap_status resolve_bind_address(struct kap_rpc_net *net, const char *address, struct sockaddr_storage *ret,
                                            struct kap_error *err)
{
    const struct kap_address a = kap_address_split(kap_str(address));
    KAP_AUTO_FREE char *host = kap_strndup(a.name.p, a.name.n);
    if (a.port.n == 0)
        return kap_fail(err, KAP_EINVAL, "rpc bind-address '%s' is not host:port", address);
    if (!host[0]) { /* Listen on all addresses, both IPv6 and IPv4. */
        const int number = kap_address_read_port(kap_str(address));
        if (number < 0)
            return kap_fail(err, KAP_EINVAL, "rpc bind-address '%s' has a bad port", address);
        uv_ip6_addr("::", number, (struct sockaddr_in6 *)ret);
        return KAP_OK;
    }
    const struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE };
    uv_getaddrinfo_t req;
    const int code = uv_getaddrinfo(net->config.loop, &req, NULL, host, a.port.p, &hints);
    if (code != 0)
        return kap_fail(err, KAP_EIO, "rpc bind-address '%s': %s", address, uv_strerror(code));
    memcpy(ret, req.addrinfo->ai_addr, req.addrinfo->ai_addrlen);
    uv_freeaddrinfo(req.addrinfo);
    return KAP_OK;
}

static enum kap_status listen_at(struct kap_rpc_net *net, const char *address, struct kap_error *err)
{
    struct sockaddr_storage at = { 0 };
    KAP_TRY(resolve_bind_address(net, address, &at, err));
    int code = uv_tcp_bind(&net->listener, (struct sockaddr *)&at, 0);
    /* Fall back to all IPv4 addresses. The machine may have no IPv6, or the setting may name an address that it lacks,
     * such as its public address behind NAT. */
    if (code == UV_EAFNOSUPPORT || code == UV_EADDRNOTAVAIL) {
        if (kap_address_split(kap_str(address)).name.n)
            kap_log(KAP_LOG_WARN, "cluster",
                    "this machine does not have the address in [rpc] bind-address, so the server listens on all IPv4 "
                    "interfaces instead",
                    kap_kv_s("address", address), kap_kv_s("err", uv_strerror(code)));
        const int port = ntohs(((struct sockaddr_in6 *)&at)->sin6_port);
        uv_ip4_addr("0.0.0.0", port, (struct sockaddr_in *)&at);
        code = uv_tcp_bind(&net->listener, (struct sockaddr *)&at, 0);
    }
    if (code == 0)
        code = uv_listen((uv_stream_t *)&net->listener, BACKLOG, on_connection);
    if (code == UV_EADDRINUSE)
        return kap_fail(err, KAP_EIO, "rpc address %s is in use by another process", address);
    if (code != 0)
        return kap_fail(err, KAP_EIO, "cannot listen on rpc address %s: %s", address, uv_strerror(code));
    int n = sizeof at;
    uv_tcp_getsockname(&net->listener, (struct sockaddr *)&at, &n);
    net->port = ntohs(at.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&at)->sin6_port
                                               : ((struct sockaddr_in *)&at)->sin_port);
    return KAP_OK;
}

static void on_net_handle_closed(uv_handle_t *h)
{
    kap_rpc_net_unref(h->data);
}

/* Copies `s` into a buffer of `size` bytes, truncated if necessary, and NUL-terminated. */
static void copy_string(char *to, size_t size, struct kap_str s)
{
    const size_t n = KAP_MIN(s.n, size - 1);
    if (n)
        memcpy(to, s.p, n);
    to[n] = '\0';
}

enum kap_status kap_rpc_net_new(const struct kap_rpc_net_config *config, const struct kap_rpc_net_io *io,
                                struct kap_rpc_net **ret, struct kap_error *err)
{
    struct kap_rpc_net *net = KAP_NEW(struct kap_rpc_net);
    net->config = *config;
    net->io = *io;
    if (!net->config.keep_alive_ns)
        net->config.keep_alive_ns = KAP_KEEP_ALIVE_NS;
    if (!net->config.connect_ns)
        net->config.connect_ns = 2 * KAP_S;
    net->hello.version_min = KAP_RPC_PROTOCOL_MIN;
    net->hello.version_max = KAP_RPC_PROTOCOL_MAX;
    copy_string(net->hello.program, sizeof net->hello.program, KAP_STR(KAP_VERSION));
    net->hello.zone_hash = kap_tz_hash_local();
    net->hello.boot_id = kap_random_system_seed();
    copy_string(net->hello.member_id, sizeof net->hello.member_id, config->self);
    copy_string(net->hello.rpc_address, sizeof net->hello.rpc_address, config->advertise);
    net->inbound = kap_map_new();
    uv_tcp_init(config->loop, &net->listener);
    uv_timer_init(config->loop, &net->timer);
    net->listener.data = net->timer.data = net;
    net->handles = 2;
    KAP_AUTO_FREE char *address = kap_strndup(config->bind_address.p, config->bind_address.n);
    const enum kap_status status = listen_at(net, address, err);
    if (status != KAP_OK) {
        kap_rpc_net_close(net);
        return status;
    }
    uv_timer_start(&net->timer, on_timer, TICK_MS, TICK_MS);
    *ret = net;
    return KAP_OK;
}

void kap_rpc_net_close(struct kap_rpc_net *net)
{
    struct kap_error err;
    kap_fail(&err, KAP_ESTATE, "shutting down");
    net->is_closing = true;
    while (net->conns)
        kap_rpc_conn_shutdown(net->conns, "shutting down");
    while (net->calls)
        kap_rpc_call_end(net, net->calls, err.status, KAP_STR(""), &err);
    uv_close((uv_handle_t *)&net->listener, on_net_handle_closed);
    uv_close((uv_handle_t *)&net->timer, on_net_handle_closed);
}

int kap_rpc_net_port(const struct kap_rpc_net *net)
{
    return net->port;
}

/* --- Settings, messages and calls --- */

static void resend_hello(struct kap_rpc_net *net)
{
    for (struct conn *c = net->conns, *next; c; c = next) {
        next = c->next;
        if (c->is_open && c->has_sent_hello)
            kap_rpc_conn_send_hello(c);
    }
}

void kap_rpc_net_set_cluster_id(struct kap_rpc_net *net, struct kap_str cluster_id)
{
    copy_string(net->hello.cluster_id, sizeof net->hello.cluster_id, cluster_id);
    resend_hello(net);
}

void kap_rpc_net_set_advertise(struct kap_rpc_net *net, struct kap_str address)
{
    copy_string(net->hello.rpc_address, sizeof net->hello.rpc_address, address);
}

bool kap_rpc_net_send(struct kap_rpc_net *net, struct kap_str member, enum kap_rpc_channel channel,
                      struct kap_str bytes)
{
    struct peer *p = kap_rpc_peer_find(net, member);
    if (!p || !p->link || p->link->is_closing || bytes.n > KAP_RPC_FRAME_BYTES ||
        kap_rpc_conn_queued_bytes(p->link) + bytes.n > KAP_RPC_QUEUE_BYTES) {
        net->stats.dropped++;
        return false;
    }
    net->stats.messages_out++;
    /* Definitions are not compressed, as the size of a message could then give away their secrets. */
    const bool may_compress = channel == KAP_RPC_REPLOG;
    const struct kap_str compressed = may_compress ? kap_rpc_compress_message(&net->compressor, bytes) : KAP_STR("");
    if (compressed.n)
        kap_rpc_conn_send(p->link, KAP_RPC_COMPRESSED_MESSAGE, channel, 0, compressed);
    else
        kap_rpc_conn_send(p->link, KAP_RPC_MESSAGE, channel, 0, bytes);
    return true;
}

/* Registers an outgoing call on the connection `c`. The caller sends the request. */
static struct call *call_new(struct kap_rpc_net *net, struct conn *c, int64_t timeout_ns, kap_rpc_response_fn fn,
                             void *ctx)
{
    struct call *call = KAP_NEW(struct call);
    call->id = ++net->last_call;
    call->conn = c;
    call->deadline_ns = kap_rpc_now_ns() + timeout_ns;
    call->fn = fn;
    call->ctx = ctx;
    call->next = net->calls;
    net->calls = call;
    net->stats.calls_out++;
    return call;
}

/* Registers a call that has already failed. The timer reports the failure, so that the callback does not run inside the
 * function that starts the call. */
static struct call *fail_call_later(struct kap_rpc_net *net, kap_rpc_response_fn fn, void *ctx, const char *why)
{
    struct call *call = call_new(net, NULL, 0, fn, ctx);
    kap_fail(&call->err, KAP_EIO, "%s", why);
    kap_rpc_net_wake(net);
    return call;
}

void kap_rpc_net_call(struct kap_rpc_net *net, struct kap_str member, enum kap_rpc_channel channel,
                      struct kap_str bytes, int64_t timeout_ns, kap_rpc_response_fn fn, void *ctx)
{
    struct peer *p = kap_rpc_peer_find(net, member);
    if (!p || !p->link || kap_rpc_conn_queued_bytes(p->link) + bytes.n > KAP_RPC_QUEUE_BYTES ||
        bytes.n > KAP_RPC_FRAME_BYTES) {
        fail_call_later(net, fn, ctx, p && p->link ? "too much is queued for it" : "there is no connection to it");
        return;
    }
    struct call *call = call_new(net, p->link, timeout_ns, fn, ctx);
    kap_rpc_conn_send(p->link, KAP_RPC_REQUEST, channel, call->id, bytes);
}

void kap_rpc_net_call_address(struct kap_rpc_net *net, struct kap_str address, struct kap_str key,
                              enum kap_rpc_channel channel, struct kap_str bytes, int64_t timeout_ns,
                              kap_rpc_address_fn fn, void *ctx)
{
    KAP_AUTO_FREE char *where = kap_strndup(address.n ? address.p : "", address.n);
    struct conn *c = kap_rpc_dial(net, where, key, 0);
    c->is_one_call = true;
    if (!c->is_resolving) {
        kap_rpc_conn_close(c, false, "bad address");
        fail_call_later(net, NULL, ctx, "bad address")->address_fn = fn;
        return;
    }
    struct call *call = call_new(net, c, timeout_ns, NULL, ctx);
    call->address_fn = fn;
    kap_rpc_conn_send(c, KAP_RPC_REQUEST, channel, call->id, bytes);
}

struct kap_str kap_rpc_net_caller_ip(const struct kap_rpc_net *net, uint64_t call)
{
    const struct inbound *in = kap_map_get(net->inbound, kap_rpc_number_key(&call));
    return in && !in->conn->is_outgoing && strcmp(in->conn->address, "?") != 0 ? kap_str(in->conn->address)
                                                                               : KAP_STR("");
}

bool kap_rpc_net_is_caller_owner(const struct kap_rpc_net *net, uint64_t call)
{
    const struct inbound *in = kap_map_get(net->inbound, kap_rpc_number_key(&call));
    uv_os_fd_t fd;
    return in && uv_fileno((const uv_handle_t *)&in->conn->tcp, &fd) == 0 && kap_socket_is_from_owner(fd);
}

struct kap_str kap_rpc_net_caller_key(const struct kap_rpc_net *net, uint64_t call)
{
    const struct inbound *in = kap_map_get(net->inbound, kap_rpc_number_key(&call));
    return in ? kap_strn(in->conn->hello.key, in->conn->hello.key_n) : KAP_STR("");
}

void kap_rpc_net_reply(struct kap_rpc_net *net, uint64_t call, enum kap_status status, struct kap_str bytes,
                       const struct kap_error *err)
{
    struct inbound *in = kap_map_del(net->inbound, kap_rpc_number_key(&call));
    if (!in)
        return;
    in->conn->open_requests--;
    /* Postpone the closing of a redundant connection, so that the response has time to be sent. */
    if (in->conn->close_at_ns)
        in->conn->close_at_ns = kap_rpc_now_ns() + KAP_RPC_LINGER_NS;
    if (status == KAP_OK && bytes.n <= KAP_RPC_FRAME_BYTES)
        kap_rpc_conn_send(in->conn, KAP_RPC_RESPONSE, KAP_RPC_NONE, in->id, bytes);
    else
        kap_rpc_conn_send_failure(in->conn, KAP_RPC_ERROR, in->id, status == KAP_OK ? KAP_ELIMIT : status,
                                  err ? err->msg : "the response is too long");
    kap_free(in);
}

struct kap_rpc_net_stats kap_rpc_net_stats(const struct kap_rpc_net *net)
{
    struct kap_rpc_net_stats s = net->stats;
    s.connections = net->n_conns;
    return s;
}
