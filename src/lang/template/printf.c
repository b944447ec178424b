/* Implements Go's fmt.Sprintf and fmt.Sprint for template values (kap_t_printf() and kap_t_print() in template.h). This
 * file parses the format string: the flags, width, precision, argument index and verb (final letter) of each
 * conversion. fmt_value() then formats the argument. As in Go, a faulty format does not fail, but puts a text such as
 * "%!d(MISSING)" into the output.
 *
 * Unlike Go, kap_t_printf() converts between integers and floats to suit the verb. kap_t_printf_strictly() (internal.h)
 * does not. kap_t_print() uses the default format, and puts a space between two arguments if neither is a string. */
#include "lang/template/fmt.h"

#include <ctype.h>

/* The conversion %v, which is the default format. */
static const struct fmt_spec default_spec = { .verb = "v", .verb_n = 1 };

/* The state of one printf call. */
struct printer {
    /* Integers and floats are not converted to suit the verb. */
    bool is_strict;
    struct kap_buf *out;
    struct kap_str format;
    /* Offset of the next unread byte in `format`. */
    size_t i;
    const struct kap_tvalue *args;
    /* Number of arguments, and the index of the next one to use. */
    size_t nargs, next_arg;
    /* `has_arg_index` is set once the format has used an index such as "[2]"; unused arguments are then not reported.
     * `is_index_valid` is cleared if the current conversion has a faulty index. */
    bool has_arg_index, is_index_valid;
};

/* Reads a decimal number from the format. Returns false if there is none or it is too large. The latter also skips the
 * rest of the format. */
static bool read_number(struct printer *p, int *ret)
{
    const size_t start = p->i;
    int n = 0;
    for (; p->i < p->format.n && isdigit((unsigned char)p->format.p[p->i]); p->i++)
        if (n <= FMT_WIDTH_MAX)
            n = n * 10 + (p->format.p[p->i] - '0');
    if (n > FMT_WIDTH_MAX)
        p->i = p->format.n;
    *ret = n > FMT_WIDTH_MAX ? 0 : n;
    return p->i > start && n <= FMT_WIDTH_MAX;
}

/* Reads an optional index such as "[3]", which selects the next argument, counting from 1. Returns true if there is a
 * well-formed one, even if it is out of range. */
static bool read_index(struct printer *p)
{
    if (p->i >= p->format.n || p->format.p[p->i] != '[')
        return false;
    p->has_arg_index = true;
    const char *close = memchr(p->format.p + p->i, ']', p->format.n - p->i);
    const size_t digits = ++p->i;
    int n = 0;
    const bool number = close && read_number(p, &n) && p->format.p + p->i == close;
    p->i = close ? (size_t)(close - p->format.p) + 1 : digits;
    if (number && n >= 1 && (size_t)n <= p->nargs)
        p->next_arg = (size_t)n - 1;
    else
        p->is_index_valid = false;
    return number;
}

static void read_flags(struct printer *p, struct fmt_spec *sp)
{
    for (; p->i < p->format.n; p->i++) {
        switch (p->format.p[p->i]) {
        case '+': sp->plus = true; break;
        case '-':
            sp->minus = true;
            sp->zero = false;
            break;
        case '#': sp->sharp = true; break;
        case ' ': sp->space = true; break;
        case '0': sp->zero = !sp->minus; break;
        default: return;
        }
    }
}

/* Consumes a '*', and takes the width or precision from the next argument. If that is not an integer from `min` to
 * FMT_WIDTH_MAX, appends `error_text` and returns false. */
static bool read_star_argument(struct printer *p, int *ret, int min, const char *error_text)
{
    p->i++;
    const struct kap_tvalue *v = p->next_arg < p->nargs ? &p->args[p->next_arg++] : NULL;
    const bool is_valid = v && kap_t_basic(*v) == KAP_T_BASIC_INT && v->i <= FMT_WIDTH_MAX && v->i >= min;
    *ret = is_valid ? (int)v->i : 0;
    if (!is_valid)
        kap_buf_adds(p->out, error_text);
    return is_valid;
}

static bool is_at(const struct printer *p, char c)
{
    return p->i < p->format.n && p->format.p[p->i] == c;
}

/* Reads the width, the precision and the argument indices, as in "[3]*.[2]*[1]f". An index applies to the '*' that
 * follows it, or else to the verb. An index followed by a literal width or by the '.' is invalid. */
static void read_width_and_precision(struct printer *p, struct fmt_spec *sp)
{
    bool indexed = read_index(p);
    if (is_at(p, '*')) {
        sp->has_width = read_star_argument(p, &sp->width, -FMT_WIDTH_MAX, "%!(BADWIDTH)");
        indexed = false;
    } else {
        sp->has_width = read_number(p, &sp->width);
        p->is_index_valid &= !(indexed && sp->has_width);
    }
    if (sp->width < 0) {
        sp->minus = true;
        sp->zero = false;
        sp->width = -sp->width;
    }
    if (is_at(p, '.') && p->i + 1 < p->format.n) {
        p->i++;
        p->is_index_valid &= !indexed;
        indexed = read_index(p);
        if (is_at(p, '*')) {
            sp->has_prec = read_star_argument(p, &sp->prec, 0, "%!(BADPREC)");
            indexed = false;
        } else {
            (void)read_number(p, &sp->prec);
            sp->has_prec = true;
        }
    }
    if (!indexed)
        read_index(p);
}

/* Parses the conversion that follows a '%', and appends its output. */
static void print_conversion(struct printer *p)
{
    struct fmt_spec sp = { .is_strict = p->is_strict };
    p->is_index_valid = true;
    read_flags(p, &sp);
    read_width_and_precision(p, &sp);
    if (p->i >= p->format.n) {
        kap_buf_adds(p->out, "%!(NOVERB)");
        return;
    }
    uint32_t rune;
    sp.verb_n = kap_utf8_decode(p->format.p + p->i, p->format.n - p->i, &rune);
    if (sp.verb_n == 0)
        sp.verb_n = 1;
    memcpy(sp.verb, p->format.p + p->i, sp.verb_n);
    p->i += sp.verb_n;
    if (sp.verb[0] == 'v') {
        sp.prints_names = sp.plus;
        sp.is_go_syntax = sp.sharp;
        sp.plus = sp.sharp = false;
    }
    if (sp.verb[0] == '%')
        kap_buf_addc(p->out, '%');
    else if (!p->is_index_valid)
        kap_buf_addf(p->out, "%%!%.*s(BADINDEX)", (int)sp.verb_n, sp.verb);
    else if (p->next_arg >= p->nargs)
        kap_buf_addf(p->out, "%%!%.*s(MISSING)", (int)sp.verb_n, sp.verb);
    else
        fmt_value(p->out, &sp, p->args[p->next_arg++]);
}

static void print_formatted(struct kap_buf *out, struct kap_str format, const struct kap_tvalue *args, size_t n,
                            bool strict)
{
    struct printer p = { .out = out, .format = format, .args = args, .nargs = n, .is_strict = strict };
    while (p.i < format.n && !out->failed) {
        const char *percent = memchr(format.p + p.i, '%', format.n - p.i);
        const size_t stop = percent ? (size_t)(percent - format.p) : format.n;
        kap_buf_addn(out, format.p + p.i, stop - p.i);
        p.i = stop;
        if (percent) {
            p.i++;
            print_conversion(&p);
        }
    }
    if (p.has_arg_index || p.next_arg >= n)
        return;
    kap_buf_adds(out, "%!(EXTRA ");
    for (size_t i = p.next_arg; i < n; i++) {
        const bool nil = kap_t_is_nil(args[i]);
        kap_buf_addf(out, "%s%s%s", i > p.next_arg ? ", " : "", nil ? "<nil>" : kap_t_type_name(args[i]),
                     nil ? "" : "=");
        if (!nil)
            fmt_value(out, &default_spec, args[i]);
    }
    kap_buf_addc(out, ')');
}

void kap_t_printf(struct kap_buf *out, struct kap_str format, const struct kap_tvalue *args, size_t n)
{
    print_formatted(out, format, args, n, false);
}

void kap_t_printf_strictly(struct kap_buf *out, struct kap_str format, const struct kap_tvalue *args, size_t n)
{
    print_formatted(out, format, args, n, true);
}

static bool is_string(struct kap_tvalue v)
{
    return kap_t_basic(v) == KAP_T_BASIC_STRING;
}

void kap_t_print(struct kap_buf *out, const struct kap_tvalue *args, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (i > 0 && !is_string(args[i]) && !is_string(args[i - 1]))
            kap_buf_addc(out, ' ');
        if (is_string(args[i]))
            kap_buf_add(out, args[i].s);
        else
            fmt_value(out, &default_spec, args[i]);
    }
}
