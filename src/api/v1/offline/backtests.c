/* POST /backtests: runs a rule on past data, to show which notifications it would have sent. The rule is a script in
 * the request, or a stored task. It can be compared with a second rule.
 *
 * This file checks the request, and builds the JSON input of the child process that does the work (backtest_process.h).
 * The input has the scripts, the time range, the topic handlers and the configuration; tasks/offline/backtest/request.h
 * shows its format. */
#include "api/v1/offline/backtest_process.h"
#include "api/v1/offline/recording.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/config.h"
#include "config/definitions/handlers.h"
#include "config/definitions/overrides.h"
#include "config/definitions/silences.h"
#include "history/history.h"
#include "inputs/log/log.h"
#include "lang/tick/tick.h"
#include "tasks/task.h"

/* The length of the time range if the request has no "from". */
#define DEFAULT_RANGE_NS (24 * KAP_HOUR)
/* The default of "long": the duration from which the result counts an alert as a long one. */
#define DEFAULT_LONG "5m"
/* The maximum number of real alerts that are passed to the process for comparison. */
#define RAISED_MAX 5000
/* Older alerts are not reported as missed by the live task, because the history may no longer have them. */
#define COMPARED_NS (24 * KAP_HOUR)
/* With more enabled tasks than this, the server does not search them for the script of a request. */
#define SEARCHED_TASKS_MAX 1000

/* The state of building the input of the backtest process. */
struct input_builder {
    const struct kap_api *api;
    struct kap_request *rq;
    /* The body of the HTTP request. */
    const json_t *body;
    /* The JSON object that is being built. */
    json_t *input;
    /* The time range of the backtest, set by add_range(). */
    int64_t from_ns, to_ns;
};

/* --- Scripts --- */

/* Checks that the script in `from` names no files, unless the user may read files. Responds with an error and returns
 * false if the check fails.
 *
 * A backtest runs no programs and writes no files, but its nodes read files as those of a task do. A script that cannot
 * be evaluated is refused too, because it cannot be checked. */
static bool check_file_access(const struct input_builder *m, const json_t *from, const json_t *given_vars)
{
    struct kap_tick_vars vars = { 0 };
    struct kap_tick_script *script = NULL;
    struct kap_graph *graph = NULL;
    struct kap_error err;
    if (kap_request_host_right(m->rq) >= KAP_HOST_READ)
        return true;
    const struct kap_tick_options options = { .registry = kap_tasks_registry(m->api->tasks),
                                              .type = KAP_TASK_INVALID,
                                              .vars = &vars };
    enum kap_status st = kap_tick_vars_from_json(json_is_object(given_vars) ? given_vars : NULL, &vars, &err);
    if (st == KAP_OK)
        st = kap_tick_parse(kap_body_str(from, "script"), &script, &err);
    if (st == KAP_OK)
        st = kap_tick_eval(script, &options, &graph, NULL, NULL, &err);
    for (size_t i = 0; st == KAP_OK && i < graph->n; i++)
        st = kap_host_check_paths(KAP_HOST_NOTHING, graph->nodes[i]->type->props, graph->nodes[i]->config, NULL, 0,
                                  &err);
    if (st != KAP_OK)
        kap_reply_error(m->rq, st == KAP_EDENIED ? 403 : 400, "%s", err.msg);
    kap_graph_unref(graph);
    kap_tick_script_free(script);
    kap_tick_vars_done(&vars);
    return st == KAP_OK;
}

/* Returns a stored task as JSON ({"script", "vars", "dbrps", ..}), which the caller owns. Responds with 404 and returns
 * NULL if there is no such task. */
static json_t *find_task(const struct input_builder *m, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    if (kap_task_show(m->api->tasks, id, &(struct kap_task_view){ .raw_script = true }, &text, &err) == KAP_OK)
        return json_loadb(text.p, text.n, 0, NULL);
    kap_reply_error(m->rq, 404, "unknown task: %.*s", KAP_STR_ARG(id));
    return NULL;
}

/* Appends the "script" of the object `from` to the input's "scripts". `name` labels it in the result. `task` is the ID
 * of its task, or empty. */
static void add_script(const struct input_builder *m, struct kap_str name, struct kap_str task, const json_t *from,
                       json_t *vars)
{
    json_t *script = json_object(), *list = json_object_get(m->input, "scripts");
    json_object_set_new(script, "name", json_stringn(name.p, name.n));
    json_object_set_new(script, "task", json_stringn(task.n ? task.p : "", task.n));
    json_object_set(script, "script", json_object_get(from, "script"));
    if (json_is_object(vars))
        json_object_set(script, "vars", vars);
    json_array_append_new(list, script);
}

/* Returns a new object with the vars of `task` (which may be NULL), overridden by those of the request's body. */
static json_t *merge_vars(const json_t *task, const json_t *body)
{
    json_t *vars = json_copy(json_object_get(task, "vars"));
    json_t *given = json_object_get(body, "vars");
    if (!vars)
        vars = json_object();
    if (json_is_object(given))
        json_object_update(vars, given);
    return vars;
}

/* Adds the rule under test: the script in the body, or else the script of the named task. A named task also supplies
 * the databases. Responds with an error and returns false on failure. */
static bool add_rule(const struct input_builder *m)
{
    const struct kap_str id = kap_body_str(m->body, "task"), name = kap_body_str(m->body, "name");
    const bool has_script = kap_body_str(m->body, "script").n > 0;
    if (!has_script && id.n == 0) {
        kap_reply_error(m->rq, 400, "must provide a script or a task");
        return false;
    }
    json_t *task = id.n ? find_task(m, id) : NULL;
    if (id.n && !task)
        return false;
    json_t *vars = merge_vars(has_script ? NULL : task, m->body);
    add_script(m, name.n ? name : id.n ? id : KAP_STR("script"), id, has_script ? m->body : task, vars);
    json_decref(vars);
    json_object_set(m->input, "dbrps", json_object_get(task, "dbrps"));
    json_decref(task);
    return true;
}

/* Adds the rule to compare with, if the body has "compare": the ID of a task, or {"name", "script", "vars"}. A script
 * under test that has no vars or databases gets those of the compared task, which it is meant to replace. Responds with
 * an error and returns false on failure. */
static bool add_compared_rule(const struct input_builder *m)
{
    const json_t *other = json_object_get(m->body, "compare");
    if (json_is_object(other) && kap_body_str(other, "script").n) {
        add_script(m, kap_body_str(other, "name"), KAP_STR(""), other, json_object_get(other, "vars"));
        return check_file_access(m, other, json_object_get(other, "vars"));
    }
    const struct kap_str id = kap_body_str(m->body, "compare");
    json_auto_t *task = id.n ? find_task(m, id) : NULL;
    if (task) {
        add_script(m, id, id, task, json_object_get(task, "vars"));
        if (kap_body_str(m->body, "script").n && !json_object_get(m->body, "vars"))
            json_object_set(json_array_get(json_object_get(m->input, "scripts"), 0), "vars",
                            json_object_get(task, "vars"));
        if (json_array_size(json_object_get(m->input, "dbrps")) == 0)
            json_object_set(m->input, "dbrps", json_object_get(task, "dbrps"));
    }
    return id.n == 0 || task;
}

/* Checks the file access of the rule under test. Responds with an error and returns false if it is refused.
 *
 * This must follow add_compared_rule(), which can give the rule the vars of another task. A task that runs exactly as
 * it is stored needs no check, because it passed one when it was defined. */
static bool check_rule(const struct input_builder *m)
{
    const json_t *rule = json_array_get(json_object_get(m->input, "scripts"), 0);
    const bool is_stored = kap_body_str(m->body, "script").n == 0 &&
                           json_object_size(json_object_get(m->body, "vars")) == 0;
    return is_stored || check_file_access(m, rule, json_object_get(rule, "vars"));
}

/* --- The time range --- */

/* Reads "from" and "to", which default to the last 24 hours, and adds them. Responds with 400 and returns false if they
 * are invalid. */
static bool add_range(struct input_builder *m)
{
    if (!kap_body_time(m->rq, m->body, "from", &m->from_ns) || !kap_body_time(m->rq, m->body, "to", &m->to_ns))
        return false;
    if (m->to_ns == KAP_NO_TIME)
        m->to_ns = kap_clock_wall(m->api->clock);
    if (m->from_ns == KAP_NO_TIME && __builtin_sub_overflow(m->to_ns, DEFAULT_RANGE_NS, &m->from_ns))
        m->from_ns = INT64_MIN + 1;
    if (m->from_ns >= m->to_ns) {
        kap_reply_error(m->rq, 400, "the range ends before it begins");
        return false;
    }
    kap_json_set_time(m->input, "from", m->from_ns);
    kap_json_set_time(m->input, "to", m->to_ns);
    return true;
}

/* --- Topic handlers --- */

/* A growing array of the (topic, ID) pairs of handlers. The strings are in `arena`. */
struct handler_list {
    struct kap_arena *arena;
    struct kap_str (*v)[2];
    size_t n, cap;
};

/* Adds a handler to the list, except one that a script defines itself, which belongs to an anonymous topic. */
static void collect_handler(void *ctx, struct kap_str topic, struct kap_str id, const char *kind)
{
    struct handler_list *l = ctx;
    if (kap_topic_is_anonymous(topic))
        return;
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n][0] = kap_arena_str(l->arena, topic);
    l->v[l->n++][1] = kap_arena_str(l->arena, id);
}

static json_t *spec_to_json(const struct kap_handler_spec *s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_json j;
    kap_json_init(&j, &text, false);
    kap_handler_spec_json(s, &j);
    json_t *spec = json_loadb(text.p, text.n, 0, NULL);
    json_object_set_new(spec, "topic", json_string(s->topic));
    return spec;
}

/* Adds the definitions of all topic handlers, so that the process can work out which notifications they would have
 * sent. The unsaved handlers of the request are added too. */
static void add_handlers(const struct input_builder *m)
{
    struct handler_list all = { .arena = kap_request_arena(m->rq) };
    json_t *list = json_array();
    kap_topics_each_handler(m->api->topics, collect_handler, &all);
    for (size_t i = 0; i < all.n; i++) {
        struct kap_handler_spec spec;
        struct kap_error err;
        if (kap_topic_handlers_get(m->api->handlers, all.v[i][0], all.v[i][1], &spec, &err) != KAP_OK)
            continue; /* The handler was deleted meanwhile. */
        json_array_append_new(list, spec_to_json(&spec));
        kap_handler_spec_done(&spec);
    }
    kap_free(all.v);
    json_array_extend(list, json_object_get(m->body, "handlers"));
    json_object_set_new(m->input, "handlers", list);
}

/* Responds with an error and returns false unless all unsaved handlers of the request are of the kind oncall. Other
 * kinds may name files or programs, which the server checks only when a handler is saved. */
static bool check_unsaved_handlers(const struct input_builder *m)
{
    const json_t *handlers = json_object_get(m->body, "handlers");
    bool is_valid = !handlers || json_is_array(handlers);
    for (size_t i = 0; is_valid && i < json_array_size(handlers); i++)
        is_valid = kap_str_is(kap_json_get_str(json_array_get(handlers, i), "kind"), "oncall") &&
                   kap_json_get_str(json_array_get(handlers, i), "topic").n;
    if (!is_valid)
        kap_reply_error(m->rq, 400, "handlers must be a list of handlers with a topic and the kind oncall");
    return is_valid;
}

/* --- Alerts that were really raised --- */

/* Adds a level change of the history to the list if it begins an alert. Returns false, which ends the reading, when the
 * list is full. */
static bool collect_raised_alert(void *ctx, const struct kap_recorded_change *c)
{
    json_t *list = ctx;
    if (c->alert.level == KAP_LEVEL_OK || c->alert.previous != KAP_LEVEL_OK)
        return true;
    json_t *one = json_object();
    json_object_set_new(one, "id", json_stringn(c->alert.id.p, c->alert.id.n));
    kap_json_set_time(one, "time", c->alert.time_ns);
    json_array_append_new(list, one);
    return json_array_size(list) < RAISED_MAX;
}

/* Adds the alerts that a stored task really raised, for comparison with those of the backtest. The task is the compared
 * one, or else the one under test if it runs unchanged.
 *
 * The data of an alert may be somewhat older than the alert itself. Alerts from outside the range would count as
 * missed. */
static void add_raised_alerts(const struct input_builder *m)
{
    const struct kap_str other = kap_body_str(m->body, "compare"), id = kap_body_str(m->body, "task");
    const bool is_unchanged = id.n && !json_object_get(m->body, "script") && !json_object_get(m->body, "vars");
    if (!other.n && !is_unchanged)
        return;
    json_t *list = json_array();
    const struct kap_history_query q = { .from_ns = m->from_ns, .to_ns = m->to_ns, .task = other.n ? other : id };
    kap_history_read(m->api->history, &q, list, collect_raised_alert, NULL);
    json_object_set_new(m->input, "raised", json_pack("{s:i,s:o}", "script", other.n ? 1 : 0, "alerts", list));
}

static void collect_task_id(void *ids, const struct kap_task_input *in)
{
    json_array_append_new(ids, json_stringn(in->id.p, in->id.n));
}

/* Returns whether the stored task has the script and the vars of the rule under test. */
static bool has_tested_rule(const struct input_builder *m, struct kap_str id)
{
    const json_t *rule = json_array_get(json_object_get(m->input, "scripts"), 0);
    const json_t *vars = json_object_get(rule, "vars"), *dbrps = json_object_get(m->input, "dbrps");
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    const struct kap_task_view view = { .raw_script = true };
    if (kap_task_show(m->api->tasks, id, &view, &text, &err) != KAP_OK)
        return false;
    json_auto_t *task = json_loadb(text.p, text.n, 0, NULL);
    const json_t *own_vars = json_object_get(task, "vars");
    return json_equal(json_object_get(task, "script"), json_object_get(rule, "script")) &&
           (json_object_size(vars) + json_object_size(own_vars) == 0 || json_equal(vars, own_vars)) &&
           (json_array_size(dbrps) == 0 || json_equal(dbrps, json_object_get(task, "dbrps")));
}

/* Adds the time of a level change to the list if it begins an alert. Returns false when the list is full. */
static bool collect_beginning(void *list, const struct kap_recorded_change *c)
{
    if (c->alert.level != KAP_LEVEL_OK && c->alert.previous == KAP_LEVEL_OK)
        json_array_append_new(list, json_integer(c->alert.time_ns));
    return json_array_size(list) < RAISED_MAX;
}

/* Adds the times at which the alerts of the task `id` began, so that the process can name those that the task has
 * missed. An alert near the start of the range may have begun before it, so the first tenth is not compared. */
static void add_live_alerts(const struct input_builder *m, struct kap_str id)
{
    const int64_t since_ns = KAP_MAX(
        m->from_ns + (m->to_ns / 10 - m->from_ns / 10),
        KAP_MAX(kap_tasks_enabled_run(m->api->tasks, id), kap_clock_wall(m->api->clock) - COMPARED_NS));
    const struct kap_history_query q = { .from_ns = m->from_ns, .to_ns = kap_clock_wall(m->api->clock), .task = id };
    json_auto_t *began = json_array();
    kap_history_read(m->api->history, &q, began, collect_beginning, NULL);
    if (json_array_size(began) < RAISED_MAX)
        json_object_set_new(
            m->input, "live",
            json_pack("{s:s%,s:I,s:O}", "task", id.p, id.n, "since", (json_int_t)since_ns, "began", began));
}

/* Calls add_live_alerts() for the first enabled task that has the rule under test, if there is one. */
static void add_live_task(const struct input_builder *m)
{
    const struct kap_str named = kap_body_str(m->body, "task");
    json_auto_t *ids = json_array();
    kap_tasks_each_enabled(m->api->tasks, collect_task_id, ids);
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const struct kap_str id = kap_json_text(json_array_get(ids, i));
        if ((named.n ? kap_str_eq(id, named) : json_array_size(ids) <= SEARCHED_TASKS_MAX) && has_tested_rule(m, id)) {
            add_live_alerts(m, id);
            return;
        }
    }
}

/* --- Assembling and running the backtest --- */

/* Adds the current configuration, the folder for past data, and the folder of the input log (the recent points on
 * disk), which is flushed for the process to read. */
static void add_config(const struct input_builder *m)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_config *config = m->api->overrides ? kap_overrides_config(m->api->overrides) : m->api->config;
    const struct kap_config_root *root = kap_config_section(m->api->config, "");
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/past", root->data_dir.n ? root->data_dir.p : "/var/lib/kapacitor");
    kap_config_print(config, &text);
    json_object_set_new(m->input, "config", json_stringn(text.p, text.n));
    json_object_set_new(m->input, "folder", json_string(folder));
    if (m->api->input_log) {
        kap_input_log_flush(m->api->input_log);
        json_object_set_new(m->input, "log", json_string(kap_input_log_folder(m->api->input_log)));
    }
}

/* Copies the options that need no processing from the request to the input. */
static void copy_options(const struct input_builder *m)
{
    static const char *const keys[] = { "values", "influxdb", "refresh", "list", "curve" };
    const json_t *dbrps = json_object_get(m->body, "dbrps"), *longer = json_object_get(m->body, "long");
    for (size_t i = 0; i < KAP_COUNT(keys); i++)
        json_object_set(m->input, keys[i], json_object_get(m->body, keys[i]));
    if (json_array_size(dbrps))
        json_object_set(m->input, "dbrps", (json_t *)(uintptr_t)dbrps);
    json_object_set_new(m->input, "long", longer ? json_deep_copy(longer) : json_string(DEFAULT_LONG));
}

/* Builds the input and queues the backtest, or responds with an error. */
static void start_backtest(struct input_builder *m)
{
    if (!add_rule(m) || !add_compared_rule(m) || !check_rule(m) || !add_range(m) || !check_unsaved_handlers(m))
        return;
    copy_options(m);
    add_handlers(m);
    add_raised_alerts(m);
    add_live_task(m);
    add_config(m);
    if (m->api->silences && kap_silences_any(kap_stored_silences_registry(m->api->silences)))
        json_object_set_new(m->input, "silences", json_true());
    char *text = json_dumps(m->input, JSON_COMPACT);
    if (text)
        kap_backtest_respond(m->rq, kap_str(text));
    else
        kap_reply_error(m->rq, 400, "the request holds text that is no UTF-8");
    free(text);
}

static void run_backtest(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_config_backtest *settings = kap_config_section(api->config, "backtest");
    json_t *body = kap_body_object(rq);
    struct input_builder m = { .api = api, .rq = rq, .body = body, .input = json_pack("{s:[]}", "scripts") };
    if (body && !settings->enabled)
        kap_reply_error(rq, 403, "[backtest] enabled is false on this server");
    else if (body)
        start_backtest(&m);
    json_decref(m.input);
    json_decref(body);
}

const struct kap_route kap_routes_backtests[] = {
    { "POST", "/backtests", run_backtest,
      KAP_FOR_API | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_NO_GZIP | KAP_ROUTE_WAITS | KAP_ROUTE_REPEATABLE, 0, NULL,
      "script name task vars dbrps compare values long from to influxdb refresh list curve handlers" },
    { 0 },
};
