/* Decides whether a stored task or template is what its file defines. `kapacitor apply` and the server's load directory
 * both use this comparison. Definitions are JSON objects in the form of the API.
 *
 * The layout of scripts, the spelling of durations, the descriptions of vars and the order of databases do not count.
 * Each comparison returns true if its arguments are equivalent. Otherwise it appends lines that describe the
 * differences to `diff`, each starting with `margin`. All functions are thread-safe. */
#ifndef KAP_TASKS_COMPARE_H
#define KAP_TASKS_COMPARE_H

#include "base/containers/buf.h"

#include <jansson.h>

/* Returns true if the value is missing, null, or an empty string, object or array. */
bool kap_field_is_empty(const json_t *v);
/* Compares two values of the field `key` of any kind of definition. A missing value is NULL. */
bool kap_field_compare(const char *key, const json_t *wanted, const json_t *current, const char *margin,
                       struct kap_buf *diff);
/* Compares two tasks, or two templates. `wanted` is a whole definition, so a field that only `current` has is a
 * difference. A missing status means "enabled". `template_script` is the script of the template that `wanted` names,
 * which the task must have too. It is NULL if there is no template, or if its script is not known. */
bool kap_task_compare(const json_t *wanted, const json_t *current, const json_t *template_script, const char *margin,
                      struct kap_buf *diff);

#endif
