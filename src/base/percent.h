/* Percent encoding (RFC 3986, 2.1) of URLs, forms and file names.
 * Ownership: encoders append to the caller's buffer. Threads: pure functions. */
#ifndef KAP_BASE_PERCENT_H
#define KAP_BASE_PERCENT_H

#include "base/arena.h"
#include "base/buf.h"

#define KAP_URL_UNRESERVED "-._~"

enum {
    KAP_PERCENT_FORM = 1,         /* '+' stands for a space */
    KAP_PERCENT_KEEP_UTF8 = 2,    /* bytes above 127 stay */
    KAP_PERCENT_KEEP_ESCAPES = 4, /* '%' stays if two hexadecimal digits follow */
    KAP_PERCENT_LOWER_CASE = 8,
};

/* Encodes all bytes but ASCII letters, digits and those of `kept`. */
void kap_percent_encode(struct kap_buf *out, struct kap_str s, const char *kept, unsigned flags);
void kap_percent_encode_byte(struct kap_buf *out, char c);
/* Returns a terminated copy. A '%' without two hexadecimal digits stays. `flags`: 0 or KAP_PERCENT_FORM. */
struct kap_str kap_percent_decode(struct kap_arena *arena, struct kap_str s, unsigned flags);

/* A value of a form or a query, as Go's url.QueryEscape writes it. */
void kap_url_escape(struct kap_buf *out, struct kap_str s);
/* The same with %20 for a space, which is right in each part of a URL. */
void kap_url_escape_part(struct kap_buf *out, struct kap_str s);
/* One segment of the path of a link. Letters of all languages stay as they are: clients that escape a link once more, as the stock one
 * does, then still find what has an ordinary name. */
void kap_link_escape(struct kap_buf *out, struct kap_str segment);

#endif
