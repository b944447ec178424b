/* Discovers scrape targets in Google Compute Engine, and defines the [[gce]] section of the configuration (see
 * discovery.h for the interface). The targets are a project's instances in one zone. As with gcloud, the environment
 * variable CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE selects another server.
 * https://cloud.google.com/compute/docs/reference/rest/v1/instances/list */
#include "inputs/scraping/discovery.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "inputs/scraping/google.h"
#include "config/http_client.h"

/* One [[gce]] section. `props` describes its options. */
struct discovery {
    struct kap_discovery head;
    struct kap_str project, zone, filter, tag_separator;
    int64_t port;
};

/* Returns the URL of one page of the instance list; `page` is its token, or "" for the first. The caller frees the
 * result. */
static char *make_list_url(const struct discovery *d, struct kap_str page)
{
    const char *given = getenv("CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE");
    struct kap_buf url = { 0 };
    kap_buf_addf(&url, "%sprojects/%.*s/zones/%.*s/instances?filter=",
                 given ? given : "https://compute.googleapis.com/compute/v1/", KAP_STR_ARG(d->project),
                 KAP_STR_ARG(d->zone));
    kap_url_escape(&url, d->filter);
    kap_buf_adds(&url, "&pageToken=");
    kap_url_escape(&url, page);
    return kap_buf_take(&url);
}

/* Adds each instance of a page at the address of its first network interface. */
static void add_instances(const struct discovery *d, const json_t *response, struct kap_found *ret)
{
    size_t i;
    json_t *instance;
    json_array_foreach(json_object_get(response, "items"), i, instance)
    {
        const json_t *first = json_array_get(json_object_get(instance, "networkInterfaces"), 0);
        const char *address = json_string_value(json_object_get(first, "networkIP"));
        if (address)
            kap_found_add_port(ret, kap_str(address), d->port);
    }
}

static enum kap_status find_targets(const void *config, const _Atomic bool *cancel, struct kap_found *ret,
                                    struct kap_error *err)
{
    const struct discovery *d = config;
    KAP_AUTO_BUF struct kap_buf token = { 0 }, page = { 0 };
    struct kap_input_tls tls;
    kap_input_tls_init(&tls);
    kap_buf_adds(&token, "Bearer ");
    KAP_TRY(kap_google_fetch_token(KAP_STR("https://www.googleapis.com/auth/compute.readonly"), &kap_clock_system,
                                   cancel, &token, err));
    do {
        struct kap_input_request r;
        json_t *response;
        KAP_AUTO_FREE char *url = make_list_url(d, kap_buf_str(&page));
        if (!kap_input_request_begin(&r, url, &tls))
            return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
        kap_input_request_add_header(&r, "Authorization", kap_buf_str(&token));
        KAP_TRY(kap_input_request_send_json(&r, 30 * KAP_S, cancel, &response, err));
        add_instances(d, response, ret);
        kap_buf_reset(&page);
        const char *next = json_string_value(json_object_get(response, "nextPageToken"));
        kap_buf_adds(&page, next ? next : "");
        json_decref(response);
    } while (page.n && !atomic_load(cancel));
    return KAP_OK;
}

static void set_defaults(void *config)
{
    const struct kap_str none = KAP_STR("");
    *(struct discovery *)config = (struct discovery){ .head = { .id = none, .refresh_ns = KAP_MINUTE },
                                                      .project = none,
                                                      .zone = none,
                                                      .filter = none,
                                                      .tag_separator = KAP_STR(","),
                                                      .port = 80 };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    return kap_discovery_check_id("gce discovery", config, err);
}

static const struct kap_prop props[] = {
    KAP_DISCOVERY_PROPS(struct discovery),
    KAP_PROP_AT(STRING, struct discovery, project, NULL, "project", "ID of the project."),
    KAP_PROP_AT(STRING, struct discovery, zone, NULL, "zone", "Zone of the instances, such as \"europe-west1-b\"."),
    KAP_PROP_AT(STRING, struct discovery, filter, NULL, "filter",
                "Filter, as for gcloud's --filter. Default: all instances."),
    KAP_REFRESH_PROP(struct discovery),
    KAP_PROP_AT(INT, struct discovery, port, NULL, "port", "Port of the targets."),
    KAP_PROP_AT(STRING, struct discovery, tag_separator, NULL, "tag-separator", "Accepted without effect."),
    { .kind = KAP_PROP_END },
};

const struct kap_discoverer kap_discoverer_gce = { .section = { .name = "gce",
                                                                .doc = "Targets of scrapers: instances of Google "
                                                                       "Compute Engine.",
                                                                .size = sizeof(struct discovery),
                                                                .init = set_defaults,
                                                                .props = props,
                                                                .is_repeatable = true,
                                                                .element_key = "id",
                                                                .is_overridable = true,
                                                                .check = check_section },
                                                   .find_targets = find_targets };
