/* JSON Patch (RFC 6902), with paths as JSON Pointers (RFC 6901). The PATCH route of topic handlers uses it. As in
 * Kapacitor 1.5.7, the operation "copy" is not supported. There is no shared state, but only one thread at a time may
 * use a document. */
#ifndef KAP_API_V1_PATCH_H
#define KAP_API_V1_PATCH_H

#include "base/error.h"

#include <jansson.h>

/* Applies all operations of `patch` to a copy of `doc`, and stores the result, which the caller owns, in `ret`. If any
 * operation fails, it returns KAP_EINVAL and there is no result. */
enum kap_status kap_json_patch(const json_t *doc, const json_t *patch, json_t **ret, struct kap_error *err);

#endif
