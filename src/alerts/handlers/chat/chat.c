/* Implements what the Mattermost and Rocket.Chat handlers share (chat.h): the tables of their options and configuration
 * keys, and the webhook request, which has the event's text in Markdown followed by links to the alert. */
#include "alerts/handlers/chat/chat.h"
#include "alerts/notify/content/escape_data.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "base/encoding/json_member.h"

/* Entries of the property tables. `k` is the kind of value, `tick` the name in TICKscript, `opt` the key in files, and
 * `text` the documentation. */
#define OPTION(k, member, tick, opt, text) KAP_PROP_AT(k, struct kap_chat_options, member, tick, opt, text)
#define CONFIG(k, member, opt, text) KAP_PROP_AT(k, struct kap_chat_config, member, NULL, opt, text)

const struct kap_prop kap_chat_props[] = {
    OPTION(STRING, url, "url", "url", "URL of the incoming webhook. Default: that of the configuration."),
    OPTION(STRING, channel, "channel", "channel", "Channel, or a user with @. Default: the webhook's own."),
    OPTION(STRING, username, "username", "username", "Name that is shown. Default: that of the configuration."),
    OPTION(STRING, icon, "icon", "icon",
           "URL of a picture, or an emoji in colons. Default: that of the configuration."),
    KAP_PROPS_END,
};

const struct kap_prop kap_chat_config_props[] = {
    CONFIG(BOOL, enabled, "enabled", "Use this service."),
    { .kind = KAP_PROP_STRING,
      .option = "url",
      .offset = offsetof(struct kap_chat_config, url),
      .doc = "URL of the incoming webhook.",
      .secret = true },
    CONFIG(STRING, channel, "channel", "Channel. Default: that of the webhook."),
    CONFIG(STRING, username, "username", "Name that is shown."),
    CONFIG(STRING, icon, "icon", "URL of a picture, or an emoji in colons."),
    CONFIG(BOOL, global, "global", "All alerts use this handler."),
    CONFIG(BOOL, state_changes_only, "state-changes-only", "With global: send only the events that change the level."),
    CONFIG(BOOL, insecure_skip_verify, "insecure-skip-verify", "Do not verify the certificate of the server."),
    KAP_PROPS_END,
};

void kap_chat_init(void *options)
{
    kap_props_init_strings(options, kap_chat_props);
}

void kap_chat_config_init(void *config)
{
    kap_props_init_strings(config, kap_chat_config_props);
    ((struct kap_chat_config *)config)->username = KAP_STR("kapacitor");
}

/* Markup to disable where it comes from tags or fields, so that data cannot notify everybody or form a link. Each entry
 * has the markup and the replacement of its first character. A zero-width space separates a name from its "@". "<"
 * becomes a similar quotation mark, because both services also accept Slack's links, "<https://example.com|text>". */
static const struct kap_markup_escape escapes[] = { { "@all", "@\xe2\x80\x8b" },  { "@channel", "@\xe2\x80\x8b" },
                                                    { "@here", "@\xe2\x80\x8b" }, { "@everyone", "@\xe2\x80\x8b" },
                                                    { "<", "\xe2\x80\xb9" },      KAP_MARKDOWN_ESCAPES,
                                                    KAP_STRIKETHROUGH_ESCAPE,     { 0 } };

static void write_if_not_empty(struct kap_json *j, const char *key, struct kap_str value)
{
    if (value.n)
        kap_json_member_str(j, key, value);
}

enum kap_status kap_chat_build(const struct kap_chat *chat, const void *options, const struct kap_handler_env *env,
                               const struct kap_event *ev, struct kap_arena *arena, struct kap_http_out *ret,
                               struct kap_error *err)
{
    const struct kap_chat_options *o = options;
    const struct kap_chat_config *c = env->config;
    const struct kap_str url = kap_or(o->url, c->url), icon = kap_or(o->icon, c->icon);
    if (url.n == 0)
        return kap_fail(err, KAP_EINVAL, "%s: no url is given", chat->name);
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    write_if_not_empty(j, "channel", kap_or(o->channel, c->channel));
    write_if_not_empty(j, chat->username_key, kap_or(o->username, c->username));
    write_if_not_empty(j, icon.n && icon.p[0] == ':' ? chat->emoji_key : chat->picture_key, icon);
    const struct kap_str message =
        kap_chat_text_make(env, ev, KAP_STYLE_MARKDOWN, escapes, chat->max_text_chars, arena).whole;
    kap_json_member_str(j, "text", kap_with_links(env, ev, message, KAP_LINKS_MARKDOWN, chat->max_text_chars, arena));
    KAP_TRY(kap_body_make_request(&body, arena, url, ret));
    ret->skip_verify = c->insecure_skip_verify;
    return KAP_OK;
}
