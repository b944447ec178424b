/* Fetches an access token for the Google Cloud API with a service account's key, a user's refresh token, or from the
 * instance's metadata server. google.h says which of them is used. */
#include "inputs/scraping/google.h"

#include "base/encoding/base64.h"
#include "base/encoding/json_member.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/http_client.h"

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <stdio.h>

#define TOKEN_URL "https://oauth2.googleapis.com/token"
#define REQUEST_TIMEOUT_NS (10 * KAP_S)

/* The arguments of kap_google_fetch_token(). */
struct token_request {
    struct kap_str scope;
    const struct kap_clock *clock;
    const _Atomic bool *cancel;
    struct kap_buf *ret;
};

/* Sends a GET request, or a POST if `form` is not empty, and appends the access token of the response to `f->ret`. If
 * `header` is not NULL, it is sent with the value "Google". */
static enum kap_status request_token(const struct token_request *f, const char *url, const char *header,
                                     struct kap_str form, struct kap_error *err)
{
    struct kap_input_request r;
    struct kap_input_tls tls;
    json_t *response;
    kap_input_tls_init(&tls);
    if (!kap_input_request_begin(&r, url, &tls))
        return kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    if (header)
        kap_input_request_add_header(&r, header, KAP_STR("Google"));
    if (form.n)
        kap_input_request_set_body(&r, "POST", form);
    KAP_TRY(kap_input_request_send_json(&r, REQUEST_TIMEOUT_NS, f->cancel, &response, err));
    const struct kap_str token = kap_json_get_str(response, "access_token");
    kap_buf_add(f->ret, token);
    const bool ok = token.n != 0;
    json_decref(response);
    return ok ? KAP_OK : kap_fail(err, KAP_EINVAL, "the response has no access_token");
}

/* --- Credentials files --- */

/* Completes the JSON Web Token in `token` by appending its RS256 signature (RFC 7518). */
static enum kap_status sign_jwt(struct kap_buf *token, struct kap_str private_key, struct kap_error *err)
{
    if (private_key.n == 0)
        return kap_fail(err, KAP_EINVAL, "it has no private_key");
    unsigned char signature[1024];
    size_t n = sizeof signature;
    BIO *pem = BIO_new_mem_buf(private_key.p, (int)private_key.n);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(pem, NULL, NULL, NULL);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    const bool ok = key && EVP_DigestSignInit(ctx, NULL, EVP_sha256(), NULL, key) == 1 &&
                    EVP_DigestSign(ctx, signature, &n, (const unsigned char *)token->p, token->n) == 1;
    EVP_MD_CTX_free(ctx);
    EVP_PKEY_free(key);
    BIO_free(pem);
    if (!ok)
        return kap_fail(err, KAP_EINVAL, "its private_key cannot be used");
    kap_buf_addc(token, '.');
    kap_base64url(token, kap_strn((const char *)signature, n));
    return KAP_OK;
}

/* Exchanges a JSON Web Token, signed with the service account's key, for an access token. See
 * https://developers.google.com/identity/protocols/oauth2/service-account#authorizingrequests */
static enum kap_status fetch_for_service_account(const struct token_request *f, const json_t *file,
                                                 struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf token = { 0 }, form = { 0 };
    const struct kap_str given = kap_json_get_str(file, "token_uri"), url = given.n ? given : KAP_STR(TOKEN_URL);
    const json_int_t now_s = kap_clock_wall(f->clock) / KAP_S;
    json_t *claims = json_pack("{s:s%, s:s%, s:s%, s:I, s:I}", "iss", kap_json_get_str(file, "client_email").p,
                               kap_json_get_str(file, "client_email").n, "scope", f->scope.p, f->scope.n, "aud", url.p,
                               url.n, "iat", now_s, "exp", now_s + 3600);
    if (!claims)
        return kap_fail(err, KAP_EINVAL, "it has no client_email");
    char *text = json_dumps(claims, JSON_COMPACT);
    kap_base64url(&token, KAP_STR("{\"alg\":\"RS256\",\"typ\":\"JWT\"}"));
    kap_buf_addc(&token, '.');
    kap_base64url(&token, kap_str(text));
    free(text);
    json_decref(claims);
    KAP_TRY(sign_jwt(&token, kap_json_get_str(file, "private_key"), err));
    kap_buf_addf(&form, "grant_type=urn%%3Aietf%%3Aparams%%3Aoauth%%3Agrant-type%%3Ajwt-bearer&assertion=%s", token.p);
    return request_token(f, url.p, NULL, kap_buf_str(&form), err);
}

/* Exchanges a user's refresh token for an access token. */
static enum kap_status fetch_for_user(const struct token_request *f, const json_t *file, struct kap_error *err)
{
    static const char *const names[] = { "client_id", "client_secret", "refresh_token" };
    KAP_AUTO_BUF struct kap_buf form = { 0 };
    kap_buf_adds(&form, "grant_type=refresh_token");
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        kap_buf_addf(&form, "&%s=", names[i]);
        kap_url_escape(&form, kap_json_get_str(file, names[i]));
    }
    const struct kap_str url = kap_json_get_str(file, "token_uri");
    return request_token(f, url.n ? url.p : TOKEN_URL, NULL, kap_buf_str(&form), err);
}

static enum kap_status fetch_with_file(const struct token_request *f, const char *path, struct kap_error *err)
{
    json_error_t why;
    json_t *file = json_load_file(path, 0, &why);
    if (!file)
        return kap_fail(err, KAP_EINVAL, "%s: %s", path, why.text);
    const bool is_service = kap_str_is(kap_json_get_str(file, "type"), "service_account");
    const enum kap_status st = (is_service ? fetch_for_service_account : fetch_for_user)(f, file, err);
    json_decref(file);
    return st == KAP_OK ? KAP_OK : kap_wrap(err, "%s", path);
}

/* --- Choosing the credentials --- */

enum kap_status kap_google_fetch_token(struct kap_str scope, const struct kap_clock *clock, const _Atomic bool *cancel,
                                       struct kap_buf *ret, struct kap_error *err)
{
    const struct token_request f = { scope, clock, cancel, ret };
    const char *given = getenv("GOOGLE_APPLICATION_CREDENTIALS"), *home = getenv("HOME");
    const char *host = getenv("GCE_METADATA_HOST");
    if (given)
        return fetch_with_file(&f, given, err);
    KAP_AUTO_FREE char *default_path = kap_asprintf("%s/.config/gcloud/application_default_credentials.json",
                                                    home ? home : "");
    FILE *default_file = fopen(default_path, "re");
    if (default_file) {
        (void)fclose(default_file);
        return fetch_with_file(&f, default_path, err);
    }
    KAP_AUTO_FREE char *url = kap_asprintf("http://%s/computeMetadata/v1/instance/service-accounts/default/token",
                                           host ? host : "metadata.google.internal");
    if (request_token(&f, url, "Metadata-Flavor", KAP_STR(""), err) != KAP_OK)
        return kap_wrap(err, "no credentials for Google's cloud: GOOGLE_APPLICATION_CREDENTIALS is not set, and "
                             "the metadata server gave no token");
    return KAP_OK;
}
