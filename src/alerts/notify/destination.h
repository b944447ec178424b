/* Where a handler sends to. An incident has to be closed where it was opened, also after its handler was changed or
 * removed, so the alert table keeps the destination with the alert.
 * Ownership: texts are interned. Threads: all. */
#ifndef KAP_ALERTS_NOTIFY_DESTINATION_H
#define KAP_ALERTS_NOTIFY_DESTINATION_H

#include "alerts/notify/handler_instance.h"

/* Sets the handler's `destination` and `version`. `given`: its options as they were defined; NULL: it is of a script. */
void kap_destination_set(struct kap_handler *h, const json_t *given);
/* The destination for an event. It differs from that of the handler if a routing key is a template. */
struct kap_destination kap_destination_of(const struct kap_handler *h, const struct kap_event *ev,
                                          const struct kap_handler_env *env);
/* Whether the option says who is notified, or where the event is passed on to. */
bool kap_destination_has_option(const struct kap_prop *p);

bool kap_destination_has_groups(const struct kap_sym *options); /* its incidents are those of groups */
const char *kap_destination_kind(const struct kap_sym *options, struct kap_arena *arena); /* "": it is damaged */
/* A handler that sends there. */
enum kap_status kap_destination_open(const struct kap_sym *options, const struct kap_handler_type *type,
                                     struct kap_str id, const struct kap_handler_env *env, struct kap_handler **ret,
                                     struct kap_error *err);

/* Contacts of people are handlers in every topic, with the ID "PERSON/KIND". No other ID has a slash. */
static inline bool kap_is_contact(struct kap_str handler)
{
    return handler.n && memchr(handler.p, '/', handler.n);
}

#endif
