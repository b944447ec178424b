/* Address helpers for the listening sockets of the TCP and UDP inputs. They are thread-safe. */
#ifndef KAP_INPUTS_LISTENERS_ADDRESS_H
#define KAP_INPUTS_LISTENERS_ADDRESS_H

#include "base/error.h"
#include "base/text/str.h"

#include <netdb.h>
#include <sys/socket.h>

/* Resolves a bind address of the form "host:port", ":port" or "[::]:port" for a socket of `type` (SOCK_STREAM or
 * SOCK_DGRAM). An empty host means all interfaces. May block on DNS. The caller frees `*ret` with freeaddrinfo(). */
enum kap_status kap_resolve_bind_address(struct kap_str bind, int type, struct addrinfo **ret, struct kap_error *err);
int kap_socket_port(int fd); /* Returns the port to which the socket is bound, or 0 if there is none. */

#endif
