/* /cluster: lists, adds and removes the members (servers) of the cluster. Kapacitor 1.5.7 has no such routes.
 *
 *   GET    /cluster             {"state", "cluster-id", "local-member-id", "members": [..], "observers": [..]}
 *   POST   /cluster/members     Takes {"rpc-address": "host:9091", "fingerprint": "..", "join-token": ".."}, and
 *                               returns the member once it has joined. Without a fingerprint, the key that the
 *                               server at that address presents first is trusted.
 *   POST   /cluster/join-token  Returns a new token that permits another cluster to add this server.
 *   DELETE /cluster/members/ID  204. With ?report=true it returns the member as it was listed. "heard" says whether
 *                               the member knows of its removal, and "why" gives the reason if it does not.
 *   POST   /cluster/records     For other members only: exchanges records of the audit and the history.
 *
 * An observer is a program that takes part in the cluster's gossip without being a member. */
#include "api/v1/offline/recording.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "cluster/membership/cluster.h"
#include "cluster/membership/cluster_api.h"
#include "cluster/records/records.h"

#include <jansson.h>

/* Writes the fields of a member into the JSON object that is open. */
static void write_member_fields(struct kap_json *j, const struct kap_listed_member *m)
{
    const struct {
        const char *key;
        struct kap_str value;
    } texts[] = {
        { "id", m->id },
        { "gossip-address", m->gossip_address },
        { "rpc-address", m->rpc_address },
        { "api-address", m->api_address },
        { "roles", m->roles },
        { "status", m->status },
        { "fingerprint", m->fingerprint },
    };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        kap_json_member_str(j, texts[i].key, texts[i].value);
}

static void write_member(void *ctx, const struct kap_listed_member *m)
{
    kap_json_object(ctx);
    write_member_fields(ctx, m);
    kap_json_object_end(ctx);
}

static void write_observer(void *ctx, const struct kap_listed_observer *o)
{
    struct kap_json *j = ctx;
    kap_json_object(j);
    kap_json_member_str(j, "name", o->name);
    kap_json_member_str(j, "gossip-address", o->gossip_address);
    kap_json_member_str(j, "status", o->status);
    kap_json_object_end(j);
}

static void show_cluster(void *ctx, struct kap_request *rq)
{
    struct kap_cluster *cluster = ((const struct kap_api *)ctx)->cluster;
    kap_uuid cluster_id, member_id;
    kap_cluster_get_ids(cluster, cluster_id, member_id);
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/cluster");
    kap_json_member_cstr(&j, "state", kap_cluster_is_initialized(cluster) ? "initialized" : "uninitialized");
    kap_json_member_cstr(&j, "cluster-id", cluster_id);
    kap_json_member_cstr(&j, "local-member-id", member_id);
    kap_json_member_array(&j, "members");
    kap_cluster_each_member(cluster, write_member, &j);
    kap_json_array_end(&j);
    kap_json_member_array(&j, "observers");
    kap_cluster_each_observer(cluster, write_observer, &j);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* A search of the member list for the member `id`, which is sent as the response to `rq`. */
struct member_search {
    struct kap_request *rq;
    struct kap_str id;
    bool found;
};

static void reply_if_found(void *ctx, const struct kap_listed_member *m)
{
    struct member_search *w = ctx;
    struct kap_json j;
    if (w->found || !kap_str_eq(m->id, w->id))
        return;
    w->found = true;
    kap_reply_json(w->rq, &j);
    write_member(&j, m);
    kap_reply_body(w->rq, 200, NULL);
}

static void show_member(struct kap_request *rq, struct kap_cluster *cluster, const char *id)
{
    struct member_search w = { rq, kap_str(id), false };
    kap_cluster_each_member(cluster, reply_if_found, &w);
    if (!w.found)
        kap_reply(rq, 204); /* The member has been removed again meanwhile. */
}

/* Adds the server at `address` to the cluster, waits until it has joined, and responds with the new member. */
static void add_member_at(struct kap_request *rq, struct kap_cluster *cluster, struct kap_str address,
                          const json_t *body)
{
    struct kap_error err;
    kap_uuid id;
    const enum kap_status st = kap_cluster_add_member(cluster, address, kap_body_str(body, "fingerprint"),
                                                      kap_body_str(body, "join-token"), id, &err);
    if (st == KAP_OK)
        show_member(rq, cluster, id);
    else
        kap_reply_failure(rq, st, &err);
}

static void add_member_from_body(struct kap_request *rq, struct kap_cluster *cluster, const json_t *body)
{
    const struct kap_str address = kap_body_str(body, "rpc-address");
    if (address.n == 0)
        kap_reply_error(rq, 400, "must provide \"rpc-address\", the RPC address of the member to add (\"host:9091\")");
    else
        add_member_at(rq, cluster, address, body);
}

static void add_member(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str body = kap_request_body(rq);
    json_auto_t *json = json_loadb(body.p ? body.p : "", body.n, 0, NULL);
    if (json_is_object(json))
        add_member_from_body(rq, api->cluster, json);
    else
        kap_reply_error(rq, 400, "invalid JSON");
}

static void make_join_token(void *ctx, struct kap_request *rq)
{
    struct kap_cluster *cluster = ((const struct kap_api *)ctx)->cluster;
    char token[KAP_JOIN_TOKEN_SIZE];
    struct kap_json j;
    kap_cluster_make_join_token(cluster, token);
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "join-token", token);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* The JSON response that is being written about the removal of the member `id`. */
struct removal_report {
    struct kap_json j;
    struct kap_str id;
};

/* Writes the fields of `m` into the report if it is the member that will be removed. */
static void begin_report(void *ctx, const struct kap_listed_member *m)
{
    struct removal_report *r = ctx;
    if (kap_str_eq(m->id, r->id))
        write_member_fields(&r->j, m);
}

/* Removes a member and responds with a report. The member's fields are written first, because the list no longer has
 * them after the removal. */
static void remove_and_report(struct kap_request *rq, struct kap_cluster *cluster, struct kap_str id)
{
    struct removal_report r = { .id = id };
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_json_init(&r.j, &text, false);
    kap_json_object(&r.j);
    kap_cluster_each_member(cluster, begin_report, &r);
    if (kap_cluster_remove_member(cluster, id, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    kap_json_member_bool(&r.j, "heard", !err.msg[0]);
    kap_json_member_cstr(&r.j, "why", err.msg);
    kap_json_object_end(&r.j);
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_raw(&j, kap_buf_str(&text));
    kap_reply_body(rq, 200, NULL);
}

static void remove_member(void *ctx, struct kap_request *rq)
{
    struct kap_cluster *cluster = ((const struct kap_api *)ctx)->cluster;
    const struct kap_str id = kap_request_tail(rq);
    struct kap_error err;
    if (id.n == 0)
        kap_reply_error(rq, 400, "must specify member id on path");
    else if (kap_str_is(kap_request_query(rq, "report"), "true"))
        remove_and_report(rq, cluster, id);
    else if (kap_cluster_remove_member(cluster, id, &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, err.status, &err);
}

/* Only admins may change the membership, because a member receives all users and definitions and can change them. (A
 * route without a KAP_FOR_ flag is for admins.) */
const struct kap_route kap_routes_cluster[] = {
    { "GET", "/cluster", show_cluster, KAP_FOR_API, 0 },
    { "POST", "/cluster/members", add_member, KAP_ROUTE_STRICT | KAP_ROUTE_WAITS, 65536, NULL,
      "rpc-address fingerprint join-token", .audit = "rpc-address fingerprint" },
    { "POST", "/cluster/join-token", make_join_token, KAP_ROUTE_STRICT | KAP_ROUTE_SHOWS_SECRET, 4096 },
    { "DELETE", "/cluster/members/", remove_member, KAP_ROUTE_WAITS, 0, "report" },
    { 0 },
};

/* POST /cluster/records: serves a message with which another member copies records of the audit and the history
 * (cluster/records/records.h). */
static void exchange_records(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    if (!kap_request_is_from_member(rq) || !api->records) {
        kap_reply_error(rq, 403, "only members of the cluster exchange records");
        return;
    }
    const int status = kap_records_handle_message(api->records, kap_request_body(rq), kap_request_out(rq));
    kap_reply_body(rq, status, "application/octet-stream");
}

const struct kap_route kap_routes_records[] = {
    { "POST", "/cluster/records", exchange_records, 0, 1 << 20 },
    { 0 },
};
