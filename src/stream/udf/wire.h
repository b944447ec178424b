/* What the server and a UDF say to each other, as bytes (see udf.proto): frames are written to the end of a buffer and
 * read where they stand. Ownership: what is read borrows from the frame and the arena. Threads: pure functions. */
#ifndef KAP_STREAM_UDF_WIRE_H
#define KAP_STREAM_UDF_WIRE_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/data/point.h"

/* The largest frame that is accepted: snapshots and points are not divided. */
#define KAP_UDF_FRAME_BYTES ((size_t)128 << 20)
/* The message for a function that prints to the wrong stream. */
#define KAP_UDF_NO_PROTOCOL "what it writes is not the protocol of UDFs: does it print to standard output?"

enum kap_udf_kind { /* the same number in both directions */
                    KAP_UDF_NONE,
                    KAP_UDF_INFO,
                    KAP_UDF_INIT,
                    KAP_UDF_KEEPALIVE,
                    KAP_UDF_SNAPSHOT,
                    KAP_UDF_RESTORE,
                    KAP_UDF_ERROR, /* from the UDF only */
                    KAP_UDF_BEGIN = 16,
                    KAP_UDF_POINT,
                    KAP_UDF_END,
};
const char *kap_udf_kind_name(enum kap_udf_kind kind);

/* ---- to the UDF ---- */

struct kap_udf_option { /* one call of the script */
    struct kap_str name;
    const struct kap_value *values; /* BOOL, INT, FLOAT, STRING, DURATION */
    size_t n;
};

void kap_udf_write_info(struct kap_buf *out);
void kap_udf_write_init(struct kap_buf *out, const struct kap_udf_option *options, size_t n, struct kap_str task,
                        struct kap_str node);
void kap_udf_write_keepalive(struct kap_buf *out, int64_t time);
void kap_udf_write_snapshot(struct kap_buf *out);
void kap_udf_write_restore(struct kap_buf *out, struct kap_str state);
/* Data. KAP_EINVAL: it holds text that is not UTF-8, which agents do not take; nothing is written then. */
enum kap_status kap_udf_write_point(struct kap_buf *out, const struct kap_point *p, struct kap_arena *scratch,
                                    struct kap_error *err);
enum kap_status kap_udf_write_begin(struct kap_buf *out, const struct kap_batch_begin *b, struct kap_arena *scratch,
                                    struct kap_error *err);
enum kap_status kap_udf_write_batch_point(struct kap_buf *out, const struct kap_point *p, struct kap_arena *scratch,
                                          struct kap_error *err);
enum kap_status kap_udf_write_end(struct kap_buf *out, const struct kap_batch_begin *b, struct kap_arena *scratch,
                                  struct kap_error *err);

/* ---- from the UDF ---- */

/* The first frame of `in`. KAP_OK with a length of 0: it is not all there yet. KAP_ELIMIT: it is too long. */
enum kap_status kap_udf_find_frame(struct kap_str in, size_t *ret_bytes, struct kap_error *err);
/* Its kind, without reading the rest; KAP_UDF_NONE: not known. */
enum kap_udf_kind kap_udf_peek_kind(struct kap_str frame);

struct kap_udf_info_option {
    struct kap_str name;
    enum kap_type *types; /* of its arguments */
    size_t n;
};

struct kap_udf_message {
    enum kap_udf_kind kind;
    bool success;        /* INIT, RESTORE */
    struct kap_str text; /* why not; ERROR; the state of SNAPSHOT */
    int64_t time;        /* KEEPALIVE */
    /* INFO */
    bool wants_batch, provides_batch;
    struct kap_udf_info_option *options;
    size_t noptions;
    /* BEGIN, POINT, END */
    struct kap_point point; /* time, names, fields (sorted by key, each once); no tags and no group */
    struct kap_dims dims;
    struct kap_tag *tags;
    size_t ntags;
};

enum kap_status kap_udf_read(struct kap_str frame, struct kap_arena *arena, struct kap_udf_message *ret,
                             struct kap_error *err);

#endif
