/* Compression with Snappy, for data that the server itself reads again. It saves less than gzip, but takes a fraction
 * of the time. The functions are thread-safe, and their output buffers must have no size limit. */
#ifndef KAP_BASE_SNAPPY_H
#define KAP_BASE_SNAPPY_H

#include "base/containers/buf.h"

/* Compresses `from`, which must be below 4 GiB, and appends the result to `to`. */
void kap_snappy_compress(struct kap_str from, struct kap_buf *to);
/* Decompresses `from`, and appends the result to `to`. Returns false and appends nothing if the input is invalid, or if
 * the result would exceed `max_bytes`. */
bool kap_snappy_decompress(struct kap_str from, size_t max_bytes, struct kap_buf *to);

#endif
