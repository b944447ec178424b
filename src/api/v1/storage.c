/* /storage/stores: exists for compatibility with clients of Kapacitor 1.5.7. It lists the names of that program's
 * internal stores, and accepts the action "rebuild" for them without doing anything. /storage/backup is in
 * server/backup/backup.c. */
#include "api/v1/resource.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

#include <jansson.h>

static const char *const stores[] = { "handler-specs", "load",  "overrides",   "recordings",
                                      "replays",       "tasks", "topic-states" };

static void list_stores(void *ctx, struct kap_request *rq)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/storage/stores");
    kap_json_member_array(&j, "storage");
    for (size_t i = 0; i < KAP_COUNT(stores); i++) {
        KAP_AUTO_FREE char *href = kap_asprintf(KAP_HTTP_BASE "/storage/stores/%s", stores[i]);
        kap_json_object(&j);
        kap_json_link(&j, "link", "self", href);
        kap_json_member_cstr(&j, "name", stores[i]);
        kap_json_object_end(&j);
    }
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

static bool is_store(struct kap_str name)
{
    for (size_t i = 0; i < KAP_COUNT(stores); i++) {
        if (kap_str_is(name, stores[i]))
            return true;
    }
    return false;
}

/* POST /storage/stores/NAME: accepts the only action, "rebuild". Kapacitor 1.5.7 then rebuilds the indexes of the
 * store. Here SQLite updates the indexes with every change, so there is nothing to do. */
static void run_store_action(void *ctx, struct kap_request *rq)
{
    const struct kap_str name = kap_request_tail(rq), body = kap_request_body(rq);
    if (!is_store(name)) {
        kap_reply_error(rq, 404, "unknown storage \"%.*s\"", KAP_STR_ARG(name));
        return;
    }
    json_auto_t *json = json_loadb(body.p, body.n, JSON_DISABLE_EOF_CHECK, NULL);
    const char *action = json_string_value(json_object_get(json, "action"));
    if (json == NULL) {
        KAP_AUTO_BUF struct kap_buf problem = { 0 };
        kap_json_describe_error(body, &problem);
        kap_reply_error(rq, 400, "failed to unmarshal storage action %s", problem.p);
    } else if (action == NULL || strcmp(action, "rebuild") != 0) {
        kap_reply_error(rq, 400, "failed to unmarshal storage action unknown StorageAction %s", action ? action : "");
    } else {
        kap_reply(rq, 204);
    }
}

const struct kap_route kap_routes_storage[] = {
    { "GET", "/storage/stores", list_stores, KAP_FOR_API, 0 },
    { "POST", "/storage/stores/", run_store_action, KAP_FOR_API, 0, NULL, "action", .audit = "action" },
    { NULL, NULL, NULL, 0, 0 },
};
