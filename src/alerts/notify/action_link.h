/* The tokens of links by which people answer a notification without a login: /a/TOKEN. Whoever has the link may
 * acknowledge or silence this one alert, nothing else. The link in a message about an incident acknowledges its alerts.
 *
 * A token consists of 36 bytes in base64url: version, number of the key, expiry, the alert, the receiver, the state that the
 * notification was about, and the first 16 bytes of an HMAC-SHA256 of all that.
 * Ownership: plain values. Threads: none of its own. */
#ifndef KAP_ALERTS_NOTIFY_ACTION_LINK_H
#define KAP_ALERTS_NOTIFY_ACTION_LINK_H

#include "base/buf.h"

#define KAP_ACTION_LINK_PATH "/a/"
enum { KAP_ACTION_LINK_TOKEN_LEN = 48 }; /* characters */

/* Changes with each answer, so that a repeated request can be recognised. */
struct kap_action_link_state {
    uint16_t ack_hash;     /* who has acknowledged the alert */
    uint8_t silence_count; /* how often it was silenced by a link */
};

struct kap_action_link {
    uint16_t key; /* number of the key */
    uint32_t expires_s;
    uint64_t alert;    /* kap_action_link_alert() */
    uint16_t receiver; /* kap_action_link_receiver() */
    struct kap_action_link_state state;
    bool covers_incident; /* the token then has version 2 */
};

uint64_t kap_action_link_alert(struct kap_str topic, struct kap_str event);
uint16_t kap_action_link_receiver(struct kap_str handler); /* its ID in the topic of the alert */

void kap_action_link_write(const struct kap_action_link *a, struct kap_str key,
                           char ret[KAP_ACTION_LINK_TOKEN_LEN + 1]);
/* False: it is no token. Its signature is not checked yet. */
bool kap_action_link_read(struct kap_str token, struct kap_action_link *ret);
bool kap_action_link_is_signed(struct kap_str token, struct kap_str key);

/* Replaces the tokens of links in a text by "***". */
void kap_action_link_hide(struct kap_buf *text);

#endif
