/* Queries: the answer is read as it comes. */
#include "net/influxdb/query.h"

#include "base/gotime.h"
#include "base/blocked_addresses.h"
#include "base/duration.h"
#include "base/http.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "base/shadow.h"
#include "net/influxdb/flux.h"
#include "net/influxdb/internal.h"
#include "net/influxdb/read_only.h"

#define REFUSAL_BYTES 4096
#define SILENCE_MIN_NS KAP_MINUTE
#define SILENCE_MAX_NS (24 * KAP_HOUR)
enum { SILENCES_IN_ALL = 5 }; /* ends a response that trickles */

/* Who reads an answer: InfluxQL's or Flux's. */
struct reader {
    void *ctx;
    enum kap_status (*feed)(void *ctx, struct kap_str piece, struct kap_error *err);
    enum kap_status (*end)(void *ctx, struct kap_error *err);
};

struct reading {
    struct reader reader;
    struct kap_str body;
    const char *content_type, *accept; /* headers; NULL: none */
    CURL *handle;
    const _Atomic bool *cancel;
    struct kap_buf *copy; /* NULL: none */
    long status;
    bool began, stopped;
    bool is_broken; /* the transfer has failed */
    bool *is_unavailable;
    int64_t interval_ns;
    long silence_s, total_ms; /* after which the query fails; 0: never */
    struct kap_error *err;
    enum kap_status outcome;
    struct kap_buf refusal; /* what a status other than 200 came with */
    char why[CURL_ERROR_SIZE];
};

static size_t take_answer(char *p, size_t size, size_t n, void *ctx)
{
    struct reading *r = ctx;
    if (!r->began) {
        r->began = true;
        curl_easy_getinfo(r->handle, CURLINFO_RESPONSE_CODE, &r->status);
    }
    if (r->status != 200) {
        kap_buf_addn(&r->refusal, p, KAP_MIN(size * n, REFUSAL_BYTES - r->refusal.n));
        return size * n;
    }
    if (r->copy)
        kap_buf_addn(r->copy, p, size * n);
    r->outcome = r->reader.feed(r->reader.ctx, kap_strn(p, size * n), r->err);
    r->stopped = r->outcome != KAP_OK;
    return r->stopped ? 0 : size * n;
}

/* libcurl has one code for all time limits. */
static bool was_silent(const struct reading *r, CURLcode code)
{
    curl_off_t took_us = 0;
    curl_easy_getinfo(r->handle, CURLINFO_TOTAL_TIME_T, &took_us);
    const curl_off_t took_s = took_us / 1000000 + 1;
    return code == CURLE_OPERATION_TIMEDOUT && r->silence_s && took_s >= r->silence_s &&
           (!r->total_ms || took_s < r->total_ms / 1000);
}

static void ask(const struct kap_influxdb_settings *s, const char *url, const char *path, struct reading *r)
{
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    CURL *h = r->handle;
    curl_easy_reset(h);
    kap_buf_addf(&whole, "%s/%s", url, path);
    struct curl_slist *headers = NULL;
    if (r->content_type)
        headers = curl_slist_append(headers, r->content_type);
    if (r->accept)
        headers = curl_slist_append(headers, r->accept);
    headers = kap_influxdb_set_up(h, s, headers);
    kap_http_url(h, kap_buf_str(&whole));
    curl_easy_setopt(h, CURLOPT_POST, 1L);
    curl_easy_setopt(h, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->body.n);
    curl_easy_setopt(h, CURLOPT_POSTFIELDS, r->body.n ? r->body.p : "");
    curl_easy_setopt(h, CURLOPT_ACCEPT_ENCODING, "gzip");
    curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, r->total_ms);
    kap_influxdb_watch_connection(h);
    curl_easy_setopt(h, CURLOPT_ERRORBUFFER, r->why);
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, take_answer);
    curl_easy_setopt(h, CURLOPT_WRITEDATA, r);
    curl_easy_setopt(h, CURLOPT_LOW_SPEED_LIMIT, r->silence_s ? 1L : 0L);
    curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME, r->silence_s);
    const CURLcode code = kap_http_perform(h, r->cancel);
    curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &r->status);
    r->is_broken = code != CURLE_OK && !r->stopped;
    if (was_silent(r, code)) {
        r->outcome = kap_fail(r->err, KAP_ETIMEOUT, "no response for %ld s", r->silence_s);
    } else if (r->is_broken) {
        r->outcome = r->began ? KAP_EIO : KAP_ETIMEOUT;
        (void)kap_fail(r->err, KAP_EIO, "%s", kap_blocked_problem(code, r->why));
    }
    curl_slist_free_all(headers);
}

/* KAP_ETIMEOUT: there is no answer at present. */
static enum kap_status refused(const struct reading *r)
{
    const enum kap_status st = kap_result_refusal(r->status, kap_buf_str(&r->refusal), r->err);
    return r->status == 429 || r->status == 502 || r->status == 503 || r->status == 504 ? KAP_ETIMEOUT : st;
}

static enum kap_status ask_any(struct kap_influxdb_settings *s, const char *path, struct reading *r)
{
    const size_t first = atomic_load(&s->url);
    for (size_t i = 0; i < s->nurls; i++) {
        const size_t at = (first + i) % s->nurls;
        const bool last = i + 1 == s->nurls;
        r->outcome = KAP_OK;
        r->why[0] = '\0';
        r->began = false;
        kap_buf_reset(&r->refusal);
        ask(s, s->urls[at], path, r);
        const bool answered = r->outcome == KAP_OK && !kap_influxdb_worth_repeating(r->status);
        if (answered)
            atomic_store(&s->url, at);
        if (answered || last || (r->began && r->status == 200)) /* what was handed out cannot be asked again */
            break;
    }
    if (r->outcome == KAP_OK && r->status != 200)
        return refused(r);
    return r->outcome == KAP_OK ? r->reader.end(r->reader.ctx, r->err) : r->outcome;
}

static void set_time_limits(const struct kap_influxdb *db, const struct kap_influxdb_settings *s, struct reading *r)
{
    const int64_t silence_ns = KAP_MIN(KAP_MAX(r->interval_ns, SILENCE_MIN_NS), SILENCE_MAX_NS);
    if (s->timeout_ns) {
        r->total_ms = (long)(s->timeout_ns / KAP_MS);
        return;
    }
    r->silence_s = (long)((db->silence_ns ? db->silence_ns : silence_ns) / KAP_S);
    r->total_ms = r->interval_ns ? (long)(SILENCES_IN_ALL * silence_ns / KAP_MS) : 0;
}

static enum kap_status run(struct kap_influxdb *db, struct kap_str cluster, const char *path, struct reading *r,
                           struct kap_error *err)
{
    struct kap_error local = { 0 };
    struct kap_influxdb_settings *s = kap_influxdb_find(db, cluster, err);
    if (!s)
        return KAP_ENOTFOUND;
    r->err = err ? err : &local;
    set_time_limits(db, s, r);
    r->handle = kap_influxdb_take_handle(db);
    const enum kap_status st = r->handle ? ask_any(s, path, r)
                                         : kap_fail(err, KAP_EINTERNAL, "the HTTP client could not be set up");
    if (r->is_unavailable)
        *r->is_unavailable = r->is_broken || r->status == 401 || r->status == 408 ||
                             kap_influxdb_worth_repeating(r->status);
    kap_influxdb_give_handle(db, r->handle);
    kap_buf_done(&r->refusal);
    kap_influxdb_settings_unref(s);
    return st;
}

void kap_influxdb_limit_silence(struct kap_influxdb *db, int64_t ns)
{
    db->silence_ns = ns;
}

/* --- queries that write --- */

void kap_influxdb_only_read(struct kap_influxdb *db)
{
    db->only_reads = true;
}

/* Each query passes here with the text that is sent, whoever has composed it. */
static enum kap_status guard(const struct kap_influxdb *db, struct kap_str text,
                             enum kap_status (*check)(struct kap_str text, struct kap_error *err),
                             struct kap_error *err)
{
    struct kap_error why;
    if ((!db->only_reads && !kap_is_shadow()) || check(text, &why) == KAP_OK)
        return KAP_OK;
    return kap_fail(err, KAP_ESTATE, "not executed in %s: %s", db->only_reads ? "a backtest" : "shadow mode", why.msg);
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

enum types { TYPES_NONE, TYPES_PACKED, TYPES_JSON }; /* whether the answer has them, and in which form */

struct response { /* what it shows about the formats of the server */
    long status;
    bool lacks_keys;
};

static enum kap_status ask_influxql(struct kap_influxdb *db, const struct kap_influxdb_query *q, enum types types,
                                    kap_result_fn fn, void *ctx, struct response *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "query?"); /* without a `db`: InfluxDB 3 compares even an empty one with that of the text */
    kap_influxdb_parameter(&path, "chunked", KAP_STR("true"));
    if (types != TYPES_NONE)
        kap_influxdb_parameter(&path, "epoch", KAP_STR("ns"));
    kap_influxdb_parameter(&path, "q", q->text);
    struct kap_result *result = kap_result_new(q->by_name, fn, ctx);
    if (types != TYPES_NONE)
        kap_result_keep_types(result, types == TYPES_JSON || q->has_schema);
    struct reading r = { .reader = { result, feed_result, end_result },
                         .cancel = q->cancel,
                         .copy = q->copy,
                         .interval_ns = q->interval_ns,
                         .is_unavailable = q->is_unavailable,
                         .accept = types == TYPES_PACKED ? "Accept: application/x-msgpack" : NULL };
    const enum kap_status st = run(db, q->cluster, path.p, &r, err);
    *ret = (struct response){ r.status, kap_result_lacks_keys(result) };
    kap_result_free(result);
    return st;
}

/* InfluxDB 3.0 to 3.6 respond with 500 and "invalid mime type (..)". Any other 500 says nothing about formats. */
static bool refuses_format(const struct response *r, const struct kap_error *why)
{
    return r->lacks_keys || r->status == 400 || r->status == 406 || r->status == 415 ||
           (r->status == 500 && strstr(why->msg, "mime type"));
}

/* MessagePack first, as it is faster and has types. What is refused for another reason is refused a second time. */
static enum kap_status ask_typed(struct kap_influxdb *db, const struct kap_influxdb_query *q, kap_result_fn fn,
                                 void *ctx, struct kap_error *err)
{
    struct response r;
    struct kap_error why = { 0 };
    struct kap_influxdb_settings *s = kap_influxdb_find(db, q->cluster, err);
    if (!s)
        return KAP_ENOTFOUND;
    const bool packs = !atomic_load(&s->json_only);
    enum kap_status st = ask_influxql(db, q, packs ? TYPES_PACKED : TYPES_JSON, fn, ctx, &r, &why);
    if (packs && st != KAP_OK && refuses_format(&r, &why)) {
        st = ask_influxql(db, q, TYPES_JSON, fn, ctx, &r, &why);
        if (st == KAP_OK)
            atomic_store(&s->json_only, true);
    }
    kap_influxdb_settings_unref(s);
    return st == KAP_OK ? KAP_OK : kap_fail(err, st, "%s", why.msg);
}

bool kap_influxdb_sends_types(struct kap_influxdb *db, struct kap_str cluster)
{
    struct kap_influxdb_settings *s = kap_influxdb_find(db, cluster, NULL);
    const bool sends = s && !atomic_load(&s->json_only);
    kap_influxdb_settings_unref(s);
    return sends;
}

enum kap_status kap_influxdb_query(struct kap_influxdb *db, const struct kap_influxdb_query *q, kap_result_fn fn,
                                   void *ctx, struct kap_error *err)
{
    struct response r;
    KAP_TRY(guard(db, q->text, kap_influxql_check_read_only, err));
    return q->keep_types ? ask_typed(db, q, fn, ctx, err) : ask_influxql(db, q, TYPES_NONE, fn, ctx, &r, err);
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

/* https://docs.influxdata.com/influxdb/v2/api/#operation/PostQuery */
static void flux_body(const struct kap_influxdb_flux *q, struct kap_buf *out)
{
    static const char *const annotations[] = { "datatype", "default", "group" };
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_cstr(&j, "type", "flux");
    kap_json_member_time(&j, "now", q->now_ns);
    kap_json_member_str(&j, "query", q->text);
    kap_json_key(&j, "dialect");
    kap_json_object(&j);
    kap_json_key(&j, "annotations");
    kap_json_array(&j);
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
    KAP_TRY(guard(db, q->text, kap_flux_check_read_only, err));
    kap_buf_adds(&path, "api/v2/query?");
    if (q->org.n)
        kap_influxdb_parameter(&path, "org", q->org);
    if (q->org_id.n)
        kap_influxdb_parameter(&path, "orgID", q->org_id);
    if (path.p[path.n - 1] == '?')
        path.p[--path.n] = '\0';
    flux_body(q, &body);
    struct kap_flux *flux = kap_flux_new(fn, ctx);
    struct reading r = { .reader = { flux, feed_flux, end_flux },
                         .cancel = q->cancel,
                         .copy = q->copy,
                         .interval_ns = q->interval_ns,
                         .is_unavailable = q->is_unavailable,
                         .body = kap_buf_str(&body),
                         .content_type = "Content-Type: application/json" };
    const enum kap_status st = run(db, q->cluster, path.p, &r, err);
    kap_flux_free(flux);
    return st;
}
