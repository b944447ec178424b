/* One TCP connection of the RPC service between cluster members (net.h): dialling (connecting), the TLS handshake,
 * buffered reading and writing, and closing. link.c interprets the frames that are read.
 *
 * Once TCP is open and TLS is established, a connection is ready: both sides send a hello frame, which identifies them.
 * It may then become the link of a peer, which is the one lasting connection to that member. Other connections serve a
 * single call, or belong to processes that are not members.
 *
 * impl.h declares the structs and the exported functions. kap_rpc_dial() opens a connection, and the kap_rpc_conn_*()
 * functions start one, send frames on it and close it. kap_rpc_call_end() passes the result of an outgoing call to its
 * callback, and kap_rpc_net_unref() frees the service when its last handle is closed. */
#include "net/rpc/impl.h"

#include "base/network/address.h"
#include "net/gossip/name_lookup.h"
#include "net/rpc/tls.h"
#include <stdio.h>

/* --- Calls --- */

void kap_rpc_call_end(struct kap_rpc_net *net, struct call *call, enum kap_status status, struct kap_str bytes,
                      const struct kap_error *err)
{
    struct call **at = &net->calls;
    while (*at && *at != call)
        at = &(*at)->next;
    if (*at)
        *at = call->next;
    struct conn *c = call->conn;
    if (call->address_fn)
        call->address_fn(call->ctx, status, c ? kap_strn(c->hello.key, c->hello.key_n) : KAP_STR(""), bytes, err);
    else
        call->fn(call->ctx, status, bytes, err);
    kap_free(call);
    if (c && c->is_one_call)
        c->is_close_queued = true;
}

struct call *kap_rpc_conn_find_call(struct kap_rpc_net *net, const struct conn *c)
{
    struct call *call = net->calls;
    while (call && call->conn != c)
        call = call->next;
    return call;
}

/* Ends all outgoing calls on the connection with `err`. */
static void fail_calls(struct kap_rpc_net *net, const struct conn *c, const struct kap_error *err)
{
    for (struct call *call; (call = kap_rpc_conn_find_call(net, c));)
        kap_rpc_call_end(net, call, err->status, KAP_STR(""), err);
}

/* Forgets the requests that were received on the connection, so that later responses to them are ignored. */
static void drop_inbound(struct kap_rpc_net *net, const struct conn *c)
{
    size_t i = 0;
    struct kap_str key;
    void *p;
    while (kap_map_next(net->inbound, &i, &key, &p)) {
        struct inbound *in = p;
        if (in->conn != c)
            continue;
        kap_map_del(net->inbound, key);
        kap_free(in);
    }
}

/* --- Life cycle and sending --- */

void kap_rpc_net_unref(struct kap_rpc_net *net)
{
    if (--net->handles > 0)
        return;
    for (size_t i = 0; i < net->n_peers; i++) {
        kap_free(net->peers[i]->id);
        kap_free(net->peers[i]->address);
        kap_free(net->peers[i]->hint);
        kap_buf_done(&net->peers[i]->key);
        kap_free(net->peers[i]);
    }
    kap_free(net->peers);
    kap_map_free(net->inbound);
    kap_rpc_compressor_done(&net->compressor);
    kap_buf_done(&net->decompressed);
    kap_free(net);
}

/* Drops one reference to the connection. The last one frees it. */
static void conn_release(struct conn *c)
{
    struct kap_rpc_net *net = c->net;
    if (--c->refs > 0)
        return;
    kap_tls_stream_free(c->tls);
    kap_buf_done(&c->expected_key);
    kap_buf_done(&c->early_frames);
    kap_buf_done(&c->in);
    kap_buf_done(&c->out);
    kap_buf_done(&c->on_wire);
    kap_free(c->address);
    kap_free(c);
    kap_rpc_net_unref(net);
}

static void on_closed(uv_handle_t *h)
{
    conn_release(h->data);
}

/* Schedules the next attempt to dial the peer after its connection has ended, and doubles the pause. The time spent on
 * an attempt that never connected counts toward the pause. Otherwise the end of a partition could go unnoticed for the
 * connect timeout plus the pause. */
static void schedule_redial(struct peer *p, const struct conn *ended)
{
    p->dial_at_ns = (ended->is_open ? kap_rpc_now_ns() : ended->opened_ns) + p->pause_ns;
    p->pause_ns = KAP_MIN(2 * p->pause_ns, KAP_RPC_DIAL_MAX_NS);
}

void kap_rpc_conn_close(struct conn *c, bool hard, const char *why)
{
    struct kap_rpc_net *net = c->net;
    if (c->is_closing)
        return;
    c->is_closing = true;
    struct kap_error err;
    kap_fail(&err, KAP_EIO, "%s", why);
    drop_inbound(net, c);
    if (c->prev)
        c->prev->next = c->next;
    else
        net->conns = c->next;
    if (c->next)
        c->next->prev = c->prev;
    net->n_conns--;
    struct peer *link = c->linked_peer, *dialling = c->dialled_peer;
    if (link && link->link == c) {
        link->link = NULL;
        schedule_redial(link, c);
        net->stats.links--;
    }
    if (dialling && dialling->dialling == c) {
        dialling->dialling = NULL;
        dialling->is_address_taken &= !hard;
        schedule_redial(dialling, c);
    }
    uv_close((uv_handle_t *)&c->tcp, on_closed);
    fail_calls(net, c, &err);
    if (net->is_closing)
        return;
    if (net->io.trace)
        net->io.trace(net->io.ctx, kap_str(c->address ? c->address : ""), kap_str(c->hello.member_id), c->is_outgoing,
                      why);
    if (link || (dialling && !dialling->link))
        net->io.link(net->io.ctx, kap_str(link ? link->id : dialling->id), false, hard, why);
}

static void on_written(uv_write_t *req, int status);

/* Starts to write the queued output, unless a write is under way. The two output buffers swap roles, so that new output
 * can be queued during the write. */
static void conn_flush(struct conn *c)
{
    if (c->is_writing || !c->is_open || c->is_closing || c->out.n == 0)
        return;
    const struct kap_buf done = c->on_wire;
    c->on_wire = c->out;
    c->out = done;
    kap_buf_reset(&c->out);
    uv_buf_t b = uv_buf_init(c->on_wire.p, (unsigned)c->on_wire.n);
    c->is_writing = true;
    c->net->stats.bytes_out += c->on_wire.n;
    if (uv_write(&c->write, (uv_stream_t *)&c->tcp, &b, 1, on_written) != 0)
        c->is_writing = false; /* The read callback will report the broken connection. */
}

static void on_written(uv_write_t *req, int status)
{
    struct conn *c = req->data;
    c->is_writing = false;
    if (c->is_closing)
        return;
    if (status < 0) {
        kap_rpc_conn_close(c, status == UV_ECONNRESET || status == UV_EPIPE, uv_strerror(status));
        return;
    }
    conn_flush(c);
}

size_t kap_rpc_conn_queued_bytes(const struct conn *c)
{
    return c->early_frames.n + c->out.n + (c->is_writing ? c->on_wire.n : 0);
}

/* Returns true if so much output is queued that the connection must be closed: a process that does not read its
 * responses must not fill our memory. For members this is a last resort, because senders already check
 * KAP_RPC_QUEUE_BYTES. */
static bool has_too_much_queued(const struct conn *c)
{
    const size_t queued = kap_rpc_conn_queued_bytes(c);
    return c->welcome == KAP_WELCOME_MEMBER ? queued > 2 * (size_t)KAP_RPC_QUEUE_BYTES
                                            : !c->is_outgoing && queued > KAP_RPC_STRANGER_QUEUE_BYTES;
}

/* Appends bytes to the output queue, encrypted if TLS is on. All frames pass through here. Closes the connection on
 * failure. */
static void queue_output(struct conn *c, struct kap_str plain)
{
    struct kap_error err;
    if (!c->tls)
        kap_buf_add(&c->out, plain);
    else if (kap_tls_stream_encrypt(c->tls, plain, &c->out, &err) != KAP_OK)
        kap_rpc_conn_close(c, false, err.msg);
}

/* Appends a frame to the output queue. The start of the body is copied behind the header, so that a short frame becomes
 * one TLS record. The rest of a long body is not copied. */
static void queue_frame(struct conn *c, enum kap_rpc_type type, enum kap_rpc_channel channel, uint64_t id,
                        struct kap_str body)
{
    char first[16384]; /* This is the most that a TLS record holds. */
    const size_t n = KAP_MIN(body.n, sizeof first - KAP_RPC_HEADER_BYTES);
    kap_rpc_header_put(first, type, channel, id, body.n);
    if (n)
        memcpy(first + KAP_RPC_HEADER_BYTES, body.p, n);
    queue_output(c, kap_strn(first, KAP_RPC_HEADER_BYTES + n));
    if (n < body.n && !c->is_closing)
        queue_output(c, kap_strn(body.p + n, body.n - n));
}

void kap_rpc_conn_send(struct conn *c, enum kap_rpc_type type, enum kap_rpc_channel channel, uint64_t id,
                       struct kap_str body)
{
    if (c->is_closing)
        return;
    if (c->is_ready)
        queue_frame(c, type, channel, id, body);
    else
        kap_rpc_frame_put(&c->early_frames, type, channel, id, body);
    if (has_too_much_queued(c))
        kap_rpc_conn_close(c, false, "it does not read what it asked for");
    conn_flush(c);
}

void kap_rpc_conn_get_ip(const struct conn *c, bool own_end, char ret[KAP_IP_BYTES])
{
    static const char mapped[] = "::ffff:"; /* The prefix of an IPv4 address on an IPv6 socket, which is removed. */
    struct sockaddr_storage ss;
    char text[KAP_IP_BYTES] = "";
    int n = sizeof ss;
    const int status = own_end ? uv_tcp_getsockname(&c->tcp, (struct sockaddr *)&ss, &n)
                               : uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&ss, &n);
    if (status == 0)
        uv_ip_name((const struct sockaddr *)&ss, text, sizeof text);
    const bool is_mapped = strncmp(text, mapped, sizeof mapped - 1) == 0 && strchr(text, '.');
    snprintf(ret, KAP_IP_BYTES, "%s", is_mapped ? text + sizeof mapped - 1 : text);
}

void kap_rpc_conn_send_hello(struct conn *c)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_rpc_hello hello = c->net->hello;
    hello.is_one_call = c->is_one_call;
    kap_rpc_conn_get_ip(c, false, hello.peer_ip);
    kap_rpc_hello_put(&b, &hello);
    c->has_sent_hello = true;
    kap_rpc_conn_send(c, KAP_RPC_HELLO, KAP_RPC_NONE, 0, kap_buf_str(&b));
}

void kap_rpc_conn_send_failure(struct conn *c, enum kap_rpc_type type, uint64_t id, enum kap_status status,
                               const char *text)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_rpc_failure_put(&b, status, text);
    kap_rpc_conn_send(c, type, KAP_RPC_NONE, id, kap_buf_str(&b));
}

struct conn *kap_rpc_conn_new(struct kap_rpc_net *net)
{
    struct conn *c = KAP_NEW(struct conn);
    c->net = net;
    c->refs = 1;
    c->tcp.data = c->connect.data = c->write.data = c;
    c->opened_ns = c->active_ns = kap_rpc_now_ns();
    c->welcome = KAP_WELCOME_STRANGER;
    uv_tcp_init(net->config.loop, &c->tcp);
    c->next = net->conns;
    if (net->conns)
        net->conns->prev = c;
    net->conns = c;
    net->n_conns++;
    net->handles++;
    return c;
}

void kap_rpc_conn_shutdown(struct conn *c, const char *why)
{
    if (c->is_ready && !c->is_one_call)
        kap_rpc_conn_send_failure(c, KAP_RPC_GOODBYE, 0, KAP_ESTATE, why);
    kap_rpc_conn_close(c, false, why);
}

void kap_rpc_conn_close_wrong_server(struct conn *c, const char *why)
{
    if (c->dialled_peer) {
        c->dialled_peer->is_address_taken = true;
        c->is_ready = true; /* The handshake is complete, and a goodbye reveals nothing. */
        kap_rpc_conn_send_failure(c, KAP_RPC_GOODBYE, 0, KAP_RPC_GOODBYE_WRONG_SERVER, "another member was expected");
    }
    kap_rpc_conn_close(c, false, why);
}

/* --- Handshake and receiving --- */

/* Checks that the other side has the public key that was expected when it was dialled, if any. If not, reports that,
 * closes the connection and returns false. */
static bool verify_peer_key(struct conn *c)
{
    char wanted[KAP_FINGERPRINT_BYTES], shown[KAP_FINGERPRINT_BYTES];
    const struct kap_str key = kap_tls_stream_peer_key(c->tls);
    if (c->expected_key.n == 0 || kap_str_eq(kap_buf_str(&c->expected_key), key))
        return true;
    KAP_AUTO_FREE char *why = kap_asprintf("refused: at %s answers the key %s, not the %s that was vouched for",
                                           c->address, kap_key_fingerprint(key, shown),
                                           kap_key_fingerprint(kap_buf_str(&c->expected_key), wanted));
    c->net->stats.refused++;
    c->net->io.notice(c->net->io.ctx, why, kap_str(c->dialled_peer ? c->dialled_peer->id : c->address));
    kap_rpc_conn_close_wrong_server(c, why);
    return false;
}

/* Makes the connection ready after the TLS handshake, or at once without TLS: verifies the key, then sends our hello
 * and the frames that were queued earlier. */
static void make_ready(struct conn *c)
{
    if (c->tls) {
        c->net->stats.handshakes++;
        if (!verify_peer_key(c))
            return;
    }
    struct kap_buf waiting = c->early_frames;
    c->early_frames = (struct kap_buf){ 0 };
    c->is_ready = true;
    kap_rpc_conn_send_hello(c);
    if (waiting.n && !c->is_closing)
        queue_output(c, kap_buf_str(&waiting));
    kap_buf_done(&waiting);
    conn_flush(c);
}

static void fail_handshake(struct conn *c, const char *why)
{
    c->net->stats.bad_handshakes++;
    conn_flush(c); /* Send the TLS alert, which gives the other side the reason. */
    c->net->io.notice(c->net->io.ctx, why, kap_str(c->dialled_peer ? c->dialled_peer->id : c->address));
    kap_rpc_conn_close(c, false, why);
}

/* Decrypts received bytes into `c->in`, and advances the TLS handshake. All input passes through here. The first byte
 * shows whether both sides agree on using TLS. Returns false if the connection was closed. */
static bool decrypt_input(struct conn *c, struct kap_str bytes)
{
    struct kap_error err;
    const bool first = !c->has_received;
    c->has_received = true;
    if (first && bytes.n && (bytes.p[0] == KAP_TLS_FIRST_BYTE) != (c->tls != NULL)) {
        fail_handshake(c, c->tls ? "refused: it does not use TLS; is that an RPC port, and no member set to plain text?"
                                 : "refused: it uses TLS, and [rpc] plain-text is set here");
        return false;
    }
    if (!c->tls) {
        kap_buf_add(&c->in, bytes);
        return true;
    }
    const bool was_ready = kap_tls_stream_is_ready(c->tls);
    if (kap_tls_stream_decrypt(c->tls, bytes, &c->in, &c->out, &err) != KAP_OK) {
        if (c->is_ready)
            kap_rpc_conn_reject(c, err.msg);
        else
            fail_handshake(c, err.msg);
        return false;
    }
    if (!was_ready && kap_tls_stream_is_ready(c->tls))
        make_ready(c);
    conn_flush(c);
    return !c->is_closing;
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *ret)
{
    struct conn *c = h->data;
    *ret = uv_buf_init(c->net->read_buffer, KAP_RPC_READ_BYTES);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *buf)
{
    struct conn *c = s->data;
    if (c->is_closing)
        return;
    if (n < 0) {
        kap_rpc_conn_close(c, n == UV_ECONNRESET || n == UV_EOF,
                           n == UV_EOF ? "closed by the peer" : uv_strerror((int)n));
        return;
    }
    c->active_ns = kap_rpc_now_ns();
    c->net->stats.bytes_in += (uint64_t)n;
    if (n > 0 && decrypt_input(c, kap_strn(buf->base, (size_t)n)))
        kap_rpc_read_frames(c);
}

/* Limits the pause between TCP retransmissions to one second. TCP doubles the pause each time, so an outage of 3 s
 * would otherwise stall the connection for 6 s. Linux before 6.15 refuses the option, which is ignored. */
static void limit_retransmission_pause(const struct conn *c)
{
    enum { OPTION_RTO_MAX_MS = 44 }; /* The value of TCP_RTO_MAX_MS, which the C library does not define yet. */
    const int lowest_ms = 1000;
    uv_os_fd_t fd;
    if (uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, OPTION_RTO_MAX_MS, &lowest_ms, sizeof lowest_ms);
}

void kap_rpc_conn_start(struct conn *c)
{
    struct kap_error err;
    c->is_open = true;
    c->opened_ns = c->active_ns = kap_rpc_now_ns();
    uv_tcp_nodelay(&c->tcp, 1);
    limit_retransmission_pause(c);
    if (c->net->config.tls)
        c->tls = kap_tls_stream_new(c->net->config.tls, c->is_outgoing);
    uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    if (!c->tls)
        make_ready(c);
    else if (c->is_outgoing && kap_tls_stream_decrypt(c->tls, KAP_STR(""), &c->in, &c->out, &err) != KAP_OK)
        kap_rpc_conn_close(c, false, err.msg);
    conn_flush(c);
}

/* --- Dialling --- */

static void on_connected(uv_connect_t *req, int status)
{
    struct conn *c = req->data;
    if (c->is_closing)
        return;
    if (status == 0)
        kap_rpc_conn_start(c);
    else if (!kap_rpc_conn_dial_next(c))
        kap_rpc_conn_close(c, status == UV_ECONNREFUSED || status == UV_ECONNRESET, uv_strerror(status));
}

/* Returns the resolved address that this attempt uses, and records whether more follow it. */
static const struct addrinfo *pick_address(struct conn *c, const struct addrinfo *found)
{
    unsigned n = 0;
    for (const struct addrinfo *i = found; i; i = i->ai_next)
        n++;
    c->has_more_addresses = c->attempt + 1 < n;
    const struct addrinfo *at = found;
    for (unsigned i = c->attempt % n; i > 0; i--)
        at = at->ai_next;
    return at;
}

/* Lets the time limits of the connection and of its call begin now, so that a slow name server does not use them up. */
static void restart_time_limits(struct conn *c)
{
    const int64_t lookup_ns = kap_rpc_now_ns() - c->opened_ns;
    struct call *call = kap_rpc_conn_find_call(c->net, c);
    if (call)
        call->deadline_ns += lookup_ns;
    c->opened_ns += lookup_ns;
}

static void on_resolved(void *conn, const struct addrinfo *found, const char *failure)
{
    struct conn *c = conn;
    c->is_resolving = false;
    if (!c->is_closing && !found) {
        KAP_AUTO_FREE char *why = kap_asprintf("the name cannot be resolved on this machine (%s)", failure);
        kap_rpc_conn_close(c, false, why);
    } else if (!c->is_closing) {
        restart_time_limits(c);
        const int code = uv_tcp_connect(&c->connect, &c->tcp, pick_address(c, found)->ai_addr, on_connected);
        if (code != 0 && !kap_rpc_conn_dial_next(c))
            kap_rpc_conn_close(c, false, uv_strerror(code));
    }
    conn_release(c);
}

struct conn *kap_rpc_dial(struct kap_rpc_net *net, const char *address, struct kap_str expected, unsigned attempt)
{
    const struct kap_address to = kap_address_split(kap_str(address));
    KAP_AUTO_FREE char *host = kap_strndup(to.name.p, to.name.n);
    struct conn *c = kap_rpc_conn_new(net);
    c->is_outgoing = true;
    c->attempt = attempt;
    c->address = kap_strdup(address);
    kap_buf_add(&c->expected_key, expected);
    c->is_resolving = to.port.n > 0;
    if (c->is_resolving)
        kap_name_lookup_start(net->config.loop, host, to.port.p, AF_UNSPEC, on_resolved, c);
    c->refs += c->is_resolving;
    return c;
}

bool kap_rpc_conn_dial_next(struct conn *c)
{
    struct kap_rpc_net *net = c->net;
    if (!c->is_one_call || !c->has_more_addresses || c->is_open || net->is_closing)
        return false;
    struct conn *next = kap_rpc_dial(net, c->address, kap_buf_str(&c->expected_key), c->attempt + 1);
    const struct kap_buf waiting = next->early_frames;
    next->is_one_call = true;
    next->early_frames = c->early_frames;
    c->early_frames = waiting;
    for (struct call *call = net->calls; call; call = call->next)
        if (call->conn == c)
            call->conn = next;
    kap_rpc_conn_close(c, false, "another address is tried");
    return true;
}
