/* Receives the body of an HTTP request piece by piece, decompresses it, and charges its memory to the budget for bodies
 * (bodies.h). The body is either buffered for the route's handler, or passed to the route's intake, a set of callbacks
 * that process it as it arrives (struct kap_intake). request.h declares the functions. */
#include "api/http/request.h"

#include "base/encoding/gzip.h"
#include "base/memory/mem.h"

#include <strings.h>

/* Telegraf sends gzip in chunks of 240 bytes. The decompressor and the parser are slow near the ends of their input, so
 * pieces are joined up to this size. Like the decompressor, that buffer is not charged to the budget. */
enum { JOINED_BYTES = 16000 };

/* Parsed points can take many times the memory of their text. So if a body may still turn out to be too large, only its
 * first EAGER_BYTES go to the intake at once. The rest is deferred in blocks, each of which is freed once it is
 * parsed. */
enum { EAGER_BYTES = 1 << 20, DEFERRED_BLOCK_BYTES = (1 << 18) - 64 };

/* Starts the route's intake, if it has one. The body is buffered instead if access has not been granted yet, or if it
 * has a compression other than gzip. */
static void begin_intake(struct kap_request *rq)
{
    const struct kap_intake *intake = rq->route->intake;
    const char *encoding = kap_request_header(rq, "Content-Encoding");
    const bool is_text = rq->is_gzipped || !encoding || strcasecmp(encoding, "identity") == 0;
    if (intake && rq->access == ACCESS_GRANTED && is_text)
        rq->intake = intake->begin(rq->route_ctx, rq);
}

void kap_request_free_intake(struct kap_request *rq)
{
    if (rq->intake)
        rq->route->intake->done(KAP_STEAL(rq->intake));
    while (rq->ndeferred)
        kap_buf_done(&rq->deferred[--rq->ndeferred]);
}

void kap_request_drop_body(struct kap_request *rq)
{
    kap_request_free_intake(rq);
    kap_buf_done(&rq->body);
    (void)kap_bodies_set_charge(kap_httpd_bodies(rq->server), &rq->share, 0);
}

/* Charges the memory of the body and its intake to the budget. If that is exhausted, the body is discarded: the rest is
 * read and ignored, and the response is 503. */
static void charge_body_memory(struct kap_request *rq)
{
    const size_t intake_bytes = rq->intake && rq->route->intake->get_memory_bytes
                                    ? rq->route->intake->get_memory_bytes(rq->intake)
                                    : 0;
    const size_t text_bytes = rq->body.cap + rq->ndeferred * DEFERRED_BLOCK_BYTES;
    if (kap_bodies_set_charge(kap_httpd_bodies(rq->server), &rq->share, text_bytes + intake_bytes))
        return;
    rq->is_body_refused = true;
    kap_request_report_overload(rq);
    kap_request_drop_body(rq);
}

bool kap_request_charge_memory(struct kap_request *rq, size_t bytes)
{
    return rq->is_from_member || kap_bodies_set_charge(kap_httpd_bodies(rq->server), &rq->share, rq->body.cap + bytes);
}

static void defer_text(struct kap_request *rq, struct kap_str text)
{
    if (rq->ndeferred == 0 || rq->deferred[rq->ndeferred - 1].n + text.n > DEFERRED_BLOCK_BYTES) {
        rq->deferred = KAP_ARENA_GROW(rq->arena, rq->deferred, rq->ndeferred);
        rq->deferred[rq->ndeferred] = (struct kap_buf){ 0 };
        (void)kap_buf_reserve(&rq->deferred[rq->ndeferred++], DEFERRED_BLOCK_BYTES);
    }
    kap_buf_add(&rq->deferred[rq->ndeferred - 1], text);
}

static void pass_deferred_text(struct kap_request *rq)
{
    while (rq->ndeferred) {
        KAP_AUTO_BUF struct kap_buf block = *rq->deferred++;
        rq->ndeferred--;
        rq->route->intake->piece(rq->intake, kap_buf_str(&block));
        charge_body_memory(rq);
    }
}

static void pass_or_defer_text(struct kap_request *rq, struct kap_str text)
{
    if (rq->intake_bytes > EAGER_BYTES && (rq->is_gzipped || kap_request_header(rq, "Transfer-Encoding")))
        defer_text(rq, text);
    else
        rq->route->intake->piece(rq->intake, text);
}

/* Passes decompressed data to the intake or appends it to the body, and checks the limits. */
static void add_text(struct kap_request *rq, struct kap_str text)
{
    if (rq->intake) {
        rq->intake_bytes += text.n;
        rq->too_large = rq->intake_bytes > rq->max_body;
        if (!rq->too_large && text.n)
            pass_or_defer_text(rq, text);
    } else {
        kap_buf_add(&rq->body, text);
        rq->too_large = rq->body.failed;
    }
    charge_body_memory(rq);
}

/* Decompresses a piece of a gzip body. The decompressor takes 85 KB, so it is freed when the data is complete, and not
 * kept while the request waits for its response. */
static void decompress_piece(struct kap_request *rq, struct kap_str compressed)
{
    char text[32768];
    /* The body of an agent usually arrives whole, and then needs no decompressor. */
    const size_t whole_bytes = rq->unpacker ? 0 : kap_gunzip_member(compressed, text, sizeof text);
    if (whole_bytes && !rq->too_large && !rq->is_body_refused) {
        add_text(rq, kap_strn(text, whole_bytes));
        return;
    }
    if (!rq->unpacker)
        rq->unpacker = kap_unpacker_new();
    for (size_t n = sizeof text; n == sizeof text && !rq->too_large && !rq->is_body_refused;) {
        n = kap_unpacker_read(rq->unpacker, &compressed, text, sizeof text);
        add_text(rq, kap_strn(text, n));
    }
    rq->unpack_error = kap_unpacker_get_error(rq->unpacker);
    if (kap_unpacker_is_complete(rq->unpacker) || rq->is_body_refused)
        kap_unpacker_free(KAP_STEAL(rq->unpacker));
}

static void decompress_joined(struct kap_request *rq)
{
    if (rq->joined.n)
        decompress_piece(rq, kap_buf_str(&rq->joined));
    kap_buf_reset(&rq->joined);
}

static void add_compressed(struct kap_request *rq, struct kap_str piece)
{
    if (rq->joined.n + piece.n > JOINED_BYTES)
        decompress_joined(rq);
    if (piece.n > JOINED_BYTES) {
        decompress_piece(rq, piece);
        return;
    }
    if (!rq->joined.p)
        (void)kap_buf_reserve(&rq->joined, JOINED_BYTES);
    kap_buf_add(&rq->joined, piece);
}

void kap_request_end_body(struct kap_request *rq)
{
    decompress_joined(rq);
    kap_buf_done(&rq->joined);
    if (!rq->too_large && !rq->unpack_error)
        pass_deferred_text(rq);
}

/* Even a body that is too large is read to its end, up to this limit, because a client that is still sending would not
 * see the response. */
uint64_t kap_request_drain_limit(const struct kap_request *rq)
{
    return 4 * (uint64_t)rq->max_body + ((uint64_t)256 << 20);
}

bool kap_request_add_body_piece(struct kap_request *rq, const char *data, size_t n)
{
    const bool is_first = rq->received_bytes == 0;
    rq->received_bytes += n;
    if (rq->route == NULL || rq->too_large || rq->is_body_refused || rq->unpack_error || rq->access == ACCESS_REFUSED)
        return rq->received_bytes < kap_request_drain_limit(rq);
    if (is_first)
        begin_intake(rq);
    if (rq->body.p == NULL && !rq->intake && rq->route->flags & KAP_ROUTE_LARGE)
        kap_bodies_reuse_buffer(kap_httpd_bodies(rq->server), &rq->body);
    if (rq->is_gzipped)
        add_compressed(rq, kap_strn(data, n));
    else
        add_text(rq, kap_strn(data, n));
    return true;
}

/* Returns whether the body has an unsupported Content-Encoding. Snappy is accepted for Prometheus remote writes, whose
 * handler decompresses it. */
static bool has_unknown_encoding(const struct kap_request *rq)
{
    static const char *const supported[] = { "", "identity", "gzip", "x-gzip", "snappy" };
    const char *encoding = kap_request_header(rq, "Content-Encoding");
    size_t i = 0;
    while (encoding && i < KAP_COUNT(supported) && strcasecmp(encoding, supported[i]) != 0)
        i++;
    return encoding && i == KAP_COUNT(supported) && rq->received_bytes > 0;
}

const char *kap_request_body_error(struct kap_request *rq, int *ret_status)
{
    *ret_status = 400;
    if (rq->too_large) {
        *ret_status = 413;
        return kap_arena_printf(rq->arena, "request body is too large, the limit is %zu bytes", rq->max_body);
    }
    if (rq->is_body_refused) {
        *ret_status = 503;
        return rq->ticket.stage == KAP_ADMISSION_REFUSED ? KAP_HTTP_TASKS_LAGGING : KAP_HTTP_NO_MEMORY;
    }
    if (has_unknown_encoding(rq)) {
        *ret_status = 415;
        return "this Content-Encoding is not known here: send gzip, or the text as it is";
    }
    if (!rq->is_gzipped)
        return NULL;
    if (rq->received_bytes == 0)
        return "EOF";
    if (rq->received_bytes < 10)
        return "unexpected EOF";
    if (rq->unpack_error)
        return rq->unpack_error;
    return rq->unpacker ? "unexpected EOF" : NULL;
}
