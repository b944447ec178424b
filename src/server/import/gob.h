/* Reader of Go's gob encoding (https://pkg.go.dev/encoding/gob): the first value of a stream, as JSON.
 *
 * Structs and maps become objects, with the fields that were sent: gob leaves out what is zero. Slices and arrays become
 * lists, []byte a string, an interface its value, a time.Time its nanoseconds since 1970 (null: before 1678 or after 2262,
 * as Go's zero time is). What else writes itself (GobEncoder and its like) becomes the string of its bytes.
 * Without trust: depth, types and lengths are bounded by limits and by the input. Threads: all. */
#ifndef KAP_SERVER_IMPORT_GOB_H
#define KAP_SERVER_IMPORT_GOB_H

#include "base/error.h"
#include "base/str.h"

struct json_t; /* jansson */

/* Owned: json_decref(). */
enum kap_status kap_gob_read(struct kap_str data, struct json_t **ret, struct kap_error *err);

#endif
