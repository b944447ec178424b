/* A block is a batch of points that does not belong to a task yet: the result of a query for one series, or one record
 * of a batch recording (a .brpl file). It has no group, because groups (the parts into which groupBy splits the data,
 * base/data/group.h) exist only within a task. The running task that receives the block derives the group from the
 * block's tags.
 *
 * The creator owns a block, and one thread at a time uses it. */
#ifndef KAP_BASE_DATA_BLOCK_H
#define KAP_BASE_DATA_BLOCK_H

#include "base/data/point.h"

struct kap_block {
    /* The measurement. */
    const struct kap_sym *name;
    /* The tags that identify the batch. The block holds a reference. */
    const struct kap_tags *tags;
    /* The measurement is part of the group's identity. */
    bool by_name;
    /* `time_ns` is known. */
    bool has_time;
    /* The time of the batch as a whole. */
    int64_t time_ns;
    /* The `n` points. The `group` of each is NULL. */
    struct kap_point *points;
    size_t n, cap;
    /* Holds the fields and strings of the points. */
    struct kap_arena *arena;
};

/* Returns an empty block, which takes its own reference to `tags`. The arguments become the fields of the same names,
 * and the caller frees the block. */
struct kap_block *kap_block_new(const struct kap_sym *name, const struct kap_tags *tags, bool by_name);
void kap_block_free(struct kap_block *b); /* Accepts NULL. */
/* Appends a point. Fields and strings are copied, and fields with a missing value are left out. The point takes a
 * reference to `tags`, or to the block's tags if `tags` is NULL. */
void kap_block_add(struct kap_block *b, int64_t time_ns, const struct kap_tags *tags, const struct kap_field *fields,
                   size_t nfields);

#endif
