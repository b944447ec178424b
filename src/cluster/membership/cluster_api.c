/* Implements part of cluster_api.h: the operator's commands that add and remove members, the member list, and the
 * cluster's statistics. These functions are called on other threads, but the cluster's state belongs to the control
 * loop. So each puts its arguments and results into a small struct, and runs a function named .._on_loop there.
 * kap_cluster_command_finished() and kap_cluster_get_member_status() (cluster_impl.h) run on that loop themselves. */
#include "cluster/membership/cluster_impl.h"
#include "base/network/address.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/daemon/shadow.h"
#include "cluster/membership/http_client.h"
#include <jansson.h>
#include <stdio.h>

/* --- Commands of operators --- */

/* An add or remove in progress. It is on the stack of the thread that waits for it. */
struct kap_cluster_command {
    struct kap_cluster *c;
    /* `argument` is the RPC address for an add, and the member ID for a remove. The other two are only for an add. */
    struct kap_str argument, fingerprint, join_token;
    bool is_remove;
    /* Receives the ID of the member that was added or removed. */
    kap_uuid member;
    /* Identifies the command in kap_cluster_command_finished(). */
    uint64_t token;
    /* Set under the cluster's lock, together with the results. */
    bool is_finished;
    enum kap_status status;
    struct kap_error *err;
    struct kap_cluster_command *next;
};

void kap_cluster_command_finished(void *ctx, uint64_t token, enum kap_status status, struct kap_str member,
                                  const struct kap_error *err)
{
    struct kap_cluster *c = ctx;
    for (struct kap_cluster_command **at = &c->commands; *at; at = &(*at)->next) {
        struct kap_cluster_command *cmd = *at;
        if (cmd->token != token)
            continue;
        *at = cmd->next;
        kap_lock(&c->lock);
        if (err && cmd->err)
            *cmd->err = *err;
        cmd->status = status;
        snprintf(cmd->member, sizeof cmd->member, "%.*s", KAP_STR_ARG(member));
        cmd->is_finished = true;
        pthread_cond_broadcast(&c->finished);
        kap_unlock(&c->lock);
        return;
    }
}

static void command_on_loop(void *arg)
{
    struct kap_cluster_command *cmd = arg;
    struct kap_cluster *c = cmd->c;
    cmd->token = ++c->last_token;
    cmd->next = c->commands;
    c->commands = cmd;
    if (cmd->is_remove)
        kap_members_remove(c->members, cmd->argument, cmd->token);
    else
        kap_members_add_with_token(c->members, cmd->argument, cmd->fingerprint, cmd->join_token, cmd->token);
    kap_cluster_schedule_update(c);
}

/* Starts a command on the control loop, and waits for its result, which may take several calls to other servers. */
static enum kap_status run_command(struct kap_cluster_command *cmd)
{
    struct kap_cluster *c = cmd->c;
    if (!kap_loop_call(c->opts.loop, command_on_loop, cmd))
        return kap_fail(cmd->err, KAP_ESTATE, "the server is shutting down");
    kap_lock(&c->lock);
    while (!cmd->is_finished)
        kap_cond_wait(&c->finished, &c->lock);
    kap_unlock(&c->lock);
    return cmd->status;
}

/* --- Entry points of the API --- */

/* A copy of the member list, with its strings in `arena`. */
struct listing {
    struct kap_cluster *c;
    struct kap_arena *arena;
    struct kap_listed_member members[KAP_MEMBERS_MAX];
    size_t n;
    bool is_initialized;
};

const char *kap_cluster_get_member_status(const struct kap_cluster *c, const struct kap_member_info *m)
{
    const struct kap_swim_member *s = kap_cluster_find_in_gossip(c, m->id);
    if (s)
        return kap_swim_status_name(s->status);
    if (kap_rpc_net_is_linked(c->rpc, kap_str(m->id)))
        return "alive";
    return kap_swim_has_left_unseen(kap_gossip_core(c->gossip), kap_str(m->id)) ? "left" : "failed";
}

static void list_on_loop(void *arg)
{
    char shown[KAP_FINGERPRINT_BYTES];
    struct listing *l = arg;
    const struct kap_cluster *c = l->c;
    l->is_initialized = kap_members_is_initialized(c->members);
    l->n = KAP_MIN(kap_members_count(c->members), (size_t)KAP_MEMBERS_MAX);
    size_t order[KAP_MEMBERS_MAX];
    kap_members_get_order(c->members, order);
    for (size_t i = 0; i < l->n; i++) {
        const struct kap_member_info *m = kap_members_at(c->members, order[i]);
        l->members[i] = (struct kap_listed_member){
            .id = kap_arena_str(l->arena, kap_str(m->id)),
            .gossip_address = kap_arena_str(l->arena, m->gossip_address),
            .rpc_address = kap_arena_str(l->arena, m->rpc_address),
            .api_address = kap_arena_str(l->arena, m->api_address),
            .roles = kap_arena_str(l->arena, m->roles),
            .fingerprint = kap_arena_str(l->arena, kap_str(kap_key_fingerprint(m->key, shown))),
            .status = kap_str(order[i] == 0 ? "alive" : kap_cluster_get_member_status(c, m)),
        };
    }
}

void kap_cluster_each_member(struct kap_cluster *c, void (*fn)(void *ctx, const struct kap_listed_member *m), void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct listing l = { .c = c, .arena = arena };
    kap_loop_call(l.c->opts.loop, list_on_loop, &l);
    for (size_t i = 0; i < l.n; i++)
        fn(ctx, &l.members[i]);
}

bool kap_cluster_is_initialized(struct kap_cluster *c)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct listing l = { .c = c, .arena = arena };
    kap_loop_call(l.c->opts.loop, list_on_loop, &l);
    return l.is_initialized;
}

void kap_cluster_get_ids(struct kap_cluster *c, kap_uuid cluster_id, kap_uuid server_id)
{
    kap_lock(&c->lock);
    memcpy(cluster_id, c->cluster_id, sizeof c->cluster_id);
    kap_unlock(&c->lock);
    memcpy(server_id, c->opts.identity->server_id, sizeof c->opts.identity->server_id);
}

/* A query whether a member was removed. */
struct removal_query {
    struct kap_cluster *c;
    struct kap_str id;
    bool was_removed;
};

static void check_removed_on_loop(void *arg)
{
    struct removal_query *r = arg;
    r->was_removed = kap_catalog_has_tombstone(r->c->catalog, KAP_CATALOG_MEMBER, r->id);
}

bool kap_cluster_has_removed(struct kap_cluster *c, struct kap_str member_id)
{
    struct removal_query r = { .c = c, .id = member_id };
    kap_loop_call(r.c->opts.loop, check_removed_on_loop, &r);
    return r.was_removed;
}

/* Improves the error of an add that got no RPC response, in case the operator gave the wrong port. The API and gossip
 * ports respond to GET /health with the server's RPC port. */
static void suggest_rpc_port(struct kap_str address, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_address parts = kap_address_split(address);
    const struct kap_http_request rq = { .method = "GET",
                                         .url = kap_str(
                                             kap_arena_printf(arena, "http://%.*s/health", KAP_STR_ARG(address))),
                                         .timeout_ns = 2 * KAP_S };
    struct kap_http_reply reply;
    if (!parts.has_port)
        return;
    kap_http_client_ask_member(&rq, &reply, arena);
    json_auto_t *health = reply.status == 200 ? json_loadb(reply.body.p, reply.body.n, 0, NULL) : NULL;
    const json_int_t port = json_integer_value(json_object_get(health, "rpc-port"));
    const char *port_name = json_string_value(json_object_get(health, "port"));
    if (port > 0)
        kap_fail(err, KAP_EINVAL, "%.*s is the port of %s: members are added by their RPC port, here %.*s:%d",
                 KAP_STR_ARG(address), port_name ? port_name : "the HTTP API", KAP_STR_ARG(parts.host), (int)port);
}

int kap_cluster_get_rpc_port(struct kap_cluster *c)
{
    return kap_rpc_net_port(c->rpc);
}

/* A server in shadow mode (base/daemon/shadow.h), which runs beside a production server without any external effect,
 * cannot add members. */
enum kap_status kap_cluster_add_member(struct kap_cluster *c, struct kap_str rpc_address, struct kap_str fingerprint,
                                       struct kap_str join_token, kap_uuid ret_id, struct kap_error *err)
{
    if (kap_is_shadow())
        return kap_fail(err, KAP_ESTATE, "a server in shadow mode has no cluster");
    struct kap_cluster_command cmd = {
        .c = c, .argument = rpc_address, .fingerprint = fingerprint, .join_token = join_token, .err = err
    };
    if (run_command(&cmd) != KAP_OK) {
        if (cmd.status == KAP_EIO || cmd.status == KAP_ETIMEOUT)
            suggest_rpc_port(rpc_address, err);
        return err->status;
    }
    memcpy(ret_id, cmd.member, sizeof cmd.member);
    return KAP_OK;
}

void kap_cluster_make_join_token(struct kap_cluster *c, char ret[KAP_JOIN_TOKEN_SIZE])
{
    _Static_assert(KAP_JOIN_TOKEN_SIZE == KAP_JOIN_TOKEN_LEN + 1, "they are the same");
    kap_join_tokens_create(c->join_tokens, ret);
}

enum kap_status kap_cluster_remove_member(struct kap_cluster *c, struct kap_str member_id, struct kap_error *err)
{
    struct kap_cluster_command cmd = { .c = c, .argument = member_id, .is_remove = true, .err = err };
    *err = (struct kap_error){ .status = KAP_OK };
    cmd.c->io.before_removal(cmd.c->io.ctx, member_id);
    return run_command(&cmd);
}

/* The statistics that are collected on the control loop. */
struct stats {
    struct kap_cluster *c;
    struct kap_catalog_stats catalog;
    struct kap_rpc_net_stats rpc;
    struct kap_swim_stats swim;
    size_t members, alive, linked, observers;
};

static void count_members(struct stats *s)
{
    const struct kap_swim_member *seen;
    size_t i = 0;
    s->members = kap_members_count(s->c->members);
    s->alive = 1;
    for (size_t k = 1; k < s->members; k++) {
        const struct kap_member_info *m = kap_members_at(s->c->members, k);
        s->alive += strcmp(kap_cluster_get_member_status(s->c, m), "alive") == 0;
        s->linked += kap_rpc_net_is_linked(s->c->rpc, kap_str(m->id));
    }
    while ((seen = kap_swim_next(kap_gossip_core(s->c->gossip), &i)))
        s->observers += seen->role == KAP_SWIM_OBSERVER;
}

static void stats_on_loop(void *arg)
{
    struct stats *s = arg;
    s->catalog = kap_catalog_stats(s->c->catalog);
    s->rpc = kap_rpc_net_stats(s->c->rpc);
    s->swim = kap_swim_stats(kap_gossip_core(s->c->gossip));
    count_members(s);
}

void kap_cluster_stats(struct kap_cluster *c, struct kap_stat_writer *w)
{
    struct stats s = { .c = c };
    if (!kap_loop_call(c->opts.loop, stats_on_loop, &s))
        return;
    const struct {
        enum kap_stat_type type;
        const char *name;
        uint64_t value;
    } metrics[] = {
        { KAP_STAT_GAUGE, "members", s.members },
        { KAP_STAT_GAUGE, "members_alive", s.alive },
        { KAP_STAT_GAUGE, "members_linked", s.linked },
        { KAP_STAT_GAUGE, "observers", s.observers },
        { KAP_STAT_GAUGE, "definitions", s.catalog.entries },
        { KAP_STAT_GAUGE, "tombstones", s.catalog.tombstones },
        { KAP_STAT_GAUGE, "definitions_unstored", s.catalog.unstored },
        { KAP_STAT_GAUGE, "members_behind", s.catalog.peers_behind },
        { KAP_STAT_COUNTER, "catalog_pushes", s.catalog.pushes },
        { KAP_STAT_COUNTER, "catalog_repairs", s.catalog.repairs },
        { KAP_STAT_GAUGE, "rpc_links", s.rpc.links },
        { KAP_STAT_GAUGE, "rpc_connections", s.rpc.connections },
        { KAP_STAT_COUNTER, "rpc_handshakes", s.rpc.handshakes },
        { KAP_STAT_COUNTER, "rpc_bad_handshakes", s.rpc.bad_handshakes },
        { KAP_STAT_COUNTER, "rpc_refused", s.rpc.refused },
        { KAP_STAT_COUNTER, "rpc_bad_frames", s.rpc.bad_frames },
        { KAP_STAT_COUNTER, "rpc_reconnects", s.rpc.reconnects },
        { KAP_STAT_COUNTER, "rpc_calls_in", s.rpc.calls_in },
        { KAP_STAT_COUNTER, "rpc_calls_out", s.rpc.calls_out },
        { KAP_STAT_COUNTER, "rpc_bytes_in", s.rpc.bytes_in },
        { KAP_STAT_COUNTER, "rpc_bytes_out", s.rpc.bytes_out },
        { KAP_STAT_COUNTER, "rpc_messages_in", s.rpc.messages_in },
        { KAP_STAT_COUNTER, "rpc_messages_out", s.rpc.messages_out },
        { KAP_STAT_COUNTER, "rpc_dropped", s.rpc.dropped },
        { KAP_STAT_COUNTER, "gossip_bytes_in", s.swim.bytes_in },
        { KAP_STAT_COUNTER, "gossip_bytes_out", s.swim.bytes_out },
        { KAP_STAT_COUNTER, "gossip_bad_datagrams", s.swim.bad_datagrams },
        { KAP_STAT_COUNTER, "gossip_bad_streams", s.swim.bad_streams },
        { KAP_STAT_COUNTER, "gossip_unsealed", s.swim.unsealed },
        { KAP_STAT_GAUGE, "gossip_health", s.swim.health },
        { KAP_STAT_COUNTER, "gossip_rounds", s.swim.rounds },
        { KAP_STAT_COUNTER, "gossip_told", s.swim.told },
        { KAP_STAT_COUNTER, "gossip_exchanges", s.swim.push_pulls },
        { KAP_STAT_COUNTER, "gossip_refused", s.swim.refused },
        { KAP_STAT_COUNTER, "probes", s.swim.probes },
        { KAP_STAT_COUNTER, "probes_failed", s.swim.probes_failed },
        { KAP_STAT_COUNTER, "suspicions", s.swim.suspicions },
        { KAP_STAT_COUNTER, "failures", s.swim.failures },
    };
    kap_stat_begin(w, "kapacitor_cluster", NULL);
    for (size_t i = 0; i < KAP_COUNT(metrics); i++)
        kap_stat(w, metrics[i].type, metrics[i].name, (int64_t)metrics[i].value);
    kap_stat_end(w);
}
