/* When the certificates of this server expire: those of HTTPS and RPC as it has read them, and client certificates
 * (ssl-cert), as their files are. Ownership: the daemon's. Threads: all; kap_certificates_record() on one. */
#ifndef KAP_CONFIG_CERTIFICATES_H
#define KAP_CONFIG_CERTIFICATES_H

#include "base/stats.h"
#include "config/config.h"

enum kap_certificate_use { KAP_CERTIFICATE_HTTPS, KAP_CERTIFICATE_RPC, KAP_CERTIFICATE_RPC_CA, KAP_CERTIFICATE_USES };

/* A certificate that this server uses. Borrowed for the call. */
struct kap_certificate_expiry {
    const char *key, *file; /* "rpc.tls-cert", and its value */
    int64_t expires_s;      /* since 1970 */
};

struct kap_certificates {
    const struct kap_config *config;
    _Atomic int64_t expires_s[KAP_CERTIFICATE_USES]; /* 0: there is no such certificate */
};

/* The server has just read this one. */
void kap_certificates_record(struct kap_certificates *c, enum kap_certificate_use use);
void kap_certificates_each(const struct kap_certificates *all,
                           void (*fn)(void *ctx, const struct kap_certificate_expiry *c), void *ctx);
void kap_certificates_stats(struct kap_certificates *c, struct kap_stat_writer *w);

#endif
