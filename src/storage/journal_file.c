#include "storage/journal_file.h"

#include "base/files.h"
#include "base/mem.h"
#include "storage/damage.h"

#include <ctype.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

struct head {
    uint32_t n, hash;
    int64_t time_ns;
};
_Static_assert(sizeof(struct head) == JOURNAL_HEAD_BYTES, "it is written as it stands in memory");

static uint32_t hash_of(int64_t time_ns, struct kap_str record)
{
    return (uint32_t)(kap_str_hash(record) ^ (uint64_t)time_ns);
}

void journal_file_add(struct kap_buf *out, int64_t time_ns, struct kap_str bytes)
{
    const struct head h = { (uint32_t)bytes.n, hash_of(time_ns, bytes), time_ns };
    kap_buf_addn(out, &h, sizeof h);
    kap_buf_add(out, bytes);
}

struct journal_record journal_file_first(struct kap_str records)
{
    struct head h;
    memcpy(&h, records.p, sizeof h);
    return (struct journal_record){ h.time_ns, kap_strn(records.p + sizeof h, h.n) };
}

/* The length of a damaged record means nothing, so the search continues at each following byte. */
bool journal_file_next(struct kap_str bytes, size_t *at, struct journal_record *ret)
{
    for (size_t i = *at; i + JOURNAL_HEAD_BYTES <= bytes.n; i++) {
        struct head h;
        memcpy(&h, bytes.p + i, sizeof h);
        const size_t begin = i + sizeof h;
        if (h.n > JOURNAL_RECORD_MAX || h.n > bytes.n - begin ||
            h.hash != hash_of(h.time_ns, kap_strn(bytes.p + begin, h.n)))
            continue;
        *ret = (struct journal_record){ h.time_ns, kap_strn(bytes.p + begin, h.n) };
        *at = begin + h.n;
        return true;
    }
    return false;
}

bool journal_file_read(const char *path, uint64_t offset, uint64_t most, struct kap_buf *ret)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const bool is_read = fd >= 0 && kap_read_at(fd, offset, (size_t)most, ret);
    kap_close(&fd);
    return is_read;
}

/* --- repair --- */

/* The first line has another number. */
static bool is_other_format(struct kap_str bytes)
{
    const size_t first = JOURNAL_FORM_BYTES - 2;
    size_t end = first;
    while (end < bytes.n && isdigit((unsigned char)bytes.p[end]))
        end++;
    return end > first && end < bytes.n && bytes.p[end] == '\n' && memcmp(bytes.p, JOURNAL_FORM, first) == 0 &&
           memcmp(bytes.p, JOURNAL_FORM, JOURNAL_FORM_BYTES) != 0;
}

static bool is_incomplete_record(struct kap_str rest)
{
    return rest.n < JOURNAL_HEAD_BYTES || (journal_file_first(rest).bytes.n <= JOURNAL_RECORD_MAX &&
                                           journal_file_first(rest).bytes.n > rest.n - JOURNAL_HEAD_BYTES);
}

struct findings {
    size_t records, bytes; /* intact ones; with the first line */
    size_t end;            /* of the last intact record */
    bool has_form;
};

static struct findings examine(struct kap_str bytes)
{
    struct journal_record r;
    struct findings f = { .has_form = kap_str_has_prefix(bytes, KAP_STR(JOURNAL_FORM)) };
    f.bytes = f.end = f.has_form ? JOURNAL_FORM_BYTES : 0;
    while (journal_file_next(bytes, &f.end, &r)) {
        f.records++;
        f.bytes += JOURNAL_HEAD_BYTES + r.bytes.n;
    }
    return f;
}

/* Replaces the file, and then `bytes`, by its intact records. */
static void rewrite(const char *path, struct kap_buf *bytes)
{
    KAP_AUTO_BUF struct kap_buf intact = { 0 };
    struct journal_record r;
    kap_buf_adds(&intact, JOURNAL_FORM);
    for (size_t at = 0; journal_file_next(kap_buf_str(bytes), &at, &r);)
        journal_file_add(&intact, r.time_ns, r.bytes);
    if (kap_file_replace(path, kap_buf_str(&intact), NULL) != KAP_OK)
        return;
    kap_buf_reset(bytes);
    kap_buf_add(bytes, kap_buf_str(&intact));
}

bool journal_file_load(const char *path, bool reports_end, struct kap_buf *ret)
{
    struct stat st;
    if (stat(path, &st) != 0 || !journal_file_read(path, 0, (uint64_t)st.st_size, ret))
        return false;
    kap_make_private(path);
    const struct kap_str bytes = kap_buf_str(ret);
    if (is_other_format(bytes))
        return false;
    const struct findings f = examine(bytes);
    if (f.has_form && f.bytes == bytes.n)
        return true;
    const bool only_incomplete = f.has_form ? f.bytes == f.end &&
                                                  is_incomplete_record(kap_strn(bytes.p + f.end, bytes.n - f.end))
                                            : kap_str_has_prefix(KAP_STR(JOURNAL_FORM), bytes);
    if (only_incomplete && reports_end)
        kap_damage_copy(path, "it ends early: %zu records were kept, later ones are lost", f.records);
    else if (!only_incomplete)
        kap_damage_copy(path, "the records in %zu of its %zu bytes are lost, %zu records were kept", bytes.n - f.bytes,
                        bytes.n, f.records);
    if (f.records == 0) {
        (void)unlink(path);
        return false;
    }
    if (f.has_form && f.bytes == f.end && truncate(path, (off_t)f.end) == 0)
        ret->n = f.end;
    else
        rewrite(path, ret);
    return true;
}
