/* The `servicenow` handler, which posts each event to ServiceNow Event Management. The form of the request depends on
 * which of ServiceNow's APIs the URL points to.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str url, username, password, source, node, type, resource, metric_name, message_key;
    struct kap_pairs additional_info;
};

/* The [servicenow] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global, state_changes_only;
    struct kap_str url, source, username, password;
};

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, url, "URL", "url", "URL. Default: that of the configuration."),
    KAP_OPTION(STRING, username, "username", "username", "User. Default: that of the configuration."),
    KAP_SENSITIVE_OPTION(password, "password", "password", "Password. Default: that of the configuration."),
    KAP_OPTION(STRING, source, "source", "source", "Source. Default: that of the configuration."),
    KAP_TEMPLATE(STRING, node, "node", "node", "Node; a template."),
    KAP_TEMPLATE(STRING, type, "type", "type", "Type of the metric; a template."),
    KAP_TEMPLATE(STRING, resource, "resource", "resource", "Resource; a template."),
    KAP_TEMPLATE(STRING, metric_name, "metricName", "metric_name", "Name of the metric; a template."),
    KAP_TEMPLATE(STRING, message_key, "messageKey", "message_key",
                 "Key that joins events; a template. Default: the event ID."),
    KAP_TEMPLATE_PAIRS(additional_info, "additionalInfo", "additional_info",
                       "Adds to additional_info; texts are templates."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use ServiceNow."),
    KAP_CONFIG(STRING, url, "url", "URL of the event collector."),
    KAP_CONFIG(STRING, source, "source", "Default source."),
    KAP_CONFIG(STRING, username, "username", "User name."),
    KAP_SECRET(password, "password", "Password."),
    KAP_CONFIG_GLOBAL,
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->url = KAP_STR("https://instance.service-now.com/api/global/em/jsonv2");
    ((struct config *)config)->source = KAP_STR("Kapacitor");
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    return kap_templates_check(options, props, err);
}

/* Writes the field `additional_info`, with the user's pairs and the link to the alert. Its value is a string that
 * contains a JSON object, whose values are all strings. */
static enum kap_status write_additional_info(const struct kap_rendering *r, const struct kap_pairs *info)
{
    const struct kap_links links = kap_alert_links(r->env, r->ev, r->arena);
    if (info->n == 0 && links.n == 0)
        return KAP_OK;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_json j;
    kap_json_init(&j, &text, false);
    kap_json_object(&j);
    for (size_t i = 0; i < info->n; i++) {
        KAP_AUTO_BUF struct kap_buf value = { 0 };
        kap_pair_text(&info->v[i], &value);
        struct kap_str s = kap_buf_str(&value);
        if (info->v[i].value.type == KAP_STRING)
            KAP_TRY(kap_event_render("additional_info", info->v[i].value.s, r->ev, r->env, r->arena, &s, r->err));
        kap_json_member_str(&j, info->v[i].key.p, s);
    }
    if (links.n)
        kap_json_member_str(&j, "kapacitor_alert", links.page);
    kap_json_object_end(&j);
    kap_json_member_str(r->j, "additional_info", kap_buf_str(&text));
    return KAP_OK;
}

/* Returns whether the URL is that of the JSONv2 web service, which expects events in an array called "records".
 * Examples are "em/jsonv2" in the default URL, and "em_event.do?JSONv2". */
static bool expects_records(struct kap_str url)
{
    return strcasestr(url.p, "jsonv2") != NULL;
}

/* Returns whether the URL is one of ServiceNow's own APIs. There a recovery needs severity 0 (clear), which closes the
 * alert, while 5 keeps it open as OK. Other URLs, such as a relay, get 5 as from Kapacitor 1.5.7. */
static bool supports_clear(struct kap_str url)
{
    return expects_records(url) || strcasestr(url.p, "/table/em_") != NULL;
}

/* Writes the fields of the event, cut to ServiceNow's length limits. With `use_clear`, a recovery has severity 0
 * instead of 5. */
static enum kap_status write_event(const struct kap_rendering *r, const struct options *o, const struct config *c,
                                   bool use_clear)
{
    const char *const severities[] = { use_clear ? "0" : "5", "5", "4", "1" };
    struct kap_str key;
    KAP_TRY(kap_event_render("message_key", kap_or(o->message_key, KAP_STR("{{ .ID }}")), r->ev, r->env, r->arena, &key,
                             r->err));
    kap_json_member_str(r->j, "source", kap_cut(kap_or(o->source, c->source), 100, r->arena));
    KAP_TRY(kap_render_member(r, "node", o->node, 100));
    KAP_TRY(kap_render_member(r, "type", o->type, 100));
    KAP_TRY(kap_render_member(r, "resource", o->resource, 100));
    KAP_TRY(kap_render_member(r, "metric_name", o->metric_name, 100));
    kap_json_member_str(r->j, "message_key", kap_cut_key(key, 1024, r->arena));
    kap_json_member_str(r->j, "severity", kap_str(severities[r->ev->level]));
    kap_json_member_str(r->j, "description", kap_cut(r->ev->message, 4000, r->arena));
    return write_additional_info(r, &o->additional_info);
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    KAP_AUTO_BODY struct kap_body body;
    const struct kap_rendering r = { kap_body_begin(&body), ev, env, arena, err };
    const struct kap_str url = kap_or(o->url, c->url);
    if (expects_records(url)) {
        kap_json_member_array(r.j, "records");
        kap_json_object(r.j);
    }
    KAP_TRY(write_event(&r, o, c, supports_clear(url)));
    if (expects_records(url)) {
        kap_json_object_end(r.j);
        kap_json_array_end(r.j);
    }
    KAP_TRY(kap_body_make_request(&body, arena, url, ret));
    ret->body.n--; /* Drop the final newline, which the original Kapacitor does not send here. */
    ret->headers = kap_json_headers(arena, "Accept: application/json");
    ret->username = kap_or(o->username, c->username).p;
    ret->password = kap_or(o->password, c->password).p;
    return KAP_OK;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "alert_id", ".id", "\"id\"" },
    { "source", NULL, "\"Kapacitor\"" },
    { "level", ".level", "\"CRITICAL\"" },
    { "message", ".message", "\"test servicenow alert\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "url", "must specify Alerts URL" },
    { 0 },
};

const struct kap_handler_type kap_handler_servicenow = {
    .kind = "servicenow",
    .deliver = KAP_DELIVER_INCIDENT,
    .method = "serviceNow",
    .doc = "Sends each event to ServiceNow Event Management.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .check = check_options,
    .section = "servicenow",
    .url_gets_secrets = true,
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .error_member = "error.message,error.detail",
};
