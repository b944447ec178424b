/* What default and delete have in common: fields and tags of points and batches change on their way through, and with the
 * tags the group. A node's state begins with a struct kap_retag, whose `ops` open() sets.
 * Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_RETAG_H
#define KAP_STREAM_NODES_RETAG_H

#include "stream/runtime/util.h"

struct kap_retag_ops {
    void (*fields)(struct kap_node *n, void *state, const struct kap_point *p); /* into retag->fields */
    const struct kap_tags *(*tags)(struct kap_node *n, void *state, const struct kap_tags *tags); /* a reference */
    struct kap_group *(*group)(struct kap_node *n, void *state, const struct kap_point *p,
                               const struct kap_tags *tags); /* of a point with these tags now; a reference */
};

struct kap_retag {
    const struct kap_retag_ops *ops;
    struct kap_field_buf fields;
    struct kap_tag_buf tags;
    struct kap_group *batch_group; /* of the batch that passes */
};

void kap_retag_done(struct kap_retag *r);
void kap_retag_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
void kap_retag_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);
void kap_retag_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in);
void kap_retag_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in);

#endif
