/* A member of the cluster by what people call it. */
#ifndef KAP_CLIENT_MEMBER_H
#define KAP_CLIENT_MEMBER_H

#include "client/http.h"

/* Appends the ID of the member with this ID, one of its addresses ("host:9091") or the host in them. KAP_ENOTFOUND, and
 * KAP_EINVAL if several have it. */
enum kap_status kap_client_resolve_member(struct kap_client *c, const char *name, struct kap_buf *id,
                                          struct kap_error *err);

#endif
