/* A helper for the files that encode the protobuf messages of rpc.proto, which cluster members send to each other. It
 * also includes base/encoding/pb.h, which converts between strings and protobuf's bytes fields. */
#ifndef KAP_NET_RPC_WIRE_H
#define KAP_NET_RPC_WIRE_H

#include "base/containers/buf.h"
#include "base/encoding/pb.h"

/* Appends the protobuf encoding of `m` to `out`. If `out` cannot grow, nothing is appended. Thread-safe. */
void kap_rpc_pack(struct kap_buf *out, const ProtobufCMessage *m);

#endif
