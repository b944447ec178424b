/* The access log of the HTTP server. It writes one line for each request to the server's log, with passwords and secret
 * links redacted. */
#include "api/http/request.h"

#include "base/encoding/percent.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/gotime.h"

#include <strings.h>

/* Returns a copy of the URL in which the value of each parameter `p`, a password, is redacted. */
static struct kap_str redact_passwords(const struct kap_request *rq, const char *url)
{
    struct kap_buf out = { 0 };
    const char *at = url + strcspn(url, "?");
    kap_buf_addn(&out, url, (size_t)(at - url));
    while (*at) {
        const size_t n = 1 + strcspn(at + 1, "&"), name = 1 + strcspn(at + 1, "=&");
        const struct kap_str key = kap_percent_decode(rq->arena, kap_strn(at + 1, name - 1), 0);
        const bool hide = name < n && (strcmp(key.p, "p") == 0 || kap_str_is_nocase(key, "apiKey"));
        kap_buf_addn(&out, at, hide ? name + 1 : n);
        kap_buf_adds(&out, hide ? "[REDACTED]" : "");
        at += n;
    }
    const struct kap_str safe = kap_arena_str(rq->arena, kap_buf_str(&out));
    kap_buf_done(&out);
    return safe;
}

/* Returns the request's URI for the log. For a route whose path contains a secret, everything after the route's pattern
 * is redacted. */
static struct kap_str get_loggable_uri(const struct kap_request *rq)
{
    const char *secret_prefix = kap_httpd_find_secret_prefix(rq->server, rq->path);
    return secret_prefix ? kap_str(kap_arena_printf(rq->arena, "%s[REDACTED]", secret_prefix))
                         : redact_passwords(rq, rq->uri);
}

static const char *or_dash(const char *s)
{
    return s && *s ? s : "-";
}

void kap_request_log(const struct kap_request *rq)
{
    if (!kap_log_enabled(KAP_LOG_INFO))
        return;
    char address[INET6_ADDRSTRLEN];
    KAP_AUTO_BUF struct kap_buf start = { 0 };
    kap_time_rfc3339nano(&start, rq->start_wall);
    const struct kap_str user = rq->user.n ? rq->user : kap_request_query(rq, "u");
    kap_log(KAP_LOG_INFO, "http", "http request", kap_kv_s("host", kap_request_peer(rq, address)),
            kap_kv_n("username", user.n ? user : KAP_STR("-")), kap_kv_n("start", kap_buf_str(&start)),
            kap_kv_s("method", rq->method), kap_kv_n("uri", get_loggable_uri(rq)), kap_kv_s("protocol", rq->protocol),
            kap_kv_i("status", rq->status),
            kap_kv_n("referer", redact_passwords(rq, or_dash(kap_request_header(rq, "Referer")))),
            kap_kv_s("user-agent", or_dash(kap_request_header(rq, "User-Agent"))), kap_kv_s("request-id", rq->id),
            kap_kv_d("duration", kap_clock_system.mono_ns(NULL) - rq->start_mono));
}
