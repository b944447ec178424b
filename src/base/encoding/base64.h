/* Base64 encoding and decoding (RFC 4648). All functions append to the caller's buffer `out`, and are thread-safe.
 *
 * A decoder returns false for anything but its exact format, including white space. It may already have appended some
 * bytes by then. */
#ifndef KAP_BASE_BASE64_H
#define KAP_BASE_BASE64_H

#include "base/containers/buf.h"

/* Encode and decode with the standard alphabet and with '=' padding. */
void kap_base64(struct kap_buf *out, struct kap_str s);
bool kap_base64_decode(struct kap_buf *out, struct kap_str text);
/* Encode and decode with the URL-safe alphabet and without padding, as in JSON Web Tokens. */
void kap_base64url(struct kap_buf *out, struct kap_str s);
bool kap_base64url_decode(struct kap_buf *out, struct kap_str text);
/* Appends the '=' padding that follows the encoding of `bytes` input bytes. */
void kap_base64_pad(struct kap_buf *out, size_t bytes);

#endif
