/* What the files about contexts share: looking through the literal text of a page, and JavaScript and CSS in it. Internal to
 * them. */
#ifndef KAP_LANG_TEMPLATE_PAGE_H
#define KAP_LANG_TEMPLATE_PAGE_H

#include "lang/template/context.h"

#define PAGE_SPACES " \t\n\f\r"

static inline bool page_is_one_of(char c, const char *set)
{
    return c && strchr(set, c);
}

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

static inline size_t page_find_any(struct kap_str s, size_t from, const char *set)
{
    while (from < s.n && !page_is_one_of(s.p[from], set))
        from++;
    return from;
}

/* Where the text is in s; s.n: not there. */
static inline size_t page_find(struct kap_str s, size_t from, const char *text)
{
    const char *p = from < s.n ? memmem(s.p + from, s.n - from, text, strlen(text)) : NULL;
    return p ? (size_t)(p - s.p) : s.n;
}

/* U+2028 or U+2029, which end lines in JavaScript, at i. */
static inline bool page_is_line_separator(struct kap_str s, size_t i)
{
    return s.n - i >= 3 && memcmp(s.p + i, "\xe2\x80", 2) == 0 && ((unsigned char)s.p[i + 2] & 0xfe) == 0xa8;
}

static inline size_t page_fail(struct kap_page *c, const char *message, size_t at)
{
    c->error = message;
    return at;
}

static inline size_t page_scan_url(struct kap_page *c, struct kap_str s)
{
    if (page_find_any(s, 0, "#?") < s.n)
        c->url = URL_QUERY;
    else if (page_skip_space(s, 0) != s.n && c->url == URL_NONE)
        c->url = URL_PRE_QUERY;
    return s.n;
}

/* Each takes literal text in a context, changes the context, and returns the bytes consumed. */
size_t page_scan_js(struct kap_page *c, struct kap_str s);        /* context_js.c */
size_t page_scan_js_quoted(struct kap_page *c, struct kap_str s); /* strings and regular expressions */
size_t page_scan_css(struct kap_page *c, struct kap_str s);       /* context_css.c */
size_t page_scan_css_string(struct kap_page *c, struct kap_str s);
/* Types of scripts that hold JavaScript or JSON; other scripts are data or templates of their own. */
bool page_is_js_type(struct kap_str type);

#endif
