/* The libuv driver of gossip, which net.h describes. It passes datagrams, TCP bytes and timer ticks to the gossip core
 * (the state machine of swim.h), and performs the I/O that the core requests. It also resolves host names, chooses the
 * address to advertise, and keeps joining the seeds, which are the addresses of members that should be present.
 *
 * The core is not reentrant, so an error that occurs inside one of its callbacks is stored and reported from the
 * timer. */
#include "net/gossip/net.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "net/gossip/addr.h"
#include "net/gossip/name_lookup.h"
#include <netinet/in.h>
#include <stdio.h>

enum {
    /* Maximum number of incoming TCP connections at a time. */
    MAX_SERVED = 128,
    READ_BYTES = 65536,
    SOCKET_BUFFER_BYTES = 2 << 20,
    HOST_BYTES = KAP_GOSSIP_HOST_BYTES,
    PORT_BYTES = KAP_GOSSIP_PORT_BYTES,
    /* Maximum number of source addresses that are considered when our own address is chosen. */
    SOURCES_MAX = 160,
};

/* Time between look-ups of our own name, after a success and after a failure. */
#define RESOLVE_AGAIN_NS (60 * KAP_S)
#define RESOLVE_RETRY_NS (2 * KAP_S)
/* Time between attempts to join a missing seed. */
#define SEED_EVERY_NS (1 * KAP_S)

struct seed {
    /* Member ID, or NULL if it is not known, and "host:port". */
    char *name, *addr;
    /* The latest result of resolving `addr`. */
    struct kap_swim_addr resolved;
    /* A join with this address has succeeded. Used only for seeds without a name. */
    bool was_joined;
    /* A look-up of `addr` is in progress. */
    bool is_resolving;
};

/* A TCP connection, which carries one request and its response. The core calls it a stream. */
struct conn {
    uv_tcp_t tcp;
    uv_connect_t connect;
    uv_write_t write;
    struct kap_gossip_net *net;
    struct conn *next, *prev;
    /* `is_outgoing` says that we opened the connection, and `has_replied` that we have begun to write our response to
     * the peer's request. */
    bool is_outgoing, is_closing, has_replied;
    /* The core's stream ID for an outgoing connection, otherwise a number from `last_conn`. */
    uint64_t id;
    /* An error that the next timer run has to report, or NULL. */
    const char *error;
    int64_t deadline_ns;
    struct kap_swim_addr peer;
    /* The core's parser state for an incoming connection. */
    struct kap_swim_inbound inbound;
    struct kap_buf in, out;
};

/* What is being resolved: our advertised name, an address given to kap_gossip_join(), or a seed. */
enum lookup_kind { LOOKUP_SELF, LOOKUP_JOIN, LOOKUP_SEED };

/* A host name that is being resolved. */
struct lookup {
    struct kap_gossip_net *net;
    enum lookup_kind kind;
    uint16_t port;
    /* For LOOKUP_SEED, the seed's index and the generation of the list to which the index refers. */
    size_t seed, seeds_generation;
    /* The address as "host:port", for error messages. */
    char text[HOST_BYTES + PORT_BYTES];
};

struct kap_gossip_net {
    uv_loop_t *loop;
    uv_udp_t udp;
    uv_tcp_t tcp;
    uv_timer_t timer;
    struct kap_swim *core;
    const struct kap_clock *clock;
    void (*event)(void *ctx, const struct kap_swim_event *ev);
    enum kap_swim_role (*admit)(void *ctx, struct kap_str name, const struct kap_wire_tag *tags, size_t n);
    void *ctx;
    /* The configured address to advertise, as "host:port". */
    char advertise[HOST_BYTES + PORT_BYTES];
    /* JSON body of the response to an HTTP request, or NULL. */
    char *http_response;
    /* The operator has set `advertise`, so no other address may be chosen. */
    bool is_advertise_fixed;
    /* The bound port. */
    uint16_t port;
    /* Address family of the bound sockets. */
    int family;
    /* What is known about our own address. */
    struct kap_gossip_own own;
    /* The address that the sockets are bound to. Its `n` is 0 if they listen on all interfaces. */
    struct kap_swim_addr bound;
    /* The cluster ID to gossip with once our address is known, or NULL while gossip is disabled. */
    char *cluster_id;
    /* `is_resolving_self` is set during a look-up of our own name, `is_leaving` after kap_gossip_leave(), and
     * `is_stopping` after kap_gossip_stop(). */
    bool is_resolving_self, is_leaving, is_stopping;
    /* Times of the next look-up of our own name, and of the next attempt to join a seed. */
    int64_t resolve_ns, seed_ns;
    struct seed *seeds;
    /* `seed_next` rotates through the seeds, and `seeds_generation` counts replacements of the list. */
    size_t n_seeds, seed_next, seeds_generation;
    struct conn *conns;
    /* Number of incoming connections. */
    size_t n_served;
    /* ID of the latest incoming connection. */
    uint64_t last_conn;
    /* Numbers of libuv handles and of name look-ups that must end before this struct is freed. */
    unsigned open_handles, lookups;
    void (*stopped)(void *ctx);
    void *stopped_ctx;
    struct kap_gossip_stats stats;
    /* Buffer for all reads, both UDP and TCP. */
    char read_buffer[READ_BYTES];
};

static int64_t get_now_ns(const struct kap_gossip_net *net)
{
    return kap_clock_mono(net->clock);
}

static void on_timer(uv_timer_t *timer);

/* Sets the timer to the earliest deadline of the core, the connections and the name look-ups. Call it after every
 * input. */
static void rearm_timer(struct kap_gossip_net *net)
{
    if (net->is_stopping)
        return;
    int64_t at_ns = kap_swim_deadline(net->core);
    at_ns = KAP_MIN(at_ns, net->resolve_ns);
    if (net->n_seeds && net->cluster_id)
        at_ns = KAP_MIN(at_ns, net->seed_ns);
    for (const struct conn *conn = net->conns; conn; conn = conn->next)
        if (!conn->is_closing)
            at_ns = KAP_MIN(at_ns, conn->error ? INT64_MIN : conn->deadline_ns);
    const int64_t wait_ns = at_ns == INT64_MIN ? 0 : KAP_MAX(at_ns - get_now_ns(net), 0);
    uv_update_time(net->loop);
    uv_timer_start(&net->timer, on_timer, (uint64_t)KAP_MIN((wait_ns + KAP_MS - 1) / KAP_MS, KAP_HOUR / KAP_MS), 0);
}

/* --- Shutdown --- */

static void free_net(struct kap_gossip_net *net)
{
    for (size_t i = 0; i < net->n_seeds; i++) {
        kap_free(net->seeds[i].name);
        kap_free(net->seeds[i].addr);
    }
    kap_free(net->seeds);
    kap_free(net->cluster_id);
    kap_free(net->http_response);
    kap_swim_free(net->core);
    kap_free(net);
}

/* Frees `net` and calls the `stopped` callback, if it is stopping and nothing is open any more. */
static void finish_stop_if_idle(struct kap_gossip_net *net)
{
    if (!net->is_stopping || net->open_handles > 0 || net->conns || net->lookups > 0)
        return;
    void (*const stopped)(void *ctx) = net->stopped;
    void *const ctx = net->stopped_ctx;
    free_net(net);
    if (stopped)
        stopped(ctx);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct kap_gossip_net *net = handle->data;
    net->open_handles--;
    finish_stop_if_idle(net);
}

/* --- TCP connections --- */

static void on_conn_closed(uv_handle_t *handle)
{
    struct conn *conn = handle->data;
    struct kap_gossip_net *net = conn->net;
    if (conn->prev)
        conn->prev->next = conn->next;
    else
        net->conns = conn->next;
    if (conn->next)
        conn->next->prev = conn->prev;
    net->n_served -= !conn->is_outgoing;
    kap_buf_done(&conn->in);
    kap_buf_done(&conn->out);
    kap_free(conn);
    finish_stop_if_idle(net);
}

static void close_conn(struct conn *conn)
{
    if (conn->is_closing)
        return;
    conn->is_closing = true;
    uv_close((uv_handle_t *)&conn->tcp, on_conn_closed);
}

/* Closes a connection after an error, and notifies the core if it is an outgoing one. Must not be called from a
 * callback of the core. */
static void fail_conn(struct conn *conn, const char *why)
{
    if (conn->is_closing)
        return;
    close_conn(conn);
    if (conn->is_outgoing && !conn->net->is_stopping)
        kap_swim_handle_stream_error(conn->net->core, conn->id, why, get_now_ns(conn->net));
}

static struct conn *new_conn(struct kap_gossip_net *net, bool is_outgoing)
{
    struct conn *conn = KAP_NEW(struct conn);
    conn->net = net;
    conn->is_outgoing = is_outgoing;
    conn->inbound = KAP_SWIM_INBOUND_START;
    conn->in.max = KAP_WIRE_STREAM_BYTES + 1024;
    uv_tcp_init(net->loop, &conn->tcp);
    conn->tcp.data = conn;
    conn->next = net->conns;
    if (net->conns)
        net->conns->prev = conn;
    net->conns = conn;
    return conn;
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    (void)suggested;
    struct conn *conn = handle->data;
    *buf = uv_buf_init(conn->net->read_buffer, READ_BYTES);
}

static void on_reply_written(uv_write_t *write, int status);
static void write_out(struct conn *conn, uv_write_cb written);

/* Responds to an HTTP GET request, which an operator may send to this port by mistake. Returns true if it did. */
static bool respond_to_http(struct conn *conn)
{
    const struct kap_gossip_net *net = conn->net;
    if (conn->is_outgoing || conn->has_replied || !net->http_response ||
        !kap_str_has_prefix(kap_buf_str(&conn->in), KAP_STR("GET ")))
        return false;
    conn->has_replied = true;
    kap_buf_addf(&conn->out, "HTTP/1.0 200 OK\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
                 strlen(net->http_response), net->http_response);
    write_out(conn, on_reply_written);
    return true;
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct conn *conn = stream->data;
    struct kap_gossip_net *net = conn->net;
    if (conn->is_closing || n == 0)
        return;
    if (n < 0) {
        if (!conn->has_replied)
            fail_conn(conn, n == UV_EOF ? "connection closed" : uv_strerror((int)n));
        rearm_timer(net);
        return;
    }
    kap_buf_addn(&conn->in, buf->base, (size_t)n);
    if (conn->in.failed) {
        fail_conn(conn, "too long");
        rearm_timer(net);
        return;
    }
    const struct kap_str bytes = kap_buf_str(&conn->in);
    enum kap_swim_stream_state state;
    if (respond_to_http(conn))
        state = KAP_SWIM_STREAM_MORE;
    else if (!kap_swim_is_enabled(net->core))
        state = KAP_SWIM_STREAM_DONE;
    else if (conn->is_outgoing)
        state = kap_swim_handle_response(net->core, conn->id, bytes, get_now_ns(net));
    else if (conn->has_replied)
        state = KAP_SWIM_STREAM_MORE; /* Bytes after the request are ignored while the response is being written. */
    else
        state = kap_swim_handle_request(net->core, &conn->inbound, conn->id, &conn->peer, bytes, get_now_ns(net));
    if (state == KAP_SWIM_STREAM_DONE && !conn->has_replied)
        close_conn(conn);
    rearm_timer(net);
}

static void on_reply_written(uv_write_t *write, int status)
{
    (void)status;
    close_conn(write->data);
}

static void on_request_written(uv_write_t *write, int status)
{
    struct conn *conn = write->data;
    if (status < 0) {
        fail_conn(conn, uv_strerror(status));
        rearm_timer(conn->net);
    }
}

static void write_out(struct conn *conn, uv_write_cb written)
{
    const uv_buf_t buf = uv_buf_init(conn->out.p, (unsigned)conn->out.n);
    conn->write.data = conn;
    const int status = uv_write(&conn->write, (uv_stream_t *)&conn->tcp, &buf, 1, written);
    if (status < 0)
        conn->error = uv_strerror(status);
}

static void on_connected(uv_connect_t *connect, int status)
{
    struct conn *conn = connect->data;
    if (conn->is_closing)
        return;
    if (status < 0) {
        fail_conn(conn, uv_strerror(status));
    } else {
        write_out(conn, on_request_written);
        uv_read_start((uv_stream_t *)&conn->tcp, on_alloc, on_read);
    }
    rearm_timer(conn->net);
}

static void on_connection(uv_stream_t *server, int status)
{
    struct kap_gossip_net *net = server->data;
    if (status < 0)
        return;
    struct conn *conn = new_conn(net, false);
    net->n_served++;
    conn->id = ++net->last_conn;
    struct sockaddr_storage ss;
    int n = sizeof ss;
    if (uv_accept(server, (uv_stream_t *)&conn->tcp) < 0 || net->n_served > MAX_SERVED) {
        net->stats.streams_refused++;
        close_conn(conn);
        return;
    }
    net->stats.streams_accepted++;
    conn->deadline_ns = get_now_ns(net) + 10 * KAP_S;
    if (uv_tcp_getpeername(&conn->tcp, (struct sockaddr *)&ss, &n) == 0)
        conn->peer = kap_gossip_addr_from_sockaddr((const struct sockaddr *)&ss);
    uv_read_start((uv_stream_t *)&conn->tcp, on_alloc, on_read);
    rearm_timer(net);
}

/* Fails the connections that have a stored error or have passed their deadline. */
static void sweep_conns(struct kap_gossip_net *net)
{
    const int64_t now_ns = get_now_ns(net);
    for (struct conn *conn = net->conns; conn; conn = conn->next) {
        if (conn->is_closing)
            continue;
        if (conn->error) {
            fail_conn(conn, conn->error);
        } else if (conn->deadline_ns <= now_ns) {
            net->stats.stream_timeouts++;
            fail_conn(conn, "i/o timeout");
        }
    }
}

/* --- Callbacks of the core (struct kap_swim_io) --- */

static void io_send(void *ctx, const struct kap_swim_addr *to, struct kap_str bytes)
{
    struct kap_gossip_net *net = ctx;
    struct sockaddr_storage ss;
    if (net->family == AF_INET && to->n != 4) { /* An IPv4 socket cannot reach an IPv6 address. */
        net->stats.send_errors++;
        return;
    }
    kap_gossip_addr_to_sockaddr(to, net->family, &ss);
    KAP_AUTO_FREE char *copy = kap_strndup(bytes.p, bytes.n); /* uv_buf_t needs a non-const pointer. */
    const uv_buf_t buf = uv_buf_init(copy, (unsigned)bytes.n);
    if (uv_udp_try_send(&net->udp, &buf, 1, (const struct sockaddr *)&ss) < 0)
        net->stats.send_errors++;
}

static void io_dial(void *ctx, uint64_t stream, const struct kap_swim_addr *to, struct kap_str bytes,
                    int64_t deadline_ns)
{
    struct kap_gossip_net *net = ctx;
    struct sockaddr_storage ss;
    struct conn *conn = new_conn(net, true);
    net->stats.streams_dialled++;
    conn->id = stream;
    conn->deadline_ns = deadline_ns;
    kap_buf_add(&conn->out, bytes);
    kap_gossip_addr_to_sockaddr(to, to->n == 4 ? AF_INET : AF_INET6, &ss);
    conn->connect.data = conn;
    const int status = uv_tcp_connect(&conn->connect, &conn->tcp, (const struct sockaddr *)&ss, on_connected);
    if (status < 0)
        conn->error = uv_strerror(status);
}

static void io_reply(void *ctx, uint64_t id, struct kap_str bytes)
{
    struct kap_gossip_net *net = ctx;
    for (struct conn *conn = net->conns; conn; conn = conn->next) {
        if (conn->is_outgoing || conn->id != id || conn->is_closing || conn->has_replied)
            continue;
        conn->has_replied = true;
        kap_buf_add(&conn->out, bytes);
        write_out(conn, on_reply_written);
        return;
    }
}

static void io_event(void *ctx, const struct kap_swim_event *ev)
{
    struct kap_gossip_net *net = ctx;
    if (ev->kind == KAP_SWIM_EV_JOINED)
        for (size_t i = 0; i < net->n_seeds; i++)
            net->seeds[i].was_joined |= kap_swim_addr_eq(&net->seeds[i].resolved, &ev->addr);
    if (net->event)
        net->event(net->ctx, ev);
}

static enum kap_swim_role io_admit(void *ctx, struct kap_str name, const struct kap_wire_tag *tags, size_t n)
{
    struct kap_gossip_net *net = ctx;
    return net->admit ? net->admit(net->ctx, name, tags, n) : KAP_SWIM_MEMBER;
}

/* --- Receiving datagrams --- */

static void on_udp_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    (void)suggested;
    struct kap_gossip_net *net = handle->data;
    *buf = uv_buf_init(net->read_buffer, READ_BYTES);
}

static void on_datagram(uv_udp_t *udp, ssize_t n, const uv_buf_t *buf, const struct sockaddr *from, unsigned flags)
{
    struct kap_gossip_net *net = udp->data;
    if (n <= 0 || !from || (flags & UV_UDP_PARTIAL))
        return;
    const struct kap_swim_addr addr = kap_gossip_addr_from_sockaddr(from);
    kap_swim_handle_datagram(net->core, &addr, kap_strn(buf->base, (size_t)n), get_now_ns(net));
    rearm_timer(net);
}

/* --- Own address, name look-ups and seeds --- */

/* Stores the source address of packets to `other` at index `n`, if there is a route. Returns the new count. */
static size_t add_source(const struct kap_swim_addr *other, struct kap_swim_addr *sources, size_t n)
{
    return n < SOURCES_MAX && kap_gossip_addr_find_source(other, &sources[n]) ? n + 1 : n;
}

/* Collects the source addresses that this machine uses for packets to the seeds and other members. Returns their
 * number. */
static size_t find_sources(const struct kap_gossip_net *net, struct kap_swim_addr sources[SOURCES_MAX])
{
    const struct kap_swim_member *m;
    size_t i = 0, n = 0;
    for (size_t k = 0; k < net->n_seeds; k++)
        n = add_source(&net->seeds[k].resolved, sources, n);
    while (kap_swim_is_enabled(net->core) && (m = kap_swim_next(net->core, &i)))
        if (m != kap_swim_self(net->core))
            n = add_source(&m->addr, sources, n);
    return n;
}

/* Chooses the address to advertise and passes it to the core. Call it whenever an input of that choice has changed.
 * Also enables the core if gossip was only waiting for an address. */
static void choose_own_addr(struct kap_gossip_net *net)
{
    struct kap_swim_addr sources[SOURCES_MAX];
    int64_t port = 0;
    char host[HOST_BYTES], text[PORT_BYTES];
    const bool may_be_behind_nat = net->own.resolved.n && !net->own.is_resolved_local && !net->own.seen.n;
    struct kap_swim_addr addr = net->is_advertise_fixed || may_be_behind_nat ? net->own.resolved : net->bound;
    if (addr.n == 0 && !net->is_advertise_fixed)
        addr = kap_gossip_addr_choose(&net->own, sources, find_sources(net, sources));
    if (addr.n == 0)
        return;
    if (kap_gossip_addr_split(net->advertise, host, text))
        kap_str_to_i64(kap_str(text), &port);
    addr.port = port ? (uint16_t)port : net->port;
    net->own.current = addr;
    kap_swim_set_addr(net->core, &addr, get_now_ns(net));
    if (net->cluster_id && !kap_swim_is_enabled(net->core))
        kap_swim_enable(net->core, net->cluster_id, get_now_ns(net), NULL);
}

/* Handles the result of resolving our advertised name. */
static void use_own_addr(struct kap_gossip_net *net, const struct kap_swim_addr *addr)
{
    net->own.resolved = *addr;
    net->own.is_resolved_local = kap_gossip_addr_is_local(addr);
    choose_own_addr(net);
}

/* Joins a seed whose name was resolved, unless the list of seeds was replaced meanwhile. */
static void use_seed_addr(struct kap_gossip_net *net, const struct lookup *lookup, const struct kap_swim_addr *addr)
{
    if (lookup->seeds_generation != net->seeds_generation || !net->cluster_id)
        return;
    const bool moved = !kap_swim_addr_eq(&net->seeds[lookup->seed].resolved, addr);
    net->seeds[lookup->seed].resolved = *addr;
    if (moved || !kap_swim_is_enabled(net->core))
        choose_own_addr(net);
    if (kap_swim_is_enabled(net->core) && !kap_swim_addr_eq(addr, &kap_swim_self(net->core)->addr))
        kap_swim_join(net->core, addr, get_now_ns(net));
}

static void report_join_failed(struct kap_gossip_net *net, const struct lookup *lookup, const char *why)
{
    KAP_AUTO_FREE char *text = kap_asprintf("%s: %s", lookup->text, why);
    const struct kap_swim_event ev = { .kind = KAP_SWIM_EV_JOIN_FAILED, .text = text };
    io_event(net, &ev);
}

static void handle_lookup_failure(struct kap_gossip_net *net, const struct lookup *lookup, const char *why)
{
    net->stats.resolve_errors++;
    if (lookup->kind == LOOKUP_SELF) {
        net->resolve_ns = get_now_ns(net) + RESOLVE_RETRY_NS;
        choose_own_addr(net);
    }
    if (lookup->kind != LOOKUP_SEED)
        report_join_failed(net, lookup, why);
}

static void on_resolved(void *ctx, const struct addrinfo *list, const char *why)
{
    struct lookup *lookup = ctx;
    struct kap_gossip_net *net = lookup->net;
    net->lookups--;
    if (lookup->kind == LOOKUP_SELF)
        net->is_resolving_self = false;
    if (lookup->kind == LOOKUP_SEED && lookup->seeds_generation == net->seeds_generation)
        net->seeds[lookup->seed].is_resolving = false;
    if (!net->is_stopping && !list) {
        handle_lookup_failure(net, lookup, why);
    } else if (!net->is_stopping) {
        struct kap_swim_addr addr = kap_gossip_addr_pick(list);
        addr.port = lookup->port;
        if (lookup->kind == LOOKUP_SELF)
            use_own_addr(net, &addr);
        else if (lookup->kind == LOOKUP_SEED)
            use_seed_addr(net, lookup, &addr);
        else if (!kap_swim_is_enabled(net->core))
            report_join_failed(net, lookup, "gossip is off: this member is alone");
        else
            kap_swim_join(net->core, &addr, get_now_ns(net));
    }
    kap_free(lookup);
    if (net->is_stopping)
        finish_stop_if_idle(net);
    else
        rearm_timer(net);
}

/* Starts to resolve `text`, which is "host:port". on_resolved() continues according to `kind`. */
static enum kap_status start_lookup(struct kap_gossip_net *net, const char *text, enum lookup_kind kind, size_t seed,
                                    struct kap_error *err)
{
    char host[HOST_BYTES], port[PORT_BYTES];
    int64_t number = 0;
    if (!kap_gossip_addr_split(text, host, port) || !host[0])
        return kap_fail(err, KAP_EINVAL, "'%s' is no host:port", text);
    kap_str_to_i64(kap_str(port), &number);
    struct lookup *lookup = KAP_NEW(struct lookup);
    *lookup = (struct lookup){
        .net = net, .kind = kind, .seed = seed, .port = (uint16_t)number, .seeds_generation = net->seeds_generation
    };
    snprintf(lookup->text, sizeof lookup->text, "%s", text);
    kap_name_lookup_start(net->loop, host, port, net->family == AF_INET ? AF_INET : AF_UNSPEC, on_resolved, lookup);
    net->lookups++;
    return KAP_OK;
}

/* Starts a look-up of our advertised name, if one is due. */
static void resolve_self(struct kap_gossip_net *net)
{
    if (net->is_resolving_self || get_now_ns(net) < net->resolve_ns)
        return;
    net->resolve_ns = get_now_ns(net) + RESOLVE_AGAIN_NS;
    net->is_resolving_self = start_lookup(net, net->advertise, LOOKUP_SELF, 0, NULL) == KAP_OK;
}

static bool is_any_other_alive(const struct kap_gossip_net *net)
{
    const struct kap_swim_member *m;
    size_t i = 0;
    while ((m = kap_swim_next(net->core, &i)))
        if (m != kap_swim_self(net->core) && (m->status == KAP_SWIM_ALIVE || m->status == KAP_SWIM_SUSPECT))
            return true;
    return false;
}

/* Returns true if the seed does not need to be joined. A seed without a name may be any member, so it counts as present
 * once it has responded, for as long as some other member is alive. */
static bool is_seed_present(const struct kap_gossip_net *net, const struct seed *seed)
{
    if (!seed->name)
        return seed->was_joined && is_any_other_alive(net);
    const struct kap_swim_member *m = kap_swim_find(net->core, kap_str(seed->name));
    return m && (m->status == KAP_SWIM_ALIVE || m->status == KAP_SWIM_SUSPECT || m == kap_swim_self(net->core));
}

/* Returns true if the seed after the one at index `i` is another address of the same member. */
static bool has_further_address(const struct kap_gossip_net *net, size_t i)
{
    return i + 1 < net->n_seeds && net->seeds[i].name && net->seeds[i + 1].name &&
           strcmp(net->seeds[i].name, net->seeds[i + 1].name) == 0;
}

/* Starts to join the next missing member at all its addresses, if an attempt is due. */
static void try_seed(struct kap_gossip_net *net)
{
    if (net->n_seeds == 0 || !net->cluster_id || get_now_ns(net) < net->seed_ns)
        return;
    net->seed_ns = get_now_ns(net) + SEED_EVERY_NS;
    for (size_t i = 0; i < net->n_seeds; i++) {
        const size_t at = net->seed_next++ % net->n_seeds;
        struct seed *seed = &net->seeds[at];
        if (seed->is_resolving || is_seed_present(net, seed))
            continue;
        seed->is_resolving = start_lookup(net, seed->addr, LOOKUP_SEED, at, NULL) == KAP_OK;
        if (!has_further_address(net, at))
            return;
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct kap_gossip_net *net = timer->data;
    sweep_conns(net);
    kap_swim_tick(net->core, get_now_ns(net));
    resolve_self(net);
    try_seed(net);
    rearm_timer(net);
}

/* --- Start and stop --- */

/* Binds TCP and UDP to the same port. If the port is 0, the TCP bind chooses it. Returns 0 or a libuv error, and sets
 * `*ret_what` to the protocol that failed. */
static int bind_to(struct kap_gossip_net *net, const struct sockaddr *at, const char **ret_what)
{
    struct sockaddr_storage ss;
    int n = sizeof ss;
    *ret_what = "TCP";
    int status = uv_tcp_bind(&net->tcp, at, 0);
    if (status == 0)
        status = uv_listen((uv_stream_t *)&net->tcp, MAX_SERVED, on_connection);
    if (status == 0)
        status = uv_tcp_getsockname(&net->tcp, (struct sockaddr *)&ss, &n);
    if (status < 0)
        return status;
    static const uint8_t any[sizeof net->bound.ip];
    *ret_what = "UDP";
    net->family = ss.ss_family;
    net->bound = kap_gossip_addr_from_sockaddr((const struct sockaddr *)&ss);
    net->port = net->bound.port;
    if (memcmp(net->bound.ip, any, sizeof any) == 0)
        net->bound.n = 0;
    return uv_udp_bind(&net->udp, (const struct sockaddr *)&ss, 0);
}

static enum kap_status bind_sockets(struct kap_gossip_net *net, const char *bind, struct kap_error *err)
{
    char host[HOST_BYTES], port[PORT_BYTES];
    if (!kap_gossip_addr_split(bind, host, port))
        return kap_fail(err, KAP_EINVAL, "gossip bind address '%s' is no host:port", bind);
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM,
                              .ai_flags = AI_PASSIVE,
                              /* An IPv6 wildcard socket accepts IPv4 as well. */
                              .ai_family = host[0] ? AF_UNSPEC : AF_INET6 };
    struct addrinfo *list = NULL;
    const char *what = "";
    int status = UV_EAFNOSUPPORT;
    int found = getaddrinfo(host[0] ? host : NULL, port, &hints, &list);
    if (found == 0)
        status = bind_to(net, list->ai_addr, &what);
    /* The machine has no IPv6, so try IPv4. */
    if (!host[0] && (status == UV_EAFNOSUPPORT || status == UV_EADDRNOTAVAIL)) {
        if (list)
            freeaddrinfo(list);
        list = NULL;
        hints.ai_family = AF_INET;
        found = getaddrinfo(NULL, port, &hints, &list);
        if (found == 0)
            status = bind_to(net, list->ai_addr, &what);
    }
    if (found != 0)
        return kap_fail(err, KAP_EIO, "gossip bind address '%s': %s", bind, gai_strerror(found));
    freeaddrinfo(list);
    if (status == 0)
        status = uv_udp_recv_start(&net->udp, on_udp_alloc, on_datagram);
    if (status < 0)
        return kap_fail(err, KAP_EIO, "cannot listen for gossip on %s (%s): %s", bind, what, uv_strerror(status));
    int bytes = SOCKET_BUFFER_BYTES;
    while (bytes > 65536 && uv_recv_buffer_size((uv_handle_t *)&net->udp, &bytes) < 0)
        bytes /= 2;
    return KAP_OK;
}

static struct kap_gossip_net *new_net(uv_loop_t *loop, const struct kap_gossip_config *config)
{
    struct kap_gossip_net *net = KAP_NEW(struct kap_gossip_net);
    net->loop = loop;
    net->clock = config->clock;
    net->event = config->event;
    net->admit = config->admit;
    net->ctx = config->ctx;
    snprintf(net->advertise, sizeof net->advertise, "%s", config->advertise);
    net->is_advertise_fixed = config->is_advertise_fixed;
    net->http_response = config->http_response ? kap_strdup(config->http_response) : NULL;
    uv_udp_init(loop, &net->udp);
    uv_tcp_init(loop, &net->tcp);
    uv_timer_init(loop, &net->timer);
    net->udp.data = net->tcp.data = net->timer.data = net;
    net->open_handles = 3;
    return net;
}

enum kap_status kap_gossip_start(uv_loop_t *loop, const struct kap_gossip_config *config, struct kap_gossip_net **ret,
                                 struct kap_error *err)
{
    char host[HOST_BYTES], port[PORT_BYTES];
    if (!kap_gossip_addr_split(config->advertise, host, port) || !host[0])
        return kap_fail(err, KAP_EINVAL, "gossip advertise address '%s' is no host:port", config->advertise);
    struct kap_gossip_net *net = new_net(loop, config);
    struct kap_swim_config swim = config->swim;
    /* A placeholder. The core stays disabled until the real address is known. */
    swim.addr = (struct kap_swim_addr){ .n = 4 };
    const struct kap_swim_io io = { io_send, io_dial, io_reply, io_event, io_admit, net };
    enum kap_status status = kap_swim_new(&swim, &io, &net->core, err);
    if (status == KAP_OK)
        status = bind_sockets(net, config->bind, err);
    if (status != KAP_OK) {
        kap_gossip_stop(net, NULL, NULL);
        return status;
    }
    net->resolve_ns = get_now_ns(net);
    resolve_self(net);
    rearm_timer(net);
    *ret = net;
    return KAP_OK;
}

void kap_gossip_stop(struct kap_gossip_net *net, void (*stopped)(void *ctx), void *ctx)
{
    net->is_stopping = true;
    net->stopped = stopped;
    net->stopped_ctx = ctx;
    uv_close((uv_handle_t *)&net->udp, on_handle_closed);
    uv_close((uv_handle_t *)&net->tcp, on_handle_closed);
    uv_close((uv_handle_t *)&net->timer, on_handle_closed);
    for (struct conn *conn = net->conns; conn; conn = conn->next)
        close_conn(conn);
}

/* --- Accessors and commands --- */

const struct kap_swim *kap_gossip_core(const struct kap_gossip_net *net)
{
    return net->core;
}

uint16_t kap_gossip_port(const struct kap_gossip_net *net)
{
    return net->port;
}

struct kap_seal *kap_gossip_get_seal(struct kap_gossip_net *net)
{
    return kap_swim_get_seal(net->core);
}

struct kap_gossip_stats kap_gossip_stats(const struct kap_gossip_net *net)
{
    return net->stats;
}

enum kap_status kap_gossip_enable(struct kap_gossip_net *net, const char *cluster_id, struct kap_error *err)
{
    if (net->is_leaving) /* Enabling would announce this member as alive again, and cancel the leave. */
        return KAP_OK;
    char *const copy = kap_strdup(cluster_id);
    kap_free(net->cluster_id);
    net->cluster_id = copy;
    net->seed_ns = get_now_ns(net);
    if (!net->own.current.n)
        choose_own_addr(net);
    else
        KAP_TRY(kap_swim_enable(net->core, copy, get_now_ns(net), err));
    rearm_timer(net);
    return KAP_OK;
}

void kap_gossip_disable(struct kap_gossip_net *net)
{
    kap_free(net->cluster_id);
    net->cluster_id = NULL;
    kap_swim_disable(net->core);
    rearm_timer(net);
}

enum kap_status kap_gossip_join(struct kap_gossip_net *net, const char *addr, struct kap_error *err)
{
    return start_lookup(net, addr, LOOKUP_JOIN, 0, err);
}

void kap_gossip_set_seeds(struct kap_gossip_net *net, const struct kap_gossip_seed *seeds, size_t n)
{
    struct seed *copy = KAP_ARRAY(struct seed, n + 1);
    for (size_t i = 0; i < n; i++)
        copy[i] = (struct seed){ .name = seeds[i].name ? kap_strdup(seeds[i].name) : NULL,
                                 .addr = kap_strdup(seeds[i].addr) };
    for (size_t i = 0; i < net->n_seeds; i++) {
        kap_free(net->seeds[i].name);
        kap_free(net->seeds[i].addr);
    }
    kap_free(net->seeds);
    net->seeds = copy;
    net->n_seeds = n;
    net->seed_next = 0;
    net->seeds_generation++;
    net->seed_ns = get_now_ns(net);
    rearm_timer(net);
}

void kap_gossip_report_own_ip(struct kap_gossip_net *net, const char *ip)
{
    struct kap_swim_addr addr;
    if (!kap_gossip_addr_parse_ip(ip, &addr) || kap_gossip_addr_is_loopback(&addr))
        return;
    net->own.seen = addr;
    net->own.is_seen_local = kap_gossip_addr_is_local(&addr);
    choose_own_addr(net);
    rearm_timer(net);
}

void kap_gossip_leave(struct kap_gossip_net *net)
{
    net->is_leaving = true;
    kap_swim_leave(net->core, get_now_ns(net));
    rearm_timer(net);
}

enum kap_status kap_gossip_set_tags(struct kap_gossip_net *net, const struct kap_wire_tag *tags, size_t n,
                                    struct kap_error *err)
{
    const enum kap_status status = kap_swim_set_tags(net->core, tags, n, get_now_ns(net), err);
    rearm_timer(net);
    return status;
}

void kap_gossip_recheck(struct kap_gossip_net *net)
{
    kap_swim_recheck(net->core, get_now_ns(net));
    rearm_timer(net);
}

void kap_gossip_report_unreachable(struct kap_gossip_net *net, struct kap_str name)
{
    kap_swim_report_unreachable(net->core, name, get_now_ns(net));
    rearm_timer(net);
}
