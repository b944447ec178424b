/* Verifies that a callback comes from Twilio. Its header X-Twilio-Signature is an HMAC-SHA1 of the URL followed by the
 * names and values of the form's fields, sorted by name. The key is the account's auth token.
 *
 * Ownership: all texts are borrowed. Threads: thread-safe. */
#ifndef KAP_ALERTS_HANDLERS_TWILIO_SIGNATURE_H
#define KAP_ALERTS_HANDLERS_TWILIO_SIGNATURE_H

#include "base/text/str.h"

/* Returns whether `signature` is that of a POST of the encoded `form` to `url`. Like Twilio's own libraries, it accepts
 * the URL with and without its port. Returns false if `auth_token` is empty. */
bool kap_twilio_verify_signature(struct kap_str auth_token, struct kap_str url, struct kap_str form,
                                 struct kap_str signature);

#endif
