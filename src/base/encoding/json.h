/* A streaming JSON writer, and helpers for reading JSON with the jansson library. Both behave like Go's encoding/json,
 * so that the API matches Kapacitor 1.5.7: the writer escapes characters that are special in HTML ('<' becomes \u003c),
 * and formats numbers as Go does.
 *
 * The caller writes keys and values in order, and the writer adds commas and colons. It appends text to the caller's
 * buffer, or builds a jansson tree (struct kap_json_tree). Only one thread at a time may use a writer. */
#ifndef KAP_BASE_JSON_H
#define KAP_BASE_JSON_H

#include "base/containers/buf.h"

#include <jansson.h>

/* Objects and arrays that are written must be nested less deeply than this. */
#define KAP_JSON_DEPTH 64

struct kap_json_tree;

/* The state of a writer. */
struct kap_json {
    struct kap_buf *out;
    /* The tree that is being built, or NULL if text is written to `out`. */
    struct kap_json_tree *tree;
    /* `indent` puts each value on an indented line. `no_html_escape` leaves '<', '>' and '&' unescaped. */
    bool indent, no_html_escape;
    /* A NaN or an infinity was passed, and was written as null. */
    bool bad_float;
    /* Number of open objects and arrays. */
    int depth;
    /* `first` says for each depth that nothing was written there yet. `after_key` says that a key still lacks its
     * value. */
    bool first[KAP_JSON_DEPTH], after_key;
};

/* Starts a writer that appends to `out`. The output is compact, or with `indent` like Go's json.MarshalIndent() with
 * four spaces. */
void kap_json_init(struct kap_json *j, struct kap_buf *out, bool indent);
/* Open and close an object or an array. */
void kap_json_object(struct kap_json *j);
void kap_json_object_end(struct kap_json *j);
void kap_json_array(struct kap_json *j);
void kap_json_array_end(struct kap_json *j);
/* Write the key of an object's member. The next call must write its value. */
void kap_json_keyn(struct kap_json *j, struct kap_str key);
static inline void kap_json_key(struct kap_json *j, const char *key)
{
    kap_json_keyn(j, kap_str(key));
}

/* Each of the following functions writes one value. For a NaN or an infinity, kap_json_f64() writes null and sets
 * `bad_float`. */
void kap_json_str(struct kap_json *j, struct kap_str s);
void kap_json_cstr(struct kap_json *j, const char *s); /* Writes null if `s` is NULL. */
void kap_json_i64(struct kap_json *j, int64_t i);
void kap_json_u64(struct kap_json *j, uint64_t u);
void kap_json_f64(struct kap_json *j, double f);
void kap_json_bool(struct kap_json *j, bool b);
void kap_json_null(struct kap_json *j);
void kap_json_raw(struct kap_json *j, struct kap_str json); /* Copies a complete JSON value unchanged. */
/* Writes an RFC 3339 string in UTC, with up to nine decimals and no trailing zeros. */
void kap_json_time(struct kap_json *j, int64_t time_ns);

/* Makes a writer build a jansson tree in place of text. Code in this process can then use the output of any function
 * that writes JSON, without parsing it:
 *     struct kap_json j;
 *     struct kap_json_tree tree;
 *     kap_json_tree_init(&j, &tree);
 *     kap_silence_json(s, &j);
 *     json_t *silence = kap_json_tree_done(&j); */
struct kap_json_tree {
    /* The top-level value, and the open object or array at each depth. */
    json_t *root, *open[KAP_JSON_DEPTH];
    /* The key for the next value, and text from kap_json_raw() that is not parsed yet. */
    struct kap_buf key, text;
};
/* Starts the writer `j` so that it builds a tree. `tree` must stay valid until kap_json_tree_done(). */
void kap_json_tree_init(struct kap_json *j, struct kap_json_tree *tree);
/* Ends the writer and returns the tree, which the caller releases. Returns NULL if nothing was written. */
json_t *kap_json_tree_done(struct kap_json *j);
/* Internal: json.c calls these functions of json_tree.c when a writer builds a tree. `sync` inserts any pending raw
 * text as a value. `add` and `open` insert a value or a container, and take over its reference. `close` ends the
 * container, and `key` sets the key for the next value. `str` and `f64` return a new jansson value for a string and for
 * a float. */
void kap_json_tree_sync(struct kap_json *j);
void kap_json_tree_add(struct kap_json *j, json_t *v);
void kap_json_tree_open(struct kap_json *j, json_t *container);
void kap_json_tree_close(struct kap_json *j);
void kap_json_tree_key(struct kap_json *j, struct kap_str key);
json_t *kap_json_tree_str(struct kap_str s);
json_t *kap_json_tree_f64(double f);

/* Appends `s` as a quoted JSON string. Invalid UTF-8 becomes \ufffd. With `html`, the characters '<', '>' and '&' are
 * escaped too. */
void kap_json_escape(struct kap_buf *out, struct kap_str s, bool html);
/* The deepest nesting of objects and arrays that kap_json_read() accepts. */
enum { KAP_JSON_READ_DEPTH = 32 };
/* Parses any JSON value into *ret, which the caller releases. Integers beyond 64 bits become floats, and strings may
 * contain NUL characters. Returns KAP_EINVAL with the line and column of a syntax error, or KAP_ELIMIT for nesting
 * deeper than KAP_JSON_READ_DEPTH. */
enum kap_status kap_json_read(struct kap_str text, json_t **ret, struct kap_error *err);
/* Renames each member of `object` whose key differs only in case from one of the `n` names in `known`, so that it has
 * that name. Go matches keys in this way, so clients may send "ID" for "id". */
void kap_json_name_members(json_t *object, const char *const *known, size_t n);
/* Returns the name of a value's type as it appears in Go's error messages, such as "object", "bool" or "number". */
const char *kap_json_type(const json_t *v);

#endif
