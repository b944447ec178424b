/* /cluster/databases: the settings for how a cluster treats the writes to each database. Kapacitor 1.5.7 has no such
 * routes.
 *
 *    GET    /cluster/databases       {"databases": [{"name": "telegraf", "forward": true, "equal-points": "auto"}]}
 *    POST   /cluster/databases       Takes one such object. A setting that is left out keeps its value. 204.
 *    DELETE /cluster/databases/NAME  Sets "forward" to false. 204, or "not found" if it is false already.
 *
 * "forward" says that the clients of the database can switch to another member, so that a minority of the cluster may
 * refuse their writes. "equal-points" says how often equal points count that are written several times:
 * - "each": every write counts, except for those of InfluxDB subscriptions.
 * - "once": they count once, and so do lines without a time that are written to several members.
 * - "auto", the default: a point counts again if it arrives at the same member, but not at another one. */
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "cluster/input/writes.h"

#include <jansson.h>

static void write_database(void *ctx, struct kap_str database, struct kap_database_settings settings)
{
    struct kap_json *j = ctx;
    kap_json_object(j);
    kap_json_member_str(j, "name", database);
    kap_json_member_bool(j, "forward", settings.forwards);
    kap_json_member_cstr(j, "equal-points", kap_equal_points_names[settings.equal_points]);
    kap_json_object_end(j);
}

static void list_databases(void *ctx, struct kap_request *rq)
{
    struct kap_cluster_input *cluster_input = ((const struct kap_api *)ctx)->cluster_input;
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/cluster/databases");
    kap_json_member_array(&j, "databases");
    kap_cluster_input_each_database(cluster_input, write_database, &j);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Stores the settings of a database and responds. A setting that is NULL keeps its value. */
static void store_settings(const struct kap_api *api, struct kap_request *rq, struct kap_str name, const bool *forwards,
                           const enum kap_equal_points *equal_points)
{
    struct kap_error err;
    const enum kap_status st = kap_cluster_input_set_database(api->cluster_input, name, forwards, equal_points, &err);
    if (st == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, st, &err);
}

static void update_database(void *ctx, struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    json_auto_t *json = json_loadb(body.p, body.n, 0, NULL);
    const json_t *name = json_object_get(json, "name"), *forward = json_object_get(json, "forward");
    const json_t *equal_points = json_object_get(json, "equal-points");
    const bool forwards = json_is_true(forward);
    enum kap_equal_points rule;
    if (!json_is_object(json))
        kap_reply_error(rq, 400, "invalid JSON");
    else if (!json_is_string(name) || json_string_length(name) == 0)
        kap_reply_error(rq, 400, "must provide \"name\", the name of a database");
    else if (equal_points && !kap_equal_points_parse(json_string_value(equal_points), &rule))
        kap_reply_error(rq, 400, "\"equal-points\" must be \"auto\", \"each\" or \"once\"");
    else if ((forward || !equal_points) && !json_is_boolean(forward))
        kap_reply_error(rq, 400, "must provide \"forward\", true or false");
    else
        store_settings(ctx, rq, kap_str(json_string_value(name)), forward ? &forwards : NULL,
                       equal_points ? &rule : NULL);
}

static void disable_forwarding(void *ctx, struct kap_request *rq)
{
    if (kap_request_tail(rq).n == 0)
        kap_reply_error(rq, 400, "must specify database on path");
    else
        store_settings(ctx, rq, kap_request_tail(rq), &(bool){ false }, NULL);
}

const struct kap_route kap_routes_databases[] = {
    { "GET", "/cluster/databases", list_databases, KAP_FOR_API, 0 },
    { "POST", "/cluster/databases", update_database, KAP_FOR_API | KAP_ROUTE_STRICT | KAP_ROUTE_WAITS, 65536, NULL,
      "name forward equal-points" },
    { "DELETE", "/cluster/databases/", disable_forwarding, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
