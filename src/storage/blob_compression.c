/* Implements blob_compression.h. A compressed blob consists of MAGIC, its original size, and a block of LZ4. Any other
 * bytes stand for themselves, as all did in release 0.7.0. */
#include "storage/blob_compression.h"

#include "base/data/binary.h"

#include <lz4.h>

#define MAGIC KAP_STR("\x89LZ4blob")

enum {
    /* Smaller blobs are not worth the time. */
    COMPRESSED_MIN_BYTES = 700,
    /* No block of LZ4 expands by more than this factor. */
    EXPANSION_MAX = 255,
};

struct kap_str kap_blob_compress(struct kap_str blob, struct kap_buf *scratch)
{
    const bool is_ambiguous = kap_str_has_prefix(blob, MAGIC);
    if ((blob.n < COMPRESSED_MIN_BYTES && !is_ambiguous) || blob.n > LZ4_MAX_INPUT_SIZE)
        return blob;
    const int bound = LZ4_compressBound((int)blob.n);
    kap_buf_add(scratch, MAGIC);
    kap_add_u64(scratch, blob.n);
    char *to = kap_buf_reserve(scratch, (size_t)bound);
    scratch->n += (size_t)LZ4_compress_default(blob.p, to, (int)blob.n, bound);
    return scratch->n < blob.n || is_ambiguous ? kap_buf_str(scratch) : blob;
}

struct kap_str kap_blob_expand(struct kap_str stored, struct kap_buf *scratch)
{
    if (!kap_str_has_prefix(stored, MAGIC))
        return stored;
    struct kap_reader r = { .in = kap_strn(stored.p + MAGIC.n, stored.n - MAGIC.n) };
    const uint64_t n = kap_get_u64(&r, "size");
    if (r.bad || n == 0 || n > LZ4_MAX_INPUT_SIZE || r.in.n > LZ4_MAX_INPUT_SIZE || n / EXPANSION_MAX > r.in.n)
        return KAP_STR("");
    char *to = kap_buf_reserve(scratch, n);
    return LZ4_decompress_safe(r.in.p, to, (int)r.in.n, (int)n) == (int)n ? kap_strn(to, n) : KAP_STR("");
}
