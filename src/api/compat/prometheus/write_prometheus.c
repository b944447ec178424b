/* Implements POST /api/v1/prom/write?db=DB&rp=RP, the receiver for versions 1.0 and 2.0 of Prometheus' remote write
 * protocol. It decompresses the body, converts a 2.0 message to 1.0, and passes that to kap_api_write(). The handler
 * runs on the connection's thread and must not block.
 *
 * The choice of status matters: Prometheus repeats a request after 429 or 5xx, and drops it after 400. */
#include "api/v1/write.h"

#include "base/memory/mem.h"
#include "base/data/remote_write.h"
#include "api/compat/routes.h"

#include <inttypes.h>
#include <snappy-c.h>

/* Size limit of the decompressed body. */
enum { DECOMPRESSED_MAX_BYTES = 128 << 20 };

/* Decompresses a snappy body into `out`. Returns KAP_ELIMIT if it is too large, and KAP_ESTATE if the server has no
 * memory to spare for it at present. */
static enum kap_status decompress_body(struct kap_request *rq, struct kap_str body, struct kap_buf *out,
                                       struct kap_error *err)
{
    size_t n;
    if (snappy_uncompressed_length(body.p, body.n, &n) != SNAPPY_OK)
        return kap_fail(err, KAP_EINVAL, "the body is not packed with snappy");
    if (n > DECOMPRESSED_MAX_BYTES)
        return kap_fail(err, KAP_ELIMIT, "the body has %zu bytes unpacked, more than %d", n, DECOMPRESSED_MAX_BYTES);
    if (!kap_request_charge_memory(rq, n))
        return kap_fail(err, KAP_ESTATE, KAP_HTTP_NO_MEMORY);
    char *to = kap_buf_reserve(out, n + 1);
    if (snappy_uncompress(body.p, body.n, to, &n) != SNAPPY_OK)
        return kap_fail(err, KAP_EINVAL, "the body is not packed with snappy");
    out->n = n;
    return KAP_OK;
}

/* --- Protocol version --- */

enum message { REQUEST_1, REQUEST_2, UNKNOWN_REQUEST };

/* Returns the type of message that the Content-Type names. Without a name it is version 1.0. See
 * https://prometheus.io/docs/specs/prw/remote_write_spec_2_0. */
static enum message detect_message_type(const struct kap_request *rq)
{
    const char *type = kap_request_header(rq, "Content-Type"), *name = type ? strcasestr(type, "proto=") : NULL;
    if (!name)
        return REQUEST_1;
    name += strlen("proto=");
    name += *name == '"';
    return strncmp(name, "prometheus.WriteRequest", 23) == 0          ? REQUEST_1
           : strncmp(name, "io.prometheus.write.v2.Request", 30) == 0 ? REQUEST_2
                                                                      : UNKNOWN_REQUEST;
}

/* Responds to a write of which some series or samples were left out. Status 400 keeps the sender from repeating it. */
static void respond_partial(struct kap_request *rq, void *ctx, const char *why)
{
    kap_reply_text(rq, 400, "%s", why);
}

/* --- Confirming a write --- */

/* What the response to one request has to report. */
struct written {
    struct kap_remote_write_counts counts;
    bool reports_counts; /* The counts go into response headers, without which senders of 2.0 assume a failure. */
};

static void report_count(struct kap_request *rq, const char *name, uint64_t n)
{
    kap_reply_header(rq, name, kap_arena_printf(kap_request_arena(rq), "%" PRIu64, n));
}

/* Responds after the samples were written. If the request also had native histograms or exemplars, which are not
 * written, the status is 400: they must not be confirmed, and a retry would not help. */
static void respond_written(struct kap_request *rq, void *ctx)
{
    const struct written *w = ctx;
    if (w->reports_counts) {
        report_count(rq, "X-Prometheus-Remote-Write-Samples-Written", w->counts.samples);
        report_count(rq, "X-Prometheus-Remote-Write-Histograms-Written", 0);
        report_count(rq, "X-Prometheus-Remote-Write-Exemplars-Written", 0);
    }
    if (w->counts.histograms || w->counts.exemplars)
        kap_reply_text(rq, 400,
                       "%" PRIu64 " native histograms and %" PRIu64
                       " exemplars are not written, which have no place in "
                       "line protocol; all samples are: set send_native_histograms and send_exemplars to false",
                       w->counts.histograms, w->counts.exemplars);
    else
        kap_reply(rq, 204);
}

/* --- The route --- */

static void refuse_write(const struct kap_api *api, struct kap_request *rq, const struct kap_write *w, int status,
                         const char *why)
{
    kap_reply_text(rq, status, "%s", why);
}

/* Writes the decompressed message in `w->body`, after converting it if it has version 2.0. */
static void write_message(const struct kap_api *api, struct kap_request *rq, struct kap_write *w, bool is_version_2)
{
    KAP_AUTO_BUF struct kap_buf body = { .max = DECOMPRESSED_MAX_BYTES };
    struct written *written = KAP_ARENA_NEW(kap_request_arena(rq), struct written);
    struct kap_error err;
    *written = (struct written){ .reports_counts = is_version_2 };
    if (!is_version_2) {
        written->counts.histograms = kap_remote_write_count_histograms(w->body);
    } else if (kap_remote_write_convert_v2(w->body, &body, &written->counts, &err) == KAP_OK) {
        w->body = kap_buf_str(&body);
    } else {
        refuse_write(api, rq, w, err.status == KAP_ELIMIT ? 413 : 400, err.msg);
        return;
    }
    kap_api_write(api, rq, w,
                  &(struct kap_write_responses){ .on_refused = refuse_write,
                                                 .on_accepted = respond_written,
                                                 .on_partly_accepted = respond_partial,
                                                 .ctx = written });
}

static void serve_remote_write(void *ctx, struct kap_request *rq)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    const enum message message = detect_message_type(rq);
    struct kap_error err;
    struct kap_write w = { .db = kap_request_query(rq, "db"),
                           .rp = kap_write_policy(ctx, kap_request_query(rq, "rp")),
                           .precision = KAP_STR("ms"),
                           .remote_write = true };
    if (message == UNKNOWN_REQUEST) {
        refuse_write(ctx, rq, &w, 415, "known here are prometheus.WriteRequest and io.prometheus.write.v2.Request");
        return;
    }
    if (w.db.n == 0) {
        refuse_write(ctx, rq, &w, 400, "say which database is meant: /api/v1/prom/write?db=NAME");
        return;
    }
    if (decompress_body(rq, kap_request_body(rq), &body, &err) != KAP_OK) {
        refuse_write(ctx, rq, &w, err.status == KAP_ELIMIT ? 413 : err.status == KAP_ESTATE ? 503 : 400, err.msg);
        return;
    }
    w.body = kap_buf_str(&body);
    write_message(ctx, rq, &w, message == REQUEST_2);
}

const struct kap_route kap_routes_write_prometheus[] = {
    { "POST", "//api/v1/prom/write", serve_remote_write, KAP_FOR_WRITERS | KAP_ROUTE_INLINE | KAP_ROUTE_LARGE, 0,
      "db rp" },
    { 0 },
};
