/* JSON web tokens (RFC 7519) signed with a shared secret: HS256, HS384 and HS512 (RFC 7518, 3.2). Threads: all. */
#ifndef KAP_API_HTTP_JWT_H
#define KAP_API_HTTP_JWT_H

#include "base/arena.h"
#include "base/error.h"
#include "base/str.h"

#include <stdint.h>

/* The `username` of a token whose signature is good and which has not expired; copied into the arena. A token
 * without an end ("exp") is refused, and any is when the secret is empty. The messages are the reference's. */
enum kap_status kap_jwt_verify(struct kap_str token, struct kap_str secret, int64_t now_ns, struct kap_arena *arena,
                               struct kap_str *ret, struct kap_error *err);

#endif
