#include "net/influxdb/cut.h"

/* With its newline. */
static size_t first_line(struct kap_str s)
{
    bool fields = false, quoted = false; /* quotes mean nothing before the first space */
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\\')
            i++;
        else if (s.p[i] == ' ')
            fields = true;
        else if (s.p[i] == '"' && fields)
            quoted = !quoted;
        else if (s.p[i] == '\n' && !quoted)
            return i + 1;
    }
    return s.n;
}

size_t kap_cut_lines(struct kap_str lines, size_t most, int64_t *ret_lines)
{
    size_t end = 0;
    *ret_lines = 0;
    while (end < lines.n) {
        const size_t line = first_line(kap_strn(lines.p + end, lines.n - end));
        if (end && end + line > most)
            break;
        end += line;
        ++*ret_lines;
    }
    return end;
}
