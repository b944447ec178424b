/* Parses scraped metrics in the Prometheus text format or OpenMetrics, and converts them to line protocol (see
 * prometheus.h). A sample is one line of the form `name{label="value",..} value [timestamp]`. The consume_ functions
 * remove a token and the following blanks from the start of `*s`. */
#include "inputs/scraping/prometheus.h"

#include "base/memory/arena.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <math.h>

enum { LABELS_MAX = 256 };

/* The state of the parser. */
struct parser {
    struct kap_arena *arena;
    /* The tags of the scraped target. */
    const struct kap_reading_tag *target;
    size_t ntarget;
    /* Unit of integer timestamps: seconds in OpenMetrics, and otherwise milliseconds. */
    int64_t unit_ns;
    /* The `n` tags of the current line. */
    struct kap_reading_tag tags[LABELS_MAX];
    size_t n;
};

static bool is_name_char(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == ':';
}

static struct kap_str consume_name(struct kap_str *s)
{
    *s = kap_str_trim(*s);
    size_t n = 0;
    while (n < s->n && is_name_char(s->p[n]))
        n++;
    const struct kap_str name = kap_strn(s->p, n);
    *s = kap_str_trim(kap_strn(s->p + n, s->n - n));
    return name;
}

static bool consume_char(struct kap_str *s, char c)
{
    if (s->n == 0 || s->p[0] != c)
        return false;
    *s = kap_str_trim(kap_strn(s->p + 1, s->n - 1));
    return true;
}

/* Consumes a quoted string, and stores it in `*ret` with the escapes \\, \" and \n decoded. Returns false if there is
 * no complete one. */
static bool consume_quoted(struct kap_str *s, struct kap_arena *arena, struct kap_str *ret)
{
    if (s->n == 0 || s->p[0] != '"')
        return false;
    char *text = kap_arena_raw(arena, s->n);
    size_t n = 0, i = 1;
    for (; i < s->n && s->p[i] != '"'; i++) {
        const bool escaped = s->p[i] == '\\' && i + 1 < s->n;
        i += escaped;
        text[n++] = escaped && s->p[i] == 'n' ? '\n' : s->p[i];
    }
    if (i >= s->n)
        return false;
    *ret = kap_strn(text, n);
    *s = kap_str_trim(kap_strn(s->p + i + 1, s->n - i - 1));
    return true;
}

/* Returns the tag key for a label: its name, with the prefix "exported_" if that is "job" or a tag of the target. */
static struct kap_str make_tag_key(struct parser *r, struct kap_str name)
{
    bool is_reserved = kap_str_is(name, "job");
    for (size_t i = 0; i < r->ntarget; i++)
        is_reserved = is_reserved || kap_str_eq(r->target[i].key, name);
    return is_reserved ? kap_str(kap_arena_printf(r->arena, "exported_%.*s", KAP_STR_ARG(name))) : name;
}

static bool has_label(const struct parser *r, struct kap_str name)
{
    for (size_t i = 0; i < r->n; i++)
        if (kap_str_eq(r->tags[i].key, name))
            return true;
    return false;
}

static enum kap_status read_labels(struct parser *r, struct kap_str *s, struct kap_error *err)
{
    while (!consume_char(s, '}')) {
        struct kap_str value, name = consume_name(s);
        if (name.n == 0 || !consume_char(s, '=') || !consume_quoted(s, r->arena, &value))
            return kap_fail(err, KAP_EINVAL, "a label is not NAME=\"VALUE\"");
        if (r->n == LABELS_MAX)
            return kap_fail(err, KAP_ELIMIT, "more than %d labels", LABELS_MAX);
        name = make_tag_key(r, name);
        if (has_label(r, name))
            return kap_fail(err, KAP_EINVAL, "label %.*s is given twice", KAP_STR_ARG(name));
        r->tags[r->n++] = (struct kap_reading_tag){ name, value };
        if (!consume_char(s, ',') && (s->n == 0 || s->p[0] != '}'))
            return kap_fail(err, KAP_EINVAL, "labels do not end with }");
    }
    return KAP_OK;
}

static struct kap_str consume_word(struct kap_str *s)
{
    size_t n = 0;
    while (n < s->n && s->p[n] != ' ' && s->p[n] != '\t')
        n++;
    const struct kap_str word = kap_strn(s->p, n);
    *s = kap_str_trim(kap_strn(s->p + n, s->n - n));
    return word;
}

/* Parses a timestamp that is not an integer, such as "1700000000.789". It is in seconds, as only OpenMetrics allows
 * these. */
static bool read_seconds(struct kap_str s, int64_t *ret_ns)
{
    enum { DIGITS = 9 };
    const char *point = s.n ? memchr(s.p, '.', s.n) : NULL;
    const size_t whole = point ? (size_t)(point - s.p) : s.n;
    char fraction[DIGITS + 1] = "000000000";
    int64_t seconds, ns;
    double any;
    if (point && *s.p != '-' && kap_str_to_i64(kap_strn(s.p, whole), &seconds)) {
        memcpy(fraction, point + 1, KAP_MIN(s.n - whole - 1, (size_t)DIGITS));
        if (strspn(fraction, "0123456789") == DIGITS && kap_str_to_i64(kap_str(fraction), &ns))
            return !__builtin_mul_overflow(seconds, KAP_S, ret_ns) && !__builtin_add_overflow(*ret_ns, ns, ret_ns);
    }
    /* Other forms, such as 1.7e9 or a negative time, are rounded to milliseconds. */
    if (!kap_str_to_f64(s, &any) || !(fabs(any) < 9e9))
        return false;
    *ret_ns = llround(any * 1000) * KAP_MS;
    return true;
}

static bool read_time(const struct parser *r, struct kap_str s, int64_t *ret_ns)
{
    int64_t n;
    return kap_str_to_i64(s, &n) ? !__builtin_mul_overflow(n, r->unit_ns, ret_ns) : read_seconds(s, ret_ns);
}

/* Returns whether the text ends with the line that terminates OpenMetrics. */
static bool is_openmetrics(struct kap_str text)
{
    return kap_str_has_suffix(kap_str_trim(text), KAP_STR("# EOF"));
}

static enum kap_status read_line(struct parser *r, struct kap_str line, int64_t now_ns, struct kap_buf *out,
                                 struct kap_error *err)
{
    struct kap_reading point = { .name = consume_name(&line), .field = KAP_STR("value"), .time_ns = now_ns };
    if (point.name.n == 0)
        return kap_fail(err, KAP_EINVAL, "a line does not begin with a name");
    r->n = 0;
    r->tags[r->n++] = (struct kap_reading_tag){ KAP_STR("__name__"), point.name };
    for (size_t i = 0; i < r->ntarget && r->n < LABELS_MAX; i++)
        r->tags[r->n++] = r->target[i];
    if (consume_char(&line, '{'))
        KAP_TRY(read_labels(r, &line, err));
    const struct kap_str value = consume_word(&line);
    /* A "#" begins an exemplar, which is ignored. */
    const struct kap_str time = line.n && *line.p == '#' ? KAP_STR("") : consume_word(&line);
    if (!kap_str_to_f64(value, &point.value))
        return kap_fail(err, KAP_EINVAL, "the value of %.*s is no number", KAP_STR_ARG(point.name));
    if (time.n && !read_time(r, time, &point.time_ns))
        return kap_fail(err, KAP_EINVAL, "the time of %.*s is no number", KAP_STR_ARG(point.name));
    point.tags = r->tags;
    point.ntags = r->n;
    if (isfinite(point.value))
        kap_reading_write(out, &point);
    return KAP_OK;
}

void kap_prometheus_parse_metrics(struct kap_str text, const struct kap_reading_tag *target, size_t ntarget,
                                  int64_t now_ns, struct kap_parsed_input *ret)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct parser r = {
        .arena = arena, .target = target, .ntarget = ntarget, .unit_ns = is_openmetrics(text) ? KAP_S : KAP_MS
    };
    while (text.n) {
        struct kap_error err;
        const char *end = memchr(text.p, '\n', text.n);
        const size_t n = end ? (size_t)(end - text.p) : text.n;
        const struct kap_str line = kap_str_trim(kap_strn(text.p, n));
        if (line.n && line.p[0] != '#' && read_line(&r, line, now_ns, &ret->lines, &err) != KAP_OK &&
            ret->invalid++ == 0)
            ret->first_error = err;
        text = kap_strn(text.p + n + (end != NULL), text.n - n - (end != NULL));
        kap_arena_reset(arena);
    }
}
