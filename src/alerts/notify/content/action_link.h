/* Creates and checks the tokens of action links. An action link (/a/TOKEN) is a signed link in a notification, by which
 * its receiver acknowledges or silences the alerts of that notification without a login. Whoever has the link may do
 * that and nothing else. The link in a message about an incident (a group of related alerts) covers all alerts of the
 * incident that were sent to the same receiver.
 *
 * A token is 36 bytes in base64url: the fields of struct kap_action_link, beginning with the scope as its version, and
 * the first 16 bytes of an HMAC-SHA256 of all that. With KAP_LINK_MESSAGE it has 12 more bytes, for the two times.
 *
 * Ownership: plain values. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_ACTION_LINK_H
#define KAP_ALERTS_NOTIFY_ACTION_LINK_H

#include "base/containers/buf.h"

#define KAP_ACTION_LINK_PATH "/a/"
/* Twilio's callbacks are at /a/twilio/TOKEN, so a proxy that passes the links passes them too. */
#define KAP_TWILIO_SEGMENT "twilio"
#define KAP_TWILIO_PATH KAP_ACTION_LINK_PATH KAP_TWILIO_SEGMENT "/"
/* The lengths of tokens in characters: the usual one, and that with KAP_LINK_MESSAGE. */
enum { KAP_ACTION_LINK_TOKEN_LEN = 48, KAP_ACTION_LINK_TOKEN_MAX = 64 };

/* What a link acts on: one alert, its incident, or the alerts of one message. The token's version is this plus 1. */
enum kap_link_scope { KAP_LINK_ALERT, KAP_LINK_INCIDENT, KAP_LINK_MESSAGE };

/* The state of the alert that the notification was about. It changes with each action, so that a repeated request can
 * be recognised. */
struct kap_action_link_state {
    uint16_t ack_hash;     /* A hash of the alert's acknowledgement. */
    uint8_t silence_count; /* How often the alert was silenced by a link. */
};

/* The contents of a token. */
struct kap_action_link {
    /* Number of the signing key. */
    uint16_t key;
    /* When the link expires, in seconds since 1970. */
    uint32_t expires_s;
    /* Identifies the alert: the result of kap_action_link_alert(). */
    uint64_t alert;
    /* Identifies the handler that sent the link: the result of kap_action_link_receiver(). */
    uint16_t receiver;
    struct kap_action_link_state state;
    enum kap_link_scope scope;
    /* With KAP_LINK_MESSAGE, `alert` and these times are a struct kap_message_scope
     * (alerts/state/table/receivers.h). */
    int64_t first_ms, last_ms;
};

/* Returns the hash of a topic and an event ID that identifies the alert in a token. */
uint64_t kap_action_link_alert(struct kap_str topic, struct kap_str event);
/* Returns the hash of a handler's ID that identifies the receiver in a token. */
uint16_t kap_action_link_receiver(struct kap_str handler);
/* Returns the number under which the uses of a link are counted. All links to the same alerts have the same one. */
uint64_t kap_action_link_get_subject(const struct kap_action_link *a);

/* Signs the link with the secret `key`, and writes its token with a terminating NUL. */
void kap_action_link_write(const struct kap_action_link *a, struct kap_str key,
                           char ret[KAP_ACTION_LINK_TOKEN_MAX + 1]);
/* Decodes a token without checking its signature or expiry. Returns false if the text is not a token. */
bool kap_action_link_read(struct kap_str token, struct kap_action_link *ret);
/* Returns whether the token has a valid signature by the secret `key`. */
bool kap_action_link_is_signed(struct kap_str token, struct kap_str key);

/* Replaces the token of each action link in the text by "***", so that stored texts give nobody access. */
void kap_action_link_hide(struct kap_buf *text);

#endif
