/* Implements config/certificates.h. The expiry times are read from the configured PEM files with OpenSSL. */
#include "config/certificates.h"

#include "base/memory/mem.h"
#include "config/tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <time.h>

/* Returns the Unix time at which a PEM file expires, or 0 if it has no readable certificate. A chain expires with its
 * earliest certificate. A file of CAs expires with its latest one, because it has both the old and the new CA during a
 * renewal. */
static int64_t read_expiry(const char *path, bool is_chain)
{
    int64_t expires_s = 0;
    FILE *f = fopen(path, "re");
    for (X509 *cert; f && (cert = PEM_read_X509(f, NULL, NULL, NULL)); X509_free(cert)) {
        struct tm tm;
        const int64_t at_s = ASN1_TIME_to_tm(X509_get0_notAfter(cert), &tm) ? timegm(&tm) : 0;
        if (at_s && (!expires_s || (at_s < expires_s) == is_chain))
            expires_s = at_s;
    }
    if (f)
        fclose(f);
    ERR_clear_error();
    return expires_s;
}

/* Returns the configuration key, path and recorded expiry of a certificate. The path is NULL if it is not in use. */
static struct kap_certificate_expiry describe_certificate(const struct kap_certificates *c,
                                                          enum kap_certificate_use use)
{
    const struct kap_config_http *http = kap_config_section(c->config, "http");
    const struct kap_config_rpc *rpc = kap_config_section(c->config, "rpc");
    const struct kap_certificate_expiry all[KAP_CERTIFICATE_USES] = {
        [KAP_CERTIFICATE_HTTPS] = { "http.https-certificate", http->https_enabled ? http->https_certificate.p : NULL },
        [KAP_CERTIFICATE_RPC] = { "rpc.tls-cert", rpc->tls_cert.n ? rpc->tls_cert.p : NULL },
        [KAP_CERTIFICATE_RPC_CA] = { "rpc.tls-ca", rpc->tls_ca.n ? rpc->tls_ca.p : NULL },
    };
    return (struct kap_certificate_expiry){ all[use].key, all[use].file, c->expires_s[use] };
}

void kap_certificates_record(struct kap_certificates *c, enum kap_certificate_use use)
{
    const char *file = describe_certificate(c, use).file;
    c->expires_s[use] = file ? read_expiry(file, use != KAP_CERTIFICATE_RPC_CA) : 0;
}

/* State of kap_certificates_each() while it visits the client certificates. */
struct walk {
    void (*fn)(void *ctx, const struct kap_certificate_expiry *c);
    void *ctx;
    /* A line "KEY FILE" for each certificate reported so far, because several elements of a section may share a
     * file. */
    struct kap_buf seen;
};

/* Passes a client certificate to the caller's function, unless it is unreadable or was reported already. */
static void report_client_certificate(void *ctx, const char *section, const char *file)
{
    struct walk *w = ctx;
    KAP_AUTO_FREE char *key = kap_asprintf("%s.ssl-cert", section), *line = kap_asprintf("\n%s %s\n", key, file);
    const struct kap_certificate_expiry c = { key, file, read_expiry(file, true) };
    if (!c.expires_s || (w->seen.n && strstr(w->seen.p, line)))
        return;
    kap_buf_adds(&w->seen, line);
    w->fn(w->ctx, &c);
}

void kap_certificates_each(const struct kap_certificates *all,
                           void (*fn)(void *ctx, const struct kap_certificate_expiry *c), void *ctx)
{
    struct walk w = { .fn = fn, .ctx = ctx };
    for (int use = 0; use < KAP_CERTIFICATE_USES; use++) {
        const struct kap_certificate_expiry c = describe_certificate(all, (enum kap_certificate_use)use);
        if (c.expires_s)
            fn(ctx, &c);
    }
    kap_config_client_certificates(all->config, report_client_certificate, &w);
    kap_buf_done(&w.seen);
}

static void write_stat(void *ctx, const struct kap_certificate_expiry *c)
{
    kap_stat_begin(ctx, "kapacitor_certificate", (const char *const[]){ "key", c->key, "file", c->file, NULL });
    kap_stat(ctx, KAP_STAT_GAUGE, "expiry_time_seconds", c->expires_s);
    kap_stat_end(ctx);
}

void kap_certificates_stats(struct kap_certificates *c, struct kap_stat_writer *w)
{
    kap_certificates_each(c, write_stat, w);
}
