/* Reads cookies from HTTP requests, in particular the session cookie of a user who has logged in. Its value is a token
 * (config/definitions/sessions.h) that is valid on every member of the cluster for a week, or until the user logs out
 * or gets a new password. All functions are thread-safe. */
#ifndef KAP_API_HTTP_COOKIE_H
#define KAP_API_HTTP_COOKIE_H

#include "config/definitions/users.h"
#include "api/http/request.h"

#define KAP_SESSION_COOKIE "kapacitor"

/* Returns the value of a cookie as it was sent, or "" if the request has none of that name. */
struct kap_str kap_request_cookie(struct kap_request *rq, const char *name);
/* Returns the value of the session cookie, or "" if the request has none. */
struct kap_str kap_session_token(struct kap_request *rq);
/* Stores the name of the session's user in `*ret`, allocated in the request's arena. Returns false if the request has
 * no valid session cookie. */
bool kap_session_user(struct kap_users *users, struct kap_request *rq, int64_t now_ns, struct kap_str *ret);

#endif
