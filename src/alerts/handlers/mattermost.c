#include "alerts/handlers/chat.h"
#include "alerts/handlers/handlers.h"

/* https://developers.mattermost.com/integrate/webhooks/incoming/ */
static const struct kap_chat chat = { "mattermost", "username", "icon_emoji", "icon_url", .max_text_chars = 16383 };

static enum kap_status build_request(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    return kap_chat_build(&chat, options, env, ev, arena, ret, err);
}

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
