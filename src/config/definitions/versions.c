/* Implements config/definitions/versions.h. The digest is SHA-256, because a version must reveal nothing about the
 * secrets in a definition. */
#include "config/definitions/versions.h"

#include <openssl/sha.h>
#include <stdio.h>

static _Thread_local const struct kap_version_condition *current_condition;

static struct kap_definition_version make_version(struct kap_str stored)
{
    struct kap_definition_version version = { KAP_NO_VERSION };
    unsigned char digest[SHA256_DIGEST_LENGTH];
    if (stored.n == 0)
        return version;
    SHA256((const unsigned char *)stored.p, stored.n, digest);
    for (size_t i = 0; i < sizeof version.text / 2; i++)
        snprintf(version.text + 2 * i, 3, "%02x", digest[i]);
    return version;
}

struct kap_definition_version kap_definitions_get_version(struct kap_definitions *d, enum kap_definition_kind kind,
                                                          struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    (void)kap_definitions_get(d, kind, id, &stored, NULL);
    return make_version(kap_buf_str(&stored));
}

void kap_version_set_condition(const struct kap_version_condition *condition)
{
    current_condition = condition;
}

enum kap_status kap_version_check_condition(enum kap_definition_kind kind, struct kap_str id, struct kap_str stored,
                                            struct kap_error *err)
{
    const struct kap_version_condition *c = current_condition;
    if (!c || c->kind != kind || !kap_str_eq(c->id, id))
        return KAP_OK;
    const struct kap_definition_version present = make_version(stored);
    if (kap_str_is(c->version, present.text))
        return KAP_OK;
    if (kap_str_is(c->version, KAP_NO_VERSION))
        return kap_fail(err, KAP_ESTATE, "%.*s exists already", KAP_STR_ARG(id));
    return kap_fail(err, KAP_ESTATE, "%.*s was %s meanwhile", KAP_STR_ARG(id), stored.n ? "changed" : "deleted");
}
