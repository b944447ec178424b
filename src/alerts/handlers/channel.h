/* A client's stream of bytes by TCP or TLS. libcurl connects, tries all addresses of the host, and verifies certificates.
 * Ownership: options are borrowed for the call, `cancel` until the connection is closed. Threads: a connection belongs to one at a time;
 * calls block, all together no longer than the time limit. */
#ifndef KAP_ALERTS_HANDLERS_CHANNEL_H
#define KAP_ALERTS_HANDLERS_CHANNEL_H

#include "base/error.h"
#include "base/str.h"

#include <stdatomic.h>

struct kap_channel;

struct kap_channel_options {
    const char *address; /* "host:port" or "[::1]:port" */
    bool uses_tls;
    bool is_http; /* HTTP is spoken first, so the proxies and the blocked addresses of HTTP apply */
    const char *ca_file, *cert_file, *key_file; /* NULL: the system's, none */
    bool skip_verify;
    int64_t timeout_ns;        /* of the whole connection */
    const atomic_bool *cancel; /* ends a wait within a second; may be NULL */
};

enum kap_status kap_channel_open(const struct kap_channel_options *o, struct kap_channel **ret, struct kap_error *err);
void kap_channel_close(struct kap_channel *c); /* NULL is fine */
enum kap_status kap_channel_write(struct kap_channel *c, struct kap_str data, struct kap_error *err);
/* Exactly n bytes. */
enum kap_status kap_channel_read(struct kap_channel *c, void *to, size_t n, struct kap_error *err);
/* From here on only the time limit ends a wait. A message that is cancelled after it has left would be sent twice. */
void kap_channel_disable_cancel(struct kap_channel *c);
/* Begins a new time limit, for the next exchange on a connection that is kept. */
void kap_channel_renew_deadline(struct kap_channel *c, int64_t timeout_ns);
int kap_channel_socket(const struct kap_channel *c);

#endif
