/* Encodes and decodes the state of a node, for the save() and load() callbacks with which nodes write a task's snapshot
 * (node.h).
 *
 * The encoding is a version byte, followed by little-endian numbers, length-prefixed strings, and values that carry
 * their type. The reader does not trust its input. After truncated or invalid data it sets `bad` and returns empty
 * values, so a caller needs to check only once, with kap_snap_end().
 *
 * Ownership: a reader borrows its input, and the strings that it returns point into that. Threads: a reader or writer
 * is used by one thread. */
#ifndef KAP_STREAM_RUNTIME_SNAPSHOT_H
#define KAP_STREAM_RUNTIME_SNAPSHOT_H

#include "base/containers/buf.h"
#include "base/data/point.h"
#include "lang/lambda/lambda.h"

/* A writer or a reader. */
struct kap_snap {
    struct kap_buf *out; /* The buffer to which a writer appends. */
    struct kap_str in;   /* The input that a reader has not consumed yet. */
    bool bad;            /* The input was truncated or invalid. Callers may set this too. */
    uint8_t version;
};

/* Appends the version byte to `out`, and returns a writer for the rest. */
struct kap_snap kap_snap_writer(struct kap_buf *out, uint8_t version);
/* Initializes a reader for `data`. Fails unless the data have exactly this version. */
enum kap_status kap_snap_reader(struct kap_snap *r, struct kap_str data, uint8_t version, struct kap_error *err);
/* Like kap_snap_reader(), but accepts all versions from `oldest` to `newest`. `r->version` says which one the data
 * have. */
enum kap_status kap_snap_reader_since(struct kap_snap *r, struct kap_str data, uint8_t oldest, uint8_t newest,
                                      struct kap_error *err);
/* Checks the reader after the last item. Fails if the input was truncated or invalid, or if bytes are left over. */
enum kap_status kap_snap_end(const struct kap_snap *r, struct kap_error *err);

/* The following functions each write one item, which the kap_snap_get function for that type reads. */
void kap_snap_byte(struct kap_snap *w, uint8_t b);
void kap_snap_u64(struct kap_snap *w, uint64_t u);
void kap_snap_i64(struct kap_snap *w, int64_t i);
/* Writes `n` 64-bit words that are in the machine's byte order, as that many calls of kap_snap_u64() would. */
void kap_snap_words(struct kap_snap *w, const void *words, size_t n);
/* These also write one item each. */
void kap_snap_f64(struct kap_snap *w, double f);
void kap_snap_bytes(struct kap_snap *w, struct kap_str s);
void kap_snap_sym(struct kap_snap *w, const struct kap_sym *s); /* `s` may be NULL, and is then read back as NULL. */
void kap_snap_value(struct kap_snap *w, const struct kap_value *v); /* Writes the value of a field with its type. */
void kap_snap_tags(struct kap_snap *w, const struct kap_tags *t);
/* Writes a point with its group. A group is stored as its dimensions, measurement and tags, by which the reader looks
 * it up again. */
void kap_snap_point(struct kap_snap *w, const struct kap_point *p);
/* These two write a batch with all its points, and a group alone. */
void kap_snap_batch(struct kap_snap *w, const struct kap_batch *b);
void kap_snap_group(struct kap_snap *w, const struct kap_group *g);
/* Writes the state of a lambda's functions. `s` may be NULL. */
void kap_snap_lambda(struct kap_snap *w, const struct kap_lambda_state *s);

/* The following functions each read one item. On bad input they set `r->bad`. */
uint8_t kap_snap_get_byte(struct kap_snap *r);
uint64_t kap_snap_get_u64(struct kap_snap *r);
int64_t kap_snap_get_i64(struct kap_snap *r);
double kap_snap_get_f64(struct kap_snap *r);
struct kap_str kap_snap_get_bytes(struct kap_snap *r);
const struct kap_sym *kap_snap_get_sym(struct kap_snap *r);
struct kap_value kap_snap_get_value(struct kap_snap *r);
/* Returns a new reference to a tag set, and never NULL. */
const struct kap_tags *kap_snap_get_tags(struct kap_snap *r);
/* Returns a point that the caller frees with kap_point_free(), or NULL if the input is bad. */
struct kap_point *kap_snap_get_point(struct kap_snap *r, struct kap_groups *groups);
/* Reads a batch into `b`. The caller then owns its points and a reference to its group. Returns false if the input is
 * bad. */
bool kap_snap_get_batch(struct kap_snap *r, struct kap_groups *groups, struct kap_batch *b);
/* Returns a new reference to a group, or NULL if the input is bad. */
struct kap_group *kap_snap_get_group(struct kap_snap *r, struct kap_groups *groups);
/* Restores the state of a lambda into `s`, or skips it if `s` is NULL. Fails if that state does not fit the lambda. */
enum kap_status kap_snap_get_lambda(struct kap_snap *r, struct kap_lambda_state *s, struct kap_error *err);
/* Reads a count, written by kap_snap_u64(), of items that each take at least one byte. If it exceeds the remaining
 * input, sets `r->bad` and returns 0. */
size_t kap_snap_get_count(struct kap_snap *r);

#endif
