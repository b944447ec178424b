/* RPC between members: framing, and the messages of rpc.proto. No I/O here.
 *
 * A frame is a header of 16 bytes, big-endian, and a body:
 *   0  length of the body       u32, at most KAP_RPC_FRAME_BYTES
 *   4  frame version            u8, KAP_RPC_VERSION
 *   5  type                     u8, enum kap_rpc_type
 *   6  channel                  u16, enum kap_rpc_channel
 *   8  request ID               u64, 0 where there is none; chosen by the caller
 * Both sides begin with HELLO (message Hello), which has the range of protocols they speak; no common one ends
 * the connection with a reason. Types and channels that a side does not know: a request is answered with an
 * error, a message is ignored; unknown fields are skipped, as protobuf does. Ownership: frames borrow from
 * the bytes given. Threads: pure functions. */
#ifndef KAP_NET_RPC_RPC_H
#define KAP_NET_RPC_RPC_H

#include "base/buf.h"
#include "base/error.h"
#include "base/uuid.h"
#include "net/rpc/tls.h"

enum { KAP_IP_BYTES = 46 }; /* an IP address as text, and its end */

/* The version of the protocol between members, which is the meaning of all messages. A released version never
 * changes. A change that members of the last release would misread gets the next number; kap_rpc_net_version()
 * returns the version of a member.
 *   1 to 5  Kapacitor 0.1.0 to 0.3.0, whose members are refused
 *   6       Kapacitor 0.4.0 */
enum { KAP_RPC_PROTOCOL_MIN = 6, KAP_RPC_PROTOCOL_MAX = 6 };
/* The format of frames. */
enum { KAP_RPC_VERSION = 1, KAP_RPC_HEADER_BYTES = 16, KAP_RPC_FRAME_BYTES = 32 << 20 };
enum { KAP_RPC_PROGRAM_BYTES = 32 };

/* What to do with a peer that says hello. */
enum kap_rpc_welcome {
    KAP_WELCOME_MEMBER,   /* exchanges catalog and events */
    KAP_WELCOME_STRANGER, /* only calls on KAP_RPC_MEMBER (an add) are answered */
    KAP_WELCOME_REMOVED,  /* a former member of our cluster: gets the message about its removal, nothing else */
    KAP_WELCOME_REFUSED,  /* claims to be a member and shows another key */
};

enum kap_rpc_type {
    KAP_RPC_HELLO = 1,
    KAP_RPC_MESSAGE, /* one-way */
    KAP_RPC_REQUEST,
    KAP_RPC_RESPONSE,
    KAP_RPC_ERROR, /* answer to a request: message Failure */
    KAP_RPC_PING,
    KAP_RPC_PONG,
    KAP_RPC_GOODBYE, /* the sender closes: message Failure says why */
};

enum kap_rpc_channel {
    KAP_RPC_NONE,
    KAP_RPC_MEMBER,  /* add, remove: message MemberCall */
    KAP_RPC_CATALOG, /* message CatalogMessage */
    /* (3 belongs to version 1) what the daemon asks other members: status, states of tasks; opaque here */
    KAP_RPC_DAEMON = 4,
    KAP_RPC_REPLOG, /* see protocol/replicated_log/replog.h; opaque here */
    KAP_RPC_CHANNELS,
};

struct kap_rpc_frame {
    uint8_t version;
    uint8_t type;     /* may be one that we do not know */
    uint16_t channel; /* likewise */
    uint64_t id;
    struct kap_str body;
};

void kap_rpc_header_put(char header[KAP_RPC_HEADER_BYTES], enum kap_rpc_type type, enum kap_rpc_channel channel,
                        uint64_t id, size_t body_bytes);
void kap_rpc_frame_put(struct kap_buf *out, enum kap_rpc_type type, enum kap_rpc_channel channel, uint64_t id,
                       struct kap_str body);
/* Takes the first frame off `in`. Returns its whole size, 0 when it is not complete yet, -1 when it cannot
 * become one (err). */
int64_t kap_rpc_frame_get(struct kap_str in, struct kap_rpc_frame *ret, struct kap_error *err);

struct kap_rpc_hello {
    kap_uuid member_id, cluster_id;
    uint32_t version_min, version_max;   /* of the protocol */
    char program[KAP_RPC_PROGRAM_BYTES]; /* the version of its program: "0.2.0" */
    uint64_t zone_hash;                  /* see kap_tz_hash_local(); 0: it does not say */
    char rpc_address[256];
    char peer_ip[KAP_IP_BYTES]; /* where the sender's socket has the receiver; "": it does not say */
    uint64_t boot_id;           /* differs from process to process */
    bool is_one_call;           /* the connection is for one call, no link */
    char key[KAP_KEY_BYTES];    /* not on the wire: the public key that the connection proved; key_n 0: none */
    size_t key_n;
};
void kap_rpc_hello_put(struct kap_buf *out, const struct kap_rpc_hello *hello);
enum kap_status kap_rpc_hello_get(struct kap_str body, struct kap_rpc_hello *ret, struct kap_error *err);
/* The latest protocol that its sender and this program support; 0: there is none. */
uint32_t kap_rpc_common_protocol(const struct kap_rpc_hello *hello);
/* Returns a static text that tells the operator what to do about a refused member whose latest protocol is `version_max`. */
const char *kap_rpc_get_upgrade_advice(uint32_t version_max);
void kap_rpc_failure_put(struct kap_buf *out, enum kap_status status, const char *text);
/* Sets *err from a Failure and returns its status (never KAP_OK). */
enum kap_status kap_rpc_failure_get(struct kap_str body, struct kap_error *err);

#endif
