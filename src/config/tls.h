/* Helpers for the TLS settings of the configuration. The main one translates the section [tls] for GnuTLS, which the
 * HTTPS server (libmicrohttpd) uses. kapacitor.conf uses the Go language's names for versions ("1.2", "TLS1.2") and
 * cipher suites ("TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"). All functions are thread-safe. */
#ifndef KAP_CONFIG_TLS_H
#define KAP_CONFIG_TLS_H

#include "base/containers/buf.h"
#include "config/config.h"

/* Appends the GnuTLS priority string for the section. Fails for versions before 1.2 and for unknown names, with a
 * message that lists the valid ones. */
enum kap_status kap_config_tls_priorities(const struct kap_config_tls *tls, struct kap_buf *out, struct kap_error *err);

/* Calls `fn` with the section name and path of each client certificate (the key ssl-cert) that an enabled section
 * uses. */
void kap_config_client_certificates(const struct kap_config *c,
                                    void (*fn)(void *ctx, const char *section, const char *file), void *ctx);

#endif
