/* The route POST /alerts/retire, which removes hosts from all rules until they write again, and alert_retire.h. */
#include "api/console/alerts/alert_retire.h"

#include "alerts/state/table/table.h"
#include "api/console/routes.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/membership/cluster_api.h"
#include "config/definitions/retirements.h"
#include "stream/engine/ordered_input.h"
#include "stream/engine/silent_groups.h"
#include "stream/runtime/group_lifecycle.h"

/* For how long the points of a retired host are ignored by default, which leaves it time to shut down, and at most. */
#define SHUTDOWN_NS (10 * KAP_MINUTE)
#define SHUTDOWN_MAX_NS (24 * KAP_HOUR)
/* A host counts as silent if no task has had its data for this long, or since its deadman's alert began. */
#define SILENT_NS (5 * KAP_MINUTE)

enum { HOSTS_MAX = 100, NAME_BYTES_MAX = 255, RETIREMENT_PROTOCOL = 7 };

/* Fails while a member runs a release that does not know retirements. */
static enum kap_status check_members(const struct kap_api *api, struct kap_error *err)
{
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_json_object(&j);
    kap_cluster_write_status(api->cluster, &j);
    kap_json_object_end(&j);
    json_t *status = kap_json_tree_done(&j), *members = json_object_get(status, "members");
    bool has_old_member = false;
    for (size_t i = 0; i < json_array_size(members); i++)
        has_old_member |= json_integer_value(json_object_get(json_array_get(members, i), "protocol")) <
                          RETIREMENT_PROTOCOL;
    json_decref(status);
    return has_old_member ? kap_fail(err, KAP_ESTATE, "hosts can be retired once all members are upgraded") : KAP_OK;
}

static struct kap_retirement_terms make_terms(const struct kap_api *api, struct kap_str by, int64_t for_ns)
{
    const int64_t now_ns = kap_clock_wall(kap_engine_clock(api->engine));
    return (struct kap_retirement_terms){ kap_retirement_choose_start(now_ns), now_ns + for_ns,
                                          kap_sym(by.n <= NAME_BYTES_MAX ? by : KAP_STR("")) };
}

/* Returns whether a deadman has raised the alert for a group with tags. */
static bool is_of_deadman(const struct kap_listed_alert *a)
{
    return kap_str_is(a->name, "stats") && a->tags->n && a->nfields == 1 &&
           kap_str_is(kap_sym_str(a->fields[0].key), "emitted");
}

void kap_alert_retire_if_silent(const struct kap_api *api, const struct kap_listed_alert *a, struct kap_str by)
{
    if (!is_of_deadman(a))
        return;
    const struct kap_str *host = kap_tags_get(a->tags, kap_sym_c(KAP_HOST_TAG));
    struct kap_retirement r = { a->tags, kap_sym(a->task), make_terms(api, by, 0) };
    struct kap_error err;
    r.terms.until_ns = KAP_MAX(a->open_ns, r.terms.until_ns - SILENT_NS);
    if (host && host->n && kap_engine_find_host_arrival(api->engine, *host) + KAP_S <= r.terms.until_ns)
        r.task = kap_sym_empty;
    if (check_members(api, &err) != KAP_OK || kap_stored_retirements_put(api->retirements, &r, &err) != KAP_OK)
        kap_log(KAP_LOG_WARN, "alert", "cannot retire the group of an ended alert", kap_kv_n("id", a->id),
                kap_kv_s("err", err.msg));
}

static struct kap_str get_host(const json_t *hosts, size_t i)
{
    return kap_str_trim(kap_json_text(json_array_get(hosts, i)));
}

static enum kap_status check_hosts(const json_t *hosts, struct kap_error *err)
{
    if (json_array_size(hosts) == 0 || json_array_size(hosts) > HOSTS_MAX)
        return kap_fail(err, KAP_EINVAL, "\"hosts\" must be a list of 1 to %d names", HOSTS_MAX);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const struct kap_str host = get_host(hosts, i);
        if (host.n == 0 || host.n > NAME_BYTES_MAX)
            return kap_fail(err, KAP_EINVAL, "the name of a host must be a text of 1 to %d bytes", NAME_BYTES_MAX);
    }
    return KAP_OK;
}

/* The search for open alerts of retired hosts that their tasks cannot end. */
struct stateless_search {
    const struct kap_api *api;
    const json_t *hosts;
    struct kap_str by;
    /* The host of the present alert, and whether its task has a group of it. */
    struct kap_str host;
    bool has_group;
};

static void find_group_of_host(struct kap_instance *s, void *ctx)
{
    struct stateless_search *search = ctx;
    search->has_group = kap_lifecycle_find_host_arrival(s, search->host) != 0;
}

/* Ends an alert of a retired host if its task has lost the host's groups, as by an edit while the host was down. */
static void end_if_stateless(void *ctx, const struct kap_listed_alert *a)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    struct stateless_search *search = ctx;
    const struct kap_str *host = a->ended_ns ? NULL : kap_tags_get(a->tags, kap_sym_c(KAP_HOST_TAG));
    if (!host || kap_str_is(a->node, KAP_POSTED_RUN))
        return;
    bool is_retired = false;
    for (size_t i = 0; i < json_array_size(search->hosts); i++)
        is_retired |= kap_str_eq(*host, get_host(search->hosts, i));
    search->host = *host;
    if (!is_retired || kap_engine_with_task(search->api->engine, a->task, find_group_of_host, search, NULL) != KAP_OK ||
        search->has_group)
        return;
    kap_command_end((struct kap_row_name){ kap_sym_str(a->topics[0]), a->id }, a->changed_ns, search->by, &command);
    kap_alerts_send_command(search->api->alerts, kap_buf_str(&command));
}

/* Stores the retirements that the body asks for, and responds unless that fails. */
static enum kap_status retire_hosts(const struct kap_api *api, struct kap_request *rq, const json_t *body,
                                    struct kap_error *err)
{
    const json_t *hosts = json_object_get(body, "hosts");
    const struct kap_str by = kap_request_user(rq).n ? kap_request_user(rq)
                                                     : kap_str_trim(kap_json_get_str(body, "by"));
    int64_t for_ns = SHUTDOWN_NS;
    KAP_TRY(check_hosts(hosts, err));
    if (json_object_get(body, "for") &&
        (kap_duration_parse_influx(kap_json_get_str(body, "for"), &for_ns, NULL) != KAP_OK || for_ns < 0 ||
         for_ns > SHUTDOWN_MAX_NS))
        return kap_fail(err, KAP_EINVAL,
                        "\"for\" must be a duration with a unit, such as \"10m\", and at most \"24h\"");
    KAP_TRY(check_members(api, err));
    struct kap_listing *listing = kap_listing_new(api->topics);
    kap_listing_each(listing, end_if_stateless, &(struct stateless_search){ .api = api, .hosts = hosts, .by = by });
    kap_listing_free(listing);
    bool is_known[HOSTS_MAX] = { false };
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const struct kap_tag tag = { kap_sym_c(KAP_HOST_TAG), get_host(hosts, i) };
        is_known[i] = kap_engine_find_host_arrival(api->engine, tag.val) != 0;
        const struct kap_retirement r = { kap_tags_new(&tag, 1), kap_sym_empty, make_terms(api, by, for_ns) };
        const enum kap_status status = kap_stored_retirements_put(api->retirements, &r, err);
        kap_tags_unref(r.tags);
        KAP_TRY(status);
    }
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "unknown");
    for (size_t i = 0; i < json_array_size(hosts); i++)
        if (!is_known[i])
            kap_json_str(&j, get_host(hosts, i));
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
    return KAP_OK;
}

static void handle_retire(void *ctx, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf problem = { 0 };
    const struct kap_str text = kap_request_body(rq);
    json_auto_t *body = json_loadb(text.p, text.n, 0, NULL);
    struct kap_error err;
    if (!body) {
        kap_json_describe_error(text, &problem);
        kap_reply_error(rq, 400, "invalid json: %s", problem.p);
    } else if (retire_hosts(ctx, rq, body, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
    }
}

const struct kap_route kap_routes_alert_retire[] = {
    { "POST", "/alerts/retire", handle_retire, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL, "hosts for by" },
    { 0 },
};
