/* Reads JSON whose strings have the flaws that scripts produce when they paste a program's output into a request, or
 * cut it in the middle of a character. Routes that receive alerts use it, so that such a flaw loses no page.
 * Thread-safe. */
#ifndef KAP_BASE_JSON_REPAIR_H
#define KAP_BASE_JSON_REPAIR_H

#include "base/text/str.h"

#include <jansson.h>

/* Parses the text after these repairs, and returns a new tree, or NULL if the text is invalid even then:
 * - A byte that is not UTF-8, half of a surrogate pair and a NUL character each become U+FFFD.
 * - A control character, and a backslash that begins no escape sequence, stand for themselves.
 * - A byte-order mark is skipped. */
json_t *kap_json_read_repaired(struct kap_str text);

#endif
