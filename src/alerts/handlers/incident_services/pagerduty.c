/* The `pagerduty` handler, which triggers, acknowledges and resolves PagerDuty incidents through version 1 of the
 * Events API. The event ID is the incident's key. New integrations use version 2, in pagerduty2.c.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"
#include "alerts/notify/content/problem_report.h"

/* Maximum length of the description, in characters. */
#define TEXT_CHARS 1024

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str service_key;
};

/* The [pagerduty] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global;
    struct kap_str url, service_key;
};

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(service_key, "serviceKey", "service-key", "Service key. Default: that of the configuration."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use PagerDuty."),
    KAP_CONFIG(STRING, url, "url", "URL of the Events API, version 1."),
    KAP_SECRET(service_key, "service-key", "Service key."),
    KAP_CONFIG(BOOL, global, "global", "All alerts use this handler."),
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->url = KAP_STR("https://events.pagerduty.com/generic/2010-04-15/create_event.json");
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    /* KAP_ENOTFOUND means that there is nothing to send, and is not a failed delivery. */
    if (ev->level == KAP_LEVEL_INFO)
        return kap_fail(err, KAP_ENOTFOUND, "AlertLevel 'info' is currently ignored by the PagerDuty service");
    const struct kap_links links = kap_alert_links(env, ev, arena);
    const char *open_event_type = ev->nth == KAP_NTH_ACKNOWLEDGEMENT ? "acknowledge" : "trigger";
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_member_str(j, "client", KAP_STR("kapacitor"));
    kap_json_member_str(j, "client_url", kap_or(links.page, env->api_url));
    kap_json_member_str(j, "description",
                        kap_cut(kap_problem_report_make_page_title(env, ev, arena), TEXT_CHARS, arena));
    kap_json_member_str(j, "details", kap_event_get_details(ev, arena));
    kap_json_member_str(j, "event_type", kap_str(ev->level == KAP_LEVEL_OK ? "resolve" : open_event_type));
    kap_json_member_str(j, "incident_key", kap_cut_key(ev->id, 255, arena));
    kap_json_member_str(j, "service_key", kap_or(o->service_key, c->service_key));
    return kap_body_make_request(&body, arena, c->url, ret);
}

/* Retries after 10 s on HTTP 403, which this API returns for its rate limit instead of 429. */
static const struct kap_http_rule response_rules[] = {
    { 403, .verdict = KAP_RETRY, .pause_s = 10 },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "incident-key", ".id", "\"testIncidentKey\"" },
    { "description", ".message", "\"test pagerduty message\"" },
    { "details", ".details", "\"\"" },
    { "level", ".level", "\"CRITICAL\"" },
    { 0 },
};

const struct kap_handler_type kap_handler_pagerduty = {
    .kind = "pagerduty",
    .deliver = KAP_DELIVER_INCIDENT,
    .acknowledges = true,
    .method = "pagerDuty",
    .doc = "Triggers, acknowledges and resolves incidents of PagerDuty by the Events API, version 1.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .section = "pagerduty",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .tests = test_params,
    .build = build_request,
    .requires_message = true,
    .max_body_bytes = 512000,
    .rules = response_rules,
    .error_member = "message,errors",
};
