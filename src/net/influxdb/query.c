/* Implements InfluxQL and Flux queries (query.h). A query runs on the caller's thread, tries the URLs of its InfluxDB
 * ("cluster") in turn, and feeds the response to a parser while it arrives. "Silence" is a time in which the response
 * makes no progress.
 *
 * Two setters of influxdb.h are here too: kap_influxdb_limit_silence() replaces the default limit on silence, and
 * kap_influxdb_set_read_only() makes the client refuse queries that write. */
#include "net/influxdb/query.h"

#include "base/time/gotime.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/daemon/shadow.h"
#include "net/http/client.h"
#include "net/influxdb/flux.h"
#include "net/influxdb/internal.h"
#include "net/influxdb/read_only.h"

/* How much of an error response is kept for the message. */
#define ERROR_BODY_BYTES 4096
/* Bounds of the silence after which a query fails. Between them, the limit is the query's interval. */
#define SILENCE_MIN_NS KAP_MINUTE
#define SILENCE_MAX_NS (24 * KAP_HOUR)
/* A scheduled query may take this multiple of the silence limit in total, which ends a response that trickles. */
enum { TOTAL_TIME_FACTOR = 5 };

/* The parser of a response, for either InfluxQL or Flux. */
struct response_parser {
    void *ctx;
    enum kap_status (*feed)(void *ctx, struct kap_str piece, struct kap_error *err);
    enum kap_status (*end)(void *ctx, struct kap_error *err);
};

/* The state of one query. */
struct transfer {
    struct response_parser parser;
    /* The body of the request. */
    struct kap_str body;
    /* Complete header lines of the request. Each may be NULL. */
    const char *content_type, *accept;
    CURL *handle;
    const _Atomic bool *cancel;
    /* Receives the raw response. May be NULL. */
    struct kap_buf *response_copy;
    long status;
    /* Whether any of the response body has arrived, and whether the parser has aborted the transfer. */
    bool has_begun, has_parser_failed;
    /* The transfer failed for a reason other than the parser. */
    bool is_broken;
    bool *is_unavailable;
    int64_t interval_ns;
    /* Limits on silence and on the total time. 0 means no limit. */
    long silence_s, total_ms;
    struct kap_error *err;
    enum kap_status outcome;
    /* The start of the body of a response whose status is not 200. */
    struct kap_buf error_body;
};

/* Feeds a piece of a successful response to the parser. Returns false if that fails. */
static bool parse_piece(void *ctx, struct kap_str piece)
{
    struct transfer *r = ctx;
    if (r->response_copy)
        kap_buf_add(r->response_copy, piece);
    r->outcome = r->parser.feed(r->parser.ctx, piece, r->err);
    r->has_parser_failed = r->outcome != KAP_OK;
    return !r->has_parser_failed;
}

/* Returns true if the transfer failed on the silence limit. libcurl has one error code for all time limits, so the
 * elapsed time has to tell them apart. */
static bool was_silent(const struct transfer *r, CURLcode code)
{
    curl_off_t took_us = 0;
    curl_easy_getinfo(r->handle, CURLINFO_TOTAL_TIME_T, &took_us);
    const curl_off_t took_s = took_us / 1000000 + 1;
    return code == CURLE_OPERATION_TIMEDOUT && r->silence_s && took_s >= r->silence_s &&
           (!r->total_ms || took_s < r->total_ms / 1000);
}

/* Sends the query to one URL and parses the response. The result is in `r->status` and `r->outcome`. */
static void query_url(const struct kap_influxdb_settings *s, const char *url, const char *path, struct transfer *r)
{
    KAP_AUTO_BUF struct kap_buf full_url = { 0 };
    CURL *h = r->handle;
    curl_easy_reset(h);
    kap_buf_addf(&full_url, "%s/%s", url, path);
    struct curl_slist *headers = NULL;
    if (r->content_type)
        headers = curl_slist_append(headers, r->content_type);
    if (r->accept)
        headers = curl_slist_append(headers, r->accept);
    headers = kap_influxdb_set_up_handle(h, s, headers);
    kap_http_url(h, kap_buf_str(&full_url));
    kap_http_set_body(h, r->body);
    curl_easy_setopt(h, CURLOPT_ACCEPT_ENCODING, "gzip");
    kap_influxdb_watch_connection(h);
    curl_easy_setopt(h, CURLOPT_LOW_SPEED_LIMIT, r->silence_s ? 1L : 0L);
    curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME, r->silence_s);
    struct kap_http_call call = {
        r->total_ms * KAP_MS,   r->cancel, &r->error_body, ERROR_BODY_BYTES, .truncates = true,
        .on_data = parse_piece, .ctx = r
    };
    r->is_broken = !kap_http_run_call(h, &call) && !r->has_parser_failed;
    r->status = call.status;
    r->has_begun = call.has_data;
    if (was_silent(r, call.code)) {
        r->outcome = kap_fail(r->err, KAP_ETIMEOUT, "no response for %ld s", r->silence_s);
    } else if (r->is_broken) {
        r->outcome = r->has_begun ? KAP_EIO : KAP_ETIMEOUT;
        (void)kap_fail(r->err, KAP_EIO, "%s", call.error);
    }
    if (r->error_body.n)
        kap_influxdb_redact_response(&r->error_body, s, headers);
    curl_slist_free_all(headers);
}

/* Sets the error for a response whose status is not 200. Returns KAP_ETIMEOUT if the status says that the server is
 * only temporarily unavailable. */
static enum kap_status read_error_response(const struct transfer *r)
{
    const enum kap_status st = kap_result_read_error(r->status, kap_buf_str(&r->error_body), r->err);
    return r->status == 429 || r->status == 502 || r->status == 503 || r->status == 504 ? KAP_ETIMEOUT : st;
}

/* Tries the URLs in turn, beginning with the one that responded last, and ends the parser after a complete response. */
static enum kap_status query_with_failover(struct kap_influxdb_settings *s, const char *path, struct transfer *r)
{
    const size_t first = atomic_load(&s->url_index);
    for (size_t i = 0; i < s->nurls; i++) {
        const size_t at = (first + i) % s->nurls;
        const bool last = i + 1 == s->nurls;
        r->outcome = KAP_OK;
        kap_buf_reset(&r->error_body);
        query_url(s, s->urls[at], path, r);
        const bool has_responded = r->outcome == KAP_OK && !kap_influxdb_is_retryable(r->status);
        if (has_responded)
            atomic_store(&s->url_index, at);
        /* Once series may have been passed to the caller, a second attempt would duplicate them. */
        if (has_responded || last || (r->has_begun && r->status == 200))
            break;
    }
    if (r->outcome == KAP_OK && r->status != 200)
        return read_error_response(r);
    return r->outcome == KAP_OK ? r->parser.end(r->parser.ctx, r->err) : r->outcome;
}

/* Sets the time limits of the query. A configured timeout replaces the limits that are based on silence. */
static void set_time_limits(const struct kap_influxdb *db, const struct kap_influxdb_settings *s, struct transfer *r)
{
    const int64_t silence_ns = KAP_MIN(KAP_MAX(r->interval_ns, SILENCE_MIN_NS), SILENCE_MAX_NS);
    if (s->timeout_ns) {
        r->total_ms = (long)(s->timeout_ns / KAP_MS);
        return;
    }
    r->silence_s = (long)((db->silence_ns ? db->silence_ns : silence_ns) / KAP_S);
    r->total_ms = r->interval_ns ? (long)(TOTAL_TIME_FACTOR * silence_ns / KAP_MS) : 0;
}

/* Runs a query on the named cluster with a pooled handle, and reports whether the server was unavailable. */
static enum kap_status run_query(struct kap_influxdb *db, struct kap_str cluster, const char *path, struct transfer *r,
                                 struct kap_error *err)
{
    struct kap_error local = { 0 };
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, cluster, err);
    if (!s)
        return KAP_ENOTFOUND;
    r->err = err ? err : &local;
    set_time_limits(db, s, r);
    r->handle = kap_http_take_handle(&db->pool);
    const enum kap_status st = r->handle ? query_with_failover(s, path, r)
                                         : kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    if (r->is_unavailable)
        *r->is_unavailable = r->is_broken || r->status == 401 || r->status == 408 ||
                             kap_influxdb_is_retryable(r->status);
    kap_http_release_handle(&db->pool, r->handle);
    kap_buf_done(&r->error_body);
    kap_influxdb_settings_unref(s);
    return st;
}

void kap_influxdb_limit_silence(struct kap_influxdb *db, int64_t ns)
{
    db->silence_ns = ns;
}

/* --- Refusing queries that write --- */

void kap_influxdb_set_read_only(struct kap_influxdb *db)
{
    db->is_read_only = true;
}

/* Fails if side effects are forbidden and `check` does not find that the query only reads. They are forbidden in a
 * backtest, which runs a task over past data, and in shadow mode (base/daemon/shadow.h). Every query passes here with
 * its final text, whoever composed it. */
static enum kap_status check_read_only(const struct kap_influxdb *db, struct kap_str text,
                                       enum kap_status (*check)(struct kap_str text, struct kap_error *err),
                                       struct kap_error *err)
{
    struct kap_error why;
    if ((!db->is_read_only && !kap_is_shadow()) || check(text, &why) == KAP_OK)
        return KAP_OK;
    return kap_fail(err, KAP_ESTATE, "not executed in %s: %s", db->is_read_only ? "a backtest" : "shadow mode",
                    why.msg);
}

/* --- InfluxQL --- */

static enum kap_status feed_result(void *ctx, struct kap_str piece, struct kap_error *err)
{
    return kap_result_feed(ctx, piece, err);
}

static enum kap_status end_result(void *ctx, struct kap_error *err)
{
    return kap_result_end(ctx, err);
}

/* Whether the query needs types, and in which format it requests them. */
enum types { TYPES_NONE, TYPES_MSGPACK, TYPES_JSON };

/* What a response shows about the formats that the server supports. */
struct format_hints {
    long status;
    /* The response was MessagePack with arrays in place of maps. */
    bool lacks_keys;
};

/* Runs an InfluxQL query in the format that `types` selects. */
static enum kap_status run_influxql(struct kap_influxdb *db, const struct kap_influxdb_query *q, enum types types,
                                    kap_result_fn fn, void *ctx, struct format_hints *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    /* No `db` parameter is sent, because InfluxDB 3 compares even an empty one with the database in the query. */
    kap_buf_adds(&path, "query?");
    kap_influxdb_add_parameter(&path, "chunked", KAP_STR("true"));
    if (types != TYPES_NONE)
        kap_influxdb_add_parameter(&path, "epoch", KAP_STR("ns"));
    kap_influxdb_add_parameter(&path, "q", q->text);
    struct kap_result *result = kap_result_new(q->by_name, fn, ctx);
    if (types != TYPES_NONE)
        kap_result_keep_types(result, types == TYPES_JSON || q->has_schema);
    struct transfer r = { .parser = { result, feed_result, end_result },
                          .cancel = q->cancel,
                          .response_copy = q->response_copy,
                          .interval_ns = q->interval_ns,
                          .is_unavailable = q->is_unavailable,
                          .accept = types == TYPES_MSGPACK ? "Accept: application/x-msgpack" : NULL };
    const enum kap_status st = run_query(db, q->cluster, path.p, &r, err);
    *ret = (struct format_hints){ r.status, kap_result_lacks_keys(result) };
    kap_result_free(result);
    return st;
}

/* Returns true if the failure may mean that the server does not support MessagePack. InfluxDB 3.0 to 3.6 respond with
 * 500 and "invalid mime type (..)". Any other 500 says nothing about formats. */
static bool refuses_format(const struct format_hints *r, const struct kap_error *why)
{
    return r->lacks_keys || r->status == 400 || r->status == 406 || r->status == 415 ||
           (r->status == 500 && strstr(why->msg, "mime type"));
}

/* Runs a query that needs types. It tries MessagePack first, which is faster and has types, and falls back to JSON. If
 * that works, the cluster is marked as JSON-only. A query that was refused for another reason is simply refused
 * twice. */
static enum kap_status run_typed_influxql(struct kap_influxdb *db, const struct kap_influxdb_query *q, kap_result_fn fn,
                                          void *ctx, struct kap_error *err)
{
    struct format_hints r;
    struct kap_error why = { 0 };
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, q->cluster, err);
    if (!s)
        return KAP_ENOTFOUND;
    const bool tries_msgpack = !atomic_load(&s->is_json_only);
    enum kap_status st = run_influxql(db, q, tries_msgpack ? TYPES_MSGPACK : TYPES_JSON, fn, ctx, &r, &why);
    if (tries_msgpack && st != KAP_OK && refuses_format(&r, &why)) {
        st = run_influxql(db, q, TYPES_JSON, fn, ctx, &r, &why);
        if (st == KAP_OK)
            atomic_store(&s->is_json_only, true);
    }
    kap_influxdb_settings_unref(s);
    return st == KAP_OK ? KAP_OK : kap_fail(err, st, "%s", why.msg);
}

bool kap_influxdb_sends_types(struct kap_influxdb *db, struct kap_str cluster)
{
    struct kap_influxdb_settings *s = kap_influxdb_find_settings(db, cluster, NULL);
    const bool sends = s && !atomic_load(&s->is_json_only);
    kap_influxdb_settings_unref(s);
    return sends;
}

enum kap_status kap_influxdb_query(struct kap_influxdb *db, const struct kap_influxdb_query *q, kap_result_fn fn,
                                   void *ctx, struct kap_error *err)
{
    struct format_hints r;
    KAP_TRY(check_read_only(db, q->text, kap_influxql_check_read_only, err));
    return q->keep_types ? run_typed_influxql(db, q, fn, ctx, err) : run_influxql(db, q, TYPES_NONE, fn, ctx, &r, err);
}

/* --- Flux --- */

static enum kap_status feed_flux(void *ctx, struct kap_str piece, struct kap_error *err)
{
    return kap_flux_feed(ctx, piece, err);
}

static enum kap_status end_flux(void *ctx, struct kap_error *err)
{
    return kap_flux_end(ctx, err);
}

/* Writes the JSON body of a Flux query. See https://docs.influxdata.com/influxdb/v2/api/#operation/PostQuery. */
static void write_flux_body(const struct kap_influxdb_flux *q, struct kap_buf *out)
{
    static const char *const annotations[] = { "datatype", "default", "group" };
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "type", "flux");
    kap_json_member_time(&j, "now", q->now_ns);
    kap_json_member_str(&j, "query", q->text);
    kap_json_member_object(&j, "dialect");
    kap_json_member_array(&j, "annotations");
    for (size_t i = 0; i < KAP_COUNT(annotations); i++)
        kap_json_cstr(&j, annotations[i]);
    kap_json_array_end(&j);
    kap_json_member_cstr(&j, "delimiter", ",");
    kap_json_member_bool(&j, "header", true);
    kap_json_object_end(&j);
    kap_json_object_end(&j);
}

enum kap_status kap_influxdb_query_flux(struct kap_influxdb *db, const struct kap_influxdb_flux *q, kap_result_fn fn,
                                        void *ctx, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    KAP_TRY(check_read_only(db, q->text, kap_flux_check_read_only, err));
    kap_buf_adds(&path, "api/v2/query?");
    if (q->org.n)
        kap_influxdb_add_parameter(&path, "org", q->org);
    if (q->org_id.n)
        kap_influxdb_add_parameter(&path, "orgID", q->org_id);
    if (path.p[path.n - 1] == '?')
        path.p[--path.n] = '\0';
    write_flux_body(q, &body);
    struct kap_flux *flux = kap_flux_new(fn, ctx);
    struct transfer r = { .parser = { flux, feed_flux, end_flux },
                          .cancel = q->cancel,
                          .response_copy = q->response_copy,
                          .interval_ns = q->interval_ns,
                          .is_unavailable = q->is_unavailable,
                          .body = kap_buf_str(&body),
                          .content_type = "Content-Type: application/json" };
    const enum kap_status st = run_query(db, q->cluster, path.p, &r, err);
    kap_flux_free(flux);
    return st;
}
