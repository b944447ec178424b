/* The `telegram` handler, which sends each event to a Telegram chat through the method sendMessage of the bot API. The
 * links to the alert become buttons. If Telegram rejects a part of a request, amend_request() corrects or removes it.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/notify/content/escape_data.h"
#include "alerts/handlers/account.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/formatting/markup.h"
#include "alerts/handlers/util.h"
#include "base/encoding/percent.h"

#include <stdio.h>

/* Maximum length of a message, in characters. */
#define TEXT_CHARS 4096

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str chat_id, thread_id, parse_mode;
    bool disable_preview, disable_notification;
    struct kap_account account;
};

/* The [telegram] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, disable_preview, disable_notification, global, state_changes_only;
    struct kap_str url, token, chat_id, thread_id, parse_mode;
};

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, chat_id, "chatId", "chat-id", "Chat to post to. Default: that of the configuration."),
    KAP_OPTION(STRING, thread_id, "messageThreadId", "message-thread-id",
               "Number of a topic in a group that has topics."),
    KAP_OPTION(STRING, parse_mode, "parseMode", "parse-mode", "Markdown, MarkdownV2 or HTML."),
    KAP_OPTION(FLAG, disable_preview, "disableWebPagePreview", "disable-web-page-preview",
               "Do not show previews of links."),
    KAP_OPTION(FLAG, disable_notification, "disableNotification", "disable-notification", "Send without a sound."),
    KAP_ACCOUNT_OPTIONS("bot-token"),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use Telegram."),
    KAP_CONFIG(STRING, url, "url", "URL of the bot API, without the token."),
    KAP_SECRET(token, "token", "Token of the bot."),
    KAP_CONFIG(STRING, chat_id, "chat-id", "Chat to post to."),
    KAP_CONFIG(STRING, thread_id, "message-thread-id", "Number of a topic in a group that has topics."),
    KAP_CONFIG(STRING, parse_mode, "parse-mode", "Markdown, MarkdownV2 or HTML."),
    KAP_CONFIG(BOOL, disable_preview, "disable-web-page-preview", "Do not show previews of links."),
    KAP_CONFIG(BOOL, disable_notification, "disable-notification", "Send without a sound."),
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
    ((struct config *)config)->url = KAP_STR("https://api.telegram.org/bot");
}

static bool is_valid_parse_mode(struct kap_str mode)
{
    static const char *const modes[] = { "", "markdown", "markdownv2", "html" };
    size_t i = 0;
    while (i < KAP_COUNT(modes) && strcasecmp(mode.n ? mode.p : "", modes[i]) != 0)
        i++;
    return i < KAP_COUNT(modes);
}

static enum kap_markup get_markup(struct kap_str mode)
{
    return kap_str_is_nocase(mode, "html") ? KAP_HTML : KAP_MARKDOWN;
}

/* For each parse mode, the markup to disable where it comes from tags or fields. */
static const struct kap_markup_escape markdown_escapes[] = { KAP_MARKDOWN_ESCAPES, { 0 } };
static const struct kap_markup_escape html_escapes[] = { { "<", "&lt;" }, { 0 } };

/* Writes the links as buttons. The first row has the alert's page and the action links (acknowledge, silence). A second
 * row has the links to the consoles of other cluster members. */
static void write_buttons(struct kap_json *j, const struct kap_links *links)
{
    if (links->n == 0)
        return;
    kap_json_member_object(j, "reply_markup");
    kap_json_member_array(j, "inline_keyboard");
    kap_json_array(j);
    for (size_t i = 0; i < links->n; i++) {
        if (i == 1 + links->nactions) {
            kap_json_array_end(j);
            kap_json_array(j);
        }
        kap_json_object(j);
        kap_json_member_str(j, "text", links->all[i].text);
        kap_json_member_str(j, "url", links->all[i].url);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
    kap_json_array_end(j);
    kap_json_object_end(j);
}

/* Builds the request. A report, which is the generated default text, is always sent as plain text, without the parse
 * mode. */
static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    const struct kap_str mode = kap_or(o->parse_mode, c->parse_mode);
    const struct kap_str thread = kap_or(o->thread_id, c->thread_id);
    const enum kap_markup markup = get_markup(mode);
    if (!is_valid_parse_mode(mode))
        return kap_fail(err, KAP_EINVAL, "parseMode %.*s is not valid, please use 'Markdown' or 'HTML'",
                        KAP_STR_ARG(mode));
    const struct kap_markup_escape *escapes = !mode.n ? NULL : markup == KAP_HTML ? html_escapes : markdown_escapes;
    const struct kap_chat_text text = kap_chat_text_make(env, ev, KAP_STYLE_PLAIN, escapes, TEXT_CHARS, arena);
    const struct kap_links links = kap_alert_links(env, ev, arena);
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_member_str(j, "chat_id", kap_or(o->chat_id, c->chat_id));
    if (o->disable_notification || c->disable_notification)
        kap_json_member_bool(j, "disable_notification", true);
    if (o->disable_preview || c->disable_preview)
        kap_json_member_bool(j, "disable_web_page_preview", true);
    if (thread.n)
        kap_json_member_str(j, "message_thread_id", thread);
    if (mode.n && !text.is_report)
        kap_json_member_str(j, "parse_mode", mode);
    write_buttons(j, &links);
    kap_json_member_str(j, "text",
                        text.is_report ? kap_cut(text.whole, TEXT_CHARS, arena)
                                       : kap_cut_markup(text.whole, TEXT_CHARS, markup, arena));
    const struct kap_account bot = kap_account_choose(o->account, c->token, c->url);
    const char *url = kap_arena_printf(arena, "%.*s%.*s", KAP_STR_ARG(bot.url), KAP_STR_ARG(bot.key));
    return kap_body_make_request(&body, arena, kap_url_join(arena, kap_str(url), KAP_STR("sendMessage")), ret);
}

static struct kap_str get_button_url(const json_t *row, size_t i)
{
    return kap_str(json_string_value(json_object_get(json_array_get(row, i), "url")));
}

/* Returns the one URL that can replace all buttons of a request. That is the page with the alert's actions, whose URL
 * is the first action link without its query. If there are no action links, it is the alert's page. */
static struct kap_str find_main_link(const json_t *body)
{
    const json_t *row = json_array_get(json_object_get(json_object_get(body, "reply_markup"), "inline_keyboard"), 0);
    const struct kap_str action_link = get_button_url(row, 1);
    const char *query = action_link.n ? memrchr(action_link.p, '?', action_link.n) : NULL;
    return query ? kap_strn(action_link.p, (size_t)(query - action_link.p)) : get_button_url(row, 0);
}

/* Appends a line with the URL itself, so that it can be copied. In Markdown it is written as code, which needs no
 * escapes. It therefore stays correct if the message is later sent without its parse mode. */
static void add_link(struct kap_buf *out, struct kap_str url, struct kap_str mode)
{
    const bool is_html = kap_str_is_nocase(mode, "html");
    const char *quote = mode.n && !is_html ? "`" : "";
    kap_buf_addf(out, "\n%s", quote);
    for (size_t i = 0; i < url.n; i++) {
        if (mode.n && strchr("`\\<>", url.p[i]))
            kap_percent_encode_byte(out, url.p[i]);
        else if (is_html && url.p[i] == '&')
            kap_buf_adds(out, "&amp;");
        else
            kap_buf_addc(out, url.p[i]);
    }
    kap_buf_adds(out, quote);
}

/* Replaces the buttons of a request by a URL at the end of its text, where it can at least be copied. Telegram rejects
 * buttons with hosts like "kapacitor" or "localhost" (https://github.com/rubenlagus/TelegramBots/issues/302). Returns
 * false if there are no buttons. */
static bool move_link_into_text(json_t *body, struct kap_arena *arena)
{
    const struct kap_str url = find_main_link(body),
                         mode = kap_str(json_string_value(json_object_get(body, "parse_mode")));
    struct kap_str text = kap_str(json_string_value(json_object_get(body, "text")));
    KAP_AUTO_BUF struct kap_buf link = { 0 };
    if (url.n == 0)
        return false;
    add_link(&link, url, mode);
    if (link.n <= TEXT_CHARS / 2) {
        text = kap_cut_markup(text, TEXT_CHARS - link.n, get_markup(mode), arena);
        json_object_set_new(body, "text", json_sprintf("%.*s%s", KAP_STR_ARG(text), link.p));
    }
    return json_object_del(body, "reply_markup") == 0;
}

/* Corrects a request according to Telegram's error response. Returns true if it was changed and should be sent again.
 * - A group that has become a supergroup has a new chat ID, which the response names
 *   (https://docs.aiogram.dev/en/v3.29.0/api/types/response_parameters.html).
 * - A text with invalid markup, such as the host name web_1 in Markdown, is sent as plain text.
 * - Rejected buttons are replaced by a link in the text.
 * - A message for a deleted or closed topic of a group goes to the group itself. */
static bool amend_request(struct kap_http_out *out, long status, struct kap_str response, struct kap_arena *arena)
{
    json_t *parsed = json_loadb(response.p, response.n, 0, NULL), *body = json_loadb(out->body.p, out->body.n, 0, NULL);
    const json_t *new_chat_id = json_object_get(json_object_get(parsed, "parameters"), "migrate_to_chat_id");
    const char *why = json_string_value(json_object_get(parsed, "description"));
    bool changed = false;
    if (status / 100 == 4 && json_is_integer(new_chat_id)) {
        char id[32];
        snprintf(id, sizeof id, "%lld", (long long)json_integer_value(new_chat_id));
        changed = json_object_set_new(body, "chat_id", json_string(id)) == 0;
    } else if (status / 100 == 4 && why && strcasestr(why, "can't parse")) {
        changed = json_object_del(body, "parse_mode") == 0;
    } else if (status / 100 == 4 && why && (strstr(why, "BUTTON_URL") || strcasestr(why, "button URL"))) {
        changed = move_link_into_text(body, arena);
    } else if (status / 100 == 4 && why && (strcasestr(why, "thread not found") || strstr(why, "TOPIC_"))) {
        changed = json_object_del(body, "message_thread_id") == 0;
    }
    if (changed)
        kap_body_replace(out, body, arena);
    json_decref(parsed);
    json_decref(body);
    return changed;
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "chat-id", NULL, NULL },
    { "parse-mode", NULL, NULL },
    { "message", ".message", "\"test telegram message\"" },
    { "disable-web-page-preview", NULL, NULL },
    { "disable-notification", NULL, NULL },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "url", "must specify url" },
    { "token", "must specify token" },
    { 0 },
};

const struct kap_handler_type kap_handler_telegram = {
    .kind = "telegram",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "telegram",
    .doc = "Posts the message of each event to a Telegram chat.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .section = "telegram",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .requires_message = true,
    .error_member = "description",
    .pause_member = "parameters.retry_after",
    .amend = amend_request,
};
