/* The routes below /oncall, which show who is on call and manage the kinds of definitions behind that
 * (oncall/oncall.h):
 *
 * - /oncall/people: people with their *contacts*, which are the handlers that reach them.
 * - /oncall/schedules: who is on call when. A schedule also has ID/shifts, and ID.ics for calendar programs.
 * - /oncall/overrides: temporary replacements in a schedule.
 * - /oncall/absences: times in which a person is away. ID/shifts has the shifts that one leaves open.
 * - /oncall/successions: who gets the pages of removed people.
 *
 * POST /oncall/test/PERSON sends a test message to each contact of a person. The routes run in the `http call` pool. */
#include "config/definitions/users.h"
#include "oncall/oncall.h"

#include "alerts/handlers/handlers.h"
#include "alerts/handlers/phone/twilio.h"
#include "api/v1/accounts/access.h"
#include "api/v1/edits.h"
#include "api/v1/validation.h"
#include "base/daemon/author.h"
#include "oncall/read.h"
#include "oncall/calendars/calendar_source.h"
#include "oncall/schedule.h"
#include "oncall/shift_changes.h"
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"
#include "api/v1/path_segments.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "api/console/handlers/handler_test.h"
#include "api/console/own_contacts.h"
#include "api/console/routes.h"
#include "api/http/idempotency.h"

/* The path segment of each kind of definition, indexed by enum kap_oncall_kind. */
static const char *const kind_paths[KAP_ONCALL_KINDS] = { "people", "schedules", "overrides", "absences",
                                                          "successions" };

/* Returns whether definitions of this kind come from files, and so have versions and validation. */
static bool has_files(enum kap_oncall_kind kind)
{
    return kind == KAP_ONCALL_PERSON || kind == KAP_ONCALL_SCHEDULE;
}

/* Handles GET /oncall. */
static void show_overview(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_oncall_json(api->oncall, &j);
    kap_reply_body(rq, 200, NULL);
}

/* Splits the path /oncall/KIND/ID/REST; "/oncall/people/ann" gives the kind for people and the ID "ann". Missing parts
 * are empty. Responds with 404 and returns false for an unknown kind. */
static bool parse_path(struct kap_request *rq, enum kap_oncall_kind *kind, struct kap_str *id, struct kap_str *rest)
{
    struct kap_str raw = kap_path_get_raw_tail(rq);
    const struct kap_str segment = kap_path_cut_segment(rq, &raw, NULL);
    *id = kap_path_cut_segment(rq, &raw, NULL);
    *rest = kap_path_unescape(rq, raw);
    for (int k = 0; k < KAP_ONCALL_KINDS; k++)
        if (kap_str_is(segment, kind_paths[k])) {
            *kind = (enum kap_oncall_kind)k;
            return true;
        }
    kap_reply_error(rq, 404, "/oncall has people, schedules, overrides, absences and successions, not \"%.*s\"",
                    KAP_STR_ARG(segment));
    return false;
}

/* Empties the options of contacts and hides the address of a calendar, for users who may only read. Options may contain
 * the keys of services, and the address of a calendar is often its only protection. */
static void hide_secrets(json_t *definition)
{
    KAP_AUTO_BUF struct kap_buf shown = { 0 };
    const json_t *calendar = json_object_get(definition, "calendar");
    json_t *contact;
    size_t i;
    json_array_foreach(json_object_get(definition, "contacts"), i, contact)
        json_object_set_new(contact, "options", json_object());
    if (!calendar || json_is_null(calendar))
        return;
    kap_calendar_source_hide(kap_on_call_get_text(calendar), &shown);
    json_object_set_new(definition, "calendar", json_stringn(shown.p, shown.n));
}

static void show_definition(const struct kap_api *api, struct kap_request *rq, enum kap_oncall_kind kind,
                            struct kap_str id)
{
    json_t *json = kap_oncall_get(api->oncall, kind, id);
    if (!json) {
        kap_reply_error(rq, 404, "there is no \"%.*s\" in /oncall/%s", KAP_STR_ARG(id), kind_paths[kind]);
        return;
    }
    if (kap_request_is_reader(rq))
        hide_secrets(json);
    kap_reply_indented_tree(rq, json);
    json_decref(json);
}

/* Responds with the shifts of a schedule between "from" and "to", which default to now and 14 days after "from". */
static void show_shifts(const struct kap_api *api, struct kap_request *rq, struct kap_str schedule)
{
    const int64_t day_ns = 24 * KAP_HOUR, max_range_ns = 366 * day_ns;
    int64_t from_ns, to_ns;
    struct kap_error err;
    struct kap_json j;
    if (!kap_query_range(api, rq, &from_ns, &to_ns))
        return;
    if (!kap_request_has_query(rq, "from"))
        from_ns = kap_clock_wall(api->clock);
    if (!kap_request_has_query(rq, "to"))
        to_ns = from_ns + 14 * day_ns;
    if (to_ns > from_ns && (uint64_t)to_ns - (uint64_t)from_ns > (uint64_t)max_range_ns) {
        kap_reply_error(rq, 400, "from and to may be a year apart at most");
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    const enum kap_status st = kap_oncall_shifts_json(api->oncall, schedule, from_ns, to_ns, &j, &err);
    kap_json_object_end(&j);
    if (st == KAP_OK)
        kap_reply_body(rq, 200, NULL);
    else
        kap_reply_failure(rq, st, &err);
}

static void show_calendar(const struct kap_api *api, struct kap_request *rq, struct kap_str schedule)
{
    struct kap_error err;
    if (kap_oncall_write_feed(api->oncall, schedule, kap_request_out(rq), &err) == KAP_OK)
        kap_reply_body(rq, 200, "text/calendar; charset=utf-8");
    else
        kap_reply_failure(rq, err.status, &err);
}

static void show_open_shifts(const struct kap_api *api, struct kap_request *rq, struct kap_str absence)
{
    json_auto_t *response = json_pack("{s:[]}", "shifts");
    struct kap_error err;
    if (kap_oncall_list_open_shifts(api->oncall, absence, json_object_get(response, "shifts"), &err) == KAP_OK)
        kap_reply_indented_tree(rq, response);
    else
        kap_reply_failure(rq, err.status, &err);
}

/* Handles GET /oncall/KIND/ID, with the special paths of a schedule and an absence. */
static void show_resource(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str ics = KAP_STR(".ics");
    enum kap_oncall_kind kind;
    struct kap_str id, rest;
    if (!parse_path(rq, &kind, &id, &rest))
        return;
    if (kind == KAP_ONCALL_SCHEDULE && kap_str_is(rest, "shifts")) {
        show_shifts(api, rq, id);
    } else if (kind == KAP_ONCALL_ABSENCE && kap_str_is(rest, "shifts")) {
        show_open_shifts(api, rq, id);
    } else if (kind == KAP_ONCALL_SCHEDULE && kap_str_has_suffix(id, ics)) {
        show_calendar(api, rq, kap_strn(id.p, id.n - ics.n));
    } else {
        show_definition(api, rq, kind, id);
    }
}

/* Begins a change under the request's `if-version` (edits.h). */
static bool begin_edit(const struct kap_api *api, struct kap_request *rq, enum kap_oncall_kind kind, struct kap_str id)
{
    return !has_files(kind) || kap_edit_begin(api, rq, kind_paths[kind], id);
}

/* Stores a definition, and responds with its ID. The response also has the findings of validation for a person or a
 * schedule, and the problems of a schedule. */
static void store_definition(const struct kap_api *api, struct kap_request *rq, enum kap_oncall_kind kind, json_t *json)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    struct kap_error err;
    struct kap_json j;
    kap_on_call_normalize_keys(json); /* The key "by" may be written in any case. */
    if (kind == KAP_ONCALL_OVERRIDE || kind == KAP_ONCALL_ABSENCE)
        kap_api_set_author(rq, json, "by", false);
    if (kap_json_get_str(json, "by").n > KAP_AUTHOR_BYTES) {
        kap_reply_error(rq, 400, "\"by\" is too long: at most %d bytes", KAP_AUTHOR_BYTES);
        return;
    }
    const json_t *name = json_object_get(json, kind == KAP_ONCALL_PERSON ? "person" : "schedule");
    if (!begin_edit(api, rq, kind, kap_json_text(name ? name : json_object_get(json, "id"))))
        return;
    const enum kap_status st = kap_oncall_put(api->oncall, kind, json, kap_api_get_access(api, rq), &id, &err);
    kap_edit_end();
    if (st != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    if (has_files(kind))
        kap_reply_validation(api, rq, kind_paths[kind], kap_buf_str(&id), json_incref(json));
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_str(&j, "id", kap_buf_str(&id));
    if (kind == KAP_ONCALL_SCHEDULE)
        kap_oncall_problems_json(api->oncall, kap_buf_str(&id), &j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

static void define_from_body(void *ctx, struct kap_request *rq, enum kap_oncall_kind kind)
{
    const struct kap_str body = kap_request_body(rq);
    struct kap_error err;
    json_t *json;
    if (kap_json_read(body, &json, &err) != KAP_OK) {
        kap_reply_error(rq, 400, "invalid json: %s", err.msg);
        return;
    }
    if (kind == KAP_ONCALL_OVERRIDE || kind == KAP_ONCALL_ABSENCE)
        kap_request_set_derived_id(rq, json);
    store_definition(ctx, rq, kind, json);
    json_decref(json);
}

static void delete_definition(const struct kap_api *api, struct kap_request *rq, enum kap_oncall_kind kind,
                              struct kap_str id)
{
    struct kap_error err;
    bool is_forced = false;
    if (kind == KAP_ONCALL_PERSON && !kap_query_word(rq, "force", "false", "true", &is_forced))
        return;
    if (kind == KAP_ONCALL_PERSON && !is_forced && kap_oncall_check_removal(api->oncall, id, &err) != KAP_OK) {
        kap_reply_error(rq, 409, "%s", err.msg);
        return;
    }
    KAP_AUTO_FREE char *references = kind == KAP_ONCALL_PERSON     ? kap_oncall_list_references(api->oncall, id, true)
                                     : kind == KAP_ONCALL_SCHEDULE ? kap_oncall_list_dependents(api->oncall, id)
                                                                   : NULL;
    if (!begin_edit(api, rq, kind, id))
        return;
    const enum kap_status st = kap_oncall_drop(api->oncall, kind, id, &err);
    kap_edit_end();
    if (st != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    if (references) {
        KAP_AUTO_FREE char *warning = kap_asprintf("nobody is notified in place of %.*s, %s is still named by %.500s",
                                                   KAP_STR_ARG(id), kind == KAP_ONCALL_PERSON ? "who" : "which",
                                                   references);
        kap_reply_header(rq, "X-Kapacitor-Warning", warning);
    }
    kap_reply(rq, 204);
}

/* Handles POST /oncall/KIND. */
static void handle_define(void *ctx, struct kap_request *rq)
{
    enum kap_oncall_kind kind;
    struct kap_str id, rest;
    if (parse_path(rq, &kind, &id, &rest))
        define_from_body(ctx, rq, kind);
}

/* Handles POST /oncall/preview, which says who would be on call with the schedule in the body, and stores nothing. */
static void preview_schedule(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const int64_t four_weeks_ns = 28 * 24 * KAP_HOUR;
    const bool wants_shifts = kap_str_is(kap_request_query(rq, "shifts"), "true");
    struct kap_schedule *proposed = NULL;
    struct kap_error err;
    struct kap_json j;
    json_t *json;
    if (kap_json_read(kap_request_body(rq), &json, &err) != KAP_OK) {
        kap_reply_error(rq, 400, "invalid json: %s", err.msg);
        return;
    }
    kap_on_call_normalize_keys(json);
    const enum kap_status st = kap_schedule_read(json, &proposed, &err);
    json_decref(json);
    if (st != KAP_OK) {
        kap_reply_failure(rq, st, &err);
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_oncall_write_preview(api->oncall, proposed, wants_shifts ? four_weeks_ns : 0, &j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
    kap_schedule_free(proposed);
}

/* Handles DELETE /oncall/KIND/ID. */
static void handle_delete(void *ctx, struct kap_request *rq)
{
    enum kap_oncall_kind kind;
    struct kap_str id, rest;
    if (parse_path(rq, &kind, &id, &rest))
        delete_definition(ctx, rq, kind, id);
}

/* Handles POST /oncall/overrides. Overrides and absences have routes of their own, because responders (users who may
 * only react to alerts) may change them, but not people or schedules. */
static void define_override(void *ctx, struct kap_request *rq)
{
    define_from_body(ctx, rq, KAP_ONCALL_OVERRIDE);
}

static void define_absence(void *ctx, struct kap_request *rq)
{
    define_from_body(ctx, rq, KAP_ONCALL_ABSENCE);
}

static void delete_absence(void *ctx, struct kap_request *rq)
{
    struct kap_str raw = kap_path_get_raw_tail(rq);
    delete_definition(ctx, rq, KAP_ONCALL_ABSENCE, kap_path_cut_segment(rq, &raw, NULL));
}

/* --- Testing the contacts of a person --- */

/* The IDs of a person's contacts, copied so that the messages can be sent after the lookup. */
struct contact_ids {
    struct kap_arena *arena;
    struct kap_str ids[16];
    size_t n;
};

static void note_contact(void *ctx, struct kap_str contact)
{
    struct contact_ids *t = ctx;
    if (t->n < KAP_COUNT(t->ids))
        t->ids[t->n++] = kap_arena_str(t->arena, contact);
}

/* Writes the event ID under which the history will have Twilio's receipts for a test, if Twilio was asked for them. */
static void write_expected_receipts(const struct kap_api *api, const struct kap_handler *h, int64_t time_ns,
                                    struct kap_json *j)
{
    struct kap_handler_env env;
    kap_topics_get_env(api->topics, h->type, &env);
    if (!kap_twilio_has_callbacks(&env))
        return;
    KAP_AUTO_FREE char *id = kap_asprintf(KAP_TWILIO_TEST_ID_FORMAT, (long long)time_ns);
    kap_json_member_cstr(j, "receipts", id);
    kap_json_member_bool(j, "asks-key", kap_handler_makes_calls(h));
}

/* Returns whether users without the permission `api` may test the contact if it is their own. These are the kinds that
 * write to a person, as opposed to those that run a program, write a file, call a URL or open an incident. */
static bool is_personal(const struct kap_handler *h)
{
    return h->type->deliver == KAP_DELIVER_NEWEST && !h->type->uses_host;
}

/* Handles POST /oncall/test/PERSON, and responds with the result for each contact. A contact is a handler without a
 * topic. */
static void test_contacts(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str person = kap_request_tail(rq);
    struct contact_ids t = { .arena = kap_request_arena(rq) };
    const bool is_responder = !kap_request_has_permission(rq, KAP_PERMIT_API);
    struct kap_json j;
    if (!kap_oncall_each_contact(api->oncall, person, note_contact, &t)) {
        kap_reply_error(rq, 404, "there is no person \"%.*s\"", KAP_STR_ARG(person));
        return;
    }
    if (is_responder && !kap_str_eq(person, kap_api_find_own_person(api, rq))) {
        kap_reply_error(rq, 403, "without the permission api, users may only test their own contacts");
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "contacts");
    for (size_t i = 0; i < t.n; i++) {
        struct kap_error err = { 0 };
        struct kap_handler *h = kap_topics_find_handler(api->topics, KAP_STR(""), t.ids[i]);
        if (h && is_responder && !is_personal(h)) {
            kap_handler_unref(h);
            continue;
        }
        const int64_t time_ns = kap_api_get_arrival_ns(api, rq) + (int64_t)i;
        const bool sent = h && kap_handler_send_test(api, h, time_ns, &err) == KAP_SENT;
        kap_json_object(&j);
        kap_json_member_str(&j, "contact", t.ids[i]);
        kap_json_member_bool(&j, "success", sent);
        kap_json_member_cstr(&j, "message", sent ? "" : err.msg);
        if (sent && h->type == &kap_handler_twilio)
            write_expected_receipts(api, h, time_ns, &j);
        kap_handler_unref(h);
        kap_json_object_end(&j);
    }
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_oncall[] = {
    { "GET", "/oncall", show_overview, KAP_FOR_API, 0 },
    { "GET", "/oncall/", show_resource, KAP_FOR_API, 0, "from to" },
    { "POST", "/oncall/test/", test_contacts, KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS, 0 },
    { "POST", "/oncall/preview", preview_schedule, KAP_FOR_API | KAP_FOR_READERS | KAP_ROUTE_NO_AUDIT, 0, "shifts" },
    { "POST", "/oncall/", handle_define, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "if-version" },
    { "DELETE", "/oncall/", handle_delete, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "force if-version" },
    { "POST", "/oncall/overrides", define_override, KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS, 128 << 10 },
    { "POST", "/oncall/absences", define_absence, KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS, 8192 },
    { "DELETE", "/oncall/absences/", delete_absence, KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
