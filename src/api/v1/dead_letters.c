/* /alerts/dead-letters: lists, replays (sends again) and deletes dead letters. A dead letter is an alert event whose
 * delivery to a handler was given up. Each member of a cluster stores its own, but any member serves requests for those
 * of all members. */
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/forwarding/proxy.h"
#include "api/v1/resource.h"
#include "cluster/alerts/alerts_api.h"

static void list_letters(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    struct kap_json_tree tree;
    kap_json_tree_init(&j, &tree);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/alerts/dead-letters");
    kap_json_key(&j, "dead-letters");
    kap_alerts_write_dead_letters(api->alerts, &j);
    kap_json_object_end(&j);
    json_auto_t *all = kap_json_tree_done(&j);
    kap_merged_list_append_all(api, rq, "dead-letters", all);
    kap_reply_tree(rq, all);
}

/* Reads the ID of a dead letter from the rest of the path, which must be the ID followed by `suffix` ("" or "/replay").
 * Otherwise responds with 404 and returns false. */
static bool read_id(struct kap_request *rq, const char *suffix, uint64_t *ret)
{
    struct kap_str text = kap_request_tail(rq);
    const struct kap_str end = kap_str(suffix);
    int64_t id;
    if (text.n > end.n && memcmp(text.p + text.n - end.n, suffix, end.n) == 0 &&
        kap_str_to_i64(kap_strn(text.p, text.n - end.n), &id) && id > 0) {
        *ret = (uint64_t)id;
        return true;
    }
    kap_reply_error(rq, 404, "unknown dead letter: \"%.*s\"", KAP_STR_ARG(text));
    return false;
}

/* Responds with the result of replaying or deleting a letter. If this member does not have the letter, the other
 * members are tried first. */
static void respond_or_forward(const struct kap_api *api, struct kap_request *rq, enum kap_status status,
                               const struct kap_error *err)
{
    if (status == KAP_ENOTFOUND && kap_proxy_to_any(api, rq))
        return; /* Another member had the letter, and its response has been sent. */
    if (status == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, status, err);
}

static void replay_letter(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    uint64_t id;
    if (read_id(rq, "/replay", &id))
        respond_or_forward(api, rq, kap_alerts_replay_dead_letter(api->alerts, id, &err), &err);
}

static void delete_letter(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    uint64_t id;
    if (read_id(rq, "", &id))
        respond_or_forward(api, rq, kap_alerts_drop_dead_letter(api->alerts, id, &err), &err);
}

const struct kap_route kap_routes_dead_letters[] = {
    { "GET", "/alerts/dead-letters", list_letters, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "POST", "/alerts/dead-letters/", replay_letter, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { "DELETE", "/alerts/dead-letters/", delete_letter, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
