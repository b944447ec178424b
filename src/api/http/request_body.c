/* The body of a request: received, unpacked, handed to its route piece by piece, within the memory that there is for bodies. */
#include "api/http/request.h"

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
    kap_request_drop_body(rq);
}

bool kap_request_hold(struct kap_request *rq, size_t bytes)
{
    return rq->inner || kap_bodies_hold(kap_httpd_bodies(rq->server), &rq->share, rq->body.cap + bytes);
}

static void pass_on(struct kap_request *rq, struct kap_str text)
{
    rq->passed += text.n;
    rq->too_large = rq->passed > rq->max_body;
    if (!rq->too_large && text.n)
        rq->route->intake->piece(rq->intake, text);
    hold_body(rq);
}

/* Unpacks a piece; members of a gzip file may follow each other. */
static void unpack(struct kap_request *rq, const char *data, size_t n)
{
    rq->z.next_in = (Bytef *)(uintptr_t)data;
    rq->z.avail_in = (uInt)n;
    while (rq->unpack_error == NULL && !rq->too_large && !rq->no_room) {
        char *to = kap_buf_reserve(&rq->body, 32768);
        if (to == NULL) {
            rq->too_large = true;
            break;
        }
        rq->z.next_out = (Bytef *)to;
        rq->z.avail_out = 32768;
        const int st = inflate(&rq->z, Z_NO_FLUSH);
        rq->body.n += 32768 - rq->z.avail_out;
        if (rq->intake) {
            pass_on(rq, kap_buf_str(&rq->body));
            rq->body.n = 0;
        } else {
            hold_body(rq);
        }
        if (st == Z_STREAM_END && rq->z.avail_in > 0)
            inflateReset(&rq->z);
        else if (st == Z_STREAM_END || (st == Z_OK && rq->z.avail_in == 0 && rq->z.avail_out > 0) || st == Z_BUF_ERROR)
            break;
        else if (st != Z_OK)
            rq->unpack_error = rq->z.total_out > 0 ? "gzip: invalid checksum" : "gzip: invalid header";
    }
    if (rq->body.p)
        rq->body.p[rq->body.n] = '\0';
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
    if (rq->packed) {
        unpack(rq, data, n);
    } else if (rq->intake) {
        pass_on(rq, kap_strn(data, n));
    } else {
        kap_buf_addn(&rq->body, data, n);
        rq->too_large = rq->body.failed;
        hold_body(rq);
    }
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
        return KAP_HTTP_NO_ROOM;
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
    /* a finished member leaves inflate() with nothing more to say */
    Bytef byte;
    rq->z.next_in = NULL;
    rq->z.avail_in = 0;
    rq->z.next_out = &byte;
    rq->z.avail_out = 1;
    return inflate(&rq->z, Z_NO_FLUSH) == Z_STREAM_END ? NULL : "unexpected EOF";
}
