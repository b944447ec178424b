/* The `victorops` handler, which opens and resolves incidents of VictorOps (Splunk On-Call) through its REST endpoint.
 * The event ID identifies the incident, and the API key and routing key are parts of the URL.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/account.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"
#include "alerts/notify/content/problem_report.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str routing_key, message_type;
    struct kap_account account;
};

/* The [victorops] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global, json_data;
    struct kap_str api_key, routing_key, url;
};

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(routing_key, "routingKey", "routing-key", "Routing key. Default: that of the configuration."),
    KAP_OPTION(STRING, message_type, NULL, "message-type",
               "INFO, WARNING or CRITICAL; any other text counts as CRITICAL. Default: the level."),
    KAP_ACCOUNT_OPTIONS("api-key"),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use VictorOps (Splunk On-Call)."),
    KAP_SECRET(api_key, "api-key", "API key."),
    KAP_SENSITIVE_CONFIG(routing_key, "routing-key", "Default routing key."),
    KAP_CONFIG(STRING, url, "url", "URL of the REST endpoint."),
    KAP_CONFIG(BOOL, global, "global", "All alerts use this handler."),
    KAP_CONFIG(BOOL, json_data, "json-data", "Send the data as a JSON object instead of a string."),
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->url = KAP_STR("https://alert.victorops.com/integrations/generic/20131114/alert");
}

static struct kap_str choose_message_type(struct kap_str own, enum kap_level level)
{
    if (level == KAP_LEVEL_OK)
        return KAP_STR("RECOVERY");
    if (own.n == 0)
        return kap_str(kap_level_name(level));
    return kap_str_is(own, "INFO") || kap_str_is(own, "WARNING") ? own : KAP_STR("CRITICAL");
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    const struct kap_str data = kap_event_data_text(ev, arena);
    const int64_t second = ev->time_ns / 1000000000 - (ev->time_ns % 1000000000 < 0);
    const struct kap_links links = kap_alert_links(env, ev, arena);
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_key(j, "data");
    if (c->json_data)
        kap_json_raw(j, data);
    else
        kap_json_str(j, data);
    kap_json_member_str(j, "entity_id", ev->id);
    kap_json_member_str(j, "message_type", choose_message_type(o->message_type, ev->level));
    kap_json_member_str(j, "monitoring_tool", KAP_STR("kapacitor"));
    kap_json_member_str(j, "state_message", kap_problem_report_make_page_title(env, ev, arena));
    kap_json_member_i64(j, "timestamp", second);
    if (links.n) /* VictorOps shows this link as an annotation of the incident. */
        kap_json_member_str(j, "vo_annotate.u.Kapacitor", links.page);
    const struct kap_account account = kap_account_choose(o->account, c->api_key, c->url);
    const struct kap_str url = kap_url_join(arena, account.url, account.key);
    return kap_body_make_request(&body, arena, kap_url_join(arena, url, kap_or(o->routing_key, c->routing_key)), ret);
}

/* A response with HTTP 200 and {"result": "failure"} is a permanent failure. */
static const struct kap_http_rule response_rules[] = {
    { 200, "result", "failure", KAP_GIVE_UP },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "routingKey", "routing-key", NULL },
    { "messageType", ".level", "\"CRITICAL\"" },
    { "message", ".message", "\"test victorops message\"" },
    { "entityID", ".id", "\"testEntityID\"" },
    { 0 },
};

const struct kap_handler_type kap_handler_victorops = {
    .kind = "victorops",
    .deliver = KAP_DELIVER_INCIDENT,
    .method = "victorOps",
    .doc = "Opens and resolves incidents of VictorOps (Splunk On-Call).",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .section = "victorops",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .tests = test_params,
    .build = build_request,
    .rules = response_rules,
    .error_member = "message,messages",
};
