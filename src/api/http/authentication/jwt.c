/* Verifies JSON web tokens (jwt.h). A token is HEADER.CLAIMS.SIGNATURE, each part in base64url, and the signature is an
 * HMAC of the first two parts. */
#include "api/http/authentication/jwt.h"

#include "base/containers/buf.h"
#include "base/encoding/base64.h"
#include "base/memory/mem.h"

#include <jansson.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#define MAX_TOKEN_BYTES 16384

/* Decodes a JSON object from base64url. Returns NULL if the text is anything else. */
static json_t *decode_json(struct kap_str s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_t *json = kap_base64url_decode(&text, s) ? json_loadb(text.n ? text.p : "", text.n, 0, NULL) : NULL;
    if (json_is_object(json))
        return json;
    json_decref(json);
    return NULL;
}

/* --- The parts of a token --- */

struct token {
    /* Slices of the token's text: HEADER.CLAIMS, and the signature, which is still encoded. */
    struct kap_str signed_part, signature;
    json_t *header, *claims;
};

/* Splits the text, and decodes its header and claims. The caller releases those two, even after an error. */
static enum kap_status split_token(struct kap_str text, struct token *t, struct kap_error *err)
{
    const char *dot = memchr(text.p, '.', text.n);
    const size_t rest = dot ? text.n - (size_t)(dot + 1 - text.p) : 0;
    const char *second = dot ? memchr(dot + 1, '.', rest) : NULL;
    const char *end = text.p + text.n;
    if (second == NULL || memchr(second + 1, '.', (size_t)(end - second - 1)) || text.n > MAX_TOKEN_BYTES)
        return kap_fail(err, KAP_EINVAL, "invalid token: token contains an invalid number of segments");
    t->signed_part = kap_strn(text.p, (size_t)(second - text.p));
    t->signature = kap_strn(second + 1, (size_t)(end - second - 1));
    t->header = decode_json(kap_strn(text.p, (size_t)(dot - text.p)));
    t->claims = decode_json(kap_strn(dot + 1, (size_t)(second - dot - 1)));
    return t->header && t->claims ? KAP_OK
                                  : kap_fail(err, KAP_EINVAL, "invalid token: its parts must be JSON in base64url");
}

static enum kap_status check_signature(const struct token *t, struct kap_str secret, struct kap_error *err)
{
    static const struct {
        const char *name, *digest;
    } methods[] = { { "HS256", "SHA256" }, { "HS384", "SHA384" }, { "HS512", "SHA512" } };
    const char *alg = json_string_value(json_object_get(t->header, "alg"));
    const char *name = NULL;
    for (size_t i = 0; alg && i < KAP_COUNT(methods); i++) {
        if (strcmp(alg, methods[i].name) == 0)
            name = methods[i].digest;
    }
    if (name == NULL)
        return kap_fail(err, KAP_EINVAL, "invalid token: unexpected signing method: %s", alg ? alg : "<nil>");
    KAP_AUTO_BUF struct kap_buf given = { 0 };
    unsigned char want[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    const bool made = secret.n > 0 && secret.n <= INT32_MAX && kap_base64url_decode(&given, t->signature) &&
                      HMAC(EVP_get_digestbyname(name), secret.p, (int)secret.n, (const unsigned char *)t->signed_part.p,
                           t->signed_part.n, want, &n) != NULL;
    return made && given.n == n && CRYPTO_memcmp(given.p, want, n) == 0
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "invalid token: signature is invalid");
}

/* Returns a claim that is a time in seconds since 1970, or 0 if it is missing or not a number. */
static double get_time_claim(const json_t *claims, const char *name)
{
    const json_t *v = json_object_get(claims, name);
    return json_is_number(v) ? json_number_value(v) : 0;
}

static enum kap_status check_times(const json_t *claims, int64_t now_ns, struct kap_error *err)
{
    const double now = (double)now_ns / 1e9;
    const double exp = get_time_claim(claims, "exp"), nbf = get_time_claim(claims, "nbf"),
                 iat = get_time_claim(claims, "iat");
    if (exp > 0 && now > exp)
        return kap_fail(err, KAP_EINVAL, "invalid token: Token is expired");
    if (iat > 0 && now < iat)
        return kap_fail(err, KAP_EINVAL, "invalid token: Token used before issued");
    if (nbf > 0 && now < nbf)
        return kap_fail(err, KAP_EINVAL, "invalid token: Token is not valid yet");
    return exp > 0 ? KAP_OK : kap_fail(err, KAP_EINVAL, "token expiration required");
}

static enum kap_status read_username(const json_t *claims, struct kap_arena *arena, struct kap_str *ret,
                                     struct kap_error *err)
{
    const json_t *name = json_object_get(claims, "username");
    if (!json_is_string(name))
        return kap_fail(err, KAP_EINVAL, "username in token must be a string");
    if (json_string_length(name) == 0)
        return kap_fail(err, KAP_EINVAL, "token must contain a username");
    *ret = kap_arena_str(arena, kap_strn(json_string_value(name), json_string_length(name)));
    return KAP_OK;
}

enum kap_status kap_jwt_verify(struct kap_str token, struct kap_str secret, int64_t now_ns, struct kap_arena *arena,
                               struct kap_str *ret, struct kap_error *err)
{
    struct token t = { 0 };
    enum kap_status st = split_token(token, &t, err);
    if (st == KAP_OK)
        st = check_signature(&t, secret, err);
    if (st == KAP_OK)
        st = check_times(t.claims, now_ns, err);
    if (st == KAP_OK)
        st = read_username(t.claims, arena, ret, err);
    json_decref(t.header);
    json_decref(t.claims);
    return st;
}

json_t *kap_jwt_read_unverified(struct kap_str token)
{
    const char *first = memchr(token.p, '.', token.n), *last = memrchr(token.p, '.', token.n);
    return first && last > first ? decode_json(kap_strn(first + 1, (size_t)(last - first - 1))) : NULL;
}
