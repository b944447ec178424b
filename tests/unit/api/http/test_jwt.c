#include "test.h"

#include "api/http/authentication/jwt.h"
#include "base/memory/mem.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#define NOW INT64_C(1600000000000000000)
#define SECRET "the secret"

static void url64(struct kap_buf *out, const void *p, size_t n)
{
    unsigned char text[1024];
    int len = EVP_EncodeBlock(text, p, (int)n);
    while (len > 0 && text[len - 1] == '=')
        len--;
    for (int i = 0; i < len; i++)
        kap_buf_addc(out, (char)(text[i] == '+' ? '-' : text[i] == '/' ? '_' : text[i]));
}

static char *sign(const char *header, const char *claims, const EVP_MD *md, const char *secret)
{
    struct kap_buf b = { 0 };
    unsigned char mac[EVP_MAX_MD_SIZE];
    unsigned n;
    url64(&b, header, strlen(header));
    kap_buf_addc(&b, '.');
    url64(&b, claims, strlen(claims));
    HMAC(md, secret, (int)strlen(secret), (const unsigned char *)b.p, b.n, mac, &n);
    kap_buf_addc(&b, '.');
    url64(&b, mac, n);
    return kap_buf_take(&b);
}

static void check(char *token, const char *username, const char *error)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_error err;
    struct kap_str name;
    if (username) {
        OK(kap_jwt_verify(kap_str(token), KAP_STR(SECRET), NOW, arena, &name, &err), &err);
        STR_EQ(name, username);
    } else {
        FAILS(kap_jwt_verify(kap_str(token), KAP_STR(SECRET), NOW, arena, &name, &err), &err, error);
    }
    kap_free(token);
}

#define HS256 "{\"alg\":\"HS256\",\"typ\":\"JWT\"}"

TEST(good_tokens_give_their_user)
{
    check(sign(HS256, "{\"username\":\"bob\",\"exp\":1600000001}", EVP_sha256(), SECRET), "bob", NULL);
    check(sign("{\"alg\":\"HS384\"}", "{\"username\":\"bob\",\"exp\":1600000000.5}", EVP_sha384(), SECRET), "bob",
          NULL);
    check(sign("{\"alg\":\"HS512\"}", "{\"exp\":1600000009,\"username\":\"j\\u00f6rg\",\"nbf\":1600000000}",
               EVP_sha512(), SECRET),
          "jörg", NULL);
}

TEST(a_token_of_rfc_7515_is_read)
{ /* appendix A.1, with a foreign signature; it has expired and names no user */
    static const char key[] = { 3,   35,  53, 75,   43,  15, -91, -68, -125, 126,  6,    101, 119, 123, -90,  -113,
                                90,  -77, 40, -26,  -16, 84, -55, 40,  -87,  15,   -124, -78, -46, 80,  46,   -65,
                                -45, -5,  90, -110, -46, 6,  71,  -17, -106, -118, -76,  -61, 119, 98,  61,   34,
                                61,  46,  33, 114,  5,   46, 79,  8,   -64,  -51,  -102, -11, 103, -48, -128, -93 };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_error err;
    struct kap_str name;
    const struct kap_str token = KAP_STR(
        "eyJ0eXAiOiJKV1QiLA0KICJhbGciOiJIUzI1NiJ9."
        "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ."
        "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk");
    FAILS(kap_jwt_verify(token, kap_strn(key, sizeof key), NOW, arena, &name, &err), &err,
          "invalid token: Token is expired");
    FAILS(kap_jwt_verify(token, kap_strn(key, sizeof key), INT64_C(1300000000000000000), arena, &name, &err), &err,
          "username in token must be a string");
}

TEST(others_are_refused_in_the_words_of_the_reference)
{
    check(sign(HS256, "{\"username\":\"bob\",\"exp\":1599999999}", EVP_sha256(), SECRET), NULL,
          "invalid token: Token is expired");
    check(sign(HS256, "{\"username\":\"bob\"}", EVP_sha256(), SECRET), NULL, "token expiration required");
    check(sign(HS256, "{\"username\":\"bob\",\"exp\":\"never\"}", EVP_sha256(), SECRET), NULL,
          "token expiration required");
    check(sign(HS256, "{\"username\":\"bob\",\"exp\":1600000001,\"nbf\":1600000001}", EVP_sha256(), SECRET), NULL,
          "invalid token: Token is not valid yet");
    check(sign(HS256, "{\"username\":\"\",\"exp\":1600000001}", EVP_sha256(), SECRET), NULL,
          "token must contain a username");
    check(sign(HS256, "{\"username\":7,\"exp\":1600000001}", EVP_sha256(), SECRET), NULL,
          "username in token must be a string");
    check(sign(HS256, "{\"username\":\"bob\",\"exp\":1600000001}", EVP_sha256(), "another"), NULL,
          "invalid token: signature is invalid");
    check(sign(HS256, "{\"username\":\"bob\",\"exp\":1600000001}", EVP_sha512(), SECRET), NULL,
          "invalid token: signature is invalid");
    check(sign("{\"alg\":\"none\"}", "{\"username\":\"bob\",\"exp\":1600000001}", EVP_sha256(), SECRET), NULL,
          "invalid token: unexpected signing method: none");
    check(kap_strdup("eyJhbGciOiJIUzI1NiJ9.eyJ9."), NULL, "invalid token: its parts must be JSON in base64url");
    check(kap_strdup("a.b"), NULL, "invalid token: token contains an invalid number of segments");
    check(kap_strdup("a.b.c.d"), NULL, "invalid token: token contains an invalid number of segments");
    check(kap_strdup(""), NULL, "invalid token: token contains an invalid number of segments");
}

TEST(no_secret_lets_nobody_in)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_FREE char *token = sign(HS256, "{\"username\":\"bob\",\"exp\":1600000001}", EVP_sha256(), "");
    struct kap_error err;
    struct kap_str name;
    FAILS(kap_jwt_verify(kap_str(token), KAP_STR(""), NOW, arena, &name, &err), &err,
          "invalid token: signature is invalid");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
