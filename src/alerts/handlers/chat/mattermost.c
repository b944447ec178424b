/* The `mattermost` handler, which posts each event to an incoming webhook of Mattermost. The options and the request
 * are shared with Rocket.Chat, and implemented in chat.c. This file has only what is specific to Mattermost, and the
 * handler's descriptor (lang/pipeline/handler.h). */
#include "alerts/handlers/chat/chat.h"
#include "alerts/handlers/handlers.h"

/* The handler's name, Mattermost's JSON keys for the sender's name and icon, and its length limit:
 * https://developers.mattermost.com/integrate/webhooks/incoming/ */
static const struct kap_chat chat = { "mattermost", "username", "icon_emoji", "icon_url", .max_text_chars = 16383 };

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    return kap_chat_build(&chat, options, env, ev, arena, ret, err);
}

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "channel", NULL, NULL },
    { "message", ".message", "\"test Mattermost message\"" },
    { "username", NULL, NULL },
    { 0 },
};

const struct kap_handler_type kap_handler_mattermost = {
    .kind = "mattermost",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "mattermost",
    .doc = "Posts the message of each event to a channel of Mattermost.",
    .signature = "()",
    .options_size = sizeof(struct kap_chat_options),
    .init = kap_chat_init,
    .props = kap_chat_props,
    .section = "mattermost",
    .config_size = sizeof(struct kap_chat_config),
    .config_init = kap_chat_config_init,
    .config_props = kap_chat_config_props,
    .tests = test_params,
    .build = build_request,
    .requires_message = true,
    .error_member = "message,detailed_error",
};
