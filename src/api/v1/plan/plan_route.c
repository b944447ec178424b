/* POST /definitions/plan: responds with the alerts that would stop or start paging after the changes in the request's
 * body (page_effects.h). Nothing is stored or sent. The table also has the routes of applied_files.h. */
#include "api/v1/plan/page_effects.h"

#include "api/v1/plan/applied_files.h"
#include "api/v1/resource.h"
#include "api/v1/offline/recording.h"
#include "base/memory/mem.h"

#define MAX_BODY_BYTES (32 << 20) /* This is enough for 10,000 tasks with scripts of 3 KB. */

/* Returns whether `all` is missing, or is an object whose members are objects or null. */
static bool has_definitions(json_t *all)
{
    for (void *it = json_object_iter(all); it; it = json_object_iter_next(all, it))
        if (!json_is_object(json_object_iter_value(it)) && !json_is_null(json_object_iter_value(it)))
            return false;
    return !all || json_is_object(all);
}

static void plan_changes(void *ctx, struct kap_request *rq)
{
    static const char *const kinds[] = { "templates", "tasks",       "handlers", "people",
                                         "schedules", "inhibitions", "silences", "heartbeats" };
    json_auto_t *changes = kap_body_object(rq);
    if (!changes)
        return;
    for (size_t i = 0; i < KAP_COUNT(kinds); i++) {
        if (!has_definitions(json_object_get(changes, kinds[i]))) {
            kap_reply_error(rq, 400, "\"%s\" must have a definition or null for each ID", kinds[i]);
            return;
        }
    }
    json_auto_t *effects = kap_plan_find_page_effects(ctx, changes, kap_request_is_reader(rq));
    kap_reply_indented_tree(rq, effects);
}

const struct kap_route kap_routes_plan[] = {
    { "POST", "/definitions/plan", plan_changes, KAP_FOR_API | KAP_FOR_READERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS,
      MAX_BODY_BYTES, NULL,
      "templates tasks handlers people schedules inhibitions silences heartbeats configures disables" },
    { "PATCH", "/definitions/applied", kap_applied_files_record, KAP_FOR_API | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS,
      2 << 20 },
    { "POST", "/definitions/compare", kap_applied_files_compare,
      KAP_FOR_API | KAP_FOR_READERS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS, MAX_BODY_BYTES },
    { "POST", "/definitions/compare/config", kap_applied_files_compare_options,
      KAP_FOR_CONFIG | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS | KAP_ROUTE_REPEATABLE, 1 << 20, NULL,
      "section element options" },
    { "POST", "/definitions/compare/password", kap_applied_files_compare_password,
      KAP_ROUTE_NO_AUDIT | KAP_ROUTE_WAITS | KAP_ROUTE_REPEATABLE, 65536, NULL, "name password" },
    { 0 },
};
