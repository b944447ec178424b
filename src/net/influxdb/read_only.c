#include "net/influxdb/read_only.h"

#include "base/mem.h"
#include "lang/influxql/influxql.h"

#include <ctype.h>

#define REFUSED "not executed in shadow mode: "

enum kap_status kap_influxql_check_read_only(struct kap_str text, struct kap_error *err)
{
    struct kap_influxql *q;
    struct kap_error why;
    if (kap_influxql_parse(text, &q, &why) != KAP_OK)
        return KAP_OK; /* SHOW .. and the like: InfluxDB writes by SELECT .. INTO alone, in what tasks may ask */
    const bool writes = kap_influxql_writes(q);
    kap_influxql_free(q);
    return writes ? kap_fail(err, KAP_ESTATE, REFUSED "the query writes its result (INTO)") : KAP_OK;
}

/* --- Flux --- */

/* Folders with a slash at the end. https://docs.influxdata.com/flux/v0/stdlib/ */
static const char *const reading_packages[] = {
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

/* Of these packages. */
static const char *const writing_functions[] = { "to", "wideTo" };

struct scanner {
    const char *p, *end;
};

/* A string or a regular expression: to the same character that begins it. */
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
static bool imports_writer(struct scanner *s, struct kap_str *ret_package)
{
    skip_blank(s);
    (void)take_word(s);
    skip_blank(s);
    if (s->p == s->end || *s->p != '"')
        return false;
    *ret_package = take_quoted(s);
    return !is_one_of(*ret_package, reading_packages, KAP_COUNT(reading_packages));
}

enum kap_status kap_flux_check_read_only(struct kap_str text, struct kap_error *err)
{
    struct scanner s = { text.p, text.p + text.n };
    struct kap_str package;
    char before = ' '; /* the latest character that is neither blank nor quoted */
    for (skip_blank(&s); s.p < s.end; skip_blank(&s)) {
        if (*s.p == '"' || (*s.p == '/' && strchr("~(,:=", before))) {
            (void)take_quoted(&s);
            before = '"';
            continue;
        }
        const struct kap_str word = take_word(&s);
        if (word.n == 0) {
            before = *s.p++;
            continue;
        }
        before = 'a';
        if (kap_str_is(word, "import") && imports_writer(&s, &package))
            return kap_fail(err, KAP_ESTATE, REFUSED "the query may send data with the package \"%.*s\"",
                            KAP_STR_ARG(package));
        skip_blank(&s);
        if (s.p < s.end && *s.p == '(' && is_one_of(word, writing_functions, KAP_COUNT(writing_functions)))
            return kap_fail(err, KAP_ESTATE, REFUSED "the query writes data with %.*s()", KAP_STR_ARG(word));
    }
    return KAP_OK;
}
