/* Defines the section [[prometheus]] of kapacitor.conf: its defaults, validation and keys. Each occurrence describes a
 * Prometheus-compatible server ("store") that the node queryProm and rule files query. Its struct is in
 * lang/pipeline/prometheus_store.h. */
#include "config/section_prometheus.h"

#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/numbers/size.h"
#include "config/internal.h"
#include "config/section.h"
#include "lang/pipeline/prometheus_store.h"

static void set_defaults(void *config)
{
    const struct kap_str none = KAP_STR("");
    *(struct kap_prometheus_store *)config = (struct kap_prometheus_store){
        .enabled = true,
        .name = KAP_STR("default"),
        .interval_ns = KAP_PROMETHEUS_INTERVAL_NS,
        .offset_ns = KAP_DEFAULT_QUERY_OFFSET_NS,
        .timeout_ns = 30 * KAP_S,
        .settle_ns = 5 * KAP_MINUTE,
        .max_response_size = KAP_STR("16m"),
        .username = none,
        .password = none,
        .token = none,
        .ssl_ca = none,
        .ssl_cert = none,
        .ssl_key = none,
        .external_url = none,
    };
}

/* Adds or replaces the key and value in `args`. `table` is a flat list in which keys and values alternate. */
static enum kap_status set_entry(struct kap_strings *table, struct kap_arena *arena, const struct kap_arg *args,
                                 size_t nargs, struct kap_error *err)
{
    struct kap_config_pairs entry = { 0 };
    size_t i = 0;
    KAP_TRY(kap_config_add_pair(&entry, arena, args, nargs, false, err));
    while (i < table->n && !kap_str_eq(table->v[i], entry.v->key))
        i += 2;
    for (; table->n < i + 2; table->n++)
        table->v = KAP_ARENA_GROW(arena, table->v, table->n);
    table->v[i] = entry.v->key;
    table->v[i + 1] = entry.v->value;
    return KAP_OK;
}

static enum kap_status set_header(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                  struct kap_error *err)
{
    return set_entry(&((struct kap_prometheus_store *)config)->headers, arena, args, nargs, err);
}

static enum kap_status set_label(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    return set_entry(&((struct kap_prometheus_store *)config)->external_labels, arena, args, nargs, err);
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_prometheus_store *c = config;
    struct kap_url url;
    uint64_t bytes;
    if (c->enabled && c->urls.n == 0)
        return kap_fail(err, KAP_EINVAL, "urls must have at least one URL, such as \"http://localhost:9090\"");
    for (size_t i = 0; i < c->urls.n; i++)
        if (kap_url_parse_http(c->urls.v[i], &url, err) != KAP_OK)
            return kap_wrap(err, "urls");
    if (c->interval_ns < KAP_MS || c->timeout_ns < KAP_MS)
        return kap_fail(err, KAP_EINVAL, "interval and timeout must be at least 1ms");
    if (c->offset_ns < 0 || c->settle_ns < 0 || KAP_MAX(c->offset_ns, c->settle_ns) > 24 * KAP_HOUR)
        return kap_fail(err, KAP_EINVAL, "query-offset and settle-time must be between 0s and 24h");
    if (!kap_size_parse(c->max_response_size, &bytes) || bytes == 0)
        return kap_fail(err, KAP_EINVAL, "max-response-size must be a size such as \"16m\", got \"%.*s\"",
                        KAP_STR_ARG(c->max_response_size));
    return KAP_OK;
}

#define STORE struct kap_prometheus_store

static const struct kap_prop props[] = {
    KEY(BOOL, STORE, enabled, "enabled", "Use this section."),
    KEY(STRING, STORE, name, "name", "Name for cluster() of queryProm. The first enabled section is the default."),
    KEY(STRINGS, STORE, urls, "urls", "Replicas of the store, without /api/v1. A URL is used until it fails."),
    KEY(DURATION, STORE, interval_ns, "interval", "Time between queries, unless a rule group or every() sets it."),
    KEY(DURATION, STORE, offset_ns, "query-offset",
        "How far in the past expressions are evaluated, unless a rule group or offset() sets it. Without this key, "
        "rules use 0s for a Prometheus that only scrapes."),
    KEY(DURATION, STORE, timeout_ns, "timeout", "Time limit of a request."),
    KEY(DURATION, STORE, settle_ns, "settle-time",
        "Rules end no alerts for this time after an outage of the store, whose data have a gap."),
    KEY(STRING, STORE, max_response_size, "max-response-size", "A larger response is an error of its query."),
    KEY(STRING, STORE, username, "username", "User for basic authentication."),
    SECRET(STRING, STORE, password, "password", "Password of that user."),
    SECRET(STRING, STORE, token, "token", "Bearer token."),
    KAP_PROP_PATH(STRING, STORE, ssl_ca, "ssl-ca", "PEM file of the certificate authorities to trust."),
    KAP_PROP_PATH(STRING, STORE, ssl_cert, "ssl-cert", "PEM file of the client certificate."),
    KAP_PROP_PATH(STRING, STORE, ssl_key, "ssl-key", "PEM file of the private key of that certificate."),
    KEY(BOOL, STORE, insecure_skip_verify, "insecure-skip-verify", "Do not verify the certificate of the server."),
    KEY(STRING, STORE, external_url, "external-url",
        "Address of the store for people: $externalURL, and the link of an alert. Default: the first URL."),
    TABLE("external-labels", set_label, "Labels that alerts get unless they have them, as in prometheus.yml."),
    { .kind = KAP_PROP_CALL,
      .from_file = true,
      .option = "headers",
      .set = set_header,
      .doc = "Headers of each request, such as X-Scope-OrgID.",
      .secret = true },
    END,
};

const struct kap_section kap_prometheus_section = {
    .name = "prometheus",
    .doc =
        "A store that queryProm and rule files query: Prometheus, VictoriaMetrics, Mimir or Thanos. It must be equal "
        "on all members.",
    .page = "nodes/queryProm.md",
    .size = sizeof(struct kap_prometheus_store),
    .init = set_defaults,
    .props = props,
    .is_repeatable = true,
    .element_key = "name",
    .check = check_section,
};

bool kap_config_has_default_query_offset(const struct kap_config *c, struct kap_str store_name)
{
    const struct kap_config_state *s = kap_config_find_section(c, KAP_STR("prometheus"));
    const ptrdiff_t key = kap_config_find_prop(s->def, KAP_STR("query-offset")) - s->def->props;
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_prometheus_store *store = kap_config_element_at(s, i);
        if (store->enabled && kap_str_eq(store->name, store_name))
            return !s->given_values[i][key];
    }
    return false;
}
