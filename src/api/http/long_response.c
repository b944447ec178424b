/* Implements long_response.h as a stream (struct kap_stream), whose pieces a timer produces in the background pool. */
#include "api/http/long_response.h"

#include "base/memory/mem.h"
#include "base/threads/timer.h"

enum { PIECE_BYTES = 1 << 20 };

struct long_response {
    struct kap_request *rq;
    struct kap_response_producer producer;
    struct kap_timer timer;
    /* While this is set, the timer owns the fields below. Otherwise the connection's thread does. */
    _Atomic bool is_producing;
    /* The request is ending, and its connection's thread waits for the timer. */
    _Atomic bool is_cancelled;
    struct kap_buf piece;
    size_t sent_bytes; /* The part of `piece` that has been sent. */
    bool has_more;
};

static void fill_piece(struct long_response *r)
{
    kap_buf_reset(&r->piece);
    r->sent_bytes = 0;
    while (r->has_more && r->piece.n < PIECE_BYTES && !r->is_cancelled)
        r->has_more = r->producer.append_next(r->producer.ctx, &r->piece);
}

static int64_t produce_piece(void *response)
{
    struct long_response *r = response;
    fill_piece(r);
    r->is_producing = false;
    kap_stream_wake(r->rq);
    return KAP_TIMER_IDLE;
}

static int64_t read_piece(void *response, uint64_t offset, char *buf, size_t size)
{
    struct long_response *r = response;
    if (r->is_producing)
        return 0;
    const size_t n = KAP_MIN(size, r->piece.n - r->sent_bytes);
    if (n > 0) {
        memcpy(buf, r->piece.p + r->sent_bytes, n);
        r->sent_bytes += n;
        return (int64_t)n;
    }
    if (!r->has_more)
        return -1;
    r->is_producing = true;
    kap_timer_within(&r->timer, 0);
    return 0;
}

static void free_response(void *response)
{
    struct long_response *r = response;
    r->is_cancelled = true;
    kap_timer_stop(&r->timer);
    r->producer.done(r->producer.ctx);
    kap_buf_done(&r->piece);
    kap_free(r);
}

void kap_reply_long_json(struct kap_request *rq, const struct kap_response_producer *producer)
{
    struct long_response *r = KAP_NEW(struct long_response);
    r->rq = rq;
    r->producer = *producer;
    r->has_more = true;
    /* The request of another member has no connection that could stream. */
    do {
        fill_piece(r);
        if (!r->has_more || kap_request_is_from_member(rq))
            kap_buf_add(kap_request_out(rq), kap_buf_str(&r->piece));
    } while (r->has_more && kap_request_is_from_member(rq));
    if (!r->has_more) {
        free_response(r);
        kap_reply_body(rq, 200, NULL);
        return;
    }
    kap_timer_start(&r->timer, "http response", produce_piece, r, KAP_TIMER_IDLE);
    kap_reply_stream(rq, 200,
                     &(struct kap_stream){ .ctx = r, .size = UINT64_MAX, .read = read_piece, .done = free_response });
}
