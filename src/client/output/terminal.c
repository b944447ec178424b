/* Wraps text, and escapes control characters on a terminal. terminal.h describes the functions. */
#include "client/output/terminal.h"

#include "base/memory/mem.h"

#include <stdio.h>
#include <unistd.h>

void kap_terminal_add_wrapped(struct kap_buf *out, const char *text, int indent)
{
    const char *newline = strrchr(kap_buf_str(out).p, '\n');
    size_t column = newline ? strlen(newline + 1) : out->n;
    while (*text) {
        const size_t nspaces = strspn(text, " "), n = nspaces + strcspn(text + nspaces, " \n");
        if (*text == '\n' || (nspaces && column + n > KAP_TERMINAL_COLUMNS)) {
            kap_buf_addf(out, "\n%*s", indent, "");
            column = (size_t)indent;
            text += nspaces ? nspaces : 1;
        } else {
            kap_buf_addn(out, text, n);
            column += n;
            text += n;
        }
    }
    kap_buf_addc(out, '\n');
}

/* In UTF-8, the control characters U+0080 to U+009F begin with this byte. */
enum { C1_FIRST_BYTE = 0xc2 };

/* A stream that escapes what it passes on to a terminal. */
struct filter {
    FILE *terminal;
    /* A carriage return or C1_FIRST_BYTE, whose meaning depends on the next byte, or else 0. */
    unsigned char pending;
};

static bool allows_colors;

void kap_terminal_allow_colors(void)
{
    allows_colors = true;
}

static bool begins_with_allowed_color(struct kap_str text)
{
    static const char *const colors[] = { "\x1b[0m", "\x1b[31m", "\x1b[32m", "\x1b[33m" };
    for (size_t i = 0; allows_colors && i < KAP_COUNT(colors); i++)
        if (kap_str_has_prefix(text, kap_str(colors[i])))
            return true;
    return false;
}

static ssize_t write_escaped(void *cookie, const char *p, size_t n)
{
    struct filter *f = cookie;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    for (size_t i = 0; i < n; i++) {
        const unsigned char byte = (unsigned char)p[i];
        const bool is_c1 = f->pending == C1_FIRST_BYTE && byte >= 0x80 && byte < 0xa0;
        const bool is_control = is_c1 || byte == 0x7f || (byte < ' ' && byte != '\n' && byte != '\t');
        if (f->pending == '\r' && byte != '\n')
            kap_buf_adds(&out, "\\r");
        else if (f->pending == C1_FIRST_BYTE && !is_c1)
            kap_buf_addc(&out, (char)f->pending);
        f->pending = byte == '\r' || byte == C1_FIRST_BYTE ? byte : 0;
        if (f->pending)
            continue;
        if (is_control && !begins_with_allowed_color(kap_strn(p + i, n - i)))
            kap_buf_addf(&out, "\\x%02x", byte);
        else
            kap_buf_addc(&out, p[i]);
    }
    return fputs(kap_buf_str(&out).p, f->terminal) >= 0 && fflush(f->terminal) == 0 ? (ssize_t)n : 0;
}

/* Returns a stream that writes to `stream` through the filter, or `stream` itself if that is not a terminal. */
static FILE *open_filter(FILE *stream, struct filter *f)
{
    f->terminal = stream;
    FILE *filtered = isatty(fileno(stream)) ? fopencookie(f, "w", (cookie_io_functions_t){ .write = write_escaped })
                                            : NULL;
    if (!filtered)
        return stream;
    setvbuf(filtered, NULL, _IONBF, 0);
    return filtered;
}

void kap_terminal_escape_output(void)
{
    static struct filter output, errors;
    stdout = open_filter(stdout, &output);
    stderr = open_filter(stderr, &errors);
}
