/* Internal header of the port of Go's package fmt, which formats template values. printf.c parses a format string into
 * one `struct fmt_spec` for each conversion. fmt_value.c, fmt_number.c and fmt_text.c then append the argument to the
 * buffer `b`. Other code calls kap_t_printf() and kap_t_print() of template.h. All functions are thread-safe.
 *
 * As in Go, the verb is the letter that ends a conversion (the 'f' of "%8.3f"), and a rune is a Unicode code point. */
#ifndef KAP_LANG_TEMPLATE_FMT_H
#define KAP_LANG_TEMPLATE_FMT_H

#include "lang/template/internal.h"

/* Largest width or precision that a format may have. */
#define FMT_WIDTH_MAX 1000000

/* One parsed conversion of a format string, such as "%-8.3f". */
struct fmt_spec {
    /* The verb: one character in UTF-8, without a terminating NUL. */
    char verb[4];
    /* Length of `verb` in bytes. */
    size_t verb_n;
    /* Whether the format has the flags '+', '-', '#', ' ' and '0', a width, and a precision. */
    bool plus, minus, sharp, space, zero, has_width, has_prec;
    /* The conversion is %+v, which prints the field names of structs. */
    bool prints_names;
    /* The conversion is %#v, which prints the value in Go syntax. */
    bool is_go_syntax;
    /* The value is printed inside an error text such as "%!d(..)". Times and durations then show their numbers instead
     * of their usual text. */
    bool is_in_error_text;
    /* Integers and floats are not converted to the type that the verb expects, as in Go. */
    bool is_strict;
    /* Minimum width in characters, and precision. Each is 0 if the format has none. */
    int width, prec;
};

/* Returns true if the verb is one of the characters in `verbs`. */
static inline bool fmt_verb_is(const struct fmt_spec *sp, const char *verbs)
{
    return sp->verb[0] && strchr(verbs, sp->verb[0]);
}

/* --- Padding and strings (fmt_text.c) --- */

/* Appends the character `c` `n` times. */
void fmt_repeat(struct kap_buf *b, char c, size_t n);
/* Appends the text, padded to the width with spaces even if the flag '0' is set. */
void fmt_pad_with_spaces(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str text);
/* Appends the text, padded to the width with zeros if the flag '0' is set, otherwise with spaces. */
void fmt_pad(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str text);
/* Appends a rune as it is written in a Go literal that is delimited by `quote`. If `ascii` is set, all non-ASCII runes
 * are escaped. */
void fmt_add_rune(struct kap_buf *b, uint32_t rune, char quote, bool ascii);
/* Appends a formatted string. Returns false, and appends nothing, if the verb does not apply to strings. */
bool fmt_string(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str s);

/* --- Numbers (fmt_number.c) --- */

/* Each appends a formatted number. Returns false, and appends nothing, if the verb does not apply to that type of
 * number. */
bool fmt_integer(struct kap_buf *b, const struct fmt_spec *sp, int64_t i);
bool fmt_float(struct kap_buf *b, const struct fmt_spec *sp, double f);

/* --- Values of any kind (fmt_value.c) --- */

/* Appends a formatted value. If the verb does not apply to it, appends Go's error text, such as "%!d(string=x)". */
void fmt_value(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v);

#endif
