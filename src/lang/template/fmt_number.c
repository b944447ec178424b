/* Formats integers and floats for the template function printf, with the same output as Go's package fmt. fmt.h
 * declares the exported functions and `struct fmt_spec`, which is one parsed conversion such as "%08.3f". The verb is
 * the conversion's final letter. fmt_integer() and fmt_float() append the formatted number, or return false if the verb
 * does not apply to its type. */
#include "lang/template/fmt.h"

#include "base/memory/mem.h"
#include "base/numbers/number.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>

/* --- Integers --- */

/* Appends an integer with the magnitude `u` in the given base, with its sign, base prefix, leading zeros and
 * padding. */
static void add_integer(struct kap_buf *b, const struct fmt_spec *sp, uint64_t u, bool negative, unsigned base)
{
    const char verb = sp->verb[0];
    const char *set = verb == 'X' ? "0123456789ABCDEF" : "0123456789abcdef";
    const bool sign = negative || sp->plus || sp->space;
    size_t min_digits = sp->has_prec ? (size_t)sp->prec : sp->zero && sp->has_width ? (size_t)sp->width - sign : 0;
    if (sp->has_prec && sp->prec == 0 && u == 0) { /* Zero with a precision of 0 has no digits, only padding. */
        fmt_pad_with_spaces(b, sp, KAP_STR(""));
        return;
    }
    char digits[64];
    size_t i = sizeof digits;
    do {
        digits[--i] = set[u % base];
        u /= base;
    } while (u);
    const size_t n = sizeof digits - i;
    KAP_AUTO_BUF struct kap_buf text = { .max = KAP_T_MAX_OUTPUT };
    kap_buf_adds(&text, negative ? "-" : sp->plus ? "+" : sp->space ? " " : "");
    if (verb == 'O')
        kap_buf_adds(&text, "0o");
    if (sp->sharp && base == 16)
        kap_buf_adds(&text, verb == 'X' ? "0X" : "0x");
    if (sp->sharp && (base == 2 || (base == 8 && min_digits <= n && digits[i] != '0')))
        kap_buf_adds(&text, base == 2 ? "0b" : "0");
    fmt_repeat(&text, '0', min_digits > n && min_digits <= FMT_WIDTH_MAX ? min_digits - n : 0);
    kap_buf_addn(&text, digits + i, n);
    fmt_pad_with_spaces(b, sp, kap_buf_str(&text));
}

/* Appends the character with the code point `i`, bare for %c and in single quotes for %q. An invalid one becomes
 * U+FFFD. */
static void add_character(struct kap_buf *b, const struct fmt_spec *sp, int64_t i)
{
    const uint32_t rune = i < 0 || i > 0x10ffff || (i >= 0xd800 && i <= 0xdfff) ? 0xfffd : (uint32_t)i;
    char utf8[4];
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (sp->verb[0] == 'c') {
        kap_buf_addn(&text, utf8, kap_utf8_encode(rune, utf8));
    } else {
        kap_buf_addc(&text, '\'');
        fmt_add_rune(&text, rune, '\'', sp->plus);
        kap_buf_addc(&text, '\'');
    }
    fmt_pad(b, sp, kap_buf_str(&text));
}

/* Appends a code point for %U, as in "U+0041". With the flag '#', a printable character follows it: "U+0041 'A'". */
static void add_code_point(struct kap_buf *b, const struct fmt_spec *sp, int64_t i)
{
    KAP_AUTO_BUF struct kap_buf text = { .max = KAP_T_MAX_OUTPUT };
    kap_buf_addf(&text, "U+%0*llX", sp->has_prec && sp->prec > 4 ? sp->prec : 4, (unsigned long long)i);
    if (sp->sharp && i >= 0 && i <= 0x10ffff && kap_t_is_printable((uint32_t)i)) {
        char utf8[4];
        kap_buf_adds(&text, " '");
        kap_buf_addn(&text, utf8, kap_utf8_encode((uint32_t)i, utf8));
        kap_buf_addc(&text, '\'');
    }
    fmt_pad_with_spaces(b, sp, kap_buf_str(&text));
}

bool fmt_integer(struct kap_buf *b, const struct fmt_spec *sp, int64_t i)
{
    const uint64_t magnitude = i < 0 ? 0 - (uint64_t)i : (uint64_t)i;
    switch (sp->verb[0]) {
    case 'v':
    case 'd': add_integer(b, sp, magnitude, i < 0, 10); return true;
    case 'b': add_integer(b, sp, magnitude, i < 0, 2); return true;
    case 'o':
    case 'O': add_integer(b, sp, magnitude, i < 0, 8); return true;
    case 'x':
    case 'X': add_integer(b, sp, magnitude, i < 0, 16); return true;
    case 'c':
    case 'q': add_character(b, sp, i); return true;
    case 'U': add_code_point(b, sp, i); return true;
    default: return false;
    }
}

/* --- Floats --- */

/* Appends a float in hexadecimal for %x or %X, as in "0x1.4p+01". The digit before the point is 1 unless the number is
 * zero. A negative `prec` prints as many digits as are needed. */
static void add_hex_float(struct kap_buf *b, char verb, double f, int prec)
{
    enum { BITS = 52, DIGITS = BITS / 4 }; /* Size of a double's fraction, in bits and in hexadecimal digits. */
    int exponent;
    uint64_t mantissa = (uint64_t)ldexp(frexp(fabs(f), &exponent), BITS + 1);
    if (prec >= 0 && prec < DIGITS) { /* Round to `prec` digits, with ties to even. */
        const int cut = BITS - 4 * prec;
        const uint64_t rest = mantissa & ((UINT64_C(1) << cut) - 1), half = UINT64_C(1) << (cut - 1);
        mantissa >>= cut;
        mantissa += rest > half || (rest == half && mantissa & 1);
        mantissa <<= cut;
    }
    if (mantissa >> (BITS + 1)) { /* Rounding has made the mantissa 2, so normalise it. */
        mantissa >>= 1;
        exponent++;
    }
    char digits[DIGITS + 1];
    (void)snprintf(digits, sizeof digits, "%0*llx", DIGITS,
                   (unsigned long long)(mantissa & ((UINT64_C(1) << BITS) - 1)));
    size_t n = prec >= 0 ? (size_t)KAP_MIN(prec, DIGITS) : DIGITS;
    while (prec < 0 && n > 0 && digits[n - 1] == '0')
        n--;
    const size_t from = b->n;
    kap_buf_addf(b, "%s0x%d%s%.*s", signbit(f) ? "-" : "", (int)(mantissa >> BITS), n ? "." : "", (int)n, digits);
    fmt_repeat(b, '0', prec > DIGITS ? (size_t)(prec - DIGITS) : 0);
    kap_buf_addf(b, "p%+03d", f == 0 ? 0 : exponent - 1);
    for (size_t i = from; verb == 'X' && i < b->n; i++)
        b->p[i] = (char)toupper((unsigned char)b->p[i]);
}

/* Appends a float for %b: its exact mantissa in decimal and its binary exponent, as in "6473924464345088p-49". */
static void add_binary_float(struct kap_buf *b, double f)
{
    uint64_t bits;
    memcpy(&bits, &f, sizeof bits);
    const int exponent = (int)(bits >> 52 & 0x7ff);
    const uint64_t fraction = bits & ((UINT64_C(1) << 52) - 1);
    kap_buf_addf(b, "%s%llup%+d", signbit(f) ? "-" : "",
                 (unsigned long long)(exponent ? fraction | UINT64_C(1) << 52 : fraction),
                 KAP_MAX(exponent, 1) - 1023 - 52);
}

/* Applies the flag '#' to the float that ends the buffer, and whose digits begin at the offset `from`. The number gets
 * a decimal point if it has none. For %g, %G and %x it also gets trailing zeros up to the precision. */
static void apply_sharp_flag(struct kap_buf *b, size_t from, char verb, int prec)
{
    int missing_digits = strchr("gGx", verb) ? (prec < 0 ? 6 : prec) : 0;
    bool has_point = false, has_nonzero = false;
    size_t end = from;
    for (; end < b->n && !strchr(verb == 'x' || verb == 'X' ? "pP" : "eE", b->p[end]); end++) {
        has_point |= b->p[end] == '.';
        has_nonzero |= b->p[end] != '0' && b->p[end] != '.';
        missing_digits -= has_nonzero && b->p[end] != '.';
    }
    char exponent[16] = "";
    (void)snprintf(exponent, sizeof exponent, "%.*s", (int)(b->n - end), b->p + end);
    b->n = end;
    if (!has_point) {
        missing_digits -= end - from == 1 && b->p[from] == '0';
        kap_buf_addc(b, '.');
    }
    fmt_repeat(b, '0', missing_digits > 0 ? (size_t)missing_digits : 0);
    kap_buf_adds(b, exponent);
}

bool fmt_float(struct kap_buf *b, const struct fmt_spec *sp, double f)
{
    if (!fmt_verb_is(sp, "veEfFgGbxX"))
        return false;
    const char given_verb = sp->verb[0], verb = given_verb == 'v' ? 'g' : given_verb == 'F' ? 'f' : given_verb;
    const int prec = sp->has_prec ? KAP_MIN(sp->prec, 1000) : strchr("eEf", verb) ? 6 : -1;
    if (!isfinite(f)) {
        const char *infinity = f < 0 ? "-Inf" : sp->space && !sp->plus ? " Inf" : "+Inf";
        fmt_pad_with_spaces(b, sp, kap_str(!isnan(f) ? infinity : sp->plus ? "+NaN" : sp->space ? " NaN" : "NaN"));
        return true;
    }
    KAP_AUTO_BUF struct kap_buf text = { .max = KAP_T_MAX_OUTPUT };
    if (!signbit(f) && (sp->plus || sp->space))
        kap_buf_addc(&text, sp->plus ? '+' : ' ');
    const size_t sign_bytes = text.n + (signbit(f) != 0);
    if (verb == 'b')
        add_binary_float(&text, f);
    else if (verb == 'x' || verb == 'X')
        add_hex_float(&text, verb, f, prec);
    else
        kap_number_format(&text, f, verb, prec);
    if (sp->sharp && verb != 'b')
        apply_sharp_flag(&text, sign_bytes, verb, prec);
    const struct kap_str s = kap_buf_str(&text);
    if (!sign_bytes || !sp->zero || (size_t)sp->width <= s.n) {
        fmt_pad(b, sp, s);
        return true;
    }
    kap_buf_addc(b, s.p[0]); /* Padding zeros go between the sign and the digits. */
    fmt_repeat(b, '0', (size_t)sp->width - s.n);
    kap_buf_addn(b, s.p + 1, s.n - 1);
    return true;
}
