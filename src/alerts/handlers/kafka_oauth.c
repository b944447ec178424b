#include "alerts/handlers/kafka_oauth.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/blocked.h"
#include "base/http.h"
#include "base/percent.h"

#include <curl/curl.h>

#define TIMEOUT_S 10L
#define STATIC_LIFE (365 * 24 * KAP_HOUR) /* the lifetime of a configured token is not known */

struct kap_kafka_tokens {
    char *url, *form; /* NULL: the token is `token` */
    char *client;     /* its ID and secret as further fields of the form */
    char *id, *secret;
    char *token, *principal;
    const char **extensions; /* names and values in turn */
    size_t nextensions;
    int64_t margin_ns;
};

enum kap_status kap_kafka_oauth_check(const struct kap_kafka_oauth *o, struct kap_error *err)
{
    const char *service = o->service.n ? o->service.p : "custom";
    const bool azure = strcasecmp(service, "azuread") == 0, auth0 = strcasecmp(service, "auth0") == 0;
    if (!azure && !auth0 && strcasecmp(service, "custom") != 0)
        return kap_fail(err, KAP_EINVAL, "sasl-oauth-service \"%s\" is not custom, auth0 or azuread", service);
    if (o->access_token.n)
        return o->token_url.n || o->service.n
                   ? kap_fail(err, KAP_EINVAL, "sasl-access-token excludes sasl-oauth-service and sasl-oauth-token-url")
                   : KAP_OK;
    if (!o->client_id.n || !o->client_secret.n)
        return kap_fail(err, KAP_EINVAL, "sasl-oauth-client-id and sasl-oauth-client-secret are needed");
    if (azure ? !o->tenant_id.n : !o->token_url.n)
        return kap_fail(err, KAP_EINVAL, "%s is needed", azure ? "sasl-oauth-tenant-id" : "sasl-oauth-token-url");
    return KAP_OK;
}

/* --- tokens --- */

static size_t take_body(char *p, size_t size, size_t n, void *ctx)
{
    kap_buf_addn(ctx, p, size * n);
    return size * n;
}

/* The endpoint's answer: {"access_token": "..", "expires_in": seconds}. */
static enum kap_status read_answer(struct kap_str body, long status, struct kap_buf *token, int64_t *life_ns,
                                   struct kap_error *err)
{
    json_t *tree = json_loadb(body.p, body.n, 0, NULL);
    const char *text = json_string_value(json_object_get(tree, "access_token"));
    const json_t *seconds = json_object_get(tree, "expires_in");
    const int64_t life_s = KAP_MIN(KAP_MAX(json_integer_value(seconds), 0), STATIC_LIFE / KAP_S);
    *life_ns = json_is_integer(seconds) ? life_s * KAP_S : KAP_HOUR;
    kap_buf_adds(token, text ? text : "");
    json_decref(tree);
    return token->n ? KAP_OK
                    : kap_fail(err, KAP_EIO, "the token endpoint answered %ld: %.*s", status,
                               (int)KAP_MIN(body.n, (size_t)200), body.p);
}

/* Once; `form` has the client's ID and secret, or they go as HTTP Basic. */
static enum kap_status ask(const struct kap_kafka_tokens *s, const char *form, bool basic, struct kap_buf *token,
                           int64_t *life_ns, long *status, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { .max = 65536 };
    CURL *e = curl_easy_init();
    if (!e)
        return kap_fail(err, KAP_EINTERNAL, "cannot start an HTTP request");
    kap_http_url(e, kap_str(s->url));
    kap_http_set_up(e, (struct kap_http_tls){ 0 });
    curl_easy_setopt(e, CURLOPT_POSTFIELDS, form);
    if (basic) {
        curl_easy_setopt(e, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC);
        curl_easy_setopt(e, CURLOPT_USERNAME, s->id);
        curl_easy_setopt(e, CURLOPT_PASSWORD, s->secret);
    }
    curl_easy_setopt(e, CURLOPT_TIMEOUT, TIMEOUT_S);
    curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, take_body);
    curl_easy_setopt(e, CURLOPT_WRITEDATA, &body);
    const CURLcode code = kap_http_perform(e, NULL);
    *status = 0;
    curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, status);
    curl_easy_cleanup(e);
    if (code != CURLE_OK)
        return kap_fail(err, KAP_EIO, "the token endpoint: %s", kap_blocked_problem(code, NULL));
    return read_answer(kap_buf_str(&body), *status, token, life_ns, err);
}

/* RFC 6749, 2.3.1: every server knows clients that log in by HTTP Basic; some want them in the form. */
static enum kap_status fetch(const struct kap_kafka_tokens *s, struct kap_buf *token, int64_t *life_ns,
                             struct kap_error *err)
{
    long status;
    const enum kap_status st = ask(s, s->form, true, token, life_ns, &status, err);
    if (st == KAP_OK || status / 100 != 4)
        return st;
    KAP_AUTO_FREE char *form = kap_asprintf("%s%s", s->form, s->client);
    return ask(s, form, false, token, life_ns, &status, err);
}

void kap_kafka_tokens_refresh(const struct kap_kafka_tokens *s, rd_kafka_t *rk)
{
    KAP_AUTO_BUF struct kap_buf token = { 0 };
    struct kap_error err = { 0 };
    int64_t life_ns = STATIC_LIFE;
    if (s->token)
        kap_buf_adds(&token, s->token);
    else if (fetch(s, &token, &life_ns, &err) != KAP_OK) {
        rd_kafka_oauthbearer_set_token_failure(rk, err.msg);
        return;
    }
    const int64_t until_ns = kap_clock_wall(&kap_clock_system) + KAP_MAX(life_ns - s->margin_ns, KAP_S);
    char why[256];
    if (rd_kafka_oauthbearer_set_token(rk, token.p, until_ns / KAP_MS, s->principal, s->extensions, s->nextensions, why,
                                       sizeof why) != RD_KAFKA_RESP_ERR_NO_ERROR)
        rd_kafka_oauthbearer_set_token_failure(rk, why);
}

/* --- settings --- */

static void add_field(struct kap_buf *form, const char *name, struct kap_str value)
{
    kap_buf_addf(form, "&%s=", name);
    kap_url_escape(form, value);
}

static char *form_of(const struct kap_kafka_oauth *o)
{
    struct kap_buf form = { 0 };
    KAP_AUTO_BUF struct kap_buf scopes = { 0 };
    kap_buf_adds(&form, "grant_type=client_credentials");
    for (size_t i = 0; i < o->scopes.n; i++)
        kap_buf_addf(&scopes, "%s%.*s", i ? " " : "", KAP_STR_ARG(o->scopes.v[i]));
    if (scopes.n)
        add_field(&form, "scope", kap_buf_str(&scopes));
    for (size_t i = 0; i < o->parameters.n; i++)
        add_field(&form, o->parameters.v[i].key.p, o->parameters.v[i].value.s);
    return kap_buf_take(&form);
}

static char *escaped(struct kap_str s)
{
    struct kap_buf b = { 0 };
    kap_url_escape(&b, s);
    return kap_buf_take(&b);
}

struct kap_kafka_tokens *kap_kafka_tokens_new(const struct kap_kafka_oauth *o)
{
    struct kap_kafka_tokens *s = KAP_NEW(struct kap_kafka_tokens);
    s->margin_ns = o->margin_ns;
    s->principal = kap_strndup(o->client_id.p, o->client_id.n);
    if (o->access_token.n) {
        s->token = kap_strndup(o->access_token.p, o->access_token.n);
    } else {
        struct kap_buf client = { 0 };
        add_field(&client, "client_id", o->client_id);
        add_field(&client, "client_secret", o->client_secret);
        s->client = kap_buf_take(&client);
        s->id = escaped(o->client_id); /* in Basic, too, they are encoded as in a form */
        s->secret = escaped(o->client_secret);
        s->form = form_of(o);
        s->url = strcasecmp(o->service.p, "azuread") == 0
                     ? kap_asprintf("https://login.microsoftonline.com/%.*s/oauth2/v2.0/token",
                                    KAP_STR_ARG(o->tenant_id))
                     : kap_strndup(o->token_url.p, o->token_url.n);
    }
    s->nextensions = 2 * o->extensions.n;
    s->extensions = KAP_ARRAY(const char *, s->nextensions + 1);
    for (size_t i = 0; i < o->extensions.n; i++) {
        s->extensions[2 * i] = kap_strdup(o->extensions.v[i].key.p);
        s->extensions[2 * i + 1] = kap_strdup(o->extensions.v[i].value.s.p);
    }
    return s;
}

void kap_kafka_tokens_free(struct kap_kafka_tokens *s)
{
    if (!s)
        return;
    char *const texts[] = { s->url, s->form, s->client, s->id, s->secret, s->token, s->principal };
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        kap_free(texts[i]);
    for (size_t i = 0; i < s->nextensions; i++)
        kap_free((void *)(uintptr_t)s->extensions[i]);
    kap_free((void *)s->extensions);
    kap_free(s);
}
