/* Creates and checks the HTTPS certificates of `kapacitord init`. All results are allocated in the caller's arena. */
#ifndef KAP_CMD_KAPACITORD_INIT_CERTIFICATES_H
#define KAP_CMD_KAPACITORD_INIT_CERTIFICATES_H

#include "base/error.h"
#include "base/memory/arena.h"

/* How long a member's certificate is valid. Apple's systems refuse server certificates that last longer than 825
 * days. */
enum { CERTIFICATE_DAYS = 820 };

/* A certificate, which its chain may follow, and its private key. Both are PEM texts. */
struct key_pair {
    const char *certificate, *key;
};

/* Returns whether a host is an IPv4 or IPv6 address, and not a name. */
bool certificate_is_ip_address(const char *host);
/* Creates a certificate authority that is valid for 20 years. */
enum kap_status certificate_create_authority(struct kap_arena *arena, struct key_pair *ret, struct kap_error *err);
/* Creates a server's certificate for `hosts`, a NULL-terminated list of valid host names and IP addresses. */
enum kap_status certificate_issue(struct key_pair authority, const char *const *hosts, struct kap_arena *arena,
                                  struct key_pair *ret, struct kap_error *err);
/* Fails if a text is not PEM, if the key has a passphrase or belongs to another certificate, or if that has expired. */
enum kap_status certificate_check(struct key_pair pair, struct kap_error *err);
/* Returns whether clients accept the certificate for a host name or an IP address. */
bool certificate_covers_host(const char *certificate, const char *host);

#endif
