/* The token that stands for a user at InfluxDB 1.x when both sides know a secret (http-shared-secret). */
#include "net/influxdb/internal.h"

#include "base/base64.h"
#include "base/json_member.h"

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
