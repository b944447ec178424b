/* The HTTP layer of the InfluxDB client, on top of net/http/client.h. internal.h declares its functions.
 *
 * kap_influxdb_set_up_handle() sets TLS and credentials. kap_influxdb_call() makes a blocking request, with failover
 * between the URLs of one InfluxDB. A caller that runs the transfer itself calls kap_influxdb_begin_call() before it
 * and kap_influxdb_end_call() after it. */
#include "net/influxdb/internal.h"

#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/text/redact.h"
#include "base/time/clock.h"
#include "net/http/client.h"
#include "net/influxdb/query.h"

/* Lifetime of the JSON web token that is created for each request. */
#define JWT_LIFETIME_S 300

void kap_influxdb_response_done(struct kap_influxdb_response *a)
{
    kap_buf_done(&a->text);
}

/* Authenticates the request with the API token, else with a signed JSON web token, else with the password. Returns the
 * extended header list. */
static struct curl_slist *add_credentials(CURL *h, const struct kap_influxdb_settings *s, struct curl_slist *headers)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (s->token[0]) {
        kap_buf_addf(&text, "Authorization: Token %s", s->token);
        return kap_http_header(headers, text.p);
    }
    if (s->shared_secret[0]) {
        const int64_t now_s = kap_clock_wall(&kap_clock_system) / INT64_C(1000000000);
        kap_buf_adds(&text, "Authorization: Bearer ");
        kap_influxdb_add_jwt(&text, kap_str(s->username), now_s + JWT_LIFETIME_S, kap_str(s->shared_secret));
        return kap_http_header(headers, text.p);
    }
    if (s->username[0])
        kap_http_set_login(h, s->username, s->password);
    return headers;
}

struct curl_slist *kap_influxdb_set_up_handle(CURL *h, const struct kap_influxdb_settings *s,
                                              struct curl_slist *headers)
{
    kap_http_follow(h);
    curl_easy_setopt(h, CURLOPT_CONNECTTIMEOUT_MS, (long)(KAP_INFLUXDB_TIMEOUT_NS / 1000000));
    kap_http_set_up(h, (struct kap_http_tls){ .ca_file = s->ssl_ca,
                                              .cert_file = s->ssl_cert,
                                              .key_file = s->ssl_key,
                                              .skip_verify = s->insecure_skip_verify });
    curl_easy_setopt(h, CURLOPT_USERAGENT, "KapacitorInfluxDBClient");
    headers = add_credentials(h, s, headers);
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
    return headers;
}

/* Interval of TCP keep-alive probes, which detect a dead connection while we await the response. */
#define KEEP_ALIVE_S 2L

void kap_influxdb_watch_connection(CURL *h)
{
    kap_http_limit_silence(h);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPIDLE, KEEP_ALIVE_S);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPINTVL, KEEP_ALIVE_S);
}

/* The callback for each header of a response. Stores the major version of "X-Influxdb-Version: v3.0.1" in `ctx`. */
static size_t read_version_header(char *line, size_t size, size_t n, void *ctx)
{
    static const char name[] = "X-Influxdb-Version:";
    KAP_AUTO_FREE char *header = kap_strndup(line, n);
    if (strncasecmp(header, name, strlen(name)) == 0) {
        const char *value = header + strlen(name);
        *(long *)ctx = strtol(value + strspn(value, " \tv"), NULL, 10);
    }
    return n;
}

void kap_influxdb_begin_call(CURL *h, const struct kap_influxdb_settings *s, const char *url,
                             const struct kap_influxdb_call *c, struct kap_influxdb_response *a)
{
    KAP_AUTO_BUF struct kap_buf full_url = { 0 };
    const int64_t timeout_ns = s->timeout_ns > 0 ? s->timeout_ns : KAP_INFLUXDB_TIMEOUT_NS;
    a->status = 0;
    a->retry_after_s = 0;
    kap_buf_reset(&a->text);
    a->call = (struct kap_http_call){ c->timeout_ns ? c->timeout_ns : timeout_ns, NULL, &a->text,
                                      KAP_INFLUXDB_RESPONSE_BYTES, .truncates = true };
    curl_easy_reset(h);
    struct curl_slist *headers = curl_slist_append(NULL, "Expect:");
    /* Without this header, curl declares a form. That is right for a statement without a body, where InfluxDB 3
     * requires it. */
    if (c->body.n)
        headers = curl_slist_append(headers, "Content-Type: text/plain; charset=utf-8");
    if (c->is_gzipped)
        headers = curl_slist_append(headers, "Content-Encoding: gzip");
    a->headers = kap_influxdb_set_up_handle(h, s, headers);
    kap_buf_addf(&full_url, "%s/%s", url, c->path);
    kap_http_url(h, kap_buf_str(&full_url));
    if (c->is_post)
        kap_http_set_body(h, c->body);
    if (c->ret_version) {
        curl_easy_setopt(h, CURLOPT_HEADERFUNCTION, read_version_header);
        curl_easy_setopt(h, CURLOPT_HEADERDATA, c->ret_version);
    }
    kap_http_begin_call(h, &a->call);
}

void kap_influxdb_redact_response(struct kap_buf *body, const struct kap_influxdb_settings *s,
                                  const struct curl_slist *headers)
{
    kap_redact_headers(body, headers);
    kap_redact_login(body, kap_str(s->username), kap_str(s->password));
    for (size_t i = 0; i < s->nurls; i++)
        kap_redact_url_login(body, kap_str(s->urls[i]));
}

void kap_influxdb_end_call(CURL *h, const struct kap_influxdb_settings *s, CURLcode code,
                           struct kap_influxdb_response *a)
{
    curl_off_t retry_after_s = 0;
    if (kap_http_end_call(&a->call, code)) {
        a->status = a->call.status;
        curl_easy_getinfo(h, CURLINFO_RETRY_AFTER, &retry_after_s);
        a->retry_after_s = retry_after_s;
    }
    if (a->status >= 300)
        kap_influxdb_redact_response(&a->text, s, a->headers);
    curl_slist_free_all(a->headers);
    a->headers = NULL;
}

bool kap_influxdb_is_retryable(long status)
{
    return status == 0 || status == 429 || status >= 500;
}

void kap_influxdb_call(CURL *h, struct kap_influxdb_settings *s, const struct kap_influxdb_call *c,
                       struct kap_influxdb_response *a)
{
    const size_t first = atomic_load(&s->url_index);
    for (size_t i = 0; i < s->nurls; i++) {
        const size_t at = (first + i) % s->nurls;
        kap_influxdb_begin_call(h, s, s->urls[at], c, a);
        kap_influxdb_watch_connection(h);
        kap_http_allow_slow_reader(h, c->body.n);
        kap_influxdb_end_call(h, s, kap_http_perform(h, c->cancel), a);
        if (!kap_influxdb_is_retryable(a->status)) {
            atomic_store(&s->url_index, at);
            return;
        }
    }
}

void kap_influxdb_add_parameter(struct kap_buf *path, const char *name, struct kap_str value)
{
    const bool first = path->n && path->p[path->n - 1] == '?';
    kap_buf_addf(path, "%s%s=", first ? "" : "&", name);
    kap_url_escape_part(path, value);
}

enum kap_status kap_influxdb_read_error(const struct kap_influxdb_response *a, struct kap_error *err)
{
    return a->status == 0 ? kap_fail(err, KAP_EIO, "%s", a->call.error)
                          : kap_result_read_error(a->status, kap_buf_str(&a->text), err);
}
