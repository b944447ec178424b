/* The `hipchat` handler, which posts each event as a notification to a HipChat room. HipChat was shut down in 2019, and
 * the handler remains for other servers that offer its API.
 *
 * The descriptor at the end of the file (struct kap_handler_type, lang/pipeline/handler.h) ties the parts together. For
 * each event the dispatcher calls build_request(), which does no I/O. The dispatcher then sends the request, and
 * retries it if needed. */
#include "alerts/notify/content/escape_data.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/handlers/formatting/report_text.h"
#include "alerts/handlers/util.h"
#include "base/encoding/percent.h"

/* The options of one handler, from TICKscript or a handler definition. The table `props` describes them. */
struct options {
    struct kap_str room, token;
};

/* The [hipchat] section of the configuration. The table `config_props` describes its keys. */
struct config {
    bool enabled, global, state_changes_only;
    struct kap_str url, token, room;
};

static const struct kap_prop props[] = {
    KAP_OPTION(STRING, room, "room", "room", "Room to post to. Default: that of the configuration."),
    KAP_SENSITIVE_OPTION(token, "token", "token", "Token of the room. Default: that of the configuration."),
    KAP_PROPS_END,
};

static const struct kap_prop config_props[] = {
    KAP_CONFIG(BOOL, enabled, "enabled", "Use HipChat."),
    KAP_CONFIG(STRING, url, "url", "URL of the rooms, such as https://SUBDOMAIN.hipchat.com/v2/room."),
    KAP_SECRET(token, "token", "Default token."),
    KAP_CONFIG(STRING, room, "room", "Default room."),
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

/* Messages are HTML, so a "<" that comes from tags or fields is escaped. */
static const struct kap_markup_escape escapes[] = { { "<", "&lt;" }, { 0 } };

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    static const char *const colors[] = { "green", "green", "yellow", "red" };
    const struct options *o = options;
    const struct config *c = env->config;
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    kap_buf_add(&url,
                kap_url_join(arena, kap_url_join(arena, c->url, kap_or(o->room, c->room)), KAP_STR("notification")));
    kap_buf_adds(&url, "?auth_token=");
    kap_url_escape(&url, kap_or(o->token, c->token));
    KAP_AUTO_BODY struct kap_body body;
    struct kap_json *j = kap_body_begin(&body);
    kap_json_member_str(j, "color", kap_str(colors[ev->level]));
    kap_json_member_str(j, "from", KAP_STR("kapacitor"));
    const struct kap_str message = kap_chat_text_make(env, ev, KAP_STYLE_HTML, escapes, SIZE_MAX, arena).whole;
    kap_json_member_str(j, "message", kap_with_links(env, ev, message, KAP_LINKS_HTML, SIZE_MAX, arena));
    kap_json_member_bool(j, "notify", true);
    return kap_body_make_request(&body, arena, kap_arena_str(arena, kap_buf_str(&url)), ret);
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "room", NULL, NULL },
    { "message", ".message", "\"test hipchat message\"" },
    { "level", ".level", "\"CRITICAL\"" },
    { 0 },
};

/* The keys that an enabled section must set, each with the error message for its absence. */
static const struct kap_handler_need required_keys[] = {
    { "url", "must specify url" },
    { 0 },
};

const struct kap_handler_type kap_handler_hipchat = {
    .kind = "hipchat",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "hipChat",
    .doc = "Posts the message of each event to a HipChat room.",
    .signature = "()",
    .options_size = sizeof(struct options),
    .init = init_options,
    .props = props,
    .section = "hipchat",
    .config_size = sizeof(struct config),
    .config_init = init_config,
    .config_props = config_props,
    .config_needs = required_keys,
    .tests = test_params,
    .build = build_request,
    .discontinued_warning = "HipChat ended in 2019; only a server of your own with its API will get the alerts",
    .error_member = "error",
};
