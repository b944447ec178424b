/* The destination of an alert handler: where, or to whom, it sends.
 *
 * An incident at a service such as PagerDuty has to be closed where it was opened, even if the handler was changed or
 * removed meanwhile. So the alert table stores the destination with the alert, and the recovery is sent there. Such a
 * destination is called pinned. struct kap_destination is in handler_instance.h. The `options` parameters below are its
 * JSON text.
 *
 * Ownership: the texts are interned, and never freed. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_DESTINATION_H
#define KAP_ALERTS_NOTIFY_DESTINATION_H

#include "alerts/notify/handler_instance.h"

/* Sets the handler's `destination` and `version`. `given` is the object "options" of its definition, or NULL for a
 * handler in a script. */
void kap_destination_set(struct kap_handler *h, const json_t *given);
/* Returns the handler's destination for single alerts as a pinned one, whatever its kind and rules are. */
struct kap_destination kap_destination_pin(const struct kap_handler *h, const json_t *given);
/* Returns the destination of one event. It differs from the handler's if a routing key is a template. */
struct kap_destination kap_destination_of(const struct kap_handler *h, const struct kap_event *ev,
                                          const struct kap_handler_env *env);
/* Returns whether the option says who is notified, or where the event is passed on to. */
bool kap_destination_has_option(const struct kap_prop *p);
/* Returns a hash that is equal for handlers that use one account at one service, whomever they notify. */
uint64_t kap_destination_hash_account(const struct kap_handler *h);

/* Returns whether the destination is that of a handler with `group`, whose incidents are about groups of alerts. */
bool kap_destination_has_groups(const struct kap_sym *options);
/* Returns the kind of handler, such as "pagerduty2", in the arena. Returns "" if the JSON is damaged. */
const char *kap_destination_kind(const struct kap_sym *options, struct kap_arena *arena);
/* Returns whether two definitions have the same option `api-key`, or none. It is no part of the address, because
 * its replacement must not move open alerts. But each key may belong to another team. */
bool kap_destinations_have_same_api_key(const struct kap_sym *a, const struct kap_sym *b);
/* Creates a handler that sends to a pinned destination. The caller owns the reference. */
enum kap_status kap_destination_open(const struct kap_sym *options, const struct kap_handler_type *type,
                                     struct kap_str id, const struct kap_handler_env *env, struct kap_handler **ret,
                                     struct kap_error *err);

/* Returns whether a handler ID is that of a person's contact. Contacts act as handlers in every topic, and have the ID
 * "PERSON/KIND". No other ID has a slash. */
static inline bool kap_is_contact(struct kap_str handler)
{
    return handler.n && memchr(handler.p, '/', handler.n);
}

/* Returns a hash that is equal for the contacts of one person with the same kind and options. People list such
 * *repeated contacts* with different delays, to be called again. `handler` must be the ID of a contact. */
uint64_t kap_contact_make_key(struct kap_str handler, struct kap_destination to);
/* Returns whether both handlers are contacts with the same key. */
bool kap_contacts_are_equal(const struct kap_handler *a, const struct kap_handler *b);

/* Returns whether the handler sends SMS or makes calls. */
static inline bool kap_handler_uses_phone(const struct kap_handler *h)
{
    return h->type->makes_calls != NULL;
}

#endif
