/* Implements the string functions of Prometheus' and Alertmanager's templates. KAP_T_FN (functions.h) defines a
 * function with the call context `c`, the arguments `a` and the result `ret`; it returns false after recording an error
 * in `c`. A rune is a Unicode code point, and the `u_` functions are those of the ICU library. The functions are
 * exported as the table kap_t_string_functions (functions.h). */
#include "lang/template/functions.h"

#include "base/encoding/percent.h"
#include "lang/lambda/regex.h"

#include <arpa/inet.h>
#include <unicode/uchar.h>

/* Decodes the UTF-8 character at the offset `*at`, and advances the offset. An invalid byte is read as U+FFFD. */
static UChar32 read_rune(struct kap_str s, size_t *at)
{
    uint32_t rune;
    const size_t width = kap_utf8_decode(s.p + *at, s.n - *at, &rune);
    *at += width ? width : 1;
    return width ? (UChar32)rune : 0xfffd;
}

static void add_rune(struct kap_buf *b, UChar32 rune)
{
    char bytes[4];
    kap_buf_addn(b, bytes, kap_utf8_encode((uint32_t)rune, bytes));
}

/* Sets `*ret` to `s` with `change` applied to each character. */
static bool map_runes(struct kap_tcall *c, struct kap_str s, UChar32 (*change)(UChar32), struct kap_tvalue *ret)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    for (size_t i = 0; i < s.n;)
        add_rune(&b, change(read_rune(s, &i)));
    return kap_t_return_text(c, &b, ret);
}

static KAP_T_FN(fn_to_upper)
{
    return map_runes(c, a[0].s, u_toupper, ret);
}

static KAP_T_FN(fn_to_lower)
{
    return map_runes(c, a[0].s, u_tolower, ret);
}

/* Prometheus' `title` capitalises the first letter of each word and keeps the others, like Go's strings.Title. */
static KAP_T_FN(fn_title_initials)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    bool in_word = false;
    for (size_t i = 0; i < a[0].s.n;) {
        const UChar32 rune = read_rune(a[0].s, &i);
        add_rune(&b, in_word ? rune : u_totitle(rune));
        in_word = rune < 0x80 ? u_isalnum(rune) || rune == '_' : !u_isUWhiteSpace(rune);
    }
    return kap_t_return_text(c, &b, ret);
}

/* Alertmanager's `title` capitalises the first letter of each word and lowers the others, like Go's cases.Title. A
 * single '.', ':' or apostrophe, called a joiner here, does not end a word. */
static KAP_T_FN(fn_title_words)
{
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    bool in_word = false, after_joiner = false;
    for (size_t i = 0; i < a[0].s.n;) {
        const UChar32 rune = read_rune(a[0].s, &i);
        const int32_t kind = u_getIntPropertyValue(rune, UCHAR_WORD_BREAK);
        const bool is_joiner = kind == U_WB_MIDLETTER || kind == U_WB_MIDNUMLET || kind == U_WB_SINGLE_QUOTE;
        const bool continues = kind == U_WB_ALETTER || kind == U_WB_HEBREW_LETTER || kind == U_WB_NUMERIC ||
                               kind == U_WB_EXTENDNUMLET || kind == U_WB_EXTEND || kind == U_WB_FORMAT ||
                               kind == U_WB_ZWJ;
        add_rune(&b, in_word ? u_tolower(rune) : u_totitle(rune));
        in_word = u_hasBinaryProperty(rune, UCHAR_CASED) || (in_word && (continues || (is_joiner && !after_joiner)));
        after_joiner = is_joiner;
    }
    return kap_t_return_text(c, &b, ret);
}

static KAP_T_FN(fn_trim_space)
{
    size_t start = 0, end = 0;
    for (size_t i = 0; i < a[0].s.n;) {
        if (!u_isUWhiteSpace(read_rune(a[0].s, &i)))
            end = i;
        else if (end == 0)
            start = i;
    }
    *ret = kap_t_str(KAP_STR(""));
    if (end)
        ret->s = kap_strn(a[0].s.p + start, end - start);
    return true;
}

/* `match PATTERN TEXT` tests whether a regular expression matches the text. */
static KAP_T_FN(fn_match)
{
    struct kap_regex *re = NULL;
    bool matches = false;
    const bool ok = kap_regex_new(a[0].s, &re, c->err) == KAP_OK &&
                    kap_regex_match(re, a[1].s, &matches, c->err) == KAP_OK;
    kap_regex_unref(re);
    *ret = kap_t_bool(matches);
    return ok;
}

/* `reReplaceAll PATTERN REPLACEMENT TEXT` replaces each match of a regular expression. */
static KAP_T_FN(fn_replace_all)
{
    KAP_AUTO_BUF struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    struct kap_regex *re = NULL;
    struct kap_error why;
    if (kap_regex_new(a[0].s, &re, &why) != KAP_OK)
        return kap_t_fail(c, "regexp: Compile(`%.*s`): %s", KAP_STR_ARG(a[0].s), why.msg);
    const bool ok = kap_regex_replace(re, a[2].s, a[1].s, &b, c->err) == KAP_OK;
    kap_regex_unref(re);
    return ok && kap_t_return_text(c, &b, ret);
}

/* `safeHtml` and `safeUrl` mark a string as trusted, so that an HTML template inserts it as markup or as a URL.
 * Neither is it escaped for a chat (marks.h), so every template has `safeHtml`. */
static KAP_T_FN(fn_safe_html)
{
    *ret = (struct kap_tvalue){ .kind = KAP_T_STRING, .content = KAP_T_SAFE_HTML, .s = a[0].s };
    return true;
}

static KAP_T_FN(fn_safe_url)
{
    *ret = (struct kap_tvalue){ .kind = KAP_T_STRING, .content = KAP_T_SAFE_URL, .s = a[0].s };
    return true;
}

static KAP_T_FN(fn_url_unescape)
{
    *ret = kap_t_str(kap_percent_decode(c->arena, a[0].s, KAP_PERCENT_FORM));
    return true;
}

/* Splits "host:port" like Go's net.SplitHostPort, which accepts any text as the port, and returns the host. If `s` does
 * not have that form, returns all of it and an empty port. */
static struct kap_str split_host(struct kap_str s, struct kap_str *ret_port)
{
    *ret_port = KAP_STR("");
    const char *colon = s.n ? memrchr(s.p, ':', s.n) : NULL;
    if (!colon)
        return s;
    struct kap_str host = kap_strn(s.p, (size_t)(colon - s.p));
    const struct kap_str port = kap_strn(colon + 1, s.n - host.n - 1);
    if (host.n >= 2 && host.p[0] == '[' && colon[-1] == ']')
        host = kap_strn(host.p + 1, host.n - 2);
    else if (memchr(host.p, ':', host.n) || memchr(s.p, '[', s.n) || memchr(s.p, ']', s.n))
        return s;
    *ret_port = port;
    return host;
}

static KAP_T_FN(fn_strip_port)
{
    struct kap_str port;
    *ret = kap_t_str(split_host(a[0].s, &port));
    return true;
}

/* `stripDomain "db1.example.com:9100"` returns "db1:9100". An IP address is returned unchanged. */
static KAP_T_FN(fn_strip_domain)
{
    struct kap_str port;
    const char *host = kap_arena_str(c->arena, split_host(a[0].s, &port)).p;
    struct in6_addr ip;
    *ret = kap_t_str(a[0].s);
    if (inet_pton(AF_INET, host, &ip) != 1 && inet_pton(AF_INET6, host, &ip) != 1)
        ret->s = kap_str(kap_arena_printf(c->arena, "%.*s%s%.*s", (int)strcspn(host, "."), host, port.n ? ":" : "",
                                          KAP_STR_ARG(port)));
    return true;
}

/* The columns are: name, minimum and maximum number of arguments, implementation, template flags that enable the
 * function, and number of leading arguments that must be strings. */
const struct kap_tfn kap_t_string_functions[] = {
    { "match", 2, 2, fn_match, KAP_T_DIALECTS, 2 },
    { "reReplaceAll", 3, 3, fn_replace_all, KAP_T_DIALECTS, 3 },
    { "safeHtml", 1, 1, fn_safe_html, 0, 1 },
    { "safeUrl", 1, 1, fn_safe_url, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { "stripDomain", 1, 1, fn_strip_domain, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "stripPort", 1, 1, fn_strip_port, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "title", 1, 1, fn_title_initials, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "title", 1, 1, fn_title_words, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { "toLower", 1, 1, fn_to_lower, KAP_T_DIALECTS, 1 },
    { "toUpper", 1, 1, fn_to_upper, KAP_T_DIALECTS, 1 },
    { "trimSpace", 1, 1, fn_trim_space, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { "urlQueryEscape", 1, 1, kap_fn_urlquery, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "urlUnescape", 1, 1, fn_url_unescape, KAP_TEMPLATE_ALERTMANAGER, 1 },
    { 0 },
};
