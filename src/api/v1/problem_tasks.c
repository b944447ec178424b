/* The check of this member's tasks: which cannot run, get no data, or have a node at which all points fail.
 * The last is found by comparing the counters of the nodes with those of the previous check. */
#include "api/v1/problem_checks.h"

#include "base/json_member.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/quarantine.h"
#include "inputs/batch/source.h"
#include "stream/nodes/from.h"
#include "stream/nodes/rule.h"
#include "stream/engine/engine.h"
#include "stream/engine/explain.h"
#include "tasks/failing.h"
#include "tasks/task.h"

#define IRREGULAR_GAP_NS \
    (75 * KAP_S)                   /* data may stay away that long whose rhythm is not known: some send every minute */
#define TOTAL_GAP_NS (20 * KAP_S)  /* what came steadily, when nothing else comes either: the senders may have ended */
#define STEADY_GAP_NS (8 * KAP_S)  /* the same while other data come */
#define RECENT_DATA_NS (5 * KAP_S) /* the latest data are not older: some come */
#define PROBLEM_AFTER_NS (30 * KAP_S) /* how long all points must have failed at a node that has worked before */
#define ALERT_AFTER_NS (60 * KAP_S)   /* the same for the alert, at any node */
#define RESUME_NS \
    (20 * KAP_S) /* from the last check that found a store failing, until its queries have been repeated */
enum {
    DOWN_S = 30,      /* a task that has not run for this time has an alert */
    FAILURES_MIN = 3, /* so has one after this number of failed starts in a row */
    ERRORS_MIN = 3,
    NAMED_MAX = 3,
    REASONS_MAX = 20, /* asked for in one check, as each waits for a worker */
};

struct watched_node {
    int64_t collected, succeeded, errors; /* its counters at the latest check */
    int64_t failed, since_ns;             /* errors since the last success, and when the first was seen */
    int64_t store_failed_ns;              /* of a query node: the latest check at which its store had a problem */
};

struct watched_task { /* an enabled task of this member */
    struct watched_node *nodes;
    size_t n;
    char *error;                            /* NULL: it works */
    const struct watched_node *reason_node; /* the node that `reason` belongs to */
    char *reason;
    bool is_seen;
};

static kap_mutex lock = KAP_MUTEX("v1/problem_tasks"); /* Protects `tasks`, and is held during a whole check. */
static struct kap_map *tasks;                          /* struct watched_task, by ID */

struct idle_tasks { /* tasks without data: the first few names, and for how long at most */
    struct kap_buf names;
    size_t n;
    int64_t longest_ns;
};

struct check {
    const struct kap_api *api;
    int64_t wall_ns;
    struct kap_map *failing_stores; /* the texts of their problems, by name */
    bool has_recent_data;           /* some data come here */
    size_t nreasons;
    struct idle_tasks never, stopped;
};

static struct watched_task *watch_task(struct kap_str id)
{
    struct watched_task *w = kap_map_get(tasks, id);
    if (!w) {
        w = KAP_NEW(struct watched_task);
        kap_map_put(tasks, id, w);
    }
    if (!w->is_seen)
        kap_free(KAP_STEAL(w->error));
    w->is_seen = true;
    return w;
}

/* --- nodes --- */

/* The latest error of a node, as `kapacitor explain` has it. Owned. */
static char *fetch_reason(const struct kap_api *api, struct kap_str task, const char *node)
{
    struct kap_json_tree tree;
    struct kap_json j;
    const char *why = "";
    kap_json_tree_init(&j, &tree);
    (void)kap_engine_explain(api->engine, task, NULL, NULL, NULL, &j, NULL);
    json_t *explained = kap_json_tree_done(&j), *nodes = json_object_get(explained, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (kap_str_is(kap_json_get_str(json_array_get(nodes, i), "node"), node))
            why = kap_json_get_cstr(json_array_get(json_object_get(json_array_get(nodes, i), "errors"), 0), "error");
    char *reason = kap_asprintf("%s%s", why[0] ? ": " : "", why);
    json_decref(explained);
    return reason;
}

/* A query that is answered has succeeded, also without rows. A rule has one error for all series of a response. */
static void update_node(struct watched_node *n, const struct kap_node_stats *now, int64_t now_ns)
{
    const int64_t succeeded = now->emitted + now->responses;
    if (now->errors < n->errors || now->collected < n->collected || succeeded < n->succeeded)
        *n = (struct watched_node){ 0 }; /* the task has started again */
    const bool has_passed_some = now->node->type != &kap_node_rule &&
                                 now->collected - n->collected > now->errors - n->errors;
    const int64_t errors = now->errors - n->errors;
    if (n->failed == 0)
        n->since_ns = now_ns;
    n->failed = succeeded > n->succeeded || has_passed_some ? 0 : n->failed + errors;
    n->collected = now->collected;
    n->succeeded = succeeded;
    n->errors = now->errors;
}

static bool has_failed_for(const struct check *c, const struct watched_node *n, int64_t ns)
{
    return n->failed >= ERRORS_MIN && c->wall_ns - n->since_ns >= ns;
}

/* A store that fails is one problem, and not one for each of its tasks. It is the error of all of them, also of those
 * whose queries wait without an attempt. */
static bool is_waiting_for_store(const struct check *c, struct watched_task *w, struct watched_node *n,
                                 const struct kap_graph_node *query)
{
    KAP_AUTO_BUF struct kap_buf store = { 0 };
    if (!c->api->influxdb || !kap_batch_source_is_query_node(query))
        return false;
    kap_batch_source_name_store(query, c->api->influxdb, &store);
    const char *failure = kap_map_get(c->failing_stores, kap_buf_str(&store));
    if (failure && !w->error)
        w->error = kap_strdup(failure);
    if (failure)
        n->store_failed_ns = n->since_ns = c->wall_ns;
    return llabs(c->wall_ns - n->store_failed_ns) < RESUME_NS;
}

static void check_node(struct check *c, struct kap_str task, struct watched_task *w, struct watched_node *n,
                       const struct kap_graph_node *node)
{
    const bool never_worked = n->errors > 0 && n->errors >= n->collected && n->succeeded == 0;
    const bool is_problem = !is_waiting_for_store(c, w, n, node) &&
                            (never_worked || has_failed_for(c, n, PROBLEM_AFTER_NS));
    if (!is_problem && !((kap_batch_source_is_query_node(node) || node->type == &kap_node_rule) && n->failed))
        return;
    if (!w->error) {
        if (w->reason_node != n)
            kap_free(KAP_STEAL(w->reason));
        w->reason_node = n;
        if (!w->reason && c->nreasons++ < REASONS_MAX)
            w->reason = fetch_reason(c->api, task, node->name);
        w->error = kap_asprintf("all that comes to its node %s fails%s", node->name, w->reason ? w->reason : "");
    }
    if (!is_problem)
        return;
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, task, "task %.*s runs here, but %s", KAP_STR_ARG(task), w->error);
    if (has_failed_for(c, n, ALERT_AFTER_NS))
        kap_problem_limit_delay(KAP_PROBLEM_TASK_FAILS, task, 0);
}

static void check_nodes(struct check *c, struct kap_str task, struct watched_task *w, const struct kap_task_stats *st)
{
    if (w->n != st->n) {
        kap_free(w->nodes);
        w->nodes = KAP_ARRAY(struct watched_node, st->n + 1);
        w->n = st->n;
        w->reason_node = NULL;
    }
    for (size_t i = 0; i < st->n; i++) {
        const struct kap_graph_node *node = st->nodes[i].node;
        update_node(&w->nodes[i], &st->nodes[i], c->wall_ns);
        check_node(c, task, w, &w->nodes[i], node);
    }
    if (!w->error)
        w->reason_node = NULL;
}

/* --- data --- */

static void add_idle_task(struct idle_tasks *s, struct kap_str task, int64_t ns)
{
    if (s->n++ < NAMED_MAX)
        kap_buf_addf(&s->names, "%s%.*s", s->n > 1 ? ", " : "", KAP_STR_ARG(task));
    else if (s->n == NAMED_MAX + 1)
        kap_buf_adds(&s->names, " and others");
    s->longest_ns = KAP_MAX(s->longest_ns, ns);
}

/* A measurement that is written only on errors looks like a misspelled one, so the script has to mark it. */
static bool expects_data(const struct kap_graph *g)
{
    bool has_from = false;
    for (size_t i = 0; i < g->n; i++) {
        if (g->nodes[i]->type != &kap_node_from)
            continue;
        if (!g->nodes[i]->quiet)
            return true;
        has_from = true;
    }
    return !has_from;
}

static void check_input(struct check *c, const struct kap_task_input *in, const struct kap_task_stats *st)
{
    const int64_t began_ns = KAP_MAX(in->run_ns, c->api->started_ns);
    const int64_t silent_ns = c->wall_ns - KAP_MAX(st->latest_ns, began_ns);
    const int64_t allowed_ns = !st->is_steady ? IRREGULAR_GAP_NS : c->has_recent_data ? STEADY_GAP_NS : TOTAL_GAP_NS;
    if (st->latest_ns == 0 && silent_ns > IRREGULAR_GAP_NS)
        add_idle_task(&c->never, in->id, silent_ns);
    else if (st->latest_ns && silent_ns > KAP_MAX(allowed_ns, 2 * st->pause_ns))
        add_idle_task(&c->stopped, in->id, silent_ns);
}

/* Two kinds, so that a task that never gets data does not hide the end of all data. */
static void raise_missing_data(const struct check *c)
{
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    if (c->never.n)
        kap_problem_raise(KAP_PROBLEM_NO_DATA, KAP_STR(""),
                          "%zu task%s got no data here yet (%s): are their measurements written? "
                          "Mark rare ones with from().quiet()",
                          c->never.n, c->never.n > 1 ? "s" : "", c->never.names.p);
    if (c->stopped.n == 0)
        return;
    kap_duration_format_go(&time, c->stopped.longest_ns / KAP_S * KAP_S);
    kap_problem_raise(KAP_PROBLEM_DATA_STOPPED, KAP_STR(""),
                      "data stopped coming here %s ago for %zu task%s (%s): are their measurements still written?",
                      time.p, c->stopped.n, c->stopped.n > 1 ? "s" : "", c->stopped.names.p);
}

/* --- tasks --- */

static void check_task(void *ctx, const struct kap_task_input *in)
{
    struct check *c = ctx;
    struct kap_task_stats st;
    struct kap_graph *graph;
    if (in->status == KAP_TASK_ABSENT)
        return;
    struct watched_task *w = watch_task(in->id);
    if (in->status != KAP_TASK_PRESENT || kap_engine_task_stats(c->api->engine, in->id, &st, &graph, NULL) != KAP_OK)
        return;
    if (graph->type == KAP_TASK_STREAM && expects_data(graph))
        check_input(c, in, &st);
    check_nodes(c, in->id, w, &st);
    if (st.silent_groups)
        kap_problem_raise(KAP_PROBLEM_GROUPS_GROW, in->id,
                          "the groups of task %.*s only grow: %lld have had no data for %d hours; [task] "
                          "forget-groups-after or barrier().idle().delete(TRUE) deletes them",
                          KAP_STR_ARG(in->id), (long long)st.silent_groups, KAP_SILENT_GROUPS_HOURS);
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
}

static void raise_stopped_task(void *ctx, struct kap_str task, const char *error)
{
    struct watched_task *w = watch_task(task);
    kap_free(w->error);
    w->error = kap_strdup(error);
    if (kap_is_quarantined(&(struct kap_work){ KAP_WORK_TASK, { task } }))
        return; /* that is the problem Quarantined */
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, task, "task %.*s does not run here: %s", KAP_STR_ARG(task), error);
    kap_problem_limit_delay(KAP_PROBLEM_TASK_FAILS, task, DOWN_S);
}

/* A task that fails soon after each start may be running at the moment of the check. */
static void raise_restarting_task(void *ctx, const struct kap_task_failing *f)
{
    if (f->failures < FAILURES_MIN)
        return;
    (void)watch_task(f->id);
    if (!f->error[0])
        kap_problem_raise(KAP_PROBLEM_TASK_FAILS, f->id, "task %.*s has failed here %u times in a row",
                          KAP_STR_ARG(f->id), f->failures);
    kap_problem_limit_delay(KAP_PROBLEM_TASK_FAILS, f->id, 0);
}

/* `before`: the problems from before the check, so that those of a task that has started meanwhile stay. */
static void forget_absent_tasks(struct kap_problem_list before)
{
    struct kap_str id;
    void *v;
    for (size_t i = 0; kap_map_next(tasks, &i, &id, &v);) {
        struct watched_task *w = v;
        if (w->is_seen) {
            w->is_seen = false;
            continue;
        }
        kap_map_del(tasks, id);
        kap_free(w->nodes);
        kap_free(w->error);
        kap_free(w->reason);
        kap_free(w);
    }
    for (size_t i = 0; i < before.n; i++)
        if (strcmp(kap_problem_types[before.v[i].kind].tag, "task") == 0 && !kap_map_get(tasks, before.v[i].subject))
            kap_problem_end(before.v[i].kind, before.v[i].subject);
}

void kap_problems_check_tasks(const struct kap_api *api)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_problem_list before = kap_problems_list(arena);
    struct kap_engine_stats engine;
    kap_lock(&lock);
    struct check c = { api, kap_clock_wall(api->clock), kap_map_new() };
    for (size_t i = 0; i < before.n; i++)
        if (before.v[i].kind == KAP_PROBLEM_STORE_FAILS)
            kap_map_put(c.failing_stores, before.v[i].subject, kap_arena_strdup(arena, before.v[i].text.p));
    kap_engine_stats(api->engine, &engine);
    c.has_recent_data = engine.last_arrival_ns && c.wall_ns - engine.last_arrival_ns < RECENT_DATA_NS;
    if (!tasks)
        tasks = kap_map_new();
    kap_tasks_each_enabled(api->tasks, check_task, &c);
    kap_tasks_each_failed(api->tasks, raise_stopped_task, NULL);
    kap_tasks_each_failing(api->tasks, raise_restarting_task, NULL);
    forget_absent_tasks(before);
    kap_unlock(&lock);
    raise_missing_data(&c);
    kap_map_free(c.failing_stores);
    kap_buf_done(&c.never.names);
    kap_buf_done(&c.stopped.names);
}

bool kap_problems_get_task_error(struct kap_str task, struct kap_buf *ret)
{
    kap_lock(&lock);
    const struct watched_task *w = tasks ? kap_map_get(tasks, task) : NULL;
    const bool fails = w && w->error;
    if (fails)
        kap_buf_adds(ret, w->error);
    kap_unlock(&lock);
    return fails;
}
