/* A blocking client for the server's HTTP API, built on libcurl, for the command-line programs `kapacitor` and
 * `kapacitor-ctl`. A client talks to one server and is used by one thread.
 *
 * The server's URL may contain credentials, which are sent with every request: http://user:password@host:9092, or
 * ?u=USER&p=PASSWORD. A failed request reports the server's own message, with KAP_ENOTFOUND for HTTP status 404,
 * KAP_EINVAL for 400 and KAP_EIO for others. KAP_ETIMEOUT means that the transfer itself failed: there was no
 * connection, a TLS error or a timeout, or a response that is not streamed had more than 256 MiB. */
#ifndef KAP_CLIENT_HTTP_H
#define KAP_CLIENT_HTTP_H

#include "base/containers/buf.h"
#include "base/error.h"

#include <jansson.h>

struct kap_client;

/* Creates a client without connecting yet. Fails if `url` is not an HTTP or HTTPS URL. `skip_verify` turns off the
 * check of the server's TLS certificate. The caller frees the result with kap_client_free(). */
enum kap_status kap_client_new(const char *url, bool skip_verify, struct kap_client **ret, struct kap_error *err);
void kap_client_free(struct kap_client *c); /* Frees a client. Accepts NULL. */
/* Returns the server's URL without credentials. The client owns it. */
const char *kap_client_get_url(const struct kap_client *c);
/* Sends the bearer token with each request, unless the URL has credentials. The token is not sent to other hosts after
 * a redirect. */
void kap_client_set_token(struct kap_client *c, struct kap_str token);
/* Sends this login with each later request, unless the client has a token or a URL with credentials. */
void kap_client_set_login(struct kap_client *c, const char *name, const char *password);
/* Replaces the random Idempotency-Key that the client sends with all requests that may change something. The error of
 * such a request names the key if its outcome is unknown. Fails unless `key` has 1 to 64 letters, digits and '-'. */
enum kap_status kap_client_set_idempotency_key(struct kap_client *c, const char *key, struct kap_error *err);
/* Sends no further Idempotency-Key. This is for a command that compares with the server and sends only what differs, so
 * that its repetition makes other requests. */
void kap_client_omit_idempotency_key(struct kap_client *c);
/* Sets the time limit of each request. For kap_client_follow() and kap_client_follow_post() it limits only connecting,
 * and for kap_client_download() also the time without data. The default, 0, means no limit. */
void kap_client_set_timeout(struct kap_client *c, int64_t timeout_ns);
/* Sends a request and waits for the response, whose body is appended to `out`. Both `body` and `out` may be NULL.
 * `path` is relative to /kapacitor/v1, as in "/tasks?pattern=a", unless it starts with /kapacitor/ or /api/v2/. The
 * response's X-Kapacitor-Warning headers are printed to standard error, except for validation warnings. It fails for a
 * server of this project that is older than 0.7.0, to which no change is ever sent. */
enum kap_status kap_client_call(struct kap_client *c, const char *method, const char *path, const struct kap_str *body,
                                struct kap_buf *out, struct kap_error *err);
/* Like kap_client_call(), but with JSON bodies. Unless `ret` is NULL, `*ret` is set to the parsed response, which the
 * caller releases with json_decref(), or to NULL if the response is empty. */
enum kap_status kap_client_call_json(struct kap_client *c, const char *method, const char *path, const json_t *body,
                                     json_t **ret, struct kap_error *err);
/* Streams the response of a GET request, which may be endless. Each piece is passed to `fn` as it arrives, until `fn`
 * returns false, the server ends the response, or `for_ns` has passed. A `for_ns` of 0 means no limit. */
enum kap_status kap_client_follow(struct kap_client *c, const char *path, int64_t for_ns,
                                  bool (*fn)(void *ctx, struct kap_str piece), void *ctx, struct kap_error *err);
/* Like kap_client_follow(), but for downloading a file. It may take any time, but fails if nothing arrives for the
 * client's time limit. */
enum kap_status kap_client_download(struct kap_client *c, const char *path, bool (*fn)(void *ctx, struct kap_str piece),
                                    void *ctx, struct kap_error *err);
/* Like kap_client_follow(), but streams the response of a POST request with a JSON body, without a limit on its
 * duration. */
enum kap_status kap_client_follow_post(struct kap_client *c, const char *path, struct kap_str body,
                                       bool (*fn)(void *ctx, struct kap_str piece), void *ctx, struct kap_error *err);
/* Appends `s` percent-encoded, for use as a segment of a path or as the value of a query parameter. */
void kap_client_escape(struct kap_buf *out, const char *s);

#endif
