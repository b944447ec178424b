/* The `pagerduty2` handler, which triggers, acknowledges and resolves PagerDuty incidents through version 2 of the
 * Events API (https://developer.pagerduty.com/docs/events-api-v2-overview). The event ID is the incident's
 * deduplication key.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/notify/spec.h"
#include "base/time/gotime.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/util.h"
#include "alerts/notify/content/problem_report.h"

/* Size limits of the summary, the deduplication key, one rendered text, and the whole request. */
enum { SUMMARY_CHARS = 1024, KEY_CHARS = 255, TEXT_BYTES = 10000, EVENT_BYTES = 512000 };

/* A link that the user adds to the incident. */
struct link {
    struct kap_str href, text; /* Both are templates. If the text is empty, the URL is shown. */
};

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str routing_key;
    struct kap_str severity, source, class, component, group; /* Templates for the payload's fields of these names. */
    struct kap_pairs details;
    struct link *links;
    size_t nlinks;
};

/* The [pagerduty2] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global;
    struct kap_str url, routing_key;
};

static void add_link(struct options *o, struct kap_arena *arena, struct link link)
{
    o->links = KAP_ARENA_GROW(arena, o->links, o->nlinks);
    o->links[o->nlinks++] = link;
}

/* Reads the arguments of the TICKscript property .link(url, text). The text is optional. */
static enum kap_status set_link(void *options, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                struct kap_error *err)
{
    struct link link = { .text = KAP_STR("") };
    KAP_TRY(kap_arg_text(&link.href, arena, args, nargs, 0, "link", err));
    if (nargs > 1)
        KAP_TRY(kap_arg_text(&link.text, arena, args, nargs, 1, "link", err));
    add_link(options, arena, link);
    return KAP_OK;
}

/* Reads the options `details` (a map) and `links` (a list of objects) of a handler definition. Returns KAP_ENOTFOUND
 * for other keys. */
static enum kap_status read_option(void *options, struct kap_arena *arena, const char *key, const struct json_t *value,
                                   struct kap_error *err)
{
    static const char *const names[] = { "href", "text", NULL };
    if (strcasecmp(key, "details") == 0)
        return json_is_object(value)
                   ? kap_pairs_add_object(&((struct options *)options)->details, arena, value)
                   : KAP_FAIL_AT_KEY(err, "options/details", "details must be a map of names and texts");
    if (strcasecmp(key, "links") != 0)
        return KAP_ENOTFOUND;
    if (!json_is_array(value))
        return kap_option_no_list(err, key, value);
    for (size_t i = 0; i < json_array_size(value); i++) {
        struct kap_str texts[2];
        KAP_TRY(kap_option_item(key, value, i, names, texts, arena, err));
        add_link(options, arena, (struct link){ texts[0], texts[1] });
    }
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(routing_key, "routingKey", "routing-key", "Routing key. Default: that of the configuration."),
    KAP_SENSITIVE_OPTION(routing_key, "serviceKey", NULL, "The same, by its older name."),
    { .kind = KAP_PROP_CALL,
      .name = "link",
      .set = set_link,
      .signature = "(url string, text ...string)",
      .doc = "Adds a link to the incident; both are templates." },
    KAP_TEMPLATE(STRING, severity, NULL, "severity",
                 "critical, error, warning or info. Otherwise it follows from the level."),
    KAP_TEMPLATE(STRING, source, NULL, "source", "The affected system. Default: the tag host."),
    KAP_TEMPLATE(STRING, class, NULL, "class", "The type of the event. Default: the task."),
    KAP_TEMPLATE(STRING, component, NULL, "component", "The affected part of the source."),
    KAP_TEMPLATE(STRING, group, NULL, "group", "The group of that component."),
    KAP_TEMPLATE_PAIRS(details, NULL, "details", "Custom details by name; texts are templates."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use PagerDuty."),
    KAP_CONFIG(STRING, url, "url", "URL of the Events API, version 2."),
    KAP_SECRET(routing_key, "routing-key", "Routing key."),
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
    ((struct config *)config)->url = KAP_STR("https://events.pagerduty.com/v2/enqueue");
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    const struct options *o = options;
    for (size_t i = 0; i < o->nlinks; i++) {
        KAP_TRY(kap_event_render_check("href", o->links[i].href, err));
        KAP_TRY(kap_event_render_check("text", o->links[i].text, err));
    }
    return kap_templates_check(options, props, err);
}

static void write_link(struct kap_json *j, struct kap_str href, struct kap_str text)
{
    kap_json_object(j);
    kap_json_member_str(j, "href", href);
    kap_json_member_str(j, "text", text);
    kap_json_object_end(j);
}

/* Writes the user's links, followed by Kapacitor's `alert_links`. The first of those is omitted, because it is sent as
 * `client_url`. */
static enum kap_status write_links(struct kap_json *j, const struct options *o, const struct kap_links *alert_links,
                                   const struct kap_event *ev, const struct kap_handler_env *env,
                                   struct kap_arena *arena, struct kap_error *err)
{
    kap_json_key(j, "links");
    if (o->nlinks == 0 && alert_links->n < 2) {
        kap_json_null(j);
        return KAP_OK;
    }
    kap_json_array(j);
    for (size_t i = 0; i < o->nlinks; i++) {
        struct kap_str href, text;
        KAP_TRY(kap_event_render_url("href", o->links[i].href, ev, env, arena, &href, err));
        KAP_TRY(kap_event_render("text", o->links[i].text, ev, env, arena, &text, err));
        write_link(j, href, kap_or(text, href));
    }
    for (size_t i = 1; i < alert_links->n; i++)
        write_link(j, alert_links->all[i].url,
                   kap_str(kap_arena_printf(arena, "Kapacitor %s", alert_links->all[i].text.p)));
    kap_json_array_end(j);
    return KAP_OK;
}

/* Renders a template and cuts the result to TEXT_BYTES. If it fails, the error message is the result, so that people
 * are still paged. */
static struct kap_str render_field(const char *name, struct kap_str text, const struct kap_event *ev,
                                   const struct kap_handler_env *env, struct kap_arena *arena)
{
    struct kap_error err;
    struct kap_str result = KAP_STR("");
    if (text.n && kap_event_render(name, text, ev, env, arena, &result, &err) != KAP_OK)
        result = kap_arena_str(arena, kap_str(err.msg));
    return kap_cut_bytes(result, TEXT_BYTES, arena);
}

/* Returns `wanted` if it is a severity that PagerDuty knows, and otherwise the severity for the level. PagerDuty
 * rejects an event with any other value. */
static const char *choose_severity(struct kap_str wanted, enum kap_level level)
{
    static const char *const severities[] = { "info", "info", "warning", "critical",
                                              "error" }; /* The first four are indexed by level. */
    for (size_t i = 0; i < KAP_COUNT(severities); i++)
        if (kap_str_is_nocase(kap_str_trim(wanted), severities[i]))
            return severities[i];
    return severities[level];
}

/* Writes `custom_details`: the user's details, the event's `data` as "result", and the handler's text as "text". The
 * user's details take precedence over the last two. */
static void write_details(struct kap_json *j, const struct kap_pairs *details, const struct kap_event *ev,
                          const struct kap_handler_env *env, struct kap_str data, struct kap_arena *arena)
{
    bool has_result = false, has_text = false;
    kap_json_member_object(j, "custom_details");
    for (size_t i = 0; i < details->n; i++) {
        struct kap_pair pair = details->v[i];
        has_result |= kap_str_is(pair.key, "result");
        has_text |= kap_str_is(pair.key, "text");
        if (pair.value.type == KAP_STRING && !pair.is_json)
            pair.value.s = render_field("details", pair.value.s, ev, env, arena);
        kap_json_keyn(j, pair.key);
        kap_pair_json(&pair, j);
    }
    if (!has_result)
        kap_json_member_raw(j, "result", data);
    if (!has_text && ev->group_data && ev->details.n) /* The handler's `text` option was rendered into the details. */
        kap_json_member_str(j, "text", kap_cut_bytes(ev->details, TEXT_BYTES, arena));
    kap_json_object_end(j);
}

static void write_payload(struct kap_json *j, const struct options *o, const struct kap_event *ev,
                          const struct kap_handler_env *env, struct kap_str data, struct kap_arena *arena)
{
    const struct kap_str *host = kap_tags_get(ev->tags, kap_sym_c("host"));
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    kap_time_format(&time, ev->time_ns, KAP_STR("2006-01-02T15:04:05.000000000Z07:00"));
    kap_json_member_object(j, "payload");
    kap_json_member_str(j, "summary",
                        kap_cut(kap_problem_report_make_page_title(env, ev, arena), SUMMARY_CHARS, arena));
    kap_json_member_str(j, "source",
                        kap_or(render_field("source", o->source, ev, env, arena), host ? *host : KAP_STR("unknown")));
    kap_json_member_str(j, "severity",
                        kap_str(choose_severity(render_field("severity", o->severity, ev, env, arena), ev->level)));
    kap_json_member_str(j, "timestamp", kap_buf_str(&time));
    kap_json_member_str(j, "class", kap_or(render_field("class", o->class, ev, env, arena), ev->task));
    kap_json_member_str(j, "component", render_field("component", o->component, ev, env, arena));
    kap_json_member_str(j, "group", render_field("group", o->group, ev, env, arena));
    write_details(j, &o->details, ev, env, data, arena);
    kap_json_object_end(j);
}

/* Builds the request, with the JSON text `data` as the event's data. Only a trigger has a payload, while acknowledging
 * and resolving need just the key. */
static enum kap_status build_with_data(const void *options, const struct kap_handler_env *env,
                                       const struct kap_event *ev, struct kap_str data, struct kap_arena *arena,
                                       struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct kap_str key = kap_cut_key(ev->id, KEY_CHARS, arena);
    const struct config *c = env->config;
    const bool resolve = ev->level == KAP_LEVEL_OK;
    const struct kap_links links = kap_alert_links(env, ev, arena);
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_member_str(j, "routing_key", kap_or(o->routing_key, c->routing_key));
    if (resolve || ev->nth == KAP_NTH_ACKNOWLEDGEMENT) {
        kap_json_member_str(j, "dedup_key", key);
        kap_json_member_str(j, "event_action", kap_str(resolve ? "resolve" : "acknowledge"));
    } else {
        kap_json_member_str(j, "event_action", KAP_STR("trigger"));
        kap_json_member_str(j, "dedup_key", key);
        write_payload(j, o, ev, env, data, arena);
        kap_json_member_null(j, "images");
        KAP_TRY(write_links(j, o, &links, ev, env, arena, err));
        kap_json_member_str(j, "client", KAP_STR("kapacitor"));
        kap_json_member_str(j, "client_url", kap_or(links.page, env->api_url));
    }
    KAP_TRY(kap_body_make_request(&body, arena, c->url, ret));
    ret->headers = kap_json_headers(arena, "Accept: application/vnd.pagerduty+json;version=2");
    return KAP_OK;
}

/* Builds the request. The data of a long window may exceed PagerDuty's size limit, in which case the event is sent
 * without it. */
static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    KAP_TRY(build_with_data(options, env, ev, kap_event_data_text(ev, arena), arena, ret, err));
    if (ret->body.n > EVENT_BYTES)
        KAP_TRY(build_with_data(options, env, ev, KAP_STR("\"left out: too large\""), arena, ret, err));
    return KAP_OK;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "alert_id", ".id", "\"testAlertID\"" },
    { "description", ".message", "\"test pagerduty2 message\"" },
    { "level", ".level", "\"CRITICAL\"" },
    { "links", NULL,
      "[{\"href\":\"https://example.com/a\",\"text\":\"a\"},{\"href\":\"https://example.com/b\",\"text\":\"b\"}]" },
    { "event_data", "",
      "{\"Name\":\"testPagerDuty2\",\"TaskName\":\"\",\"Category\":\"\",\"Group\":\"\",\"Tags\":{},\"Fields\":{},"
      "\"Recoverable\":false,\"Result\":{\"series\":null}}" },
    { "timestamp", ".time", "\"2014-11-12T11:45:26.371Z\"" },
    { 0 },
};

const struct kap_handler_type kap_handler_pagerduty2 = {
    .kind = "pagerduty2",
    .deliver = KAP_DELIVER_INCIDENT,
    .acknowledges = true,
    .method = "pagerDuty2",
    .doc = "Triggers, acknowledges and resolves incidents of PagerDuty by the Events API, version 2.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .option = read_option,
    .check = check_options,
    .inline_error_prefix = "failed to create PagerDuty2 handler",
    .section = "pagerduty2",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .tests = test_params,
    .build = build_request,
    .requires_message = true,
    .error_member = "message,errors",
};
