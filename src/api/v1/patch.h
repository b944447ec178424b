/* JSON Patch (RFC 6902) without "copy", which the reference does not know, over JSON Pointers (RFC 6901).
 * Ownership: the result is the caller's. Threads: one at a time. */
#ifndef KAP_API_V1_PATCH_H
#define KAP_API_V1_PATCH_H

#include "base/error.h"

#include <jansson.h>

/* Applies all operations of `patch` to a copy of `doc`, or none. */
enum kap_status kap_json_patch(const json_t *doc, const json_t *patch, json_t **ret, struct kap_error *err);

#endif
