/* Resolves the name that a user gives for a member (server) of the cluster to the member's ID, so that commands of
 * `kapacitor-ctl` also accept an address or host name. It blocks on a request to the server, and runs on the thread
 * that uses the client. */
#ifndef KAP_CLIENT_MEMBER_H
#define KAP_CLIENT_MEMBER_H

#include "client/http.h"

/* Finds the member that `name` denotes, and appends its ID to `id`. `name` may be the ID, one of the member's addresses
 * ("host:9091"), or the host of such an address. Returns KAP_ENOTFOUND if no member matches, and KAP_EINVAL if several
 * do. */
enum kap_status kap_client_resolve_member(struct kap_client *c, const char *name, struct kap_buf *id,
                                          struct kap_error *err);

#endif
