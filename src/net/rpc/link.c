#include "net/rpc/impl.h"

#include "base/version.h"
#include "net/rpc/tls.h"

#define DIAL_ANEW_NS (250 * KAP_MS) /* a connection that can be had is there by then */

/* ---- links ---- */

struct peer *kap_rpc_peer_find(const struct kap_rpc_net *net, struct kap_str id)
{
    for (size_t i = 0; i < net->n_peers; i++)
        if (net->peers[i]->listed && kap_str_is(id, net->peers[i]->id))
            return net->peers[i];
    return NULL;
}

/* Of two connections between the same members the one stays that the smaller ID dialled. */
static bool is_preferred(const struct conn *c)
{
    const bool self_smaller = strcmp(c->net->hello.member_id, c->hello.member_id) < 0;
    return c->dialled == self_smaller;
}

static void unlink_conn(struct conn *c)
{
    if (!c->link)
        return;
    struct peer *p = c->link;
    c->link = NULL;
    if (p->link != c)
        return;
    p->link = NULL;
    c->net->stats.links--;
}

/* The other side may know only this one of two connections yet: it is not closed at once. */
static void part_later(struct conn *c)
{
    c->queued_close = true;
    c->part_at = kap_rpc_now_ns() + KAP_RPC_PART_NS;
}

/* Only what the member itself says counts: the connection has proved its key. */
static void note_version(const struct conn *c)
{
    struct peer *p = kap_rpc_peer_find(c->net, kap_str(c->hello.member_id));
    const struct kap_str key = kap_strn(c->hello.key, c->hello.key_n);
    if (!p || (p->key.n && !kap_str_eq(kap_buf_str(&p->key), key)))
        return;
    p->version = (struct kap_rpc_version){ .protocol = kap_rpc_common_protocol(&c->hello),
                                           .min = c->hello.version_min,
                                           .max = c->hello.version_max };
    p->version.has_other_zone = c->hello.zone && c->hello.zone != c->net->hello.zone;
    memcpy(p->version.program, c->hello.program, sizeof p->version.program);
}

static void become_link(struct conn *c, struct peer *p)
{
    struct conn *old = p->link;
    if (old == c)
        return;
    if (old && old->hello.boot == c->hello.boot && !is_preferred(c)) {
        part_later(c);
        return;
    }
    if (old) { /* a second one, or of an earlier life of that process */
        unlink_conn(old);
        part_later(old);
    }
    p->link = c;
    c->link = p;
    note_version(c); /* It may not have been a member when it said hello. */
    p->pause_ns = KAP_RPC_DIAL_MIN_NS;
    p->attempts = 0;
    c->net->stats.links++;
    if (c->dialling) {
        c->dialling->dialling = NULL;
        c->dialling = NULL;
    }
    if (!old || old->hello.boot != c->hello.boot)
        c->net->io.link(c->net->io.ctx, kap_str(p->id), true, false, NULL);
}

/* Determines what the peer is to us now. */
static void judge(struct conn *c)
{
    struct kap_rpc_net *net = c->net;
    c->welcome = net->io.hello(net->io.ctx, &c->hello);
    struct peer *p = kap_rpc_peer_find(net, kap_str(c->hello.member_id));
    if (c->closing)
        return;
    if (c->welcome == KAP_WELCOME_REFUSED) {
        const char *why = "this member is known here under another key";
        net->stats.refused++;
        kap_rpc_conn_send_failure(c, KAP_RPC_GOODBYE, 0, KAP_ESTATE, why);
        kap_rpc_conn_close(c, false, why);
        return;
    }
    if (c->welcome == KAP_WELCOME_MEMBER && p && !c->one_call && !c->hello.one_call) {
        become_link(c, p);
    } else if (c->link) {
        struct peer *was = c->link;
        unlink_conn(c);
        net->io.link(net->io.ctx, kap_str(was->id), false, false, "it is no member of our cluster any more");
    }
}

/* Its key is what the handshake proved, whatever hello says. */
static void take_key(struct conn *c)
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

static void on_hello(struct conn *c, struct kap_str body)
{
    struct kap_error err;
    struct kap_rpc_net *net = c->net;
    kap_uuid was;
    memcpy(was, c->hello.member_id, sizeof was);
    enum kap_status read = kap_rpc_hello_get(body, &c->hello, &err);
    if (read == KAP_OK && c->heard_hello && strcmp(was, c->hello.member_id) != 0)
        read = kap_fail(&err, KAP_EINVAL, "it said hello as two members");
    take_key(c);
    if (read != KAP_OK) {
        kap_rpc_conn_send_failure(c, KAP_RPC_GOODBYE, 0, KAP_EINVAL, err.msg);
        kap_rpc_conn_close(c, false, err.msg);
        return;
    }
    note_version(c);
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
    if (!c->heard_hello && net->io.trace)
        net->io.trace(net->io.ctx, kap_str(c->address), kap_str(c->hello.member_id), c->dialled, NULL);
    c->heard_hello = true;
    if (strcmp(c->hello.member_id, net->hello.member_id) == 0 && c->dialling) {
        kap_rpc_conn_close(c, false, "the address is our own");
        return;
    }
    if (c->dialling && strcmp(c->dialling->id, c->hello.member_id) != 0) {
        net->io.notice(net->io.ctx, "another member answers at its address", kap_str(c->dialling->id));
        kap_rpc_conn_close(c, false, "another member answers at its address");
        return;
    }
    judge(c);
}

/* ---- frames ---- */

static struct call *call_find(struct kap_rpc_net *net, const struct conn *c, uint64_t id)
{
    struct call *call = net->calls;
    while (call && (call->id != id || call->conn != c))
        call = call->next;
    return call;
}

static void on_request(struct conn *c, const struct kap_rpc_frame *f)
{
    struct kap_rpc_net *net = c->net;
    if (!c->heard_hello || c->welcome == KAP_WELCOME_REMOVED ||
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
    if (c->unanswered >= KAP_RPC_UNANSWERED) {
        net->stats.refused++;
        kap_rpc_conn_send_failure(c, KAP_RPC_ERROR, f->id, KAP_ELIMIT, "too many calls wait for their responses");
        return;
    }
    c->unanswered++;
    struct inbound *in = KAP_NEW(struct inbound);
    *in = (struct inbound){ .id = f->id, .conn = c };
    const uint64_t number = ++net->last_inbound;
    kap_map_put(net->inbound, kap_rpc_number_key(&number), in);
    net->stats.calls_in++;
    net->io.request(net->io.ctx, kap_str(c->hello.member_id), (enum kap_rpc_channel)f->channel, number, f->body);
}

static void on_answer(struct conn *c, const struct kap_rpc_frame *f)
{
    struct kap_error err;
    struct call *call = call_find(c->net, c, f->id);
    if (!call)
        return; /* too late */
    if (f->type == KAP_RPC_ANSWER) {
        kap_rpc_call_end(c->net, call, KAP_OK, f->body, NULL);
        return;
    }
    const enum kap_status status = kap_rpc_failure_get(f->body, &err);
    kap_rpc_call_end(c->net, call, status, KAP_STR(""), &err);
}

static void on_goodbye(struct conn *c, struct kap_str body)
{
    struct kap_error err;
    kap_rpc_failure_get(body, &err);
    kap_rpc_conn_close(c, false, err.msg);
}

/* Messages count on the link, and on a second connection that is about to be closed. */
static bool is_members(const struct conn *c)
{
    return c->link || (c->queued_close && c->welcome == KAP_WELCOME_MEMBER && !c->hello.one_call);
}

static void on_frame(struct conn *c, const struct kap_rpc_frame *f)
{
    struct kap_rpc_net *net = c->net;
    switch (f->type) {
    case KAP_RPC_HELLO: on_hello(c, f->body); break;
    case KAP_RPC_MESSAGE:
        if (!is_members(c) || f->channel == KAP_RPC_NONE || f->channel >= KAP_RPC_CHANNELS)
            break; /* senders repeat what matters */
        net->stats.messages_in++;
        net->io.message(net->io.ctx, kap_str(c->hello.member_id), (enum kap_rpc_channel)f->channel, f->body);
        break;
    case KAP_RPC_REQUEST: on_request(c, f); break;
    case KAP_RPC_ANSWER:
    case KAP_RPC_ERROR: on_answer(c, f); break;
    case KAP_RPC_PING: kap_rpc_conn_send(c, KAP_RPC_PONG, KAP_RPC_NONE, f->id, KAP_STR("")); break;
    case KAP_RPC_GOODBYE: on_goodbye(c, f->body); break;
    default: break; /* a pong, or of a newer version */
    }
}

void kap_rpc_bad_peer(struct conn *c, const char *why)
{
    c->net->stats.bad_frames++;
    c->net->io.notice(c->net->io.ctx, why, kap_str(c->address));
    kap_rpc_conn_close(c, false, why);
}

void kap_rpc_read_frames(struct conn *c)
{
    size_t at = 0;
    while (!c->closing) {
        struct kap_rpc_frame f;
        struct kap_error err;
        const struct kap_str rest = kap_strn(c->in.p + at, c->in.n - at);
        if (rest.n >= 4 && !is_members(c) &&
            ((uint8_t)rest.p[0] || (uint8_t)rest.p[1] > KAP_RPC_STRANGER_FRAME_BYTES >> 16)) {
            kap_rpc_bad_peer(c, "too much from a stranger; is this an RPC port?");
            return;
        }
        const int64_t n = kap_rpc_frame_get(rest, &f, &err);
        if (n < 0) {
            kap_rpc_bad_peer(c, err.msg);
            return;
        }
        if (n == 0)
            break;
        on_frame(c, &f);
        at += (size_t)n;
    }
    if (c->closing)
        return;
    if (at && at < c->in.n)
        memmove(c->in.p, c->in.p + at, c->in.n - at);
    c->in.n -= at;
    if (c->queued_close && !c->part_at && !kap_rpc_next_call_of(c->net, c))
        kap_rpc_conn_part(c, "not needed any more");
}

void kap_rpc_dial_peer(struct kap_rpc_net *net, struct peer *p)
{
    p->dial_at = INT64_MAX;
    const unsigned attempt = p->attempts++;
    struct conn *c = p->hint && attempt % 2
                         ? kap_rpc_dial(net, p->hint, kap_buf_str(&p->key), 0)
                         : kap_rpc_dial(net, p->address, kap_buf_str(&p->key), p->hint ? attempt / 2 : attempt);
    c->dialling = p;
    p->dialling = c;
    net->stats.reconnects++;
    if (!c->resolving)
        kap_rpc_conn_close(c, false, "bad address");
}

static void judge_all(struct kap_rpc_net *net)
{
    for (struct conn *c = net->conns, *next; c; c = next) {
        next = c->next;
        if (c->heard_hello && !c->one_call && !c->closing)
            judge(c);
    }
}

static void list_peer(struct kap_rpc_net *net, const struct kap_rpc_peer *from)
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
    if (!p->listed || !kap_str_is(from->address, p->address)) {
        p->attempts = 0;
        p->pause_ns = KAP_RPC_DIAL_MIN_NS;
        p->dial_at = kap_rpc_now_ns() + (strcmp(net->hello.member_id, p->id) < 0 ? 0 : KAP_RPC_DIAL_SECOND_NS);
        kap_free(p->address);
        p->address = kap_strndup(from->address.p, from->address.n);
    }
    kap_buf_reset(&p->key);
    kap_buf_add(&p->key, from->key);
    p->listed = true;
}

void kap_rpc_net_peers(struct kap_rpc_net *net, const struct kap_rpc_peer *peers, size_t n)
{
    bool *was = KAP_ARRAY(bool, net->n_peers + 1);
    const size_t before = net->n_peers;
    for (size_t i = 0; i < before; i++) {
        was[i] = net->peers[i]->listed;
        net->peers[i]->listed = false;
    }
    for (size_t i = 0; i < n; i++)
        if (!kap_str_is(peers[i].id, net->hello.member_id)) {
            for (size_t k = 0; k < before; k++)
                if (kap_str_is(peers[i].id, net->peers[k]->id))
                    net->peers[k]->listed = was[k];
            list_peer(net, &peers[i]);
        }
    for (size_t i = 0; i < net->n_peers; i++) {
        struct peer *p = net->peers[i];
        if (!p->listed && p->dialling)
            kap_rpc_conn_close(p->dialling, false, "it is no member any more");
        /* A link stays open as the connection of a stranger: the message about a removal uses it. */
    }
    judge_all(net);
    kap_free(was);
    kap_rpc_net_wake(net);
}

bool kap_rpc_net_linked(const struct kap_rpc_net *net, struct kap_str member)
{
    const struct peer *p = kap_rpc_peer_find(net, member);
    return p && p->link;
}

void kap_rpc_net_nudge(struct kap_rpc_net *net, struct kap_str member)
{
    struct peer *p = kap_rpc_peer_find(net, member);
    if (!p || p->link)
        return;
    const int64_t now_ns = kap_rpc_now_ns();
    if (p->dialling && (p->dialling->open || now_ns - p->nudged_ns < DIAL_ANEW_NS))
        return;
    p->nudged_ns = now_ns;
    if (p->dialling) /* its first packet may be lost, and the system sends the next one only after a second */
        kap_rpc_conn_close(p->dialling, false, "it is tried anew");
    p->dial_at = 0;
    p->pause_ns = KAP_RPC_DIAL_MIN_NS;
    kap_rpc_net_wake(net);
}

void kap_rpc_net_hint(struct kap_rpc_net *net, struct kap_str member, const char *address)
{
    struct peer *p = kap_rpc_peer_find(net, member);
    if (!p || (p->hint && strcmp(p->hint, address) == 0))
        return;
    kap_free(p->hint);
    p->hint = kap_strdup(address);
}

bool kap_rpc_net_seen_at(const struct kap_rpc_net *net, struct kap_str member, char ret[KAP_IP_BYTES])
{
    const struct peer *p = kap_rpc_peer_find(net, member);
    if (!p || !p->link || !p->link->hello.peer_ip[0])
        return false;
    kap_rpc_ip_text(p->link, true, ret);
    if (p->link->dialled && strcmp(ret, p->link->hello.peer_ip) != 0)
        return false; /* translated on the way there, which says nothing about the way here */
    memcpy(ret, p->link->hello.peer_ip, KAP_IP_BYTES);
    return true;
}
