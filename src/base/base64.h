/* Base64 (RFC 4648). Ownership: all functions append to the caller's buffer. Threads: pure functions.
 * Failure: a decoder returns false for any other form, also for white space. It may have appended bytes by then. */
#ifndef KAP_BASE_BASE64_H
#define KAP_BASE_BASE64_H

#include "base/buf.h"

/* The usual alphabet, with padding. */
void kap_base64(struct kap_buf *out, struct kap_str s);
bool kap_base64_decode(struct kap_buf *out, struct kap_str text);
/* The alphabet for URLs, without padding, as in JSON Web Tokens. */
void kap_base64url(struct kap_buf *out, struct kap_str s);
bool kap_base64url_decode(struct kap_buf *out, struct kap_str text);
/* Adds the padding for a text of `bytes` bytes. */
void kap_base64_pad(struct kap_buf *out, size_t bytes);

#endif
