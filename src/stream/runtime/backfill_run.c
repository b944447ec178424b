/* Implements backfill_run.h, which builds the state of a task from past points.
 *
 * Nodes that must not act on past points are *disabled*: their callbacks are replaced by stubs, and the state that they
 * had in the checkpoint is copied to the result unchanged. To skip the points that the checkpoint already contains, the
 * run asks the other nodes for the newest point of each group. A *source* is a `from` node, which selects points from
 * the input stream.
 *
 * Related code: lookback.h computes how much of the past is needed. After an edit of the script, a second run supplies
 * the nodes that lost their state (kept_nodes.h). A window that could not be backfilled freezes the levels of the
 * alerts below it (stream/nodes/alert/alert_warmup.c). */
#include "stream/runtime/backfill_run.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/runtime/offline_runner.h"
#include "stream/runtime/instance.h"

#include <stdatomic.h>

/* A point that arrived after a checkpoint may be dated this much earlier than points which the checkpoint contains. */
#define LATE_NS INT64_C(120000000000)

/* Maximum number of different groupings that are used to find the group of a point. */
enum { DIMS_MAX = 16 };

enum { NO_SOURCE = -1 }; /* The source index of a node that gets its messages from several sources, or from none. */

/* The time of the newest point of a group or a series that the checkpoint contains. */
struct latest {
    /* A reference to the group, or NULL for a series. */
    struct kap_group *group;
    int64_t ns;
};

/* The key of kap_backfill_run.groups. It includes the source, because points of different measurements may have the
 * same group. */
struct group_key {
    const struct kap_group *group;
    ptrdiff_t source; /* The node index of the source. */
};

/* A node that does not process past points. */
struct disabled_node {
    /* The stubs that replace the node's callbacks. */
    struct kap_node_run run;
    /* The callbacks of the node's type. */
    const struct kap_node_run *original;
    /* The node's states from the checkpoint, still encoded. The values are struct kap_buf, and the keys are the
     * addresses of the groups, or a null pointer for the node-wide state. The map is NULL if the node is not
     * disabled. */
    struct kap_map *states;
};

struct kap_backfill_run {
    /* The task's services, with the outputs disabled. */
    struct kap_services services;
    /* One element for each node index. */
    struct disabled_node *disabled;
    struct kap_runner *runner;
    /* What the nodes are notified of at the end, if the run has started without a checkpoint. */
    struct kap_lost_past lost;
    /* The next three fields are copied from the options. They and all later ones matter only if there is a checkpoint
     * (`has_state`). */
    int64_t state_ns;
    int64_t (*find_latest)(void *ctx, const struct kap_point *p);
    void *latest_ctx;
    bool has_state;
    /* The time of the newest point in the checkpoint, or INT64_MIN if that is unknown. */
    int64_t newest_ns;
    /* Maps to struct latest. `groups` is keyed by struct group_key. `series` is a cache, keyed by the hashes of a
     * series. */
    struct kap_map *groups, *series;
    /* The different groupings (sets of dimensions) in the checkpoint. Each is borrowed from one of its groups. */
    const struct kap_dims *dims[DIMS_MAX];
    size_t ndims;
};

/* --- Disabling outputs --- */

static void ignore_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
}

static void ignore_batch(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
}

static void ignore_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
}

static void ignore_count(struct kap_node *n, void *state, void *gs, int64_t points)
{
}

static struct disabled_node *get_disabled_node(const struct kap_node *n)
{
    return (struct disabled_node *)(uintptr_t)n->run; /* `run` is the first member of the struct. */
}

/* Returns the group pointer `*g` as a map key. */
static struct kap_str make_address_key(struct kap_group *const *g)
{
    return kap_strn((const char *)g, sizeof(void *));
}

/* Deletes the encoded state that a disabled node has for the group. */
static void drop_state(struct disabled_node *c, struct kap_group *g)
{
    struct kap_buf *kept = kap_map_del(c->states, make_address_key(&g));
    if (kept)
        kap_buf_done(kept);
    kap_free(kept);
}

/* Replaces load() in a disabled node, and stores the state without decoding it. Only the state of a node with learn()
 * is really loaded, because learn() updates it. */
static enum kap_status store_encoded_state(struct kap_node *n, void *state, void *gs, struct kap_group *g,
                                           struct kap_str data, struct kap_error *err)
{
    if (get_disabled_node(n)->original->learn)
        return get_disabled_node(n)->original->load(n, state, gs, g, data, err);
    struct kap_buf *kept = KAP_NEW(struct kap_buf);
    drop_state(get_disabled_node(n), g);
    kap_buf_add(kept, data);
    kap_map_put(get_disabled_node(n)->states, make_address_key(&g), kept);
    return KAP_OK;
}

/* Replaces save() in a disabled node, and writes the stored state unchanged. Without a stored one, the node's own
 * save() writes what it has gained from the past: its whole state if it has learn(), or the groups that a `stats`
 * node has seen without counting their points. */
static void write_encoded_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct kap_buf *kept = kap_map_get(get_disabled_node(n)->states, make_address_key(&g));
    const struct kap_node_run *original = get_disabled_node(n)->original;
    if (kept)
        kap_buf_add(out, kap_buf_str(kept));
    else if (original->learn || (g && original->count_emitted))
        original->save(n, state, gs, g, out);
}

static void close_group(struct kap_node *n, void *state, void *gs, struct kap_group *g)
{
    drop_state(get_disabled_node(n), g);
    if (get_disabled_node(n)->original->group_close)
        get_disabled_node(n)->original->group_close(n, state, gs, g);
}

/* Replaces the node's callbacks with stubs, which are stored in `ret`. With KAP_PAST_STOPS the stubs discard messages,
 * or pass points to learn(). Otherwise they are NULL, so the runtime passes the messages on. */
static void disable_node(struct kap_node *n, struct disabled_node *ret)
{
    const struct kap_node_run *original = n->run;
    const bool stops = original->on_past == KAP_PAST_STOPS;
    void (*const point)(struct kap_node *, void *, void *, const struct kap_point *,
                        int) = original->learn ? original->learn : ignore_point;
    *ret = (struct disabled_node){ .original = original, .states = kap_map_new() };
    ret->run = (struct kap_node_run){ .state_size = original->state_size,
                                      .group_size = original->group_size,
                                      .close = original->close,
                                      .group_open = original->group_open,
                                      .group_close = close_group,
                                      .point = stops ? point : NULL,
                                      .begin = stops ? ignore_batch : NULL,
                                      .batch_point = stops ? point : NULL,
                                      .end = stops ? ignore_batch : NULL,
                                      .barrier = stops ? ignore_barrier : NULL,
                                      .progress = stops ? kap_stop_progress : NULL,
                                      .count_emitted = ignore_count,
                                      .lost_past = original->lost_past,
                                      .save = original->save ? write_encoded_state : NULL,
                                      .load = original->load ? store_encoded_state : NULL };
    n->run = &ret->run;
}

/* Disables all nodes that must not process past points, including `stats` nodes, which count only live ones. Must be
 * called before the checkpoint is loaded. */
static void disable_outputs(struct kap_backfill_run *f, struct kap_instance *s)
{
    f->disabled = KAP_ARRAY(struct disabled_node, s->n + 1);
    for (size_t i = 0; i < s->n; i++) {
        if (s->nodes[i].gn->nparents == 0) /* Points have no group yet at the root, so its watchers are removed. */
            kap_watch_free(&s->nodes[i]);
        if (s->nodes[i].run->on_past != KAP_PAST_RUNS)
            disable_node(&s->nodes[i], &f->disabled[i]);
    }
}

/* Frees the array of disabled nodes. The runner must be freed first, because its nodes still use the stubs. */
static void free_disabled_nodes(struct disabled_node *v, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        void *kept;
        for (size_t at = 0; v[i].states && kap_map_next(v[i].states, &at, NULL, &kept);) {
            kap_buf_done(kept);
            kap_free(kept);
        }
        kap_map_free(v[i].states);
    }
    kap_free(v);
}

/* Replaces the services that have an effect with ones that do nothing. http() stays, because sideload() reads its data
 * with it. */
static void disable_services(struct kap_services *s)
{
    const struct kap_services *none = &kap_services_none;
    s->clock = NULL; /* The runner then supplies its own clock. */
    s->is_fast_forward = true;
    s->alert_restore = none->alert_restore;
    s->alert_collect = none->alert_collect;
    s->alert_is_inhibited = NULL;
    s->alert_end_group = NULL;
    s->alert_command = NULL;
    s->alert_find_group = NULL;
    s->alert_each_inheritable = NULL;
    s->alert_end_count = NULL;
    s->alert_bundle = NULL;
    s->alert_globals = NULL;
    s->alert_open = none->alert_open;
    s->alert_close = none->alert_close;
    s->alert_forget = NULL;
    s->publish = none->publish;
    s->unpublish = none->unpublish;
    s->loopback = none->loopback;
    s->http_shared = NULL;
    s->run_shared_call = NULL;
    s->influxdb_write = none->influxdb_write;
    s->influxdb_create = none->influxdb_create;
    s->scale_check = none->scale_check;
    s->scale_get = none->scale_get;
    s->scale_set = none->scale_set;
}

/* --- Finding the points that the checkpoint contains --- */

/* Adds a grouping to `dims`, unless it is listed already or the list is full. */
static void note_dims(struct kap_backfill_run *f, const struct kap_dims *d)
{
    for (size_t i = 0; i < f->ndims; i++)
        if (f->dims[i]->n == d->n && f->dims[i]->by_name == d->by_name &&
            (d->n == 0 || memcmp(f->dims[i]->names, d->names, d->n * sizeof *d->names) == 0))
            return;
    if (f->ndims < DIMS_MAX)
        f->dims[f->ndims++] = d;
}

static struct kap_str make_group_key(const struct group_key *k)
{
    return kap_strn((const char *)k, sizeof *k);
}

/* Records that the checkpoint contains the group's points from `source` up to the time `ns`. */
static void note_latest(struct kap_backfill_run *f, struct kap_group *g, ptrdiff_t source, int64_t ns)
{
    const struct group_key key = { g, source };
    struct latest *l = kap_map_get(f->groups, make_group_key(&key));
    if (!l) {
        l = KAP_NEW(struct latest);
        *l = (struct latest){ kap_group_ref(g), ns };
        kap_map_put(f->groups, make_group_key(&key), l);
        note_dims(f, g->dims);
    }
    l->ns = KAP_MAX(l->ns, ns);
    f->newest_ns = KAP_MAX(f->newest_ns, ns);
}

/* Records the time of the newest point of each group in the node's state. */
static void note_node_times(struct kap_backfill_run *f, struct kap_node *n, ptrdiff_t source)
{
    struct kap_group *g;
    void *gs;
    for (uint32_t i = 0; kap_node_next_group(n, &i, &g, &gs);) {
        const int64_t ns = n->run->latest_ns(n->state, gs);
        if (ns != INT64_MIN)
            note_latest(f, g, source, ns);
    }
}

/* Returns whether the node is a `from` node directly below the root. */
static bool is_source(const struct kap_graph_node *n)
{
    return n->type->run->route_key && n->nparents == 1 && n->parents[0]->nparents == 0;
}

/* Returns the index of the only source whose points reach the node, or NO_SOURCE if there is no single one or a node in
 * between changes their times. `sources` has the results for the node's parents. */
static ptrdiff_t find_source(const struct kap_graph_node *n, const ptrdiff_t *sources)
{
    if (is_source(n))
        return (ptrdiff_t)n->index;
    ptrdiff_t source = n->nparents ? sources[n->parents[0]->index] : NO_SOURCE;
    for (size_t i = 0; i < n->nparents; i++)
        if (sources[n->parents[i]->index] != source || n->parents[i]->type->run->moves_times)
            source = NO_SOURCE;
    return source;
}

/* Records, after the checkpoint was loaded, the newest point of each group in each node that can report it. */
static void note_checkpoint_times(struct kap_backfill_run *f, struct kap_instance *s)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(s->graph);
    KAP_AUTO_FREE ptrdiff_t *sources = KAP_ARRAY(ptrdiff_t, s->n + 1);
    for (size_t i = 0; i < s->n; i++) {
        const size_t at = sorted[i]->index;
        sources[at] = find_source(sorted[i], sources);
        if (sources[at] != NO_SOURCE && s->nodes[at].run->latest_ns)
            note_node_times(f, &s->nodes[at], sources[at]);
    }
}

/* Returns the time of the newest point from `source` that the checkpoint has in any group to which `p` may belong.
 * Returns INT64_MIN if there is none. */
static int64_t find_latest_of_source(struct kap_backfill_run *f, ptrdiff_t source, const struct kap_point *p)
{
    struct kap_groups *groups = kap_runner_groups(f->runner);
    int64_t latest_ns = INT64_MIN;
    for (size_t i = 0; i < f->ndims; i++) {
        struct kap_group *g = kap_groups_get(groups, f->dims[i], p->name, p->tags);
        const struct latest *l = kap_map_get(f->groups, make_group_key(&(struct group_key){ g, source }));
        if (l)
            latest_ns = KAP_MAX(latest_ns, l->ns);
        kap_group_unref(groups, g);
    }
    return latest_ns;
}

/* Returns the time of the newest point of the series of `p` that the checkpoint contains. If neither a node nor the
 * input log (`find_latest`) knows it, the result is the time of the checkpoint. That is only an estimate, because data
 * arrive late and clocks differ. */
static int64_t find_latest_of_series(struct kap_backfill_run *f, const struct kap_point *p)
{
    struct kap_instance *s = kap_runner_instance(f->runner);
    int64_t latest_ns = INT64_MIN;
    for (size_t i = 0; i < s->n; i++) {
        struct kap_node *n = &s->nodes[i];
        struct kap_route_key wanted = { 0 };
        if (!is_source(n->gn))
            continue;
        n->run->route_key(n, n->state, &wanted);
        if (!wanted.name || wanted.name == p->name)
            latest_ns = KAP_MAX(latest_ns, find_latest_of_source(f, (ptrdiff_t)i, p));
    }
    if (latest_ns == INT64_MIN && f->find_latest)
        latest_ns = f->find_latest(f->latest_ctx, p);
    return latest_ns == INT64_MIN ? f->state_ns : latest_ns;
}

/* Returns whether the checkpoint contains the point. The newest time of each series is computed once, and then
 * cached. */
static bool is_in_checkpoint(struct kap_backfill_run *f, const struct kap_point *p)
{
    const uint64_t hashes[] = { p->db->hash, p->rp->hash, p->name->hash, p->tags->hash };
    const struct kap_str key = kap_strn((const char *)hashes, sizeof hashes);
    struct latest *l = kap_map_get(f->series, key);
    if (!l) {
        l = KAP_NEW(struct latest);
        l->ns = find_latest_of_series(f, p);
        kap_map_put(f->series, key, l);
    }
    return p->time_ns <= l->ns;
}

static void free_latest(struct kap_backfill_run *f, struct kap_map *m)
{
    void *value;
    for (size_t i = 0; kap_map_next(m, &i, NULL, &value);) {
        const struct latest *l = value;
        if (l->group)
            kap_group_unref(kap_runner_groups(f->runner), l->group);
        kap_free(value);
    }
    kap_map_free(m);
}

/* --- Creating and freeing a run --- */

enum kap_status kap_backfill_run_new(const struct kap_backfill_run_options *o, struct kap_backfill_run **ret,
                                     struct kap_error *err)
{
    struct kap_backfill_run *f = KAP_NEW(struct kap_backfill_run);
    f->services = o->services ? *o->services : kap_services_none;
    f->has_state = o->state.n > 0;
    f->state_ns = o->state_ns;
    f->find_latest = o->find_latest;
    f->latest_ctx = o->latest_ctx;
    f->newest_ns = INT64_MIN;
    f->lost = (struct kap_lost_past){ o->kept, INT64_MAX, INT64_MIN };
    f->groups = kap_map_new();
    f->series = kap_map_new();
    disable_services(&f->services);
    /* The clock starts no earlier than the first point, so that nodes do not mistake the time since the checkpoint for
     * a pause in the data. */
    const int64_t now_ns = f->has_state ? KAP_MAX(o->state_ns, o->from_ns) : o->from_ns;
    const struct kap_runner_options options = { .task = o->task, .services = &f->services, .now_ns = now_ns };
    enum kap_status st = kap_runner_new(o->graph, &options, &f->runner, err);
    if (st == KAP_OK) {
        struct kap_instance *s = kap_runner_instance(f->runner);
        s->budget_bytes = o->budget_bytes;
        s->hides_errors = true;
        s->is_backfilling = true;
        disable_outputs(f, s);
        if (f->has_state)
            st = kap_instance_load(s, o->state, o->state_changed, err);
        if (f->has_state && st == KAP_OK)
            note_checkpoint_times(f, s);
    }
    if (st == KAP_OK)
        *ret = f;
    else
        kap_backfill_run_free(f);
    return st;
}

void kap_backfill_run_free(struct kap_backfill_run *f)
{
    if (!f)
        return;
    free_latest(f, f->groups);
    free_latest(f, f->series);
    const size_t n = f->disabled ? kap_runner_instance(f->runner)->n : 0;
    kap_runner_free(f->runner);
    free_disabled_nodes(f->disabled, n);
    kap_free(f);
}

/* --- Feeding points --- */

int64_t kap_backfill_run_resume_time(const struct kap_backfill_run *f)
{
    const int64_t newest_ns = f->newest_ns == INT64_MIN ? f->state_ns : KAP_MIN(f->newest_ns, f->state_ns);
    return f->has_state ? newest_ns - LATE_NS : INT64_MIN;
}

bool kap_backfill_run_has_point(struct kap_backfill_run *f, const struct kap_point *p)
{
    return f->has_state && is_in_checkpoint(f, p);
}

enum kap_status kap_backfill_run_point(struct kap_backfill_run *f, const struct kap_point *p, struct kap_error *err)
{
    if (kap_backfill_run_has_point(f, p))
        return KAP_OK;
    f->lost.first_ns = KAP_MIN(f->lost.first_ns, p->time_ns);
    f->lost.last_ns = KAP_MAX(f->lost.last_ns, p->time_ns);
    kap_runner_advance_if_later(f->runner, p->time_ns);
    kap_runner_point(f->runner, NULL, p);
    return kap_runner_has_failed(f->runner, err) ? KAP_ESTATE : KAP_OK;
}

void kap_backfill_run_save(struct kap_backfill_run *f, struct kap_buf *out)
{
    if (!f->has_state)
        kap_instance_lose_past(kap_runner_instance(f->runner), &f->lost);
    kap_runner_save(f->runner, out);
}
