/* The body of a request: received, unpacked, handed to its route piece by piece, within the memory that there is for bodies. */
#include "api/http/request.h"

#include "base/gzip.h"
#include "base/mem.h"

#include <strings.h>

/* Nothing is passed on before it is known who asks, nor what would have to be unpacked in another way. */
static void begin_intake(struct kap_request *rq)
{
    const struct kap_intake *intake = rq->route->intake;
    if (intake && rq->judged == ADMITTED && (rq->packed || !kap_request_header(rq, "Content-Encoding")))
        rq->intake = intake->begin(rq->route_ctx, rq);
}

void kap_request_drop_body(struct kap_request *rq)
{
    if (rq->intake)
        rq->route->intake->done(KAP_STEAL(rq->intake));
    kap_buf_done(&rq->body);
    (void)kap_bodies_hold(kap_httpd_bodies(rq->server), &rq->share, 0);
}

/* Without room for it the body is given up: its end is waited for, and answered with 503. */
static void hold_body(struct kap_request *rq)
{
    const size_t taken = rq->intake && rq->route->intake->held ? rq->route->intake->held(rq->intake) : 0;
    if (kap_bodies_hold(kap_httpd_bodies(rq->server), &rq->share, rq->body.cap + taken))
        return;
    rq->no_room = true;
    kap_request_report_overload(rq);
    kap_request_drop_body(rq);
}

bool kap_request_hold(struct kap_request *rq, size_t bytes)
{
    return rq->inner || kap_bodies_hold(kap_httpd_bodies(rq->server), &rq->share, rq->body.cap + bytes);
}

static void add_text(struct kap_request *rq, struct kap_str text)
{
    if (rq->intake) {
        rq->passed += text.n;
        rq->too_large = rq->passed > rq->max_body;
        if (!rq->too_large && text.n)
            rq->route->intake->piece(rq->intake, text);
    } else {
        kap_buf_add(&rq->body, text);
        rq->too_large = rq->body.failed;
    }
    hold_body(rq);
}

/* The unpacker has 85 KB, so a request that waits for its response keeps none. */
static void unpack(struct kap_request *rq, struct kap_str packed)
{
    char text[32768];
    if (!rq->unpacker)
        rq->unpacker = kap_unpacker_new();
    for (size_t n = sizeof text; n == sizeof text && !rq->too_large && !rq->no_room;) {
        n = kap_unpacker_read(rq->unpacker, &packed, text, sizeof text);
        add_text(rq, kap_strn(text, n));
    }
    rq->unpack_error = kap_unpacker_get_error(rq->unpacker);
    if (kap_unpacker_is_complete(rq->unpacker) || rq->no_room)
        kap_unpacker_free(KAP_STEAL(rq->unpacker));
}

/* A body that is too large is read to its end all the same, up to here: a client that is still sending would
 * not see the answer. */
uint64_t kap_request_drain_limit(const struct kap_request *rq)
{
    return 4 * (uint64_t)rq->max_body + ((uint64_t)256 << 20);
}

bool kap_request_take(struct kap_request *rq, const char *data, size_t n)
{
    const bool is_first = rq->received == 0;
    rq->received += n;
    if (rq->route == NULL || rq->too_large || rq->no_room || rq->unpack_error || rq->judged == REFUSED)
        return rq->received < kap_request_drain_limit(rq);
    if (is_first)
        begin_intake(rq);
    if (rq->body.p == NULL && !rq->intake && rq->route->flags & KAP_ROUTE_LARGE)
        kap_bodies_take(kap_httpd_bodies(rq->server), &rq->body);
    if (rq->packed)
        unpack(rq, kap_strn(data, n));
    else
        add_text(rq, kap_strn(data, n));
    return true;
}

/* Compressed in an unsupported format; snappy is only for remote writes. */
static bool is_unreadable(const struct kap_request *rq)
{
    static const char *const read[] = { "", "identity", "gzip", "x-gzip", "snappy" };
    const char *encoding = kap_request_header(rq, "Content-Encoding");
    size_t i = 0;
    while (encoding && i < KAP_COUNT(read) && strcasecmp(encoding, read[i]) != 0)
        i++;
    return encoding && i == KAP_COUNT(read) && rq->received > 0;
}

const char *kap_request_body_error(struct kap_request *rq, int *ret_status)
{
    *ret_status = 400;
    if (rq->too_large) {
        *ret_status = 413;
        return kap_arena_printf(rq->arena, "request body is too large, the limit is %zu bytes", rq->max_body);
    }
    if (rq->no_room) {
        *ret_status = 503;
        kap_reply_header(rq, "Retry-After", "1");
        return rq->ticket.stage == KAP_ADMISSION_REFUSED ? KAP_HTTP_BEHIND : KAP_HTTP_NO_ROOM;
    }
    if (is_unreadable(rq)) {
        *ret_status = 415;
        return "this Content-Encoding is not known here: send gzip, or the text as it is";
    }
    if (!rq->packed)
        return NULL;
    if (rq->received == 0)
        return "EOF";
    if (rq->received < 10)
        return "unexpected EOF";
    if (rq->unpack_error)
        return rq->unpack_error;
    return rq->unpacker ? "unexpected EOF" : NULL;
}
