/* What requests of inputs over HTTP share: TLS as the configuration has it, and answers in JSON.
 * Ownership: options are borrowed until the request is over. Threads: a request belongs to one at a time. */
#ifndef KAP_CONFIG_HTTP_CLIENT_H
#define KAP_CONFIG_HTTP_CLIENT_H

#include "base/buf.h"
#include "config/config.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stdatomic.h>

struct kap_input_tls {
    struct kap_str ca, cert, key; /* PEM files; "": the system's, none */
    struct kap_str server_name;   /* that the certificate must be for; "": the URL's host */
    bool insecure_skip_verify;
};
void kap_input_tls_init(struct kap_input_tls *tls);

/* For a configuration with a member `tls`. */
#define KAP_INPUT_TLS_PROPS(type) \
    KAP_PROP_PATH(STRING, type, tls.ca, "ssl-ca", "PEM file of the certificate authorities to trust."), \
        KAP_PROP_PATH(STRING, type, tls.cert, "ssl-cert", "PEM file of the client certificate."), \
        KAP_PROP_PATH(STRING, type, tls.key, "ssl-key", "PEM file of the private key of that certificate."), \
        KAP_PROP_AT(STRING, type, tls.server_name, NULL, "ssl-server-name", \
                    "Host name in the certificate, if it differs from the address."), \
        KAP_PROP_AT(BOOL, type, tls.insecure_skip_verify, NULL, "insecure-skip-verify", \
                    "Do not verify the certificate of the server.")

struct kap_input_request {
    CURL *easy; /* NULL: there is none */
    struct curl_slist *headers, *connect_to;
};
/* False: the HTTP client could not be set up. */
bool kap_input_request_begin(struct kap_input_request *r, const char *url, const struct kap_input_tls *tls);
/* "NAME: VALUE"; nothing for a value "". All of them before the request is sent. */
void kap_input_request_add_header(struct kap_input_request *r, const char *name, struct kap_str value);
void kap_input_request_set_login(struct kap_input_request *r, struct kap_str username, struct kap_str password);
void kap_input_request_end(struct kap_input_request *r);

/* What it sends with it; GET with nothing unless called. Borrowed until the request is over. */
void kap_input_request_set_body(struct kap_input_request *r, const char *method, struct kap_str body);

/* Sends it and waits for the answer, at most timeout_ns or until `cancel` (NULL: never). Ends the request. */
enum kap_status kap_input_request_send(struct kap_input_request *r, int64_t timeout_ns, const _Atomic bool *cancel,
                                       long *ret_status, struct kap_buf *ret_body, struct kap_error *err);
/* The same for an answer in JSON, which is owned. KAP_EIO: its status is not 200, KAP_ENOTFOUND: it is 404,
 * KAP_ESTATE: 403, KAP_ETIMEOUT: 410, what was asked for has expired; with the reason that the answer gives. */
enum kap_status kap_input_request_send_json(struct kap_input_request *r, int64_t timeout_ns, const _Atomic bool *cancel,
                                            json_t **ret, struct kap_error *err);

#endif
