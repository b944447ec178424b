/* Determines who makes an HTTP request, for the audit. This is the user who is logged in, or the user that a trusted
 * proxy names in a header ([http] user-header and trusted-proxies). It runs on the thread that handles the request. */
#ifndef KAP_SERVER_AUDIT_CALLER_H
#define KAP_SERVER_AUDIT_CALLER_H

#include "base/network/cidr.h"
#include "api/http/httpd.h"

struct kap_buf;

struct kap_caller_options {
    const char *header;       /* Name of the header in which a proxy gives the user, or "" if none is configured. */
    struct kap_cidrs proxies; /* The address ranges from which that header is trusted. Owned by this struct. */
};

/* Makes the caller of `rq` the actor of this thread (base/daemon/actor.h), to whom the audit attributes changes.
 * `subjects` collects lines that name what the request changes. It and `rq` are borrowed until the actor is cleared
 * with kap_actor_set(NULL). */
void kap_caller_set_actor(const struct kap_caller_options *o, const struct kap_request *rq, struct kap_buf *subjects);

#endif
