/* A thin wrapper around libcurl for the HTTP requests of inputs (scrapers, service discovery) and similar clients. It
 * applies the TLS keys of their configuration sections, and reads JSON responses.
 *
 * A request is started by kap_input_request_begin(), and is then either sent by one of the blocking functions below, or
 * added to the caller's own curl multi handle. All arguments are borrowed until the request ends. Only one thread at a
 * time may use a request. */
#ifndef KAP_CONFIG_HTTP_CLIENT_H
#define KAP_CONFIG_HTTP_CLIENT_H

#include "base/containers/buf.h"
#include "config/config.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stdatomic.h>

/* The TLS settings of a client. */
struct kap_input_tls {
    /* Paths of PEM files. An empty `ca` selects the system's CAs; with an empty `cert` and `key`, no client certificate
     * is sent. */
    struct kap_str ca, cert, key;
    /* Host name that the server's certificate must have. If empty, it is the URL's host. */
    struct kap_str server_name;
    bool insecure_skip_verify;
};

/* Sets the defaults: empty strings, and verification of the server. */
void kap_input_tls_init(struct kap_input_tls *tls);

/* The properties of the TLS keys, for a configuration section whose struct `type` has a struct kap_input_tls named
 * `tls`. */
#define KAP_INPUT_TLS_PROPS(type) \
    KAP_PROP_PATH(STRING, type, tls.ca, "ssl-ca", "PEM file of the certificate authorities to trust."), \
        KAP_PROP_PATH(STRING, type, tls.cert, "ssl-cert", "PEM file of the client certificate."), \
        KAP_PROP_PATH(STRING, type, tls.key, "ssl-key", "PEM file of the private key of that certificate."), \
        KAP_PROP_AT(STRING, type, tls.server_name, NULL, "ssl-server-name", \
                    "Host name in the certificate, if it differs from the address."), \
        KAP_PROP_AT(BOOL, type, tls.insecure_skip_verify, NULL, "insecure-skip-verify", \
                    "Do not verify the certificate of the server.")

struct kap_input_request {
    /* The libcurl handle, or NULL if no request is in progress. */
    CURL *easy;
    /* The lists for CURLOPT_HTTPHEADER and CURLOPT_CONNECT_TO, which the request owns. */
    struct curl_slist *headers, *connect_to;
    /* Owned copies of the URL and the login, or NULL. They serve to hide credentials that an error response quotes. */
    char *url, *username, *password;
    /* The borrowed body of the request, for the same purpose. */
    struct kap_str body;
};
/* Prepares a GET request that follows redirects. Returns false if libcurl cannot create a handle. */
bool kap_input_request_begin(struct kap_input_request *r, const char *url, const struct kap_input_tls *tls);
/* Adds the header "NAME: VALUE", unless the value is empty. Must be called before the request is sent. */
void kap_input_request_add_header(struct kap_input_request *r, const char *name, struct kap_str value);
/* Sets the credentials for basic authentication, unless `username` is empty. */
void kap_input_request_set_login(struct kap_input_request *r, struct kap_str username, struct kap_str password);
/* Frees the resources of the request. It may be called again, or on a zeroed request. */
void kap_input_request_end(struct kap_input_request *r);

/* Sets the method and the body, which is not copied. Without this call the request is a GET. */
void kap_input_request_set_body(struct kap_input_request *r, const char *method, struct kap_str body);

/* Sends the request, waits for the response, and ends the request. Fails after `timeout_ns`, or when *cancel becomes
 * true; `cancel` may be NULL. Any HTTP status counts as success, and is stored in *ret_status. */
enum kap_status kap_input_request_send(struct kap_input_request *r, int64_t timeout_ns, const _Atomic bool *cancel,
                                       long *ret_status, struct kap_buf *ret_body, struct kap_error *err);
/* Like kap_input_request_send(), but expects the status 200 and a JSON body. The caller owns *ret. For another status,
 * the error has the server's reason, and the result is KAP_ENOTFOUND for 404, KAP_ESTATE for 403, KAP_ETIMEOUT for 410
 * (the resource has expired), and otherwise KAP_EIO. */
enum kap_status kap_input_request_send_json(struct kap_input_request *r, int64_t timeout_ns, const _Atomic bool *cancel,
                                            json_t **ret, struct kap_error *err);

#endif
