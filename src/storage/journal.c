#include "storage/journal.h"

#include "base/files.h"
#include "base/lock.h"
#include "base/mem.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORM "kapacitor journal 1\n"
enum {
    FORM_BYTES = sizeof FORM - 1,
    HEAD_BYTES = 16, /* of a record: length, hash, time */
    FILES = 16,      /* that share the size limit */
    LEAST_FILE = 64 << 10,
    WAITING_MAX = 8 << 20, /* bytes that are not written yet */
    RECORD_MAX = 1 << 20,
    NUMBER_DIGITS = 8,
};

struct file {
    unsigned number;
    uint64_t bytes;
    int64_t first_ns, last_ns;
};

struct batch {
    struct kap_buf records;
    int64_t first_ns, last_ns;
};

struct kap_journal {
    char *folder;
    uint64_t most_bytes, file_bytes;
    int64_t age_ns;
    kap_mutex files_lock; /* of the files and what is being written; taken before the other */
    struct file *files;   /* the oldest first; the last one is written to */
    size_t n, cap;
    unsigned last_number; /* of all files in the folder, also of those that are not read */
    int fd;
    bool is_torn;         /* the last file may end in half a record: nothing may follow it */
    struct batch writing; /* stays until the disk has taken it */
    kap_mutex lock;       /* protects what waits to be written: adding to it does not wait for a disk */
    struct batch waiting;
    int64_t latest_ns; /* times never go back here, whatever clocks do */
};

struct head {
    uint32_t n, hash;
    int64_t time_ns;
};
_Static_assert(sizeof(struct head) == HEAD_BYTES, "it is written as it stands in memory");

static char *path_of(const struct kap_journal *j, unsigned number)
{
    return kap_asprintf("%s/%08u.journal", j->folder, number);
}

static uint32_t hash_of(int64_t time_ns, struct kap_str record)
{
    return (uint32_t)(kap_str_hash(record) ^ (uint64_t)time_ns);
}

/* --- reading files --- */

/* Calls fn for each good record, in order; returns where the last one ends. */
static size_t walk(struct kap_str bytes, void (*fn)(void *ctx, size_t at, const struct head *h), void *ctx)
{
    size_t at = FORM_BYTES;
    if (bytes.n < FORM_BYTES || memcmp(bytes.p, FORM, FORM_BYTES) != 0)
        return 0;
    while (bytes.n - at >= HEAD_BYTES) {
        struct head h;
        memcpy(&h, bytes.p + at, sizeof h);
        if (h.n > RECORD_MAX || h.n > bytes.n - at - HEAD_BYTES ||
            h.hash != hash_of(h.time_ns, kap_strn(bytes.p + at + HEAD_BYTES, h.n)))
            break;
        if (fn)
            fn(ctx, at, &h);
        at += HEAD_BYTES + h.n;
    }
    return at;
}

/* The first `most` bytes; false: it cannot be read. */
static bool read_file(const char *path, uint64_t most, struct kap_buf *ret)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    char *to = fd < 0 ? NULL : kap_buf_reserve(ret, (size_t)most);
    ssize_t n = 0;
    while (to && ret->n < most && (n = read(fd, to + ret->n, (size_t)most - ret->n)) > 0)
        ret->n += (size_t)n;
    if (fd >= 0)
        close(fd);
    return to && n >= 0;
}

static void note_times(void *ctx, size_t at, const struct head *h)
{
    struct file *f = ctx;
    f->first_ns = f->first_ns ? f->first_ns : h->time_ns;
    f->last_ns = h->time_ns;
}

static int by_number(const void *a, const void *b)
{
    const unsigned x = ((const struct file *)a)->number, y = ((const struct file *)b)->number;
    return (x > y) - (x < y);
}

/* Has not even the whole first line: the disk was full, or the server was killed, when the file began. */
static bool is_unfinished(struct kap_str bytes)
{
    return bytes.n < FORM_BYTES && memcmp(FORM, bytes.n ? bytes.p : "", bytes.n) == 0;
}

static void add_file(struct kap_journal *j, const char *name)
{
    struct stat st;
    char *end;
    struct file f = { .number = (unsigned)strtoul(name, &end, 10) };
    if (end != name + NUMBER_DIGITS || strcmp(end, ".journal") != 0)
        return;
    j->last_number = KAP_MAX(j->last_number, f.number);
    KAP_AUTO_FREE char *path = path_of(j, f.number);
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    if (stat(path, &st) != 0 || !read_file(path, (uint64_t)st.st_size, &bytes))
        return;
    f.bytes = walk(kap_buf_str(&bytes), note_times, &f);
    kap_make_private(path);
    if (is_unfinished(kap_buf_str(&bytes)))
        (void)unlink(path);
    if (f.bytes == 0)
        return; /* of another form: it stays as it is */
    if (f.bytes < (uint64_t)st.st_size && truncate(path, (off_t)f.bytes) != 0)
        return;
    KAP_GROW(j->files, j->cap, j->n + 1);
    j->files[j->n++] = f;
}

/* --- writing --- */

static enum kap_status begin_file(struct kap_journal *j, struct kap_error *err)
{
    const unsigned number = j->last_number + 1;
    KAP_AUTO_FREE char *path = path_of(j, number);
    if (j->fd >= 0)
        close(j->fd);
    j->fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (j->fd < 0)
        return kap_fail(err, KAP_EIO, "%s: %s", path, strerror(errno));
    const ssize_t written = write(j->fd, FORM, FORM_BYTES);
    if (written != FORM_BYTES) {
        (void)kap_fail(err, KAP_EIO, "%s: %s", path, strerror(written < 0 ? errno : ENOSPC));
        close(j->fd);
        j->fd = -1;
        (void)unlink(path);
        return KAP_EIO;
    }
    j->last_number = number;
    j->is_torn = false;
    KAP_GROW(j->files, j->cap, j->n + 1);
    j->files[j->n++] = (struct file){ .number = number, .bytes = FORM_BYTES };
    return KAP_OK;
}

/* After a start the last file is gone on with, as long as it has room. */
static enum kap_status open_file(struct kap_journal *j, struct kap_error *err)
{
    if (j->n == 0 || j->is_torn || j->files[j->n - 1].bytes > j->file_bytes)
        return begin_file(j, err);
    if (j->fd >= 0)
        return KAP_OK;
    KAP_AUTO_FREE char *path = path_of(j, j->files[j->n - 1].number);
    j->fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    return j->fd >= 0 ? KAP_OK : begin_file(j, err);
}

/* All but the one that is written to may go. */
static void drop_old(struct kap_journal *j, int64_t now_ns)
{
    uint64_t bytes = 0;
    size_t gone = 0;
    for (size_t i = 0; i < j->n; i++)
        bytes += j->files[i].bytes;
    while (gone + 1 < j->n && (bytes > j->most_bytes || (j->age_ns && j->files[gone].last_ns < now_ns - j->age_ns))) {
        KAP_AUTO_FREE char *path = path_of(j, j->files[gone].number);
        (void)unlink(path);
        bytes -= j->files[gone++].bytes;
    }
    memmove(j->files, j->files + gone, (j->n -= gone) * sizeof *j->files);
}

int64_t kap_journal_add(struct kap_journal *j, int64_t time_ns, struct kap_str record)
{
    if (j->most_bytes == 0 || record.n > RECORD_MAX)
        return time_ns;
    kap_lock(&j->lock);
    time_ns = j->latest_ns = KAP_MAX(time_ns, j->latest_ns);
    const struct head h = { (uint32_t)record.n, hash_of(time_ns, record), time_ns };
    struct batch *b = &j->waiting;
    if (b->records.n < WAITING_MAX) {
        if (b->records.n == 0)
            b->first_ns = time_ns;
        b->last_ns = time_ns;
        kap_buf_addn(&b->records, &h, sizeof h);
        kap_buf_add(&b->records, record);
    }
    kap_unlock(&j->lock);
    return time_ns;
}

/* With the files' lock held. */
static enum kap_status write_batch(struct kap_journal *j, const struct batch *b, struct kap_error *err)
{
    KAP_TRY(open_file(j, err));
    struct file *f = &j->files[j->n - 1];
    size_t done = 0;
    while (done < b->records.n) {
        const ssize_t n = write(j->fd, b->records.p + done, b->records.n - done);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0) { /* half a record would hide what comes after it */
            const int why = n < 0 ? errno : ENOSPC;
            j->is_torn = ftruncate(j->fd, (off_t)f->bytes) != 0;
            return kap_fail(err, KAP_EIO, "%s: %s", j->folder, strerror(why));
        }
        done += (size_t)n;
    }
    f->bytes += done;
    f->first_ns = f->first_ns ? f->first_ns : b->first_ns;
    f->last_ns = b->last_ns;
    drop_old(j, f->last_ns);
    return KAP_OK;
}

/* With the files' lock held. */
static void take_waiting(struct kap_journal *j)
{
    kap_lock(&j->lock);
    const struct batch b = j->waiting;
    j->waiting = j->writing;
    j->writing = b;
    kap_unlock(&j->lock);
}

enum kap_status kap_journal_flush(struct kap_journal *j, struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    kap_lock(&j->files_lock);
    for (int i = 0; i < 2 && st == KAP_OK; i++) { /* first what the disk did not take the last time */
        if (j->writing.records.n == 0)
            take_waiting(j);
        if (j->writing.records.n)
            st = write_batch(j, &j->writing, err);
        if (st == KAP_OK)
            kap_buf_reset(&j->writing.records);
    }
    kap_unlock(&j->files_lock);
    return st;
}

/* --- reading back --- */

struct places {
    size_t *v;
    size_t n, cap;
};

static void note_place(void *ctx, size_t at, const struct head *h)
{
    struct places *p = ctx;
    KAP_GROW(p->v, p->cap, p->n + 1);
    p->v[p->n++] = at;
}

void kap_journal_read(struct kap_journal *j, int64_t from_ns,
                      bool (*fn)(void *ctx, int64_t time_ns, struct kap_str record), void *ctx)
{
    (void)kap_journal_flush(j, NULL);
    kap_lock(&j->files_lock);
    size_t n = j->n;
    KAP_AUTO_FREE struct file *files = KAP_ARRAY(struct file, n + 1);
    if (n)
        memcpy(files, j->files, n * sizeof *files);
    kap_unlock(&j->files_lock);
    struct places places = { 0 };
    bool more = true;
    while (more && n-- > 0 && (files[n].last_ns >= from_ns || files[n].last_ns == 0)) {
        KAP_AUTO_FREE char *path = path_of(j, files[n].number);
        KAP_AUTO_BUF struct kap_buf bytes = { 0 };
        places.n = 0;
        if (read_file(path, files[n].bytes, &bytes)) /* else it is gone since */
            (void)walk(kap_buf_str(&bytes), note_place, &places);
        for (size_t i = places.n; more && i-- > 0;) {
            struct head h;
            memcpy(&h, bytes.p + places.v[i], sizeof h);
            more = h.time_ns >= from_ns && fn(ctx, h.time_ns, kap_strn(bytes.p + places.v[i] + HEAD_BYTES, h.n));
        }
    }
    kap_free(places.v);
}

int64_t kap_journal_oldest(struct kap_journal *j)
{
    int64_t oldest = 0;
    kap_lock(&j->files_lock);
    for (size_t i = 0; i < j->n && !oldest; i++)
        oldest = j->files[i].first_ns;
    kap_unlock(&j->files_lock);
    return oldest;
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
    DIR *dir = opendir(opts->folder);
    if (!dir)
        return kap_fail(err, KAP_EIO, "%s: %s", opts->folder, strerror(errno));
    struct kap_journal *j = KAP_NEW(struct kap_journal);
    j->folder = kap_strdup(opts->folder);
    j->most_bytes = opts->most_bytes;
    j->file_bytes = KAP_MAX(opts->most_bytes / FILES, (uint64_t)LEAST_FILE);
    j->age_ns = opts->age_ns;
    j->fd = -1;
    kap_mutex_init(&j->files_lock, "storage/journal:files");
    kap_mutex_init(&j->lock, "storage/journal");
    for (const struct dirent *e; (e = readdir(dir));)
        add_file(j, e->d_name);
    closedir(dir);
    if (j->n)
        qsort(j->files, j->n, sizeof *j->files, by_number);
    for (size_t i = 0; i < j->n; i++) /* the last file may be empty */
        j->latest_ns = KAP_MAX(j->latest_ns, j->files[i].last_ns);
    *ret = j;
    return KAP_OK;
}

void kap_journal_close(struct kap_journal *j)
{
    if (!j)
        return;
    (void)kap_journal_flush(j, NULL);
    if (j->fd >= 0)
        close(j->fd);
    kap_mutex_destroy(&j->lock);
    kap_mutex_destroy(&j->files_lock);
    kap_buf_done(&j->waiting.records);
    kap_buf_done(&j->writing.records);
    kap_free(j->files);
    kap_free(j->folder);
    kap_free(j);
}
