/* The `alerta` handler, which posts each event as an alert to the monitoring system Alerta. The format is described at
 * https://docs.alerta.io/api/alert.html.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "base/time/duration.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/util.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str token, token_prefix, resource, event, environment, group, value, origin;
    struct kap_strings services, correlated;
    struct kap_pairs attributes;
    int64_t timeout_ns;
};

/* The [alerta] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, insecure_skip_verify;
    struct kap_str url, token, token_prefix, environment, origin;
    int64_t timeout_ns;
};

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(token, "token", "token", "API key. Default: that of the configuration."),
    KAP_OPTION(STRING, token_prefix, "tokenPrefix", "token-prefix", "Word before the token. Default: Bearer."),
    KAP_TEMPLATE(STRING, resource, "resource", "resource", "Resource; a template. Default: the measurement."),
    KAP_TEMPLATE(STRING, event, "event", "event", "Event; a template. Default: the event ID."),
    KAP_TEMPLATE(STRING, environment, "environment", "environment", "Environment; a template."),
    KAP_TEMPLATE(STRING, group, "group", "group", "Group; a template."),
    KAP_TEMPLATE(STRING, value, "value", "value", "Value; a template."),
    KAP_OPTION(STRING, origin, "origin", "origin", "Origin. Default: that of the configuration."),
    KAP_TEMPLATE(STRINGS_ADD, services, "services", "service", "Services that are affected; templates."),
    KAP_TEMPLATE(STRINGS_ADD, correlated, "correlated", "correlate", "Related events; templates."),
    KAP_TEMPLATE_PAIRS(attributes, "attribute", "attributes", "Sets an attribute; texts are templates."),
    KAP_OPTION(DURATION, timeout_ns, "timeout", "timeout",
               "Time after which the alert is stale. Default: that of the configuration."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use Alerta."),
    KAP_CONFIG_INSECURE,
    KAP_CONFIG(STRING, url, "url", "URL of the API."),
    KAP_SECRET(token, "token", "API key."),
    KAP_CONFIG(STRING, token_prefix, "token-prefix", "Word before the token. Default: Bearer."),
    KAP_CONFIG(STRING, environment, "environment", "Default environment."),
    KAP_CONFIG(STRING, origin, "origin", "Default origin."),
    KAP_CONFIG(DURATION, timeout_ns, "timeout", "Time after which Alerta treats an alert as stale. 0: 24h."),
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    return kap_templates_check(options, props, err);
}

/* Renders each template of `texts`, and writes the results as the JSON array `key`. */
static enum kap_status write_rendered_list(const struct kap_rendering *r, const char *key, struct kap_strings texts)
{
    kap_json_member_array(r->j, key);
    for (size_t i = 0; i < texts.n; i++) {
        struct kap_str s;
        KAP_TRY(kap_event_render(key, texts.v[i], r->ev, r->env, r->arena, &s, r->err));
        kap_json_str(r->j, s);
    }
    kap_json_array_end(r->j);
    return KAP_OK;
}

/* Writes the event's tags as an array of "key=value" strings. */
static void write_tags(const struct kap_rendering *r)
{
    kap_json_member_array(r->j, "tags");
    for (uint32_t i = 0; i < r->ev->tags->n; i++) {
        const struct kap_tag *t = &r->ev->tags->v[i];
        kap_json_cstr(r->j, kap_arena_printf(r->arena, "%s=%.*s", t->key->s, KAP_STR_ARG(t->val)));
    }
    kap_json_array_end(r->j);
}

/* Writes the fields of the Alerta alert. Options that are not set fall back to the configuration or to a default. */
static enum kap_status write_alert(const struct kap_rendering *r, const struct options *o, const struct config *c)
{
    static const char *const severities[] = { "ok", "informational", "warning", "critical" };
    const struct kap_strings default_services = { (struct kap_str[]){ KAP_STR("{{ .Name }}") }, 1 };
    int64_t timeout_ns = o->timeout_ns ? o->timeout_ns : c->timeout_ns;
    if (timeout_ns == 0)
        timeout_ns = 24 * KAP_HOUR;
    const struct kap_links links = kap_alert_links(r->env, r->ev, r->arena);
    if (o->attributes.n || links.n) {
        kap_json_member_object(r->j, "attributes");
        KAP_TRY(kap_render_pairs(r, &o->attributes));
        if (links.n)
            kap_json_member_str(r->j, "kapacitorAlert", links.page);
        kap_json_object_end(r->j);
    }
    if (o->correlated.n)
        KAP_TRY(write_rendered_list(r, "correlate", o->correlated));
    KAP_TRY(kap_render_member(r, "environment", kap_or(o->environment, c->environment), SIZE_MAX));
    KAP_TRY(kap_render_member(r, "event", kap_or(o->event, KAP_STR("{{ .ID }}")), SIZE_MAX));
    KAP_TRY(kap_render_member(r, "group", kap_or(o->group, KAP_STR("{{ .Group }}")), SIZE_MAX));
    kap_json_member_str(r->j, "origin", kap_or(o->origin, c->origin));
    kap_json_member_raw(r->j, "rawData", kap_event_data_text(r->ev, r->arena));
    KAP_TRY(kap_render_member(r, "resource", kap_or(o->resource, KAP_STR("{{ .Name }}")), SIZE_MAX));
    KAP_TRY(write_rendered_list(r, "service", o->services.n ? o->services : default_services));
    kap_json_member_str(r->j, "severity", kap_str(severities[r->ev->level]));
    write_tags(r);
    kap_json_member_str(r->j, "text", r->ev->message);
    kap_json_member_i64(r->j, "timeout", timeout_ns / KAP_S);
    return kap_render_member(r, "value", o->value, SIZE_MAX);
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    KAP_AUTO_BODY struct kap_body body;
    const struct kap_rendering r = { kap_body_begin(&body), ev, env, arena, err };
    KAP_TRY(write_alert(&r, o, c));
    KAP_TRY(kap_body_make_request(&body, arena, kap_url_join(arena, c->url, KAP_STR("alert")), ret));
    const struct kap_str prefix = kap_or(kap_or(o->token_prefix, c->token_prefix), KAP_STR("Bearer"));
    const struct kap_str token = kap_or(o->token, c->token);
    ret->headers = kap_json_headers(
        arena, kap_arena_printf(arena, "Authorization: %.*s %.*s", KAP_STR_ARG(prefix), KAP_STR_ARG(token)));
    ret->skip_verify = c->insecure_skip_verify;
    return KAP_OK;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "resource", NULL, "\"testResource\"" },
    { "event", NULL, "\"testEvent\"" },
    { "environment", NULL, NULL },
    { "severity", ".level", "\"critical\"" },
    { "group", NULL, "\"testGroup\"" },
    { "value", NULL, "\"testValue\"" },
    { "message", ".message", "\"test alerta message\"" },
    { "origin", NULL, NULL },
    { "service", NULL, "[\"testServiceA\",\"testServiceB\"]" },
    { "timeout", NULL, "\"24h0m0s\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "url", "must specify url" },
    { 0 },
};

const struct kap_handler_type kap_handler_alerta = {
    .kind = "alerta",
    .deliver = KAP_DELIVER_INCIDENT,
    .method = "alerta",
    .doc = "Sends each event to Alerta.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .check = check_options,
    .inline_error_prefix = "failed to create Alerta handler",
    .section = "alerta",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .error_member = "message",
};
