/* Accepts the connections of one HTTP connection thread (http_thread.h), and passes them to libmicrohttpd.
 *
 * After a restart all agents connect at once, and a TLS handshake takes milliseconds. If the thread served the listen
 * queue in its order, each client would reach the front just as it gives up, and would connect again, for ever. So an
 * HTTPS connection that has waited for long is *deferred*: it gets its handshake when no newer one waits. The server
 * refuses no client, because it cannot tell a sender of alerts from an agent before the handshake.
 *
 * Agents also connect again after each timeout in an overload, and may then far outnumber the handshakes that are
 * possible. But by then the server knows their addresses. Connections from these are always deferred, and mostly come
 * last, so that people and senders of alerts get through.
 *
 * Threads: only the connection thread. */
#ifndef KAP_API_HTTP_ACCEPTOR_H
#define KAP_API_HTTP_ACCEPTOR_H

#include <microhttpd.h>
#include <stdbool.h>

/* The most connections that the library gets in one pass, so that open connections are served in between. */
enum { KAP_ACCEPTS_PER_PASS = 10 };

struct kap_acceptor_options {
    struct MHD_Daemon *daemon; /* The daemon has no listening socket of its own. */
    int listener;              /* The listening socket, which all threads share. It must outlive the acceptor. */
    unsigned max_connections;  /* The limit of this thread, which includes deferred connections. */
    bool uses_tls;
};

struct kap_acceptor;

struct kap_acceptor *kap_acceptor_new(const struct kap_acceptor_options *options);
void kap_acceptor_free(struct kap_acceptor *a); /* Closes the deferred connections. */

/* Passes the next connections to the library. `is_listener_idle` says that no client is in the listen queue. */
void kap_acceptor_run_pass(struct kap_acceptor *a, bool is_listener_idle);
/* Records whether the address of a connection is that of an agent, as its request is a write of points. */
void kap_acceptor_note_client(const struct kap_acceptor *a, struct MHD_Connection *conn, bool is_agent);
/* Returns the descriptor that becomes readable when a client can be accepted, or -1 if there is no room for one. */
int kap_acceptor_get_descriptor(const struct kap_acceptor *a);
/* Returns the milliseconds after which the next pass must follow, or -1 if only that descriptor calls for one. */
int kap_acceptor_get_timeout_ms(const struct kap_acceptor *a);
/* Returns whether clients keep waiting for their handshakes, so that the points of some hosts do not arrive. */
bool kap_acceptor_is_overloaded(const struct kap_acceptor *a);

#endif
