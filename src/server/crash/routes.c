/* The HTTP routes for crashes (crashes.h). Operators use them to list the crashes of the cluster, and to retry work,
 * such as a task, that was quarantined because it crashed the server twice. The context of the routes is the struct
 * kap_crashes. */
#include "server/crash/crashes.h"

#include "base/memory/mem.h"

/* Handles GET /crashes, which lists the crashes and the names of the quarantined work. */
static void list_crashes(void *ctx, struct kap_request *rq)
{
    json_t *response = kap_crashes_json(ctx);
    KAP_AUTO_FREE char *text = json_dumps(response, JSON_COMPACT);
    json_decref(response);
    if (!text) {
        kap_reply_error(rq, 503, "the server is stopping");
        return;
    }
    kap_buf_adds(kap_request_out(rq), text);
    kap_reply_body(rq, 200, NULL);
}

/* Handles POST /crashes/retry, whose body {"work": NAME} names the work to release from the quarantine. */
static void retry_work(void *ctx, struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    json_auto_t *json = json_loadb(body.p, body.n, 0, NULL);
    const char *work = json_string_value(json_object_get(json, "work"));
    struct kap_error err;
    if (!work)
        kap_reply_error(rq, 400, "the body must be a JSON object whose field \"work\" names what is quarantined");
    else if (kap_crashes_retry(ctx, work, &err) != KAP_OK)
        kap_reply_error(rq, err.status == KAP_ENOTFOUND ? 404 : 503, "%s", err.msg);
    else
        kap_reply(rq, 204);
}

/* Only admins may retry, because the work may crash members again. */
const struct kap_route kap_routes_crashes[] = {
    { "GET", "/crashes", list_crashes, KAP_FOR_API, 0 },
    { "POST", "/crashes/retry", retry_work, 0, 4096, NULL, "work", .audit = "work" },
    { 0 },
};
