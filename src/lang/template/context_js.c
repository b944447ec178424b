/* Scans the JavaScript in the literal text of an HTML template, to track whether a position is in code, a string, a
 * regular expression or a comment. That context decides how an inserted value is escaped. context.h describes the
 * states.
 *
 * page.h declares the exported functions. page_scan_js() scans code up to the next quote or '/', and
 * page_scan_js_quoted() scans a string or regular expression up to its end. Both update the context `c`, and return the
 * number of bytes consumed. page_is_js_type() says whether the type attribute of a <script> means JavaScript or
 * JSON. */
#include "lang/template/page.h"

#include "base/memory/mem.h"

#include <ctype.h>

static bool is_js_name_char(char c)
{
    return isalnum((unsigned char)c) || c == '_' || c == '$';
}

/* Returns whether a '/' after the code `s` would start a regular expression or a division, judging by the last token.
 * Returns `before` if `s` is only white space. */
static enum kap_page_js classify_next_slash(struct kap_str s, enum kap_page_js before)
{
    static const char *const words[] = { "break", "case",       "continue", "delete", "do",  "else",   "finally",
                                         "in",    "instanceof", "return",   "throw",  "try", "typeof", "void" };
    for (;;) {
        s = page_trim_right(s);
        if (s.n < 3 || !page_is_line_separator(s, s.n - 3))
            break;
        s.n -= 3;
    }
    if (s.n == 0)
        return before;
    const char last = s.p[s.n - 1];
    if (last == '+' || last == '-') { /* "x++ / 2" is a division, but "x + /re/" has a regular expression. */
        size_t count = 0;
        while (count < s.n && s.p[s.n - 1 - count] == last)
            count++;
        return count % 2 == 1 ? JS_REGEXP : JS_DIV;
    }
    if (last == '.')
        return s.n > 1 && isdigit((unsigned char)s.p[s.n - 2]) ? JS_DIV : JS_REGEXP;
    if (page_is_one_of(last, ",<>=*%&|^?!~([;:{}"))
        return JS_REGEXP;
    size_t start = s.n;
    while (start > 0 && is_js_name_char(s.p[start - 1]))
        start--;
    for (size_t i = 0; i < KAP_COUNT(words); i++)
        if (kap_str_is(kap_strn(s.p + start, s.n - start), words[i]))
            return JS_REGEXP;
    return JS_DIV;
}

size_t page_scan_js(struct kap_page *c, struct kap_str s)
{
    const size_t i = page_find_any(s, 0, "\"'`/");
    c->js = classify_next_slash(kap_strn(s.p, i), c->js);
    if (i == s.n)
        return s.n;
    const char next = i + 1 < s.n ? s.p[i + 1] : 0;
    if (s.p[i] != '/') {
        c->state = s.p[i] == '"' ? ST_JS_DQ : s.p[i] == '\'' ? ST_JS_SQ : ST_JS_TEMPLATE;
        c->js = JS_REGEXP;
        return i + 1;
    }
    if (next == '/' || next == '*') {
        c->state = next == '/' ? ST_JS_LINE : ST_JS_BLOCK;
        return i + 2;
    }
    if (c->js == JS_UNKNOWN)
        return page_fail(c, "'/' could start a division or a regular expression", i);
    if (c->js == JS_DIV)
        c->js = JS_REGEXP;
    else
        c->state = ST_JS_REGEX;
    return i + 1;
}

size_t page_scan_js_quoted(struct kap_page *c, struct kap_str s)
{
    const char *special = c->state == ST_JS_DQ         ? "\\\""
                          : c->state == ST_JS_SQ       ? "\\'"
                          : c->state == ST_JS_TEMPLATE ? "\\`"
                                                       : "\\/[]";
    bool in_char_class = false;
    for (size_t i = 0; (i = page_find_any(s, i, special)) < s.n; i++) {
        if (s.p[i] == '\\') {
            if (++i == s.n)
                return page_fail(c, "unfinished escape sequence in a string of JavaScript", i - 1);
        } else if (s.p[i] == '[') {
            in_char_class = true;
        } else if (s.p[i] == ']') {
            in_char_class = false;
        } else if (!in_char_class) {
            c->state = ST_JS;
            c->js = JS_DIV;
            return i + 1;
        }
    }
    return in_char_class ? page_fail(c, "unfinished set of characters in a regular expression of JavaScript", s.n)
                         : s.n;
}

bool page_is_js_type(struct kap_str type)
{
    static const char *const types[] = {
        "application/ecmascript",
        "application/javascript",
        "application/json",
        "application/ld+json",
        "application/x-ecmascript",
        "application/x-javascript",
        "module",
        "text/ecmascript",
        "text/javascript",
        "text/javascript1.0",
        "text/javascript1.1",
        "text/javascript1.2",
        "text/javascript1.3",
        "text/javascript1.4",
        "text/javascript1.5",
        "text/jscript",
        "text/livescript",
        "text/x-ecmascript",
        "text/x-javascript",
    };
    type = kap_str_trim(kap_strn(type.p, page_find_any(type, 0, ";")));
    for (size_t i = 0; i < KAP_COUNT(types); i++)
        if (kap_str_is_nocase(type, types[i]))
            return true;
    return false;
}
