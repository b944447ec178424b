/* The HTTP routes of the audit (audit.h), which records who changed what. GET /audit lists the records. Each member has
 * its own records and copies of those of the other members. The context of the routes is a struct kap_api. */
#include "server/audit/audit.h"

#include "api/v1/forwarding/merged_list.h"
#include "api/v1/resource.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "cluster/records/records.h"

/* The default and the maximum number of records in a response. */
enum { DEFAULT_ROWS = 100, MAX_ROWS = 10000 };

/* How far back the list reaches if the request has no `from`. */
#define DEFAULT_PERIOD_NS (7 * 24 * KAP_HOUR)

/* The filters and the result of a GET /audit. */
struct listing {
    /* The values that a record must have. An empty one matches all records. */
    struct kap_str user, kind, id;
    /* The newest matching records, as a JSON array. */
    json_t *list;
    /* `n` counts all matching records, of which at most `max_listed` are in `list`. */
    size_t n, max_listed;
};

/* Returns true if `wanted` is empty, or equals the field `key` of the record `o`. */
static bool matches_field(struct kap_str wanted, const json_t *o, const char *key)
{
    const char *text = json_string_value(json_object_get(o, key));
    return wanted.n == 0 || (text && kap_str_is(wanted, text));
}

/* Returns true if the record's user matches. The filter "ann" also matches "ann (token ci)". */
static bool matches_user(struct kap_str wanted, const json_t *o)
{
    const char *user = json_string_value(json_object_get(o, "user"));
    const char *token = user ? strstr(user, " (token ") : NULL;
    return matches_field(wanted, o, "user") || (token && kap_str_eq(wanted, kap_strn(user, (size_t)(token - user))));
}

/* Counts a record of the journal if it matches, and lists it if there is space. Returns true to continue reading. */
static bool collect_record(void *ctx, int64_t time_ns, struct kap_str json)
{
    struct listing *l = ctx;
    json_auto_t *o = json_loadb(json.p, json.n, 0, NULL);
    if (o && matches_user(l->user, o) && matches_field(l->kind, o, "kind") && matches_field(l->id, o, "id") &&
        l->n++ < l->max_listed)
        json_array_append(l->list, o);
    return true;
}

/* Handles GET /audit. It reads the matching records of this member, and has kap_merged_list_merge_page() make the
 * requested page. */
static void list_records(void *ctx, struct kap_request *rq)
{
    static const char *const same[] = { "host", "kind", "id", "change", NULL };
    const struct kap_api *api = ctx;
    int64_t from_ns = kap_clock_wall(api->clock) - DEFAULT_PERIOD_NS;
    struct kap_merged_list merged = { .list_key = "changes", .time_key = "time", .identity_keys = same };
    if (!kap_merged_list_read_page(rq, (struct kap_page_limits){ DEFAULT_ROWS, MAX_ROWS, MAX_ROWS }, &merged) ||
        !kap_query_time(rq, "from", &from_ns))
        return;
    struct listing l = { .user = kap_request_query(rq, "user"),
                         .kind = kap_request_query(rq, "kind"),
                         .id = kap_request_query(rq, "id"),
                         .list = json_array(),
                         .max_listed = merged.offset + merged.limit };
    struct kap_journal *journal = api->audit ? kap_audit_journal(api->audit) : NULL;
    if (journal)
        kap_journal_read_newest(&journal, 1, from_ns, collect_record, &l);
    json_auto_t *response = json_pack("{s:o, s:I}", "changes", l.list, "total", (json_int_t)l.n);
    kap_merged_list_merge_page(api, rq, &merged, response);
    kap_reply_tree(rq, response);
}

/* Handles POST /audit, with which another member adds a record. The route exists because it is part of the published
 * API; members exchange their records through cluster/records instead. */
static void add_record(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str body = kap_request_body(rq);
    int64_t time_ns;
    json_auto_t *o = json_loadb(body.n ? body.p : "", body.n, 0, NULL);
    if (!kap_request_is_from_member(rq)) {
        kap_reply_error(rq, 403, "only members of the cluster add to the audit");
    } else if (kap_time_parse_rfc3339(kap_str(json_string_value(json_object_get(o, "time"))), &time_ns, NULL) !=
               KAP_OK) {
        kap_reply_error(rq, 400, "a record of the audit has a time");
    } else {
        kap_records_receive(api->records, KAP_RECORDS_AUDIT, time_ns, body);
        kap_reply(rq, 204);
    }
}

/* Only admins may use these routes, because a difference may show what only they may see. */
const struct kap_route kap_routes_audit[] = {
    { "GET", "/audit", list_records, KAP_ROUTE_WAITS, 0, "from user kind id offset limit" },
    { "POST", "/audit", add_record, 0, 128 << 10 },
    { 0 },
};
