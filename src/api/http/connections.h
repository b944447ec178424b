/* Closes connections that libmicrohttpd would keep open too long. The library watches its sockets edge-triggered:
 * if the last data and the end of the stream arrive together, it sees one event. A client that sends half a request
 * and closes would keep its socket until the idle timeout, and a client that sends a byte now and then for ever. A
 * thread here notices closed connections, checks requests that make no progress, and shuts such sockets down, which
 * the library then notices.
 *
 * A peer that closes only its sending side after a complete request gets its answer, except for an endless one.
 * Ownership: connections belong to the watch; each is returned with kap_connection_close() before its socket is
 * closed. Threads: all. */
#ifndef KAP_API_HTTP_CONNECTIONS_H
#define KAP_API_HTTP_CONNECTIONS_H

#include "base/error.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kap_connections;
struct kap_connection;
struct kap_request;

/* What the server waits for. */
enum kap_connection_stage {
    KAP_CONNECTION_IDLE,   /* for the first line of a request */
    KAP_CONNECTION_HEAD,   /* for the end of the headers */
    KAP_CONNECTION_BODY,   /* for more of the body */
    KAP_CONNECTION_BUSY,   /* for nothing: the request is whole */
    KAP_CONNECTION_STREAM, /* for nothing: an answer without an end is under way */
};

struct kap_connection_limits {
    int64_t idle_ns;    /* for one line */
    int64_t head_ns;    /* for all headers */
    int64_t silence_ns; /* between two pieces of a body */
    int64_t hung_up_ns; /* after the peer hung up */
};

/* Owned. */
enum kap_status kap_connections_new(const struct kap_connection_limits *limits, struct kap_connections **ret,
                                    struct kap_error *err);
void kap_connections_free(struct kap_connections *w); /* NULL is fine; all connections must be closed */
size_t kap_connections_count(struct kap_connections *w);

struct kap_connection *kap_connection_open(struct kap_connections *w, int fd);
void kap_connection_close(struct kap_connection *c);
bool kap_connection_is_hung_up(const struct kap_connection *c);       /* the peer sends nothing more */
int64_t kap_connection_get_stage_age(const struct kap_connection *c); /* in nanoseconds */
/* How long it has waited in the listen queue; 0 after the first call. On the connection's thread. */
int64_t kap_connection_take_accept_delay(struct kap_connection *c);
/* Sends these bytes (NULL: nothing) and closes, before the library can answer. */
void kap_connection_refuse(struct kap_connection *c, const char *bytes);
/* Also for every piece that arrives. `rq`: whose stream is abandoned when its peer hangs up; borrowed until the stage
 * is another. NULL `c` is fine. */
void kap_connection_set_stage(struct kap_connection *c, enum kap_connection_stage stage, struct kap_request *rq);

#endif
