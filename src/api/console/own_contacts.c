/* The routes below /me/contacts, by which responders change their own phone numbers and mail addresses
 * (oncall/own_contacts.h). The person follows from the login, and is never named in a request. A contact is identified
 * by its position, counted from 1. The routes run in the `http call` pool. */
#include "api/console/own_contacts.h"

#include "api/console/routes.h"
#include "api/v1/edits.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/handlers.h"
#include "config/definitions/sources.h"
#include "config/definitions/users.h"
#include "config/definitions/versions.h"
#include "oncall/own_contacts.h"

enum { BODY_BYTES = 4096 };

struct kap_str kap_api_find_own_person(const struct kap_api *api, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    if (kap_request_get_login(rq)->kind != KAP_LOGIN_TOKEN && kap_request_has_permission(rq, KAP_PERMIT_RESPOND))
        (void)kap_oncall_find_user(api->oncall, kap_request_user(rq), &id);
    return kap_arena_str(kap_request_arena(rq), kap_buf_str(&id));
}

/* The person of a request. */
struct own_person {
    struct kap_str id, key;
    /* The version is read before the definition, so that a change in between is noticed as a conflict. */
    struct kap_definition_version version;
    json_t *definition;
};

/* Reads the person of the request. Returns false if there is none. Otherwise the caller releases the definition. */
static bool read_own_person(const struct kap_api *api, struct kap_request *rq, struct own_person *ret)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    ret->id = kap_api_find_own_person(api, rq);
    if (ret->id.n == 0)
        return false;
    kap_tracked_folder_make_key(kap_tracked_folder_find(KAP_STR("people")), ret->id, &key);
    ret->key = kap_arena_str(kap_request_arena(rq), kap_buf_str(&key));
    ret->version = kap_definitions_get_version(kap_topic_handlers_get_registry(api->handlers), KAP_DEFINITION_ON_CALL,
                                               ret->key);
    ret->definition = kap_oncall_get(api->oncall, KAP_ONCALL_PERSON, ret->id);
    return ret->definition != NULL;
}

/* Handles GET /me/contacts. The response is an empty object if the user has no person. */
static void list_contacts(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    struct own_person own;
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    if (read_own_person(api, rq, &own)) {
        kap_source_get(kap_topic_handlers_get_registry(api->handlers), kap_tracked_folder_find(KAP_STR("people")),
                       own.id, &file);
        kap_json_member_str(&j, "person", own.id);
        kap_json_member_cstr(&j, "version", own.version.text);
        kap_json_member_str(&j, "file", kap_buf_str(&file));
        kap_own_contacts_json(own.definition, &j);
        json_decref(own.definition);
    }
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Stores the change and responds. The whole definition is written back, so even without `if-version` the change depends
 * on the version that was read. */
static void store_change(const struct kap_api *api, struct kap_request *rq, const struct own_person *own, size_t index,
                         const json_t *wanted)
{
    const struct kap_version_condition unchanged = { KAP_DEFINITION_ON_CALL, own->key, kap_str(own->version.text) };
    struct kap_error err;
    if ((!wanted && !kap_edit_check_unapplied(api, rq, "people", own->id)) ||
        !kap_edit_begin(api, rq, "people", own->id))
        return;
    kap_version_set_condition(&unchanged);
    const enum kap_status st = kap_own_contacts_change(api->oncall, own->id, own->definition, index, wanted, &err);
    kap_edit_end();
    if (st == KAP_OK)
        kap_reply(rq, 204);
    else if (err.field[0]) /* The context would be about the whole definition, which the user does not see. */
        kap_reply_error(rq, kap_api_http_status(st), "%s", kap_error_get_reason(&err));
    else
        kap_reply_failure(rq, st, &err);
}

static void change_contact(const struct kap_api *api, struct kap_request *rq, size_t index, const json_t *wanted)
{
    struct own_person own;
    if (!read_own_person(api, rq, &own)) {
        kap_reply_error(rq, 403, "this needs the login, and not a token, of a user who has the name of a person");
        return;
    }
    store_change(api, rq, &own, index, wanted);
    json_decref(own.definition);
}

static void change_from_body(const struct kap_api *api, struct kap_request *rq, size_t index)
{
    json_auto_t *wanted = json_loadb(kap_request_body(rq).p, kap_request_body(rq).n, 0, NULL);
    if (json_is_object(wanted))
        change_contact(api, rq, index, wanted);
    else
        kap_reply_error(rq, 400, "the body must be like {\"medium\": \"sms\", \"to\": \"+12025550123\"}");
}

/* Reads the position at the end of the path as an index. Responds with 404 and returns false if it is invalid. */
static bool read_index(struct kap_request *rq, size_t *ret)
{
    const struct kap_str text = kap_request_tail(rq);
    size_t position = 0, n = 0;
    for (; n < text.n && n < 2 && text.p[n] >= '0' && text.p[n] <= '9'; n++)
        position = position * 10 + (size_t)(text.p[n] - '0');
    if (n < text.n || position == 0) {
        kap_reply_error(rq, 404, "a contact is named by its position, as in /me/contacts/1");
        return false;
    }
    *ret = position - 1;
    return true;
}

static void add_contact(void *ctx, struct kap_request *rq)
{
    change_from_body(ctx, rq, KAP_NEW_CONTACT);
}

static void replace_contact(void *ctx, struct kap_request *rq)
{
    size_t index;
    if (read_index(rq, &index))
        change_from_body(ctx, rq, index);
}

static void delete_contact(void *ctx, struct kap_request *rq)
{
    size_t index;
    if (read_index(rq, &index))
        change_contact(ctx, rq, index, NULL);
}

#define FOR_RESPONDERS (KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS)

const struct kap_route kap_routes_own_contacts[] = {
    { "GET", "/me/contacts", list_contacts, KAP_FOR_API, 0 },
    { "POST", "/me/contacts", add_contact, FOR_RESPONDERS, BODY_BYTES, "if-version" },
    { "PUT", "/me/contacts/", replace_contact, FOR_RESPONDERS, BODY_BYTES, "if-version" },
    { "DELETE", "/me/contacts/", delete_contact, FOR_RESPONDERS, BODY_BYTES, "if-version" },
    { 0 },
};
