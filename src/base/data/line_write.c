/* Writes InfluxDB line protocol; base/data/line.h declares the functions. kap_line_write() appends a point as one line,
 * and leaves out tags and fields that the format cannot express. kap_line_write_name() appends a measurement, key or
 * tag value with its escapes, and kap_line_has_name() says whether anything of such a name would remain. A table says
 * which characters must be escaped in which part of a line. */
#include "base/data/line.h"

#include "base/memory/mem.h"
#include "base/numbers/number.h"

#include <math.h>

/* Further bit masks for the parts of a line, beside enum kap_line_place: a string value, and all kinds of names. */
enum { IN_STRING = 8, IN_NAMES = KAP_LINE_MEASUREMENT | KAP_LINE_TAG | KAP_LINE_FIELD_KEY };

/* For each character, the parts of a line in which it cannot be written unchanged. */
static const uint8_t special_in[256] = {
    [','] = IN_NAMES,
    [' '] = IN_NAMES,
    ['\n'] = IN_NAMES,
    ['\\'] = IN_NAMES | IN_STRING,
    ['='] = KAP_LINE_TAG | KAP_LINE_FIELD_KEY,
    ['"'] = KAP_LINE_FIELD_KEY | IN_STRING,
};

static inline bool is_special(char c, unsigned place)
{
    return special_in[(unsigned char)c] & place;
}

/* Writes a run of backslashes, unless a parser would take it as an escape of what follows. `rest` is the remainder of
 * the name. */
static void write_backslashes(struct kap_buf *b, struct kap_str run, struct kap_str rest, enum kap_line_place place)
{
    const bool would_escape = rest.n == 0 ||
                              (place == KAP_LINE_FIELD_KEY && rest.p[0] != '\n' && is_special(rest.p[0], place));
    if (!would_escape)
        kap_buf_add(b, run);
}

static void write_escaped_name(struct kap_buf *b, struct kap_str s, enum kap_line_place place)
{
    for (size_t i = 0; i < s.n;) {
        size_t end = i;
        while (end < s.n && s.p[end] == '\\')
            end++;
        if (end > i) {
            write_backslashes(b, kap_strn(s.p + i, end - i), kap_strn(s.p + end, s.n - end), place);
            i = end;
            continue;
        }
        const char c = s.p[i++];
        if (is_special(c, place))
            kap_buf_addc(b, '\\');
        kap_buf_addc(b, c == '\n' ? 'n' : c);
    }
}

/* Most names need no escapes. So the name is checked while it is copied, and is written again only if it has a special
 * character. */
void kap_line_write_name(struct kap_buf *b, struct kap_str s, enum kap_line_place place)
{
    char *to = kap_buf_reserve(b, s.n);
    unsigned places = 0;
    if (!to)
        return;
    for (size_t i = 0; i < s.n; i++) {
        const char c = s.p[i];
        to[i] = c;
        places |= special_in[(unsigned char)c];
    }
    if (places & place) {
        *to = '\0';
        write_escaped_name(b, s, place);
        return;
    }
    to[s.n] = '\0';
    b->n += s.n;
}

/* Writes the separator, the key and "=". */
static inline void write_key(struct kap_buf *b, char separator, const struct kap_sym *key, enum kap_line_place place)
{
    if (!key->is_word) {
        kap_buf_addc(b, separator);
        kap_line_write_name(b, kap_sym_str(key), place);
        kap_buf_addc(b, '=');
        return;
    }
    const size_t n = key->n;
    char *to = kap_buf_reserve(b, n + 2);
    if (!to)
        return;
    b->n += n + 2;
    to[0] = separator;
    memcpy(to + 1, key->s, n);
    memcpy(to + 1 + n, "=", sizeof "=");
}

/* Writes a string value in quotes, with quotes and backslashes escaped. */
static void write_string(struct kap_buf *b, struct kap_str s)
{
    size_t written = 0;
    kap_buf_addc(b, '"');
    for (size_t i = 0; i < s.n; i++) {
        if (!is_special(s.p[i], IN_STRING))
            continue;
        kap_buf_addn(b, s.p + written, i - written);
        kap_buf_addc(b, '\\');
        written = i;
    }
    if (written < s.n)
        kap_buf_addn(b, s.p + written, s.n - written);
    kap_buf_addc(b, '"');
}

bool kap_line_has_name(struct kap_str s)
{
    size_t n = s.n;
    while (n > 0 && s.p[n - 1] == '\\')
        n--;
    return n > 0;
}

static void write_value(struct kap_buf *b, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT: kap_number_format(b, v->f, 'f', -1); break;
    case KAP_INT:
    case KAP_DURATION:
    case KAP_TIME:
        kap_number_i64(b, v->i);
        kap_buf_addc(b, 'i');
        break;
    case KAP_BOOL: kap_buf_adds(b, v->b ? "true" : "false"); break;
    case KAP_STRING: write_string(b, v->s); break;
    case KAP_REGEX:
    case KAP_MISSING: break;
    }
}

/* Returns whether line protocol can express the value. */
static bool is_writable(const struct kap_value *v)
{
    return v->type != KAP_MISSING && v->type != KAP_REGEX && !(v->type == KAP_FLOAT && !isfinite(v->f));
}

void kap_line_write(struct kap_buf *b, const struct kap_point *p, int64_t unit_ns)
{
    bool has_field = false;
    for (uint32_t i = 0; i < p->nfields && !has_field; i++)
        has_field = is_writable(&p->fields[i].v);
    if (!has_field)
        return;
    kap_line_write_name(b, kap_sym_str(p->name), KAP_LINE_MEASUREMENT);
    for (uint32_t i = 0; i < p->tags->n; i++) {
        const struct kap_tag *t = &p->tags->v[i];
        if (!kap_line_has_name(t->val) || !(t->key->is_word || kap_line_has_name(kap_sym_str(t->key))))
            continue;
        write_key(b, ',', t->key, KAP_LINE_TAG);
        kap_line_write_name(b, t->val, KAP_LINE_TAG);
    }
    char separator = ' ';
    for (uint32_t i = 0; i < p->nfields; i++) {
        if (!is_writable(&p->fields[i].v))
            continue;
        write_key(b, separator, p->fields[i].key, KAP_LINE_FIELD_KEY);
        separator = ',';
        write_value(b, &p->fields[i].v);
    }
    kap_buf_addc(b, ' ');
    kap_number_i64(b, unit_ns > 1 ? p->time_ns / unit_ns : p->time_ns);
    kap_buf_addc(b, '\n');
}
