/* Implements idempotency.h. */
#include "api/http/idempotency.h"

#include "base/memory/mem.h"

#include <openssl/evp.h>

void kap_derive_uuid(struct kap_str text, kap_uuid ret)
{
    unsigned char digest[EVP_MAX_MD_SIZE];
    struct kap_random r;
    uint64_t seed;
    EVP_Digest(text.p, text.n, digest, NULL, EVP_sha256(), NULL);
    memcpy(&seed, digest, sizeof seed);
    kap_random_seed(&r, seed);
    kap_uuid_random(&r, ret);
}

bool kap_request_derive_id(const struct kap_request *rq, kap_uuid ret)
{
    const char *key = kap_request_header(rq, "Idempotency-Key");
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    ret[0] = '\0';
    if (!key || !*key)
        return false;
    const struct kap_str parts[] = { kap_str(key), kap_request_user(rq), kap_request_path(rq), kap_request_body(rq) };
    for (size_t i = 0; i < KAP_COUNT(parts); i++) {
        kap_buf_addf(&text, "%zu:", parts[i].n);
        kap_buf_add(&text, parts[i]);
    }
    kap_derive_uuid(kap_buf_str(&text), ret);
    return true;
}

void kap_request_set_derived_id(const struct kap_request *rq, json_t *definition)
{
    kap_uuid id;
    if (json_is_object(definition) && !json_object_get(definition, "id") && kap_request_derive_id(rq, id))
        json_object_set_new(definition, "id", json_string(id));
}
