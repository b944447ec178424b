/* Reading definitions of people and schedules. Ownership: strings are copied to the arena. Threads: any. */
#ifndef KAP_ONCALL_READ_H
#define KAP_ONCALL_READ_H

#include "base/arena.h"
#include "base/error.h"

#include <jansson.h>

struct kap_str kap_on_call_get_text(const json_t *v); /* borrowed; "": it is no string */
/* Keys are not case-sensitive: this gives those of a person, a schedule or an override their usual spelling. */
void kap_on_call_normalize_keys(json_t *definition);
/* `json` must be an object without other members than the known ones; `known` ends with NULL. */
enum kap_status kap_on_call_check_keys(const json_t *json, const char *const *known, struct kap_error *err);
/* A member that is one text. If it is missing or null, the text is empty. */
enum kap_status kap_on_call_read_text(const json_t *json, const char *key, struct kap_arena *arena, struct kap_str *ret,
                                      struct kap_error *err);
/* Of a person or a schedule: as IDs of tasks. */
enum kap_status kap_on_call_read_id(const json_t *v, struct kap_arena *arena, struct kap_str *ret,
                                    struct kap_error *err);
/* "5m"; NULL: 0. */
enum kap_status kap_on_call_read_after(const json_t *v, int64_t *ret_ns, struct kap_error *err);

/* A file in YAML or JSON. Its name, without the extension, is the ID. */
enum kap_status kap_on_call_read_file(struct kap_str text, struct kap_str name, json_t **ret, struct kap_error *err);

#endif
