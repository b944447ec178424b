/* The routes behind the console's form for rules in PromQL. A *store* is a server with the query API of Prometheus,
 * configured in a [[prometheus]] section. Nothing is stored. The routes run in the `http call` pool.
 *
 *   GET  /promql/stores   Lists the stores.
 *   POST /promql/query    Evaluates an expression at a store.
 *   POST /promql/metrics  Lists the metrics of a store.
 *   POST /promql/convert  Converts rules to scripts as `kapacitor apply` does, or a script back to its rule.
 *
 * The two routes that reach a store use its credentials, so users who may only read cannot call them. */
#include "api/console/routes.h"

#include "api/v1/offline/recording.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "net/prometheus/client.h"
#include "stream/nodes/sources/query_prom.h"
#include "tasks/prometheus_rules/rule_files.h"
#include "tasks/task.h"

#define QUERY_TIMEOUT_NS (15 * KAP_S) /* The console waits for 20 s. */
#define RULES_MAX_BYTES (1 << 20)

/* --- Stores --- */

static void list_stores(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_node_defaults *defaults = &kap_tasks_registry(api->tasks)->defaults;
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "stores");
    for (size_t i = 0; i < defaults->nprometheus; i++)
        if (defaults->prometheus[i].enabled)
            kap_json_str(&j, defaults->prometheus[i].name);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Sends one request to a store, as the body of the console's request describes it, and fills `response`. */
typedef enum kap_status (*store_call)(struct kap_prometheus *client, const json_t *body, int64_t now_ns,
                                      struct kap_buf *response, struct kap_error *err);

/* Makes `call` at the store that the request names, and responds with the store's response. */
static void relay_to_store(const struct kap_api *api, struct kap_request *rq, store_call call)
{
    KAP_AUTO_BUF struct kap_buf response = { 0 };
    struct kap_error err;
    json_auto_t *body = kap_body_object(rq);
    if (!body)
        return;
    const struct kap_prometheus_store *found = kap_prometheus_find_store(&kap_tasks_registry(api->tasks)->defaults,
                                                                         kap_body_str(body, "store"), &err);
    if (!found) {
        kap_reply_error(rq, 400, "%s", err.msg);
        return;
    }
    struct kap_prometheus_store store = *found;
    store.timeout_ns = KAP_MIN(store.timeout_ns, QUERY_TIMEOUT_NS);
    struct kap_prometheus *client = kap_prometheus_new(&store);
    const enum kap_status st = call(client, body, kap_clock_wall(api->clock), &response, &err);
    kap_prometheus_free(client);
    if (st != KAP_OK) {
        kap_reply_error(rq, st == KAP_EINVAL ? 400 : 502, "%s", err.msg);
        return;
    }
    kap_buf_add(kap_request_out(rq), kap_buf_str(&response));
    kap_reply_body(rq, 200, NULL);
}

static enum kap_status read_seconds(const json_t *body, const char *key, int64_t *ret_ns, struct kap_error *err)
{
    const json_int_t seconds = kap_json_get_int(body, key);
    if (seconds < 1 || seconds > UINT32_MAX)
        return kap_fail(err, KAP_EINVAL, "%s must be a positive whole number of seconds", key);
    *ret_ns = seconds * KAP_S;
    return KAP_OK;
}

static enum kap_status call_query(struct kap_prometheus *client, const json_t *body, int64_t now_ns,
                                  struct kap_buf *response, struct kap_error *err)
{
    struct kap_prometheus_query query = { .expression = kap_body_str(body, "expr"),
                                          .time_ns = now_ns,
                                          .accepts_partial = true };
    struct kap_prometheus_result result;
    if (json_object_get(body, "step")) {
        KAP_TRY(read_seconds(body, "start", &query.time_ns, err));
        KAP_TRY(read_seconds(body, "end", &query.end_ns, err));
        KAP_TRY(read_seconds(body, "step", &query.step_ns, err));
    }
    const enum kap_status st = kap_prometheus_run_query(client, &query, response, &result, err);
    kap_prometheus_result_done(&result);
    return st;
}

static enum kap_status call_metrics(struct kap_prometheus *client, const json_t *body, int64_t now_ns,
                                    struct kap_buf *response, struct kap_error *err)
{
    return kap_prometheus_list_metrics(client, response, err);
}

static void query_store(void *ctx, struct kap_request *rq)
{
    relay_to_store(ctx, rq, call_query);
}

static void list_metrics(void *ctx, struct kap_request *rq)
{
    relay_to_store(ctx, rq, call_metrics);
}

/* --- Converting rules --- */

/* Appends the rule of a script to `rules`, unless the script is not one that a rule generates. `id` may be NULL. */
static void add_rule(const struct kap_api *api, const char *id, struct kap_str script, json_t *rules)
{
    json_t *rule = kap_rule_script_read_unedited(script, kap_tasks_registry(api->tasks));
    if (!rule)
        return;
    if (id)
        json_object_set_new(rule, "id", kap_json_tree_str(kap_str(id)));
    json_object_set_new(rule, "script", kap_json_tree_str(script));
    json_array_append_new(rules, rule);
}

static enum kap_status add_rules_of_text(const struct kap_api *api, const json_t *body, json_t *rules, json_t *warnings,
                                         struct kap_error *err)
{
    struct kap_rule_file file;
    const char *name = kap_json_get_cstr(body, "file");
    if (!kap_rule_file_has_extension(name))
        return kap_fail(err, KAP_EINVAL, "file must be the name of a rule file, such as node.yml");
    KAP_TRY(kap_rule_file_read_excerpt(name, kap_body_str(body, "text"), &file, err));
    for (size_t i = 0; i < file.ntasks; i++)
        add_rule(api, file.tasks[i].id, file.tasks[i].script, rules);
    for (size_t i = 0; i < file.nwarnings; i++)
        json_array_append_new(warnings, kap_json_tree_str(kap_str(file.warnings[i].text)));
    kap_rule_file_done(&file);
    return KAP_OK;
}

static void convert_rules(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = kap_body_object(rq);
    if (!body)
        return;
    json_t *rules = json_array(), *warnings = json_array();
    json_auto_t *response = json_pack("{s:o, s:o}", "rules", rules, "warnings", warnings);
    struct kap_error err;
    if (json_object_get(body, "script")) {
        add_rule(ctx, NULL, kap_body_str(body, "script"), rules);
    } else if (add_rules_of_text(ctx, body, rules, warnings, &err) != KAP_OK) {
        kap_reply_error(rq, 400, "%s", err.msg);
        return;
    }
    kap_reply_indented_tree(rq, response);
}

const struct kap_route kap_routes_promql[] = {
    { "GET", "/promql/stores", list_stores, KAP_FOR_API, 0 },
    { "POST", "/promql/query", query_store, KAP_FOR_API | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS | KAP_ROUTE_REPEATABLE,
      0, NULL, "expr store start end step" },
    { "POST", "/promql/metrics", list_metrics,
      KAP_FOR_API | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS | KAP_ROUTE_REPEATABLE, 0, NULL, "store" },
    { "POST", "/promql/convert", convert_rules, KAP_FOR_API | KAP_FOR_READERS | KAP_ROUTE_NO_AUDIT, RULES_MAX_BYTES,
      NULL, "text file script" },
    { 0 },
};
