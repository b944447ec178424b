/* Implements GET /api/v2/status and /api/v2/receivers of Alertmanager's API, which amtool and Grafana read. Each of our
 * topics is shown as a receiver. The status includes a made-up Alertmanager configuration that routes each alert to its
 * topic, and shows our members as peers. */
#include "api/compat/alertmanager/alertmanager.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/version.h"
#include "api/compat/routes.h"
#include "cluster/membership/cluster_api.h"

static void write_receiver(void *ctx, const struct kap_topic_stats *s)
{
    kap_json_object(ctx);
    kap_json_member_str(ctx, "name", s->topic);
    kap_json_object_end(ctx);
}

static void show_receivers(void *ctx, struct kap_request *rq)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_array(&j);
    kap_topics_each_stats(((const struct kap_api *)ctx)->topics, write_receiver, &j);
    kap_json_array_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* --- The configuration in YAML --- */

/* The lists "routes" and "receivers" of the YAML text, while they are built. */
struct config {
    struct kap_buf routes, receivers;
    /* The default topic of posted alerts is among the receivers. */
    bool has_default;
};

/* Adds a route and a receiver for one topic. Strings are quoted as in JSON, which is valid YAML. */
static void add_topic(void *ctx, const struct kap_topic_stats *s)
{
    struct config *c = ctx;
    KAP_AUTO_BUF struct kap_buf matcher = { 0 };
    kap_buf_adds(&matcher, "topic=");
    kap_json_escape(&matcher, s->topic, false);
    kap_buf_adds(&c->routes, "  - matchers: [");
    kap_json_escape(&c->routes, kap_buf_str(&matcher), false);
    kap_buf_adds(&c->routes, "]\n    receiver: ");
    kap_json_escape(&c->routes, s->topic, false);
    kap_buf_addc(&c->routes, '\n');
    kap_buf_adds(&c->receivers, "- name: ");
    kap_json_escape(&c->receivers, s->topic, false);
    kap_buf_addc(&c->receivers, '\n');
    c->has_default |= kap_str_is(s->topic, KAP_POSTED_TOPIC);
}

static void write_config(const struct kap_api *api, struct kap_json *j)
{
    struct config c = { 0 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_topics_each_stats(api->topics, add_topic, &c);
    kap_buf_adds(&text, "route:\n  receiver: " KAP_POSTED_TOPIC "\n  group_by: [topic]\n");
    if (c.routes.n)
        kap_buf_addf(&text, "  routes:\n%.*s", KAP_STR_ARG(kap_buf_str(&c.routes)));
    kap_buf_addf(&text, "receivers:\n%s%.*s", c.has_default ? "" : "- name: " KAP_POSTED_TOPIC "\n",
                 KAP_STR_ARG(kap_buf_str(&c.receivers)));
    kap_json_member_object(j, "config");
    kap_json_member_str(j, "original", kap_buf_str(&text));
    kap_json_object_end(j);
    kap_buf_done(&c.routes);
    kap_buf_done(&c.receivers);
}

/* --- Status --- */

static void write_peer(void *ctx, const struct kap_listed_member *m)
{
    kap_json_object(ctx);
    kap_json_member_str(ctx, "name", m->id);
    kap_json_member_str(ctx, "address", m->gossip_address);
    kap_json_object_end(ctx);
}

static void write_cluster(const struct kap_api *api, struct kap_json *j)
{
    kap_json_member_object(j, "cluster");
    kap_json_member_str(j, "name", api->hostname);
    kap_json_member_str(j, "status", KAP_STR("ready"));
    kap_json_member_array(j, "peers");
    kap_cluster_each_member(api->cluster, write_peer, j);
    kap_json_array_end(j);
    kap_json_object_end(j);
}

static void show_status(void *ctx, struct kap_request *rq)
{
    static const char *const empty_members[] = { "branch", "buildDate", "buildUser", "goVersion", "revision" };
    const struct kap_api *api = ctx;
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    write_cluster(api, &j);
    write_config(api, &j);
    kap_alertmanager_write_time(&j, "uptime", api->started_ns);
    kap_json_member_object(&j, "versionInfo");
    for (size_t i = 0; i < KAP_COUNT(empty_members); i++)
        kap_json_member_str(&j, empty_members[i], KAP_STR(""));
    kap_json_member_str(&j, "version", KAP_STR(KAP_VERSION));
    kap_json_object_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_alertmanager_status[] = {
    { "GET", "//api/v2/status", show_status, KAP_FOR_API, 0 },
    { "GET", "//api/v2/receivers", show_receivers, KAP_FOR_API, 0 },
    { 0 },
};
