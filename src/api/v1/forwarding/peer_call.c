/* Runs API requests that another member of the cluster has sent over RPC (peer_call.h). It builds a struct kap_request
 * without a connection, and does what the HTTP server would do: it parses the target, finds the route and calls it. */
#include "api/v1/forwarding/peer_call.h"

#include "api/http/request.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"

/* The maximum size of one piece of a streamed response. */
enum { PIECE_BYTES = 16384 };

/* Splits a query string into the decoded parameters of the request. Those beyond KAP_QUERY_MAX are ignored. */
static void read_query(struct kap_request *rq, struct kap_str query)
{
    rq->query = KAP_ARENA_ARRAY(rq->arena, struct kap_query_pair, KAP_QUERY_MAX);
    while (query.n > 0 && rq->nquery < KAP_QUERY_MAX) {
        const char *amp = memchr(query.p, '&', query.n);
        const struct kap_str pair = kap_strn(query.p, amp ? (size_t)(amp - query.p) : query.n);
        const char *eq = memchr(pair.p, '=', pair.n);
        const size_t n = eq ? (size_t)(eq - pair.p) : pair.n;
        const struct kap_str value = eq ? kap_strn(eq + 1, pair.n - n - 1) : KAP_STR("");
        if (pair.n > 0)
            rq->query[rq->nquery++] = (struct kap_query_pair){ kap_percent_decode(rq->arena, kap_strn(pair.p, n),
                                                                                  KAP_PERCENT_FORM),
                                                               kap_percent_decode(rq->arena, value, KAP_PERCENT_FORM) };
        query = kap_strn(query.p + pair.n + (amp != NULL), query.n - pair.n - (amp != NULL));
    }
}

struct kap_request *kap_peer_call_run(struct kap_httpd *h, const struct kap_peer_call *call)
{
    KAP_AUTO_FREE char *uri = kap_strndup(call->target.p, call->target.n);
    KAP_AUTO_FREE char *method = kap_strndup(call->method.p, call->method.n);
    struct kap_request *rq = kap_request_new(h, NULL, uri);
    const char *question_mark = memchr(call->target.p, '?', call->target.n);
    const size_t n = question_mark ? (size_t)(question_mark - call->target.p) : call->target.n;
    rq->is_from_member = true;
    rq->admin = true;
    rq->accept = kap_arena_str(rq->arena, call->accept).p;
    kap_request_set_path(rq, kap_percent_decode(rq->arena, kap_strn(call->target.p, n), 0).p, method, "RPC");
    if (question_mark)
        read_query(rq, kap_strn(question_mark + 1, call->target.n - n - 1));
    kap_httpd_route_request(rq);
    kap_buf_add(&rq->body, call->body);
    if (rq->route == NULL || rq->route->flags & KAP_ROUTE_INLINE)
        /* Inline routes are not available to members, because they may suspend a connection, and this request has
         * none. */
        kap_reply_error(rq, 404, "Not Found");
    else
        rq->route->fn(rq->route_ctx, rq);
    if (!rq->replied)
        kap_reply_error(rq, 500, "the call gave no response");
    return rq;
}

int kap_peer_call_get_status(const struct kap_request *rq)
{
    return rq->status;
}

const char *kap_peer_call_get_content_type(const struct kap_request *rq)
{
    return rq->content_type ? rq->content_type : "";
}

struct kap_str kap_peer_call_get_body(const struct kap_request *rq)
{
    return kap_buf_str(&rq->out);
}

bool kap_peer_call_has_stream(const struct kap_request *rq)
{
    return rq->has_stream;
}

/* Waits until the route calls kap_stream_wake(), or for one second. */
static void wait_for_piece(struct kap_request *rq)
{
    kap_lock(&rq->stream_lock);
    if (!rq->stream_woken)
        kap_cond_wait_for(&rq->stream_wakes, &rq->stream_lock, KAP_S);
    rq->stream_woken = false;
    kap_unlock(&rq->stream_lock);
}

void kap_peer_call_read_stream(struct kap_request *rq, bool (*fn)(void *ctx, struct kap_str piece), void *ctx)
{
    char buf[PIECE_BYTES];
    uint64_t offset = 0;
    while (!kap_request_is_stopping(rq)) {
        const int64_t n = rq->stream.read(rq->stream.ctx, offset, buf, sizeof buf);
        if (n < 0 || !fn(ctx, kap_strn(buf, (size_t)n)))
            return;
        offset += (uint64_t)n;
        if (n == 0)
            wait_for_piece(rq);
    }
}

void kap_peer_call_end(struct kap_request *rq)
{
    kap_request_free(rq);
}
