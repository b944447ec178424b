/* Formats a template value of any kind for one printf conversion (`struct fmt_spec`, fmt.h), with the same output as
 * Go's package fmt. Numbers and strings are passed on to fmt_number.c and fmt_text.c; times, maps, lists and structs
 * are handled here. If the verb (the conversion's final letter) does not apply to the value, the output is Go's error
 * text, such as "%!d(string=x)". `depth` counts the enclosing maps, lists and structs. The entry point is fmt_value()
 * (fmt.h), which appends the result to a buffer. */
#include "lang/template/fmt.h"

#include "base/time/duration.h"
#include "lang/template/times.h"

static void print_value(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v, int depth);

/* Returns the conversion with which a value is printed inside an error text: %v with the flags, width and precision of
 * `sp`. */
static struct fmt_spec make_error_spec(const struct fmt_spec *sp)
{
    struct fmt_spec v = *sp;
    v.verb[0] = 'v';
    v.verb_n = 1;
    v.is_in_error_text = true;
    return v;
}

/* Appends Go's error text for a verb that does not apply to the value, such as "%!s(float64=11)". */
static void print_bad_verb(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v)
{
    const struct fmt_spec as_v = make_error_spec(sp);
    kap_buf_addf(b, "%%!%.*s(", (int)sp->verb_n, sp->verb);
    if (kap_t_is_nil(v)) {
        kap_buf_adds(b, "<nil>)");
        return;
    }
    kap_buf_addf(b, "%s=", kap_t_type_name(v));
    print_value(b, &as_v, v, 0);
    kap_buf_addc(b, ')');
}

/* --- Times, durations, months and weekdays --- */

/* Appends what the String method of a time, duration, month or weekday returns in Go. */
static void add_string_form(struct kap_buf *b, struct kap_tvalue v)
{
    switch (v.kind) {
    case KAP_T_TIME: kap_t_format_time(b, v, KAP_STR("2006-01-02 15:04:05.999999999 -0700 MST")); return;
    case KAP_T_DURATION: kap_duration_format_go(b, v.i); return;
    case KAP_T_MONTH:
        kap_time_format(b, kap_civil_ns(&(struct kap_civil){ .year = 1970, .month = (int)v.i, .day = 1 }),
                        KAP_STR("January"));
        return;
    /* Weekday 0 is Sunday, and 1970-01-04 was one. */
    default: kap_time_format(b, (v.i + 3) * 24 * KAP_HOUR, KAP_STR("Monday"));
    }
}

/* Prints one internal field of Go's time.Time, which has the Go type `type`. A pointer field is always nil. */
static void print_time_field(struct kap_buf *b, const struct fmt_spec *sp, const char *type, int64_t value)
{
    const struct fmt_spec as_v = make_error_spec(sp);
    if (fmt_verb_is(sp, *type == '*' ? "bodxX" : "vdboOxXcqU")) {
        (void)fmt_integer(b, sp, value);
        return;
    }
    kap_buf_addf(b, "%%!%.*s(%s=", (int)sp->verb_n, sp->verb, type);
    if (*type == '*')
        fmt_pad(b, &as_v, KAP_STR("<nil>"));
    else
        (void)fmt_integer(b, &as_v, value);
    kap_buf_addc(b, ')');
}

/* Prints a time as Go prints the struct time.Time: {nanoseconds, seconds since the year 1, location}. */
static void print_time_fields(struct kap_buf *b, const struct fmt_spec *sp, int64_t time_ns)
{
    const int64_t ns = kap_t_split_time(kap_t_time(time_ns)).nsec;
    kap_buf_addc(b, '{');
    print_time_field(b, sp, "uint64", ns);
    kap_buf_addc(b, ' ');
    print_time_field(b, sp, "int64", kap_t_count_units(time_ns, KAP_S) - KAP_T_ZERO_TIME_S);
    kap_buf_addc(b, ' ');
    if (sp->verb[0] == 'v')
        fmt_pad(b, sp, KAP_STR("<nil>"));
    else
        print_time_field(b, sp, "*time.Location", 0);
    kap_buf_addc(b, '}');
}

/* Prints a time in Go syntax, as a call of time.Date(), for %#v. */
static void print_time_syntax(struct kap_buf *b, const struct fmt_spec *sp, int64_t time_ns)
{
    const struct kap_civil c = kap_t_split_time(kap_t_time(time_ns));
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_addf(&text, "time.Date(%lld, time.", (long long)c.year);
    add_string_form(&text, (struct kap_tvalue){ .kind = KAP_T_MONTH, .i = c.month });
    kap_buf_addf(&text, ", %d, %d, %d, %d, %d, time.UTC)", c.day, c.hour, c.minute, c.second, c.nsec);
    fmt_pad(b, sp, kap_buf_str(&text));
}

/* Prints a time, duration, month or weekday. The verbs %v, %s, %q and %x format its usual text, and the others format
 * the numbers that it consists of. Returns false if the verb does not apply. */
static bool print_stringer(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v)
{
    if (!sp->is_in_error_text && !sp->is_go_syntax && fmt_verb_is(sp, "vsqxX")) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        add_string_form(&text, v);
        return fmt_string(b, sp, kap_buf_str(&text));
    }
    if (v.kind != KAP_T_TIME)
        return fmt_integer(b, sp, v.i);
    if (sp->is_go_syntax && !sp->is_in_error_text)
        print_time_syntax(b, sp, v.i);
    else
        print_time_fields(b, sp, v.i);
    return true;
}

/* --- Maps, lists and structs: the verb applies to each element --- */

/* Prints the entries of a map (`is_map`) or the fields of a struct, without the surrounding brackets. */
static void print_pairs(struct kap_buf *b, const struct fmt_spec *sp, const struct kap_tpair *v, size_t n, bool is_map,
                        int depth)
{
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            kap_buf_adds(b, sp->is_go_syntax ? ", " : " ");
        if (is_map) {
            print_value(b, sp, kap_t_str(v[i].key), depth);
            kap_buf_addc(b, ':');
        } else if (sp->prints_names || sp->is_go_syntax) {
            kap_buf_addf(b, "%.*s:", KAP_STR_ARG(v[i].key));
        }
        print_value(b, sp, v[i].v, depth);
    }
}

/* Prints a struct in braces. An embedded struct is printed as its first field. */
static void print_struct(struct kap_buf *b, const struct fmt_spec *sp, const struct kap_tstruct *st, int depth)
{
    const struct kap_tstruct *base = st->base;
    kap_buf_adds(b, sp->is_go_syntax ? st->type : "");
    kap_buf_addc(b, '{');
    if (base) {
        const char *dot = strrchr(base->type, '.');
        if (sp->prints_names || sp->is_go_syntax)
            kap_buf_addf(b, "%s:", dot ? dot + 1 : base->type);
        print_struct(b, sp, base, depth + 1);
        kap_buf_adds(b, st->n == base->n ? "" : sp->is_go_syntax ? ", " : " ");
    }
    const size_t base_fields = base ? base->n : 0;
    print_pairs(b, sp, st->v + base_fields, st->n - base_fields, false, depth);
    kap_buf_addc(b, '}');
}

static void print_compound(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v, int depth)
{
    const char *type = sp->is_go_syntax ? kap_t_type_name(v) : "";
    if (v.kind == KAP_T_STRUCT && v.st->prints_json && !sp->is_go_syntax && fmt_verb_is(sp, "vsqxX")) {
        KAP_AUTO_BUF struct kap_buf text = { .max = KAP_T_MAX_OUTPUT };
        (void)fmt_string(b, sp, kap_t_json(v, &text) ? kap_buf_str(&text) : KAP_STR(""));
    } else if (v.kind == KAP_T_STRUCT) {
        print_struct(b, sp, v.st, depth);
    } else if (v.kind == KAP_T_MAP) {
        kap_buf_addf(b, sp->is_go_syntax ? "%s{" : "map[", type);
        print_pairs(b, sp, v.map->v, v.map->n, true, depth);
        kap_buf_addc(b, sp->is_go_syntax ? '}' : ']');
    } else {
        kap_buf_addf(b, "%s%c", type, sp->is_go_syntax ? '{' : '[');
        for (size_t i = 0; i < v.list->n; i++) {
            if (i > 0)
                kap_buf_adds(b, sp->is_go_syntax ? ", " : " ");
            print_value(b, sp, v.list->v[i], depth);
        }
        kap_buf_addc(b, sp->is_go_syntax ? '}' : ']');
    }
}

/* --- Any value --- */

static void print_nil(struct kap_buf *b, const struct fmt_spec *sp, int depth)
{
    if (depth > 0)
        kap_buf_adds(b, sp->is_go_syntax ? "interface {}(nil)" : "<nil>");
    else if (sp->verb[0] == 'v' || sp->verb[0] == 'T')
        fmt_pad(b, sp, KAP_STR("<nil>"));
    else
        print_bad_verb(b, sp, (struct kap_tvalue){ .kind = KAP_T_NIL });
}

/* Prints the name of the value's Go type, for %T. */
static void print_type(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v)
{
    const struct fmt_spec as_text = { .verb = "s",
                                      .verb_n = 1,
                                      .minus = sp->minus,
                                      .zero = sp->zero,
                                      .has_prec = sp->has_prec,
                                      .width = sp->width,
                                      .prec = sp->prec };
    (void)fmt_string(b, &as_text, kap_str(kap_t_type_name(v)));
}

/* Prints an integer or a float, and returns false if the verb does not apply. Unlike in Go, the number is converted to
 * the type that the verb expects, unless `sp->is_strict` is set. %d truncates a float, as int() does in TICKscript's
 * lambda expressions. */
static bool print_number(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v)
{
    if (v.kind != KAP_T_FLOAT)
        return fmt_integer(b, sp, v.i) || (!sp->is_strict && fmt_float(b, sp, (double)v.i));
    if (!sp->is_strict && sp->verb[0] == 'd' && v.f >= (double)INT64_MIN && v.f < -(double)INT64_MIN)
        return fmt_integer(b, sp, (int64_t)v.f);
    return fmt_float(b, sp, v.f);
}

/* Prints a value according to its kind. Returns false if the verb does not apply to it. */
static bool print_by_kind(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v, int depth)
{
    switch (v.kind) {
    case KAP_T_BOOL:
        if (sp->verb[0] != 'v' && sp->verb[0] != 't')
            return false;
        fmt_pad(b, sp, kap_str(v.b ? "true" : "false"));
        return true;
    case KAP_T_INT:
    case KAP_T_INT64:
    case KAP_T_FLOAT: return print_number(b, sp, v);
    case KAP_T_STRING:
    case KAP_T_JS: return fmt_string(b, sp, v.s);
    case KAP_T_TIME:
    case KAP_T_DURATION:
    case KAP_T_MONTH:
    case KAP_T_WEEKDAY: return print_stringer(b, sp, v);
    case KAP_T_MAP:
    case KAP_T_LIST:
    case KAP_T_STRUCT: print_compound(b, sp, v, depth + 1); break;
    case KAP_T_NONE:
    case KAP_T_NIL: break;
    }
    return true;
}

static void print_value(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v, int depth)
{
    if (depth > KAP_T_MAX_DEPTH || b->failed)
        return;
    if (kap_t_is_nil(v))
        print_nil(b, sp, depth);
    else if (sp->verb[0] == 'T')
        print_type(b, sp, v);
    /* %p never applies, because template values have no address. */
    else if (sp->verb[0] == 'p' || !print_by_kind(b, sp, v, depth))
        print_bad_verb(b, sp, v);
}

void fmt_value(struct kap_buf *b, const struct fmt_spec *sp, struct kap_tvalue v)
{
    print_value(b, sp, v, 0);
}
