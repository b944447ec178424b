/* Reads and sets the number of replicas of a Docker Swarm service, for the swarmAutoscale node, and defines the
 * [[swarm]] section of the configuration. This is one of the scalers of scaling.h. See "Service" in
 * https://docs.docker.com/reference/api/engine/ */
#include "inputs/scaling/scaling.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "inputs/scraping/discovery.h"
#include "config/http_client.h"

/* One [[swarm]] section. `props` describes its options. */
struct swarm {
    struct kap_discovery head;
    struct kap_strings servers;
    struct kap_input_tls tls;
};

/* Sends a request to each server in turn until one succeeds. It is a POST of `body`, or a GET if that is empty. The
 * caller owns the JSON response in `*ret`. */
static enum kap_status send_request(const struct swarm *s, const char *path, struct kap_str body, json_t **ret,
                                    struct kap_error *err)
{
    enum kap_status st = kap_fail(err, KAP_ENOTFOUND, "there are no servers");
    for (size_t i = 0; i < s->servers.n && st != KAP_OK; i++) {
        struct kap_input_request r;
        KAP_AUTO_FREE char *url = kap_asprintf("%.*s%s", KAP_STR_ARG(s->servers.v[i]), path);
        if (!kap_input_request_begin(&r, url, &s->tls))
            return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
        if (body.n) {
            kap_input_request_add_header(&r, "Content-Type", KAP_STR("application/json"));
            kap_input_request_set_body(&r, "POST", body);
        }
        st = kap_input_request_send_json(&r, 10 * KAP_S, NULL, ret, err);
    }
    return st;
}

/* Fetches the description of a service into `*ret`, which the caller owns. `*ret_replicated` points to the object in it
 * that has the number of replicas. Fails if the service is not in replicated mode. */
static enum kap_status fetch_service(const struct swarm *s, struct kap_str name, json_t **ret, json_t **ret_replicated,
                                     struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/services/");
    kap_url_escape(&path, name);
    if (send_request(s, path.p, KAP_STR(""), ret, err) != KAP_OK)
        return kap_wrap(err, "failed to get swarm service for \"%.*s\"", KAP_STR_ARG(name));
    *ret_replicated = json_object_get(json_object_get(json_object_get(*ret, "Spec"), "Mode"), "Replicated");
    if (*ret_replicated)
        return KAP_OK;
    json_decref(*ret);
    return kap_fail(err, KAP_EINVAL, "service \"%.*s\" is not replicated: it runs once on each node",
                    KAP_STR_ARG(name));
}

static enum kap_status get_replicas(const void *cluster, const struct kap_scale_target *target, int64_t *ret,
                                    struct kap_error *err)
{
    json_t *service, *replicated;
    KAP_TRY(fetch_service(cluster, target->name, &service, &replicated, err));
    *ret = json_integer_value(json_object_get(replicated, "Replicas"));
    json_decref(service);
    return KAP_OK;
}

/* Sets the number of replicas by sending back the service's whole specification. The request includes the version that
 * was read, so that a concurrent change by another client is not undone. */
static enum kap_status set_replicas(const void *cluster, const struct kap_scale_target *target, int64_t replicas,
                                    struct kap_error *err)
{
    json_t *service, *replicated, *response = NULL;
    KAP_TRY(fetch_service(cluster, target->name, &service, &replicated, err));
    json_object_set_new(replicated, "Replicas", json_integer(replicas));
    const json_t *version = json_object_get(json_object_get(service, "Version"), "Index");
    const char *id = json_string_value(json_object_get(service, "ID"));
    KAP_AUTO_FREE char *path = kap_asprintf("/services/%s/update?version=%lld", id ? id : "",
                                            (long long)json_integer_value(version));
    char *spec = json_dumps(json_object_get(service, "Spec"), JSON_COMPACT);
    const enum kap_status st = send_request(cluster, path, kap_str(spec), &response, err);
    free(spec);
    json_decref(response);
    json_decref(service);
    return st;
}

const struct kap_scaler kap_scaler_swarm = {
    .section = &kap_swarm_section, .display_name = "swarm cluster", .get = get_replicas, .set = set_replicas
};

enum kap_status kap_swarm_test_connection(const struct kap_config *config, struct kap_str id, struct kap_error *err)
{
    size_t n;
    const struct swarm *all = kap_config_elements(config, "swarm", &n);
    json_t *info;
    for (size_t i = 0; i < n; i++) {
        if (!kap_str_eq(all[i].head.id, id))
            continue;
        if (!all[i].head.enabled)
            return kap_fail(err, KAP_ESTATE, "failed to get client: service is not enabled");
        if (send_request(&all[i], "/info", KAP_STR(""), &info, err) != KAP_OK)
            return kap_wrap(err, "failed to query server version");
        json_decref(info);
        return KAP_OK;
    }
    return kap_fail(err, KAP_ENOTFOUND, "unknown swarm cluster \"%.*s\"", KAP_STR_ARG(id));
}

/* --- The [[swarm]] section --- */

static void set_defaults(void *config)
{
    struct swarm *s = config;
    *s = (struct swarm){ .head = { .id = KAP_STR("") } };
    kap_input_tls_init(&s->tls);
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct swarm *s = config;
    return !s->head.enabled || s->servers.n
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "no api-servers specified, must provide at least one server URL");
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(BOOL, struct swarm, head.enabled, NULL, "enabled", "Use this cluster."),
    KAP_PROP_AT(STRING, struct swarm, head.id, NULL, "id",
                "Name of this cluster in scripts (cluster of swarmAutoscale)."),
    KAP_PROP_AT(STRINGS, struct swarm, servers, NULL, "servers", "URLs of managers: \"http://host:2375\"."),
    KAP_PROP_PATH(STRING, struct swarm, tls.ca, "ssl-ca", "PEM file of the certificate authorities to trust."),
    KAP_PROP_PATH(STRING, struct swarm, tls.cert, "ssl-cert", "PEM file of the client certificate."),
    KAP_PROP_PATH(STRING, struct swarm, tls.key, "ssl-key", "PEM file of the private key of that certificate."),
    KAP_PROP_AT(BOOL, struct swarm, tls.insecure_skip_verify, NULL, "insecure-skip-verify",
                "Do not verify the certificate of the server."),
    { .kind = KAP_PROP_END },
};

const struct kap_section kap_swarm_section = { .name = "swarm",
                                               .doc = "Docker Swarm clusters for swarmAutoscale.",
                                               .size = sizeof(struct swarm),
                                               .init = set_defaults,
                                               .props = props,
                                               .is_repeatable = true,
                                               .element_key = "id",
                                               .is_overridable = true,
                                               .check = check_section };
