/* gzip compression and decompression, of whole texts or of streams that arrive in parts. Compression favours speed over
 * size. Only one thread at a time may use a packer or an unpacker; kap_gzip() and kap_gunzip() are thread-safe. */
#ifndef KAP_BASE_GZIP_H
#define KAP_BASE_GZIP_H

#include "base/containers/buf.h"

/* A streaming compressor, which appends gzip data to the buffer `out`. That buffer must have no size limit.
 * kap_packer_add() compresses the next part of the input. kap_packer_end() completes the output and frees the
 * packer. */
struct kap_packer;
/* Creates a compressor that appends to `out`, which must stay valid until kap_packer_end(). */
struct kap_packer *kap_packer_new(struct kap_buf *out);
void kap_packer_add(struct kap_packer *p, struct kap_str part);
void kap_packer_end(struct kap_packer *p);

/* A streaming decompressor. Its input may consist of several concatenated gzip streams, which RFC 1952 calls
 * members. */
struct kap_unpacker;
/* Creates a decompressor, which the caller frees with kap_unpacker_free(). */
struct kap_unpacker *kap_unpacker_new(void);
void kap_unpacker_free(struct kap_unpacker *u); /* Accepts NULL. */
/* Decompresses bytes from the front of *from into `to`, and advances *from. Returns the number of bytes written. If
 * that equals `capacity`, there may be more output, so call it again. Invalid input stops the output, and is reported
 * by kap_unpacker_get_error(). */
size_t kap_unpacker_read(struct kap_unpacker *u, struct kap_str *from, char *to, size_t capacity);
/* Returns the error message, worded as in Go, or NULL if there has been no error. */
const char *kap_unpacker_get_error(const struct kap_unpacker *u);
/* Returns whether the input so far is valid and ends exactly at the end of a gzip member. */
bool kap_unpacker_is_complete(const struct kap_unpacker *u);

/* Compresses `from`, and appends the result to `to`, which must have no size limit. */
void kap_gzip(struct kap_str from, struct kap_buf *to);
/* Decompresses all members of `from`, and appends the result to `to`, which must have no size limit. Returns false and
 * appends nothing if the input is empty, invalid or incomplete. It also does so as soon as the result exceeds
 * `max_bytes`. */
bool kap_gunzip(struct kap_str from, size_t max_bytes, struct kap_buf *to);
/* Decompresses `from` into `to` if it is exactly one valid member with a plain header, and its text fits. Returns the
 * size of the text, or 0 if the input needs an unpacker. For a few kilobytes, this is much faster than that. */
size_t kap_gunzip_member(struct kap_str from, char *to, size_t capacity);

#endif
