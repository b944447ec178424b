/* The parser of URLs. Splitting takes any text, so that secrets are found in malformed URLs too, and changes no byte; libcurl's URL API
 * does neither. Ownership: the parts point into the text. Threads: pure functions. */
#ifndef KAP_BASE_URL_H
#define KAP_BASE_URL_H

#include "base/buf.h"
#include "base/error.h"
#include "base/str.h"

#define KAP_HTTP_BASE "/kapacitor/v1" /* Each path of the server's own API begins with it. */

/* The text consists of the scheme with "://", the login, the address and the rest. */
struct kap_url {
    bool has_scheme, has_password; /* also if they are empty */
    struct kap_str scheme;         /* all that precedes the first "://" */
    struct kap_str login;          /* "user:password@", or empty */
    struct kap_str user, password; /* of the login, still percent-encoded */
    struct kap_str address;        /* "host" or "host:port", for base/address.h */
    struct kap_str rest;           /* path, query and fragment */
    struct kap_str path;           /* the beginning of the rest */
};

struct kap_url kap_url_split(struct kap_str text);
/* The same, but only '/' ends the address: the password may contain '?' and '#'. */
struct kap_url kap_url_split_at_slash(struct kap_str text);
/* For hiding the login, whose password may contain '/', '?', '#' and '@'. If in doubt, more is taken for the password. */
struct kap_url kap_url_split_leniently(struct kap_str text);
/* Appends the URL without its login, query and fragment. */
void kap_url_add_public(struct kap_buf *out, struct kap_str text);
/* The host and port, without anything that may be a secret. */
struct kap_str kap_url_find_public_address(struct kap_str text);
/* Does the text begin with http:// or https://, in any letter case? */
bool kap_url_is_http(struct kap_str text);

/* For URLs that users type: reads the text to its last character, or refuses it.
 * White space around the text is ignored. The path and the query may contain spaces, which kap_http_url() encodes.
 * Messages do not quote the text, because a URL may contain a secret. */
enum kap_status kap_url_parse(struct kap_str text, struct kap_url *ret, struct kap_error *err);
/* The same, and the scheme must be http or https. */
enum kap_status kap_url_parse_http(struct kap_str text, struct kap_url *ret, struct kap_error *err);

#endif
