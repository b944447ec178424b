/* Reads YAML or JSON files that people edit into trees of the jansson library, and writes such trees as YAML. The
 * caller releases the trees that the readers return. All functions are thread-safe. */
#ifndef KAP_BASE_YAML_H
#define KAP_BASE_YAML_H

#include "base/containers/buf.h"
#include "base/containers/map.h"
#include "base/error.h"

#include <jansson.h>

#define KAP_YAML_BYTES (16 * 1024 * 1024) /* The maximum size of the input. */
#define KAP_YAML_ALIASED 400000           /* The most values that all aliases together may expand to. */
#define KAP_YAML_VALUES 1000000           /* The most values of a text, with those of its aliases. */
#define KAP_YAML_EXPANDED_MIB 32          /* The size of all keys and scalars, with those of aliases. */

/* Returns true if the value of the member `key` is a string even if it looks like a number or a boolean, as in `id:
 * 0100`. */
typedef bool (*kap_yaml_is_text_fn)(const char *key);

/* Reads the first document of a text into *ret. Valid JSON is read as JSON. Otherwise unquoted scalars are typed as in
 * YAML 1.1 (https://yaml.org/type/): null, booleans (also y, n, yes, no, on and off), and numbers (also 0x1f, 0b11, the
 * octal 0644, and 1_000). Keys are always strings, and a repeated key has its last value. Anchors, aliases and merges
 * (`<<`) are resolved. `is_text` selects the keys whose values stay strings, and may be NULL.
 *
 * Returns KAP_EINVAL with the line and column of a syntax error, KAP_ELIMIT if the text is too large, is too deeply
 * nested or exceeds another limit above, and KAP_ENOTFOUND if it is empty or has only comments. */
enum kap_status kap_yaml_read(struct kap_str text, kap_yaml_is_text_fn is_text, json_t **ret, struct kap_error *err);

/* Reads a file of Prometheus or Alertmanager, and records line numbers for error messages. *ret gets an array of all
 * documents that are not empty. Each scalar is a string or null, a repeated key is an error, and an alias shares the
 * tree of its anchor. *ret_lines gets a map for kap_yaml_find_line(), which the caller frees with kap_map_free(). */
enum kap_status kap_yaml_read_located(struct kap_str text, json_t **ret, struct kap_map **ret_lines,
                                      struct kap_error *err);
/* Returns the line of the member `key` in the object `value`, or the line of `value` itself if `key` is NULL. Returns 0
 * if the line is unknown, as it is for a null value. */
size_t kap_yaml_find_line(const struct kap_map *lines, const json_t *value, const char *key);
/* Rewrites an error message of the readers above to the form "PATH:LINE: cause", and returns the error's status. Any
 * message that does not begin with "yaml: line" only gets "PATH: " in front. `err` must not be NULL. */
enum kap_status kap_yaml_name_file(struct kap_error *err, const char *path);

/* Appends the tree as YAML, with one entry on each line and multi-line strings as blocks. Reading the result gives the
 * same tree. Returns KAP_EINVAL for a string that YAML cannot represent. */
enum kap_status kap_yaml_write(const json_t *tree, struct kap_buf *out, struct kap_error *err);

#endif
