/* Percent-encoding (RFC 3986, section 2.1) for URLs, HTML forms and file names. The encoders append to the caller's
 * buffer `out`. All functions are thread-safe. */
#ifndef KAP_BASE_PERCENT_H
#define KAP_BASE_PERCENT_H

#include "base/containers/buf.h"
#include "base/memory/arena.h"

/* The characters besides letters and digits that never need encoding in a URL. */
#define KAP_URL_UNRESERVED "-._~"

enum {
    /* A space is written as '+', as in forms. */
    KAP_PERCENT_FORM = 1,
    /* Bytes above 127 are not encoded. */
    KAP_PERCENT_KEEP_UTF8 = 2,
    /* A '%' is not encoded if two hexadecimal digits follow it. */
    KAP_PERCENT_KEEP_ESCAPES = 4,
    /* Hexadecimal digits are written in lower case. */
    KAP_PERCENT_LOWER_CASE = 8,
};

/* Appends `s` with all bytes encoded except ASCII letters, digits and the characters in `kept`. `flags` combines the
 * KAP_PERCENT_ values. */
void kap_percent_encode(struct kap_buf *out, struct kap_str s, const char *kept, unsigned flags);
/* Appends the byte as "%XX", whatever its value. */
void kap_percent_encode_byte(struct kap_buf *out, char c);
/* Returns a decoded, NUL-terminated copy in the arena. A '%' without two hexadecimal digits is kept. `flags` is 0 or
 * KAP_PERCENT_FORM. */
struct kap_str kap_percent_decode(struct kap_arena *arena, struct kap_str s, unsigned flags);

/* Encodes a value of a form or a query string, like Go's url.QueryEscape(). A space becomes '+'. */
void kap_url_escape(struct kap_buf *out, struct kap_str s);
/* Like kap_url_escape(), but a space becomes "%20", which is correct in every part of a URL. */
void kap_url_escape_part(struct kap_buf *out, struct kap_str s);
/* Encodes one path segment of a link in an API response. Non-ASCII characters and most punctuation are kept, so that
 * ordinary names still work with clients that encode a link a second time, as the client of Kapacitor 1.5.7 does. */
void kap_link_escape(struct kap_buf *out, struct kap_str segment);

#endif
