/* /users: creates, lists, shows, changes and deletes the users who can log in to the API. config/definitions/users.h
 * stores them. The routes are for admins. */
#include "api/v1/accounts/users.h"

#include "api/http/authentication/guests.h"
#include "api/v1/accounts/broken_tokens.h"
#include "api/v1/offline/recording.h"
#include "base/memory/mem.h"
#include "cluster/membership/cluster_api.h"
#include "config/definitions/users.h"

static void write_link(struct kap_json *j, const struct kap_user *u)
{
    kap_json_link_to(j, "link", KAP_HTTP_BASE "/users/", u->name);
}

void kap_json_put_permissions(struct kap_json *j, unsigned bits)
{
    const char *names[KAP_PERMISSIONS];
    const bool has_all = (bits & KAP_PERMIT_ALL) == KAP_PERMIT_ALL;
    const size_t n = kap_permission_names(has_all ? bits & (unsigned)~KAP_PERMIT_ALL : bits, names);
    kap_json_array(j);
    if (has_all)
        kap_json_cstr(j, "all");
    for (size_t i = 0; i < n; i++)
        kap_json_cstr(j, names[i]);
    kap_json_array_end(j);
}

/* The names of the JSON fields of a user, with their lengths. */
static const struct kap_str all_fields[] = { { "link", 4 }, { "name", 4 }, { "type", 4 }, { "permissions", 11 } };

/* Writes one field of a struct kap_user. Returns false if there is no such field. */
static bool write_field(struct kap_json *j, const void *entry, struct kap_str field)
{
    const struct kap_user *u = entry;
    if (kap_str_is(field, "link")) {
        write_link(j, u);
        return true;
    }
    if (!kap_str_is(field, "name") && !kap_str_is(field, "type") && !kap_str_is(field, "permissions"))
        return false;
    kap_json_keyn(j, field);
    if (kap_str_is(field, "name"))
        kap_json_str(j, u->name);
    else if (kap_str_is(field, "type"))
        kap_json_cstr(j, u->admin ? "admin" : "normal");
    else
        kap_json_put_permissions(j, u->permissions);
    return true;
}

static void reply_with_user(struct kap_request *rq, const struct kap_user *u)
{
    kap_reply_entry(rq, 200, all_fields, KAP_COUNT(all_fields), u, write_field);
}

/* Returns true if the path has a user name. Otherwise responds with 400 and returns false. */
static bool require_name(struct kap_request *rq)
{
    if (kap_request_tail(rq).n > 0)
        return true;
    kap_reply_error(rq, 400, "must specify username on path");
    return false;
}

static void list_users(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_list_query q;
    struct kap_user *list;
    size_t n;
    struct kap_error err;
    if (!kap_list_query_read(rq, &q))
        return;
    if (kap_users_list(api->users, q.pattern, q.offset, q.limit, kap_request_arena(rq), &list, &n, &err) != KAP_OK) {
        KAP_AUTO_BUF struct kap_buf quoted = { 0 };
        kap_buf_addq(&quoted, q.pattern);
        kap_reply_error(rq, 400, "invalid pattern %s: %s", quoted.p, err.msg);
        return;
    }
    q.id_field = KAP_STR("name");
    kap_reply_list(rq, "users", &q, all_fields, KAP_COUNT(all_fields), list, sizeof *list, n, write_field);
}

static void show_user(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_user u;
    struct kap_error err;
    if (!require_name(rq))
        return;
    if (kap_users_get(api->users, kap_request_tail(rq), kap_request_arena(rq), &u, &err) == KAP_OK)
        reply_with_user(rq, &u);
    else
        kap_reply_failure(rq, err.status, &err);
}

/* --- Creating, changing and deleting users --- */

/* Reads "type", which is "admin" or "normal", into `admin`. Sets `*ret` to `admin` if the body has a type, and to NULL
 * if it has none. Responds with 400 and returns false for any other type. */
static bool read_admin(struct kap_request *rq, const json_t *body, bool *admin, const bool **ret)
{
    const struct kap_str type = kap_body_str(body, "type");
    *ret = NULL;
    if (type.n == 0)
        return true;
    *admin = kap_str_is(type, "admin");
    *ret = admin;
    if (*admin || kap_str_is(type, "normal"))
        return true;
    kap_reply_error(rq, 400, "invalid JSON");
    return false;
}

bool kap_body_read_permissions(struct kap_request *rq, const json_t *body, unsigned *bits, const unsigned **ret)
{
    const json_t *list = json_object_get(body, "permissions");
    *ret = json_is_array(list) ? bits : NULL;
    *bits = KAP_PERMIT_NONE;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = json_string_value(json_array_get(list, i));
        unsigned bit;
        if (!kap_permission_parse(kap_str(name ? name : ""), &bit)) {
            kap_reply_error(rq, 400, "invalid permissions: unknown permission %s", name ? name : "");
            return false;
        }
        *bits |= bit;
    }
    *bits = kap_permissions_reduce(*bits);
    return true;
}

/* Parses the body as a JSON object, which the caller owns. Responds with 400 and returns NULL if it is not one. */
static json_t *read_body(struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    json_t *json = json_loadb(body.p ? body.p : "", body.n, JSON_DISABLE_EOF_CHECK, NULL);
    if (json_is_object(json))
        return json;
    json_decref(json);
    kap_reply_error(rq, 400, "invalid JSON");
    return NULL;
}

/* Returns true if a new user has a valid name and a password. Otherwise responds with 400 and returns false. */
static bool check_name_and_password(struct kap_request *rq, struct kap_str name, struct kap_str password)
{
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    kap_buf_addq(&quoted, name);
    if (name.n == 0)
        kap_reply_error(rq, 400, "username is required");
    else if (!kap_user_name_valid(name))
        kap_reply_error(rq, 400, "username must contain only letters, numbers, '-', '.', '@' and '_'. %s", quoted.p);
    else if (password.n == 0 && !kap_str_is(name, KAP_ANONYMOUS))
        kap_reply_error(rq, 400, "password is required");
    else
        return true;
    return false;
}

static void create_from_body(const struct kap_api *api, struct kap_request *rq, const json_t *body)
{
    const struct kap_str password = kap_body_str(body, "password");
    struct kap_user u = { .name = kap_body_str(body, "name") };
    const bool *admin;
    const unsigned *permissions;
    struct kap_error err;
    if (!check_name_and_password(rq, u.name, password) || !read_admin(rq, body, &u.admin, &admin) ||
        !kap_body_read_permissions(rq, body, &u.permissions, &permissions))
        return;
    if (kap_users_create(api->users, &u, password, &err) == KAP_OK)
        reply_with_user(rq, &u);
    else
        kap_reply_error(rq,
                        err.status == KAP_EINVAL   ? 400
                        : err.status == KAP_EEXIST ? 409
                                                   : 500,
                        "failed to create user: %s", err.msg);
}

/* Warns that the first admin has locked out the senders on the members' own machines. This member knows only its own.
 */
static void announce_first_admin(const struct kap_api *api, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf senders = { 0 };
    const struct kap_user anonymous = { .permissions = kap_users_get_anonymous_permissions(api->users) };
    if ((kap_user_expand_permissions(&anonymous) & KAP_PERMIT_SEND) == KAP_PERMIT_SEND)
        return;
    (void)kap_guests_list(api->guests, KAP_GUEST_LOCAL_SENDER, kap_clock_wall(api->clock), &senders);
    if (senders.n || kap_cluster_is_initialized(api->cluster))
        kap_reply_header(
            rq, "X-Kapacitor-Warning",
            kap_arena_printf(kap_request_arena(rq),
                             "programs on %s are refused from now on, until each has a token. Put your "
                             "login into KAPACITOR_URL, as in http://USER:PASSWORD@localhost:9092, and run: "
                             "kapacitor token add NAME -permission write_points (or post_alerts)",
                             senders.n ? "this machine have sent data without credentials, and"
                                       : "the members' machines that send data without credentials"));
}

/* Passes the body to `apply`, which creates or changes a user. */
static void change_users(const struct kap_api *api, struct kap_request *rq,
                         void (*apply)(const struct kap_api *api, struct kap_request *rq, const json_t *body))
{
    json_auto_t *body = read_body(rq);
    const bool lacked_admin = api->guests && !kap_guests_site_has_admin(api->guests);
    if (body)
        apply(api, rq, body);
    if (lacked_admin && kap_guests_site_has_admin(api->guests))
        announce_first_admin(api, rq);
}

static void create_user(void *ctx, struct kap_request *rq)
{
    change_users(ctx, rq, create_from_body);
}

static void update_from_body(const struct kap_api *api, struct kap_request *rq, const json_t *body)
{
    const struct kap_str name = kap_request_tail(rq);
    struct kap_user_change change = { .password = kap_body_str(body, "password") };
    struct kap_user u = { 0 };
    struct kap_error err;
    if (!read_admin(rq, body, &u.admin, &change.admin) ||
        !kap_body_read_permissions(rq, body, &u.permissions, &change.permissions))
        return;
    const struct kap_user_tokens before = change.admin || change.permissions ? kap_api_collect_tokens(api, rq, name)
                                                                             : (struct kap_user_tokens){ .n = 0 };
    enum kap_status st = kap_users_update(api->users, name, &change, &err);
    if (st == KAP_OK)
        st = kap_users_get(api->users, name, kap_request_arena(rq), &u, &err);
    if (st != KAP_OK) {
        kap_reply_error(rq, st == KAP_ENOTFOUND || st == KAP_EINVAL || st == KAP_ESTATE ? kap_api_http_status(st) : 500,
                        "failed to update user: %s", err.msg);
        return;
    }
    kap_reply_broken_tokens(api, rq, &before, &u);
    reply_with_user(rq, &u);
}

static void update_user(void *ctx, struct kap_request *rq)
{
    if (require_name(rq))
        change_users(ctx, rq, update_from_body);
}

static void delete_user(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (!require_name(rq))
        return;
    const struct kap_user_tokens before = kap_api_collect_tokens(api, rq, kap_request_tail(rq));
    if (kap_users_drop(api->users, kap_request_tail(rq), &err) != KAP_OK) {
        kap_reply_error(rq, err.status == KAP_ESTATE ? 409 : 500, "failed to delete user: %s", err.msg);
        return;
    }
    kap_reply_broken_tokens(api, rq, &before, NULL);
    kap_reply(rq, 204);
}

const struct kap_route kap_routes_users[] = {
    { "GET", "/users", list_users, 0, 0, "pattern fields offset limit" },
    { "POST", "/users", create_user, KAP_ROUTE_STRICT, 65536, NULL, "name password type permissions" },
    { "GET", "/users/", show_user, 0, 0 },
    { "PATCH", "/users/", update_user, KAP_ROUTE_STRICT | KAP_ROUTE_WAITS, 65536, NULL, "password type permissions" },
    { "DELETE", "/users/", delete_user, KAP_ROUTE_WAITS, 0 },
    { NULL, NULL, NULL, 0, 0 },
};
