/* Functions for all HTTP requests of this program: the set-up of a client, URLs, proxies, and headers of one line each.
 * Ownership: libcurl copies its arguments. Threads: none of its own; the environment must not change meanwhile. */
#ifndef KAP_BASE_HTTP_H
#define KAP_BASE_HTTP_H

#include "base/str.h"
#include "base/version.h"

#include <curl/curl.h>

#define KAP_USER_AGENT "kapacitor/" KAP_VERSION

/* Sets the request's URL, and the proxy that the environment names for it. As in Go programs, HTTP_PROXY counts in capital
 * letters too, and this machine's own addresses are asked directly, whatever no_proxy says.
 * Bytes that a URL cannot hold are written as %20, as if a browser's address line had them. */
void kap_http_url(CURL *h, struct kap_str url);
/* The request takes this proxy and no other, for every address; "": it takes none. After kap_http_url(). */
void kap_http_proxy(CURL *h, const char *proxy);
/* The paths of PEM files; NULL and "" mean none. */
struct kap_http_tls {
    const char *ca_file;              /* see base/cert_authorities.h */
    const char *cert_file, *key_file; /* of this client */
    bool skip_verify;
};
/* What every client of this program has: only HTTP/1.1, a User-Agent, no signals, no wait for the resolver beyond the time limit, and
 * TLS as given. Once for a handle, and after curl_easy_reset(); options that differ are set afterwards. */
void kap_http_set_up(CURL *h, struct kap_http_tls tls);
/* For requests that another member can make instead. They fail when packets stay unacknowledged for 5 s, also on a reused connection, and
 * when a connection takes 12 s with its name lookup. */
void kap_http_limit_silence(CURL *h);
/* Afterwards. The kernel also counts the time for which a server does not read. So a body that may exceed its buffer gets a connection
 * of its own, with only the second limit. */
void kap_http_allow_slow_reader(CURL *h, size_t body_bytes);
/* For requests of a multi handle. After a time-out on a reused connection, no request takes one that has been idle as long. */
void kap_http_note_result(CURL *h, CURLcode code);
/* Follows redirects, as Go programs do; a POST remains a POST, with its body. */
void kap_http_follow(CURL *h);
/* As curl_easy_perform(). CURLE_ABORTED_BY_CALLBACK within a second when *cancel becomes true (`cancel` may be NULL), and
 * when the stop of the server is overdue (base/stopping.h). */
CURLcode kap_http_perform(CURL *h, const _Atomic bool *cancel);
/* Is it a web page, such as a login form or the error page of a proxy? Then the service itself did not answer. */
bool kap_http_is_page(struct kap_str body);
/* The readable text of an answer: a page's title, else its text. */
struct kap_str kap_http_error_text(struct kap_str body);
/* Adds "Name: value". White space around the value is no part of it: secrets from files and texts from YAML blocks end
 * with a line end. One inside would begin another header, so it becomes a space. */
struct curl_slist *kap_http_header(struct curl_slist *list, const char *line);

#endif
