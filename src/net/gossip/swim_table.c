/* The member table of the gossip core, which detects failed members (swim.h), and the SWIM rules that change the table.
 * A `node` is an entry of the table, and the ring lists the entries in the order in which they are probed.
 *
 * Three messages change the table: alive, suspect and dead. The last two are called accusations. Each message carries
 * the incarnation of the member concerned, a counter that only this member increases, and outdated messages are
 * ignored. A member refutes an accusation with an alive message of a higher incarnation. A suspicion that is not
 * refuted in time leads to a dead message. News is broadcast again, so that it spreads.
 *
 * The protocol is that of HashiCorp's Serf and of memberlist, the layer below it. Serf agents may gossip with us as
 * observers, which are in the table but are not members of the cluster. Rules that Serf does not have are marked as our
 * extensions.
 *
 * swim_impl.h declares the swim_*() functions. The swim_handle_*() ones apply the three messages. The others find, add
 * and delete entries, broadcast messages, and decide whether a process is admitted. kap_swim_report_unreachable() of
 * swim.h suspects a member because a connection outside gossip has failed. */
#include "net/gossip/swim_impl.h"
#include <math.h>

/* --- Table entries --- */

struct swim_node *swim_find(const struct kap_swim *s, struct kap_str name)
{
    return kap_map_get(s->nodes, name);
}

struct swim_node *swim_find_in_ring(const struct kap_swim *s, struct kap_str name)
{
    struct swim_node *node = swim_find(s, name);
    return node && node->is_in_ring ? node : NULL;
}

/* Inserts a member into the ring at a random position, so that not all members probe a newcomer at the same time. */
static void add_to_ring(struct kap_swim *s, struct swim_node *node)
{
    KAP_GROW(s->ring, s->cap_ring, s->n_ring + 1);
    const size_t at = (size_t)kap_random_below(&s->random, s->n_ring + 1);
    s->ring[s->n_ring] = node;
    if (at != s->n_ring) {
        s->ring[s->n_ring] = s->ring[at];
        s->ring[s->n_ring]->ring_index = s->n_ring;
        s->ring[at] = node;
    }
    node->ring_index = at;
    s->n_ring++;
    node->is_in_ring = true;
}

void swim_remove_from_ring(struct kap_swim *s, struct swim_node *node)
{
    if (!node->is_in_ring)
        return;
    node->is_in_ring = false;
    node->suspicion.is_running = false;
    s->n_ring--;
    s->ring[node->ring_index] = s->ring[s->n_ring];
    s->ring[node->ring_index]->ring_index = node->ring_index;
    if (s->probe.target == node)
        s->probe = (struct swim_probe){ 0 };
}

struct swim_node *swim_node_new(struct kap_swim *s, struct kap_str name)
{
    struct swim_node *node = KAP_NEW(struct swim_node);
    node->name = kap_strndup(name.p, name.n);
    node->pub.name = node->name;
    node->pub.since_ns = s->now_ns;
    node->state = KAP_WIRE_STATE_DEAD;
    node->state_ns = s->now_ns;
    kap_map_put(s->nodes, name, node);
    add_to_ring(s, node);
    return node;
}

void swim_node_free(struct swim_node *node)
{
    kap_free(node->name);
    kap_free(node->meta);
    kap_free(node->tags);
    kap_free(node);
}

void swim_erase(struct kap_swim *s, struct swim_node *node, bool report)
{
    swim_remove_from_ring(s, node);
    if (report)
        swim_emit_event(s, KAP_SWIM_EV_REAPED, node, NULL, "");
    kap_map_del(s->nodes, swim_name(node));
    swim_node_free(node);
}

void swim_set_meta(struct swim_node *node, struct kap_str meta)
{
    struct kap_wire_tag tags[SWIM_TAGS];
    char *copy = meta.n ? kap_strndup(meta.p, meta.n) : NULL;
    kap_free(node->meta);
    kap_free(node->tags);
    node->meta = copy;
    node->meta_n = meta.n;
    node->pub.n_tags = kap_wire_tags_get(kap_strn(copy, meta.n), tags, SWIM_TAGS);
    node->tags = KAP_ARRAY(struct kap_wire_tag, node->pub.n_tags + 1);
    memcpy(node->tags, tags, node->pub.n_tags * sizeof *tags);
    node->pub.tags = node->tags;
}

/* Returns true if the encoded tags `meta` equal the member's tags, in any order. Serf agents encode the same tags in a
 * different order each time. */
static bool has_same_tags(const struct swim_node *node, struct kap_str meta)
{
    struct kap_wire_tag tags[SWIM_TAGS];
    if (kap_str_eq(meta, kap_strn(node->meta, node->meta_n)))
        return true;
    const size_t n = kap_wire_tags_get(meta, tags, SWIM_TAGS);
    if (n != node->pub.n_tags)
        return false;
    for (size_t i = 0; i < n; i++) {
        size_t k = 0;
        while (k < n && !(kap_str_eq(tags[k].key, node->tags[i].key) && kap_str_eq(tags[k].value, node->tags[i].value)))
            k++;
        if (k == n)
            return false;
    }
    return true;
}

/* Derives the member's public status from its states in the Serf layer and the memberlist layer. */
static void refresh_status(struct kap_swim *s, struct swim_node *node)
{
    static const enum kap_swim_status by_serf_status[] = {
        [SERF_NONE] = KAP_SWIM_FAILED, [SERF_ALIVE] = KAP_SWIM_ALIVE,   [SERF_LEAVING] = KAP_SWIM_LEAVING,
        [SERF_LEFT] = KAP_SWIM_LEFT,   [SERF_FAILED] = KAP_SWIM_FAILED,
    };
    enum kap_swim_status status = by_serf_status[node->serf];
    if (status == KAP_SWIM_ALIVE && node->state == KAP_WIRE_STATE_SUSPECT)
        status = KAP_SWIM_SUSPECT;
    if (status == node->pub.status)
        return;
    node->pub.status = status;
    node->pub.since_ns = s->now_ns;
}

void swim_set_state(struct kap_swim *s, struct swim_node *node, enum kap_wire_state state)
{
    if (node->state != state)
        node->state_ns = s->now_ns;
    node->state = state;
    refresh_status(s, node);
}

void swim_set_serf_status(struct kap_swim *s, struct swim_node *node, enum serf_status serf)
{
    node->serf = serf;
    refresh_status(s, node);
}

/* --- Broadcasts and refutations --- */

static void put_alive(const struct swim_node *node, struct kap_buf *b)
{
    const struct kap_wire_alive a = {
        .addr = swim_addr_ip(&node->pub.addr),
        .meta = kap_strn(node->meta, node->meta_n),
        .node = swim_name(node),
        .incarnation = node->pub.incarnation,
        .port = node->pub.addr.port,
        .vsn = node->vsn,
    };
    kap_wire_put(b, KAP_WIRE_ALIVE, &kap_wire_alive_desc, &a);
}

void swim_broadcast_alive(struct kap_swim *s, const struct swim_node *node)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_alive(node, &b);
    swim_queue_broadcast(s, QUEUE_MEMBERS, swim_name(node), kap_buf_str(&b));
}

/* This is our extension. A refutation races against the suspicion timers of all members, but a broadcast takes most of
 * a second and misses one member in fifty. So every member also gets our alive message directly, at most once per
 * gossip interval. It is sent by the next tick, so that it also reaches the members of a table that is just being
 * merged. */
void swim_schedule_send_all(struct kap_swim *s)
{
    if (!s->is_send_all_due)
        s->send_all_ns = KAP_MAX(s->send_all_ns, s->now_ns);
    s->is_send_all_due = true;
}

/* Sends the leave message for our name's previous address directly to all observers. A Serf agent that misses it keeps
 * the old address for ever, and our own members do not forward it. */
static void send_earlier_leave(struct kap_swim *s)
{
    const struct kap_str self = swim_name(s->self);
    const struct kap_wire_accusation left = { .from = self, .node = self, .incarnation = s->reclaimed_incarnation };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_wire_put(&b, (uint8_t)KAP_WIRE_DEAD, &kap_wire_accusation_desc, &left);
    for (size_t i = 0; i < s->n_ring; i++) {
        if (s->ring[i] == s->self || s->ring[i]->pub.role == KAP_SWIM_MEMBER)
            continue;
        swim_send_bare(s, &s->ring[i]->pub.addr, kap_buf_str(&b), false);
        /* Serf handles alive messages before others that arrive with them, so it needs another one after the leave. */
        s->is_send_all_due = true;
    }
    s->reclaimed_incarnation = 0;
}

void swim_send_all_tick(struct kap_swim *s)
{
    if (!s->is_send_all_due || s->now_ns < s->send_all_ns)
        return;
    s->is_send_all_due = false;
    s->send_all_ns = s->now_ns + s->cfg.gossip_interval_ns;
    if (s->leave != LEAVE_NO)
        return;
    if (s->reclaimed_incarnation)
        send_earlier_leave(s);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_alive(s->self, &b);
    for (size_t i = 0; i < s->n_ring; i++) {
        const struct swim_node *const node = s->ring[i];
        if (node != s->self && node->state != KAP_WIRE_STATE_LEFT)
            swim_send_bare(s, &node->pub.addr, kap_buf_str(&b), false);
    }
}

/* Sends our alive message directly to the author of an accusation that we have already refuted, because it has
 * evidently missed the refutation. This is our extension. */
static void resend_refutation(struct kap_swim *s, struct kap_str name)
{
    const struct swim_node *const accuser = swim_find(s, name);
    if (s->cfg.faults.no_refute || s->leave != LEAVE_NO || !accuser || accuser == s->self)
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_alive(s->self, &b);
    swim_send_bare(s, &accuser->pub.addr, kap_buf_str(&b), false);
}

void swim_broadcast_accusation(struct kap_swim *s, enum kap_wire_type type, struct kap_str key,
                               const struct kap_wire_accusation *a)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_wire_put(&b, (uint8_t)type, &kap_wire_accusation_desc, a);
    swim_queue_broadcast(s, QUEUE_MEMBERS, key, kap_buf_str(&b));
}

void swim_announce_self(struct kap_swim *s)
{
    s->self->pub.incarnation = ++s->incarnation;
    swim_broadcast_alive(s, s->self);
}

/* Refutes a message about this member by announcing an incarnation above `accused`. `by` names the accuser. Also
 * worsens our health score, since being accused suggests that this member is slow. */
static void refute(struct kap_swim *s, uint32_t accused, struct kap_str by)
{
    if (s->cfg.faults.no_refute)
        return;
    if (s->incarnation < accused)
        s->incarnation = accused;
    swim_announce_self(s);
    swim_schedule_send_all(s);
    swim_adjust_health(s, 1);
    s->stats.refutations++;
    KAP_AUTO_FREE char *text = kap_strndup(by.p ? by.p : "", by.n);
    swim_emit_event(s, KAP_SWIM_EV_REFUTED, s->self, NULL, text);
}

/* Serf agents accept a new address for a name only after its owner has left. So a leave is broadcast for the old
 * incarnation first, under a key of its own so that our alive message does not replace it in the queue. */
void swim_reclaim_name(struct kap_swim *s, uint32_t old_incarnation)
{
    const struct kap_str self = swim_name(s->self);
    const struct kap_wire_accusation left = { .from = self, .node = self, .incarnation = old_incarnation };
    swim_broadcast_accusation(s, KAP_WIRE_DEAD, KAP_STR("\0earlier life"), &left);
    s->reclaimed_incarnation = old_incarnation;
    if (s->incarnation < old_incarnation)
        s->incarnation = old_incarnation;
    swim_announce_self(s);
    swim_schedule_send_all(s);
}

/* --- Admission --- */

static uint64_t hash_name(struct kap_str name)
{
    return kap_str_hash(name);
}

static struct kap_str find_tag_value(const struct kap_wire_tag *tags, size_t n, const char *key)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_is(tags[i].key, key))
            return tags[i].value;
    return (struct kap_str){ NULL, 0 };
}

const char *swim_check_admission(const struct kap_swim *s, struct kap_str name, struct kap_str meta,
                                 enum kap_swim_role *ret_role)
{
    struct kap_wire_tag tags[SWIM_TAGS];
    const size_t n = kap_wire_tags_get(meta, tags, SWIM_TAGS);
    const struct kap_str cluster = find_tag_value(tags, n, "cluster");
    if (!kap_str_eq(cluster, kap_str(s->cluster_id)))
        return cluster.n ? "belongs to another cluster" : "has no cluster tag";
    *ret_role = s->io.admit ? s->io.admit(s->io.ctx, name, tags, n) : KAP_SWIM_MEMBER;
    return *ret_role == KAP_SWIM_REFUSED ? "is not welcome" : NULL;
}

void swim_note_refused(struct kap_swim *s, struct kap_str name, const struct kap_swim_addr *addr, const char *why)
{
    const uint64_t hash = hash_name(name);
    bool noted = false;
    for (size_t i = 0; i < SWIM_REFUSED && !noted; i++) {
        noted = s->refused[i].name_hash == hash && s->refused[i].until_ns > s->now_ns;
        if (noted)
            s->refused[i].until_ns = s->now_ns + KAP_MINUTE;
    }
    s->stats.refused++;
    if (noted)
        return; /* Already reported. The name causes another event only after a minute without refusals. */
    const size_t slot = s->refused_next++ % SWIM_REFUSED;
    s->refused[slot].name_hash = hash;
    s->refused[slot].until_ns = s->now_ns + KAP_MINUTE;
    KAP_AUTO_FREE char *text = kap_asprintf("%.*s %s", KAP_STR_ARG(name), why);
    swim_emit_event(s, KAP_SWIM_EV_REFUSED, NULL, addr, text);
}

/* A packet that cannot be decrypted has no name, only an address that anyone can forge. So the limit is one event in
 * ten seconds for all senders together. */
void swim_note_decrypt_error(struct kap_swim *s, const struct kap_swim_addr *from, const char *why)
{
    s->stats.unsealed++;
    if (s->now_ns < s->decrypt_event_ns)
        return;
    s->decrypt_event_ns = s->now_ns + 10 * KAP_S;
    swim_emit_event(s, KAP_SWIM_EV_REFUSED, NULL, from, why);
}

bool swim_is_refused(const struct kap_swim *s, struct kap_str name)
{
    const uint64_t hash = hash_name(name);
    for (size_t i = 0; i < SWIM_REFUSED; i++)
        if (s->refused[i].name_hash == hash && s->refused[i].until_ns > s->now_ns)
            return true;
    return false;
}

/* --- Alive messages --- */

/* Returns true if the protocol versions are absent, or have a valid minimum and maximum. */
static bool is_vsn_valid(const struct kap_msgpack_vsn *v)
{
    return v->n == 0 || (v->v[0] != 0 && v->v[1] != 0 && v->v[0] <= v->v[1]);
}

/* Handles an alive message with our name but another address, by claiming the name back or by giving it up.
 *
 * If the message is about a process of ours that has ended, it stops once we have claimed the name. A running process
 * with a copy of our identity claims the name again. The older process then keeps it: one that had gossiped for less
 * than a minute when the conflict began gives up after a few seconds. If both are that new, the one with the larger
 * address gives up first. */
static void handle_name_conflict(struct kap_swim *s, const struct kap_wire_alive *a, const struct kap_swim_addr *addr)
{
    /* Number of claims that a new process tolerates if it has the larger or the smaller address. About one is counted
     * in every two seconds. */
    enum { FEW_CLAIMS = 3, MANY_CLAIMS = 7 };
    if (a->incarnation < s->incarnation)
        return; /* We have already overridden this claim. */
    if (s->rival.claims == 0 || s->now_ns - s->rival.last_ns > KAP_MINUTE) {
        s->rival.claims = 0;
        s->rival.first_ns = s->now_ns;
    }
    const bool is_newcomer = s->rival.first_ns - s->enabled_ns < KAP_MINUTE;
    const int order = memcmp(addr->ip, s->self->pub.addr.ip, sizeof addr->ip);
    const bool has_larger_addr = order < 0 || (order == 0 && addr->port < s->self->pub.addr.port);
    if (s->rival.claims == 0 || s->now_ns - s->rival.last_ns >= KAP_S) {
        s->rival.last_ns = s->now_ns;
        if (++s->rival.claims > 1 || !is_newcomer) {
            s->stats.conflicts++;
            swim_emit_event(s, KAP_SWIM_EV_CONFLICT, s->self, addr, "");
        }
    }
    if (is_newcomer && s->rival.claims > (has_larger_addr ? FEW_CLAIMS : MANY_CLAIMS))
        swim_emit_event(s, KAP_SWIM_EV_NAME_LOST, s->self, addr, "");
    else
        swim_reclaim_name(s, a->incarnation);
}

/* Handles an alive message about this member. It is refuted unless it is outdated or equals our own announcement. */
static void handle_alive_self(struct kap_swim *s, const struct kap_wire_alive *a, const struct kap_swim_addr *addr)
{
    if (!kap_swim_addr_eq(addr, &s->self->pub.addr)) {
        handle_name_conflict(s, a, addr);
        return;
    }
    if (a->incarnation < s->incarnation)
        return;
    const bool same = a->incarnation == s->incarnation && memcmp(a->vsn.v, swim_vsn.v, sizeof swim_vsn.v) == 0 &&
                      kap_str_eq(a->meta, kap_strn(s->self->meta, s->self->meta_n));
    if (!same)
        refute(s, a->incarnation, KAP_STR("an earlier life"));
}

/* Returns true if an alive message may change the member's address. Serf allows that only after the member has left or
 * was dropped from the ring. As our extension, a newer incarnation suffices for a cluster member: its name is a unique
 * UUID, so it is the same member, restarted elsewhere. */
static bool may_change_addr(const struct swim_node *node, enum kap_swim_role role, uint32_t incarnation)
{
    return !node->is_in_ring || node->state == KAP_WIRE_STATE_LEFT ||
           (role == KAP_SWIM_MEMBER && incarnation > node->pub.incarnation);
}

/* Copies an accepted alive message into the member's entry, ends any suspicion, broadcasts the message and emits the
 * events. */
static void apply_alive(struct kap_swim *s, struct swim_node *node, const struct kap_wire_alive *a,
                        const struct kap_swim_addr *addr, enum kap_swim_role role)
{
    const enum kap_wire_state before = node->state;
    const bool moved = !kap_swim_addr_eq(addr, &node->pub.addr);
    const bool changed = moved || role != node->pub.role || !has_same_tags(node, a->meta);
    node->suspicion.is_running = false;
    if (!kap_str_eq(a->meta, kap_strn(node->meta, node->meta_n)) || !node->tags)
        swim_set_meta(node, a->meta);
    node->vsn = a->vsn;
    node->pub.addr = *addr;
    node->pub.role = role;
    node->pub.incarnation = a->incarnation;
    swim_set_state(s, node, KAP_WIRE_STATE_ALIVE);
    swim_broadcast_alive(s, node);
    if (before == KAP_WIRE_STATE_DEAD || before == KAP_WIRE_STATE_LEFT) {
        swim_serf_on_alive(s, node);
        return;
    }
    if (before == KAP_WIRE_STATE_SUSPECT)
        swim_emit_event(s, KAP_SWIM_EV_RECOVERED, node, NULL, "");
    if (changed)
        swim_emit_event(s, KAP_SWIM_EV_UPDATED, node, NULL, "");
}

void swim_handle_alive(struct kap_swim *s, const struct kap_wire_alive *a)
{
    struct kap_swim_addr addr;
    const uint16_t port = a->port ? a->port : s->cfg.addr.port;
    if (a->node.n == 0 || a->node.n > KAP_WIRE_NAME_BYTES || a->meta.n > SWIM_META_BYTES ||
        memchr(a->node.p, 0, a->node.n) || !swim_make_addr(a->addr, port, &addr) || !is_vsn_valid(&a->vsn))
        return;
    struct swim_node *node = swim_find(s, a->node);
    if (node == s->self) {
        if (s->leave == LEAVE_NO)
            handle_alive_self(s, a, &addr);
        return;
    }
    enum kap_swim_role role = KAP_SWIM_OBSERVER;
    const char *why = swim_check_admission(s, a->node, a->meta, &role);
    if (why) {
        swim_note_refused(s, a->node, &addr, why);
        return;
    }
    if (!node) {
        if (kap_map_len(s->nodes) >= s->cfg.max_members)
            return;
        node = swim_node_new(s, a->node);
        node->pub.addr = addr;
    } else if (!node->is_in_ring) {
        /* The member was dropped from the ring, so treat it as new and accept any incarnation and address. */
        add_to_ring(s, node);
        swim_set_state(s, node, KAP_WIRE_STATE_DEAD);
        node->pub.incarnation = 0;
        node->pub.addr = addr;
    }
    if (!kap_swim_addr_eq(&addr, &node->pub.addr)) {
        if (!may_change_addr(node, role, a->incarnation)) {
            s->stats.conflicts++;
            swim_emit_event(s, KAP_SWIM_EV_CONFLICT, node, &addr, "");
            return;
        }
    } else if (a->incarnation <= node->pub.incarnation) {
        return;
    }
    apply_alive(s, node, a, &addr, role);
}

/* --- Suspect messages --- */

/* Returns the shortest duration of a suspicion: `suspicion_mult` probe intervals times max(1, log10(members)). The last
 * factor is truncated to thousandths, as in memberlist. */
static int64_t suspicion_min_ns(const struct kap_swim *s)
{
    const double scale = fmax(1.0, log10(fmax(1.0, (double)s->n_ring)));
    const int64_t thousandths = (int64_t)(scale * 1000.0);
    return (int64_t)s->cfg.suspicion_mult * s->cfg.probe_interval_ns / 1000 * thousandths;
}

/* Sets the suspicion timer to the earliest expiry of all running suspicions. */
static void rearm_suspicions(struct kap_swim *s)
{
    s->suspicion_ns = INT64_MAX;
    for (size_t i = 0; i < s->n_ring; i++)
        if (s->ring[i]->suspicion.is_running)
            s->suspicion_ns = KAP_MIN(s->suspicion_ns, s->ring[i]->suspicion.fire_ns);
}

/* Starts the timer of a suspicion raised by `from`. It begins with the longest duration, which confirmations by other
 * members shorten (Lifeguard). If the cluster is too small for confirmations, it has the shortest duration. */
static void start_suspicion(struct kap_swim *s, struct swim_node *node, struct kap_str from)
{
    struct swim_suspicion *const sus = &node->suspicion;
    *sus = (struct swim_suspicion){ .is_running = true, .start_ns = s->now_ns };
    const unsigned needed = s->cfg.suspicion_mult > 2 ? s->cfg.suspicion_mult - 2 : 0;
    sus->confirmations_needed = s->n_ring < 2 + (size_t)needed ? 0 : KAP_MIN(needed, SWIM_ACCUSERS - 1U);
    sus->min_ns = suspicion_min_ns(s);
    sus->max_ns = (int64_t)s->cfg.suspicion_max_mult * sus->min_ns;
    sus->accusers[0] = hash_name(from);
    if (s->cfg.faults.no_lifeguard)
        sus->confirmations_needed = 0;
    sus->fire_ns = s->now_ns + (sus->confirmations_needed ? sus->max_ns : sus->min_ns);
    rearm_suspicions(s);
}

/* Counts `from` as a further accuser, which shortens the suspicion logarithmically. Returns true if the accuser is new
 * and was still needed, so that the accusation has to be forwarded. */
static bool confirm_suspicion(struct kap_swim *s, struct swim_node *node, struct kap_str from)
{
    struct swim_suspicion *const sus = &node->suspicion;
    if (sus->confirmations >= sus->confirmations_needed)
        return false;
    const uint64_t hash = hash_name(from);
    for (unsigned i = 0; i <= sus->confirmations; i++)
        if (sus->accusers[i] == hash)
            return false;
    sus->accusers[++sus->confirmations] = hash;
    const double part = log((double)sus->confirmations + 1.0) / log((double)sus->confirmations_needed + 1.0);
    const int64_t span = sus->max_ns - sus->min_ns;
    int64_t timeout = sus->max_ns - (int64_t)((double)span * part);
    timeout -= timeout % KAP_MS;
    sus->fire_ns = sus->start_ns + KAP_MAX(timeout, sus->min_ns);
    rearm_suspicions(s);
    return true;
}

void swim_handle_suspect(struct kap_swim *s, const struct kap_wire_accusation *a)
{
    struct swim_node *const node = swim_find_in_ring(s, a->node);
    if (!node || a->incarnation < node->pub.incarnation) {
        if (node && node == s->self)
            resend_refutation(s, a->from);
        return;
    }
    if (node->suspicion.is_running) {
        if (confirm_suspicion(s, node, a->from))
            swim_broadcast_accusation(s, KAP_WIRE_SUSPECT, a->node, a);
        return;
    }
    if (node->state != KAP_WIRE_STATE_ALIVE)
        return;
    if (node == s->self) {
        if (s->leave == LEAVE_NO)
            refute(s, a->incarnation, a->from);
        return;
    }
    swim_broadcast_accusation(s, KAP_WIRE_SUSPECT, a->node, a);
    node->pub.incarnation = a->incarnation;
    swim_set_state(s, node, KAP_WIRE_STATE_SUSPECT);
    start_suspicion(s, node, a->from);
    s->stats.suspicions_started++;
    KAP_AUTO_FREE char *text = kap_strndup(a->from.p ? a->from.p : "", a->from.n);
    swim_emit_event(s, KAP_SWIM_EV_SUSPECT, node, NULL, text);
}

/* Normally a suspicion waits for two further accusers, and probes slow down when other members do not respond. If
 * several members fail together, detection then takes up to half a minute. The failed connection replaces the
 * confirmations. */
void kap_swim_report_unreachable(struct kap_swim *s, struct kap_str name, int64_t now_ns)
{
    struct swim_node *const node = swim_find_in_ring(s, name);
    if (!node || node == s->self || s->leave != LEAVE_NO)
        return;
    s->now_ns = now_ns;
    const struct kap_wire_accusation a = { .from = swim_name(s->self),
                                           .node = name,
                                           .incarnation = node->pub.incarnation };
    swim_handle_suspect(s, &a);
    struct swim_suspicion *const sus = &node->suspicion;
    sus->confirmations_needed = sus->confirmations;
    sus->fire_ns = sus->start_ns + sus->min_ns;
    rearm_suspicions(s);
}

void swim_fire_suspicions(struct kap_swim *s)
{
    if (s->now_ns < s->suspicion_ns)
        return;
    for (size_t i = 0; i < s->n_ring; i++) {
        struct swim_node *const node = s->ring[i];
        if (!node->suspicion.is_running || node->suspicion.fire_ns > s->now_ns)
            continue;
        const struct kap_wire_accusation dead = { .from = swim_name(s->self),
                                                  .node = swim_name(node),
                                                  .incarnation = node->pub.incarnation };
        s->stats.failures++;
        swim_handle_dead(s, &dead);
    }
    rearm_suspicions(s);
}

/* --- Dead messages --- */

void swim_handle_dead(struct kap_swim *s, const struct kap_wire_accusation *a)
{
    struct swim_node *const node = swim_find_in_ring(s, a->node);
    if (!node || a->incarnation < node->pub.incarnation) {
        if (node && node == s->self)
            resend_refutation(s, a->from);
        return;
    }
    /* Our extension: a dead message about a member that we do not even suspect only starts a suspicion. A member that
     * returns from a partition declares the others dead, although they had no chance to refute that. A real failure is
     * suspected everywhere for seconds before it is declared. */
    const bool left = kap_str_eq(a->from, a->node);
    if (!left && node != s->self && node->pub.status == KAP_SWIM_ALIVE) {
        swim_handle_suspect(s, a);
        return;
    }
    node->suspicion.is_running = false;
    if (node->state == KAP_WIRE_STATE_DEAD || node->state == KAP_WIRE_STATE_LEFT)
        return;
    if (node == s->self && s->leave == LEAVE_NO) {
        refute(s, a->incarnation, a->from);
        return;
    }
    swim_broadcast_accusation(s, KAP_WIRE_DEAD, a->node, a);
    node->pub.incarnation = a->incarnation;
    swim_set_state(s, node, left ? KAP_WIRE_STATE_LEFT : KAP_WIRE_STATE_DEAD);
    KAP_AUTO_FREE char *by = kap_strndup(a->from.p ? a->from.p : "", a->from.n);
    swim_serf_on_dead(s, node, by);
}
