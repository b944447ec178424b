/* /tokens: creates, lists, extends, rotates and revokes named tokens (config/definitions/tokens.h). Admins manage all
 * of them. Other users manage their own, and those that they have created for the site.
 *
 * The check_, read_ and find_ functions return false or NULL after they have responded with an error. */
#include "config/definitions/tokens.h"

#include "api/v1/accounts/users.h"
#include "api/v1/offline/recording.h"
#include "api/v1/repeated_requests.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/time_input.h"
#include "config/section_sso.h"

/* The longest lifetime of a token that expires, and the longest overlap. */
#define MAX_LIFETIME_NS (3650 * 24 * KAP_HOUR)
/* A day is enough to give a nightly job its new secret. */
#define DEFAULT_OVERLAP_NS (24 * KAP_HOUR)

/* Writes the fields of a token, without its secret, into the open JSON object. */
static void write_token_fields(struct kap_json *j, const struct kap_token *t, int64_t now_ns)
{
    kap_json_member_str(j, "name", t->name);
    kap_json_member_str(j, "user", t->user.name);
    if (t->maker.n)
        kap_json_member_str(j, "created-by", t->maker);
    kap_json_member_bool(j, "admin", t->user.admin);
    kap_json_key(j, "permissions");
    kap_json_put_permissions(j, t->user.permissions);
    kap_json_member_time(j, "created", t->created_ns);
    if (t->replaced_ns)
        kap_json_member_time(j, "replaced", t->replaced_ns);
    if (t->expires_ns != KAP_TOKEN_NEVER_NS)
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
    const bool is_user = kap_request_get_login(rq)->kind != KAP_LOGIN_NONE && kap_request_user(rq).n &&
                         !kap_str_is(kap_request_user(rq), KAP_TOKEN_SITE);
    if (kap_request_is_admin(rq) || (is_user && !is_other_user(rq, user)))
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
    const int64_t now_ns = kap_clock_wall(api->clock);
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
        if (tokens[i].replaced_ns && tokens[i].expires_ns <= now_ns)
            continue;
        kap_json_object(&j);
        write_token_fields(&j, &tokens[i], now_ns);
        kap_json_object_end(&j);
    }
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* Returns the token that the request names. An admin who names no user and has no such token gets that of the site.
 * Tokens that earlier releases have created for different users may have one name there, and the request must then
 * name the maker. */
static struct kap_token *find_token(const struct kap_api *api, struct kap_request *rq)
{
    struct kap_token_filter filter;
    struct kap_token *tokens = NULL;
    const char *lacking[KAP_PERMISSIONS];
    if (!read_filter(rq, &filter))
        return NULL;
    if (!filter.name.n) {
        kap_reply_error(rq, 400, "the name of the token is missing");
        return NULL;
    }
    size_t n = filter.user.n ? kap_tokens_list(api->users, &filter, kap_request_arena(rq), &tokens) : 0;
    if (n == 0 && kap_request_is_admin(rq) && !kap_request_query(rq, "user").n)
        n = kap_tokens_list(api->users, &(struct kap_token_filter){ KAP_STR(KAP_TOKEN_SITE), filter.name },
                            kap_request_arena(rq), &tokens);
    /* The site's token does not lose permissions with its maker, who must not regain them by a new secret. */
    const struct kap_user caller = { .admin = kap_request_is_admin(rq),
                                     .permissions = kap_request_get_login(rq)->permissions };
    if (n == 0)
        kap_reply_error(rq, 404, "%s has no token \"%.*s\"",
                        filter.user.n ? kap_arena_str(kap_request_arena(rq), filter.user).p : "the site",
                        KAP_STR_ARG(filter.name));
    else if (kap_token_is_of_site(&tokens[n - 1]) && !kap_str_eq(tokens->maker, tokens[n - 1].maker))
        kap_reply_error(rq, 409, "the site has several tokens \"%s\": name the user who has created it, such as %s",
                        tokens->name.p, tokens[n - 1].maker.p);
    else if (kap_token_is_of_site(tokens) &&
             kap_permission_names(tokens->user.permissions & ~kap_user_expand_permissions(&caller), lacking))
        kap_reply_error(rq, 403, "managing this token of the site needs the permission %s", lacking[0]);
    else
        return tokens;
    return NULL;
}

static void revoke_token(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const struct kap_token *token = find_token(api, rq);
    struct kap_error err;
    if (!token)
        return;
    if (kap_tokens_revoke(api->users, token, &err) == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, err.status, &err);
}

/* Responds with the token, and with its new secret unless that is empty. A secret is shown only this once. */
static void reply_with_token(const struct kap_api *api, struct kap_request *rq, const struct kap_token *t,
                             struct kap_str secret)
{
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    write_token_fields(&j, t, kap_clock_wall(api->clock));
    if (secret.n)
        kap_json_member_str(&j, "token", secret);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
}

/* --- Creating a token --- */

/* Checks the JSON types of the body's fields. Ignoring a field of the wrong type would give the token more permissions,
 * or a longer lifetime, than was meant. */
static bool check_types(struct kap_request *rq, json_t *body)
{
    static const char *const names[] = { "name", "user", "permissions", "duration", "overlap" };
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
        kap_reply_error(rq, 404, "there is no user \"%s\": create one with `kapacitor user add`", user.p);
        return false;
    }
    t->user = (struct kap_user){ kap_request_user(rq), kap_request_is_admin(rq), login->permissions };
    t->is_sso = login->is_sso;
    return true;
}

/* Removes "admin" from the list of permissions, and returns whether it was there. */
static bool take_admin(json_t *list)
{
    const size_t n = json_array_size(list);
    for (size_t i = n; i-- > 0;)
        if (kap_str_is(kap_json_text(json_array_get(list, i)), "admin"))
            json_array_remove(list, i);
    return json_array_size(list) < n;
}

/* Restricts the token's `user` to the permissions that the body lists, all of which the user must have. */
static bool read_permissions(struct kap_request *rq, const json_t *body, struct kap_user *user)
{
    json_t *list = json_object_get(body, "permissions");
    const char *lacking[KAP_PERMISSIONS] = { "admin" };
    const unsigned *given;
    unsigned bits;
    if (json_array_size(list) == 0) {
        kap_reply_error(rq, 400, "a token needs permissions, such as write_points, post_alerts, api, backup or admin");
        return false;
    }
    const bool is_admin = take_admin(list);
    if (!kap_body_read_permissions(rq, body, &bits, &given))
        return false;
    if ((is_admin && !user->admin) || kap_permission_names(bits & ~kap_user_expand_permissions(user), lacking)) {
        kap_reply_error(rq, 403, "user %.*s does not have the permission %s: ask an admin for the token",
                        KAP_STR_ARG(user->name), lacking[0]);
        return false;
    }
    user->admin = is_admin;
    user->permissions = is_admin ? KAP_PERMIT_NONE : bits;
    return true;
}

/* Assigns the token to the site if it only sends. Any other token needs a user, whom the machine's owner is not. */
static bool check_user(const struct kap_api *api, struct kap_request *rq, struct kap_token *t)
{
    struct kap_user stored;
    if (kap_token_only_sends(&t->user)) {
        kap_token_assign_to_site(t);
        return true;
    }
    if (t->is_sso ? !kap_token_is_of_site(t)
                  : kap_users_get(api->users, t->user.name, kap_request_arena(rq), &stored, NULL) == KAP_OK)
        return true;
    kap_reply_error(rq, 400,
                    "a token that does more than write points and post alerts belongs to a user: log in, or name the "
                    "user. `kapacitor user add root -type admin` creates the first one");
    return false;
}

/* Sets the expiry of the token from "duration". Without that, a token of the site does not expire. For tokens of users
 * of single sign-on, [sso] max-token-duration is a limit. */
static bool read_duration(const struct kap_api *api, struct kap_request *rq, const json_t *body, struct kap_token *t)
{
    KAP_AUTO_BUF struct kap_buf longest = { 0 };
    const struct kap_config_sso *sso = kap_config_section(api->config, "sso");
    const bool is_limited = t->is_sso && !kap_token_is_of_site(t);
    const int64_t longest_ns = is_limited ? KAP_MIN(sso->max_token_ns, MAX_LIFETIME_NS) : MAX_LIFETIME_NS;
    const struct kap_str text = kap_str_trim(kap_json_get_str(body, "duration"));
    int64_t ns = KAP_MIN(KAP_TOKEN_DEFAULT_LIFETIME_NS, longest_ns);
    kap_duration_format_influx(&longest, longest_ns);
    if (t->is_sso && sso->max_token_ns == 0)
        kap_reply_error(rq, 403, "users of single sign-on have no tokens: [sso] max-token-duration is 0");
    else if (text.n && (kap_parse_typed_duration(text, &ns, NULL) != KAP_OK || ns <= 0))
        kap_reply_error(rq, 400, "\"%.*s\" is no duration such as 12h or 90d", KAP_STR_ARG(text));
    else if (ns > longest_ns)
        kap_reply_error(rq, 400, "the token can be valid for %s at most%s", longest.p,
                        is_limited ? " ([sso] max-token-duration)" : "");
    else
        t->expires_ns = !text.n && kap_token_is_of_site(t) ? KAP_TOKEN_NEVER_NS : t->created_ns + ns;
    return t->expires_ns != 0;
}

static void create_token(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = kap_body_object(rq);
    KAP_AUTO_BUF struct kap_buf secret = { 0 };
    struct kap_token t = { .created_ns = kap_clock_wall(api->clock) / KAP_S * KAP_S,
                           .requested_ns = kap_api_get_arrival_ns(api, rq) };
    struct kap_error err;
    if (!body || !check_types(rq, body) || !read_owner(api, rq, body, &t) || !read_permissions(rq, body, &t.user) ||
        !check_user(api, rq, &t) || !read_duration(api, rq, body, &t))
        return;
    t.name = kap_str_trim(kap_json_get_str(body, "name"));
    const enum kap_status st = kap_tokens_create(api->users, &t, &secret, &err);
    if (st == KAP_OK)
        reply_with_token(api, rq, &t, kap_buf_str(&secret));
    else
        kap_reply_error(rq, st == KAP_EEXIST || st == KAP_ELIMIT ? 409 : kap_api_http_status(st), "%s", err.msg);
}

/* --- Changing a token --- */

/* Sets the token's expiry to "duration" from now, unless it is later. The lifetime of a token of a user of single
 * sign-on always counts from its creation, because it has the permissions that the user's groups gave at that time. */
static bool read_extension(const struct kap_api *api, struct kap_request *rq, const json_t *body, struct kap_token *t)
{
    const struct kap_config_sso *sso = kap_config_section(api->config, "sso");
    struct kap_token renewed = { .user = t->user,
                                 .is_sso = t->is_sso && !kap_token_is_of_site(t),
                                 .created_ns = kap_clock_wall(api->clock) / KAP_S * KAP_S };
    if (!read_duration(api, rq, body, &renewed))
        return false;
    if (renewed.is_sso && renewed.expires_ns - t->created_ns > sso->max_token_ns) {
        kap_reply_error(rq, 400, "the token would become older than [sso] max-token-duration: create a new one");
        return false;
    }
    t->expires_ns = KAP_MAX(t->expires_ns, renewed.expires_ns / KAP_S * KAP_S);
    return true;
}

static void extend_token(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = kap_body_object(rq);
    struct kap_token *token = body && check_types(rq, body) ? find_token(api, rq) : NULL;
    struct kap_error err;
    if (!token || !read_extension(api, rq, body, token))
        return;
    if (kap_tokens_extend(api->users, token, &err) == KAP_OK)
        reply_with_token(api, rq, token, KAP_STR(""));
    else
        kap_reply_failure(rq, err.status, &err);
}

static bool read_overlap(struct kap_request *rq, const json_t *body, int64_t *ret_ns)
{
    const struct kap_str text = kap_str_trim(kap_json_get_str(body, "overlap"));
    *ret_ns = text.n ? 0 : DEFAULT_OVERLAP_NS;
    if (!text.n || kap_str_is(text, "0") ||
        (kap_parse_typed_duration(text, ret_ns, NULL) == KAP_OK && *ret_ns >= 0 && *ret_ns <= MAX_LIFETIME_NS))
        return true;
    kap_reply_error(rq, 400, "\"%.*s\" is no overlap such as 0, 1h or 7d", KAP_STR_ARG(text));
    return false;
}

static void rotate_token(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    const int64_t now_ns = kap_clock_wall(api->clock) / KAP_S * KAP_S;
    json_auto_t *body = kap_body_object(rq);
    KAP_AUTO_BUF struct kap_buf secret = { 0 };
    struct kap_token *token = body && check_types(rq, body) ? find_token(api, rq) : NULL;
    struct kap_error err;
    int64_t overlap_ns;
    if (!token || !read_overlap(rq, body, &overlap_ns))
        return;
    token->last_used_ns = 0;
    token->requested_ns = kap_api_get_arrival_ns(api, rq);
    if (token->replaced_ns) /* Another member has made the new secret. */
        kap_reply_error(rq, 409, "this member does not have the token's current secret yet: try again");
    else if (token->expires_ns <= now_ns)
        kap_reply_error(rq, 409, "the token has expired: create it again");
    else if (kap_tokens_rotate(api->users, token, now_ns, overlap_ns, &secret, &err) == KAP_OK)
        reply_with_token(api, rq, token, kap_buf_str(&secret));
    else
        kap_reply_failure(rq, err.status, &err);
}

const struct kap_route kap_routes_tokens[] = {
    { "GET", "/tokens", list_tokens, KAP_FOR_ACCOUNTS, 0, "user" },
    { "POST", "/tokens", create_token, KAP_FOR_ACCOUNTS | KAP_ROUTE_STRICT | KAP_ROUTE_SHOWS_SECRET, 65536, NULL,
      "name user permissions duration" },
    { "POST", "/tokens/", rotate_token, KAP_FOR_ACCOUNTS | KAP_ROUTE_STRICT | KAP_ROUTE_SHOWS_SECRET, 65536, "user",
      "overlap", .audit = "overlap" },
    { "PATCH", "/tokens/", extend_token, KAP_FOR_ACCOUNTS | KAP_ROUTE_STRICT, 65536, "user", "duration",
      .audit = "duration" },
    { "DELETE", "/tokens/", revoke_token, KAP_FOR_ACCOUNTS | KAP_ROUTE_STRICT, 0, "user" },
    { 0 },
};
