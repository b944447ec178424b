/* Implements journals (storage/journal.h) on a segmented log (storage/seglog.h). Adding a record only appends it to a
 * buffer, under a lock that is never held during I/O. Readers copy the list of files under the lock, and then read the
 * files without it. */
#include "storage/journal.h"

#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/threads/lock.h"
#include "base/threads/thread.h"
#include "base/threads/timer.h"
#include "base/time/duration.h"
#include "storage/journal_file.h"
#include "storage/stall.h"
#include "storage/sync.h"

#include <fcntl.h>
#include <stdlib.h>

#define SYNC_DELAY_NS (2 * KAP_S)

enum {
    /* The limits on size and age are divided among this many files. */
    FILES = 16,
    /* Lower bound for the size at which a file is full. */
    MIN_FILE_BYTES = 64 << 10,
    /* Records are dropped while this many bytes are buffered. */
    WAITING_MAX = 8 << 20,
};

struct kap_journal {
    int64_t age_ns;
    const struct kap_clock *clock;
    /* Protects `log`, except for its buffer `waiting`, and `retention`. It is taken before `lock`. */
    kap_mutex files_lock;
    struct kap_seglog log;
    struct kap_retention retention;
    /* A flush holds `files_lock`. It may be read without a lock. */
    _Atomic bool is_flushing;
    /* The number of flushes that have written records, and how many of these the latest attempt to sync has covered. */
    _Atomic uint64_t flushes, synced_flushes;
    struct kap_timer sync_timer;
    /* Protects `log.waiting` and `latest_ns`. */
    kap_mutex lock;
    /* The highest time of any record so far. */
    int64_t latest_ns;
};

/* Returns the time before which records are too old, or INT64_MIN if there is no clock or no age limit. */
static int64_t get_age_limit(const struct kap_journal *j)
{
    return j->clock && j->age_ns ? kap_clock_wall(j->clock) - j->age_ns : INT64_MIN;
}

/* --- Writing --- */

void kap_journal_expire(struct kap_journal *j)
{
    if (!j->clock || !j->age_ns)
        return;
    kap_lock(&j->files_lock);
    const int64_t limit_ns = kap_retention_find_limit(&j->retention);
    if (j->log.n && j->log.v[j->log.n - 1].newest_ns < limit_ns)
        kap_seglog_end_segment(&j->log);
    kap_seglog_trim(&j->log, UINT64_MAX, limit_ns);
    kap_unlock(&j->files_lock);
}

int64_t kap_journal_add(struct kap_journal *j, int64_t time_ns, struct kap_str record)
{
    if (j->log.opts.max_bytes == 0 || record.n > JOURNAL_RECORD_MAX)
        return time_ns;
    kap_lock(&j->lock);
    j->latest_ns = KAP_MAX(time_ns, j->latest_ns);
    if (!j->clock)
        time_ns = j->latest_ns;
    if (j->log.waiting.n < WAITING_MAX)
        journal_file_add(&j->log.waiting, time_ns, record);
    kap_unlock(&j->lock);
    return time_ns;
}

enum kap_status kap_journal_flush(struct kap_journal *j, struct kap_error *err)
{
    if (kap_disk_is_stalled())
        return kap_fail(err, KAP_EIO, "the disk does not respond");
    enum kap_status st = KAP_OK;
    kap_lock(&j->files_lock);
    j->is_flushing = true;
    /* The first pass may only write what the previous flush has left over. */
    for (int i = 0; i < 2 && st == KAP_OK; i++) {
        kap_lock(&j->lock);
        kap_seglog_take_waiting(&j->log);
        kap_unlock(&j->lock);
        const bool has_records = j->log.writing.n > 0;
        st = kap_seglog_write(&j->log, err);
        if (has_records) {
            j->flushes++;
            kap_timer_within(&j->sync_timer, SYNC_DELAY_NS);
        }
        if (has_records && st == KAP_OK && !j->clock && j->age_ns)
            kap_seglog_trim(&j->log, UINT64_MAX, j->log.v[j->log.n - 1].newest_ns - j->age_ns);
    }
    j->is_flushing = false;
    kap_unlock(&j->files_lock);
    return st;
}

/* Syncs the open file and its name. It works on a second descriptor without the lock, so that a slow disk delays no
 * flush. */
static int64_t sync_open_file(void *journal)
{
    struct kap_journal *j = journal;
    kap_lock(&j->files_lock);
    const uint64_t flushes = j->flushes, number = j->log.last_number;
    const bool is_open = j->log.fd >= 0, has_new_name = j->log.has_new_name;
    int fd = is_open ? fcntl(j->log.fd, F_DUPFD_CLOEXEC, 0) : -1;
    kap_unlock(&j->files_lock);
    bool is_synced = !is_open || (fd >= 0 && kap_sync_log_file(fd, j->log.folder, &j->files_lock));
    kap_close(&fd);
    if (is_synced && has_new_name) {
        KAP_WATCH_DISK_CALL();
        is_synced = kap_folder_sync(j->log.folder, NULL) == KAP_OK;
    }
    kap_lock(&j->files_lock);
    if (is_synced && number == j->log.last_number)
        j->log.has_new_name = false;
    kap_unlock(&j->files_lock);
    j->synced_flushes = flushes;
    return is_synced ? KAP_TIMER_IDLE : SYNC_DELAY_NS;
}

/* The timer does the work, because a thread that is inside a sync cannot give up when the disk stalls. */
void kap_journal_sync(struct kap_journal *j)
{
    const uint64_t flushes = j->flushes;
    if (j->synced_flushes < flushes)
        kap_timer_within(&j->sync_timer, 0);
    while (j->synced_flushes < flushes && !kap_disk_is_stalled())
        kap_sleep(KAP_MS);
}

/* --- Reading --- */

/* Waits for a flush in progress, and returns false if the disk stalls. Requests of the API must not wait for
 * `files_lock` then, or a few of them would take all threads, and nobody could acknowledge an alert. */
static bool await_readable(const struct kap_journal *j)
{
    while (j->is_flushing && !kap_disk_is_stalled() && !kap_on_loop())
        kap_sleep(KAP_MS);
    return !kap_disk_is_stalled();
}

/* A file that a reader will visit. */
struct listed_file {
    const struct kap_seglog *log;
    /* A copy of the file's description at the time of listing. */
    struct kap_segment file;
    /* Earlier records are skipped. */
    int64_t from_ns;
    /* Its loaded records, with their headers. */
    struct kap_buf bytes;
    /* Number of those that have not been passed to the callback yet. */
    size_t unread;
};

struct listing {
    struct listed_file *v;
    size_t n, cap;
};

/* Flushes the journal, and adds to `l` the files that have records from `from_ns` on. */
static void list_files(struct kap_journal *j, int64_t from_ns, struct listing *l)
{
    (void)kap_journal_flush(j, NULL);
    kap_lock(&j->files_lock);
    for (size_t i = 0; i < j->log.n; i++) {
        if (kap_segment_is_empty(&j->log.v[i]) || j->log.v[i].newest_ns < from_ns)
            continue;
        KAP_GROW(l->v, l->cap, l->n + 1);
        l->v[l->n++] = (struct listed_file){ .log = &j->log, .file = j->log.v[i], .from_ns = from_ns };
    }
    kap_unlock(&j->files_lock);
}

/* Returns a record without its header. */
static struct kap_str get_body(struct kap_segment_record r)
{
    return kap_strn(r.bytes.p + JOURNAL_HEAD_BYTES, r.bytes.n - JOURNAL_HEAD_BYTES);
}

/* A stack of loaded records that have not been passed to the callback yet. */
struct record_stack {
    struct unread_record {
        int64_t time_ns;
        size_t at, n; /* Offset of the record in `file->bytes`, and the length of its body. */
        struct listed_file *file;
    } * v;
    size_t n, cap;
};

/* Loads the records of a file into memory, and pushes them onto the stack. A file that was deleted since the listing
 * has none. */
static void load_records(struct listed_file *f, struct record_stack *all)
{
    struct kap_segment_reader in = { 0 };
    if (!kap_seglog_read(f->log, &f->file, kap_segment_find(&f->file, f->from_ns), &in))
        return;
    for (struct kap_segment_record r; kap_segment_next(&in, &r);) {
        if (r.time_ns < f->from_ns)
            continue;
        KAP_GROW(all->v, all->cap, all->n + 1);
        all->v[all->n++] = (struct unread_record){ r.time_ns, f->bytes.n, get_body(r).n, f };
        kap_buf_add(&f->bytes, r.bytes);
        f->unread++;
    }
    kap_segment_close(&in);
}

/* Pops a record and passes it to `fn`, whose result it returns. The bytes of a file are freed with its last record. */
static bool emit_last_record(struct record_stack *all, kap_journal_fn fn, void *ctx)
{
    const struct unread_record *last = &all->v[--all->n];
    const bool more = fn(ctx, last->time_ns, kap_strn(last->file->bytes.p + last->at + JOURNAL_HEAD_BYTES, last->n));
    if (--last->file->unread == 0)
        kap_buf_done(&last->file->bytes);
    return more;
}

static void listing_done(struct listing *l)
{
    for (size_t i = 0; i < l->n; i++)
        kap_buf_done(&l->v[i].bytes);
    kap_free(l->v);
}

void kap_journal_read(struct kap_journal *j, int64_t from_ns, kap_journal_fn fn, void *ctx)
{
    struct listing files = { 0 };
    struct record_stack records = { 0 };
    bool more = true;
    list_files(j, from_ns, &files);
    for (size_t i = files.n; more && i-- > 0;) {
        load_records(&files.v[i], &records);
        while (more && records.n)
            more = emit_last_record(&records, fn, ctx);
    }
    kap_free(records.v);
    listing_done(&files);
}

static int compare_file_numbers(const struct kap_segment *a, const struct kap_segment *b)
{
    return (a->number > b->number) - (a->number < b->number);
}

/* Orders files by the time of their newest record. */
static int compare_newest_times(const void *a, const void *b)
{
    const struct kap_segment *x = &((const struct listed_file *)a)->file, *y = &((const struct listed_file *)b)->file;
    return x->newest_ns != y->newest_ns ? (x->newest_ns > y->newest_ns ? 1 : -1) : compare_file_numbers(x, y);
}

/* Orders records by time, and records of equal time in the order of adding. */
static int compare_record_times(const void *a, const void *b)
{
    const struct unread_record *x = a, *y = b;
    if (x->time_ns != y->time_ns)
        return x->time_ns > y->time_ns ? 1 : -1;
    if (x->file != y->file)
        return compare_file_numbers(&x->file->file, &y->file->file);
    return (x->at > y->at) - (x->at < y->at);
}

/* A file is loaded only when its newest record is next, so only files whose times overlap are in memory together. */
void kap_journal_read_newest(struct kap_journal *const *journals, size_t n, int64_t from_ns, kap_journal_fn fn,
                             void *ctx)
{
    struct listing files = { 0 };
    struct record_stack records = { 0 };
    for (size_t i = 0; i < n && await_readable(journals[i]); i++)
        list_files(journals[i], KAP_MAX(from_ns, get_age_limit(journals[i])), &files);
    if (files.n)
        qsort(files.v, files.n, sizeof *files.v, compare_newest_times);
    bool more = true;
    for (size_t left = files.n; more && (left || records.n);) {
        if (left && (records.n == 0 || files.v[left - 1].file.newest_ns >= records.v[records.n - 1].time_ns)) {
            load_records(&files.v[--left], &records);
            if (records.n)
                qsort(records.v, records.n, sizeof *records.v, compare_record_times);
        } else {
            more = emit_last_record(&records, fn, ctx);
        }
    }
    kap_free(records.v);
    listing_done(&files);
}

struct kap_journal_position kap_journal_end(struct kap_journal *j)
{
    kap_lock(&j->files_lock);
    const struct kap_seglog_position end = kap_seglog_tail(&j->log);
    kap_unlock(&j->files_lock);
    return (struct kap_journal_position){ end.segment, end.offset };
}

bool kap_journal_read_after(struct kap_journal *j, struct kap_journal_position *position, int64_t from_ns,
                            int64_t to_ns, kap_journal_fn fn, void *ctx)
{
    struct kap_seglog_position at = { position->file, position->offset };
    struct kap_seglog_walk walk = { 0 };
    struct kap_segment_record r;
    struct listing files = { 0 };
    bool more = true;
    list_files(j, from_ns, &files);
    for (size_t i = 0; more && i < files.n; i++) {
        const struct kap_segment *s = &files.v[i].file;
        /* Members request a few recent records many times a second, so reading starts at an index entry and not at the
         * start of the file. */
        const struct kap_seglog_position begin = { s->number, kap_segment_find(s, from_ns) },
                                         end = { s->number, s->bytes };
        if (s->oldest_ns > to_ns)
            continue;
        at = kap_seglog_position_cmp(at, begin) < 0 ? begin : at;
        while (more && kap_seglog_next(&j->log, s, &at, end, &walk, &r))
            more = r.time_ns < from_ns || r.time_ns > to_ns || fn(ctx, r.time_ns, get_body(r));
    }
    *position = (struct kap_journal_position){ at.segment, at.offset };
    kap_segment_close(&walk.in);
    listing_done(&files);
    return more;
}

/* Returns the time of the oldest record, but at least `from_ns`. Returns INT64_MAX if there is no record from `from_ns`
 * on. The caller holds `files_lock`. */
static int64_t find_oldest_time(const struct kap_journal *j, int64_t from_ns)
{
    int64_t oldest_ns = INT64_MAX;
    for (size_t i = 0; i < j->log.n; i++)
        if (j->log.v[i].newest_ns >= from_ns)
            oldest_ns = KAP_MIN(oldest_ns, KAP_MAX(j->log.v[i].oldest_ns, from_ns));
    return oldest_ns;
}

int64_t kap_journal_oldest(struct kap_journal *j)
{
    if (!await_readable(j))
        return 0;
    kap_lock(&j->files_lock);
    const int64_t oldest_ns = find_oldest_time(j, get_age_limit(j));
    kap_unlock(&j->files_lock);
    return oldest_ns == INT64_MAX ? 0 : oldest_ns;
}

int64_t kap_journal_horizon(struct kap_journal *j)
{
    const int64_t limit_ns = get_age_limit(j);
    kap_lock(&j->files_lock);
    const bool is_full = kap_seglog_bytes(&j->log) + j->log.opts.max_bytes / FILES * 2 >= j->log.opts.max_bytes;
    const int64_t oldest_ns = is_full ? find_oldest_time(j, limit_ns) : INT64_MAX;
    kap_unlock(&j->files_lock);
    return oldest_ns == INT64_MAX ? limit_ns : oldest_ns;
}

/* --- Opening and closing --- */

enum kap_status kap_journal_open(const struct kap_journal_options *opts, struct kap_journal **ret,
                                 struct kap_error *err)
{
    const struct kap_seglog_options files = {
        .format = &kap_journal_format,
        .max_bytes = opts->max_bytes,
        .segment_bytes = KAP_MAX(opts->max_bytes / FILES, (uint64_t)MIN_FILE_BYTES),
        .span_ns = opts->clock && opts->age_ns ? KAP_MAX(opts->age_ns / FILES, KAP_S) : 0,
        .syncs_full_segments = true,
    };
    struct kap_journal *j = KAP_NEW(struct kap_journal);
    kap_seglog_init(&j->log, opts->folder, &files);
    j->age_ns = opts->age_ns;
    j->clock = opts->clock;
    kap_mutex_init(&j->files_lock, "storage/journal:files");
    kap_mutex_init(&j->lock, "storage/journal");
    if (kap_seglog_make_folder(&j->log, err) != KAP_OK || kap_seglog_list(&j->log, err) != KAP_OK) {
        kap_journal_close(j);
        return KAP_EIO;
    }
    journal_files_load(&j->log, j->clock != NULL);
    if (j->clock)
        j->retention = kap_seglog_begin_retention(&j->log, j->clock, j->age_ns);
    for (size_t i = 0; i < j->log.n; i++)
        j->latest_ns = KAP_MAX(j->latest_ns, j->log.v[i].newest_ns);
    kap_timer_start(&j->sync_timer, "journal sync", sync_open_file, j, KAP_TIMER_IDLE);
    *ret = j;
    return KAP_OK;
}

void kap_journal_close(struct kap_journal *j)
{
    if (!j)
        return;
    (void)kap_journal_flush(j, NULL);
    kap_timer_stop(&j->sync_timer);
    if (j->synced_flushes < j->flushes && !kap_disk_is_stalled())
        (void)kap_seglog_sync(&j->log);
    kap_seglog_done(&j->log);
    kap_mutex_destroy(&j->lock);
    kap_mutex_destroy(&j->files_lock);
    kap_free(j);
}
