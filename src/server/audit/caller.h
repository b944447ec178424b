/* Who makes an HTTP call, for the audit: the user who is logged in, else the one that a trusted proxy names in a header
 * ([http] user-header and trusted-proxies). Threads: the one that runs the call. */
#ifndef KAP_SERVER_AUDIT_CALLER_H
#define KAP_SERVER_AUDIT_CALLER_H

#include "base/cidr.h"
#include "api/http/httpd.h"

struct kap_buf;

struct kap_caller_options {
    const char *header;       /* "": none */
    struct kap_cidrs proxies; /* owned */
};

/* Sets the thread's actor (base/actor.h). */
void kap_caller_set_actor(const struct kap_caller_options *o, const struct kap_request *rq, struct kap_buf *subjects);

#endif
