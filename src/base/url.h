/* The parser of URLs that users type into the configuration and into definitions. It reads a URL to its last character
 * or refuses it. Ownership: the parts point into the text. Threads: pure functions. */
#ifndef KAP_BASE_URL_H
#define KAP_BASE_URL_H

#include "base/error.h"
#include "base/str.h"

#define KAP_HTTP_BASE "/kapacitor/v1" /* Each path of the server's own API begins with it. */

struct kap_url {
    struct kap_str scheme; /* in the letter case of the text */
    struct kap_str login;  /* "user:password@", or empty */
    struct kap_str host;   /* an IPv6 address has its brackets */
    struct kap_str port;   /* ":8080", or empty */
    struct kap_str rest;   /* path, query and fragment */
};

/* White space around the text is ignored. The path and the query may contain spaces, which kap_http_url() encodes.
 * Messages do not quote the text, because a URL may contain a secret. */
enum kap_status kap_url_parse(struct kap_str text, struct kap_url *ret, struct kap_error *err);
/* The same, and the scheme must be http or https. */
enum kap_status kap_url_parse_http(struct kap_str text, struct kap_url *ret, struct kap_error *err);

#endif
