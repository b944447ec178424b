/* Implements the JSON writer of base/encoding/json.h. Each function appends text to the writer's buffer, or passes the
 * value to json_tree.c if the writer builds a tree. Strings are escaped with the tables of base/text/escape.h. Parsing
 * is in json_read.c. */
#include "base/encoding/json.h"
#include "base/text/escape.h"
#include "base/time/gotime.h"
#include "base/numbers/number.h"
#include <assert.h>
#include <math.h>

void kap_json_init(struct kap_json *j, struct kap_buf *out, bool indent)
{
    *j = (struct kap_json){ .out = out, .indent = indent };
    j->first[0] = true;
}

/* Starts a new indented line, if the writer indents. */
static void add_newline(struct kap_json *j)
{
    if (!j->indent)
        return;
    kap_buf_addc(j->out, '\n');
    for (int i = 0; i < j->depth; i++)
        kap_buf_adds(j->out, "    ");
}

/* Writes what must precede a key or a value: a comma unless it is the first one, and a new line. A value after a key
 * needs neither. */
static void add_separator(struct kap_json *j)
{
    if (j->after_key) {
        j->after_key = false;
        return;
    }
    if (!j->first[j->depth])
        kap_buf_addc(j->out, ',');
    j->first[j->depth] = false;
    if (j->depth > 0)
        add_newline(j);
}

static void open_container(struct kap_json *j, char c)
{
    add_separator(j);
    kap_buf_addc(j->out, c);
    assert(j->depth + 1 < KAP_JSON_DEPTH);
    j->first[++j->depth] = true;
}

static void close_container(struct kap_json *j, char c)
{
    const bool empty = j->first[j->depth--];
    if (!empty)
        add_newline(j);
    kap_buf_addc(j->out, c);
}

void kap_json_object(struct kap_json *j)
{
    if (j->tree) {
        kap_json_tree_open(j, json_object());
        return;
    }
    open_container(j, '{');
}

void kap_json_object_end(struct kap_json *j)
{
    if (j->tree) {
        kap_json_tree_close(j);
        return;
    }
    close_container(j, '}');
}

void kap_json_array(struct kap_json *j)
{
    if (j->tree) {
        kap_json_tree_open(j, json_array());
        return;
    }
    open_container(j, '[');
}

void kap_json_array_end(struct kap_json *j)
{
    if (j->tree) {
        kap_json_tree_close(j);
        return;
    }
    close_container(j, ']');
}

/* The actions of the two escape tables below. Each value from QUOTE on is an index into TEXTS, the replacements. STOP
 * is for the other control characters and for non-ASCII bytes, which may be invalid UTF-8; add_runes() writes those. */
enum { STOP = KAP_ESCAPE_STOP, QUOTE = 1, BACKSLASH, LINE_FEED, RETURN, TAB, LESS, GREATER, AMPERSAND };
#define STOP8 STOP, STOP, STOP, STOP, STOP, STOP, STOP, STOP
#define STOP64 STOP8, STOP8, STOP8, STOP8, STOP8, STOP8, STOP8, STOP8
#define CONTROLS \
    STOP8, STOP, TAB, LINE_FEED, STOP, STOP, RETURN, STOP, STOP, STOP8, \
        STOP8, [0x80] = STOP64, STOP64, ['"'] = QUOTE, ['\\'] = BACKSLASH
#define TEXTS \
    { \
        { "", 1 }, { "\\\"", 2 }, { "\\\\", 2 }, { "\\n", 2 }, { "\\r", 2 }, { "\\t", 2 }, { "\\u003c", 6 }, \
            { "\\u003e", 6 }, { "\\u0026", 6 }, \
    }
static const struct kap_escapes plain_escapes = { { CONTROLS }, TEXTS };
static const struct kap_escapes html_escapes = { { CONTROLS, ['<'] = LESS, ['>'] = GREATER, ['&'] = AMPERSAND },
                                                 TEXTS };

/* Appends the escape \uXXXX for a UTF-16 code unit. */
static void add_unicode_escape(struct kap_buf *out, uint32_t unit)
{
    static const char hex[] = "0123456789abcdef";
    const char text[] = { '\\', 'u', hex[unit >> 12 & 15], hex[unit >> 8 & 15], hex[unit >> 4 & 15], hex[unit & 15] };
    kap_buf_addn(out, text, sizeof text);
}

/* Appends the beginning of `s`, at which the escape table has stopped, and returns the number of bytes consumed. A run
 * of valid non-ASCII characters is copied. A control character, U+2028 or U+2029 is escaped, and an invalid byte
 * becomes \ufffd. */
static size_t add_runes(struct kap_buf *out, struct kap_str s)
{
    size_t same = 0, n = 0;
    uint32_t rune = 0;
    while (same < s.n && (unsigned char)s.p[same] >= 0x80) {
        n = kap_utf8_decode(s.p + same, s.n - same, &rune);
        if (n == 0 || rune == 0x2028 || rune == 0x2029)
            break;
        same += n;
    }
    if (same) {
        kap_buf_addn(out, s.p, same);
        return same;
    }
    const bool control = (unsigned char)s.p[0] < 0x80;
    add_unicode_escape(out, control ? (unsigned char)s.p[0] : n ? rune : 0xfffd);
    return n ? n : 1;
}

/* The fast path for most strings: appends `s` in quotes if it is short and needs no escaping. Otherwise appends nothing
 * and returns false. */
static bool try_add_short(struct kap_buf *out, struct kap_str s, const struct kap_escapes *how)
{
    enum { SHORT = 64 };
    char *to = s.n <= SHORT ? kap_buf_reserve(out, s.n + 2) : NULL;
    if (!to || !kap_escape_copy(to + 1, s, how))
        return false;
    to[0] = '"';
    to[s.n + 1] = '"';
    to[s.n + 2] = '\0';
    out->n += s.n + 2;
    return true;
}

void kap_json_escape(struct kap_buf *out, struct kap_str s, bool html)
{
    if (try_add_short(out, s, html ? &html_escapes : &plain_escapes))
        return;
    kap_buf_addc(out, '"');
    while (s.n) {
        size_t n = kap_escape(out, s, html ? &html_escapes : &plain_escapes);
        if (n < s.n)
            n += add_runes(out, kap_strn(s.p + n, s.n - n));
        s = kap_strn(s.p + n, s.n - n);
    }
    kap_buf_addc(out, '"');
}

static void add_str(struct kap_json *j, struct kap_str s)
{
    add_separator(j);
    if (!try_add_short(j->out, s, j->no_html_escape ? &plain_escapes : &html_escapes))
        kap_json_escape(j->out, s, !j->no_html_escape);
}

void kap_json_keyn(struct kap_json *j, struct kap_str key)
{
    if (j->tree) {
        kap_json_tree_key(j, key);
        return;
    }
    add_str(j, key);
    kap_buf_addc(j->out, ':');
    if (j->indent)
        kap_buf_addc(j->out, ' ');
    j->after_key = true;
}

void kap_json_str(struct kap_json *j, struct kap_str s)
{
    if (j->tree) {
        kap_json_tree_add(j, kap_json_tree_str(s));
        return;
    }
    add_str(j, s);
}

void kap_json_cstr(struct kap_json *j, const char *s)
{
    if (s)
        kap_json_str(j, kap_str(s));
    else
        kap_json_null(j);
}

void kap_json_i64(struct kap_json *j, int64_t i)
{
    if (j->tree) {
        kap_json_tree_add(j, json_integer(i));
        return;
    }
    add_separator(j);
    kap_number_i64(j->out, i);
}

void kap_json_u64(struct kap_json *j, uint64_t u)
{
    if (j->tree) {
        kap_json_tree_add(j, json_integer((json_int_t)u));
        return;
    }
    add_separator(j);
    kap_number_u64(j->out, u);
}

void kap_json_f64(struct kap_json *j, double f)
{
    if (!isfinite(f)) {
        j->bad_float = true;
        kap_json_null(j);
        return;
    }
    if (j->tree) {
        kap_json_tree_add(j, kap_json_tree_f64(f));
        return;
    }
    add_separator(j);
    kap_number_json(j->out, f);
}

void kap_json_bool(struct kap_json *j, bool b)
{
    if (j->tree) {
        kap_json_tree_add(j, json_boolean(b));
        return;
    }
    add_separator(j);
    kap_buf_add(j->out, b ? KAP_STR("true") : KAP_STR("false"));
}

void kap_json_null(struct kap_json *j)
{
    if (j->tree) {
        kap_json_tree_add(j, json_null());
        return;
    }
    add_separator(j);
    kap_buf_add(j->out, KAP_STR("null"));
}

void kap_json_raw(struct kap_json *j, struct kap_str json)
{
    if (j->tree)
        kap_json_tree_sync(j);
    else
        add_separator(j);
    kap_buf_add(j->out, json);
}

void kap_json_time(struct kap_json *j, int64_t time_ns)
{
    kap_json_raw(j, KAP_STR(""));
    kap_buf_addc(j->out, '"');
    kap_time_rfc3339nano(j->out, time_ns);
    kap_buf_addc(j->out, '"');
}

const char *kap_json_type(const json_t *v)
{
    static const char *const names[] = {
        [JSON_OBJECT] = "object", [JSON_ARRAY] = "array", [JSON_STRING] = "string", [JSON_INTEGER] = "number",
        [JSON_REAL] = "number",   [JSON_TRUE] = "bool",   [JSON_FALSE] = "bool",    [JSON_NULL] = "null",
    };
    return names[json_typeof(v)];
}
