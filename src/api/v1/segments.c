#include "api/v1/segments.h"

#include "api/http/request.h"

#include <microhttpd.h>

static struct kap_str behind(struct kap_str s, size_t n)
{
    return kap_strn(s.p + n, s.n - n);
}

struct kap_str kap_raw_tail(const struct kap_request *rq)
{
    struct kap_str raw = kap_str(kap_request_target(rq));
    const char *query = memchr(raw.p, '?', raw.n), *scheme = raw.n && raw.p[0] != '/' ? strstr(raw.p, "://") : NULL;
    raw.n = query ? (size_t)(query - raw.p) : raw.n;
    if (scheme && scheme < raw.p + raw.n)
        raw = behind(raw, (size_t)(scheme - raw.p) + 3);
    const struct kap_str path = kap_request_path(rq), tail = kap_request_tail(rq);
    size_t slashes = 0;
    for (size_t i = 0; i < path.n - tail.n; i++) /* the route's own path has no escapes */
        slashes += path.p[i] == '/';
    while (slashes > 0 && raw.n > 0) {
        slashes -= raw.p[0] == '/';
        raw = behind(raw, 1);
    }
    return raw;
}

struct kap_str kap_unescaped(struct kap_request *rq, struct kap_str raw)
{
    char *text = (char *)(uintptr_t)kap_arena_str(kap_request_arena(rq), raw).p;
    return kap_strn(text, MHD_http_unescape(text));
}

struct kap_str kap_cut_segment(struct kap_request *rq, struct kap_str *raw, bool *ret_more)
{
    const char *slash = memchr(raw->p, '/', raw->n);
    const struct kap_str part = slash ? kap_strn(raw->p, (size_t)(slash - raw->p)) : *raw;
    *raw = behind(*raw, part.n + (slash != NULL));
    if (ret_more)
        *ret_more = slash != NULL;
    return kap_unescaped(rq, part);
}
