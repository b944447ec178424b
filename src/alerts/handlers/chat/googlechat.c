/* The `googlechat` handler, which posts each event to the webhook of a Google Chat space. By default, all events of one
 * event ID go to the same thread.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/notify/content/escape_data.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/util.h"

/* Length limits of a message and a thread key, in characters: https://developers.google.com/workspace/chat/limits */
enum { TEXT_CHARS = 4096, THREAD_CHARS = 128 };

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str url, thread;
};

/* The [googlechat] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global, state_changes_only;
    struct kap_str url;
};

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(url, "url", "url", "URL of the space's webhook. Default: that of the configuration."),
    KAP_OPTION(STRING, thread, "thread", "thread", "Key of the thread. Default: the event ID."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use Google Chat."),
    KAP_SECRET(url, "url", "URL of a space's webhook."),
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
}

/* Markup to disable where it comes from tags or fields. "<users/all>" would notify everybody and
 * "<https://example.com|text>" would be a link, so "<" becomes a similar quotation mark. */
static const struct kap_markup_escape escapes[] = { { "<", "\xe2\x80\xb9" }, KAP_MRKDWN_ESCAPES, { 0 } };

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct options *o = options;
    const struct config *c = env->config;
    const struct kap_str url = kap_or(o->url, c->url);
    if (url.n == 0)
        return kap_fail(err, KAP_EINVAL, "googleChat: no url is given");
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    const struct kap_str message = kap_chat_text_make(env, ev, KAP_STYLE_GOOGLE, escapes, TEXT_CHARS, arena).whole;
    kap_json_member_str(j, "text", kap_with_links(env, ev, message, KAP_LINKS_ANGLES, TEXT_CHARS, arena));
    kap_json_member_object(j, "thread");
    kap_json_member_str(j, "threadKey", kap_cut_key(kap_or(o->thread, ev->id), THREAD_CHARS, arena));
    kap_json_object_end(j);
    const char *full_url = kap_arena_printf(arena, "%.*s%cmessageReplyOption=REPLY_MESSAGE_FALLBACK_TO_NEW_THREAD",
                                            KAP_STR_ARG(url), memchr(url.p, '?', url.n) ? '&' : '?');
    return kap_body_make_request(&body, arena, kap_str(full_url), ret);
}

/* Retries after a second on HTTP 429, because a space accepts one message per second from its webhooks. */
static const struct kap_http_rule response_rules[] = {
    { 429, .verdict = KAP_RETRY, .pause_s = 1 },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "url", "", NULL },
    { "message", ".message", "\"test Google Chat message\"" },
    { "thread", NULL, "\"test\"" },
    { 0 },
};

const struct kap_handler_type kap_handler_googlechat = {
    .kind = "googlechat",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "googleChat",
    .doc = "Posts the message of each event to a space of Google Chat. Events of one ID are in one thread.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .section = "googlechat",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .tests = test_params,
    .build = build_request,
    .requires_message = true,
    .rules = response_rules,
    .error_member = "error.message",
};
