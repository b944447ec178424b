/* Implements retag.h, the message callbacks of the nodes default() and delete(). Each point is emitted with the fields
 * and tags that the node's `ops` compute. The group of a batch is determined once at its beginning, and applies to all
 * its points. */
#include "stream/nodes/transforms/retag.h"

void kap_retag_done(struct kap_retag *r)
{
    kap_field_buf_done(&r->fields);
    kap_tag_buf_done(&r->tags);
}

void kap_retag_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_retag *r = state;
    r->ops->fields(n, state, p);
    struct kap_point q = kap_point_with(p, &r->fields);
    q.tags = r->ops->tags(n, state, p->tags);
    q.group = r->ops->group(n, state, p, q.tags);
    kap_emit_point(n, &q);
    kap_group_unref(kap_node_groups(n), q.group);
    kap_tags_unref(q.tags);
}

void kap_retag_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_retag *r = state;
    struct kap_batch_begin nb = *b;
    const struct kap_tags *tags = r->ops->tags(n, state, b->group->tags);
    nb.group = tags == b->group->tags ? kap_group_ref(b->group) : kap_batch_regroup(n, b->group, b->name, tags);
    kap_tags_unref(tags);
    r->batch_group = nb.group;
    kap_emit_begin(n, &nb);
}

void kap_retag_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_retag *r = state;
    r->ops->fields(n, state, p);
    struct kap_point q = kap_point_with(p, &r->fields);
    q.tags = r->ops->tags(n, state, p->tags);
    q.group = r->batch_group;
    kap_emit_batch_point(n, &q);
    kap_tags_unref(q.tags);
}

void kap_retag_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_retag *r = state;
    struct kap_batch_begin nb = *b;
    nb.group = r->batch_group;
    kap_emit_end(n, &nb);
    kap_group_unref(kap_node_groups(n), nb.group);
    r->batch_group = NULL;
}
