/* The HTTP API from a client's side, over libcurl. One server, one thread.
 * The URL may hold credentials: http://user:password@host:9092, or ?u=USER&p=PASSWORD, which goes on every
 * request. Failures carry the server's own message; KAP_ENOTFOUND for 404, KAP_EINVAL for 400, KAP_ETIMEOUT:
 * it cannot be reached, or does not respond in time. */
#ifndef KAP_CLIENT_HTTP_H
#define KAP_CLIENT_HTTP_H

#include "base/buf.h"
#include "base/error.h"

#include <jansson.h>

struct kap_client;

/* Owned; free with kap_client_free(). Fails when the URL is none. */
enum kap_status kap_client_new(const char *url, bool skip_verify, struct kap_client **ret, struct kap_error *err);
void kap_client_free(struct kap_client *c); /* NULL is fine */
/* Sends the token with each request, unless the URL has credentials. Other hosts do not get it after a redirect. */
void kap_client_set_token(struct kap_client *c, struct kap_str token);
/* Limits each call that does not stream, and connecting for those that do. 0, as at first: there is no limit. */
void kap_client_set_timeout(struct kap_client *c, int64_t timeout_ns);
/* `path` is below /kapacitor/v1 ("/tasks?pattern=a"); or a whole path when it starts with /kapacitor/. `body`
 * NULL: none. The answer is appended to `out`, which may be NULL. */
enum kap_status kap_client_call(struct kap_client *c, const char *method, const char *path, const struct kap_str *body,
                                struct kap_buf *out, struct kap_error *err);
/* The same with JSON both ways; `ret` (owned) may be NULL, and is NULL for an empty answer. */
enum kap_status kap_client_call_json(struct kap_client *c, const char *method, const char *path, const json_t *body,
                                     json_t **ret, struct kap_error *err);
/* GETs an endless answer: each piece is passed to fn as it arrives, until fn returns false, the server ends it or
 * `for_ns` have passed (0: no limit). */
enum kap_status kap_client_follow(struct kap_client *c, const char *path, int64_t for_ns,
                                  bool (*fn)(void *ctx, struct kap_str piece), void *ctx, struct kap_error *err);
/* The same for a file, which may take long, but fails when nothing has arrived for the time limit. */
enum kap_status kap_client_download(struct kap_client *c, const char *path, bool (*fn)(void *ctx, struct kap_str piece),
                                    void *ctx, struct kap_error *err);
/* The same for the answer to a POST of JSON. */
enum kap_status kap_client_follow_post(struct kap_client *c, const char *path, struct kap_str body,
                                       bool (*fn)(void *ctx, struct kap_str piece), void *ctx, struct kap_error *err);
/* Escapes a segment of a path, or a value of a query. */
void kap_client_escape(struct kap_buf *out, const char *s);

#endif
