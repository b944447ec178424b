/* The `bigpanda` handler, which posts each event as an alert to BigPanda. The alert is a flat JSON object of attributes
 * (https://docs.bigpanda.io/reference/alerts).
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str app_key, url, host, primary_property, secondary_property;
    struct kap_pairs attributes;
};

/* The [bigpanda] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, insecure_skip_verify, global, state_changes_only;
    struct kap_str url, token, app_key, auto_attributes;
};

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(app_key, "appKey", "app-key", "Key of the integration. Default: that of the configuration."),
    KAP_OPTION(STRING, url, NULL, "url", "URL. Default: that of the configuration."),
    KAP_TEMPLATE(STRING, host, "host", "host", "Host; a template."),
    KAP_OPTION(STRING, primary_property, "primaryProperty", "primary-property", "Main property of the incident."),
    KAP_OPTION(STRING, secondary_property, "secondaryProperty", "secondary-property", "Second property."),
    KAP_TEMPLATE_PAIRS(attributes, "attribute", "attributes", "Sets an attribute; texts are templates."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use BigPanda."),
    KAP_CONFIG(STRING, url, "url", "URL of the alerts API."),
    KAP_SECRET(token, "token", "Token."),
    KAP_SECRET(app_key, "app-key", "Key of the integration."),
    KAP_CONFIG(STRING, auto_attributes, "auto-attributes", "Parts of the event that become attributes: tags, fields."),
    KAP_CONFIG_INSECURE,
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
    ((struct config *)config)->url = KAP_STR("https://api.bigpanda.io/data/v2/alerts");
    ((struct config *)config)->auto_attributes = KAP_STR("tags,fields");
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    return kap_templates_check(options, props, err);
}

/* Sets an attribute, unless the value is empty. */
static void set_attribute(struct kap_pairs *p, struct kap_arena *arena, const char *key, struct kap_str v)
{
    if (v.n)
        kap_pairs_set(p, arena, kap_str(key), kap_value_s(v));
}

/* Returns a copy of the text in which the HTML entities that templates produce for the characters "&'+<> are
 * decoded. */
static struct kap_str decode_entities(struct kap_str html, struct kap_arena *arena)
{
    static const char *const entities[] = { "&#34;", "&amp;", "&#39;", "&#43;", "&lt;", "&gt;" };
    char *text = kap_arena_raw(arena, html.n + 1), *to = text;
    while (html.n) {
        size_t k = 0;
        while (k < KAP_COUNT(entities) && !kap_str_has_prefix(html, kap_str(entities[k])))
            k++;
        const size_t n = k < KAP_COUNT(entities) ? strlen(entities[k]) : 1;
        *to++ = k < KAP_COUNT(entities) ? "\"&'+<>"[k] : *html.p;
        html = kap_strn(html.p + n, html.n - n);
    }
    return kap_strn(text, (size_t)(to - text));
}

/* Sets an attribute from a tag or field, unless its name is reserved. For example, a tag called "status" says nothing
 * about the alert, and BigPanda rejects values that it does not know there. */
static void set_unless_reserved(struct kap_pairs *p, struct kap_arena *arena, struct kap_str key, struct kap_str value)
{
    if (!kap_str_is(key, "status") && !kap_str_is(key, "timestamp") && !kap_str_is(key, "app_key"))
        kap_pairs_set(p, arena, key, kap_value_s(value));
}

/* Adds the event's tags and fields as attributes, as far as the key `auto-attributes` selects them. */
static void add_auto_attributes(struct kap_pairs *p, const struct config *c, const struct kap_event *ev,
                                struct kap_arena *arena)
{
    if (strcasestr(c->auto_attributes.p, "tags"))
        for (uint32_t i = 0; i < ev->tags->n; i++)
            set_unless_reserved(p, arena, kap_sym_str(ev->tags->v[i].key), ev->tags->v[i].val);
    for (size_t i = 0; strcasestr(c->auto_attributes.p, "fields") && i < ev->nfields; i++) {
        const struct kap_pair field = { kap_sym_str(ev->fields[i].key), ev->fields[i].v };
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_pair_text(&field, &text);
        set_unless_reserved(p, arena, field.key, kap_buf_str(&text));
    }
}

/* Adds the host and the attributes from the handler's options, with their templates rendered. */
static enum kap_status add_option_attributes(struct kap_pairs *p, const struct options *o, const struct kap_event *ev,
                                             const struct kap_handler_env *env, struct kap_arena *arena,
                                             struct kap_error *err)
{
    struct kap_str host;
    KAP_TRY(kap_event_render("host", o->host, ev, env, arena, &host, err));
    set_attribute(p, arena, "host", host);
    for (size_t i = 0; i < o->attributes.n; i++) {
        const struct kap_pair *a = &o->attributes.v[i];
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        kap_pair_text(a, &text);
        struct kap_str s = kap_buf_str(&text);
        if (a->value.type == KAP_STRING)
            KAP_TRY(kap_event_render("attribute", a->value.s, ev, env, arena, &s, err));
        kap_pairs_set(p, arena, a->key, kap_value_s(s));
    }
    return KAP_OK;
}

/* Builds the request. An attribute that is set later replaces an earlier one, so options have the highest
 * precedence. */
static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    static const char *const statuses[] = { "ok", "ok", "warning", "critical" };
    const struct options *o = options;
    const struct config *c = env->config;
    struct kap_pairs p = { 0 };
    const struct kap_links links = kap_alert_links(env, ev, arena);
    set_attribute(&p, arena, "description", ev->message);
    /* Details are HTML, while BigPanda shows plain text. The default details are the whole event as JSON, which is of
     * no use there. */
    const struct kap_str details = decode_entities(kap_event_get_details(ev, arena), arena);
    if (!kap_str_has_prefix(details, KAP_STR("{")))
        set_attribute(&p, arena, "details", details);
    set_attribute(&p, arena, "check", ev->id);
    set_attribute(&p, arena, "task",
                  kap_str(kap_arena_printf(arena, "%.*s:%.*s", KAP_STR_ARG(ev->task), KAP_STR_ARG(ev->name))));
    kap_pairs_set(&p, arena, KAP_STR("timestamp"), kap_value_i(ev->time_ns / 1000000000));
    set_attribute(&p, arena, "status", kap_str(statuses[ev->level]));
    set_attribute(&p, arena, "primary_property", o->primary_property);
    set_attribute(&p, arena, "secondary_property", o->secondary_property);
    kap_pairs_set(&p, arena, KAP_STR("app_key"), kap_value_s(kap_or(o->app_key, c->app_key)));
    set_attribute(&p, arena, "kapacitor_alert", links.page);
    add_auto_attributes(&p, c, ev, arena);
    KAP_TRY(add_option_attributes(&p, o, ev, env, arena, err));
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    for (size_t i = 0; i < p.n; i++) {
        kap_json_keyn(j, p.v[i].key);
        kap_pair_json(&p.v[i], j);
    }
    KAP_TRY(kap_body_make_request(&body, arena, kap_or(o->url, c->url), ret));
    ret->headers = kap_json_headers(arena, kap_arena_printf(arena, "Authorization: Bearer %s", c->token.p));
    ret->skip_verify = c->insecure_skip_verify;
    return KAP_OK;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "app_key", "app-key", NULL },
    { "message", ".message", "\"test bigpanda message\"" },
    { "level", ".level", "\"CRITICAL\"" },
    { "host", NULL, "\"serverA\"" },
    { "primary_property", "primary-property", NULL },
    { "secondary_property", "secondary-property", NULL },
    { 0 },
};

const struct kap_handler_type kap_handler_bigpanda = {
    .kind = "bigpanda",
    .deliver = KAP_DELIVER_INCIDENT,
    .method = "bigPanda",
    .doc = "Sends each event to BigPanda.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .check = check_options,
    .section = "bigpanda",
    .url_gets_secrets = true,
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .tests = test_params,
    .build = build_request,
    .error_member = "error",
};
