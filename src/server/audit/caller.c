/* Builds the name and address under which the audit records the caller of an HTTP request (caller.h). */
#include "server/audit/caller.h"

#include "base/daemon/actor.h"
#include "base/memory/mem.h"
#include "api/http/request.h"

#include <stdio.h>

enum { NAME_BYTES = 256 };

/* The actor of this thread's current request, and the storage for its strings. */
static _Thread_local struct {
    struct kap_actor actor;
    char address[INET6_ADDRSTRLEN], name[NAME_BYTES];
} caller;

/* Returns the name of the caller, which is valid during the request. It has one of these forms:
 *   ann              the user who is logged in, or whom a trusted proxy names
 *   ann (token ci)   the user's API token "ci" was used
 *   ann (by proxy)   a trusted proxy names ann, and is itself logged in as the user "proxy" */
static struct kap_str format_caller_name(const struct kap_caller_options *o, const struct kap_request *rq)
{
    const struct kap_login *login = kap_request_get_login(rq);
    if (login->token.n) {
        snprintf(caller.name, sizeof caller.name, "%.*s (token %.*s)",
                 KAP_STR_ARG(kap_utf8_cut(rq->user, NAME_BYTES / 2)), KAP_STR_ARG(login->token));
        return kap_str(caller.name);
    }
    const char *given = o->header[0] && !login->is_sso && kap_request_comes_from(rq, &o->proxies)
                            ? kap_request_header(rq, o->header)
                            : NULL;
    const struct kap_str name = kap_str_trim(kap_str(given)), user = kap_request_user(rq);
    if (name.n == 0)
        return user;
    snprintf(caller.name, sizeof caller.name, "%.*s%s%.*s%s", KAP_STR_ARG(kap_utf8_cut(name, NAME_BYTES / 2)),
             user.n ? " (by " : "", KAP_STR_ARG(kap_utf8_cut(user, NAME_BYTES / 2 - 8)), user.n ? ")" : "");
    return kap_str(caller.name);
}

void kap_caller_set_actor(const struct kap_caller_options *o, const struct kap_request *rq, struct kap_buf *subjects)
{
    caller.actor = (struct kap_actor){ format_caller_name(o, rq), kap_str(kap_request_peer(rq, caller.address)),
                                       .subjects = subjects };
    kap_actor_set(&caller.actor);
}
