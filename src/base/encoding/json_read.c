/* Implements the reading functions that base/encoding/json.h declares. kap_json_read() parses text into a tree of the
 * jansson library, limits its nesting depth, and reads integers beyond 64 bits as floats. kap_json_name_members()
 * renames the keys of an object that differ from the expected ones only in case. Both exist to accept the same input as
 * Go. */
#include "base/encoding/json.h"

#include "base/error.h"
#include "base/memory/mem.h"
#include "base/text/text.h"

#include <ctype.h>

/* Copies JSON text to `out`, appending "e0" to each integer that may not fit into 64 bits. jansson rejects such
 * integers, whereas Go reads them as floats. The exponent makes jansson read them as floats too. */
static void mark_large_integers(struct kap_str text, struct kap_buf *out)
{
    enum { SAFE_DIGITS = 18 }; /* An integer with this many digits always fits into 64 bits. */
    bool quoted = false;
    for (size_t i = 0; i < text.n; i++) {
        const char c = text.p[i];
        kap_buf_addc(out, c);
        if (quoted && c == '\\' && i + 1 < text.n)
            kap_buf_addc(out, text.p[++i]);
        else if (c == '"')
            quoted = !quoted;
        if (quoted || !isdigit((unsigned char)c))
            continue;
        const size_t first = i;
        for (; i + 1 < text.n && isdigit((unsigned char)text.p[i + 1]); i++)
            kap_buf_addc(out, text.p[i + 1]);
        const char before = first ? text.p[first - 1] : ' ', after = i + 1 < text.n ? text.p[i + 1] : ' ';
        if (i - first >= SAFE_DIGITS && !strchr(".eE+", before) && !strchr(".eE", after))
            kap_buf_adds(out, "e0");
    }
}

/* Returns whether `v` is nested at most `depth` levels deep. */
static bool is_within_depth(const json_t *v, int depth)
{
    bool within = depth >= 0;
    const char *key;
    json_t *item;
    for (size_t i = 0; within && i < json_array_size(v); i++)
        within = is_within_depth(json_array_get(v, i), depth - 1);
    json_object_foreach((json_t *)(uintptr_t)v, key, item) within = within && is_within_depth(item, depth - 1);
    return within;
}

enum kap_status kap_json_read(struct kap_str text, json_t **ret, struct kap_error *err)
{
    const size_t flags = JSON_ALLOW_NUL | JSON_DECODE_ANY;
    json_error_t parse_error;
    json_t *tree = json_loadb(text.p, text.n, flags, &parse_error);
    if (!tree && json_error_code(&parse_error) == json_error_numeric_overflow) {
        KAP_AUTO_BUF struct kap_buf marked = { 0 };
        mark_large_integers(text, &marked);
        tree = json_loadb(marked.p, marked.n, flags, &parse_error);
    }
    if (!tree) {
        KAP_AUTO_BUF struct kap_buf reason = { 0 };
        /* jansson quotes the input up to the wrong byte, which may be in the middle of a UTF-8 character. Callers put
         * the message into JSON strings, which must be valid UTF-8. */
        kap_text_add_valid(&reason, kap_str(parse_error.text));
        kap_text_explain_line(text, (size_t)KAP_MAX(parse_error.line, 1), &reason);
        return kap_fail(err, KAP_EINVAL, "json: line %d column %d: %s", parse_error.line, parse_error.column,
                        kap_buf_str(&reason).p);
    }
    if (!is_within_depth(tree, KAP_JSON_READ_DEPTH)) {
        json_decref(tree);
        return kap_fail(err, KAP_ELIMIT, "json: nested more than %d deep", KAP_JSON_READ_DEPTH);
    }
    *ret = tree;
    return KAP_OK;
}

/* Returns the name in `known` that differs from `key` only in case. Returns `key` itself if it matches exactly or not
 * at all. */
static const char *find_known_name(const char *key, const char *const *known, size_t n)
{
    const char *found = NULL;
    for (size_t i = 0; i < n && found != key; i++) {
        if (strcmp(key, known[i]) == 0)
            found = key;
        else if (!found && strcasecmp(key, known[i]) == 0)
            found = known[i];
    }
    return found ? found : key;
}

void kap_json_name_members(json_t *object, const char *const *known, size_t n)
{
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(object, next, key, value)
    {
        const char *name = find_known_name(key, known, n);
        if (name == key)
            continue;
        json_object_set(object, name, value);
        json_object_del(object, key);
    }
}
