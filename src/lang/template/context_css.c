/* Scans the CSS in the literal text of an HTML template, to track whether a position is in a string, a url() or a
 * comment. That context decides how an inserted value is escaped. context.h describes the states.
 *
 * page_scan_css() (page.h) scans CSS up to the start of a string, comment or url(), and page_scan_css_string() scans a
 * string or url() up to its end. Both update the context `c`, and return the number of bytes consumed. kap_css_decode()
 * (context.h) appends a text with its CSS escapes decoded. */
#include "lang/template/page.h"

#include <ctype.h>
#include <strings.h>

/* Decodes the hexadecimal escape that follows a backslash, and appends its character. The escape has up to six digits
 * and one optional white space, as in "41 " or "3c". Returns the number of bytes consumed. */
static size_t decode_hex_escape(struct kap_buf *b, struct kap_str s)
{
    uint32_t rune = 0;
    size_t i = 0;
    for (; i < s.n && i < 6 && isxdigit((unsigned char)s.p[i]); i++) {
        const char c = s.p[i];
        const uint32_t next = rune * 16 + (uint32_t)(isdigit((unsigned char)c) ? c - '0' : (c | 0x20) - 'a' + 10);
        if (next > 0x10ffff)
            break;
        rune = next;
    }
    char utf8[4];
    kap_buf_addn(b, utf8, kap_utf8_encode(rune >= 0xd800 && rune < 0xe000 ? 0xfffd : rune, utf8));
    if (i + 1 < s.n && s.p[i] == '\r' && s.p[i + 1] == '\n')
        return i + 2;
    return i < s.n && page_is_one_of(s.p[i], PAGE_SPACES) ? i + 1 : i;
}

void kap_css_decode(struct kap_buf *b, struct kap_str s)
{
    for (size_t i = 0; i < s.n;) {
        if (s.p[i] != '\\') {
            kap_buf_addc(b, s.p[i++]);
            continue;
        }
        if (++i == s.n)
            return;
        if (isxdigit((unsigned char)s.p[i]))
            i += decode_hex_escape(b, kap_strn(s.p + i, s.n - i));
        else
            kap_buf_addc(b, s.p[i++]);
    }
}

static bool is_css_name_char(char c)
{
    return isalnum((unsigned char)c) || c == '-' || c == '_' || (c & 0x80);
}

/* Returns true if the last word of `s` is "url", in any case. */
static bool ends_with_url(struct kap_str s)
{
    s = page_trim_right(s);
    return s.n >= 3 && strncasecmp(s.p + s.n - 3, "url", 3) == 0 && (s.n == 3 || !is_css_name_char(s.p[s.n - 4]));
}

size_t page_scan_css(struct kap_page *c, struct kap_str s)
{
    for (size_t i = 0; (i = page_find_any(s, i, "(\"'/")) < s.n; i++) {
        const char next = i + 1 < s.n ? s.p[i + 1] : 0;
        if (s.p[i] == '"' || s.p[i] == '\'') {
            c->state = s.p[i] == '"' ? ST_CSS_DQ : ST_CSS_SQ;
            return i + 1;
        }
        if (s.p[i] == '/' && (next == '/' || next == '*')) {
            c->state = next == '/' ? ST_CSS_LINE : ST_CSS_BLOCK;
            return i + 2;
        }
        if (s.p[i] == '(' && ends_with_url(kap_strn(s.p, i))) {
            i = page_skip_space(s, i + 1);
            const char quote = i < s.n ? s.p[i] : 0;
            c->state = quote == '"' ? ST_CSS_URL_DQ : quote == '\'' ? ST_CSS_URL_SQ : ST_CSS_URL;
            return i + (c->state != ST_CSS_URL);
        }
    }
    return s.n;
}

/* Decodes the CSS escapes in `s`, and records in the context which part of a URL the text has reached. */
static void scan_css_url(struct kap_page *c, struct kap_str s)
{
    KAP_AUTO_BUF struct kap_buf decoded = { 0 };
    kap_css_decode(&decoded, s);
    page_scan_url(c, kap_buf_str(&decoded));
}

/* Every CSS string is treated as a URL, because it may be used as one. */
size_t page_scan_css_string(struct kap_page *c, struct kap_str s)
{
    const char *special = c->state == ST_CSS_DQ || c->state == ST_CSS_URL_DQ   ? "\\\""
                          : c->state == ST_CSS_SQ || c->state == ST_CSS_URL_SQ ? "\\'"
                                                                               : "\\" PAGE_SPACES ")";
    size_t i, done = 0; /* `done` is the offset after the last escape. */
    for (; (i = page_find_any(s, done, special)) < s.n && s.p[i] == '\\'; done = i + 2)
        if (i + 1 == s.n)
            return page_fail(c, "unfinished escape sequence in a string of CSS", i);
    if (done > 0)
        scan_css_url(c, kap_strn(s.p, done));
    if (i < s.n) {
        c->state = ST_CSS;
        return i + 1;
    }
    scan_css_url(c, kap_strn(s.p + done, s.n - done));
    return s.n;
}
