/* Compresses and decompresses messages between members. compression.h describes the format. */
#include "net/rpc/compression.h"

#include "base/data/binary.h"
#include "base/memory/mem.h"

#include <lz4.h>

enum {
    START_BYTES = 160,
    /* A smaller message has little to gain, and a larger one would block the loop for milliseconds. */
    MIN_BYTES = 1 << 10,
    MAX_BYTES = 1 << 20,
    /* Of data that hardly shrink, such as bulk writes of floats, about one part in this many is tried. */
    SKIP_FACTOR = 8,
    /* LZ4 then passes over numbers quickly, and still finds the repeated names. */
    ACCELERATION = 4,
};

void kap_rpc_compressor_done(struct kap_rpc_compressor *c)
{
    kap_buf_done(&c->tail);
    kap_buf_done(&c->compressed_tail);
    kap_buf_done(&c->body);
}

/* Replaces the stored tail. Returns false, and stores none, unless compression saves a third. */
static bool compress_tail(struct kap_rpc_compressor *c, struct kap_str tail)
{
    kap_buf_reset(&c->tail);
    kap_buf_reset(&c->compressed_tail);
    if (c->bytes_to_skip) {
        c->bytes_to_skip -= KAP_MIN(c->bytes_to_skip, tail.n);
        return false;
    }
    const int capacity = LZ4_compressBound((int)tail.n);
    char *to = kap_buf_reserve(&c->compressed_tail, (size_t)capacity);
    c->compressed_tail.n = (size_t)LZ4_compress_fast(tail.p, to, (int)tail.n, capacity, ACCELERATION);
    if (c->compressed_tail.n > tail.n - tail.n / 3) {
        c->bytes_to_skip = SKIP_FACTOR * tail.n;
        return false;
    }
    kap_buf_add(&c->tail, tail);
    return true;
}

struct kap_str kap_rpc_compress_message(struct kap_rpc_compressor *c, struct kap_str message)
{
    if (message.n < MIN_BYTES || message.n > MAX_BYTES)
        return KAP_STR("");
    const bool has_same_tail = message.n <= c->tail.n + (size_t)2 * START_BYTES &&
                               kap_str_has_suffix(message, kap_buf_str(&c->tail));
    if (!has_same_tail && !compress_tail(c, kap_strn(message.p + START_BYTES, message.n - START_BYTES)))
        return KAP_STR("");
    kap_buf_reset(&c->body);
    kap_add_str(&c->body, kap_strn(message.p, message.n - c->tail.n));
    kap_add_u64(&c->body, c->tail.n);
    kap_buf_add(&c->body, kap_buf_str(&c->compressed_tail));
    return kap_buf_str(&c->body);
}

bool kap_rpc_decompress_message(struct kap_str body, struct kap_buf *ret)
{
    struct kap_reader in = { .in = body };
    kap_buf_reset(ret);
    kap_buf_add(ret, kap_get_bytes(&in, "start"));
    const uint64_t tail_bytes = kap_get_u64(&in, "size");
    if (in.bad || tail_bytes > MAX_BYTES || in.in.n > tail_bytes)
        return false;
    char *to = kap_buf_reserve(ret, tail_bytes);
    const bool is_valid = LZ4_decompress_safe(in.in.p, to, (int)in.in.n, (int)tail_bytes) == (int)tail_bytes;
    ret->n += is_valid ? tail_bytes : 0;
    ret->p[ret->n] = '\0';
    return is_valid;
}
