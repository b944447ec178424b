/* The default node: gives points the fields and tags that they lack. retag.h, which the delete node shares, passes
 * points and batches on, and calls the functions here for their new fields, tags and group. */
#include "stream/nodes/transforms/default.h"

#include "stream/runtime/columns.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/transforms/retag.h"

/* The default values of fields and of tags, by name. */
struct config {
    struct kap_keyed_values fields, tags;
};

/* Indexes into `counters`. */
enum { FIELDS_DEFAULTED, TAGS_DEFAULTED };
static const char *const counters[] = { "fields_defaulted", "tags_defaulted", NULL };

/* Node-wide state. `retag` must be the first member. */
struct state {
    struct kap_retag retag;
    const struct config *cfg;
};

bool kap_default_has_text(const struct kap_graph_node *node, struct kap_str text, bool is_tag)
{
    const struct config *c = node->config;
    const struct kap_keyed_values *defaults = is_tag ? &c->tags : &c->fields;
    for (size_t i = 0; i < defaults->n; i++)
        if (defaults->v[i].v.type == KAP_STRING && kap_str_eq(defaults->v[i].v.s, text))
            return true;
    return false;
}

/* Copies the fields of the point to `retag.fields`, and adds the defaults of those that are missing. */
static void add_default_fields(struct kap_node *n, void *state, const struct kap_point *p)
{
    struct state *s = state;
    kap_field_buf_copy(&s->retag.fields, p->fields, p->nfields);
    for (size_t i = 0; i < s->cfg->fields.n; i++) {
        const struct kap_keyed_value *d = &s->cfg->fields.v[i];
        const struct kap_value *v = kap_field_buf_get(&s->retag.fields, d->key);
        if (v && v->type != KAP_MISSING)
            continue;
        kap_field_buf_set(&s->retag.fields, d->key, d->v);
        kap_node_count(n, FIELDS_DEFAULTED, 1);
    }
}

/* Returns a reference to `tags` with defaults for those that are missing or empty. */
static const struct kap_tags *add_default_tags(struct kap_node *n, void *state, const struct kap_tags *tags)
{
    struct state *s = state;
    bool changed = false;
    for (size_t i = 0; i < s->cfg->tags.n; i++) {
        const struct kap_keyed_value *d = &s->cfg->tags.v[i];
        const struct kap_str *v = kap_tags_get(tags, d->key);
        if (v && v->n)
            continue;
        if (!changed)
            kap_tag_buf_copy(&s->retag.tags, tags);
        changed = true;
        kap_tag_buf_set(&s->retag.tags, d->key, d->v.s);
        kap_node_count(n, TAGS_DEFAULTED, 1);
    }
    return changed ? kap_tag_buf_tags(&s->retag.tags) : kap_tags_ref(tags);
}

/* Begins a batch. For the counters the batch itself is one more point, which has no fields, as in Kapacitor 1.5.7. */
static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    kap_node_count(n, FIELDS_DEFAULTED, (int64_t)((const struct state *)state)->cfg->fields.n);
    kap_retag_begin(n, state, gs, b, in);
}

/* Returns a reference to the group that the point has with its new `tags`. */
static struct kap_group *find_new_group(struct kap_node *n, void *state, const struct kap_point *p,
                                        const struct kap_tags *tags)
{
    return tags == p->tags ? kap_group_ref(p->group) : kap_regroup(n, p->group, p->name, tags);
}

/* Passes a barrier on, unless a default fills a tag of its group. The points of that group move to another one, for
 * which the barrier does not hold. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    const struct state *s = state;
    for (size_t i = 0; i < s->cfg->tags.n; i++) {
        const struct kap_sym *key = s->cfg->tags.v[i].key;
        const struct kap_str *v = kap_tags_get(b->group->tags, key);
        if (kap_group_has_dim(b->group, key) && !(v && v->n))
            return;
    }
    kap_emit_barrier(n, b);
}

static enum kap_status open_default(struct kap_node *n, void *state, struct kap_error *err)
{
    static const struct kap_retag_ops ops = { add_default_fields, add_default_tags, find_new_group };
    struct state *s = state;
    s->retag.ops = &ops;
    s->cfg = kap_node_config(n);
    return KAP_OK;
}

static void close_default(struct kap_node *n, void *state)
{
    kap_retag_done(&((struct state *)state)->retag);
}

static enum kap_status set_field(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    return kap_keyed_set_any(&((struct config *)config)->fields, arena, args, nargs, "field", err);
}

static enum kap_status set_tag(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err)
{
    return kap_keyed_set_string(&((struct config *)config)->tags, arena, args, nargs, "tag", err);
}

static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    const struct config *cfg = node->config;
    c->tags |= cfg->tags.n > 0;
    /* These fields count as read, because a counter shows how often they are missing. */
    for (size_t i = 0; i < cfg->fields.n; i++)
        kap_columns_add(c, cfg->fields.v[i].key);
    kap_columns_below(node, c);
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    return kap_keyed_check_fields(&((const struct config *)node->config)->fields, err);
}

static const struct kap_prop props[] = {
    { .kind = KAP_PROP_CALL,
      .name = "field",
      .signature = "(name string, value int, float, bool or string)",
      .set = set_field,
      .doc = "The value of the field in points that lack it. An existing field is not changed, whatever its type. May "
             "be given for several fields." },
    { .kind = KAP_PROP_CALL,
      .name = "tag",
      .signature = "(name string, value string)",
      .set = set_tag,
      .doc = "The value of the tag in points where it is missing or empty. If the data are grouped by this tag, the "
             "point changes its group. May be given for several tags." },
    { 0 },
};

static bool sets_tags(const struct kap_graph_node *node)
{
    return ((const struct config *)node->config)->tags.n > 0;
}

static const struct kap_node_run run = {
    .sets_tags = sets_tags,
    .state_size = sizeof(struct state),
    .open = open_default,
    .close = close_default,
    .point = kap_retag_point,
    .begin = on_batch_begin,
    .batch_point = kap_retag_batch_point,
    .end = kap_retag_end,
    .barrier = on_barrier,
    .counters = counters,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_default = {
    .name = "default",
    .kind = "default",
    .doc = "Sets missing fields, and missing or empty tags.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .props = props,
    .check = check_config,
    .run = &run,
};
