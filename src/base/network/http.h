/* Common settings and helpers for all outgoing HTTP requests, which are made with libcurl: client setup, URLs, proxies,
 * timeouts and headers. They make the requests behave like those of Go programs such as Kapacitor 1.5.7.
 *
 * `h` is the caller's libcurl handle, and libcurl copies all strings that are set on it. Any thread may call these
 * functions, provided that the environment variables do not change meanwhile. */
#ifndef KAP_BASE_HTTP_H
#define KAP_BASE_HTTP_H

#include "base/text/str.h"
#include "base/version.h"

#include <curl/curl.h>

#define KAP_USER_AGENT "kapacitor/" KAP_VERSION

/* Sets the URL of the request, and the proxy that the environment specifies for it. As in Go programs, HTTP_PROXY also
 * counts in upper case, and loopback addresses never use a proxy, whatever no_proxy says. Bytes that are not allowed in
 * a URL are percent-encoded, as in a browser's address bar. Unless the scheme is smtp or smtps, this also makes the
 * request respect the blocked addresses (base/network/blocked_addresses.h). */
void kap_http_url(CURL *h, struct kap_str url);
/* Makes the request use this proxy for every address, regardless of the environment. "" means no proxy. Call it after
 * kap_http_url(). */
void kap_http_proxy(CURL *h, const char *proxy);
/* The TLS settings of a client. The strings are paths of PEM files, and NULL or "" means that there is no such file. */
struct kap_http_tls {
    /* The certificate authorities to trust in place of the system's (base/network/cert_authorities.h). */
    const char *ca_file;
    /* The client's own certificate and private key. */
    const char *cert_file, *key_file;
    /* The server's certificate and host name are not verified. */
    bool skip_verify;
};
/* Applies the settings that all clients share: HTTP/1.1 only, the User-Agent, no signals, no waiting for the resolver
 * beyond the timeout, and the given TLS settings. Call it once for a new handle and after each curl_easy_reset(),
 * before setting any options that differ. */
void kap_http_set_up(CURL *h, struct kap_http_tls tls);
/* Makes a request fail early on a dead network. This is for requests that another member of the cluster can make
 * instead. The request fails when TCP packets stay unacknowledged for 5 s, also on a reused connection, or when
 * connecting takes 12 s including the name lookup. */
void kap_http_limit_silence(CURL *h);
/* Lifts the 5 s limit of kap_http_limit_silence() for a large body; call it after that function. The kernel also counts
 * the time in which a server does not read. So a body that may exceed the server's receive buffer gets a connection of
 * its own, with only the limit for connecting. */
void kap_http_allow_slow_reader(CURL *h, size_t body_bytes);
/* Returns a libcurl multi handle that does not wait for hanging lookups. Free it with curl_multi_cleanup(). */
CURLM *kap_http_new_multi(void);
/* Records the result of a request that ran in a libcurl multi handle; kap_http_perform() does this itself. After a
 * timeout on a reused connection, later requests avoid all connections that have been idle since then, because those
 * are probably dead too. */
void kap_http_note_result(CURL *h, CURLcode code);
/* Makes the request follow up to 10 redirects, as Go programs do. After a 301 or 302, a POST remains a POST and keeps
 * its body. */
void kap_http_follow(CURL *h);
/* Performs the request like curl_easy_perform(), and blocks until it ends, so it must not be called on the main
 * thread's event loop. Returns CURLE_ABORTED_BY_CALLBACK within a second when *cancel becomes true, or when the
 * server's shutdown has exceeded its time limit (base/daemon/stopping.h). `cancel` may be NULL. */
CURLcode kap_http_perform(CURL *h, const _Atomic bool *cancel);
/* Returns whether a response body is an HTML page, such as a login form or the error page of a proxy. Such a response
 * did not come from the service itself. */
bool kap_http_is_page(struct kap_str body);
/* Returns the part of a response body that suits an error message: the title of an HTML page, or else the whole trimmed
 * body. The result points into `body`. */
struct kap_str kap_http_error_text(struct kap_str body);
/* Appends the header line "Name: value" to a libcurl list, and returns the list. White space around the value is
 * removed, because secrets from files and texts from YAML blocks end with a line break. A line break within the value
 * would start another header, so control characters become spaces. */
struct curl_slist *kap_http_header(struct curl_slist *list, const char *line);

#endif
