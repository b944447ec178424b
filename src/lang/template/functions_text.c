/* Implements the template functions that format or escape text: Go's print, println, printf, html, js and urlquery, and
 * Kapacitor's json and jsonCompact. KAP_T_FN (functions.h) defines a function with the call context `c`, the `n`
 * arguments `a` and the result `ret`; it returns false after recording an error in `c`. functions.h declares these
 * functions, for the table in functions.c. internal.h declares kap_t_escape_html(), which appends a text as html
 * escapes it. */
#include "lang/template/functions.h"

#include "base/encoding/percent.h"
#include "base/text/escape.h"

KAP_T_FN(kap_fn_print)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    kap_t_print(&b, a, n);
    return kap_t_return_text(c, &b, ret);
}

KAP_T_FN(kap_fn_println)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            kap_buf_addc(&b, ' ');
        kap_t_print(&b, &a[i], 1);
    }
    kap_buf_addc(&b, '\n');
    return kap_t_return_text(c, &b, ret);
}

/* `printf FORMAT ..` converts between integers and floats to suit the format, except in templates for Prometheus or
 * Alertmanager. */
KAP_T_FN(kap_fn_printf)
{
    if (a[0].kind != KAP_T_STRING)
        return kap_t_fail(c, "wrong type for value; expected string; got %s", kap_t_type_name(a[0]));
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    if (c->flags & KAP_T_DIALECTS)
        kap_t_printf_strictly(&b, a[0].s, a + 1, n - 1);
    else
        kap_t_printf(&b, a[0].s, a + 1, n - 1);
    return kap_t_return_text(c, &b, ret);
}

/* Returns the text that html, js and urlquery escape: a single string argument unchanged, and otherwise the arguments
 * as print formats them. */
static struct kap_str join_args(struct kap_tcall *c, const struct kap_tvalue *a, size_t n)
{
    if (n == 1 && a[0].kind == KAP_T_STRING)
        return a[0].s;
    KAP_AUTO_BUF struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    struct kap_tvalue *printed = KAP_ARENA_ARRAY(c->arena, struct kap_tvalue, n);
    for (size_t i = 0; i < n; i++)
        printed[i] = kap_t_is_nil(a[i]) ? kap_t_str(KAP_STR("<no value>")) : a[i];
    kap_t_print(&b, printed, n);
    return kap_arena_str(c->arena, kap_buf_str(&b));
}

/* The characters " & ' < > become entities, and NUL becomes U+FFFD. The first table maps a byte to the index of its
 * replacement in the second, where index 0 means that the byte stays. */
void kap_t_escape_html(struct kap_buf *b, struct kap_str s)
{
    static const struct kap_escapes entities = {
        { 1, ['"'] = 2, ['&'] = 3, ['\''] = 4, ['<'] = 5, ['>'] = 6 },
        { { "", 1 },
          { "\xef\xbf\xbd", 3 },
          { "&#34;", 5 },
          { "&amp;", 5 },
          { "&#39;", 5 },
          { "&lt;", 4 },
          { "&gt;", 4 } },
    };
    kap_escape(b, s, &entities);
}

KAP_T_FN(kap_fn_html)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    kap_t_escape_html(&b, join_args(c, a, n));
    return kap_t_return_text(c, &b, ret);
}

/* Escapes the arguments for use inside a JavaScript string. */
KAP_T_FN(kap_fn_js)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    const struct kap_str s = join_args(c, a, n);
    for (size_t i = 0, width; i < s.n; i += width) {
        uint32_t rune = 0;
        width = kap_utf8_decode(s.p + i, s.n - i, &rune);
        const bool valid = width > 0;
        width += !valid;
        if (valid && (rune == '\\' || rune == '\'' || rune == '"'))
            kap_buf_addf(&b, "\\%c", (char)rune);
        else if (valid && (rune < ' ' || (rune < 0x80 && strchr("<>&=", (int)rune)) ||
                           (rune >= 0x80 && !kap_t_is_printable(rune))))
            kap_buf_addf(&b, "\\u%04X", rune);
        else
            kap_buf_addn(&b, s.p + i, width);
    }
    return kap_t_return_text(c, &b, ret);
}

KAP_T_FN(kap_fn_urlquery)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    kap_url_escape(&b, join_args(c, a, n));
    return kap_t_return_text(c, &b, ret);
}

/* Sets `*ret` to the JSON of `v` followed by `suffix`. The result has the kind KAP_T_JS, so it is not quoted again
 * inside an HTML script. */
static bool return_json(struct kap_tcall *c, struct kap_tvalue v, const char *suffix, struct kap_tvalue *ret)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    kap_buf_reserve(&b, 1000); /* This is the typical size of an event's data. */
    (void)kap_t_json(v, &b);   /* A NaN is written as null, so that the rest of the text is not lost. */
    kap_buf_adds(&b, suffix);
    if (!kap_t_return_text(c, &b, ret))
        return false;
    ret->kind = KAP_T_JS;
    return true;
}

/* `json VALUE` returns the value's JSON, followed by a newline. */
KAP_T_FN(kap_fn_json)
{
    return return_json(c, a[0], "\n", ret);
}

/* `jsonCompact VALUE` returns the same JSON without the newline. */
KAP_T_FN(kap_fn_json_compact)
{
    return return_json(c, a[0], "", ret);
}
