/* Implements base/encoding/snappy.h with Google's library. */
#include "base/encoding/snappy.h"

#include <assert.h>
#include <snappy-c.h>

void kap_snappy_compress(struct kap_str from, struct kap_buf *to)
{
    assert(!to->max && from.n < UINT32_MAX);
    size_t n = snappy_max_compressed_length(from.n);
    char *out = kap_buf_reserve(to, n);
    (void)snappy_compress(from.p, from.n, out, &n); /* This fails only if the space is too small. */
    to->n += n;
    to->p[to->n] = '\0';
}

bool kap_snappy_decompress(struct kap_str from, size_t max_bytes, struct kap_buf *to)
{
    assert(!to->max);
    size_t n;
    if (snappy_uncompressed_length(from.p, from.n, &n) != SNAPPY_OK || n > max_bytes)
        return false;
    char *out = kap_buf_reserve(to, n);
    const bool is_valid = snappy_uncompress(from.p, from.n, out, &n) == SNAPPY_OK;
    to->n += is_valid ? n : 0;
    to->p[to->n] = '\0';
    return is_valid;
}
