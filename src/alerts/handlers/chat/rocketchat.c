/* The `rocketchat` handler, which posts each event to an incoming webhook of Rocket.Chat. The options and the request
 * are shared with Mattermost, and implemented in chat.c. This file has only what is specific to Rocket.Chat, and the
 * handler's descriptor (lang/pipeline/handler.h). */
#include "alerts/handlers/chat/chat.h"
#include "alerts/handlers/handlers.h"

/* The handler's name, Rocket.Chat's JSON keys for the sender's name and icon, and the server's default length limit.
 * The keys are those that https://github.com/symfony/rocket-chat-notifier sends. */
static const struct kap_chat chat = { "rocketChat", "alias", "emoji", "avatar", .max_text_chars = 5000 };

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    return kap_chat_build(&chat, options, env, ev, arena, ret, err);
}

/* A response with HTTP 200 and {"success": false} is a permanent failure. */
static const struct kap_http_rule response_rules[] = {
    { 200, "success", "false", KAP_GIVE_UP },
    { 0 },
};

/* The parameters of the test notification (API /service-tests). Each entry has a name, the option or ".field" of the
 * test event that it sets (NULL for the option of that name), and a default in JSON (NULL for the configured value). */
static const struct kap_handler_test test_params[] = {
    { "channel", NULL, NULL },
    { "message", ".message", "\"test Rocket.Chat message\"" },
    { "username", NULL, NULL },
    { 0 },
};

const struct kap_handler_type kap_handler_rocketchat = {
    .kind = "rocketchat",
    .deliver = KAP_DELIVER_NEWEST,
    .method = "rocketChat",
    .doc = "Posts the message of each event to a channel of Rocket.Chat.",
    .signature = "()",
    .options_size = sizeof(struct kap_chat_options),
    .init = kap_chat_init,
    .props = kap_chat_props,
    .section = "rocketchat",
    .config_size = sizeof(struct kap_chat_config),
    .config_init = kap_chat_config_init,
    .config_props = kap_chat_config_props,
    .tests = test_params,
    .build = build_request,
    .requires_message = true,
    .rules = response_rules,
    .error_member = "error",
};
