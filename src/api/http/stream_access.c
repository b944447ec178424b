/* Ends streamed responses whose credentials have stopped being valid, such as the log that a deleted user follows. The
 * connection's thread repeats the access check once a second, so that the same rules apply as to a new request. */
#include "api/http/request.h"

#include "base/time/clock.h"
#include "base/time/duration.h"
#include "config/definitions/users.h"

#define CHECK_INTERVAL_NS KAP_S

static unsigned expand_permissions(const struct kap_request *rq)
{
    return kap_user_expand_permissions(&(struct kap_user){ rq->user, rq->admin, rq->login.permissions });
}

/* Returns whether the request would be granted again, with no fewer rights: these decide what a stream shows. The check
 * works on a copy, because it writes to the request, which the stream's producer may be using on another thread.
 *
 * It does not wait for the slow check of a password. A verified password stays cached until its user is changed. */
static bool still_has_access(const struct kap_request *rq)
{
    struct kap_request *copy = kap_request_new(rq->server, rq->conn, rq->uri);
    copy->connection = rq->connection;
    copy->route = rq->route;
    copy->method = rq->method;
    copy->path = rq->path;
    copy->tail = rq->tail;
    copy->query = rq->query;
    copy->nquery = rq->nquery;
    const bool has_access = kap_httpd_grants_access(copy) && (copy->admin || !rq->admin) &&
                            !(expand_permissions(rq) & ~expand_permissions(copy));
    kap_request_free(copy);
    return has_access;
}

static void check_stream(void *ctx)
{
    struct kap_request *rq = ctx;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    if (rq->has_lost_access || now_ns - rq->access_checked_ns < CHECK_INTERVAL_NS)
        return;
    rq->access_checked_ns = now_ns;
    rq->has_lost_access = !still_has_access(rq);
    if (rq->has_lost_access)
        kap_stream_wake(rq);
}

void kap_stream_watch_access(struct kap_request *rq)
{
    rq->access_checked_ns = kap_clock_mono(&kap_clock_system);
    kap_request_watch(rq, check_stream, rq);
}
