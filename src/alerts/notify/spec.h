/* Definitions of topic handlers, as handler files and the API give them:
 *     {"id": "slack", "topic": "cpu", "kind": "slack", "match": "changed() == TRUE", "options": {"channel": "#alerts"}}
 * Additions to the reference are "concurrency": 2 (attempts at a time), "rate-limit": 0.5 (attempts per second) and the
 * rules of alerts/notify/handler_rules.h. Also reads a handler's options from JSON by the table of its type. Ownership: a spec
 * owns copies. Threads: one at a time. */
#ifndef KAP_ALERTS_NOTIFY_SPEC_H
#define KAP_ALERTS_NOTIFY_SPEC_H

#include "alerts/notify/handler.h"
#include "alerts/notify/handler_rules.h"
#include "base/json.h"

#include <jansson.h>

struct kap_handler_spec {
    char *topic, *id, *kind, *match; /* never NULL once read */
    char *title, *text;              /* templates (alerts/notify/group_data.h); NULL or empty: none */
    json_t *options;                 /* object, or null */
    unsigned concurrency;            /* attempts at a time; 0: the dispatcher's limit */
    double rate_limit;               /* attempts per second; 0: none */
    struct kap_handler_rules rules;
};

void kap_handler_spec_done(struct kap_handler_spec *s); /* frees its contents, not the struct */

/* Reads a spec. If `topic` is given, a topic in the JSON must be equal to it; NULL: the JSON has the topic. Unknown
 * members are an error that names them and the most similar known one. IDs are not checked. */
enum kap_status kap_handler_spec_read(const json_t *json, const char *topic, struct kap_handler_spec *ret,
                                      struct kap_error *err);
/* "invalid handler spec: handler ID must contain only letters, ..". */
enum kap_status kap_handler_spec_check(const struct kap_handler_spec *s, struct kap_error *err);
/* The JSON of the API: link, id, kind, options, match. */
void kap_handler_spec_json(const struct kap_handler_spec *s, struct kap_json *j);

/* Fills `options` (type->options_size bytes, zeroed and init()ed) from an object or null.
 * "failed to decode options into *alert.LogHandlerConfig: 1 error(s) decoding:\n\n* '' has invalid keys: nope". */
enum kap_status kap_handler_options_read(const struct kap_handler_type *type, const json_t *json, void *options,
                                         struct kap_arena *arena, struct kap_error *err);
/* A known option that is similar to the first unknown one of `options`, or NULL. */
const char *kap_handler_suggest_option(const struct kap_handler_type *type, const json_t *options);
/* Helpers for kap_handler_type.option. */
enum kap_status kap_option_type_error(struct kap_error *err, const char *key, const char *expected, const json_t *got);
enum kap_status kap_option_no_list(struct kap_error *err, const char *key, const json_t *got);
/* Reads the strings of an object in a list. `names` ends with NULL; missing members are "". */
enum kap_status kap_option_item(const char *key, const json_t *list, size_t i, const char *const *names,
                                struct kap_str *ret, struct kap_arena *arena, struct kap_error *err);

#endif
