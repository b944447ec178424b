/* Stores the definitions of topic handlers, which send the alert events of a topic to an endpoint such as Slack. The
 * API and the load directory create and delete handlers through this module. They are kept in the registry of
 * definitions under the ID "TOPIC/HANDLER", and every member of the cluster registers them with its own topics
 * (alerts/state/topics/topics.h).
 *
 * All functions are thread-safe. Changes block until they are stored, so the control loop must not make them. */
#ifndef KAP_CONFIG_DEFINITIONS_HANDLERS_H
#define KAP_CONFIG_DEFINITIONS_HANDLERS_H

#include "alerts/state/topics/topics.h"
#include "config/definitions/definitions.h"

struct kap_topic_handlers;

/* Creates the object, and registers all stored handlers with `topics`. A damaged or invalid one is logged and skipped.
 * `definitions` and `topics` are borrowed. Free the result with kap_topic_handlers_free(). */
enum kap_status kap_topic_handlers_new(struct kap_definitions *definitions, struct kap_topics *topics,
                                       struct kap_topic_handlers **ret, struct kap_error *err);
void kap_topic_handlers_free(struct kap_topic_handlers *h); /* Accepts NULL. */
/* Returns the registry in which the handlers and all other definitions are stored. */
struct kap_definitions *kap_topic_handlers_get_registry(const struct kap_topic_handlers *h);
/* Validates and stores a handler, and puts it into effect. `old_id` is the ID of the handler that it replaces or
 * renames, or NULL for a new one. Returns KAP_EEXIST if a new ID is in use. Error messages are those that Kapacitor
 * 1.5.7 has after "failed to create handler: ". */
enum kap_status kap_topic_handlers_put(struct kap_topic_handlers *h, const struct kap_handler_spec *spec,
                                       const char *old_id, struct kap_error *err);
/* Turns on always-end in a handler that was read from a file, if a new server would do so by default. `stored` is the
 * handler that the file replaces. One that is older than that default keeps its behaviour. */
void kap_handler_file_apply_defaults(struct kap_handler_spec *file, const struct kap_handler_spec *stored);
/* Deletes a handler. Also returns KAP_OK if there was none. */
enum kap_status kap_topic_handlers_drop(struct kap_topic_handlers *h, struct kap_str topic, struct kap_str id,
                                        struct kap_error *err);
/* Reads a stored handler into *ret, which the caller releases with kap_handler_spec_done(). Returns KAP_ENOTFOUND if
 * there is none. */
enum kap_status kap_topic_handlers_get(struct kap_topic_handlers *h, struct kap_str topic, struct kap_str id,
                                       struct kap_handler_spec *ret, struct kap_error *err);

#endif
