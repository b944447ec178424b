/* The HTTP routes of the audit (audit.h), which records who changed what. GET /audit lists the records. Each member has
 * its own records and copies of those of the other members. GET /definitions/applied says who has changed a definition
 * since `kapacitor apply` stored it. The context of the routes is a struct kap_api. */
#include "server/audit/audit.h"

#include "api/v1/forwarding/merged_list.h"
#include "api/v1/plan/applied_files.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "cluster/records/records.h"
#include "config/definitions/handlers.h"
#include "config/definitions/versions.h"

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

/* --- Changes since the last apply --- */

/* The applied definitions (config/definitions/sources.h) that have been edited since, and whose editor is not found
 * yet. */
struct edits {
    /* Maps "KIND ID", in the terms of the audit, to {"applied": TIME, "edit": the object in the response}. */
    json_t *open;
    /* The earliest time at which one of them was applied. */
    int64_t from_ns;
};

/* Gives an edit its user and time from a record of the journal. Returns true to continue reading. */
static bool attribute_edit(void *ctx, int64_t time_ns, struct kap_str json)
{
    const struct edits *edits = ctx;
    json_auto_t *o = json_loadb(json.p, json.n, 0, NULL);
    KAP_AUTO_FREE char *key = kap_asprintf("%s %s", kap_json_get_cstr(o, "kind"), kap_json_get_cstr(o, "id"));
    const json_t *open = json_object_get(edits->open, key);
    if (open && time_ns > kap_json_get_int(open, "applied")) {
        json_object_set(json_object_get(open, "edit"), "user", json_object_get(o, "user"));
        json_object_set(json_object_get(open, "edit"), "time", json_object_get(o, "time"));
    }
    json_object_del(edits->open, key);
    return json_object_size(edits->open) > 0;
}

/* Returns what the API shows of an applied record, and adds its definition to `edits` if that has changed since. */
static json_t *describe_applied(struct kap_definitions *registry, const struct kap_tracked_folder *folder,
                                const char *id, const json_t *record, struct edits *edits)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    json_t *shown = json_pack("{s:s, s:s}", "file", kap_json_get_cstr(record, "file"), "owner",
                              kap_json_get_cstr(record, "owner"));
    kap_tracked_folder_make_key(folder, kap_str(id), &key);
    if (kap_str_is(kap_json_get_str(record, "version"),
                   kap_definitions_get_version(registry, folder->kind, kap_buf_str(&key)).text))
        return shown;
    KAP_AUTO_FREE char *subject = kap_asprintf("%s %s", kap_audit_get_kind_name(folder->kind), kap_buf_str(&key).p);
    const json_int_t applied_ns = kap_json_get_int(record, "time");
    json_t *edit = json_object();
    json_object_set_new(shown, "edit", edit);
    json_object_set_new(edits->open, subject, json_pack("{s:I, s:O}", "applied", applied_ns, "edit", edit));
    edits->from_ns = KAP_MIN(edits->from_ns, (int64_t)applied_ns);
    return shown;
}

/* Handles GET /definitions/applied. It has no differences, so users who may only read can call it. */
static void list_applied(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_definitions *registry = kap_topic_handlers_get_registry(api->handlers);
    json_auto_t *all = kap_sources_list_applied(registry), *open = json_object(), *changeable = json_object();
    struct edits edits = { open, INT64_MAX };
    for (const struct kap_tracked_folder *folder = kap_tracked_folders; folder->name; folder++) {
        json_t *records = json_object_get(all, folder->name);
        for (void *it = json_object_iter(records); it; it = json_object_iter_next(records, it))
            json_object_iter_set_new(
                records, it,
                describe_applied(registry, folder, json_object_iter_key(it), json_object_iter_value(it), &edits));
        json_object_set_new(changeable, folder->name, json_boolean(kap_request_may_change_folder(rq, folder)));
    }
    struct kap_journal *journal = api->audit ? kap_audit_journal(api->audit) : NULL;
    if (journal && json_object_size(open))
        kap_journal_read_newest(&journal, 1, edits.from_ns, attribute_edit, &edits);
    json_auto_t *response = json_pack("{s:O, s:O}", "applied", all, "may-change", changeable);
    kap_reply_tree(rq, response);
}

/* Only admins may use the routes at /audit, because a difference may show what only they may see. */
const struct kap_route kap_routes_audit[] = {
    { "GET", "/audit", list_records, KAP_ROUTE_WAITS, 0, "from user kind id offset limit" },
    { "POST", "/audit", add_record, 0, 128 << 10 },
    { "GET", "/definitions/applied", list_applied, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
