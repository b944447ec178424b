/* Implements the segmented log (storage/seglog.h), an append-only sequence of records in numbered files. Its users
 * differ in their formats: the input log has ordered records and ends a segment at the first damage, a journal accepts
 * records in any order of time and continues after damage, and a spool deletes what it has sent. */
#include "storage/seglog.h"

#include "base/memory/mem.h"
#include "base/system/files.h"
#include "storage/stall.h"
#include "storage/sync.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* A log with `reserves_disk_space` keeps a twentieth of the disk free, or this many bytes if that is less. */
#define RESERVE_BYTES (256u << 20)
/* The divisor for that share of the disk, and the number of bytes written between two checks of the free space. */
enum { RESERVE_SHARE = 20, CHECK_SPACE_BYTES = 256 << 10 };

/* --- Segments --- */

static struct kap_segment empty_segment(uint64_t number, uint64_t bytes)
{
    return (struct kap_segment){ .number = number, .bytes = bytes, .oldest_ns = INT64_MAX, .newest_ns = INT64_MIN };
}

static void add_segment(struct kap_seglog *log, uint64_t number, uint64_t bytes)
{
    KAP_GROW(log->v, log->cap, log->n + 1);
    log->v[log->n++] = empty_segment(number, bytes);
    log->last_number = number;
}

/* Adds a record to the segment's totals and time range. `end` is the offset after the record. It becomes an index entry
 * if the segment has grown enough since the last one. */
static void count_record(const struct kap_seglog *log, struct kap_segment *s, const struct kap_segment_record *r,
                         uint64_t end)
{
    s->items += r->items;
    s->oldest_ns = KAP_MIN(s->oldest_ns, r->time_ns);
    s->newest_ns = KAP_MAX(s->newest_ns, r->time_ns);
    if (s->nindex < KAP_SEGMENT_INDEX_MAX && end >= (s->nindex + 1) * (log->opts.segment_bytes / KAP_SEGMENT_INDEX_MAX))
        s->index[s->nindex++] = (struct kap_segment_index_entry){ end, s->newest_ns };
}

uint64_t kap_segment_find(const struct kap_segment *s, int64_t from_ns)
{
    uint64_t offset = 0;
    for (size_t i = 0; i < s->nindex && s->index[i].newest_ns < from_ns; i++)
        offset = s->index[i].offset;
    return offset;
}

uint64_t kap_seglog_bytes(const struct kap_seglog *log)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < log->n; i++)
        bytes += log->v[i].bytes;
    return bytes;
}

/* Seals a segment if the format uses sealing: appends the trailer, syncs the file and renames it. The sync comes first,
 * so that a power failure leaves no sealed file with holes. On a full disk the file keeps its unsealed name, and the
 * next start tries again. */
static void seal_segment(const struct kap_seglog *log, struct kap_segment *s, int fd)
{
    if (!log->opts.format->sealed_suffix)
        return;
    KAP_AUTO_BUF struct kap_buf trailer = { 0 };
    KAP_AUTO_FREE char *open = kap_segment_path(log->opts.format, log->folder, s->number, false);
    KAP_AUTO_FREE char *sealed = kap_segment_path(log->opts.format, log->folder, s->number, true);
    if (log->opts.write_trailer)
        log->opts.write_trailer(log->opts.ctx, &trailer);
    if (kap_write_at(fd, s->bytes, kap_buf_str(&trailer)) && kap_sync_log_file(fd, open, NULL)) {
        s->bytes += trailer.n;
        (void)rename(open, sealed);
    }
}

/* --- Deleting --- */

void kap_seglog_forget(struct kap_seglog *log, size_t i)
{
    memmove(log->v + i, log->v + i + 1, (--log->n - i) * sizeof *log->v);
    /* The last segment was removed. The one before it is not continued, because readers may have a position after
     * it. */
    if (i == log->n)
        kap_close(&log->fd);
}

void kap_seglog_drop(struct kap_seglog *log, size_t i)
{
    kap_segment_remove(log->opts.format, log->folder, log->v[i].number);
    kap_seglog_forget(log, i);
}

struct kap_retention kap_seglog_begin_retention(const struct kap_seglog *log, const struct kap_clock *clock,
                                                int64_t age_ns)
{
    struct kap_retention r = kap_retention_begin(clock, age_ns);
    for (size_t i = 0; i < log->n; i++)
        kap_retention_note_record(&r, log->v[i].newest_ns);
    return r;
}

void kap_seglog_trim(struct kap_seglog *log, uint64_t most_bytes, int64_t before_ns)
{
    for (size_t closed = log->n - (log->fd >= 0); closed > 0; closed--) {
        size_t oldest = 0;
        for (size_t i = 1; i < closed && !log->opts.format->is_ordered; i++)
            oldest = log->v[i].newest_ns < log->v[oldest].newest_ns ? i : oldest;
        if (log->v[oldest].newest_ns >= before_ns && kap_seglog_bytes(log) <= most_bytes)
            return;
        kap_seglog_drop(log, oldest);
    }
}

/* With `reserves_disk_space`, deletes the oldest segments until the reserve of the disk is free. If deleting all closed
 * segments would not be enough, it deletes none and fails. */
static enum kap_status free_disk_space(struct kap_seglog *log, struct kap_error *err)
{
    struct statvfs fs;
    if (log->opts.reserves_disk_space && statvfs(log->folder, &fs) == 0) {
        const uint64_t reserve = KAP_MIN((uint64_t)fs.f_blocks * fs.f_frsize / RESERVE_SHARE, (uint64_t)RESERVE_BYTES);
        const uint64_t left = (uint64_t)fs.f_bavail * fs.f_frsize, missing = left < reserve ? reserve - left : 0;
        const uint64_t bytes = kap_seglog_bytes(log);
        if (missing > bytes - (log->fd >= 0 ? log->v[log->n - 1].bytes : 0))
            return kap_fail(err, KAP_EIO, "the disk of %s is nearly full", log->folder);
        kap_seglog_trim(log, bytes - missing, INT64_MIN);
    }
    log->unchecked_bytes = 0;
    return KAP_OK;
}

/* --- Writing --- */

void kap_seglog_end_segment(struct kap_seglog *log)
{
    if (log->fd < 0)
        return;
    if (log->opts.format->sealed_suffix && kap_segment_is_empty(&log->v[log->n - 1])) {
        kap_seglog_drop(log, log->n - 1);
        log->last_number--;
        return;
    }
    seal_segment(log, &log->v[log->n - 1], log->fd);
    kap_close(&log->fd);
}

/* Ends the current segment, and creates the next one with its header. */
static enum kap_status begin_segment(struct kap_seglog *log, struct kap_error *err)
{
    KAP_WATCH_DISK_CALL();
    KAP_AUTO_BUF struct kap_buf head = { 0 };
    if (log->opts.syncs_full_segments)
        /* A failure is reported as a problem, and must not keep later records from being written. */
        (void)kap_seglog_sync(log);
    kap_seglog_end_segment(log);
    KAP_TRY(kap_seglog_make_folder(log, err));
    KAP_TRY(free_disk_space(log, err));
    kap_buf_adds(&head, log->opts.format->first_line);
    if (log->opts.write_head)
        log->opts.write_head(log->opts.ctx, &head);
    KAP_AUTO_FREE char *path = kap_segment_path(log->opts.format, log->folder, log->last_number + 1, false);
    /* The header is written under a temporary name. A kill could otherwise leave an empty segment, which the next start
     * would report as damaged. */
    KAP_AUTO_FREE char *temp_path = kap_asprintf("%s/next", log->folder);
    log->fd = open(temp_path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (log->fd < 0 || !kap_write_at(log->fd, 0, kap_buf_str(&head)) || rename(temp_path, path) != 0) {
        (void)kap_fail(err, KAP_EIO, "%s: %s", path, strerror(errno));
        if (log->fd >= 0)
            (void)unlink(temp_path);
        kap_close(&log->fd);
        return KAP_EIO;
    }
    add_segment(log, log->last_number + 1, head.n);
    log->has_new_name = true;
    return KAP_OK;
}

bool kap_seglog_is_full(const struct kap_seglog *log, uint64_t bytes, uint64_t span_ns)
{
    return bytes >= log->opts.segment_bytes || (log->opts.span_ns && span_ns > (uint64_t)log->opts.span_ns);
}

/* Returns whether a record may be appended to the segment. In an ordered format the record decides that, and otherwise
 * the segment's size and time span do. */
static bool belongs_to(const struct kap_seglog *log, const struct kap_segment *s, struct kap_segment_record r)
{
    if (log->opts.format->is_ordered)
        return !r.begins_segment;
    const uint64_t span_ns = (uint64_t)KAP_MAX(s->newest_ns, r.time_ns) - (uint64_t)KAP_MIN(s->oldest_ns, r.time_ns);
    return kap_segment_is_empty(s) || !kap_seglog_is_full(log, s->bytes, span_ns);
}

/* Writes records at `offset` in the open segment, completely or not at all. If a partial write cannot be truncated
 * away, the segment is closed so that nothing is appended after it. */
static enum kap_status append_records(struct kap_seglog *log, uint64_t offset, struct kap_str records,
                                      struct kap_error *err)
{
    KAP_WATCH_DISK_CALL();
    if (log->unchecked_bytes + records.n > CHECK_SPACE_BYTES)
        KAP_TRY(free_disk_space(log, err));
    if (!kap_write_at(log->fd, offset, records)) {
        (void)kap_fail(err, KAP_EIO, "%s: %s", log->folder, strerror(errno));
        if (ftruncate(log->fd, (off_t)offset) != 0)
            kap_close(&log->fd);
        return KAP_EIO;
    }
    log->unchecked_bytes += records.n;
    for (size_t at = 0, n; log->opts.on_written && at < records.n; at += n) {
        n = log->opts.format->describe(records.p + at).bytes.n;
        log->opts.on_written(log->opts.ctx, offset + at, kap_strn(records.p + at, n));
    }
    return KAP_OK;
}

/* Writes as many of the first records as belong in one segment, and removes them from *records. */
static enum kap_status write_to_segment(struct kap_seglog *log, struct kap_str *records, struct kap_error *err)
{
    if (log->fd < 0 || !belongs_to(log, &log->v[log->n - 1], log->opts.format->describe(records->p)))
        KAP_TRY(begin_segment(log, err));
    struct kap_segment updated = log->v[log->n - 1];
    size_t n = 0;
    while (n < records->n) {
        const struct kap_segment_record r = log->opts.format->describe(records->p + n);
        if (n && !belongs_to(log, &updated, r))
            break;
        n += r.bytes.n;
        updated.bytes += r.bytes.n;
        count_record(log, &updated, &r, updated.bytes);
    }
    KAP_TRY(append_records(log, updated.bytes - n, kap_strn(records->p, n), err));
    log->v[log->n - 1] = updated;
    *records = kap_strn(records->p + n, records->n - n);
    kap_seglog_trim(log, log->opts.max_bytes, INT64_MIN);
    return KAP_OK;
}

enum kap_status kap_seglog_write(struct kap_seglog *log, struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    struct kap_str left = kap_buf_str(&log->writing);
    while (left.n && st == KAP_OK)
        st = write_to_segment(log, &left, err);
    if (left.n)
        memmove(log->writing.p, left.p, left.n);
    log->writing.n = left.n;
    return st;
}

void kap_seglog_take_waiting(struct kap_seglog *log)
{
    const struct kap_buf spare = log->writing;
    if (spare.n)
        return;
    log->writing = log->waiting;
    log->waiting = spare;
}

bool kap_seglog_sync(struct kap_seglog *log)
{
    if (log->fd < 0)
        return true;
    const bool is_synced = kap_sync_log_file(log->fd, log->folder, NULL);
    log->has_new_name = log->has_new_name && kap_folder_sync(log->folder, NULL) != KAP_OK;
    return is_synced && !log->has_new_name;
}

/* --- Reading --- */

int kap_seglog_position_cmp(struct kap_seglog_position a, struct kap_seglog_position b)
{
    if (a.segment != b.segment)
        return a.segment < b.segment ? -1 : 1;
    return a.offset < b.offset ? -1 : a.offset > b.offset;
}

struct kap_seglog_position kap_seglog_tail(const struct kap_seglog *log)
{
    const struct kap_segment *last = log->n ? &log->v[log->n - 1] : NULL;
    return last ? (struct kap_seglog_position){ last->number, last->bytes, last->items }
                : (struct kap_seglog_position){ .segment = log->last_number + 1 };
}

bool kap_seglog_read(const struct kap_seglog *log, const struct kap_segment *s, uint64_t offset,
                     struct kap_segment_reader *r)
{
    if (!r->format || r->number != s->number || offset == 0) {
        kap_segment_close(r);
        if (!kap_segment_open(log->opts.format, log->folder, s->number, r))
            return false;
    }
    r->bytes = s->bytes;
    if (offset)
        kap_segment_seek(r, offset);
    return true;
}

bool kap_seglog_next(const struct kap_seglog *log, const struct kap_segment *s, struct kap_seglog_position *at,
                     struct kap_seglog_position end, struct kap_seglog_walk *w, struct kap_segment_record *ret)
{
    if (at->segment < s->number && kap_seglog_position_cmp(*at, end) < 0)
        *at = (struct kap_seglog_position){ .segment = s->number };
    if (at->segment != s->number || kap_seglog_position_cmp(*at, end) >= 0)
        return false;
    const uint64_t until = s->number == end.segment ? end.offset : s->bytes;
    if (kap_seglog_read(log, s, at->offset, &w->in)) {
        at->offset = KAP_MAX(at->offset, w->in.at);
        w->in.bytes = until;
        if (kap_segment_next(&w->in, ret)) {
            w->damaged += w->in.at - ret->bytes.n - at->offset;
            *at = (struct kap_seglog_position){ s->number, w->in.at, at->items + ret->items };
            return true;
        }
    }
    w->damaged += until - KAP_MIN(at->offset, until);
    *at = s->number == end.segment ? end : (struct kap_seglog_position){ .segment = s->number + 1 };
    return false;
}

/* --- Initializing and loading --- */

void kap_seglog_init(struct kap_seglog *log, const char *folder, const struct kap_seglog_options *opts)
{
    *log = (struct kap_seglog){ .opts = *opts, .folder = kap_strdup(folder), .fd = -1 };
}

enum kap_status kap_seglog_make_folder(const struct kap_seglog *log, struct kap_error *err)
{
    KAP_TRY(kap_make_folder(log->folder, 0700, err));
    kap_make_private(log->folder);
    return KAP_OK;
}

enum kap_status kap_seglog_list(struct kap_seglog *log, struct kap_error *err)
{
    size_t n;
    KAP_AUTO_FREE uint64_t *numbers = kap_segment_list(log->opts.format, log->folder, &n);
    if (!numbers)
        return kap_fail(err, KAP_EIO, "%s: %s", log->folder, strerror(errno));
    for (size_t i = 0; i < n; i++) {
        struct stat st;
        bool is_sealed;
        int fd = kap_segment_open_file(log->opts.format, log->folder, numbers[i], O_PATH, &is_sealed);
        if (fd >= 0 && fstat(fd, &st) == 0)
            add_segment(log, numbers[i], (uint64_t)st.st_size);
        log->last_number = numbers[i];
        kap_close(&fd);
    }
    return KAP_OK;
}

void kap_seglog_scan(const struct kap_seglog *log, struct kap_segment *s, struct kap_segment_reader *r)
{
    *s = empty_segment(s->number, s->bytes);
    for (struct kap_segment_record record; kap_segment_next(r, &record);)
        count_record(log, s, &record, r->at);
}

bool kap_seglog_cut(const struct kap_seglog *log, struct kap_segment *s, uint64_t bytes)
{
    bool is_sealed;
    int fd = kap_segment_open_file(log->opts.format, log->folder, s->number, O_RDWR, &is_sealed);
    const bool is_cut = fd >= 0 && ftruncate(fd, (off_t)bytes) == 0;
    if (is_cut) {
        s->bytes = bytes;
        seal_segment(log, s, fd);
    }
    kap_close(&fd);
    return is_cut;
}

void kap_seglog_continue(struct kap_seglog *log)
{
    bool is_sealed;
    if (log->n)
        log->fd = kap_segment_open_file(log->opts.format, log->folder, log->v[log->n - 1].number, O_RDWR, &is_sealed);
}

void kap_seglog_done(struct kap_seglog *log)
{
    kap_seglog_end_segment(log);
    kap_buf_done(&log->waiting);
    kap_buf_done(&log->writing);
    kap_free(log->v);
    kap_free(log->folder);
}
