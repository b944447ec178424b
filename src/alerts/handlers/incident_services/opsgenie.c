/* The `opsgenie` handler, which creates alerts through version 1 of the OpsGenie API, and posts recoveries to a
 * separate URL. That API was shut down in 2018, and the handler remains for other servers that offer it. opsgenie2.c
 * implements version 2.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"
#include "alerts/notify/content/problem_report.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_strings teams, recipients;
};

/* The [opsgenie] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global;
    struct kap_str api_key, url, recovery_url;
    struct kap_strings teams, recipients;
};

static const struct kap_prop props[] = {
    KAP_OPTION(STRINGS, teams, "teams", "teams-list", "Teams that are notified. Default: that of the configuration."),
    KAP_OPTION(STRINGS, recipients, "recipients", "recipients-list",
               "Users that are notified. Default: that of the configuration."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use OpsGenie with version 1 of its API."),
    KAP_SECRET(api_key, "api-key", "API key."),
    KAP_CONFIG(STRINGS, teams, "teams", "Teams that are notified."),
    KAP_CONFIG(STRINGS, recipients, "recipients", "Users that are notified."),
    KAP_CONFIG(STRING, url, "url", "URL for alerts."),
    KAP_CONFIG(STRING, recovery_url, "recovery_url", "URL of recoveries, to add a note or to close the alert."),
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
    ((struct config *)config)->url = KAP_STR("https://api.opsgenie.com/v1/json/alert");
    ((struct config *)config)->recovery_url = KAP_STR("https://api.opsgenie.com/v1/json/alert/note");
}

/* Writes the strings as the JSON array `key`, unless there are none. */
static void write_list(struct kap_json *j, const char *key, struct kap_strings list)
{
    if (list.n == 0)
        return;
    kap_json_member_array(j, key);
    for (size_t i = 0; i < list.n; i++)
        kap_json_str(j, list.v[i]);
    kap_json_array_end(j);
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    const bool is_recovery = ev->level == KAP_LEVEL_OK;
    const struct kap_str base = is_recovery ? c->recovery_url : c->url;
    const struct kap_links links = kap_alert_links(env, ev, arena);
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_member_str(j, "alias", ev->id);
    kap_json_member_str(j, "apiKey", c->api_key);
    kap_json_member_str(j, "description", kap_event_data_text(ev, arena));
    kap_json_member_object(j, "details");
    kap_json_member_str(j, "Level", is_recovery ? KAP_STR("RECOVERY") : kap_str(kap_level_name(ev->level)));
    kap_json_member_str(j, "Monitoring Tool", KAP_STR("Kapacitor"));
    if (links.n)
        kap_json_member_str(j, "Kapacitor Alert", links.page);
    kap_json_object_end(j);
    kap_json_member_str(j, "entity", ev->id);
    kap_json_member_str(j, "message", kap_problem_report_make_page_title(env, ev, arena));
    kap_json_member_str(j, "monitoring_tool", KAP_STR("kapacitor"));
    kap_json_member_str(j, "note", is_recovery ? ev->message : KAP_STR(""));
    write_list(j, "recipients", o->recipients.n ? o->recipients : c->recipients);
    write_list(j, "teams", o->teams.n ? o->teams : c->teams);
    return kap_body_make_request(&body, arena, kap_str(kap_arena_printf(arena, "%.*s/", KAP_STR_ARG(base))), ret);
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "teams", "teams-list", NULL },
    { "recipients", "recipients-list", NULL },
    { "message-type", ".level", "\"CRITICAL\"" },
    { "message", ".message", "\"test opsgenie message\"" },
    { "entity-id", ".id", "\"testEntityID\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "api-key", "api-key cannot be empty" },
    { 0 },
};

const struct kap_handler_type kap_handler_opsgenie = {
    .kind = "opsgenie",
    .deliver = KAP_DELIVER_INCIDENT,
    .method = "opsGenie",
    .doc = "Creates alerts in OpsGenie with version 1 of its API, and adds a note on recovery.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .section = "opsgenie",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .discontinued_warning =
        "the first API of OpsGenie ended in 2018, and the service closes on 5 April 2027: use jsm for Jira Service "
        "Management",
    .error_member = "message",
};
