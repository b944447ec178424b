/* The escapers of Go's html/template. Each appends a value in a form that is safe in one context of an HTML page, such
 * as text, an attribute, a URL, JavaScript or CSS. escape.c chooses the escapers of each {{..}} action, and exec.c
 * applies them through kap_tescape() (internal.h), which appends a value as one escaper encodes it. The escape
 * functions encode special characters, while the filter functions replace an unsafe value as a whole. */
#include "base/encoding/json.h"
#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "base/text/escape.h"
#include "lang/template/context.h"
#include "lang/template/internal.h"
#include <ctype.h>
#include <math.h>

#define FAILSAFE "ZgotmplZ" /* Go's replacement for a value that is unsafe in its context. */

static bool is_alnum(unsigned char c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* Escapes HTML's special characters. The table maps a byte to the index of its replacement; NUL becomes U+FFFD. */
static void escape_html(struct kap_buf *b, struct kap_str s)
{
    static const struct kap_escapes entities = {
        { 1, ['"'] = 2, ['&'] = 3, ['\''] = 4, ['+'] = 5, ['<'] = 6, ['>'] = 7 },
        { { "", 1 },
          { "\xef\xbf\xbd", 3 },
          { "&#34;", 5 },
          { "&amp;", 5 },
          { "&#39;", 5 },
          { "&#43;", 5 },
          { "&lt;", 4 },
          { "&gt;", 4 } },
    };
    kap_escape(b, s, &entities);
}

/* Escapes an attribute value without quotes, which white space would end. An empty value is replaced, because a browser
 * would take the next attribute as the value of this one. */
static void escape_unquoted(struct kap_buf *b, struct kap_str s)
{
    if (s.n == 0)
        kap_buf_adds(b, FAILSAFE);
    for (size_t i = 0, n; i < s.n; i += n) {
        uint32_t rune;
        n = kap_utf8_decode(s.p + i, s.n - i, &rune);
        if (n == 0) {
            rune = 0xfffd;
            n = 1;
        }
        if (rune == 0 || (rune >= 0xfdd0 && rune <= 0xfdef) || (rune >= 0xfff0 && rune <= 0xffff))
            kap_buf_addf(b, "&#x%x;", rune ? rune : 0xfffd);
        else if (rune < 0x80 && strchr("\t\n\v\f\r =`", (int)rune))
            kap_buf_addf(b, "&#%u;", rune);
        else
            escape_html(b, kap_strn(s.p + i, n));
    }
}

/* Appends an attribute name in lower case. Only alphanumeric names of plain-text attributes pass, so that data cannot
 * create an attribute such as onclick or href. */
static void filter_attr_name(struct kap_buf *b, struct kap_str s)
{
    bool is_safe = s.n > 0 && kap_page_classify_attr(s) == ATTR_PLAIN;
    for (size_t i = 0; i < s.n && is_safe; i++)
        is_safe = is_alnum((unsigned char)s.p[i]);
    if (!is_safe)
        kap_buf_adds(b, FAILSAFE);
    for (size_t i = 0; i < s.n && is_safe; i++)
        kap_buf_addc(b, (char)tolower((unsigned char)s.p[i]));
}

/* Appends a value as a JavaScript expression, which is its JSON. Numbers and keywords get spaces around them, so that
 * they do not merge with adjacent tokens. `text` is the printed value, which is used for durations, months and
 * weekdays. */
static void escape_js_value(struct kap_buf *b, struct kap_tvalue v, struct kap_str text)
{
    if (v.kind == KAP_T_JS) {
        kap_buf_add(b, v.s);
        return;
    }
    KAP_AUTO_BUF struct kap_buf json = { .max = KAP_T_MAX_OUTPUT };
    const bool as_text = v.kind == KAP_T_DURATION || v.kind == KAP_T_MONTH || v.kind == KAP_T_WEEKDAY;
    if (!kap_t_json(as_text ? kap_t_str(text) : v, &json)) {
        kap_buf_addf(b, " /* json: unsupported value%s */null ",
                     v.kind != KAP_T_FLOAT ? ""
                     : isnan(v.f)          ? ": NaN"
                     : v.f < 0             ? ": -Inf"
                                           : ": +Inf");
        return;
    }
    const struct kap_str s = kap_buf_str(&json);
    const bool pad = s.n > 0 && (is_alnum((unsigned char)s.p[0]) || is_alnum((unsigned char)s.p[s.n - 1]));
    if (pad)
        kap_buf_addc(b, ' ');
    kap_buf_add(b, s);
    if (pad)
        kap_buf_addc(b, ' ');
}

/* Returns the escape sequence for a byte in a JavaScript string, or NULL if it has no fixed one. */
static const char *find_js_escape(unsigned char c)
{
    switch (c) {
    case '\t': return "\\t";
    case '\n': return "\\n";
    case '\f': return "\\f";
    case '\r': return "\\r";
    case '"': return "\\u0022";
    case '`': return "\\u0060";
    case '&': return "\\u0026";
    case '\'': return "\\u0027";
    case '+': return "\\u002b";
    case '/': return "\\/";
    case '<': return "\\u003c";
    case '>': return "\\u003e";
    case '\\': return "\\\\";
    default: return NULL;
    }
}

/* Escapes U+2028 or U+2029 at index `*i`, because they end a line in older JavaScript. Returns false if neither is
 * there, and otherwise moves `*i` to the character's last byte. */
static bool escape_line_separator(struct kap_buf *b, struct kap_str s, size_t *i)
{
    if (s.n - *i < 3 || memcmp(s.p + *i, "\xe2\x80", 2) != 0 || ((unsigned char)s.p[*i + 2] & 0xfe) != 0xa8)
        return false;
    kap_buf_adds(b, s.p[*i + 2] & 1 ? "\\u2029" : "\\u2028");
    *i += 2;
    return true;
}

/* Escapes text for a JavaScript string. The characters in `also_escaped` get a backslash too. */
static void escape_js_string(struct kap_buf *b, struct kap_str s, const char *also_escaped)
{
    for (size_t i = 0; i < s.n; i++) {
        const char *escaped = find_js_escape((unsigned char)s.p[i]);
        if (escape_line_separator(b, s, &i))
            continue;
        if (escaped)
            kap_buf_adds(b, escaped);
        else if ((unsigned char)s.p[i] < ' ')
            kap_buf_addf(b, "\\u%04x", s.p[i]);
        else if (strchr(also_escaped, s.p[i]))
            kap_buf_addf(b, "\\%c", s.p[i]);
        else
            kap_buf_addc(b, s.p[i]);
    }
}

static void escape_js_regex(struct kap_buf *b, struct kap_str s)
{
    if (s.n == 0)
        kap_buf_adds(b, "(?:)"); /* An empty regular expression, "//", would start a comment. */
    escape_js_string(b, s, "$()*-.?[]^{|}");
}

/* Escapes text for a CSS string. A space ends a hexadecimal escape where the next character could be read as part of
 * it. */
static void escape_css(struct kap_buf *b, struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++) {
        const unsigned char c = (unsigned char)s.p[i];
        if (c == '\\') {
            kap_buf_adds(b, "\\\\");
        } else if (c == 0 || strchr("\t\n\f\r\"&'()+/:;<>{}", c)) {
            kap_buf_addf(b, "\\%x", c);
            const unsigned char after = i + 1 < s.n ? (unsigned char)s.p[i + 1] : ' ';
            if (kap_hex_digit((char)after) >= 0 || (after && strchr(" \t\n\f\r", after)))
                kap_buf_addc(b, ' ');
        } else {
            kap_buf_addc(b, (char)c);
        }
    }
}

/* Appends the value of a CSS property if it is harmless, like a number, a name or a colour. Replaces anything that
 * could contain code or end the declaration. */
static void filter_css_value(struct kap_buf *b, struct kap_str value)
{
    KAP_AUTO_BUF struct kap_buf decoded = { .max = KAP_T_MAX_OUTPUT }, letters = { .max = KAP_T_MAX_OUTPUT };
    kap_css_decode(&decoded, value);
    const struct kap_str s = kap_buf_str(&decoded);
    bool is_unsafe = false;
    for (size_t i = 0; i < s.n && !is_unsafe; i++) {
        const unsigned char c = (unsigned char)s.p[i];
        is_unsafe = c == 0 || strchr("\"'()/;@[\\]`{}<>", c) || (c == '-' && i > 0 && s.p[i - 1] == '-');
        if (is_alnum(c) || c == '_')
            kap_buf_addc(&letters, (char)tolower(c));
    }
    const struct kap_str text = kap_buf_str(&letters);
    is_unsafe = is_unsafe || memmem(text.p, text.n, "expression", 10) || memmem(text.p, text.n, "mozbinding", 10);
    if (is_unsafe)
        kap_buf_adds(b, FAILSAFE);
    else
        kap_buf_add(b, s);
}

/* Percent-encodes text for a URL. With `normalize`, the text is itself a URL, so its delimiters and existing escapes
 * are kept. */
static void escape_url(struct kap_buf *b, struct kap_str s, bool normalize)
{
    kap_percent_encode(b, s, normalize ? KAP_URL_UNRESERVED "!#$&*+,/:;=?@[]" : KAP_URL_UNRESERVED,
                       KAP_PERCENT_LOWER_CASE | (normalize ? KAP_PERCENT_KEEP_ESCAPES : 0));
}

/* Returns true if the URL is relative, or has the scheme http, https or mailto. */
static bool is_safe_url(struct kap_str s)
{
    static const char *const schemes[] = { "http", "https", "mailto" };
    const char *colon = memchr(s.p, ':', s.n);
    bool safe = !colon || memchr(s.p, '/', (size_t)(colon - s.p));
    for (size_t i = 0; i < KAP_COUNT(schemes) && !safe; i++)
        safe = kap_str_is_nocase(kap_strn(s.p, (size_t)(colon - s.p)), schemes[i]);
    return safe;
}

static void filter_url(struct kap_buf *b, struct kap_str s)
{
    if (is_safe_url(s))
        kap_buf_add(b, s);
    else
        kap_buf_adds(b, "#" FAILSAFE);
}

static bool is_space(char c)
{
    return c && strchr(" \t\n\f\r", c);
}

/* Escapes one entry of a srcset attribute: a URL and an optional size such as " 2x". An unsafe entry is replaced. */
static void escape_srcset_entry(struct kap_buf *b, struct kap_str s)
{
    size_t start = 0;
    while (start < s.n && is_space(s.p[start]))
        start++;
    size_t end = start;
    while (end < s.n && !is_space(s.p[end]))
        end++;
    bool safe = is_safe_url(kap_strn(s.p + start, end - start));
    for (size_t i = end; i < s.n && safe; i++)
        safe = is_space(s.p[i]) || is_alnum((unsigned char)s.p[i]);
    if (!safe) {
        kap_buf_adds(b, "#" FAILSAFE);
        return;
    }
    kap_buf_addn(b, s.p, start);
    escape_url(b, kap_strn(s.p + start, end - start), true);
    kap_buf_addn(b, s.p + end, s.n - end);
}

static void escape_srcset(struct kap_buf *b, struct kap_str s)
{
    for (const char *comma; (comma = memchr(s.p, ',', s.n)); s = kap_strn(comma + 1, s.n - (size_t)(comma + 1 - s.p))) {
        escape_srcset_entry(b, kap_strn(s.p, (size_t)(comma - s.p)));
        kap_buf_addc(b, ',');
    }
    escape_srcset_entry(b, s);
}

/* Escapes trusted HTML for a context in which tags have no meaning, but keeps its character references. With
 * `strips_tags`, which is for attributes, the tags are removed. */
static void normalize_html(struct kap_buf *b, struct kap_str s, bool strips_tags)
{
    for (size_t i = 0; i < s.n; i++) {
        const bool is_tag = s.p[i] == '<' && i + 1 < s.n && (s.p[i + 1] == '/' || isalpha((unsigned char)s.p[i + 1]));
        if (is_tag && strips_tags) {
            while (i < s.n && s.p[i] != '>')
                i++;
        } else if (s.p[i] == '&') {
            kap_buf_addc(b, '&');
        } else {
            escape_html(b, kap_strn(s.p + i, 1));
        }
    }
}

/* Appends a string that the template has marked with safeHtml or safeUrl, with less escaping than usual. Returns false,
 * and appends nothing, if the string has no such mark or the mark does not apply to this escaper. */
static bool add_safe_content(struct kap_buf *b, enum kap_tescaper how, struct kap_tvalue v)
{
    const bool is_html = v.content == KAP_T_SAFE_HTML, is_url = v.content == KAP_T_SAFE_URL;
    if ((is_html && how == KAP_ESC_HTML) || (is_url && how == KAP_ESC_URL_FILTER))
        kap_buf_add(b, v.s);
    else if (is_html && (how == KAP_ESC_ATTR || how == KAP_ESC_RCDATA))
        normalize_html(b, v.s, how == KAP_ESC_ATTR);
    else if (is_url && how == KAP_ESC_URL)
        escape_url(b, v.s, true);
    else
        return false;
    return true;
}

void kap_tescape(struct kap_buf *b, enum kap_tescaper how, struct kap_tvalue v)
{
    if (v.kind == KAP_T_STRING && add_safe_content(b, how, v))
        return;
    KAP_AUTO_BUF struct kap_buf text = { .max = KAP_T_MAX_OUTPUT };
    const bool is_own_escaper = how == KAP_ESC_OWN_HTML || how == KAP_ESC_OWN_URLQUERY;
    const bool nil = kap_t_is_nil(v); /* Nil prints as empty text, except through the functions html and urlquery. */
    const bool is_text = v.kind == KAP_T_STRING || v.kind == KAP_T_JS;
    if (nil && is_own_escaper)
        kap_buf_adds(&text, "<no value>");
    else if (!nil && !is_text)
        kap_t_print(&text, &v, 1);
    const struct kap_str s = is_text ? v.s : kap_buf_str(&text);
    switch (how) {
    case KAP_ESC_NONE: kap_buf_add(b, s); return;
    case KAP_ESC_HTML:
    case KAP_ESC_ATTR:
    case KAP_ESC_RCDATA: escape_html(b, s); return;
    case KAP_ESC_UNQUOTED: escape_unquoted(b, s); return;
    case KAP_ESC_COMMENT: return;
    case KAP_ESC_ATTR_NAME: filter_attr_name(b, s); return;
    case KAP_ESC_JS_VALUE: escape_js_value(b, v, s); return;
    case KAP_ESC_JS_STRING: escape_js_string(b, s, ""); return;
    case KAP_ESC_JS_REGEX: escape_js_regex(b, s); return;
    case KAP_ESC_CSS: escape_css(b, s); return;
    case KAP_ESC_CSS_VALUE: filter_css_value(b, s); return;
    case KAP_ESC_URL_FILTER: filter_url(b, s); return;
    case KAP_ESC_URL_NORMALIZE: escape_url(b, s, true); return;
    case KAP_ESC_URL: escape_url(b, s, false); return;
    case KAP_ESC_SRCSET: escape_srcset(b, s); return;
    case KAP_ESC_OWN_HTML: kap_t_escape_html(b, s); return;
    case KAP_ESC_OWN_URLQUERY: kap_url_escape(b, s); return;
    }
}
