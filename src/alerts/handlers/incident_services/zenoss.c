/* The `zenoss` handler, which adds each event to Zenoss by a call of the EventsRouter in its JSON API
 * (https://help.zenoss.com/zsd/RM/administering-resource-manager/event-management).
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/notify/spec.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/util.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str url, username, password;
    struct kap_str action, method, type, summary, device, component, event_class_key, event_class, message, collector;
    int64_t tid;
    struct kap_pairs custom_fields;
};

/* The [zenoss] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global, state_changes_only;
    struct kap_str url, username, password, action, method, type, collector;
    int64_t tid;
    /* The Zenoss severity for each level, as a string or an integer. */
    struct kap_value severities[KAP_LEVEL_CRITICAL + 1];
};

/* Stores one entry of the table `severity-map`. The arguments are the name of a level and its severity. */
static enum kap_status set_severity(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                    struct kap_error *err)
{
    struct config *c = config;
    enum kap_level level;
    if (nargs != 2 || args[0].kind != KAP_ARG_VALUE || args[0].value.type != KAP_STRING ||
        !kap_level_parse(args[0].value.s, &level))
        return kap_fail(err, KAP_EINVAL, "knows the levels OK, Info, Warning and Critical");
    if (args[1].kind != KAP_ARG_VALUE || (args[1].value.type != KAP_STRING && args[1].value.type != KAP_INT))
        return kap_fail(err, KAP_EINVAL, "a severity must be a string or a number");
    c->severities[level] = args[1].value;
    if (args[1].value.type == KAP_STRING)
        c->severities[level].s = kap_arena_str(arena, args[1].value.s);
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, url, "URL", "url", "URL. Default: that of the configuration."),
    KAP_OPTION(STRING, username, "username", "username", "User. Default: that of the configuration."),
    KAP_SENSITIVE_OPTION(password, "password", "password", "Password. Default: that of the configuration."),
    KAP_OPTION(STRING, action, "action", "action", "Router. Default: that of the configuration."),
    KAP_OPTION(STRING, method, "method", "method", "Method of the router. Default: that of the configuration."),
    KAP_OPTION(STRING, type, "type", "type", "Type of the call. Default: that of the configuration."),
    KAP_OPTION(INT, tid, "tid", "tid", "Number of the transaction. Default: that of the configuration."),
    KAP_TEMPLATE(STRING, summary, "summary", "summary", "Summary; a template. Default: the message."),
    KAP_TEMPLATE(STRING, device, "device", "device", "Device; a template."),
    KAP_TEMPLATE(STRING, component, "component", "component", "Component; a template."),
    KAP_TEMPLATE(STRING, event_class_key, "eventClassKey", "evclasskey", "Key of the event's class; a template."),
    KAP_TEMPLATE(STRING, event_class, "eventClass", "evclass", "Class of the event; a template."),
    KAP_TEMPLATE(STRING, event_class_key, NULL, "eventclasskey", "Another name for the option above."),
    KAP_TEMPLATE(STRING, event_class, NULL, "eventclass", "Another name for the option above."),
    KAP_TEMPLATE(STRING, message, "message", "message", "Message; a template."),
    KAP_TEMPLATE(STRING, collector, "collector", "collector",
                 "Collector; a template. Default: that of the configuration."),
    KAP_TEMPLATE_PAIRS(custom_fields, "customField", "customField", "Adds a field to the event; texts are templates."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use Zenoss."),
    KAP_CONFIG(STRING, url, "url", "URL of the event router."),
    KAP_CONFIG(STRING, username, "username", "User name."),
    KAP_SECRET(password, "password", "Password."),
    KAP_CONFIG(STRING, action, "action", "Router."),
    KAP_CONFIG(STRING, method, "method", "Method of the router."),
    KAP_CONFIG(STRING, type, "type", "Type of the call."),
    KAP_CONFIG(INT, tid, "tid", "Number of the transaction."),
    KAP_CONFIG(STRING, collector, "collector", "Collector."),
    { .kind = KAP_PROP_CALL,
      .option = "severity-map",
      .set = set_severity,
      .doc = "Severity for each level: { OK = \"Clear\", CRITICAL = \"Critical\" }." },
    KAP_CONFIG_GLOBAL,
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    struct config *c = config;
    kap_props_init_strings(c, config_props);
    c->url = KAP_STR("https://tenant.zenoss.io:8080/zport/dmd/evconsole_router");
    c->action = KAP_STR("EventsRouter");
    c->method = KAP_STR("add_event");
    c->type = KAP_STR("rpc");
    c->tid = 1;
    c->collector = KAP_STR("Kapacitor");
    c->severities[KAP_LEVEL_OK] = kap_value_s(KAP_STR("Clear"));
    c->severities[KAP_LEVEL_INFO] = kap_value_s(KAP_STR("Info"));
    c->severities[KAP_LEVEL_WARNING] = kap_value_s(KAP_STR("Warning"));
    c->severities[KAP_LEVEL_CRITICAL] = kap_value_s(KAP_STR("Critical"));
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    return kap_templates_check(options, props, err);
}

/* Writes the event as the JSON object that is the argument of the router's method. */
static enum kap_status write_event(const struct kap_rendering *r, const struct options *o, const struct config *c)
{
    const struct kap_pair severity = { KAP_STR("severity"), c->severities[r->ev->level] };
    kap_json_object(r->j);
    if (o->summary.n)
        KAP_TRY(kap_render_member(r, "summary", o->summary, 256));
    else
        kap_json_member_str(r->j, "summary", kap_cut(r->ev->message, 256, r->arena));
    KAP_TRY(kap_render_member(r, "device", o->device, SIZE_MAX));
    KAP_TRY(kap_render_member(r, "component", o->component, SIZE_MAX));
    kap_json_key(r->j, "severity");
    kap_pair_json(&severity, r->j);
    KAP_TRY(kap_render_member(r, "evclasskey", o->event_class_key, SIZE_MAX));
    KAP_TRY(kap_render_member(r, "evclass", o->event_class, SIZE_MAX));
    const struct kap_links links = kap_alert_links(r->env, r->ev, r->arena);
    if (o->message.n)
        KAP_TRY(kap_render_member(r, "message", o->message, 4096));
    else if (links.n)
        kap_json_member_str(r->j, "message", kap_with_plain_link(r->env, r->ev, r->ev->message, 4096, r->arena));
    KAP_TRY(kap_render_member(r, "collector", kap_or(o->collector, c->collector), SIZE_MAX));
    KAP_TRY(kap_render_pairs(r, &o->custom_fields));
    kap_json_object_end(r->j);
    return KAP_OK;
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    const struct kap_rendering r = { j, ev, env, arena, err };
    kap_json_member_str(j, "action", kap_or(o->action, c->action));
    kap_json_member_str(j, "method", kap_or(o->method, c->method));
    kap_json_member_array(j, "data");
    KAP_TRY(write_event(&r, o, c));
    kap_json_array_end(j);
    kap_json_member_str(j, "type", kap_or(o->type, c->type));
    kap_json_member_i64(j, "tid", o->tid ? o->tid : c->tid);
    KAP_TRY(kap_body_make_request(&body, arena, kap_or(o->url, c->url), ret));
    const struct kap_str username = kap_or(o->username, c->username), password = kap_or(o->password, c->password);
    if (username.n && password.n) {
        ret->username = username.p;
        ret->password = password.p;
    }
    return KAP_OK;
}

/* The router reports failures with HTTP 200, and these rules treat them as permanent. Each names a JSON field of the
 * response and its value. */
static const struct kap_http_rule response_rules[] = {
    { 200, "result.success", "false", KAP_GIVE_UP },
    { 200, "type", "exception", KAP_GIVE_UP },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "alert_id", ".id", "\"1001\"" },
    { "level", ".level", "\"CRITICAL\"" },
    { "message", ".message", "\"test zenoss message\"" },
    { "action", NULL, NULL },
    { "method", NULL, NULL },
    { "type", NULL, NULL },
    { "tid", NULL, NULL },
    { "summary", NULL, NULL },
    { "device", NULL, NULL },
    { "component", NULL, NULL },
    { "eventclasskey", NULL, NULL },
    { "eventclass", NULL, NULL },
    { "collector", NULL, NULL },
    { "custom_fields", "customField", "{}" },
    { 0 },
};

const struct kap_handler_type kap_handler_zenoss = {
    .kind = "zenoss",
    .deliver = KAP_DELIVER_INCIDENT,
    .method = "zenoss",
    .doc = "Sends each event to Zenoss.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .check = check_options,
    .section = "zenoss",
    .url_gets_secrets = true,
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .tests = test_params,
    .build = build_request,
    .rules = response_rules,
    .error_member = "result.msg,message",
};
