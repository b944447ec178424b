/* Supports two settings of [cluster] that name other servers. cluster_impl.h documents the exported functions.
 *
 * The servers in `join` form a cluster by themselves (protocol/members/member_join.c). kap_cluster_join_setup()
 * supplies the callbacks for that, including the hash that tells whether two servers have the same definition.
 *
 * The addresses in `gossip-join` are meant for observers, such as Serf agents, which gossip without being members. A
 * Kapacitor server there that is no member would send every alert a second time, so kap_cluster_check_observers()
 * checks these addresses by HTTP and reports such servers. */
#include "cluster/membership/cluster_impl.h"

#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/time/duration.h"
#include "cluster/membership/http_client.h"
#include "config/definitions/users.h"
#include "protocol/catalog/outline.h"

#include <jansson.h>

#define CHECK_TIMEOUT_NS (2 * KAP_S) /* Time limit for checking all addresses of gossip-join. */
#define RECHECK_NS (30 * KAP_S)      /* The result for one address is reused for this long. */
/* The time for which periodic checks reuse a result. It is longer because a Serf agent logs each request. */
#define PERIODIC_RECHECK_NS (10 * KAP_MINUTE)

/* --- Comparing definitions --- */

/* Hashes a definition without the fields that differ between two servers that were given the same one, such as its
 * times and earlier versions. Returns 0 for an entry that is to be ignored. */
static uint64_t hash_definition(const struct kap_catalog_entry *e, bool with_status)
{
    static const char *const ignored_fields[] = { "created",   "modified", "last-enabled", "run",
                                                  "reloading", "spread",   "versions",     "file" };
    if (e->kind == KAP_CATALOG_USER && e->id.n && e->id.p[0] == '_')
        return 0; /* These are tokens and sessions, which have random names. */
    if (e->kind == KAP_CATALOG_USER && kap_str_is(e->id, KAP_ANONYMOUS) && kap_catalog_is_provisional(e))
        return 0;
    json_auto_t *json = json_loadb(e->blob.p ? e->blob.p : "", e->blob.n, JSON_DECODE_ANY, NULL);
    if (!json)
        return kap_str_hash(e->blob) | 1;
    for (size_t i = 0; i < KAP_COUNT(ignored_fields) && json_is_object(json); i++)
        json_object_del(json, ignored_fields[i]);
    if (!with_status)
        json_object_del(json, "status");
    char *text = json_dumps(json, JSON_SORT_KEYS | JSON_COMPACT | JSON_ENCODE_ANY);
    const uint64_t hash = kap_str_hash(kap_str(text ? text : "")) | 1;
    free(text);
    return hash;
}

/* Hashes a definition for the check whether two servers may join. The status is left out, because a task that is
 * enabled on either server runs after the join. */
static uint64_t hash_for_join(void *ctx, const struct kap_catalog_entry *e)
{
    (void)ctx;
    return hash_definition(e, false);
}

bool kap_cluster_has_definitions(const struct kap_cluster *c)
{
    return !kap_outline_is_empty(c->catalog, &(struct kap_outline_hasher){ hash_for_join });
}

bool kap_cluster_is_same_definition(const struct kap_catalog_entry *a, const struct kap_catalog_entry *b)
{
    return a->deleted == b->deleted && hash_definition(a, true) == hash_definition(b, true);
}

/* --- Joining --- */

bool kap_cluster_is_gone(void *cluster, const char *member)
{
    struct kap_cluster *c = cluster;
    const struct kap_member_info *m = kap_members_find(c->members, kap_str(member));
    if (!m || kap_rpc_net_is_linked(c->rpc, kap_str(member)))
        return false;
    return kap_life_is_gone(kap_cluster_get_liveness(c, member).life,
                            kap_clock_mono(c->opts.clock) < c->grace_until_ns);
}

static void log_join_event(void *ctx, const char *text, struct kap_str member)
{
    if (kap_cluster_may_log(ctx, text, member))
        kap_log(KAP_LOG_INFO, "cluster", text, kap_kv_n("member", member));
}

void kap_cluster_join_setup(const struct kap_cluster *c, struct kap_members_config *config, struct kap_members_io *io)
{
    const struct kap_config_cluster *cluster = kap_config_section(c->opts.config, "cluster");
    config->join = (struct kap_members_join){ .addresses = cluster->join.v,
                                              .n = cluster->join.n,
                                              .secret = cluster->shared_secret,
                                              .has_ca = c->tls && kap_tls_key(c->tls).n == 0 };
    io->is_gone = kap_cluster_is_gone;
    io->event = log_join_event;
    io->hash_contents = hash_for_join;
}

/* --- Kapacitor servers at the addresses of gossip-join --- */

/* A query on the control loop whether an ID is in the member list. */
struct member_query {
    struct kap_cluster *c;
    struct kap_str id;
    bool is_member;
};

static void find_on_loop(void *arg)
{
    struct member_query *s = arg;
    s->is_member = kap_members_find(s->c->members, s->id) != NULL;
}

/* Requests /health from an address, and stores the member ID and RPC port of the response in `o`. The gossip port of a
 * Kapacitor server responds to that, and a Serf agent does not. The ID is empty if no Kapacitor server responds. */
static void check_address(struct kap_str address, struct kap_observer_check *o)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_http_request rq = { .method = "GET",
                                         .url = kap_str(
                                             kap_arena_printf(arena, "http://%.*s/health", KAP_STR_ARG(address))),
                                         .timeout_ns = CHECK_TIMEOUT_NS / 2 };
    struct kap_http_reply reply;
    kap_http_client_ask_member(&rq, &reply, arena);
    json_auto_t *health = reply.status == 200 ? json_loadb(reply.body.p, reply.body.n, 0, NULL) : NULL;
    const char *name = json_string_value(json_object_get(health, "name"));
    const char *id = json_string_value(json_object_get(health, "member-id"));
    const bool is_kapacitor = name && strcmp(name, "kapacitor") == 0 && id && kap_uuid_valid(kap_str(id));
    o->rpc_port = is_kapacitor ? (int)json_integer_value(json_object_get(health, "rpc-port")) : 0;
    snprintf(o->id, sizeof o->id, "%s", is_kapacitor ? id : "");
}

/* Returns the result for address number `i` of gossip-join. The address is checked again if the cached result is older
 * than `max_age_ns`. */
static struct kap_observer_check get_check_result(struct kap_cluster *c, size_t i, struct kap_str address,
                                                  int64_t max_age_ns)
{
    const int64_t now_ns = kap_clock_mono(c->opts.clock);
    kap_lock(&c->lock);
    struct kap_observer_check o = c->observer_checks[i];
    kap_unlock(&c->lock);
    if (o.at_ns && now_ns - o.at_ns < max_age_ns)
        return o;
    check_address(address, &o);
    o.at_ns = now_ns;
    kap_lock(&c->lock);
    c->observer_checks[i] = o;
    kap_unlock(&c->lock);
    return o;
}

void kap_cluster_check_observers(struct kap_cluster *c, bool is_periodic,
                                 void (*fn)(void *ctx, const char *text, bool may_pass), void *ctx)
{
    const struct kap_config_cluster *config = kap_config_section(c->opts.config, "cluster");
    const int64_t end_ns = kap_clock_mono(c->opts.clock) + CHECK_TIMEOUT_NS;
    for (size_t i = 0; i < config->gossip_join.n && i < KAP_CLUSTER_OBSERVERS_MAX; i++) {
        const struct kap_str address = config->gossip_join.v[i];
        const struct kap_address parts = kap_address_split(address);
        if (!parts.has_port || kap_clock_mono(c->opts.clock) > end_ns)
            continue;
        const struct kap_observer_check o = get_check_result(c, i, address,
                                                             is_periodic ? PERIODIC_RECHECK_NS : RECHECK_NS);
        struct member_query s = { .c = c, .id = kap_str(o.id) };
        if (!o.id[0] || !kap_loop_call(c->opts.loop, find_on_loop, &s) || s.is_member)
            continue;
        KAP_AUTO_FREE char *text = kap_asprintf(
            "%.*s is in [cluster] gossip-join, but is a Kapacitor server and no member of this cluster: both send "
            "every alert; add it with 'kapacitor member add %.*s:%d' or [cluster] join",
            KAP_STR_ARG(address), KAP_STR_ARG(parts.host), o.rpc_port);
        fn(ctx, text, false);
    }
}
