#include "storage/journal.h"

#include "base/duration.h"
#include "base/files.h"
#include "base/lock.h"
#include "base/mem.h"
#include "base/numbered_files.h"
#include "storage/journal_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define JUMP_NS (10 * KAP_MINUTE) /* after which a clock that has jumped forward is believed */
enum {
    FILES = 16, /* that share the limits of size and age */
    LEAST_FILE = 64 << 10,
    WAITING_MAX = 8 << 20, /* bytes that are not written yet */
    MARKS = 32,            /* of a file */
};

static const struct kap_numbering names = { ".journal" };

struct mark { /* a border between two records, so that a reader can begin or pause there */
    uint64_t offset;
    int64_t newest_ns; /* of all records before it */
};

struct file {
    unsigned number;
    uint64_t bytes;
    int64_t oldest_ns, newest_ns; /* if it has records */
    size_t nmarks;
    struct mark marks[MARKS];
};

struct kap_journal {
    char *folder;
    uint64_t most_bytes, file_bytes;
    int64_t age_ns;
    const struct kap_clock *clock;
    kap_mutex files_lock; /* of the files and what is being written; taken before the other */
    struct file *files;   /* by number; the last one is written to */
    size_t n, cap;
    unsigned last_number; /* of all files in the folder, also of those that are not read */
    int fd;
    bool is_torn;                         /* the last file must not be continued */
    struct kap_buf writing;               /* stays until the disk has taken it */
    int64_t clock_offset_ns, believed_ns; /* the wall clock less the monotonic one, and when that was last true */
    kap_mutex lock;                       /* protects what waits to be written: adding to it does not wait for a disk */
    struct kap_buf waiting;
    int64_t latest_ns;
};

static bool is_empty(const struct file *f)
{
    return f->bytes <= JOURNAL_FORM_BYTES;
}

static void count_record(const struct kap_journal *j, struct file *f, const struct journal_record *r)
{
    f->oldest_ns = is_empty(f) ? r->time_ns : KAP_MIN(f->oldest_ns, r->time_ns);
    f->newest_ns = is_empty(f) ? r->time_ns : KAP_MAX(f->newest_ns, r->time_ns);
    f->bytes += JOURNAL_HEAD_BYTES + r->bytes.n;
    if (f->nmarks < MARKS && f->bytes >= (f->nmarks + 1) * (j->file_bytes / MARKS))
        f->marks[f->nmarks++] = (struct mark){ f->bytes, f->newest_ns };
}

/* Records before this time are too old. */
static int64_t age_limit(const struct kap_journal *j)
{
    return j->clock && j->age_ns ? kap_clock_wall(j->clock) - j->age_ns : INT64_MIN;
}

/* --- opening files --- */

static void add_file(struct kap_journal *j, unsigned number)
{
    struct file f = { .number = number, .bytes = JOURNAL_FORM_BYTES };
    j->last_number = number;
    KAP_AUTO_FREE char *path = kap_numbered_path(j->folder, names, number);
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    struct journal_record r;
    if (!journal_file_load(path, j->clock != NULL, &bytes))
        return;
    for (size_t at = 0; journal_file_next(kap_buf_str(&bytes), &at, &r);)
        count_record(j, &f, &r);
    j->is_torn = j->is_torn || f.bytes != bytes.n; /* it could not be repaired */
    f.nmarks = f.bytes == bytes.n ? f.nmarks : 0;
    f.bytes = bytes.n;
    KAP_GROW(j->files, j->cap, j->n + 1);
    j->files[j->n++] = f;
}

/* --- writing --- */

static enum kap_status begin_file(struct kap_journal *j, struct kap_error *err)
{
    kap_close(&j->fd);
    KAP_TRY(kap_numbered_create(j->folder, names, j->last_number + 1, KAP_STR(JOURNAL_FORM), &j->fd, err));
    j->is_torn = false;
    KAP_GROW(j->files, j->cap, j->n + 1);
    j->files[j->n++] = (struct file){ .number = ++j->last_number, .bytes = JOURNAL_FORM_BYTES };
    return KAP_OK;
}

/* Records of very different times get different files, so that each is deleted near its own time. */
static bool has_room(const struct kap_journal *j, const struct file *f, int64_t time_ns)
{
    if (!j->clock || !j->age_ns || is_empty(f))
        return f->bytes <= j->file_bytes;
    const uint64_t span_ns = (uint64_t)KAP_MAX(f->newest_ns, time_ns) - (uint64_t)KAP_MIN(f->oldest_ns, time_ns);
    return f->bytes <= j->file_bytes && span_ns <= (uint64_t)KAP_MAX(j->age_ns / FILES, KAP_S);
}

/* After a start the last file is continued, as long as it has room for a record of this time. */
static enum kap_status open_file(struct kap_journal *j, int64_t time_ns, struct kap_error *err)
{
    if (j->n == 0 || j->is_torn || !has_room(j, &j->files[j->n - 1], time_ns))
        return begin_file(j, err);
    if (j->fd >= 0)
        return KAP_OK;
    KAP_AUTO_FREE char *path = kap_numbered_path(j->folder, names, j->files[j->n - 1].number);
    j->fd = open(path, O_WRONLY | O_CLOEXEC);
    return j->fd >= 0 ? KAP_OK : begin_file(j, err);
}

static uint64_t total_bytes(const struct kap_journal *j)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < j->n; i++)
        bytes += j->files[i].bytes;
    return bytes;
}

static void drop_file(struct kap_journal *j, size_t i)
{
    (void)kap_numbered_remove(j->folder, names, j->files[i].number);
    memmove(j->files + i, j->files + i + 1, (--j->n - i) * sizeof *j->files);
    if (i < j->n)
        return;
    /* Readers may have a position behind the file that is the last one now, so it is not continued. */
    j->is_torn = true;
    kap_close(&j->fd);
}

/* The file that is written to stays. */
static void drop_surplus(struct kap_journal *j)
{
    while (j->n > 1) {
        size_t oldest = 0;
        for (size_t i = 1; i + 1 < j->n; i++)
            oldest = j->files[i].newest_ns < j->files[oldest].newest_ns ? i : oldest;
        const bool is_old = !j->clock && j->age_ns &&
                            j->files[oldest].newest_ns < j->files[j->n - 1].newest_ns - j->age_ns;
        if (!is_old && total_bytes(j) <= j->most_bytes)
            return;
        drop_file(j, oldest);
    }
}

/* The wall clock without a recent jump forward. With the files' lock held. */
static int64_t believed_time(struct kap_journal *j)
{
    const int64_t mono_ns = kap_clock_mono(j->clock), offset_ns = kap_clock_wall(j->clock) - mono_ns;
    if (offset_ns < j->clock_offset_ns + KAP_S || mono_ns - j->believed_ns >= JUMP_NS) {
        j->clock_offset_ns = offset_ns;
        j->believed_ns = mono_ns;
    }
    return mono_ns + j->clock_offset_ns;
}

void kap_journal_expire(struct kap_journal *j)
{
    if (!j->clock || !j->age_ns)
        return;
    kap_lock(&j->files_lock);
    const int64_t limit_ns = believed_time(j) - j->age_ns;
    for (size_t i = j->n; i-- > 0;)
        if (!is_empty(&j->files[i]) && j->files[i].newest_ns < limit_ns)
            drop_file(j, i);
    kap_unlock(&j->files_lock);
}

int64_t kap_journal_add(struct kap_journal *j, int64_t time_ns, struct kap_str record)
{
    if (j->most_bytes == 0 || record.n > JOURNAL_RECORD_MAX)
        return time_ns;
    kap_lock(&j->lock);
    j->latest_ns = KAP_MAX(time_ns, j->latest_ns);
    if (!j->clock)
        time_ns = j->latest_ns;
    if (j->waiting.n < WAITING_MAX)
        journal_file_add(&j->waiting, time_ns, record);
    kap_unlock(&j->lock);
    return time_ns;
}

/* Writes the first records, as many as one file has room for, and removes them from `records`. With the files' lock
 * held. */
static enum kap_status write_some(struct kap_journal *j, struct kap_str *records, struct kap_error *err)
{
    KAP_TRY(open_file(j, journal_file_first(*records).time_ns, err));
    struct file *f = &j->files[j->n - 1], after = *f;
    size_t size = 0;
    while (size < records->n) {
        const struct journal_record r = journal_file_first(kap_strn(records->p + size, records->n - size));
        if (size && !has_room(j, &after, r.time_ns))
            break;
        count_record(j, &after, &r);
        size += JOURNAL_HEAD_BYTES + r.bytes.n;
    }
    const enum kap_status st = kap_numbered_append(j->folder, &j->fd, f->bytes, kap_strn(records->p, size), err);
    j->is_torn = j->fd < 0;
    KAP_TRY(st);
    *f = after;
    *records = kap_strn(records->p + size, records->n - size);
    drop_surplus(j);
    return KAP_OK;
}

/* With the files' lock held. */
static enum kap_status write_batch(struct kap_journal *j, struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    struct kap_str left = kap_buf_str(&j->writing);
    while (left.n && st == KAP_OK)
        st = write_some(j, &left, err);
    if (left.n)
        memmove(j->writing.p, left.p, left.n);
    j->writing.n = left.n;
    return st;
}

/* With the files' lock held. */
static void take_waiting(struct kap_journal *j)
{
    kap_lock(&j->lock);
    const struct kap_buf b = j->waiting;
    j->waiting = j->writing;
    j->writing = b;
    kap_unlock(&j->lock);
}

enum kap_status kap_journal_flush(struct kap_journal *j, struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    kap_lock(&j->files_lock);
    for (int i = 0; i < 2 && st == KAP_OK; i++) { /* first what the disk did not take the last time */
        if (j->writing.n == 0)
            take_waiting(j);
        st = write_batch(j, err);
    }
    kap_unlock(&j->files_lock);
    return st;
}

/* --- reading back --- */

struct listed {
    const struct kap_journal *journal;
    struct file file;
    int64_t from_ns;
    struct kap_buf bytes; /* while it is read */
    size_t unread;        /* records */
};

struct listing {
    struct listed *v;
    size_t n, cap;
};

/* Adds the files that have records from `from_ns` on, as they are now. */
static void list_files(struct kap_journal *j, int64_t from_ns, struct listing *l)
{
    (void)kap_journal_flush(j, NULL);
    kap_lock(&j->files_lock);
    for (size_t i = 0; i < j->n; i++) {
        if (is_empty(&j->files[i]) || j->files[i].newest_ns < from_ns)
            continue;
        KAP_GROW(l->v, l->cap, l->n + 1);
        l->v[l->n++] = (struct listed){ .journal = j, .file = j->files[i], .from_ns = from_ns };
    }
    kap_unlock(&j->files_lock);
}

/* A file that is gone since it was listed is empty. */
static struct kap_str read_listed(struct listed *f, uint64_t offset, uint64_t end)
{
    KAP_AUTO_FREE char *path = kap_numbered_path(f->journal->folder, names, f->file.number);
    kap_buf_reset(&f->bytes);
    if (offset >= end || !journal_file_read(path, offset, end - offset, &f->bytes))
        return KAP_STR("");
    return kap_buf_str(&f->bytes);
}

struct unread {
    struct unread_record {
        struct journal_record r;
        struct listed *file;
    } * v;
    size_t n, cap;
};

static void load_records(struct listed *f, struct unread *all)
{
    struct journal_record r;
    const struct kap_str bytes = read_listed(f, 0, f->file.bytes);
    for (size_t at = 0; journal_file_next(bytes, &at, &r);) {
        if (r.time_ns < f->from_ns)
            continue;
        KAP_GROW(all->v, all->cap, all->n + 1);
        all->v[all->n++] = (struct unread_record){ r, f };
        f->unread++;
    }
}

static bool give_last(struct unread *all, kap_journal_fn fn, void *ctx)
{
    const struct unread_record *last = &all->v[--all->n];
    const bool more = fn(ctx, last->r.time_ns, last->r.bytes);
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
    struct unread records = { 0 };
    bool more = true;
    list_files(j, from_ns, &files);
    for (size_t i = files.n; more && i-- > 0;) {
        load_records(&files.v[i], &records);
        while (more && records.n)
            more = give_last(&records, fn, ctx);
    }
    kap_free(records.v);
    listing_done(&files);
}

static int by_number(const struct file *a, const struct file *b)
{
    return (a->number > b->number) - (a->number < b->number);
}

static int by_newest(const void *a, const void *b)
{
    const struct file *x = &((const struct listed *)a)->file, *y = &((const struct listed *)b)->file;
    return x->newest_ns != y->newest_ns ? (x->newest_ns > y->newest_ns ? 1 : -1) : by_number(x, y);
}

/* Records of equal times stay in the order in which they were added. */
static int by_time(const void *a, const void *b)
{
    const struct unread_record *x = a, *y = b;
    if (x->r.time_ns != y->r.time_ns)
        return x->r.time_ns > y->r.time_ns ? 1 : -1;
    if (x->file != y->file)
        return by_number(&x->file->file, &y->file->file);
    return (x->r.bytes.p > y->r.bytes.p) - (x->r.bytes.p < y->r.bytes.p);
}

/* A file is read when its newest record is due, so only files whose times overlap are in memory together. */
void kap_journal_read_newest(struct kap_journal *const *journals, size_t n, int64_t from_ns, kap_journal_fn fn,
                             void *ctx)
{
    struct listing files = { 0 };
    struct unread records = { 0 };
    for (size_t i = 0; i < n; i++)
        list_files(journals[i], KAP_MAX(from_ns, age_limit(journals[i])), &files);
    if (files.n)
        qsort(files.v, files.n, sizeof *files.v, by_newest);
    bool more = true;
    for (size_t left = files.n; more && (left || records.n);) {
        if (left && (records.n == 0 || files.v[left - 1].file.newest_ns >= records.v[records.n - 1].r.time_ns)) {
            load_records(&files.v[--left], &records);
            if (records.n)
                qsort(records.v, records.n, sizeof *records.v, by_time);
        } else {
            more = give_last(&records, fn, ctx);
        }
    }
    kap_free(records.v);
    listing_done(&files);
}

struct kap_journal_position kap_journal_end(struct kap_journal *j)
{
    kap_lock(&j->files_lock);
    const struct kap_journal_position end = { j->n ? j->files[j->n - 1].number : 0,
                                              j->n ? j->files[j->n - 1].bytes : 0 };
    kap_unlock(&j->files_lock);
    return end;
}

/* Reads from mark to mark. Members ask for a few recent records many times a second, which must not cost the whole file. */
static bool read_from(struct listed *f, uint64_t *offset, int64_t to_ns, kap_journal_fn fn, void *ctx)
{
    bool more = true;
    for (size_t i = 0; more && i <= f->file.nmarks; i++) {
        const struct mark end = i < f->file.nmarks ? f->file.marks[i] : (struct mark){ f->file.bytes, INT64_MAX };
        const struct kap_str bytes = end.newest_ns < f->from_ns ? KAP_STR("") : read_listed(f, *offset, end.offset);
        struct journal_record r;
        size_t at = 0;
        while (more && journal_file_next(bytes, &at, &r))
            more = r.time_ns < f->from_ns || r.time_ns > to_ns || fn(ctx, r.time_ns, r.bytes);
        *offset = more ? KAP_MAX(*offset, end.offset) : *offset + at;
    }
    kap_buf_done(&f->bytes);
    return more;
}

bool kap_journal_read_after(struct kap_journal *j, struct kap_journal_position *position, int64_t from_ns,
                            int64_t to_ns, kap_journal_fn fn, void *ctx)
{
    struct listing files = { 0 };
    bool more = true;
    list_files(j, from_ns, &files);
    for (size_t i = 0; more && i < files.n; i++) {
        struct listed *f = &files.v[i];
        if (f->file.number < position->file || f->file.oldest_ns > to_ns)
            continue;
        if (f->file.number != position->file)
            *position = (struct kap_journal_position){ f->file.number, 0 };
        more = read_from(f, &position->offset, to_ns, fn, ctx);
    }
    listing_done(&files);
    return more;
}

/* With the files' lock held. INT64_MAX: there is no record from `from_ns` on. */
static int64_t oldest_time(const struct kap_journal *j, int64_t from_ns)
{
    int64_t oldest_ns = INT64_MAX;
    for (size_t i = 0; i < j->n; i++)
        if (!is_empty(&j->files[i]) && j->files[i].newest_ns >= from_ns)
            oldest_ns = KAP_MIN(oldest_ns, KAP_MAX(j->files[i].oldest_ns, from_ns));
    return oldest_ns;
}

int64_t kap_journal_oldest(struct kap_journal *j)
{
    kap_lock(&j->files_lock);
    const int64_t oldest_ns = oldest_time(j, age_limit(j));
    kap_unlock(&j->files_lock);
    return oldest_ns == INT64_MAX ? 0 : oldest_ns;
}

int64_t kap_journal_horizon(struct kap_journal *j)
{
    const int64_t limit_ns = age_limit(j);
    kap_lock(&j->files_lock);
    const bool is_full = total_bytes(j) + j->most_bytes / FILES * 2 >= j->most_bytes;
    const int64_t oldest_ns = is_full ? oldest_time(j, limit_ns) : INT64_MAX;
    kap_unlock(&j->files_lock);
    return oldest_ns == INT64_MAX ? limit_ns : oldest_ns;
}

int64_t kap_journal_latest(struct kap_journal *j)
{
    kap_lock(&j->lock);
    const int64_t latest_ns = j->latest_ns;
    kap_unlock(&j->lock);
    return latest_ns;
}

/* --- life --- */

enum kap_status kap_journal_open(const struct kap_journal_options *opts, struct kap_journal **ret,
                                 struct kap_error *err)
{
    KAP_TRY(kap_make_folder(opts->folder, 0700, err));
    kap_make_private(opts->folder);
    size_t n;
    KAP_AUTO_FREE uint64_t *numbers = kap_numbered_list(opts->folder, &names, 1, &n);
    if (!numbers)
        return kap_fail(err, KAP_EIO, "%s: %s", opts->folder, strerror(errno));
    struct kap_journal *j = KAP_NEW(struct kap_journal);
    j->folder = kap_strdup(opts->folder);
    j->most_bytes = opts->most_bytes;
    j->file_bytes = KAP_MAX(opts->most_bytes / FILES, (uint64_t)LEAST_FILE);
    j->age_ns = opts->age_ns;
    j->clock = opts->clock;
    if (j->clock) {
        j->believed_ns = kap_clock_mono(j->clock);
        j->clock_offset_ns = kap_clock_wall(j->clock) - j->believed_ns;
    }
    j->fd = -1;
    kap_mutex_init(&j->files_lock, "storage/journal:files");
    kap_mutex_init(&j->lock, "storage/journal");
    for (size_t i = 0; i < n; i++)
        add_file(j, (unsigned)numbers[i]);
    for (size_t i = 0; i < j->n; i++) /* the last file may be empty */
        j->latest_ns = KAP_MAX(j->latest_ns, j->files[i].newest_ns);
    *ret = j;
    return KAP_OK;
}

void kap_journal_close(struct kap_journal *j)
{
    if (!j)
        return;
    (void)kap_journal_flush(j, NULL);
    kap_close(&j->fd);
    kap_mutex_destroy(&j->lock);
    kap_mutex_destroy(&j->files_lock);
    kap_buf_done(&j->waiting);
    kap_buf_done(&j->writing);
    kap_free(j->files);
    kap_free(j->folder);
    kap_free(j);
}
