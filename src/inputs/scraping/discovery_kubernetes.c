/* Discovers scrape targets in Kubernetes, and defines the [[kubernetes]] section of the configuration (see discovery.h
 * for the interface). The `resource` option selects whether the cluster's nodes, pods, services or endpoints are
 * listed. See core/v1 in https://kubernetes.io/docs/reference/kubernetes-api/ */
#include "inputs/scraping/kubernetes.h"

#include "base/containers/buf.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/time/duration.h"
#include "config/http_client.h"

/* --- The targets of each kind of object --- */

static const json_t *get_nested(const json_t *object, const char *outer, const char *inner)
{
    return json_object_get(json_object_get(object, outer), inner);
}

/* Adds the kubelet of a node, at the first type of address in `kinds` that the node has. */
static void add_node(const json_t *node, struct kap_found *ret)
{
    static const char *const kinds[] = { "InternalIP", "ExternalIP", "LegacyHostIP", "Hostname" };
    const json_t *addresses = get_nested(node, "status", "addresses");
    const int64_t port = json_integer_value(
        json_object_get(json_object_get(get_nested(node, "status", "daemonEndpoints"), "kubeletEndpoint"), "Port"));
    for (size_t i = 0; i < KAP_COUNT(kinds); i++)
        for (size_t k = 0; k < json_array_size(addresses); k++) {
            const json_t *address = json_array_get(addresses, k);
            if (!kap_str_is(kap_json_get_str(address, "type"), kinds[i]))
                continue;
            kap_found_add_port(ret, kap_json_get_str(address, "address"), port);
            return;
        }
}

/* Returns true if the port of a container, service or endpoint uses TCP, which is the default. */
static bool is_tcp_port(const json_t *port)
{
    const struct kap_str protocol = kap_json_get_str(port, "protocol");
    return protocol.n == 0 || kap_str_is(protocol, "TCP");
}

/* Adds a target for a declared port, whose number is in the member `key`, unless HTTP cannot reach it. */
static void add_port(struct kap_str host, const json_t *port, const char *key, struct kap_found *ret)
{
    if (is_tcp_port(port))
        kap_found_add_port(ret, host, json_integer_value(json_object_get(port, key)));
}

/* Adds a target for each TCP port that the pod's containers declare. A pod that declares no port at all is scraped at
 * the default port of the scheme. A finished pod is skipped: it never runs again, and another pod may have its address.
 * A pod whose containers keep crashing has the phase "Running", and so stays a target. */
static void add_pod(const json_t *pod, struct kap_found *ret)
{
    const json_t *status = json_object_get(pod, "status");
    const struct kap_str ip = kap_json_get_str(status, "podIP"), phase = kap_json_get_str(status, "phase");
    if (kap_str_is(phase, "Succeeded") || kap_str_is(phase, "Failed"))
        return;
    size_t i, k, nports = 0;
    json_t *container, *port;
    json_array_foreach(get_nested(pod, "spec", "containers"), i, container)
    {
        const json_t *ports = json_object_get(container, "ports");
        nports += json_array_size(ports);
        json_array_foreach(ports, k, port) add_port(ip, port, "containerPort", ret);
    }
    if (nports == 0)
        kap_found_add(ret, ip, NULL, 0);
}

static void add_service(const json_t *service, struct kap_found *ret)
{
    const json_t *metadata = json_object_get(service, "metadata");
    KAP_AUTO_FREE char *host = kap_asprintf("%.*s.%.*s.svc", KAP_STR_ARG(kap_json_get_str(metadata, "name")),
                                            KAP_STR_ARG(kap_json_get_str(metadata, "namespace")));
    size_t i;
    json_t *port;
    json_array_foreach(get_nested(service, "spec", "ports"), i, port) add_port(kap_str(host), port, "port", ret);
}

static void add_addresses(const json_t *addresses, const json_t *port, struct kap_found *ret)
{
    for (size_t i = 0; i < json_array_size(addresses); i++)
        add_port(kap_json_get_str(json_array_get(addresses, i), "ip"), port, "port", ret);
}

static void add_endpoints(const json_t *endpoints, struct kap_found *ret)
{
    size_t i, k;
    json_t *subset, *port;
    json_array_foreach(json_object_get(endpoints, "subsets"), i, subset)
    {
        json_array_foreach(json_object_get(subset, "ports"), k, port)
        {
            add_addresses(json_object_get(subset, "addresses"), port, ret);
            add_addresses(json_object_get(subset, "notReadyAddresses"), port, ret);
        }
    }
}

/* Adds the targets of an EndpointSlice. A slice has at most 1000 addresses of one family, so a service may have several
 * slices. */
static void add_slice(const json_t *slice, struct kap_found *ret)
{
    size_t i, k;
    json_t *endpoint, *port;
    json_array_foreach(json_object_get(slice, "endpoints"), i, endpoint)
    {
        const json_t *addresses = json_object_get(endpoint, "addresses");
        const struct kap_str address = kap_str(json_string_value(json_array_get(addresses, 0)));
        json_array_foreach(json_object_get(slice, "ports"), k, port) add_port(address, port, "port", ret);
    }
}

/* The values of the `resource` option, each with its name in API paths and the function that adds an object's
 * targets. */
static const struct resource {
    const char *name, *path;
    bool is_namespaced;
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

/* --- Listing objects --- */

/* Pages are small because parsed JSON takes 25 times the memory of its text. A page of pods with 8 KB each takes 50
 * MiB. */
enum { PAGE_ITEMS = 250, PAGES_MAX = 4000, LIST_ATTEMPTS = 3 };

/* A request to list all objects of one kind, and to call `add` for each. */
struct listing {
    const struct kap_kubernetes *k;
    const _Atomic bool *cancel;
    const char *api, *resource;
    bool is_namespaced;
    void (*add)(const json_t *item, struct kap_found *ret);
    const struct kap_map *pod_ips; /* If this set is not NULL, only pods with these IP addresses are added. */
};

static void write_page_path(const struct listing *l, struct kap_str token, struct kap_buf *path)
{
    kap_buf_adds(path, l->api);
    if (l->is_namespaced && l->k->namespace.n)
        kap_buf_addf(path, "namespaces/%.*s/", KAP_STR_ARG(l->k->namespace));
    kap_buf_addf(path, "%s?limit=%d%s", l->resource, PAGE_ITEMS, token.n ? "&continue=" : "");
    kap_url_escape(path, token);
}

/* Adds the targets of the page that `token` identifies, and replaces `token` by that of the next page. It is empty
 * before the first page and after the last. */
static enum kap_status read_page(const struct listing *l, struct kap_buf *token, struct kap_found *ret,
                                 struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *page = NULL, *item;
    size_t i;
    write_page_path(l, kap_buf_str(token), &path);
    KAP_TRY(kap_kubernetes_call(l->k, path.p, KAP_STR(""), l->cancel, &page, err));
    json_array_foreach(json_object_get(page, "items"), i, item)
    {
        if (!l->pod_ips || kap_map_get(l->pod_ips, kap_json_get_str(json_object_get(item, "status"), "podIP")))
            l->add(item, ret);
    }
    kap_buf_reset(token);
    kap_buf_add(token, kap_json_get_str(json_object_get(page, "metadata"), "continue"));
    json_decref(page);
    return KAP_OK;
}

static enum kap_status read_pages(const struct listing *l, struct kap_found *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    for (int i = 0; i < PAGES_MAX; i++) {
        KAP_TRY(read_page(l, &token, ret, err));
        if (token.n == 0)
            return KAP_OK;
    }
    return kap_fail(err, KAP_ELIMIT, "the list of %s has more than %d pages", l->resource, PAGES_MAX);
}

/* Adds the targets of the whole list, or nothing on failure. Starts again if a page token has expired (KAP_ETIMEOUT),
 * which happens when etcd compacts its revision. */
static enum kap_status list_objects(const struct listing *l, struct kap_found *ret, struct kap_error *err)
{
    const size_t before = ret->n;
    enum kap_status st = KAP_ETIMEOUT;
    for (int i = 0; i < LIST_ATTEMPTS && st == KAP_ETIMEOUT; i++) {
        st = read_pages(l, ret, err);
        if (st != KAP_OK)
            ret->n = before;
    }
    return st;
}

/* Adds all declared ports of the pods behind the endpoints in `ret`, as Prometheus does. A failure is ignored, as the
 * account may lack the permission to list pods. */
static void add_other_ports(const struct kap_kubernetes *k, const _Atomic bool *cancel, struct kap_found *ret)
{
    if (ret->n == 0)
        return;
    struct kap_map *ips = kap_map_new();
    for (size_t i = 0; i < ret->n; i++)
        kap_map_put(ips, kap_address_split(ret->v[i].address).name, ret);
    (void)list_objects(&(struct listing){ k, cancel, "/api/v1/", "pods", true, add_pod, ips }, ret, NULL);
    kap_map_free(ips);
}

static int compare_addresses(const void *a, const void *b)
{
    return kap_str_cmp(((const struct kap_found_target *)a)->address, ((const struct kap_found_target *)b)->address);
}

/* Sorts the targets, and keeps one for each address and port. */
static void remove_duplicates(struct kap_found *ret)
{
    size_t n = 0;
    if (ret->n > 1)
        qsort(ret->v, ret->n, sizeof *ret->v, compare_addresses);
    for (size_t i = 0; i < ret->n; i++)
        if (n == 0 || !kap_str_eq(ret->v[n - 1].address, ret->v[i].address))
            ret->v[n++] = ret->v[i];
    ret->n = n;
}

/* Adds the endpoints of all services. Prefers EndpointSlices (Kubernetes 1.21 and later), since the older Endpoints are
 * truncated at 1000 addresses. */
static enum kap_status find_endpoints(const struct kap_kubernetes *k, const _Atomic bool *cancel, struct kap_found *ret,
                                      struct kap_error *err)
{
    const struct listing slices = { k, cancel, "/apis/discovery.k8s.io/v1/", "endpointslices", true, add_slice };
    if (list_objects(&slices, ret, err) != KAP_OK)
        KAP_TRY(list_objects(&(struct listing){ k, cancel, "/api/v1/", "endpoints", true, add_endpoints }, ret, err));
    add_other_ports(k, cancel, ret);
    remove_duplicates(ret);
    return KAP_OK;
}

static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    const struct kap_kubernetes *k = config;
    const struct resource *resource = find_resource(k->resource);
    if (resource->add == add_endpoints)
        return find_endpoints(k, cancel, ret, err);
    return list_objects(
        &(struct listing){ k, cancel, "/api/v1/", resource->path, resource->is_namespaced, resource->add }, ret, err);
}

/* --- The [[kubernetes]] section --- */

static void set_defaults(void *config)
{
    const struct kap_str none = KAP_STR("");
    *(struct kap_kubernetes *)config = (struct kap_kubernetes){ .head = { .id = none, .refresh_ns = 30 * KAP_S },
                                                                .token = none,
                                                                .ca_path = none,
                                                                .namespace = none,
                                                                .resource = none };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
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
    KAP_PROP_PATH(STRING, struct kap_kubernetes, ca_path, "ca-path", "PEM file of the certificate authority to trust."),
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
                                                                       .init = set_defaults,
                                                                       .props = props,
                                                                       .is_repeatable = true,
                                                                       .element_key = "id",
                                                                       .is_overridable = true,
                                                                       .check = check_section },
                                                          .find_targets = find_targets };
