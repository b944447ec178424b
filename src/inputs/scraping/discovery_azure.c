/* Discovers scrape targets in Azure, and defines the [[azure]] section of the configuration (see discovery.h for the
 * interface). The targets are the private addresses of a subscription's virtual machines, including those in scale
 * sets. As with Azure's own clients, the environment variables AZURE_AUTHORITY_HOST and ARM_ENDPOINT select a cloud
 * other than the public one. The lists are described at:
 * - https://learn.microsoft.com/en-us/rest/api/compute/virtual-machines/list-all
 * - https://learn.microsoft.com/en-us/rest/api/compute/virtual-machine-scale-set-vms/list */
#include "inputs/scraping/discovery.h"

#include "alerts/handlers/transport/oauth.h"
#include "base/containers/buf.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/http_client.h"

#define REQUEST_TIMEOUT_NS (30 * KAP_S)

/* One [[azure]] section. `props` describes its options. */
struct discovery {
    struct kap_discovery head;
    struct kap_str subscription_id, tenant_id, client_id, client_secret;
    int64_t port;
};

/* The state of one update of the targets. */
struct lookup {
    const struct discovery *config;
    /* Base URL of the Azure Resource Manager. */
    const char *endpoint;
    /* Value of the Authorization header. It is empty before log_in(). */
    struct kap_buf bearer;
    const _Atomic bool *cancel;
};

static const char *get_env_or(const char *variable, const char *fallback)
{
    const char *given = getenv(variable);
    return given ? given : fallback;
}

/* Sends a GET request. The caller owns the JSON response in `*ret`. */
static enum kap_status send_request(const struct lookup *l, const char *url, json_t **ret, struct kap_error *err)
{
    struct kap_input_request r;
    struct kap_input_tls tls;
    kap_input_tls_init(&tls);
    if (!kap_input_request_begin(&r, url, &tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    kap_input_request_add_header(&r, "Authorization", kap_buf_str(&l->bearer));
    return kap_input_request_send_json(&r, REQUEST_TIMEOUT_NS, l->cancel, ret, err);
}

/* Gets an access token with the client's credentials. See
 * https://learn.microsoft.com/en-us/entra/identity-platform/v2-oauth2-client-creds-grant-flow */
static enum kap_status log_in(struct lookup *l, struct kap_error *err)
{
    const struct discovery *d = l->config;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    const char *authority = get_env_or("AZURE_AUTHORITY_HOST", "https://login.microsoftonline.com");
    const char *url = kap_arena_printf(arena, "%s/%.*s/oauth2/v2.0/token", authority, KAP_STR_ARG(d->tenant_id));
    struct kap_str scope = kap_str(kap_arena_printf(arena, "%s/.default", l->endpoint));
    const struct kap_oauth_client client = { d->client_id, d->client_secret, kap_str(url), .scopes = { &scope, 1 } };
    struct kap_oauth_request request = kap_oauth_make_request(&client, arena);
    request.cancel = l->cancel;
    int64_t life_ns;
    KAP_TRY(kap_oauth_fetch_token(&request, &token, &life_ns, err));
    kap_buf_addf(&l->bearer, "Bearer %s", token.p);
    return KAP_OK;
}

static bool is_last_duplicate(const struct kap_found *found)
{
    for (size_t i = 0; i + 1 < found->n; i++)
        if (kap_str_eq(found->v[i].address, found->v[found->n - 1].address))
            return true;
    return false;
}

/* Adds the private address of a network interface if it is the primary one. Azure does not mark that for a stopped
 * machine, which is therefore omitted. Interfaces in scale sets need a different API version. */
static enum kap_status add_interface(const struct lookup *l, struct kap_str id, struct kap_found *ret,
                                     struct kap_error *err)
{
    json_t *response;
    const bool is_in_scale_set = memmem(id.p, id.n, "/virtualMachineScaleSets/", strlen("/virtualMachineScaleSets/"));
    KAP_AUTO_FREE char *url = kap_asprintf("%s%.*s?api-version=%s", l->endpoint, KAP_STR_ARG(id),
                                           is_in_scale_set ? "2018-10-01" : "2023-05-01");
    const enum kap_status st = send_request(l, url, &response, err);
    if (st == KAP_ENOTFOUND) /* The interface was deleted after it was listed. */
        return KAP_OK;
    KAP_TRY(st);
    const json_t *properties = json_object_get(response, "properties");
    const json_t *first = json_array_get(json_object_get(properties, "ipConfigurations"), 0);
    if (json_is_true(json_object_get(properties, "primary")))
        kap_found_add_port(ret, kap_json_get_str(json_object_get(first, "properties"), "privateIPAddress"),
                           l->config->port);
    /* Remove a duplicate. The machines of a flexible scale set are also in the list of single machines. */
    ret->n -= is_last_duplicate(ret);
    json_decref(response);
    return KAP_OK;
}

/* Adds the targets for one item of a list. */
typedef enum kap_status (*item_fn)(const struct lookup *l, const json_t *item, struct kap_found *ret,
                                   struct kap_error *err);

/* Fetches all pages of the list at `path`, and calls `add` for each item. Follows only links to the same endpoint. */
static enum kap_status add_all(const struct lookup *l, const char *path, item_fn add, struct kap_found *ret,
                               struct kap_error *err)
{
    char *url = kap_asprintf("%s%s?api-version=2023-03-01", l->endpoint, path);
    enum kap_status st = KAP_OK;
    while (url && st == KAP_OK && !atomic_load(l->cancel)) {
        json_auto_t *response = NULL;
        st = send_request(l, url, &response, err);
        const json_t *items = st == KAP_OK ? json_object_get(response, "value") : NULL;
        for (size_t i = 0; st == KAP_OK && i < json_array_size(items); i++)
            st = add(l, json_array_get(items, i), ret, err);
        kap_free(url);
        const struct kap_str next = kap_json_get_str(response, "nextLink");
        url = kap_str_has_prefix(next, kap_str(l->endpoint)) ? kap_strndup(next.p, next.n) : NULL;
    }
    kap_free(url);
    return st;
}

static enum kap_status add_machine(const struct lookup *l, const json_t *machine, struct kap_found *ret,
                                   struct kap_error *err)
{
    const json_t *network = json_object_get(json_object_get(machine, "properties"), "networkProfile");
    const json_t *interfaces = json_object_get(network, "networkInterfaces");
    for (size_t i = 0; i < json_array_size(interfaces); i++)
        KAP_TRY(add_interface(l, kap_json_get_str(json_array_get(interfaces, i), "id"), ret, err));
    return KAP_OK;
}

static enum kap_status add_scale_set(const struct lookup *l, const json_t *set, struct kap_found *ret,
                                     struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%.*s/virtualMachines", KAP_STR_ARG(kap_json_get_str(set, "id")));
    const enum kap_status st = add_all(l, path, add_machine, ret, err);
    return st == KAP_ENOTFOUND ? KAP_OK : st; /* The scale set may have been deleted after it was listed. */
}

static enum kap_status add_all_machines(struct lookup *l, struct kap_found *ret, struct kap_error *err)
{
    KAP_TRY(log_in(l, err));
    KAP_AUTO_FREE char *compute = kap_asprintf("/subscriptions/%.*s/providers/Microsoft.Compute",
                                               KAP_STR_ARG(l->config->subscription_id));
    KAP_AUTO_FREE char *machines = kap_asprintf("%s/virtualMachines", compute);
    KAP_AUTO_FREE char *scale_sets = kap_asprintf("%s/virtualMachineScaleSets", compute);
    KAP_TRY(add_all(l, machines, add_machine, ret, err));
    const enum kap_status st = add_all(l, scale_sets, add_scale_set, ret, err);
    /* A client without permission to list scale sets (HTTP 403 or 404) still gets the single machines. */
    return st == KAP_ESTATE || st == KAP_ENOTFOUND ? KAP_OK : st;
}

static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    struct lookup l = { .config = config,
                        .endpoint = get_env_or("ARM_ENDPOINT", "https://management.azure.com"),
                        .cancel = cancel };
    const enum kap_status st = add_all_machines(&l, ret, err);
    kap_buf_done(&l.bearer);
    return st;
}

static void set_defaults(void *config)
{
    const struct kap_str none = KAP_STR("");
    *(struct discovery *)config = (struct discovery){ .head = { .id = none, .refresh_ns = 5 * KAP_MINUTE },
                                                      .subscription_id = none,
                                                      .tenant_id = none,
                                                      .client_id = none,
                                                      .client_secret = none,
                                                      .port = 80 };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    return kap_discovery_check_id("azure discovery", config, err);
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct discovery),
    KAP_PROP_AT(INT, struct discovery, port, NULL, "port", "Port of the targets."),
    KAP_PROP_AT(STRING, struct discovery, subscription_id, NULL, "subscription-id",
                "Subscription of the virtual machines."),
    KAP_PROP_AT(STRING, struct discovery, tenant_id, NULL, "tenant-id", "Tenant (directory) of the application."),
    KAP_PROP_AT(STRING, struct discovery, client_id, NULL, "client-id",
                "ID of the application that reads the list of machines."),
    { .kind = KAP_PROP_STRING,
      .secret = true,
      .option = "client-secret",
      .offset = offsetof(struct discovery, client_secret),
      .doc = "Secret of that application." },
    KAP_REFRESH_PROP(struct discovery),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_azure = { .section = { .name = "azure",
                                                                  .doc = "Targets of scrapers: virtual machines of "
                                                                         "Azure, also those of scale sets.",
                                                                  .size = sizeof(struct discovery),
                                                                  .init = set_defaults,
                                                                  .props = props,
                                                                  .is_repeatable = true,
                                                                  .element_key = "id",
                                                                  .is_overridable = true,
                                                                  .check = check_section },
                                                     .find_targets = find_targets };
