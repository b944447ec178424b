/* Splits and validates URLs. Splitting accepts any text and changes no byte, so that passwords can be found and hidden
 * even in malformed URLs; libcurl's URL API offers neither. The parts point into the original text. All functions are
 * thread-safe. */
#ifndef KAP_BASE_URL_H
#define KAP_BASE_URL_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/text/str.h"

#define KAP_HTTP_BASE "/kapacitor/v1" /* The prefix of the paths of the server's own API. */

/* The parts of a URL. The text is the concatenation of `scheme`, "://" (if `has_scheme`), `login`, `address` and
 * `rest`. */
struct kap_url {
    /* `has_scheme` says that the text has "://", and `has_password` that the login has a ':'. The scheme or password
     * may still be empty. */
    bool has_scheme, has_password;
    /* Everything before the first "://". */
    struct kap_str scheme;
    /* "user:password@", or empty. */
    struct kap_str login;
    /* The parts of `login`, still percent-encoded. */
    struct kap_str user, password;
    /* "host" or "host:port", which base/network/address.h can split. */
    struct kap_str address;
    /* The path, query and fragment. */
    struct kap_str rest;
    /* The beginning of `rest`, up to any '?' or '#'. */
    struct kap_str path;
};

/* Splits any text into the parts of a URL, without validating it. The address ends at the first '/', '?' or '#'. */
struct kap_url kap_url_split(struct kap_str text);
/* Like kap_url_split(), but only '/' ends the address, so the password may contain '?' and '#'. */
struct kap_url kap_url_split_at_slash(struct kap_str text);
/* Like kap_url_split(), but allows a password with unescaped '/', '?', '#' and '@'. This is for hiding the login, so in
 * doubt it takes too much for the password rather than too little. */
struct kap_url kap_url_split_leniently(struct kap_str text);
/* Appends the URL without the parts that may be secret: its login, query and fragment. */
void kap_url_add_public(struct kap_buf *out, struct kap_str text);
/* Returns the host and port without anything that may be secret, or "(no host)" if there is none. */
struct kap_str kap_url_find_public_address(struct kap_str text);
/* Returns whether the text begins with "http://" or "https://", in any case. */
bool kap_url_is_http(struct kap_str text);

/* Validates and splits a URL that a user has typed. Returns KAP_EINVAL unless the whole text, apart from surrounding
 * white space, is one valid URL. The path and the query may contain spaces, which kap_http_url() encodes. Error
 * messages do not quote the text, because a URL may contain a secret. */
enum kap_status kap_url_parse(struct kap_str text, struct kap_url *ret, struct kap_error *err);
/* Like kap_url_parse(), but also requires the scheme http or https. */
enum kap_status kap_url_parse_http(struct kap_str text, struct kap_url *ret, struct kap_error *err);

#endif
