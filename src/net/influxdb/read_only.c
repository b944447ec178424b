/* Implements the checks that a query only reads (read_only.h). InfluxQL is parsed. Flux is only scanned for its words,
 * strings and regular expressions: each import must be on an allowlist, and no function that writes may be
 * mentioned. */
#include "net/influxdb/read_only.h"

#include "base/memory/mem.h"
#include "lang/influxql/influxql.h"

#include <ctype.h>

static bool is_show(struct kap_str statement)
{
    const struct kap_str s = kap_str_trim(statement);
    return s.n > 4 && kap_str_is_nocase(kap_strn(s.p, 5), "SHOW ");
}

/* A query that we cannot parse is refused, because InfluxDB may understand it as one that writes. */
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

/* The packages that a query may import. They only read, except for `writing_functions`. A package does not include its
 * subpackages. See https://docs.influxdata.com/flux/v0/stdlib/. */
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

/* The functions that write, which are also available without an import. */
static const char *const writing_functions[] = { "to", "wideTo" };

/* The allowed packages that contain `writing_functions`. */
static const char *const mixed_packages[] = { "experimental", "influxdata/influxdb", "universe" };

/* After these words a slash begins a regular expression, and is not a division. */
static const char *const keywords[] = { "and", "or", "not", "if", "then", "else", "return", "exists" };

/* Limits on strings nested through "${..}", and on imports of `mixed_packages`. */
enum { DEPTH_MAX = 32, IMPORTS_MAX = 16 };

struct scanner {
    /* The part of the query that is not scanned yet. */
    const char *p, *end;
    /* The names under which the query has imported `mixed_packages`. */
    struct kap_str mixed[IMPORTS_MAX];
    size_t nmixed;
    struct kap_error *err;
};

static bool is_at(const struct scanner *s, char c)
{
    return s->p < s->end && *s->p == c;
}

/* Consumes a regular expression or a package path, up to the next unescaped occurrence of its first character. Returns
 * the text between the two. */
static struct kap_str take_quoted(struct scanner *s)
{
    const char quote = *s->p, *from = ++s->p;
    while (s->p < s->end && *s->p != quote)
        s->p += s->p + 1 < s->end && *s->p == '\\' ? 2 : 1;
    const struct kap_str text = kap_strn(from, (size_t)(s->p - from));
    s->p += s->p < s->end;
    return text;
}

/* Consumes and returns a name or a number. The result is empty at any other character. */
static struct kap_str take_word(struct scanner *s)
{
    const char *from = s->p;
    while (s->p < s->end && (isalnum((unsigned char)*s->p) || *s->p == '_'))
        s->p++;
    return kap_strn(from, (size_t)(s->p - from));
}

/* Skips white space and comments. */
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

/* Checks the rest of an import, such as `import "math"` or `import m "math"`, and notes the name that it gives to a
 * package that can write. */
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

/* Checks what follows the name of a package that can write. Only the form PACKAGE.FUNCTION is allowed, because
 * otherwise the function would be unknown. */
static enum kap_status check_member(struct scanner *s, struct kap_str package)
{
    if (!is_at(s, '.'))
        return kap_fail(s->err, KAP_ESTATE, "the query may write data with the package %.*s", KAP_STR_ARG(package));
    s->p++;
    skip_blank(s);
    const struct kap_str member = take_word(s);
    return is_one_of(member, writing_functions, KAP_COUNT(writing_functions)) ? fail_as_writing(s, member) : KAP_OK;
}

/* Fails if a word refers to a function that writes. `is_member` says that a dot precedes the word. Functions are values
 * in Flux, so every mention counts, except as a column (r.to) or as a key (to: 1). A name may follow a number without a
 * space, so the end of a word that begins with a digit is checked too. */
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

/* Consumes a string literal, and checks the code that it embeds as "${..}". */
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

/* Checks code up to the end of the query or, inside a string (`depth` > 0), up to the brace that ends the embedded
 * code. */
static enum kap_status check_code(struct scanner *s, int depth)
{
    /* The previous character that is not blank, with 'a' for any operand. It tells a division from a regular
     * expression. */
    char previous = ' ';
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
