/* The `teams` handler, which posts each event as a "card" to a webhook of Microsoft Teams. There are two formats: the
 * Adaptive Card, which the webhooks of workflows need, and the older MessageCard of Office 365 connectors.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/notify/content/escape_data.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/util.h"

#define SUMMARY_BYTES 70 /* Length of a MessageCard's summary. */

/* Maximum size of a whole request. Teams allows 28,672 bytes for the larger message that a workflow makes of it, and
 * refuses that only after the workflow has accepted the request. */
#define CARD_BYTES 20000
#define BUTTONS 4 /* Maximum number of buttons. Teams hides further ones in a menu, or rejects them. */

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str channel_url;
};

/* The [teams] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, adaptive_card, global, state_changes_only;
    struct kap_str channel_url;
};

static const struct kap_prop props[] = {
    KAP_SENSITIVE_OPTION(channel_url, "channelURL", "channel-url",
                         "URL of the webhook. Default: that of the configuration."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use Microsoft Teams."),
    KAP_SECRET(channel_url, "channel-url", "URL of the channel's webhook."),
    KAP_CONFIG(BOOL, adaptive_card, "adaptive-card",
               "Send Adaptive Cards. For URLs of workflows they are always sent."),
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

/* Returns whether the URL is the webhook of a workflow. Workflows replace the connectors, whose hosts end with
 * ".webhook.office.com". */
static bool is_workflow(struct kap_str url)
{
    return memmem(url.p, url.n, ".logic.azure.", 13) || memmem(url.p, url.n, ".powerplatform.", 15);
}

/* Returns a warning if the URL belongs to an Office 365 connector, which Microsoft has discontinued, and otherwise
 * NULL. Checks the options, or the configuration if `options` is NULL. */
static const char *precheck(const void *options, const void *config)
{
    static const char *const connector_urls[] = { ".webhook.office.com/", "//outlook.office.com/webhook",
                                                  "//outlook.office365.com/webhook" };
    const struct kap_str url = options ? ((const struct options *)options)->channel_url
                                       : ((const struct config *)config)->channel_url;
    for (size_t i = 0; i < KAP_COUNT(connector_urls); i++)
        if (url.n && memmem(url.p, url.n, connector_urls[i], strlen(connector_urls[i])))
            return "Microsoft ended the connectors of Teams in May 2026: what is sent to this channel-url does not "
                   "arrive. "
                   "A workflow of the channel has an address that works";
    return NULL;
}

static void write_text_block(struct kap_json *j, struct kap_str text, const char *weight)
{
    kap_json_object(j);
    kap_json_member_str(j, "type", KAP_STR("TextBlock"));
    kap_json_member_str(j, "text", text);
    kap_json_member_str(j, "weight", kap_str(weight));
    kap_json_member_bool(j, "wrap", true);
    kap_json_object_end(j);
}

/* Writes the links to the alert as buttons of an Adaptive Card. */
static void write_adaptive_buttons(struct kap_json *j, const struct kap_links *links)
{
    if (links->n == 0)
        return;
    kap_json_member_array(j, "actions");
    for (size_t i = 0; i < KAP_MIN(links->n, (size_t)BUTTONS); i++) {
        kap_json_object(j);
        kap_json_member_str(j, "type", KAP_STR("Action.OpenUrl"));
        kap_json_member_str(j, "title", links->all[i].text);
        kap_json_member_str(j, "url", links->all[i].url);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Writes a message with one Adaptive Card:
 * https://learn.microsoft.com/microsoftteams/platform/webhooks-and-connectors/how-to/connectors-using */
static void write_adaptive_card(struct kap_json *j, struct kap_str title, struct kap_str text,
                                const struct kap_links *links)
{
    kap_json_member_str(j, "type", KAP_STR("message"));
    kap_json_member_array(j, "attachments");
    kap_json_object(j);
    kap_json_member_str(j, "contentType", KAP_STR("application/vnd.microsoft.card.adaptive"));
    kap_json_member_object(j, "content");
    kap_json_member_str(j, "$schema", KAP_STR("http://adaptivecards.io/schemas/adaptive-card.json"));
    kap_json_member_str(j, "type", KAP_STR("AdaptiveCard"));
    kap_json_member_str(j, "version", KAP_STR("1.2"));
    kap_json_member_array(j, "body");
    write_text_block(j, title, "Bolder");
    write_text_block(j, text, "Default");
    kap_json_array_end(j);
    write_adaptive_buttons(j, links);
    kap_json_object_end(j);
    kap_json_object_end(j);
    kap_json_array_end(j);
}

/* Writes the links to the alert as buttons of a MessageCard. */
static void write_message_card_buttons(struct kap_json *j, const struct kap_links *links)
{
    if (links->n == 0)
        return;
    kap_json_member_array(j, "potentialAction");
    for (size_t i = 0; i < KAP_MIN(links->n, (size_t)BUTTONS); i++) {
        kap_json_object(j);
        kap_json_member_str(j, "@type", KAP_STR("OpenUri"));
        kap_json_member_str(j, "name", links->all[i].text);
        kap_json_member_array(j, "targets");
        kap_json_object(j);
        kap_json_member_str(j, "os", KAP_STR("default"));
        kap_json_member_str(j, "uri", links->all[i].url);
        kap_json_object_end(j);
        kap_json_array_end(j);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static void write_message_card(struct kap_json *j, struct kap_str title, struct kap_str text,
                               const struct kap_links *links, struct kap_arena *arena)
{
    struct kap_str summary = kap_str(kap_arena_printf(arena, "%.*s - %.*s", KAP_STR_ARG(title), KAP_STR_ARG(text)));
    summary = kap_utf8_cut(summary, SUMMARY_BYTES);
    kap_json_member_str(j, "@type", KAP_STR("MessageCard"));
    kap_json_member_str(j, "@context", KAP_STR("http://schema.org/extensions"));
    kap_json_member_str(j, "title", title);
    kap_json_member_str(j, "text", text);
    kap_json_member_str(j, "summary", kap_str(kap_arena_printf(arena, "%.*s...", KAP_STR_ARG(summary))));
    write_message_card_buttons(j, links);
}

/* Markup to disable where it comes from tags or fields. All cards support Markdown, and MessageCards also HTML, whose
 * tags are broken up with a zero-width space. */
static const struct kap_markup_escape escapes[] = {
    KAP_MARKDOWN_ESCAPES, KAP_STRIKETHROUGH_ESCAPE, { "<", "<" KAP_ZERO_WIDTH_SPACE }, { 0 }
};

/* Builds the request for a card with the given title and text, in the format that the URL and the configuration call
 * for. */
static enum kap_status build_card(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                  struct kap_str title, struct kap_str text, struct kap_arena *arena,
                                  struct kap_http_out *ret)
{
    const struct options *o = options;
    const struct config *c = env->config;
    const struct kap_str url = kap_or(o->channel_url, c->channel_url);
    const struct kap_links links = kap_alert_links(env, ev, arena);
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    if (c->adaptive_card || is_workflow(url))
        write_adaptive_card(j, title, text, &links);
    else
        write_message_card(j, title, text, &links, arena);
    KAP_TRY(kap_body_make_request(&body, arena, url, ret));
    ret->body.n--; /* Drop the final newline, which the original Kapacitor does not send here. */
    return KAP_OK;
}

/* Builds the request. The title is the first line of the generated default text, or else the level and the event ID. */
static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    const struct kap_chat_text chat_text = kap_chat_text_make(env, ev, KAP_STYLE_CARD, escapes, CARD_BYTES, arena);
    const struct kap_str about = kap_event_escape_text(ev, env, kap_or(ev->id, ev->topic), escapes, arena);
    const char *default_title = kap_arena_printf(arena, "%s: [%.*s]", kap_level_name(ev->level), KAP_STR_ARG(about));
    const struct kap_str title = kap_or(chat_text.title, kap_str(default_title)),
                         whole = kap_or(chat_text.body, chat_text.whole);
    struct kap_str text = whole;
    KAP_TRY(build_card(options, env, ev, title, text, arena, ret));
    /* Halve the text until the request fits. Escapes in JSON make the request larger than the text. */
    while (ret->body.n > CARD_BYTES && text.n > 100) {
        text = kap_cut_bytes(whole, KAP_MIN(text.n / 2, (size_t)CARD_BYTES), arena);
        KAP_TRY(build_card(options, env, ev, title, text, arena, ret));
    }
    return KAP_OK;
}

/* Connectors report failures of the service behind them with HTTP 200 and a text. These rules search the response for
 * that text. A rate limit is retried after 5 s. */
static const struct kap_http_rule response_rules[] = {
    { 200, NULL, "HTTP error 429", KAP_RETRY, 5 },
    { 200, NULL, "HTTP error 5", KAP_RETRY },
    { 200, NULL, "delivery failed", KAP_GIVE_UP },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "channel_url", "channel-url", NULL },   { "alert_topic", ".topic", "\"test kapacitor alert topic\"" },
    { "alert_id", ".id", "\"foo/bar/bat\"" }, { "message", ".message", "\"test teams message\"" },
    { "level", ".level", "\"CRITICAL\"" },    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "channel-url", "must specify Teams channel webhook URL" },
    { 0 },
};

const struct kap_handler_type kap_handler_teams = {
    .kind = "teams",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "teams",
    .doc = "Posts the message of each event to a Microsoft Teams channel.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .section = "teams",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .precheck = precheck,
    .requires_message = true,
    .rules = response_rules,
    .error_member = "error.message",
};
