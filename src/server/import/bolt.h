/* Reads BoltDB files (github.com/etcd-io/bbolt), in which Kapacitor 1.x stores its data; import.h uses this. A file is
 * a tree of buckets. A bucket has keys in byte order, and the value of a key is either bytes or another bucket.
 *
 * The reader never writes, and does not trust the file. Damage loses only the items that cannot be read, and no walk
 * visits more pages than the file has. Only little-endian files are supported. The format is defined in
 * https://github.com/etcd-io/bbolt/blob/main/internal/common/page.go and meta.go.
 *
 * Keys and values point into the file, and are valid until it is closed. Any number of threads may read at once. */
#ifndef KAP_SERVER_IMPORT_BOLT_H
#define KAP_SERVER_IMPORT_BOLT_H

#include "base/error.h"
#include "base/text/str.h"

struct kap_bolt;

/* A reference to a bucket. It can be copied, and need not be freed. */
struct kap_bolt_bucket {
    const struct kap_bolt *db;
    /* Number of the bucket's root page, or 0 for an inline bucket. */
    uint64_t root;
    /* The page of an inline bucket, which is small and stored inside its parent. Empty for other buckets. */
    struct kap_str inline_page;
};

/* One key of a bucket with its value. */
struct kap_bolt_item {
    struct kap_str key, value;
    bool is_bucket; /* The item is a nested bucket, so `bucket` is valid instead of `value`. */
    struct kap_bolt_bucket bucket;
};

/* Opens a file. The caller closes *ret. Returns KAP_ENOTFOUND if the file does not exist, and KAP_ESTATE if another
 * process has it open for writing. */
enum kap_status kap_bolt_open(const char *path, struct kap_bolt **ret, struct kap_error *err);
/* Opens the contents of a file in memory. The bytes are borrowed until kap_bolt_close(). */
enum kap_status kap_bolt_open_bytes(struct kap_str bytes, struct kap_bolt **ret, struct kap_error *err);
void kap_bolt_close(struct kap_bolt *db); /* Accepts NULL. */

/* Returns the top-level bucket, which contains all others. */
struct kap_bolt_bucket kap_bolt_root(const struct kap_bolt *db);
/* Calls `fn` for each item of the bucket in key order, until it returns false. Damaged parts are skipped. All other
 * items are still visited, and the result is then an error that says how many pages or entries were lost. */
enum kap_status kap_bolt_each(const struct kap_bolt_bucket *bucket,
                              bool (*fn)(void *ctx, const struct kap_bolt_item *item), void *ctx,
                              struct kap_error *err);
/* Finds the bucket `name` directly inside `in`. Returns KAP_ENOTFOUND if there is none. */
enum kap_status kap_bolt_find(const struct kap_bolt_bucket *in, struct kap_str name, struct kap_bolt_bucket *ret,
                              struct kap_error *err);

#endif
