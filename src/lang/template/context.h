/* Where in a page of HTML a place is: in text, a tag, an attribute, an URL, JavaScript or CSS. After Go's html/template,
 * whose escaping depends on it. Private to this module. Ownership: plain values. Threads: no state. */
#ifndef KAP_LANG_TEMPLATE_CONTEXT_H
#define KAP_LANG_TEMPLATE_CONTEXT_H

#include "base/buf.h"

enum kap_page_state {
    ST_TEXT,
    ST_TAG,
    ST_ATTR_NAME,
    ST_AFTER_NAME,
    ST_BEFORE_VALUE,
    ST_COMMENT,
    ST_RCDATA, /* <title> and <textarea>: text without tags */
    ST_ATTR,
    ST_URL,
    ST_SRCSET,
    ST_JS,
    ST_JS_DQ,
    ST_JS_SQ,
    ST_JS_TEMPLATE, /* `..` */
    ST_JS_REGEX,
    ST_JS_BLOCK, /* comments */
    ST_JS_LINE,
    ST_CSS,
    ST_CSS_DQ,
    ST_CSS_SQ,
    ST_CSS_URL_DQ,
    ST_CSS_URL_SQ,
    ST_CSS_URL,
    ST_CSS_BLOCK,
    ST_CSS_LINE,
    ST_DEAD, /* behind {{break}} and {{continue}} */
};
enum kap_page_delim { DELIM_NONE, DELIM_DQ, DELIM_SQ, DELIM_SPACE }; /* what ends the value of the attribute */
enum kap_page_url { URL_NONE, URL_PRE_QUERY, URL_QUERY, URL_UNKNOWN };
enum kap_page_js { JS_REGEXP, JS_DIV, JS_UNKNOWN }; /* what a '/' would begin */
/* What the value of an attribute is. SECRET: it changes what the page means, so data must not name such an attribute. */
enum kap_page_attr { ATTR_PLAIN, ATTR_SCRIPT, ATTR_STYLE, ATTR_URL, ATTR_SRCSET, ATTR_SCRIPT_TYPE, ATTR_SENSITIVE };
enum kap_page_element { EL_NONE, EL_SCRIPT, EL_STYLE, EL_TEXTAREA, EL_TITLE };

struct kap_page {
    enum kap_page_state state;
    enum kap_page_delim delim;
    enum kap_page_url url;
    enum kap_page_js js;
    enum kap_page_attr attr;
    enum kap_page_element element;
    const char *error; /* what no browser would understand as meant; the analysis ends there */
};

bool kap_page_equals(struct kap_page a, struct kap_page b);
/* The context of a value that stands there: an attribute's name or value begins with it. */
struct kap_page kap_page_enter_value(struct kap_page c);
/* What holds after either of two branches; false: they contradict each other. */
bool kap_page_join(struct kap_page *a, struct kap_page b);
/* Goes over literal text, and appends what is shown of it: comments go, a '<' that starts no tag is escaped. When
 * c->mistake is set, the bytes before the mistake are returned. */
size_t kap_page_scan_text(struct kap_page *c, struct kap_str s, struct kap_buf *out);

/* By the name of the attribute, in any case. */
enum kap_page_attr kap_page_classify_attr(struct kap_str name);
/* Appends s with CSS's escapes (\41 ) replaced. */
void kap_css_decode(struct kap_buf *b, struct kap_str s);

#endif
