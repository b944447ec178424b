/* Decodes HTML character references (WHATWG, section 13.5), so that the escaping of HTML templates can analyse the
 * script, style or URL in an attribute value such as onclick="f(&quot;x&quot;)". All numeric references are decoded.
 * Named ones are decoded only for characters with a meaning in JavaScript, CSS or URLs, which are all ASCII. The table
 * `named_references` lists these. The others stay as written, because the analysis treats them like letters.
 *
 * The entry point is kap_template_unescape() (internal.h), which appends the decoded text. */
#include "base/memory/mem.h"
#include "lang/template/internal.h"
#include <ctype.h>

static const struct {
    char c;
    /* The reference is also valid without its closing semicolon. */
    bool bare;
    const char *name;
} named_references[] = {
    { '\t', false, "Tab" },
    { '\n', false, "NewLine" },
    { '!', false, "excl" },
    { '"', true, "quot" },
    { '"', true, "QUOT" },
    { '#', false, "num" },
    { '$', false, "dollar" },
    { '%', false, "percnt" },
    { '&', true, "amp" },
    { '&', true, "AMP" },
    { '\'', false, "apos" },
    { '(', false, "lpar" },
    { ')', false, "rpar" },
    { '*', false, "ast" },
    { '*', false, "midast" },
    { '+', false, "plus" },
    { ',', false, "comma" },
    { '.', false, "period" },
    { '/', false, "sol" },
    { ':', false, "colon" },
    { ';', false, "semi" },
    { '<', true, "lt" },
    { '<', true, "LT" },
    { '=', false, "equals" },
    { '>', true, "gt" },
    { '>', true, "GT" },
    { '?', false, "quest" },
    { '@', false, "commat" },
    { '[', false, "lbrack" },
    { '[', false, "lsqb" },
    { '\\', false, "bsol" },
    { ']', false, "rbrack" },
    { ']', false, "rsqb" },
    { '^', false, "Hat" },
    { '_', false, "lowbar" },
    { '_', false, "UnderBar" },
    { '`', false, "grave" },
    { '{', false, "lbrace" },
    { '{', false, "lcub" },
    { '|', false, "verbar" },
    { '|', false, "vert" },
    { '}', false, "rbrace" },
    { '}', false, "rcub" },
    { '`', false, "DiacriticalGrave" },
    { '|', false, "VerticalLine" },
};

/* Decodes a numeric reference, "#34;" or "#x22;", where `s` is the text after the '&'. Appends the character, and
 * returns the number of bytes consumed, or 0 if there is no such reference. */
static size_t decode_numeric(struct kap_buf *b, struct kap_str s)
{
    const bool hex = s.n > 1 && (s.p[1] | 0x20) == 'x';
    size_t i = hex ? 2 : 1;
    const size_t digits = i;
    uint32_t rune = 0;
    for (; i < s.n && (hex ? isxdigit((unsigned char)s.p[i]) : isdigit((unsigned char)s.p[i])); i++) {
        const char c = s.p[i];
        const uint32_t digit = (uint32_t)(isdigit((unsigned char)c) ? c - '0' : (c | 0x20) - 'a' + 10);
        rune = KAP_MIN(rune * (hex ? 16 : 10) + digit, UINT32_C(0x110000));
    }
    if (i == digits)
        return 0;
    if (rune == 0 || rune > 0x10ffff || (rune >= 0xd800 && rune < 0xe000))
        rune = 0xfffd;
    char utf8[4];
    kap_buf_add(b, kap_strn(utf8, kap_utf8_encode(rune, utf8)));
    return i < s.n && s.p[i] == ';' ? i + 1 : i;
}

/* Like decode_numeric(), but for a named reference such as "quot;". */
static size_t decode_named(struct kap_buf *b, struct kap_str s)
{
    size_t n = 0;
    while (n < s.n && isalnum((unsigned char)s.p[n]))
        n++;
    const bool has_semicolon = n < s.n && s.p[n] == ';';
    for (size_t k = 0; k < KAP_COUNT(named_references); k++) {
        if (!kap_str_is(kap_strn(s.p, n), named_references[k].name) || !(has_semicolon || named_references[k].bare))
            continue;
        kap_buf_addc(b, named_references[k].c);
        return n + has_semicolon;
    }
    return 0;
}

void kap_template_unescape(struct kap_buf *b, struct kap_str s)
{
    for (size_t i = 0; i < s.n;) {
        const struct kap_str after = kap_strn(s.p + i + 1, s.n - i - 1);
        size_t used = 0;
        if (s.p[i] == '&' && after.n > 0)
            used = after.p[0] == '#' ? decode_numeric(b, after) : decode_named(b, after);
        if (used == 0)
            kap_buf_addc(b, s.p[i]);
        i += 1 + used;
    }
}
