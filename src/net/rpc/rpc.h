/* The wire format of RPC between cluster members: frames, and the protobuf messages Hello and Failure of rpc.proto,
 * which every connection uses. The RPC service (net.h) does the I/O. These functions have no state and are thread-safe.
 * A *_put() function encodes, and a *_get() function decodes.
 *
 * A frame is a header of 16 bytes, big-endian, and a body:
 *   0  length of the body       u32, at most KAP_RPC_FRAME_BYTES
 *   4  frame version            u8, KAP_RPC_VERSION
 *   5  type                     u8, enum kap_rpc_type
 *   6  channel                  u16, enum kap_rpc_channel
 *   8  request ID               u64, chosen by the caller; 0 if there is none
 *
 * Both sides begin with a hello frame, which identifies the sender and has the range of protocol versions that it
 * supports. If the ranges do not overlap, the connection is closed with a reason. For compatibility, a request on an
 * unknown channel gets an error response, while a message on an unknown channel, an unknown frame type and unknown
 * protobuf fields are ignored. */
#ifndef KAP_NET_RPC_RPC_H
#define KAP_NET_RPC_RPC_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/numbers/uuid.h"
#include "net/rpc/tls.h"

enum { KAP_IP_BYTES = 46 }; /* Buffer size for an IP address as text, including the NUL. */

/* The version of the protocol between members, which is the meaning of all messages. A released version never
 * changes. A change that members of the previous release would misread gets the next number; kap_rpc_net_version()
 * returns the version of a member. A cluster accepts only this release and the previous one, so the minimum is the
 * latest version of KAP_RPC_PREVIOUS_RELEASE. */
enum { KAP_RPC_PROTOCOL_MIN = 9, KAP_RPC_PROTOCOL_MAX = 10 };
#define KAP_RPC_PREVIOUS_RELEASE "0.7.0"
/* The version of the frame format, the size of a header, and the largest size of a body. */
enum { KAP_RPC_VERSION = 1, KAP_RPC_HEADER_BYTES = 16, KAP_RPC_FRAME_BYTES = 32 << 20 };

/* Buffer size for a release number such as "0.7.0". */
enum { KAP_RPC_PROGRAM_BYTES = 32 };

/* How the sender of a hello is treated. */
enum kap_rpc_welcome {
    /* A member of our cluster, which may use all channels. */
    KAP_WELCOME_MEMBER,
    /* Not a member. It may only make calls on KAP_RPC_MEMBER, for example to add this server to its cluster. */
    KAP_WELCOME_STRANGER,
    /* A member that was removed from our cluster. It is notified of its removal, and its calls are refused. */
    KAP_WELCOME_REMOVED,
    /* The sender claims the ID of a member but has another key, so the connection is closed. */
    KAP_WELCOME_REFUSED,
};

enum kap_rpc_type {
    /* Identifies the sender. The body is a Hello message. */
    KAP_RPC_HELLO = 1,
    /* A one-way message, which gets no response. */
    KAP_RPC_MESSAGE,
    /* Starts a call. A response or error with the same request ID ends it. */
    KAP_RPC_REQUEST,
    KAP_RPC_RESPONSE,
    /* A request has failed. The body is a Failure message. */
    KAP_RPC_ERROR,
    /* Checks an idle connection. The receiver responds with a pong. */
    KAP_RPC_PING,
    KAP_RPC_PONG,
    /* The sender closes the connection. The body is a Failure message with the reason. */
    KAP_RPC_GOODBYE,
    /* A one-way message in the form of compression.h. */
    KAP_RPC_COMPRESSED_MESSAGE,
};

/* The subsystem that handles a message or request, and so the format of its body. */
enum kap_rpc_channel {
    /* For frames that are neither messages nor requests. */
    KAP_RPC_NONE,
    /* Calls that add and remove members (MemberCall in rpc.proto). */
    KAP_RPC_MEMBER,
    /* Messages that replicate definitions such as tasks and handlers (CatalogMessage). */
    KAP_RPC_CATALOG,
    /* All other calls between members, for example for the status and state of tasks (PeerCall). Channel 3 is not
     * used. */
    KAP_RPC_DAEMON = 4,
    /* Messages of the replicated log, the sequence of writes and alert events that all members apply in the same order.
     * protocol/replicated_log/replog.h has their format. */
    KAP_RPC_REPLOG,
    /* One more than the highest channel. */
    KAP_RPC_CHANNELS,
};

struct kap_rpc_frame {
    uint8_t version;
    uint8_t type;     /* An enum kap_rpc_type, or an unknown value from a newer release. */
    uint16_t channel; /* An enum kap_rpc_channel, or an unknown value from a newer release. */
    uint64_t id;
    struct kap_str body;
};

/* Writes the header of a frame whose body has `body_bytes` bytes. The caller must keep that within
 * KAP_RPC_FRAME_BYTES. */
void kap_rpc_header_put(char header[KAP_RPC_HEADER_BYTES], enum kap_rpc_type type, enum kap_rpc_channel channel,
                        uint64_t id, size_t body_bytes);
/* Appends a whole frame to `out`. */
void kap_rpc_frame_put(struct kap_buf *out, enum kap_rpc_type type, enum kap_rpc_channel channel, uint64_t id,
                       struct kap_str body);
/* Parses the frame at the start of `in`; its body borrows from `in`. Returns the size of the frame with its header, 0
 * if it is incomplete, or -1 with `err` set if the bytes cannot be a frame. */
int64_t kap_rpc_frame_get(struct kap_str in, struct kap_rpc_frame *ret, struct kap_error *err);

/* The contents of a hello frame, which describe its sender. */
struct kap_rpc_hello {
    kap_uuid member_id, cluster_id;
    /* The range of protocol versions that the sender supports. */
    uint32_t version_min, version_max;
    /* The sender's release, such as "0.7.0". */
    char program[KAP_RPC_PROGRAM_BYTES];
    /* Hash of the sender's time zone (kap_tz_hash_local()). */
    uint64_t zone_hash;
    char rpc_address[256];
    /* The receiver's IP address as the sender's socket sees it, or "" if it was not sent. */
    char peer_ip[KAP_IP_BYTES];
    /* A random number of the sender's process, which reveals a restart. */
    uint64_t boot_id;
    /* The connection is for a single call, and must not become the lasting connection between two members. */
    bool is_one_call;
    /* The sender's public key, which comes from the TLS handshake and is not in the frame. `key_n` is 0 if there is
     * none. */
    char key[KAP_KEY_BYTES];
    size_t key_n;
};

/* Encode and decode the body of a hello frame. Decoding returns KAP_EINVAL if the body is damaged, or has invalid IDs,
 * addresses or versions. */
void kap_rpc_hello_put(struct kap_buf *out, const struct kap_rpc_hello *hello);
enum kap_status kap_rpc_hello_get(struct kap_str body, struct kap_rpc_hello *ret, struct kap_error *err);
/* Returns the latest protocol version that both the sender of `hello` and this program support, or 0 if there is
 * none. */
uint32_t kap_rpc_common_protocol(const struct kap_rpc_hello *hello);
/* Returns a static text that tells the operator what to do about a refused member whose latest protocol is
 * `version_max`. */
const char *kap_rpc_get_upgrade_advice(uint32_t version_max);
/* Appends a Failure message, the body of an error or goodbye frame. */
void kap_rpc_failure_put(struct kap_buf *out, enum kap_status status, const char *text);
/* Sets `*err` from a Failure message, and returns its status, which is never KAP_OK. */
enum kap_status kap_rpc_failure_get(struct kap_str body, struct kap_error *err);

#endif
