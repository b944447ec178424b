/* gzip: packing is quick rather than small. Threads: one at a time for a packer; the functions for whole texts are pure. */
#ifndef KAP_BASE_GZIP_H
#define KAP_BASE_GZIP_H

#include "base/buf.h"

/* Compresses a text that arrives in parts, and appends to `out`. Owned: kap_packer_end() completes the text and
 * frees. */
struct kap_packer;
struct kap_packer *kap_packer_new(struct kap_buf *out);
void kap_packer_add(struct kap_packer *p, struct kap_str part);
void kap_packer_end(struct kap_packer *p);

/* Inflates gzip that arrives in parts. It may have several members. */
struct kap_unpacker;
struct kap_unpacker *kap_unpacker_new(void);
void kap_unpacker_free(struct kap_unpacker *u); /* NULL is fine */
/* Takes bytes from the front of `*from`, and returns the number that it has written. If that is `room`, there may be more. */
size_t kap_unpacker_read(struct kap_unpacker *u, struct kap_str *from, char *to, size_t capacity);
const char *kap_unpacker_get_error(const struct kap_unpacker *u); /* in Go's words; NULL: none so far */
bool kap_unpacker_is_complete(const struct kap_unpacker *u);      /* a member ends with the input so far */

void kap_gzip(struct kap_str from, struct kap_buf *to); /* appends */
/* Appends; false: nothing was, as it is no text of `most` bytes at most. */
bool kap_gunzip(struct kap_str from, size_t max_bytes, struct kap_buf *to);

#endif
