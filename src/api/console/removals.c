/* Removes a person in one step. GET /oncall/removals/PERSON lists what depends on the person: schedules, heartbeats,
 * open alerts, logins and tokens. POST does the removal, and responds with the same list. It ends the logins, passes
 * the duties to a successor (oncall/successions.h), and withdraws the person's acknowledgements, so that these alerts
 * page again. The person's links end because the person no longer exists.
 *
 * Each part can be repeated, and the person is deleted last. So a request that has failed midway can be sent again. The
 * routes run in the `http call` pool. */
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/listing/list.h"
#include "alerts/state/topics/routing.h"
#include "api/console/routes.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/handlers.h"
#include "config/definitions/silences.h"
#include "config/definitions/sources.h"
#include "config/definitions/tokens.h"
#include "oncall/own_contacts.h"
#include "oncall/successions.h"

enum { LISTED_ALERTS = 20, BODY_BYTES = 4096 };

struct removal {
    const struct kap_api *api;
    struct kap_arena *arena;
    /* The person's ID, and personal schedule, such as "@ann". */
    struct kap_str id, schedule;
    /* The array of the names under which the person can log in and acknowledge alerts. */
    json_t *user_names;
    /* The response. */
    json_t *report;
    /* The number of the person's open alerts, and of those among them that page only this person. */
    size_t nalerts, npersonal;
};

static json_t *add_list(const struct removal *r, const char *key)
{
    json_object_set_new(r->report, key, json_array());
    return json_object_get(r->report, key);
}

/* --- Finding what depends on the person --- */

/* A name that another person has too is not this person's login. */
static void add_user_name(const struct removal *r, struct kap_str name)
{
    KAP_AUTO_BUF struct kap_buf owner = { 0 };
    if (kap_oncall_find_user(r->api->oncall, name, &owner) && kap_str_eq(kap_buf_str(&owner), r->id) &&
        !kap_str_is(name, KAP_ANONYMOUS))
        json_array_append_new(r->user_names, kap_json_tree_str(name));
}

static bool is_user_name(const struct removal *r, struct kap_str name)
{
    for (size_t i = 0; i < json_array_size(r->user_names); i++)
        if (kap_str_eq(kap_json_text(json_array_get(r->user_names, i)), name))
            return true;
    return false;
}

static void find_user_names(const struct removal *r)
{
    json_auto_t *person = kap_oncall_get(r->api->oncall, KAP_ONCALL_PERSON, r->id);
    const json_t *names = json_object_get(person, "names");
    add_user_name(r, r->id);
    for (size_t i = 0; i < (json_is_string(names) ? 1 : json_array_size(names)); i++) {
        const struct kap_str name = kap_str_trim(
            kap_json_text(json_is_string(names) ? names : json_array_get(names, i)));
        if (!is_user_name(r, name))
            add_user_name(r, name);
    }
}

static size_t list_tokens(const struct removal *r, struct kap_str user, struct kap_token **ret)
{
    return kap_tokens_list(r->api->users, &(struct kap_token_filter){ .user = user }, r->arena, ret);
}

static void report_access(const struct removal *r)
{
    json_t *logins = add_list(r, "logins"), *own = add_list(r, "tokens"), *of_site = add_list(r, "site-tokens");
    for (size_t i = 0; i < json_array_size(r->user_names); i++) {
        const struct kap_str name = kap_json_text(json_array_get(r->user_names, i));
        struct kap_user user;
        struct kap_token *tokens;
        if (kap_users_get(r->api->users, name, r->arena, &user, NULL) == KAP_OK)
            json_array_append_new(logins, kap_json_tree_str(name));
        const size_t n = list_tokens(r, name, &tokens);
        for (size_t k = 0; k < n; k++)
            if (!tokens[k].replaced_ns)
                json_array_append_new(kap_token_is_of_site(&tokens[k]) ? of_site : own,
                                      kap_json_tree_str(tokens[k].name));
    }
}

static bool is_personal_topic(const struct removal *r, struct kap_str topic)
{
    return kap_str_is_nocase(kap_topic_get_schedule(topic), r->schedule.p);
}

static void report_heartbeat(void *ctx, struct kap_str name, struct kap_str topic, bool is_unheard)
{
    const struct removal *r = ctx;
    if (is_personal_topic(r, topic))
        json_array_append_new(json_object_get(r->report, "heartbeats"), kap_json_tree_str(name));
}

struct author_search {
    const struct removal *removal;
    bool is_found;
};

static void note_author(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct author_search *search = ctx;
    search->is_found |= is_user_name(search->removal, s->author);
}

/* Lists an open alert that the person has acknowledged or was handed, or that pages only this person. */
static void report_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct removal *r = ctx;
    struct kap_silences *silences = kap_stored_silences_registry(r->api->silences);
    const int64_t now_ns = kap_clock_wall(r->api->clock);
    struct author_search search = { r };
    bool is_personal = false;
    for (size_t i = 0; i < a->ntopics && !a->ended_ns; i++) {
        const struct kap_str topic = kap_sym_str(a->topics[i]);
        is_personal |= is_personal_topic(r, topic);
        (void)kap_silences_find_ack(silences, topic, a->id, &a->timestamps, now_ns, note_author, &search);
        (void)kap_silences_find_handover(silences, topic, a->id, &a->timestamps, now_ns, note_author, &search);
    }
    r->npersonal += is_personal;
    if ((is_personal || search.is_found) && r->nalerts++ < LISTED_ALERTS)
        json_array_append_new(json_object_get(r->report, "alerts"),
                              kap_json_tree_str(a->message.n ? a->message : a->id));
}

static void report_file(const struct removal *r, const char *folder, struct kap_str id, json_t *files)
{
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    kap_source_get(kap_topic_handlers_get_registry(r->api->handlers), kap_applied_folder_find(kap_str(folder)), id,
                   &file);
    if (file.n)
        json_array_append_new(files, kap_json_tree_str(kap_buf_str(&file)));
}

/* Appends a list such as "schedule db, heartbeat backup" of what would lose pages without a successor. */
static void list_references(const struct removal *r, struct kap_buf *out)
{
    const json_t *schedules = json_object_get(r->report, "schedules"),
                 *former = json_object_get(r->report, "predecessors");
    KAP_AUTO_FREE char *dependents = kap_oncall_list_dependents(r->api->oncall, r->schedule);
    for (size_t i = 0; i < json_array_size(schedules); i++)
        kap_buf_addf(out, "%sschedule %s", out->n ? ", " : "", kap_json_get_cstr(json_array_get(schedules, i), "id"));
    if (dependents)
        kap_buf_addf(out, "%s%s", out->n ? ", " : "", dependents);
    for (size_t i = 0; i < json_array_size(former); i++)
        kap_buf_addf(out, "%sthe succession of %s", out->n ? ", " : "", kap_json_text(json_array_get(former, i)).p);
    if (r->npersonal)
        kap_buf_addf(out, "%s%zu open alert%s", out->n ? ", " : "", r->npersonal, r->npersonal == 1 ? "" : "s");
}

static void removal_done(const struct removal *r)
{
    json_decref(r->user_names);
    json_decref(r->report);
}

/* Finds what depends on the person of the request's path, and appends what needs a successor to `references`. Responds
 * with 404 and returns false if there is no such person. Otherwise the caller calls removal_done(). */
static bool prepare_removal(const struct kap_api *api, struct kap_request *rq, struct removal *r,
                            struct kap_buf *references)
{
    *r = (struct removal){ api, kap_request_arena(rq), kap_request_tail(rq) };
    r->report = kap_oncall_describe_duties(api->oncall, r->id);
    if (!r->report) {
        kap_reply_error(rq, 404, "there is no person \"%.*s\"", KAP_STR_ARG(r->id));
        return false;
    }
    r->schedule = kap_str(kap_arena_printf(r->arena, KAP_PERSONAL_SCHEDULE_PREFIX "%.*s", KAP_STR_ARG(r->id)));
    r->user_names = json_array();
    find_user_names(r);
    report_access(r);
    (void)add_list(r, "heartbeats");
    kap_topics_each_heartbeat(api->topics, report_heartbeat, r);
    (void)add_list(r, "alerts");
    struct kap_listing *listing = kap_listing_new(api->topics);
    kap_listing_each(listing, report_alert, r);
    kap_listing_free(listing);
    json_object_set_new(r->report, "alert-count", json_integer((json_int_t)r->nalerts));
    json_t *files = add_list(r, "files");
    const json_t *schedules = json_object_get(r->report, "schedules");
    report_file(r, "people", r->id, files);
    for (size_t i = 0; i < json_array_size(r->user_names); i++)
        report_file(r, "users", kap_json_text(json_array_get(r->user_names, i)), files);
    for (size_t i = 0; i < json_array_size(schedules); i++)
        report_file(r, "schedules", kap_json_get_str(json_array_get(schedules, i), "id"), files);
    list_references(r, references);
    json_object_set_new(r->report, "needs-successor", json_boolean(references->n));
    json_object_set_new(r->report, "needs-admin",
                        json_boolean(json_array_size(json_object_get(r->report, "logins")) ||
                                     json_array_size(json_object_get(r->report, "tokens"))));
    return true;
}

/* Only admins may see users and their tokens. */
static void reply_report(struct kap_request *rq, const struct removal *r)
{
    static const char *const keys[] = { "logins", "tokens", "site-tokens" };
    for (size_t i = 0; i < KAP_COUNT(keys) && !kap_request_is_admin(rq); i++)
        json_array_clear(json_object_get(r->report, keys[i]));
    kap_reply_indented_tree(rq, r->report);
}

static void show_removal(void *ctx, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf references = { 0 };
    struct removal r;
    if (!prepare_removal(ctx, rq, &r, &references))
        return;
    reply_report(rq, &r);
    removal_done(&r);
}

/* --- Removing --- */

/* Deletes the person's users, which ends their sessions and tokens, and the tokens of single sign-on. */
static enum kap_status end_access(const struct removal *r, struct kap_error *err)
{
    const json_t *logins = json_object_get(r->report, "logins");
    for (size_t i = 0; i < json_array_size(logins); i++)
        KAP_TRY(kap_users_drop(r->api->users, kap_json_text(json_array_get(logins, i)), err));
    for (size_t i = 0; i < json_array_size(r->user_names); i++) {
        struct kap_token *tokens;
        const size_t n = list_tokens(r, kap_json_text(json_array_get(r->user_names, i)), &tokens);
        for (size_t k = 0; k < n; k++) {
            const enum kap_status st = kap_token_is_of_site(&tokens[k])
                                           ? KAP_OK
                                           : kap_tokens_revoke(r->api->users, &tokens[k], err);
            if (st != KAP_OK && st != KAP_ENOTFOUND)
                return st;
        }
    }
    return KAP_OK;
}

struct acknowledgement_search {
    const struct removal *removal;
    json_t *ids;
};

static void note_acknowledgement(void *ctx, const struct kap_silence *s)
{
    const struct acknowledgement_search *search = ctx;
    if (s->is_acknowledgement && is_user_name(search->removal, s->author))
        json_array_append_new(search->ids, kap_json_tree_str(s->id));
}

static enum kap_status withdraw_acknowledgements(const struct removal *r, struct kap_error *err)
{
    json_auto_t *ids = json_array();
    kap_silences_each(kap_stored_silences_registry(r->api->silences), note_acknowledgement,
                      &(struct acknowledgement_search){ r, ids });
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const enum kap_status st = kap_stored_silences_drop(r->api->silences, kap_json_text(json_array_get(ids, i)),
                                                            err);
        if (st != KAP_OK && st != KAP_ENOTFOUND)
            return st;
    }
    return KAP_OK;
}

/* The logins come first, because only their deletion can be refused, if it would leave no admin. The acknowledgements
 * end after the duties have been passed on, so that their alerts page the successor and not the person who leaves. */
static enum kap_status remove_person(const struct removal *r, struct kap_str successor, struct kap_error *err)
{
    KAP_TRY(end_access(r, err));
    KAP_TRY(kap_oncall_pass_duties(r->api->oncall, r->id, successor, err));
    KAP_TRY(withdraw_acknowledgements(r, err));
    return kap_oncall_drop(r->api->oncall, KAP_ONCALL_PERSON, r->id, err);
}

static void handle_removal(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    KAP_AUTO_BUF struct kap_buf references = { 0 };
    json_auto_t *body = json_loadb(kap_request_body(rq).p, kap_request_body(rq).n, 0, NULL);
    const json_t *given = json_object_get(body, "successor");
    const struct kap_str successor = kap_json_text(given);
    json_auto_t *people = kap_oncall_list_ids(api->oncall, KAP_ONCALL_PERSON);
    struct kap_error err;
    struct removal r;
    if (!prepare_removal(api, rq, &r, &references))
        return;
    if (!json_is_object(body) || (given && !json_is_string(given)))
        kap_reply_error(rq, 400, "the body must be like {\"successor\": \"ben\"}, or {}");
    else if (successor.n && (!json_object_getn(people, successor.p, successor.n) || kap_str_eq(successor, r.id)))
        kap_reply_error(rq, 400, "the successor must be the ID of another person, not \"%.*s\"",
                        KAP_STR_ARG(successor));
    else if (json_is_true(json_object_get(r.report, "needs-admin")) && !kap_request_is_admin(rq))
        kap_reply_error(rq, 403, "%.*s has a login or tokens, which only an admin can end", KAP_STR_ARG(r.id));
    else if (references.n && successor.n == 0)
        kap_reply_error(rq, 409, "%.*s cannot be removed while named by %s: name a successor", KAP_STR_ARG(r.id),
                        references.p);
    else if (remove_person(&r, successor, &err) != KAP_OK)
        kap_reply_error(rq, err.status == KAP_ESTATE ? 409 : kap_api_http_status(err.status), "%s", err.msg);
    else
        reply_report(rq, &r);
    removal_done(&r);
}

const struct kap_route kap_routes_removals[] = {
    { "GET", "/oncall/removals/", show_removal, KAP_FOR_API, 0 },
    { "POST", "/oncall/removals/", handle_removal, KAP_FOR_API | KAP_ROUTE_WAITS | KAP_ROUTE_STRICT, BODY_BYTES, NULL,
      "successor" },
    { 0 },
};
