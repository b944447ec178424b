/* Parses the Cookie header of a request ("a=1; b=2"), and looks up the user of its session cookie (cookie.h). */
#include "api/http/authentication/cookie.h"

#include "base/time/duration.h"
#include "config/definitions/sessions.h"

struct kap_str kap_request_cookie(struct kap_request *rq, const char *name)
{
    const size_t length = strlen(name);
    const char *header = kap_request_header(rq, "Cookie");
    for (struct kap_str rest = kap_str(header ? header : ""); rest.n;) {
        const char *end = memchr(rest.p, ';', rest.n);
        const size_t n = end ? (size_t)(end - rest.p) : rest.n;
        const struct kap_str pair = kap_str_trim(kap_strn(rest.p, n));
        if (pair.n > length && pair.p[length] == '=' && memcmp(pair.p, name, length) == 0)
            return kap_strn(pair.p + length + 1, pair.n - length - 1);
        rest = kap_strn(rest.p + n + (end != NULL), rest.n - n - (end != NULL));
    }
    return KAP_STR("");
}

struct kap_str kap_session_token(struct kap_request *rq)
{
    return kap_request_cookie(rq, KAP_SESSION_COOKIE);
}

bool kap_session_user(struct kap_users *users, struct kap_request *rq, int64_t now_ns, struct kap_str *ret)
{
    return kap_session_find(users, kap_session_token(rq), now_ns / KAP_S, kap_request_arena(rq), ret);
}
