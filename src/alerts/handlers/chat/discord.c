/* The `discord` handler, which posts each event to a Discord webhook. The message is one "embed", which is Discord's
 * box with a colour, a title and a text.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "base/time/gotime.h"
#include "alerts/notify/content/escape_data.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/util.h"

/* Discord's length limits in characters: https://javacord.org/wiki/basic-tutorials/embeds.html */
enum { TITLE_CHARS = 256, TEXT_CHARS = 4096, NAME_CHARS = 80 };

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str workspace, username, avatar_url, embed_title;
};

/* One [[discord]] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, is_default, timestamp, global, state_changes_only, insecure_skip_verify;
    struct kap_str workspace, url, username, avatar_url, embed_title, ssl_ca, ssl_cert, ssl_key;
};

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, workspace, "workspace", "workspace", "Workspace to post to. Default: the default one."),
    KAP_OPTION(STRING, username, "username", "username", "Name that is shown. Default: that of the configuration."),
    KAP_OPTION(STRING, avatar_url, "avatarURL", "avatar-url", "Picture. Default: that of the configuration."),
    KAP_TEMPLATE(STRING, embed_title, "embedTitle", "embed-title", "Title; a template."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use this workspace."),
    KAP_CONFIG(BOOL, is_default, "default", "Use it where a script names none."),
    KAP_CONFIG(STRING, workspace, "workspace", "Name of the workspace in scripts."),
    KAP_SECRET(url, "url", "URL of the webhook."),
    KAP_CONFIG(STRING, username, "username", "Name that is shown."),
    KAP_CONFIG(STRING, avatar_url, "avatar-url", "Picture that is shown."),
    KAP_CONFIG(STRING, embed_title, "embed-title", "Title of the embedded text; a template."),
    KAP_CONFIG(BOOL, timestamp, "timestamp", "Show the event's time."),
    KAP_CONFIG(BOOL, global, "global", "All alerts use this handler."),
    KAP_CONFIG(BOOL, state_changes_only, "state-changes-only",
               "With global: send only the events that change the level."),
    KAP_CONFIG_TLS,
    KAP_PROPS_END,
};

static void init_options(void *options)
{
    kap_props_init_strings(options, props);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->is_default = true;
}

static enum kap_status check_options(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    return kap_templates_check(options, props, err);
}

static int64_t get_level_color(enum kap_level l)
{
    return l == KAP_LEVEL_CRITICAL ? 0xF95F53 : l == KAP_LEVEL_WARNING ? 0xF48D38 : 0x7A65F2;
}

/* Writes a string field, but omits an empty one unless `keep_empty` is set.
 *
 * Discord rejects an empty user name. Kapacitor 1.5.7 sends all fields even if they are empty, so the callers do the
 * same whenever there is a user name, which is the case in which that works. */
static void write_field(struct kap_json *j, const char *key, struct kap_str value, bool keep_empty)
{
    if (keep_empty || value.n)
        kap_json_member_str(j, key, value);
}

/* Markdown to disable where it comes from tags or fields. */
static const struct kap_markup_escape escapes[] = { KAP_MARKDOWN_ESCAPES, KAP_STRIKETHROUGH_ESCAPE, { 0 } };

/* Writes the embed with the event's text and the links to the alert. */
static void write_embed(struct kap_json *j, const struct kap_handler_env *env, struct kap_str title,
                        const struct kap_event *ev, bool keep_empty, struct kap_arena *arena)
{
    const struct config *c = env->config;
    const struct kap_str message = kap_chat_text_make(env, ev, KAP_STYLE_MARKDOWN, escapes, TEXT_CHARS, arena).whole;
    kap_json_object(j);
    kap_json_member_i64(j, "color", get_level_color(ev->level));
    write_field(j, "title", kap_cut(title, TITLE_CHARS, arena), keep_empty);
    kap_json_member_str(j, "description", kap_with_links(env, ev, message, KAP_LINKS_MARKDOWN, TEXT_CHARS, arena));
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    if (c->timestamp)
        kap_time_format(&time, ev->time_ns, KAP_STR("2006-01-02T15:04:05Z07:00"));
    write_field(j, "timestamp", kap_buf_str(&time), keep_empty);
    kap_json_object_end(j);
}

/* Inserts the API version "v10" into a webhook URL of Discord's own hosts. The URL that Discord shows has no version,
 * and leads to an old one that returns retry delays in milliseconds instead of seconds:
 * https://github.com/discord/discord-api-docs/issues/2360 */
static struct kap_str add_api_version(struct kap_str url, struct kap_arena *arena)
{
    static const char path[] = "/api/webhooks/";
    const char *at = memmem(url.p, url.n, path, strlen(path));
    const struct kap_str host = kap_strn(url.p, at ? (size_t)(at - url.p) : 0);
    if (!kap_str_has_suffix(host, KAP_STR("discord.com")) && !kap_str_has_suffix(host, KAP_STR("discordapp.com")))
        return url;
    return kap_str(kap_arena_printf(arena, "%.*s/api/v10%.*s", KAP_STR_ARG(host),
                                    (int)(url.n - host.n - strlen("/api")), at + strlen("/api")));
}

/* Adds "wait=true" to the URL, unless it has that parameter. Discord then responds only after saving the message, and
 * reports whether that worked: https://github.com/discord/discord-api-docs/issues/6750 */
static struct kap_str add_wait_parameter(struct kap_str url, struct kap_arena *arena)
{
    if (memmem(url.p, url.n, "wait=", 5))
        return url;
    return kap_str(kap_arena_printf(arena, "%.*s%cwait=true", KAP_STR_ARG(url), memchr(url.p, '?', url.n) ? '&' : '?'));
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    struct kap_str title;
    KAP_TRY(kap_event_render_markup("embedTitle", kap_or(o->embed_title, c->embed_title), ev, env, escapes, arena,
                                    &title, err));
    const struct kap_str username = kap_cut(kap_or(o->username, c->username), NAME_CHARS, arena);
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    write_field(j, "avatar_url", kap_or(o->avatar_url, c->avatar_url), username.n);
    kap_json_member_array(j, "embeds");
    write_embed(j, env, title, ev, username.n, arena);
    kap_json_array_end(j);
    write_field(j, "username", username, false);
    KAP_TRY(kap_body_make_request(&body, arena, add_wait_parameter(add_api_version(c->url, arena), arena), ret));
    ret->skip_verify = c->insecure_skip_verify;
    ret->ca_file = c->ssl_ca.p;
    ret->cert_file = c->ssl_cert.p;
    ret->key_file = c->ssl_key.p;
    return KAP_OK;
}

/* Removes the user name or avatar from a request if the error response complains about it, so that the alert is still
 * posted. Discord rejects some names, such as "discord bot", and incomplete avatar URLs. Returns true if the request
 * was changed and should be sent again. */
static bool amend_request(struct kap_http_out *out, long status, struct kap_str response, struct kap_arena *arena)
{
    static const char *const optional_keys[] = { "username", "avatar_url" };
    json_t *parsed = json_loadb(response.p, response.n, 0, NULL), *body = json_loadb(out->body.p, out->body.n, 0, NULL);
    const json_t *errors = json_object_get(parsed, "errors");
    bool changed = false;
    for (size_t i = 0; status == 400 && i < KAP_COUNT(optional_keys); i++)
        if (json_object_get(errors, optional_keys[i]) && json_object_del(body, optional_keys[i]) == 0)
            changed = true;
    if (changed)
        kap_body_replace(out, body, arena);
    json_decref(parsed);
    json_decref(body);
    return changed;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "workspace", NULL, NULL },
    { "message", ".message", "\"test discord message\"" },
    { "level", ".level", "\"INFO\"" },
    { "username", NULL, "\"Kapacitor\"" },
    { "avatar-url", NULL,
      "\"https://influxdata.github.io/branding/img/downloads/influxdata-logo--symbol--pool-alpha.png\"" },
    { "embed-title", NULL, "\"Kapacitor Alert\"" },
    { "time-val", ".time", "\"1970-01-01T00:00:01Z\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "url", "Must specify the Discord channel webhook URL" },
    { 0 },
};

const struct kap_handler_type kap_handler_discord = {
    .kind = "discord",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "discord",
    .doc = "Posts the message of each event to a Discord webhook.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .check = check_options,
    .inline_error_prefix = "failed to create Discord handler",
    .section = "discord",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .config_many = true,
    .config_name = "workspace",
    .config_name_offset = offsetof(struct options, workspace),
    .build = build_request,
    .requires_message = true,
    .error_member = "message,errors",
    .pause_member = "retry_after",
    .amend = amend_request,
};
