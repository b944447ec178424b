/* Implements base/encoding/yaml.h with the event API of libyaml. The reader builds a jansson tree by recursive descent,
 * and resolves anchors and merges itself. Much of the code explains typical editing mistakes, such as tabs or
 * typographic spaces, in the error messages.
 *
 * The reader has two modes. Normally it reads the first document, and gives types to plain (unquoted) scalars. When it
 * records line numbers, for kap_yaml_read_located(), it reads all documents and keeps scalars as strings. */
#include "base/encoding/yaml.h"

#include "base/containers/map.h"
#include "base/encoding/json.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/text/text.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <yaml.h>

/* --- Types of plain scalars --- */

static const char *const true_words[] = { "y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON" };
static const char *const false_words[] = { "n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF" };
static const char *const null_words[] = { "", "~", "null", "Null", "NULL" };

static bool is_one_of(struct kap_str s, const char *const *words, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_is(s, words[i]))
            return true;
    return false;
}

/* Returns the base of an integer by its prefix ("0x", "0b", "0o" or "0"), and advances *digits past the prefix. */
static int parse_base_prefix(const char **digits)
{
    const char *p = *digits;
    if (p[0] != '0' || p[1] == '\0')
        return 10;
    const int base = strchr("xX", p[1]) ? 16 : strchr("bB", p[1]) ? 2 : 8;
    *digits += base == 8 && !strchr("oO", p[1]) ? 1 : 2;
    return base;
}

static bool read_integer(const char *s, json_int_t *ret)
{
    const bool negative = *s == '-';
    const char *digits = s + (*s == '-' || *s == '+');
    const int base = parse_base_prefix(&digits);
    char *end;
    errno = 0;
    const unsigned long long n = strtoull(digits, &end, base);
    if (!isxdigit((unsigned char)*digits) || *end || errno || n > INT64_MAX)
        return false;
    *ret = negative ? -(json_int_t)n : (json_int_t)n;
    return true;
}

/* Returns a new JSON number for a scalar that is not empty, or NULL if it is not a number. Underscores are ignored. */
static json_t *read_number(struct kap_str s)
{
    char plain[64];
    size_t n = 0;
    json_int_t i;
    double f;
    if (s.n >= sizeof plain || !strchr("+-.0123456789", s.p[0]))
        return NULL;
    for (size_t k = 0; k < s.n; k++)
        if (s.p[k] != '_')
            plain[n++] = s.p[k];
    plain[n] = '\0';
    if (read_integer(plain, &i))
        return json_integer(i);
    return kap_str_to_f64(kap_strn(plain, n), &f) && isfinite(f) ? json_real(f) : NULL;
}

/* Returns the JSON value that a plain scalar stands for: null, a boolean, a number, or else a string. */
static json_t *read_plain(struct kap_str s)
{
    if (is_one_of(s, null_words, KAP_COUNT(null_words)))
        return json_null();
    if (is_one_of(s, true_words, KAP_COUNT(true_words)))
        return json_true();
    if (is_one_of(s, false_words, KAP_COUNT(false_words)))
        return json_false();
    json_t *number = read_number(s);
    return number ? number : json_stringn(s.p, s.n);
}

/* --- Reading --- */

/* A value with an anchor ("&name"), to which aliases ("*name") can refer. */
struct anchor {
    json_t *tree;
    /* Number of values in the tree, counting those that its aliases expand to. */
    size_t values;
    /* Size of its keys and scalars, counted in the same way. */
    size_t bytes;
};

struct reader {
    yaml_parser_t parser;
    /* The whole input, for error messages. */
    struct kap_str text;
    /* Optional callback that selects the members whose values stay strings. */
    kap_yaml_is_text_fn is_text;
    /* Number of values read so far, counting each expansion of an alias. */
    size_t values;
    /* How many of those came from aliases. */
    size_t aliased;
    /* Size of the keys and scalars read so far, counting each expansion of an alias. */
    size_t bytes;
    /* Maps names to struct anchor. */
    struct kap_map *anchors;
    /* Maps a struct line_key to a line number. If it is NULL, no lines are recorded, and only the first document is
     * read. */
    struct kap_map *lines;
    struct kap_error *err;
};

/* Identifies a value, or a member of an object, in the map of line numbers. */
struct line_key {
    /* The address of the JSON value, and the hash of the member's key or 0 for the value itself. */
    uint64_t value, key;
};

static struct line_key make_line_key(const json_t *value, const char *key)
{
    return (struct line_key){ (uintptr_t)value, key ? kap_str_hash(kap_str(key)) : 0 };
}

/* Records the line of a value, or of its member `key`, if lines are being recorded. Null is skipped, because all nulls
 * share one address. */
static void note_line(const struct reader *r, const json_t *value, const char *key, size_t line)
{
    if (!r->lines || json_is_null(value))
        return;
    const struct line_key at = make_line_key(value, key);
    (void)kap_map_put(r->lines, kap_strn((const char *)&at, sizeof at), (void *)(uintptr_t)line);
}

size_t kap_yaml_find_line(const struct kap_map *lines, const json_t *value, const char *key)
{
    const struct line_key at = make_line_key(value, key);
    return (uintptr_t)kap_map_get(lines, kap_strn((const char *)&at, sizeof at));
}

static enum kap_status fail_at(const struct reader *r, const yaml_mark_t *at, const char *why)
{
    return kap_fail(r->err, KAP_EINVAL, "yaml: line %zu column %zu: %s", at->line + 1, at->column + 1, why);
}

/* Appends the character at which the parser has failed to an error message. libyaml gives its position in characters,
 * not in bytes. */
static void add_offending_character(const struct reader *r, struct kap_buf *out)
{
    uint32_t rune = 0;
    size_t at = 0, n = 0;
    for (size_t i = 0; i <= r->parser.problem_mark.index && at + n < r->text.n; i++) {
        at += n;
        n = kap_utf8_decode(r->text.p + at, r->text.n - at, &rune);
        n = KAP_MAX(n, 1);
    }
    if (rune == '\t')
        kap_buf_adds(out, ": a tab, but YAML is indented with spaces");
    else
        kap_buf_addf(out, ": '%.*s'", (int)n, r->text.p + at);
}

/* Returns the number of line feeds before the byte offset `at`. */
static size_t lines_before(struct kap_str text, size_t at)
{
    size_t n = 0;
    for (size_t i = 0; i < at && i < text.n; i++)
        n += text.p[i] == '\n';
    return n;
}

/* Returns whether a character looks like a space or is invisible, but is not white space for YAML. */
static bool is_typographic_space(uint32_t rune)
{
    return rune == 0xa0 || (rune >= 0x2000 && rune <= 0x200d) || rune == 0x202f || rune == 0x3000;
}

/* Fails if a line up to `last_line` has a typographic space after its first colon. For YAML such a line has no key, but
 * begins a string that may continue over many lines, so the parser would report it late or never. */
static enum kap_status check_colons(const struct reader *r, size_t last_line)
{
    size_t line = 1;
    bool in_key = true;
    for (size_t i = 0; i + 1 < r->text.n && line <= last_line; i++) {
        const char c = r->text.p[i];
        uint32_t rune;
        if (in_key && c == ':' && kap_utf8_decode(r->text.p + i + 1, r->text.n - i - 1, &rune) > 1 &&
            is_typographic_space(rune))
            return kap_fail(r->err, KAP_EINVAL, "yaml: line %zu: behind the colon is U+%04X, %s", line, (unsigned)rune,
                            kap_text_look_alike(rune));
        in_key = c == '\n' || (in_key && c != ':' && c != '#');
        line += c == '\n';
    }
    return KAP_OK;
}

/* Fails if a key begins or ends with a typographic space, which would silently become part of the key. */
static enum kap_status check_key_ends(const struct reader *r, const yaml_mark_t *at, struct kap_str key)
{
    uint32_t rune;
    for (size_t i = 0, n; i < key.n; i += KAP_MAX(n, 1)) {
        n = kap_utf8_decode(key.p + i, key.n - i, &rune);
        if (n > 1 && (i == 0 || i + n == key.n) && is_typographic_space(rune))
            return kap_fail(r->err, KAP_EINVAL, "yaml: line %zu: beside the key is U+%04X, %s", at->line + 1,
                            (unsigned)rune, kap_text_look_alike(rune));
    }
    return KAP_OK;
}

/* Fails if what has been read so far is beyond the limits. */
static enum kap_status check_expanded_size(const struct reader *r)
{
    const size_t line = r->parser.mark.line + 1;
    if (r->values > KAP_YAML_VALUES)
        return kap_fail(r->err, KAP_ELIMIT, "yaml: line %zu: the file has more than %d values", line, KAP_YAML_VALUES);
    if (r->bytes > (size_t)KAP_YAML_EXPANDED_MIB << 20)
        return kap_fail(r->err, KAP_ELIMIT, "yaml: line %zu: aliases expand the file to more than %d MiB", line,
                        KAP_YAML_EXPANDED_MIB);
    return KAP_OK;
}

/* Reads the parser's next event, which the caller deletes. For a syntax error it adds a hint about the likely cause to
 * the message. */
static enum kap_status next_event(struct reader *r, yaml_event_t *ev)
{
    KAP_TRY(check_expanded_size(r));
    if (yaml_parser_parse(&r->parser, ev))
        return KAP_OK;
    if (r->parser.error == YAML_READER_ERROR)
        return kap_fail(r->err, KAP_EINVAL, "yaml: line %zu: %s: 0x%02x",
                        lines_before(r->text, r->parser.problem_offset) + 1, r->parser.problem,
                        (unsigned)r->parser.problem_value);
    KAP_AUTO_BUF struct kap_buf why = { 0 };
    kap_buf_adds(&why, r->parser.problem ? r->parser.problem : "not YAML");
    const size_t plain = why.n, line = r->parser.problem_mark.line + 1;
    if (strstr(why.p, "cannot start any token"))
        add_offending_character(r, &why);
    const size_t lines[] = { line, r->parser.context ? r->parser.context_mark.line + 1 : line, line - (line > 1) };
    for (size_t i = 0; i < KAP_COUNT(lines) && why.n == plain; i++)
        kap_text_explain_line(r->text, lines[i], &why);
    if (why.n == plain && strstr(why.p, "not allowed in this context"))
        KAP_TRY(check_colons(r, line));
    return fail_at(r, &r->parser.problem_mark, why.p);
}

static void free_anchor(struct anchor *a)
{
    if (a)
        json_decref(a->tree);
    kap_free(a);
}

/* Registers a tree under the anchor `name`, unless that is NULL. It replaces an earlier anchor with the same name. */
static void register_anchor(struct reader *r, const yaml_char_t *name, json_t *tree, size_t values, size_t bytes)
{
    if (!name)
        return;
    struct anchor *a = KAP_NEW(struct anchor);
    *a = (struct anchor){ json_incref(tree), values, bytes };
    free_anchor(kap_map_put(r->anchors, kap_str((const char *)name), a));
}

/* Stores in *ret a new reference to the tree of the alias's anchor. The tree is shared, and is copied at the earliest
 * when the whole document has been read. Fails if aliases expand to too many values. */
static enum kap_status read_alias(struct reader *r, const yaml_event_t *ev, json_t **ret)
{
    const struct anchor *a = kap_map_get(r->anchors, kap_str((const char *)ev->data.alias.anchor));
    if (!a)
        return fail_at(r, &ev->start_mark, "there is no such anchor before it");
    r->values += a->values;
    r->bytes += a->bytes;
    r->aliased += a->values;
    if (r->aliased > KAP_YAML_ALIASED)
        return kap_fail(r->err, KAP_ELIMIT, "yaml: line %zu: aliases stand for more than %d values",
                        ev->start_mark.line + 1, KAP_YAML_ALIASED);
    *ret = json_incref(a->tree);
    return KAP_OK;
}

/* Returns whether a scalar has neither quotes nor a tag, so that its text determines its type. */
static bool is_plain(const yaml_event_t *ev)
{
    return ev->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && ev->data.scalar.plain_implicit;
}

/* Converts a scalar event to a JSON value. `key` is the key of the enclosing member. */
static enum kap_status read_scalar(struct reader *r, const yaml_event_t *ev, const char *key, json_t **ret)
{
    const struct kap_str s = kap_strn((const char *)ev->data.scalar.value, ev->data.scalar.length);
    const bool is_null = is_one_of(s, null_words, KAP_COUNT(null_words));
    const bool is_text = r->lines ? !is_null : r->is_text && r->is_text(key) && (s.n == 0 || !is_null);
    *ret = is_plain(ev) && !is_text ? read_plain(s) : json_stringn(s.p, s.n);
    return *ret ? KAP_OK : fail_at(r, &ev->start_mark, "text is not valid UTF-8");
}

static enum kap_status read_node(struct reader *r, const yaml_event_t *ev, const char *key, int depth, json_t **ret);

/* Reads the items of a sequence into the array `into`, up to and including the event that ends it. */
static enum kap_status read_sequence(struct reader *r, const char *key, int depth, json_t *into)
{
    for (bool more = true; more;) {
        yaml_event_t ev;
        json_t *v = NULL;
        KAP_TRY(next_event(r, &ev));
        more = ev.type != YAML_SEQUENCE_END_EVENT;
        const enum kap_status st = more ? read_node(r, &ev, key, depth, &v) : KAP_OK;
        yaml_event_delete(&ev);
        KAP_TRY(st);
        if (more)
            json_array_append_new(into, v);
    }
    return KAP_OK;
}

/* Adds to `into` those members of `from` that it lacks, with their line numbers. Returns false if `from` is not an
 * object. */
static bool merge_object(const struct reader *r, json_t *into, json_t *from)
{
    for (void *it = r->lines ? json_object_iter(from) : NULL; it; it = json_object_iter_next(from, it)) {
        const char *key = json_object_iter_key(it);
        if (!json_object_get(into, key))
            note_line(r, into, key, kap_yaml_find_line(r->lines, from, key));
    }
    return json_object_update_missing(into, from) == 0;
}

/* Applies the merge key `<<`, whose value `from` is a mapping or a list of mappings. A mapping's own members take
 * precedence over merged ones, and an earlier mapping of the list over a later one. */
static enum kap_status apply_merge_key(const struct reader *r, const yaml_mark_t *at, json_t *into, json_t *from)
{
    if (merge_object(r, into, from))
        return KAP_OK;
    for (size_t i = 0; i < json_array_size(from); i++)
        if (!merge_object(r, into, json_array_get(from, i)))
            return fail_at(r, at, "only maps can be merged");
    return json_is_array(from) ? KAP_OK : fail_at(r, at, "only maps can be merged");
}

/* Fails if a plain scalar begins like a C comment. Neither YAML nor JSON has such comments, so it would become part of
 * the text after it. */
static enum kap_status reject_c_comment(const struct reader *r, const yaml_event_t *ev)
{
    const char *s = (const char *)ev->data.scalar.value;
    if (!is_plain(ev) || (strncmp(s, "//", 2) != 0 && strncmp(s, "/*", 2) != 0))
        return KAP_OK;
    return fail_at(r, &ev->start_mark, "a remark with // or /*: YAML has #, JSON has none");
}

/* Reads the value for the key event `name`, and sets that member in the object `into`. Keys are always strings, so `n`
 * and `y` are not booleans here, unlike in YAML 1.1. */
static enum kap_status read_member(struct reader *r, const yaml_event_t *name, int depth, json_t *into)
{
    if (name->type == YAML_MAPPING_START_EVENT && name->data.mapping_start.style == YAML_FLOW_MAPPING_STYLE)
        return fail_at(r, &name->start_mark, "a text that begins with {{ needs quotes");
    if (name->type != YAML_SCALAR_EVENT)
        return fail_at(r, &name->start_mark, "a key must be a plain text");
    const char *key = (const char *)name->data.scalar.value;
    const size_t n = name->data.scalar.length;
    yaml_event_t ev;
    json_t *v = NULL;
    r->bytes += n;
    if (strlen(key) != n)
        /* The JSON reader rejects such keys too. */
        return fail_at(r, &name->start_mark, "a key cannot hold a null character");
    if (name->start_mark.line != name->end_mark.line)
        KAP_TRY(reject_c_comment(r, name));
    if (is_plain(name))
        KAP_TRY(check_key_ends(r, &name->start_mark, kap_strn(key, n)));
    KAP_TRY(next_event(r, &ev));
    const yaml_mark_t at = ev.start_mark;
    enum kap_status st = read_node(r, &ev, key, depth, &v);
    yaml_event_delete(&ev);
    KAP_TRY(st);
    if (is_plain(name) && strcmp(key, "<<") == 0) {
        st = apply_merge_key(r, &at, into, v);
        json_decref(v);
        return st;
    }
    note_line(r, into, key, name->start_mark.line + 1);
    return json_object_set_new(into, key, v) == 0 ? KAP_OK : fail_at(r, &name->start_mark, "key is not valid UTF-8");
}

/* Fails if the key is in the object `seen`, and otherwise adds it. Does nothing if `seen` is NULL. */
static enum kap_status refuse_repeated_key(const struct reader *r, const yaml_event_t *name, json_t *seen)
{
    const char *key = name->type == YAML_SCALAR_EVENT ? (const char *)name->data.scalar.value : NULL;
    if (!seen || !key || strcmp(key, "<<") == 0)
        return KAP_OK;
    if (json_object_get(seen, key))
        return kap_fail(r->err, KAP_EINVAL, "yaml: line %zu: the key \"%s\" is repeated", name->start_mark.line + 1,
                        key);
    json_object_set_new(seen, key, json_true());
    return KAP_OK;
}

/* Reads the members of a mapping into the object `into`. `seen` collects the keys that are not merged, to detect
 * repeated ones. It is NULL if keys may be repeated. */
static enum kap_status read_mapping(struct reader *r, int depth, json_t *into, json_t *seen)
{
    for (bool more = true; more;) {
        yaml_event_t ev;
        KAP_TRY(next_event(r, &ev));
        more = ev.type != YAML_MAPPING_END_EVENT;
        enum kap_status st = refuse_repeated_key(r, &ev, seen);
        if (more && st == KAP_OK)
            st = read_member(r, &ev, depth, into);
        yaml_event_delete(&ev);
        KAP_TRY(st);
    }
    return KAP_OK;
}

/* Reads the value that begins with the event `ev` into *ret. `key` is the key of the enclosing member, for the
 * `is_text` callback. */
static enum kap_status read_node(struct reader *r, const yaml_event_t *ev, const char *key, int depth, json_t **ret)
{
    const size_t before = r->values++, bytes_before = r->bytes;
    const yaml_char_t *anchor = NULL;
    enum kap_status st = KAP_OK;
    json_t *v = NULL;
    if (depth > KAP_JSON_READ_DEPTH)
        return kap_fail(r->err, KAP_ELIMIT, "yaml: line %zu: nested more than %d deep", ev->start_mark.line + 1,
                        KAP_JSON_READ_DEPTH);
    if (ev->type == YAML_ALIAS_EVENT)
        return read_alias(r, ev, ret);
    if (ev->type == YAML_SCALAR_EVENT) {
        anchor = ev->data.scalar.anchor;
        r->bytes += ev->data.scalar.length;
        st = read_scalar(r, ev, key, &v);
    } else if (ev->type == YAML_SEQUENCE_START_EVENT) {
        anchor = ev->data.sequence_start.anchor;
        v = json_array();
        st = read_sequence(r, key, depth + 1, v);
    } else {
        anchor = ev->data.mapping_start.anchor;
        v = json_object();
        json_auto_t *seen = r->lines ? json_object() : NULL;
        st = read_mapping(r, depth + 1, v, seen);
    }
    if (st != KAP_OK) {
        json_decref(v);
        return st;
    }
    register_anchor(r, anchor, v, r->values - before, r->bytes - bytes_before);
    note_line(r, v, NULL, ev->start_mark.line + 1);
    *ret = v;
    return KAP_OK;
}

/* Reads the next document into *ret. Returns KAP_ENOTFOUND at the end of the input. */
static enum kap_status read_document(struct reader *r, json_t **ret)
{
    for (;;) {
        yaml_event_t ev;
        KAP_TRY(next_event(r, &ev));
        enum kap_status st = KAP_OK;
        const bool begins = ev.type == YAML_STREAM_START_EVENT || ev.type == YAML_DOCUMENT_START_EVENT ||
                            ev.type == YAML_DOCUMENT_END_EVENT;
        if (ev.type == YAML_STREAM_END_EVENT)
            st = kap_fail(r->err, KAP_ENOTFOUND, "yaml: no document: the text is empty");
        else if (ev.type == YAML_SCALAR_EVENT)
            st = reject_c_comment(r, &ev);
        if (ev.type == YAML_SCALAR_EVENT && st == KAP_OK && is_plain(&ev))
            st = check_colons(r, ev.end_mark.line + 1);
        if (!begins && st == KAP_OK)
            st = read_node(r, &ev, "", 0, ret);
        yaml_event_delete(&ev);
        if (!begins)
            return st;
    }
}

/* Appends all documents that are not null to the array `into`. */
static enum kap_status read_documents(struct reader *r, json_t *into)
{
    enum kap_status st;
    for (json_t *one = NULL; (st = read_document(r, &one)) == KAP_OK;)
        if (!json_is_null(one))
            json_array_append_new(into, one);
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* Converts numbers and booleans to strings in the members that `is_text` selects, for JSON input such as {"id": 7}.
 * Changes containers in place, and returns a new reference to `v` or to its replacement. */
static json_t *convert_to_strings(json_t *v, const char *key, kap_yaml_is_text_fn is_text)
{
    const char *name;
    json_t *member;
    void *next;
    json_object_foreach_safe(v, next, name, member)
        json_object_set_new(v, name, convert_to_strings(member, name, is_text));
    for (size_t i = 0; i < json_array_size(v); i++)
        json_array_set_new(v, i, convert_to_strings(json_array_get(v, i), key, is_text));
    if (!is_text(key) || !(json_is_number(v) || json_is_boolean(v)))
        return json_incref(v);
    KAP_AUTO_FREE char *text = json_dumps(v, JSON_ENCODE_ANY);
    return json_string(text);
}

static bool begins_as_json(struct kap_str text)
{
    const struct kap_str s = kap_str_trim(text);
    return s.n > 0 && (s.p[0] == '{' || s.p[0] == '[');
}

/* Returns whether a key or value in JSON text begins with a typographic quotation mark or a similar character. YAML
 * would accept that as an ordinary letter, which would hide the mistake. */
static bool is_misquoted(struct kap_str s)
{
    bool quoted = false, expected = false;
    uint32_t rune;
    for (size_t i = 0, n; i < s.n; i += KAP_MAX(n, 1)) {
        n = kap_utf8_decode(s.p + i, s.n - i, &rune);
        if (quoted && n == 1 && rune == '\\')
            n = 2;
        else if (n == 1 && rune == '"')
            quoted = !quoted;
        else if (!quoted && expected && n > 1 && kap_text_look_alike(rune))
            return true;
        if (n != 1 || !strchr(" \t\n", (int)rune))
            expected = !quoted && n == 1 && strchr("{[:,", (int)rune);
    }
    return false;
}

/* Returns the number of values in a JSON text, without building them. An empty list or object counts twice. */
static size_t count_json_values(struct kap_str text)
{
    size_t n = 1;
    bool is_quoted = false;
    for (size_t i = 0; i < text.n; i++) {
        const char c = text.p[i];
        if (is_quoted && c == '\\')
            i++;
        else if (c == '"')
            is_quoted = !is_quoted;
        else if (!is_quoted && (c == ',' || c == '[' || c == '{'))
            n++;
    }
    return n;
}

/* Tries to read the text as JSON. Returns KAP_ENOTFOUND if it is not JSON, but may be YAML. */
static enum kap_status read_json(struct kap_str text, kap_yaml_is_text_fn is_text, json_t **ret, struct kap_error *err)
{
    json_t *tree;
    if (!begins_as_json(text))
        return KAP_ENOTFOUND;
    if (text.n > KAP_YAML_VALUES && count_json_values(text) > KAP_YAML_VALUES)
        return kap_fail(err, KAP_ELIMIT, "json: the file has more than %d values", KAP_YAML_VALUES);
    const enum kap_status st = kap_json_read(text, &tree, err);
    if (st != KAP_OK)
        return st == KAP_ELIMIT || is_misquoted(text) ? st : KAP_ENOTFOUND;
    *ret = is_text ? convert_to_strings(tree, "", is_text) : json_incref(tree);
    json_decref(tree);
    return KAP_OK;
}

/* Parses the text with libyaml. If `lines` is not NULL, it reads all documents into an array, and records their line
 * numbers there. */
static enum kap_status read_yaml(struct kap_str text, kap_yaml_is_text_fn is_text, struct kap_map *lines, json_t **ret,
                                 struct kap_error *err)
{
    struct reader r = { .text = text, .is_text = is_text, .lines = lines, .err = err };
    r.anchors = kap_map_new();
    if (!yaml_parser_initialize(&r.parser))
        return kap_fail(err, KAP_EINTERNAL, "out of memory");
    yaml_parser_set_input_string(&r.parser, (const unsigned char *)text.p, text.n);
    json_auto_t *tree = lines ? json_array() : NULL;
    const enum kap_status st = lines ? read_documents(&r, tree) : read_document(&r, &tree);
    yaml_parser_delete(&r.parser);
    void *anchor;
    for (size_t i = 0; kap_map_next(r.anchors, &i, NULL, &anchor);)
        free_anchor(anchor);
    kap_map_free(r.anchors);
    if (st == KAP_OK)
        *ret = r.aliased && !lines ? json_deep_copy(tree) : json_incref(tree);
    return st;
}

/* Copies the text to `out`, emptying the lines that look blank but have a tab, which YAML rejects as indentation.
 * Returns whether there was such a line. */
static bool clear_blank_lines(struct kap_str text, struct kap_buf *out)
{
    bool any = false;
    while (text.n) {
        const char *end = memchr(text.p, '\n', text.n);
        const size_t n = end ? (size_t)(end - text.p) + 1 : text.n;
        const struct kap_str line = kap_strn(text.p, n);
        const bool is_tabs = memchr(line.p, '\t', n) && kap_str_trim(line).n == 0;
        kap_buf_add(out, is_tabs ? KAP_STR("\n") : line);
        any |= is_tabs;
        text = kap_strn(text.p + n, text.n - n);
    }
    return any;
}

/* The common part of both readers. Tries JSON unless lines are recorded, then YAML, and after a syntax error YAML again
 * without the tabs in blank lines. If that fails too, the first YAML error is reported. */
static enum kap_status read_text(struct kap_str text, kap_yaml_is_text_fn is_text, struct kap_map *lines, json_t **ret,
                                 struct kap_error *err)
{
    const size_t bom_bytes = kap_utf8_bom_length(text);
    text = kap_strn(text.p + bom_bytes, text.n - bom_bytes);
    if (text.n > KAP_YAML_BYTES)
        return kap_fail(err, KAP_ELIMIT, "yaml: larger than %d bytes", KAP_YAML_BYTES);
    enum kap_status st = lines ? KAP_ENOTFOUND : read_json(text, is_text, ret, err);
    if (st != KAP_ENOTFOUND)
        return st;
    KAP_AUTO_BUF struct kap_buf repaired = { 0 };
    struct kap_error retry_err;
    st = read_yaml(text, is_text, lines, ret, err);
    if (st == KAP_EINVAL && clear_blank_lines(text, &repaired) &&
        read_yaml(kap_buf_str(&repaired), is_text, lines, ret, &retry_err) == KAP_OK)
        return KAP_OK;
    return st;
}

enum kap_status kap_yaml_read(struct kap_str text, kap_yaml_is_text_fn is_text, json_t **ret, struct kap_error *err)
{
    return read_text(text, is_text, NULL, ret, err);
}

enum kap_status kap_yaml_read_located(struct kap_str text, json_t **ret, struct kap_map **ret_lines,
                                      struct kap_error *err)
{
    struct kap_map *lines = kap_map_new();
    const enum kap_status st = read_text(text, NULL, lines, ret, err);
    if (st == KAP_OK)
        *ret_lines = lines;
    else
        kap_map_free(lines);
    return st;
}

enum kap_status kap_yaml_name_file(struct kap_error *err, const char *path)
{
    const struct kap_error was = *err;
    const struct kap_str prefix = KAP_STR("yaml: line ");
    const char *line = was.msg + prefix.n;
    const char *cause = kap_str_has_prefix(kap_str(was.msg), prefix) ? strchr(line, ':') : NULL;
    if (!cause)
        return kap_wrap(err, "%s", path);
    return kap_fail(err, was.status, "%s:%.*s%s", path, (int)strspn(line, "0123456789"), line, cause);
}

/* --- Writing --- */

/* libyaml's output callback, which appends to the struct kap_buf in `ctx`. */
static int write_piece(void *ctx, unsigned char *piece, size_t n)
{
    kap_buf_addn(ctx, piece, n);
    return 1;
}

/* Emits an event. `is_initialized` is the result of the libyaml call that has filled it in. Returns false if either
 * step fails. */
static bool emit(yaml_emitter_t *e, yaml_event_t *ev, int is_initialized)
{
    return is_initialized && yaml_emitter_emit(e, ev);
}

/* Emits a string as a literal block if it has several lines, and otherwise in quotes, so that it cannot be read back as
 * another type. */
static bool emit_text(yaml_emitter_t *e, const char *s, size_t n)
{
    yaml_event_t ev;
    const bool lines = memchr(s, '\n', n) != NULL;
    const yaml_scalar_style_t style = lines ? YAML_LITERAL_SCALAR_STYLE : YAML_SINGLE_QUOTED_SCALAR_STYLE;
    return emit(e, &ev,
                yaml_scalar_event_initialize(&ev, NULL, NULL, (yaml_char_t *)(uintptr_t)s, (int)n, 0, 1, style));
}

static bool emit_plain(yaml_emitter_t *e, const char *s)
{
    yaml_event_t ev;
    return emit(
        e, &ev,
        yaml_scalar_event_initialize(&ev, NULL, NULL, (yaml_char_t *)(uintptr_t)s, -1, 1, 0, YAML_PLAIN_SCALAR_STYLE));
}

/* Returns whether a key can be written without quotes. */
static bool is_plain_key(const char *s)
{
    const struct kap_str t = kap_str(s);
    return *s && s[strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_-")] == '\0' && *s != '-' &&
           !is_one_of(t, true_words, KAP_COUNT(true_words)) && !is_one_of(t, false_words, KAP_COUNT(false_words)) &&
           !is_one_of(t, null_words, KAP_COUNT(null_words));
}

static bool emit_value(yaml_emitter_t *e, const json_t *v);

static bool emit_object(yaml_emitter_t *e, const json_t *v)
{
    yaml_event_t ev;
    const char *key;
    json_t *member;
    bool ok = emit(e, &ev, yaml_mapping_start_event_initialize(&ev, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE));
    json_object_foreach((json_t *)(uintptr_t)v, key, member)
        ok = ok && (is_plain_key(key) ? emit_plain(e, key) : emit_text(e, key, strlen(key))) && emit_value(e, member);
    return ok && emit(e, &ev, yaml_mapping_end_event_initialize(&ev));
}

static bool emit_array(yaml_emitter_t *e, const json_t *v)
{
    yaml_event_t ev;
    bool ok = emit(e, &ev, yaml_sequence_start_event_initialize(&ev, NULL, NULL, 1, YAML_BLOCK_SEQUENCE_STYLE));
    for (size_t i = 0; i < json_array_size(v); i++)
        ok = ok && emit_value(e, json_array_get(v, i));
    return ok && emit(e, &ev, yaml_sequence_end_event_initialize(&ev));
}

static bool emit_value(yaml_emitter_t *e, const json_t *v)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    switch (json_typeof(v)) {
    case JSON_OBJECT: return emit_object(e, v);
    case JSON_ARRAY: return emit_array(e, v);
    case JSON_STRING: return emit_text(e, json_string_value(v), json_string_length(v));
    case JSON_INTEGER: kap_number_i64(&b, json_integer_value(v)); break;
    case JSON_REAL: kap_number_json(&b, json_real_value(v)); break;
    case JSON_TRUE: kap_buf_adds(&b, "true"); break;
    case JSON_FALSE: kap_buf_adds(&b, "false"); break;
    case JSON_NULL: kap_buf_adds(&b, "null"); break;
    }
    if (json_is_real(v) && !strpbrk(b.p, ".eE")) /* Append ".0", so that the number is read back as a float. */
        kap_buf_adds(&b, ".0");
    return emit_plain(e, kap_buf_str(&b).p);
}

enum kap_status kap_yaml_write(const json_t *tree, struct kap_buf *out, struct kap_error *err)
{
    yaml_emitter_t e;
    yaml_event_t ev;
    if (!yaml_emitter_initialize(&e))
        return kap_fail(err, KAP_EINTERNAL, "out of memory");
    yaml_emitter_set_output(&e, write_piece, out);
    yaml_emitter_set_unicode(&e, 1);
    yaml_emitter_set_width(&e, -1);
    const bool ok = emit(&e, &ev, yaml_stream_start_event_initialize(&ev, YAML_UTF8_ENCODING)) &&
                    emit(&e, &ev, yaml_document_start_event_initialize(&ev, NULL, NULL, NULL, 1)) &&
                    emit_value(&e, tree) && emit(&e, &ev, yaml_document_end_event_initialize(&ev, 1)) &&
                    emit(&e, &ev, yaml_stream_end_event_initialize(&ev));
    enum kap_status st = KAP_OK;
    if (!ok)
        st = kap_fail(err, KAP_EINVAL, "cannot be written as YAML: %s", e.problem ? e.problem : "not a text");
    yaml_emitter_delete(&e);
    return st;
}
