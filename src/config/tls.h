/* The [tls] section in the words of GnuTLS, which libmicrohttpd uses: protocol versions and cipher suites by their names in
 * kapacitor.conf ("1.2", "TLS1.2", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"). Threads: all. */
#ifndef KAP_CONFIG_TLS_H
#define KAP_CONFIG_TLS_H

#include "base/buf.h"
#include "config/config.h"

/* Appends a GnuTLS priority string. Versions before 1.2 and unknown names are refused with the known ones. */
enum kap_status kap_config_tls_priorities(const struct kap_config_tls *tls, struct kap_buf *out, struct kap_error *err);

/* The files that ssl-cert names in enabled sections. */
void kap_config_client_certificates(const struct kap_config *c,
                                    void (*fn)(void *ctx, const char *section, const char *file), void *ctx);

#endif
