/* A watchdog that closes HTTP connections which libmicrohttpd would keep open too long. The library polls its sockets
 * edge-triggered, so it sees only one event if the last data and the end of the stream arrive together. A client that
 * sends half a request and closes would then keep its socket until the idle timeout. A client that sends a byte now and
 * then would keep it for ever. The watchdog's thread detects closed and stalled connections, and shuts their sockets
 * down, which the library then notices.
 *
 * A client that closes only its sending side after a complete request still gets its response, unless that is an
 * endless stream.
 *
 * The watchdog also keeps room for new clients. Near the limit of connections the server is crowded, and ends each
 * connection after its response, which no client can miss. At the limit, the connection that has been idle for the
 * longest time is shut down.
 *
 * httpd.c registers each connection and reports its stages. All functions are thread-safe. */
#ifndef KAP_API_HTTP_CONNECTIONS_H
#define KAP_API_HTTP_CONNECTIONS_H

#include "base/error.h"
#include "base/time/duration.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define KAP_CONNECTION_PATIENCE_NS (900 * KAP_MS)

struct kap_client_pace;
struct kap_connections;
struct kap_connection;
struct kap_request;

/* What the server is waiting for on a connection. */
enum kap_connection_stage {
    KAP_CONNECTION_IDLE,   /* Waiting for the first line of a request. */
    KAP_CONNECTION_HEAD,   /* Waiting for the end of the headers. */
    KAP_CONNECTION_BODY,   /* Waiting for more of the body. */
    KAP_CONNECTION_BUSY,   /* The client is waiting for the server, so no timeout applies. */
    KAP_CONNECTION_STREAM, /* A streamed response, which may be endless, is being sent. */
};

/* The limits at which a connection is shut down. */
struct kap_connection_limits {
    int64_t idle_ns;    /* For the first line of a request. */
    int64_t head_ns;    /* For all headers together. */
    int64_t silence_ns; /* Between two pieces of a body. */
    int64_t hung_up_ns; /* Without progress, once the client has hung up. */
    size_t count;       /* The largest number of connections, or 0 for any number. */
};

/* Creates the watchdog, which tracks all open connections, and starts its thread. The caller frees the result. */
enum kap_status kap_connections_new(const struct kap_connection_limits *limits, struct kap_connections **ret,
                                    struct kap_error *err);
void kap_connections_free(struct kap_connections *w); /* All connections must have been closed. Accepts NULL. */
/* Returns the number of open connections. */
size_t kap_connections_count(struct kap_connections *w);
/* Returns whether so few further connections are possible that none should stay open after its response. */
bool kap_connections_are_crowded(const struct kap_connections *w);

/* Starts watching an accepted socket. The watchdog owns the result. */
struct kap_connection *kap_connection_open(struct kap_connections *w, int fd);
/* Stops watching the connection and frees `c`. Call it before the socket is closed. */
void kap_connection_close(struct kap_connection *c);
/* Returns what the connection's thread keeps about it (http_thread.h). Only that thread may use the result. */
struct kap_client_pace *kap_connection_get_pace(struct kap_connection *c);
/* Returns whether the client is the owner of this server (base/network/socket_owner.h). */
bool kap_connection_is_from_owner(struct kap_connection *c);
/* Returns whether the client has closed the connection, or its sending side. */
bool kap_connection_is_hung_up(const struct kap_connection *c);
/* Returns whether the client has closed the connection without having received all that was sent to it. */
bool kap_connection_has_missed_response(const struct kap_connection *c);
/* Returns the nanoseconds since the last kap_connection_set_stage(), or since the connection was opened. */
int64_t kap_connection_get_stage_age(const struct kap_connection *c);
/* Returns the nanoseconds that the connection has waited in the kernel's listen queue, and 0 on all later calls. Call
 * it on the connection's thread. */
int64_t kap_connection_take_accept_delay(struct kap_connection *c);
/* Returns whether the client has waited for a response for KAP_CONNECTION_PATIENCE_NS or longer, and has then closed
 * the connection. One that closes right after its request does not expect a response, and will not repeat the request.
 */
bool kap_connection_has_given_up(const struct kap_connection *c);
/* Returns the nanoseconds since the client's latest data reached this machine, or 0 if that is unknown. */
int64_t kap_connection_get_data_age(const struct kap_connection *c);
int64_t kap_socket_get_data_age(int fd); /* Does the same for a socket that is not watched yet. */
/* Sends the string `bytes`, unless it is NULL, and shuts the socket down before the library can respond. */
void kap_connection_refuse(struct kap_connection *c, const char *bytes);
/* Sets the stage and restarts its timeout. Call it for every piece of a body too. For KAP_CONNECTION_STREAM, `rq` is
 * the request whose stream is ended if the client hangs up; it is borrowed until the stage changes. Does nothing if `c`
 * is NULL. */
void kap_connection_set_stage(struct kap_connection *c, enum kap_connection_stage stage, struct kap_request *rq);

#endif
