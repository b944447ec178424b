/* What several handlers share: an event as template data, JSON bodies, arguments of TICKscript methods.
 * Ownership: results live in the arena given. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_UTIL_H
#define KAP_ALERTS_HANDLERS_UTIL_H

#include "alerts/notify/event_template.h"
#include "alerts/notify/handler.h"
#include "base/json_member.h"
#include "alerts/handlers/limits.h"
#include "base/mem.h"
#include "base/name_set.h"
#include "lang/template/template.h"

#include <jansson.h>

/* Do all texts parse that the table says are templates? */
enum kap_status kap_templates_check(const void *options, const struct kap_prop *props, struct kap_error *err);

/* The event's JSON and a newline, as json.Encoder writes it. */
struct kap_str kap_event_body(const struct kap_event *ev, struct kap_arena *arena);
/* Ends with NULL: Content-Type, and one more unless it is NULL. */
const char **kap_json_headers(struct kap_arena *arena, const char *extra);
static inline const char *kap_cstr(struct kap_arena *arena, struct kap_str s)
{
    return kap_arena_str(arena, s).p;
}
/* The first that is not empty. */
static inline struct kap_str kap_or(struct kap_str a, struct kap_str b)
{
    return a.n ? a : b;
}

/* What writes rendered texts into a JSON object. */
struct kap_rendering {
    struct kap_json *j;
    const struct kap_event *ev;
    const struct kap_handler_env *env;
    struct kap_arena *arena;
    struct kap_error *err;
};
/* "key":"the rendered text", at most `max` characters of it. */
enum kap_status kap_render_member(const struct kap_rendering *r, const char *key, struct kap_str text, size_t max);

/* Makes every string of an object that its table names "" (never NULL). */
void kap_props_init_strings(void *object, const struct kap_prop *props);
void kap_json_texts(struct kap_json *j, const char *key, struct kap_strings s);
/* The event's data as a JSON text. */
struct kap_str kap_event_data_text(const struct kap_event *ev, struct kap_arena *arena);
/* A request with a JSON object as its body:
 *     KAP_AUTO_BODY struct kap_body b;
 *     struct kap_json *j = kap_body_begin(&b);
 *     .. the object's members ..
 *     return kap_body_make_request(&b, arena, url, ret); */
struct kap_body {
    struct kap_buf text;
    struct kap_json j;
};
struct kap_json *kap_body_begin(struct kap_body *b);
enum kap_status kap_body_make_request(struct kap_body *b, struct kap_arena *arena, struct kap_str url,
                                      struct kap_http_out *ret);
void kap_cleanup_body(struct kap_body *b);
/* For kap_handler_type.amend: the body that is to go out again. */
void kap_body_replace(struct kap_http_out *out, const struct json_t *tree, struct kap_arena *arena);
#define KAP_AUTO_BODY __attribute__((cleanup(kap_cleanup_body)))
/* URL "/" segment, escaped; without a double slash, and without one for an empty segment. */
struct kap_str kap_url_join(struct kap_arena *arena, struct kap_str url, struct kap_str segment);

#define KAP_OPTION(k, member, tick, opt, text) KAP_PROP_AT(k, struct options, member, tick, opt, text)
#define KAP_CONFIG(k, member, opt, text) KAP_PROP_AT(k, struct config, member, NULL, opt, text)
/* The members `global` and `state_changes_only`. */
#define KAP_CONFIG_GLOBAL \
    KAP_CONFIG(BOOL, global, "global", "All alerts use this handler."), \
        KAP_CONFIG(BOOL, state_changes_only, "state-changes-only", \
                   "With global: send only the events that change the level.")
/* The members `ssl_ca`, `ssl_cert`, `ssl_key` and `insecure_skip_verify`; the last one alone. */
#define KAP_CONFIG_INSECURE \
    KAP_CONFIG(BOOL, insecure_skip_verify, "insecure-skip-verify", "Do not verify the certificate of the server.")
#define KAP_CONFIG_TLS \
    KAP_PROP_PATH(STRING, struct config, ssl_ca, "ssl-ca", "PEM file of the certificate authorities to trust."), \
        KAP_PROP_PATH(STRING, struct config, ssl_cert, "ssl-cert", "PEM file of the client certificate."), \
        KAP_PROP_PATH(STRING, struct config, ssl_key, "ssl-key", "PEM file of the private key of that certificate."), \
        KAP_CONFIG_INSECURE
#define KAP_TEMPLATE(k, member, tick, opt, text) \
    { \
        .kind = KAP_PROP_##k, .is_template = true, .name = (tick), .option = (opt), \
        .offset = offsetof(struct options, member), .doc = (text) \
    }
#define KAP_SECRET(member, opt, text) \
    { \
        .kind = KAP_PROP_STRING, .option = (opt), .offset = offsetof(struct config, member), .doc = (text), \
        .secret = true \
    }
/* A string option, and a string of the section, that may hold credentials. */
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

/* Argument i must be a string; its text copied. */
enum kap_status kap_arg_text(struct kap_str *ret, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                             size_t i, const char *method, struct kap_error *err);
/* All arguments from `first` on are strings. */
enum kap_status kap_arg_texts(struct kap_strings *ret, struct kap_arena *arena, const struct kap_arg *args,
                              size_t nargs, size_t first, const char *method, struct kap_error *err);

struct kap_pair { /* of .header('k', 'v'), .attribute('k', 5) */
    struct kap_str key;
    struct kap_value value; /* STRING, INT, FLOAT or BOOL */
    bool is_json;           /* the string is a JSON array or object */
};
struct kap_pairs { /* unique keys, in order of first use */
    struct kap_pair *v;
    size_t n;
    struct kap_names keys;
};
struct kap_pair *kap_pairs_set(struct kap_pairs *p, struct kap_arena *arena, struct kap_str key, struct kap_value v);
/* For KAP_PROP_CALL at a struct kap_pairs: (key string, value any), and (key string, value string). */
enum kap_status kap_pairs_add(void *pairs, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                              struct kap_error *err);
enum kap_status kap_pairs_add_text(void *pairs, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                   struct kap_error *err);
/* For kap_handler_type.option: an object whose values may be of any kind, lists and objects too. */
enum kap_status kap_pairs_add_object(struct kap_pairs *pairs, struct kap_arena *arena, const struct json_t *object);
#define KAP_TEMPLATE_PAIRS(member, tick, opt, text) \
    { \
        .kind = KAP_PROP_CALL, .is_template = true, .name = (tick), .option = (opt), \
        .offset = offsetof(struct options, member), .set = kap_pairs_add, .signature = "(key string, value any)", \
        .doc = (text) \
    }
/* As members of a JSON object, texts rendered. */
enum kap_status kap_render_pairs(const struct kap_rendering *r, const struct kap_pairs *p);
/* The value as a JSON value; as text. */
void kap_pair_json(const struct kap_pair *p, struct kap_json *j);
void kap_pair_text(const struct kap_pair *p, struct kap_buf *out);

#endif
