/* Encodes and decodes gossip messages for the gossip core (swim.h). The formats are those of HashiCorp's memberlist
 * (protocols 1 to 5), and of Serf (2 to 5), whose messages are carried inside memberlist's user messages. The structs
 * mirror their Go counterparts. In them a "node" is the name of a member, and `ltime` is a Lamport time (logical
 * clock).
 *
 * A message is a type byte and a msgpack object (base/data/msgpack.h describes the dialect). A *_put() function appends
 * both to a buffer. A *_get() function takes the bytes after the type byte, unless it says otherwise, and ignores
 * trailing bytes as the Go programs do. Decoded strings borrow from the input. The functions have no state and are
 * thread-safe.
 *
 * IP addresses have 4 bytes for IPv4 and 16 for IPv6. To all peers, an IPv4-mapped IPv6 address is a different address
 * from its 4-byte form. */
#ifndef KAP_NET_GOSSIP_WIRE_H
#define KAP_NET_GOSSIP_WIRE_H

#include "base/data/msgpack.h"

/* The first byte of a memberlist message. */
enum kap_wire_type {
    KAP_WIRE_PING = 0,
    KAP_WIRE_INDIRECT_PING = 1,
    KAP_WIRE_ACK = 2,
    KAP_WIRE_SUSPECT = 3,
    KAP_WIRE_ALIVE = 4,
    KAP_WIRE_DEAD = 5,
    KAP_WIRE_PUSH_PULL = 6,
    KAP_WIRE_COMPOUND = 7,
    KAP_WIRE_USER = 8,
    KAP_WIRE_COMPRESS = 9,
    KAP_WIRE_ENCRYPT = 10,
    KAP_WIRE_NACK = 11,
    KAP_WIRE_CRC = 12,
    KAP_WIRE_ERR = 13,
    KAP_WIRE_LABEL = 244,
};

enum {
    /* Largest payload that a sender puts into a datagram, not counting the CRC. */
    KAP_WIRE_PACKET_BYTES = 1400,
    /* Largest size of a member's encoded tags (its "meta"). */
    KAP_WIRE_META_BYTES = 512,
    /* Maximum number of messages in one compound message. Peers before memberlist 0.2.4 lose larger ones. */
    KAP_WIRE_COMPOUND_MAX = 127,
    /* Longest member name that is accepted. */
    KAP_WIRE_NAME_BYTES = 256,
    /* Largest size of a datagram after decompression. */
    KAP_WIRE_INFLATED_DATAGRAM_BYTES = 65536,
    /* Largest message that is accepted on a TCP stream, both before and after decompression. */
    KAP_WIRE_STREAM_BYTES = 4 << 20,
};

/* A member's state in a push/pull, the exchange of whole member tables over TCP. */
enum kap_wire_state { KAP_WIRE_STATE_ALIVE, KAP_WIRE_STATE_SUSPECT, KAP_WIRE_STATE_DEAD, KAP_WIRE_STATE_LEFT };

/* Asks `node` for an ack with the sequence number `seq`, to be sent to the source address. */
struct kap_wire_ping {
    struct kap_str node, source_addr, source_node;
    uint32_t seq;
    uint16_t source_port;
};

/* Asks the receiver to ping `node` at the IP address `target`, and to relay the ack to the source address. With `nack`,
 * the receiver sends a negative ack if no ack arrives. */
struct kap_wire_indirect_ping {
    struct kap_str node, target, source_addr, source_node;
    uint32_t seq;
    uint16_t port, source_port;
    bool nack;
};

struct kap_wire_ack {
    struct kap_str payload; /* `p` is NULL if the payload is nil. */
    uint32_t seq;
};

/* Reports that the target of an indirect ping did not respond. */
struct kap_wire_nack {
    uint32_t seq;
};

/* A suspect or dead message: `from` says that `node` may have failed, or has failed. A dead message in which both are
 * equal announces a graceful leave. */
struct kap_wire_accusation {
    struct kap_str from, node;
    uint32_t incarnation;
};

/* Announces that `node` is alive, with its address, encoded tags (`meta`) and protocol versions (`vsn`). A higher
 * `incarnation` overrides earlier messages about the member. */
struct kap_wire_alive {
    struct kap_str addr, meta, node;
    uint32_t incarnation;
    uint16_t port;
    struct kap_msgpack_vsn vsn;
};

/* Header of a push/pull, in which two members exchange their member tables over TCP. It is followed by `nodes` times
 * struct kap_wire_node, and then by `user_state_bytes` bytes of Serf's state. */
struct kap_wire_push_pull {
    bool join;
    int64_t nodes, user_state_bytes;
};

/* One member in a push/pull. */
struct kap_wire_node {
    struct kap_str addr, meta, name;
    uint32_t incarnation;
    uint16_t port;
    int64_t state; /* An enum kap_wire_state, but the decoder does not check the range. */
    struct kap_msgpack_vsn vsn;
};

/* Header of a user message on a TCP stream, with the length of the message that follows. */
struct kap_wire_user_header {
    int64_t bytes;
};

/* A compressed message. `algo` is 0 for LZW, the only algorithm. */
struct kap_wire_compress {
    uint8_t algo;
    struct kap_str buf;
};

/* The response on a TCP stream to a request that was refused. */
struct kap_wire_err {
    struct kap_str error;
};

/* Field descriptions of the structs above, for kap_wire_get() and kap_wire_put(). */
extern const struct kap_msgpack_struct kap_wire_ping_desc, kap_wire_indirect_ping_desc, kap_wire_ack_desc,
    kap_wire_nack_desc, kap_wire_accusation_desc, kap_wire_alive_desc, kap_wire_push_pull_desc, kap_wire_node_desc,
    kap_wire_user_header_desc, kap_wire_compress_desc, kap_wire_err_desc;

/* The type of a Serf message, which is the byte after KAP_WIRE_USER. */
enum kap_serf_type {
    KAP_SERF_LEAVE = 0,
    KAP_SERF_JOIN = 1,
    KAP_SERF_PUSH_PULL = 2,
    KAP_SERF_EVENT = 3,
    KAP_SERF_QUERY = 4,
    KAP_SERF_QUERY_RESPONSE = 5,
    KAP_SERF_CONFLICT_RESPONSE = 6,
    KAP_SERF_KEY_REQUEST = 7,
    KAP_SERF_KEY_RESPONSE = 8,
    KAP_SERF_RELAY = 9,
};

/* Flags. A query may request an ack, and may forbid forwarding. A response may be such an ack. */
enum { KAP_SERF_QUERY_ACK = 1, KAP_SERF_QUERY_NO_BROADCAST = 2, KAP_SERF_RESPONSE_IS_ACK = 1 };

/* Leave intent: `node` is leaving gracefully. With `prune`, receivers delete it from their tables. */
struct kap_serf_leave {
    uint64_t ltime;
    struct kap_str node;
    bool prune;
};

/* Join intent: `node` has joined, which overrides older leave intents. */
struct kap_serf_join {
    uint64_t ltime;
    struct kap_str node;
};

/* Serf's state in a push/pull, beginning with its clocks for intents, user events and queries. */
struct kap_serf_push_pull {
    uint64_t ltime, event_ltime, query_ltime;
    struct kap_str status_ltimes; /* Encoded map from each member's name to the Lamport time of its latest intent. */
    struct kap_str left_members;  /* Encoded list of the names of members that have left. */
    struct kap_str events;        /* Encoded list of recent user events. Each item is nil or a struct kap_serf_slot. */
};

/* The user events of one Lamport time. */
struct kap_serf_slot {
    uint64_t ltime;
    struct kap_str events; /* Encoded list of struct kap_serf_slot_event. */
};

struct kap_serf_slot_event {
    struct kap_str name, payload;
};

/* A user event, as broadcast by the command `serf event`. */
struct kap_serf_event {
    uint64_t ltime;
    struct kap_str name, payload;
    bool coalesce;
};

/* A request to all members that match the filters. They respond to `addr` and `port`. */
struct kap_serf_query {
    uint64_t ltime;
    uint32_t id, flags;
    struct kap_str addr, source_node, name, payload;
    /* Encoded list of byte strings, each a filter type and a filter. */
    struct kap_str filters;
    int64_t timeout_ns;
    uint16_t port;
    /* Number of other members through which each response is to be sent as well. */
    uint8_t relay_factor;
};

/* The response of member `from` to the query with this `ltime` and `id`. */
struct kap_serf_response {
    uint64_t ltime;
    uint32_t id, flags;
    struct kap_str from, payload;
};

/* A query filter that selects members whose `tag` matches the regular expression `expr`. */
struct kap_serf_tag_filter {
    struct kap_str expr, tag;
};

/* The response to a query about a name conflict: the responder's table entry for that name. */
struct kap_serf_conflict {
    struct kap_str addr, name;
    struct kap_str tags; /* Encoded map from tag key to value. */
    uint16_t port;
    int64_t status; /* 1 is alive, 2 leaving, 3 left and 4 failed. */
    uint8_t protocol_min, protocol_max, protocol_cur, delegate_min, delegate_max, delegate_cur;
};

/* The payload of a query that installs, uses or removes an encryption key. */
struct kap_serf_key_request {
    struct kap_str key;
};

struct kap_serf_key_response {
    bool result;
    struct kap_str message, primary;
    struct kap_str keys; /* Encoded list of the keys in base64, or nil. */
};

/* Header that asks the receiver to forward the query response that follows it. */
struct kap_serf_relay {
    struct kap_str dest_addr; /* An encoded struct kap_serf_udp_addr. */
    struct kap_str dest_name;
};

struct kap_serf_udp_addr {
    struct kap_str ip, zone;
    int64_t port;
};

/* Field descriptions of the Serf structs, for kap_wire_get() and kap_wire_put(). */
extern const struct kap_msgpack_struct kap_serf_leave_desc, kap_serf_join_desc, kap_serf_push_pull_desc,
    kap_serf_slot_desc, kap_serf_slot_event_desc, kap_serf_event_desc, kap_serf_query_desc, kap_serf_response_desc,
    kap_serf_tag_filter_desc, kap_serf_conflict_desc, kap_serf_key_request_desc, kap_serf_key_response_desc,
    kap_serf_relay_desc, kap_serf_udp_addr_desc;

/* Decodes the object at the start of `in` into `out`, a struct of `size` bytes. Returns false if the object does not
 * match `desc` or is truncated. */
bool kap_wire_get(struct kap_str in, const struct kap_msgpack_struct *desc, void *out, size_t size);
#define KAP_WIRE_GET(in, desc, out) kap_wire_get((in), &(desc), (out), sizeof *(out))
/* Appends the type byte and the encoded `msg`. For a Serf message, the caller appends KAP_WIRE_USER first. */
void kap_wire_put(struct kap_buf *b, uint8_t type, const struct kap_msgpack_struct *desc, const void *msg);

/* One tag of a member. The encoded tags are called its meta: the byte 0xff and a msgpack map of strings. A meta in any
 * other form is taken as the value of the tag "role". */
struct kap_wire_tag {
    struct kap_str key, value;
};
/* Decodes at most `max` tags, which borrow from `meta`, and returns their number. Stops early at damaged data. */
size_t kap_wire_tags_get(struct kap_str meta, struct kap_wire_tag *tags, size_t max);
/* Appends the tags as a meta. Returns KAP_ELIMIT and appends nothing if that exceeds KAP_WIRE_META_BYTES. */
enum kap_status kap_wire_tags_put(struct kap_buf *b, const struct kap_wire_tag *tags, size_t n, struct kap_error *err);

/* Callback for one part of a compound message, which bundles several messages in one datagram. */
typedef void (*kap_wire_part_fn)(void *ctx, struct kap_str part);
/* Calls `each` for every complete, non-empty part of a compound message, in order. */
void kap_wire_compound_get(struct kap_str body, kap_wire_part_fn each, void *ctx);
/* Appends a compound message of 1 to 127 non-empty parts. A single part is written without the compound header. */
void kap_wire_compound_put(struct kap_buf *b, const struct kap_str *parts, size_t n);

/* Appends the type byte KAP_WIRE_CRC, the CRC-32 of `message`, and `message`. */
void kap_wire_crc_put(struct kap_buf *b, struct kap_str message);
/* Checks and strips a CRC. `in` includes its type byte. Sets `*ret` to the message behind the CRC, or to all of `in` if
 * there is no CRC. Returns false if the CRC is wrong. */
bool kap_wire_crc_get(struct kap_str in, struct kap_str *ret);

/* Appends a KAP_WIRE_COMPRESS message that contains `message`, which must begin with its own type byte. */
void kap_wire_compress_put(struct kap_buf *b, struct kap_str message);
/* Appends the message inside a KAP_WIRE_COMPRESS message to `out`. Returns KAP_EINVAL if it is damaged, and KAP_ELIMIT
 * if it is longer than `limit_bytes`. */
enum kap_status kap_wire_compress_get(struct kap_str body, size_t limit_bytes, struct kap_buf *out,
                                      struct kap_error *err);

/* Progress in finding the end of a message on a TCP stream. Such messages have no length prefix, so the reader has to
 * parse them as they arrive. Keeping the progress between reads bounds how often each byte is examined. */
struct kap_wire_scan {
    size_t at;          /* Offset of the first object that is not complete yet. */
    int64_t nodes_left; /* Number of members still to come in a push/pull, or -1 before the header was read. */
    int64_t tail_bytes; /* Size of the raw bytes after the last object: Serf's state, or the user message. */
};
#define KAP_WIRE_SCAN_START ((struct kap_wire_scan){ .nodes_left = -1 })
/* Continues the scan. `in` is everything received so far, decrypted and beginning with the type byte. Returns
 * KAP_MSGPACK_OK if the message is complete, and `scan->at` is then its length. Returns KAP_MSGPACK_MORE if bytes are
 * missing, and KAP_MSGPACK_BAD if the message is invalid or too large. Only the types push/pull, user, compress, ping,
 * ack and error are valid on a stream. */
enum kap_msgpack_state kap_wire_scan(struct kap_wire_scan *scan, struct kap_str in);

#endif
