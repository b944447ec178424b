/* Implements config/http_client.h, the HTTP requests of inputs, on top of net/http/client.h. */
#include "config/http_client.h"

#include "base/containers/buf.h"
#include "base/encoding/json_member.h"
#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "base/network/blocked_addresses.h"
#include "base/text/redact.h"
#include "net/http/client.h"

/* Longest part of a plain-text error response that is quoted in a message. */
#define MAX_REASON_BYTES ((size_t)200)
/* Limit of a response body. */
#define MAX_BODY_BYTES ((size_t)64 << 20)

void kap_input_tls_init(struct kap_input_tls *tls)
{
    const struct kap_str none = KAP_STR("");
    *tls = (struct kap_input_tls){ none, none, none, none, false };
}

/* Makes an HTTPS request verify the server's certificate against `name` instead of the URL's host. libcurl always
 * verifies the URL's host, so `name` is put into the URL, while the connection and the Host header keep the original
 * address. */
static void set_tls_server_name(struct kap_input_request *r, const char *url, const struct kap_str *name)
{
    char *host = NULL, *port = NULL, *scheme = NULL, *new_url = NULL;
    CURLU *u = curl_url();
    if (u && curl_url_set(u, CURLUPART_URL, url, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK && strcmp(scheme, "https") == 0 &&
        curl_url_get(u, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK &&
        curl_url_set(u, CURLUPART_HOST, name->p, 0) == CURLUE_OK &&
        curl_url_get(u, CURLUPART_URL, &new_url, 0) == CURLUE_OK) {
        KAP_AUTO_FREE char *to = kap_asprintf("%s:%s:%s:%s", name->p, port, host, port);
        KAP_AUTO_FREE char *address = kap_asprintf("%s:%s", host, port);
        r->connect_to = curl_slist_append(NULL, to);
        kap_http_url(r->easy, kap_str(new_url));
        curl_easy_setopt(r->easy, CURLOPT_CONNECT_TO, r->connect_to);
        kap_input_request_add_header(r, "Host", kap_str(address));
    }
    curl_free(host);
    curl_free(port);
    curl_free(scheme);
    curl_free(new_url);
    curl_url_cleanup(u);
}

bool kap_input_request_begin(struct kap_input_request *r, const char *url, const struct kap_input_tls *tls)
{
    CURL *h = kap_http_take_handle(NULL);
    *r = (struct kap_input_request){ .easy = h };
    if (!h)
        return false;
    r->url = kap_strdup(url);
    kap_http_url(h, kap_str(url));
    kap_http_follow(h);
    curl_easy_setopt(h, CURLOPT_ACCEPT_ENCODING, "gzip");
    kap_http_set_up(h, (struct kap_http_tls){ .ca_file = tls->ca.n ? tls->ca.p : NULL,
                                              .cert_file = tls->cert.n ? tls->cert.p : NULL,
                                              .key_file = tls->key.n ? tls->key.p : NULL,
                                              .skip_verify = tls->insecure_skip_verify });
    if (tls->server_name.n)
        set_tls_server_name(r, url, &tls->server_name);
    kap_blocked_allow_link_local(h); /* Service discovery gets its credentials from the cloud's metadata service. */
    return true;
}

void kap_input_request_add_header(struct kap_input_request *r, const char *name, struct kap_str value)
{
    if (value.n == 0)
        return;
    KAP_AUTO_FREE char *line = kap_asprintf("%s: %.*s", name, KAP_STR_ARG(value));
    r->headers = kap_http_header(r->headers, line);
    curl_easy_setopt(r->easy, CURLOPT_HTTPHEADER, r->headers);
}

void kap_input_request_set_login(struct kap_input_request *r, struct kap_str username, struct kap_str password)
{
    if (username.n == 0)
        return;
    kap_free(r->username);
    kap_free(r->password);
    r->username = kap_strndup(username.p, username.n);
    r->password = kap_strndup(password.n ? password.p : "", password.n);
    kap_http_set_login(r->easy, username.p, password.p);
}

void kap_input_request_set_body(struct kap_input_request *r, const char *method, struct kap_str body)
{
    r->body = body;
    kap_http_set_body(r->easy, body);
    curl_easy_setopt(r->easy, CURLOPT_CUSTOMREQUEST, method);
}

void kap_input_request_end(struct kap_input_request *r)
{
    kap_http_release_handle(NULL, r->easy);
    curl_slist_free_all(r->headers);
    curl_slist_free_all(r->connect_to);
    kap_free(r->url);
    kap_free(r->username);
    kap_free(r->password);
    *r = (struct kap_input_request){ 0 };
}

/* --- Sending, and reading the response --- */

static enum kap_status read_json(struct kap_str body, json_t **ret, struct kap_error *err)
{
    json_error_t why;
    *ret = kap_json_load_leniently(body, JSON_ALLOW_NUL, &why);
    return *ret ? KAP_OK : kap_fail(err, KAP_EINVAL, "the response is no JSON: %s", why.text);
}

/* Returns the reason that an error response gives, or an empty string. `response` is the parsed body, or NULL if that
 * is not JSON. These forms are recognised:
 * - {"message": ".."}
 * - {"error": {"message": ".."}}, from Google and Azure
 * - {"error": "..", "error_description": ".."}, from OAuth
 * - a single line of plain text that is not HTML */
static struct kap_str find_error_reason(const json_t *response, struct kap_str body)
{
    const struct kap_str reasons[] = { kap_json_get_str(response, "message"),
                                       kap_json_get_str(json_object_get(response, "error"), "message"),
                                       kap_json_get_str(response, "error_description"),
                                       kap_json_get_str(response, "error") };
    for (size_t i = 0; i < KAP_COUNT(reasons); i++)
        if (reasons[i].n)
            return reasons[i];
    const struct kap_str text = kap_str_trim(body);
    const bool is_line = !response && text.n > 0 && text.p[0] != '<' && !memchr(text.p, '\n', text.n);
    return kap_strn(text.p, is_line ? KAP_MIN(text.n, MAX_REASON_BYTES) : 0);
}

/* Converts a response with a status other than 200 to an error. */
static enum kap_status fail_with_status(long status, struct kap_str body, struct kap_error *err)
{
    json_auto_t *response = kap_json_load_leniently(body, 0, NULL);
    const struct kap_str why = find_error_reason(response, body);
    const enum kap_status kind = status == 404   ? KAP_ENOTFOUND
                                 : status == 403 ? KAP_ESTATE
                                 : status == 410 ? KAP_ETIMEOUT
                                                 : KAP_EIO;
    return why.n ? kap_fail(err, kind, "%.*s (HTTP status %ld)", KAP_STR_ARG(why), status)
                 : kap_fail(err, kind, "HTTP status %ld", status);
}

/* Hides the request's credentials in an error response. The token services of the clouds get them in a form. */
static void redact_response(const struct kap_input_request *r, struct kap_buf *response)
{
    static const char *const fields[] = { "client_secret=", "assertion=", "refresh_token=", "WebIdentityToken=" };
    kap_redact_headers(response, r->headers);
    kap_redact_login(response, kap_str(r->username), kap_str(r->password));
    kap_redact_url_login(response, kap_str(r->url));
    for (size_t i = 0; i < KAP_COUNT(fields) && r->body.n; i++) {
        const char *field = memmem(r->body.p, r->body.n, fields[i], strlen(fields[i]));
        if (!field)
            continue;
        const size_t left = r->body.n - (size_t)(field - r->body.p);
        const char *end = memchr(field, '&', left);
        kap_redact_form(response, kap_strn(field, end ? (size_t)(end - field) : left));
    }
}

enum kap_status kap_input_request_send(struct kap_input_request *r, int64_t timeout_ns, const _Atomic bool *cancel,
                                       long *ret_status, struct kap_buf *ret_body, struct kap_error *err)
{
    struct kap_http_call call = { timeout_ns, cancel, ret_body, MAX_BODY_BYTES };
    const bool has_response = kap_http_run_call(r->easy, &call);
    *ret_status = call.status;
    if (*ret_status >= 300)
        redact_response(r, ret_body);
    kap_input_request_end(r);
    return has_response ? KAP_OK : kap_fail(err, KAP_EIO, "%s", call.error);
}

enum kap_status kap_input_request_send_json(struct kap_input_request *r, int64_t timeout_ns, const _Atomic bool *cancel,
                                            json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    long status;
    KAP_TRY(kap_input_request_send(r, timeout_ns, cancel, &status, &body, err));
    return status == 200 ? read_json(kap_buf_str(&body), ret, err) : fail_with_status(status, kap_buf_str(&body), err);
}
