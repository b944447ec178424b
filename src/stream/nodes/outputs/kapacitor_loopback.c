/* The TICKscript node kapacitorLoopback(). It writes each point that it receives back into the server's input, under
 * another database and retention policy, so that other tasks can process it. The callbacks (stream/runtime/node.h) run
 * on the task's worker thread. */
#include "base/numbers/random.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/services.h"
#include "stream/runtime/util.h"

/* The properties that the script has set. */
struct config {
    struct kap_str database, retention_policy, measurement;
    struct kap_keyed_values tags;
};

/* Index into `counters`. */
enum { POINTS_WRITTEN };
static const char *const counters[] = { "points_written", NULL };

/* The state of the running node. */
struct state {
    const struct config *cfg;
    /* The destination of the points. If `name` is NULL, they keep their measurement. */
    const struct kap_sym *db, *rp, *name;
    /* Reused buffer for the tags of the point that is being written. */
    struct kap_tag_buf tags;
    /* Identifies this node, so that a cluster can recognize the equal points that replicas of the task write. */
    struct kap_loop_origin origin;
};

/* Starts the node. Fails if the task itself reads the destination, which would be an endless loop. */
static enum kap_status open_loopback(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    const struct kap_graph *g = kap_node_graph(n)->graph;
    for (size_t i = 0; i < g->ndbrps; i++)
        if (kap_str_eq(g->dbrps[i].db, s->cfg->database) && kap_str_eq(g->dbrps[i].rp, s->cfg->retention_policy))
            return kap_fail(err, KAP_EINVAL, "loop detected on dbrp: \"%.*s\".\"%.*s\"", KAP_STR_ARG(g->dbrps[i].db),
                            KAP_STR_ARG(g->dbrps[i].rp));
    s->origin.node = (uint32_t)(kap_str_hash(kap_node_task(n)) + (kap_str_hash(kap_str(kap_node_name(n))) >> 32));
    s->origin.instance = kap_random_system_seed();
    s->db = kap_sym(s->cfg->database);
    s->rp = kap_sym(s->cfg->retention_policy);
    s->name = s->cfg->measurement.n ? kap_sym(s->cfg->measurement) : NULL;
    return KAP_OK;
}

static void close_loopback(struct kap_node *n, void *state)
{
    kap_tag_buf_done(&((struct state *)state)->tags);
}

/* Writes a copy of the point with the configured destination and tags. A failure counts as an error of the node. */
static void write_point(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    const struct kap_services *services = kap_node_services(n);
    struct kap_point q = *p;
    struct kap_error err;
    q.db = s->db;
    q.rp = s->rp;
    q.name = s->name ? s->name : p->name;
    if (s->cfg->tags.n) {
        kap_tag_buf_copy(&s->tags, p->tags);
        for (size_t i = 0; i < s->cfg->tags.n; i++)
            kap_tag_buf_set(&s->tags, s->cfg->tags.v[i].key, s->cfg->tags.v[i].v.s);
        q.tags = kap_tag_buf_tags(&s->tags);
    } else {
        q.tags = kap_tags_ref(p->tags);
    }
    s->origin.cause_ns = kap_node_is_replaying(n) || kap_points_are_resubmitted() ? 0 : kap_pinned_time();
    if (services->loopback(services->ctx, &q, &s->origin, &err) == KAP_OK)
        kap_node_count(n, POINTS_WRITTEN, 1);
    else
        kap_node_error(n, p->group, "failed to write point over loopback: %s", err.msg);
    kap_tags_unref(q.tags);
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    write_point(n, state, p);
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    write_point(n, state, p);
}

/* Handles the property tag(key, value). */
static enum kap_status set_tag(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err)
{
    return kap_keyed_set_string(&((struct config *)config)->tags, arena, args, nargs, "tag", err);
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->database.n == 0)
        return kap_fail(err, KAP_EINVAL, "must specify a database");
    if (c->retention_policy.n == 0)
        return kap_fail(err, KAP_EINVAL, "must specify a retention policy");
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(
        STRING, struct config, database, "database", NULL,
        "The database that the points are written to. Required. Tasks of this database receive them. Do not write to "
        "the database and policy that the task itself reads: it would process its own output for ever."),
    KAP_PROP_AT(STRING, struct config, retention_policy, "retentionPolicy", NULL,
                "The retention policy that the points are written to. Required."),
    KAP_PROP_AT(STRING, struct config, measurement, "measurement", NULL,
                "The measurement of the points; by default they keep theirs."),
    { .kind = KAP_PROP_CALL,
      .name = "tag",
      .signature = "(key string, value string)",
      .set = set_tag,
      .doc = "A tag to add to each point; it replaces a tag of the same name. May be given for several tags." },
    { 0 },
};

static const struct kap_node_run run = {
    .on_past = KAP_PAST_PASSES,
    .may_repeat = true,
    .state_size = sizeof(struct state),
    .open = open_loopback,
    .close = close_loopback,
    .point = on_point,
    .batch_point = on_batch_point,
    .counters = counters,
};

const struct kap_node_type kap_node_kapacitor_loopback = {
    .name = "kapacitorLoopback",
    .kind = "kapacitor_loopback",
    .doc = "Writes data back into the stream of incoming points, for other tasks.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_NONE,
    .config_size = sizeof(struct config),
    .props = props,
    .no_children = true,
    .check = check_config,
    .run = &run,
};
