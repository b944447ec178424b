/* The certificate of HTTPS, which can be renewed while the server accepts connections: each handshake uses the
 * present one. A process has one. Threads: all. */
#ifndef KAP_API_HTTP_CERTIFICATE_H
#define KAP_API_HTTP_CERTIFICATE_H

#include "base/error.h"

#include <gnutls/abstract.h>

struct kap_certificate;

/* PEM files; the key may stand in the certificate's. Fails when they do not fit together. Owned. */
enum kap_status kap_certificate_read(const char *certificate, const char *key, struct kap_certificate **ret,
                                     struct kap_error *err);
/* Replaces the certificate and takes `c`. NULL: none. Old ones may be in use, so they are kept until the process
 * ends. */
void kap_certificate_use(struct kap_certificate *c);
/* For MHD_OPTION_HTTPS_CERT_CALLBACK. */
int kap_certificate_current(gnutls_session_t session, const gnutls_datum_t *authorities, int nauthorities,
                            const gnutls_pk_algorithm_t *algorithms, int nalgorithms, gnutls_pcert_st **ret,
                            unsigned *ret_n, gnutls_privkey_t *ret_key);

#endif
