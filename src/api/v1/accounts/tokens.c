/* /tokens: creates, lists, extends, hands over and revokes named tokens. A token is a secret with which a program logs
 * in as a user, for a limited time and with some or all of that user's permissions. Users manage their own tokens, and
 * admins those of all users. config/definitions/tokens.h stores them.
 *
 * The check_, read_ and limit_ functions return false after they have responded with an error. */
#include "config/definitions/tokens.h"

#include "api/v1/accounts/users.h"
#include "api/v1/offline/recording.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/time_input.h"
#include "config/section_sso.h"

/* The default and the maximum lifetime of a token. */
#define DEFAULT_LIFETIME_NS (90 * 24 * KAP_HOUR)
#define MAX_LIFETIME_NS (3650 * 24 * KAP_HOUR)

/* Writes the fields of a token, without its secret, into the open JSON object. */
static void write_token_fields(struct kap_json *j, const struct kap_token *t, int64_t now_ns)
{
    kap_json_member_str(j, "name", t->name);
    kap_json_member_str(j, "user", t->user.name);
    kap_json_member_bool(j, "admin", t->user.admin);
    kap_json_key(j, "permissions");
    kap_json_put_permissions(j, t->user.permissions);
    kap_json_member_time(j, "created", t->created_ns);
    kap_json_member_time(j, "expires", t->expires_ns);
    kap_json_member_bool(j, "expired", t->expires_ns <= now_ns);
    if (t->last_used_ns)
        kap_json_member_time(j, "last-used", t->last_used_ns);
}

static bool is_other_user(const struct kap_request *rq, struct kap_str user)
{
    return user.n && !kap_str_eq(user, kap_request_user(rq));
}

/* Checks that the request may manage the tokens of `user`. An empty name means the request's own user. */
static bool check_access(struct kap_request *rq, struct kap_str user)
{
    if (kap_request_is_admin(rq) || !is_other_user(rq, user))
        return true;
    kap_reply_error(rq, 403, "only an admin manages the tokens of other users");
    return false;
}

/* Reads which tokens a request is about: the user from the query, and the token's name from the path. Users other than
 * admins get only their own tokens. So does an admin who names a token but no user. A user of single sign-on (SSO) is
 * distinct from a stored user of the same name. */
static bool read_filter(struct kap_request *rq, struct kap_token_filter *ret)
{
    const struct kap_str user = kap_request_query(rq, "user");
    *ret = (struct kap_token_filter){ .user = user, .name = kap_request_tail(rq) };
    if (!kap_request_is_admin(rq) || (ret->name.n && !user.n)) {
        ret->user = kap_request_user(rq);
        ret->is_sso = &kap_request_get_login(rq)->is_sso;
    }
    return check_access(rq, user);
}

static void list_tokens(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_token_filter filter;
    struct kap_token *tokens;
    struct kap_json j;
    if (!read_filter(rq, &filter))
        return;
    const size_t n = kap_tokens_list(api->users, &filter, kap_request_arena(rq), &tokens);
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "tokens");
    for (size_t i = 0; i < n; i++) {
        kap_json_object(&j);
        write_token_fields(&j, &tokens[i], kap_clock_wall(api->clock));
        kap_json_object_end(&j);
    }
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Like read_filter(), for a request that must name one token. */
static bool read_single_filter(struct kap_request *rq, struct kap_token_filter *ret)
{
    if (!read_filter(rq, ret))
        return false;
    if (!ret->name.n || !ret->user.n)
        kap_reply_error(rq, 400, "the %s of the token is missing", ret->name.n ? "user" : "name");
    return ret->name.n && ret->user.n;
}

static void revoke_token(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_token_filter filter;
    struct kap_error err;
    if (!read_single_filter(rq, &filter))
        return;
    if (kap_tokens_revoke(api->users, &filter, &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, err.status, &err);
}

/* --- Creating a token --- */

/* Checks the JSON types of the body's fields. Ignoring a field of the wrong type would give the token more permissions,
 * or a longer lifetime, than was meant. */
static bool check_types(struct kap_request *rq, json_t *body)
{
    static const char *const names[] = { "name", "user", "permissions", "duration", "owner" };
    kap_json_name_members(body, names, KAP_COUNT(names));
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        const json_t *v = json_object_get(body, names[i]);
        const bool is_list = strcmp(names[i], "permissions") == 0;
        if (v && json_typeof(v) != (is_list ? JSON_ARRAY : JSON_STRING)) {
            kap_reply_error(rq, 400, "\"%s\" must be a %s", names[i], is_list ? "list" : "string");
            return false;
        }
    }
    return true;
}

/* Sets the user of the token, with all of that user's permissions: the one whom the body names, or else the one who is
 * logged in. */
static bool read_owner(const struct kap_api *api, struct kap_request *rq, const json_t *body, struct kap_token *t)
{
    const struct kap_str user = kap_json_get_str(body, "user");
    const struct kap_login *login = kap_request_get_login(rq);
    if (!check_access(rq, user))
        return false;
    if (is_other_user(rq, user)) {
        if (kap_users_get(api->users, user, kap_request_arena(rq), &t->user, NULL) == KAP_OK)
            return true;
        kap_reply_error(rq, 404, "there is no user \"%s\"", user.p);
        return false;
    }
    t->user = (struct kap_user){ kap_request_user(rq), kap_request_is_admin(rq), login->permissions };
    t->is_sso = login->is_sso;
    if (!t->user.name.n)
        kap_reply_error(rq, 400, "nobody is logged in, as [http] auth-enabled is off: name the user of the token");
    return t->user.name.n > 0;
}

/* Restricts the token's `user` to the permissions that the body lists, all of which the user must have. A token with
 * such a list is never an admin's token. Without a list, it keeps the rights of its user. */
static bool limit_permissions(struct kap_request *rq, const json_t *body, struct kap_user *user)
{
    const char *lacking[KAP_PERMISSIONS];
    const unsigned *given;
    unsigned bits;
    if (!kap_body_read_permissions(rq, body, &bits, &given))
        return false;
    if (kap_permission_names(bits & ~kap_user_expand_permissions(user), lacking)) {
        kap_reply_error(rq, 403, "user %.*s does not have the permission %s", KAP_STR_ARG(user->name), lacking[0]);
        return false;
    }
    if (given || user->admin)
        user->permissions = bits;
    user->admin &= !given;
    return true;
}

/* Sets the expiry of the token from "duration", or from the default. For users of single sign-on, [sso]
 * max-token-duration limits it. */
static bool read_duration(const struct kap_api *api, struct kap_request *rq, const json_t *body, struct kap_token *t)
{
    KAP_AUTO_BUF struct kap_buf longest = { 0 };
    const struct kap_config_sso *sso = t->is_sso ? kap_config_section(api->config, "sso") : NULL;
    const int64_t longest_ns = sso ? KAP_MIN(sso->max_token_ns, MAX_LIFETIME_NS) : MAX_LIFETIME_NS;
    const struct kap_str text = kap_str_trim(kap_json_get_str(body, "duration"));
    int64_t ns = KAP_MIN(DEFAULT_LIFETIME_NS, longest_ns);
    kap_duration_format_influx(&longest, longest_ns);
    if (longest_ns == 0)
        kap_reply_error(rq, 403, "users of single sign-on have no tokens: [sso] max-token-duration is 0");
    else if (text.n && (kap_parse_typed_duration(text, &ns, NULL) != KAP_OK || ns <= 0))
        kap_reply_error(rq, 400, "\"%.*s\" is no duration such as 12h or 90d", KAP_STR_ARG(text));
    else if (ns > longest_ns)
        kap_reply_error(rq, 400, "the token can be valid for %s at most%s", longest.p,
                        sso ? " ([sso] max-token-duration)" : "");
    else
        t->expires_ns = t->created_ns + ns;
    return t->expires_ns != 0;
}

/* Stores the token, and responds with it and its secret, which is shown only this once. */
static void store_token(const struct kap_api *api, struct kap_request *rq, const struct kap_token *t)
{
    KAP_AUTO_BUF struct kap_buf secret = { 0 };
    struct kap_error err;
    struct kap_json j;
    const enum kap_status st = kap_tokens_create(api->users, t, &secret, &err);
    if (st != KAP_OK) {
        kap_reply_error(rq, st == KAP_EEXIST || st == KAP_ELIMIT ? 409 : kap_api_http_status(st), "%s", err.msg);
        return;
    }
    kap_reply_header(rq, "Cache-Control", "no-store");
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    write_token_fields(&j, t, t->created_ns);
    kap_json_member_str(&j, "token", kap_buf_str(&secret));
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

static void create_token(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = kap_body_object(rq);
    struct kap_token t = { .created_ns = kap_clock_wall(api->clock) / KAP_S * KAP_S };
    if (body && check_types(rq, body) && read_owner(api, rq, body, &t) && limit_permissions(rq, body, &t.user) &&
        read_duration(api, rq, body, &t)) {
        t.name = kap_str_trim(kap_json_get_str(body, "name"));
        store_token(api, rq, &t);
    }
}

/* --- Changing a token --- */

/* Sets the token's expiry to "duration" from now. The lifetime of a token of single sign-on always counts from its
 * creation, because it has the permissions that the user's groups gave at that time. */
static bool read_extension(const struct kap_api *api, struct kap_request *rq, const json_t *body, struct kap_token *t)
{
    const struct kap_config_sso *sso = kap_config_section(api->config, "sso");
    struct kap_token renewed = { .created_ns = kap_clock_wall(api->clock) / KAP_S * KAP_S, .is_sso = t->is_sso };
    if (!read_duration(api, rq, body, &renewed))
        return false;
    if (t->is_sso && renewed.expires_ns - t->created_ns > sso->max_token_ns) {
        kap_reply_error(rq, 400, "the token would become older than [sso] max-token-duration: create a new one");
        return false;
    }
    t->expires_ns = KAP_MAX(t->expires_ns, renewed.expires_ns / KAP_S * KAP_S);
    return true;
}

static bool extend_token(const struct kap_api *api, struct kap_request *rq, const json_t *body, struct kap_token *t)
{
    struct kap_error err;
    if (!read_extension(api, rq, body, t))
        return false;
    if (kap_tokens_extend(api->users, t, &err) == KAP_OK)
        return true;
    kap_reply_failure(rq, err.status, &err);
    return false;
}

/* Adds a warning to the response if the token's user lacks one of the token's permissions. */
static void warn_of_lacking_permission(const struct kap_api *api, struct kap_request *rq, const struct kap_token *t)
{
    const char *lacking[KAP_PERMISSIONS];
    struct kap_user user;
    if (kap_users_get(api->users, t->user.name, kap_request_arena(rq), &user, NULL) != KAP_OK)
        return;
    const unsigned bits = kap_user_expand_permissions(&t->user) & ~kap_user_expand_permissions(&user);
    const size_t n = kap_permission_names(kap_permissions_reduce(bits), lacking);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_addf(&text, "the token loses the permissions that %s lacks: ", user.name.p);
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(&text, "%s%s", i ? ", " : "", lacking[i]);
    if (n)
        kap_reply_header(rq, "X-Kapacitor-Warning", text.p);
}

/* Gives the token to the stored user `owner`. */
static bool give_token(const struct kap_api *api, struct kap_request *rq, struct kap_str owner, struct kap_token *t)
{
    struct kap_error err;
    if (!kap_request_is_admin(rq)) {
        kap_reply_error(rq, 403, "only an admin can give a token to another user");
        return false;
    }
    const enum kap_status st = kap_tokens_give(api->users, t, owner, kap_clock_wall(api->clock), &err);
    if (st != KAP_OK) {
        kap_reply_error(rq, st == KAP_EEXIST || st == KAP_ELIMIT ? 409 : kap_api_http_status(st), "%s", err.msg);
        return false;
    }
    t->user.name = owner;
    t->is_sso = false;
    warn_of_lacking_permission(api, rq, t);
    return true;
}

/* Handles PATCH. It gives the token to the body's "owner", and extends it if there is a "duration" or no owner. */
static void change_token(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = kap_body_object(rq);
    struct kap_token_filter filter;
    struct kap_token *token;
    struct kap_json j;
    if (!body || !check_types(rq, body) || !read_single_filter(rq, &filter))
        return;
    if (kap_tokens_list(api->users, &filter, kap_request_arena(rq), &token) == 0) {
        kap_reply_error(rq, 404, "%.*s has no token \"%.*s\"", KAP_STR_ARG(filter.user), KAP_STR_ARG(filter.name));
        return;
    }
    const json_t *owner = json_object_get(body, "owner");
    if (owner && !give_token(api, rq, kap_json_text(owner), token))
        return;
    if ((!owner || json_object_get(body, "duration")) && !extend_token(api, rq, body, token))
        return;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    write_token_fields(&j, token, kap_clock_wall(api->clock));
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

const struct kap_route kap_routes_tokens[] = {
    { "GET", "/tokens", list_tokens, KAP_FOR_ACCOUNTS, 0, "user" },
    { "POST", "/tokens", create_token, KAP_FOR_ACCOUNTS | KAP_ROUTE_STRICT, 65536, NULL,
      "name user permissions duration" },
    { "PATCH", "/tokens/", change_token, KAP_FOR_ACCOUNTS | KAP_ROUTE_STRICT, 65536, "user", "duration owner",
      .audit = "duration owner" },
    { "DELETE", "/tokens/", revoke_token, KAP_FOR_ACCOUNTS | KAP_ROUTE_STRICT, 0, "user" },
    { 0 },
};
