/* Addresses of listening sockets. */
#ifndef KAP_INPUTS_LISTENERS_ADDRESS_H
#define KAP_INPUTS_LISTENERS_ADDRESS_H

#include "base/error.h"
#include "base/str.h"

#include <netdb.h>
#include <sys/socket.h>

/* "host:port", ":port", "[::]:port". *ret: freeaddrinfo(). */
enum kap_status kap_resolve_bind_address(struct kap_str bind, int type, struct addrinfo **ret, struct kap_error *err);
int kap_socket_port(int fd); /* that it is bound to; 0: none */

#endif
