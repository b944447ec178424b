/* Applies the `title` and `text` templates of an alert handler, and the default texts for a group of alerts that is
 * sent as one message. The dispatcher renders them for each attempt. They become the message and the details of the
 * event that the handler gets, so every kind of handler can send them. For chats, the message has both the title and
 * the text. The templates get Alertmanager's data (group_data.h). Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_GROUP_TEXTS_H
#define KAP_ALERTS_NOTIFY_GROUP_TEXTS_H

#include "alerts/notify/handler_instance.h"

/* Parses the spec's templates into the handler. Fails if a template is invalid, or if the handler's kind does not
 * support the title, text, grouping, threads or acknowledgements that are asked for. */
enum kap_status kap_handler_parse_texts(struct kap_handler *h, const struct kap_handler_spec *spec,
                                        struct kap_error *err);
/* Renders the templates for a sample alert. Returns KAP_EINVAL if one uses a field that the data does not have. */
enum kap_status kap_handler_try_texts(const struct kap_handler *h, struct kap_error *err);
/* Returns the event to send instead of `ev`. If a text applies, it sets the `title` of `env->links`, and for a group
 * also `is_summary`. Takes over the reference `ev`, and the caller owns the result, which is `ev` itself if no text
 * applies. `alerts` are the `n` events that `ev` summarises, or just that event. They become
 * `env->links.events`, and must stay valid while the result is sent. If a template fails, the default text
 * is sent with the error, and the server reports a problem. */
struct kap_event *kap_handler_apply_texts(const struct kap_handler *h, struct kap_event *ev,
                                          struct kap_event *const *alerts, size_t n, struct kap_handler_env *env);

#endif
