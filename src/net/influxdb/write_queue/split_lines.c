/* Splits line protocol into lines and converts their timestamps (split_lines.h). It tracks only escapes and quotes,
 * which is enough to find where a line ends. */
#include "net/influxdb/write_queue/split_lines.h"

#include "base/data/line.h"
#include "base/numbers/number.h"

/* Returns the length of the first line, including its newline. */
static size_t measure_first_line(struct kap_str s)
{
    bool is_in_fields = false, is_quoted = false; /* Quotes have no meaning before the first space. */
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\\')
            i++;
        else if (s.p[i] == ' ')
            is_in_fields = true;
        else if (s.p[i] == '"' && is_in_fields)
            is_quoted = !is_quoted;
        else if (s.p[i] == '\n' && !is_quoted)
            return i + 1;
    }
    return s.n;
}

size_t kap_cut_lines(struct kap_str lines, size_t max_bytes, int64_t *ret_lines)
{
    size_t end = 0;
    *ret_lines = 0;
    while (end < lines.n) {
        const size_t line = measure_first_line(kap_strn(lines.p + end, lines.n - end));
        if (end && end + line > max_bytes)
            break;
        end += line;
        ++*ret_lines;
    }
    return end;
}

struct kap_str kap_take_line(struct kap_str *lines)
{
    const struct kap_str line = kap_strn(lines->p, measure_first_line(*lines));
    *lines = kap_strn(lines->p + line.n, lines->n - line.n);
    return line;
}

void kap_add_lines_in_ns(struct kap_buf *out, struct kap_str lines, struct kap_str precision)
{
    const int64_t unit_ns = kap_line_precision(precision);
    while (lines.n && unit_ns > 1) {
        const struct kap_str line = kap_take_line(&lines);
        const char *space = memrchr(line.p, ' ', line.n);
        const size_t at = space ? (size_t)(space + 1 - line.p) : line.n;
        int64_t time;
        if (kap_str_to_i64(kap_str_trim(kap_strn(line.p + at, line.n - at)), &time) &&
            !__builtin_mul_overflow(time, unit_ns, &time)) {
            kap_buf_addn(out, line.p, at);
            kap_number_i64(out, time);
            kap_buf_addc(out, '\n');
        } else {
            kap_buf_add(out, line);
        }
    }
    kap_buf_add(out, lines);
}
