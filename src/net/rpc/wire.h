/* For the files that read and write messages of rpc.proto. */
#ifndef KAP_NET_RPC_WIRE_H
#define KAP_NET_RPC_WIRE_H

#include "base/buf.h"
#include "base/pb.h"

/* Appends the packed message. */
void kap_rpc_pack(struct kap_buf *out, const ProtobufCMessage *m);

#endif
