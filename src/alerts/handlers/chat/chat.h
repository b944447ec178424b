/* The common implementation of the handlers for Mattermost and Rocket.Chat. Both services have an incoming webhook that
 * accepts a JSON object like {"channel": .., "text": ..}, and differ only in some field names and the length limit.
 * mattermost.c and rocketchat.c put the tables and functions below into their descriptors. The functions have no state,
 * and any thread may call them. */
#ifndef KAP_ALERTS_HANDLERS_CHAT_H
#define KAP_ALERTS_HANDLERS_CHAT_H

#include "alerts/handlers/util.h"

/* The options of one handler. An empty option falls back to the configuration. */
struct kap_chat_options {
    /* The icon is the URL of a picture, or an emoji in colons. */
    struct kap_str url, channel, username, icon;
};

/* The service's section of the configuration. `kap_chat_config_props` describes its keys. */
struct kap_chat_config {
    bool enabled, global, state_changes_only, insecure_skip_verify;
    struct kap_str url, channel, username, icon;
};

/* What differs between the services. */
struct kap_chat {
    /* The handler's name for error messages, and the service's JSON keys for the sender's name, an emoji icon and an
     * icon URL. */
    const char *name, *username_key, *emoji_key, *picture_key;
    /* Maximum length of a message, in characters. */
    size_t max_text_chars;
};

/* The property tables of the options and of the configuration section. */
extern const struct kap_prop kap_chat_props[], kap_chat_config_props[];
/* These two functions set the defaults of a struct kap_chat_options and of a struct kap_chat_config. */
void kap_chat_init(void *options);
void kap_chat_config_init(void *config);
/* Builds the webhook request for an event in `ret`, with its strings in `arena`. `options` is a struct
 * kap_chat_options. Returns KAP_EINVAL if neither the options nor the configuration have a URL. */
enum kap_status kap_chat_build(const struct kap_chat *chat, const void *options, const struct kap_handler_env *env,
                               const struct kap_event *ev, struct kap_arena *arena, struct kap_http_out *ret,
                               struct kap_error *err);

#endif
