/* Reads JSON whose strings have flaws that jansson refuses. Scripts produce them when they paste a program's output
 * into a request, or cut it in the middle of a character, and stores return whatever bytes were written to them. One
 * such string must not cost an alert, or the other series of a response. The repairs are:
 * - A byte that is not UTF-8 gets a substitute (enum kap_utf8_substitute).
 * - Half of a surrogate pair and a NUL character each become U+FFFD.
 * - A control character, and a backslash that begins no escape sequence, stand for themselves.
 * - A byte-order mark is skipped.
 *
 * The caller releases the trees. Thread-safe. */
#ifndef KAP_BASE_JSON_REPAIR_H
#define KAP_BASE_JSON_REPAIR_H

#include "base/error.h"
#include "base/text/str.h"

#include <jansson.h>

/* Like kap_json_read(), but repairs a text that is invalid. Bad bytes are read as Latin-1, so names that differ in them
 * stay distinct. If the repair does not help, the error is that of the original text. */
enum kap_status kap_json_read_leniently(struct kap_str text, json_t **ret, struct kap_error *err);
/* The same for json_loadb() with its `flags`, which has no limit of KAP_JSON_READ_DEPTH. `why` may be NULL. */
json_t *kap_json_load_leniently(struct kap_str text, size_t flags, json_error_t *why);

/* Repairs the text, and returns its tree, or NULL if it is invalid even then. Bad bytes become U+FFFD, so the labels of
 * a posted alert are those that Alertmanager would give it. */
json_t *kap_json_read_repaired(struct kap_str text);

#endif
