/* The from node: selects points by database, retention policy, measurement and a condition, and puts them into groups.
 * It can also round their times, sort late points into order (lateness()), and drop old ones (maxAge()). The callbacks
 * are those of stream/runtime/node.h.
 *
 * If the node is a child of the stream root, the engine's *router* calls route_key() and route() to learn which series
 * it reads. The router then sends only such points, usually with their group already set. */
#include "stream/nodes/sources/from.h"

#include "alerts/state/lifecycle/retirements.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/engine/control_entries.h"
#include "stream/runtime/plan.h"
#include "stream/nodes/sources/lateness.h"
#include "stream/nodes/sources/old_points.h"
#include "stream/runtime/rows.h"
#include "stream/runtime/series_times.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"
#include "stream/runtime/selection.h"

/* Node-wide state. */
struct state {
    const struct kap_from *cfg;
    /* The interned names to select. NULL matches any. */
    const struct kap_sym *db, *rp, *name;
    /* The compiled condition. Use get_condition(), since it may not be compiled yet. */
    struct kap_lambda *where;
    /* The state of the condition, or NULL if it has none. */
    struct kap_lambda_state *where_state;
    struct kap_grouper grouper;
    /* If the condition requires "tag" == 'value': that tag, with its value in `tag_value`. Otherwise NULL. */
    const struct kap_sym *tag;
    struct kap_str tag_value;
    /* The node is a child of the stream root, so the router may have set the group of a point. */
    bool is_routed;
    /* With a maximum age: the newest time of each series. Otherwise NULL. */
    struct kap_series_times *times;
    /* With lateness(): the points that are being delayed. */
    struct kap_late_points late;
};

static const struct kap_sym *intern_or_null(struct kap_str s)
{
    return s.n ? kap_sym(s) : NULL;
}

/* Sets `s->tag` from the first comparison of a name with a string among the operands of AND. The router uses it to skip
 * other series. */
static void find_required_tag(struct state *s, const struct kap_expr *e)
{
    if (s->tag || e->kind != KAP_EXPR_BINARY)
        return;
    if (e->op == KAP_OP_AND) {
        find_required_tag(s, e->left);
        find_required_tag(s, e->right);
        return;
    }
    if (e->op != KAP_OP_EQ)
        return;
    const struct kap_expr *ref = e->left, *lit = e->right;
    if (ref->kind != KAP_EXPR_REFERENCE) {
        ref = e->right;
        lit = e->left;
    }
    if (ref->kind == KAP_EXPR_REFERENCE && lit->kind == KAP_EXPR_LITERAL && lit->value.type == KAP_STRING) {
        s->tag = kap_sym(ref->name);
        s->tag_value = lit->value.s;
    }
}

int64_t kap_from_max_age(const struct kap_graph_node *node)
{
    const struct kap_from *c = node->config;
    if (c->has_max_age)
        return c->max_age_ns;
    const bool applies = !c->lateness_ns && node->parents[0]->type == &kap_node_stream && kap_serves_only_alerts(node);
    return applies ? KAP_DEFAULT_MAX_AGE_NS : 0;
}

static bool has_host(struct kap_strings tags)
{
    for (size_t i = 0; i < tags.n; i++)
        if (kap_str_is(tags.v[i], KAP_HOST_TAG))
            return true;
    return false;
}

bool kap_group_by_separates_hosts(const struct kap_group_by *by)
{
    return !has_host(by->exclude) && (by->has_star || has_host(by->names));
}

static enum kap_status open_from(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    if (s->cfg->lateness_ns < 0)
        return kap_fail(err, KAP_EINVAL, "lateness must not be negative");
    if (s->cfg->where) {
        if (kap_lambda_borrow(s->cfg->where, NULL, &s->where, err) != KAP_OK)
            return kap_wrap(err, "Failed to compile from expression");
        s->where_state = kap_lambda_state_new(s->where);
        /* A stateful condition must see every point, so the router must not filter by its tag. */
        if (!kap_lambda_stateful(s->where)) {
            find_required_tag(s, s->cfg->where);
            kap_lambda_free(KAP_STEAL(s->where));
        }
    }
    const struct kap_graph_node *gn = kap_node_graph(n);
    s->is_routed = gn->nparents == 1 && gn->parents[0]->type == &kap_node_stream;
    s->db = intern_or_null(s->cfg->database);
    s->rp = intern_or_null(s->cfg->retention_policy);
    s->name = intern_or_null(s->cfg->measurement);
    kap_grouper_open(&s->grouper, &s->cfg->group_by);
    kap_late_open(&s->late, s->cfg->lateness_ns);
    const int64_t age_ns = kap_from_max_age(gn);
    s->times = age_ns ? kap_series_times_new(age_ns) : NULL;
    return KAP_OK;
}

static void close_from(struct kap_node *n, void *state)
{
    struct state *s = state;
    kap_series_times_free(s->times);
    kap_late_close(&s->late, n);
    kap_grouper_close(&s->grouper);
    kap_lambda_state_free(s->where_state);
    kap_lambda_free(s->where);
}

/* Returns the compiled condition, or NULL if there is none. It is compiled when the first point arrives, because there
 * may be thousands of tasks that never get one. */
static inline const struct kap_lambda *get_condition(struct state *s)
{
    if (__builtin_expect(!s->where && s->cfg->where, 0) &&
        kap_lambda_borrow(s->cfg->where, NULL, &s->where, NULL) != KAP_OK)
        s->where = NULL; /* This is not expected, since compiling has succeeded in open_from(). */
    return s->where;
}

/* Returns true if the condition reads a name that is a field of the point. A name that is both a tag and a field is an
 * error in the expression, which the router cannot see from the series alone. */
static bool condition_reads_field(const struct state *s, const struct kap_point *p)
{
    const struct kap_sym *const *refs;
    const size_t n = kap_lambda_refs(s->where, &refs);
    for (size_t i = 0; i < n; i++)
        if (kap_point_field(p, refs[i]))
            return true;
    return false;
}

/* Returns true if the point has the selected database, retention policy and measurement. */
static bool matches_names(const struct state *s, const struct kap_point *p)
{
    return (!s->db || p->db == s->db) && (!s->rp || p->rp == s->rp) && (!s->name || p->name == s->name);
}

/* Returns a reference to the point's group under groupBy(). */
static struct kap_group *find_group(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    const struct kap_dims dims = kap_grouper_dims(&s->grouper, p->tags);
    return kap_groups_get(kap_node_groups(n), &dims, p->name, p->tags);
}

/* Reports a point whose condition has failed to the group tracker, because its group is not silent. */
static void note_failed_point(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    struct kap_group *g = find_group(n, s, p);
    if (kap_node_has_group(n->instance->tracker, g))
        kap_tracker_note(n, g, p->time_ns);
    kap_group_unref(kap_node_groups(n), g);
}

/* Returns true if the condition is true for the point. It is not evaluated if the router has already decided for the
 * whole series. */
static inline bool passes_condition(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    if (!get_condition(s) || (s->is_routed && p->is_selected && !condition_reads_field(s, p)))
        return true;
    struct kap_error err;
    bool pass = false;
    if (kap_node_predicate(n, s->where, s->where_state, p, &pass, &err) != KAP_OK) {
        kap_node_error(n, p->group, "failed to evaluate WHERE expression: %s", err.msg);
        if (n->is_tracked)
            note_failed_point(n, s, p);
        return false;
    }
    return pass;
}

static void route_key(struct kap_node *n, void *state, struct kap_route_key *ret)
{
    const struct state *s = state;
    *ret = (struct kap_route_key){ .db = s->db, .rp = s->rp, .name = s->name };
    ret->tag = s->tag;
    ret->tag_value = s->tag_value;
}

/* Evaluates the condition for a whole series, which is possible if it is pure and reads only tags. Otherwise, and after
 * an error, it returns KAP_MAYBE_WANTED, so that each point is evaluated. */
static enum kap_wanted evaluate_for_series(struct kap_node *n, struct state *s, const struct kap_point *series)
{
    if (!get_condition(s))
        return KAP_WANTED;
    if (!kap_lambda_pure(s->where))
        return KAP_MAYBE_WANTED;
    const struct kap_sym *const *refs;
    const size_t nrefs = kap_lambda_refs(s->where, &refs);
    for (size_t i = 0; i < nrefs; i++)
        if (!kap_tags_get(series->tags, refs[i]))
            return KAP_MAYBE_WANTED;
    bool pass;
    if (kap_node_predicate(n, s->where, NULL, series, &pass, NULL) != KAP_OK)
        return KAP_MAYBE_WANTED;
    return pass ? KAP_WANTED : KAP_UNWANTED;
}

static enum kap_wanted route(struct kap_node *n, void *state, const struct kap_point *series, struct kap_group **group)
{
    struct state *s = state;
    if (!matches_names(s, series))
        return KAP_UNWANTED;
    const enum kap_wanted wanted = evaluate_for_series(n, s, series);
    if (wanted != KAP_UNWANTED)
        *group = find_group(n, s, series);
    return wanted;
}

/* Returns true if the time of a point that the condition has dropped is to be reported to the nodes below as progress.
 * Nothing is reported for series that the node does not read at all, since the router normally keeps those away. */
static bool should_report_progress(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    if (!kap_node_progress_wanted(n))
        return false;
    const struct kap_str *tag = s->tag ? kap_tags_get(p->tags, s->tag) : NULL;
    return !(tag && !kap_str_eq(*tag, s->tag_value)) && evaluate_for_series(n, s, p) != KAP_UNWANTED;
}

/* Applies truncate() and round() to a time. */
static inline int64_t adjust_time(const struct state *s, int64_t time_ns)
{
    if (__builtin_expect((s->cfg->truncate_ns | s->cfg->round_ns) == 0, 1))
        return time_ns;
    return kap_time_round(kap_time_truncate(time_ns, s->cfg->truncate_ns), s->cfg->round_ns);
}

/* Handles a point for which the condition is false. Its time may still end the waiting of nodes below, so it is emitted
 * as progress. */
static __attribute__((noinline)) void drop_point(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    if (!should_report_progress(n, s, p))
        return;
    struct kap_group *g = s->is_routed && p->group ? kap_group_ref(p->group) : find_group(n, s, p);
    kap_emit_progress(n, &(struct kap_progress){ adjust_time(s, p->time_ns), g });
    kap_group_unref(kap_node_groups(n), g);
}

/* Drops an old point, unless the limit is only the default and the point matters to an alert (old_points.h). */
static __attribute__((noinline)) void handle_old_point(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    bool is_used = false;
    if (!s->cfg->has_max_age) {
        struct kap_point q = *p;
        q.time_ns = adjust_time(s, p->time_ns);
        q.group = s->is_routed && p->group ? kap_group_ref(p->group) : find_group(n, s, p);
        is_used = kap_node_admit_group(n, q.group) && kap_old_point_offer(n, &q);
        kap_group_unref(kap_node_groups(n), q.group);
    }
    if (!is_used)
        kap_node_error(n, p->group, "dropped a point that is older than maxAge() allows");
}

/* Applies the condition and the maximum age to a point, and emits it with its group and its adjusted time. */
static inline void process_point(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    if (!passes_condition(n, s, p)) {
        drop_point(n, s, p);
        return;
    }
    if (s->times && kap_series_times_is_old(s->times, n, p)) {
        handle_old_point(n, s, p);
        return;
    }
    struct kap_point q = *p;
    q.time_ns = adjust_time(s, p->time_ns);
    if (s->is_routed && p->group) {
        kap_emit_point(n, &q);
        return;
    }
    q.group = find_group(n, s, p);
    if (kap_node_admit_group(n, q.group))
        kap_emit_point(n, &q);
    kap_group_unref(kap_node_groups(n), q.group);
}

/* Processes the delayed points that are due, or `all` of them, in order of time. */
static __attribute__((noinline)) void release_delayed(struct kap_node *n, struct state *s, bool all)
{
    for (struct kap_point *p; (p = kap_late_next(&s->late, all)); kap_late_free_point(n, p))
        process_point(n, s, p);
}

static bool is_any_node_grouped_by_host(const struct kap_graph *g)
{
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_node_run *run = g->nodes[i]->type->run;
        if (run && run->grouping && kap_group_by_separates_hosts(run->grouping(g->nodes[i])))
            return true;
    }
    return false;
}

/* Handles a point that is too late for lateness(). That is expected for hosts that are moving to this cell
 * (inputs/kafka/moves.h), whose points then pass in the order of arrival. The exception are points that are read back
 * into groups with other hosts. They would distort the present results, and the old cell has counted them already. */
static void handle_late_point(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    const bool is_unread = kap_instance_has_condition(n->instance, KAP_CONTROL_ENTRY_CATCHING_UP);
    if (!is_unread && !kap_instance_has_condition(n->instance, KAP_CONTROL_ENTRY_READING_BACK)) {
        kap_node_error(n, p->group, "dropped a point that came later than lateness() allows");
    } else if (is_unread || is_any_node_grouped_by_host(n->gn->graph)) {
        process_point(n, s, p);
    } else {
        kap_node_note_dropped(n, 1, "it was read back for a host that has moved from another cell");
    }
}

/* The ID of the timer that releases the delayed points when no more arrive. */
enum { IDLE_TIMER = 1 };

/* Adds a point to the delayed ones for lateness(), and processes those that are due. */
static __attribute__((noinline)) void delay_point(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    /* A point that is dated far ahead of the clock is not sorted in, since it would make all others late. */
    if (kap_node_is_far_ahead(n, p->time_ns)) {
        process_point(n, s, p);
        return;
    }
    const bool first = s->late.waiting.n == 0;
    struct kap_point q = *p;
    if (!q.group)
        q.group = find_group(n, s, p);
    if (!kap_late_add(&s->late, n, &q))
        handle_late_point(n, s, &q);
    if (!p->group)
        kap_group_unref(kap_node_groups(n), q.group);
    if (first)
        kap_node_set_timer(n, IDLE_TIMER, s->late.arrived_ns + s->cfg->lateness_ns);
    release_delayed(n, s, false);
}

/* Releases all delayed points when none has arrived for the duration of lateness(), so that the last points do not wait
 * for ever. */
static void on_timer(struct kap_node *n, void *state, uint64_t id, int64_t now_ns)
{
    struct state *s = state;
    s->late.arrived_ns = KAP_MIN(s->late.arrived_ns, now_ns); /* The clock may have been set back. */
    const int64_t due_ns = s->late.arrived_ns + s->cfg->lateness_ns;
    if (now_ns < due_ns)
        kap_node_set_timer(n, IDLE_TIMER, due_ns);
    else
        release_delayed(n, s, true);
}

static void on_finish(struct kap_node *n, void *state, int in)
{
    release_delayed(n, state, true);
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    if (!matches_names(s, p))
        return;
    if (__builtin_expect(s->cfg->lateness_ns != 0, 0))
        delay_point(n, s, p);
    else
        process_point(n, s, p);
}

static void prefetch_newest_time(const void *state, const void *gs, uint32_t group_index)
{
    const struct state *s = state;
    if (s->times)
        kap_series_times_prefetch(s->times, group_index);
}

/* Emits the rows in `passed`, up to the first one that may be too old. They are those of the first `done` rows of `r`
 * that fulfil the condition. Returns how many rows of `r` are processed by that. */
static uint32_t emit_recent(struct kap_node *n, struct state *s, const struct kap_rows *r, struct kap_rows passed,
                            uint32_t done)
{
    const uint32_t recent = kap_series_times_note_rows(s->times, &passed);
    if (recent < passed.n)
        for (done = 0; r->at[done] != passed.at[recent];)
            done++;
    passed.n = recent;
    kap_emit_rows(n, &passed);
    return done;
}

/* Returns true if the router has decided for the series of the rows, and no field of theirs affects the condition. */
static bool are_rows_selected(const struct state *s, const struct kap_rows *r)
{
    const struct kap_sym *const *refs;
    const size_t n = kap_lambda_refs(s->where, &refs);
    for (size_t i = 0; i < n; i++)
        if (kap_rows_find(r, refs[i]) >= 0)
            return false;
    return r->points->is_selected;
}

/* The fast path for several points at once. Returns how many it has processed, which is 0 if an option needs single
 * points. */
static uint32_t on_rows(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r)
{
    struct state *s = state;
    const struct kap_row_points *p = r->points;
    const struct kap_point series = { .db = p->db, .rp = p->rp, .name = p->name };
    if (!s->is_routed || s->where_state || s->cfg->lateness_ns || s->cfg->truncate_ns || s->cfg->round_ns ||
        !matches_names(s, &series))
        return 0;
    if (!get_condition(s) || are_rows_selected(s, r)) {
        if (s->times)
            return emit_recent(n, s, r, *r, r->n);
        kap_emit_rows(n, r);
        return r->n;
    }
    struct kap_rows passed;
    if (kap_node_progress_wanted(n))
        return 0;
    const uint32_t done = kap_rows_where(n, s->where, NULL, r, &passed);
    if (s->times)
        return emit_recent(n, s, r, passed, done);
    kap_emit_rows(n, &passed);
    return done;
}

/* Saves the node-wide state. The newest times of the series are saved only if the node has no other state, because only
 * then does a node without a maximum age skip the data. */
static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct state *s = state;
    if (g)
        return;
    if (s->cfg->lateness_ns) {
        struct kap_snap w = kap_snap_writer(out, 1);
        kap_snap_lambda(&w, s->where_state);
        kap_late_save(&s->late, &w);
    } else if (s->where_state) {
        kap_lambda_state_save(s->where_state, out);
    } else if (s->times) {
        kap_series_times_save(s->times, out);
    }
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                  struct kap_error *err)
{
    struct state *s = state;
    if (g || !data.n)
        return KAP_OK;
    if (!s->cfg->lateness_ns && s->where_state)
        return kap_lambda_state_load(s->where_state, data, err);
    if (!s->cfg->lateness_ns)
        return s->times ? kap_series_times_load(s->times, n, data, err) : KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    KAP_TRY(kap_snap_get_lambda(&r, s->where_state, err));
    kap_late_load(&s->late, n, &r);
    s->late.arrived_ns = kap_node_now(n);
    if (s->late.waiting.n)
        kap_node_set_timer(n, IDLE_TIMER, s->late.arrived_ns + s->cfg->lateness_ns);
    return kap_snap_end(&r, err);
}

static enum kap_status set_where(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                 struct kap_error *err)
{
    struct kap_from *c = config;
    if (nargs != 1 || args[0].kind != KAP_ARG_LAMBDA)
        return kap_fail(err, KAP_EINVAL, "where expects one lambda expression");
    if (!c->where) {
        c->where = args[0].lambda;
        return KAP_OK;
    }
    struct kap_expr *and = KAP_ARENA_NEW(arena, struct kap_expr);
    and->kind = KAP_EXPR_BINARY;
    and->op = KAP_OP_AND;
    /* Casting away const is safe, since the expression trees of a graph are never modified. */
    and->left = (struct kap_expr *)(uintptr_t)c->where;
    and->right = (struct kap_expr *)(uintptr_t)args[0].lambda;
    and->depth = KAP_MAX(and->left->depth, and->right->depth) + 1;
    if (and->depth > KAP_LAMBDA_DEPTH)
        return kap_fail(err, KAP_ELIMIT, "more than %d levels of conditions", KAP_LAMBDA_DEPTH);
    and->line = args[0].lambda->line;
    and->character = args[0].lambda->character;
    c->where = and;
    return KAP_OK;
}

static enum kap_status set_group_by(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                    struct kap_error *err)
{
    struct kap_from *c = config;
    return kap_group_by_set(&c->group_by, arena, args, nargs, err);
}

static enum kap_status set_max_age(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                   struct kap_error *err)
{
    struct kap_from *c = config;
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_DURATION, "maxAge", err));
    if (nargs != 1 || args[0].value.i < 0)
        return kap_fail(err, KAP_EINVAL, "maxAge expects one duration that is not negative");
    c->has_max_age = true;
    c->max_age_ns = args[0].value.i;
    return KAP_OK;
}

/* rare() is not a KAP_PROP_FLAG, because a flag is part of each node's lineage even if it is not set. States that were
 * saved before the property existed would then no longer match their nodes. */
static enum kap_status set_rare(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                struct kap_error *err)
{
    struct kap_from *c = config;
    if (nargs != 0)
        return kap_fail(err, KAP_EINVAL, "rare expects no arguments");
    c->is_rare = true;
    return KAP_OK;
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct kap_from *c = node->config;
    return kap_group_by_check(&c->group_by, err);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct kap_from, database, "database", NULL,
                "Selects points of this database; by default those of all databases of the task."),
    KAP_PROP_AT(STRING, struct kap_from, retention_policy, "retentionPolicy", NULL,
                "Selects points of this retention policy; by default those of all policies of the task."),
    KAP_PROP_AT(STRING, struct kap_from, measurement, "measurement", NULL,
                "Selects points of this measurement; by default those of any. With a measurement, the server skips the "
                "task for all other points."),
    { .kind = KAP_PROP_CALL,
      .name = "where",
      .signature = "(expression lambda)",
      .set = set_where,
      .doc = "Selects points for which the expression is true. Several calls are combined with AND. Conditions that "
             "use only tags are evaluated once for each series. If a condition cannot be evaluated, for example "
             "because its field is missing, it counts as false, and an error is counted." },
    { .kind = KAP_PROP_CALL,
      .name = "groupBy",
      .signature = "(tags ...string or *)",
      .set = set_group_by,
      .doc = "The tags whose values split the stream into groups; * stands for all tags of each point. Without it all "
             "points are in one group. A missing tag counts as empty." },
    { .kind = KAP_PROP_FLAG,
      .name = "groupByMeasurement",
      .offset = offsetof(struct kap_from, group_by.by_name),
      .doc =
          "Makes the measurement a part of the group, so that points of several measurements are in separate groups." },
    KAP_PROP_AT(DURATION, struct kap_from, truncate_ns, "truncate", NULL,
                "Truncates the times of points to multiples of this duration, counted from year 1. 0s, the default, "
                "does not change them."),
    KAP_PROP_AT(DURATION, struct kap_from, round_ns, "round", NULL,
                "Rounds the times of points to the nearest multiple of this duration, halves up. 0s, the default, does "
                "not change them."),
    KAP_PROP_AT(DURATION, struct kap_from, lateness_ns, "lateness", NULL,
                "Sorts late points into their order. Each point is held back until another one arrives that is newer "
                "by this duration, or until no point has arrived for as long. Points that are later than this are "
                "dropped and counted as errors. Points that are dated more than ten minutes ahead of the clock are not "
                "held back. 0s, the default, passes on all points as they arrive."),
    { .kind = KAP_PROP_CALL,
      .name = "maxAge",
      .signature = "(age duration)",
      .set = set_max_age,
      .doc = "Drops points that are older by more than this than the newest point of their series, and counts them as "
             "errors. So data "
             "that are written again change no alert and end no deadman. A series whose clock was set back is followed "
             "again from its third report. 0s: no limit. The default is 1h if the node serves only alerts and has no "
             "lateness(), and otherwise 0s. By default, an old point can still raise an alert." },
    { .kind = KAP_PROP_CALL,
      .name = "rare",
      .signature = "()",
      .set = set_rare,
      .doc = "Says that points arrive only now and then, as those of errors do. If all from nodes of a task have it, "
             "the server does not report the problems NoData and DataStopped for that task. If any has it, no alert of "
             "the task follows a changed tag to another group." },
    { 0 },
};

static void visit_expressions(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e),
                              void *ctx)
{
    const struct kap_from *cfg = node->config;
    if (cfg->where)
        fn(ctx, cfg->where);
}

/* Returns true if the node may emit from its timer, as it does with lateness(). */
static bool emits_async(const struct kap_graph_node *node)
{
    return ((const struct kap_from *)node->config)->lateness_ns > 0;
}

static const struct kap_group_by *get_grouping(const struct kap_graph_node *node)
{
    return &((const struct kap_from *)node->config)->group_by;
}

static bool has_rare_data(const struct kap_graph_node *node)
{
    return ((const struct kap_from *)node->config)->is_rare;
}

static enum kap_selection select_tags(const struct kap_graph_node *node, const struct kap_tags *tags)
{
    return kap_selection_evaluate(((const struct kap_from *)node->config)->where, tags);
}

static const struct kap_node_run run = {
    .select_tags = select_tags,
    .grouping = get_grouping,
    .has_rare_data = has_rare_data,
    .progress = kap_stop_progress,
    .drop_reason = "another database, policy or measurement, or the where() condition was false",
    .state_size = sizeof(struct state),
    .open = open_from,
    .close = close_from,
    .point = on_point,
    .rows = on_rows,
    .prefetch = prefetch_newest_time,
    .timer = on_timer,
    .emits_async = emits_async,
    .finish = on_finish,
    .save = save_state,
    .load = load_state,
    .route_key = route_key,
    .route = route,
    .expressions = visit_expressions,
};

const struct kap_node_type kap_node_from = {
    .name = "from",
    .kind = "from",
    .doc =
        "Selects points from the stream by database, retention policy, measurement and a condition, and groups them.",
    .signature = "()",
    .below = KAP_BELOW_SOURCE,
    .repeatable = true,
    .wants = KAP_EDGE_STREAM,
    .provides = KAP_EDGE_STREAM,
    .config_size = sizeof(struct kap_from),
    .props = props,
    .check = check_config,
    .run = &run,
};
