/* Handles Serf queries in the gossip core, the state machine that detects failed members (swim.h). A query is a request
 * that a HashiCorp Serf agent broadcasts to all members, which respond to it directly. We never send queries, but
 * agents that gossip with us depend on our part: swim_handle_query() forwards each query once, and acknowledges it if
 * that is requested. swim_handle_relay() passes on another member's response. swim_impl.h declares both.
 *
 * We also respond to two kinds of Serf's internal queries. Without responses to _serf_conflict, an agent exits after a
 * spurious name conflict. Commands about encryption keys wait for every member, so we list our key, and refuse
 * changes. */
#include "lang/lambda/regex.h"
#include "net/gossip/swim_impl.h"

#include "base/encoding/base64.h"

/* Serf's size limit for a response. Larger ones are not sent. */
enum { RESPONSE_BYTES = 1024 };

/* --- Filters --- */

/* Returns true if our name is in the encoded list of names. */
static bool is_self_listed(const struct kap_swim *s, struct kap_str list)
{
    struct kap_msgpack_reader r = kap_msgpack_reader(list);
    const uint32_t n = kap_msgpack_array(&r);
    for (uint32_t i = 0; i < n && r.state == KAP_MSGPACK_OK; i++)
        if (kap_str_eq(kap_msgpack_raw(&r), swim_name(s->self)))
            return true;
    return false;
}

/* Returns true if the regular expression, in Go's syntax, matches somewhere in `text`. An invalid one matches
 * nothing. */
static bool regex_matches(struct kap_str expr, struct kap_str text)
{
    struct kap_regex *re;
    bool found = false;
    if (kap_regex_new(expr, &re, NULL) != KAP_OK)
        return false;
    const enum kap_status status = kap_regex_match(re, text, &found, NULL);
    kap_regex_unref(re);
    return status == KAP_OK && found;
}

/* Returns true if our tags satisfy the encoded tag filter. A missing tag counts as empty. */
static bool tag_matches(const struct kap_swim *s, struct kap_str body)
{
    struct kap_serf_tag_filter filter;
    if (!KAP_WIRE_GET(body, kap_serf_tag_filter_desc, &filter) || !filter.expr.p)
        return false;
    struct kap_str value = KAP_STR("");
    for (size_t i = 0; i < s->self->pub.n_tags; i++)
        if (kap_str_eq(s->self->pub.tags[i].key, filter.tag))
            value = s->self->pub.tags[i].value;
    return regex_matches(filter.expr, value.p ? value : KAP_STR(""));
}

/* Returns true if this member matches all filters of a query. The first byte of a filter is 0 for a list of names, and
 * 1 for a tag filter. Other kinds match no member. */
static bool matches_filters(const struct kap_swim *s, struct kap_str filters)
{
    struct kap_msgpack_reader r = kap_msgpack_reader(filters);
    const uint32_t n = filters.p ? kap_msgpack_array(&r) : 0;
    for (uint32_t i = 0; i < n; i++) {
        const struct kap_str filter = kap_msgpack_raw(&r);
        if (r.state != KAP_MSGPACK_OK || filter.n == 0)
            return false;
        const struct kap_str body = kap_strn(filter.p + 1, filter.n - 1);
        const bool match = filter.p[0] == 0 ? is_self_listed(s, body) : filter.p[0] == 1 && tag_matches(s, body);
        if (!match)
            return false;
    }
    return true;
}

/* --- Responses --- */

/* Returns true if the member is alive and supports protocol 5, which has relay messages. */
static bool can_relay(const struct kap_swim *s, const struct swim_node *node, const void *arg)
{
    (void)s, (void)arg;
    return node->state == KAP_WIRE_STATE_ALIVE && node->vsn.n > 1 && node->vsn.v[1] >= 5;
}

/* Sends copies of a response through as many random members as the query's `relay_factor` requests, in case the direct
 * datagram is lost. */
static void send_relayed(struct kap_swim *s, const struct kap_serf_query *q, struct kap_str response)
{
    struct swim_node *relays[8];
    if (q->relay_factor == 0 || s->n_ring < (size_t)q->relay_factor + 1)
        return;
    KAP_AUTO_BUF struct kap_buf addr = { 0 };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const struct kap_serf_udp_addr dest = { .ip = q->addr, .port = q->port };
    kap_msgpack_put(&addr, &kap_serf_udp_addr_desc, &dest);
    const struct kap_serf_relay head = { .dest_addr = kap_buf_str(&addr), .dest_name = q->source_node };
    kap_buf_addc(&b, KAP_WIRE_USER);
    kap_wire_put(&b, KAP_SERF_RELAY, &kap_serf_relay_desc, &head);
    kap_buf_add(&b, response);
    const size_t n = swim_pick_random(s, KAP_MIN(q->relay_factor, KAP_COUNT(relays)), relays, can_relay, NULL);
    for (size_t i = 0; i < n; i++)
        swim_send_bare(s, &relays[i]->pub.addr, kap_buf_str(&b), false);
}

/* Sends a response to the originator of the query, both directly and through relays. */
static void respond(struct kap_swim *s, const struct kap_serf_query *q, uint32_t flags, struct kap_str payload)
{
    struct kap_swim_addr to;
    if (!swim_make_addr(q->addr, q->port, &to))
        return;
    const struct kap_serf_response response = {
        .ltime = q->ltime, .id = q->id, .flags = flags, .from = swim_name(s->self), .payload = payload
    };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addc(&b, KAP_WIRE_USER);
    kap_wire_put(&b, KAP_SERF_QUERY_RESPONSE, &kap_serf_response_desc, &response);
    if (b.n > RESPONSE_BYTES + 1)
        return;
    swim_send_bare(s, &to, kap_buf_str(&b), false);
    send_relayed(s, q, kap_strn(b.p + 1, b.n - 1));
}

/* Responds to a query about a name conflict with our table entry for the name in the payload, or with nil (0xc0) if we
 * have none. The responses are votes on who keeps the name, so the member with that name does not respond. */
static void respond_to_conflict(struct kap_swim *s, const struct kap_serf_query *q)
{
    if (kap_str_eq(q->payload, swim_name(s->self)))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    KAP_AUTO_BUF struct kap_buf tags = { 0 };
    const struct swim_node *const node = swim_find(s, q->payload);
    if (!node) {
        static const char unknown[] = { KAP_SERF_CONFLICT_RESPONSE, (char)0xc0 };
        respond(s, q, 0, kap_strn(unknown, sizeof unknown));
        return;
    }
    kap_msgpack_put_map(&tags, node->pub.n_tags);
    for (size_t i = 0; i < node->pub.n_tags; i++) {
        kap_msgpack_put_raw(&tags, node->pub.tags[i].key);
        kap_msgpack_put_raw(&tags, node->pub.tags[i].value);
    }
    const uint8_t *const v = node->vsn.v;
    const struct kap_serf_conflict response = {
        .addr = swim_addr_ip(&node->pub.addr),
        .port = node->pub.addr.port,
        .name = swim_name(node),
        .tags = kap_buf_str(&tags),
        .status = node->serf,
        .protocol_min = v[0],
        .protocol_max = v[1],
        .protocol_cur = v[2],
        .delegate_min = v[3],
        .delegate_max = v[4],
        .delegate_cur = v[5],
    };
    kap_wire_put(&b, KAP_SERF_CONFLICT_RESPONSE, &kap_serf_conflict_desc, &response);
    respond(s, q, 0, kap_buf_str(&b));
}

/* --- Key queries --- */

/* Replaces the contents of `out` with the key in base64, and returns them. */
static struct kap_str encode_key(const struct kap_seal_key *key, struct kap_buf *out)
{
    kap_buf_reset(out);
    kap_base64(out, kap_strn((const char *)key->bytes, key->n));
    return kap_buf_str(out);
}

static void send_key_response(struct kap_swim *s, const struct kap_serf_query *q,
                              const struct kap_serf_key_response *response)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_wire_put(&b, KAP_SERF_KEY_RESPONSE, &kap_serf_key_response_desc, response);
    respond(s, q, 0, kap_buf_str(&b));
}

/* Responds with only the key that encrypts the response, so the reader learns no key. The whole ring would give the
 * next key to somebody whom a rotation is meant to exclude. */
static void respond_with_key_list(struct kap_swim *s, const struct kap_serf_query *q)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, keys = { 0 };
    const struct kap_str primary = encode_key(&s->cfg.seal.keys[0], &text);
    kap_msgpack_put_array(&keys, 1);
    kap_msgpack_put_raw(&keys, primary);
    const struct kap_serf_key_response response = {
        .result = true, .message = KAP_STR(""), .keys = kap_buf_str(&keys), .primary = primary
    };
    send_key_response(s, q, &response);
}

/* Responds to a query that lists or changes keys. Changes are refused, because the keys come from the configuration or
 * the catalog, and a member that restarts would not have the agent's key. */
static void handle_key_query(struct kap_swim *s, const struct kap_serf_query *q)
{
    const bool has_keys = s->cfg.seal.n_keys > 0;
    if (has_keys && kap_str_is(q->name, "_serf_list-keys")) {
        respond_with_key_list(s, q);
        return;
    }
    const char *why = has_keys ? "keys of this cluster are not managed by serf"
                               : "No keyring to modify (encryption not enabled)";
    const struct kap_serf_key_response response = { .message = kap_str(why), .primary = KAP_STR("") };
    send_key_response(s, q, &response);
}

/* --- Incoming queries and relay messages --- */

/* Advances the logical (Lamport) clock of queries, and records the query. Returns true if it is new. Returns false if
 * it was seen before, or cannot be recorded because it is too old or its slot is full. */
static bool remember_query(struct kap_swim *s, const struct kap_serf_query *q)
{
    if (q->ltime >= s->query_clock && q->ltime < UINT64_MAX)
        s->query_clock = q->ltime + 1;
    if (s->query_clock > SWIM_LTIME_SLOTS && q->ltime < s->query_clock - SWIM_LTIME_SLOTS)
        return false;
    struct swim_query_slot *const slot = &s->queries[q->ltime % SWIM_LTIME_SLOTS];
    if (slot->ltime != q->ltime)
        *slot = (struct swim_query_slot){ .ltime = q->ltime };
    for (unsigned i = 0; i < slot->n; i++)
        if (slot->ids[i] == q->id)
            return false;
    if (slot->n == KAP_COUNT(slot->ids))
        return false;
    slot->ids[slot->n++] = q->id;
    return true;
}

void swim_handle_query(struct kap_swim *s, struct kap_str body, struct kap_str message)
{
    struct kap_serf_query q;
    if (!KAP_WIRE_GET(body, kap_serf_query_desc, &q)) {
        s->stats.bad_datagrams++;
        return;
    }
    if (!remember_query(s, &q))
        return;
    if (!(q.flags & KAP_SERF_QUERY_NO_BROADCAST) && message.n < KAP_WIRE_PACKET_BYTES) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        kap_buf_addc(&b, KAP_WIRE_USER);
        kap_buf_add(&b, message);
        swim_queue_broadcast(s, QUEUE_QUERIES, (struct kap_str){ NULL, 0 }, kap_buf_str(&b));
    }
    if (!matches_filters(s, q.filters))
        return;
    if (q.flags & KAP_SERF_QUERY_ACK)
        respond(s, &q, KAP_SERF_RESPONSE_IS_ACK, (struct kap_str){ NULL, 0 });
    if (kap_str_is(q.name, "_serf_conflict"))
        respond_to_conflict(s, &q);
    else if (kap_str_is(q.name, "_serf_list-keys") || kap_str_is(q.name, "_serf_install-key") ||
             kap_str_is(q.name, "_serf_use-key") || kap_str_is(q.name, "_serf_remove-key"))
        handle_key_query(s, &q);
}

void swim_handle_relay(struct kap_swim *s, struct kap_str body)
{
    struct kap_serf_relay head;
    struct kap_serf_udp_addr dest;
    struct kap_swim_addr to;
    struct kap_msgpack_reader r = kap_msgpack_reader(body);
    kap_msgpack_get(&r, &kap_serf_relay_desc, &head, sizeof head);
    if (r.state != KAP_MSGPACK_OK || r.at == r.n || !head.dest_addr.p ||
        !KAP_WIRE_GET(head.dest_addr, kap_serf_udp_addr_desc, &dest) || dest.port <= 0 || dest.port > UINT16_MAX) {
        s->stats.bad_datagrams++;
        return;
    }
    /* Go may encode an IPv4 address in its 16-byte mapped form here. */
    static const char mapped[12] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, (char)0xff, (char)0xff };
    if (dest.ip.n == 16 && memcmp(dest.ip.p, mapped, sizeof mapped) == 0)
        dest.ip = kap_strn(dest.ip.p + 12, 4);
    if (!swim_make_addr(dest.ip, (uint16_t)dest.port, &to))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addc(&b, KAP_WIRE_USER);
    kap_buf_addn(&b, r.p + r.at, r.n - r.at);
    swim_send_bare(s, &to, kap_buf_str(&b), false);
}
