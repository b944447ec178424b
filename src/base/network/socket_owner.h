/* Finds out whether a TCP connection comes from the *owner* of this server: a process on this machine that runs as
 * root, as the server's account, or as a member of the server's group. Such a process can usually read the data
 * directory anyway, so it gains nothing by being trusted. Thread-safe. */
#ifndef KAP_BASE_SOCKET_OWNER_H
#define KAP_BASE_SOCKET_OWNER_H

#include <stdbool.h>

/* Tries whether the kernel names the accounts of sockets. Call it at the start, before other threads use this file. */
void kap_socket_probe_accounts(void);
/* Returns whether the other end of the connected socket `fd` belongs to the owner. If the kernel cannot name the
 * accounts of sockets, a loopback address suffices. A connection that this process has made itself never counts,
 * because users choose the URLs of its requests. Nor does one whose other end has been closed. */
bool kap_socket_is_from_owner(int fd);

#endif
