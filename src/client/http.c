/* Implements the HTTP client of the command-line programs, which http.h describes. All requests of a client reuse one
 * libcurl easy handle. Options stay set on the handle between requests, so each request sets or resets those that it
 * depends on. */
#include "client/http.h"

#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/network/http.h"
#include "base/network/url.h"
#include "base/numbers/uuid.h"
#include "base/time/duration.h"

#include <curl/curl.h>
#include <strings.h>
#include <unistd.h>

#define MAX_RESPONSE_BYTES ((size_t)256 << 20)
/* The oldest release of this project whose servers the client talks to. */
#define OLDEST_RELEASE "0.7.0"

struct kap_client {
    CURL *curl;
    char *base, *query; /* The server's URL up to its query, and the query including the '?', or "" if there is none. */
    char *public_url;   /* The base URL without credentials, for error messages. */
    long timeout_ms;    /* Time limit of a request, or 0 for none. */
    char release[16];   /* The server's release, such as "0.7.0", if a response has named one of ours. */
    bool has_token;     /* The requests have a bearer token. */
    bool has_response;  /* The server has responded to a request that is not streamed. */
    char key[65];       /* The common start of each request's Idempotency-Key, or "" if none is sent. */
    json_t *key_uses;   /* An object with the number of requests so far for each method and path. */
};

/* Returns an allocated copy of the URL without trailing slashes and without a trailing /kapacitor/v1. Each request adds
 * that prefix itself, but users copy it from the API's documentation. */
static char *make_base_url(struct kap_str url)
{
    const size_t prefix_len = strlen(KAP_HTTP_BASE);
    for (int i = 0; i < 2; i++) {
        while (url.n && url.p[url.n - 1] == '/')
            url.n--;
        if (url.n > prefix_len && memcmp(url.p + url.n - prefix_len, KAP_HTTP_BASE, prefix_len) == 0)
            url.n -= prefix_len;
    }
    return kap_strndup(url.p, url.n);
}

/* Appends the URL with its user and password percent-encoded. Users paste passwords unencoded, even with characters
 * such as '/' that would end the login. */
static void encode_login(const char *text, struct kap_buf *out)
{
    const struct kap_url url = kap_url_split_leniently(kap_str(text));
    const struct kap_str login = kap_strn(url.login.p, url.login.n ? url.login.n - 1 : 0);
    kap_buf_addn(out, text, (size_t)(login.p - text));
    kap_percent_encode(out, login, KAP_URL_UNRESERVED ":", KAP_PERCENT_KEEP_ESCAPES);
    kap_buf_adds(out, login.p + login.n);
}

enum kap_status kap_client_new(const char *url, bool skip_verify, struct kap_client **ret, struct kap_error *err)
{
    url += strspn(url, " \t\r\n"); /* A URL that was read from a file, such as a secret, may begin with white space. */
    KAP_AUTO_BUF struct kap_buf public_url = { 0 }, encoded = { 0 };
    kap_url_add_public(&public_url, kap_str(url));
    if (!kap_url_is_http(kap_str(url)))
        return kap_fail(err, KAP_EINVAL, "invalid URL \"%.*s\": it must be http://host:port or https://host:port",
                        KAP_STR_ARG(kap_buf_str(&public_url)));
    encode_login(url, &encoded);
    url = encoded.p;
    struct kap_client *c = KAP_NEW(struct kap_client);
    c->public_url = make_base_url(kap_str_trim(kap_buf_str(&public_url)));
    const size_t n = strcspn(url, "?");
    const struct kap_str query = kap_str_trim(kap_str(url + n));
    c->query = kap_strndup(query.p, query.n);
    c->base = make_base_url(kap_str_trim(kap_strn(url, n)));
    kap_uuid_new(c->key);
    c->key_uses = json_object();
    c->curl = curl_easy_init();
    if (c->curl == NULL) {
        kap_client_free(c);
        return kap_fail(err, KAP_EINTERNAL, "cannot start an HTTP client");
    }
    kap_http_set_up(c->curl, (struct kap_http_tls){ .skip_verify = skip_verify });
    curl_easy_setopt(c->curl, CURLOPT_PATH_AS_IS, 1L); /* Keep ".." in paths, because a topic may have that name. */
    *ret = c;
    return KAP_OK;
}

const char *kap_client_get_url(const struct kap_client *c)
{
    return c->public_url;
}

static bool has_login_in_url(const struct kap_client *c)
{
    return kap_url_split(kap_str(c->base)).login.n || strstr(c->query, "?u=") || strstr(c->query, "&u=");
}

void kap_client_set_token(struct kap_client *c, struct kap_str token)
{
    if (!token.n || has_login_in_url(c))
        return;
    c->has_token = true;
    KAP_AUTO_FREE char *text = kap_strndup(token.p, token.n);
    curl_easy_setopt(c->curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl_easy_setopt(c->curl, CURLOPT_XOAUTH2_BEARER, text);
}

void kap_client_set_login(struct kap_client *c, const char *name, const char *password)
{
    if (c->has_token || has_login_in_url(c))
        return;
    curl_easy_setopt(c->curl, CURLOPT_USERNAME, name);
    curl_easy_setopt(c->curl, CURLOPT_PASSWORD, password);
}

enum kap_status kap_client_set_idempotency_key(struct kap_client *c, const char *key, struct kap_error *err)
{
    const size_t n = strspn(key, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-");
    if (n == 0 || key[n] || n >= sizeof c->key)
        return kap_fail(err, KAP_EINVAL, "-idempotency-key must have 1 to 64 letters, digits and '-'");
    memcpy(c->key, key, n + 1);
    return KAP_OK;
}

void kap_client_omit_idempotency_key(struct kap_client *c)
{
    c->key[0] = '\0';
}

/* Appends the header Idempotency-Key. The server allows one request for each key, but a command may make several. So
 * the key also names the request's method and path, and its number among those. The query and the body are left out:
 * they may depend on the present state, and the server must then refuse the repetition of the command. */
static struct curl_slist *add_key_header(struct kap_client *c, const char *method, const char *path,
                                         struct curl_slist *headers)
{
    KAP_AUTO_FREE char *action = kap_asprintf("%s %.*s", method, (int)strcspn(path, "?"), path);
    KAP_AUTO_FREE char *hash = kap_asprintf("%016llx", (unsigned long long)kap_str_hash(kap_str(action)));
    const json_int_t number = json_integer_value(json_object_get(c->key_uses, hash)) + 1;
    json_object_set_new(c->key_uses, hash, json_integer(number));
    KAP_AUTO_FREE char *header = kap_asprintf("Idempotency-Key: %s-%s-%lld", c->key, hash, (long long)number);
    return curl_slist_append(headers, header);
}

void kap_client_set_timeout(struct kap_client *c, int64_t timeout_ns)
{
    c->timeout_ms = timeout_ns > 0 ? (long)KAP_MIN(KAP_MAX(timeout_ns / KAP_MS, 1), INT32_MAX) : 0;
    curl_easy_setopt(c->curl, CURLOPT_CONNECTTIMEOUT_MS, c->timeout_ms);
}

void kap_client_free(struct kap_client *c)
{
    if (c == NULL)
        return;
    if (c->curl)
        curl_easy_cleanup(c->curl);
    json_decref(c->key_uses);
    kap_free(c->base);
    kap_free(c->public_url);
    kap_free(c->query);
    kap_free(c);
}

void kap_client_escape(struct kap_buf *out, const char *s)
{
    kap_url_escape_part(out, kap_str(s));
}

/* libcurl's write callback, which appends to the buffer `ctx`. It aborts the transfer if the buffer exceeds its
 * limit. */
static size_t receive_body(char *p, size_t size, size_t n, void *ctx)
{
    struct kap_buf *b = ctx;
    kap_buf_addn(b, p, size * n);
    return b->failed ? 0 : size * n;
}

static bool uses_https(const struct kap_client *c)
{
    return kap_str_is_nocase(kap_url_split(kap_str(c->base)).scheme, "https");
}

/* Returns the advice that ends the message about a failed transfer, or "". */
static const char *choose_advice(const struct kap_client *c, CURLcode code, const char *reason)
{
    const char *authority = getenv("SSL_CERT_FILE");
    if (!uses_https(c) && (code == CURLE_GOT_NOTHING || code == CURLE_RECV_ERROR))
        return "; if it uses HTTPS, set KAPACITOR_URL or -url to https://HOST:PORT";
    if (code != CURLE_PEER_FAILED_VERIFICATION || !(strstr(reason, "issuer") || strstr(reason, "signed")))
        return "";
    if (authority && *authority && access(authority, R_OK) != 0)
        return "; the file that SSL_CERT_FILE names cannot be read";
    return "; set SSL_CERT_FILE to the file of its certificate authority, such as ca.pem";
}

static enum kap_status report_unreachable(const struct kap_client *c, CURLcode code, const char *curl_error,
                                          struct kap_error *err)
{
    const char *reason = *curl_error ? curl_error : curl_easy_strerror(code);
    return kap_fail(err, KAP_ETIMEOUT, "cannot reach the server at %s: %s%s", c->public_url, reason,
                    choose_advice(c, code, reason));
}

static bool is_server_older(const struct kap_client *c)
{
    return c->release[0] && strverscmp(c->release, KAP_VERSION) < 0;
}

/* Converts an error response to a status and a message. The message is the "error" of a JSON body, or else the body's
 * readable text. */
static enum kap_status report_error_response(const struct kap_client *c, long status, const struct kap_buf *response,
                                             struct kap_error *err)
{
    const enum kap_status st = status == 404 ? KAP_ENOTFOUND : status == 400 ? KAP_EINVAL : KAP_EIO;
    json_t *json = json_loadb(response->n ? response->p : "", response->n, 0, NULL);
    const char *text = json_string_value(json_object_get(json, "error"));
    if (text && status == 401 && strcmp(text, "unable to parse authentication credentials") == 0)
        kap_fail(err, st,
                 "the server requires a login: set KAPACITOR_TOKEN, or set KAPACITOR_URL or -url to "
                 "%s://USER:PASSWORD@HOST:PORT (%s)",
                 uses_https(c) ? "https" : "http", text);
    else if (text && status == 401 && strcmp(text, "authorization failed") == 0)
        kap_fail(err, st,
                 "%s: the user or the password is wrong. An admin can set a new one with `kapacitor user change`. For "
                 "a lost password of the admin, run `kapacitord reset-admin NAME` on the server",
                 text);
    else if (text && status == 401 && strstr(text, "invalid number of segments"))
        kap_fail(err, st,
                 "%s: a token begins with kap_, and a password goes into the URL, as %s://USER:PASSWORD@HOST:PORT",
                 text, uses_https(c) ? "https" : "http");
    else if (text && (status == 400 || status == 405 || strcmp(text, "Not Found") == 0) && is_server_older(c))
        kap_fail(err, st, "%s (the server runs %s, and may lack what this client of " KAP_VERSION " asks for)", text,
                 c->release);
    else if (text)
        kap_fail(err, st, "%s", text);
    else if (response->n > 0)
        kap_fail(err, st, "%.*s", KAP_STR_ARG(kap_http_error_text(kap_buf_str(response))));
    else
        kap_fail(err, st, "the server answered with status %ld", status);
    json_decref(json);
    return st;
}

/* Appends the URL of a request: the base URL, the API's prefix unless `path` has one, `path`, and the query of the
 * server's URL. */
static void build_url(const struct kap_client *c, const char *path, struct kap_buf *url)
{
    const bool has_prefix = kap_str_has_prefix(kap_str(path), KAP_STR("/kapacitor/")) ||
                            kap_str_has_prefix(kap_str(path), KAP_STR("/api/v2/"));
    kap_buf_addf(url, "%s%s%s", c->base, has_prefix ? "" : KAP_HTTP_BASE, path);
    if (c->query[0] && c->query[1])
        kap_buf_addf(url, "%c%s", strchr(path, '?') ? '&' : '?', c->query + 1);
}

/* The state of a streaming request. */
struct response_stream {
    struct kap_client *client;
    /* The caller's callback for each piece of the body, and its context. */
    bool (*fn)(void *ctx, struct kap_str piece);
    void *ctx;
    /* The response's body if its status is an error. */
    struct kap_buf error_body;
    /* The callback has returned false, so the aborted transfer is not a failure. */
    bool is_stopped;
};

/* libcurl's write callback for streaming. It passes the data to the caller's callback, or collects it if the status is
 * an error. */
static size_t receive_piece(char *p, size_t size, size_t n, void *ctx)
{
    struct response_stream *f = ctx;
    long status = 0;
    curl_easy_getinfo(f->client->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status < 200 || status > 299)
        kap_buf_addn(&f->error_body, p, size * n);
    else
        f->is_stopped = !f->fn(f->ctx, kap_strn(p, size * n));
    return f->is_stopped ? 0 : size * n;
}

/* Makes the next request a POST of `body`, or a GET if `body` is NULL. */
static void set_method(const struct kap_client *c, const struct kap_str *body, const struct curl_slist *headers)
{
    curl_easy_setopt(c->curl, CURLOPT_CUSTOMREQUEST, NULL); /* Clear the method of an earlier request. */
    curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(c->curl, body ? CURLOPT_POST : CURLOPT_HTTPGET, 1L);
    if (body) {
        curl_easy_setopt(c->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body->n);
        curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, body->p);
    }
}

/* Sends a request, and passes the response's body to `fn` piece by piece. The request is a POST of `body`, or a GET if
 * that is NULL. Reaching the time limit `for_ns` is not a failure. */
static enum kap_status stream_response(struct kap_client *c, const char *path, const struct kap_str *body,
                                       int64_t for_ns, bool (*fn)(void *ctx, struct kap_str piece), void *ctx,
                                       struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    struct response_stream f = { .client = c, .fn = fn, .ctx = ctx, .error_body = { .max = 65536 } };
    char curl_error[CURL_ERROR_SIZE] = "";
    build_url(c, path, &url);
    kap_http_url(c->curl, kap_buf_str(&url));
    struct curl_slist *headers = body ? curl_slist_append(NULL, "Content-Type: application/json") : NULL;
    set_method(c, body, headers);
    kap_http_follow(c->curl);
    curl_easy_setopt(c->curl, CURLOPT_USERAGENT, "KapacitorClient");
    curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, receive_piece);
    curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, &f);
    curl_easy_setopt(c->curl, CURLOPT_ERRORBUFFER, curl_error);
    curl_easy_setopt(c->curl, CURLOPT_TIMEOUT_MS, (long)(for_ns / 1000000));
    CURLcode code = curl_easy_perform(c->curl);
    curl_easy_setopt(c->curl, CURLOPT_TIMEOUT_MS, 0L);
    curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, NULL);
    curl_slist_free_all(headers);
    if (code == CURLE_OPERATION_TIMEDOUT && for_ns > 0)
        code = CURLE_OK;
    long status = 0;
    curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status);
    enum kap_status st = KAP_OK;
    if (code != CURLE_OK && !f.is_stopped)
        st = report_unreachable(c, code, curl_error, err);
    else if (!f.is_stopped && (status < 200 || status > 299))
        st = report_error_response(c, status, &f.error_body, err);
    kap_buf_done(&f.error_body);
    return st;
}

enum kap_status kap_client_follow(struct kap_client *c, const char *path, int64_t for_ns,
                                  bool (*fn)(void *ctx, struct kap_str piece), void *ctx, struct kap_error *err)
{
    return stream_response(c, path, NULL, for_ns, fn, ctx, err);
}

enum kap_status kap_client_download(struct kap_client *c, const char *path, bool (*fn)(void *ctx, struct kap_str piece),
                                    void *ctx, struct kap_error *err)
{
    curl_easy_setopt(c->curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    curl_easy_setopt(c->curl, CURLOPT_LOW_SPEED_TIME, (c->timeout_ms + 999) / 1000);
    const enum kap_status st = stream_response(c, path, NULL, 0, fn, ctx, err);
    curl_easy_setopt(c->curl, CURLOPT_LOW_SPEED_TIME, 0L);
    return st;
}

enum kap_status kap_client_follow_post(struct kap_client *c, const char *path, struct kap_str body,
                                       bool (*fn)(void *ctx, struct kap_str piece), void *ctx, struct kap_error *err)
{
    return stream_response(c, path, &body, 0, fn, ctx, err);
}

/* libcurl's header callback, which prints the server's X-Kapacitor-Warning headers to standard error, and records its
 * release in the client `ctx`. */
static size_t receive_header(char *p, size_t size, size_t n, void *ctx)
{
    static const char name[] = "X-Kapacitor-Warning:";
    const struct kap_str line = kap_strn(p, size * n);
    static const char version[] = "X-Kapacitor-Version: 1.5.7-c";
    struct kap_client *c = ctx;
    if (line.n > sizeof version && strncasecmp(line.p, version, sizeof version - 1) == 0)
        snprintf(c->release, sizeof c->release, "%.*s",
                 KAP_STR_ARG(kap_str_trim(kap_strn(line.p + sizeof version - 1, line.n - sizeof version + 1))));
    if (kap_str_has_prefix(line, KAP_STR("X-Kapacitor-Warning: validation: ")))
        /* Skip validation warnings. Commands request them later, once all their definitions are stored. */
        return line.n;
    if (line.n > sizeof name && strncasecmp(line.p, name, sizeof name - 1) == 0)
        fprintf(stderr, "Warning: %.*s\n",
                KAP_STR_ARG(kap_str_trim(kap_strn(line.p + sizeof name - 1, line.n - sizeof name + 1))));
    return line.n;
}

static enum kap_status report_timeout(const struct kap_client *c, struct kap_error *err)
{
    return kap_fail(err, KAP_ETIMEOUT,
                    "no response from the server at %s within %gs; -timeout or KAPACITOR_TIMEOUT sets this limit",
                    c->public_url, (double)c->timeout_ms / 1000);
}

/* Adds to the error of a request that the server may have carried it out, and how to repeat it. */
static enum kap_status report_unknown_outcome(const struct kap_client *c, struct kap_error *err)
{
    if (!c->key[0])
        return kap_wrap(err, "the outcome is unknown; repeat the command on any member");
    return kap_wrap(err, "the outcome is unknown; repeat the command with -idempotency-key %s on any member", c->key);
}

static enum kap_status check_release(const struct kap_client *c, struct kap_error *err)
{
    if (c->release[0] && strverscmp(c->release, OLDEST_RELEASE) < 0)
        return kap_fail(err, KAP_EIO,
                        "the server runs %s, and this client needs " OLDEST_RELEASE
                        " or later: use the client of that release, or upgrade the server",
                        c->release);
    return KAP_OK;
}

/* Does the work of kap_client_call(). */
static enum kap_status send_request(struct kap_client *c, const char *method, const char *path,
                                    const struct kap_str *body, struct kap_buf *out, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 };
    KAP_AUTO_BUF struct kap_buf response = { .max = MAX_RESPONSE_BYTES };
    char curl_error[CURL_ERROR_SIZE] = "";
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
    headers = curl_slist_append(headers, "X-Kapacitor-Validation: skip"); /* See receive_header(). */
    const bool may_change = strcmp(method, "GET") != 0;
    if (may_change && c->key[0])
        headers = add_key_header(c, method, path, headers);
    build_url(c, path, &url);
    kap_http_url(c->curl, kap_buf_str(&url));
    curl_easy_setopt(c->curl, CURLOPT_CUSTOMREQUEST, method);
    curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, headers);
    kap_http_follow(c->curl);
    curl_easy_setopt(c->curl, CURLOPT_USERAGENT, "KapacitorClient");
    curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, receive_body);
    curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, &response);
    curl_easy_setopt(c->curl, CURLOPT_HEADERFUNCTION, receive_header);
    curl_easy_setopt(c->curl, CURLOPT_HEADERDATA, c);
    curl_easy_setopt(c->curl, CURLOPT_ERRORBUFFER, curl_error);
    curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, body ? body->p : NULL);
    curl_easy_setopt(c->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)(body ? body->n : 0));
    if (body == NULL)
        curl_easy_setopt(c->curl, CURLOPT_HTTPGET, 1L);
    curl_easy_setopt(c->curl, CURLOPT_TIMEOUT_MS, c->timeout_ms);
    const CURLcode code = curl_easy_perform(c->curl);
    curl_slist_free_all(headers);
    if (code != CURLE_OK) {
        long sent_bytes = 0;
        curl_easy_getinfo(c->curl, CURLINFO_REQUEST_SIZE, &sent_bytes);
        const enum kap_status st = code == CURLE_OPERATION_TIMEDOUT && c->timeout_ms
                                       ? report_timeout(c, err)
                                       : report_unreachable(c, code, curl_error, err);
        return may_change && sent_bytes > 0 && err ? report_unknown_outcome(c, err) : st;
    }
    c->has_response = true;
    KAP_TRY(check_release(c, err));
    long status = 0;
    curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status < 200 || status > 299) {
        const enum kap_status st = report_error_response(c, status, &response, err);
        /* A proxy responds like this when it has lost the server. */
        const bool is_lost = (status == 502 || status == 504) &&
                             !kap_str_has_prefix(kap_buf_str(&response), KAP_STR("{"));
        return may_change && is_lost && err ? report_unknown_outcome(c, err) : st;
    }
    if (out)
        kap_buf_add(out, kap_buf_str(&response));
    return KAP_OK;
}

/* A server that is too old would ignore unknown members of a request's body, and so carry out a dry run. Unless the
 * release is known, a ping asks for it. Any response names it. An error status is ignored, because a
 * server without users refuses the ping, and yet lets its first admin be created. */
static enum kap_status check_release_before_change(struct kap_client *c, struct kap_error *err)
{
    if (!c->has_response && send_request(c, "GET", "/ping", NULL, NULL, err) == KAP_ETIMEOUT)
        return KAP_ETIMEOUT;
    return check_release(c, err);
}

enum kap_status kap_client_call(struct kap_client *c, const char *method, const char *path, const struct kap_str *body,
                                struct kap_buf *out, struct kap_error *err)
{
    if (strcmp(method, "GET") != 0)
        KAP_TRY(check_release_before_change(c, err));
    return send_request(c, method, path, body, out, err);
}

enum kap_status kap_client_call_json(struct kap_client *c, const char *method, const char *path, const json_t *body,
                                     json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf response = { 0 };
    char *text = body ? json_dumps(body, JSON_COMPACT | JSON_ENCODE_ANY) : NULL;
    const struct kap_str sent = kap_str(text);
    const enum kap_status st = kap_client_call(c, method, path, text ? &sent : NULL, &response, err);
    free(text);
    if (st != KAP_OK || ret == NULL)
        return st;
    json_error_t why;
    json_t *json = response.n ? json_loadb(response.p, response.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, &why) : NULL;
    if (response.n && json == NULL)
        return kap_fail(err, KAP_EIO, "the response of %s is no JSON: %s (is it a Kapacitor server?)", c->public_url,
                        why.text);
    *ret = json;
    return KAP_OK;
}
