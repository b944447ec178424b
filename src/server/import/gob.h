/* Decodes Go's gob encoding (https://pkg.go.dev/encoding/gob) to JSON. The import needs this for the tasks, users and
 * other records of Kapacitor 1.x. Values are converted as follows:
 *
 * - Structs and maps become objects. Gob omits fields whose value is zero, so these are missing.
 * - Slices and arrays become arrays, except that []byte becomes a string.
 * - An interface becomes the value that it holds.
 * - A time.Time becomes nanoseconds since 1970, or null if it is before 1678 (as Go's zero time is) or after 2262.
 * - Any other type that encodes itself, such as a GobEncoder, becomes a string with its bytes.
 *
 * The input is not trusted: nesting and the number of types have limits, and lengths are checked against the input.
 * Thread-safe. */
#ifndef KAP_SERVER_IMPORT_GOB_H
#define KAP_SERVER_IMPORT_GOB_H

#include "base/error.h"
#include "base/text/str.h"

struct json_t; /* Defined by Jansson. */

/* Decodes the first value of the stream `data`. The caller releases *ret with json_decref(). Returns KAP_EINVAL for
 * damaged input. */
enum kap_status kap_gob_read(struct kap_str data, struct json_t **ret, struct kap_error *err);

#endif
