/* Reads and writes the definition ("spec") of a topic handler, as handler files and the API give it:
 *     {"id": "slack", "topic": "cpu", "kind": "slack", "match": "changed() == TRUE",
 *      "options": {"channel": "#alerts"}}
 * Beyond Kapacitor 1.5.7, a spec may have "concurrency", "rate-limit", "title", "text" and the rules of
 * alerts/notify/handler_rules.h. This module also reads "options" into the struct of the handler's type, by that type's
 * table of properties. Error messages are those of Kapacitor 1.5.7 where it has one.
 *
 * Ownership: a spec owns its strings, and a reference to its options. Threads: one thread at a time may use a spec. */
#ifndef KAP_ALERTS_NOTIFY_SPEC_H
#define KAP_ALERTS_NOTIFY_SPEC_H

#include "alerts/notify/handler.h"
#include "alerts/notify/handler_rules.h"
#include "base/encoding/json.h"

#include <jansson.h>

struct kap_handler_spec {
    char *topic, *id, *kind, *match; /* Never NULL once the spec was read. */
    char *title,
        *text; /* Templates for the notification (alerts/notify/content/group_data.h). NULL or empty if not defined. */
    json_t *options;      /* A JSON object, or JSON's null. */
    unsigned concurrency; /* Most attempts at a time. 0 selects the dispatcher's default. */
    double rate_limit;    /* Most attempts per second. 0 means no limit. */
    struct kap_handler_rules rules;
};

void kap_handler_spec_done(struct kap_handler_spec *s); /* Frees the contents, but not the struct. */

/* Reads a spec. `topic`, unless it is NULL, replaces any topic in the JSON. An unknown member is an error, which
 * suggests the most similar known one. IDs are not checked. */
enum kap_status kap_handler_spec_read(const json_t *json, const char *topic, struct kap_handler_spec *ret,
                                      struct kap_error *err);
/* Checks that the topic and the ID have only allowed characters, and that the kind is not empty. */
enum kap_status kap_handler_spec_check(const struct kap_handler_spec *s, struct kap_error *err);
/* Writes the spec as the API returns it. */
void kap_handler_spec_json(const struct kap_handler_spec *s, struct kap_json *j);

/* Reads a JSON object or null into `options`, which has `type->options_size` bytes and was zeroed and initialised by
 * the type. Strings are copied into the arena. The error lists all invalid options, for example:
 *     failed to decode options into *alert.LogHandlerConfig: 1 error(s) decoding:
 *     * '' has invalid keys: nope */
enum kap_status kap_handler_options_read(const struct kap_handler_type *type, const json_t *json, void *options,
                                         struct kap_arena *arena, struct kap_error *err);
/* Returns the name of a known option that is similar to an unknown key in `options`, as a suggestion, or NULL. */
const char *kap_handler_suggest_option(const struct kap_handler_type *type, const json_t *options);
/* These helpers are for handler types that read options themselves (kap_handler_type.option). The first two return
 * KAP_EINVAL, with the message that the option `key` has the wrong type, or is not a list. */
enum kap_status kap_option_type_error(struct kap_error *err, const char *key, const char *expected, const json_t *got);
enum kap_status kap_option_no_list(struct kap_error *err, const char *key, const json_t *got);
/* Reads item `i` of a list, which must be an object of strings. `ret` gets one string for each of the `names`, which
 * end with NULL. A missing member gives "", and an unknown one is an error. */
enum kap_status kap_option_item(const char *key, const json_t *list, size_t i, const char *const *names,
                                struct kap_str *ret, struct kap_arena *arena, struct kap_error *err);

#endif
