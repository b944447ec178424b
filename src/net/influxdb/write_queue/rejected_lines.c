/* Finds the lines that made InfluxDB refuse a write (rejected_lines.h). There is one function for each form of error
 * response. Each appends every line of the request either to `rejected` or to `others`. */
#include "net/influxdb/write_queue/rejected_lines.h"

#include "base/encoding/json_member.h"
#include "base/encoding/json_repair.h"
#include "base/text/text.h"
#include "net/influxdb/write_queue/split_lines.h"

static const char *find_text(struct kap_str text, struct kap_str part)
{
    return text.n ? memmem(text.p, text.n, part.p, part.n) : NULL;
}

/* --- InfluxDB 2 quotes all lines that it cannot parse, in their order --- */

/* Rejects the lines that the message quotes as "unable to parse 'LINE'". */
static void reject_quoted_lines(struct kap_str lines, struct kap_str message, struct kap_buf *rejected,
                                struct kap_buf *others)
{
    const struct kap_str opening = KAP_STR("unable to parse '");
    const char *at = find_text(message, opening), *end = message.p + message.n;
    while (lines.n && at) {
        const struct kap_str line = kap_take_line(&lines), text = kap_str_trim(line);
        const struct kap_str quote = kap_strn(at + opening.n, (size_t)(end - at) - opening.n);
        const bool is_quoted = quote.n > text.n && kap_str_has_prefix(quote, text) && quote.p[text.n] == '\'';
        kap_buf_add(is_quoted ? rejected : others, line);
        if (is_quoted)
            at = find_text(kap_strn(quote.p + text.n, quote.n - text.n), opening);
    }
    kap_buf_add(others, lines);
}

/* --- InfluxDB 3 gives the number of the first bad line --- */

/* Returns the length of the tag or field value at the start of `s`. Quotes have a meaning only in field values. */
static size_t measure_value(struct kap_str s, bool is_field)
{
    bool is_quoted = false;
    size_t n = 0;
    for (; n < s.n && (is_quoted || (s.p[n] != ',' && s.p[n] != ' ')); n += s.p[n] == '\\' ? 2 : 1)
        is_quoted ^= is_field && s.p[n] == '"';
    return n < s.n ? n : s.n;
}

/* Returns a letter for the type of a field value: '"' for a string, 'i' and 'u' for integers, 'f' for a float and 'b'
 * for a boolean. */
static char classify_value(struct kap_str value)
{
    const char last = value.p[value.n - 1];
    if (last == '"' || last == 'i' || last == 'u')
        return last;
    return last >= '0' && last <= '9' ? 'f' : 'b';
}

/* Replaces `out` with the schema of a line, which is its measurement, keys and field types, and returns it. For
 * example, `m,host=a v=1i,w=2 7` has the schema `m,host= v=i,w=f `. */
static struct kap_str read_schema(struct kap_str line, struct kap_buf *out)
{
    bool is_key = false;
    kap_buf_reset(out);
    for (size_t i = 0, spaces = 0; i < line.n && spaces < 2; i++) {
        const char c = line.p[i];
        kap_buf_addc(out, c);
        spaces += c == ' ';
        is_key |= c == ' ' || c == ',';
        if (c == '\\' && i + 1 < line.n) {
            kap_buf_addc(out, line.p[++i]);
        } else if (c == '=' && is_key) {
            const size_t n = measure_value(kap_strn(line.p + i + 1, line.n - i - 1), spaces > 0);
            if (spaces && n)
                kap_buf_addc(out, classify_value(kap_strn(line.p + i + 1, n)));
            i += n;
        }
    }
    return kap_buf_str(out);
}

/* Rejects the line whose number is in the error. If its schema is the cause, later lines with the same schema are
 * rejected too, since each of them would cost another request. */
static void reject_numbered_line(struct kap_str lines, const json_t *error, struct kap_buf *rejected,
                                 struct kap_buf *others)
{
    KAP_AUTO_BUF struct kap_buf bad_schema = { 0 }, schema = { 0 };
    const struct kap_str why = kap_json_get_str(error, "error_message");
    const bool is_schema_error = find_text(why, KAP_STR("invalid column type for column '")) ||
                                 find_text(why, KAP_STR("would exceed number of"));
    const json_int_t bad_number = kap_json_get_int(error, "line_number");
    for (json_int_t number = 0; lines.n;) {
        const struct kap_str line = kap_take_line(&lines);
        const bool is_named = line.p[0] != '#' && ++number == bad_number; /* InfluxDB does not count comments. */
        const bool has_bad_schema = bad_schema.n && kap_str_eq(read_schema(line, &schema), kap_buf_str(&bad_schema));
        kap_buf_add(is_named || has_bad_schema ? rejected : others, line);
        if (is_named && is_schema_error)
            (void)read_schema(line, &bad_schema);
    }
}

/* --- InfluxDB 3 names no line if the request is not UTF-8 --- */

/* Rejects the lines that are not valid UTF-8. */
static void reject_invalid_utf8(struct kap_str lines, struct kap_buf *rejected, struct kap_buf *others)
{
    while (lines.n) {
        const struct kap_str line = kap_take_line(&lines);
        kap_buf_add(kap_utf8_is_valid(line) ? others : rejected, line);
    }
}

void kap_find_rejected_lines(struct kap_str lines, struct kap_str response, struct kap_buf *rejected,
                             struct kap_buf *others)
{
    json_auto_t *tree = kap_json_load_leniently(response, JSON_ALLOW_NUL, NULL);
    const json_t *data = json_object_get(tree, "data");
    if (json_is_object(data))
        reject_numbered_line(lines, data, rejected, others);
    else if (find_text(response, KAP_STR("body content is not valid utf8")))
        reject_invalid_utf8(lines, rejected, others);
    else
        reject_quoted_lines(lines, kap_json_get_str(tree, "message"), rejected, others);
}
