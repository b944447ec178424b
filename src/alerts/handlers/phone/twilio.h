/* What the routes for Twilio's callbacks (api/console/links/twilio_callbacks.c) need from the `twilio` handler.
 *
 * Threads: thread-safe. */
#ifndef KAP_ALERTS_HANDLERS_TWILIO_H
#define KAP_ALERTS_HANDLERS_TWILIO_H

#include "lang/pipeline/handler.h"

/* Returns the auth token in the [twilio] section of the handler's environment, or "" if that is not enabled. */
struct kap_str kap_twilio_get_auth_token(const struct kap_handler_env *env);

/* Returns whether Twilio can be asked to report pressed keys and receipts to this server. */
bool kap_twilio_has_callbacks(const struct kap_handler_env *env);

/* The callbacks for the test of a contact have this word in place of a token. Their receipts are recorded under an
 * event ID with this format, which takes the time of the test event. */
#define KAP_TWILIO_TEST "test"
#define KAP_TWILIO_TEST_ID_FORMAT "test-%lld"

#endif
