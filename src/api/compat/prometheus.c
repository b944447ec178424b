/* What Grafana asks a Prometheus for to list its alerts: /api/v1/rules (a rule for each task that runs, with its alerts),
 * /api/v1/alerts, /api/v1/status/buildinfo; and /api/v1/query, as far as its test of a data source goes. */
#include "api/compat/alertmanager.h"

#include "api/v1/problem_checks.h"
#include "api/v1/upgrade.h"
#include "base/json_member.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/version.h"
#include "tasks/task.h"
#include "api/compat/routes.h"

static void begin(struct kap_request *rq, struct kap_json *j)
{
    kap_reply_json(rq, j);
    kap_json_object(j);
    kap_json_member_cstr(j, "status", "success");
    kap_json_key(j, "data");
}

static void end(struct kap_request *rq, struct kap_json *j)
{
    kap_json_object_end(j);
    kap_reply_body(rq, 200, NULL);
}

static void write_text(void *ctx, struct kap_str key, struct kap_str value)
{
    kap_json_keyn(ctx, key);
    kap_json_str(ctx, value);
}

static void write_alert(void *ctx, const struct kap_event *ev)
{
    struct kap_json *j = ctx;
    kap_json_object(j);
    kap_json_key(j, "labels");
    kap_json_object(j);
    kap_event_labels(ev, write_text, j);
    kap_json_object_end(j);
    kap_json_key(j, "annotations");
    kap_json_object(j);
    write_text(j, KAP_STR("summary"), ev->message);
    kap_json_object_end(j);
    write_text(j, KAP_STR("state"), KAP_STR("firing"));
    kap_json_member_time(j, "activeAt", ev->time_ns - ev->duration_ns);
    write_text(j, KAP_STR("value"), KAP_STR(""));
    kap_json_object_end(j);
}

static void show_alerts(void *ctx, struct kap_request *rq)
{
    if (kap_api_refuse_outdated_alerts(ctx, rq))
        return;
    struct kap_json j;
    begin(rq, &j);
    kap_json_object(&j);
    kap_json_key(&j, "alerts");
    kap_json_array(&j);
    kap_each_alert(ctx, write_alert, &j);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    end(rq, &j);
}

/* --- rules --- */

struct rule { /* the alerts of a task, as a list that is still open */
    struct kap_buf text;
    struct kap_json j;
};

struct rules {
    struct kap_map *by_task; /* task -> struct rule */
    struct kap_json *j;
    int64_t now_ns;
};

static void sort_in(void *ctx, const struct kap_event *ev)
{
    struct rules *r = ctx;
    struct rule *rule = kap_map_get(r->by_task, ev->task);
    if (!rule) {
        rule = KAP_NEW(struct rule);
        kap_json_init(&rule->j, &rule->text, false);
        kap_json_array(&rule->j);
        kap_map_put(r->by_task, ev->task, rule);
    }
    write_alert(&rule->j, ev);
}

static void write_rule(void *ctx, const struct kap_task_input *in)
{
    const struct kap_str task = in->id;
    KAP_AUTO_BUF struct kap_buf error = { 0 };
    const bool fails = kap_problems_get_task_error(task, &error);
    const struct rules *r = ctx;
    struct kap_json *j = r->j;
    struct rule *rule = kap_map_get(r->by_task, task);
    kap_json_object(j);
    write_text(j, KAP_STR("type"), KAP_STR("alerting"));
    write_text(j, KAP_STR("name"), task);
    write_text(j, KAP_STR("query"), KAP_STR(""));
    write_text(j, KAP_STR("state"), rule ? KAP_STR("firing") : KAP_STR("inactive"));
    write_text(j, KAP_STR("health"), kap_str(fails ? "err" : in->presence == KAP_TASK_PRESENT ? "ok" : "unknown"));
    if (fails)
        write_text(j, KAP_STR("lastError"), kap_buf_str(&error));
    kap_json_member_i64(j, "duration", 0);
    kap_json_member_i64(j, "evaluationTime", 0);
    kap_json_member_time(j, "lastEvaluation", r->now_ns);
    static const char *const empty[] = { "labels", "annotations" };
    for (size_t i = 0; i < KAP_COUNT(empty); i++) {
        kap_json_key(j, empty[i]);
        kap_json_object(j);
        kap_json_object_end(j);
    }
    kap_json_key(j, "alerts");
    if (rule)
        kap_json_array_end(&rule->j);
    kap_json_raw(j, rule ? kap_buf_str(&rule->text) : KAP_STR("[]"));
    kap_json_object_end(j);
}

static void show_rules(void *ctx, struct kap_request *rq)
{
    if (kap_api_refuse_outdated_alerts(ctx, rq))
        return;
    const struct kap_api *api = ctx;
    struct kap_json j;
    struct rules r = { .by_task = kap_map_new(), .j = &j, .now_ns = kap_clock_wall(api->clock) };
    void *rule;
    kap_each_alert(api, sort_in, &r);
    begin(rq, &j);
    kap_json_object(&j);
    kap_json_key(&j, "groups");
    kap_json_array(&j);
    kap_json_object(&j);
    write_text(&j, KAP_STR("name"), KAP_STR("tasks"));
    write_text(&j, KAP_STR("file"), KAP_STR("kapacitor")); /* Grafana's heading */
    kap_json_member_i64(&j, "interval", 0);
    kap_json_key(&j, "rules");
    kap_json_array(&j);
    kap_tasks_each_enabled(api->tasks, write_rule, &r);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    for (size_t i = 0; kap_map_next(r.by_task, &i, NULL, &rule);) {
        kap_buf_done(&((struct rule *)rule)->text);
        kap_free(rule);
    }
    kap_map_free(r.by_task);
    end(rq, &j);
}

static void show_build(void *ctx, struct kap_request *rq)
{
    struct kap_json j;
    begin(rq, &j);
    kap_json_object(&j);
    write_text(&j, KAP_STR("version"), KAP_STR(KAP_VERSION));
    write_text(&j, KAP_STR("revision"), KAP_STR(""));
    kap_json_object_end(&j);
    end(rq, &j);
}

/* --- queries --- */

/* "1 + 1": a query that needs no data. */
static bool add_up(struct kap_str text, double *sum)
{
    *sum = 0;
    for (;;) {
        const char *plus = memchr(text.p, '+', text.n);
        const struct kap_str term = kap_str_trim(plus ? kap_strn(text.p, (size_t)(plus - text.p)) : text);
        double value;
        if (!kap_number_parse(term.p, term.n, &value))
            return false;
        *sum += value;
        if (!plus)
            return true;
        text = kap_strn(plus + 1, text.n - (size_t)(plus - text.p) - 1);
    }
}

static void refuse_query(struct kap_request *rq)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    write_text(&j, KAP_STR("status"), KAP_STR("error"));
    write_text(&j, KAP_STR("errorType"), KAP_STR("bad_data"));
    write_text(&j, KAP_STR("error"),
               KAP_STR("Kapacitor keeps no metrics: ask InfluxDB for them. Alerts are at /api/v1/rules"));
    kap_json_object_end(&j);
    kap_reply_body(rq, 400, NULL);
}

static void answer_query(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    KAP_AUTO_BUF struct kap_buf value = { 0 };
    const int64_t now_ms = kap_clock_wall(api->clock) / 1000000;
    struct kap_json j;
    double sum;
    if (!add_up(kap_request_form(rq, "query"), &sum)) {
        refuse_query(rq);
        return;
    }
    kap_number_format(&value, sum, 'f', -1);
    begin(rq, &j);
    kap_json_object(&j);
    write_text(&j, KAP_STR("resultType"), KAP_STR("scalar"));
    kap_json_key(&j, "result");
    kap_json_array(&j);
    kap_json_f64(&j, (double)now_ms / 1000);
    kap_json_str(&j, kap_buf_str(&value));
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    end(rq, &j);
}

const struct kap_route kap_routes_prometheus[] = {
    { "GET", "//api/v1/alerts", show_alerts, KAP_FOR_API, 0 },
    { "GET", "//api/v1/rules", show_rules, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "type" },
    { "GET", "//api/v1/status/buildinfo", show_build, KAP_FOR_API, 0 },
    { "GET", "//api/v1/query", answer_query, KAP_FOR_API, 0, "query time timeout limit" },
    { "POST", "//api/v1/query", answer_query, KAP_FOR_API | KAP_FOR_READERS, 0, "query time timeout limit" },
    { 0 },
};
