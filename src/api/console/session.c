/* The routes for logging in to the console, and for the user's own account:
 *
 * - POST /login checks a name and a password, and sets a session cookie (config/definitions/sessions.h).
 * - POST /login/renew extends the session if its user has chosen to stay signed in. The console does that while it is
 *   in use.
 * - POST /logout ends the session.
 * - GET /me shows who is logged in, and with which permissions.
 * - POST /me/password changes the user's password.
 *
 * The two routes that check a password start on the connection's thread and must not block there. They leave the check
 * and the response to a thread for password checks (kap_request_check_password()). */
#include "api/v1/resource.h"
#include "base/daemon/actor.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/version.h"
#include "cluster/membership/cluster_api.h"
#include "config/config.h"
#include "config/definitions/sessions.h"
#include "api/http/authentication/cookie.h"
#include "api/http/authentication/guests.h"
#include "api/http/request.h"
#include "api/console/routes.h"

#include <jansson.h>

/* How long a session and its cookie are valid after the login or a renewal. */
#define SESSION_LIFETIME_NS (7 * 24 * KAP_HOUR)

static const struct kap_config_http *get_http_config(const struct kap_api *api)
{
    return api->config ? kap_config_section(api->config, "http") : NULL;
}

static void write_rights(struct kap_json *j, const struct kap_user *u)
{
    const char *names[KAP_PERMISSIONS];
    const size_t n = kap_permission_names(u->admin ? KAP_PERMIT_ALL | KAP_PERMIT_EXEC : u->permissions, names);
    kap_json_member_array(j, "rights");
    for (size_t i = 0; i < n; i++)
        kap_json_cstr(j, names[i]);
    kap_json_array_end(j);
}

static void write_server(const struct kap_api *api, struct kap_json *j)
{
    kap_uuid cluster = "", server = "";
    kap_cluster_get_ids(api->cluster, cluster, server);
    kap_json_member_object(j, "server");
    kap_json_member_str(j, "id", kap_str(server));
    kap_json_member_str(j, "cluster", kap_str(cluster));
    kap_json_member_str(j, "name", api->hostname);
    kap_json_member_str(j, "version", KAP_STR(KAP_VERSION));
    kap_json_object_end(j);
}

/* Responds with the request's user and permissions. Only a user who may read also gets the server's IDs, name and
 * version. */
static void reply_user_info(const struct kap_api *api, struct kap_request *rq)
{
    static const char *const logins[] = { [KAP_LOGIN_NONE] = "",
                                          [KAP_LOGIN_PASSWORD] = "password",
                                          [KAP_LOGIN_SESSION] = "session",
                                          [KAP_LOGIN_TOKEN] = "token",
                                          [KAP_LOGIN_PROXY] = "proxy" };
    const struct kap_login *login = kap_request_get_login(rq);
    const struct kap_user u = { kap_request_user(rq), kap_request_is_admin(rq), login->permissions };
    const bool may_read = kap_request_has_permission(rq, KAP_PERMIT_READ);
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_bool(&j, "authentication", u.name.n > 0 || !u.admin);
    kap_json_member_bool(&j, "has-admin", api->guests && kap_guests_site_has_admin(api->guests));
    kap_json_member_bool(&j, "signed-in", u.name.n > 0);
    kap_json_member_cstr(&j, "login", logins[login->kind]);
    kap_json_member_str(&j, "name", u.name);
    kap_json_member_bool(&j, "admin", u.admin);
    kap_json_member_bool(&j, "may-change", kap_request_has_permission(rq, KAP_PERMIT_API));
    kap_json_member_bool(&j, "may-respond", kap_request_has_permission(rq, KAP_PERMIT_RESPOND));
    kap_json_member_bool(&j, "may-read", may_read);
    write_rights(&j, &u);
    if (may_read)
        write_server(api, &j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Handles GET /me. Wrong credentials give 401, but missing ones do not. */
static void show_me(void *ctx, struct kap_request *rq)
{
    if (kap_request_refusal(rq))
        kap_reply_error(rq, 401, "%s", kap_request_refusal(rq));
    else
        reply_user_info(ctx, rq);
}

/* Sets the session cookie; an empty value with a lifetime of 0 deletes it. The cookie is marked Secure if the server
 * uses HTTPS or the console's configured URL does. */
static void set_cookie(const struct kap_api *api, struct kap_request *rq, const char *value, int64_t lifetime_ns)
{
    const struct kap_config_http *http = get_http_config(api);
    const bool secure = http && (http->https_enabled ||
                                 kap_str_is_nocase(kap_url_split(kap_str_trim(http->console_url)).scheme, "https"));
    kap_reply_cookie(rq, kap_arena_printf(kap_request_arena(rq),
                                          KAP_SESSION_COOKIE "=%s; Path=/; Max-Age=%lld; HttpOnly; SameSite=Strict%s",
                                          value, (long long)(lifetime_ns / KAP_S), secure ? "; Secure" : ""));
}

/* Begins a session for a user whose password was right, sets its cookie, and responds as GET /me does. */
static void begin_session(const struct kap_api *api, struct kap_request *rq, struct kap_str name, bool is_renewable)
{
    const int64_t now_s = kap_clock_wall(api->clock) / KAP_S;
    const struct kap_session_terms terms = { now_s + SESSION_LIFETIME_NS / KAP_S, is_renewable };
    char token[KAP_SESSION_TOKEN + 1];
    struct kap_error err;
    struct kap_user u;
    if (kap_users_get(api->users, name, kap_request_arena(rq), &u, &err) == KAP_OK &&
        kap_session_begin(api->users, name, now_s, terms, token, &err) == KAP_OK) {
        set_cookie(api, rq, token, SESSION_LIFETIME_NS);
        kap_request_set_user(rq, u.name, u.admin,
                             &(struct kap_login){ .kind = KAP_LOGIN_SESSION, .permissions = u.permissions });
        reply_user_info(api, rq);
    } else {
        kap_reply_error(rq, 500, "%s", err.msg);
    }
}

/* The credentials of a request, for the thread that checks them. `new_password` is set only for a change of the
 * password. */
struct credentials {
    const struct kap_api *api;
    struct kap_str name, password, new_password;
    /* The user has chosen to stay signed in. */
    bool is_renewable;
};

/* Checks the password of a login and responds. Runs on a thread for password checks, and returns whether the password
 * was right. */
static bool check_password(struct kap_request *rq)
{
    const struct credentials *t = kap_request_data(rq);
    const bool is_correct = kap_users_check_password(t->api->users, t->name, t->password);
    if (is_correct) {
        begin_session(t->api, rq, t->name, t->is_renewable);
    } else {
        kap_httpd_stats(kap_request_server(rq))->auth_failed++;
        kap_reply_error(rq, 401, "the name or the password is wrong");
    }
    return is_correct;
}

/* Returns a copy of a string member in the arena, or "" if the member is missing or not a string. */
static struct kap_str copy_json_string(const json_t *json, const char *key, struct kap_arena *arena)
{
    return kap_arena_str(arena, kap_json_get_str(json, key));
}

/* Handles POST /login. */
static void login(void *ctx, struct kap_request *rq)
{
    struct kap_arena *arena = kap_request_arena(rq);
    const struct kap_str body = kap_request_body(rq);
    struct credentials *t = KAP_ARENA_NEW(arena, struct credentials);
    json_t *json = json_loadb(body.p, body.n, 0, NULL);
    *t = (struct credentials){ ctx, copy_json_string(json, "name", arena), copy_json_string(json, "password", arena),
                               .is_renewable = json_is_true(json_object_get(json, "stay-signed-in")) };
    json_decref(json);
    if (t->name.n == 0 || t->password.n == 0) {
        kap_reply_error(rq, 400, "\"name\" and \"password\" are wanted");
    } else {
        kap_request_set_data(rq, t);
        kap_request_check_password(rq, t->name, check_password);
    }
}

/* Handles POST /login/renew. A request without a session has no effect. */
static void renew_login(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_str token = kap_session_token(rq);
    const int64_t now_s = kap_clock_wall(api->clock) / KAP_S;
    if (kap_session_extend(api->users, token, now_s, now_s + SESSION_LIFETIME_NS / KAP_S))
        set_cookie(api, rq, kap_arena_str(kap_request_arena(rq), token).p, SESSION_LIFETIME_NS);
    kap_reply(rq, 204);
}

static void logout(void *ctx, struct kap_request *rq)
{
    kap_session_end(((const struct kap_api *)ctx)->users, kap_session_token(rq));
    set_cookie(ctx, rq, "", 0);
    kap_reply(rq, 204);
}

/* Stores the new password and responds. The change ends all sessions of the user, so a request that came with a session
 * gets a new one. */
static void store_password(struct kap_request *rq, const struct credentials *t)
{
    char address[INET6_ADDRSTRLEN];
    const struct kap_actor actor = { t->name, kap_str(kap_request_peer(rq, address)) };
    struct kap_error err;
    kap_actor_set(&actor); /* Names the user for the audit log, which does not watch this thread. */
    const enum kap_status st = kap_users_update(t->api->users, t->name,
                                                &(struct kap_user_change){ .password = t->new_password }, &err);
    kap_actor_set(NULL);
    if (st != KAP_OK)
        kap_reply_failure(rq, st, &err);
    else if (kap_request_get_login(rq)->kind == KAP_LOGIN_SESSION)
        begin_session(t->api, rq, t->name, false);
    else
        reply_user_info(t->api, rq);
}

/* Checks the current password, and stores the new one if it is right. The current one may be left out if the request
 * itself was authenticated by password. Runs on a thread for password checks. */
static bool check_current_password(struct kap_request *rq)
{
    const struct credentials *t = kap_request_data(rq);
    const bool is_correct = t->password.n ? kap_users_check_password(t->api->users, t->name, t->password)
                                          : kap_request_get_login(rq)->kind == KAP_LOGIN_PASSWORD;
    if (is_correct) {
        store_password(rq, t);
    } else {
        kap_httpd_stats(kap_request_server(rq))->auth_failed++;
        kap_reply_error(rq, 403, "the current password is %s", t->password.n ? "wrong" : "missing");
    }
    return is_correct;
}

/* Handles POST /me/password. */
static void change_password(void *ctx, struct kap_request *rq)
{
    struct kap_arena *arena = kap_request_arena(rq);
    const struct kap_str body = kap_request_body(rq);
    struct credentials *t = KAP_ARENA_NEW(arena, struct credentials);
    json_t *json = json_loadb(body.p, body.n, 0, NULL);
    *t = (struct credentials){ ctx, kap_request_user(rq), copy_json_string(json, "current-password", arena),
                               copy_json_string(json, "password", arena) };
    json_decref(json);
    if (t->name.n == 0 || kap_request_get_login(rq)->is_sso) {
        kap_reply_error(rq, 400, t->name.n ? "users of single sign-on have no password here" : "nobody is logged in");
    } else if (t->new_password.n == 0) {
        kap_reply_error(rq, 400, "password is required");
    } else {
        kap_request_set_data(rq, t);
        kap_request_check_password(rq, t->name, check_current_password);
    }
}

const struct kap_route kap_routes_session[] = {
    { "POST", "/me/password", change_password, KAP_FOR_ACCOUNTS | KAP_ROUTE_INLINE | KAP_ROUTE_STRICT, 65536, NULL,
      "password current-password" },
    { "POST", "/login", login, KAP_FOR_ANYBODY | KAP_FOR_LOGIN | KAP_ROUTE_INLINE, 65536, NULL,
      "name password stay-signed-in" },
    { "POST", "/login/renew", renew_login, KAP_FOR_ACCOUNTS | KAP_ROUTE_NO_AUDIT | KAP_ROUTE_REPEATABLE, 65536 },
    { "POST", "/logout", logout, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 65536 },
    { "GET", "/me", show_me, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0 },
    { 0 },
};
