/* Tracks when the TLS certificates of this server expire, for the metrics and for the problems that the server reports
 * about itself.
 *
 * For HTTPS and RPC, the expiry is recorded when the server loads the certificate, because the file may be replaced
 * while the old one is still in use. The files of client certificates (the key ssl-cert of any section) are read at
 * each query.
 *
 * The daemon owns the object. Only one thread may call kap_certificates_record(); the other functions are
 * thread-safe. */
#ifndef KAP_CONFIG_CERTIFICATES_H
#define KAP_CONFIG_CERTIFICATES_H

#include "base/daemon/stats.h"
#include "config/config.h"

/* The certificates whose expiry is recorded. The last value is their number. */
enum kap_certificate_use { KAP_CERTIFICATE_HTTPS, KAP_CERTIFICATE_RPC, KAP_CERTIFICATE_RPC_CA, KAP_CERTIFICATE_USES };

/* The expiry of one certificate. The strings are valid only during the callback. */
struct kap_certificate_expiry {
    const char *key, *file; /* The configuration key, such as "rpc.tls-cert", and the path that it is set to. */
    int64_t expires_s;      /* Unix time. */
};

struct kap_certificates {
    const struct kap_config *config;
    /* Unix time of the expiry, or 0 if there is no such certificate. */
    _Atomic int64_t expires_s[KAP_CERTIFICATE_USES];
};

/* Reads and records the expiry of a certificate. Call it right after the server has loaded or reloaded that
 * certificate. */
void kap_certificates_record(struct kap_certificates *c, enum kap_certificate_use use);
/* Calls `fn` for each recorded certificate, and for each readable client certificate of an enabled section. */
void kap_certificates_each(const struct kap_certificates *all,
                           void (*fn)(void *ctx, const struct kap_certificate_expiry *c), void *ctx);
/* Writes the expiry of each certificate as a gauge. */
void kap_certificates_stats(struct kap_certificates *c, struct kap_stat_writer *w);

#endif
