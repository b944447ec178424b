/* What the routes for Twilio's callbacks (api/console/links/twilio_callbacks.c) need from the `twilio` handler.
 *
 * Threads: thread-safe. */
#ifndef KAP_ALERTS_HANDLERS_TWILIO_H
#define KAP_ALERTS_HANDLERS_TWILIO_H

#include "lang/pipeline/handler.h"

/* Returns the auth token in the [twilio] section of the handler's environment, or "" if that is not enabled. */
struct kap_str kap_twilio_get_auth_token(const struct kap_handler_env *env);

#endif
