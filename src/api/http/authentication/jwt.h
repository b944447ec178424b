/* Verifies JSON web tokens (RFC 7519), with which API clients can authenticate. A token must be signed with the shared
 * secret, by HS256, HS384 or HS512 (RFC 7518, section 3.2). The functions are thread-safe. */
#ifndef KAP_API_HTTP_JWT_H
#define KAP_API_HTTP_JWT_H

#include "base/error.h"
#include "base/memory/arena.h"
#include "base/text/str.h"

#include <jansson.h>
#include <stdint.h>

/* Verifies the token's signature and times, and stores its claim "username" in `*ret`, allocated in `arena`. A token
 * without an expiry ("exp") is refused, and so is every token if the secret is empty. The error messages match
 * Kapacitor 1.5.7. */
enum kap_status kap_jwt_verify(struct kap_str token, struct kap_str secret, int64_t now_ns, struct kap_arena *arena,
                               struct kap_str *ret, struct kap_error *err);
/* Returns a new object with the claims of a token, or NULL if the text is not a token. "Bearer " may precede it.
 * Nothing is verified, so the text must come from a sender that has proved its identity in another way. */
json_t *kap_jwt_read_unverified(struct kap_str token);

#endif
