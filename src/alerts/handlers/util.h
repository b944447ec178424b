/* Helpers that the alert handlers in this folder share: rendering templates into JSON, building the bodies of HTTP
 * requests, declaring options, and reading the arguments of TICKscript methods.
 *
 * A handler has "options", which come from a TICKscript or a handler definition, and usually a section in the server's
 * configuration. Each of the two is a struct that a "property table" (an array of struct kap_prop) describes field by
 * field.
 *
 * Results are allocated in the arena that is passed in. The functions have no state, and any thread may call them. */
#ifndef KAP_ALERTS_HANDLERS_UTIL_H
#define KAP_ALERTS_HANDLERS_UTIL_H

#include "alerts/notify/content/event_template.h"
#include "alerts/notify/handler.h"
#include "base/encoding/json_member.h"
#include "alerts/handlers/formatting/limits.h"
#include "base/memory/mem.h"
#include "base/containers/name_set.h"
#include "lang/template/template.h"

#include <jansson.h>

/* Checks the syntax of all options that the table `props` marks as templates. Returns the first error. */
enum kap_status kap_templates_check(const void *options, const struct kap_prop *props, struct kap_error *err);

/* Returns the event as JSON followed by a newline, as Go's json.Encoder writes it. */
struct kap_str kap_event_body(const struct kap_event *ev, struct kap_arena *arena);
/* Returns a NULL-terminated list of HTTP headers: the Content-Type of JSON, and the header line `extra` unless that is
 * NULL. */
const char **kap_json_headers(struct kap_arena *arena, const char *extra);
/* Returns a NUL-terminated copy of `s`. */
static inline const char *kap_cstr(struct kap_arena *arena, struct kap_str s)
{
    return kap_arena_str(arena, s).p;
}
/* Returns `a` unless it is empty, and otherwise `b`. Typically `a` is an option and `b` is its configured default. */
static inline struct kap_str kap_or(struct kap_str a, struct kap_str b)
{
    return a.n ? a : b;
}

/* The context for rendering templates with the data of one event, and writing the results into an open JSON object. */
struct kap_rendering {
    /* The writer that receives the results. */
    struct kap_json *j;
    const struct kap_event *ev;
    const struct kap_handler_env *env;
    struct kap_arena *arena;
    struct kap_error *err;
};
/* Renders the template `text`, cuts the result to `max` characters, and writes it as the JSON field `key`. */
enum kap_status kap_render_member(const struct kap_rendering *r, const char *key, struct kap_str text, size_t max);

/* Sets every string field that the table `props` lists in `object` to "", so that none has a NULL pointer. */
void kap_props_init_strings(void *object, const struct kap_prop *props);
/* Writes the JSON field `key` with an array of the strings. */
void kap_json_texts(struct kap_json *j, const char *key, struct kap_strings s);
/* Returns the event's data (the series of points that raised it) as JSON. */
struct kap_str kap_event_data_text(const struct kap_event *ev, struct kap_arena *arena);
/* The JSON object that becomes the body of an HTTP request. It is used like this:
 *      KAP_AUTO_BODY struct kap_body b;
 *      struct kap_json *j = kap_body_begin(&b);
 *      .. write the object's fields to j ..
 *      return kap_body_make_request(&b, arena, url, ret); */
struct kap_body {
    struct kap_buf text;
    struct kap_json j;
};

/* Initializes `b`, opens its JSON object, and returns the writer for the fields. */
struct kap_json *kap_body_begin(struct kap_body *b);
/* Closes the object, appends a newline, and sets the URL, body and headers of the request `ret`. Sends nothing, and
 * always returns KAP_OK. */
enum kap_status kap_body_make_request(struct kap_body *b, struct kap_arena *arena, struct kap_str url,
                                      struct kap_http_out *ret);
/* Frees the text of the body. KAP_AUTO_BODY calls it at the end of the variable's scope. */
void kap_cleanup_body(struct kap_body *b);
/* Replaces the body of a request by the JSON `tree`. Handlers use it to correct a rejected request before it is sent
 * again. */
void kap_body_replace(struct kap_http_out *out, const struct json_t *tree, struct kap_arena *arena);
/* Frees the buffer of a struct kap_body when the variable goes out of scope. */
#define KAP_AUTO_BODY __attribute__((cleanup(kap_cleanup_body)))
/* Returns `url` and the percent-encoded `segment` with exactly one slash between them. An empty segment adds no
 * slash. */
struct kap_str kap_url_join(struct kap_arena *arena, struct kap_str url, struct kap_str segment);

/* The following macros make entries of property tables. They refer to `struct options` and `struct config`, which each
 * handler's file defines for itself. Their parameters are:
 *    k       the kind of value, without the prefix KAP_PROP_
 *    member  the field of the struct
 *    tick    the name of the TICKscript property, or NULL
 *    opt     the key in handler definitions or in the configuration, or NULL
 *    text    the documentation for users */
#define KAP_OPTION(k, member, tick, opt, text) KAP_PROP_AT(k, struct options, member, tick, opt, text)
#define KAP_CONFIG(k, member, opt, text) KAP_PROP_AT(k, struct config, member, NULL, opt, text)
/* Entries for the fields `global` and `state_changes_only` of `struct config`. */
#define KAP_CONFIG_GLOBAL \
    KAP_CONFIG(BOOL, global, "global", "All alerts use this handler."), \
        KAP_CONFIG(BOOL, state_changes_only, "state-changes-only", \
                   "With global: send only the events that change the level.")
/* An entry for the field `insecure_skip_verify` of `struct config`. */
#define KAP_CONFIG_INSECURE \
    KAP_CONFIG(BOOL, insecure_skip_verify, "insecure-skip-verify", "Do not verify the certificate of the server.")
/* Entries for the fields `ssl_ca`, `ssl_cert`, `ssl_key` and `insecure_skip_verify` of `struct config`. */
#define KAP_CONFIG_TLS \
    KAP_PROP_PATH(STRING, struct config, ssl_ca, "ssl-ca", "PEM file of the certificate authorities to trust."), \
        KAP_PROP_PATH(STRING, struct config, ssl_cert, "ssl-cert", "PEM file of the client certificate."), \
        KAP_PROP_PATH(STRING, struct config, ssl_key, "ssl-key", "PEM file of the private key of that certificate."), \
        KAP_CONFIG_INSECURE
/* An option that is a template, which the handler renders itself. */
#define KAP_TEMPLATE(k, member, tick, opt, text) \
    { \
        .kind = KAP_PROP_##k, .is_template = true, .name = (tick), .option = (opt), \
        .offset = offsetof(struct options, member), .doc = (text) \
    }

/* A string of the configuration that is redacted wherever it is shown. */
#define KAP_SECRET(member, opt, text) \
    { \
        .kind = KAP_PROP_STRING, .option = (opt), .offset = offsetof(struct config, member), .doc = (text), \
        .secret = true \
    }
/* A string option, and a string of the configuration, that may contain credentials. The API returns such a value, but
 * the audit log and the history hide it. */
#define KAP_SENSITIVE_OPTION(member, tick, opt, text) \
    { \
        .kind = KAP_PROP_STRING, .sensitive = true, .name = (tick), .option = (opt), \
        .offset = offsetof(struct options, member), .doc = (text) \
    }
#define KAP_SENSITIVE_CONFIG(member, opt, text) \
    { \
        .kind = KAP_PROP_STRING, .sensitive = true, .option = (opt), .offset = offsetof(struct config, member), \
        .doc = (text) \
    }
#define KAP_PROPS_END \
    { \
        .kind = KAP_PROP_END \
    }

/* Copies argument `i` (counted from 0) of a TICKscript method to `ret`. Fails if it is missing or not a string.
 * `method` is the name for the error message. */
enum kap_status kap_arg_text(struct kap_str *ret, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                             size_t i, const char *method, struct kap_error *err);
/* Copies all arguments from index `first` on to `ret`. Fails if one of them is not a string. */
enum kap_status kap_arg_texts(struct kap_strings *ret, struct kap_arena *arena, const struct kap_arg *args,
                              size_t nargs, size_t first, const char *method, struct kap_error *err);

/* A key with a value, as given by TICKscript properties like .header('k', 'v') or .attribute('k', 5). */
struct kap_pair {
    struct kap_str key;
    struct kap_value value; /* A string, integer, float or boolean. */
    bool is_json;           /* The string in `value` is JSON text, such as an array or an object. */
};

/* Pairs with unique keys, in the order in which the keys were first set. */
struct kap_pairs {
    struct kap_pair *v;
    size_t n;
    /* Finds the index in `v` of a key. */
    struct kap_names keys;
};

/* Adds a pair, or replaces the value of an existing key. Copies the key and a string value. Returns the pair. */
struct kap_pair *kap_pairs_set(struct kap_pairs *p, struct kap_arena *arena, struct kap_str key, struct kap_value v);
/* Setters for KAP_PROP_CALL entries whose field is a struct kap_pairs. Each adds one pair from the arguments (key,
 * value). kap_pairs_add() accepts a string, number or boolean as the value, and kap_pairs_add_text() only a string. */
enum kap_status kap_pairs_add(void *pairs, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                              struct kap_error *err);
enum kap_status kap_pairs_add_text(void *pairs, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                   struct kap_error *err);
/* Adds all fields of a JSON object from a handler definition as pairs. The values may be of any type, including arrays
 * and objects. */
enum kap_status kap_pairs_add_object(struct kap_pairs *pairs, struct kap_arena *arena, const struct json_t *object);
/* A table entry for an option that is a struct kap_pairs, whose string values are templates. */
#define KAP_TEMPLATE_PAIRS(member, tick, opt, text) \
    { \
        .kind = KAP_PROP_CALL, .is_template = true, .name = (tick), .option = (opt), \
        .offset = offsetof(struct options, member), .set = kap_pairs_add, .signature = "(key string, value any)", \
        .doc = (text) \
    }
/* Writes each pair as a field of the open JSON object. String values are rendered as templates. */
enum kap_status kap_render_pairs(const struct kap_rendering *r, const struct kap_pairs *p);
/* Writes the pair's value as JSON. */
void kap_pair_json(const struct kap_pair *p, struct kap_json *j);
/* Appends the pair's value as plain text. */
void kap_pair_text(const struct kap_pair *p, struct kap_buf *out);

#endif
