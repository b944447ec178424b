/* Loads the server's HTTPS certificate with GnuTLS, and publishes it to handshakes through an atomic pointer
 * (certificate.h). */
#include "api/http/certificate.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

enum { MAX_PEM_BYTES = 1 << 20, MAX_CHAIN = 16 };

struct kap_certificate {
    gnutls_pcert_st chain[MAX_CHAIN];
    unsigned n;
    gnutls_privkey_t key;
    /* The certificate that this one replaced. It is never freed, and this pointer keeps it reachable. */
    struct kap_certificate *previous;
};

static _Atomic(struct kap_certificate *) current;

static enum kap_status read_pem(const char *path, struct kap_buf *out, struct kap_error *err)
{
    char block[4096];
    size_t n;
    FILE *f = fopen(path, "re");
    if (f == NULL)
        return kap_fail(err, KAP_EIO, "HTTPS certificate or key %s: %s", path, strerror(errno));
    out->max = MAX_PEM_BYTES;
    while ((n = fread(block, 1, sizeof block, f)) > 0)
        kap_buf_addn(out, block, n);
    fclose(f);
    return out->n > 0 && !out->failed
               ? KAP_OK
               : kap_fail(err, KAP_EINVAL, "HTTPS certificate or key %s is empty or too large", path);
}

/* Checks that the certificate and key belong together, and returns a GnuTLS status. The library checks that only when
 * it builds credentials, so temporary ones are built. */
static int check_key_pair(const gnutls_datum_t *certificate, const gnutls_datum_t *key)
{
    gnutls_certificate_credentials_t credentials;
    int status = gnutls_certificate_allocate_credentials(&credentials);
    if (status < 0)
        return status;
    status = gnutls_certificate_set_x509_key_mem(credentials, certificate, key, GNUTLS_X509_FMT_PEM);
    gnutls_certificate_free_credentials(credentials);
    return status;
}

enum kap_status kap_certificate_read(const char *certificate, const char *key, struct kap_certificate **ret,
                                     struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf pem = { 0 }, key_pem = { 0 };
    KAP_TRY(read_pem(certificate, &pem, err));
    KAP_TRY(read_pem(key && key[0] ? key : certificate, &key_pem, err));
    const gnutls_datum_t chain = { (unsigned char *)pem.p, (unsigned)pem.n };
    const gnutls_datum_t secret = { (unsigned char *)key_pem.p, (unsigned)key_pem.n };
    struct kap_certificate *c = KAP_NEW(struct kap_certificate);
    c->n = MAX_CHAIN;
    int status = check_key_pair(&chain, &secret);
    if (status >= 0)
        status = gnutls_pcert_list_import_x509_raw(c->chain, &c->n, &chain, GNUTLS_X509_FMT_PEM, 0);
    if (status >= 0)
        status = gnutls_privkey_init(&c->key);
    if (status >= 0)
        status = gnutls_privkey_import_x509_raw(c->key, &secret, GNUTLS_X509_FMT_PEM, NULL, 0);
    if (status >= 0) {
        *ret = c;
        return KAP_OK;
    }
    if (c->key)
        gnutls_privkey_deinit(c->key);
    kap_free(c);
    return kap_fail(err, KAP_EINVAL, "cannot serve HTTPS: is the certificate with its key valid? %s: %s", certificate,
                    gnutls_strerror(status));
}

void kap_certificate_use(struct kap_certificate *c)
{
    if (c)
        c->previous = atomic_load(&current);
    atomic_store(&current, c);
}

int kap_certificate_current(gnutls_session_t session, const gnutls_datum_t *authorities, int nauthorities,
                            const gnutls_pk_algorithm_t *algorithms, int nalgorithms, gnutls_pcert_st **ret,
                            unsigned *ret_n, gnutls_privkey_t *ret_key)
{
    struct kap_certificate *c = atomic_load(&current);
    if (c == NULL)
        return -1;
    *ret = c->chain;
    *ret_n = c->n;
    *ret_key = c->key;
    return 0;
}
