/* The changeDetect node: passes a point on only if one of the watched fields differs from the last point that was
 * passed on for its group. Each batch begins without such a point, unless the script sets acrossBatches(). The
 * callbacks are those of stream/runtime/node.h. */
#include "base/memory/mem.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/query.h"
#include "stream/runtime/snapshot.h"
#include "stream/nodes/transforms/state_tracking.h"
#include "stream/runtime/util.h"

enum { SNAPSHOT_VERSION = 2 }; /* Version 1 lacks `has_last` and `last_ns`. */

struct config {
    struct kap_strings fields;
    bool across_batches;
};

/* Node-wide state: the interned names of the `n` watched fields. */
struct state {
    size_t n;
    const struct kap_sym **fields;
};

/* Group state: the watched fields of the last point that was passed on. */
struct group {
    /* One value for each watched field, which is KAP_MISSING if the point lacked it. NULL if no point was passed on
     * yet. */
    struct kap_value *v;
    /* One buffer for each watched field, which owns the text of a string value. */
    struct kap_buf *text;
    /* `last_ns` is valid. Only acrossBatches() uses this field and the next two. */
    bool has_last;
    /* The time of the newest point so far, and of the newest point in the batches before the present one. */
    int64_t last_ns, before_ns;
};

static enum kap_status open_change_detect(struct kap_node *n, void *state, struct kap_error *err)
{
    const struct config *c = kap_node_config(n);
    struct state *s = state;
    s->n = c->fields.n;
    s->fields = KAP_ARRAY(const struct kap_sym *, s->n + 1);
    for (size_t i = 0; i < s->n; i++)
        s->fields[i] = kap_sym(c->fields.v[i]);
    return KAP_OK;
}

static void close_change_detect(struct kap_node *n, void *state)
{
    kap_free(((struct state *)state)->fields);
}

/* Frees the remembered values, and resets the group. */
static void forget_values(struct kap_node *n, const struct state *s, struct group *g)
{
    if (!g->v)
        return;
    for (size_t i = 0; i < s->n; i++)
        kap_buf_done(&g->text[i]);
    kap_free(g->text);
    kap_free(g->v);
    *g = (struct group){ 0 };
    kap_node_charge(n, -(int64_t)(s->n * (sizeof *g->v + sizeof *g->text)));
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    forget_values(n, state, gs);
}

/* Returns the value of the i-th watched field, whose name is `key`, from a point or an array. Returns NULL if it is
 * missing. */
typedef const struct kap_value *(*get_fn)(const void *from, const struct kap_sym *key, size_t i);

/* Copies the values of all watched fields into the group. */
static void remember_values(struct kap_node *n, const struct state *s, struct group *g, get_fn get, const void *from)
{
    if (!g->v) {
        g->v = KAP_ARRAY(struct kap_value, s->n + 1);
        g->text = KAP_ARRAY(struct kap_buf, s->n + 1);
        kap_node_charge(n, (int64_t)(s->n * (sizeof *g->v + sizeof *g->text)));
    }
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_value *v = get(from, s->fields[i], i);
        g->v[i] = v ? *v : (struct kap_value){ .type = KAP_MISSING };
        if (g->v[i].type != KAP_STRING)
            continue;
        kap_buf_reset(&g->text[i]);
        kap_buf_add(&g->text[i], g->v[i].s);
        g->v[i].s = kap_buf_str(&g->text[i]);
    }
}

static const struct kap_value *get_from_point(const void *from, const struct kap_sym *key, size_t i)
{
    return kap_point_field(from, key);
}

static const struct kap_value *get_from_array(const void *from, const struct kap_sym *key, size_t i)
{
    return &((const struct kap_value *)from)[i];
}

/* Returns true if `v` differs from the remembered value of the i-th watched field. */
static bool is_value_changed(const struct group *g, size_t i, const struct kap_value *v)
{
    if (!g->v || g->v[i].type == KAP_MISSING)
        return v->type != KAP_MISSING;
    return !kap_value_eq(&g->v[i], v);
}

/* Returns true if a watched field of the point has changed, and then remembers the point's values. A missing field is
 * an error of the node, and no change. */
static bool detect_change(struct kap_node *n, const struct state *s, struct group *g, const struct kap_point *p)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_value *v = kap_point_field(p, s->fields[i]);
        if (!v) {
            kap_node_error(n, p->group, "Invalid field in change detect: expected field %s not found", s->fields[i]->s);
            continue;
        }
        if (!is_value_changed(g, i, v))
            continue;
        remember_values(n, s, g, get_from_point, p);
        return true;
    }
    return false;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    if (detect_change(n, state, gs, p))
        kap_emit_point(n, p);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_batch_begin nb = *b;
    nb.size_hint = 0;
    struct group *g = gs;
    if (((const struct config *)kap_node_config(n))->across_batches)
        g->before_ns = g->has_last ? g->last_ns : INT64_MIN;
    else
        forget_values(n, state, gs);
    kap_emit_begin(n, &nb);
}

/* Passes on a point of a batch if it has changed. With acrossBatches(), points that an overlapping earlier batch has
 * had are dropped. */
static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct group *g = gs;
    if (((const struct config *)kap_node_config(n))->across_batches) {
        if (p->time_ns <= g->before_ns) {
            kap_node_note_dropped(n, 1, "it is not newer than the previous batch");
            return;
        }
        g->last_ns = g->has_last ? KAP_MAX(g->last_ns, p->time_ns) : p->time_ns;
        g->has_last = true;
    }
    if (detect_change(n, state, gs, p))
        kap_emit_batch_point(n, p);
    else
        kap_node_note_dropped(n, 1, kap_node_graph(n)->type->run->drop_reason);
}

/* Lets the next point pass after an outage of a group with an open alert. The alert node would otherwise never learn
 * that the group has returned in the same bad state. */
static void note_gap(struct kap_node *n, void *state, struct kap_group *kg, struct kap_group_gap gap)
{
    const struct state *s = state;
    struct group *g = kap_node_find_state(n, kg);
    if (!gap.returned_ns || !g || !g->v ||
        !(kap_lifecycle_has_open_alert(n->instance, kg) || kap_tracker_has_open_alert(n->instance->tracker, kg)))
        return;
    kap_node_prepare_change(n, kg);
    for (size_t i = 0; i < s->n; i++)
        g->v[i] = (struct kap_value){ .type = KAP_MISSING };
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    const struct group *g = gs;
    if (!kg || !g->v)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    for (size_t i = 0; i < s->n; i++)
        kap_snap_value(&w, &g->v[i]);
    kap_snap_u64(&w, g->has_last);
    kap_snap_i64(&w, g->last_ns);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    const struct state *s = state;
    if (!kg || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, SNAPSHOT_VERSION, err));
    KAP_AUTO_FREE struct kap_value *v = KAP_ARRAY(struct kap_value, s->n + 1);
    for (size_t i = 0; i < s->n; i++)
        v[i] = kap_snap_get_value(&r);
    struct group *g = gs;
    g->has_last = r.version > 1 && kap_snap_get_u64(&r) != 0;
    g->last_ns = r.version > 1 ? kap_snap_get_i64(&r) : 0;
    KAP_TRY(kap_snap_end(&r, err));
    remember_values(n, s, gs, get_from_array, v);
    return KAP_OK;
}

static void add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    const struct config *cfg = node->config;
    for (size_t i = 0; i < cfg->fields.n; i++)
        kap_columns_add(c, kap_sym(cfg->fields.v[i]));
    kap_columns_below(node, c);
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    return kap_args_strings(&((struct config *)config)->fields, arena, args, nargs, "changeDetect", err);
}

static const struct kap_prop props[] = {
    KAP_ACROSS_BATCHES(struct config),
    { 0 },
};

static enum kap_status precheck(const struct kap_graph_node *node, struct kap_error *err)
{
    return kap_query_precheck_state(node, ((const struct config *)node->config)->across_batches, err);
}

/* Reports that the state depends on one earlier point, if it is kept from one message to the next. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    ret->points = kap_is_state_continuous(node, ((const struct config *)node->config)->across_batches);
}

static const struct kap_node_run run = {
    .drop_reason = "the fields are the same as before",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_change_detect,
    .close = close_change_detect,
    .group_close = group_close,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .note_gap = note_gap,
    .drops_repetitions = true,
    .save = save_state,
    .load = load_state,
    .lookback = get_lookback,
    .needed_columns = add_needed_columns,
};

const struct kap_node_type kap_node_change_detect = {
    .name = "changeDetect",
    .kind = "changeDetect",
    .doc = "Passes on a point only when one of the fields differs, in value or type, from the point passed on before.",
    .signature = "(fields ...string)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .props = props,
    .precheck = precheck,
    .run = &run,
};
