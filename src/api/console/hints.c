/* GET /definitions/check, which validates the stored definitions again, against the present configuration and the
 * recent input. `kapacitor status` and the console show the result, so a warning stays visible for as long as it is
 * true. The definitions have been accepted, so all findings are presented as hints. The route may wait. */
#include "api/console/handlers/deliveries.h"
#include "api/console/routes.h"
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/validation.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "oncall/oncall.h"
#include "tasks/task.h"

enum { HINTS_MAX = 1000 };

static void add_task(void *tasks, const struct kap_task_input *task)
{
    json_object_setn_new(tasks, task->id.p, task->id.n, json_null());
}

/* Returns a new proposal with the enabled tasks, the people and the schedules. A null stands for the stored
 * definition. */
static json_t *propose_stored_definitions(const struct kap_api *api)
{
    json_t *tasks = json_object(), *schedules = json_object();
    json_t *people = kap_oncall_list_ids(api->oncall, KAP_ONCALL_PERSON);
    json_auto_t *ids = kap_oncall_list_ids(api->oncall, KAP_ONCALL_SCHEDULE);
    kap_tasks_each_enabled(api->tasks, add_task, tasks);
    for (void *it = json_object_iter(people); it; it = json_object_iter_next(people, it))
        json_object_iter_set_new(people, it, json_null());
    for (void *it = json_object_iter(ids); it; it = json_object_iter_next(ids, it)) {
        const char *id = json_object_iter_key(it);
        json_object_set_new(schedules, id, kap_oncall_get(api->oncall, KAP_ONCALL_SCHEDULE, kap_str(id)));
    }
    return json_pack("{s:o, s:o, s:o}", "tasks", tasks, "people", people, "schedules", schedules);
}

/* Adds the handlers whose latest attempt, which may have been a test, has failed. Those that cannot work or have a
 * backlog are left out, because they are problems. */
static void add_failed_handlers(const struct kap_api *api, struct kap_request *rq, json_t *hints)
{
    json_auto_t *health = kap_handlers_gather_health(api, rq);
    const json_t *h;
    size_t i;
    json_array_foreach(json_object_get(health, "handlers"), i, h)
    {
        if (!json_object_get(h, "failing-since") || json_object_get(h, "fault") || kap_json_get_int(h, "waiting"))
            continue;
        json_t *id = json_sprintf("%s/%s", kap_json_get_cstr(h, "topic"), kap_json_get_cstr(h, "handler"));
        json_t *message = json_sprintf("its latest message has failed: %s",
                                       kap_json_get_cstr(json_object_get(h, "last"), "error"));
        json_array_append_new(hints, json_pack("{s:s, s:o, s:s, s:s, s:o}", "kind", "handler", "id", id, "severity",
                                               "hint", "check", "failed", "message", message));
    }
}

static void list_hints(void *ctx, struct kap_request *rq)
{
    const struct kap_str task = kap_request_query(rq, "task");
    bool checks_series;
    if (!kap_query_word(rq, "series", "false", "true", &checks_series))
        return;
    json_auto_t *proposal = task.n ? json_pack("{s:{s%:n}}", "tasks", task.p, task.n) : propose_stored_definitions(ctx);
    json_auto_t *findings = kap_api_validate_with_data(ctx, rq, proposal), *response = json_pack("{s:[]}", "hints");
    json_t *hints = json_object_get(response, "hints");
    if (checks_series)
        kap_api_find_unfed_rules(ctx, json_object_get(proposal, "tasks"), findings);
    if (task.n == 0)
        add_failed_handlers(ctx, rq, hints);
    for (size_t i = 0; i < json_array_size(findings) && json_array_size(hints) < HINTS_MAX; i++) {
        json_t *finding = json_array_get(findings, i);
        /* A task with an error has been deleted meanwhile, or cannot run, which the problem TaskFails reports. */
        if (kap_str_is(kap_json_get_str(finding, "severity"), "error"))
            continue;
        json_object_set_new(finding, "severity", json_string("hint"));
        json_array_append(hints, finding);
    }
    kap_reply_tree(rq, response);
}

const struct kap_route kap_routes_hints[] = {
    { "GET", "/definitions/check", list_hints, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "task series" },
    { 0 },
};
