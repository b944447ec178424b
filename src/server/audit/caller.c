#include "server/audit/caller.h"

#include "base/actor.h"
#include "base/mem.h"
#include "api/http/request.h"

#include <stdio.h>

enum { NAME_BYTES = 256 };

static _Thread_local struct {
    struct kap_actor actor;
    char address[INET6_ADDRSTRLEN], name[NAME_BYTES];
} caller;

static bool is_trusted(const struct kap_caller_options *o, const struct kap_request *rq)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(rq->conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    return info && info->client_addr && kap_cidrs_have(&o->proxies, info->client_addr);
}

/* The name that a proxy gives, beside the user under which the proxy itself is logged in, if it is. */
static struct kap_str name_of(const struct kap_caller_options *o, const struct kap_request *rq)
{
    const char *given = o->header[0] && is_trusted(o, rq) ? kap_request_header(rq, o->header) : NULL;
    const struct kap_str name = kap_str_trim(kap_str(given)), user = kap_request_user(rq);
    if (name.n == 0)
        return user;
    snprintf(caller.name, sizeof caller.name, "%.*s%s%.*s%s", KAP_STR_ARG(kap_utf8_cut(name, NAME_BYTES / 2)),
             user.n ? " (by " : "", KAP_STR_ARG(kap_utf8_cut(user, NAME_BYTES / 2 - 8)), user.n ? ")" : "");
    return kap_str(caller.name);
}

void kap_caller_set(const struct kap_caller_options *o, const struct kap_request *rq, struct kap_buf *subjects)
{
    caller.actor = (struct kap_actor){ name_of(o, rq), kap_str(kap_request_peer(rq, caller.address)),
                                       .subjects = subjects };
    kap_actor_set(&caller.actor);
}
