/* The core of struct kap_cluster, this server's membership in a cluster (cluster.h, cluster_impl.h). It opens the
 * catalog of replicated definitions, RPC and gossip, passes RPC traffic to the state machines of the catalog and the
 * member list, and tracks the RPC connection ("link") to each member.
 *
 * Callbacks mostly set a dirty flag and call kap_cluster_schedule_update(). run_update() then does the resulting work
 * in a callback of its own, because the state machines must not be re-entered from their outputs. It also publishes
 * liveness, the placement (which members run each task) and the clocks for other threads, under the cluster's lock. */
#include "cluster/membership/cluster_impl.h"
#include "base/memory/mem.h"
#include "base/daemon/timeouts.h"
#include "cluster/membership/cluster_clock.h"
#include "cluster/membership/rolling_upgrade.h"
#include "protocol/members/keyring.h"
#include "storage/stall.h"
#include <stdio.h>
#include <unistd.h>
#include <limits.h>

/* Timeout of a call of the protocol that adds and removes members. */
#define MEMBER_CALL_NS (10 * INT64_C(1000000000))
/* A link to a member that gossip sees may be missing for this long without a fault. */
#define LINK_GRACE_NS (5 * INT64_C(1000000000))
/* A clone that has overwritten our entry in the member list has exited after this time. The pause also keeps two
 * processes from overwriting each other all the time. */
#define ID_CONFLICT_NS (3 * KAP_S)
/* A link that ends within this time has not broken: the two members were still choosing among their connections. */
#define LINK_CHOICE_NS (250 * KAP_MS)

static void run_update(void *arg);

void kap_cluster_schedule_update(struct kap_cluster *c)
{
    if (c->is_update_posted || c->is_closed)
        return;
    c->is_update_posted = true;
    kap_loop_post(c->opts.loop, run_update, c);
}

/* The least time between two equal warnings. */
#define WARNING_INTERVAL_NS (60 * INT64_C(1000000000))

bool kap_cluster_may_log(struct kap_cluster *c, const char *text, struct kap_str peer)
{
    const uint64_t hash = kap_str_hash(kap_str(text)) * 31 + kap_str_hash(peer);
    const int64_t now = kap_clock_mono(c->opts.clock);
    struct kap_cluster_logged *oldest = &c->logged[0];
    for (size_t i = 0; i < KAP_CLUSTER_WARNINGS_MAX; i++) {
        struct kap_cluster_logged *l = &c->logged[i];
        if (l->hash == hash && l->at_ns && now - l->at_ns < WARNING_INTERVAL_NS)
            return false;
        if (l->at_ns < oldest->at_ns)
            oldest = l;
    }
    if (oldest->at_ns && now - oldest->at_ns < WARNING_INTERVAL_NS)
        return false;
    *oldest = (struct kap_cluster_logged){ hash, now };
    return true;
}

/* --- Outputs of the member list's state machine (struct kap_members_io) --- */

/* The context of a call in progress. `token` identifies the call for the state machine. */
struct member_call {
    struct kap_cluster *c;
    uint64_t token;
};

static void on_member_response(void *ctx, enum kap_status status, struct kap_str key, struct kap_str bytes,
                               const struct kap_error *err)
{
    struct member_call *call = ctx;
    struct kap_cluster *c = call->c;
    kap_members_handle_response(c->members, call->token, status, key, bytes, err);
    kap_free(call);
    kap_cluster_schedule_update(c);
}

static void send_member_call(void *ctx, struct kap_str address, struct kap_str key, struct kap_str bytes,
                             uint64_t token)
{
    struct kap_cluster *c = ctx;
    struct member_call *call = KAP_NEW(struct member_call);
    *call = (struct member_call){ c, token };
    kap_rpc_net_call_address(c->rpc, address, key, KAP_RPC_MEMBER, bytes, MEMBER_CALL_NS, on_member_response, call);
}

static struct kap_str get_caller_ip(void *ctx, uint64_t call)
{
    const struct kap_cluster *c = ctx;
    return kap_rpc_net_caller_ip(c->rpc, call);
}

static void send_member_reply(void *ctx, uint64_t call, struct kap_str bytes)
{
    struct kap_cluster *c = ctx;
    kap_rpc_net_reply(c->rpc, call, KAP_OK, bytes, NULL);
}

/* Stores and announces the new cluster ID, after this member was added or removed. Its definitions must then be
 * synchronized again. */
static void on_cluster_id_changed(void *ctx, struct kap_str cluster_id)
{
    struct kap_cluster *c = ctx;
    kap_uuid id;
    memcpy(id, cluster_id.p, KAP_UUID_LEN);
    id[KAP_UUID_LEN] = '\0';
    struct kap_error err;
    kap_cluster_remember_members(c);
    if (kap_identity_set_cluster_id(c->opts.data_dir, c->opts.identity, id, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "cluster", "the cluster ID could not be kept", kap_kv_s("err", err.msg));
    kap_lock(&c->lock);
    memcpy(c->cluster_id, id, sizeof id);
    kap_unlock(&c->lock);
    kap_rpc_net_set_cluster_id(c->rpc, kap_str(id));
    kap_log(KAP_LOG_INFO, "cluster", "cluster ID changed", kap_kv_s("cluster_id", id));
    c->has_synced_definitions = false;
    kap_cluster_await_definitions(c);
    c->list_dirty = true;
    kap_cluster_schedule_update(c);
}

static void on_list_changed(void *ctx)
{
    struct kap_cluster *c = ctx;
    c->list_dirty = true;
    kap_cluster_schedule_update(c);
}

/* Handles the removal of this member. Placement gives it no tasks until the server has disabled those that it has. */
static void on_removed(void *ctx, struct kap_str by)
{
    struct kap_cluster *c = ctx;
    kap_log(KAP_LOG_WARN, "cluster", "this member was removed from its cluster; tasks are kept, disabled",
            kap_kv_n("by", by));
    c->is_leaving = false;
    c->is_disabling_tasks = true;
    kap_cluster_begin_removal(c);
    c->io.detached(c->io.ctx);
    c->removed_dirty = true;
    kap_cluster_schedule_update(c);
}

bool kap_cluster_is_disabling_tasks(const struct kap_cluster *c)
{
    return c->is_disabling_tasks;
}

static void on_tasks_disabled(void *arg)
{
    struct kap_cluster *c = arg;
    c->is_disabling_tasks = false;
    c->liveness_dirty = true;
    kap_cluster_schedule_update(c);
}

void kap_cluster_note_tasks_disabled(struct kap_cluster *c)
{
    kap_loop_post(c->opts.loop, on_tasks_disabled, c);
}

static bool has_admin(void *ctx)
{
    const struct kap_cluster *c = ctx;
    return c->io.has_admin(c->io.ctx);
}

static void log_member_warning(void *ctx, const char *text, struct kap_str member)
{
    if (kap_cluster_may_log(ctx, text, member))
        kap_log(KAP_LOG_WARN, "cluster", text, kap_kv_n("member", member));
}

/* --- RPC callbacks --- */

static enum kap_rpc_welcome on_rpc_hello(void *ctx, const struct kap_rpc_hello *hello)
{
    struct kap_cluster *c = ctx;
    kap_cluster_schedule_update(c);
    return kap_members_handle_hello(c->members, kap_str(hello->member_id), kap_str(hello->cluster_id),
                                    kap_str(hello->rpc_address), kap_strn(hello->key, hello->key_n));
}

static void on_rpc_message(void *ctx, struct kap_str member, enum kap_rpc_channel channel, struct kap_str bytes)
{
    struct kap_cluster *c = ctx;
    if (channel == KAP_RPC_CATALOG)
        kap_catalog_receive(c->catalog, member, bytes);
    else if (channel == KAP_RPC_REPLOG)
        c->io.replog_message(c->io.ctx, member, bytes);
    kap_cluster_schedule_update(c);
}

static void on_rpc_request(void *ctx, struct kap_str from, enum kap_rpc_channel channel, uint64_t call,
                           struct kap_str bytes)
{
    struct kap_cluster *c = ctx;
    if (channel == KAP_RPC_MEMBER) {
        kap_members_handle_call(c->members, from, kap_rpc_net_caller_key(c->rpc, call), call, bytes);
        kap_cluster_schedule_update(c);
        return;
    }
    if (channel == KAP_RPC_DAEMON) {
        c->io.peer_call(c->io.ctx, from, call, bytes);
        return;
    }
    struct kap_error err;
    kap_rpc_net_reply(c->rpc, call, kap_fail(&err, KAP_EINVAL, "nothing answers calls on channel %d", (int)channel),
                      (struct kap_str){ 0 }, &err);
}

struct kap_cluster_link *kap_cluster_find_link(struct kap_cluster *c, struct kap_str id)
{
    for (size_t i = 0; i < c->nlinks; i++)
        if (kap_str_is(id, c->links[i].id))
            return &c->links[i];
    return NULL;
}

int64_t kap_cluster_get_link_deadline(struct kap_cluster *c, const char *id)
{
    const struct kap_swim_member *seen = kap_cluster_find_in_gossip(c, id);
    const struct kap_cluster_link *link = kap_cluster_find_link(c, kap_str(id));
    if (!seen || seen->status != KAP_SWIM_ALIVE || !link || link->is_up)
        return 0;
    return KAP_MAX(link->down_since_ns, seen->since_ns) + LINK_GRACE_NS;
}

/* Counts the links in a row that timed out soon after they came up. A reset does not count, and a refused connection
 * ends the row, as the member was then restarted. */
static void count_short_lives(struct kap_cluster_link *link, bool up, bool hard, int64_t now_ns)
{
    const int64_t life_ns = now_ns - link->up_since_ns;
    const bool has_broken = !hard && life_ns >= LINK_CHOICE_NS;
    if (up && !link->is_up)
        link->up_since_ns = now_ns;
    else if (!up && link->is_up)
        link->short_lives = life_ns < KAP_CLUSTER_STABLE_LINK_NS ? link->short_lives + has_broken : 0;
    else if (!up && hard)
        link->short_lives = 0;
}

/* Returns whether the other members have fallen silent together with that of `lost`, whose link has just timed out.
 * Members that were unreachable before show nothing. Without any further member, it is not known which end has failed.
 */
static bool has_lost_all_members(const struct kap_cluster *c, const struct kap_cluster_link *lost, int64_t now_ns)
{
    bool has_lost_another = false;
    for (const struct kap_cluster_link *link = c->links; link < c->links + c->nlinks; link++) {
        if (link == lost)
            continue;
        if (kap_rpc_net_is_responding(c->rpc, kap_str(link->id)))
            return false;
        has_lost_another |= link->is_up || (!link->hard_failures && now_ns - link->down_since_ns < KAP_LINK_DOWN_NS);
    }
    return has_lost_another;
}

/* Handles a link that came up or went down, or a failed attempt to connect. `hard` means that the connection was reset
 * or refused, rather than timed out. */
static void on_rpc_link(void *ctx, struct kap_str member, bool up, bool hard, const char *why)
{
    struct kap_cluster *c = ctx;
    struct kap_cluster_link *link = kap_cluster_find_link(c, member);
    if (!link)
        return;
    if (up && !link->is_up)
        kap_log(KAP_LOG_INFO, "rpc", "link up", kap_kv_n("member", member));
    if (!up && link->is_up)
        kap_log(KAP_LOG_INFO, "rpc", "link down", kap_kv_n("member", member), kap_kv_s("why", why ? why : ""));
    if (up) {
        kap_cluster_learn_own_address(c, member);
        kap_cluster_update_snapshot_format(c);
    }
    count_short_lives(link, up, hard, kap_clock_mono(c->opts.clock));
    if (!up && link->is_up && !hard)
        link->was_fault_here = has_lost_all_members(c, link, kap_clock_mono(c->opts.clock));
    snprintf(link->refusal, sizeof link->refusal, "%s", why && kap_tls_is_refusal(why) ? why : "");
    /* Further failed attempts do not change the member's liveness (base/daemon/liveness.c), so they cause no update. */
    c->liveness_dirty |= up || link->is_up || link->is_leaving || !link->is_reported ||
                         (hard && link->hard_failures < 2);
    link->is_leaving = link->is_leaving && up; /* A member that disconnects and returns is no longer leaving. */
    link->hard_failures = up ? 0 : link->hard_failures + hard;
    if (link->is_up && !up)
        link->down_since_ns = kap_clock_mono(c->opts.clock);
    /* A single reset may come from a firewall, so it counts only if the next attempt to connect fails too. */
    const bool is_unreachable = !up && !(link->is_up && hard);
    if (is_unreachable && !link->is_reported)
        kap_gossip_report_unreachable(c->gossip, member);
    link->is_reported = is_unreachable;
    link->is_up = up;
    kap_catalog_set_link(c->catalog, member, up);
    kap_cluster_schedule_update(c);
}

/* Ends a clone while it starts, before it can lead alone and repeat alerts. A process that has run for longer is the
 * original, whose link a clone has taken while it was cut off. Gossip then ends the clone. */
static void on_refused_as_clone(void *ctx, const char *other_ip)
{
    const struct kap_cluster *c = ctx;
    if (kap_clock_mono(c->opts.clock) < c->grace_until_ns)
        c->io.replaced(c->io.ctx, other_ip);
}

static void log_rpc_warning(void *ctx, const char *text, struct kap_str peer)
{
    if (kap_cluster_may_log(ctx, text, peer))
        kap_log(KAP_LOG_WARN, "rpc", text, kap_kv_n("peer", peer));
}

/* --- Updates after a change --- */

static enum kap_gossip_status convert_gossip_status(const struct kap_swim_member *s)
{
    if (!s)
        return KAP_GOSSIP_UNSEEN;
    if (s->status == KAP_SWIM_FAILED || s->status == KAP_SWIM_LEFT)
        return KAP_GOSSIP_GONE;
    return s->status == KAP_SWIM_SUSPECT ? KAP_GOSSIP_SUSPECT : KAP_GOSSIP_ALIVE;
}

struct kap_member_life kap_cluster_get_liveness(struct kap_cluster *c, const char *member)
{
    const struct kap_cluster_link *link = kap_cluster_find_link(c, kap_str(member));
    return kap_life_evaluate(
        kap_str(member),
        (struct kap_life_signs){ .gossip = convert_gossip_status(kap_cluster_find_in_gossip(c, member)),
                                 .has_link = link != NULL,
                                 .link_is_up = link && link->is_up,
                                 .hard_failures = link ? link->hard_failures : 0,
                                 .is_starting = kap_clock_mono(c->opts.clock) < c->grace_until_ns });
}

/* Publishes the members' liveness for other threads, together with the placement and the API addresses that follow from
 * it. `lives[0]` is this member. */
static void publish_liveness(struct kap_cluster *c, const struct kap_member_life *lives, size_t n)
{
    const bool is_starting = kap_clock_mono(c->opts.clock) < c->grace_until_ns;
    struct kap_placement_member candidates[KAP_MEMBERS_MAX];
    kap_lock(&c->lock);
    c->nothers = n - (n > 0);
    for (size_t i = 0; i < n; i++) {
        const struct kap_cluster_link *link = i > 0 ? kap_cluster_find_link(c, lives[i].id) : NULL;
        const bool is_cut_off = link && kap_member_is_cut_off(link->condition);
        const bool is_alive = i == 0 ? !c->is_disabling_tasks && c->readiness != KAP_CLUSTER_EXCLUDED
                                     : kap_life_keeps_tasks(lives[i].life, is_starting) && !is_cut_off;
        candidates[i] = (struct kap_placement_member){ lives[i].id, is_alive,
                                                       i == 0 ? c->is_leaving : link && link->is_leaving };
        if (i == 0)
            continue;
        snprintf(c->others[i - 1].id, sizeof c->others[0].id, "%.*s", KAP_STR_ARG(lives[i].id));
        c->others[i - 1].is_alive = is_alive;
        c->others[i - 1].is_linked = lives[i].linked;
        c->others[i - 1].is_presumed_dead = lives[i].life == KAP_LIFE_PRESUMED;
        c->others[i - 1].link_due_ns = c->others[i - 1].is_presumed_dead
                                           ? 0
                                           : kap_cluster_get_link_deadline(c, c->others[i - 1].id);
    }
    kap_placement_set(&c->placement, candidates, n, c->task_redundancy);
    kap_cluster_note_api_addresses(c);
    kap_unlock(&c->lock);
}

/* Evaluates the liveness of all members, publishes it, and reports it through `io.members_changed`. */
static void report_liveness(struct kap_cluster *c)
{
    struct kap_member_life lives[KAP_MEMBERS_MAX] = { { .linked = false } };
    const size_t n = KAP_MIN(kap_members_count(c->members), (size_t)KAP_MEMBERS_MAX);
    for (size_t i = 0; i < n; i++) {
        const struct kap_member_info *m = kap_members_at(c->members, i);
        const struct kap_cluster_link *link = i > 0 ? kap_cluster_find_link(c, kap_str(m->id)) : NULL;
        lives[i] = (struct kap_member_life){ .id = kap_str(m->id), .life = KAP_LIFE_ALIVE };
        if (i > 0)
            lives[i] = kap_cluster_get_liveness(c, m->id);
        if (link && !link->is_up && link->hard_failures == 1)
            /* After one reset or refusal, retry at once to learn whether the process has ended. */
            kap_rpc_net_redial(c->rpc, kap_str(m->id));
    }
    publish_liveness(c, lives, n);
    if (!c->has_synced_definitions)
        lives[0].life = KAP_LIFE_UNKNOWN; /* Alert events must wait until we have the definitions of the handlers. */
    c->io.members_changed(c->io.ctx, lives, n);
}

/* Logs the members that have entered or left the list. `links` are the new links, and `c->links` are still the old
 * ones. */
static void log_list_changes(struct kap_cluster *c, const struct kap_cluster_link *links, size_t n)
{
    char shown[KAP_FINGERPRINT_BYTES];
    for (size_t i = 0; i < n; i++) {
        const struct kap_member_info *m = kap_members_find(c->members, kap_str(links[i].id));
        if (m && !kap_cluster_find_link(c, kap_str(m->id)))
            kap_log(KAP_LOG_INFO, "cluster", "member is listed", kap_kv_s("member", m->id),
                    kap_kv_n("rpc", m->rpc_address), kap_kv_s("fingerprint", kap_key_fingerprint(m->key, shown)));
    }
    for (size_t i = 0; i < c->nlinks; i++)
        if (!kap_members_find(c->members, kap_str(c->links[i].id)))
            kap_log(KAP_LOG_INFO, "cluster", "member is not listed any more", kap_kv_s("member", c->links[i].id));
}

/* Rebuilds the links from the member list, and passes that list to the catalog, RPC and gossip. */
static void update_links(struct kap_cluster *c)
{
    struct kap_cluster_link links[KAP_MEMBERS_MAX] = { 0 };
    struct kap_rpc_peer peers[KAP_MEMBERS_MAX];
    struct kap_str ids[KAP_MEMBERS_MAX];
    const size_t n = KAP_MIN(kap_members_count(c->members), (size_t)KAP_MEMBERS_MAX);
    size_t others = 0;
    for (size_t i = 0; i < n; i++) {
        const struct kap_member_info *m = kap_members_at(c->members, i);
        if (!m)
            break;
        ids[i] = kap_str(m->id);
        if (i == 0)
            continue; /* Index 0 is this member. */
        const struct kap_cluster_link *known = kap_cluster_find_link(c, kap_str(m->id));
        links[others] = known ? *known : (struct kap_cluster_link){ .down_since_ns = kap_clock_mono(c->opts.clock) };
        memcpy(links[others].id, m->id, sizeof links[others].id);
        peers[others] = (struct kap_rpc_peer){ kap_str(m->id), m->rpc_address, m->key };
        others++;
    }
    log_list_changes(c, links, others);
    memcpy(c->links, links, others * sizeof links[0]);
    c->nlinks = others;
    kap_catalog_set_members(c->catalog, ids, n);
    kap_rpc_net_set_peers(c->rpc, peers, others);
    kap_cluster_pass_addresses(c);
}

/* Continues a rotation of the gossip key when all reachable members have completed its last step. It also waits for a
 * member that gossip sees and RPC does not reach yet, because that one still uses the old key. */
static void advance_key_rotation(struct kap_cluster *c)
{
    struct kap_str linked[KAP_MEMBERS_MAX];
    size_t n = 0;
    for (size_t i = 0; i < c->nlinks; i++) {
        const struct kap_swim_member *seen = kap_cluster_find_in_gossip(c, c->links[i].id);
        if (c->links[i].is_up)
            linked[n++] = kap_str(c->links[i].id);
        else if (seen && (seen->status == KAP_SWIM_ALIVE || seen->status == KAP_SWIM_SUSPECT))
            return;
    }
    struct kap_keyring ring;
    if (n > 0 && kap_keyring_advance(c->catalog, kap_str(c->opts.identity->server_id), linked, n) &&
        kap_keyring_get(c->catalog, &ring))
        kap_log(KAP_LOG_INFO, "cluster", "rotation of the gossip key: next step",
                kap_kv_s("stage", kap_keyring_stage_name(ring.stage)), kap_kv_i("keys", (int64_t)ring.n));
}

static void on_timer(uv_timer_t *timer)
{
    kap_cluster_schedule_update(timer->data);
}

/* Sets the timer to the earliest deadline. */
static void arm_timer(struct kap_cluster *c)
{
    const int64_t grace_until_ns = kap_clock_mono(c->opts.clock) < c->grace_until_ns ? c->grace_until_ns : INT64_MAX;
    const int64_t stall_check_ns = c->running_stores ? kap_clock_mono(c->opts.clock) + KAP_STALL_TICK_NS : INT64_MAX;
    const int64_t own_deadline_ns = KAP_MIN(KAP_MIN(grace_until_ns, stall_check_ns), c->expected_until_ns);
    const int64_t deadline = KAP_MIN(
        KAP_MIN(kap_catalog_deadline(c->catalog), own_deadline_ns),
        KAP_MIN(KAP_MIN(c->check_entry_at_ns, c->all_agree_at_ns), kap_members_deadline(c->members)));
    if (deadline == INT64_MAX) {
        uv_timer_stop(&c->timer);
        return;
    }
    const int64_t wait_ms = (deadline - kap_clock_mono(c->opts.clock)) / 1000000 + 1;
    uv_timer_start(&c->timer, on_timer, (uint64_t)KAP_MAX(wait_ms, 0), 0);
}

/* Publishes what other threads need to compute the median of the members' clocks. */
static void publish_clock_bounds(struct kap_cluster *c)
{
    const struct kap_median_bounds bounds = kap_catalog_get_median_bounds(c->catalog);
    kap_lock(&c->lock);
    c->median_bounds = bounds;
    kap_unlock(&c->lock);
    if (c->opts.cluster_clock)
        kap_cluster_clock_update(c->opts.cluster_clock, bounds);
}

/* Returns the median of the members' wall clocks. Any thread. */
static int64_t read_median_wall(void *cluster)
{
    struct kap_cluster *c = cluster;
    kap_lock(&c->lock);
    const struct kap_median_bounds bounds = c->median_bounds;
    kap_unlock(&c->lock);
    const int64_t wall_ns = kap_clock_wall(c->opts.clock);
    return wall_ns + kap_median_find_offset(bounds, wall_ns - kap_clock_mono(c->opts.clock));
}

static int64_t read_mono(void *cluster)
{
    return kap_clock_mono(((const struct kap_cluster *)cluster)->opts.clock);
}

const struct kap_clock *kap_cluster_get_median_clock(struct kap_cluster *c)
{
    if (!c->median_clock.ctx)
        c->median_clock = (struct kap_clock){ read_median_wall, read_mono, c };
    return &c->median_clock;
}

/* Runs the timers that are due, does the work that the dirty flags ask for, and sets the timer again. */
static void run_update(void *arg)
{
    struct kap_cluster *c = arg;
    c->is_update_posted = false;
    if (c->is_closed || !c->is_started)
        return;
    if (kap_disk_is_stalled())
        kap_catalog_abandon_stores(c->catalog);
    if (kap_catalog_deadline(c->catalog) <= kap_clock_mono(c->opts.clock))
        kap_catalog_tick(c->catalog);
    if (c->check_entry_at_ns <= kap_clock_mono(c->opts.clock)) {
        c->check_entry_at_ns = INT64_MAX;
        if (!c->has_lost_identity && kap_members_is_own_entry_from_clone(c->members))
            kap_members_start(c->members);
    }
    if (c->grace_until_ns != INT64_MIN && c->grace_until_ns <= kap_clock_mono(c->opts.clock)) {
        c->grace_until_ns = INT64_MIN;
        c->liveness_dirty = true;
    }
    kap_cluster_update_readiness(c);
    if (c->list_dirty) {
        c->list_dirty = false;
        c->liveness_dirty = true;
        if (!c->has_lost_identity)
            kap_members_claim_own_entry(c->members);
        if (c->check_entry_at_ns == INT64_MAX && kap_members_is_own_entry_from_clone(c->members))
            c->check_entry_at_ns = kap_clock_mono(c->opts.clock) + ID_CONFLICT_NS;
        c->member_file_dirty = true;
        kap_cluster_announce_addresses(c);
        update_links(c);
        kap_cluster_update_gossip(c);
    }
    if (c->member_file_dirty && !kap_disk_is_stalled()) {
        c->member_file_dirty = false;
        kap_cluster_save_member_file(c);
    }
    publish_clock_bounds(c);
    if (!c->has_synced_definitions && (c->nlinks == 0 ? !c->is_joining : kap_catalog_has_agreed_peer(c->catalog)))
        c->has_synced_definitions = c->liveness_dirty = true;
    if (c->liveness_dirty) {
        c->liveness_dirty = false;
        kap_cluster_update_snapshot_format(c);
        report_liveness(c);
    }
    if (c->removed_dirty) {
        c->removed_dirty = false;
        c->io.removed(c->io.ctx);
    }
    advance_key_rotation(c);
    arm_timer(c);
}

/* --- Start and stop --- */

/* Sets up TLS for RPC with this member's own key, unless the operator has configured a CA or plain text. */
static enum kap_status open_tls(struct kap_cluster *c, struct kap_error *err)
{
    const struct kap_config_rpc *rpc = kap_config_section(c->opts.config, "rpc");
    char shown[KAP_FINGERPRINT_BYTES];
    if (rpc->plain_text) {
        kap_log(KAP_LOG_WARN, "rpc", "calls between members are not encrypted: [rpc] plain-text is set");
        return KAP_OK;
    }
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    if (rpc->tls_ca.n) {
        if (kap_tls_new_with_ca(kap_arena_str(arena, rpc->tls_ca).p, kap_arena_str(arena, rpc->tls_cert).p,
                                kap_arena_str(arena, rpc->tls_key).p, &c->tls, err) != KAP_OK)
            return kap_wrap(err, "[rpc]");
        kap_log(KAP_LOG_INFO, "rpc", "members need a certificate of the operator's CA", kap_kv_n("ca", rpc->tls_ca));
        return KAP_OK;
    }
    const char *path = kap_arena_printf(arena, "%s/member.key", c->opts.data_dir);
    KAP_TRY(kap_tls_new_self_signed(path, c->opts.identity->server_id, &c->tls, err));
    kap_log(KAP_LOG_INFO, "rpc", "this member's key",
            kap_kv_s("fingerprint", kap_key_fingerprint(kap_tls_key(c->tls), shown)));
    return KAP_OK;
}

enum kap_status kap_cluster_renew_certificate(struct kap_cluster *c, struct kap_error *err)
{
    const struct kap_config_rpc *rpc = kap_config_section(c->opts.config, "rpc");
    struct kap_tls *fresh;
    if (rpc->tls_ca.n == 0)
        return KAP_OK;
    KAP_TRY(kap_tls_new_with_ca(rpc->tls_ca.p, rpc->tls_cert.p, rpc->tls_key.p, &fresh, err));
    kap_tls_replace(c->tls, fresh);
    return KAP_OK;
}

/* Logs the beginning and end of each connection, if [rpc] enable-grpc-logging is set. */
static void log_rpc_connection(void *ctx, struct kap_str address, struct kap_str member, bool dialled, const char *why)
{
    (void)ctx;
    kap_log(KAP_LOG_INFO, "rpc", why ? "connection ends" : "connection begins", kap_kv_n("address", address),
            kap_kv_n("member", member), kap_kv_s("by", dialled ? "us" : "them"), kap_kv_s("why", why ? why : "hello"));
}

/* Binds the RPC port. If the default port is taken, a server that is not set up for a cluster uses any free one. */
static enum kap_status open_rpc(struct kap_cluster *c, struct kap_error *err)
{
    const struct kap_config_rpc *rpc = kap_config_section(c->opts.config, "rpc");
    kap_config_advertised_address(rpc->advertise_address, rpc->bind_address, c->opts.hostname, &c->rpc_address);
    struct kap_rpc_net_config config = { .loop = kap_loop_uv(c->opts.loop),
                                         .bind_address = rpc->bind_address,
                                         .self = kap_str(c->opts.identity->server_id),
                                         .advertise = kap_buf_str(&c->rpc_address),
                                         .tls = c->tls };
    const struct kap_rpc_net_io io = { .hello = on_rpc_hello,
                                       .message = on_rpc_message,
                                       .request = on_rpc_request,
                                       .link = on_rpc_link,
                                       .notice = log_rpc_warning,
                                       .refused_as_clone = on_refused_as_clone,
                                       .mistaken_for_member = kap_cluster_note_expected_as_member,
                                       .trace = rpc->enable_grpc_logging ? log_rpc_connection : NULL,
                                       .ctx = c };
    enum kap_status status = kap_rpc_net_new(&config, &io, &c->rpc, err);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    if (status != KAP_OK && kap_cluster_may_use_any_port(c, "rpc", err)) {
        config.bind_address = kap_cluster_find_free_port(arena);
        kap_buf_reset(&c->rpc_address);
        kap_config_advertised_address((struct kap_str){ 0 }, config.bind_address, c->opts.hostname, &c->rpc_address);
        config.advertise = kap_buf_str(&c->rpc_address);
        status = kap_rpc_net_new(&config, &io, &c->rpc, err);
    }
    if (status != KAP_OK)
        return kap_wrap(err, "[rpc] bind-address");
    kap_rpc_net_set_cluster_id(c->rpc, kap_str(c->opts.identity->cluster_id));
    return KAP_OK;
}

/* Creates the state machine of the member list. */
static void open_members(struct kap_cluster *c)
{
    struct kap_members_config config = { .cluster_id = kap_str(c->opts.identity->cluster_id), .catalog = c->catalog };
    snprintf(config.self.id, sizeof config.self.id, "%s", c->opts.identity->server_id);
    config.self.gossip_address = kap_buf_str(&c->gossip_address);
    config.self.rpc_address = kap_buf_str(&c->rpc_address);
    config.self.api_address = kap_buf_str(&c->api_address);
    config.self.roles = KAP_STR("worker");
    config.self.hostname = c->opts.hostname;
    char machine[HOST_NAME_MAX + 1] = "";
    if (gethostname(machine, sizeof machine - 1) == 0)
        config.self.machine = kap_str(machine);
    config.self.fixed = kap_cluster_fixed_addresses(c);
    config.manages_keyring = c->manages_keyring;
    if (c->tls)
        config.self.key = kap_tls_key(c->tls);
    struct kap_members_io io = { .call = send_member_call,
                                 .reply = send_member_reply,
                                 .permits_add = kap_cluster_permits_add,
                                 .has_admin = has_admin,
                                 .get_caller_ip = get_caller_ip,
                                 .finished = kap_cluster_command_finished,
                                 .set_cluster_id = on_cluster_id_changed,
                                 .list_changed = on_list_changed,
                                 .removed = on_removed,
                                 .notice = log_member_warning,
                                 .renew_identity = kap_cluster_renew_identity,
                                 .ctx = c };
    kap_cluster_join_setup(c, &config, &io);
    c->join_tokens = kap_join_tokens_new(c->opts.clock);
    c->members = kap_members_new(&config, &io);
}

/* Publishes the listed members while the server starts, when the liveness of the others is still unknown. */
static void publish_initial_list(struct kap_cluster *c)
{
    struct kap_member_life lives[KAP_MEMBERS_MAX] = { 0 };
    const size_t n = KAP_MIN(kap_members_count(c->members), (size_t)KAP_MEMBERS_MAX);
    for (size_t i = 0; i < n; i++)
        lives[i] = (struct kap_member_life){ .id = kap_str(kap_members_at(c->members, i)->id),
                                             .life = i == 0 ? KAP_LIFE_ALIVE : KAP_LIFE_UNKNOWN };
    publish_liveness(c, lives, n);
}

enum kap_status kap_cluster_new(const struct kap_cluster_options *opts, const struct kap_cluster_io *io,
                                struct kap_cluster **ret, struct kap_error *err)
{
    struct kap_cluster *c = KAP_NEW(struct kap_cluster);
    *ret = c; /* The caller closes and frees it, even if a later step fails. */
    c->opts = *opts;
    c->io = *io;
    c->created_ns = kap_clock_mono(opts->clock);
    c->check_entry_at_ns = INT64_MAX;
    kap_mutex_init(&c->lock, "membership/cluster");
    kap_cond_init(&c->finished);
    memcpy(c->cluster_id, opts->identity->cluster_id, sizeof c->cluster_id);
    uv_timer_init(kap_loop_uv(opts->loop), &c->timer);
    c->timer.data = c;
    const struct kap_config_http *http = kap_config_section(opts->config, "http");
    kap_config_advertised_address(http->advertise_address, http->bind_address, opts->hostname, &c->api_address);
    KAP_TRY(kap_cluster_open_catalog(c, err));
    KAP_TRY(kap_cluster_read_former(c, err));
    KAP_TRY(open_tls(c, err));
    KAP_TRY(open_rpc(c, err));
    KAP_TRY(kap_cluster_open_gossip(c, err));
    open_members(c);
    c->grace_until_ns = kap_clock_mono(opts->clock) + KAP_START_ABSENT_NS;
    c->has_lost_identity = opts->has_lost_identity;
    kap_cluster_load_removal(c);
    kap_cluster_init_readiness(c);
    publish_initial_list(c);
    return KAP_OK;
}

void kap_cluster_start(struct kap_cluster *c)
{
    c->is_started = true;
    c->list_dirty = true;
    if (!c->has_lost_identity) /* After such a loss, our entry must keep the key that the others know. */
        kap_members_start(c->members);
    kap_cluster_schedule_update(c);
}

void kap_cluster_leave(struct kap_cluster *c, void (*done)(void *ctx), void *ctx)
{
    if (!kap_swim_is_enabled(kap_gossip_core(c->gossip))) {
        kap_loop_post(c->opts.loop, done, ctx);
        return;
    }
    c->has_begun_leave = true;
    c->on_left = done;
    c->on_left_ctx = ctx;
    kap_gossip_leave(c->gossip);
}

void kap_cluster_close(struct kap_cluster *c)
{
    if (!c || c->is_closed)
        return;
    c->is_closed = true;
    uv_close((uv_handle_t *)&c->timer, NULL);
    if (c->members)
        kap_members_stop_joining(c->members);
    if (c->gossip)
        kap_gossip_stop(c->gossip, NULL, NULL);
    if (c->rpc)
        kap_rpc_net_close(c->rpc);
}

void kap_cluster_free(struct kap_cluster *c)
{
    if (!c)
        return;
    if (c->db)
        kap_catalog_db_close(c->db);
    kap_cluster_forget_former(c);
    kap_members_free(c->members);
    kap_join_tokens_free(c->join_tokens);
    kap_catalog_free(c->catalog);
    kap_tls_free(c->tls);
    kap_buf_done(&c->gossip_address);
    kap_buf_done(&c->rpc_address);
    kap_buf_done(&c->api_address);
    kap_buf_done(&c->api_addresses);
    kap_buf_done(&c->beacon);
    kap_mutex_destroy(&c->lock);
    pthread_cond_destroy(&c->finished);
    kap_free(c);
}

struct kap_catalog *kap_cluster_catalog(struct kap_cluster *c)
{
    return c->catalog;
}

void kap_cluster_notify_change(struct kap_cluster *c)
{
    kap_cluster_schedule_update(c);
}

void kap_cluster_set_leaving(struct kap_cluster *c, struct kap_str member, bool is_leaving)
{
    struct kap_cluster_link *link = member.n ? kap_cluster_find_link(c, member) : NULL;
    if (member.n && !link)
        return;
    if (link)
        link->is_leaving = is_leaving;
    else
        c->is_leaving = is_leaving && c->nlinks > 0; /* This member may have been removed already. */
    c->liveness_dirty = true;
    kap_cluster_schedule_update(c);
}

bool kap_cluster_is_self(const struct kap_cluster *c, struct kap_str member)
{
    return kap_str_is(member, c->opts.identity->server_id);
}

struct kap_placement kap_cluster_get_placement(struct kap_cluster *c)
{
    kap_lock(&c->lock);
    const struct kap_placement p = c->placement;
    kap_unlock(&c->lock);
    return p;
}

bool kap_cluster_is_placed_here(struct kap_cluster *c, struct kap_str task)
{
    const struct kap_placement p = kap_cluster_get_placement(c);
    return kap_placement_is_replica(&p, task, kap_str(c->opts.identity->server_id));
}

uint64_t kap_cluster_next_token(struct kap_cluster *c)
{
    return ++c->last_token;
}

void kap_cluster_on_durable(struct kap_cluster *c, void (*fn)(void *ctx, uint64_t token, enum kap_status status),
                            void *ctx)
{
    c->on_durable = fn;
    c->on_durable_ctx = ctx;
}

bool kap_cluster_send(struct kap_cluster *c, struct kap_str member, struct kap_str bytes)
{
    return kap_rpc_net_send(c->rpc, member, KAP_RPC_REPLOG, bytes);
}
