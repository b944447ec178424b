/* The rules by which `kapacitor convert` translates each notification service of Alertmanager, such as Slack or
 * PagerDuty. convert_services.h explains the structs. A "destination" is one item of a receiver's list, such as
 * slack_configs. It becomes a handler, and its address and login become a "section" of the server's configuration.
 *
 * Each service has a table for the keys that map directly: Alertmanager's key, the target object, our key, flags, and
 * Alertmanager's default template. Most also have a function for the other keys. `convert_services` at the end lists
 * them all.
 *
 * A node is a value in alertmanager.yml (convert.h). To "take" a key is to read its node and mark it as used. A key
 * that nothing takes is reported to the user as a "loss": a setting that could not be converted. */
#include "convert/convert_services.h"

#include "base/encoding/base64.h"
#include "base/network/address.h"

#include <strings.h>

/* The flags of a required URL and of a required secret. Both may be given in a file. */
#define REQUIRED_URL (KEY_FILE | KEY_URL | KEY_REQUIRED)
#define REQUIRED_SECRET (KEY_FILE | KEY_REQUIRED)

static void set_text(json_t *object, const char *key, const char *text)
{
    json_object_set_new(object, key, json_string(text));
}

/* Sets the handler's option to Alertmanager's default, unless the destination has set it. */
static void set_default(struct destination *d, const char *option, const char *text)
{
    if (!json_object_get(d->to[TO_OPTIONS], option))
        set_text(d->to[TO_OPTIONS], option, text);
}

/* Appends `item` to the array under `key`, which is created if needed. Takes ownership of `item`. */
static void append_item(json_t *object, const char *key, json_t *item)
{
    if (!json_object_get(object, key))
        json_object_set_new(object, key, json_array());
    json_array_append_new(json_object_get(object, key), item);
}

/* Takes a value that may be in a file. If the file is unusable, marks the destination as incomplete, so that it gets no
 * handler, and returns "". */
static const char *take_secret(struct destination *d, struct node *map, const char *key)
{
    const char *text = node_take_secret(d->cv, map, key);
    d->is_incomplete |= !text;
    return text ? text : "";
}

/* Marks the key as used if it has this value, which is what the handler does anyway. With another value it is reported
 * as lost later. */
static void accept_value(const struct node *map, const char *key, const char *value)
{
    struct node *n = node_find(map, key);
    if (n && n->kind == NODE_TEXT && strcasecmp(n->text, value) == 0)
        n->is_used = true;
}

/* Appends `path` to the section's URL, if it has one. Alertmanager is configured with the root of an API, but the
 * section needs the URL of one call. */
static void extend_url(struct destination *d, const char *path)
{
    struct kap_str url = kap_json_get_str(d->to[TO_SECTION], "url");
    url.n -= kap_str_has_suffix(url, KAP_STR("/"));
    if (url.n)
        json_object_set_new(d->to[TO_SECTION], "url", json_sprintf("%.*s%s", KAP_STR_ARG(url), path));
}

/* --- HTTP settings --- */

static struct node *take_http_config(struct destination *d)
{
    return node_take(d->cv, d->node, "http_config", NODE_MAP);
}

static struct node *take_tls_config(struct destination *d)
{
    return node_take(d->cv, take_http_config(d), "tls_config", NODE_MAP);
}

/* Moves the TLS settings into the section, and notes that each member of the cluster needs the files that they name. */
static void convert_tls(struct destination *d)
{
    static const struct key_mapping keys[] = {
        { "ca_file", TO_SECTION, "ssl-ca" },
        { "cert_file", TO_SECTION, "ssl-cert" },
        { "key_file", TO_SECTION, "ssl-key" },
        { "insecure_skip_verify", TO_SECTION, "insecure-skip-verify", KEY_BOOL },
        { 0 },
    };
    convert_keys(d, take_tls_config(d), keys, NULL);
    for (const struct key_mapping *k = keys; !k->flags; k++)
        if (json_object_get(d->to[TO_SECTION], k->target_key))
            convert_note(d->cv, node_find(take_tls_config(d), k->source_key),
                         "each member needs this file at this path");
}

/* Returns the credentials under "authorization", or else the older "bearer_token", or "" if there are none. */
static const char *take_token(struct destination *d)
{
    struct node *authorization = node_take(d->cv, take_http_config(d), "authorization", NODE_MAP);
    accept_value(authorization, "type", "Bearer");
    return authorization ? take_secret(d, authorization, "credentials")
                         : take_secret(d, take_http_config(d), "bearer_token");
}

/* --- Webhooks --- */

static const struct key_mapping webhook_keys[] = {
    { "url", TO_OPTIONS, "url", REQUIRED_URL | KEY_TEMPLATE },
    { "timeout", TO_OPTIONS, "timeout", KEY_DURATION },
    { 0 },
};

/* Adds the Authorization header for basic authentication or a token, if the destination has either. A secret from
 * a file gets an option of its own instead, because only a whole value can be a reference. */
static void add_authorization(struct destination *d, json_t *headers)
{
    struct node *basic = node_take(d->cv, take_http_config(d), "basic_auth", NODE_MAP);
    const char *token = take_token(d),
               *type = node_take_text(d->cv, node_find(take_http_config(d), "authorization"), "type");
    KAP_AUTO_BUF struct kap_buf value = { 0 };
    if (basic && *token)
        convert_report_error(d->cv, basic, "only one of it and a token can be set");
    const char *username = take_secret(d, basic, "username"), *password = take_secret(d, basic, "password");
    const bool is_from_file = json_object_get(d->cv->secret_files, basic ? password : token) != NULL;
    if (is_from_file && *username) {
        set_text(d->to[TO_OPTIONS], "username", username);
        set_text(d->to[TO_OPTIONS], "password", password);
    } else if (basic) {
        kap_buf_adds(&value, "Basic ");
        kap_base64(&value, kap_str(kap_arena_printf(d->cv->arena, "%s:%s", username, password)));
    } else if (is_from_file && (!*type || strcasecmp(type, "Bearer") == 0)) {
        set_text(d->to[TO_OPTIONS], "bearer-token", token);
    } else if (*token) {
        kap_buf_addf(&value, "%s %s", *type ? type : "Bearer", token);
    }
    if (value.n && d->cv->is_in_memory && (is_from_file || json_object_get(d->cv->secret_files, username)))
        convert_report_error(d->cv, d->node,
                             "a file can have a Bearer token, or the password of a username, but no other part of a "
                             "login, unless you use kapacitor convert");
    else if (value.n && is_from_file)
        convert_note(d->cv, d->node, "the secret is only a part of a header, so it is copied from its file");
    if (value.n)
        set_text(headers, "Authorization", value.p);
}

/* Adds one entry of http_headers to `headers`, with its values and secrets joined by commas. */
static void add_header(struct conversion *cv, struct node *header, json_t *headers)
{
    static const char *const lists[] = { "values", "secrets" };
    KAP_AUTO_BUF struct kap_buf value = { 0 };
    for (size_t i = 0; i < KAP_COUNT(lists); i++)
        for (struct node *n = node_take_first(cv, node_use(cv, header, NODE_MAP), lists[i], NODE_LIST); n; n = n->next)
            if (node_use(cv, n, NODE_TEXT))
                kap_buf_addf(&value, "%s%s", value.n ? ", " : "", n->text);
    if (value.n)
        set_text(headers, header->key, value.p);
}

/* Converts a webhook into a `post` handler that sends Alertmanager's format. It needs no configuration section. */
static void convert_webhook(struct destination *d)
{
    const struct node *limit = node_take(d->cv, d->node, "max_alerts", NODE_TEXT);
    json_t *options = d->to[TO_OPTIONS], *headers = json_object();
    int64_t max_alerts = 0;
    set_text(options, "format", "alertmanager");
    if (limit && (!kap_str_to_i64(kap_str(limit->text), &max_alerts) || max_alerts < 0))
        convert_report_error(d->cv, limit, "\"%s\" is no number of alerts", limit->text);
    if (max_alerts)
        json_object_set_new(options, "max-alerts", json_integer(max_alerts));
    if (node_take_bool(d->cv, take_tls_config(d), "insecure_skip_verify", false))
        json_object_set_new(options, "skip-ssl-verification", json_true());
    for (struct node *n = node_take_first(d->cv, take_http_config(d), "http_headers", NODE_MAP); n; n = n->next)
        add_header(d->cv, n, headers);
    add_authorization(d, headers);
    if (json_object_size(headers))
        json_object_set(options, "headers", headers);
    json_decref(headers);
    json_object_clear(d->to[TO_SECTION]);
}

/* --- Slack --- */

static const struct key_mapping slack_keys[] = {
    { "api_url", TO_SECTION, "url", KEY_FILE | KEY_URL },
    { "title", TO_HANDLER, "title", KEY_TEMPLATE, "slack.default.title" },
    { "text", TO_HANDLER, "text", KEY_TEMPLATE, "slack.default.text" },
    { "channel", TO_OPTIONS, "channel", KEY_TEMPLATE },
    { "username", TO_OPTIONS, "username", KEY_TEMPLATE, "slack.default.username" },
    { "icon_emoji", TO_OPTIONS, "icon-emoji", KEY_TEMPLATE, "slack.default.iconemoji" },
    { "icon_url", TO_OPTIONS, "icon-url", KEY_TEMPLATE, "slack.default.iconurl" },
    { "color", TO_OPTIONS, "color", KEY_TEMPLATE, "slack.default.color" },
    { "title_link", TO_OPTIONS, "title-link", KEY_TEMPLATE, "slack.default.titlelink" },
    { "pretext", TO_OPTIONS, "pretext", KEY_TEMPLATE, "slack.default.pretext" },
    { "footer", TO_OPTIONS, "footer", KEY_TEMPLATE, "slack.default.footer" },
    { "fallback", TO_OPTIONS, "preview", KEY_TEMPLATE, "slack.default.fallback" },
    { 0 },
};

static void convert_slack_fields(struct destination *d)
{
    static const struct key_mapping keys[] = { { "title", .target_key = "title", .flags = KEY_TEMPLATE },
                                               { "value", .target_key = "value", .flags = KEY_TEMPLATE },
                                               { 0 } };
    const bool are_short = node_take_bool(d->cv, d->node, "short_fields", false);
    for (struct node *n = node_take_first(d->cv, d->node, "fields", NODE_LIST); n; n = n->next) {
        json_t *field = json_object();
        convert_keys(d, node_use(d->cv, n, NODE_MAP), keys, field);
        json_object_set_new(field, "short", json_boolean(node_take_bool(d->cv, n, "short", are_short)));
        append_item(d->to[TO_OPTIONS], "fields", field);
    }
}

static void convert_slack_buttons(struct destination *d)
{
    static const struct key_mapping keys[] = {
        { "text", .target_key = "text", .flags = KEY_TEMPLATE },
        { "url", .target_key = "url", .flags = KEY_TEMPLATE },
        { "style", .target_key = "style", .flags = KEY_TEMPLATE },
        { 0 },
    };
    for (struct node *n = node_take_first(d->cv, d->node, "actions", NODE_LIST); n; n = n->next) {
        json_t *button = json_object();
        convert_keys(d, node_use(d->cv, n, NODE_MAP), keys, button);
        if (strcmp(node_take_text(d->cv, n, "type"), "button") == 0 && json_object_get(button, "url") &&
            json_object_get(button, "text"))
            append_item(d->to[TO_OPTIONS], "buttons", json_incref(button));
        else
            convert_report_loss(d->cv, n, "only buttons with a text and a URL are converted; messages lack this one");
        json_decref(button);
    }
}

/* Sets the section's URL and token, for either a webhook or an app token. The destination's own webhook or token has
 * priority over one from the global settings. */
static void convert_slack_login(struct destination *d)
{
    const struct node *app = node_find(d->node, node_find(d->node, "app_token") ? "app_token" : "app_token_file");
    const char *token = take_token(d), *app_token = take_secret(d, d->node, "app_token"),
               *app_url = node_take_text(d->cv, d->node, "app_url");
    json_t *section = d->to[TO_SECTION];
    if (app && *app_token && (strcmp(app->key, app->original_key) == 0 || !json_object_get(section, "url"))) {
        set_text(section, "url", *app_url ? app_url : "https://slack.com/api/chat.postMessage");
        token = *token ? token : app_token;
    }
    if (*token)
        set_text(section, "token", token);
    if (!json_object_get(section, "url") && !d->is_incomplete)
        convert_report_error(d->cv, d->node, "api_url or app_token is missing, here and in global");
}

static void convert_slack(struct destination *d)
{
    convert_slack_login(d);
    convert_tls(d);
    convert_slack_fields(d);
    convert_slack_buttons(d);
}

/* --- Mail --- */

static const struct key_mapping mail_keys[] = {
    { "to", TO_OPTIONS, "to", KEY_TEMPLATE | KEY_REQUIRED },
    { "from", TO_SECTION, "from", KEY_REQUIRED },
    { "smarthost", TO_SECTION, "host", KEY_REQUIRED },
    { "auth_username", TO_SECTION, "username" },
    { "auth_password", TO_SECTION, "password", KEY_FILE },
    { "html", TO_HANDLER, "text", KEY_TEMPLATE | KEY_HTML, "email.default.html" },
    { 0 },
};

/* Converts the SMTP server's address and TLS settings into the section. */
static void convert_mail_server(struct destination *d)
{
    json_t *section = d->to[TO_SECTION];
    const struct kap_str smarthost = kap_str(node_take_text(d->cv, d->node, "smarthost"));
    const struct kap_address address = kap_address_split(smarthost);
    const int port = kap_address_read_port(smarthost);
    if (port <= 0)
        convert_report_error(d->cv, node_find(d->node, "smarthost"), "it must be HOST:PORT");
    set_text(section, "host", address.name.n ? kap_arena_str(d->cv->arena, address.name).p : "localhost");
    json_object_set_new(section, "port", json_integer(port));
    json_object_set_new(section, "require-tls", json_boolean(node_take_bool(d->cv, d->node, "require_tls", true)));
    if (node_take_bool(d->cv, node_take(d->cv, d->node, "tls_config", NODE_MAP), "insecure_skip_verify", false))
        json_object_set_new(section, "no-verify", json_true());
    if (node_take_bool(d->cv, d->node, "force_implicit_tls", port == 465) != (port == 465))
        convert_report_loss(d->cv, node_find(d->node, "force_implicit_tls"),
                            "TLS begins at once on port 465 and on no other, so the connection will fail");
    accept_value(d->node, "hello", "localhost");
    accept_value(d->node, "auth_identity", kap_json_get_cstr(section, "username"));
    accept_value(d->node, "auth_secret", kap_json_get_cstr(section, "password"));
}

/* Makes the Subject header the handler's title. Other headers are losses, except a To or From that repeats the
 * destination's own. */
static void convert_mail_headers(struct destination *d)
{
    json_object_set_new(d->to[TO_HANDLER], "title",
                        convert_default_text(d->cv, d->node, "email.default.subject", false));
    for (struct node *n = node_take_first(d->cv, d->node, "headers", NODE_MAP); n; n = n->next) {
        const char *own = strcasecmp(n->key, "to") == 0 ? "to" : strcasecmp(n->key, "from") == 0 ? "from" : NULL;
        (void)node_use(d->cv, n, NODE_TEXT);
        if (strcasecmp(n->key, "subject") == 0)
            json_object_set_new(d->to[TO_HANDLER], "title", convert_text(d->cv, n, n->text, false));
        else if (!own || strcmp(n->text, node_take_text(d->cv, d->node, own)) != 0)
            convert_report_loss(d->cv, n, "of the headers only Subject is converted; mails do not get this value");
    }
}

/* Converts the plain-text body into HTML, or reports it as lost if there is an HTML body too. A mail handler has one
 * text, in HTML, from which it derives the plain part. */
static void convert_plain_text(struct destination *d)
{
    const struct node *plain = node_take(d->cv, d->node, "text", NODE_TEXT);
    if (!plain || !*plain->text)
        return;
    if (json_object_get(d->to[TO_HANDLER], "text"))
        convert_report_loss(d->cv, plain, "the plain part of each mail is derived from its HTML instead");
    else
        json_object_set_new(d->to[TO_HANDLER], "text", convert_plain_to_html(d->cv, plain));
}

static bool is_fixed_address(const struct node *n)
{
    return n && strchr(n->text, '@') && !strstr(n->text, "{{");
}

/* Converts a sender that is no fixed address. A template becomes an option of the handler. The section needs a fixed
 * sender all the same, which a mail gets if the template gives nothing. Any other text is replaced by the global
 * sender, and the destination gets no handler if there is none. */
static void convert_mail_sender(struct destination *d)
{
    const struct node *from = node_find(d->node, "from"), *global = node_find(d->cv->global, "smtp_from"),
                      *login = node_find(d->node, "auth_username");
    if (!from || is_fixed_address(from))
        return;
    if (strstr(from->text, "{{")) {
        const char *fixed = is_fixed_address(global)  ? global->text
                            : is_fixed_address(login) ? login->text
                                                      : "kapacitor@localhost";
        json_t *sender = convert_text(d->cv, from, from->text, false);
        if (sender)
            json_object_set_new(d->to[TO_OPTIONS], "from", sender);
        set_text(d->to[TO_SECTION], "from", fixed);
        convert_note(d->cv, from, "a mail for which this template gives nothing has the sender of config/smtp.yaml");
    } else if (is_fixed_address(global)) {
        convert_report_loss(d->cv, from, "the sender must be an address; mails come from smtp_from");
        set_text(d->to[TO_SECTION], "from", global->text);
    } else {
        convert_report_loss(d->cv, from, "the sender must be an address");
        d->is_incomplete = true;
    }
}

static void convert_mail(struct destination *d)
{
    json_object_set_new(d->to[TO_OPTIONS], "to", json_pack("[O]", json_object_get(d->to[TO_OPTIONS], "to")));
    convert_mail_sender(d);
    convert_mail_server(d);
    convert_mail_headers(d);
    convert_plain_text(d);
}

/* --- Other chat services --- */

static const struct key_mapping telegram_keys[] = {
    { "api_url", TO_SECTION, "url", KEY_URL },
    { "bot_token", TO_SECTION, "token", REQUIRED_SECRET },
    { "chat_id", TO_OPTIONS, "chat-id", REQUIRED_SECRET },
    { "message_thread_id", TO_OPTIONS, "message-thread-id" },
    { "parse_mode", TO_OPTIONS, "parse-mode" },
    { "disable_notifications", TO_OPTIONS, "disable-notification", KEY_BOOL },
    { "message", TO_HANDLER, "text", KEY_TEMPLATE, "telegram.default.message" },
    { 0 },
};

static void convert_telegram(struct destination *d)
{
    extend_url(d, "/bot");
    if (!node_find(d->node, "parse_mode"))
        set_text(d->to[TO_OPTIONS], "parse-mode", "HTML");
    if (!json_object_get(d->to[TO_HANDLER], "text")) /* The handler's default text has no markup. */
        json_object_del(d->to[TO_OPTIONS], "parse-mode");
    json_object_set_new(d->to[TO_OPTIONS], "disable-web-page-preview", json_true());
}

static const struct key_mapping discord_keys[] = {
    { "webhook_url", TO_SECTION, "url", REQUIRED_URL },
    { "username", TO_OPTIONS, "username" },
    { "avatar_url", TO_OPTIONS, "avatar-url" },
    { "title", TO_HANDLER, "title", KEY_TEMPLATE, "discord.default.title" },
    { "message", TO_HANDLER, "text", KEY_TEMPLATE, "discord.default.message" },
    { 0 },
};

static const struct key_mapping teams_keys[] = {
    { "webhook_url", TO_OPTIONS, "channel-url", REQUIRED_URL },
    { "title", TO_HANDLER, "title", KEY_TEMPLATE, "msteams.default.title" },
    { "text", TO_HANDLER, "text", KEY_TEMPLATE, "msteams.default.text" },
    { 0 },
};

static const struct key_mapping teams2_keys[] = {
    { "webhook_url", TO_OPTIONS, "channel-url", REQUIRED_URL },
    { "title", TO_HANDLER, "title", KEY_TEMPLATE, "msteamsv2.default.title" },
    { "text", TO_HANDLER, "text", KEY_TEMPLATE, "msteamsv2.default.text" },
    { 0 },
};

/* Workflows need Adaptive Cards, whatever their URL is. The older connectors share the section, and accept them too. */
static void convert_teams(struct destination *d)
{
    json_object_set_new(d->to[TO_SECTION], "adaptive-card", json_true());
}

static const struct key_mapping mattermost_keys[] = {
    { "webhook_url", TO_OPTIONS, "url", REQUIRED_URL },
    { "channel", TO_OPTIONS, "channel", KEY_TEMPLATE },
    { "username", TO_OPTIONS, "username", KEY_TEMPLATE },
    { "icon_url", TO_OPTIONS, "icon", KEY_TEMPLATE },
    { "icon_emoji", TO_OPTIONS, "icon", KEY_TEMPLATE },
    { "title", TO_HANDLER, "title", KEY_TEMPLATE, "mattermost.default.title" },
    { "text", TO_HANDLER, "text", KEY_TEMPLATE, "mattermost.default.text" },
    { 0 },
};

/* --- Paging services --- */

static const struct key_mapping pagerduty_keys[] = {
    { "url", TO_SECTION, "url", KEY_URL },
    { "routing_key", TO_OPTIONS, "routing-key", KEY_FILE | KEY_TEMPLATE },
    { "service_key", TO_OPTIONS, "service-key", KEY_FILE | KEY_TEMPLATE },
    { "description", TO_HANDLER, "title", KEY_TEMPLATE, "pagerduty.default.description" },
    { 0 },
};

/* Converts the fields and custom details of an event, which only version 2 of PagerDuty's API gets. */
static void convert_pagerduty_payload(struct destination *d)
{
    static const struct key_mapping keys[] = {
        { "severity", TO_OPTIONS, "severity", KEY_TEMPLATE }, { "source", TO_OPTIONS, "source", KEY_TEMPLATE },
        { "class", TO_OPTIONS, "class", KEY_TEMPLATE },       { "component", TO_OPTIONS, "component", KEY_TEMPLATE },
        { "group", TO_OPTIONS, "group", KEY_TEMPLATE },       { 0 },
    };
    json_t *details = json_object();
    convert_keys(d, d->node, keys, NULL);
    set_default(d, "severity", "error");
    for (struct node *n = node_take_first(d->cv, d->node, "details", NODE_MAP); n; n = n->next) {
        node_use_all(n);
        if (n->kind > NODE_TEXT)
            convert_report_loss(d->cv, n, "only details that are texts are converted; pages lack this one");
        else
            json_object_set_new(details, n->key, convert_text(d->cv, n, n->text, false));
    }
    if (json_object_size(details))
        json_object_set(d->to[TO_OPTIONS], "details", details);
    json_decref(details);
}

/* Converts a PagerDuty destination. With a service key, Alertmanager uses version 1 of the API whatever "url" says, so
 * the handler's kind becomes "pagerduty" instead of "pagerduty2". */
static void convert_pagerduty(struct destination *d)
{
    static const struct key_mapping keys[] = { { "href", .target_key = "href", .flags = KEY_TEMPLATE },
                                               { "text", .target_key = "text", .flags = KEY_TEMPLATE },
                                               { 0 } };
    if (json_object_size(d->to[TO_OPTIONS]) == 0 && !d->is_incomplete)
        convert_report_error(d->cv, d->node, "routing_key or service_key is missing");
    if (json_object_get(d->to[TO_OPTIONS], "service-key")) {
        d->kind = "pagerduty";
        json_object_del(d->to[TO_OPTIONS], "routing-key");
        json_object_del(d->to[TO_SECTION], "url");
        return;
    }
    convert_pagerduty_payload(d);
    for (struct node *n = node_take_first(d->cv, d->node, "links", NODE_LIST); n; n = n->next) {
        json_t *link = json_object();
        convert_keys(d, node_use(d->cv, n, NODE_MAP), keys, link);
        if (json_object_get(link, "href"))
            append_item(d->to[TO_OPTIONS], "links", json_incref(link));
        json_decref(link);
    }
}

static const struct key_mapping opsgenie_keys[] = {
    { "api_url", TO_SECTION, "url", KEY_URL },
    { "api_key", TO_SECTION, "api-key", REQUIRED_SECRET },
    { "message", TO_HANDLER, "title", KEY_TEMPLATE, "opsgenie.default.message" },
    { "description", TO_HANDLER, "text", KEY_TEMPLATE, "opsgenie.default.description" },
    { "priority", TO_OPTIONS, "priority", KEY_TEMPLATE },
    { 0 },
};

/* Adds each of the teams in a list such as "db, web". */
static void add_opsgenie_teams(struct destination *d, const char *list)
{
    for (const char *at = list; *at; at += *at == ',') {
        const struct kap_str name = kap_str_trim(kap_strn(at, strcspn(at, ",")));
        if (name.n)
            append_item(d->to[TO_OPTIONS], "teams-list", json_stringn(name.p, name.n));
        at += strcspn(at, ",");
    }
}

/* Adds one responder to the handler's teams or users. The handler knows the other types by a prefix among its teams. */
static void convert_opsgenie_responder(struct destination *d, struct node *responder)
{
    static const struct {
        const char *type, *name_key, *option, *prefix;
    } types[] = {
        { "team", "name", "teams-list", "" },
        { "teams", "name", "teams-list", "teams:" },
        { "schedule", "name", "teams-list", "schedule:" },
        { "escalation", "name", "teams-list", "escalation:" },
        { "user", "username", "recipients-list", "" },
    };
    const char *type = node_take_text(d->cv, responder, "type");
    const bool is_list = strcasecmp(type, "teams") == 0;
    size_t i = 0;
    while (i < KAP_COUNT(types) && strcasecmp(type, types[i].type) != 0)
        i++;
    const struct node *name = i < KAP_COUNT(types) ? node_take(d->cv, responder, types[i].name_key, NODE_TEXT) : NULL;
    if (!name && !is_list) /* The handler recognizes an ID by its form. */
        name = node_take(d->cv, responder, "id", NODE_TEXT);
    if (!name || i == KAP_COUNT(types)) {
        convert_report_loss(d->cv, responder,
                            "a responder needs a fixed type, and a name or ID; this one is not notified");
        node_use_all(responder);
    } else if (is_list && !strstr(name->text, "{{")) {
        add_opsgenie_teams(d, name->text);
    } else {
        const char *text = kap_arena_printf(d->cv->arena, "%s%s", types[i].prefix, name->text);
        append_item(d->to[TO_OPTIONS], types[i].option, convert_text(d->cv, name, text, false));
    }
}

/* Makes recoveries close the OpsGenie alert, and converts the responders. */
static void convert_opsgenie(struct destination *d)
{
    extend_url(d, "/v2/alerts");
    set_default(d, "priority", "P3"); /* Alertmanager sends none, and this is the default of OpsGenie. */
    set_text(d->to[TO_OPTIONS], "recovery_action", "close");
    json_object_set_new(d->to[TO_OPTIONS], "details", json_true());
    for (struct node *n = node_take_first(d->cv, d->node, "responders", NODE_LIST); n; n = n->next) {
        (void)node_use(d->cv, n, NODE_MAP);
        convert_opsgenie_responder(d, n);
    }
}

static const struct key_mapping victorops_keys[] = {
    { "api_url", TO_SECTION, "url", KEY_URL },
    { "api_key", TO_SECTION, "api-key", REQUIRED_SECRET },
    { "routing_key", TO_OPTIONS, "routing-key", KEY_TEMPLATE | KEY_REQUIRED },
    { "state_message", TO_HANDLER, "text", KEY_TEMPLATE, "victorops.default.state_message" },
    { "message_type", TO_OPTIONS, "message-type", KEY_TEMPLATE },
    { 0 },
};

static void convert_victorops(struct destination *d)
{
    set_default(d, "message-type", "CRITICAL");
}

static const struct key_mapping pushover_keys[] = {
    { "token", TO_SECTION, "token", REQUIRED_SECRET },
    { "user_key", TO_OPTIONS, "user-key", REQUIRED_SECRET | KEY_TEMPLATE },
    { "title", TO_OPTIONS, "title", KEY_TEMPLATE, "pushover.default.title" },
    { "message", TO_HANDLER, "text", KEY_TEMPLATE, "pushover.default.message" },
    { "url", TO_OPTIONS, "url", KEY_TEMPLATE, "pushover.default.url" },
    { "url_title", TO_OPTIONS, "url-title", KEY_TEMPLATE },
    { "device", TO_OPTIONS, "device", KEY_TEMPLATE },
    { "sound", TO_OPTIONS, "sound", KEY_TEMPLATE },
    { "priority", TO_OPTIONS, "priority", KEY_TEMPLATE },
    { "html", TO_OPTIONS, "html", KEY_BOOL },
    { "retry", TO_OPTIONS, "retry", KEY_DURATION },
    { "expire", TO_OPTIONS, "expire", KEY_DURATION },
    { 0 },
};

/* Sends firing alerts as emergencies unless the destination sets a priority, because that is Alertmanager's default. */
static void convert_pushover(struct destination *d)
{
    set_default(d, "priority", "{{ if .Alerts.Firing }}2{{ else }}0{{ end }}");
}

const struct service convert_services[] = {
    { "webhook_configs", "post", NULL, webhook_keys, convert_webhook },
    { "slack_configs", "slack", "slack_", slack_keys, convert_slack, .omits_resolved = true, .has_workspaces = true },
    { "email_configs", "smtp", "smtp_", mail_keys, convert_mail, .omits_resolved = true },
    { "telegram_configs", "telegram", "telegram_", telegram_keys, convert_telegram },
    { "discord_configs", "discord", NULL, discord_keys, convert_tls, .has_workspaces = true },
    { "msteams_configs", "teams", NULL, teams_keys, convert_teams, .required_section_option = "channel-url" },
    { "msteamsv2_configs", "teams", NULL, teams2_keys, convert_teams, .required_section_option = "channel-url" },
    { "mattermost_configs", "mattermost", "mattermost_", mattermost_keys },
    { "pagerduty_configs", "pagerduty2", "pagerduty_", pagerduty_keys, convert_pagerduty },
    { "opsgenie_configs", "opsgenie2", "opsgenie_", opsgenie_keys, convert_opsgenie },
    { "victorops_configs", "victorops", "victorops_", victorops_keys, convert_victorops },
    { "pushover_configs", "pushover", NULL, pushover_keys, convert_pushover, .required_section_option = "user-key" },
    { 0 },
};
