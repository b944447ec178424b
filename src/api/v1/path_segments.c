/* Splits the path of a request into segments before it is percent-decoded, so that an escaped slash stays part of a
 * name (path_segments.h). */
#include "api/v1/path_segments.h"

#include "api/http/request.h"
#include "base/encoding/percent.h"
#include "base/network/url.h"

static struct kap_str skip_bytes(struct kap_str s, size_t n)
{
    return kap_strn(s.p + n, s.n - n);
}

struct kap_str kap_path_get_raw_tail(const struct kap_request *rq)
{
    struct kap_str raw = kap_str(kap_request_target(rq));
    raw.n = strcspn(raw.p, "?");
    if (raw.n && raw.p[0] != '/') /* The target is a whole URL, as clients send it to proxies. */
        raw = kap_url_split(raw).rest;
    const struct kap_str path = kap_request_path(rq), tail = kap_request_tail(rq);
    size_t slashes = 0;
    /* Count the slashes of the route's own part of the path, and skip as many in the raw path. That part has no
     * escapes. */
    for (size_t i = 0; i < path.n - tail.n; i++)
        slashes += path.p[i] == '/';
    while (slashes > 0 && raw.n > 0) {
        slashes -= raw.p[0] == '/';
        raw = skip_bytes(raw, 1);
    }
    return raw;
}

struct kap_str kap_path_unescape(struct kap_request *rq, struct kap_str raw)
{
    return kap_percent_decode(kap_request_arena(rq), raw, 0);
}

struct kap_str kap_path_cut_segment(struct kap_request *rq, struct kap_str *raw, bool *ret_more)
{
    const char *slash = memchr(raw->p, '/', raw->n);
    const struct kap_str part = slash ? kap_strn(raw->p, (size_t)(slash - raw->p)) : *raw;
    *raw = skip_bytes(*raw, part.n + (slash != NULL));
    if (ret_more)
        *ret_more = slash != NULL;
    return kap_path_unescape(rq, part);
}
