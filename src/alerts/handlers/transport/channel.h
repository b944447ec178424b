/* A "channel" is a blocking client connection that carries a stream of bytes over TCP or TLS. The handlers tcp, sensu
 * and mqtt use it, and so does the ZooKeeper client. libcurl makes the connection: it tries all addresses of the host,
 * and verifies certificates.
 *
 * A channel has one deadline for all its calls together, which is set when it is opened and can be renewed. Only one
 * thread may use a channel at a time. */
#ifndef KAP_ALERTS_HANDLERS_CHANNEL_H
#define KAP_ALERTS_HANDLERS_CHANNEL_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/text/str.h"

#include <stdatomic.h>

struct kap_channel;

/* How to connect. The strings are needed only during kap_channel_open(). */
struct kap_channel_options {
    /* The server, as "host:port" or "[::1]:port". */
    const char *address;
    bool uses_tls;
    /* The connection begins with HTTP (a WebSocket handshake), so the proxies and blocked addresses for HTTP apply. */
    bool is_http;
    /* PEM files for TLS. If they are NULL, the system's authorities are trusted and no client certificate is sent. */
    const char *ca_file, *cert_file, *key_file;
    /* Accept any certificate of the server. */
    bool skip_verify;
    /* Time limit for connecting and all later calls together. */
    int64_t timeout_ns;
    /* Optional flag that makes a waiting call fail within a second. It must stay valid until the channel is closed. */
    const atomic_bool *cancel;
};

/* Connects to the server. The caller closes the new channel `ret` with kap_channel_close(). */
enum kap_status kap_channel_open(const struct kap_channel_options *o, struct kap_channel **ret, struct kap_error *err);
void kap_channel_close(struct kap_channel *c); /* Closes and frees the channel. Accepts NULL. */
/* Sends all of `data`. Returns KAP_ETIMEOUT at the deadline, KAP_ESTATE if cancelled, and KAP_EIO if the connection
 * fails. */
enum kap_status kap_channel_write(struct kap_channel *c, struct kap_str data, struct kap_error *err);
/* Reads exactly `n` bytes into `to`. Fails like kap_channel_write(), and with KAP_EIO if the server closes the
 * connection first. */
enum kap_status kap_channel_read(struct kap_channel *c, void *to, size_t n, struct kap_error *err);
/* Waits for input, and appends what has arrived to `out`, but at most `max_bytes`. Fails like kap_channel_read(). */
enum kap_status kap_channel_read_some(struct kap_channel *c, size_t max_bytes, struct kap_buf *out,
                                      struct kap_error *err);
/* Makes the channel ignore its `cancel` flag from here on. Call it before sending a message: one that is cancelled
 * after it was transmitted would be sent twice. */
void kap_channel_disable_cancel(struct kap_channel *c);
/* Sets the deadline to `timeout_ns` from now, for the next exchange on a connection that stays open. */
void kap_channel_renew_deadline(struct kap_channel *c, int64_t timeout_ns);
/* Returns the socket's file descriptor, which the channel still owns. */
int kap_channel_socket(const struct kap_channel *c);

#endif
