#include "net/influxdb/read_only.h"

#include "base/mem.h"
#include "lang/influxql/influxql.h"

#include <ctype.h>

static bool is_show(struct kap_str statement)
{
    const struct kap_str s = kap_str_trim(statement);
    return s.n > 4 && kap_str_is_nocase(kap_strn(s.p, 5), "SHOW ");
}

/* What cannot be parsed is refused, because InfluxDB may read it in another way. */
enum kap_status kap_influxql_check_read_only(struct kap_str text, struct kap_error *err)
{
    struct kap_influxql *q;
    struct kap_str rest = text, first, second;
    if (kap_influxql_next_statement(&rest, &first) && is_show(first) && !kap_influxql_next_statement(&rest, &second))
        return KAP_OK;
    KAP_TRY(kap_influxql_parse(text, &q, err));
    const bool writes = kap_influxql_has_into(q);
    kap_influxql_free(q);
    return writes ? kap_fail(err, KAP_ESTATE, "the query writes its result (INTO)") : KAP_OK;
}

/* --- Flux --- */

/* Folders with a slash at the end. https://docs.influxdata.com/flux/v0/stdlib/ */
static const char *const allowed_packages[] = {
    "array",
    "bitwise",
    "contrib/anaisdg/statsmodels",
    "contrib/tomhollingworth/events",
    "csv",
    "date",
    "date/boundaries",
    "dict",
    "experimental",
    "experimental/aggregate",
    "experimental/array",
    "experimental/bitwise",
    "experimental/date/boundaries",
    "experimental/geo",
    "experimental/json",
    "experimental/polyline",
    "experimental/query",
    "experimental/record",
    "experimental/table",
    "generate",
    "influxdata/influxdb",
    "influxdata/influxdb/sample",
    "influxdata/influxdb/schema",
    "influxdata/influxdb/secrets",
    "influxdata/influxdb/v1",
    "interpolate",
    "join",
    "json",
    "math",
    "regexp",
    "runtime",
    "sampledata",
    "strings",
    "system",
    "timezone",
    "types",
    "universe",
};

/* The functions that write, and those of the packages above that have them. They need no import either. */
static const char *const writing_functions[] = { "to", "wideTo" };
static const char *const mixed_packages[] = { "experimental", "influxdata/influxdb", "universe" };

/* After these words a slash begins a regular expression. */
static const char *const keywords[] = { "and", "or", "not", "if", "then", "else", "return", "exists" };

enum { DEPTH_MAX = 32, IMPORTS_MAX = 16 };

struct scanner {
    const char *p, *end;
    struct kap_str mixed[IMPORTS_MAX]; /* the names under which mixed_packages are imported */
    size_t nmixed;
    struct kap_error *err;
};

static bool is_at(const struct scanner *s, char c)
{
    return s->p < s->end && *s->p == c;
}

/* A regular expression or the path of a package: up to the same character that begins it. */
static struct kap_str take_quoted(struct scanner *s)
{
    const char quote = *s->p, *from = ++s->p;
    while (s->p < s->end && *s->p != quote)
        s->p += s->p + 1 < s->end && *s->p == '\\' ? 2 : 1;
    const struct kap_str text = kap_strn(from, (size_t)(s->p - from));
    s->p += s->p < s->end;
    return text;
}

static struct kap_str take_word(struct scanner *s)
{
    const char *from = s->p;
    while (s->p < s->end && (isalnum((unsigned char)*s->p) || *s->p == '_'))
        s->p++;
    return kap_strn(from, (size_t)(s->p - from));
}

/* Spaces and comments. */
static void skip_blank(struct scanner *s)
{
    while (s->p < s->end) {
        if (isspace((unsigned char)*s->p))
            s->p++;
        else if (s->end - s->p >= 2 && s->p[0] == '/' && s->p[1] == '/')
            while (s->p < s->end && *s->p != '\n')
                s->p++;
        else
            return;
    }
}

static bool is_one_of(struct kap_str word, const char *const *list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (kap_str_is(word, list[i]))
            return true;
    return false;
}

/* import "math", import m "math" */
static enum kap_status check_import(struct scanner *s)
{
    skip_blank(s);
    struct kap_str name = take_word(s);
    skip_blank(s);
    if (!is_at(s, '"'))
        return kap_fail(s->err, KAP_ESTATE, "the query has an import that cannot be checked");
    const struct kap_str package = take_quoted(s);
    if (!is_one_of(package, allowed_packages, KAP_COUNT(allowed_packages)) || s->nmixed == IMPORTS_MAX)
        return kap_fail(s->err, KAP_ESTATE, "the query may send data with the package \"%.*s\"", KAP_STR_ARG(package));
    const char *slash = memrchr(package.p, '/', package.n);
    if (name.n == 0)
        name = slash ? kap_strn(slash + 1, (size_t)(package.p + package.n - slash - 1)) : package;
    if (is_one_of(package, mixed_packages, KAP_COUNT(mixed_packages)))
        s->mixed[s->nmixed++] = name;
    return KAP_OK;
}

static enum kap_status fail_as_writing(const struct scanner *s, struct kap_str function)
{
    return kap_fail(s->err, KAP_ESTATE, "the query writes data with %.*s()", KAP_STR_ARG(function));
}

/* A package that can write may only be used as PACKAGE.FUNCTION, so that the function is known. */
static enum kap_status check_member(struct scanner *s, struct kap_str package)
{
    if (!is_at(s, '.'))
        return kap_fail(s->err, KAP_ESTATE, "the query may write data with the package %.*s", KAP_STR_ARG(package));
    s->p++;
    skip_blank(s);
    const struct kap_str member = take_word(s);
    return is_one_of(member, writing_functions, KAP_COUNT(writing_functions)) ? fail_as_writing(s, member) : KAP_OK;
}

/* Functions are values in Flux, so each mention counts. Only a column (r.to) and a key (to: 1) are something else. A name
 * may follow a number without a space. */
static enum kap_status check_word(struct scanner *s, struct kap_str word, bool is_member)
{
    const bool is_number = isdigit((unsigned char)word.p[0]);
    s->p += is_number && is_at(s, '.');
    skip_blank(s);
    if (is_at(s, ':') || (is_member && !is_number && !is_at(s, '(')))
        return KAP_OK;
    for (size_t i = 0; i < KAP_COUNT(writing_functions); i++) {
        const struct kap_str name = kap_str(writing_functions[i]);
        if (is_number ? kap_str_has_suffix(word, name) : kap_str_eq(word, name))
            return fail_as_writing(s, name);
    }
    for (size_t i = 0; i < s->nmixed; i++)
        if (is_number ? kap_str_has_suffix(word, s->mixed[i]) : kap_str_eq(word, s->mixed[i]))
            return check_member(s, word);
    return KAP_OK;
}

static enum kap_status check_code(struct scanner *s, int depth);

/* A string may contain code: "${..}". */
static enum kap_status check_string(struct scanner *s, int depth)
{
    for (s->p++; s->p < s->end && *s->p != '"';) {
        const bool has_two = s->end - s->p >= 2, is_code = has_two && s->p[0] == '$' && s->p[1] == '{';
        s->p += is_code || (has_two && *s->p == '\\') ? 2 : 1;
        if (is_code)
            KAP_TRY(check_code(s, depth + 1));
    }
    s->p += s->p < s->end;
    return KAP_OK;
}

/* Up to the end of the text, or, within a string, to the brace that ends the code. */
static enum kap_status check_code(struct scanner *s, int depth)
{
    char previous = ' '; /* the latest character that is not blank; 'a' stands for any operand */
    size_t braces = 0;
    if (depth > DEPTH_MAX)
        return kap_fail(s->err, KAP_ESTATE, "the query has more than %d strings within each other", DEPTH_MAX);
    for (skip_blank(s); s->p < s->end; skip_blank(s)) {
        const struct kap_str word = take_word(s);
        if (kap_str_is(word, "import")) {
            KAP_TRY(check_import(s));
            previous = ' ';
        } else if (word.n) {
            KAP_TRY(check_word(s, word, previous == '.'));
            previous = is_one_of(word, keywords, KAP_COUNT(keywords)) ? ' ' : 'a';
        } else if (*s->p == '"') {
            KAP_TRY(check_string(s, depth));
            previous = 'a';
        } else if (*s->p == '/' && !strchr("a)]}", previous) && (unsigned char)previous < 0x80) {
            (void)take_quoted(s);
            previous = 'a';
        } else {
            previous = *s->p++;
            if (previous == '}' && braces == 0 && depth > 0)
                return KAP_OK;
            braces += previous == '{';
            braces -= previous == '}' && braces > 0;
        }
    }
    return KAP_OK;
}

enum kap_status kap_flux_check_read_only(struct kap_str text, struct kap_error *err)
{
    struct scanner s = { .p = text.p, .end = text.p + text.n, .err = err };
    return check_code(&s, 0);
}
