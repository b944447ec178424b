/* The state machine that follows the literal text of an HTML template and tracks the context (`struct kap_page`):
 * whether a position is in text, a tag, an attribute, a script and so on. context.h explains its use. This file handles
 * HTML itself; context_js.c and context_css.c handle scripts and styles.
 *
 * Each scan function reads the text `s` up to the next change of state, updates the context `c`, and returns the number
 * of bytes consumed. */
#include "lang/template/page.h"

#include "base/memory/mem.h"
#include "lang/template/internal.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

/* Indexed by `enum kap_page_element`. */
static const char *const element_names[] = { "", "script", "style", "textarea", "title" };

bool kap_page_equals(struct kap_page a, struct kap_page b)
{
    return a.state == b.state && a.delim == b.delim && a.url == b.url && a.js == b.js && a.attr == b.attr &&
           a.element == b.element;
}

/* --- Scanning --- */

/* Returns the end of the tag name at `i`, such as "h1", "svg:a" or "x-y", or `i` if there is none. Sets `*element` from
 * the name. */
static size_t read_tag_name(struct kap_str s, size_t i, enum kap_page_element *element)
{
    const size_t start = i;
    *element = EL_NONE;
    if (i == s.n || !isalpha((unsigned char)s.p[i]))
        return i;
    while (i < s.n) {
        const bool joins = (s.p[i] == ':' || s.p[i] == '-') && i + 1 < s.n;
        if (!isalnum((unsigned char)s.p[joins ? i + 1 : i]))
            break;
        i += joins ? 2 : 1;
    }
    for (int e = EL_SCRIPT; e <= EL_TITLE; e++)
        if (kap_str_is_nocase(kap_strn(s.p + start, i - start), element_names[e]))
            *element = (enum kap_page_element)e;
    return i;
}

/* Scans ordinary text, up to and including the next "<!--" or tag name. */
static size_t scan_text(struct kap_page *c, struct kap_str s)
{
    for (size_t i = 0;;) {
        i = page_find_any(s, i, "<");
        if (i + 1 >= s.n)
            return s.n;
        if (kap_str_has_prefix(kap_strn(s.p + i, s.n - i), KAP_STR("<!--"))) {
            *c = (struct kap_page){ .state = ST_COMMENT };
            return i + 4;
        }
        const bool is_end_tag = s.p[++i] == '/';
        i += is_end_tag;
        enum kap_page_element element;
        const size_t j = read_tag_name(s, i, &element);
        if (j != i) {
            *c = (struct kap_page){ .state = ST_TAG, .element = is_end_tag ? EL_NONE : element };
            return j;
        }
    }
}

/* Returns the end of the attribute name at `i`. A quote or '<' in the name is an error, because a browser would misread
 * it. */
static size_t find_attr_name_end(struct kap_page *c, struct kap_str s, size_t i)
{
    i = page_find_any(s, i, PAGE_SPACES "=>'\"<");
    return i < s.n && page_is_one_of(s.p[i], "'\"<") ? page_fail(c, "a quote or '<' in the name of an attribute", i)
                                                     : i;
}

/* Scans the inside of a tag: either the closing '>' or the name of the next attribute. */
static size_t scan_tag(struct kap_page *c, struct kap_str s)
{
    static const enum kap_page_state content_states[] = { ST_TEXT, ST_JS, ST_CSS, ST_RCDATA, ST_RCDATA };
    const size_t i = page_skip_space(s, 0);
    if (i == s.n)
        return s.n;
    if (s.p[i] == '>') {
        *c = (struct kap_page){ .state = content_states[c->element], .element = c->element };
        return i + 1;
    }
    const size_t j = find_attr_name_end(c, s, i);
    if (c->error)
        return j;
    if (j == i)
        return page_fail(c, "expected space, the name of an attribute or the end of the tag", i);
    const struct kap_str name = kap_strn(s.p + i, j - i);
    const enum kap_page_attr attr = kap_page_classify_attr(name);
    *c = (struct kap_page){ .state = j == s.n ? ST_ATTR_NAME : ST_AFTER_NAME, .element = c->element };
    c->attr = c->element == EL_SCRIPT && kap_str_is_nocase(name, "type") ? ATTR_SCRIPT_TYPE
              : attr == ATTR_SENSITIVE                                   ? ATTR_PLAIN
                                                                         : attr;
    return j;
}

/* The state at the start of an attribute's value, indexed by `enum kap_page_attr`. */
static const enum kap_page_state value_states[] = { ST_ATTR, ST_JS, ST_CSS, ST_URL, ST_SRCSET, ST_ATTR };

/* Scans the white space and the opening quote, if any, after an attribute's '='. */
static size_t scan_before_value(struct kap_page *c, struct kap_str s)
{
    const size_t i = page_skip_space(s, 0);
    if (i == s.n)
        return s.n;
    c->delim = s.p[i] == '"' ? DELIM_DQ : s.p[i] == '\'' ? DELIM_SQ : DELIM_SPACE;
    c->state = value_states[c->attr];
    return i + (c->delim != DELIM_SPACE);
}

/* Scans the rest of an attribute's name or, after the name, an optional '='. */
static size_t scan_attr_name(struct kap_page *c, struct kap_str s)
{
    if (c->state == ST_ATTR_NAME) {
        const size_t end = find_attr_name_end(c, s, 0);
        if (end < s.n)
            c->state = ST_AFTER_NAME;
        return end;
    }
    const size_t i = page_skip_space(s, 0);
    if (i == s.n)
        return s.n;
    const bool has_value = s.p[i] == '=';
    c->state = has_value ? ST_BEFORE_VALUE : ST_TAG;
    return i + has_value;
}

/* Scans a JavaScript or CSS comment. The line break that ends a line comment is not consumed. */
static size_t scan_code_comment(struct kap_page *c, struct kap_str s)
{
    const bool block = c->state == ST_JS_BLOCK || c->state == ST_CSS_BLOCK;
    const bool js = c->state == ST_JS_BLOCK || c->state == ST_JS_LINE;
    size_t i = block ? page_find(s, 0, "*/") : page_find_any(s, 0, js ? "\n\r" : "\n\f\r");
    for (size_t k = 0; js && !block && k < i; k++)
        if (page_is_line_separator(s, k))
            i = k;
    if (i == s.n)
        return s.n;
    c->state = js ? ST_JS : ST_CSS;
    return block ? i + 2 : i;
}

static size_t scan_html_comment(struct kap_page *c, struct kap_str s)
{
    const size_t i = page_find(s, 0, "-->");
    if (i == s.n)
        return s.n;
    *c = (struct kap_page){ .state = ST_TEXT };
    return i + 3;
}

/* Calls the scan function of the current state. */
static size_t scan_in_state(struct kap_page *c, struct kap_str s)
{
    switch (c->state) {
    case ST_TEXT: return scan_text(c, s);
    case ST_TAG: return scan_tag(c, s);
    case ST_ATTR_NAME:
    case ST_AFTER_NAME: return scan_attr_name(c, s);
    case ST_BEFORE_VALUE: return scan_before_value(c, s);
    case ST_COMMENT: return scan_html_comment(c, s);
    case ST_URL:
    case ST_SRCSET: return page_scan_url(c, s);
    case ST_JS: return page_scan_js(c, s);
    case ST_JS_DQ:
    case ST_JS_SQ:
    case ST_JS_TEMPLATE:
    case ST_JS_REGEX: return page_scan_js_quoted(c, s);
    case ST_JS_BLOCK:
    case ST_JS_LINE:
    case ST_CSS_BLOCK:
    case ST_CSS_LINE: return scan_code_comment(c, s);
    case ST_CSS: return page_scan_css(c, s);
    case ST_CSS_DQ:
    case ST_CSS_SQ:
    case ST_CSS_URL_DQ:
    case ST_CSS_URL_SQ:
    case ST_CSS_URL: return page_scan_css_string(c, s);
    case ST_ATTR:
    case ST_RCDATA:
    case ST_DEAD: break;
    }
    return s.n;
}

/* Returns the offset of the element's end tag, such as "</script", or `s.n` if there is none or the element is
 * EL_NONE. */
static size_t find_end_tag(enum kap_page_element element, struct kap_str s)
{
    const char *name = element_names[element];
    const size_t n = strlen(name);
    for (size_t i = n ? page_find(s, 0, "</") : s.n; i < s.n; i = page_find(s, i + 2, "</"))
        if (i + 2 + n < s.n && strncasecmp(s.p + i + 2, name, n) == 0 && page_is_one_of(s.p[i + 2 + n], "> \t\n\f/"))
            return i;
    return s.n;
}

/* Scans text outside of attribute values. `end` is the offset of the end tag of the enclosing script, style, title or
 * textarea, or `s.n`. */
static size_t scan_outside_value(struct kap_page *c, struct kap_str s, size_t end)
{
    if (c->element != EL_NONE && end == 0) {
        *c = (struct kap_page){ .state = ST_TEXT };
        return 0;
    }
    return scan_in_state(c, kap_strn(s.p, end));
}

/* Scans an attribute's value. If the value ends within `s`, the context returns to the tag. Otherwise its character
 * references are decoded, and it is scanned as the URL, script or style that it contains. */
static size_t scan_attr_value(struct kap_page *c, struct kap_str s)
{
    static const char *const ends[] = { "", "\"", "'", PAGE_SPACES ">" };
    const size_t end = page_find_any(s, 0, ends[c->delim]);
    if (c->delim == DELIM_SPACE) {
        const size_t bad = page_find_any(kap_strn(s.p, end), 0, "\"'<=`");
        if (bad < end)
            return page_fail(c, "a quote, '<' or '=' in a value without quotes", bad);
    }
    if (end < s.n) {
        const size_t quote = c->delim != DELIM_SPACE;
        const bool is_data_script = c->attr == ATTR_SCRIPT_TYPE && !page_is_js_type(kap_strn(s.p, end));
        *c = (struct kap_page){ .state = ST_TAG, .element = is_data_script ? EL_NONE : c->element };
        return end + quote;
    }
    KAP_AUTO_BUF struct kap_buf decoded = { 0 };
    kap_template_unescape(&decoded, s);
    const struct kap_str text = kap_buf_str(&decoded);
    for (size_t i = 0; i < text.n && !c->error;)
        i += scan_in_state(c, kap_strn(text.p + i, text.n - i));
    return s.n;
}

/* --- Output of literal text --- */

/* Appends text, and escapes each '<' before the offset `tag_start`, except that of "<!DOCTYPE". */
static void put_text(struct kap_buf *b, struct kap_str s, size_t tag_start)
{
    for (size_t i = 0; i < s.n; i++) {
        if (i < tag_start && s.p[i] == '<' && (s.n - i < 9 || strncasecmp(s.p + i, "<!DOCTYPE", 9) != 0))
            kap_buf_adds(b, "&lt;");
        else
            kap_buf_addc(b, s.p[i]);
    }
}

static bool is_comment(struct kap_page c)
{
    return c.delim == DELIM_NONE && (c.state == ST_COMMENT || c.state == ST_JS_BLOCK || c.state == ST_JS_LINE ||
                                     c.state == ST_CSS_BLOCK || c.state == ST_CSS_LINE);
}

/* Appends the replacement of a comment. A block comment in a script or style becomes a space, because it separates
 * words. In JavaScript it becomes a newline if it contains a line break, which can end a statement. Other comments
 * leave nothing. */
static void put_comment(struct kap_buf *b, enum kap_page_state state, struct kap_str s)
{
    bool breaks = page_find_any(s, 0, "\n\r") < s.n;
    for (size_t i = 0; i < s.n && !breaks; i++)
        breaks = page_is_line_separator(s, i);
    if (state == ST_JS_BLOCK || state == ST_CSS_BLOCK)
        kap_buf_addc(b, state == ST_JS_BLOCK && breaks ? '\n' : ' ');
}

/* Appends the output for a piece of text that one scan function consumed. `before` and `after` are the contexts around
 * the piece. */
static void put_piece(struct kap_buf *b, struct kap_page before, struct kap_page after, struct kap_str s)
{
    if (is_comment(before)) {
        put_comment(b, before.state, s);
        return;
    }
    if (is_comment(after)) /* Drop the comment's opening marker, which ends the piece. */
        s.n -= after.state == ST_COMMENT ? 4 : 2;
    if (before.state != ST_TEXT && before.state != ST_RCDATA) {
        kap_buf_add(b, s);
        return;
    }
    size_t tag = s.n;
    /* The last '<' of the piece starts a tag, and stays unescaped. */
    if (after.state != before.state && !is_comment(after)) {
        while (tag > 0 && s.p[tag - 1] != '<')
            tag--;
        tag = tag ? tag - 1 : s.n;
    }
    put_text(b, s, tag);
}

size_t kap_page_scan_text(struct kap_page *c, struct kap_str s, struct kap_buf *out)
{
    enum kap_page_element element = c->element;
    size_t end = 0; /* Offset of the current element's end tag, cached so that it is not searched for each piece. */
    for (size_t i = 0; i < s.n;) {
        const struct kap_page before = *c;
        const struct kap_str rest = kap_strn(s.p + i, s.n - i);
        if (i == 0 || i > end || c->element != element) {
            element = c->element;
            end = i + find_end_tag(element, rest);
        }
        const size_t used = c->delim == DELIM_NONE ? scan_outside_value(c, rest, end - i) : scan_attr_value(c, rest);
        i += used;
        if (c->error)
            return i;
        put_piece(out, before, *c, kap_strn(rest.p, used));
    }
    return s.n;
}

/* --- Inserted values and branches --- */

struct kap_page kap_page_enter_value(struct kap_page c)
{
    if (c.state == ST_TAG) {
        c.state = ST_ATTR_NAME;
    } else if (c.state == ST_AFTER_NAME) {
        c.state = ST_ATTR_NAME;
        c.attr = ATTR_PLAIN;
    } else if (c.state == ST_BEFORE_VALUE) {
        c.state = value_states[c.attr];
        c.delim = DELIM_SPACE;
        c.attr = ATTR_PLAIN;
    }
    return c;
}

bool kap_page_join(struct kap_page *a, struct kap_page b)
{
    if (a->state == ST_DEAD)
        *a = b;
    if (b.state == ST_DEAD || kap_page_equals(*a, b))
        return true;
    struct kap_page c = *a;
    c.url = b.url;
    if (kap_page_equals(c, b)) {
        a->url = URL_UNKNOWN;
        return true;
    }
    c = *a;
    c.js = b.js;
    if (kap_page_equals(c, b)) {
        a->js = JS_UNKNOWN;
        return true;
    }
    const struct kap_page x = kap_page_enter_value(*a), y = kap_page_enter_value(b);
    if (kap_page_equals(x, *a) && kap_page_equals(y, b))
        return false;
    *a = x;
    return kap_page_join(a, y);
}

/* --- Attributes --- */

enum kap_page_attr kap_page_classify_attr(struct kap_str name)
{
    static const struct {
        enum kap_page_attr kind;
        const char *names; /* Attribute names, each with a space before and after it. */
    } known[] = {
        { ATTR_URL,
          " action archive background cite classid codebase data formaction href icon longdesc manifest poster "
          "profile src usemap xmlns " },
        { ATTR_STYLE, " style " },
        { ATTR_SRCSET, " srcset " },
        { ATTR_SENSITIVE, " accept-charset async challenge charset content crossorigin defer enctype form formenctype "
                          "formmethod formnovalidate http-equiv keytype language method novalidate pattern rel sandbox "
                          "srcdoc type value " },
        { ATTR_PLAIN, " srclang " },
    };
    char word[32];
    const char *colon = memchr(name.p, ':', name.n);
    if (name.n >= 5 && strncasecmp(name.p, "data-", 5) == 0) {
        name = kap_strn(name.p + 5, name.n - 5);
    } else if (colon) {
        if (kap_str_is_nocase(kap_strn(name.p, (size_t)(colon - name.p)), "xmlns"))
            return ATTR_URL;
        name = kap_strn(colon + 1, name.n - (size_t)(colon + 1 - name.p));
    }
    if (name.n > 0 && name.n < sizeof word - 2 && !memchr(name.p, ' ', name.n)) {
        (void)snprintf(word, sizeof word, " %.*s ", KAP_STR_ARG(name));
        for (size_t i = 0; i < KAP_COUNT(known); i++)
            if (strcasestr(known[i].names, word))
                return known[i].kind;
    }
    if (name.n >= 2 && strncasecmp(name.p, "on", 2) == 0)
        return ATTR_SCRIPT;
    /* By convention, an attribute with "src", "uri" or "url" in its name contains a URL. */
    for (size_t i = 0; i + 3 <= name.n; i++)
        if (strncasecmp(name.p + i, "src", 3) == 0 || strncasecmp(name.p + i, "uri", 3) == 0 ||
            strncasecmp(name.p + i, "url", 3) == 0)
            return ATTR_URL;
    return ATTR_PLAIN;
}
