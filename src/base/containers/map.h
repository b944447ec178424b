/* A hash map from byte strings to pointers. Iteration follows the order of insertion, also after deletions, so that
 * output is deterministic. The map copies its keys, but does not own the values. Only one thread at a time may use a
 * map. */
#ifndef KAP_BASE_MAP_H
#define KAP_BASE_MAP_H

#include "base/text/str.h"

struct kap_map;

struct kap_map *kap_map_new(void);
void kap_map_free(struct kap_map *m); /* Frees the map and its keys, but not the values. Accepts NULL. */
/* Returns the value of the key, or NULL if it is absent. */
void *kap_map_get(const struct kap_map *m, struct kap_str key);
/* Sets the value of a key. Returns the previous value, or NULL if the key is new. */
void *kap_map_put(struct kap_map *m, struct kap_str key, void *value);
/* Removes a key. Returns its value, or NULL if it was absent. */
void *kap_map_del(struct kap_map *m, struct kap_str key);
/* Returns the number of keys. */
size_t kap_map_len(const struct kap_map *m);
/* Gets the next entry of an iteration, or returns false at the end. `key` and `value` may be NULL. Deleting the current
 * key during an iteration is allowed, but inserting is not.
 *     for (size_t i = 0; kap_map_next(m, &i, &key, &value);) */
bool kap_map_next(const struct kap_map *m, size_t *i, struct kap_str *key, void **value);

#endif
