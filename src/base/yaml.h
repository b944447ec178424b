/* YAML and JSON: files that people edit. One entry a line, texts of several lines as blocks.
 * Reading what was written gives the same JSON. Ownership: trees are the caller's. Threads: all. */
#ifndef KAP_BASE_YAML_H
#define KAP_BASE_YAML_H

#include "base/buf.h"
#include "base/error.h"
#include "base/map.h"

#include <jansson.h>

#define KAP_YAML_BYTES (16 * 1024 * 1024) /* of a document */
#define KAP_YAML_ALIASED 400000           /* values that its aliases may stand for, all together */

/* True: what the member `key` holds is a text whatever it looks like, `id: 0100`. */
typedef bool (*kap_yaml_is_text_fn)(const char *key);

/* The first document of a text as JSON. What is JSON is read as such; of all else plain scalars are null, booleans (also
 * yes, no, on, off) and numbers (also 0x1f, 0b11, 0644 in octal, 1_000) as in YAML 1.1, https://yaml.org/type/; anchors,
 * aliases and merges (`<<`) are followed. `is_text` may be NULL. KAP_EINVAL with line and column; KAP_ELIMIT: too large or
 * too deep; KAP_ENOTFOUND: there is no document, but remarks at most. */
enum kap_status kap_yaml_read(struct kap_str text, kap_yaml_is_text_fn is_text, json_t **ret, struct kap_error *err);

/* For files of Prometheus and Alertmanager: an array of all documents that are not empty. Each scalar is a text or null, a key
 * may not be repeated, and an alias shares the tree of its anchor. *ret_lines is for kap_yaml_find_line() and kap_map_free(). */
enum kap_status kap_yaml_read_located(struct kap_str text, json_t **ret, struct kap_map **ret_lines,
                                      struct kap_error *err);
/* The line of a member's key, or with `key` NULL that of the value itself. 0: not known, as for null. */
size_t kap_yaml_find_line(const struct kap_map *lines, const json_t *value, const char *key);
/* Changes a message of the readers to "PATH:LINE: cause", and returns its status. */
enum kap_status kap_yaml_name_file(struct kap_error *err, const char *path);

/* Appends. KAP_EINVAL: a text that YAML cannot hold. */
enum kap_status kap_yaml_write(const json_t *tree, struct kap_buf *out, struct kap_error *err);

#endif
