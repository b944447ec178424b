/* Reader of BoltDB files (github.com/etcd-io/bbolt): a tree of buckets, each with keys in byte order, some of which are
 * buckets again. Read-only and without trust: a damaged file costs what cannot be read, never more, and no tree is walked
 * longer than the file has pages.
 * Format: https://github.com/etcd-io/bbolt/blob/main/internal/common/page.go and meta.go. Little-endian files only.
 * Ownership: keys and values point into the file, until it is closed. Threads: all, reading. */
#ifndef KAP_SERVER_IMPORT_BOLT_H
#define KAP_SERVER_IMPORT_BOLT_H

#include "base/error.h"
#include "base/str.h"

struct kap_bolt;

struct kap_bolt_bucket {
    const struct kap_bolt *db;
    uint64_t root;              /* its page */
    struct kap_str inline_page; /* of a small bucket, which lives in its parent; else empty */
};
struct kap_bolt_item {
    struct kap_str key, value;
    bool is_bucket; /* then `bucket` counts, not `value` */
    struct kap_bolt_bucket bucket;
};

/* KAP_ENOTFOUND: there is no such file. KAP_ESTATE: another process has it open for writing. Owned. */
enum kap_status kap_bolt_open(const char *path, struct kap_bolt **ret, struct kap_error *err);
/* The bytes of a file; they stay the caller's and must outlive it. */
enum kap_status kap_bolt_open_bytes(struct kap_str bytes, struct kap_bolt **ret, struct kap_error *err);
void kap_bolt_close(struct kap_bolt *db); /* NULL is fine */

struct kap_bolt_bucket kap_bolt_root(const struct kap_bolt *db);
/* Calls fn for each item in order, until it returns false. What is damaged is left out: all else comes, and then the error
 * says how many pages were lost. */
enum kap_status kap_bolt_each(const struct kap_bolt_bucket *bucket,
                              bool (*fn)(void *ctx, const struct kap_bolt_item *item), void *ctx,
                              struct kap_error *err);
/* KAP_ENOTFOUND: it has no bucket of that name. */
enum kap_status kap_bolt_find(const struct kap_bolt_bucket *in, struct kap_str name, struct kap_bolt_bucket *ret,
                              struct kap_error *err);

#endif
