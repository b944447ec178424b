/* Implements base/network/http.h, the common libcurl settings for all outgoing HTTP requests: proxies from the
 * environment, protection against dead connections, cancellation, and the cleaning of URLs and headers. */
#include "base/network/http.h"

#include "base/threads/activity.h"
#include "base/network/address.h"
#include "base/network/cert_authorities.h"
#include "base/network/blocked_addresses.h"
#include "base/containers/buf.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "base/daemon/stopping.h"
#include "base/network/url.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <strings.h>

/* Returns the environment variable `name`, or the variable `fallback` if the first is unset or empty. */
static const char *getenv_with_fallback(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value && *value ? value : getenv(fallback);
}

/* Returns whether `port` is the URL's port, which may be the default port of its scheme. */
static bool is_port_of(struct kap_str port, const char *url)
{
    CURLU *u = curl_url();
    char *url_port = NULL;
    const bool is_equal = u && curl_url_set(u, CURLUPART_URL, url, CURLU_NON_SUPPORT_SCHEME) == CURLUE_OK &&
                          curl_url_get(u, CURLUPART_PORT, &url_port, CURLU_DEFAULT_PORT) == CURLUE_OK &&
                          kap_str_is(port, url_port);
    curl_free(url_port);
    curl_url_cleanup(u);
    return is_equal;
}

/* Converts one entry of no_proxy from Go's syntax to libcurl's. "*.example.com" becomes ".example.com", and "host:8080"
 * applies only if the URL has that port. Returns an empty text if the entry is for another port. */
static struct kap_str convert_no_proxy_entry(struct kap_str entry, const char *url)
{
    if (entry.n > 2 && entry.p[0] == '*' && entry.p[1] == '.')
        entry = kap_strn(entry.p + 1, entry.n - 1);
    const struct kap_address a = kap_address_split_optional(entry);
    return !a.has_port || is_port_of(a.port, url) ? a.name : KAP_STR("");
}

/* Sets the hosts that are contacted without a proxy: those in no_proxy, and the loopback addresses. */
static void set_no_proxy(CURL *h, const char *url)
{
    const char *given = getenv_with_fallback("no_proxy", "NO_PROXY");
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    for (const char *p = given ? given : ""; *p;) {
        p += strspn(p, ", ");
        const size_t n = strcspn(p, ", ");
        const struct kap_str host = convert_no_proxy_entry(kap_strn(p, n), url);
        if (kap_str_is(host, "*")) {
            curl_easy_setopt(h, CURLOPT_NOPROXY, "*");
            return;
        }
        if (host.n)
            kap_buf_addf(&all, "%.*s,", KAP_STR_ARG(host));
        p += n;
    }
    kap_buf_adds(&all, "localhost,127.0.0.0/8,::1");
    curl_easy_setopt(h, CURLOPT_NOPROXY, all.p);
}

/* --- Connections --- */

enum { IDLE_MAX_S = 118 }; /* libcurl's default for the longest idle time of a reusable connection. */

/* The monotonic start time of the latest request that timed out on a reused connection, or 0 if none has. */
static _Atomic int64_t silent_since_ns;

void kap_http_note_result(CURL *h, CURLcode code)
{
    long opened = 0, sent = 0;
    curl_off_t took_us = 0;
    if (code != CURLE_OPERATION_TIMEDOUT)
        return;
    curl_easy_getinfo(h, CURLINFO_NUM_CONNECTS, &opened);
    curl_easy_getinfo(h, CURLINFO_REQUEST_SIZE, &sent);
    curl_easy_getinfo(h, CURLINFO_TOTAL_TIME_T, &took_us);
    if (opened == 0 && sent > 0)
        silent_since_ns = kap_clock_mono(&kap_clock_system) - took_us * KAP_US;
}

/* Keeps the handle from reusing connections that have been idle since `silent_since_ns`. A firewall that has dropped
 * one idle connection has dropped the others too, and each would cost another timeout. libcurl compares whole seconds,
 * and its versions disagree about a limit of 0, so a new connection is forced in that case. */
static void avoid_silent_connections(CURL *h)
{
    const int64_t since_ns = silent_since_ns;
    const int64_t idle_s = since_ns ? (kap_clock_mono(&kap_clock_system) - since_ns) / KAP_S - 1 : IDLE_MAX_S;
    if (idle_s < 1)
        curl_easy_setopt(h, CURLOPT_FRESH_CONNECT, 1L);
    else if (idle_s < IDLE_MAX_S)
        curl_easy_setopt(h, CURLOPT_MAXAGE_CONN, (long)idle_s);
}

void kap_http_set_up(CURL *h, struct kap_http_tls tls)
{
    curl_easy_setopt(h, CURLOPT_NOSIGNAL, 1L);
#if LIBCURL_VERSION_NUM >= 0x075500
    curl_easy_setopt(h, CURLOPT_PROTOCOLS_STR, "http,https");
#else
    curl_easy_setopt(h, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
    curl_easy_setopt(h, CURLOPT_USERAGENT, KAP_USER_AGENT);
    /* With HTTP/2 a timeout only ends the stream, and the next request would use the same dead connection. */
    curl_easy_setopt(h, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    avoid_silent_connections(h);
    /* Let a request end without waiting for an unresponsive name server. The thread of the lookup exits later by
     * itself. */
#if LIBCURL_VERSION_NUM >= 0x075700
    curl_easy_setopt(h, CURLOPT_QUICK_EXIT, 1L);
#endif
    curl_easy_setopt(h, CURLOPT_SSL_VERIFYPEER, tls.skip_verify ? 0L : 1L);
    curl_easy_setopt(h, CURLOPT_SSL_VERIFYHOST, tls.skip_verify ? 0L : 2L);
    kap_authorities_trust(h, tls.ca_file);
    if (tls.cert_file && *tls.cert_file)
        curl_easy_setopt(h, CURLOPT_SSLCERT, tls.cert_file);
    if (tls.key_file && *tls.key_file)
        curl_easy_setopt(h, CURLOPT_SSLKEY, tls.key_file);
}

enum {
    /* How long sent TCP data may stay unacknowledged. */
    UNACKNOWLEDGED_MS = 5000,
    /* A body of this size fits into a server's receive buffer, which is usually at least twice as large. */
    RECEIVE_BUFFER_BYTES = 32 << 10,
    /* Time limit for connecting. The resolver needs 10 s to get to its third name server. */
    CONNECT_MS = 12000,
};

/* Sets TCP_USER_TIMEOUT on each new socket (CURLOPT_SOCKOPTFUNCTION). */
static int limit_retransmission(void *ctx, curl_socket_t fd, curlsocktype purpose)
{
    const unsigned limit_ms = UNACKNOWLEDGED_MS;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &limit_ms, sizeof limit_ms);
    return CURL_SOCKOPT_OK;
}

void kap_http_limit_silence(CURL *h)
{
    curl_easy_setopt(h, CURLOPT_SOCKOPTFUNCTION, limit_retransmission);
    curl_easy_setopt(h, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
}

void kap_http_allow_slow_reader(CURL *h, size_t body_bytes)
{
    if (body_bytes <= RECEIVE_BUFFER_BYTES)
        return;
    curl_easy_setopt(h, CURLOPT_SOCKOPTFUNCTION, NULL);
    curl_easy_setopt(h, CURLOPT_FRESH_CONNECT, 1L);
    curl_easy_setopt(h, CURLOPT_FORBID_REUSE, 1L);
}

/* --- Requests, URLs and headers --- */

/* libcurl's progress callback, which aborts the transfer by returning nonzero. `ctx` is the cancel flag, or NULL. */
static int is_cancelled(void *ctx, curl_off_t dltotal, curl_off_t dlnow, curl_off_t ultotal, curl_off_t ulnow)
{
    const _Atomic bool *cancel = ctx;
    return kap_stop_is_overdue() || (cancel && atomic_load(cancel));
}

CURLcode kap_http_perform(CURL *h, const _Atomic bool *cancel)
{
    if (kap_stop_is_overdue())
        return CURLE_ABORTED_BY_CALLBACK;
    curl_easy_setopt(h, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(h, CURLOPT_XFERINFOFUNCTION, is_cancelled);
    curl_easy_setopt(h, CURLOPT_XFERINFODATA, (void *)(uintptr_t)cancel);
    kap_wait_begin("an HTTP response");
    const CURLcode code = curl_easy_perform(h);
    kap_wait_end();
    kap_http_note_result(h, code);
    return code;
}

CURLM *kap_http_new_multi(void)
{
    CURLM *multi = curl_multi_init();
#if LIBCURL_VERSION_NUM >= 0x081400
    /* These versions run lookups in a small pool of threads that belongs to the handle. Lookups that hang must delay
     * neither those of other names nor the server's shutdown. */
    curl_multi_setopt(multi, CURLMOPT_RESOLVE_THREADS_MAX, 1000L);
    curl_multi_setopt(multi, CURLMOPT_QUICK_EXIT, 1L);
#endif
    return multi;
}

void kap_http_follow(CURL *h)
{
    curl_easy_setopt(h, CURLOPT_FOLLOWLOCATION, 1L);
    curl_easy_setopt(h, CURLOPT_MAXREDIRS, 10L);
#if LIBCURL_VERSION_NUM >= 0x075500
    curl_easy_setopt(h, CURLOPT_REDIR_PROTOCOLS_STR, "http,https");
#else
    curl_easy_setopt(h, CURLOPT_REDIR_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
    curl_easy_setopt(h, CURLOPT_POSTREDIR, (long)(CURL_REDIR_POST_301 | CURL_REDIR_POST_302));
}

/* Sets the proxy for a scheme from the environment. Unlike libcurl, this also reads the upper-case HTTP_PROXY, which is
 * only unsafe in CGI scripts. The value is trimmed, because one that comes from a secret's file ends with a line
 * break. */
static void set_proxy(CURL *h, struct kap_str scheme)
{
    const char *given = kap_str_is_nocase(scheme, "http")    ? getenv_with_fallback("http_proxy", "HTTP_PROXY")
                        : kap_str_is_nocase(scheme, "https") ? getenv_with_fallback("https_proxy", "HTTPS_PROXY")
                                                             : NULL;
    const struct kap_str proxy = kap_str_trim(kap_str(given));
    KAP_AUTO_FREE char *address = proxy.n ? kap_strndup(proxy.p, proxy.n) : NULL;
    curl_easy_setopt(h, CURLOPT_PROXY, address);
}

void kap_http_url(CURL *h, struct kap_str url)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    url = kap_str_trim(url);
    const struct kap_url parts = kap_url_split(url);
    kap_buf_addn(&b, url.p, url.n - parts.rest.n);
    kap_percent_encode(&b, parts.rest, KAP_URL_UNRESERVED "!#$&'()*+,/:;=?@[]", KAP_PERCENT_KEEP_ESCAPES);
    curl_easy_setopt(h, CURLOPT_URL, b.p ? b.p : "");
    set_proxy(h, parts.scheme);
    set_no_proxy(h, b.p ? b.p : "");
    /* Guard everything except SMTP, because libcurl also treats "host/path" and "http:/host" as HTTP. */
    if (!kap_str_is(parts.scheme, "smtp") && !kap_str_is(parts.scheme, "smtps"))
        kap_blocked_guard(h);
}

void kap_http_proxy(CURL *h, const char *proxy)
{
    curl_easy_setopt(h, CURLOPT_PROXY, proxy);
    curl_easy_setopt(h, CURLOPT_NOPROXY, "");
}

struct curl_slist *kap_http_header(struct curl_slist *list, const char *line)
{
    const char *colon = strchr(line, ':');
    if (!colon)
        return curl_slist_append(list, line);
    const struct kap_str value = kap_str_trim(kap_str(colon + 1));
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addn(&b, line, (size_t)(colon - line) + 1);
    if (value.n)
        kap_buf_addc(&b, ' ');
    for (size_t i = 0; i < value.n; i++) {
        const unsigned char c = (unsigned char)value.p[i];
        kap_buf_addc(&b, (c < ' ' && c != '\t') || c == 127 ? ' ' : (char)c);
    }
    return curl_slist_append(list, b.p);
}

/* --- Responses --- */

bool kap_http_is_page(struct kap_str body)
{
    static const char *const beginnings[] = { "<!doctype html", "<html" };
    body = kap_str_trim(body);
    for (size_t i = 0; i < KAP_COUNT(beginnings); i++)
        if (body.n >= strlen(beginnings[i]) && strncasecmp(body.p, beginnings[i], strlen(beginnings[i])) == 0)
            return true;
    return false;
}

struct kap_str kap_http_error_text(struct kap_str body)
{
    size_t from = 0;
    body = kap_str_trim(body);
    for (size_t i = 0; kap_http_is_page(body) && i + 7 < body.n; i++) {
        if (strncasecmp(body.p + i, "<title>", 7) == 0)
            from = i + 7;
        else if (from && strncasecmp(body.p + i, "</title", 7) == 0)
            return i > from ? kap_str_trim(kap_strn(body.p + from, i - from)) : body;
    }
    return body;
}
