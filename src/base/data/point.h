/* Points and batches as the nodes of a running task pass them to each other. A point is one measurement with tags,
 * fields and a time. A batch is a set of points of one group (base/data/group.h), such as a window. It is passed as a
 * header followed by its points.
 *
 * All that a point or a header refers to is valid only until the call that delivers it returns. A node that keeps a
 * point must copy it, with kap_point_copy() or into storage of its own. The field keys of a point are unique but in no
 * particular order, so output that shows fields sorts them by name. Only the worker thread that runs the task uses its
 * points. */
#ifndef KAP_BASE_DATA_POINT_H
#define KAP_BASE_DATA_POINT_H

#include "base/data/group.h"
#include "base/data/value.h"
#include "base/memory/arena.h"

struct kap_field {
    const struct kap_sym *key;
    struct kap_value v;
};

struct kap_point {
    /* The point's own timestamp, not its time of arrival. */
    int64_t time_ns;
    /* Database and retention policy. Both are the empty symbol within batches. */
    const struct kap_sym *db, *rp;
    /* The measurement. */
    const struct kap_sym *name;
    /* All tags of the point, not only those of its group. */
    const struct kap_tags *tags;
    /* The point's group within the task, or NULL if it has none yet. */
    struct kap_group *group;
    uint32_t nfields;
    /* Set only on a point that enters a task. The engine, which routes points to tasks, has already found that the
     * from() node selects the point, so that node need not check again. */
    bool is_selected;
    const struct kap_field *fields;
};

/* The header of a batch. */
struct kap_batch_begin {
    /* The time of the batch as a whole, which Kapacitor 1.5.7 calls tmax. */
    int64_t time_ns;
    /* The measurement. */
    const struct kap_sym *name;
    /* The group's tags are also the tags of the batch. */
    struct kap_group *group;
    /* Number of points that follow, or 0 if it is unknown. */
    uint32_t size_hint;
};

/* Returns the value of a field, or NULL if the point has no such field. */
const struct kap_value *kap_point_field(const struct kap_point *p, const struct kap_sym *key);
/* Copies a point with its fields and strings into one allocation, and takes references to its tags and group. The
 * caller frees the copy with kap_point_free(). */
struct kap_point *kap_point_copy(const struct kap_point *p);
/* Replaces the copy `old`, which may be NULL, with a copy of `p` and returns that. The memory is reused if the size is
 * the same. *bytes must be the kap_point_bytes() of `old`, and is set to that of the new copy. `gs` is the table that
 * the groups of both points belong to. */
struct kap_point *kap_point_replace(struct kap_groups *gs, struct kap_point *old, size_t *bytes,
                                    const struct kap_point *p);
/* Frees a copy and releases its references. `gs` is the table that its group belongs to. `p` may be NULL. */
void kap_point_free(struct kap_groups *gs, struct kap_point *p);
/* Returns the size of the allocation for a copy of the point. */
size_t kap_point_bytes(const struct kap_point *p);

/* A complete batch in memory, for nodes that need all its points at once. */
struct kap_batch {
    struct kap_batch_begin begin;
    struct kap_point **points; /* Copies that the batch owns. */
    size_t n, cap;
};
void kap_batch_add(struct kap_batch *b, const struct kap_point *p); /* Appends a copy of the point. */
/* Frees all points of the batch and their array, and leaves `begin` unchanged. `gs` is the table that their groups
 * belong to. */
void kap_batch_clear(struct kap_groups *gs, struct kap_batch *b);

#endif
