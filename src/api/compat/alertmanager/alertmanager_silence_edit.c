/* Implements POST /api/v2/silences and DELETE /api/v2/silence/ID, which create, change and end our silences by
 * Alertmanager's rules. The request is translated into our own JSON format (alerts/silences/silence.h). Deleting a
 * silence normally only makes it expire, and it is then listed for another day. A change that Alertmanager would not
 * make in place ends the old silence, and creates one with a new ID. */
#include "api/compat/alertmanager/alertmanager_silences.h"

#include "api/v1/accounts/access.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"
#include "api/compat/routes.h"
#include "api/http/idempotency.h"

#include <jansson.h>

/* --- The existing silence --- */

/* A copy of the stored silence that a request names. */
struct existing_silence {
    struct kap_str id;
    /* The silence in our JSON format, or NULL if there is none with this ID. */
    json_t *json;
    int64_t starts_ns;
    enum kap_silence_state state;
    /* The silence lists single alerts, as an acknowledgement does. */
    bool lists_alerts;
    /* Its conditions as JSON text in Alertmanager's format, for comparison. */
    struct kap_buf matchers;
    int64_t now_ns;
};

static void write_matchers(const struct kap_silence *s, struct kap_buf *out)
{
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_silence_matchers_json(s, &j);
}

/* Copies `s` into the struct existing_silence if it has the ID that is looked for. */
static void copy_if_named(void *ctx, const struct kap_silence *s)
{
    struct existing_silence *k = ctx;
    struct kap_json_tree tree;
    struct kap_json j;
    if (!kap_str_eq(s->id, k->id))
        return;
    kap_json_tree_init(&j, &tree);
    kap_silence_json(s, &j);
    k->json = kap_json_tree_done(&j);
    k->starts_ns = kap_silence_start(s);
    k->state = kap_silence_state(s, k->now_ns);
    k->lists_alerts = s->nalerts > 0;
    write_matchers(s, &k->matchers);
}

static struct existing_silence find_silence(const struct kap_api *api, struct kap_str id, int64_t now_ns)
{
    struct existing_silence k = { .id = id, .now_ns = now_ns };
    if (id.n)
        kap_silences_each(kap_stored_silences_registry(api->silences), copy_if_named, &k);
    return k;
}

static void existing_silence_done(struct existing_silence *k)
{
    json_decref(k->json);
    kap_buf_done(&k->matchers);
}

/* Ends a silence by making it expire now. A silence of single alerts, such as an acknowledgement, is deleted instead,
 * because the recovery of an alert shows who had acknowledged it. */
static enum kap_status end_silence(const struct kap_api *api, struct existing_silence *k, struct kap_error *err)
{
    struct kap_silence s;
    if (k->lists_alerts)
        return kap_stored_silences_drop(api->silences, k->id, err);
    kap_json_set_time(k->json, "expires", k->now_ns);
    if (k->starts_ns > k->now_ns)
        kap_json_set_time(k->json, "starts", k->now_ns);
    KAP_TRY(kap_silence_read(k->json, k->now_ns, &s, err));
    return kap_stored_silences_put(api->silences, &s, k->now_ns, err);
}

/* --- Validating the request --- */

enum { NO_JSON = 400, REQUIRED = 602, TOO_FEW = 612 }; /* Error codes of go-openapi, Alertmanager's framework. */

/* Returns the error message for the first required member that `given` lacks, and sets `*code`. Returns NULL if none is
 * missing. The order of the checks is that of Alertmanager. */
static const char *find_missing_member(const json_t *given, struct kap_arena *arena, int *code)
{
    static const char *const members[] = { "comment", "createdBy", "endsAt", "matchers", "startsAt" };
    static const char *const of_matchers[] = { "isRegex", "name", "value" };
    const json_t *matchers = json_object_get(given, "matchers");
    *code = REQUIRED;
    for (size_t i = 0; i < KAP_COUNT(members); i++)
        if (!json_object_get(given, members[i]))
            return kap_arena_printf(arena, "%s in body is required", members[i]);
    if (json_is_array(matchers) && json_array_size(matchers) == 0) {
        *code = TOO_FEW;
        return "matchers in body should have at least 1 items";
    }
    for (size_t i = 0; i < json_array_size(matchers); i++)
        for (size_t k = 0; k < KAP_COUNT(of_matchers); k++)
            if (!json_object_get(json_array_get(matchers, i), of_matchers[k]))
                return kap_arena_printf(arena, "matchers.%zu.%s in body is required", i, of_matchers[k]);
    return NULL;
}

/* Go ignores the case of a member's name, so a client may write "Matchers". */
static void normalize_member_names(json_t *silence)
{
    static const char *const names[] = { "id", "matchers", "startsAt", "endsAt", "createdBy", "comment" };
    static const char *const matcher_names[] = { "name", "value", "isRegex", "isEqual" };
    kap_json_name_members(silence, names, KAP_COUNT(names));
    const json_t *matchers = json_object_get(silence, "matchers");
    for (size_t i = 0; i < json_array_size(matchers); i++)
        kap_json_name_members(json_array_get(matchers, i), matcher_names, KAP_COUNT(matcher_names));
}

/* Parses and validates the body of the request, and returns a new reference to it. Returns NULL after responding with
 * an error. */
static json_t *read_body(struct kap_request *rq)
{
    int code = REQUIRED;
    const struct kap_str body = kap_request_body(rq);
    KAP_AUTO_BUF struct kap_buf problem = { 0 };
    json_t *given = json_loadb(body.p, body.n, 0, NULL);
    normalize_member_names(given);
    const char *missing = body.n ? find_missing_member(given, kap_request_arena(rq), &code)
                                 : "silence in body is required";
    if (json_is_object(given) && !missing)
        return given;
    if (json_is_object(given) || body.n == 0) {
        kap_alertmanager_refuse_invalid(rq, 422, code, missing);
    } else {
        kap_buf_adds(&problem, "invalid json: ");
        if (given)
            kap_buf_adds(&problem, "a silence is an object");
        else
            kap_json_describe_error(body, &problem);
        kap_alertmanager_refuse_invalid(rq, 400, NO_JSON, problem.p);
    }
    json_decref(given);
    return NULL;
}

/* Maps the member names of Alertmanager's silences to ours. */
static const struct {
    const char *theirs, *ours;
} members[] = {
    { "comment", "comment" }, { "createdBy", "author" },  { "startsAt", "starts" },
    { "endsAt", "expires" },  { "matchers", "matchers" },
};

/* Returns a new object with the members of an Alertmanager silence under our names. */
static json_t *translate_silence(const json_t *given)
{
    json_t *silence = json_object();
    for (size_t i = 0; i < KAP_COUNT(members); i++)
        json_object_set(silence, members[i].ours, json_object_get(given, members[i].theirs));
    kap_alertmanager_complete_time(silence, "starts");
    kap_alertmanager_complete_time(silence, "expires");
    return silence;
}

/* --- Creating and changing --- */

static enum kap_status check_times(const struct kap_silence *s, int64_t now_ns, struct kap_error *err)
{
    if (s->starts_ns >= s->expires_ns)
        return kap_fail(err, KAP_EINVAL, "Failed to create silence: start time must be before end time");
    if (s->expires_ns < now_ns)
        return kap_fail(err, KAP_EINVAL, "Failed to create silence: end time can't be in the past");
    return KAP_OK;
}

/* Returns true if the existing silence can be changed into `s` and keep its ID. It must not have expired, and the
 * matchers must be the same. An active silence must keep its start, to the second, and a pending one must not start in
 * the past. */
static bool can_update_in_place(const struct existing_silence *k, const struct kap_silence *s)
{
    KAP_AUTO_BUF struct kap_buf matchers = { 0 };
    write_matchers(s, &matchers);
    if (k->state == KAP_SILENCE_EXPIRED || !kap_str_eq(kap_buf_str(&matchers), kap_buf_str(&k->matchers)))
        return false;
    return k->state == KAP_SILENCE_PENDING ? s->starts_ns >= k->now_ns : s->starts_ns / KAP_S == k->starts_ns / KAP_S;
}

/* Copies the comment, the author and the times from `given` into the existing silence. What Alertmanager cannot
 * express, such as patterns and time windows, stays as it is. */
static void update_in_place(struct existing_silence *k, const json_t *given)
{
    static const char *const changes[] = { "comment", "author", "expires" };
    for (size_t i = 0; i < KAP_COUNT(changes); i++)
        json_object_set(k->json, changes[i], json_object_get(given, changes[i]));
    kap_json_set_time(k->json, "starts", k->starts_ns);
    if (k->state == KAP_SILENCE_PENDING)
        json_object_set(k->json, "starts", json_object_get(given, "starts"));
    kap_json_set_time(k->json, "created", k->now_ns); /* The API shows this time as updatedAt. */
}

/* Stores the silence `given`, which is in our format. It updates the existing silence `k` if possible, and otherwise
 * ends that and creates a new one. Sets `*id` to the resulting ID. */
static enum kap_status store_silence(const struct kap_api *api, struct existing_silence *k, json_t *given,
                                     struct kap_arena *arena, struct kap_str *id, struct kap_error *err)
{
    struct kap_silence s;
    KAP_TRY(kap_silence_make(given, k->now_ns, &s, err));
    enum kap_status st = check_times(&s, k->now_ns, err);
    const bool begins_now = s.starts_ns < k->now_ns, is_update = st == KAP_OK && k->json && can_update_in_place(k, &s);
    kap_silence_done(&s);
    KAP_TRY(st);
    if (is_update)
        update_in_place(k, given);
    else if (k->json && k->state != KAP_SILENCE_EXPIRED)
        KAP_TRY(end_silence(api, k, err));
    if (!is_update && begins_now)
        kap_json_set_time(given, "starts", k->now_ns);
    KAP_TRY(kap_silence_make(is_update ? k->json : given, k->now_ns, &s, err));
    *id = kap_arena_str(arena, s.id);
    return kap_stored_silences_put(api->silences, &s, k->now_ns, err);
}

static void create_silence(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    struct kap_json j;
    json_t *posted = read_body(rq);
    if (!posted)
        return;
    const json_t *replaced = json_object_get(posted, "id");
    struct kap_str id = kap_strn(json_string_value(replaced), json_string_length(replaced));
    struct existing_silence k = find_silence(api, id, kap_clock_wall(api->clock));
    json_t *given = translate_silence(posted);
    kap_request_set_derived_id(rq, given);
    kap_api_set_author(rq, given, "author", kap_str_is(kap_json_get_str(k.json, "kind"), "on-it"));
    if (id.n && !k.json) {
        kap_alertmanager_refuse(rq, 404, "silence not found");
    } else if (store_silence(api, &k, given, kap_request_arena(rq), &id, &err) != KAP_OK) {
        kap_alertmanager_refuse(rq, kap_api_http_status(err.status), err.msg);
    } else {
        kap_reply_json(rq, &j);
        kap_json_object(&j);
        kap_json_member_str(&j, "silenceID", id);
        kap_json_object_end(&j);
        kap_reply_body(rq, 200, NULL);
    }
    json_decref(given);
    json_decref(posted);
    existing_silence_done(&k);
}

static void delete_silence(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    struct existing_silence k = find_silence(api, kap_request_tail(rq), kap_clock_wall(api->clock));
    if (!k.json)
        kap_alertmanager_refuse(rq, 404, "silence not found");
    else if (k.state == KAP_SILENCE_EXPIRED || end_silence(api, &k, &err) == KAP_OK)
        kap_reply(rq, 200);
    else
        kap_alertmanager_refuse(rq, kap_api_http_status(err.status), err.msg);
    existing_silence_done(&k);
}

const struct kap_route kap_routes_alertmanager_silence_edit[] = {
    { "POST", "//api/v2/silences", create_silence, KAP_FOR_API | KAP_FOR_RESPONDERS, 0 },
    { "DELETE", "//api/v2/silence/", delete_silence, KAP_FOR_API | KAP_FOR_RESPONDERS, 0 },
    { 0 },
};
