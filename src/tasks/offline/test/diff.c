/* Compares the expected and the actual output of a case of `kapacitor test` line by line, and prints their differences.
 * internal.h describes the exported functions. */
#include "tasks/offline/test/internal.h"

#include "base/memory/mem.h"
#include "base/text/diff.h"

static struct kap_str trim_end(struct kap_str s)
{
    while (s.n && (s.p[s.n - 1] == ' ' || s.p[s.n - 1] == '\t' || s.p[s.n - 1] == '\r'))
        s.n--;
    return s;
}

/* Splits a text into lines without trailing white space, and drops empty lines at the end. The caller frees `v` of the
 * result. */
static struct kap_lines split_lines(struct kap_str text)
{
    struct kap_lines l = kap_lines_of(text);
    for (size_t i = 0; i < l.n; i++)
        l.v[i] = trim_end(l.v[i]);
    while (l.n && l.v[l.n - 1].n == 0)
        l.n--;
    return l;
}

bool kap_task_test_is_same(struct kap_str want, struct kap_str got)
{
    struct kap_lines a = split_lines(want), b = split_lines(got);
    bool same = a.n == b.n;
    for (size_t i = 0; same && i < a.n; i++)
        same = kap_str_eq(a.v[i], b.v[i]);
    kap_free(a.v);
    kap_free(b.v);
    return same;
}

void kap_task_test_diff(struct kap_str want, struct kap_str got, bool color, struct kap_buf *out)
{
    struct kap_lines a = split_lines(want), b = split_lines(got);
    struct kap_diff d = kap_diff(&a, &b, 3);
    for (size_t i = 0; i < d.n; i++) {
        const char sign = d.v[i].sign;
        const char *color_code = sign == '-' ? "\x1b[31m" : sign == '+' ? "\x1b[32m" : "";
        const bool is_colored = color && *color_code;
        if (sign == '@')
            kap_buf_adds(out, "        ..\n");
        else
            kap_buf_addf(out, "      %s%c %.*s%s\n", is_colored ? color_code : "", sign, KAP_STR_ARG(d.v[i].text),
                         is_colored ? "\x1b[0m" : "");
    }
    kap_free(d.v);
    kap_free(a.v);
    kap_free(b.v);
}
