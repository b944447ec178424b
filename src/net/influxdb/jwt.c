/* kap_influxdb_add_jwt(), declared in internal.h, appends the JSON web token with which we log in to InfluxDB 1.x as a
 * user, if both sides are configured with the same secret (http-shared-secret). http.c sends it as a bearer token. The
 * token is "HEADER.CLAIMS.SIGNATURE", each part in base64url. The claims are the user name and the Unix time at which
 * the token expires, and the signature is the HMAC-SHA512 of the first two parts. */
#include "net/influxdb/internal.h"

#include "base/encoding/base64.h"
#include "base/encoding/json_member.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

void kap_influxdb_add_jwt(struct kap_buf *b, struct kap_str username, int64_t expires_s, struct kap_str secret)
{
    static const char header[] = "{\"alg\":\"HS512\",\"typ\":\"JWT\"}";
    KAP_AUTO_BUF struct kap_buf claims = { 0 };
    unsigned char mac[EVP_MAX_MD_SIZE];
    unsigned mac_bytes = 0;
    struct kap_json j;
    kap_json_init(&j, &claims, false);
    kap_json_object(&j);
    kap_json_member_i64(&j, "exp", expires_s);
    kap_json_member_str(&j, "username", username);
    kap_json_object_end(&j);
    const size_t token_start = b->n;
    kap_base64url(b, kap_str(header));
    kap_buf_addc(b, '.');
    kap_base64url(b, kap_buf_str(&claims));
    HMAC(EVP_sha512(), secret.p, (int)secret.n, (const unsigned char *)b->p + token_start, b->n - token_start, mac,
         &mac_bytes);
    kap_buf_addc(b, '.');
    kap_base64url(b, kap_strn((const char *)mac, mac_bytes));
}
