/* Passes a point or batch that has raised an event to the children of the alert node. On the way it adds the tags and
 * fields that the script requests with levelTag(), idField() and similar properties. alert_impl.h explains the node. */
#include "stream/nodes/alert/alert_impl.h"

/* Returns a new reference to a tag set that has `tags` and the event's level and ID, as far as they are requested. */
static const struct kap_tags *make_annotated_tags(struct state *s, const struct kap_tags *tags,
                                                  const struct kap_event *ev)
{
    const struct config *c = s->cfg;
    kap_tag_buf_copy(&s->tags, tags);
    if (c->level_tag.n)
        kap_tag_buf_set(&s->tags, kap_sym(c->level_tag), kap_str(kap_level_name(ev->level)));
    if (c->id_tag.n)
        kap_tag_buf_set(&s->tags, kap_sym(c->id_tag), ev->id);
    return kap_tag_buf_tags(&s->tags);
}

/* Returns a copy of the point with the requested fields of the event. Its fields are in `s->fields`, and are valid
 * until the next call. */
static struct kap_point annotate_fields(struct state *s, const struct kap_point *p, const struct kap_event *ev)
{
    const struct config *c = s->cfg;
    kap_field_buf_copy(&s->fields, p->fields, p->nfields);
    if (c->level_field.n)
        kap_field_buf_set(&s->fields, kap_sym(c->level_field), kap_value_s(kap_str(kap_level_name(ev->level))));
    if (c->message_field.n)
        kap_field_buf_set(&s->fields, kap_sym(c->message_field), kap_value_s(ev->message));
    if (c->id_field.n)
        kap_field_buf_set(&s->fields, kap_sym(c->id_field), kap_value_s(ev->id));
    if (c->duration_field.n)
        kap_field_buf_set(&s->fields, kap_sym(c->duration_field), kap_value_i(ev->duration_ns));
    return kap_point_with(p, &s->fields);
}

void alert_pass_point(struct kap_node *n, struct state *s, const struct kap_point *p, const struct kap_event *ev)
{
    struct kap_point q = s->annotates_fields ? annotate_fields(s, p, ev) : *p;
    if (!s->annotates_tags) {
        kap_emit_point(n, &q);
        return;
    }
    q.tags = make_annotated_tags(s, p->tags, ev);
    q.group = kap_regroup(n, p->group, p->name, q.tags);
    kap_emit_point(n, &q);
    kap_group_unref(kap_node_groups(n), q.group);
    kap_tags_unref(q.tags);
}

/* Emits one point of the batch with the event's tags and fields, as a member of `group`. */
static void pass_batch_point(struct kap_node *n, struct state *s, const struct kap_point *p, struct kap_group *group,
                             const struct kap_event *ev)
{
    struct kap_point q = s->annotates_fields ? annotate_fields(s, p, ev) : *p;
    q.group = group;
    if (!s->annotates_tags) {
        kap_emit_batch_point(n, &q);
        return;
    }
    q.tags = make_annotated_tags(s, p->tags, ev);
    kap_emit_batch_point(n, &q);
    kap_tags_unref(q.tags);
}

void alert_pass_batch(struct kap_node *n, struct state *s, const struct kap_event *ev)
{
    struct kap_batch_begin b = s->batch.begin;
    struct kap_group *regrouped = NULL;
    if (s->annotates_tags) {
        const struct kap_tags *tags = make_annotated_tags(s, b.group->tags, ev);
        b.group = regrouped = kap_batch_regroup(n, b.group, b.name, tags);
        kap_tags_unref(tags);
    }
    kap_emit_begin(n, &b);
    for (size_t i = 0; i < s->batch.n; i++)
        pass_batch_point(n, s, s->batch.points[i], b.group, ev);
    kap_emit_end(n, &b);
    if (regrouped)
        kap_group_unref(kap_node_groups(n), regrouped);
}
