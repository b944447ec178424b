#include "inputs/log/files.h"

#include "base/files.h"
#include "base/mem.h"
#include "storage/damage.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* A start checks every entry of so many of the newest bytes, and only the summaries of older segments. */
#define CHECKED_BYTES (64u << 20)
/* Definitions and alerts need the disk more than the log does. It leaves them a twentieth, and at most so much. */
#define RESERVE_BYTES (256u << 20)
enum { RESERVE_SHARE = 20, LOOK_BYTES = 256 << 10 };

static void remove_segment(const struct kap_log_files *f, unsigned number)
{
    for (size_t i = 0; i < KAP_COUNT(kap_segment_names); i++)
        (void)kap_numbered_remove(f->folder, kap_segment_names[i], number);
}

/* Ends the file behind its entries with the summary, and closes it. On a full disk it keeps the name of an open one, and the
 * next start tries again. The sync comes first, so that a power cut leaves no sealed file with holes. */
static void seal(const struct kap_log_files *f, int fd, struct kap_log_file *file,
                 const struct kap_log_summary *summary)
{
    KAP_AUTO_BUF struct kap_buf end = { 0 };
    KAP_AUTO_FREE char *open = kap_numbered_path(f->folder, kap_segment_names[false], file->number);
    KAP_AUTO_FREE char *sealed = kap_numbered_path(f->folder, kap_segment_names[true], file->number);
    kap_log_summary_put(summary, &end);
    if (ftruncate(fd, (off_t)file->bytes) == 0 && kap_write_at(fd, file->bytes, kap_buf_str(&end)) &&
        fdatasync(fd) == 0) {
        file->bytes += end.n;
        (void)rename(open, sealed);
    }
    close(fd);
}

/* --- the start --- */

/* *file ends where its intact entries do. False: it has none, and is gone. */
static bool repair(const struct kap_log_files *f, const struct kap_segment *s, struct kap_log_file *file,
                   const struct kap_log_summary *summary)
{
    KAP_AUTO_FREE char *path = kap_numbered_path(f->folder, kap_segment_names[s->is_sealed], file->number);
    if (s->is_sealed || s->end == KAP_SEGMENT_IS_DAMAGED)
        kap_damage_copy(path, "the points after byte %llu of its %llu are lost", (unsigned long long)file->bytes,
                        (unsigned long long)s->bytes);
    const int fd = summary->last_index ? open(path, O_WRONLY | O_CLOEXEC) : -1;
    if (fd >= 0)
        seal(f, fd, file, summary);
    else
        remove_segment(f, file->number);
    return fd >= 0;
}

static void load(struct kap_log_files *f, unsigned number, bool checks_entries)
{
    struct kap_segment s;
    struct kap_log_summary summary = { 0 };
    if (!kap_segment_open(f->folder, number, &s))
        return;
    struct kap_log_file file = { .number = number, .bytes = s.bytes };
    bool is_usable = s.is_sealed && kap_log_summary_read(&s, &summary);
    if (!is_usable || checks_entries) {
        kap_log_summary_done(&summary);
        const uint64_t end = kap_log_summary_scan(&s, &summary);
        is_usable = is_usable && s.end == KAP_SEGMENT_GOES_ON;
        if (!is_usable && s.end != KAP_SEGMENT_IS_FOREIGN) {
            file.bytes = end;
            is_usable = repair(f, &s, &file, &summary);
        }
    }
    if (is_usable) {
        file.first_ns = summary.first_ns;
        file.last_ns = summary.last_ns;
        f->last_index = KAP_MAX(f->last_index, summary.last_index);
        f->last_ns = KAP_MAX(f->last_ns, summary.last_ns);
        f->tick_ns = f->tick_ns ? f->tick_ns : summary.tick_ns;
        KAP_GROW(f->v, f->cap, f->n + 1);
        memmove(f->v + 1, f->v, f->n++ * sizeof *f->v);
        f->v[0] = file;
    }
    kap_log_summary_done(&summary);
    kap_segment_close(&s);
}

enum kap_status kap_log_files_open(const char *folder, uint64_t most_bytes, struct kap_log_files *ret,
                                   struct kap_error *err)
{
    size_t n;
    *ret = (struct kap_log_files){ .folder = kap_strdup(folder), .most_bytes = most_bytes, .fd = -1 };
    KAP_TRY(kap_make_folder(folder, 0700, err));
    kap_make_private(folder);
    KAP_AUTO_FREE uint64_t *numbers = kap_numbered_list(folder, kap_segment_names, KAP_COUNT(kap_segment_names), &n);
    ret->last_number = n ? numbers[n - 1] : 0;
    while (n-- > 0)
        load(ret, numbers[n], kap_log_files_bytes(ret) < CHECKED_BYTES);
    return KAP_OK;
}

void kap_log_files_close(struct kap_log_files *f)
{
    kap_log_files_seal(f);
    kap_free(f->v);
    kap_free(f->folder);
}

/* --- limits --- */

uint64_t kap_log_files_bytes(const struct kap_log_files *f)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < f->n; i++)
        bytes += f->v[i].bytes;
    return bytes;
}

static bool has_sealed(const struct kap_log_files *f)
{
    return f->n > (f->fd >= 0 ? 1U : 0U);
}

static void drop_oldest(struct kap_log_files *f)
{
    remove_segment(f, f->v[0].number);
    memmove(f->v, f->v + 1, --f->n * sizeof *f->v);
}

void kap_log_files_limit(struct kap_log_files *f, int64_t oldest_ns)
{
    while (has_sealed(f) && (f->v[0].last_ns < oldest_ns || kap_log_files_bytes(f) > f->most_bytes))
        drop_oldest(f);
}

static uint64_t missing_room(const struct kap_log_files *f)
{
    struct statvfs fs;
    if (statvfs(f->folder, &fs) != 0)
        return 0;
    const uint64_t reserve = KAP_MIN((uint64_t)fs.f_blocks * fs.f_frsize / RESERVE_SHARE, (uint64_t)RESERVE_BYTES);
    const uint64_t left = (uint64_t)fs.f_bavail * fs.f_frsize;
    return left < reserve ? reserve - left : 0;
}

/* The oldest segments go for the newest points. They stay if that would not be enough. */
static enum kap_status make_room(struct kap_log_files *f, struct kap_error *err)
{
    const uint64_t missing = missing_room(f), before = kap_log_files_bytes(f);
    if (missing > before - (f->fd >= 0 ? f->v[f->n - 1].bytes : 0))
        return kap_fail(err, KAP_EIO, "the disk of %s is nearly full", f->folder);
    while (before - kap_log_files_bytes(f) < missing)
        drop_oldest(f);
    return KAP_OK;
}

/* --- writing --- */

void kap_log_files_seal(struct kap_log_files *f)
{
    if (f->fd < 0)
        return;
    if (f->summary.last_index) {
        seal(f, f->fd, &f->v[f->n - 1], &f->summary);
    } else {
        close(f->fd);
        remove_segment(f, f->v[--f->n].number);
        f->last_number--;
    }
    f->fd = -1;
    kap_log_summary_done(&f->summary);
}

static enum kap_status begin_segment(struct kap_log_files *f, struct kap_error *err)
{
    kap_log_files_seal(f);
    KAP_TRY(kap_make_folder(f->folder, 0700, err));
    KAP_TRY(make_room(f, err));
    KAP_TRY(kap_numbered_create(f->folder, kap_segment_names[false], f->last_number + 1, KAP_STR(KAP_SEGMENT_FORM),
                                &f->fd, err));
    KAP_GROW(f->v, f->cap, f->n + 1);
    f->v[f->n++] = (struct kap_log_file){ .number = ++f->last_number, .bytes = KAP_SEGMENT_FORM_BYTES };
    f->looked_at_bytes = 0;
    return KAP_OK;
}

static enum kap_status write_entries(struct kap_log_files *f, struct kap_str entries, struct kap_error *err)
{
    if (f->v[f->n - 1].bytes + entries.n - f->looked_at_bytes > LOOK_BYTES) {
        f->looked_at_bytes = f->v[f->n - 1].bytes;
        KAP_TRY(make_room(f, err));
    }
    struct kap_log_file *file = &f->v[f->n - 1];
    if (!kap_write_at(f->fd, file->bytes, entries))
        return kap_fail(err, KAP_EIO, "%s: %s", f->folder, strerror(errno));
    for (size_t at = 0; at < entries.n;) {
        const struct kap_entry e = kap_entry_at(entries.p + at);
        kap_log_summary_add(&f->summary, file->bytes + at, &e);
        at += KAP_ENTRY_HEAD_BYTES + e.body.n;
    }
    file->bytes += entries.n;
    file->first_ns = f->summary.first_ns;
    f->last_ns = file->last_ns = f->summary.last_ns;
    f->last_index = f->summary.last_index;
    return KAP_OK;
}

enum kap_status kap_log_files_append(struct kap_log_files *f, struct kap_buf *entries, struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    for (size_t at = 0, end = 0; at < entries->n && st == KAP_OK; at = end) {
        if (kap_entry_at(entries->p + at).kind == KAP_ENTRY_BEGIN)
            st = begin_segment(f, err);
        do
            end += kap_entry_finish(entries->p + end);
        while (end < entries->n && kap_entry_at(entries->p + end).kind != KAP_ENTRY_BEGIN);
        if (st == KAP_OK)
            st = write_entries(f, kap_strn(entries->p + at, end - at), err);
    }
    if (st != KAP_OK)
        kap_log_files_seal(f);
    return st;
}
