/* The routes that change shifts (oncall/shift_changes.h), and on request tell the people concerned. POST
 * /oncall/shift-changes covers or swaps shifts, POST /oncall/covers covers an absence, and DELETE /oncall/overrides/ID
 * ends a cover. The notices are sent at once on the request's thread, so that the user learns who could not be told.
 * The routes run in the `http call` pool. */
#include "oncall/shift_changes.h"

#include "api/console/routes.h"
#include "api/console/shift_notices.h"
#include "api/http/idempotency.h"
#include "api/v1/accounts/access.h"
#include "api/v1/path_segments.h"
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"
#include "base/daemon/author.h"
#include "base/data/binary.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

enum { BODY_BYTES = 8192 };

static void add_texts(struct kap_buf *out, const struct kap_str *texts, size_t n)
{
    kap_add_u64(out, n);
    for (size_t i = 0; i < n; i++)
        kap_add_str(out, texts[i]);
}

/* Reads what add_texts() has written, and returns the number of texts. They point into the input. */
static size_t get_texts(struct kap_reader *r, struct kap_str *ret, size_t max)
{
    const uint64_t n = kap_get_u64(r, "count");
    if (n > max)
        kap_reader_fail(r, "count");
    for (size_t i = 0; i < n && !r->bad; i++)
        ret[i] = kap_get_bytes(r, "text");
    return r->bad ? 0 : (size_t)n;
}

/* Records a stored change as the request's intent, before its people are told. A repetition could not describe it
 * again, because the shifts are no longer what they were. */
static void record_change(const struct kap_request *rq, const struct kap_shift_change *change)
{
    KAP_AUTO_BUF struct kap_buf intent = { 0 };
    add_texts(&intent, change->ids, change->nids);
    add_texts(&intent, change->people, change->npeople);
    kap_add_str(&intent, change->text);
    kap_api_record_intent(rq, kap_buf_str(&intent));
}

/* Returns whether an earlier attempt has stored the change, so that it only remains to tell its people. */
static bool find_earlier_change(const struct kap_request *rq, struct kap_shift_change *ret)
{
    struct kap_reader r = { .in = kap_api_get_earlier_intent(rq) };
    ret->nids = get_texts(&r, ret->ids, KAP_COUNT(ret->ids));
    ret->npeople = get_texts(&r, ret->people, KAP_COUNT(ret->people));
    ret->text = kap_get_bytes(&r, "text");
    return !r.bad;
}

/* Tells the people of the change, and writes the key "told". The text names the user only if that name is an ID, which
 * cannot be markup or a mention. */
static void tell_people(const struct kap_api *api, struct kap_request *rq, const struct kap_shift_change *change,
                        struct kap_json *j)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    record_change(rq, change);
    kap_buf_add(&text, change->text);
    if (kap_id_valid(kap_request_user(rq)))
        kap_buf_addf(&text, ", set by %.*s", KAP_STR_ARG(kap_request_user(rq)));
    kap_json_member_array(j, "told");
    for (size_t i = 0; i < change->npeople; i++) {
        kap_json_object(j);
        kap_json_member_str(j, "person", change->people[i]);
        kap_json_member_str(j, "contact",
                            kap_notices_tell_person(api, change->people[i], kap_buf_str(&text),
                                                    kap_api_get_arrival_ns(api, rq) + (int64_t)i,
                                                    kap_request_arena(rq)));
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static void reply_change(const struct kap_api *api, struct kap_request *rq, const struct kap_shift_change *change,
                         bool tells)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "ids");
    for (size_t i = 0; i < change->nids; i++)
        kap_json_str(&j, change->ids[i]);
    kap_json_array_end(&j);
    kap_json_member_str(&j, "text", change->text);
    if (tells)
        tell_people(api, rq, change, &j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Returns the request's JSON object with its author under "by", which the caller owns. Responds with 400 and returns
 * NULL if it is invalid. `example` shows its members. */
static json_t *read_body(struct kap_request *rq, const char *example)
{
    json_auto_t *body = json_loadb(kap_request_body(rq).p, kap_request_body(rq).n, 0, NULL);
    const json_t *tell = json_object_get(body, "tell");
    if (!json_is_object(body) || (tell && !json_is_boolean(tell))) {
        kap_reply_error(rq, 400, "the body must be like {%s, \"tell\": true}", example);
        return NULL;
    }
    kap_api_set_author(rq, body, "by", false);
    if (kap_json_get_str(body, "by").n > KAP_AUTHOR_BYTES) {
        kap_reply_error(rq, 400, "\"by\" is too long: at most %d bytes", KAP_AUTHOR_BYTES);
        return NULL;
    }
    return json_incref(body);
}

static void change_shifts(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = read_body(rq, "\"schedule\": \"db\", \"overrides\": [..]");
    struct kap_shift_change change;
    struct kap_error err;
    kap_uuid id;
    if (!body)
        return;
    (void)kap_request_derive_id(rq, id);
    if (find_earlier_change(rq, &change) ||
        kap_oncall_change_shifts(api->oncall, kap_json_get_str(body, "schedule"), kap_json_get_str(body, "by"), id,
                                 json_object_get(body, "overrides"), kap_request_arena(rq), &change, &err) == KAP_OK)
        reply_change(api, rq, &change, json_is_true(json_object_get(body, "tell")));
    else
        kap_reply_failure(rq, err.status, &err);
}

/* A repetition of the request needs no derived IDs, because it finds no open shift. */
static void cover_absence(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = read_body(rq, "\"absence\": ID, \"person\": \"ben\"");
    struct kap_shift_change change;
    struct kap_error err;
    if (!body)
        return;
    if (find_earlier_change(rq, &change) ||
        kap_oncall_cover_absence(api->oncall, kap_json_get_str(body, "absence"), kap_json_get_str(body, "person"),
                                 kap_json_get_str(body, "by"), kap_request_arena(rq), &change, &err) == KAP_OK)
        reply_change(api, rq, &change, json_is_true(json_object_get(body, "tell")));
    else
        kap_reply_failure(rq, err.status, &err);
}

static void end_override(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_str raw = kap_path_get_raw_tail(rq);
    struct kap_shift_change change;
    struct kap_error err;
    bool tells = false;
    if (!kap_query_word(rq, "tell", "false", "true", &tells))
        return;
    if (!find_earlier_change(rq, &change) && kap_oncall_end_override(api->oncall, kap_path_cut_segment(rq, &raw, NULL),
                                                                     kap_request_arena(rq), &change, &err) != KAP_OK)
        kap_reply_failure(rq, err.status, &err);
    else if (tells)
        reply_change(api, rq, &change, true);
    else
        kap_reply(rq, 204);
}

#define FOR_RESPONDERS (KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS)

const struct kap_route kap_routes_shift_changes[] = {
    { "POST", "/oncall/shift-changes", change_shifts, FOR_RESPONDERS | KAP_ROUTE_STRICT, BODY_BYTES, NULL,
      "schedule overrides by tell" },
    { "POST", "/oncall/covers", cover_absence, FOR_RESPONDERS | KAP_ROUTE_STRICT, BODY_BYTES, NULL,
      "absence person by tell" },
    { "DELETE", "/oncall/overrides/", end_override, FOR_RESPONDERS, 0, "tell" },
    { 0 },
};
