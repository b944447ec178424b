/* Tag sets: the tags of a point, such as host=a and dc=x, sorted by key in byte order. A set is immutable and
 * reference-counted, so all points of a series share one. A node that changes tags (eval, default, delete, join and
 * others) creates a new set, so equal sets may be different objects. All functions are thread-safe. */
#ifndef KAP_BASE_DATA_TAGS_H
#define KAP_BASE_DATA_TAGS_H

#include "base/containers/sym.h"

struct kap_tag {
    const struct kap_sym *key;
    struct kap_str val;
};

struct kap_tags {
    _Atomic uint32_t refs;
    uint32_t n;
    uint64_t hash; /* Hash of all keys and values. It is the same on every member of a cluster. */
    struct kap_tag v[];
};

/* The set without tags. It is never freed. */
extern const struct kap_tags *const kap_tags_empty;

/* Creates a set with copies of the values, and gives the caller one reference. `v` need not be sorted. If a key occurs
 * twice, its last value is used. */
const struct kap_tags *kap_tags_new(const struct kap_tag *v, size_t n);
/* Adds a reference and returns `t`, which must not be NULL. */
const struct kap_tags *kap_tags_ref(const struct kap_tags *t);
void kap_tags_unref(const struct kap_tags *t); /* Accepts NULL. */
/* Returns the value of a tag, which belongs to the set, or NULL if the set has no such key. */
const struct kap_str *kap_tags_get(const struct kap_tags *t, const struct kap_sym *key);
/* Returns whether two sets have the same keys and values. */
bool kap_tags_eq(const struct kap_tags *a, const struct kap_tags *b);
size_t kap_tags_bytes(const struct kap_tags *t); /* Returns the memory that the set uses, for accounting. */

#endif
