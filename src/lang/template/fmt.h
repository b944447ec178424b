/* Go's package fmt over template values: what its files share. Internal to them; others call kap_t_printf() and kap_t_print(). */
#ifndef KAP_LANG_TEMPLATE_FMT_H
#define KAP_LANG_TEMPLATE_FMT_H

#include "lang/template/internal.h"

#define FMT_WIDTH_MAX 1000000

struct fmt_spec { /* "%-8.3f" */
    char verb[4]; /* one character, in UTF-8 */
    size_t verb_n;
    bool plus, minus, sharp, space, zero, has_width, has_prec;
    bool prints_names;     /* %+v: structs show the names of their fields */
    bool is_go_syntax;     /* %#v: as Go would write the value */
    bool is_in_error_text; /* inside "%!d(..)", where values do not show themselves as text */
    bool is_strict;        /* numbers are not converted to the type of the verb */
    int width, prec;
};

static inline bool fmt_verb_is(const struct fmt_spec *sp, const char *verbs)
{
    return sp->verb[0] && strchr(verbs, sp->verb[0]);
}

/* --- fmt_text.c --- */

void fmt_repeat(struct kap_buf *b, char c, size_t n);
/* Adds a text in the width asked for; with blanks, whatever the flag for zeros says. */
void fmt_pad_with_spaces(struct kap_buf *b, const struct fmt_spec *sp, struct kap_str text);
void fmt_pad(struct kap_buf *b, const struct fmt_spec *sp,
             struct kap_str text); /* with zeros where they are asked for */
/* As in Go's source, between quotes of that kind; `ascii`: all other characters are escaped. */
void fmt_add_rune(struct kap_buf *b, uint32_t rune, char quote, bool ascii);
bool fmt_string(struct kap_buf *b, const struct fmt_spec *sp,
                struct kap_str s); /* false: the verb is not for strings */

/* --- fmt_number.c; false: the verb is not for such a number --- */

bool fmt_integer(struct kap_buf *b, const struct fmt_spec *sp, int64_t i);
bool fmt_float(struct kap_buf *b, const struct fmt_spec *sp, double f);

/* --- fmt_value.c --- */

void fmt_value(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v);

#endif
