/* The delete node: removes fields and tags from points. retag.h, which the default node shares, passes points and
 * batches on, and calls the functions here for their new fields, tags and group. */
#include "base/memory/mem.h"
#include "stream/runtime/columns.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/transforms/retag.h"

/* The names of the fields and tags to delete. */
struct config {
    struct kap_strings fields, tags;
};

/* Indexes into `counters`. */
enum { FIELDS_DELETED, TAGS_DELETED };
static const char *const counters[] = { "fields_deleted", "tags_deleted", NULL };

/* Node-wide state, with the interned names to delete. `retag` must be the first member. */
struct state {
    struct kap_retag retag;
    const struct kap_sym **fields, **tags;
    size_t nfields, ntags;
};

/* Returns an array of the interned names, which the caller frees. */
static const struct kap_sym **intern_names(struct kap_strings s)
{
    const struct kap_sym **v = KAP_ARRAY(const struct kap_sym *, s.n + 1);
    for (size_t i = 0; i < s.n; i++)
        v[i] = kap_sym(s.v[i]);
    return v;
}

/* Copies the remaining fields of the point to `retag.fields`. */
static void delete_fields(struct kap_node *n, void *state, const struct kap_point *p)
{
    struct state *s = state;
    kap_field_buf_copy(&s->retag.fields, p->fields, p->nfields);
    for (size_t i = 0; i < s->nfields; i++)
        if (kap_field_buf_del(&s->retag.fields, s->fields[i]))
            kap_node_count(n, FIELDS_DELETED, 1);
}

/* Returns a reference to the set of remaining tags. */
static const struct kap_tags *delete_tags(struct kap_node *n, void *state, const struct kap_tags *tags)
{
    struct state *s = state;
    bool changed = false;
    for (size_t i = 0; i < s->ntags; i++) {
        if (!kap_tags_get(tags, s->tags[i]))
            continue;
        if (!changed)
            kap_tag_buf_copy(&s->retag.tags, tags);
        changed = true;
        kap_tag_buf_del(&s->retag.tags, s->tags[i]);
        kap_node_count(n, TAGS_DELETED, 1);
    }
    return changed ? kap_tag_buf_tags(&s->retag.tags) : kap_tags_ref(tags);
}

/* Returns a reference to the group that the point has with its new `tags`. Deleted tags are removed from the dimensions
 * of the group. */
static struct kap_group *find_new_group(struct kap_node *n, void *state, const struct kap_point *p,
                                        const struct kap_tags *tags)
{
    const struct state *s = state;
    const struct kap_dims *old = p->group->dims;
    const struct kap_sym **names = KAP_ARENA_ARRAY(kap_node_scratch(n), const struct kap_sym *, old->n + 1);
    struct kap_dims d = { .by_name = old->by_name, .names = names };
    for (uint32_t i = 0; i < old->n; i++)
        if (!kap_syms_has(s->tags, s->ntags, old->names[i]))
            names[d.n++] = old->names[i];
    if (d.n == old->n)
        return kap_group_ref(p->group);
    return kap_groups_get(kap_node_groups(n), &d, p->name, tags);
}

/* Passes a barrier on, unless a tag of its group is deleted. That group merges with others, for which the barrier does
 * not hold. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    const struct state *s = state;
    for (size_t i = 0; i < s->ntags; i++)
        if (kap_group_has_dim(b->group, s->tags[i]))
            return;
    kap_emit_barrier(n, b);
}

static enum kap_status open_delete(struct kap_node *n, void *state, struct kap_error *err)
{
    static const struct kap_retag_ops ops = { delete_fields, delete_tags, find_new_group };
    const struct config *c = kap_node_config(n);
    struct state *s = state;
    s->retag.ops = &ops;
    s->fields = intern_names(c->fields);
    s->nfields = c->fields.n;
    s->tags = intern_names(c->tags);
    s->ntags = c->tags.n;
    return KAP_OK;
}

static void close_delete(struct kap_node *n, void *state)
{
    struct state *s = state;
    kap_free(s->fields);
    kap_free(s->tags);
    kap_retag_done(&s->retag);
}

static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    const struct config *cfg = node->config;
    c->tags |= cfg->tags.n > 0;
    /* These fields count as read, because a counter shows how often they are present. */
    for (size_t i = 0; i < cfg->fields.n; i++)
        kap_columns_add(c, kap_sym(cfg->fields.v[i]));
    kap_columns_below(node, c);
}

static const struct kap_prop props[] = {
    { .kind = KAP_PROP_STRINGS_ADD,
      .name = "field",
      .signature = "(name string)",
      .offset = offsetof(struct config, fields),
      .doc = "The name of a field to delete; a missing field is no error. May be given several times. A point without "
             "remaining fields is passed on without fields." },
    { .kind = KAP_PROP_STRINGS_ADD,
      .name = "tag",
      .signature = "(name string)",
      .offset = offsetof(struct config, tags),
      .doc = "The name of a tag to delete; may be given several times. If the data are grouped by the tag, it is "
             "removed from the grouping, and groups that become equal are merged." },
    { 0 },
};

static const struct kap_node_run run = {
    .state_size = sizeof(struct state),
    .open = open_delete,
    .close = close_delete,
    .point = kap_retag_point,
    .begin = kap_retag_begin,
    .batch_point = kap_retag_batch_point,
    .end = kap_retag_end,
    .barrier = on_barrier,
    .counters = counters,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_delete = {
    .name = "delete",
    .kind = "delete",
    .doc = "Deletes fields and tags.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .props = props,
    .run = &run,
};
