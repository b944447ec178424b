/* The protocol on the connections of the RPC service between cluster members: handles received frames, and keeps one
 * connection to each member.
 *
 * A peer is a listed member, and its link is the one connection that carries its traffic. Each side first sends a hello
 * frame with its identity, by which the `hello` callback classifies it as a member or as a stranger, which is any other
 * process. A member's connection becomes its link. If both members dial (connect) at once, they keep the same
 * connection and close the other a little later.
 *
 * The kap_rpc_net_*() functions of net.h set the list of peers, influence how they are dialled, and return what is
 * known about their links. impl.h declares the structs and the other functions: kap_rpc_read_frames() dispatches
 * received frames, kap_rpc_conn_reject() closes a connection that violates the protocol, and kap_rpc_dial_peer() starts
 * an attempt to get a link. */
#include "net/rpc/impl.h"

#include "base/daemon/timeouts.h"
#include "base/network/address.h"
#include "base/version.h"
#include "net/rpc/tls.h"

/* Shortest time between restarts of a dial attempt. A reachable member accepts a connection within this time. */
#define REDIAL_MIN_NS (250 * KAP_MS)

/* --- Hello and links --- */

struct peer *kap_rpc_peer_find(const struct kap_rpc_net *net, struct kap_str id)
{
    for (size_t i = 0; i < net->n_peers; i++)
        if (net->peers[i]->is_listed && kap_str_is(id, net->peers[i]->id))
            return net->peers[i];
    return NULL;
}

/* Returns true if the member with the smaller ID dialled this connection. Of two connections, both sides keep that
 * one. */
static bool is_preferred(const struct conn *c)
{
    const bool self_smaller = strcmp(c->net->hello.member_id, c->hello.member_id) < 0;
    return c->is_outgoing == self_smaller;
}

/* Ends the connection's role as a link, without closing it or reporting that. */
static void unlink_conn(struct conn *c)
{
    if (!c->linked_peer)
        return;
    struct peer *p = c->linked_peer;
    c->linked_peer = NULL;
    if (p->link != c)
        return;
    p->link = NULL;
    c->net->stats.links--;
}

/* Schedules a redundant connection to be closed. It is not closed at once, because the other side may not know the
 * other connection yet, and would see its link go down. */
static void close_later(struct conn *c)
{
    c->is_close_queued = true;
    c->close_at_ns = kap_rpc_now_ns() + KAP_RPC_LINGER_NS;
}

/* Stores the versions from the connection's hello in its peer. The connection must have the peer's key, if one is
 * listed, so that no other process can report versions in its name. */
static void store_version(const struct conn *c)
{
    struct peer *p = kap_rpc_peer_find(c->net, kap_str(c->hello.member_id));
    const struct kap_str key = kap_strn(c->hello.key, c->hello.key_n);
    if (!p || (p->key.n && !kap_str_eq(kap_buf_str(&p->key), key)))
        return;
    p->version = (struct kap_rpc_version){ .protocol = kap_rpc_common_protocol(&c->hello),
                                           .min = c->hello.version_min,
                                           .max = c->hello.version_max };
    p->version.has_other_zone = c->hello.zone_hash != c->net->hello.zone_hash;
    memcpy(p->version.program, c->hello.program, sizeof p->version.program);
}

/* Returns true if `c` must wait, because `link` leads to another process of the same member that may still run. The
 * first call pings that process. The ping's ID names the waiting process, so the pong proves that both run at once. */
static bool wait_for_former_process(struct conn *c, struct conn *link)
{
    const int64_t now_ns = kap_rpc_now_ns();
    if (!c->waiting_since_ns) {
        c->waiting_since_ns = now_ns;
        kap_rpc_conn_send(link, KAP_RPC_PING, KAP_RPC_NONE, c->hello.boot_id, KAP_STR(""));
    }
    return now_ns - KAP_MAX(c->waiting_since_ns, link->active_ns) < KAP_SILENCE_NS;
}

/* Handles a pong on a link. If it responds to the ping of wait_for_former_process(), the waiting process is a clone. */
static void refuse_clone(const struct conn *link, uint64_t boot_id)
{
    struct kap_rpc_net *net = link->net;
    struct conn *c = link->linked_peer ? net->conns : NULL;
    while (c && !(c->waiting_since_ns && c->hello.boot_id == boot_id))
        c = c->next;
    if (!c)
        return;
    char ip[KAP_IP_BYTES];
    kap_rpc_conn_get_ip(link, false, ip);
    KAP_AUTO_FREE char *why = kap_asprintf(KAP_RPC_CLONE_PREFIX "%s", ip);
    net->stats.refused++;
    net->io.notice(net->io.ctx, why, kap_str(c->address));
    kap_rpc_conn_send_failure(c, KAP_RPC_GOODBYE, 0, KAP_RPC_GOODBYE_CLONE, why);
    kap_rpc_conn_close(c, false, why);
}

/* Makes `c` the link of the peer, unless the peer has a link to another process that still responds, or a preferred
 * link to the same process. The connection that loses is closed later. Reports the link if it is the first to that
 * process. */
static void make_link(struct conn *c, struct peer *p)
{
    struct conn *old = p->link;
    if (old == c || (old && old->hello.boot_id != c->hello.boot_id && wait_for_former_process(c, old)))
        return;
    c->waiting_since_ns = 0;
    if (old && old->hello.boot_id == c->hello.boot_id && !is_preferred(c)) {
        close_later(c);
        return;
    }
    if (old) { /* The old link is a duplicate, or leads to the process that ran before the member restarted. */
        unlink_conn(old);
        close_later(old);
    }
    p->link = c;
    c->linked_peer = p;
    kap_rpc_conn_get_ip(c, false, p->linked_ip);
    store_version(c); /* The peer may not have been listed yet when its hello arrived. */
    p->pause_ns = KAP_RPC_DIAL_MIN_NS;
    p->attempts = 0;
    p->is_address_taken = false;
    c->net->stats.links++;
    if (c->dialled_peer) {
        c->dialled_peer->dialling = NULL;
        c->dialled_peer = NULL;
    }
    if (!old || old->hello.boot_id != c->hello.boot_id)
        c->net->io.link(c->net->io.ctx, kap_str(p->id), true, false, NULL);
}

void kap_rpc_retry_link(struct conn *c)
{
    struct peer *p = kap_rpc_peer_find(c->net, kap_str(c->hello.member_id));
    if (p && c->welcome == KAP_WELCOME_MEMBER)
        make_link(c, p);
    else
        c->waiting_since_ns = 0;
}

/* Asks the `hello` callback whether the other side is a member, and acts on the result: makes the connection a link,
 * ends its role as a link, or closes it if it is refused. */
static void classify_conn(struct conn *c)
{
    struct kap_rpc_net *net = c->net;
    c->welcome = net->io.hello(net->io.ctx, &c->hello);
    struct peer *p = kap_rpc_peer_find(net, kap_str(c->hello.member_id));
    if (c->is_closing)
        return;
    if (c->welcome == KAP_WELCOME_REFUSED) {
        const char *why = "this member is known here under another key";
        net->stats.refused++;
        kap_rpc_conn_send_failure(c, KAP_RPC_GOODBYE, 0, KAP_ESTATE, why);
        kap_rpc_conn_close(c, false, why);
        return;
    }
    if (c->welcome == KAP_WELCOME_MEMBER && p && !c->is_one_call && !c->hello.is_one_call) {
        make_link(c, p);
    } else if (c->linked_peer) {
        struct peer *was = c->linked_peer;
        unlink_conn(c);
        net->io.link(net->io.ctx, kap_str(was->id), false, false, "it is no member of our cluster any more");
    }
}

/* Stores the public key that the TLS handshake has proved in the connection's hello. The hello frame itself is not
 * trusted for that. */
static void store_peer_key(struct conn *c)
{
    const struct kap_str key = c->tls ? kap_tls_stream_peer_key(c->tls) : KAP_STR("");
    c->hello.key_n = key.n;
    if (key.n)
        memcpy(c->hello.key, key.p, key.n);
}

bool kap_rpc_net_version(const struct kap_rpc_net *net, struct kap_str member, struct kap_rpc_version *ret)
{
    const struct peer *p = kap_rpc_peer_find(net, member);
    *ret = p ? p->version : (struct kap_rpc_version){ 0 };
    return ret->max != 0;
}

/* Handles a hello frame, which the other side repeats when its cluster ID changes. Closes the connection if the hello
 * is invalid, there is no common protocol version, or we have dialled a member and reached someone else. */
static void on_hello(struct conn *c, struct kap_str body)
{
    struct kap_error err;
    struct kap_rpc_net *net = c->net;
    kap_uuid previous_id;
    memcpy(previous_id, c->hello.member_id, sizeof previous_id);
    enum kap_status status = kap_rpc_hello_get(body, &c->hello, &err);
    if (status == KAP_OK && c->has_received_hello && strcmp(previous_id, c->hello.member_id) != 0)
        status = kap_fail(&err, KAP_EINVAL, "it said hello as two members");
    store_peer_key(c);
    if (status != KAP_OK) {
        kap_rpc_conn_send_failure(c, KAP_RPC_GOODBYE, 0, KAP_EINVAL, err.msg);
        kap_rpc_conn_close(c, false, err.msg);
        return;
    }
    store_version(c);
    if (kap_rpc_common_protocol(&c->hello) == 0) {
        kap_fail(&err, KAP_ESTATE,
                 "no common protocol version: Kapacitor %s supports %u to %u, Kapacitor " KAP_VERSION
                 " supports %u to %u; %s",
                 c->hello.program, c->hello.version_min, c->hello.version_max, net->hello.version_min,
                 net->hello.version_max, kap_rpc_get_upgrade_advice(c->hello.version_max));
        kap_rpc_conn_send_failure(c, KAP_RPC_GOODBYE, 0, KAP_ESTATE, err.msg);
        net->io.notice(net->io.ctx, err.msg, kap_str(c->address));
        kap_rpc_conn_close(c, false, err.msg);
        return;
    }
    if (!c->has_received_hello && net->io.trace)
        net->io.trace(net->io.ctx, kap_str(c->address), kap_str(c->hello.member_id), c->is_outgoing, NULL);
    c->has_received_hello = true;
    if (strcmp(c->hello.member_id, net->hello.member_id) == 0 && c->dialled_peer) {
        kap_rpc_conn_close(c, false, "the address is our own");
        return;
    }
    if (c->dialled_peer && strcmp(c->dialled_peer->id, c->hello.member_id) != 0) {
        net->io.notice(net->io.ctx, "another member answers at its address", kap_str(c->dialled_peer->id));
        kap_rpc_conn_close_wrong_server(c, "another member answers at its address");
        return;
    }
    classify_conn(c);
}

/* --- Frames --- */

static struct call *call_find(struct kap_rpc_net *net, const struct conn *c, uint64_t id)
{
    struct call *call = net->calls;
    while (call && (call->id != id || call->conn != c))
        call = call->next;
    return call;
}

/* Passes a request to the `request` callback, under a number of our own, or responds with an error if the sender may
 * not make it. */
static void on_request(struct conn *c, const struct kap_rpc_frame *f)
{
    struct kap_rpc_net *net = c->net;
    if (!c->has_received_hello || c->welcome == KAP_WELCOME_REMOVED ||
        (c->welcome == KAP_WELCOME_STRANGER && f->channel != KAP_RPC_MEMBER)) {
        net->stats.refused++;
        kap_rpc_conn_send_failure(c, KAP_RPC_ERROR, f->id, KAP_ESTATE, "you are not a member of this cluster");
        return;
    }
    if (f->channel == KAP_RPC_NONE || f->channel >= KAP_RPC_CHANNELS) {
        kap_rpc_conn_send_failure(c, KAP_RPC_ERROR, f->id, KAP_EINVAL,
                                  "unknown channel; is this member older than you?");
        return;
    }
    if (c->open_requests >= KAP_RPC_OPEN_REQUESTS) {
        net->stats.refused++;
        kap_rpc_conn_send_failure(c, KAP_RPC_ERROR, f->id, KAP_ELIMIT, "too many calls wait for their responses");
        return;
    }
    c->open_requests++;
    struct inbound *in = KAP_NEW(struct inbound);
    *in = (struct inbound){ .id = f->id, .conn = c };
    const uint64_t number = ++net->last_inbound;
    kap_map_put(net->inbound, kap_rpc_number_key(&number), in);
    net->stats.calls_in++;
    net->io.request(net->io.ctx, kap_str(c->hello.member_id), (enum kap_rpc_channel)f->channel, number, f->body);
}

/* Ends the outgoing call to which a response or error frame belongs. */
static void on_response(struct conn *c, const struct kap_rpc_frame *f)
{
    struct kap_error err;
    struct call *call = call_find(c->net, c, f->id);
    if (!call)
        return; /* The call has already timed out. */
    if (f->type == KAP_RPC_RESPONSE) {
        kap_rpc_call_end(c->net, call, KAP_OK, f->body, NULL);
        return;
    }
    const enum kap_status status = kap_rpc_failure_get(f->body, &err);
    kap_rpc_call_end(c->net, call, status, KAP_STR(""), &err);
}

static void on_goodbye(struct conn *c, struct kap_str body)
{
    struct kap_error err;
    const struct kap_rpc_net_io *io = &c->net->io;
    const enum kap_status status = kap_rpc_failure_get(body, &err);
    if (status == KAP_RPC_GOODBYE_CLONE && c->linked_peer && io->refused_as_clone &&
        kap_str_has_prefix(kap_str(err.msg), KAP_STR(KAP_RPC_CLONE_PREFIX)))
        io->refused_as_clone(io->ctx, err.msg + strlen(KAP_RPC_CLONE_PREFIX));
    if (status == KAP_RPC_GOODBYE_WRONG_SERVER && !c->is_outgoing && io->mistaken_for_member)
        io->mistaken_for_member(io->ctx, c->address);
    kap_rpc_conn_close(c, false, err.msg);
}

/* Returns true if the connection carries a member's traffic: it is the link, or a duplicate that is about to be
 * closed. */
static bool is_member_conn(const struct conn *c)
{
    return c->linked_peer || (c->is_close_queued && c->welcome == KAP_WELCOME_MEMBER && !c->hello.is_one_call);
}

static void on_message(struct conn *c, const struct kap_rpc_frame *f)
{
    struct kap_rpc_net *net = c->net;
    const bool is_compressed = f->type == KAP_RPC_COMPRESSED_MESSAGE;
    if (!is_member_conn(c) || f->channel == KAP_RPC_NONE || f->channel >= KAP_RPC_CHANNELS)
        return; /* Dropping a message is safe, because senders repeat what is important. */
    if (is_compressed && !kap_rpc_decompress_message(f->body, &net->decompressed)) {
        kap_rpc_conn_reject(c, "a compressed message cannot be read");
        return;
    }
    net->stats.messages_in++;
    net->io.message(net->io.ctx, kap_str(c->hello.member_id), (enum kap_rpc_channel)f->channel,
                    is_compressed ? kap_buf_str(&net->decompressed) : f->body);
}

static void on_frame(struct conn *c, const struct kap_rpc_frame *f)
{
    switch (f->type) {
    case KAP_RPC_HELLO: on_hello(c, f->body); break;
    case KAP_RPC_MESSAGE:
    case KAP_RPC_COMPRESSED_MESSAGE: on_message(c, f); break;
    case KAP_RPC_REQUEST: on_request(c, f); break;
    case KAP_RPC_RESPONSE:
    case KAP_RPC_ERROR: on_response(c, f); break;
    case KAP_RPC_PING: kap_rpc_conn_send(c, KAP_RPC_PONG, KAP_RPC_NONE, f->id, KAP_STR("")); break;
    case KAP_RPC_PONG: refuse_clone(c, f->id); break;
    case KAP_RPC_GOODBYE: on_goodbye(c, f->body); break;
    default: break; /* Ignore the frame types of newer versions. */
    }
}

void kap_rpc_conn_reject(struct conn *c, const char *why)
{
    c->net->stats.bad_frames++;
    c->net->io.notice(c->net->io.ctx, why, kap_str(c->address));
    kap_rpc_conn_close(c, false, why);
}

void kap_rpc_read_frames(struct conn *c)
{
    size_t at = 0;
    while (!c->is_closing) {
        struct kap_rpc_frame f;
        struct kap_error err;
        const struct kap_str rest = kap_strn(c->in.p + at, c->in.n - at);
        if (rest.n >= 4 && !is_member_conn(c) &&
            ((uint8_t)rest.p[0] || (uint8_t)rest.p[1] > KAP_RPC_STRANGER_FRAME_BYTES >> 16)) {
            kap_rpc_conn_reject(c, "too much from a stranger; is this an RPC port?");
            return;
        }
        const int64_t n = kap_rpc_frame_get(rest, &f, &err);
        if (n < 0) {
            kap_rpc_conn_reject(c, err.msg);
            return;
        }
        if (n == 0)
            break;
        on_frame(c, &f);
        at += (size_t)n;
    }
    if (c->is_closing)
        return;
    if (at && at < c->in.n)
        memmove(c->in.p, c->in.p + at, c->in.n - at);
    c->in.n -= at;
    if (c->is_close_queued && !c->close_at_ns && !kap_rpc_conn_find_call(c->net, c))
        kap_rpc_conn_shutdown(c, "not needed any more");
}

/* Returns true if this attempt is to dial the peer's hint instead of its listed address. The two take turns. The hint
 * is first, as it needs no name server, unless the latest link shows that RPC uses another address. */
static bool should_dial_hint(const struct peer *p, unsigned attempt)
{
    if (!p->hint)
        return false;
    const bool is_first = !p->linked_ip[0] || kap_str_is(kap_address_split(kap_str(p->hint)).name, p->linked_ip);
    return (attempt % 2 == 0) == is_first;
}

void kap_rpc_dial_peer(struct kap_rpc_net *net, struct peer *p)
{
    p->dial_at_ns = INT64_MAX;
    const unsigned attempt = p->attempts++;
    struct conn *c = should_dial_hint(p, attempt)
                         ? kap_rpc_dial(net, p->hint, kap_buf_str(&p->key), 0)
                         : kap_rpc_dial(net, p->address, kap_buf_str(&p->key), p->hint ? attempt / 2 : attempt);
    c->dialled_peer = p;
    p->dialling = c;
    net->stats.reconnects++;
    if (!c->is_resolving)
        kap_rpc_conn_close(c, false, "bad address");
}

/* Classifies the connections again, after the list of members has changed. */
static void reclassify_conns(struct kap_rpc_net *net)
{
    for (struct conn *c = net->conns, *next; c; c = next) {
        next = c->next;
        if (c->has_received_hello && !c->is_one_call && !c->is_closing)
            classify_conn(c);
    }
}

/* Creates or updates the peer for a listed member. Schedules a dial if it is newly listed or has a new address. */
static void add_or_update_peer(struct kap_rpc_net *net, const struct kap_rpc_peer *from)
{
    struct peer *p = NULL;
    for (size_t i = 0; i < net->n_peers && !p; i++)
        if (kap_str_is(from->id, net->peers[i]->id))
            p = net->peers[i];
    if (!p) {
        p = KAP_NEW(struct peer);
        p->id = kap_strndup(from->id.p, from->id.n);
        KAP_GROW(net->peers, net->peers_cap, net->n_peers + 1);
        net->peers[net->n_peers++] = p;
    }
    if (!p->is_listed || !kap_str_is(from->address, p->address)) {
        p->attempts = 0;
        p->pause_ns = KAP_RPC_DIAL_MIN_NS;
        p->dial_at_ns = kap_rpc_now_ns() + (strcmp(net->hello.member_id, p->id) < 0 ? 0 : KAP_RPC_DIAL_SECOND_NS);
        kap_free(p->address);
        p->address = kap_strndup(from->address.p, from->address.n);
    }
    kap_buf_reset(&p->key);
    kap_buf_add(&p->key, from->key);
    p->is_listed = true;
}

void kap_rpc_net_set_peers(struct kap_rpc_net *net, const struct kap_rpc_peer *peers, size_t n)
{
    bool *was_listed = KAP_ARRAY(bool, net->n_peers + 1);
    const size_t before = net->n_peers;
    for (size_t i = 0; i < before; i++) {
        was_listed[i] = net->peers[i]->is_listed;
        net->peers[i]->is_listed = false;
    }
    for (size_t i = 0; i < n; i++)
        if (!kap_str_is(peers[i].id, net->hello.member_id)) {
            for (size_t k = 0; k < before; k++)
                if (kap_str_is(peers[i].id, net->peers[k]->id))
                    net->peers[k]->is_listed = was_listed[k];
            add_or_update_peer(net, &peers[i]);
        }
    for (size_t i = 0; i < net->n_peers; i++) {
        struct peer *p = net->peers[i];
        if (!p->is_listed && p->dialling)
            kap_rpc_conn_close(p->dialling, false, "it is no member any more");
        /* An existing link stays open as a stranger's connection, because it is needed to notify the member of its
         * removal. */
    }
    reclassify_conns(net);
    kap_free(was_listed);
    kap_rpc_net_wake(net);
}

bool kap_rpc_net_is_linked(const struct kap_rpc_net *net, struct kap_str member)
{
    const struct peer *p = kap_rpc_peer_find(net, member);
    return p && p->link;
}

bool kap_rpc_net_is_responding(const struct kap_rpc_net *net, struct kap_str member)
{
    const struct peer *p = kap_rpc_peer_find(net, member);
    return p && p->link && kap_rpc_now_ns() - p->link->active_ns < KAP_SILENCE_NS;
}

bool kap_rpc_net_is_address_taken(const struct kap_rpc_net *net, struct kap_str member)
{
    const struct peer *p = kap_rpc_peer_find(net, member);
    return p && !p->link && p->is_address_taken;
}

void kap_rpc_net_redial(struct kap_rpc_net *net, struct kap_str member)
{
    struct peer *p = kap_rpc_peer_find(net, member);
    if (!p || p->link)
        return;
    const int64_t now_ns = kap_rpc_now_ns();
    if (p->dialling && (p->dialling->is_open || now_ns - p->redialled_ns < REDIAL_MIN_NS))
        return;
    p->redialled_ns = now_ns;
    /* The SYN of the current attempt may have been lost, and the kernel repeats it only after a second. */
    if (p->dialling)
        kap_rpc_conn_close(p->dialling, false, "it is tried anew");
    p->dial_at_ns = 0;
    p->pause_ns = KAP_RPC_DIAL_MIN_NS;
    kap_rpc_net_wake(net);
}

void kap_rpc_net_hint_address(struct kap_rpc_net *net, struct kap_str member, const char *address)
{
    struct peer *p = kap_rpc_peer_find(net, member);
    if (!p || (p->hint && strcmp(p->hint, address) == 0))
        return;
    kap_free(p->hint);
    p->hint = kap_strdup(address);
}

bool kap_rpc_net_get_own_ip(const struct kap_rpc_net *net, struct kap_str member, char ret[KAP_IP_BYTES])
{
    const struct peer *p = kap_rpc_peer_find(net, member);
    if (!p || !p->link || !p->link->hello.peer_ip[0])
        return false;
    kap_rpc_conn_get_ip(p->link, true, ret);
    if (p->link->is_outgoing && strcmp(ret, p->link->hello.peer_ip) != 0)
        /* We dialled, and NAT changed our source address. That does not show at which address the member can reach
         * us. */
        return false;
    memcpy(ret, p->link->hello.peer_ip, KAP_IP_BYTES);
    return true;
}
