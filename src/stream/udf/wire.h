/* Encodes the requests that the server sends to a user defined function (UDF), and decodes its responses. The messages
 * are the protobufs of udf.proto. Each is sent as a *frame*: its length as a varint, followed by its bytes. This module
 * does no I/O; stream/udf/session.h carries the frames.
 *
 * The write functions append one frame to a buffer. A decoded message borrows from the frame and from the arena. The
 * functions have no shared state. */
#ifndef KAP_STREAM_UDF_WIRE_H
#define KAP_STREAM_UDF_WIRE_H

#include "base/containers/buf.h"
#include "base/data/point.h"
#include "base/memory/arena.h"

/* The largest frame that is accepted. It is large because a snapshot or a point cannot be split. */
#define KAP_UDF_FRAME_BYTES ((size_t)128 << 20)
/* The error text for output that is not a valid frame. The usual cause is a UDF that prints to its standard output. */
#define KAP_UDF_NO_PROTOCOL "what it writes is not the protocol of UDFs: does it print to standard output?"

/* The kinds of messages. Each value is the protobuf field number, which is the same in requests and responses. */
enum kap_udf_kind {
    KAP_UDF_NONE,
    KAP_UDF_INFO,
    KAP_UDF_INIT,
    KAP_UDF_KEEPALIVE,
    KAP_UDF_SNAPSHOT,
    KAP_UDF_RESTORE,
    KAP_UDF_ERROR, /* Only a UDF sends this kind. */
    KAP_UDF_BEGIN = 16,
    KAP_UDF_POINT,
    KAP_UDF_END,
};
/* Returns the kind's name in lower case, such as "keepalive", or "unknown". */
const char *kap_udf_kind_name(enum kap_udf_kind kind);

/* --- Requests to the UDF --- */

struct kap_udf_option { /* One property call on the UDF's node in the script, such as .field('value'). */
    struct kap_str name;
    const struct kap_value *values; /* The arguments, of type BOOL, INT, FLOAT, STRING or DURATION. */
    size_t n;
};

/* Control requests. They ask the UDF to describe itself, to initialize itself with the script's options, to echo
 * `time`, to return its state, and to load a state. */
void kap_udf_write_info(struct kap_buf *out);
void kap_udf_write_init(struct kap_buf *out, const struct kap_udf_option *options, size_t n, struct kap_str task,
                        struct kap_str node);
void kap_udf_write_keepalive(struct kap_buf *out, int64_t time);
void kap_udf_write_snapshot(struct kap_buf *out);
void kap_udf_write_restore(struct kap_buf *out, struct kap_str state);
/* Data: a point of a stream, and the beginning, a point and the end of a batch. `scratch` is for temporary memory.
 * These functions return KAP_EINVAL, and write nothing, if some text is not UTF-8, because the agent libraries of UDFs
 * reject that. */
enum kap_status kap_udf_write_point(struct kap_buf *out, const struct kap_point *p, struct kap_arena *scratch,
                                    struct kap_error *err);
enum kap_status kap_udf_write_begin(struct kap_buf *out, const struct kap_batch_begin *b, struct kap_arena *scratch,
                                    struct kap_error *err);
enum kap_status kap_udf_write_batch_point(struct kap_buf *out, const struct kap_point *p, struct kap_arena *scratch,
                                          struct kap_error *err);
enum kap_status kap_udf_write_end(struct kap_buf *out, const struct kap_batch_begin *b, struct kap_arena *scratch,
                                  struct kap_error *err);

/* --- Responses from the UDF --- */

/* Sets `*ret_bytes` to the size of the first frame of `in`, or to 0 if that frame is not complete yet. Returns
 * KAP_ELIMIT if it is too long, and KAP_EINVAL if its length is malformed. */
enum kap_status kap_udf_find_frame(struct kap_str in, size_t *ret_bytes, struct kap_error *err);
/* Returns the kind of a complete frame without decoding the rest, or KAP_UDF_NONE if the kind is unknown. */
enum kap_udf_kind kap_udf_peek_kind(struct kap_str frame);

/* An option that the UDF accepts. */
struct kap_udf_info_option {
    struct kap_str name;
    enum kap_type *types; /* The types of its `n` arguments. */
    size_t n;
};

/* A decoded response. `kind` determines which fields are set. */
struct kap_udf_message {
    enum kap_udf_kind kind;
    /* For INIT and RESTORE: the request has succeeded. */
    bool success;
    /* For INIT, RESTORE and ERROR: the error text. For SNAPSHOT: the state. */
    struct kap_str text;
    /* For KEEPALIVE: the time of the request. */
    int64_t time;
    /* For INFO: whether the UDF takes and emits batches instead of single points, and its options. */
    bool wants_batch, provides_batch;
    struct kap_udf_info_option *options;
    size_t noptions;
    /* --- For BEGIN, POINT and END --- */
    /* The time, the names, and the fields, which are sorted by key without duplicates. Its tags and group are not
     * set. */
    struct kap_point point;
    /* The tag keys by which the data are grouped. */
    struct kap_dims dims;
    struct kap_tag *tags;
    size_t ntags;
};

/* Decodes one complete frame. Returns KAP_EINVAL if it is malformed or of an unknown kind. */
enum kap_status kap_udf_read(struct kap_str frame, struct kap_arena *arena, struct kap_udf_message *ret,
                             struct kap_error *err);

#endif
