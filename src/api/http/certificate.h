/* The server's HTTPS certificate, which can be replaced while connections are accepted. Each TLS handshake uses the
 * current one, of which there is one for the whole process. All functions are thread-safe. */
#ifndef KAP_API_HTTP_CERTIFICATE_H
#define KAP_API_HTTP_CERTIFICATE_H

#include "base/error.h"

#include <gnutls/abstract.h>

struct kap_certificate;

/* Reads a certificate chain and its private key from PEM files. If `key` is NULL or "", the key is in the certificate's
 * file. Fails if the two do not match. Pass the result to kap_certificate_use(). */
enum kap_status kap_certificate_read(const char *certificate, const char *key, struct kap_certificate **ret,
                                     struct kap_error *err);
/* Makes `c`, which may be NULL, the current certificate, and takes ownership of it. Previous certificates may still be
 * in use, so they are kept until the process ends. */
void kap_certificate_use(struct kap_certificate *c);
/* The GnuTLS callback for MHD_OPTION_HTTPS_CERT_CALLBACK. It supplies the current certificate, or returns -1 if there
 * is none. */
int kap_certificate_current(gnutls_session_t session, const gnutls_datum_t *authorities, int nauthorities,
                            const gnutls_pk_algorithm_t *algorithms, int nalgorithms, gnutls_pcert_st **ret,
                            unsigned *ret_n, gnutls_privkey_t *ret_key);

#endif
