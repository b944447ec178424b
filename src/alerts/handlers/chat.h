/* Chats with an incoming webhook that takes {"channel", "text", ..}: Mattermost and Rocket.Chat.
 * Ownership: descriptors are constants. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_CHAT_H
#define KAP_ALERTS_HANDLERS_CHAT_H

#include "alerts/handlers/util.h"

struct kap_chat_options {
    struct kap_str url, channel, username, icon;
};

struct kap_chat_config {
    bool enabled, global, state_changes_only, insecure_skip_verify;
    struct kap_str url, channel, username, icon;
};

struct kap_chat { /* what a service calls it, and takes */
    const char *name, *username_key, *emoji_key, *picture_key;
    size_t max_text_chars;
};

extern const struct kap_prop kap_chat_props[], kap_chat_config_props[];
void kap_chat_init(void *options);
void kap_chat_config_init(void *config);
enum kap_status kap_chat_build(const struct kap_chat *chat, const void *options, const struct kap_handler_env *env,
                               const struct kap_event *ev, struct kap_arena *arena, struct kap_http_out *ret,
                               struct kap_error *err);

#endif
