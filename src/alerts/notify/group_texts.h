/* The `title` and `text` of a handler, and the default texts of a group. They are rendered for each attempt, and become the message
 * and the details of the event that the handler gets. Threads: all. */
#ifndef KAP_ALERTS_NOTIFY_GROUP_TEXTS_H
#define KAP_ALERTS_NOTIFY_GROUP_TEXTS_H

#include "alerts/notify/handler_instance.h"

/* Sets the templates of the handler, and refuses settings that its kind cannot have. */
enum kap_status kap_handler_parse_texts(struct kap_handler *h, const struct kap_handler_spec *spec,
                                        struct kap_error *err);
/* Renders the templates for an imagined alert. KAP_EINVAL: one names a field that the data lack. */
enum kap_status kap_handler_try_texts(const struct kap_handler *h, struct kap_error *err);
/* Returns the event to send instead of `ev`, which it takes, and adapts env->links. `alerts`: those that `ev` summarises, or
 * itself. A template that fails is a problem, and gives the default text with the error. */
struct kap_event *kap_handler_apply_texts(const struct kap_handler *h, struct kap_event *ev,
                                          struct kap_event *const *alerts, size_t n, struct kap_handler_env *env);

#endif
