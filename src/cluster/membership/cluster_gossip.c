/* The cluster's end at gossip: what it hears, the keys it uses, its ports. */
#include "cluster/membership/cluster_impl.h"
#include "base/base64.h"
#include "base/duration.h"
#include "base/mem.h"
#include "protocol/members/keyring.h"
#include <openssl/crypto.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

/* --- gossip --- */

static enum kap_swim_role choose_gossip_role(void *ctx, struct kap_str name, const struct kap_wire_tag *tags, size_t n)
{
    struct kap_cluster *c = ctx;
    if (kap_members_find(c->members, name))
        return KAP_SWIM_MEMBER;
    return kap_catalog_has_tombstone(c->catalog, KAP_CATALOG_MEMBER, name) ? KAP_SWIM_REFUSED : KAP_SWIM_OBSERVER;
}

static const char *const gossip_texts[] = {
    [KAP_SWIM_EV_ALIVE] = "member is alive",
    [KAP_SWIM_EV_SUSPECT] = "member is suspected",
    [KAP_SWIM_EV_RECOVERED] = "suspected member answers again",
    [KAP_SWIM_EV_LEAVING] = "member is leaving",
    [KAP_SWIM_EV_LEFT] = "member has left",
    [KAP_SWIM_EV_FAILED] = "member has failed",
    [KAP_SWIM_EV_REAPED] = "member is forgotten by gossip",
    [KAP_SWIM_EV_REFUSED] = "gossip of a stranger was refused",
    [KAP_SWIM_EV_CONFLICT] = "two processes claim one member ID",
    [KAP_SWIM_EV_REFUTED] = "refuted a suspicion against this member",
    [KAP_SWIM_EV_LEAVE_DONE] = "left",
};

/* after the last message of another process with our identity, that process has ended */
#define ID_CONFLICT_NS (3 * KAP_S)

/* Refused datagrams and claims of a name may be many; an address is named once a minute. */
static bool may_log_refusal(struct kap_cluster *c, const struct kap_swim_event *ev)
{
    char addr[KAP_SWIM_ADDR_TEXT];
    struct kap_swim_addr host = ev->addr;
    host.port = 0;
    return kap_cluster_may_log(c, ev->text, kap_str(kap_swim_addr_text(&host, addr)));
}

static void on_gossip_event(void *ctx, const struct kap_swim_event *ev)
{
    struct kap_cluster *c = ctx;
    char addr[KAP_SWIM_ADDR_TEXT];
    if (ev->kind == KAP_SWIM_EV_REFUSED && !may_log_refusal(c, ev))
        return;
    if (ev->kind == KAP_SWIM_EV_NAME_LOST) {
        c->io.replaced(c->io.ctx, kap_swim_addr_text(&ev->addr, addr));
        return;
    }
    if (ev->kind == KAP_SWIM_EV_CONFLICT) {
        c->check_entry_at_ns = kap_clock_mono(c->opts.clock) + ID_CONFLICT_NS;
        kap_cluster_schedule_update(c);
        if (!may_log_refusal(c, ev))
            return;
    }
    if ((size_t)ev->kind < KAP_COUNT(gossip_texts) && gossip_texts[ev->kind])
        kap_log(ev->kind == KAP_SWIM_EV_FAILED || ev->kind == KAP_SWIM_EV_CONFLICT ? KAP_LOG_WARN : KAP_LOG_INFO,
                "cluster", gossip_texts[ev->kind], kap_kv_s("member", ev->member ? ev->member->name : ""),
                kap_kv_s("addr", kap_swim_addr_text(&ev->addr, addr)), kap_kv_s("detail", ev->text));
    if (ev->kind == KAP_SWIM_EV_ALIVE || ev->kind == KAP_SWIM_EV_UPDATED)
        kap_cluster_hint_address(c, ev->member);
    if ((ev->kind == KAP_SWIM_EV_ALIVE || ev->kind == KAP_SWIM_EV_RECOVERED) && !c->is_closed)
        kap_rpc_net_redial(c->rpc, kap_str(ev->member->name));
    c->liveness_dirty = true;
    if (ev->kind == KAP_SWIM_EV_LEAVE_DONE && c->on_left) {
        void (*on_left)(void *) = c->on_left;
        c->on_left = NULL;
        kap_loop_post(c->opts.loop, on_left, c->on_left_ctx);
    }
    kap_cluster_schedule_update(c);
}

/* --- keys --- */

static bool uses_ring(struct kap_cluster *c, const struct kap_seal *seal, const struct kap_keyring *ring)
{
    return seal->n_keys == ring->n && memcmp(seal->keys, ring->keys, ring->n * sizeof ring->keys[0]) == 0;
}

/* False: there is nothing to seal with yet. */
static bool apply_keyring(struct kap_cluster *c)
{
    struct kap_keyring ring;
    struct kap_seal *seal = kap_gossip_get_seal(c->gossip);
    if (!c->manages_keyring)
        return true; /* the configured one, permanently */
    if (!kap_keyring_get(c->catalog, &ring)) {
        kap_seal_set_keys(seal, NULL, 0);
        return false;
    }
    if (uses_ring(c, seal, &ring))
        return true;
    kap_log(KAP_LOG_INFO, "cluster", "gossip keys changed", kap_kv_s("stage", kap_keyring_stage_name(ring.stage)),
            kap_kv_i("keys", (int64_t)ring.n));
    kap_seal_set_keys(seal, ring.keys, ring.n);
    return true;
}

/* A member alone neither gossips nor accepts gossip. */
void kap_cluster_update_gossip(struct kap_cluster *c)
{
    const bool is_wanted = kap_members_is_initialized(c->members);
    const bool is_enabled = kap_swim_is_enabled(kap_gossip_core(c->gossip));
    struct kap_error err;
    if (is_wanted && c->manages_keyring && kap_keyring_blob(c->catalog).n == 0)
        kap_keyring_rotate(c->catalog, true, NULL); /* of a cluster that had other keys until now */
    const bool has_keys = apply_keyring(c);
    if (is_wanted && has_keys && kap_gossip_enable(c->gossip, kap_members_cluster_id(c->members), &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "cluster", "gossip could not be started", kap_kv_s("err", err.msg));
    if ((!is_wanted || !has_keys) && is_enabled)
        kap_gossip_disable(c->gossip);
    if (is_wanted && is_enabled)
        kap_gossip_recheck(c->gossip);
}

/* --- life --- */

static bool count_member(void *ctx, const struct kap_catalog_entry *e)
{
    ++*(size_t *)ctx;
    return true;
}

bool kap_cluster_may_use_any_port(struct kap_cluster *c, const char *section, const struct kap_error *err)
{
    size_t members = 0;
    kap_catalog_each(c->catalog, KAP_CATALOG_MEMBER, count_member, &members);
    if (kap_config_is_given(c->opts.config, section) || members > 1)
        return false;
    kap_log(KAP_LOG_WARN, "cluster", "the default port is taken, using any free one: set bind-address to choose",
            kap_kv_s("section", section), kap_kv_s("err", err->msg));
    return true;
}

struct kap_str kap_cluster_find_free_port(struct kap_arena *arena)
{
    struct sockaddr_in addr = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_ANY) };
    socklen_t n = sizeof addr;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&addr, n) != 0 || getsockname(fd, (struct sockaddr *)&addr, &n) != 0)
        addr.sin_port = 0;
    if (fd >= 0)
        close(fd);
    return kap_str(kap_arena_printf(arena, ":%d", ntohs(addr.sin_port)));
}

static enum kap_status read_key(struct kap_str text, struct kap_seal *seal, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    if (text.n == 0 || text.n > 64)
        return kap_fail(err, KAP_EINVAL, "[cluster] gossip-keys: a key is base64 of 16, 24 or 32 bytes");
    if (!kap_base64_decode(&key, kap_str_trim(text)))
        return kap_fail(err, KAP_EINVAL, "[cluster] gossip-keys: a key is not valid base64");
    const enum kap_status status = kap_seal_add_key(seal, kap_buf_str(&key), err);
    OPENSSL_cleanse(key.p, key.n);
    return status == KAP_OK ? KAP_OK : kap_wrap(err, "[cluster] gossip-keys");
}

static enum kap_status read_keys(struct kap_cluster *c, struct kap_seal *seal, struct kap_error *err)
{
    const struct kap_config_cluster *cluster = kap_config_section(c->opts.config, "cluster");
    c->manages_keyring = !cluster->gossip_plain_text && cluster->gossip_keys.n == 0;
    if (cluster->gossip_plain_text)
        kap_log(KAP_LOG_WARN, "cluster", "gossip is not encrypted: [cluster] gossip-plain-text is set");
    for (size_t i = 0; i < cluster->gossip_keys.n; i++)
        KAP_TRY(read_key(cluster->gossip_keys.v[i], seal, err));
    return KAP_OK;
}

size_t kap_cluster_gossip_tags(const struct kap_cluster *c, struct kap_wire_tag ret[3])
{
    ret[0] = (struct kap_wire_tag){ KAP_STR("role"), KAP_STR("worker") };
    ret[1] = (struct kap_wire_tag){ KAP_STR("rpc"), kap_buf_str(&c->rpc_address) };
    ret[2] = (struct kap_wire_tag){ KAP_STR("api"), kap_buf_str(&c->api_address) };
    return 3;
}

enum kap_status kap_cluster_open_gossip(struct kap_cluster *c, struct kap_error *err)
{
    const struct kap_config_cluster *cluster = kap_config_section(c->opts.config, "cluster");
    kap_config_advertised_address(cluster->advertise_address, cluster->bind_address, c->opts.hostname,
                                  &c->gossip_address);
    struct kap_wire_tag tags[3];
    struct kap_gossip_config config = { .bind = cluster->bind_address.p,
                                        .advertise = c->gossip_address.p,
                                        .is_advertise_fixed = cluster->advertise_address.n > 0,
                                        .clock = c->opts.clock,
                                        .event = on_gossip_event,
                                        .admit = choose_gossip_role,
                                        .ctx = c };
    KAP_AUTO_FREE char *health_json = kap_asprintf(
        "{\"name\": \"kapacitor\", \"port\": \"gossip\", \"rpc-port\": %d, \"member-id\": \"%s\"}",
        kap_rpc_net_port(c->rpc), c->opts.identity->server_id);
    config.http_response = health_json;
    kap_swim_config_init(&config.swim);
    KAP_TRY(read_keys(c, &config.swim.seal, err));
    c->task_redundancy = (size_t)KAP_MAX(cluster->task_redundancy, 0);
    config.swim.name = c->opts.identity->server_id;
    config.swim.tags = tags;
    config.swim.n_tags = kap_cluster_gossip_tags(c, tags);
    config.swim.seed = kap_random_system_seed();
    if (cluster->gossip_interval_ns > 0)
        config.swim.gossip_interval_ns = cluster->gossip_interval_ns;
    if (cluster->gossip_sync_interval_ns > 0)
        config.swim.push_pull_interval_ns = cluster->gossip_sync_interval_ns;
    if (cluster->gossip_members > 0)
        config.swim.gossip_nodes = (unsigned)cluster->gossip_members;
    enum kap_status status = kap_gossip_start(kap_loop_uv(c->opts.loop), &config, &c->gossip, err);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    if (status != KAP_OK && kap_cluster_may_use_any_port(c, "cluster", err)) {
        const struct kap_str bind_address = kap_cluster_find_free_port(arena);
        kap_buf_reset(&c->gossip_address);
        kap_config_advertised_address((struct kap_str){ 0 }, bind_address, c->opts.hostname, &c->gossip_address);
        config.bind = bind_address.p;
        config.advertise = c->gossip_address.p;
        status = kap_gossip_start(kap_loop_uv(c->opts.loop), &config, &c->gossip, err);
    }
    return status == KAP_OK ? KAP_OK : kap_wrap(err, "[cluster] bind-address");
}
