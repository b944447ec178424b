/* POST /oncall/shift-changes: covers or swaps shifts (oncall/shift_changes.h), and on request tells the people
 * concerned. The notices are sent at once on the request's thread, so that the user learns who could not be told. The
 * route runs in the `http call` pool. */
#include "oncall/shift_changes.h"

#include "api/console/handlers/handler_test.h"
#include "api/console/routes.h"
#include "api/http/idempotency.h"
#include "api/v1/accounts/access.h"
#include "api/v1/resource.h"
#include "base/daemon/author.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* The most contacts of a person, how many of them are tried for a notice, and the largest request. */
enum { CONTACTS = 16, ATTEMPTS = 2, BODY_BYTES = 8192 };

/* The IDs of a person's contacts, copied so that the notice can be sent after the lookup. */
struct contact_ids {
    struct kap_arena *arena;
    struct kap_str v[CONTACTS];
    size_t n;
};

static void note_contact(void *ctx, struct kap_str contact)
{
    struct contact_ids *ids = ctx;
    if (ids->n < CONTACTS)
        ids->v[ids->n++] = kap_arena_str(ids->arena, contact);
}

/* A notice is not urgent, so it makes no call, opens no incident at a paging service, and respects the hours. */
static bool takes_notices(const struct kap_handler *h, int64_t now_ns)
{
    return !h->disabled && !kap_handler_makes_calls(h) && h->type->deliver != KAP_DELIVER_INCIDENT &&
           kap_handler_is_in_hours(h, now_ns);
}

/* Sends the text to the first contact of the person that accepts it, and returns that contact's ID, or "" if there is
 * none. Contacts with a `match` come last, because people use it to keep a loud contact for severe alerts. */
static struct kap_str tell_person(const struct kap_api *api, struct kap_str person, struct kap_str text,
                                  struct kap_arena *arena)
{
    struct contact_ids ids = { .arena = arena };
    size_t attempts = 0;
    (void)kap_oncall_each_contact(api->oncall, person, note_contact, &ids);
    for (size_t i = 0; i < 2 * ids.n && attempts < ATTEMPTS; i++) {
        const struct kap_str id = ids.v[i % ids.n];
        struct kap_handler *h = kap_topics_find_handler(api->topics, KAP_STR(""), id);
        struct kap_error err;
        const bool is_tried = h && (h->match != NULL) == (i >= ids.n) && takes_notices(h, kap_clock_wall(api->clock));
        const bool is_sent = is_tried && kap_handler_send_notice(api, h, text, &err) == KAP_SENT;
        kap_handler_unref(h);
        if (is_sent)
            return id;
        attempts += is_tried;
    }
    return KAP_STR("");
}

/* Tells the people of the change, and writes the key "told". The text names the user only if that name is an ID, which
 * cannot be markup or a mention. */
static void tell_people(const struct kap_api *api, struct kap_request *rq, const struct kap_shift_change *change,
                        struct kap_json *j)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_add(&text, change->text);
    if (kap_id_valid(kap_request_user(rq)))
        kap_buf_addf(&text, ", set by %.*s", KAP_STR_ARG(kap_request_user(rq)));
    kap_json_member_array(j, "told");
    for (size_t i = 0; i < change->npeople; i++) {
        kap_json_object(j);
        kap_json_member_str(j, "person", change->people[i]);
        kap_json_member_str(j, "contact",
                            tell_person(api, change->people[i], kap_buf_str(&text), kap_request_arena(rq)));
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static void change_shifts(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = json_loadb(kap_request_body(rq).p, kap_request_body(rq).n, 0, NULL);
    const json_t *tell = json_object_get(body, "tell");
    struct kap_shift_change change;
    struct kap_error err;
    struct kap_json j;
    if (!json_is_object(body) || (tell && !json_is_boolean(tell))) {
        kap_reply_error(rq, 400, "the body must be like {\"schedule\": \"db\", \"overrides\": [..], \"tell\": true}");
        return;
    }
    kap_api_set_author(rq, body, "by", false);
    if (kap_json_get_str(body, "by").n > KAP_AUTHOR_BYTES) {
        kap_reply_error(rq, 400, "\"by\" is too long: at most %d bytes", KAP_AUTHOR_BYTES);
        return;
    }
    kap_uuid id;
    (void)kap_request_derive_id(rq, id);
    if (kap_oncall_change_shifts(api->oncall, kap_json_get_str(body, "schedule"), kap_json_get_str(body, "by"), id,
                                 json_object_get(body, "overrides"), kap_request_arena(rq), &change, &err) != KAP_OK) {
        kap_reply_failure(rq, err.status, &err);
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "ids");
    for (size_t i = 0; i < change.nids; i++)
        kap_json_str(&j, change.ids[i]);
    kap_json_array_end(&j);
    kap_json_member_str(&j, "text", change.text);
    if (json_is_true(tell))
        tell_people(api, rq, &change, &j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_shift_changes[] = {
    { "POST", "/oncall/shift-changes", change_shifts,
      KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS | KAP_ROUTE_STRICT, BODY_BYTES, NULL,
      "schedule overrides by tell" },
    { 0 },
};
