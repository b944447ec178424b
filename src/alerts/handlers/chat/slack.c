/* The `slack` handler, which posts each event to a Slack channel. It uses an incoming webhook or, if the section has a
 * token, the API method chat.postMessage. The message is one "attachment", Slack's block of text with a coloured bar.
 * slack_layout.c adds its optional parts.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/notify/content/escape_data.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/formatting/markup.h"
#include "alerts/handlers/chat/slack_layout.h"
#include "alerts/handlers/util.h"
#include "alerts/notify/content/group_data.h"
#include "alerts/state/escalation/announcement_event.h"
#include "alerts/state/table/threads.h"

/* Slack shows only so many bytes of an attachment's text. */
#define TEXT_BYTES 8000
/* Slack identifies a message by a "ts" such as "1503435956.000247". Its digits are stored as one number. */
#define TS_FRACTION 1000000ULL

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str workspace, channel, username, icon_emoji, icon_url, color, preview;
    struct kap_slack_layout layout;
};

/* One [[slack]] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, is_default, global, state_changes_only, insecure_skip_verify;
    struct kap_str workspace, url, token, channel, username, icon_emoji, ssl_ca, ssl_cert, ssl_key;
};

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, workspace, "workspace", "workspace", "Workspace to post to. Default: the default one."),
    KAP_OPTION(STRING, channel, "channel", "channel", "Channel or user. Default: that of the configuration."),
    KAP_OPTION(STRING, username, "username", "username", "Name that is shown. Default: that of the configuration."),
    KAP_OPTION(STRING, icon_emoji, "iconEmoji", "icon-emoji", "Emoji shown as icon, in colons."),
    KAP_OPTION(STRING, icon_url, NULL, "icon-url", "URL of a picture shown as icon."),
    KAP_OPTION(STRING, color, NULL, "color", "good, warning, danger, or a colour like #439fe0. Default: by the level."),
    KAP_OPTION(STRING, layout.title_link, NULL, "title-link", "URL that the handler's title links to."),
    KAP_OPTION(STRING, layout.pretext, NULL, "pretext", "Text above the message."),
    KAP_OPTION(STRING, layout.footer, NULL, "footer", "Text below the message."),
    KAP_OPTION(STRING, preview, NULL, "preview", "Text in the notifications of a phone."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use this workspace."),
    KAP_CONFIG(BOOL, is_default, "default", "Use it where a script names none."),
    KAP_CONFIG(STRING, workspace, "workspace", "Name of the workspace in scripts."),
    KAP_SECRET(url, "url", "URL of the incoming webhook, or of the API."),
    KAP_SECRET(token, "token", "Token for the API."),
    KAP_CONFIG(STRING, channel, "channel", "Channel or user to post to."),
    KAP_CONFIG(STRING, username, "username", "Name that is shown."),
    KAP_CONFIG(STRING, icon_emoji, "icon-emoji", "Emoji shown as icon, in colons."),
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

static enum kap_status read_option(void *options, struct kap_arena *arena, const char *key, const json_t *value,
                                   struct kap_error *err)
{
    return kap_slack_layout_read(&((struct options *)options)->layout, arena, key, value, err);
}

static void init_config(void *config)
{
    kap_props_init_strings(config, config_props);
    ((struct config *)config)->is_default = true;
    ((struct config *)config)->username = KAP_STR("kapacitor");
}

static const char *get_level_color(enum kap_level l)
{
    return l == KAP_LEVEL_WARNING ? "warning" : l == KAP_LEVEL_CRITICAL ? "danger" : "good";
}

/* Markup to disable where it comes from tags or fields. A "<" could begin a mention or a link: "<!channel>", "<@U123>",
 * "<https://example.com|text>". The next two entries keep data from turning an author's "<{{ .URL }}>" into a
 * mention. */
static const struct kap_markup_escape escapes[] = {
    { "<", "&lt;" },    { "<!", "&lt;" },
    { "<@", "&lt;" },   { "@", "@" KAP_ZERO_WIDTH_SPACE, KAP_MARKUP_MENTION },
    KAP_MRKDWN_ESCAPES, { 0 }
};

static const char *const markup_options[] = { "pretext", "footer", "preview", NULL };

/* Returns the text with its links, shortened so that Slack shows all of it. */
static struct kap_str fit_text_with_links(const struct kap_handler_env *env, const struct kap_event *ev,
                                          struct kap_str body, struct kap_arena *arena)
{
    for (size_t max_chars = TEXT_BYTES;; max_chars = max_chars * 3 / 4) {
        const struct kap_str text = kap_with_links(env, ev, body, KAP_LINKS_ANGLES, max_chars, arena);
        if (text.n <= TEXT_BYTES)
            return text;
    }
}

/* Writes the attachment with the event's text. Its `fallback` is what a phone's notification shows. Links do not work
 * there, so it has none. A report (the generated default text) is sent without Slack's formatting, mrkdwn, because that
 * has no escape for `*` and `_`. Sets `*ret_fallback`. */
static enum kap_status write_attachment(struct kap_json *j, const struct options *o, const struct kap_handler_env *env,
                                        const struct kap_event *ev, struct kap_arena *arena,
                                        struct kap_str *ret_fallback, struct kap_error *err)
{
    const struct kap_chat_text text = kap_chat_text_make(env, ev, KAP_STYLE_SLACK, escapes, TEXT_BYTES, arena);
    const struct kap_group_data *titled = !text.is_report && ev->group_data && ev->group_data->title.n ? ev->group_data
                                                                                                       : NULL;
    const struct kap_str body = titled ? kap_event_escape_text(ev, env, titled->text, escapes, arena) : text.whole;
    const struct kap_str preview = kap_or(o->preview, text.title);
    *ret_fallback = kap_cut_markup(kap_or(preview, text.whole), TEXT_BYTES, KAP_MARKDOWN, arena);
    kap_json_object(j);
    kap_json_member_str(j, "fallback", *ret_fallback);
    kap_json_member_str(j, "color", kap_or(kap_str_trim(o->color), kap_str(get_level_color(ev->level))));
    if (titled)
        kap_json_member_str(j, "title", kap_event_escape_text(ev, env, titled->title, escapes, arena));
    kap_json_member_str(j, "text", fit_text_with_links(env, ev, body, arena));
    kap_json_member_array(j, "mrkdwn_in");
    if (!text.is_report)
        kap_json_cstr(j, "text");
    if (o->layout.pretext.n)
        kap_json_cstr(j, "pretext");
    kap_json_array_end(j);
    KAP_TRY(kap_slack_layout_write(&o->layout, &(struct kap_rendering){ j, ev, env, arena, err }, escapes));
    kap_json_object_end(j);
    return KAP_OK;
}

/* Makes the message a reply if its alerts have a thread. All but an announcement are shown in the channel too, so that
 * nobody misses that an alert has got worse or has ended. */
static void write_thread(struct kap_json *j, const struct kap_handler_env *env, const struct kap_event *ev,
                         struct kap_arena *arena)
{
    const unsigned long long thread = kap_thread_find(env);
    if (!thread)
        return;
    kap_json_member_cstr(j, "thread_ts",
                         kap_arena_printf(arena, "%llu.%06llu", thread / TS_FRACTION, thread % TS_FRACTION));
    kap_json_member_bool(j, "reply_broadcast", !kap_event_is_announcement(ev));
}

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    if (!c->token.n) { /* The API rejects a bot's request that has `as_user`, whatever its value. */
        kap_json_member_bool(j, "as_user", false);
    }
    kap_json_member_array(j, "attachments");
    /* An announcement does not repeat the layout of its alert, which may have mentions. */
    const struct options plain = { .color = KAP_STR("#1d5fc2") };
    struct kap_str fallback;
    KAP_TRY(write_attachment(j, kap_event_is_announcement(ev) ? &plain : o, env, ev, arena, &fallback, err));
    kap_json_array_end(j);
    kap_json_member_str(j, "channel", kap_or(o->channel, c->channel));
    const struct kap_str icon = kap_or(o->icon_emoji, c->icon_emoji), username = kap_or(o->username, c->username);
    /* With an icon URL, omit the configuration's emoji, which Slack would prefer to the URL. */
    if (o->icon_url.n && !o->icon_emoji.n)
        kap_json_member_str(j, "icon_url", o->icon_url);
    /* A bot may lack the permission to set its icon and name, so empty ones are omitted. */
    else if (!c->token.n || icon.n)
        kap_json_member_str(j, "icon_emoji", icon);
    /* The channel shows a reply without its attachments. */
    const bool is_broadcast = c->token.n && kap_thread_find(env) && !kap_event_is_announcement(ev);
    kap_json_member_str(j, "text", is_broadcast ? fallback : KAP_STR(""));
    if (!c->token.n || username.n)
        kap_json_member_str(j, "username", username);
    if (c->token.n)
        write_thread(j, env, ev, arena);
    KAP_TRY(kap_body_make_request(&body, arena, c->url, ret));
    if (c->token.n)
        ret->headers = kap_json_headers(arena, kap_arena_printf(arena, "Authorization: Bearer %s", c->token.p));
    ret->skip_verify = c->insecure_skip_verify;
    ret->ca_file = c->ssl_ca.p;
    ret->cert_file = c->ssl_cert.p;
    ret->key_file = c->ssl_key.p;
    return KAP_OK;
}

/* Returns the "ts" of the accepted message, or that of its parent if it is a reply. A webhook responds with none. */
static uint64_t read_thread(struct kap_str response)
{
    json_t *parsed = json_loadb(response.p, response.n, 0, NULL);
    const struct kap_str ts = kap_or(kap_json_text(json_object_get(json_object_get(parsed, "message"), "thread_ts")),
                                     kap_json_text(json_object_get(parsed, "ts")));
    int64_t seconds = 0, fraction = 0;
    const bool is_valid = ts.n == 17 && ts.p[10] == '.' && kap_str_to_i64(kap_strn(ts.p, 10), &seconds) &&
                          kap_str_to_i64(kap_strn(ts.p + 11, 6), &fraction);
    json_decref(parsed);
    return is_valid && seconds > 0 && fraction >= 0 ? (uint64_t)seconds * TS_FRACTION + (uint64_t)fraction : 0;
}

/* Turns a reply into an ordinary message if Slack refuses its thread, which may be locked or deleted. */
static bool leave_thread(struct kap_http_out *out, long status, struct kap_str response, struct kap_arena *arena)
{
    json_auto_t *parsed = json_loadb(response.p, response.n, 0, NULL);
    const char *error = json_string_value(json_object_get(parsed, "error"));
    const bool is_refused = error && (strstr(error, "thread") || strstr(error, "reply") ||
                                      strcmp(error, "invalid_arguments") == 0);
    json_auto_t *body = is_refused ? json_loadb(out->body.p, out->body.n, 0, NULL) : NULL;
    const bool was_reply = json_object_del(body, "thread_ts") == 0 && json_object_del(body, "reply_broadcast") == 0;
    if (was_reply)
        kap_body_replace(out, body, arena);
    return was_reply;
}

/* How to treat Slack's responses. Each rule is { HTTP status, JSON field of the response, its value, verdict, seconds
 * to pause }, and the first match applies.
 *
 * The API reports errors with status 200 (https://api.slack.com/methods/chat.postMessage), and the temporary ones are
 * retried. Webhooks need no rule, since they respond with "ok", or with an error status and a word. */
static const struct kap_http_rule response_rules[] = {
    { 200, "ok", "true", KAP_SENT },
    { 200, "error", "ratelimited", KAP_RETRY },
    { 200, "error", "rate_limited", KAP_RETRY },
    { 200, "error", "internal_error", KAP_RETRY },
    { 200, "error", "fatal_error", KAP_RETRY },
    { 200, "error", "request_timeout", KAP_RETRY },
    { 200, "error", "service_unavailable", KAP_RETRY },
    { 200, "error", "team_added_to_org", KAP_RETRY },
    { 200, "error", "org_login_required", KAP_RETRY },
    { 200, "error", "external_channel_migrating", KAP_RETRY },
    { 200, "ok", "false", KAP_GIVE_UP },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "workspace", NULL, NULL },
    { "channel", NULL, NULL },
    { "message", ".message", "\"test slack message\"" },
    { "level", ".level", "\"CRITICAL\"" },
    { "username", NULL, "\"\"" },
    { "icon-emoji", NULL, "\"\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "url", "must specify url" },
    { 0 },
};

const struct kap_handler_type kap_handler_slack = {
    .kind = "slack",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "slack",
    .doc = "Posts the message of each event to a Slack channel. In files, the options `fields` (title, value, short) "
           "and `buttons` (text, url, style) are lists of objects, whose texts are templates.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .markup_options = markup_options,
    .escapes = escapes,
    .option = read_option,
    .section = "slack",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .config_many = true,
    .config_name = "workspace",
    .config_name_offset = offsetof(struct options, workspace),
    .build = build_request,
    .amend = leave_thread,
    .read_thread = read_thread,
    .requires_message = true,
    .error_member = "error",
    .rules = response_rules,
};
