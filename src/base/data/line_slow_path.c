/* The slow path of the line protocol parser. It handles every line that the fast path leaves, including all invalid
 * ones, and follows the format step by step. base/data/line_private.h declares its functions. kap_line_parse_slow()
 * validates one line, converts its fields and appends its point to the batch. kap_line_find_end() finds the newline
 * that ends a line, skipping quoted and escaped ones. kap_line_convert_time() converts a timestamp to nanoseconds.
 *
 * The scan functions validate the part of the line `s` that begins at index *i, and advance *i past it. The order of
 * their checks decides which of several mistakes in a line is reported. That order and the messages match Kapacitor
 * 1.5.7, as its users and tests expect. */
#include "base/data/line_private.h"
#include "base/data/line_sorted.h"

#include "base/memory/mem.h"
#include "base/numbers/number.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>

/* The earliest valid timestamp, in nanoseconds. */
#define TIME_MIN (INT64_MIN + 2)

/* Returns the first quote from `p` on that is not escaped, or `end`. */
static const char *find_quote(const char *p, const char *end)
{
    while (p < end && *p != '"')
        p += *p == '\\' && p + 1 < end ? 2 : 1;
    return p;
}

/* Returns whether a quote can close a string that began on an earlier line. Otherwise that string lacks its end, and
 * the quote opens a value of a later line: no separator follows it, or it follows '=' and the next quote does not. */
static bool can_close_string(const char *quote, const char *end)
{
    const char *after = quote + 1;
    if (after == end)
        return true;
    if (*after != ',' && *after != ' ' && *after != '\r' && *after != '\n')
        return false;
    if (quote[-1] != '=')
        return true;
    const char *next = find_quote(after, end);
    return next == end || next[-1] == '=' || memchr(after, '\n', (size_t)(next - after));
}

const char *kap_line_find_end(const char *p, const char *end, bool more)
{
    bool fields = false;
    size_t equals = 0, commas = 0;
    for (; p < end && *p != '\n'; p++) {
        if (*p == '\\') {
            if (++p == end)
                break;
            continue;
        }
        fields |= *p == ' ';
        equals += fields && *p == '=';
        commas += fields && *p == ',';
        if (*p != '"' || equals <= commas)
            continue;
        const char *quote = find_quote(p + 1, end), *newline = memchr(p, '\n', (size_t)(quote - p));
        if (quote == end)
            return newline && !more ? newline : end;
        if (newline && !can_close_string(quote, end))
            return newline;
        p = quote;
    }
    return p;
}

static size_t skip_space(struct kap_str s, size_t i)
{
    while (i < s.n && (s.p[i] == ' ' || s.p[i] == '\t' || s.p[i] == '\0'))
        i++;
    return i;
}

static bool is_char_at(struct kap_str s, size_t i, char c)
{
    return i < s.n && s.p[i] == c;
}

/* --- Measurement and tags --- */

/* The part of the line that comes next. */
enum part { TAG_KEY, TAG_VALUE, FIELDS };

static enum kap_status scan_measurement(struct kap_str s, size_t *i, enum part *next, struct kap_error *err)
{
    if (s.n == 0 || s.p[0] == ',')
        return kap_fail(err, KAP_EINVAL, "missing measurement");
    for (*i = 1; *i < s.n; ++*i) {
        if (s.p[*i - 1] == '\\')
            continue;
        if (s.p[*i] == ',') {
            ++*i;
            *next = TAG_KEY;
            return KAP_OK;
        }
        if (s.p[*i] == ' ') {
            *next = FIELDS;
            return KAP_OK;
        }
    }
    return kap_fail(err, KAP_EINVAL, "missing fields");
}

static enum kap_status scan_tag_key(struct kap_str s, size_t *i, struct kap_error *err)
{
    if (*i >= s.n || s.p[*i] == ' ' || s.p[*i] == ',' || s.p[*i] == '=')
        return kap_fail(err, KAP_EINVAL, "missing tag key");
    for (++*i; *i < s.n; ++*i) {
        if (s.p[*i - 1] == '\\')
            continue;
        if (s.p[*i] == ' ' || s.p[*i] == ',')
            break;
        if (s.p[*i] == '=') {
            ++*i;
            return KAP_OK;
        }
    }
    return kap_fail(err, KAP_EINVAL, "missing tag value");
}

static enum kap_status scan_tag_value(struct kap_str s, size_t *i, enum part *next, struct kap_error *err)
{
    if (*i >= s.n || s.p[*i] == ',' || s.p[*i] == ' ')
        return kap_fail(err, KAP_EINVAL, "missing tag value");
    for (++*i; *i < s.n; ++*i) {
        if (s.p[*i - 1] == '\\')
            continue;
        if (s.p[*i] == '=')
            return kap_fail(err, KAP_EINVAL, "invalid tag format");
        if (s.p[*i] == ',') {
            ++*i;
            *next = TAG_KEY;
            return KAP_OK;
        }
        if (s.p[*i] == ' ') {
            *next = FIELDS;
            return KAP_OK;
        }
    }
    return kap_fail(err, KAP_EINVAL, "missing fields");
}

/* Validates the series key, which consists of the measurement and the tags. */
static enum kap_status scan_key(struct kap_str s, size_t *i, struct kap_error *err)
{
    enum part next = FIELDS;
    KAP_TRY(scan_measurement(s, i, &next, err));
    while (next == TAG_KEY) {
        KAP_TRY(scan_tag_key(s, i, err));
        KAP_TRY(scan_tag_value(s, i, &next, err));
    }
    return KAP_OK;
}

bool kap_line_is_valid_key(struct kap_str key)
{
    size_t i = 0;
    return scan_key(kap_strn(key.p, key.n + 1), &i, NULL) == KAP_OK && i == key.n;
}

/* --- Fields --- */

static enum kap_status fail_invalid_number(struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "invalid number");
}

static bool is_digit_or_point(char c)
{
    return (c >= '0' && c <= '9') || c == '.';
}

static enum kap_status check_int(struct kap_str digits, bool caps_integers, struct kap_error *err)
{
    int64_t v;
    bool capped;
    if (kap_str_to_i64(digits, &v) || (caps_integers && kap_number_unsigned(digits, &v, &capped)))
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL,
                    "unable to parse integer %.*s: strconv.ParseInt: parsing \"%.*s\": value out of range",
                    KAP_STR_ARG(digits), KAP_STR_ARG(digits));
}

static enum kap_status check_unsigned(struct kap_str digits, struct kap_error *err)
{
    int64_t v;
    bool capped;
    if (kap_number_unsigned(digits, &v, &capped))
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL,
                    "unable to parse unsigned %.*s: strconv.ParseUint: parsing \"%.*s\": value out of range",
                    KAP_STR_ARG(digits), KAP_STR_ARG(digits));
}

/* What the characters of a number show: the suffix i, the suffix u, a decimal point, an exponent. */
struct number {
    bool is_int, is_unsigned, has_point, has_exponent;
};

/* Scans the characters of the number that begins at `start`, and describes them in *n. Returns false at an invalid
 * character. */
static bool scan_digits(struct kap_str s, size_t *i, size_t start, struct number *n)
{
    for (; *i < s.n && s.p[*i] != ',' && s.p[*i] != ' '; ++*i) {
        const char c = s.p[*i];
        if ((c == 'i' || c == 'u') && *i > start && !n->is_int && !n->is_unsigned) {
            *(c == 'i' ? &n->is_int : &n->is_unsigned) = true;
            continue;
        }
        if (c == '.') {
            if (n->has_point)
                return false;
            n->has_point = true;
        }
        if (*i > start && (c == 'e' || c == 'E')) {
            n->has_exponent = true;
            continue;
        }
        if ((c == '+' || c == '-') && (s.p[*i - 1] == 'e' || s.p[*i - 1] == 'E'))
            continue;
        if (!is_digit_or_point(c))
            return false;
    }
    return true;
}

static enum kap_status scan_number(struct kap_str s, size_t *i, bool caps_integers, struct kap_error *err)
{
    const size_t start = *i;
    struct number n = { 0 };
    if (is_char_at(s, *i, '-') && ++*i == s.n)
        return fail_invalid_number(err);
    if (!scan_digits(s, i, start, &n) || ((n.is_int || n.is_unsigned) && (n.has_point || n.has_exponent)))
        return fail_invalid_number(err);
    const struct kap_str text = kap_strn(s.p + start, *i - start);
    if (text.n == (size_t)n.is_int + n.has_point + (text.n && text.p[0] == '-'))
        return fail_invalid_number(err);
    if (n.is_int) {
        if (text.p[text.n - 1] != 'i')
            return fail_invalid_number(err);
        return check_int(kap_strn(text.p, text.n - 1), caps_integers, err);
    }
    if (n.is_unsigned) {
        if (text.p[text.n - 1] != 'u' || text.p[0] == '-')
            return fail_invalid_number(err);
        return check_unsigned(kap_strn(text.p, text.n - 1), err);
    }
    double f;
    if (!kap_number_parse(text.p, text.n, &f) || !isfinite(f))
        return kap_fail(err, KAP_EINVAL, "invalid float");
    return KAP_OK;
}

static bool parse_bool(struct kap_str s, bool *ret)
{
    static const char *const yes[] = { "t", "T", "true", "True", "TRUE" };
    static const char *const no[] = { "f", "F", "false", "False", "FALSE" };
    for (size_t i = 0; i < KAP_COUNT(yes); i++) {
        if (kap_str_is(s, yes[i]) || kap_str_is(s, no[i])) {
            *ret = kap_str_is(s, yes[i]);
            return true;
        }
    }
    return false;
}

static enum kap_status scan_bool(struct kap_str s, size_t *i, struct kap_error *err)
{
    const size_t start = *i;
    while (*i < s.n && s.p[*i] != ',' && s.p[*i] != ' ')
        ++*i;
    bool b;
    if (!parse_bool(kap_strn(s.p + start, *i - start), &b))
        return kap_fail(err, KAP_EINVAL, "invalid boolean");
    return KAP_OK;
}

/* Validates the value after the '=' at *i. Its first character decides its type. For a string, *i stops at the opening
 * quote and the caller scans the rest. */
static enum kap_status scan_value(struct kap_str s, size_t *i, bool caps_integers, struct kap_error *err)
{
    const size_t eq = *i;
    if ((s.p[eq - 1] == ' ' || s.p[eq - 1] == ',') && (eq < 2 || s.p[eq - 2] != '\\'))
        return kap_fail(err, KAP_EINVAL, "missing field key");
    if (eq + 1 >= s.n || s.p[eq + 1] == ',' || s.p[eq + 1] == ' ')
        return kap_fail(err, KAP_EINVAL, "missing field value");
    const char first = s.p[eq + 1];
    ++*i;
    if (is_digit_or_point(first) || first == '-' || first == 'N' || first == 'n')
        return scan_number(s, i, caps_integers, err);
    if (first != '"')
        return scan_bool(s, i, err);
    return KAP_OK;
}

static enum kap_status scan_fields(struct kap_str s, size_t *i, bool caps_integers, struct kap_error *err)
{
    bool quoted = false;
    size_t equals = 0, commas = 0;
    while (*i < s.n) {
        const char c = s.p[*i];
        if (c == '\\' && *i + 1 < s.n) {
            *i += 2;
            continue;
        }
        if (c == '"' && equals > commas) {
            quoted = !quoted;
        } else if (c == '=' && !quoted) {
            equals++;
            KAP_TRY(scan_value(s, i, caps_integers, err));
            continue;
        } else if (c == ',' && !quoted) {
            commas++;
        } else if (c == ' ' && !quoted) {
            break;
        }
        ++*i;
    }
    if (quoted)
        return kap_fail(err, KAP_EINVAL, "unbalanced quotes");
    if (equals == 0 || commas != equals - 1)
        return kap_fail(err, KAP_EINVAL, "invalid field format");
    return KAP_OK;
}

/* Returns the index of the first unescaped '=' from `i` on, or the length of `s`. */
static size_t find_equals(struct kap_str s, size_t i)
{
    const size_t start = i;
    while (i < s.n && !(s.p[i] == '=' && (i == start || s.p[i - 1] != '\\')))
        i++;
    return i;
}

/* Returns the index of the comma that ends the value at `i`, or the length of `s`. */
static size_t find_value_end(struct kap_str s, size_t i)
{
    bool quoted = false;
    for (; i < s.n; i++) {
        if (s.p[i] == '\\' && i + 1 < s.n && (s.p[i + 1] == '"' || s.p[i + 1] == '\\'))
            i++;
        else if (s.p[i] == '"')
            quoted = !quoted;
        else if (s.p[i] == ',' && !quoted)
            break;
    }
    return KAP_MIN(i, s.n);
}

/* Returns whether a backslash escapes this character in a field key. */
static bool is_escapable_in_key(char c)
{
    return c == ',' || c == '"' || c == ' ' || c == '=';
}

static struct kap_str unescape_key(struct kap_str s, struct kap_buf *buf)
{
    kap_buf_reset(buf);
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\\' && i + 1 < s.n && is_escapable_in_key(s.p[i + 1]))
            i++;
        kap_buf_addc(buf, s.p[i]);
    }
    return kap_buf_str(buf);
}

static struct kap_str unescape_string(struct kap_str s, struct kap_buf *buf)
{
    kap_buf_reset(buf);
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\\' && i + 1 < s.n && (s.p[i + 1] == '\\' || s.p[i + 1] == '"'))
            i++;
        kap_buf_addc(buf, s.p[i]);
    }
    return kap_buf_str(buf);
}

/* Converts an unsigned number to a signed integer. One that is too large is clamped, which is recorded in the batch. */
static struct kap_value convert_unsigned(struct kap_line_batch *b, const struct kap_sym *key, struct kap_str digits)
{
    int64_t v = 0;
    bool capped = false;
    (void)kap_number_unsigned(digits, &v, &capped);
    if (capped)
        b->clamped_field = key;
    return kap_value_i(v);
}

/* Converts the text of a value that has been validated. */
static struct kap_value convert_value(struct kap_line_parser *lp, const struct kap_sym *key, struct kap_str s)
{
    struct kap_value v = { .type = KAP_MISSING };
    if (s.p[0] == '"') {
        const struct kap_str inner = kap_strn(s.p + 1, s.n >= 2 ? s.n - 2 : 0);
        return kap_value_s(kap_line_copy_text(lp->out, unescape_string(inner, &lp->scratch)));
    }
    if (is_digit_or_point(s.p[0]) || s.p[0] == '-') {
        if (s.p[s.n - 1] == 'u')
            return convert_unsigned(lp->out, key, kap_strn(s.p, s.n - 1));
        if (s.p[s.n - 1] == 'i') {
            v.type = KAP_INT;
            if (!kap_str_to_i64(kap_strn(s.p, s.n - 1), &v.i))
                return convert_unsigned(lp->out, key, kap_strn(s.p, s.n - 1));
        } else {
            v.type = KAP_FLOAT;
            (void)kap_number_parse(s.p, s.n, &v.f);
        }
        return v;
    }
    v.type = KAP_BOOL;
    (void)parse_bool(s, &v.b);
    return v;
}

/* From this number of fields on, duplicate keys are found with a hash table instead of a linear search. */
enum { FEW_FIELDS = 64 };

/* Returns the slot of the hash table that has this key, or else the free slot for it. */
static uint32_t *find_slot(const struct kap_line_parser *lp, const struct kap_field *fields, const struct kap_sym *key)
{
    size_t i = ((uintptr_t)key >> 4) * 0x9e3779b97f4a7c15 >> 20 & (lp->nfield_slots - 1);
    while (lp->field_slots[i] && fields[lp->field_slots[i] - 1].key != key)
        i = (i + 1) & (lp->nfield_slots - 1);
    return &lp->field_slots[i];
}

/* Enters the last of the `n` fields into the hash table. The table is rebuilt when a line first needs it, and when it
 * has to grow to stay half empty. */
static void index_last_field(struct kap_line_parser *lp, const struct kap_field *fields, size_t n)
{
    if (n > FEW_FIELDS && n * 2 < lp->nfield_slots) {
        *find_slot(lp, fields, fields[n - 1].key) = (uint32_t)n;
        return;
    }
    if (n * 2 >= lp->nfield_slots) {
        lp->nfield_slots = KAP_MAX(lp->nfield_slots * 2, (size_t)FEW_FIELDS * 8);
        lp->field_slots = kap_realloc(lp->field_slots, lp->nfield_slots * sizeof *lp->field_slots);
    }
    memset(lp->field_slots, 0, lp->nfield_slots * sizeof *lp->field_slots);
    for (size_t i = 0; i < n; i++)
        *find_slot(lp, fields, fields[i].key) = (uint32_t)i + 1;
}

static struct kap_field *find_field(const struct kap_line_parser *lp, struct kap_field *fields, size_t n,
                                    const struct kap_sym *key)
{
    if (n >= FEW_FIELDS) {
        const uint32_t slot = *find_slot(lp, fields, key);
        return slot ? &fields[slot - 1] : NULL;
    }
    for (size_t i = 0; i < n; i++)
        if (fields[i].key == key)
            return &fields[i];
    return NULL;
}

/* Adds a field to the current line. If its key occurs twice, the last value is kept at the position of the first. */
static void set_field(struct kap_line_parser *lp, const struct kap_sym *key, struct kap_value v)
{
    struct kap_field *existing = find_field(lp, lp->fields.v, lp->fields.n, key);
    if (existing) {
        existing->v = v;
        return;
    }
    KAP_GROW(lp->fields.v, lp->fields.cap, lp->fields.n + 1);
    lp->fields.v[lp->fields.n++] = (struct kap_field){ key, v };
    if (lp->fields.n >= FEW_FIELDS)
        index_last_field(lp, lp->fields.v, lp->fields.n);
}

/* Converts the validated fields in `s` into `lp->fields`, except those beyond the limit of names. */
static enum kap_status convert_fields(struct kap_line_parser *lp, struct kap_str s, struct kap_error *err)
{
    bool lacks_names = false;
    lp->fields.n = 0;
    for (size_t i = 0; i < s.n;) {
        const size_t eq = find_equals(s, i);
        const size_t end = find_value_end(s, KAP_MIN(eq + 1, s.n));
        const struct kap_str key = kap_strn(s.p + i, eq - i);
        const struct kap_str val = eq + 1 < end ? kap_strn(s.p + eq + 1, end - eq - 1) : kap_strn("", 0);
        i = end + 1;
        if (key.n == 0 || val.n == 0)
            continue;
        const struct kap_sym *y = kap_series_intern_name(lp->cache, unescape_key(key, &lp->scratch));
        if (y)
            set_field(lp, y, convert_value(lp, y, val));
        lacks_names |= !y;
    }
    if (lacks_names && lp->fields.n == 0)
        return kap_fail(err, KAP_ELIMIT, "too many distinct names of measurements, tags and fields");
    if (lacks_names && lp->failures.name_loss == KAP_LOST_NOTHING)
        lp->failures.name_loss = KAP_LOST_FIELDS;
    return KAP_OK;
}

/* Checks InfluxDB's limit on the combined length of the series key (`nkey`), a separator of 4 bytes, and each field
 * key. */
static enum kap_status check_key_lengths(struct kap_str fields, size_t nkey, struct kap_error *err)
{
    for (size_t i = 0; i < fields.n;) {
        const size_t eq = find_equals(fields, i);
        const size_t n = nkey + 4 + (eq - i);
        if (n > KAP_LINE_KEY_MAX)
            return kap_fail(err, KAP_EINVAL, "max key length exceeded: %zu > %d", n, KAP_LINE_KEY_MAX);
        i = find_value_end(fields, KAP_MIN(eq + 1, fields.n)) + 1;
    }
    return KAP_OK;
}

/* --- Timestamp --- */

enum kap_status kap_line_convert_time(int64_t units, int64_t unit_ns, int64_t *ret_ns, struct kap_error *err)
{
    int64_t ns;
    if (unit_ns == 0)
        unit_ns = kap_line_guess_unit(units < 0 ? 0 - (uint64_t)units : (uint64_t)units);
    if (__builtin_mul_overflow(units, unit_ns, &ns) || ns < TIME_MIN || ns > KAP_LINE_TIME_MAX)
        return kap_fail(err, KAP_EINVAL, "time outside range %" PRId64 " - %" PRId64, TIME_MIN, KAP_LINE_TIME_MAX);
    *ret_ns = ns;
    return KAP_OK;
}

/* Parses the rest of the line from index `i` on. A line without a timestamp gets the default time. */
static enum kap_status parse_time(struct kap_line_parser *lp, struct kap_str s, size_t i, int64_t *ret_ns,
                                  struct kap_error *err)
{
    const size_t start = i = skip_space(s, i);
    for (; i < s.n && s.p[i] != '\n' && s.p[i] != ' '; i++)
        if ((s.p[i] < '0' || s.p[i] > '9') && !(i == start && s.p[i] == '-'))
            return kap_fail(err, KAP_EINVAL, "bad timestamp");
    const struct kap_str digits = kap_strn(s.p + start, i - start);
    if (digits.n == 0) {
        *ret_ns = lp->out->assigned_ns = lp->default_ns;
        return KAP_OK;
    }
    int64_t units;
    if (!kap_str_to_i64(digits, &units))
        return kap_fail(err, KAP_EINVAL, "strconv.ParseInt: parsing \"%.*s\": %s", KAP_STR_ARG(digits),
                        kap_str_is(digits, "-") ? "invalid syntax" : "value out of range");
    KAP_TRY(kap_line_convert_time(units, lp->opts->unit_ns, ret_ns, err));
    for (; i < s.n; i++)
        if (s.p[i] != ' ')
            return kap_fail(err, KAP_EINVAL, "point is invalid");
    return KAP_OK;
}

enum kap_status kap_line_parse_slow(struct kap_line_parser *lp, struct kap_str line, struct kap_error *err)
{
    size_t i = 0;
    KAP_TRY(scan_key(line, &i, err));
    const struct kap_str key = kap_strn(line.p, i);
    if (key.n > KAP_LINE_KEY_MAX)
        return kap_fail(err, KAP_EINVAL, "max key length exceeded: %zu > %d", key.n, KAP_LINE_KEY_MAX);
    struct kap_series *s = NULL;
    KAP_TRY(kap_line_get_series(lp, key, &s, err));
    const size_t start = i = skip_space(line, i);
    KAP_TRY(scan_fields(line, &i, lp->opts->caps_integers, err));
    const struct kap_str fields = kap_strn(line.p + start, i - start);
    KAP_TRY(check_key_lengths(fields, key.n, err));
    int64_t time_ns = 0;
    KAP_TRY(parse_time(lp, line, i, &time_ns, err));
    KAP_TRY(convert_fields(lp, fields, err));
    if (s->family->is_shuffled)
        kap_line_sort_fields(lp->fields.v, lp->fields.n);
    else
        kap_line_note_order(s->family, lp->fields.v, lp->fields.n);
    kap_line_push_own_shape(lp, s, time_ns, lp->fields.v, lp->fields.n);
    return KAP_OK;
}
