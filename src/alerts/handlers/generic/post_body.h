/* Renders the option `body` of the `post` handler. The value of each template action is escaped for the body's media
 * type, so that no message or tag can break the request or add a field to it.
 *
 * Ownership: results are constants or in the arena. Threads: thread-safe. */
#ifndef KAP_ALERTS_HANDLERS_POST_BODY_H
#define KAP_ALERTS_HANDLERS_POST_BODY_H

#include "alerts/notify/handler.h"

/* Returns the media type that the beginning of a template suggests: JSON, XML, a form, or else plain text. */
struct kap_str kap_post_body_guess_type(struct kap_str text);
/* Renders the template `text` for the event. `content_type` is the value of the request's header. Returns KAP_EINVAL if
 * the template fails, or if the result is meant to be JSON and is not. */
enum kap_status kap_post_body_render(struct kap_str text, struct kap_str content_type, const struct kap_event *ev,
                                     const struct kap_handler_env *env, struct kap_arena *arena, struct kap_str *ret,
                                     struct kap_error *err);

#endif
