/* Helpers for parsing the JSON definitions of people, on-call schedules and overrides. Functions that take an arena
 * copy their result into it. All functions are thread-safe. */
#ifndef KAP_ONCALL_READ_H
#define KAP_ONCALL_READ_H

#include "base/error.h"
#include "base/memory/arena.h"

#include <jansson.h>

/* Returns the string in `v`, borrowed from it, or "" if `v` is NULL or not a string. */
struct kap_str kap_on_call_get_text(const json_t *v);
/* Rewrites the known keys of a person, schedule or override in their standard spelling, because users may write them in
 * any letter case. */
void kap_on_call_normalize_keys(json_t *definition);
/* Returns an error unless `json` is an object that has only keys from `known`, a list that ends with NULL. */
enum kap_status kap_on_call_check_keys(const json_t *json, const char *const *known, struct kap_error *err);
/* Reads the string under `key`. A missing key or null gives an empty string. Any other type, or a string with a null
 * character, is an error. */
enum kap_status kap_on_call_read_text(const json_t *json, const char *key, struct kap_arena *arena, struct kap_str *ret,
                                      struct kap_error *err);
/* Reads the ID of a person, schedule or override. The same characters are allowed as in the IDs of tasks. */
enum kap_status kap_on_call_read_id(const json_t *v, struct kap_arena *arena, struct kap_str *ret,
                                    struct kap_error *err);
/* Reads the value of a key "after", which is a delay like "5m" and must not be negative. The result is 0 if `v` is
 * NULL. */
enum kap_status kap_on_call_read_after(const json_t *v, int64_t *ret_ns, struct kap_error *err);

/* Parses a person or schedule from the text of a YAML or JSON file. `name` is the file's name without extension, and
 * becomes the ID; an ID in the text must equal it. The caller owns `*ret`. */
enum kap_status kap_on_call_read_file(struct kap_str text, struct kap_str name, json_t **ret, struct kap_error *err);

#endif
