/* The access check of the HTTP server (auth.h). For each request, check_access() reads the credentials, identifies the
 * caller, and compares the caller's permissions with the KAP_FOR_* flags of the route. */
#include "api/http/authentication/auth.h"

#include "api/http/authentication/guests.h"
#include "api/http/authentication/jwt.h"
#include "api/http/authentication/sso.h"
#include "base/encoding/base64.h"
#include "base/memory/mem.h"
#include "config/definitions/sender_logins.h"
#include "config/definitions/users.h"
#include "config/section_sso.h"
#include "api/http/authentication/cookie.h"

#include <stdatomic.h>
#include <strings.h>

/* The user name with which an InfluxDB subscription sends its token as the password. */
#define SUBSCRIBER "~subscriber"
#define MAX_BASIC_BYTES 4096

struct kap_auth {
    struct kap_users *users;
    /* The borrowed secret that verifies JSON web tokens. */
    _Atomic(const struct kap_str *) secret;
    const struct kap_clock *clock;
    /* NULL unless single sign-on is enabled. */
    struct kap_sso *sso;
    struct kap_guests *guests;
};

/* The result of authentication: who sent the request. */
struct caller {
    struct kap_str name;
    /* For a subscription, the database to which it may write. */
    struct kap_str subscription_db;
    /* The caller is an InfluxDB subscription, not a user. */
    bool is_subscription;
    struct kap_user user;
    struct kap_login login;
    /* Why authentication failed, or NULL if it has not. */
    const char *refusal;
};

/* --- Reading credentials --- */

/* The kind of credentials. BEARER is a JSON web token, and NAMED_TOKEN an API token that this server has issued. */
enum method { NO_CREDENTIALS, PASSWORD, BEARER, NAMED_TOKEN, SUBSCRIPTION };

struct credentials {
    enum method method;
    struct kap_str name, secret; /* The user's name and password. For a token, `secret` is the token. */
};

/* Decodes the base64 text of basic authentication into user and password. Returns false if it is malformed. */
static bool read_basic(struct kap_request *rq, const char *text, struct credentials *ret)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 };
    if (strlen(text) > MAX_BASIC_BYTES || !kap_base64_decode(&plain, kap_str_trim(kap_str(text))))
        return false;
    const struct kap_str pair = kap_arena_str(kap_request_arena(rq), kap_buf_str(&plain));
    const char *colon = memchr(pair.p, ':', pair.n);
    if (colon == NULL)
        return false;
    ret->name = kap_strn(pair.p, (size_t)(colon - pair.p));
    ret->secret = kap_strn(colon + 1, pair.n - ret->name.n - 1);
    ret->method = kap_str_is(ret->name, SUBSCRIBER) ? SUBSCRIPTION : PASSWORD;
    return true;
}

/* Classifies the token of a "Bearer" or "Token" header, or of Opsgenie's "GenieKey". Clients of InfluxDB 2 and 3 can
 * only send a token, so USER:PASSWORD is accepted as one, as by InfluxDB 1.8. */
static struct credentials read_token(struct kap_str token)
{
    const char *colon = memchr(token.p, ':', token.n);
    if (!colon)
        return (struct credentials){ .method = kap_str_has_prefix(token, KAP_STR(KAP_TOKEN_PREFIX)) ? NAMED_TOKEN
                                                                                                    : BEARER,
                                     .name = KAP_STR(""),
                                     .secret = token };
    const size_t n = (size_t)(colon - token.p);
    return (struct credentials){ PASSWORD, kap_strn(token.p, n), kap_strn(colon + 1, token.n - n - 1) };
}

static bool is_opsgenie_request(const struct kap_request *rq)
{
    return kap_request_flags(rq) & KAP_FOR_SENDERS && kap_str_has_prefix(kap_request_path(rq), KAP_STR("/v2/"));
}

/* Returns whether the password of basic authentication is an API token, which is the only login that some programs
 * offer. The user name is then ignored. A real password may begin like a token, so the length must fit too, except in
 * Opsgenie's API, where the password is usually the key. */
static bool is_token_as_password(const struct kap_request *rq, struct kap_str password)
{
    return kap_str_has_prefix(password, KAP_STR(KAP_TOKEN_PREFIX)) &&
           (kap_str_trim(password).n == KAP_TOKEN_SECRET_BYTES || is_opsgenie_request(rq));
}

static struct credentials read_credentials(struct kap_request *rq)
{
    struct credentials c = { 0 };
    const char *header = kap_request_header(rq, "Authorization");
    if (header && (strncmp(header, "Bearer ", 7) == 0 || strncasecmp(header, "Token ", 6) == 0 ||
                   strncasecmp(header, "GenieKey ", 9) == 0))
        return read_token(kap_str(strchr(header, ' ') + 1));
    if (header && strncasecmp(header, "Basic ", 6) == 0 && read_basic(rq, header + 6, &c))
        return is_token_as_password(rq, c.secret) ? read_token(c.secret) : c;
    if (is_opsgenie_request(rq) && kap_request_query(rq, "apiKey").n)
        return read_token(kap_request_query(rq, "apiKey"));
    const struct kap_str u = kap_request_query(rq, "u"), p = kap_request_query(rq, "p");
    if (u.n > 0 && p.n > 0)
        return (struct credentials){ .method = PASSWORD, .name = u, .secret = p };
    return c;
}

static enum kap_access refuse(struct kap_request *rq, int status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Sets an error response, and returns KAP_ACCESS_REFUSED. */
static enum kap_access refuse(struct kap_request *rq, int status, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&text, fmt, ap);
    va_end(ap);
    kap_reply_error(rq, status, "%s", text.p);
    return KAP_ACCESS_REFUSED;
}

/* Records in `ret` why authentication failed, and returns KAP_ACCESS_REFUSED. It sets no response, because the request
 * may still continue with a session or without a login. */
static enum kap_access fail_login(struct kap_request *rq, const char *text, struct caller *ret)
{
    ret->refusal = kap_arena_str(kap_request_arena(rq), kap_str(text)).p;
    return KAP_ACCESS_REFUSED;
}

/* --- Authentication --- */

static enum kap_access find_user(struct kap_auth *a, struct kap_request *rq, struct kap_str name, struct caller *ret)
{
    struct kap_error err;
    ret->name = name;
    if (kap_users_get(a->users, name, kap_request_arena(rq), &ret->user, &err) == KAP_OK)
        return KAP_ACCESS_GRANTED;
    (void)kap_wrap(&err, "retrieving user \"%.*s\" from store", KAP_STR_ARG(name));
    return fail_login(rq, err.msg, ret);
}

/* Verifies a user's password. One that was verified before is accepted at once. Any other needs a slow hash, so the
 * check is deferred unless `may_wait` is set. */
static enum kap_access verify_password(struct kap_auth *a, struct kap_request *rq, const struct credentials *c,
                                       bool may_wait, struct caller *ret)
{
    if (c->name.n == 0)
        return fail_login(rq, "username required", ret);
    if (!kap_users_is_password_cached(a->users, c->name, c->secret)) {
        if (!may_wait) {
            kap_request_try_password(rq, c->name);
            return KAP_ACCESS_DEFERRED;
        }
        if (!kap_users_check_password(a->users, c->name, c->secret)) {
            kap_request_set_wrong_password(rq);
            return fail_login(rq, "authorization failed", ret);
        }
    }
    return find_user(a, rq, c->name, ret);
}

static enum kap_access verify_jwt(struct kap_auth *a, struct kap_request *rq, const struct credentials *c,
                                  struct caller *ret)
{
    struct kap_error err;
    struct kap_str name;
    if (kap_jwt_verify(c->secret, *atomic_load(&a->secret), kap_clock_wall(a->clock), kap_request_arena(rq), &name,
                       &err) != KAP_OK)
        return fail_login(rq, err.msg, ret);
    return find_user(a, rq, name, ret);
}

static enum kap_access verify_subscription_token(struct kap_auth *a, struct kap_request *rq,
                                                 const struct credentials *c, struct caller *ret)
{
    if (!kap_user_name_valid(c->secret))
        return fail_login(rq, "token must be a valid username", ret);
    if (!kap_users_find_subscription(a->users, c->secret, kap_request_arena(rq), &ret->subscription_db))
        return fail_login(rq, "invalid subscription token", ret);
    ret->name = KAP_STR(SUBSCRIBER);
    ret->is_subscription = true;
    return KAP_ACCESS_GRANTED;
}

static enum kap_access verify_named_token(struct kap_auth *a, struct kap_request *rq, const struct credentials *c,
                                          struct caller *ret)
{
    const int64_t now_ns = kap_clock_wall(a->clock);
    struct kap_token token;
    struct kap_error err;
    if (kap_tokens_verify(a->users, kap_str_trim(c->secret), now_ns, kap_request_arena(rq), &token, &err) != KAP_OK)
        return fail_login(rq, err.msg, ret);
    if (token.is_sso && !kap_sso_allows_token(a->sso, &token, now_ns))
        return fail_login(rq, "the token needs [sso], or is older than its max-token-duration", ret);
    ret->user = token.user;
    ret->name = token.user.name;
    ret->login.token = token.name;
    ret->login.is_sso = token.is_sso;
    return KAP_ACCESS_GRANTED;
}

/* Returns whether the credentials are neither a user's, nor an API token, nor a JSON web token, which has dots. */
static bool lacks_key(const struct credentials *c)
{
    return c->method != NAMED_TOKEN && c->name.n == 0 && !(c->secret.n && memchr(c->secret.p, '.', c->secret.n));
}

static enum kap_access verify_credentials(struct kap_auth *a, struct kap_request *rq, const struct credentials *c,
                                          bool may_wait, struct caller *ret)
{
    ret->login.kind = c->method == PASSWORD ? KAP_LOGIN_PASSWORD : KAP_LOGIN_TOKEN;
    if (is_opsgenie_request(rq) && lacks_key(c))
        return fail_login(
            rq, "the key is missing, or is not a token of Kapacitor: create one with 'kapacitor token add'", ret);
    switch (c->method) {
    case PASSWORD: return verify_password(a, rq, c, may_wait, ret);
    case BEARER: return verify_jwt(a, rq, c, ret);
    case NAMED_TOKEN: return verify_named_token(a, rq, c, ret);
    case SUBSCRIPTION: return verify_subscription_token(a, rq, c, ret);
    case NO_CREDENTIALS: break;
    }
    return fail_login(rq, "unable to parse authentication credentials", ret);
}

/* Determines who sent the request. A named token decides alone. Other credentials may belong to a proxy that has users
 * of its own, so two things take precedence over them:
 * - A session cookie, unless the credentials are found to be right. This lets a stored user work behind such a proxy.
 * - Without a session, the user whom the proxy names by single sign-on. */
static enum kap_access identify_caller(struct kap_auth *a, struct kap_request *rq, struct credentials c, bool may_wait,
                                       struct caller *ret)
{
    struct kap_str name;
    struct kap_error err;
    if (c.method == NAMED_TOKEN)
        return verify_credentials(a, rq, &c, may_wait, ret);
    if (kap_session_user(a->users, rq, kap_clock_wall(a->clock), &name)) {
        if (verify_credentials(a, rq, &c, may_wait, ret) == KAP_ACCESS_GRANTED)
            return KAP_ACCESS_GRANTED;
        *ret = (struct caller){ .login.kind = KAP_LOGIN_SESSION };
        return find_user(a, rq, name, ret);
    }
    const enum kap_status sso_status = kap_sso_identify_user(a->sso, rq, c.secret, &ret->user, &err);
    if (sso_status == KAP_OK) {
        ret->name = ret->user.name;
        ret->login = (struct kap_login){ .kind = KAP_LOGIN_PROXY, .is_sso = true };
        return KAP_ACCESS_GRANTED;
    }
    if (sso_status == KAP_ENOTFOUND && c.method == NO_CREDENTIALS && kap_request_flags(rq) & KAP_FOR_ANYBODY)
        return KAP_ACCESS_GRANTED;
    const enum kap_access access = verify_credentials(a, rq, &c, may_wait, ret);
    return ret->refusal && sso_status == KAP_EDENIED ? fail_login(rq, err.msg, ret) : access;
}

/* --- Authorization --- */

static bool is_below(struct kap_str path, const char *at)
{
    const size_t n = strlen(at);
    return path.n >= n && memcmp(path.p, at, n) == 0 && (path.n == n || path.p[n] == '/');
}

/* Returns the request's path without KAP_HTTP_BASE. Some paths, such as "/write", also exist without that prefix. */
static struct kap_str get_resource_path(const struct kap_request *rq)
{
    const struct kap_str path = kap_request_path(rq);
    const size_t base = sizeof KAP_HTTP_BASE - 1;
    return is_below(path, KAP_HTTP_BASE) ? kap_strn(path.p + base, path.n - base) : path;
}

/* Returns the word for the method's privilege in error messages. */
static const char *get_privilege_name(const char *method)
{
    return strcmp(method, "GET") == 0 ? "read" : strcmp(method, "DELETE") == 0 ? "delete" : "write";
}

static bool only_reads(const struct kap_request *rq)
{
    const char *method = kap_request_method(rq);
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0 || kap_request_flags(rq) & KAP_FOR_READERS;
}

/* Returns whether the caller's permissions satisfy the flags of the request's route. */
static bool may_call(const struct kap_request *rq, const struct caller *c)
{
    const unsigned route = kap_request_flags(rq), has = kap_user_expand_permissions(&c->user);
    if (c->user.admin || route & KAP_FOR_LOGIN)
        return true;
    if (c->is_subscription)
        return (route & (KAP_FOR_ANYBODY | KAP_FOR_USERS | KAP_FOR_WRITERS)) != 0;
    if (route & KAP_FOR_ACCOUNTS)
        return has != KAP_PERMIT_NONE && c->login.kind != KAP_LOGIN_TOKEN;
    return ((route & (KAP_FOR_ANYBODY | KAP_FOR_USERS)) && has != KAP_PERMIT_NONE) ||
           ((route & KAP_FOR_RESPONDERS) && has & KAP_PERMIT_RESPOND) ||
           ((route & KAP_FOR_SENDERS) && has & KAP_PERMIT_POST) ||
           ((route & KAP_FOR_BACKUPS) && has & KAP_PERMIT_BACKUP) ||
           ((route & KAP_FOR_WRITERS) && has & KAP_PERMIT_WRITE) ||
           ((route & KAP_FOR_CONFIG) && has & KAP_PERMIT_CONFIG) || ((route & KAP_FOR_API) && has & KAP_PERMIT_API) ||
           ((route & KAP_FOR_API) && has & KAP_PERMIT_READ && only_reads(rq));
}

/* Returns the end of a refusal, which names the least permission for the route. */
static const char *explain_missing_permission(struct kap_request *rq)
{
    const unsigned route = kap_request_flags(rq);
    if (route & KAP_FOR_WRITERS)
        return ": this needs the permission write_points";
    if (route & KAP_FOR_SENDERS)
        return ": this needs the permission post_alerts";
    if (route & KAP_FOR_API)
        return only_reads(rq) ? ": this needs the permission read_api" : ": this needs the permission api";
    if (route & KAP_FOR_CONFIG)
        return ": this needs the permission config_api";
    return route & (KAP_FOR_ANYBODY | KAP_FOR_USERS | KAP_FOR_ACCOUNTS) ? ": this needs any permission"
                                                                        : ": this needs an admin";
}

/* Responds with 403 and a message that says what the caller lacks. */
static enum kap_access refuse_route(struct kap_request *rq, const struct caller *c)
{
    const struct kap_str path = kap_request_path(rq), token = c->login.token;
    const unsigned route = kap_request_flags(rq);
    struct kap_arena *arena = kap_request_arena(rq);
    const char *who = token.n ? kap_arena_printf(arena, "token %s of user %.*s", token.p, KAP_STR_ARG(c->name))
                              : kap_arena_printf(arena, "user %.*s", KAP_STR_ARG(c->name));
    if (route & KAP_FOR_ACCOUNTS && c->login.kind == KAP_LOGIN_TOKEN)
        return refuse(rq, 403, "a token cannot manage tokens or passwords: use the password, or the console");
    if (route & KAP_FOR_API && c->user.permissions & KAP_PERMIT_RESPOND)
        return refuse(rq, 403, "%s may only read and respond: this needs the permission api", who);
    if (route & KAP_FOR_API && c->user.permissions & KAP_PERMIT_READ)
        return refuse(rq, 403, "%s may read only", who);
    if (route & KAP_FOR_SENDERS && !(route & KAP_FOR_API))
        return refuse(rq, 403, "%s needs the permission post_alerts", who);
    if (route & KAP_FOR_BACKUPS)
        return refuse(rq, 403, "%s needs the permission backup", who);
    if (c->user.permissions == KAP_PERMIT_POST)
        return refuse(
            rq, 403,
            "%s may only post alerts and pings: reading needs the permission read_api, and responding respond_api",
            who);
    /* The beginning of the text is that of InfluxData's Kapacitor. */
    return refuse(rq, 403, "%s does not have \"%s\" privilege for API endpoint \"%.*s\"%s", who,
                  get_privilege_name(kap_request_method(rq)), KAP_STR_ARG(path), explain_missing_permission(rq));
}

/* Refuses the request unless the caller may call its route. A subscription is limited to its database. */
static enum kap_access authorize(struct kap_request *rq, const struct caller *c)
{
    if (!may_call(rq, c))
        return refuse_route(rq, c);
    if (c->is_subscription)
        kap_request_restrict(rq, c->subscription_db);
    return KAP_ACCESS_GRANTED;
}

/* --- The access check --- */

/* Returns whether the route admits a caller without credentials who has the rights in `c`. */
static bool admits_guest(const struct kap_auth *a, const struct kap_request *rq, const struct caller *c)
{
    const unsigned route = kap_request_flags(rq);
    if (route & KAP_FOR_ACCOUNTS)
        return c->user.admin;
    if (route & KAP_FOR_LOGIN)
        return c->user.admin || c->user.permissions != KAP_PERMIT_NONE;
    return may_call(rq, c) || (route & KAP_FOR_USERS && !kap_guests_site_has_admin(a->guests));
}

/* Lets the request continue with the rights of a guest (guests.h), and returns true, if these suffice. */
static bool admit_as_guest(struct kap_auth *a, struct kap_request *rq)
{
    const struct caller c = { .user = kap_guests_get_rights(a->guests, rq) };
    if (!admits_guest(a, rq, &c))
        return false;
    kap_request_set_user(rq, c.user.name, c.user.admin, &(struct kap_login){ .permissions = c.user.permissions });
    if (!c.user.admin && !(kap_request_flags(rq) & (KAP_FOR_ANYBODY | KAP_FOR_USERS)))
        kap_guests_record(a->guests, rq, true, kap_clock_wall(a->clock));
    kap_guests_watch_response(a->guests, rq);
    return true;
}

/* Returns whether the credentials are meant for somebody else, as when Telegraf sends its login for InfluxDB to all its
 * URLs. Their sender is a guest. A token of this product, or the name of one of its users, is meant for it. */
static bool are_foreign(struct kap_auth *a, struct kap_request *rq, const struct credentials *c)
{
    struct kap_user ignored;
    return c->method != NAMED_TOKEN &&
           (c->method != PASSWORD || kap_users_get(a->users, c->name, kap_request_arena(rq), &ignored, NULL) != KAP_OK);
}

/* Returns the reason for refusing a guest, followed by the command that gives it access. */
static const char *explain_refusal(const struct kap_auth *a, struct kap_request *rq, const char *why)
{
    struct kap_arena *arena = kap_request_arena(rq);
    const bool has_admin = kap_guests_site_has_admin(a->guests);
    if (kap_request_is_sending(rq))
        return kap_arena_printf(
            arena, "%s: give this sender a token, from `%skapacitor token add NAME -permission %s`%s", why,
            has_admin ? "" : "sudo ", kap_request_flags(rq) & KAP_FOR_SENDERS ? "post_alerts" : "write_points",
            has_admin ? "" : " on the server's machine");
    if (has_admin && kap_str_is(kap_request_path(rq), "/metrics"))
        return kap_arena_printf(
            arena, "%s: give this scraper a token, from `kapacitor token add NAME -permission read_api`", why);
    return has_admin ? why
                     : kap_arena_printf(arena,
                                        "%s: this site has no admin yet, so only the owner of the server's machine may "
                                        "use it; create one there with `sudo kapacitor user add NAME -type admin`. "
                                        "If the server does not listen on localhost, run `sudo kapacitord reset-admin "
                                        "[-config FILE] NAME` instead, and send the server SIGHUP",
                                        why);
}

/* Handles a failed authentication. It responds with 401, except that a KAP_FOR_LOGIN route continues without a user. */
static enum kap_access refuse_credentials(struct kap_request *rq, const char *why)
{
    kap_httpd_stats(kap_request_server(rq))->auth_failed++;
    /* Calendar programs send credentials only after this challenge. It is omitted elsewhere, because a browser would
     * show its own login dialog over the page. */
    if (kap_str_has_prefix(get_resource_path(rq), KAP_STR("/oncall/")) &&
        kap_str_has_suffix(get_resource_path(rq), KAP_STR(".ics")))
        kap_reply_header(rq, "WWW-Authenticate", "Basic realm=\"Kapacitor\", charset=\"UTF-8\"");
    if (!(kap_request_flags(rq) & KAP_FOR_LOGIN))
        return refuse(rq, 401, "%s", why);
    kap_request_set_refusal(rq, why);
    return KAP_ACCESS_GRANTED;
}

/* Records the result of a request with a token or a password, by which the server notices a sender that is locked out.
 * The credentials of a caller whom a session or a proxy has identified were not used. Returns whether the credentials
 * are known to have worked. */
static bool record_attempt(struct kap_auth *a, const struct kap_request *rq, const struct credentials *credentials,
                           const struct caller *c, enum kap_login_result result)
{
    const unsigned route = kap_request_flags(rq), write = KAP_FOR_WRITERS | KAP_ROUTE_LARGE;
    const bool is_token = credentials->method == NAMED_TOKEN;
    if (!is_token && !(credentials->method == PASSWORD && c->login.kind == KAP_LOGIN_PASSWORD))
        return false;
    const struct kap_login_attempt attempt = {
        .user = is_token && c->name.n ? c->name : credentials->name,
        .secret = is_token ? kap_str_trim(credentials->secret) : credentials->secret,
        .is_token = is_token,
        .purpose = route & KAP_FOR_SENDERS    ? KAP_PERMIT_POST
                   : (route & write) == write ? KAP_PERMIT_WRITE
                                              : KAP_PERMIT_NONE,
        .result = result,
        .wall_ns = kap_clock_wall(a->clock),
    };
    return kap_sender_logins_record(a->users, &attempt);
}

static enum kap_access check_access(void *ctx, struct kap_request *rq, bool may_wait)
{
    struct kap_auth *a = ctx;
    struct caller c = { 0 };
    if (kap_request_flags(rq) & KAP_FOR_LINKS)
        return KAP_ACCESS_GRANTED;
    const struct credentials credentials = read_credentials(rq);
    const bool is_foreign = are_foreign(a, rq, &credentials);
    /* A foreign password is not verified, because that is slow, and delays the response. */
    enum kap_access access = identify_caller(a, rq, credentials, may_wait && !is_foreign, &c);
    const bool is_identified = access == KAP_ACCESS_GRANTED && c.login.kind != KAP_LOGIN_NONE;
    /* A sender loses no data by a wrong password as long as it needs none. */
    const bool is_guest = is_foreign ? !is_identified
                                     : c.refusal && credentials.method == PASSWORD && kap_request_is_sending(rq);
    const bool awaits_anonymous = kap_users_is_anonymous_awaited(a->users); /* It may be created at any moment. */
    if (is_guest && admit_as_guest(a, rq))
        return KAP_ACCESS_GRANTED;
    /* Many senders drop their data after 401, and repeat them after 503. */
    if (is_guest && c.refusal && awaits_anonymous && !(kap_request_flags(rq) & KAP_FOR_LOGIN)) {
        kap_reply_header(rq, "Retry-After", "1");
        return refuse(rq, 503, "the server is starting");
    }
    if (is_foreign && may_wait && access == KAP_ACCESS_DEFERRED)
        access = identify_caller(a, rq, credentials, true, &c);
    if (c.refusal) {
        const bool is_known = record_attempt(a, rq, &credentials, &c, KAP_LOGIN_RESULT_UNAUTHENTICATED);
        if (is_guest && is_foreign)
            kap_guests_record(a->guests, rq, false, kap_clock_wall(a->clock));
        else if (!is_known && kap_request_flags(rq) & KAP_FOR_SENDERS)
            kap_guests_record_stranger(a->guests, rq);
        if (!(kap_request_flags(rq) & KAP_FOR_SENDERS)) /* The path may be wrong, which no credentials would repair. */
            kap_guests_watch_response(a->guests, rq);
        return refuse_credentials(rq, is_foreign ? explain_refusal(a, rq, c.refusal) : c.refusal);
    }
    /* The check is deferred, or the route needs no login. */
    if (access != KAP_ACCESS_GRANTED || c.login.kind == KAP_LOGIN_NONE)
        return access;
    c.login.permissions = c.user.permissions;
    kap_request_set_user(rq, c.name, c.user.admin, &c.login);
    access = authorize(rq, &c);
    const bool is_known = record_attempt(
        a, rq, &credentials, &c, access == KAP_ACCESS_GRANTED ? KAP_LOGIN_RESULT_ACCEPTED : KAP_LOGIN_RESULT_FORBIDDEN);
    if (!is_known || access == KAP_ACCESS_GRANTED)
        kap_guests_watch_response(a->guests, rq);
    return access;
}

struct kap_auth *kap_auth_new(struct kap_users *users, struct kap_guests *guests, const struct kap_str *shared_secret,
                              const struct kap_clock *clock)
{
    struct kap_auth *a = KAP_NEW(struct kap_auth);
    a->users = users;
    a->guests = guests;
    kap_auth_set_secret(a, shared_secret);
    a->clock = clock;
    return a;
}

void kap_auth_set_secret(struct kap_auth *a, const struct kap_str *shared_secret)
{
    atomic_store(&a->secret, shared_secret);
}

void kap_auth_configure_sso(struct kap_auth *a, const struct kap_config *config)
{
    a->sso = kap_sso_new(config);
    if (!kap_config_has_sso_admins(config))
        kap_users_protect_last_admin(a->users);
}

void kap_auth_free(struct kap_auth *a)
{
    if (a)
        kap_sso_free(a->sso);
    kap_free(a);
}

void kap_auth_install(struct kap_auth *a, struct kap_httpd *h)
{
    kap_httpd_set_access_check(h, check_access, a);
}
