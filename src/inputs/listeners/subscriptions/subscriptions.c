/* Creates and drops the InfluxDB subscriptions that forward writes to this server. subscriptions.h explains the naming
 * and the modes.
 *
 * A sync handles each target, which is one [[influxdb]] section, in turn: it reads the existing subscriptions, has
 * kap_subscribe_plan() compute the changes, and runs the statements in an order that avoids lost or doubled points. To
 * link is to subscribe, and a receiver is a server to which subscriptions send. The coordinator is the living member
 * with the smallest ID. A shadow is a server in shadow mode, which runs beside a production server with a copy of its
 * configuration. */
#include "inputs/listeners/subscriptions/subscriptions.h"

#include "base/containers/map.h"
#include "base/daemon/shadow.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/numbers/uuid.h"
#include "base/threads/lock.h"
#include "base/threads/thread.h"
#include "base/threads/timer.h"
#include "base/time/duration.h"
#include "inputs/listeners/subscriptions/own_host.h"
#include "net/influxdb/subscribe.h"

#define RETRY_MIN_NS INT64_C(1000000000)
#define RETRY_MAX_NS (30 * INT64_C(1000000000))
#define SYNC_NS (60 * INT64_C(1000000000)) /* Default interval between syncs. */
#define MEMBERS_MAX 256
/* Seconds that a stopping shadow may take to drop its subscriptions. */
#define UNLINK_S 5

struct listener { /* The socket of one UDP subscription. */
    char *db, *rp;
    struct kap_udp_socket *socket;
    bool is_used; /* The current sync has found that the socket is still needed. */
    struct listener *next;
};

/* The state of one [[influxdb]] section, which is kept between syncs. */
struct target {
    /* The section's name, and the name of this server's subscriptions there (NULL if it has none). */
    char *name, *subscription;
    /* ID of the cluster in which this server last had other members, or "" if it has been alone since it started. */
    kap_uuid member_of;
    /* The UDP settings with which `listeners` were opened. */
    char *udp_bind;
    int64_t udp_read_buffer, udp_buffer;
    struct listener *listeners;
    /* Number of subscriptions that send to this server. */
    size_t count;
    /* Set of the IDs of removed members whose subscriptions have been handled. It is NULL before the first sync. */
    struct kap_map *removed;
    /* The current configuration has this section enabled. */
    bool is_configured;
    /* Current retry delay, or 0 if the latest sync has succeeded. */
    int64_t retry_ns;
    struct target *next;
};

struct kap_subscriptions {
    struct kap_subscriptions_options opt;
    struct kap_timer timer;
    _Atomic size_t count;
    kap_mutex sync_lock; /* Serializes the syncs, and protects the fields below. */
    struct kap_influxdb *client;
    const struct kap_config *config; /* The configuration that `client` uses. */
    struct target *targets;
};

/* --- The membership during a sync --- */

/* One sync, with a snapshot of the cluster's members taken at its start. */
struct sync_round {
    struct kap_subscriptions *s;
    struct kap_arena *arena;
    kap_uuid cluster_id, server_id;
    struct kap_subscriptions_member members[MEMBERS_MAX]; /* This server is the first element. */
    size_t nmembers;
    bool is_coordinator; /* This server is the coordinator, and maintains what the members share. */
};

static void add_member(void *ctx, const struct kap_subscriptions_member *m)
{
    struct sync_round *l = ctx;
    if (l->nmembers == MEMBERS_MAX)
        return;
    l->members[l->nmembers++] = (struct kap_subscriptions_member){
        .id = kap_arena_str(l->arena, m->id), .api_address = kap_arena_str(l->arena, m->api_address), .alive = m->alive
    };
}

static bool is_member(const struct sync_round *l, struct kap_str id)
{
    for (size_t i = 0; i < l->nmembers; i++)
        if (kap_str_eq(l->members[i].id, id))
            return true;
    return false;
}

static void put_self_first(struct sync_round *l)
{
    for (size_t i = 1; i < l->nmembers; i++)
        if (kap_str_is(l->members[i].id, l->server_id)) {
            const struct kap_subscriptions_member self = l->members[i];
            l->members[i] = l->members[0];
            l->members[0] = self;
        }
}

/* Reads the IDs and the members, and determines whether this server is the coordinator. */
static void read_membership(struct sync_round *l)
{
    const struct kap_subscriptions_options *o = &l->s->opt;
    o->ids(o->ctx, l->cluster_id, l->server_id);
    o->members(o->ctx, add_member, l);
    put_self_first(l);
    l->is_coordinator = true;
    for (size_t i = 1; i < l->nmembers; i++)
        if (l->members[i].alive && kap_str_cmp(l->members[i].id, l->members[0].id) < 0)
            l->is_coordinator = false;
}

/* --- UDP --- */

static struct listener *find_listener(const struct target *t, struct kap_str db, struct kap_str rp)
{
    for (struct listener *l = t->listeners; l; l = l->next)
        if (kap_str_is(db, l->db) && kap_str_is(rp, l->rp))
            return l;
    return NULL;
}

static void close_listener(struct kap_subscriptions *s, struct listener **at)
{
    struct listener *l = *at;
    *at = l->next;
    kap_udp_close(s->opt.udp, l->socket);
    kap_free(l->db);
    kap_free(l->rp);
    kap_free(l);
}

static void close_listeners(struct kap_subscriptions *s, struct target *t, bool unused_only)
{
    for (struct listener **at = &t->listeners; *at;) {
        if (unused_only && (*at)->is_used)
            at = &(*at)->next;
        else
            close_listener(s, at);
    }
}

/* Opens the socket for the database and policy of `sub` unless it exists, marks it as used, and stores its port in
 * `*ret_port`. `port` is the required port, or 0 for any. */
static enum kap_status ensure_listener(struct kap_subscriptions *s, struct target *t,
                                       const struct kap_config_influxdb *c, const struct kap_subscription *sub,
                                       int port, int *ret_port, struct kap_error *err)
{
    struct listener *l = find_listener(t, sub->db, sub->rp);
    if (l && port && kap_udp_port(l->socket) != port)
        return kap_fail(err, KAP_EEXIST, "another port listens already");
    if (!l) {
        KAP_AUTO_FREE char *bind = kap_asprintf("%.*s:%d", KAP_STR_ARG(c->udp_bind), port);
        const struct kap_udp_options o = { .bind = kap_str(bind),
                                           .db = sub->db,
                                           .rp = sub->rp,
                                           .read_buffer_bytes = c->udp_read_buffer,
                                           .buffer = c->udp_buffer,
                                           .is_subscription = true };
        struct kap_udp_socket *socket;
        KAP_TRY(kap_udp_open(s->opt.udp, &o, &socket, err));
        l = KAP_NEW(struct listener);
        *l = (struct listener){ kap_strndup(sub->db.p, sub->db.n), kap_strndup(sub->rp.p, sub->rp.n), socket, true,
                                t->listeners };
        t->listeners = l;
        kap_log(KAP_LOG_INFO, "influxdb", "started UDP listener", kap_kv_n("db", sub->db), kap_kv_n("rp", sub->rp),
                kap_kv_i("port", kap_udp_port(socket)));
    }
    l->is_used = true;
    *ret_port = kap_udp_port(l->socket);
    return KAP_OK;
}

/* --- Syncing one InfluxDB --- */

/* The state for syncing one target. */
struct target_sync {
    const struct sync_round *round;
    struct target *target;
    const struct kap_config_influxdb *section;
    struct kap_subscribe_options options;
    /* The servers whose subscriptions are planned, beginning with this one. */
    struct kap_subscribe_receiver receivers[MEMBERS_MAX];
    /* Names of obsolete subscriptions, which are to be dropped. */
    struct kap_str *obsolete;
    /* The coordinator maintains the subscriptions of all members. */
    bool is_shared;
    /* This sync has already changed a subscription. */
    bool has_changed;
    /* The tokens that are in use, one per line. */
    struct kap_buf tokens;
    /* The tokens that were valid before the subscriptions were read. Only these may be revoked, because a member that
     * takes over as the coordinator may have created a subscription since. */
    struct kap_str *granted;
    size_t ngranted;
};

static bool is_listed(const struct kap_config_pairs *pairs, struct kap_str db, struct kap_str rp)
{
    for (size_t i = 0; i < pairs->n; i++) {
        if (!kap_str_eq(pairs->v[i].key, db))
            continue;
        for (size_t k = 0; k < pairs->v[i].values.n; k++)
            if (kap_str_eq(pairs->v[i].values.v[k], rp))
                return true;
    }
    return false;
}

/* Returns whether the configuration asks for a subscription to that database and retention policy. */
static bool should_subscribe(void *ctx, struct kap_str db, struct kap_str rp)
{
    const struct kap_config_influxdb *c = ((const struct target_sync *)ctx)->section;
    return (c->subscriptions.n == 0 || is_listed(&c->subscriptions, db, rp)) &&
           !is_listed(&c->excluded_subscriptions, db, rp);
}

static bool is_udp(const struct kap_config_influxdb *c)
{
    return kap_str_is(c->subscription_protocol, "udp");
}

/* Finds the host under which InfluxDB reaches this server: kapacitor-hostname, or else the host of the API address
 * that it advertises to other members, or else its host name. Only the first may be "localhost" for a remote InfluxDB.
 */
static enum kap_status find_own_host(const struct sync_round *round, const struct kap_config_influxdb *c,
                                     struct kap_str *ret, struct kap_error *err)
{
    const struct kap_subscriptions_options *o = &round->s->opt;
    const struct kap_str advertised = round->nmembers ? round->members[0].api_address : KAP_STR("");
    const struct kap_address a = kap_address_split(advertised);
    const struct kap_config_http *http = kap_config_section(round->s->config, "http");
    *ret = c->kapacitor_hostname.n ? c->kapacitor_hostname : a.has_port ? a.host : o->hostname;
    if (c->kapacitor_hostname.n)
        return KAP_OK;
    return kap_subscriptions_replace_loopback(c, is_udp(c) ? c->udp_bind : http->bind_address, round->arena, ret, err);
}

static int64_t get_own_port(const struct sync_round *round, const struct kap_config_influxdb *c)
{
    const struct kap_str advertised = round->nmembers ? round->members[0].api_address : KAP_STR("");
    const int port = kap_address_read_port(advertised);
    /* A shadow ignores the configured port, which belongs to the server whose configuration it has copied. */
    if (c->http_port && !kap_is_shadow())
        return c->http_port;
    return port > 0 ? port : round->s->opt.http_port;
}

static struct kap_str make_subscription_name(const struct sync_round *round, struct kap_str id)
{
    return kap_str(kap_arena_printf(round->arena, "kapacitor-%.*s", KAP_STR_ARG(id)));
}

/* Returns whether a receiver with that address is listed already. If two members advertise the same address, a
 * subscription for each would send every point there twice. */
static bool is_receiver(const struct target_sync *l, struct kap_str host)
{
    for (size_t i = 0; i < l->options.nreceivers; i++)
        if (kap_str_eq(l->receivers[i].host, host))
            return true;
    return false;
}

/* Fills in the receivers and the options for kap_subscribe_plan(). `host` is that of find_own_host(). */
static void set_plan_options(struct target_sync *l, struct kap_str host)
{
    const struct sync_round *round = l->round;
    const struct kap_subscriptions_options *so = &round->s->opt;
    const struct kap_config_influxdb *c = l->section;
    if (round->nmembers > 1)
        memcpy(l->target->member_of, round->cluster_id, sizeof l->target->member_of);
    /* The last remaining member of a cluster does not count as alone. Its subscriptions would be renamed, and points
     * would be lost meanwhile. */
    const bool alone = strcmp(l->target->member_of, round->cluster_id) != 0,
               by_cluster = kap_str_is(c->subscription_mode, "cluster");
    l->is_shared = by_cluster && !alone && !is_udp(c);
    l->options = (struct kap_subscribe_options){
        .protocol = c->subscription_protocol.n ? c->subscription_protocol : KAP_STR("http"),
        .receivers = l->receivers,
        .path = c->subscription_path,
        .host = host,
        .token_prefix = so->tokens && !is_udp(c) ? kap_str(l->target->name) : (struct kap_str){ 0 },
        .is_wanted = should_subscribe,
        .ctx = l,
    };
    l->receivers[l->options.nreceivers++] = (struct kap_subscribe_receiver){
        .name = make_subscription_name(round, kap_str(by_cluster && alone ? round->cluster_id : round->server_id)),
        .host = l->is_shared ? round->members[0].api_address
                             : kap_str(kap_arena_printf(round->arena, "%.*s:%lld", KAP_STR_ARG(host),
                                                        (long long)get_own_port(round, c)))
    };
    for (size_t i = 1; l->is_shared && i < round->nmembers; i++)
        if (!is_receiver(l, round->members[i].api_address))
            l->receivers[l->options.nreceivers++] = (struct kap_subscribe_receiver){
                .name = make_subscription_name(round, round->members[i].id), .host = round->members[i].api_address
            };
}

/* Returns whether the subscriptions of the server `id` are to be dropped because it was removed from the cluster. With
 * subscription-mode "server", it may keep running alone and subscribe again under the same name. So this is true only
 * once for each removal and, unless subscriptions are shared, not for a removal from before the first sync. */
static bool should_drop_removed(const struct target_sync *l, struct kap_str id, bool is_first_sync)
{
    const struct kap_subscriptions_options *so = &l->round->s->opt;
    static char seen;
    if (is_member(l->round, id)) {
        kap_map_del(l->target->removed, id);
        return false;
    }
    if (!so->is_removed(so->ctx, id) || kap_map_put(l->target->removed, id, &seen))
        return false;
    return l->is_shared || !is_first_sync;
}

/* Lists the obsolete subscriptions, if this server is the coordinator. They are those of removed members and, in a
 * cluster with several members, those named after the cluster. These date from when it was a single server, or had one
 * set of subscriptions for all members. */
static void find_obsolete(struct target_sync *l, const struct kap_subscribed *existing)
{
    const bool is_first_sync = !l->target->removed;
    if (!l->target->removed)
        l->target->removed = kap_map_new();
    l->obsolete = KAP_ARENA_ARRAY(l->round->arena, struct kap_str, existing->n + 1);
    l->options.obsolete = l->obsolete;
    if (!l->round->is_coordinator)
        return;
    /* The IDs found so far, one per line. An ID recurs for each retention policy, but should_drop_removed() is true
     * only once. */
    KAP_AUTO_BUF struct kap_buf removed = { 0 };
    for (size_t i = 0; i < existing->n; i++) {
        struct kap_str id;
        if (!kap_subscribe_parse_name(existing->v[i].name, &id))
            continue;
        const bool of_cluster = l->round->nmembers > 1 && kap_str_is(id, l->round->cluster_id);
        if (of_cluster || (removed.n && memmem(removed.p, removed.n, id.p, id.n)) ||
            should_drop_removed(l, id, is_first_sync)) {
            l->obsolete[l->options.nobsolete++] = existing->v[i].name;
            kap_buf_add(&removed, id);
            kap_buf_addc(&removed, '\n');
        }
    }
}

static enum kap_status run_statement(const struct target_sync *l, const struct kap_buf *text, struct kap_error *err)
{
    return kap_influxdb_run_statement(l->round->s->client, kap_str(l->target->name), kap_buf_str(text), NULL, err);
}

static enum kap_status drop_subscription(struct target_sync *l, const struct kap_subscription *sub,
                                         struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_subscribe_add_drop(sub, &text);
    kap_log(KAP_LOG_INFO, "influxdb", "unlinking subscription", kap_kv_s("cluster", l->target->name),
            kap_kv_n("name", sub->name), kap_kv_n("db", sub->db), kap_kv_n("rp", sub->rp));
    l->has_changed = true;
    const enum kap_status st = run_statement(l, &text, err);
    /* The policy or database may have been deleted, with its subscriptions, since they were read. */
    return st == KAP_EIO && err && strstr(err->msg, "not found") ? KAP_OK : st;
}

/* Creates and grants a token for a new subscription, if tokens are required. */
static enum kap_status new_token(struct target_sync *l, const struct kap_subscription *sub, struct kap_buf *token,
                                 struct kap_error *err)
{
    const struct kap_subscription_tokens *tokens = l->round->s->opt.tokens;
    if (!l->options.token_prefix.p)
        return KAP_OK;
    kap_subscribe_new_token(l->options.token_prefix, token);
    kap_buf_addf(&l->tokens, "%s\n", token->p);
    return tokens->grant(tokens->ctx, kap_buf_str(token), sub->db, sub->rp, err);
}

/* Creates a planned subscription, after opening its UDP socket or granting its token. */
static enum kap_status create_subscription(struct target_sync *l, const struct kap_subscription *planned,
                                           const struct kap_subscribe_receiver *receiver, struct kap_error *err)
{
    struct kap_arena *arena = l->round->arena;
    struct kap_subscription sub = *planned;
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    sub.destinations = KAP_ARENA_ARRAY(arena, struct kap_str, 1);
    sub.ndestinations = 1;
    if (is_udp(l->section)) {
        int port;
        KAP_TRY(ensure_listener(l->round->s, l->target, l->section, &sub, 0, &port, err));
        sub.destinations[0] = kap_str(kap_arena_printf(arena, "udp://%.*s:%d", KAP_STR_ARG(l->options.host), port));
    } else {
        KAP_TRY(new_token(l, &sub, &token, err));
        KAP_AUTO_BUF struct kap_buf url = { 0 };
        kap_subscribe_add_url(&l->options, receiver->host, kap_buf_str(&token), &url);
        sub.destinations[0] = kap_arena_str(arena, kap_buf_str(&url));
    }
    kap_subscribe_add_create(&sub, &text);
    kap_log(KAP_LOG_INFO, "influxdb", "linking subscription", kap_kv_s("cluster", l->target->name),
            kap_kv_n("name", sub.name), kap_kv_n("db", sub.db), kap_kv_n("rp", sub.rp));
    if (run_statement(l, &text, err) != KAP_OK)
        return kap_wrap(err, "creating sub %.*s for db \"%.*s\" and rp \"%.*s\"", KAP_STR_ARG(sub.name),
                        KAP_STR_ARG(sub.db), KAP_STR_ARG(sub.rp));
    return KAP_OK;
}

/* Grants an unknown token that InfluxDB already sends, and returns whether that has worked. The former coordinator may
 * have granted it a moment ago, and replacing the subscription would lose points. This gives nobody new rights, since
 * whoever may create subscriptions may also read our tokens there. */
static bool adopt_token(const struct target_sync *l, struct kap_str token, const struct kap_subscription *sub)
{
    const struct kap_subscription_tokens *tokens = l->round->s->opt.tokens;
    for (size_t i = 0; i < l->ngranted; i++)
        if (kap_str_eq(l->granted[i], token))
            return false;
    return tokens->grant(tokens->ctx, token, sub->db, sub->rp, NULL) == KAP_OK;
}

/* Returns whether an existing subscription can still deliver, and if so marks its socket or token as in use. It cannot
 * if another program has taken its UDP port, or if its token is for another database. */
static bool is_usable(struct target_sync *l, const struct kap_subscription *sub)
{
    int port = 0;
    if (is_udp(l->section))
        return ensure_listener(l->round->s, l->target, l->section, sub, kap_subscribe_udp_port(sub->destinations[0]),
                               &port, NULL) == KAP_OK;
    if (!l->options.token_prefix.p)
        return true;
    const struct kap_subscription_tokens *tokens = l->round->s->opt.tokens;
    const struct kap_str token = kap_subscribe_find_token(sub->destinations[0]);
    if (!tokens->is_valid(tokens->ctx, token, sub->db) && !adopt_token(l, token, sub))
        return false;
    kap_buf_addf(&l->tokens, "%.*s\n", KAP_STR_ARG(token));
    return true;
}

static bool is_token_in_use(const struct kap_buf *lines, struct kap_str token)
{
    for (const char *at = lines->p; at && (at = memmem(at, lines->n - (size_t)(at - lines->p), token.p, token.n)); at++)
        if ((at == lines->p || at[-1] == '\n') && at[token.n] == '\n')
            return true;
    return false;
}

/* Revokes the target's tokens that no subscription uses. */
static void revoke_unused_tokens(const struct target_sync *l)
{
    const struct kap_subscription_tokens *tokens = l->round->s->opt.tokens;
    const struct kap_str *v = l->granted;
    struct kap_error err;
    if (!l->options.token_prefix.p || !l->round->is_coordinator || (l->round->nmembers > 1 && !l->is_shared))
        /* Only a server that maintains all subscriptions may revoke. The list of tokens is shared, and does not say
         * which member owns one. */
        return;
    for (size_t i = 0; i < l->ngranted; i++) {
        if (!kap_subscribe_is_token_for(v[i], kap_str(l->target->name)) || is_token_in_use(&l->tokens, v[i]))
            continue;
        if (tokens->revoke(tokens->ctx, v[i], &err) != KAP_OK)
            kap_log(KAP_LOG_ERROR, "influxdb", "failed to revoke a subscription's token", kap_kv_s("err", err.msg));
    }
}

/* Pauses so that InfluxDB can reload its subscriptions. It reloads them when one changes, but misses changes during the
 * reload, and identifies them by name. Without a pause, a subscription that is dropped and created again would still
 * send to its old address, and the last of several changes might have no effect. */
static void wait_for_influxdb_reload(void)
{
    kap_sleep(200 * KAP_MS);
}

/* One CREATE or DROP statement for InfluxDB. The phases run in the order of the enum. */
struct step {
    const struct kap_subscribe_action *action;
    enum { CREATE_FIRST, DROP, CREATE, PHASES } phase;
};

/* Returns whether one of the steps drops a subscription with the name of `sub`. */
static bool is_dropped(const struct step *steps, size_t n, const struct kap_subscription *sub)
{
    for (size_t i = 0; i < n; i++)
        if (steps[i].phase == DROP && kap_str_eq(steps[i].action->subscription->name, sub->name))
            return true;
    return false;
}

/* Returns false only if `host` is the API address of another member that is not alive. */
static bool is_host_alive(const struct sync_round *round, struct kap_str host)
{
    for (size_t i = 0; i < round->nmembers; i++)
        if (kap_str_eq(round->members[i].api_address, host))
            return i == 0 || round->members[i].alive;
    return true;
}

/* Returns whether the two actions replace a subscription by one with another name, for a member that is not alive. */
static bool renames_for_absent_member(const struct target_sync *l, const struct kap_subscribe_action *added,
                                      const struct kap_subscribe_action *dropped)
{
    const struct kap_subscription *old = dropped->subscription, *next = added->subscription;
    if (added->kind != KAP_SUBSCRIBE_CREATE || dropped->kind != KAP_SUBSCRIBE_DROP || old->ndestinations != 1)
        return false;
    const struct kap_str host = added->receiver->host, url = old->destinations[0];
    return !kap_str_eq(old->name, next->name) && kap_str_eq(old->db, next->db) && kap_str_eq(old->rp, next->rp) &&
           memmem(url.p, url.n, host.p, host.n) && !is_host_alive(l->round, host);
}

/* Returns whether the action `a` must be postponed until a joining member is alive. A server that is being added is
 * already listed while it still runs alone, and must keep its old subscription until then. With two subscriptions it
 * would count each point twice, and resubmit both to the cluster. */
static bool must_wait_for_member(const struct target_sync *l, const struct kap_subscribe_action *actions, size_t n,
                                 const struct kap_subscribe_action *a)
{
    for (size_t i = 0; i < n && a->kind != KAP_SUBSCRIBE_KEEP; i++)
        if (renames_for_absent_member(l, a, &actions[i]) || renames_for_absent_member(l, &actions[i], a))
            return true;
    return false;
}

/* Converts the actions to steps, and returns their number. A subscription that is to be kept but is unusable is dropped
 * and created again.
 *
 * A cluster deduplicates points, so there new subscriptions are created before old ones are dropped, and no point is
 * lost. A single server drops first, because it would count the points of the overlap twice. */
static size_t plan_steps(struct target_sync *l, const struct kap_subscribe_action *actions, size_t n, struct step *ret)
{
    size_t nsteps = 0;
    for (const struct kap_subscribe_action *a = actions; a < actions + n; a++) {
        if ((a->kind == KAP_SUBSCRIBE_KEEP && is_usable(l, a->subscription)) || must_wait_for_member(l, actions, n, a))
            continue;
        if (a->kind != KAP_SUBSCRIBE_CREATE)
            ret[nsteps++] = (struct step){ a, DROP };
        if (a->kind != KAP_SUBSCRIBE_DROP)
            ret[nsteps++] = (struct step){ a, CREATE };
    }
    for (size_t i = 0; i < nsteps && l->round->nmembers > 1; i++)
        if (ret[i].phase == CREATE && !is_dropped(ret, nsteps, ret[i].action->subscription))
            ret[i].phase = CREATE_FIRST;
    return nsteps;
}

/* Runs the steps of one phase. After an earlier change, it pauses for InfluxDB before the first step and before the
 * last. */
static enum kap_status run_phase(struct target_sync *l, const struct step *steps, size_t n, unsigned phase,
                                 struct kap_error *err)
{
    size_t left = 0;
    for (size_t i = 0; i < n; i++)
        left += steps[i].phase == phase;
    const size_t all = left;
    for (const struct step *s = steps; s < steps + n; s++) {
        if (s->phase != phase)
            continue;
        if (l->has_changed && (left == all || left == 1))
            wait_for_influxdb_reload();
        left--;
        KAP_TRY(phase == DROP ? drop_subscription(l, s->action->subscription, err)
                              : create_subscription(l, s->action->subscription, s->action->receiver, err));
        l->has_changed = true;
    }
    return KAP_OK;
}

static enum kap_status apply_actions(struct target_sync *l, const struct kap_subscribe_action *actions, size_t n,
                                     struct kap_error *err)
{
    struct step *steps = KAP_ARENA_ARRAY(l->round->arena, struct step, 2 * n + 1);
    const size_t nsteps = plan_steps(l, actions, n, steps);
    for (unsigned phase = 0; phase < PHASES; phase++)
        KAP_TRY(run_phase(l, steps, nsteps, phase, err));
    return KAP_OK;
}

/* Fails if the plan would drop a subscription with another name than this server's. A shadow must drop only its own,
 * even if one of another server sends to its address. */
static enum kap_status check_drops_only_own(const struct target_sync *l, const struct kap_subscribe_action *actions,
                                            size_t n, struct kap_error *err)
{
    for (size_t i = 0; i < n; i++) {
        const struct kap_subscription *sub = actions[i].subscription;
        if (actions[i].kind == KAP_SUBSCRIBE_DROP && !kap_str_eq(sub->name, l->receivers[0].name))
            return kap_fail(err, KAP_ESTATE,
                            "the subscription %.*s of another server sends to %.*s, the address of this one: set "
                            "hostname and [http] bind-address",
                            KAP_STR_ARG(sub->name), KAP_STR_ARG(l->receivers[0].host));
    }
    return KAP_OK;
}

/* Plans and applies the changes for one target, and then releases the sockets and tokens that are no longer used. */
static enum kap_status update_subscriptions(struct target_sync *l, const struct kap_subscribed *existing,
                                            struct kap_error *err)
{
    struct kap_subscribe_action *actions;
    size_t n, count = 0;
    for (struct listener *k = l->target->listeners; k; k = k->next)
        k->is_used = false;
    find_obsolete(l, existing);
    kap_subscribe_plan(existing, &l->options, l->round->arena, &actions, &n);
    if (kap_is_shadow())
        KAP_TRY(check_drops_only_own(l, actions, n, err));
    for (size_t i = 0; i < n; i++)
        count += actions[i].receiver == l->receivers; /* The first receiver is this server. */
    if (!l->is_shared || l->round->is_coordinator)
        KAP_TRY(apply_actions(l, actions, n, err));
    close_listeners(l->round->s, l->target, true);
    l->target->count = count;
    revoke_unused_tokens(l);
    return KAP_OK;
}

/* Drops all subscriptions with that name. If `mine_only` is set, keeps those with several destinations, which also
 * serve other servers. */
static enum kap_status drop_by_name(struct target_sync *l, struct kap_str name, bool mine_only, struct kap_error *err)
{
    struct kap_subscribed existing;
    KAP_TRY(kap_subscribe_read(l->round->s->client, kap_str(l->target->name), l->round->arena, &existing, err));
    for (size_t i = 0; i < existing.n; i++)
        if (kap_str_eq(existing.v[i].name, name) && (!mine_only || existing.v[i].ndestinations <= 1))
            KAP_TRY(drop_subscription(l, &existing.v[i], err));
    return KAP_OK;
}

static void set_subscription_name(struct target *t, struct kap_str name)
{
    kap_free(t->subscription);
    t->subscription = name.p ? kap_strndup(name.p, name.n) : NULL;
}

/* Closes the target's sockets if its UDP settings have changed, so that they are opened again with the new ones. */
static void check_sockets(struct kap_subscriptions *s, struct target *t, const struct kap_config_influxdb *c)
{
    if (t->udp_bind && kap_str_is(c->udp_bind, t->udp_bind) && t->udp_read_buffer == c->udp_read_buffer &&
        t->udp_buffer == c->udp_buffer)
        return;
    close_listeners(s, t, false);
    kap_free(t->udp_bind);
    t->udp_bind = kap_strndup(c->udp_bind.p, c->udp_bind.n);
    t->udp_read_buffer = c->udp_read_buffer;
    t->udp_buffer = c->udp_buffer;
}

/* Syncs the subscriptions at one InfluxDB, or drops them if its section disables subscriptions. */
static enum kap_status sync_target(const struct sync_round *round, struct target *t,
                                   const struct kap_config_influxdb *c, struct kap_error *err)
{
    struct target_sync *l = KAP_ARENA_NEW(round->arena, struct target_sync);
    struct kap_subscribed existing;
    *l = (struct target_sync){ .round = round, .target = t, .section = c };
    if (c->disable_subscriptions) {
        if (t->subscription)
            KAP_TRY(drop_by_name(l, kap_str(t->subscription), false, err));
        set_subscription_name(t, (struct kap_str){ 0 });
        close_listeners(round->s, t, false);
        t->count = 0;
        return KAP_OK;
    }
    struct kap_str host;
    KAP_TRY(find_own_host(round, c, &host, err));
    set_plan_options(l, host);
    check_sockets(round->s, t, c);
    /* If this server's subscription name has changed, drop the old subscriptions. In a cluster, those named after the
     * cluster are left to the coordinator (see find_obsolete()). */
    if (t->subscription && !kap_str_is(l->receivers[0].name, t->subscription) &&
        !(round->nmembers > 1 &&
          kap_str_is(make_subscription_name(round, kap_str(round->cluster_id)), t->subscription)))
        KAP_TRY(drop_by_name(l, kap_str(t->subscription), true, err));
    const struct kap_subscription_tokens *tokens = round->s->opt.tokens;
    if (l->options.token_prefix.p)
        tokens->list(tokens->ctx, round->arena, &l->granted, &l->ngranted);
    enum kap_status st = kap_subscribe_read(round->s->client, kap_str(t->name), round->arena, &existing, err);
    if (st == KAP_OK) {
        set_subscription_name(t, l->receivers[0].name);
        st = update_subscriptions(l, &existing, err);
    }
    kap_buf_done(&l->tokens);
    return st;
}

/* --- Syncing all InfluxDBs --- */

static struct target *find_or_add_target(struct kap_subscriptions *s, struct kap_str name)
{
    for (struct target *t = s->targets; t; t = t->next)
        if (kap_str_is(name, t->name))
            return t;
    struct target *t = KAP_NEW(struct target);
    t->name = kap_strndup(name.p, name.n);
    t->next = s->targets;
    s->targets = t;
    return t;
}

static void free_target(struct kap_subscriptions *s, struct target **at)
{
    struct target *t = *at;
    *at = t->next;
    close_listeners(s, t, false);
    kap_free(t->name);
    kap_free(t->subscription);
    kap_free(t->udp_bind);
    kap_map_free(t->removed);
    kap_free(t);
}

/* Drops the subscriptions of the targets that are no longer configured, and frees these targets. It must run before the
 * client gets the new configuration, in which it could no longer reach them. */
static void remove_unconfigured_targets(const struct sync_round *round)
{
    struct kap_subscriptions *s = round->s;
    for (struct target **at = &s->targets; *at;) {
        struct target *t = *at;
        if (t->is_configured) {
            at = &t->next;
            continue;
        }
        struct target_sync l = { .round = round, .target = t };
        struct kap_error err;
        if (t->subscription && drop_by_name(&l, kap_str(t->subscription), false, &err) != KAP_OK)
            kap_log(KAP_LOG_ERROR, "influxdb", "failed to unlink subscriptions for cluster",
                    kap_kv_s("cluster", t->name), kap_kv_s("err", err.msg));
        free_target(s, at);
    }
}

/* Adjusts the targets and the client if the configuration has changed. */
static void apply_config(const struct sync_round *round, const struct kap_config *config)
{
    struct kap_subscriptions *s = round->s;
    size_t n;
    const struct kap_config_influxdb *sections = kap_config_elements(config, "influxdb", &n);
    if (s->config == config)
        return;
    for (struct target *t = s->targets; t; t = t->next)
        t->is_configured = false;
    for (size_t i = 0; i < n; i++)
        if (sections[i].enabled)
            find_or_add_target(s, sections[i].name)->is_configured = true;
    remove_unconfigured_targets(round);
    s->opt.client_change(s->opt.ctx, s->client, config);
    s->config = config;
}

static void update_total_count(struct kap_subscriptions *s)
{
    size_t count = 0;
    for (const struct target *t = s->targets; t; t = t->next)
        count += t->count;
    s->count = count;
}

/* Syncs all targets, and stores the delay until the next sync in `*ret_wait_ns`. `err` receives the first error.
 * Repeated failures of a target are logged only at debug level. */
static enum kap_status sync_all(struct kap_subscriptions *s, int64_t *ret_wait_ns, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct sync_round *l = KAP_ARENA_NEW(arena, struct sync_round);
    *l = (struct sync_round){ .s = s, .arena = arena };
    enum kap_status first = KAP_OK;
    size_t n;
    *ret_wait_ns = INT64_MAX;
    kap_lock(&s->sync_lock);
    read_membership(l);
    apply_config(l, s->opt.config(s->opt.ctx));
    const struct kap_config_influxdb *sections = kap_config_elements(s->config, "influxdb", &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_config_influxdb *c = &sections[i];
        struct kap_error why;
        if (!c->enabled)
            continue;
        struct target *t = find_or_add_target(s, c->name);
        const enum kap_status st = sync_target(l, t, c, &why);
        const bool failed_before = t->retry_ns > 0;
        t->retry_ns = st == KAP_OK ? 0 : KAP_MIN(KAP_MAX(2 * t->retry_ns, RETRY_MIN_NS), RETRY_MAX_NS);
        if (st == KAP_OK && failed_before)
            kap_log(KAP_LOG_INFO, "influxdb", "subscriptions work again", kap_kv_s("cluster", t->name));
        if (st == KAP_OK && c->disable_subscriptions)
            continue;
        const int64_t interval_ns = c->subscriptions_sync_interval_ns > 0 ? c->subscriptions_sync_interval_ns : SYNC_NS;
        *ret_wait_ns = KAP_MIN(*ret_wait_ns, st == KAP_OK ? interval_ns : t->retry_ns);
        if (st == KAP_OK)
            continue;
        kap_wrap(&why, "linking cluster %s", t->name);
        kap_log(failed_before ? KAP_LOG_DEBUG : KAP_LOG_ERROR, "influxdb", "failed to link subscriptions, retrying...",
                kap_kv_s("err", why.msg));
        if (first == KAP_OK && err)
            *err = why;
        first = st;
    }
    update_total_count(s);
    kap_unlock(&s->sync_lock);
    return first;
}

/* --- Setup and shutdown --- */

/* Drops all subscriptions of this server. A shadow does so when it stops, because it will not be started again. */
static void drop_all_subscriptions(struct kap_subscriptions *s)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct sync_round *l = KAP_ARENA_NEW(arena, struct sync_round);
    *l = (struct sync_round){ .s = s, .arena = arena };
    kap_lock(&s->sync_lock);
    read_membership(l);
    for (struct target *t = s->targets; t; t = t->next)
        t->is_configured = false;
    remove_unconfigured_targets(l);
    kap_unlock(&s->sync_lock);
}

static int64_t on_sync_timer(void *ctx)
{
    int64_t wait_ns;
    (void)sync_all(ctx, &wait_ns, NULL);
    return wait_ns;
}

enum kap_status kap_subscriptions_new(const struct kap_subscriptions_options *options, struct kap_subscriptions **ret,
                                      struct kap_error *err)
{
    struct kap_subscriptions *s = KAP_NEW(struct kap_subscriptions);
    s->opt = *options;
    kap_mutex_init(&s->sync_lock, "listeners/subscriptions");
    s->client = s->opt.client_new(s->opt.ctx, s->opt.config(s->opt.ctx));
    kap_timer_start(&s->timer, "subscriptions", on_sync_timer, s, 0);
    *ret = s;
    return KAP_OK;
}

static int64_t cancel_requests(void *ctx)
{
    kap_influxdb_cancel(((struct kap_subscriptions *)ctx)->client);
    return KAP_TIMER_IDLE;
}

/* The `deadline` timer cancels the requests to InfluxDB: normally at once, but for a shadow only after it has had
 * UNLINK_S seconds to drop its subscriptions. */
void kap_subscriptions_stop(struct kap_subscriptions *s)
{
    struct kap_timer deadline;
    kap_timer_start(&deadline, "subscriptions", cancel_requests, s, kap_is_shadow() ? UNLINK_S * KAP_S : 0);
    if (kap_timer_stop(&s->timer) && kap_is_shadow())
        drop_all_subscriptions(s);
    kap_timer_stop(&deadline);
    kap_influxdb_cancel(s->client);
}

void kap_subscriptions_free(struct kap_subscriptions *s)
{
    if (!s)
        return;
    kap_subscriptions_stop(s);
    while (s->targets)
        free_target(s, &s->targets);
    kap_influxdb_free(s->client);
    kap_mutex_destroy(&s->sync_lock);
    kap_free(s);
}

void kap_subscriptions_sync_soon(struct kap_subscriptions *s)
{
    kap_timer_within(&s->timer, 0);
}

enum kap_status kap_subscriptions_sync(struct kap_subscriptions *s, struct kap_error *err)
{
    int64_t wait_ns;
    return sync_all(s, &wait_ns, err);
}

size_t kap_subscriptions_count(struct kap_subscriptions *s)
{
    return s->count;
}
