/* The TCP side of the gossip core, the state machine that detects failed members (swim.h). A stream is one TCP
 * connection, which carries one request and its response. The core's driver (net.c) does the socket I/O.
 *
 * Most streams are push/pulls, in which two members send each other their whole member tables and merge them. A member
 * joins with a push/pull, and regular ones repair what broadcasts have missed. The other streams are pings for members
 * that do not respond over UDP, and single messages from agents of HashiCorp's Serf, whose protocol this is.
 *
 * The swim_start_*() functions open streams, and the swim_*_tick() functions start regular push/pulls and expire
 * streams; swim_impl.h declares them. The driver passes in received bytes and errors with the kap_swim_handle_*()
 * functions of swim.h. */
#include "net/gossip/swim_impl.h"
#include <math.h>

/* --- Sending requests --- */

/* Compresses a message if that is enabled and makes it shorter, encrypts it, and appends it to `out`. `is_request` is
 * needed because only requests begin with the cluster's label. */
static void seal_message(struct kap_swim *s, struct kap_str message, bool is_request, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf compressed = { 0 };
    if (s->cfg.compress_streams) {
        kap_wire_compress_put(&compressed, message);
        if (compressed.n < message.n)
            message = kap_buf_str(&compressed);
    }
    kap_seal_stream(&s->cfg.seal, message, is_request, out);
}

/* Allocates the entry for an outgoing stream. Returns NULL if there are too many, or the address is empty. */
static struct swim_stream *new_stream(struct kap_swim *s, const struct kap_swim_addr *to)
{
    if (s->n_streams == SWIM_STREAMS || to->n == 0)
        return NULL;
    struct swim_stream *const stream = &s->streams[s->n_streams++];
    *stream = (struct swim_stream){ .id = ++s->last_stream, .addr = *to, .scan = KAP_WIRE_SCAN_START };
    return stream;
}

/* Has the driver connect to the stream's address and send `message`. */
static void send_request(struct kap_swim *s, struct swim_stream *stream, struct kap_str message, int64_t deadline_ns)
{
    KAP_AUTO_BUF struct kap_buf sealed = { 0 };
    seal_message(s, message, true, &sealed);
    /* The driver should report a timeout at the deadline. Our own later deadline frees the entry if it does not. */
    stream->deadline_ns = deadline_ns + KAP_S;
    s->io.dial(s->io.ctx, stream->id, &stream->addr, kap_buf_str(&sealed), deadline_ns);
}

uint64_t swim_start_tcp_ping(struct kap_swim *s, const struct swim_node *node, uint32_t seq, int64_t deadline_ns)
{
    struct swim_stream *const stream = new_stream(s, &node->pub.addr);
    if (!stream)
        return 0;
    stream->kind = SWIM_STREAM_PING;
    stream->seq = seq;
    const uint64_t id = stream->id;
    const struct kap_wire_ping ping = {
        .node = swim_name(node),
        .seq = seq,
        .source_addr = swim_addr_ip(&s->self->pub.addr),
        .source_node = swim_name(s->self),
        .source_port = s->self->pub.addr.port,
    };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_wire_put(&b, KAP_WIRE_PING, &kap_wire_ping_desc, &ping);
    send_request(s, stream, kap_buf_str(&b), deadline_ns);
    return id;
}

/* Appends a push/pull message: its header, our member table, and the state of the Serf layer. */
static void put_state(struct kap_swim *s, bool join, struct kap_buf *b)
{
    KAP_AUTO_BUF struct kap_buf serf_state = { 0 };
    swim_serf_encode_state(s, &serf_state);
    const struct kap_wire_push_pull head = { .join = join,
                                             .nodes = (int64_t)s->n_ring,
                                             .user_state_bytes = (int64_t)serf_state.n };
    kap_wire_put(b, KAP_WIRE_PUSH_PULL, &kap_wire_push_pull_desc, &head);
    for (size_t i = 0; i < s->n_ring; i++) {
        const struct swim_node *const node = s->ring[i];
        const struct kap_wire_node wire = {
            .addr = swim_addr_ip(&node->pub.addr),
            .meta = kap_strn(node->meta, node->meta_n),
            .name = swim_name(node),
            .incarnation = node->pub.incarnation,
            .port = node->pub.addr.port,
            .state = node->state,
            .vsn = node->vsn,
        };
        kap_msgpack_put(b, &kap_wire_node_desc, &wire);
    }
    kap_buf_add(b, kap_buf_str(&serf_state));
}

void swim_start_push_pull(struct kap_swim *s, const struct kap_swim_addr *to, bool join, bool reports_result)
{
    struct swim_stream *const stream = new_stream(s, to);
    if (!stream) {
        if (reports_result)
            swim_emit_event(s, KAP_SWIM_EV_JOIN_FAILED, NULL, to, "too many exchanges under way");
        return;
    }
    stream->kind = SWIM_STREAM_PUSH_PULL;
    stream->is_join = join;
    stream->reports_result = reports_result;
    s->stats.push_pulls++;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_state(s, join, &b);
    send_request(s, stream, kap_buf_str(&b), s->now_ns + s->cfg.stream_timeout_ns);
}

static bool is_alive(const struct kap_swim *s, const struct swim_node *node, const void *arg)
{
    (void)s, (void)arg;
    return node->state == KAP_WIRE_STATE_ALIVE;
}

/* Returns the time between regular push/pulls. Above 32 members it is multiplied by ceil(log2(n) - 5) + 1. */
static int64_t get_push_pull_interval(const struct kap_swim *s)
{
    if (s->n_ring <= 32)
        return s->cfg.push_pull_interval_ns;
    const double scale = ceil(log2((double)s->n_ring) - 5.0) + 1.0;
    return s->cfg.push_pull_interval_ns * (int64_t)scale;
}

void swim_push_pull_tick(struct kap_swim *s)
{
    if (s->now_ns < s->push_pull_ns)
        return;
    s->push_pull_ns = s->now_ns + get_push_pull_interval(s);
    struct swim_node *peer;
    if (s->leave == LEAVE_NO && swim_pick_random(s, 1, &peer, is_alive, NULL) == 1)
        swim_start_push_pull(s, &peer->pub.addr, false, false);
}

/* --- Checking and merging a peer's table --- */

/* A decoded push/pull message. The holder frees `nodes`, whose strings borrow from the message. */
struct peer_table {
    /* The push/pull is a join, not a regular exchange. */
    bool is_join;
    struct kap_wire_node *nodes;
    size_t n, cap;
    /* The encoded state of the peer's Serf layer. */
    struct kap_str serf_state;
};

/* Decodes a push/pull message. Returns false if it is damaged. The caller frees `t->nodes` in either case. */
static bool decode_table(struct kap_str body, struct peer_table *t)
{
    struct kap_wire_push_pull head;
    struct kap_msgpack_reader r = kap_msgpack_reader(body);
    kap_msgpack_get(&r, &kap_wire_push_pull_desc, &head, sizeof head);
    if (r.state != KAP_MSGPACK_OK || head.nodes < 0 || head.user_state_bytes < 0)
        return false;
    t->is_join = head.join;
    for (int64_t i = 0; i < head.nodes; i++) {
        struct kap_wire_node node;
        kap_msgpack_get(&r, &kap_wire_node_desc, &node, sizeof node);
        if (r.state != KAP_MSGPACK_OK)
            return false;
        KAP_GROW(t->nodes, t->cap, t->n + 1);
        t->nodes[t->n++] = node;
    }
    if (r.n - r.at < (uint64_t)head.user_state_bytes)
        return false;
    t->serf_state = kap_strn(body.p + r.at, (size_t)head.user_state_bytes);
    return true;
}

/* The ranges of protocol versions that all alive members support, for memberlist and for its "delegate", Serf. Each
 * member announces six numbers (`vsn`): minimum, maximum and current version of memberlist, then the same of Serf. */
struct versions {
    uint8_t min, max, delegate_min, delegate_max;
};

/* Narrows the ranges to those that one more member supports. */
static void narrow_versions(struct versions *v, const struct kap_msgpack_vsn *vsn)
{
    v->min = KAP_MAX(v->min, vsn->v[0]);
    v->max = KAP_MIN(v->max, vsn->v[1]);
    v->delegate_min = KAP_MAX(v->delegate_min, vsn->v[3]);
    v->delegate_max = KAP_MIN(v->delegate_max, vsn->v[4]);
}

/* Returns true if the member's current versions are within the ranges. */
static bool is_compatible(const struct versions *v, const struct kap_msgpack_vsn *vsn)
{
    return vsn->v[2] >= v->min && vsn->v[2] <= v->max && vsn->v[5] >= v->delegate_min && vsn->v[5] <= v->delegate_max;
}

/* Returns the name of the first member, in either table, whose current protocol versions are not supported by all alive
 * members. The result is empty if all are compatible. */
static struct kap_str find_incompatible(const struct kap_swim *s, const struct peer_table *t)
{
    struct versions v = { .max = UINT8_MAX, .delegate_max = UINT8_MAX };
    for (size_t i = 0; i < t->n; i++)
        if (t->nodes[i].state == KAP_WIRE_STATE_ALIVE)
            narrow_versions(&v, &t->nodes[i].vsn);
    for (size_t i = 0; i < s->n_ring; i++)
        if (s->ring[i]->state == KAP_WIRE_STATE_ALIVE)
            narrow_versions(&v, &s->ring[i]->vsn);
    for (size_t i = 0; i < t->n; i++)
        if (!is_compatible(&v, &t->nodes[i].vsn))
            return t->nodes[i].name;
    for (size_t i = 0; i < s->n_ring; i++)
        if (!is_compatible(&v, &s->ring[i]->vsn))
            return swim_name(s->ring[i]);
    return (struct kap_str){ NULL, 0 };
}

/* Checks whether the alive members in a peer's table may be admitted. Returns NULL if the table may be merged.
 * Otherwise returns the reason, and sets the address and name of a refused member.
 *
 * A join is refused if any member is refused. A regular exchange is refused only if all are, because an observer (a
 * process that gossips with us without being a member) may have picked up strangers. The merge leaves those out. */
static const char *check_table_admission(struct kap_swim *s, const struct peer_table *t, struct kap_swim_addr *ret_addr,
                                         struct kap_str *ret_name)
{
    const char *why = NULL;
    size_t admitted = 0, strangers = 0;
    for (size_t i = 0; i < t->n; i++) {
        const struct kap_wire_node *const node = &t->nodes[i];
        enum kap_swim_role role;
        if (node->state != KAP_WIRE_STATE_ALIVE || kap_str_eq(node->name, swim_name(s->self)))
            continue;
        const char *refusal = swim_check_admission(s, node->name, node->meta, &role);
        if (!refusal) {
            admitted++;
            continue;
        }
        strangers++;
        why = refusal;
        *ret_name = node->name;
        *ret_addr = (struct kap_swim_addr){ 0 };
        swim_make_addr(node->addr, node->port, ret_addr);
    }
    if (strangers == 0 || (!t->is_join && admitted > 0))
        return NULL;
    return why;
}

/* Applies one entry of a peer's table as an alive, suspect or dead message. That includes the entry about this member,
 * which is refuted if it is wrong. This is how a restarted member learns its old incarnation number and surpasses
 * it. */
static void merge_node(struct kap_swim *s, const struct kap_wire_node *node)
{
    const struct kap_str self = swim_name(s->self);
    struct kap_wire_accusation a = { .from = self, .node = node->name, .incarnation = node->incarnation };
    switch (node->state) {
    case KAP_WIRE_STATE_ALIVE: {
        const struct kap_wire_alive alive = { .addr = node->addr,
                                              .meta = node->meta,
                                              .node = node->name,
                                              .incarnation = node->incarnation,
                                              .port = node->port,
                                              .vsn = node->vsn };
        swim_handle_alive(s, &alive);
        return;
    }
    case KAP_WIRE_STATE_LEFT:
        a.from = node->name;
        swim_handle_dead(s, &a);
        return;
    case KAP_WIRE_STATE_SUSPECT:
    case KAP_WIRE_STATE_DEAD:
        /* A second-hand report only starts a suspicion in our own name, so it does not count as an independent
         * confirmation. */
        swim_handle_suspect(s, &a);
        return;
    default: return;
    }
}

static void merge_table(struct kap_swim *s, const struct peer_table *t)
{
    for (size_t i = 0; i < t->n; i++)
        merge_node(s, &t->nodes[i]);
    swim_serf_merge_state(s, t->serf_state);
}

/* Checks admission and protocol versions of a peer's table. If it must not be merged, reports that as an event, and
 * returns KAP_ESTATE with a message for the peer and for our log. */
static enum kap_status check_table(struct kap_swim *s, const struct peer_table *t, const struct kap_swim_addr *from,
                                   struct kap_error *err)
{
    struct kap_swim_addr addr = *from;
    struct kap_str name = { NULL, 0 };
    const char *why = check_table_admission(s, t, &addr, &name);
    if (why) {
        swim_note_refused(s, name, &addr, why);
        return kap_fail(err, KAP_ESTATE, "%.*s %s", KAP_STR_ARG(name), why);
    }
    name = find_incompatible(s, t);
    if (name.n == 0)
        return KAP_OK;
    swim_note_refused(s, name, &addr, "uses an incompatible protocol");
    return kap_fail(err, KAP_ESTATE, "%.*s uses an incompatible protocol", KAP_STR_ARG(name));
}

/* --- Serving requests --- */

/* Decrypts and decompresses the bytes `in` that have arrived on a stream so far. Returns KAP_MSGPACK_MORE if the
 * message is incomplete, and KAP_MSGPACK_BAD if it is invalid. On KAP_MSGPACK_OK, `*ret` is the whole message with its
 * type byte, borrowed from `in`, `opened` or `inflated`. */
static enum kap_msgpack_state read_message(struct kap_swim *s, struct kap_wire_scan *scan, struct kap_str in,
                                           const struct kap_swim_addr *peer, bool is_response, struct kap_buf *opened,
                                           struct kap_buf *inflated, struct kap_str *ret)
{
    struct kap_str plain;
    struct kap_error err;
    if (in.n > KAP_WIRE_STREAM_BYTES)
        return KAP_MSGPACK_BAD;
    const enum kap_open_result result = kap_open_stream(&s->cfg.seal, in, is_response, opened, &plain, &err);
    if (result == KAP_OPEN_MORE)
        return KAP_MSGPACK_MORE;
    if (result == KAP_OPEN_BAD) {
        swim_note_decrypt_error(s, peer, err.msg);
        return KAP_MSGPACK_BAD;
    }
    enum kap_msgpack_state state = kap_wire_scan(scan, plain);
    if (state == KAP_MSGPACK_MORE && result == KAP_OPEN_WHOLE)
        return KAP_MSGPACK_BAD;
    if (state != KAP_MSGPACK_OK)
        return state;
    if (plain.p[0] != KAP_WIRE_COMPRESS) {
        *ret = plain;
        return KAP_MSGPACK_OK;
    }
    const struct kap_str body = kap_strn(plain.p + 1, plain.n - 1);
    if (kap_wire_compress_get(body, KAP_WIRE_STREAM_BYTES, inflated, NULL) != KAP_OK)
        return KAP_MSGPACK_BAD;
    struct kap_wire_scan inner = KAP_WIRE_SCAN_START;
    *ret = kap_buf_str(inflated);
    if (ret->n == 0 || ret->p[0] == KAP_WIRE_COMPRESS)
        return KAP_MSGPACK_BAD;
    return kap_wire_scan(&inner, *ret) == KAP_MSGPACK_OK ? KAP_MSGPACK_OK : KAP_MSGPACK_BAD;
}

static void reply(struct kap_swim *s, uint64_t conn, struct kap_str message)
{
    KAP_AUTO_BUF struct kap_buf sealed = { 0 };
    seal_message(s, message, false, &sealed);
    s->io.reply(s->io.ctx, conn, kap_buf_str(&sealed));
}

static void reply_error(struct kap_swim *s, uint64_t conn, const char *text)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_wire_err e = { .error = kap_str(text) };
    kap_wire_put(&b, KAP_WIRE_ERR, &kap_wire_err_desc, &e);
    reply(s, conn, kap_buf_str(&b));
}

/* Acknowledges a TCP ping, unless it is meant for another member or comes from a refused process. */
static void serve_ping(struct kap_swim *s, uint64_t conn, struct kap_str body)
{
    struct kap_wire_ping ping;
    if (!KAP_WIRE_GET(body, kap_wire_ping_desc, &ping)) {
        s->stats.bad_streams++;
        return;
    }
    const bool for_us = ping.node.n == 0 || kap_str_eq(ping.node, swim_name(s->self));
    if (!for_us || (ping.source_node.n && swim_is_refused(s, ping.source_node)))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_wire_ack ack = { .seq = ping.seq };
    kap_wire_put(&b, KAP_WIRE_ACK, &kap_wire_ack_desc, &ack);
    reply(s, conn, kap_buf_str(&b));
}

/* Responds with our table and then merges the peer's, or responds with an error if that is refused. */
static void serve_push_pull(struct kap_swim *s, uint64_t conn, const struct kap_swim_addr *from, struct kap_str body)
{
    struct peer_table t = { 0 };
    struct kap_error err;
    if (!decode_table(body, &t)) {
        s->stats.bad_streams++;
    } else if (check_table(s, &t, from, &err) != KAP_OK) {
        reply_error(s, conn, err.msg);
    } else {
        s->stats.push_pulls_served++;
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        put_state(s, false, &b);
        reply(s, conn, kap_buf_str(&b));
        merge_table(s, &t);
    }
    kap_free(t.nodes);
}

/* Handles a Serf message that was sent over TCP. There is no response. */
static void serve_serf_message(struct kap_swim *s, const struct kap_swim_addr *from, struct kap_str body)
{
    struct kap_wire_user_header head;
    struct kap_msgpack_reader r = kap_msgpack_reader(body);
    kap_msgpack_get(&r, &kap_wire_user_header_desc, &head, sizeof head);
    if (r.state == KAP_MSGPACK_OK && head.bytes > 0 && r.n - r.at >= (uint64_t)head.bytes)
        swim_handle_serf_message(s, kap_strn(body.p + r.at, (size_t)head.bytes), from);
}

enum kap_swim_stream_state kap_swim_handle_request(struct kap_swim *s, struct kap_swim_inbound *in, uint64_t conn,
                                                   const struct kap_swim_addr *from, struct kap_str bytes,
                                                   int64_t now_ns)
{
    if (!s->is_enabled)
        return KAP_SWIM_STREAM_DONE;
    s->now_ns = now_ns;
    KAP_AUTO_BUF struct kap_buf opened = { 0 };
    KAP_AUTO_BUF struct kap_buf inflated = { 0 };
    struct kap_str message = { NULL, 0 };
    const enum kap_msgpack_state state = read_message(s, &in->scan, bytes, from, false, &opened, &inflated, &message);
    if (state == KAP_MSGPACK_MORE)
        return KAP_SWIM_STREAM_MORE;
    if (state != KAP_MSGPACK_OK) {
        s->stats.bad_streams++;
        return KAP_SWIM_STREAM_DONE;
    }
    const struct kap_str body = kap_strn(message.p + 1, message.n - 1);
    switch ((uint8_t)message.p[0]) {
    case KAP_WIRE_PING: serve_ping(s, conn, body); break;
    case KAP_WIRE_PUSH_PULL: serve_push_pull(s, conn, from, body); break;
    case KAP_WIRE_USER: serve_serf_message(s, from, body); break;
    default: s->stats.bad_streams++; break;
    }
    return KAP_SWIM_STREAM_DONE;
}

/* --- Handling responses --- */

static struct swim_stream *find_stream(struct kap_swim *s, uint64_t id)
{
    for (size_t i = 0; i < s->n_streams; i++)
        if (s->streams[i].id == id)
            return &s->streams[i];
    return NULL;
}

/* Reports the result of an outgoing stream. `why` is the error, or NULL on success. */
static void report_stream_result(struct kap_swim *s, const struct swim_stream *stream, const char *why)
{
    if (stream->kind == SWIM_STREAM_PING)
        swim_finish_tcp_ping(s, stream->id, why == NULL);
    else if (stream->reports_result && why)
        swim_emit_event(s, KAP_SWIM_EV_JOIN_FAILED, NULL, &stream->addr, why);
    else if (stream->reports_result)
        swim_emit_event(s, KAP_SWIM_EV_JOINED, NULL, &stream->addr, "");
}

/* Checks and merges the table in the response to our push/pull. After a join, announces this member to all. */
static enum kap_status handle_table_response(struct kap_swim *s, const struct swim_stream *stream, struct kap_str body,
                                             struct kap_error *err)
{
    struct peer_table t = { 0 };
    enum kap_status status = KAP_OK;
    if (!decode_table(body, &t))
        status = kap_fail(err, KAP_EINVAL, "damaged response");
    t.is_join = stream->is_join;
    if (status == KAP_OK)
        status = check_table(s, &t, &stream->addr, err);
    if (status == KAP_OK) {
        merge_table(s, &t);
        if (stream->is_join) {
            swim_serf_announce_join(s);
            swim_schedule_send_all(s);
        }
    }
    kap_free(t.nodes);
    return status;
}

/* Handles a complete response. Returns an error if it is a refusal or does not match the request. */
static enum kap_status handle_response(struct kap_swim *s, const struct swim_stream *stream, struct kap_str message,
                                       struct kap_error *err)
{
    const struct kap_str body = kap_strn(message.p + 1, message.n - 1);
    struct kap_wire_err refusal;
    struct kap_wire_ack ack;
    if (message.p[0] == KAP_WIRE_ERR && KAP_WIRE_GET(body, kap_wire_err_desc, &refusal))
        return kap_fail(err, KAP_ESTATE, "refused: %.*s", (int)KAP_MIN(refusal.error.n, 512), refusal.error.p);
    if (stream->kind == SWIM_STREAM_PUSH_PULL && message.p[0] == KAP_WIRE_PUSH_PULL)
        return handle_table_response(s, stream, body, err);
    if (stream->kind == SWIM_STREAM_PING && message.p[0] == KAP_WIRE_ACK &&
        KAP_WIRE_GET(body, kap_wire_ack_desc, &ack) && ack.seq == stream->seq)
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "unexpected response");
}

enum kap_swim_stream_state kap_swim_handle_response(struct kap_swim *s, uint64_t id, struct kap_str bytes,
                                                    int64_t now_ns)
{
    struct swim_stream *const found = s->is_enabled ? find_stream(s, id) : NULL;
    if (!found)
        return KAP_SWIM_STREAM_DONE;
    s->now_ns = now_ns;
    KAP_AUTO_BUF struct kap_buf opened = { 0 };
    KAP_AUTO_BUF struct kap_buf inflated = { 0 };
    struct kap_str message = { NULL, 0 };
    struct kap_error err = { .msg = "damaged response" };
    const struct kap_swim_addr peer = found->addr;
    const enum kap_msgpack_state state = read_message(s, &found->scan, bytes, &peer, true, &opened, &inflated,
                                                      &message);
    if (state == KAP_MSGPACK_MORE)
        return KAP_SWIM_STREAM_MORE;
    const struct swim_stream stream = *found;
    *found = s->streams[--s->n_streams];
    enum kap_status status = KAP_EINVAL;
    if (state == KAP_MSGPACK_OK)
        status = handle_response(s, &stream, message, &err);
    else
        s->stats.bad_streams++;
    report_stream_result(s, &stream, status == KAP_OK ? NULL : err.msg);
    return KAP_SWIM_STREAM_DONE;
}

void kap_swim_handle_stream_error(struct kap_swim *s, uint64_t id, const char *why, int64_t now_ns)
{
    struct swim_stream *const found = s->is_enabled ? find_stream(s, id) : NULL;
    if (!found)
        return;
    s->now_ns = now_ns;
    const struct swim_stream stream = *found;
    *found = s->streams[--s->n_streams];
    report_stream_result(s, &stream, why);
}

void swim_streams_tick(struct kap_swim *s)
{
    for (size_t i = s->n_streams; i-- > 0;) {
        if (s->streams[i].deadline_ns > s->now_ns)
            continue;
        const struct swim_stream stream = s->streams[i];
        s->streams[i] = s->streams[--s->n_streams];
        report_stream_result(s, &stream, "i/o timeout");
    }
}
