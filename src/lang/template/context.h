/* Tracks the context in an HTML page: whether a position is in text, a tag, an attribute, a URL, JavaScript or CSS. As
 * in Go's html/template, the context decides how a value that a template inserts there must be escaped. escape.c passes
 * each literal text of a template to kap_page_scan_text(), and chooses the escaping of the next {{..}} action from the
 * resulting context.
 *
 * Internal to the template module. Contexts are plain values, and all functions are thread-safe. In names, DQ means
 * double quotes and SQ single quotes. */
#ifndef KAP_LANG_TEMPLATE_CONTEXT_H
#define KAP_LANG_TEMPLATE_CONTEXT_H

#include "base/containers/buf.h"

/* The syntactic construct that a position is in. */
enum kap_page_state {
    /* Ordinary text between tags. */
    ST_TEXT,
    /* Inside a tag, before an attribute or the closing '>'. */
    ST_TAG,
    ST_ATTR_NAME,
    /* After an attribute's name, before a possible '='. */
    ST_AFTER_NAME,
    /* After an attribute's '=', before its value. */
    ST_BEFORE_VALUE,
    /* Inside an HTML comment. */
    ST_COMMENT,
    /* Inside <title> or <textarea>, where tags have no meaning. */
    ST_RCDATA,
    /* The value of an attribute that is plain text, a URL, or a srcset (a list of image URLs). */
    ST_ATTR,
    ST_URL,
    ST_SRCSET,
    /* JavaScript code, and its strings in double and single quotes. */
    ST_JS,
    ST_JS_DQ,
    ST_JS_SQ,
    /* A JavaScript template literal, which is in backquotes. */
    ST_JS_TEMPLATE,
    ST_JS_REGEX,
    /* A block comment and a line comment in JavaScript. */
    ST_JS_BLOCK,
    ST_JS_LINE,
    /* CSS, and its strings in double and single quotes. */
    ST_CSS,
    ST_CSS_DQ,
    ST_CSS_SQ,
    /* A CSS url() with double quotes, single quotes and no quotes. */
    ST_CSS_URL_DQ,
    ST_CSS_URL_SQ,
    ST_CSS_URL,
    /* A block comment and a line comment in CSS. */
    ST_CSS_BLOCK,
    ST_CSS_LINE,
    /* Unreachable, because it follows {{break}} or {{continue}}. */
    ST_DEAD,
};

/* The delimiter that ends the current attribute value. It is DELIM_NONE outside of attribute values, and DELIM_SPACE in
 * an unquoted one. */
enum kap_page_delim { DELIM_NONE, DELIM_DQ, DELIM_SQ, DELIM_SPACE };
/* The current part of a URL: nothing of it yet, before the query, or in the query or fragment. URL_UNKNOWN means that
 * branches of the template end in different parts. */
enum kap_page_url { URL_NONE, URL_PRE_QUERY, URL_QUERY, URL_UNKNOWN };

/* What a '/' would begin in JavaScript code: a regular expression or a division. JS_UNKNOWN means that branches of the
 * template disagree. */
enum kap_page_js { JS_REGEXP, JS_DIV, JS_UNKNOWN };
/* The type of an attribute's value. ATTR_SCRIPT_TYPE is the type attribute of a <script>. An ATTR_SENSITIVE attribute,
 * such as http-equiv, changes the meaning of the page, so its name must not come from data. */
enum kap_page_attr { ATTR_PLAIN, ATTR_SCRIPT, ATTR_STYLE, ATTR_URL, ATTR_SRCSET, ATTR_SCRIPT_TYPE, ATTR_SENSITIVE };

/* The elements whose content is not ordinary HTML. All others are EL_NONE. */
enum kap_page_element { EL_NONE, EL_SCRIPT, EL_STYLE, EL_TEXTAREA, EL_TITLE };

/* The context at one position of a page. */
struct kap_page {
    enum kap_page_state state;
    enum kap_page_delim delim;
    enum kap_page_url url;
    enum kap_page_js js;
    enum kap_page_attr attr;
    enum kap_page_element element;
    /* Describes malformed text that a browser would misread, or is NULL. The analysis stops at such an error. */
    const char *error;
};

/* Returns true if two contexts are equal, apart from `error`. */
bool kap_page_equals(struct kap_page a, struct kap_page b);
/* Returns the context of a value that is inserted at `c`. Inside a tag, the value itself begins an attribute's name or
 * its unquoted value. */
struct kap_page kap_page_enter_value(struct kap_page c);
/* Merges the contexts at the ends of two branches into `*a`, the context that follows both. Returns false if they are
 * incompatible. */
bool kap_page_join(struct kap_page *a, struct kap_page b);
/* Advances the context over the literal text `s`, and appends the text as it is to be output: without comments, and
 * with each '<' escaped that starts no tag. Returns `s.n`, or the offset of the error if it sets `c->error`. */
size_t kap_page_scan_text(struct kap_page *c, struct kap_str s, struct kap_buf *out);

/* Returns the type of an attribute's value from the attribute's name, ignoring case. */
enum kap_page_attr kap_page_classify_attr(struct kap_str name);
/* Appends `s` with its CSS escapes decoded. For example, "\41 " becomes "A". */
void kap_css_decode(struct kap_buf *b, struct kap_str s);

#endif
