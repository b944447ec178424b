/* [[kubernetes]]: nodes, pods, services or endpoints of a Kubernetes cluster.
 * https://kubernetes.io/docs/reference/kubernetes-api/ (core/v1) */
#include "inputs/scraping/kubernetes.h"

#include "base/buf.h"
#include "base/duration.h"
#include "base/mem.h"
#include "config/http_client.h"

/* ---- objects ---- */

static const json_t *at(const json_t *object, const char *outer, const char *inner)
{
    return json_object_get(json_object_get(object, outer), inner);
}

/* The kubelet, at the first of these addresses that the node has. */
static void add_node(const json_t *node, struct kap_found *ret)
{
    static const char *const kinds[] = { "InternalIP", "ExternalIP", "LegacyHostIP", "Hostname" };
    const json_t *addresses = at(node, "status", "addresses");
    const int64_t port = json_integer_value(
        json_object_get(json_object_get(at(node, "status", "daemonEndpoints"), "kubeletEndpoint"), "Port"));
    for (size_t i = 0; i < KAP_COUNT(kinds); i++)
        for (size_t k = 0; k < json_array_size(addresses); k++) {
            const json_t *address = json_array_get(addresses, k);
            if (!kap_str_is(kap_input_text(address, "type"), kinds[i]))
                continue;
            kap_found_add_port(ret, kap_input_text(address, "address"), port);
            return;
        }
}

/* Each port that a container names; a pod that names none is asked at the usual one. */
static void add_pod(const json_t *pod, struct kap_found *ret)
{
    const struct kap_str ip = kap_input_text(json_object_get(pod, "status"), "podIP");
    size_t i, k, before = ret->n;
    json_t *container, *port;
    json_array_foreach(at(pod, "spec", "containers"), i, container)
    {
        json_array_foreach(json_object_get(container, "ports"), k, port)
            kap_found_add_port(ret, ip, json_integer_value(json_object_get(port, "containerPort")));
    }
    if (ret->n == before)
        kap_found_add(ret, ip, NULL, 0);
}

static void add_service(const json_t *service, struct kap_found *ret)
{
    const json_t *about = json_object_get(service, "metadata");
    KAP_AUTO_FREE char *host = kap_asprintf("%.*s.%.*s.svc", KAP_STR_ARG(kap_input_text(about, "name")),
                                            KAP_STR_ARG(kap_input_text(about, "namespace")));
    size_t i;
    json_t *port;
    json_array_foreach(at(service, "spec", "ports"), i, port)
        kap_found_add_port(ret, kap_str(host), json_integer_value(json_object_get(port, "port")));
}

static void add_addresses(const json_t *addresses, int64_t port, struct kap_found *ret)
{
    for (size_t i = 0; i < json_array_size(addresses); i++)
        kap_found_add_port(ret, kap_input_text(json_array_get(addresses, i), "ip"), port);
}

static void add_endpoints(const json_t *endpoints, struct kap_found *ret)
{
    size_t i, k;
    json_t *subset, *port;
    json_array_foreach(json_object_get(endpoints, "subsets"), i, subset)
    {
        json_array_foreach(json_object_get(subset, "ports"), k, port)
        {
            const int64_t number = json_integer_value(json_object_get(port, "port"));
            add_addresses(json_object_get(subset, "addresses"), number, ret);
            add_addresses(json_object_get(subset, "notReadyAddresses"), number, ret);
        }
    }
}

/* A slice has at most 1000 addresses, of one family; a service has as many slices as it takes. */
static void add_slice(const json_t *slice, struct kap_found *ret)
{
    size_t i, k;
    json_t *endpoint, *port;
    json_array_foreach(json_object_get(slice, "endpoints"), i, endpoint)
    {
        const json_t *addresses = json_object_get(endpoint, "addresses");
        const struct kap_str address = kap_str(json_string_value(json_array_get(addresses, 0)));
        json_array_foreach(json_object_get(slice, "ports"), k, port)
            kap_found_add_port(ret, address, json_integer_value(json_object_get(port, "port")));
    }
}

static const struct resource {
    const char *name, *path;
    bool in_namespace;
    void (*add)(const json_t *item, struct kap_found *ret);
} resources[] = {
    { "node", "nodes", false, add_node },
    { "pod", "pods", true, add_pod },
    { "service", "services", true, add_service },
    { "endpoint", "endpoints", true, add_endpoints },
};

static const struct resource *find_resource(struct kap_str name)
{
    if (name.n == 0)
        return &resources[0];
    for (size_t i = 0; i < KAP_COUNT(resources); i++)
        if (kap_str_is(name, resources[i].name))
            return &resources[i];
    return NULL;
}

/* ---- asking ---- */

static enum kap_status list(const struct kap_kubernetes *k, const char *api, const char *resource,
                            const _Atomic bool *cancel, json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, api);
    if (k->namespace.n)
        kap_buf_addf(&path, "namespaces/%.*s/", KAP_STR_ARG(k->namespace));
    kap_buf_adds(&path, resource);
    return kap_kubernetes_call(k, path.p, KAP_STR(""), cancel, ret, err);
}

static bool has_address(const struct kap_found *found, size_t n, struct kap_str ip)
{
    bool has = false;
    for (size_t i = 0; i < n && !has; i++) {
        const struct kap_str address = found->v[i].address;
        const size_t bracket = address.p[0] == '[';
        const struct kap_str host = kap_strn(address.p + bracket, address.n - bracket);
        has = host.n > ip.n && kap_str_has_prefix(host, ip) && host.p[ip.n] == (bracket ? ']' : ':');
    }
    return has;
}

/* As Prometheus does: the pods behind a service are asked at their other ports as well. Who may not list pods does without. */
static void add_other_ports(const struct kap_kubernetes *k, const _Atomic bool *cancel, struct kap_found *ret)
{
    json_t *pods = NULL, *pod;
    size_t i;
    const size_t n = ret->n;
    if (n == 0 || list(k, "/api/v1/", "pods", cancel, &pods, NULL) != KAP_OK)
        return;
    json_array_foreach(json_object_get(pods, "items"), i, pod)
    {
        const struct kap_str ip = kap_input_text(json_object_get(pod, "status"), "podIP");
        if (ip.n && has_address(ret, n, ip))
            add_pod(pod, ret);
    }
    json_decref(pods);
}

static int by_address(const void *a, const void *b)
{
    return kap_str_cmp(((const struct kap_found_target *)a)->address, ((const struct kap_found_target *)b)->address);
}

/* One target for each address and port, whatever names it. */
static void leave_out_doubles(struct kap_found *ret)
{
    size_t n = 0;
    if (ret->n > 1)
        qsort(ret->v, ret->n, sizeof *ret->v, by_address);
    for (size_t i = 0; i < ret->n; i++)
        if (n == 0 || !kap_str_eq(ret->v[n - 1].address, ret->v[i].address))
            ret->v[n++] = ret->v[i];
    ret->n = n;
}

/* Slices of endpoints since Kubernetes 1.21; the older Endpoints are cut at 1000 addresses. */
static enum kap_status look_at_endpoints(const struct kap_kubernetes *k, const _Atomic bool *cancel,
                                         struct kap_found *ret, struct kap_error *err)
{
    json_t *answer = NULL, *item;
    size_t i;
    const bool sliced = list(k, "/apis/discovery.k8s.io/v1/", "endpointslices", cancel, &answer, err) == KAP_OK;
    if (!sliced)
        KAP_TRY(list(k, "/api/v1/", "endpoints", cancel, &answer, err));
    json_array_foreach(json_object_get(answer, "items"), i, item)(sliced ? add_slice : add_endpoints)(item, ret);
    json_decref(answer);
    add_other_ports(k, cancel, ret);
    leave_out_doubles(ret);
    return KAP_OK;
}

static enum kap_status look(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                            struct kap_error *err)
{
    const struct kap_kubernetes *k = config;
    const struct resource *resource = find_resource(k->resource);
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *answer = NULL;
    if (resource->add == add_endpoints)
        return look_at_endpoints(k, cancel, ret, err);
    kap_buf_adds(&path, "/api/v1/");
    if (resource->in_namespace && k->namespace.n)
        kap_buf_addf(&path, "namespaces/%.*s/", KAP_STR_ARG(k->namespace));
    kap_buf_adds(&path, resource->path);
    KAP_TRY(kap_kubernetes_call(k, path.p, KAP_STR(""), cancel, &answer, err));
    const json_t *items = json_object_get(answer, "items");
    for (size_t i = 0; i < json_array_size(items); i++)
        resource->add(json_array_get(items, i), ret);
    json_decref(answer);
    return KAP_OK;
}

/* ---- the section ---- */

static void init(void *config)
{
    const struct kap_str none = KAP_STR("");
    *(struct kap_kubernetes *)config = (struct kap_kubernetes){ .head = { .id = none, .refresh_ns = 30 * KAP_S },
                                                                .token = none,
                                                                .ca_path = none,
                                                                .namespace = none,
                                                                .resource = none };
}

static enum kap_status check(const void *config, struct kap_error *err)
{
    const struct kap_kubernetes *d = config;
    if (!d->head.enabled)
        return KAP_OK;
    if (d->in_cluster && (d->api_servers.n || d->token.n || d->ca_path.n))
        return kap_fail(err, KAP_EINVAL, "in-cluster specified, cannot also specify api-servers, token or ca-path");
    if (!d->in_cluster && d->api_servers.n == 0)
        return kap_fail(err, KAP_EINVAL, "no api-servers specified, must provide at least one server URL");
    if (!find_resource(d->resource))
        return kap_fail(err, KAP_EINVAL, "resource must be one of node, pod, service or endpoint");
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct kap_kubernetes),
    KAP_PROP_AT(BOOL, struct kap_kubernetes, in_cluster, NULL, "in-cluster",
                "This server is a pod of the cluster: address, token and authority are those that pods are given."),
    KAP_PROP_AT(STRINGS, struct kap_kubernetes, api_servers, NULL, "api-servers", "URLs of the cluster's API."),
    { .kind = KAP_PROP_STRING,
      .secret = true,
      .option = "token",
      .offset = offsetof(struct kap_kubernetes, token),
      .doc = "Bearer token." },
    KAP_PROP_AT(STRING, struct kap_kubernetes, ca_path, NULL, "ca-path",
                "PEM file of the certificate authority to trust."),
    KAP_PROP_AT(STRING, struct kap_kubernetes, namespace, NULL, "namespace", "Namespace. Default: all."),
    KAP_PROP_AT(STRING, struct kap_kubernetes, resource, NULL, "resource",
                "node (the default), pod, service or endpoint."),
    KAP_REFRESH_PROP(struct kap_kubernetes),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_kubernetes = { .section = { .name = "kubernetes",
                                                                       .env_without_index = true,
                                                                       .doc = "Targets of scrapers in a Kubernetes "
                                                                              "cluster.",
                                                                       .size = sizeof(struct kap_kubernetes),
                                                                       .init = init,
                                                                       .props = props,
                                                                       .many = true,
                                                                       .element_key = "id",
                                                                       .overridable = true,
                                                                       .check = check },
                                                          .look = look };
