#include "base/data/selection.h"

#include "base/data/binary.h"
#include "base/data/line_private.h"

#include <stdlib.h>

enum { HASH_BYTES = sizeof(uint64_t) };

static uint64_t hash_of(uint64_t db, struct kap_str measurement)
{
    return db * UINT64_C(0x9e3779b97f4a7c15) + kap_str_hash(measurement);
}

static int compare(const void *a, const void *b)
{
    const uint64_t x = kap_le64_at(a), y = kap_le64_at(b);
    return (x > y) - (x < y);
}

void kap_selection_add(struct kap_buf *selection, struct kap_str db, struct kap_str measurement)
{
    kap_add_le64(selection, hash_of(kap_str_hash(db), measurement));
}

void kap_selection_finish(struct kap_buf *selection)
{
    size_t kept = HASH_BYTES;
    kap_add_le64(selection, 0); /* Without this, a set without measurements would stand for all. */
    qsort(selection->p, selection->n / HASH_BYTES, HASH_BYTES, compare);
    for (size_t at = HASH_BYTES; at < selection->n; at += HASH_BYTES) {
        if (compare(selection->p + kept - HASH_BYTES, selection->p + at) == 0)
            continue;
        memmove(selection->p + kept, selection->p + at, HASH_BYTES);
        kept += HASH_BYTES;
    }
    selection->p[selection->n = kept] = '\0';
}

/* The leader searches once for each series and member, and bsearch() takes several times as long with its branches. */
static bool contains(struct kap_str selection, uint64_t hash)
{
    const char *at = selection.p;
    if (selection.n < HASH_BYTES)
        return false;
    for (size_t n = selection.n / HASH_BYTES; n > 1; n -= n / 2)
        at += kap_le64_at(at + n / 2 * HASH_BYTES) <= hash ? n / 2 * HASH_BYTES : 0;
    return kap_le64_at(at) == hash;
}

struct kap_selector kap_selector_of(struct kap_str selection, struct kap_str db)
{
    const uint64_t hash = kap_str_hash(db);
    return (struct kap_selector){ selection, hash,
                                  selection.n == 0 || contains(selection, hash_of(hash, KAP_STR(""))) };
}

bool kap_selection_has(struct kap_str selection, struct kap_str db, struct kap_str measurement)
{
    const struct kap_selector s = kap_selector_of(selection, db);
    return s.takes_all || contains(selection, hash_of(s.db, measurement));
}

bool kap_selector_takes(const struct kap_selector *s, struct kap_str line)
{
    size_t n = 0;
    if (s->takes_all)
        return true;
    while (n < line.n && line.p[n] != ',' && line.p[n] != '\\' && (unsigned char)line.p[n] > ' ')
        n++;
    /* Only the parser knows what escapes, control characters and leading blanks mean. */
    const bool is_plain = n > 0 && (n == line.n || line.p[n] == ',' || line.p[n] == ' ');
    return !is_plain || contains(s->selection, hash_of(s->db, kap_strn(line.p, n)));
}

size_t kap_selector_copy_lines(const struct kap_selector *s, struct kap_str lines, struct kap_buf *out)
{
    size_t left_out = 0;
    for (const char *p = lines.p, *end = p + lines.n, *next; p < end; p = next) {
        next = *p == '\n' ? p : kap_line_end(p, end);
        next += next < end;
        if (kap_selector_takes(s, kap_strn(p, (size_t)(next - p))))
            kap_buf_addn(out, p, (size_t)(next - p));
        else
            left_out++;
    }
    return left_out;
}
