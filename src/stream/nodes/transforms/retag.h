/* The message handling that the nodes default() and delete() share. Both change the fields and tags of points that pass
 * through, and changed tags may move a point or batch to another group.
 *
 * The node's state must begin with a struct kap_retag, whose `ops` the node sets when it opens. Only the task's worker
 * thread uses it. */
#ifndef KAP_STREAM_NODES_RETAG_H
#define KAP_STREAM_NODES_RETAG_H

#include "stream/runtime/util.h"

/* The changes that a node makes. `state` is the node's state. */
struct kap_retag_ops {
    /* Writes the new fields of the point to the `fields` of struct kap_retag. */
    void (*fields)(struct kap_node *n, void *state, const struct kap_point *p);
    /* Returns a reference to the new tags, which is `tags` itself if nothing changes. */
    const struct kap_tags *(*tags)(struct kap_node *n, void *state, const struct kap_tags *tags);
    /* Returns a reference to the group of a stream's point `p`, given its new tags. */
    struct kap_group *(*group)(struct kap_node *n, void *state, const struct kap_point *p, const struct kap_tags *tags);
};

struct kap_retag {
    const struct kap_retag_ops *ops;
    /* Reused buffers for the new fields and tags of the current point. */
    struct kap_field_buf fields;
    struct kap_tag_buf tags;
    /* The new group of the current batch; a reference. NULL between batches. */
    struct kap_group *batch_group;
};

/* Frees the buffers. */
void kap_retag_done(struct kap_retag *r);
/* Callbacks for struct kap_node_run (stream/runtime/node.h). Each applies `ops` to its message, and emits the
 * result. */
void kap_retag_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
void kap_retag_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);
void kap_retag_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
void kap_retag_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);

#endif
