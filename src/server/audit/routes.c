/* /audit: who changed what. Each member has its own records and those that it got from the others. */
#include "server/audit/audit.h"

#include "api/v1/gather.h"
#include "api/v1/resource.h"
#include "base/duration.h"
#include "base/gotime.h"
#include "base/mem.h"

enum { USUAL_ROWS = 100, MOST_ROWS = 10000 };
#define USUAL_NS (7 * 24 * KAP_HOUR)

struct listing {
    struct kap_str user, kind, id;
    json_t *list;
    size_t n, most;
};

static bool fits(struct kap_str wanted, const json_t *o, const char *key)
{
    const char *text = json_string_value(json_object_get(o, key));
    return wanted.n == 0 || (text && kap_str_is(wanted, text));
}

static bool take(void *ctx, int64_t time_ns, struct kap_str json)
{
    struct listing *l = ctx;
    json_t *o = json_loadb(json.p, json.n, 0, NULL);
    if (o && fits(l->user, o, "user") && fits(l->kind, o, "kind") && fits(l->id, o, "id") && l->n++ < l->most)
        json_array_append(l->list, o);
    json_decref(o);
    return true;
}

static void list_records(void *ctx, struct kap_request *rq)
{
    static const char *const same[] = { "host", "kind", "id", "change", NULL };
    const struct kap_api *api = ctx;
    const struct kap_str from = kap_request_query(rq, "from");
    int64_t from_ns = kap_clock_wall(api->clock) - USUAL_NS, offset = 0, limit = USUAL_ROWS;
    struct kap_error err;
    if (!kap_query_int(rq, "offset", &offset) || !kap_query_int(rq, "limit", &limit))
        return;
    if (from.n && kap_time_parse_rfc3339(from, &from_ns, &err) != KAP_OK) {
        kap_reply_error(rq, 400, "from: %s", err.msg);
        return;
    }
    if (offset < 0 || limit < 0 || offset + limit > MOST_ROWS) {
        kap_reply_error(rq, 400, "offset and limit must be from 0 to %d together", MOST_ROWS);
        return;
    }
    const struct kap_gather g = {
        .list = "changes", .time = "time", .same = same, .offset = (size_t)offset, .limit = (size_t)limit
    };
    struct listing l = { .user = kap_request_query(rq, "user"),
                         .kind = kap_request_query(rq, "kind"),
                         .id = kap_request_query(rq, "id"),
                         .list = json_array(),
                         .most = g.offset + g.limit };
    if (api->audit)
        kap_audit_read(api->audit, from_ns, take, &l);
    json_t *answer = json_pack("{s:o, s:I}", "changes", l.list, "total", (json_int_t)l.n);
    kap_gather(api, rq, &g, answer);
    kap_reply_tree(rq, answer);
    json_decref(answer);
}

static void take_record(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (!kap_request_is_inner(rq))
        kap_reply_error(rq, 403, "only members of the cluster add to the audit");
    else if (api->audit && kap_audit_take(api->audit, kap_request_body(rq), &err) != KAP_OK)
        kap_reply_error(rq, 400, "%s", err.msg);
    else
        kap_reply(rq, 204);
}

/* For admins, as a difference may show what only they may see. */
const struct kap_route kap_routes_audit[] = {
    { "GET", "/audit", list_records, KAP_ROUTE_WAITS, 0, "from user kind id offset limit" },
    { "POST", "/audit", take_record, 0, 128 << 10 },
    { 0 },
};
