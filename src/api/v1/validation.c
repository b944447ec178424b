/* POST /definitions/check, and the validation of single definitions for other routes (validation.h). The body of the
 * route is a *proposal*: definitions by kind and ID. The response has the *findings*, which are errors and warnings
 * about them. api/validation does the checks, except that PromQL expressions are tried out here at the configured
 * Prometheus server, the *store*. */
#include "api/v1/validation.h"

#include "api/v1/offline/recording.h"
#include "api/v1/plan/selectors.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/overrides.h"
#include "inputs/log/log.h"
#include "inputs/log/survey.h"
#include "net/prometheus/client.h"
#include "storage/disk.h"
#include "tasks/outlines.h"
#include "tasks/prometheus_rules/rule_files.h"
#include "tasks/task.h"

#define MAX_BODY_BYTES (32 << 20) /* This is enough for 10,000 tasks with scripts of 3 KB. */
/* The maximum number of warning headers, and the maximum length of the message in one. By default, nginx accepts only 4
 * KB of response headers. */
enum { HEADERS_MAX = 5, HEADER_BYTES = 400 };

#define SURVEYED_NS (24 * KAP_HOUR) /* Tasks are compared with points that have arrived within this time. */

struct kap_validation_site kap_api_get_validation_site(const struct kap_api *api)
{
    return (struct kap_validation_site){ api->tasks ? kap_tasks_registry(api->tasks) : NULL,
                                         api->overrides ? kap_overrides_config(api->overrides) : api->config,
                                         api->tasks, api->topics, api->oncall };
}

/* The input log is left alone while the disk fails, because reading it could hang. */
json_t *kap_api_validate_with_data(const struct kap_api *api, const struct kap_request *rq, const json_t *proposal)
{
    KAP_AUTO_BUF struct kap_buf disk_problem = { 0 };
    struct kap_validation_site site = kap_api_get_validation_site(api);
    struct kap_survey *survey = NULL;
    if (api->input_log && json_object_size(json_object_get(proposal, "tasks")) &&
        !kap_disk_describe_problem(api->disk, &disk_problem))
        survey = kap_survey_new(kap_input_log_folder(api->input_log), kap_clock_wall(api->clock) - SURVEYED_NS);
    site.survey = survey;
    site.is_for_reader = kap_request_is_reader(rq);
    json_t *findings = kap_validate_proposal(&site, proposal);
    kap_survey_free(survey);
    return findings;
}

/* Returns a new array with only the hints among the findings, or with all others. The API lists hints separately,
 * because its clients may take every other finding for a failure. */
static json_t *select_findings(const json_t *findings, bool wants_hints)
{
    json_t *selected = json_array();
    for (size_t i = 0; i < json_array_size(findings); i++)
        if (kap_str_is(kap_json_get_str(json_array_get(findings, i), "severity"), "hint") == wants_hints)
            json_array_append(selected, json_array_get(findings, i));
    return selected;
}

/* Returns the errors and warnings about one definition, which the caller owns. Takes over the reference to `body`. */
static json_t *validate_definition(const struct kap_api *api, const char *kinds, struct kap_str id, json_t *body)
{
    const struct kap_validation_site site = kap_api_get_validation_site(api);
    json_auto_t *proposal = json_pack("{s:{s%:o}}", kinds, id.p, id.n, body);
    json_auto_t *findings = kap_validate_proposal(&site, proposal);
    return select_findings(findings, false);
}

/* Adds the first few findings to the response as headers, and releases `findings`. */
static void reply_findings(struct kap_request *rq, json_t *findings)
{
    for (size_t i = KAP_MIN(json_array_size(findings), (size_t)HEADERS_MAX); i-- > 0;) {
        const struct kap_str message = kap_utf8_cut(kap_json_get_str(json_array_get(findings, i), "message"),
                                                    HEADER_BYTES);
        KAP_AUTO_FREE char *text = kap_asprintf("validation: %.*s", KAP_STR_ARG(message));
        for (char *c = text; *c; c++)
            if ((unsigned char)*c < ' ' || *c == 0x7f)
                *c = ' ';
        kap_reply_header(rq, "X-Kapacitor-Warning", text);
    }
    json_decref(findings);
}

void kap_reply_validation(const struct kap_api *api, struct kap_request *rq, const char *kinds, struct kap_str id,
                          json_t *body)
{
    const char *wish = kap_request_header(rq, "X-Kapacitor-Validation");
    if (wish && kap_str_is_nocase(kap_str(wish), "skip"))
        json_decref(body);
    else
        reply_findings(rq, validate_definition(api, kinds, id, body));
}

/* --- PromQL, which only the store can parse --- */

#define QUERY_TIMEOUT_NS (10 * KAP_S)
/* No query is started after this total time, because clients wait for only a minute. */
#define ALL_QUERIES_NS (20 * KAP_S)

/* The check of the expressions of one proposal. */
struct store_check {
    const struct kap_api *api;
    json_t *findings;
    /* The user may only read, and so must not run own queries with the store's credentials. The store then only parses
     * the expressions, and is asked whether metrics exist. */
    bool is_for_reader;
    /* The proposal asks for the selectors that have no series. */
    bool checks_series;
    /* No query is started after this monotonic time. */
    int64_t end_ns;
};

/* Runs a query, and sets `*ret_is_empty` to whether the response has no series. */
static enum kap_status run_query(struct kap_prometheus *client, struct kap_str text, int64_t time_ns,
                                 bool *ret_is_empty, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    const struct kap_prometheus_query q = { .expression = text, .time_ns = time_ns };
    struct kap_prometheus_result result;
    const enum kap_status st = kap_prometheus_run_query(client, &q, &body, &result, err);
    *ret_is_empty = result.n == 0;
    kap_prometheus_result_done(&result);
    return st;
}

/* Finds out whether the store accepts an expression. Not all stores can only parse one, so it is evaluated if the user
 * may do that. The store has no samples for the chosen time in 1970, so that this costs little more. */
static enum kap_status try_expression(const struct store_check *check, struct kap_prometheus *client,
                                      struct kap_str text, struct kap_error *err)
{
    bool ignored;
    return check->is_for_reader ? kap_prometheus_parse_expression(client, text, err)
                                : run_query(client, text, KAP_HOUR * 24 * 364, &ignored, err);
}

/* Returns true if the store says that the selector has had no series for a day. The cheap query comes first. */
static bool lacks_series(const struct store_check *check, struct kap_prometheus *client, const char *selector)
{
    KAP_AUTO_FREE char *now = kap_asprintf("count(%s)", selector);
    KAP_AUTO_FREE char *lately = kap_asprintf("count(last_over_time(%s[1d]))", selector);
    const int64_t now_ns = kap_clock_wall(check->api->clock);
    struct kap_error ignored;
    bool is_empty;
    return run_query(client, kap_str(now), now_ns, &is_empty, &ignored) == KAP_OK && is_empty &&
           run_query(client, kap_str(lately), now_ns, &is_empty, &ignored) == KAP_OK && is_empty;
}

/* Warns of each selector of the expression that has no series, unless the stored task `id` has it too. */
static void check_selectors(const struct store_check *check, struct kap_prometheus *client, const char *id,
                            struct kap_str expression)
{
    json_auto_t *task = kap_tasks_get_rule(check->api->tasks, KAP_DEFINITION_TASK, kap_str(id));
    json_auto_t *rule = kap_rule_script_read(kap_json_get_str(task, "script"), kap_tasks_registry(check->api->tasks));
    json_auto_t *former = kap_promql_find_selectors(kap_json_get_str(json_object_get(rule, "rule"), "expr"),
                                                    !check->is_for_reader);
    json_auto_t *selectors = kap_promql_find_selectors(expression, !check->is_for_reader);
    for (void *it = json_object_iter(selectors); it && kap_clock_mono(check->api->clock) < check->end_ns;
         it = json_object_iter_next(selectors, it)) {
        const char *selector = json_object_iter_key(it);
        if (!json_object_get(former, selector) && lacks_series(check, client, selector))
            json_array_append_new(check->findings,
                                  json_pack("{s:s, s:s, s:s, s:s, s:o}", "kind", "task", "id", id, "severity",
                                            "warning", "check", "invalid", "message",
                                            json_sprintf("expr: %s has had no series in the last day", selector)));
    }
}

/* Adds an error if the store refuses the expression of the task `id`, or else a warning that the check is
 * incomplete. */
static void add_store_finding(json_t *findings, const char *id, bool is_error, const char *cause)
{
    KAP_AUTO_FREE char *message = kap_asprintf(
        "%s: %s", is_error ? "expr: the store refuses it" : "the store has not checked all expressions", cause);
    json_array_append_new(findings, json_pack("{s:s, s:s, s:s, s:s, s:o}", "kind", "task", "id", id, "severity",
                                              is_error ? "error" : "warning", "check", "invalid", "message",
                                              kap_json_tree_str(kap_str(message))));
}

/* Tries each of the `expressions`, which are keyed by task ID, and adds findings. A refusal counts as an error of the
 * expression only if the store accepts the trivial query "up". Any other failure, or the end of the time, ends
 * the check with a warning. */
static void check_expressions(const struct store_check *check, struct kap_prometheus_store store, json_t *expressions)
{
    const json_t *text;
    const char *id;
    store.timeout_ns = KAP_MIN(store.timeout_ns, QUERY_TIMEOUT_NS);
    struct kap_prometheus *client = kap_prometheus_new(&store);
    json_object_foreach(expressions, id, text)
    {
        struct kap_error err;
        const enum kap_status st = kap_clock_mono(check->api->clock) < check->end_ns
                                       ? try_expression(check, client, kap_json_text(text), &err)
                                       : kap_fail(&err, KAP_ETIMEOUT, "it takes too long");
        if (st == KAP_OK && check->checks_series)
            check_selectors(check, client, id, kap_json_text(text));
        if (st == KAP_OK)
            continue;
        struct kap_error ignored;
        const bool is_error = st == KAP_EINVAL && try_expression(check, client, KAP_STR("up"), &ignored) == KAP_OK;
        add_store_finding(check->findings, id, is_error, err.msg);
        if (!is_error)
            break;
    }
    kap_prometheus_free(client);
}

/* Returns the first enabled [[prometheus]] section, or NULL. */
static const struct kap_prometheus_store *find_default_store(const struct kap_api *api)
{
    const struct kap_node_defaults *d = api->tasks ? &kap_tasks_registry(api->tasks)->defaults : NULL;
    for (size_t i = 0; d && i < d->nprometheus; i++)
        if (d->prometheus[i].enabled)
            return &d->prometheus[i];
    return NULL;
}

/* Returns a new object with the expressions of the proposal whose tasks name this store. */
static json_t *select_expressions(const json_t *proposal, struct kap_str store)
{
    json_t *selected = json_object(), *text;
    const char *id;
    json_object_foreach(json_object_get(proposal, "expressions"), id, text)
    {
        if (kap_str_eq(kap_json_get_str(json_object_get(proposal, "stores"), id), store))
            json_object_set(selected, id, text);
    }
    return selected;
}

/* Tries each expression at its own store. Warns if there are several stores and a rule has chosen none, because it
 * would never fire at the wrong one. */
static void check_at_each_store(const struct store_check *check, const struct kap_prometheus_store *first,
                                const json_t *proposal)
{
    const struct kap_node_defaults *d = &kap_tasks_registry(check->api->tasks)->defaults;
    json_t *unassigned = select_expressions(proposal, KAP_STR(""));
    bool has_others = false;
    for (const struct kap_prometheus_store *store = first; store < d->prometheus + d->nprometheus; store++) {
        if (!store->enabled)
            continue;
        json_auto_t *own = select_expressions(proposal, store->name);
        if (store == first)
            json_object_update(own, unassigned);
        has_others |= store != first;
        check_expressions(check, *store, own);
    }
    if (has_others && json_object_size(unassigned))
        json_array_append_new(
            check->findings,
            json_pack("{s:s, s:s, s:s, s:s, s:o}", "kind", "task", "id",
                      json_object_iter_key(json_object_iter(unassigned)), "severity", "warning", "check", "invalid",
                      "message",
                      json_sprintf("rule files without the line \"# " KAP_RULES_STORE_KEY ": NAME\" query the store %s",
                                   first->name.p)));
    json_decref(unassigned);
}

/* Validates a proposal, and tries its PromQL expressions at the store. */
static json_t *validate_with_store(const struct kap_api *api, const struct kap_request *rq, const json_t *proposal)
{
    json_t *findings = kap_api_validate_with_data(api, rq, proposal);
    json_t *expressions = json_object_get(proposal, "expressions");
    const struct kap_prometheus_store *store = json_object_size(expressions) ? find_default_store(api) : NULL;
    const struct store_check check = { api, findings, kap_request_is_reader(rq),
                                       json_is_true(json_object_get(proposal, "series")),
                                       kap_clock_mono(api->clock) + ALL_QUERIES_NS };
    if (store)
        check_at_each_store(&check, store, proposal);
    return findings;
}

/* --- Stored rules whose selectors have no series --- */

#define UNFED_RULES_NS (5 * KAP_S) /* A screen waits for the result. */

/* Returns a new object with the expression of each of the `tasks` that queries this store. A rule that tests for absent
 * series is left out. */
static json_t *collect_stored_expressions(const struct kap_api *api, json_t *tasks,
                                          const struct kap_prometheus_store *store)
{
    json_t *expressions = json_object();
    for (void *it = json_object_iter(tasks); it; it = json_object_iter_next(tasks, it)) {
        const char *id = json_object_iter_key(it);
        json_auto_t *task = kap_tasks_get_rule(api->tasks, KAP_DEFINITION_TASK, kap_str(id));
        json_auto_t *rule = kap_rule_script_read(kap_json_get_str(task, "script"), kap_tasks_registry(api->tasks));
        const struct kap_str name = kap_json_get_str(rule, "store");
        json_t *text = json_object_get(json_object_get(rule, "rule"), "expr");
        if (json_is_string(text) && !strstr(json_string_value(text), "absent") &&
            (name.n ? kap_str_eq(name, store->name) : store == find_default_store(api)))
            json_object_set(expressions, id, text);
    }
    return expressions;
}

/* Adds the findings about the `expressions` of one store, which is asked once for each selector. */
static void find_unfed_expressions(const struct store_check *check, struct kap_prometheus_store store,
                                   json_t *expressions)
{
    json_auto_t *is_unfed = json_object();
    const json_t *text;
    const char *id;
    store.timeout_ns = KAP_MIN(store.timeout_ns, UNFED_RULES_NS);
    struct kap_prometheus *client = kap_prometheus_new(&store);
    json_object_foreach(expressions, id, text)
    {
        json_auto_t *selectors = kap_promql_find_selectors(kap_json_text(text), true);
        for (void *it = json_object_iter(selectors); it; it = json_object_iter_next(selectors, it)) {
            const char *selector = json_object_iter_key(it);
            if (!json_object_get(is_unfed, selector) && kap_clock_mono(check->api->clock) < check->end_ns)
                json_object_set_new(is_unfed, selector, json_boolean(lacks_series(check, client, selector)));
            if (json_is_true(json_object_get(is_unfed, selector)))
                json_array_append_new(check->findings,
                                      json_pack("{s:s, s:s, s:s, s:s, s:o}", "kind", "task", "id", id, "severity",
                                                "warning", "check", "no-series", "message",
                                                json_sprintf("%s has had no series in the last day", selector)));
        }
    }
    kap_prometheus_free(client);
}

void kap_api_find_unfed_rules(const struct kap_api *api, json_t *tasks, json_t *findings)
{
    const struct kap_prometheus_store *first = find_default_store(api);
    if (!first)
        return;
    const struct kap_node_defaults *d = &kap_tasks_registry(api->tasks)->defaults;
    for (const struct kap_prometheus_store *store = first; store < d->prometheus + d->nprometheus; store++) {
        if (!store->enabled)
            continue;
        json_auto_t *expressions = collect_stored_expressions(api, tasks, store);
        const struct store_check check = { .api = api,
                                           .findings = findings,
                                           .end_ns = kap_clock_mono(api->clock) + UNFED_RULES_NS };
        find_unfed_expressions(&check, *store, expressions);
    }
}

/* --- The route --- */

static void check_definitions(void *ctx, struct kap_request *rq)
{
    static const char *const kinds[] = { "templates",   "tasks",      "handlers",    "people", "schedules",
                                         "inhibitions", "heartbeats", "expressions", "stores" };
    json_t *proposal = kap_body_object(rq);
    if (!proposal)
        return;
    for (size_t i = 0; i < KAP_COUNT(kinds); i++) {
        const json_t *all = json_object_get(proposal, kinds[i]);
        if (all && !json_is_object(all)) {
            kap_reply_error(rq, 400, "\"%s\" must be an object of definitions by ID", kinds[i]);
            json_decref(proposal);
            return;
        }
    }
    json_auto_t *all = validate_with_store(ctx, rq, proposal);
    json_auto_t *response = json_pack("{s:o}", "findings", select_findings(all, false));
    json_auto_t *hints = select_findings(all, true);
    if (json_array_size(hints))
        json_object_set(response, "hints", hints);
    kap_reply_indented_tree(rq, response);
    json_decref(proposal);
}

const struct kap_route kap_routes_validation[] = {
    { "POST", "/definitions/check", check_definitions,
      KAP_FOR_API | KAP_FOR_READERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS, MAX_BODY_BYTES, NULL,
      "templates tasks handlers people schedules inhibitions heartbeats expressions stores complete configures force "
      "series" },
    { 0 },
};
