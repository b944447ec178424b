/* The TICKscript node sideload(), which adds fields and tags from a *source*: a folder of files or a URL, with a map of
 * values for each path (sideload_source.h). For each point it expands the templates of order() with the point's tags,
 * and takes each value from the first of these paths that has it. The callbacks run on the task's worker thread. */
#include "stream/nodes/sideload/sideload.h"

#include <math.h>

#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/services.h"
#include "stream/nodes/sideload/sideload_reload.h"
#include "stream/runtime/util.h"
#include "lang/template/template.h"

/* The properties that the script has set. */
struct config {
    struct kap_str source;
    /* Templates for the paths to search, the most specific one first. */
    struct kap_strings order;
    /* The keys to add as fields and as tags, each with its default value. */
    struct kap_keyed_values fields, tags;
};

/* The state of the running node. */
struct state {
    const struct config *cfg;
    /* The node's registration for reloads, which owns the source. */
    struct kap_sideload_user *user;
    /* The values for the current point; borrowed from `user`. */
    const struct kap_sideload_source *source;
    /* The parsed templates of order(). */
    struct kap_template **order;
    /* The templates of `order`, expanded for the current point. */
    struct kap_str *paths;
    /* Reused buffers for the fields and tags of the emitted point. */
    struct kap_field_buf fields;
    struct kap_tag_buf tags;
};

bool kap_sideload_sets_key(const struct kap_graph_node *node, const struct kap_sym *key, bool is_tag)
{
    const struct config *c = node->config;
    const struct kap_keyed_values *keys = is_tag ? &c->tags : &c->fields;
    for (size_t i = 0; i < keys->n; i++)
        if (keys->v[i].key == key)
            return true;
    return false;
}

static void close_sideload(struct kap_node *n, void *state)
{
    struct state *s = state;
    for (size_t i = 0; s->order && i < s->cfg->order.n; i++)
        kap_template_free(s->order[i]);
    kap_free(s->order);
    kap_free(s->paths);
    kap_sideload_remove_user(s->user);
    kap_field_buf_done(&s->fields);
    kap_tag_buf_done(&s->tags);
}

/* Loads the source, registers the node for reloads, and parses the path templates. */
static enum kap_status load_source_and_templates(struct kap_node *n, struct state *s, struct kap_error *err)
{
    KAP_TRY(kap_sideload_add_user(kap_node_services(n), kap_node_task(n), s->cfg->source, &s->user, err));
    for (size_t i = 0; i < s->cfg->order.n; i++)
        KAP_TRY(kap_template_new("order", s->cfg->order.v[i], KAP_TEMPLATE_TEXT, &s->order[i], err));
    return KAP_OK;
}

static enum kap_status open_sideload(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    s->order = KAP_ARRAY(struct kap_template *, s->cfg->order.n + 1);
    s->paths = KAP_ARRAY(struct kap_str, s->cfg->order.n + 1);
    const enum kap_status status = load_source_and_templates(n, s, err);
    if (status != KAP_OK)
        close_sideload(n, state);
    return status;
}

/* Expands the path templates with the point's tags into `s->paths`. */
static enum kap_status expand_paths(struct kap_node *n, struct state *s, const struct kap_point *p,
                                    struct kap_error *err)
{
    struct kap_arena *a = kap_node_scratch(n);
    const struct kap_tvalue dot = kap_t_tags(a, p->tags);
    for (size_t i = 0; i < s->cfg->order.n; i++) {
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        KAP_TRY(kap_template_render(s->order[i], dot, a, &path, err));
        s->paths[i] = kap_arena_str(a, kap_buf_str(&path));
    }
    return KAP_OK;
}

/* Parses a boolean in the spellings of Go's strconv.ParseBool. Returns false for any other text. */
static bool parse_bool(struct kap_str s, struct kap_value *ret)
{
    static const char *const yes[] = { "1", "t", "T", "true", "TRUE", "True" };
    static const char *const no[] = { "0", "f", "F", "false", "FALSE", "False" };
    for (size_t i = 0; i < KAP_COUNT(yes); i++) {
        if (kap_str_is(s, yes[i]) || kap_str_is(s, no[i])) {
            *ret = kap_value_b(kap_str_is(s, yes[i]));
            return true;
        }
    }
    return false;
}

/* Converts a loaded value to `type`, the type of its default. Returns false if that is not possible. */
static bool convert_value(const struct kap_value *v, enum kap_type type, struct kap_value *ret)
{
    *ret = *v;
    if (v->type == type)
        return true;
    int64_t i;
    double f;
    switch (type) {
    case KAP_INT:
        if (v->type == KAP_FLOAT && fabs(v->f) < 9.2e18 && trunc(v->f) == v->f)
            *ret = kap_value_i((int64_t)v->f);
        else if (v->type == KAP_STRING && kap_str_to_i64(v->s, &i))
            *ret = kap_value_i(i);
        break;
    case KAP_FLOAT:
        if (v->type == KAP_INT)
            *ret = kap_value_f((double)v->i);
        else if (v->type == KAP_STRING && kap_str_to_f64(v->s, &f))
            *ret = kap_value_f(f);
        break;
    case KAP_BOOL:
        if (v->type == KAP_STRING)
            return parse_bool(v->s, ret);
        break;
    default: break;
    }
    return ret->type == type;
}

/* Returns the value of the key `d` from the first path that has it, in the type of its default. Returns the default if
 * no path has the key, or if the value cannot be converted, which is also reported as an error. */
static struct kap_value look_up_value(struct kap_node *n, struct state *s, const struct kap_keyed_value *d,
                                      const struct kap_group *g)
{
    const struct kap_value *v = NULL;
    size_t i = 0;
    for (; i < s->cfg->order.n && !v; i++)
        v = kap_sideload_source_get(s->source, s->paths[i], kap_sym_str(d->key), d->v.type == KAP_STRING);
    if (!v || v->type == KAP_MISSING)
        return d->v;
    struct kap_value ret;
    if (convert_value(v, d->v.type, &ret))
        return ret;
    kap_sideload_report_wrong_type(s->user, s->paths[i - 1], d->key->s, kap_go_type(d->v.type));
    kap_node_error(n, g, "failed to load key: cannot convert value of type %s to type %s (key %s)",
                   kap_go_type(v->type == KAP_INT ? KAP_FLOAT : v->type), kap_go_type(d->v.type), d->key->s);
    return d->v;
}

/* Returns `p` with the loaded fields and tags. The fields are valid until the next call, and the caller releases the
 * reference to the tags. If a path template fails, the point is returned unchanged. */
static struct kap_point add_loaded_values(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    struct kap_error err;
    struct kap_point q = *p;
    s->source = kap_sideload_get_values(s->user, n);
    kap_tags_ref(q.tags);
    if (expand_paths(n, s, p, &err) != KAP_OK) {
        kap_node_error(n, p->group, "failed to evaluate order template: %s", err.msg);
        return q;
    }
    kap_field_buf_copy(&s->fields, p->fields, p->nfields);
    for (size_t i = 0; i < s->cfg->fields.n; i++)
        kap_field_buf_set(&s->fields, s->cfg->fields.v[i].key, look_up_value(n, s, &s->cfg->fields.v[i], p->group));
    q.fields = s->fields.v;
    q.nfields = s->fields.n;
    if (!s->cfg->tags.n)
        return q;
    kap_tag_buf_copy(&s->tags, p->tags);
    for (size_t i = 0; i < s->cfg->tags.n; i++)
        kap_tag_buf_set(&s->tags, s->cfg->tags.v[i].key, look_up_value(n, s, &s->cfg->tags.v[i], p->group).s);
    kap_tags_unref(q.tags);
    q.tags = kap_tag_buf_tags(&s->tags);
    return q;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct kap_point q = add_loaded_values(n, s, p);
    q.group = q.tags == p->tags ? kap_group_ref(p->group) : kap_regroup(n, p->group, p->name, q.tags);
    kap_emit_point(n, &q);
    kap_group_unref(kap_node_groups(n), q.group);
    kap_tags_unref(q.tags);
}

/* Passes a barrier on, unless the node sets a tag that the data are grouped by. The points may then move to other
 * groups, for which the barrier has no meaning. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    const struct state *s = state;
    for (size_t i = 0; i < s->cfg->tags.n; i++)
        if (kap_group_has_dim(b->group, s->cfg->tags.v[i].key))
            return;
    kap_emit_barrier(n, b);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    const struct kap_point q = add_loaded_values(n, state, p);
    kap_emit_batch_point(n, &q);
    kap_tags_unref(q.tags);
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

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    return kap_keyed_check_fields(&((const struct config *)node->config)->fields, err);
}

static const struct kap_prop props[] = {
    { .kind = KAP_PROP_STRING,
      .name = "source",
      .offset = offsetof(struct config, source),
      .path_prefix = "file://",
      .doc = "The source of the values: file:// and the absolute path of a folder with YAML or JSON files, a URL "
             "that returns JSON, or the name of a [[httppost]] endpoint. Required. Files and responses are read when "
             "the task starts, "
             "and again at POST /kapacitor/v1/sideload/reload or SIGHUP to any member. A source that one member cannot "
             "read then keeps its values on all, and so does a folder whose files differ between members. A member "
             "with other files starts with the values that the cluster uses." },
    KAP_PROP_AT(
        STRINGS, struct config, order, "order", NULL,
        "Paths below the source, each a template with the point's tags ('host/{{ .host }}.yml'), the most specific one "
        "first. The value of a key comes from the first path that has it. Missing paths are skipped."),
    { .kind = KAP_PROP_CALL,
      .name = "field",
      .signature = "(key string, default int, float, bool or string)",
      .set = set_field,
      .doc = "A key to add as a field. Its value is converted to the type of the default, which is used if no source "
             "has the key. May be given several times." },
    { .kind = KAP_PROP_CALL,
      .name = "tag",
      .signature = "(key string, default string)",
      .set = set_tag,
      .doc = "A key to add as a tag, with its value as it is written: 0100 stays 0100. The default is used if no "
             "source has the key. May be given several times." },
    { 0 },
};

static bool sets_tags(const struct kap_graph_node *node)
{
    return ((const struct config *)node->config)->tags.n > 0;
}

static const struct kap_node_run run = {
    .sets_tags = sets_tags,
    .state_size = sizeof(struct state),
    .open = open_sideload,
    .close = close_sideload,
    .point = on_point,
    .batch_point = on_batch_point,
    .barrier = on_barrier,
};

const struct kap_node_type kap_node_sideload = {
    .name = "sideload",
    .kind = "sideload",
    .doc = "Adds fields and tags from files or from a URL, selected by the tags of the point.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .props = props,
    .check = check_config,
    .run = &run,
};
