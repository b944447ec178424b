/* Discovers scrape targets in Marathon, the container orchestrator of Mesos, and defines the [[marathon]] section of
 * the configuration (see discovery.h for the interface). Each port of each Marathon task is a target.
 * https://mesosphere.github.io/marathon/api-console/index.html */
#include "inputs/scraping/discovery.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/http_client.h"

/* One [[marathon]] section. `props` describes its options. */
struct discovery {
    struct kap_discovery head;
    struct kap_strings servers;
    struct kap_str bearer_token;
    int64_t timeout_ns;
    struct kap_input_tls tls;
};

/* Fetches all apps with their tasks from one server. The caller owns the JSON response in `*ret`. */
static enum kap_status fetch_apps(const struct discovery *d, struct kap_str server, const _Atomic bool *cancel,
                                  json_t **ret, struct kap_error *err)
{
    struct kap_input_request r;
    KAP_AUTO_FREE char *url = kap_asprintf("%.*s/v2/apps/?embed=apps.tasks", KAP_STR_ARG(server));
    /* DC/OS requires this form instead of "Bearer". */
    KAP_AUTO_FREE char *token = kap_asprintf("token=%.*s", KAP_STR_ARG(d->bearer_token));
    if (!kap_input_request_begin(&r, url, &d->tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    kap_input_request_add_header(&r, "Authorization", d->bearer_token.n ? kap_str(token) : KAP_STR(""));
    return kap_input_request_send_json(&r, d->timeout_ns, cancel, ret, err);
}

static void add_tasks(const json_t *app, struct kap_found *ret)
{
    size_t i, k;
    json_t *task, *port;
    json_array_foreach(json_object_get(app, "tasks"), i, task)
    {
        const char *host = json_string_value(json_object_get(task, "host"));
        json_array_foreach(json_object_get(task, "ports"), k, port)
            kap_found_add_port(ret, kap_str(host ? host : ""), json_integer_value(port));
    }
}

/* Tries the servers in turn and uses the first response, since each server has the complete list. */
static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    const struct discovery *d = config;
    json_t *response = NULL, *app;
    size_t k;
    enum kap_status st = KAP_ENOTFOUND;
    for (size_t i = 0; st != KAP_OK && i < d->servers.n && !atomic_load(cancel); i++)
        st = fetch_apps(d, d->servers.v[i], cancel, &response, err);
    if (st != KAP_OK)
        return st;
    json_array_foreach(json_object_get(response, "apps"), k, app) add_tasks(app, ret);
    json_decref(response);
    return KAP_OK;
}

static void set_defaults(void *config)
{
    struct discovery *d = config;
    *d = (struct discovery){ .head = { .id = KAP_STR(""), .refresh_ns = 30 * KAP_S },
                             .bearer_token = KAP_STR(""),
                             .timeout_ns = 30 * KAP_S };
    kap_input_tls_init(&d->tls);
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct discovery *d = config;
    if (d->head.enabled && d->servers.n == 0)
        return kap_fail(err, KAP_EINVAL, "marathon discovery needs at least one of servers");
    return kap_discovery_check_id("marathon discovery", &d->head, err);
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct discovery),
    KAP_PROP_AT(STRINGS, struct discovery, servers, NULL, "servers", "URLs of Marathon: \"http://host:8080\"."),
    { .kind = KAP_PROP_STRING,
      .secret = true,
      .option = "bearer-token",
      .offset = offsetof(struct discovery, bearer_token),
      .doc = "Access token." },
    KAP_PROP_AT(DURATION, struct discovery, timeout_ns, NULL, "timeout", "Time limit of a request."),
    KAP_REFRESH_PROP(struct discovery),
    KAP_INPUT_TLS_PROPS(struct discovery),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_marathon = { .section = { .name = "marathon",
                                                                     .doc = "Targets of scrapers: tasks that Marathon "
                                                                            "runs.",
                                                                     .size = sizeof(struct discovery),
                                                                     .init = set_defaults,
                                                                     .props = props,
                                                                     .is_repeatable = true,
                                                                     .element_key = "id",
                                                                     .is_overridable = true,
                                                                     .check = check_section },
                                                        .find_targets = find_targets };
