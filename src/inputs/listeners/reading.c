/* Writes a reading (a point with one float field, from an input such as Graphite) as line protocol. It omits whatever
 * would make the line invalid: empty names and duplicate tags. See reading.h. */
#include "inputs/listeners/reading.h"

#include "base/numbers/number.h"
#include "base/data/line.h"

static bool has_key_and_value(const struct kap_reading_tag *t)
{
    return kap_line_has_name(t->key) && kap_line_has_name(t->value);
}

/* Returns whether a name has no backslash or newline, which writing it as line protocol may alter. */
static bool is_plain(struct kap_str s)
{
    return !memchr(s.p, '\\', s.n) && !memchr(s.p, '\n', s.n);
}

/* Returns whether two tag keys are equal once they are written as line protocol, where a duplicate key makes the line
 * invalid. */
static bool is_same_key(struct kap_str a, struct kap_str b)
{
    if (is_plain(a) && is_plain(b))
        return kap_str_eq(a, b);
    KAP_AUTO_BUF struct kap_buf x = { 0 };
    KAP_AUTO_BUF struct kap_buf y = { 0 };
    kap_line_write_name(&x, a, KAP_LINE_TAG);
    kap_line_write_name(&y, b, KAP_LINE_TAG);
    return kap_str_eq(kap_buf_str(&x), kap_buf_str(&y));
}

/* Returns whether tag `i` is complete and no later complete tag has the same key. */
static bool should_write_tag(const struct kap_reading *r, size_t i)
{
    bool is_used = has_key_and_value(&r->tags[i]);
    for (size_t k = i + 1; k < r->ntags && is_used; k++)
        is_used = !has_key_and_value(&r->tags[k]) || !is_same_key(r->tags[i].key, r->tags[k].key);
    return is_used;
}

/* Returns whether a measurement is in effect empty. Parsers skip tabs and null characters at the start of a line. */
static bool is_blank(struct kap_str name)
{
    size_t i = 0;
    while (i < name.n && (name.p[i] == '\t' || name.p[i] == '\0'))
        i++;
    return !kap_line_has_name(kap_strn(name.p + i, name.n - i));
}

void kap_reading_write(struct kap_buf *lines, const struct kap_reading *r)
{
    if (is_blank(r->name) || !kap_line_has_name(r->field))
        return;
    kap_line_write_name(lines, r->name, KAP_LINE_TAG);
    for (size_t i = 0; i < r->ntags; i++) {
        if (!should_write_tag(r, i))
            continue;
        kap_buf_addc(lines, ',');
        kap_line_write_name(lines, r->tags[i].key, KAP_LINE_TAG);
        kap_buf_addc(lines, '=');
        kap_line_write_name(lines, r->tags[i].value, KAP_LINE_TAG);
    }
    kap_buf_addc(lines, ' ');
    kap_line_write_name(lines, r->field, KAP_LINE_FIELD_KEY);
    kap_buf_addc(lines, '=');
    kap_number_format(lines, r->value, 'g', -1);
    kap_buf_addc(lines, ' ');
    kap_number_i64(lines, r->time_ns);
    kap_buf_addc(lines, '\n');
}
