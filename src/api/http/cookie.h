/* The cookie of a login: a token (config/definitions/sessions.h) that is valid on every member for a week, until its user signs out or gets
 * another password.
 * Threads: all. */
#ifndef KAP_API_HTTP_COOKIE_H
#define KAP_API_HTTP_COOKIE_H

#include "config/definitions/users.h"
#include "api/http/request.h"

#define KAP_SESSION_COOKIE "kapacitor"

/* The value of a cookie as it was sent; "": the request has none. */
struct kap_str kap_request_cookie(struct kap_request *rq, const char *name);
/* "": the request has none. */
struct kap_str kap_session_token(struct kap_request *rq);
/* The user of the request's cookie, in the request's arena; false: it has none, or an invalid one. */
bool kap_session_user(struct kap_users *users, struct kap_request *rq, int64_t now_ns, struct kap_str *ret);

#endif
