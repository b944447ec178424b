/* Parses definition files in YAML or JSON, as declared in config/definitions/files.h. A file is first split into its
 * YAML documents at lines of "---" or "...", and each document is then parsed into a JSON object by
 * base/encoding/yaml.h. */
#include "config/definitions/files.h"

#include "base/encoding/json.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/time/time_input.h"
#include "base/encoding/yaml.h"
#include "alerts/handlers/handlers.h"
#include "lang/pipeline/bind.h"

#include <string.h>

/* Number of lines that are searched for look-alike characters, such as typographic quotes, to explain an error. */
#define MAX_EXPLAINED_LINES 100

/* The keys of task and handler files, which may be written in any case. All but the first NON_STRING_KEYS have strings
 * as values. */
static const char *const known_keys[] = { "vars",  "options", "id",   "template-id", "db",    "rp",
                                          "dbrps", "topic",   "kind", "match",       "title", "text" };
enum { NON_STRING_KEYS = 2 };

/* Returns whether the YAML value of `key` is read as a string, even if it looks like a number or boolean. */
static bool is_string_key(const char *key)
{
    for (size_t i = NON_STRING_KEYS; i < KAP_COUNT(known_keys); i++)
        if (strcasecmp(key, known_keys[i]) == 0)
            return true;
    return false;
}

bool kap_is_phone_key(const char *key)
{
    return strcasecmp(key, "to") == 0 || strcasecmp(key, "sender") == 0;
}

static bool is_string_or_phone_key(const char *key)
{
    return is_string_key(key) || kap_is_phone_key(key);
}

bool kap_has_numeric_phone(const json_t *handler)
{
    const char *kind = json_string_value(json_object_get(handler, "kind"));
    json_t *options = json_object_get(handler, "options");
    if (!kind || strcmp(kind, kap_handler_twilio.kind) != 0)
        return false;
    for (void *it = json_object_iter(options); it; it = json_object_iter_next(options, it))
        if (kap_is_phone_key(json_object_iter_key(it)) && json_is_number(json_object_iter_value(it)))
            return true;
    return false;
}

enum kap_status kap_fail_not_an_object(struct kap_str text, struct kap_error *err)
{
    enum { SHOWN = 30 };
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    const struct kap_str s = kap_str_trim(text);
    size_t n = 0;
    uint32_t rune;
    for (size_t width; n < s.n && n < SHOWN && s.p[n] != '\n'; n += width)
        width = KAP_MAX(kap_utf8_decode(s.p + n, s.n - n, &rune), 1);
    for (size_t line = 1; why.n == 0 && line <= MAX_EXPLAINED_LINES; line++)
        kap_text_explain_line(text, line, &why);
    return kap_fail(err, KAP_EINVAL, "must hold an object, with lines like \"id: cpu\", but begins with \"%.*s\"%s",
                    (int)n, s.p, kap_buf_str(&why).p);
}

/* --- Splitting a file into YAML documents --- */

/* Returns whether the line starts ("---") or ends ("...") a document. */
static bool is_separator(struct kap_str line)
{
    return (kap_str_has_prefix(line, KAP_STR("---")) || kap_str_has_prefix(line, KAP_STR("..."))) &&
           (line.n == 3 || strchr(" \t\r", line.p[3]));
}

/* Returns whether the line has no content: it is blank, a comment, a directive, or a separator that is followed by no
 * data. */
static bool has_no_content(struct kap_str line)
{
    struct kap_str s = line;
    if (is_separator(line))
        s = kap_strn(line.p + 3, line.n - 3);
    s = kap_str_trim(s);
    return s.n == 0 || s.p[0] == '#' || line.p[0] == '%';
}

struct document {
    size_t from, to; /* Byte offsets of the start and the end in the file's text. */
    bool has_content;
};

/* Finds the first document with content at or after the offset `from`. Returns false if there is none. */
static bool next_document(struct kap_str text, size_t from, struct document *ret)
{
    *ret = (struct document){ from, text.n, false };
    for (size_t at = from; at < text.n;) {
        const char *end = memchr(text.p + at, '\n', text.n - at);
        const struct kap_str line = kap_strn(text.p + at, end ? (size_t)(end - text.p) - at : text.n - at);
        if (is_separator(line) && ret->has_content) {
            ret->to = at;
            break;
        }
        if (is_separator(line)) /* The lines before this separator had no content, so they are skipped. */
            ret->from = at;
        ret->has_content = ret->has_content || !has_no_content(line);
        at += line.n + 1;
    }
    return ret->has_content;
}

/* Returns the text of a document, using `out` as storage if needed. The lines before it are replaced by empty ones, so
 * that the line numbers in error messages are those of the file. */
static struct kap_str get_document_text(struct kap_str text, const struct document *d, struct kap_buf *out)
{
    if (d->from == 0 && d->to == text.n)
        return text;
    kap_buf_reset(out);
    for (size_t i = 0; i < d->from; i++)
        if (text.p[i] == '\n')
            kap_buf_addc(out, '\n');
    kap_buf_add(out, kap_strn(text.p + d->from, d->to - d->from));
    return kap_buf_str(out);
}

/* Returns the number of the line that contains the offset `at`, from 1. */
static size_t line_at(struct kap_str text, size_t at)
{
    size_t line = 1;
    for (size_t i = 0; i < at; i++)
        line += text.p[i] == '\n';
    return line;
}

/* --- Parsing objects --- */

/* Parses one document, which must be an object, and normalises the case of its known keys. */
static enum kap_status read_object(struct kap_str text, kap_yaml_is_text_fn is_text, json_t **ret,
                                   struct kap_error *err)
{
    json_t *tree = NULL;
    KAP_TRY(kap_yaml_read(text, is_text, &tree, err));
    if (!json_is_object(tree)) {
        json_decref(tree);
        return kap_fail_not_an_object(text, err);
    }
    kap_json_name_members(tree, known_keys, KAP_COUNT(known_keys));
    const json_t *dbrps = json_object_get(tree, "dbrps");
    for (size_t i = 0; i < json_array_size(dbrps); i++)
        kap_json_name_members(json_array_get(dbrps, i), known_keys, KAP_COUNT(known_keys));
    *ret = tree;
    return KAP_OK;
}

enum kap_status kap_single_file_read(struct kap_str text, const char *what, json_t **ret, struct kap_error *err)
{
    struct document first, second;
    if (next_document(text, 0, &first) && next_document(text, first.to, &second))
        return kap_fail(err, KAP_EINVAL, "line %zu: another document begins, but a file holds one %s",
                        line_at(text, second.from), what);
    return read_object(text, is_string_key, ret, err);
}

static const struct kap_handler_type *find_handler_type(const char *kind)
{
    for (const struct kap_handler_type *const *t = kap_handler_types; *t; t++)
        if (kind && strcmp((*t)->kind, kind) == 0)
            return *t;
    return NULL;
}

static bool is_duration_option(const struct kap_handler_type *type, const char *key)
{
    for (const struct kap_prop *p = type->props; p && p->kind != KAP_PROP_END; p++)
        if (p->kind == KAP_PROP_DURATION && p->option && kap_bind_key_is(kap_str(key), p->option))
            return true;
    return false;
}

/* Converts the durations in a handler's options from strings such as "30s" to nanoseconds, which definitions use. An
 * invalid duration is left unchanged, and is rejected later when the handler is read. */
static void convert_durations(json_t *tree)
{
    const struct kap_handler_type *type = find_handler_type(json_string_value(json_object_get(tree, "kind")));
    json_t *options = json_object_get(tree, "options"), *value;
    const char *key;
    void *next;
    if (!type)
        return;
    json_object_foreach_safe(options, next, key, value)
    {
        int64_t ns;
        const struct kap_str text = kap_str(json_is_string(value) ? json_string_value(value) : "");
        if (is_duration_option(type, key) && kap_parse_typed_duration(text, &ns, NULL) == KAP_OK)
            json_object_set_new(options, key, json_integer(ns));
    }
}

static enum kap_status read_handler(struct kap_str text, json_t **ret, struct kap_error *err)
{
    KAP_TRY(read_object(text, is_string_key, ret, err));
    if (!kap_has_numeric_phone(*ret))
        return KAP_OK;
    json_decref(*ret);
    return read_object(text, is_string_or_phone_key, ret, err);
}

enum kap_status kap_handler_file_read(struct kap_str text, json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf one = { 0 };
    struct document d;
    enum kap_status st = KAP_OK;
    json_t *list = json_array(), *tree;
    if (!next_document(text, 0, &d))
        st = read_handler(text, &tree, err); /* The file has no content, so this call fails with a suitable message. */
    for (bool more = d.has_content; more && st == KAP_OK; more = next_document(text, d.to, &d)) {
        st = read_handler(get_document_text(text, &d, &one), &tree, err);
        if (st == KAP_OK) {
            convert_durations(tree);
            json_array_append_new(list, tree);
        }
    }
    if (st == KAP_OK)
        *ret = list;
    else
        json_decref(list);
    return st;
}
