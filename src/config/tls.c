/* Translates the section [tls] of kapacitor.conf to a GnuTLS priority string (config/tls.h). The table `suites` lists
 * the supported cipher suites. */
#include "config/tls.h"

#include "base/memory/mem.h"

static const struct {
    /* The suite's name in kapacitor.conf, and GnuTLS's names of its key exchange, cipher and MAC. `kx` is NULL for the
     * suites of TLS 1.3, which do not fix the key exchange. */
    const char *name, *kx, *cipher, *mac;
} suites[] = {
    { "TLS_RSA_WITH_AES_128_CBC_SHA", "RSA", "AES-128-CBC", "SHA1" },
    { "TLS_RSA_WITH_AES_256_CBC_SHA", "RSA", "AES-256-CBC", "SHA1" },
    { "TLS_RSA_WITH_AES_128_CBC_SHA256", "RSA", "AES-128-CBC", "SHA256" },
    { "TLS_RSA_WITH_AES_128_GCM_SHA256", "RSA", "AES-128-GCM", "AEAD" },
    { "TLS_RSA_WITH_AES_256_GCM_SHA384", "RSA", "AES-256-GCM", "AEAD" },
    { "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", "ECDHE-ECDSA", "AES-128-CBC", "SHA1" },
    { "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", "ECDHE-ECDSA", "AES-256-CBC", "SHA1" },
    { "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", "ECDHE-RSA", "AES-128-CBC", "SHA1" },
    { "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA", "ECDHE-RSA", "AES-256-CBC", "SHA1" },
    { "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256", "ECDHE-RSA", "AES-128-CBC", "SHA256" },
    { "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA", "AES-128-GCM", "AEAD" },
    { "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA", "AES-128-GCM", "AEAD" },
    { "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA", "AES-256-GCM", "AEAD" },
    { "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA", "AES-256-GCM", "AEAD" },
    { "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "ECDHE-RSA", "CHACHA20-POLY1305", "AEAD" },
    { "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "ECDHE-ECDSA", "CHACHA20-POLY1305", "AEAD" },
    { "TLS_AES_128_GCM_SHA256", NULL, "AES-128-GCM", "AEAD" },
    { "TLS_AES_256_GCM_SHA384", NULL, "AES-256-GCM", "AEAD" },
    { "TLS_CHACHA20_POLY1305_SHA256", NULL, "CHACHA20-POLY1305", "AEAD" },
};

/* Parses a version such as "1.2", "TLS1.2" or "tls1.2". Returns 12 or 13, `fallback` if the name is empty, and 0 for
 * any other name. */
static int parse_version(struct kap_str name, int fallback)
{
    if (name.n == 0)
        return fallback;
    if (name.n > 3 && strncasecmp(name.p, "tls", 3) == 0)
        name = kap_strn(name.p + 3, name.n - 3);
    return kap_str_is(name, "1.2") ? 12 : kap_str_is(name, "1.3") ? 13 : 0;
}

/* Appends the start of the priority string, which enables only the versions from min-version to max-version. */
static enum kap_status add_versions(const struct kap_config_tls *tls, struct kap_buf *out, struct kap_error *err)
{
    const int lowest = parse_version(tls->min_version, 12), highest = parse_version(tls->max_version, 13);
    if (lowest == 0)
        return kap_fail(err, KAP_EINVAL, "min-version must be 1.2 or 1.3, not \"%.*s\"", KAP_STR_ARG(tls->min_version));
    if (highest == 0)
        return kap_fail(err, KAP_EINVAL, "max-version must be 1.2 or 1.3, not \"%.*s\"", KAP_STR_ARG(tls->max_version));
    if (lowest > highest)
        return kap_fail(err, KAP_EINVAL, "min-version is higher than max-version");
    kap_buf_adds(out, "NORMAL:-VERS-ALL");
    if (highest == 13)
        kap_buf_adds(out, ":+VERS-TLS1.3");
    if (lowest == 12)
        kap_buf_adds(out, ":+VERS-TLS1.2");
    return KAP_OK;
}

/* Appends the keywords that enable one cipher suite. */
static enum kap_status add_cipher(struct kap_str name, struct kap_buf *out, struct kap_error *err)
{
    for (size_t i = 0; i < KAP_COUNT(suites); i++) {
        if (!kap_str_is(name, suites[i].name))
            continue;
        kap_buf_addf(out, ":+%s:+%s", suites[i].cipher, suites[i].mac);
        if (suites[i].kx)
            kap_buf_addf(out, ":+%s", suites[i].kx);
        return KAP_OK;
    }
    KAP_AUTO_BUF struct kap_buf known = { 0 };
    for (size_t i = 0; i < KAP_COUNT(suites); i++)
        kap_buf_addf(&known, "%s%s", i ? ", " : "", suites[i].name);
    return kap_fail(err, KAP_EINVAL, "ciphers: unknown cipher suite \"%.*s\": use %s", KAP_STR_ARG(name), known.p);
}

enum kap_status kap_config_tls_priorities(const struct kap_config_tls *tls, struct kap_buf *out, struct kap_error *err)
{
    KAP_TRY(add_versions(tls, out, err));
    if (tls->ciphers.n > 0)
        kap_buf_adds(out, ":-CIPHER-ALL:-MAC-ALL:-KX-ALL");
    for (size_t i = 0; i < tls->ciphers.n; i++)
        KAP_TRY(add_cipher(tls->ciphers.v[i], out, err));
    return KAP_OK;
}
