/* The routes /alerts/inhibitions and /alerts/inhibitions/ID, which list, show, define and delete inhibitions. An
 * inhibition is a rule by which an open alert mutes the notifications of other alerts, which are chosen by their
 * labels. The rules are stored as JSON definitions (config/definitions/inhibitions.h). The routes run in the `http
 * call` pool. */
#include "config/definitions/inhibitions.h"

#include "api/console/routes.h"
#include "api/v1/resource.h"
#include "api/v1/validation.h"
#include "base/memory/mem.h"

static void list_inhibitions(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_t *list = json_array(), *response = json_pack("{s:o}", "inhibitions", list);
    struct kap_error err;
    if (kap_definitions_each(api->inhibitions->definitions, KAP_DEFINITION_INHIBITION, kap_api_append_definition, list,
                             &err) == KAP_OK)
        kap_reply_indented_tree(rq, response);
    else
        kap_reply_failure(rq, err.status, &err);
    json_decref(response);
}

/* Responds with one inhibition, and with the findings of its validation. */
static void show_inhibition(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str id = kap_request_tail(rq);
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    struct kap_error err;
    if (kap_definitions_get(api->inhibitions->definitions, KAP_DEFINITION_INHIBITION, id, &stored, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    json_auto_t *entry = kap_api_read_definition(id, kap_buf_str(&stored));
    kap_reply_validation(api, rq, "inhibitions", id, json_incref(entry));
    kap_reply_indented_tree(rq, entry);
}

/* Creates or replaces an inhibition, and responds with what was stored. */
static void put_inhibition(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    bool has_changed;
    if (kap_stored_inhibitions_put(api->inhibitions, kap_request_tail(rq), kap_request_body(rq), &has_changed, &err) ==
        KAP_OK)
        show_inhibition(ctx, rq);
    else
        kap_reply_failure(rq, err.status, &err);
}

static void delete_inhibition(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (kap_definitions_drop(api->inhibitions->definitions, KAP_DEFINITION_INHIBITION, kap_request_tail(rq), &err) ==
        KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, err.status, &err);
}

const struct kap_route kap_routes_inhibitions[] = {
    { "GET", "/alerts/inhibitions", list_inhibitions, KAP_FOR_API, 0 },
    { "GET", "/alerts/inhibitions/", show_inhibition, KAP_FOR_API, 0 },
    { "PUT", "/alerts/inhibitions/", put_inhibition, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "DELETE", "/alerts/inhibitions/", delete_inhibition, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
