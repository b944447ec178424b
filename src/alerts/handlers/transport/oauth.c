/* Implements oauth.h: prepares requests for OAuth 2 access tokens, and sends them to the token endpoint with blocking
 * calls of libcurl. */
#include "alerts/handlers/transport/oauth.h"

#include "base/encoding/json_repair.h"
#include "base/encoding/percent.h"
#include "base/network/blocked_addresses.h"
#include "base/text/redact.h"
#include "base/time/duration.h"
#include "net/http/client.h"

/* Time limit of one HTTP request. */
#define TIMEOUT_NS (10 * KAP_S)
/* How much of a response is read. */
#define RESPONSE_BYTES 65536
/* Longer lifetimes of tokens are reduced to this. */
#define LONGEST_LIFE_NS (365 * 24 * KAP_HOUR)

/* --- Fetching tokens --- */

/* Reads the token and its lifetime from the endpoint's response, {"access_token": "..", "expires_in": seconds}. The
 * default lifetime is an hour. Returns false if there is no token. */
static bool parse_response(struct kap_str body, struct kap_buf *token, int64_t *life_ns)
{
    json_auto_t *tree = kap_json_load_leniently(body, 0, NULL);
    const char *text = json_string_value(json_object_get(tree, "access_token"));
    const json_t *seconds = json_object_get(tree, "expires_in");
    const int64_t life_s = KAP_MIN(KAP_MAX(json_integer_value(seconds), 0), LONGEST_LIFE_NS / KAP_S);
    *life_ns = json_is_integer(seconds) ? life_s * KAP_S : KAP_HOUR;
    kap_buf_adds(token, text ? text : "");
    return token->n > 0;
}

/* Posts `form` to the endpoint once, and sets `status` to the HTTP status. With `use_basic_auth`, the client's ID and
 * secret are sent by HTTP Basic. Otherwise `form` must contain them. */
static enum kap_status request_token(const struct kap_oauth_request *s, const char *form, bool use_basic_auth,
                                     struct kap_buf *token, int64_t *life_ns, long *status, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_http_call call = { TIMEOUT_NS, s->cancel, &body, RESPONSE_BYTES, .truncates = true };
    CURL *e = kap_http_take_handle(NULL);
    if (!e)
        return kap_fail(err, KAP_EINTERNAL, "cannot start an HTTP request");
    kap_http_url(e, s->url);
    kap_http_set_up(e, (struct kap_http_tls){ 0 });
    kap_http_set_body(e, kap_str(form));
    if (use_basic_auth)
        kap_http_set_login(e, s->id.p, s->secret.p);
    const bool has_response = kap_http_run_call(e, &call);
    kap_http_release_handle(NULL, e);
    *status = call.status;
    if (!has_response)
        return kap_fail(err, KAP_EIO, "the token endpoint: %s", kap_blocked_error_text(call.code, NULL));
    if (parse_response(kap_buf_str(&body), token, life_ns))
        return KAP_OK;
    kap_redact_login(&body, s->id, s->secret);
    kap_redact_form(&body, s->secret); /* The secret is percent-encoded, like a value of the form. */
    kap_redact_form(&body, s->form);
    kap_redact_url_login(&body, s->url);
    return kap_fail(err, KAP_EIO, "the token endpoint answered %ld: %.*s", *status, (int)KAP_MIN(body.n, (size_t)200),
                    kap_buf_str(&body).p);
}

/* Tries HTTP Basic first, which every server must support (RFC 6749, 2.3.1). Some still require the credentials in the
 * form, so that is tried after a status of 4xx. */
enum kap_status kap_oauth_fetch_token(const struct kap_oauth_request *r, struct kap_buf *token, int64_t *life_ns,
                                      struct kap_error *err)
{
    long status = 0;
    const enum kap_status st = request_token(r, r->form.p, true, token, life_ns, &status, err);
    if (st == KAP_OK || status / 100 != 4)
        return st;
    KAP_AUTO_FREE char *form = kap_asprintf("%s&client_id=%s&client_secret=%s", r->form.p, r->id.p, r->secret.p);
    return request_token(r, form, false, token, life_ns, &status, err);
}

/* --- Preparing requests --- */

static void add_field(struct kap_buf *form, const char *name, struct kap_str value)
{
    kap_buf_addf(form, "&%s=", name);
    kap_url_escape(form, value);
}

/* Writes the form of a token request: the grant type, the scopes and the additional parameters. */
static void write_form(const struct kap_oauth_client *c, struct kap_buf *form)
{
    KAP_AUTO_BUF struct kap_buf scopes = { 0 };
    kap_buf_adds(form, "grant_type=client_credentials");
    for (size_t i = 0; i < c->scopes.n; i++)
        kap_buf_addf(&scopes, "%s%.*s", i ? " " : "", KAP_STR_ARG(c->scopes.v[i]));
    if (scopes.n)
        add_field(form, "scope", kap_buf_str(&scopes));
    for (size_t i = 0; i < c->parameters.n; i++)
        add_field(form, c->parameters.v[i].key.p, c->parameters.v[i].value.s);
}

struct kap_oauth_request kap_oauth_make_request(const struct kap_oauth_client *c, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 }, form = { 0 }, id = { 0 }, secret = { 0 };
    if (c->token_url.n)
        kap_buf_add(&url, c->token_url);
    else
        kap_buf_addf(&url, "https://login.microsoftonline.com/%.*s/oauth2/v2.0/token", KAP_STR_ARG(c->tenant_id));
    write_form(c, &form);
    kap_url_escape(&id, c->id);
    kap_url_escape(&secret, c->secret);
    const struct kap_oauth_request r = { kap_buf_str(&url), kap_buf_str(&form), kap_buf_str(&id),
                                         kap_buf_str(&secret) };
    return kap_oauth_copy_request(&r, arena);
}

struct kap_oauth_request kap_oauth_copy_request(const struct kap_oauth_request *r, struct kap_arena *arena)
{
    return (struct kap_oauth_request){ kap_arena_str(arena, r->url), kap_arena_str(arena, r->form),
                                       kap_arena_str(arena, r->id), kap_arena_str(arena, r->secret) };
}
