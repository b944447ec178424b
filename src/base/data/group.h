/* The groups into which groupBy splits a stream. The tags to group by are the dimensions, and each combination of their
 * values is a group. A running task has one table of groups (struct kap_groups) with one object for each, so equal
 * groups have equal pointers. Each group has a small index, by which the task's nodes find their state for it.
 *
 * The ID of a group is what users see:
 *    "nil"                  no dimensions
 *    "dc=x,host=a"          sorted by name; a missing tag has an empty value
 *    "NAME\ndc=x,host=a"    also grouped by measurement; only "NAME" if there are no dimensions
 *
 * Groups are reference-counted. The runtime (stream/runtime/node.h) holds a reference while a node keeps state for a
 * group. Only the worker thread that runs the task instance uses its groups. */
#ifndef KAP_BASE_DATA_GROUP_H
#define KAP_BASE_DATA_GROUP_H

#include "base/data/tags.h"

/* What a groupBy groups by. */
struct kap_dims {
    /* The measurement is a dimension too. */
    bool by_name;
    uint32_t n;
    /* The `n` tag keys, unique and sorted in byte order. */
    const struct kap_sym **names;
    /* In the dimensions of a group with `by_name`, its measurement. Otherwise NULL. */
    const struct kap_sym *name;
};

/* One group. A task may have millions, so the struct is kept small. */
struct kap_group {
    uint32_t refs;
    /* Unique within the task, and reused after the group is freed. */
    uint32_t index;
    const struct kap_dims *dims;
    /* One tag for each dimension. The value is "" if the points lack the tag. */
    const struct kap_tags *tags;
    /* Length of the ID, which is not terminated. */
    uint32_t nid;
    /* The distance of the ID from `tags` if the text of that set contains it. Otherwise 0, and it is in `own_id`. */
    uint32_t shared_id_offset : 31;
    /* `tags` is from base/data/group_tags.h. */
    uint32_t has_interned_tags : 1;
    char own_id[];
};

static inline struct kap_str kap_group_id(const struct kap_group *g)
{
    return kap_strn(g->shared_id_offset ? (const char *)g->tags + g->shared_id_offset : g->own_id, g->nid);
}

struct kap_groups;

/* Creates an empty table of groups, which the caller frees with kap_groups_free(). */
struct kap_groups *kap_groups_new(void);
/* Frees the table and all groups in it, even those that are still referenced. Accepts NULL. */
void kap_groups_free(struct kap_groups *gs);
/* Finds or creates the group that a point with the measurement `name` and these tags has when it is grouped by `dims`.
 * The caller gets one reference. */
struct kap_group *kap_groups_get(struct kap_groups *gs, const struct kap_dims *dims, const struct kap_sym *name,
                                 const struct kap_tags *tags);
/* Does the same for tags that were made only for this call, as from a snapshot. A new group does not keep them. */
struct kap_group *kap_groups_restore(struct kap_groups *gs, const struct kap_dims *dims, const struct kap_sym *name,
                                     const struct kap_tags *tags);
/* Adds a reference and returns `g`, which must not be NULL. */
struct kap_group *kap_group_ref(struct kap_group *g);
/* Releases a reference, and frees the group with the last one. `g` may be NULL. */
void kap_group_unref(struct kap_groups *gs, struct kap_group *g);
/* Returns a number that is above the index of every group, for sizing arrays. */
uint32_t kap_groups_limit(const struct kap_groups *gs);

#endif
