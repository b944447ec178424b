/* The validation of definitions, behind `kapacitor check`, `define` and `apply`, the API and the console's forms.
 *
 * A *proposal* has definitions by kind and ID, as the API takes them. A task that is null stands for the stored one:
 *     {"templates": {ID: ..}, "tasks": {ID: ..}, "handlers": {"TOPIC/ID": ..}, "people": {ID: ..}, "schedules": {ID: ..},
 *      "inhibitions": {ID: ..}, "complete": ["tasks"], "configures": ["slack"]}
 * Of the kinds in "complete" no other definitions will exist. The sections in "configures" are about to be changed.
 * A *finding* is an error if the server refuses the definition, and else a warning:
 *     {"kind": "task", "id": "cpu", "severity": "warning", "check": "dropped-tag", "message": "..", "line": 3, "character": 6}
 * Names are looked up only where all of them are known. Threads: any but the loop's. */
#ifndef KAP_API_VALIDATION_VALIDATION_H
#define KAP_API_VALIDATION_VALIDATION_H

#include "alerts/notify/handler_instance.h"

struct kap_validation_site { /* All but the registry may be NULL, which means that it is not known. */
    const struct kap_registry *registry;
    const struct kap_config *config;
    struct kap_tasks *tasks;
    struct kap_topics *topics;
    struct kap_oncall *oncall;
};

/* Returns the array of findings, which is the caller's. */
json_t *kap_validate_proposal(const struct kap_validation_site *site, const json_t *proposal);
/* Makes the handler, unless a server would refuse it with any configuration. */
enum kap_status kap_validate_handler(const struct kap_handler_spec *spec, struct kap_handler **ret,
                                     struct kap_error *err);
/* The kind that an unknown kind of handler probably stands for: the name in scripts ("email"), or a similar one. NULL: none. */
const char *kap_suggest_handler_kind(const char *kind);

#endif
