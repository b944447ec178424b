/* Implements the client for the query API of Prometheus (client.h). A query is a blocking POST to /api/v1/query or
 * /api/v1/query_range with a pooled libcurl handle. After any failure or partial response, the next URL of
 * the store is tried. */
#include "net/prometheus/client.h"

#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/url.h"
#include "base/numbers/size.h"
#include "base/text/redact.h"
#include "net/http/client.h"

#include <assert.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>

/* How long TCP packets may stay unacknowledged if the store has another URL. A lost SYN is repeated within this time.
 * In a partition the new leader takes over after 4 s, and then waits for this time twice, because libcurl repeats a
 * request on a new connection. The sum must stay below the guaranteed 8 s. */
enum { FAILOVER_MS = 1500 };

struct kap_prometheus {
    const struct kap_prometheus_store *store;
    struct curl_slist *headers;
    /* Size limit of a response. */
    uint64_t max_bytes;
    /* Index of the URL that succeeded last. It is tried first. */
    _Atomic size_t url_index;
    struct kap_http_pool pool;
};

static void add_header(struct kap_prometheus *p, const char *name, const char *prefix, struct kap_str value)
{
    KAP_AUTO_FREE char *line = kap_asprintf("%s: %s%.*s", name, prefix, KAP_STR_ARG(value));
    p->headers = kap_http_header(p->headers, line);
}

struct kap_prometheus *kap_prometheus_new(const struct kap_prometheus_store *store)
{
    struct kap_prometheus *p = KAP_NEW(struct kap_prometheus);
    assert(store->urls.n > 0);
    p->store = store;
    (void)kap_size_parse(store->max_response_size, &p->max_bytes); /* The value was validated with the configuration. */
    p->headers = curl_slist_append(NULL, "Expect:");
    if (store->token.n)
        add_header(p, "Authorization", "Bearer ", store->token);
    for (size_t i = 0; i < store->headers.n; i += 2)
        add_header(p, store->headers.v[i].p, "", store->headers.v[i + 1]);
    return p;
}

void kap_prometheus_free(struct kap_prometheus *p)
{
    if (!p)
        return;
    kap_http_pool_done(&p->pool);
    curl_slist_free_all(p->headers);
    kap_free(p);
}

/* --- One request --- */

struct request {
    /* The query, or NULL for other requests. */
    const struct kap_prometheus_query *query;
    /* For other requests: the path below /api/v1, and a flag that aborts the request, which may be NULL. */
    const char *path;
    const _Atomic bool *cancel;
    /* The URL-encoded body of the request. */
    struct kap_str form;
    /* Receives the body of the response. */
    struct kap_buf *body;
    /* The HTTP status of the response. */
    long status;
};

/* Appends a form parameter with a time in seconds, with three decimals. */
static void add_seconds(struct kap_buf *form, const char *name, int64_t ns)
{
    const long long ms = ns / KAP_MS;
    kap_buf_addf(form, "&%s=%s%lld.%03lld", name, ms < 0 ? "-" : "", llabs(ms) / 1000, llabs(ms) % 1000);
}

/* Writes the form parameters of a query. Thanos and VictoriaMetrics each have their own parameter that forbids partial
 * responses. The cache of VictoriaMetrics is turned off for ranges, because it would shift the steps. */
static void write_form(const struct kap_prometheus_query *q, struct kap_buf *form)
{
    kap_buf_adds(form, "partial_response=false&deny_partial_response=1&query=");
    kap_url_escape(form, q->expression);
    add_seconds(form, q->step_ns ? "start" : "time", q->time_ns);
    if (q->step_ns == 0)
        return;
    add_seconds(form, "end", q->end_ns);
    add_seconds(form, "step", q->step_ns);
    kap_buf_adds(form, "&nocache=1");
}

static const char *get_api_path(const struct request *r)
{
    if (!r->query)
        return r->path;
    return r->query->step_ns ? "query_range" : "query";
}

/* Sets the URL of the request. The API path is inserted before any query parameters that `base` has. */
static void set_url(CURL *h, struct kap_str base, const char *api_path)
{
    const struct kap_url parts = kap_url_split(base);
    const struct kap_str tail = kap_strn(parts.rest.p + parts.path.n, parts.rest.n - parts.path.n);
    base.n -= tail.n;
    while (kap_str_has_suffix(base, KAP_STR("/")))
        base.n--;
    KAP_AUTO_FREE char *url = kap_asprintf("%.*s/api/v1/%s%.*s", KAP_STR_ARG(base), api_path, KAP_STR_ARG(tail));
    kap_http_url(h, kap_str(url));
}

static int shorten_retransmission(void *ctx, curl_socket_t fd, curlsocktype purpose)
{
    const unsigned limit_ms = FAILOVER_MS;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof limit_ms);
    return CURL_SOCKOPT_OK;
}

/* Makes the request fail soon if the server's machine cannot be reached. The keep-alive probes notice that while the
 * response is awaited. A server that is merely slow is not affected, as its kernel acknowledges the packets. */
static void prepare_failover(CURL *h)
{
    curl_easy_setopt(h, CURLOPT_SOCKOPTFUNCTION, shorten_retransmission);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPIDLE, 2L);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPINTVL, 1L);
}

static void set_options(CURL *h, const struct kap_prometheus *p, const struct request *r)
{
    const struct kap_prometheus_store *s = p->store;
    kap_http_set_up(h, (struct kap_http_tls){ s->ssl_ca.p, s->ssl_cert.p, s->ssl_key.p, s->insecure_skip_verify });
    kap_http_follow(h);
    kap_http_limit_silence(h);
    if (s->urls.n > 1)
        prepare_failover(h);
    if (s->username.n)
        kap_http_set_login(h, s->username.p, s->password.p);
    /* The response to an alerting rule is not compressed. It is small, and compressing it would cost the store more
     * than the query. */
    if (!r->query || r->query->step_ns)
        curl_easy_setopt(h, CURLOPT_ACCEPT_ENCODING, "gzip");
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, p->headers);
    if (r->form.n)
        kap_http_set_body(h, r->form);
}

/* Sends the query to one URL and parses the response. Returns KAP_EIO if the server is at fault. */
static enum kap_status query_url(struct kap_prometheus *p, struct kap_str url, struct request *r,
                                 struct kap_prometheus_result *ret, struct kap_error *err)
{
    struct kap_http_call call = { p->store->timeout_ns, r->query ? r->query->cancel : r->cancel, r->body,
                                  (size_t)KAP_MIN(p->max_bytes, SIZE_MAX) };
    CURL *h = kap_http_take_handle(&p->pool);
    if (!h)
        return kap_fail(err, KAP_EIO, "the HTTP client cannot be set up");
    set_options(h, p, r);
    set_url(h, url, get_api_path(r));
    const bool has_response = kap_http_run_call(h, &call);
    kap_http_release_handle(&p->pool, h);
    r->status = call.status;
    if (call.is_too_large)
        return kap_fail(err, KAP_ELIMIT, "the response is larger than max-response-size = \"%.*s\" of [[prometheus]]",
                        KAP_STR_ARG(p->store->max_response_size));
    if (!has_response)
        return kap_fail(err, KAP_EIO, "%s", call.error);
    if (r->status == 200)
        return r->query ? kap_prometheus_read_result(kap_buf_str(r->body), ret, err) : KAP_OK;
    kap_redact_headers(r->body, p->headers);
    kap_redact_login(r->body, p->store->username, p->store->password);
    kap_redact_url(r->body, url);
    (void)kap_prometheus_read_error(r->status, kap_buf_str(r->body), err);
    return r->status == 400 || r->status == 422 ? KAP_EINVAL : KAP_EIO;
}

/* Returns whether the server at `url` can run a trivial query that reads from all its back ends. */
static bool can_select(struct kap_prometheus *p, struct kap_str url, const struct kap_prometheus_query *like)
{
    KAP_AUTO_BUF struct kap_buf form = { 0 }, body = { 0 };
    const struct kap_prometheus_query q = { KAP_STR("kapacitor_no_such_metric"), like->time_ns,
                                            .cancel = like->cancel };
    struct kap_prometheus_result result = { 0 };
    struct kap_error ignored;
    write_form(&q, &form);
    struct request r = { .query = &q, .form = kap_buf_str(&form), .body = &body };
    const enum kap_status st = query_url(p, url, &r, &result, &ignored);
    kap_prometheus_result_done(&result);
    return st == KAP_OK;
}

/* --- Choosing among the URLs --- */

/* What one URL has responded. */
struct attempt {
    enum kap_status status;
    struct kap_error err;
    struct kap_buf body;
    struct kap_prometheus_result result;
};

/* How useful an attempt is, from worst to best. */
enum rank { UNAVAILABLE, REFUSED, PARTIAL, COMPLETE };

static enum rank rank_attempt(const struct attempt *a)
{
    if (a->status != KAP_OK)
        return a->status == KAP_EIO ? UNAVAILABLE : REFUSED;
    return a->result.partial_reason ? PARTIAL : COMPLETE;
}

static void release_attempt(struct attempt *a)
{
    kap_buf_done(&a->body);
    kap_prometheus_result_done(&a->result);
}

/* Runs the query at one URL. The status 422 stands for every error of execution: Thanos sends it for a failed back end,
 * VictoriaMetrics for a syntax error, and Mimir for an exceeded limit. Their texts have no fixed form, so a trivial
 * query decides whether the server or the expression is at fault. */
static struct attempt make_attempt(struct kap_prometheus *p, struct kap_str url, const struct kap_prometheus_query *q,
                                   struct kap_str form)
{
    struct attempt a = { 0 };
    struct request r = { .query = q, .form = form, .body = &a.body };
    a.status = query_url(p, url, &r, &a.result, &a.err);
    if (r.status == 422 && q->step_ns == 0 && !can_select(p, url, q))
        a.status = KAP_EIO;
    if (a.result.partial_reason && !q->accepts_partial) {
        a.status = kap_fail(&a.err, KAP_EIO, "the response is partial: %s", a.result.partial_reason);
        kap_prometheus_result_done(&a.result);
    }
    return a;
}

enum kap_status kap_prometheus_run_query(struct kap_prometheus *p, const struct kap_prometheus_query *q,
                                         struct kap_buf *body, struct kap_prometheus_result *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf form = { 0 };
    const struct kap_strings urls = p->store->urls;
    const size_t first = atomic_load(&p->url_index);
    struct attempt best = { .status = KAP_EIO };
    write_form(q, &form);
    /* The size limit is ours, so another replica would only send the same large response again. */
    for (size_t i = 0; i < urls.n && rank_attempt(&best) != COMPLETE && best.status != KAP_ELIMIT; i++) {
        struct attempt a = make_attempt(p, kap_str_trim(urls.v[(first + i) % urls.n]), q, kap_buf_str(&form));
        if (rank_attempt(&a) == COMPLETE && i > 0)
            atomic_store(&p->url_index, (first + i) % urls.n);
        if (rank_attempt(&a) < rank_attempt(&best)) {
            release_attempt(&a);
            continue;
        }
        release_attempt(&best);
        best = a;
    }
    kap_buf_done(body);
    *body = best.body;
    *ret = best.result;
    return best.status == KAP_OK ? KAP_OK : kap_fail(err, best.status, "%s", best.err.msg);
}

/* Sends a request that is no query to one URL after the other, until one is available. */
static enum kap_status ask_any_url(struct kap_prometheus *p, struct request *r, struct kap_error *err)
{
    enum kap_status st = KAP_EIO;
    for (size_t i = 0; i < p->store->urls.n && st == KAP_EIO; i++) {
        kap_buf_reset(r->body);
        st = query_url(p, kap_str_trim(p->store->urls.v[i]), r, NULL, err);
    }
    return st;
}

enum kap_status kap_prometheus_parse_expression(struct kap_prometheus *p, struct kap_str expression,
                                                struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf form = { 0 }, body = { 0 };
    kap_buf_adds(&form, "query=");
    kap_url_escape(&form, expression);
    return ask_any_url(p, &(struct request){ .path = "format_query", .form = kap_buf_str(&form), .body = &body }, err);
}

enum kap_status kap_prometheus_list_metrics(struct kap_prometheus *p, struct kap_buf *body, struct kap_error *err)
{
    return ask_any_url(p, &(struct request){ .path = "label/__name__/values", .body = body }, err);
}

bool kap_prometheus_only_scrapes(struct kap_prometheus *p, const _Atomic bool *cancel)
{
    for (size_t i = 0; i < p->store->urls.n; i++) {
        KAP_AUTO_BUF struct kap_buf body = { 0 };
        struct request r = { .path = "status/flags", .cancel = cancel, .body = &body };
        struct kap_error ignored;
        if (query_url(p, kap_str_trim(p->store->urls.v[i]), &r, NULL, &ignored) != KAP_OK ||
            !kap_prometheus_flags_exclude_receivers(kap_buf_str(&body)))
            return false;
    }
    return true;
}
