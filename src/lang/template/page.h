/* Helpers for scanning the literal text of an HTML template, shared by context.c (HTML), context_js.c (JavaScript) and
 * context_css.c (CSS). These files track the context (`struct kap_page` in context.h): where in the page the scan is,
 * such as in an attribute or a script. The context decides how a value that is inserted there must be escaped. All
 * functions are thread-safe. */
#ifndef KAP_LANG_TEMPLATE_PAGE_H
#define KAP_LANG_TEMPLATE_PAGE_H

#include "lang/template/context.h"

/* The white space characters of HTML. */
#define PAGE_SPACES " \t\n\f\r"

/* Returns true if `c` is one of the characters in `set`. */
static inline bool page_is_one_of(char c, const char *set)
{
    return c && strchr(set, c);
}

/* Returns the index of the first byte at or after `i` that is not white space, or `s.n`. */
static inline size_t page_skip_space(struct kap_str s, size_t i)
{
    while (i < s.n && page_is_one_of(s.p[i], PAGE_SPACES))
        i++;
    return i;
}

static inline struct kap_str page_trim_right(struct kap_str s)
{
    while (s.n && page_is_one_of(s.p[s.n - 1], PAGE_SPACES))
        s.n--;
    return s;
}

/* Returns the index of the first byte at or after `from` that is in `set`, or `s.n`. */
static inline size_t page_find_any(struct kap_str s, size_t from, const char *set)
{
    while (from < s.n && !page_is_one_of(s.p[from], set))
        from++;
    return from;
}

/* Returns the index of the first occurrence of `text` at or after `from`, or `s.n`. */
static inline size_t page_find(struct kap_str s, size_t from, const char *text)
{
    const char *p = from < s.n ? memmem(s.p + from, s.n - from, text, strlen(text)) : NULL;
    return p ? (size_t)(p - s.p) : s.n;
}

/* Returns true if U+2028 or U+2029, which end a line in JavaScript, begins at index `i`. */
static inline bool page_is_line_separator(struct kap_str s, size_t i)
{
    return s.n - i >= 3 && memcmp(s.p + i, "\xe2\x80", 2) == 0 && ((unsigned char)s.p[i + 2] & 0xfe) == 0xa8;
}

/* Records a syntax error in the context. Returns its offset `at`, so that a scan function can return the result
 * directly. */
static inline size_t page_fail(struct kap_page *c, const char *message, size_t at)
{
    c->error = message;
    return at;
}

/* Scans text inside a URL, and records in `c->url` whether the URL or its query has begun. Consumes all of `s`. */
static inline size_t page_scan_url(struct kap_page *c, struct kap_str s)
{
    if (page_find_any(s, 0, "#?") < s.n)
        c->url = URL_QUERY;
    else if (page_skip_space(s, 0) != s.n && c->url == URL_NONE)
        c->url = URL_PRE_QUERY;
    return s.n;
}

/* --- Scan functions: each reads `s` up to a change of state, updates `c`, and returns the bytes read --- */
/* Scans JavaScript code, up to the start of a string, a comment or a regular expression, or a division. */
size_t page_scan_js(struct kap_page *c, struct kap_str s);
/* Scans a JavaScript string, template literal or regular expression up to its end. */
size_t page_scan_js_quoted(struct kap_page *c, struct kap_str s);
/* Scans CSS, up to the start of a string, a comment or a url(). */
size_t page_scan_css(struct kap_page *c, struct kap_str s);
/* Scans a CSS string or url() up to its end. */
size_t page_scan_css_string(struct kap_page *c, struct kap_str s);
/* Returns true if a <script> with this type attribute contains JavaScript or JSON. Other scripts contain data or
 * templates of their own. */
bool page_is_js_type(struct kap_str type);

#endif
