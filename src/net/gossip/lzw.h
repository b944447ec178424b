/* LZW compression for gossip messages, compatible with HashiCorp's memberlist. It is the variant of GIF89a (appendix F)
 * without sub-blocks: 8-bit literals, codes of 9 to 12 bits packed with the least significant bit first, and no early
 * change of the code width. The functions are thread-safe, and need 50 KiB of stack. */
#ifndef KAP_NET_GOSSIP_LZW_H
#define KAP_NET_GOSSIP_LZW_H

#include "base/containers/buf.h"

/* Appends the decompressed form of `in` to `out`. Returns KAP_EINVAL if the data is damaged, and KAP_ELIMIT if the
 * result is longer than `limit_bytes`. On failure `out` keeps its previous length. */
enum kap_status kap_lzw_decode(struct kap_str in, size_t limit_bytes, struct kap_buf *out, struct kap_error *err);
/* Appends the compressed form of `in` to `out`. */
void kap_lzw_encode(struct kap_str in, struct kap_buf *out);

#endif
