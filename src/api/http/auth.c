#include "api/http/auth.h"

#include "api/http/jwt.h"
#include "base/base64.h"
#include "base/mem.h"
#include "config/definitions/users.h"
#include "api/http/cookie.h"

#include <stdatomic.h>
#include <strings.h>

#define SUBSCRIBER "~subscriber"
#define MAX_BASIC_BYTES 4096

struct kap_auth {
    struct kap_users *users;
    _Atomic(const struct kap_str *) secret; /* borrowed */
    const struct kap_clock *clock;
};

/* Who asks, once it is known. */
struct caller {
    struct kap_str name;
    struct kap_str token_db; /* a subscription's */
    bool is_token;
    struct kap_user user;
    const char *refusal; /* why no user is logged in; else NULL */
};

/* --- credentials --- */

enum method { NO_CREDENTIALS, PASSWORD, BEARER, SUBSCRIPTION };

struct credentials {
    enum method method;
    struct kap_str name, secret; /* of a bearer: secret is the token */
};

/* "dXNlcjpwYXNz" as user and password; false: no basic credentials. */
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

/* Clients of InfluxDB 2 and 3 have a token, which for a server of users is USER:PASSWORD, as at InfluxDB 1.8. */
static struct credentials read_token(struct kap_str token)
{
    const char *colon = memchr(token.p, ':', token.n);
    if (!colon)
        return (struct credentials){ .method = BEARER, .name = KAP_STR(""), .secret = token };
    const size_t n = (size_t)(colon - token.p);
    return (struct credentials){ PASSWORD, kap_strn(token.p, n), kap_strn(colon + 1, token.n - n - 1) };
}

static struct credentials read_credentials(struct kap_request *rq)
{
    struct credentials c = { 0 };
    const char *header = kap_request_header(rq, "Authorization");
    if (header && (strncmp(header, "Bearer ", 7) == 0 || strncasecmp(header, "Token ", 6) == 0))
        return read_token(kap_str(strchr(header, ' ') + 1));
    if (header && strncasecmp(header, "Basic ", 6) == 0 && read_basic(rq, header + 6, &c))
        return c;
    const struct kap_str u = kap_request_query(rq, "u"), p = kap_request_query(rq, "p");
    if (u.n > 0 && p.n > 0)
        return (struct credentials){ .method = PASSWORD, .name = u, .secret = p };
    return c;
}

static enum kap_gate refuse(struct kap_request *rq, int status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
static enum kap_gate refuse(struct kap_request *rq, int status, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&text, fmt, ap);
    va_end(ap);
    kap_reply_error(rq, status, "%s", text.p);
    return KAP_GATE_REFUSED;
}

static enum kap_gate unauthorized(struct kap_request *rq, const char *text, struct caller *ret)
{
    ret->refusal = kap_arena_str(kap_request_arena(rq), kap_str(text)).p;
    return KAP_GATE_REFUSED;
}

/* --- who --- */

static enum kap_gate find_user(struct kap_auth *a, struct kap_request *rq, struct kap_str name, struct caller *ret)
{
    struct kap_error err;
    ret->name = name;
    if (kap_users_get(a->users, name, kap_request_arena(rq), &ret->user, &err) == KAP_OK)
        return KAP_GATE_OPEN;
    (void)kap_wrap(&err, "retrieving user \"%.*s\" from store", KAP_STR_ARG(name));
    return unauthorized(rq, err.msg, ret);
}

static enum kap_gate by_password(struct kap_auth *a, struct kap_request *rq, const struct credentials *c, bool may_wait,
                                 struct caller *ret)
{
    if (c->name.n == 0)
        return unauthorized(rq, "username required", ret);
    if (!kap_users_remember(a->users, c->name, c->secret)) {
        if (!may_wait) {
            kap_request_try_password(rq, c->name);
            return KAP_GATE_LATER;
        }
        if (!kap_users_check(a->users, c->name, c->secret)) {
            kap_request_set_wrong_password(rq);
            return unauthorized(rq, "authorization failed", ret);
        }
    }
    return find_user(a, rq, c->name, ret);
}

static enum kap_gate by_bearer(struct kap_auth *a, struct kap_request *rq, const struct credentials *c,
                               struct caller *ret)
{
    struct kap_error err;
    struct kap_str name;
    if (kap_jwt_username(c->secret, *atomic_load(&a->secret), kap_clock_wall(a->clock), kap_request_arena(rq), &name,
                         &err) != KAP_OK)
        return unauthorized(rq, err.msg, ret);
    return find_user(a, rq, name, ret);
}

static enum kap_gate by_token(struct kap_auth *a, struct kap_request *rq, const struct credentials *c,
                              struct caller *ret)
{
    if (!kap_user_name_valid(c->secret))
        return unauthorized(rq, "token must be a valid username", ret);
    if (!kap_users_token(a->users, c->secret, kap_request_arena(rq), &ret->token_db))
        return unauthorized(rq, "invalid subscription token", ret);
    ret->name = KAP_STR(SUBSCRIBER);
    ret->is_token = true;
    return KAP_GATE_OPEN;
}

static enum kap_gate identify(struct kap_auth *a, struct kap_request *rq, bool may_wait, struct caller *ret)
{
    const struct credentials c = read_credentials(rq);
    switch (c.method) {
    case PASSWORD: return by_password(a, rq, &c, may_wait, ret);
    case BEARER: return by_bearer(a, rq, &c, ret);
    case SUBSCRIPTION: return by_token(a, rq, &c, ret);
    case NO_CREDENTIALS: break;
    }
    return unauthorized(rq, "unable to parse authentication credentials", ret);
}

/* --- whether --- */

static bool is_below(struct kap_str path, const char *at)
{
    const size_t n = strlen(at);
    return path.n >= n && memcmp(path.p, at, n) == 0 && (path.n == n || path.p[n] == '/');
}

/* "/write" stands at the root as well. */
static struct kap_str resource(const struct kap_request *rq)
{
    const struct kap_str path = kap_request_path(rq);
    const size_t base = sizeof KAP_HTTP_BASE - 1;
    return is_below(path, KAP_HTTP_BASE) ? kap_strn(path.p + base, path.n - base) : path;
}

static const char *privilege(const char *method)
{
    return strcmp(method, "GET") == 0 ? "read" : strcmp(method, "DELETE") == 0 ? "delete" : "write";
}

static bool only_reads(const struct kap_request *rq)
{
    const char *method = kap_request_method(rq);
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0 || kap_request_flags(rq) & KAP_FOR_READERS;
}

static bool may_call(const struct kap_request *rq, const struct caller *c)
{
    const unsigned route = kap_request_flags(rq), has = c->user.permissions;
    if (c->user.admin || route & KAP_FOR_LOGIN)
        return true;
    if (c->is_token)
        return (route & (KAP_FOR_ANYBODY | KAP_FOR_USERS | KAP_FOR_WRITERS)) != 0;
    return ((route & (KAP_FOR_ANYBODY | KAP_FOR_USERS)) && has != KAP_PERMIT_NONE) ||
           ((route & KAP_FOR_WRITERS) && has & KAP_PERMIT_WRITE) ||
           ((route & KAP_FOR_CONFIG) && has & KAP_PERMIT_CONFIG) || ((route & KAP_FOR_API) && has & KAP_PERMIT_API) ||
           ((route & KAP_FOR_API) && has & KAP_PERMIT_READ && only_reads(rq));
}

static enum kap_gate authorize(struct kap_request *rq, const struct caller *c)
{
    const struct kap_str path = kap_request_path(rq);
    const char *method = kap_request_method(rq);
    if (!may_call(rq, c) && c->user.permissions & KAP_PERMIT_READ && kap_request_flags(rq) & KAP_FOR_API)
        return refuse(rq, 403, "user %.*s may read only", KAP_STR_ARG(c->name));
    if (!may_call(rq, c))
        return refuse(rq, 403, "user %.*s does not have \"%s\" privilege for API endpoint \"%.*s\"",
                      KAP_STR_ARG(c->name), privilege(method), KAP_STR_ARG(path));
    if (c->is_token)
        kap_request_restrict(rq, c->token_db);
    return KAP_GATE_OPEN;
}

/* --- the gate --- */

static bool makes_first_admin(struct kap_auth *a, struct kap_request *rq)
{
    return strcmp(kap_request_method(rq), "POST") == 0 && kap_str_is(resource(rq), "/users") &&
           kap_request_is_local(rq) && !kap_users_has_admin(a->users);
}

static enum kap_gate refuse_credentials(struct kap_request *rq, const char *why)
{
    kap_httpd_stats(kap_request_server(rq))->auth_failed++;
    /* Calendar programs log in only when they are asked to. Elsewhere a browser would show its own dialog over the page. */
    if (kap_str_has_prefix(resource(rq), KAP_STR("/oncall/")) && kap_str_has_suffix(resource(rq), KAP_STR(".ics")))
        kap_reply_header(rq, "WWW-Authenticate", "Basic realm=\"Kapacitor\", charset=\"UTF-8\"");
    if (!(kap_request_flags(rq) & KAP_FOR_LOGIN))
        return refuse(rq, 401, "%s", why);
    kap_request_set_refusal(rq, why);
    return KAP_GATE_OPEN;
}

static enum kap_gate check(void *ctx, struct kap_request *rq, bool may_wait)
{
    struct kap_auth *a = ctx;
    struct caller c = { 0 };
    if (kap_request_flags(rq) & KAP_FOR_LINKS)
        return KAP_GATE_OPEN;
    if (makes_first_admin(a, rq)) {
        kap_request_set_user(rq, KAP_STR(""), false);
        return kap_request_is_relayed(rq)
                   ? refuse(rq, 401,
                            "the first admin is made on this machine itself, not by a web page or through a proxy: "
                            "kapacitor user add NAME -type admin")
                   : KAP_GATE_OPEN;
    }
    const bool has_none = read_credentials(rq).method == NO_CREDENTIALS;
    struct kap_str name;
    const bool has_session = kap_session_user(a->users, rq, kap_clock_wall(a->clock), &name);
    if (kap_request_flags(rq) & KAP_FOR_ANYBODY && has_none && !has_session)
        return KAP_GATE_OPEN;
    enum kap_gate gate = has_none && has_session ? find_user(a, rq, name, &c) : identify(a, rq, may_wait, &c);
    /* The credentials may be those of a proxy with users of its own: the session counts, before any slow check. */
    if (has_session && !has_none && (c.refusal || gate == KAP_GATE_LATER)) {
        c = (struct caller){ 0 };
        gate = find_user(a, rq, name, &c);
    }
    if (c.refusal)
        return refuse_credentials(rq, c.refusal);
    if (gate != KAP_GATE_OPEN)
        return gate;
    kap_request_set_user(rq, c.name, c.user.admin);
    if (!c.user.admin && !(c.user.permissions & KAP_PERMIT_API))
        kap_request_set_reader(rq);
    if (c.user.permissions & (KAP_PERMIT_EXEC | KAP_PERMIT_FILES))
        kap_request_set_host_right(rq, c.user.permissions & KAP_PERMIT_EXEC ? KAP_HOST_EXEC : KAP_HOST_READ);
    return authorize(rq, &c);
}

struct kap_auth *kap_auth_new(struct kap_users *users, const struct kap_str *shared_secret,
                              const struct kap_clock *clock)
{
    struct kap_auth *a = KAP_NEW(struct kap_auth);
    a->users = users;
    kap_auth_secret(a, shared_secret);
    a->clock = clock;
    return a;
}

void kap_auth_secret(struct kap_auth *a, const struct kap_str *shared_secret)
{
    atomic_store(&a->secret, shared_secret);
}

void kap_auth_free(struct kap_auth *a)
{
    kap_free(a);
}

void kap_auth_guard(struct kap_auth *a, struct kap_httpd *h)
{
    kap_httpd_guard(h, check, a);
}
