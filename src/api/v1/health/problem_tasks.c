/* The health check of this member's tasks (problem_checks.h). It raises a *problem*, which is a fault that the server
 * reports about itself, for tasks that cannot run, get no data, or have a node at which all points fail. Failing nodes
 * are found by comparing their counters with those of the previous check.
 *
 * A problem that lasts also gets an alert; kap_problem_limit_delay() sets how soon. A *store* is a database that batch
 * tasks query, such as InfluxDB. */
#include "api/v1/health/problem_checks.h"

#include "alerts/state/topics/routing.h"
#include "base/encoding/json_member.h"
#include "base/threads/lock.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/daemon/quarantine.h"
#include "inputs/batch/source.h"
#include "stream/nodes/alert/alert_fields.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/from.h"
#include "stream/nodes/prometheus_rule/rule.h"
#include "stream/engine/engine.h"
#include "stream/engine/explain.h"
#include "tasks/failing.h"
#include "tasks/task.h"
#include "stream/runtime/failing_hosts.h"
#include "stream/nodes/sources/query.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/successes.h"

/* How long a task may get no data if its input has no known rhythm. Some senders write only once a minute. */
#define IRREGULAR_GAP_NS (75 * KAP_S)
/* How long a steady input may pause while no other data arrives either. All senders may have stopped. */
#define TOTAL_GAP_NS (20 * KAP_S)
#define STEADY_GAP_NS (8 * KAP_S) /* How long a steady input may pause while other data keeps arriving. */
/* The server counts as receiving data if its latest point arrived less than this long ago. */
#define RECENT_DATA_NS (5 * KAP_S)
/* How long all points must have failed at a node that worked before, until that is a problem. */
#define PROBLEM_AFTER_NS (30 * KAP_S)
/* How long all points must have failed at any node, until the problem gets an alert. */
#define ALERT_AFTER_NS (60 * KAP_S)
#define UNMATCHED_NS (60 * KAP_S) /* How long a join must have matched nothing, until that is a problem. */
#define RESUME_NS (20 * KAP_S)    /* Time to retry queries after a store has recovered. */
enum {
    /* The problem of a task that has not run for this many seconds gets an alert. */
    DOWN_S = 30,
    /* The problem of a task also gets an alert after this many failed starts in a row. */
    FAILURES_MIN = 3,
    /* The number of errors without a success from which a node counts as failing. */
    ERRORS_MIN = 3,
    /* The number of messages without a match from which a join is reported. */
    UNMATCHED_MIN = 6,
    /* The number of responses without a row from which a query is reported. */
    EMPTY_RESPONSES_MIN = 2,
    /* The maximum number of tasks that the text of one problem names. */
    NAMED_MAX = 3,
    /* The maximum number of error texts that one check fetches, because each fetch waits for a worker thread. */
    REASONS_MAX = 20,
};

/* What the checks remember about one node of a task. */
struct watched_node {
    /* The node's counters at the latest check: messages received and emitted, successes (stream/runtime/successes.h),
     * and errors. */
    int64_t collected, emitted, successes, errors;
    /* The number of errors since the node last worked, and the wall time at which the first of them was seen. */
    int64_t failed, since_ns;
    /* The node has worked at some time, in the sense of has_new_result(). */
    bool has_worked;
    /* There have been successes among the errors that `failed` counts. */
    bool fails_partly;
    /* For a query node, the wall time of the latest check at which its store had a problem. */
    int64_t store_failed_ns;
    /* For a join: the messages since its last output, when the first of them was seen, and the longest such time that
     * an output has ended. */
    int64_t unmatched, unmatched_since_ns, longest_wait_ns;
    /* For a join, the results of count_join_inputs() and count_matches() at the latest check. */
    int64_t inputs, matches;
};

/* What the checks remember about an enabled task of this member. */
struct watched_task {
    /* One entry for each of the task's `n` nodes. */
    struct watched_node *nodes;
    size_t n;
    /* The reason why the task is failing, owned. NULL if it works. */
    char *error;
    /* The node whose error is cached in `reason`. */
    const struct watched_node *reason_node;
    /* The result of fetch_reason(), owned, or NULL. */
    char *reason;
    /* The run of a batch task in which check_queries() has found nothing to report, or 0. */
    int64_t checked_run_ns;
    /* The current check has seen the task. Tasks that it has not seen are forgotten at its end. */
    bool is_seen;
};

static kap_mutex lock = KAP_MUTEX("v1/problem_tasks"); /* Protects `tasks`, and is held during a whole check. */
static struct kap_map *tasks;                          /* Maps a task ID to its struct watched_task. */

/* A set of tasks that get no data. */
struct idle_tasks {
    /* The IDs of the first few tasks, for the problem's text. */
    struct kap_buf names;
    /* The number of tasks. */
    size_t n;
    /* The longest time that one of them has been without data. */
    int64_t longest_ns;
    /* At least one of the tasks is a batch task. */
    bool has_query;
};

/* The state of one run of the check. */
struct check {
    const struct kap_api *api;
    /* The time of the check. */
    int64_t wall_ns;
    /* Maps the name of each failing store to the text of its problem. */
    struct kap_map *failing_stores;
    /* This member has received some data recently. */
    bool has_recent_data;
    /* Counts the error texts that were needed, to enforce REASONS_MAX. */
    size_t nreasons;
    /* The tasks that have never got data, and those whose data has stopped. */
    struct idle_tasks never, stopped;
};

/* Returns the entry of a task, which is added if it is new, and marks it as seen. The first call in a check clears the
 * error of the previous check. */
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

/* --- Failing nodes --- */

/* Returns ": " and the latest error of a node, as `kapacitor explain` shows it, or an empty string if there is none.
 * Waits for the task's worker thread. The caller frees the result. */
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

/* Returns whether the node has had a result since the previous check. A response is one, even without rows. A batch
 * that has lost all its rows to errors is none, unless the script expects errors with quiet(). The successes of other
 * nodes do not count, because an alert that can evaluate only one host of ten has to page. */
static bool has_new_result(const struct watched_node *n, const struct kap_node_stats *now)
{
    const struct kap_graph_node *node = now->node;
    const bool has_success = now->successes > n->successes;
    if (has_success && (kap_batch_source_is_query_node(node) || node->type == &kap_node_rule))
        return true;
    const bool has_lost_all_rows = kap_node_counts_rows(node) && !node->quiet && !has_success &&
                                   (now->errors > n->errors || !n->has_worked);
    return now->emitted > n->emitted && !has_lost_all_rows;
}

/* Updates a node's entry from its current counters. A result resets the count of failures.
 *
 * A node that received more messages than it had errors has also handled some. That does not hold for a rule node (an
 * alerting rule of Prometheus), which counts one error for all series of a response. */
static void update_node(struct watched_node *n, const struct kap_node_stats *now, int64_t now_ns)
{
    if (now->errors < n->errors || now->collected < n->collected || now->emitted < n->emitted ||
        now->successes < n->successes)
        *n = (struct watched_node){ 0 }; /* The counters have gone down, so the task has restarted. */
    const bool has_passed_some = now->node->type != &kap_node_rule &&
                                 now->collected - n->collected > now->errors - n->errors;
    const int64_t errors = now->errors - n->errors;
    if (n->failed == 0)
        n->since_ns = now_ns;
    const bool has_result = has_new_result(n, now);
    n->has_worked |= has_result;
    n->fails_partly = !has_result && (now->successes > n->successes || (n->fails_partly && n->failed));
    n->failed = has_result || has_passed_some ? 0 : n->failed + errors;
    n->collected = now->collected;
    n->emitted = now->emitted;
    n->successes = now->successes;
    n->errors = now->errors;
}

static bool has_failed_for(const struct check *c, const struct watched_node *n, int64_t ns)
{
    return n->failed >= ERRORS_MIN && c->wall_ns - n->since_ns >= ns;
}

/* Returns true if `query` is a query node whose store is failing, or was failing within RESUME_NS. The node then gets
 * no problem, so that a failing store is one problem instead of one for each of its tasks. The store's failure still
 * becomes the error of each task, even if its queries are waiting and have made no attempt. */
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

/* Raises a problem if everything has always failed at a node, or has failed for PROBLEM_AFTER_NS, and sets the task's
 * error. For a query or rule node, a single failure already sets the task's error, without a problem. */
static void check_node(struct check *c, struct kap_str task, struct watched_task *w, struct watched_node *n,
                       const struct kap_graph_node *node)
{
    const bool never_worked = n->errors > 0 && n->errors >= n->collected && !n->has_worked;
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
        const char *reason = w->reason ? w->reason : "";
        w->error = n->fails_partly
                       ? kap_asprintf("its node %s has at least as many errors as inputs%s", node->name, reason)
                       : kap_asprintf("all that comes to its node %s fails%s", node->name, reason);
    }
    if (!is_problem)
        return;
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, task, "task %.*s runs here, but %s", KAP_STR_ARG(task), w->error);
    if (has_failed_for(c, n, ALERT_AFTER_NS))
        kap_problem_limit_delay(KAP_PROBLEM_TASK_FAILS, task, 0);
}

/* Returns how many messages a join has received. Of batches, each side counts only as many as the sparsest one has
 * sent, because a query for errors may have no rows while all is well. */
static int64_t count_join_inputs(const struct kap_task_stats *st, const struct kap_node_stats *join)
{
    int64_t fewest = join->collected;
    if (join->node->edge != KAP_EDGE_BATCH)
        return join->collected;
    for (const struct kap_node_stats *n = st->nodes; n < st->nodes + st->n; n++)
        for (size_t i = 0; i < n->nedges; i++)
            if (n->edges[i].to == join->node)
                fewest = KAP_MIN(fewest, n->edges[i].processed);
    return fewest * (int64_t)join->node->nparents;
}

/* A join emits a batch even if it has dropped all of its rows, so for batches it counts its successes. */
static int64_t count_matches(const struct kap_node_stats *join)
{
    return join->node->edge == KAP_EDGE_BATCH ? join->successes : join->emitted;
}

/* Raises a problem if a join receives messages and matches none. One side may be much slower than the other, so a wait
 * like an earlier one is tolerated. */
static void check_join(const struct check *c, struct kap_str task, struct watched_node *n,
                       const struct kap_task_stats *st, const struct kap_node_stats *now)
{
    const int64_t inputs = count_join_inputs(st, now), matches = count_matches(now);
    if (n->unmatched == 0)
        n->unmatched_since_ns = c->wall_ns;
    const int64_t waited_ns = c->wall_ns - n->unmatched_since_ns;
    n->unmatched += inputs - n->inputs;
    if (matches != n->matches) {
        n->longest_wait_ns = KAP_MAX(n->longest_wait_ns, waited_ns);
        n->unmatched = 0;
    }
    n->inputs = inputs;
    n->matches = matches;
    if (n->unmatched >= UNMATCHED_MIN && waited_ns >= KAP_MAX(UNMATCHED_NS, 2 * n->longest_wait_ns))
        kap_problem_raise(
            KAP_PROBLEM_JOIN_DROPS, task,
            "task %.*s runs here, but its node %s finds no points with the same time and group on all sides",
            KAP_STR_ARG(task), now->node->name);
}

/* Updates and checks the entries of all nodes of a task. They start afresh if the number of nodes has changed. */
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
        if (node->type == &kap_node_join)
            check_join(c, task, &w->nodes[i], st, &st->nodes[i]);
        update_node(&w->nodes[i], &st->nodes[i], c->wall_ns);
        check_node(c, task, w, &w->nodes[i], node);
    }
    if (!w->error)
        w->reason_node = NULL;
}

struct failure_texts {
    struct kap_buf *hosts, *groups;
};

static void describe_failures(struct kap_instance *s, void *ctx)
{
    const struct failure_texts *texts = ctx;
    kap_failing_hosts_describe(s, texts->hosts);
    kap_failing_hosts_describe_groups(s, texts->groups);
}

/* Raises a problem if a node fails for all points of some hosts or groups. Waits for the task's worker thread. */
static void check_hosts(const struct check *c, struct kap_str task)
{
    KAP_AUTO_BUF struct kap_buf hosts = { 0 }, groups = { 0 };
    (void)kap_engine_with_task(c->api->engine, task, describe_failures, &(struct failure_texts){ &hosts, &groups },
                               NULL);
    if (hosts.n) {
        kap_problem_raise(KAP_PROBLEM_TASK_FAILS, task, "task %.*s runs here, but %s", KAP_STR_ARG(task), hosts.p);
        kap_problem_limit_delay(KAP_PROBLEM_TASK_FAILS, task, DOWN_S);
    } else if (groups.n) {
        kap_problem_raise(KAP_PROBLEM_GROUPS_FAIL, task, "task %.*s runs here, but %s", KAP_STR_ARG(task), groups.p);
    }
}

/* --- Tasks without data --- */

static void add_idle_task(struct idle_tasks *s, struct kap_str task, int64_t ns)
{
    if (s->n++ < NAMED_MAX)
        kap_buf_addf(&s->names, "%s%.*s", s->n > 1 ? ", " : "", KAP_STR_ARG(task));
    else if (s->n == NAMED_MAX + 1)
        kap_buf_adds(&s->names, " and others");
    s->longest_ns = KAP_MAX(s->longest_ns, ns);
}

/* Returns false if all from() nodes of the task are marked with rare(). A measurement that is written only rarely, as
 * on errors, looks like a misspelled one, so the script has to mark it. */
static bool expects_data(const struct kap_graph *g)
{
    bool has_from = false;
    for (size_t i = 0; i < g->n; i++) {
        if (g->nodes[i]->type != &kap_node_from)
            continue;
        const struct kap_from *from = g->nodes[i]->config;
        if (!from->is_rare)
            return true;
        has_from = true;
    }
    return !has_from;
}

/* Adds a stream task to the tasks without data if it has never got any, or if its data has paused for too long. A pause
 * of up to twice the longest earlier one is always tolerated. */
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

/* Returns whether a healthy site has rows for the query. That is not so if it counts points or selects them by a limit,
 * or if the script says with fillAbsent() that series may be absent. */
static bool expects_rows(const struct kap_graph_node *node)
{
    const struct kap_query *q = node->config;
    struct kap_influxql *influxql;
    if (q->absent.fill != KAP_ABSENT_UNSET || !kap_serves_only_alerts(node) ||
        kap_absent_default_for_counts(node).fill != KAP_ABSENT_NONE || kap_query_parse(q, &influxql, NULL) != KAP_OK)
        return false;
    const struct kap_influxql_summary summary = kap_influxql_summarize(influxql);
    const bool is_rare = summary.has_numeric_filter || (summary.adds_points && summary.has_filter) ||
                         kap_influxql_has_into(influxql);
    kap_influxql_free(influxql);
    return !is_rare;
}

/* Adds a batch task to the tasks without data if one of its queries has had responses, but never a row. */
static void check_queries(struct check *c, const struct kap_task_input *in, struct watched_task *w,
                          const struct kap_task_stats *st)
{
    const int64_t running_ns = c->wall_ns - KAP_MAX(in->run_ns, c->api->started_ns);
    bool are_all_judged = true;
    if (running_ns <= IRREGULAR_GAP_NS || w->checked_run_ns == in->run_ns)
        return;
    for (const struct kap_node_stats *n = st->nodes; n < st->nodes + st->n; n++) {
        if (n->node->type != &kap_node_query || n->counters[KAP_QUERY_BATCHES] > 0)
            continue;
        are_all_judged &= n->successes >= EMPTY_RESPONSES_MIN;
        if (n->successes >= EMPTY_RESPONSES_MIN && expects_rows(n->node)) {
            add_idle_task(&c->never, in->id, running_ns);
            c->never.has_query = true;
            return;
        }
    }
    if (are_all_judged)
        w->checked_run_ns = in->run_ns;
}

/* Raises one problem for the tasks that never got data, and one for those whose data has stopped. They are separate
 * kinds, so that a task that never gets data does not hide that all data has stopped. */
static void raise_missing_data(const struct check *c)
{
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    if (c->never.n)
        kap_problem_raise(KAP_PROBLEM_NO_DATA, KAP_STR(""),
                          "%zu task%s got no data here yet (%s): are their measurements written? "
                          "Mark rare ones with from().rare()%s",
                          c->never.n, c->never.n > 1 ? "s" : "", c->never.names.p,
                          c->never.has_query ? " or query().fillAbsent('none')" : "");
    if (c->stopped.n == 0)
        return;
    kap_duration_format_go(&time, c->stopped.longest_ns / KAP_S * KAP_S);
    kap_problem_raise(KAP_PROBLEM_DATA_STOPPED, KAP_STR(""),
                      "data stopped coming here %s ago for %zu task%s (%s): are their measurements still written?",
                      time.p, c->stopped.n, c->stopped.n > 1 ? "s" : "", c->stopped.names.p);
}

/* --- Tasks --- */

/* Raises a problem if the script seems to send alerts to a topic with handlers, but does not. The topic of a schedule
 * gets its handler only with its first event. */
static void check_mistaken_topics(const struct check *c, struct kap_str task, const struct kap_graph *graph)
{
    for (size_t i = 0; i < graph->n; i++) {
        if (graph->nodes[i]->type != &kap_node_alert)
            continue;
        const struct kap_str topic = kap_alert_mistaken_topic(graph->nodes[i]);
        if (topic.n == 0 || (kap_topic_get_schedule(topic).n == 0 && !kap_topics_has_handlers(c->api->topics, topic)))
            continue;
        kap_problem_raise(KAP_PROBLEM_TASK_FAILS, task, "task %.*s: " KAP_MISTAKEN_TOPIC_FORMAT, KAP_STR_ARG(task),
                          topic.p);
        kap_problem_limit_delay(KAP_PROBLEM_TASK_FAILS, task, 0);
    }
}

/* Checks the input, the nodes and the number of groups of an enabled task, if it runs on this member. */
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
    if (graph->type == KAP_TASK_BATCH)
        check_queries(c, in, w, &st);
    check_mistaken_topics(c, in->id, graph);
    check_nodes(c, in->id, w, &st);
    if (st.may_have_failing_hosts && !w->error)
        check_hosts(c, in->id);
    if (st.silent_groups)
        kap_problem_raise(KAP_PROBLEM_GROUPS_GROW, in->id,
                          "the groups of task %.*s only grow: %lld have had no data for %d hours; end their alerts or "
                          "retire them, or group by fewer tags",
                          KAP_STR_ARG(in->id), (long long)st.silent_groups, KAP_SILENT_GROUPS_HOURS);
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
}

/* Records the error of an enabled task that does not run, and raises its problem. */
static void raise_stopped_task(void *ctx, struct kap_str task, const char *error)
{
    struct watched_task *w = watch_task(task);
    kap_free(w->error);
    w->error = kap_strdup(error);
    if (kap_is_quarantined(&(struct kap_work){ KAP_WORK_TASK, { task } }))
        return; /* The task is suspected of crashing the server, which the problem "Quarantined" already reports. */
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, task, "task %.*s does not run here: %s", KAP_STR_ARG(task), error);
    kap_problem_limit_delay(KAP_PROBLEM_TASK_FAILS, task, DOWN_S);
}

/* Raises a problem with an immediate alert for a task that has failed several times in a row. A task that fails soon
 * after each start may be running at the moment of the check, so raise_stopped_task() can miss it. */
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

/* Frees the entries of the tasks that this check has not seen, and ends their problems. Only problems in `before`, the
 * list from before the check, are ended, so that those of a task that has started meanwhile stay. */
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
