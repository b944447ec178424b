/* Compresses messages between members, for frames of the type KAP_RPC_COMPRESSED_MESSAGE (rpc.h).
 *
 *    body   the start of the message as a string (base/data/binary.h), the size of its tail, and the tail
 *           as an LZ4 block
 *
 * The leader sends all followers the same entries, each after a header of their own. The start covers that header, so
 * the tail is compressed only once. Each body can be read alone. One thread at a time may use a compressor. */
#ifndef KAP_NET_RPC_COMPRESSION_H
#define KAP_NET_RPC_COMPRESSION_H

#include "base/containers/buf.h"

/* Initialize it with zeros. */
struct kap_rpc_compressor {
    /* The latest tail, its compressed form, and the latest result. */
    struct kap_buf tail, compressed_tail, body;
    /* After a message that has hardly shrunk, this many bytes are sent without an attempt. */
    size_t bytes_to_skip;
};

void kap_rpc_compressor_done(struct kap_rpc_compressor *c);
/* Returns the body for a message, which is valid until the next call. It is empty if compression is not worthwhile. */
struct kap_str kap_rpc_compress_message(struct kap_rpc_compressor *c, struct kap_str message);
/* Replaces the contents of `ret` with the message of a body. Returns false if the body is damaged. */
bool kap_rpc_decompress_message(struct kap_str body, struct kap_buf *ret);

#endif
