/* Lets TLS handshakes wait for their clients without using the processor. Each connection thread (http_thread.h) has
 * its own struct kap_handshakes, and is its only user.
 *
 * libmicrohttpd regards a socket as ready until a read finds it empty, but overlooks the reads of a handshake. So it
 * would retry an unfinished handshake in every pass, and never let the thread sleep: for a round trip with each new
 * client, and for minutes if that client has vanished. Therefore such a connection is suspended until its socket is
 * ready. */
#ifndef KAP_API_HTTP_HANDSHAKES_H
#define KAP_API_HTTP_HANDSHAKES_H

#include <microhttpd.h>

struct kap_handshakes;
struct kap_handshake;

struct kap_handshakes *kap_handshakes_new(void);      /* Returns NULL with errno set if it gets no descriptor. */
void kap_handshakes_free(struct kap_handshakes *all); /* All connections must be closed. Accepts NULL. */

/* Follows the handshake of a new connection, if that uses TLS. `*handle` refers to the handshake until it ends, and is
 * NULL afterwards. */
void kap_handshake_begin(struct kap_handshakes *all, struct MHD_Connection *conn, struct kap_handshake **handle);
/* Call it when the connection is closed. Accepts NULL. */
void kap_handshake_end(struct kap_handshake *h);

/* Resumes the connections whose handshakes can go on. Call it before the library runs. */
void kap_handshakes_resume_ready(struct kap_handshakes *all);
/* Suspends the connections whose handshakes are unfinished. Call it after the library has run. */
void kap_handshakes_suspend_waiting(struct kap_handshakes *all);
/* Resumes all connections, so that the library can be stopped. */
void kap_handshakes_resume_all(struct kap_handshakes *all);
/* Returns the descriptor that is readable while a handshake can go on, or -1 if none waits. */
int kap_handshakes_get_descriptor(const struct kap_handshakes *all);

#endif
