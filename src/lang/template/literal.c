/* Converts the literals of a template to values: strings, characters, numbers and booleans in Go's syntax. parser.h
 * describes the entry point kap_template_convert_literal(). The functions that convert a token return an error message,
 * or NULL on success. */
#include "lang/template/parser.h"

#include <errno.h>
#include <stdlib.h>

/* Decodes the escape sequence at the offset `*i`, which is just after its backslash. Appends the result and advances
 * `*i`. Returns false if the sequence is invalid. */
static bool decode_escape(struct kap_str s, size_t *i, struct kap_buf *b)
{
    static const char from[] = "abfnrtv\\'\"", to[] = "\a\b\f\n\r\t\v\\'\"";
    const char c = s.p[(*i)++];
    const char *simple = strchr(from, c);
    if (simple && c) {
        kap_buf_addc(b, to[simple - from]);
        return true;
    }
    const bool octal = c >= '0' && c <= '7';
    const int digits = c == 'x' ? 2 : c == 'u' ? 4 : c == 'U' ? 8 : octal ? 3 : 0;
    if (digits == 0)
        return false;
    if (octal)
        (*i)--;
    uint32_t value = 0;
    for (int k = 0; k < digits; k++, (*i)++) {
        const int digit = *i < s.n ? kap_hex_digit(s.p[*i]) : -1;
        if (digit < 0 || (octal && digit > 7))
            return false;
        value = value * (octal ? 8 : 16) + (uint32_t)digit;
    }
    char text[4];
    if (c == 'u' || c == 'U') {
        if (value > 0x10ffff || (value >= 0xd800 && value <= 0xdfff))
            return false;
        kap_buf_addn(b, text, kap_utf8_encode(value, text));
    } else {
        if (value > 0xff)
            return false;
        kap_buf_addc(b, (char)value);
    }
    return true;
}

/* Appends the content of a quoted literal, with its escapes decoded unless it is in backquotes. Returns false for an
 * invalid escape. */
static bool unquote(struct kap_str s, struct kap_buf *b)
{
    const struct kap_str inner = kap_strn(s.p + 1, s.n - 2);
    if (s.p[0] == '`') {
        kap_buf_add(b, inner);
        return true;
    }
    for (size_t i = 0; i < inner.n;) {
        if (inner.p[i] != '\\') {
            kap_buf_addc(b, inner.p[i++]);
            continue;
        }
        i++;
        if (i == inner.n || !decode_escape(inner, &i, b))
            return false;
    }
    return true;
}

/* Parses an integer with an optional sign, base prefix (0x, 0o, 0b or 0) and underscores. Returns false if `s` is not
 * one or overflows. */
static bool parse_integer(struct kap_str s, int64_t *ret)
{
    char text[72];
    if (s.n >= sizeof text)
        return false;
    size_t n = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] != '_')
            text[n++] = s.p[i];
        else if (i == 0 || !is_identifier_char(s.p[i - 1]) || i + 1 == s.n || kap_hex_digit(s.p[i + 1]) < 0)
            return false; /* An underscore must separate digits. */
    }
    text[n] = 0;
    const char *digits = text + (text[0] == '-' || text[0] == '+');
    int base = 10;
    if (digits[0] == '0' && digits[1])
        base = (digits[1] | 0x20) == 'x' ? 16 : (digits[1] | 0x20) == 'b' ? 2 : 8;
    if (base == 2 || (base == 8 && (digits[1] | 0x20) == 'o'))
        digits += 2;
    if (!*digits)
        return false;
    char *end;
    errno = 0;
    const long long magnitude = strtoll(digits, &end, base);
    if (*end || errno || magnitude < 0)
        return false;
    *ret = text[0] == '-' ? -magnitude : magnitude;
    return true;
}

/* Converts a character constant such as 'x' to its code point, which is an integer. */
static const char *convert_character(struct token tok, struct kap_arena *arena, struct kap_tvalue *ret)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    uint32_t rune;
    if (tok.text.n == 2 || !unquote(tok.text, &b))
        return "invalid syntax";
    if (kap_utf8_decode(b.p, b.n, &rune) != b.n)
        return kap_arena_printf(arena, "malformed character constant: %.*s", KAP_STR_ARG(tok.text));
    *ret = (struct kap_tvalue){ .kind = KAP_T_INT, .i = rune };
    return NULL;
}

static const char *convert_string(struct token tok, struct kap_arena *arena, struct kap_tvalue *ret)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (!unquote(tok.text, &b))
        return "invalid syntax";
    *ret = kap_t_str(kap_arena_str(arena, kap_buf_str(&b)));
    return NULL;
}

/* Converts a number to an integer or, if it has a fraction or an exponent, to a float. */
static const char *convert_number(struct token tok, struct kap_arena *arena, struct kap_tvalue *ret)
{
    struct kap_tvalue v = { .kind = KAP_T_INT };
    if (!parse_integer(tok.text, &v.i)) {
        v.kind = KAP_T_FLOAT;
        if (!kap_str_to_f64(tok.text, &v.f))
            return kap_arena_printf(arena, "illegal number syntax: \"%.*s\"", KAP_STR_ARG(tok.text));
        if (strcspn(tok.text.p, ".eEpP") >= tok.text.n)
            return kap_arena_printf(arena, "integer overflow: \"%.*s\"", KAP_STR_ARG(tok.text));
    }
    *ret = v;
    return NULL;
}

const char *kap_template_convert_literal(struct token tok, struct kap_arena *arena, struct kap_tvalue *ret)
{
    switch (tok.kind) {
    case TK_BOOL: *ret = (struct kap_tvalue){ .kind = KAP_T_BOOL, .b = tok.text.p[0] == 't' }; return NULL;
    case TK_CHARACTER: return convert_character(tok, arena, ret);
    case TK_STRING: return convert_string(tok, arena, ret);
    default: return convert_number(tok, arena, ret);
    }
}
