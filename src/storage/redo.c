/* Implements the redo log (storage/redo.h), which alternates between two files. A turn is the period during which one
 * of them is written. Turns count from 1, so from turn 3 on a file may end with blocks of an earlier turn.
 *
 * Each write appends one block, which is a struct block followed by entries. All numbers have 8 bytes, and a text is
 * its length and its bytes:
 *
 *    ENTRY_STATEMENTS  count, the SQL text of each statement; the first entry of a turn
 *    ENTRY_OPERATION   number, count of steps; for each step: statement index, count of values;
 *                      for each value: kind, then the integer or the text
 *    ENTRY_CANCELLED   number of an earlier operation */
#include "storage/redo.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "storage/damage.h"
#include "storage/sync.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

/* The margin that kap_redo_check_space() demands. */
#define PROBE_BYTES 65536

static const char magic[8] = { 'k', 'a', 'p', 'r', 'e', 'd', 'o', '1' };

/* The header of a block. */
struct block {
    char magic[8];
    /* The turn in which the block was written, the size of its entries, and their checksum. */
    uint64_t turn, n, hash;
};

/* The kind of an entry, which is its first number. */
enum entry { ENTRY_STATEMENTS = 1, ENTRY_OPERATION, ENTRY_CANCELLED };

struct kap_redo {
    char *paths[2];
    int fds[2];
    const char *const *statements;
    size_t nstatements;
    uint64_t turn; /* The current turn. Its lowest bit selects the file. */
    size_t at;     /* File offset of the next block. */
    bool has_unsynced;
    struct kap_buf out; /* The block that is being filled, with space for its header. */
};

/* Returns the path of file 0 or 1. The caller frees it. */
static char *make_file_path(const char *path, int i)
{
    return kap_asprintf("%s%d", path, i);
}

static void put_text(struct kap_buf *b, struct kap_str s)
{
    kap_add_le64(b, s.n);
    kap_buf_add(b, s);
}

/* --- Writing --- */

/* Starts a block in `out`, unless one is started. The first block of a turn begins with the SQL of the statements. */
static void begin_block(struct kap_redo *r)
{
    const struct block empty = { .n = 0 };
    if (r->out.n > 0)
        return;
    kap_buf_addn(&r->out, &empty, sizeof empty);
    if (r->at > 0)
        return;
    kap_add_le64(&r->out, ENTRY_STATEMENTS);
    kap_add_le64(&r->out, r->nstatements);
    for (size_t i = 0; i < r->nstatements; i++)
        put_text(&r->out, kap_str(r->statements[i]));
}

/* Returns an upper bound of the size of an operation's entry. */
static size_t measure_operation(const struct kap_db_step *steps, size_t n)
{
    size_t words = 3 + 2 * n, bytes = 0;
    for (size_t i = 0; i < n; i++) {
        words += 2 * steps[i].n;
        for (size_t k = 0; k < steps[i].n; k++)
            bytes += steps[i].values[k].s.n;
    }
    return words * sizeof(uint64_t) + bytes;
}

static char *store_u64(char *to, uint64_t u)
{
    return (char *)memcpy(to, &u, sizeof u) + sizeof u;
}

void kap_redo_add(struct kap_redo *r, uint64_t number, const struct kap_db_step *steps, size_t n)
{
    begin_block(r);
    char *to = kap_buf_reserve(&r->out, measure_operation(steps, n));
    to = store_u64(store_u64(store_u64(to, ENTRY_OPERATION), number), n);
    for (size_t i = 0; i < n; i++) {
        to = store_u64(store_u64(to, steps[i].statement), steps[i].n);
        for (size_t k = 0; k < steps[i].n; k++) {
            const struct kap_db_value *v = &steps[i].values[k];
            to = store_u64(to, v->kind);
            to = store_u64(to, v->kind == KAP_DB_INT ? (uint64_t)v->i : v->s.n);
            if (v->kind != KAP_DB_INT && v->s.n)
                to = (char *)memcpy(to, v->s.p, v->s.n) + v->s.n;
        }
    }
    r->out.n = (size_t)(to - r->out.p);
}

void kap_redo_cancel(struct kap_redo *r, uint64_t number)
{
    begin_block(r);
    kap_add_le64(&r->out, ENTRY_CANCELLED);
    kap_add_le64(&r->out, number);
}

static uint64_t compute_checksum(uint64_t turn, const char *bytes, size_t n)
{
    return XXH3_64bits_withSeed(bytes, n, turn);
}

enum kap_status kap_redo_check_space(const struct kap_redo *r, size_t bytes, struct kap_error *err)
{
    const int file = r->turn & 1;
    struct stat st;
    int error = fstat(r->fds[file], &st) == 0 ? 0 : errno;
    if (error == 0) {
        error = posix_fallocate(r->fds[file], (off_t)r->at, (off_t)(bytes + PROBE_BYTES));
        /* Restore the size, as zeros at the end would be taken for damage. */
        if (ftruncate(r->fds[file], st.st_size) != 0)
            error = errno;
    }
    return error ? kap_fail(err, KAP_EIO, "%s: cannot write: %s", r->paths[file], strerror(error)) : KAP_OK;
}

enum kap_status kap_redo_write(struct kap_redo *r, struct kap_error *err)
{
    const size_t n = r->out.n;
    if (n == 0)
        return KAP_OK;
    struct block head = { .turn = r->turn, .n = n - sizeof head };
    memcpy(head.magic, magic, sizeof magic);
    head.hash = compute_checksum(r->turn, r->out.p + sizeof head, head.n);
    memcpy(r->out.p, &head, sizeof head);
    const int file = r->turn & 1;
    const ssize_t written = pwrite(r->fds[file], r->out.p, n, (off_t)r->at);
    const int error = written < 0 ? errno : ENOSPC;
    kap_buf_reset(&r->out);
    if (written != (ssize_t)n) /* The offset stays, so the next block overwrites a partial one. */
        return kap_fail(err, KAP_EIO, "%s: cannot write: %s", r->paths[file], strerror(error));
    r->at += n;
    r->has_unsynced = true;
    return KAP_OK;
}

bool kap_redo_sync(struct kap_redo *r)
{
    r->has_unsynced = r->has_unsynced && !kap_sync_log_file(r->fds[r->turn & 1], r->paths[r->turn & 1], NULL);
    return !r->has_unsynced;
}

size_t kap_redo_bytes(const struct kap_redo *r)
{
    return r->at;
}

void kap_redo_switch_file(struct kap_redo *r)
{
    (void)kap_redo_sync(r);
    r->turn++;
    r->at = 0;
    /* A burst leaves folios of up to 2 MiB in the page cache, and each small write would mark a whole one as dirty. */
    (void)posix_fadvise(r->fds[r->turn & 1], 0, 0, POSIX_FADV_DONTNEED);
    kap_buf_done(&r->out); /* Free the buffer, which a burst may have made large. */
}

/* --- Opening and closing --- */

/* Writes an empty block at the start of both files, so that a reader can tell when damage has emptied one of them. File
 * 1 is written first and emptied last, so a crash never leaves content only in file 0. On a full disk the files stay
 * empty. */
static void write_empty_blocks(const struct kap_redo *r)
{
    for (int i = 1; i >= 0; i--) {
        struct block head = { .turn = (uint64_t)i, .hash = compute_checksum((uint64_t)i, "", 0) };
        memcpy(head.magic, magic, sizeof magic);
        if (pwrite(r->fds[i], &head, sizeof head, 0) != (ssize_t)sizeof head ||
            !kap_sync_log_file(r->fds[i], r->paths[i], NULL))
            return;
    }
}

enum kap_status kap_redo_open(const char *path, const char *const *statements, size_t nstatements,
                              struct kap_redo **ret, struct kap_error *err)
{
    struct kap_redo *r = KAP_NEW(struct kap_redo);
    *r = (struct kap_redo){ .fds = { -1, -1 }, .statements = statements, .nstatements = nstatements, .turn = 1 };
    for (int i = 0; i < 2; i++)
        r->paths[i] = make_file_path(path, i);
    for (int i = 0; i < 2; i++) {
        struct stat st;
        r->fds[i] = open(r->paths[i], O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        if (r->fds[i] >= 0 && fstat(r->fds[i], &st) == 0 &&
            (st.st_size == 0 || (ftruncate(r->fds[i], 0) == 0 && fsync(r->fds[i]) == 0)))
            continue;
        const enum kap_status status = kap_fail(err, KAP_EIO, "%s: %s", r->paths[i], strerror(errno));
        kap_redo_close(r, false);
        return status;
    }
    write_empty_blocks(r);
    *ret = r;
    return KAP_OK;
}

void kap_redo_close(struct kap_redo *r, bool is_done)
{
    if (!r)
        return;
    (void)kap_redo_sync(r);
    for (int i = 0; i < 2; i++) {
        if (r->fds[i] >= 0)
            close(r->fds[i]);
        if (is_done)
            unlink(r->paths[i]);
        kap_free(r->paths[i]);
    }
    kap_buf_done(&r->out);
    kap_free(r);
}

/* --- Reading --- */

/* One of the two files, loaded for a replay. */
struct file {
    /* The entries of the intact blocks of the latest turn, or NULL if the file does not exist. */
    char *bytes;
    /* Length of those entries. */
    size_t n;
    /* The latest turn in the file. */
    uint64_t turn;
    bool is_empty, is_damaged;
};

/* Reads the block header at offset `at`. Returns whether the block is complete and has the right checksum. */
static bool read_block(struct kap_str all, size_t at, struct block *ret)
{
    if (all.n - at < sizeof *ret)
        return false;
    memcpy(ret, all.p + at, sizeof *ret);
    return memcmp(ret->magic, magic, sizeof magic) == 0 && ret->n <= all.n - at - sizeof *ret &&
           ret->hash == compute_checksum(ret->turn, all.p + at + sizeof *ret, ret->n);
}

/* Advances *at to the first intact block at or after it. Returns false if there is none. */
static bool find_block(struct kap_str all, size_t *at, struct block *ret)
{
    while (!read_block(all, *at, ret)) {
        const char *next = *at < all.n ? memmem(all.p + *at + 1, all.n - *at - 1, magic, sizeof magic) : NULL;
        if (!next)
            return false;
        *at = (size_t)(next - all.p);
    }
    return true;
}

/* Returns the latest turn of a file, which is that of its first block. If that block is damaged, the next intact one is
 * used. The damaged header is believed only if it names the file's next turn after that block's. */
static uint64_t find_latest_turn(struct kap_str all)
{
    struct block first = { .turn = 0 }, good;
    size_t at = 0;
    if (all.n >= sizeof first && memcmp(all.p, magic, sizeof magic) == 0)
        memcpy(&first, all.p, sizeof first);
    if (!find_block(all, &at, &good))
        return first.turn;
    return first.turn == good.turn + 2 ? first.turn : good.turn;
}

/* Returns whether the bytes from `at` on, which follow the last intact block, show damage. They do not if they are left
 * from an earlier turn, or from a write that a crash or a full disk has interrupted. Such a write ends at a page
 * boundary, unless it overwrites an earlier turn. */
static bool is_damaged_end(struct kap_str all, size_t at, uint64_t turn)
{
    struct block head;
    size_t zeros = 0;
    while (at + zeros < all.n && all.p[at + zeros] == 0)
        zeros++;
    if (at == all.n || at + zeros == all.n)
        return zeros > 0 && (at == 0 || turn <= 2);
    const bool has_head = all.n - at >= sizeof head && memcmp(all.p + at, magic, sizeof magic) == 0;
    if (!has_head)
        return at == 0 || (turn <= 2 && !kap_may_be_interrupted(all.n));
    memcpy(&head, all.p + at, sizeof head);
    if (head.n > all.n - at - sizeof head)
        return !kap_may_be_interrupted(all.n);
    return turn <= 2 || (head.turn == turn && at + sizeof head + head.n == all.n);
}

/* Moves the entries of the intact blocks of the latest turn to the start of `f->bytes`, and records whether the file is
 * damaged. */
static void keep_good_blocks(struct file *f, size_t size)
{
    const struct kap_str all = kap_strn(f->bytes, size);
    struct block head;
    size_t end = 0;
    f->turn = find_latest_turn(all);
    for (size_t at = 0; find_block(all, &at, &head) && head.turn == f->turn; at = end) {
        f->is_damaged |= at != end;
        end = at + sizeof head + head.n;
        memmove(f->bytes + f->n, f->bytes + at + sizeof head, head.n);
        f->n += head.n;
    }
    f->is_damaged |= is_damaged_end(all, end, f->turn);
    f->is_empty = size == 0;
}

static enum kap_status read_file(const char *path, struct file *f, struct kap_error *err)
{
    struct stat st;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? KAP_OK : kap_fail(err, KAP_EIO, "%s: %s", path, strerror(errno));
    size_t size = fstat(fd, &st) == 0 ? (size_t)st.st_size : 0, got = 0;
    f->bytes = kap_alloc(size + 1);
    for (ssize_t n; got < size && (n = read(fd, f->bytes + got, size - got)) > 0;)
        got += (size_t)n;
    close(fd);
    if (got < size)
        return kap_fail(err, KAP_EIO, "%s: cannot be read", path);
    keep_good_blocks(f, size);
    return KAP_OK;
}

/* The numbers of cancelled operations. */
struct cancelled_list {
    uint64_t *v;
    size_t n, cap;
};

static int compare_numbers(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

/* The state of a replay. */
struct reader {
    /* NULL during the first pass, which only collects the cancelled operations. */
    kap_redo_fn fn;
    void *ctx;
    struct cancelled_list cancelled;
    /* The SQL that the statement indices of the current file refer to. */
    struct kap_str *statements;
    size_t nstatements;
};

static size_t get_count(struct kap_reader *in)
{
    const uint64_t n = kap_get_le64(in, "count");
    return KAP_MIN(n, in->in.n); /* Each item takes at least one byte. */
}

static void read_statements(struct reader *r, struct kap_reader *in)
{
    kap_free(r->statements);
    r->nstatements = get_count(in);
    r->statements = KAP_ARRAY(struct kap_str, r->nstatements + 1);
    for (size_t i = 0; i < r->nstatements; i++)
        r->statements[i] = kap_get_raw(in, kap_get_le64(in, "length"), "statement");
}

/* Reads an operation, and passes its steps to the callback unless it was cancelled. */
static enum kap_status read_operation(struct reader *r, struct kap_reader *in, struct kap_error *err)
{
    const uint64_t number = kap_get_le64(in, "number");
    const bool is_wanted = r->fn && !(r->cancelled.n &&
                                      bsearch(&number, r->cancelled.v, r->cancelled.n, sizeof number, compare_numbers));
    enum kap_status status = KAP_OK;
    for (size_t steps = get_count(in); steps > 0 && status == KAP_OK; steps--) {
        const uint64_t statement = kap_get_le64(in, "statement");
        const size_t n = get_count(in);
        KAP_AUTO_FREE struct kap_db_value *values = KAP_ARRAY(struct kap_db_value, n + 1);
        for (size_t i = 0; i < n; i++) {
            const uint64_t kind = kap_get_le64(in, "kind"), number_or_size = kap_get_le64(in, "value");
            values[i].kind = kind;
            if (kind == KAP_DB_INT)
                values[i].i = (int64_t)number_or_size;
            else
                values[i].s = kap_get_raw(in, number_or_size, "value");
        }
        if (is_wanted && statement < r->nstatements)
            status = r->fn(r->ctx, r->statements[statement], values, n, err);
    }
    return status;
}

static enum kap_status read_entries(struct reader *r, const struct file *f, struct kap_error *err)
{
    for (struct kap_reader in = { .in = kap_strn(f->bytes, f->n) }; in.in.n;) {
        const uint64_t kind = kap_get_le64(&in, "kind");
        if (kind == ENTRY_STATEMENTS) {
            read_statements(r, &in);
        } else if (kind == ENTRY_OPERATION) {
            KAP_TRY(read_operation(r, &in, err));
        } else if (kind == ENTRY_CANCELLED) {
            const uint64_t number = kap_get_le64(&in, "number");
            if (r->fn)
                continue;
            KAP_GROW(r->cancelled.v, r->cancelled.cap, r->cancelled.n + 1);
            r->cancelled.v[r->cancelled.n++] = number;
        } else {
            return kap_fail(err, KAP_EIO, "the redo log has an entry of kind %llu", (unsigned long long)kind);
        }
    }
    return KAP_OK;
}

/* Reads both files twice, the older turn first. The first pass collects the cancelled operations, and the second passes
 * the others to `fn`. */
static enum kap_status replay(struct file *files, struct reader *r, kap_redo_fn fn, struct kap_error *err)
{
    const int first = files[1].turn < files[0].turn;
    KAP_TRY(read_entries(r, &files[first], err));
    KAP_TRY(read_entries(r, &files[!first], err));
    if (r->cancelled.n)
        qsort(r->cancelled.v, r->cancelled.n, sizeof *r->cancelled.v, compare_numbers);
    r->fn = fn;
    KAP_TRY(read_entries(r, &files[first], err));
    return read_entries(r, &files[!first], err);
}

/* Returns the size of the blocks of a file's latest turn, judging by their headers. Blocks of earlier turns may follow
 * them, and are not counted. */
static size_t measure_latest_turn(int fd)
{
    struct stat st;
    struct block head;
    uint64_t turn = 0;
    size_t at = 0, size = fstat(fd, &st) == 0 ? (size_t)st.st_size : 0;
    while (size - at >= sizeof head && pread(fd, &head, sizeof head, (off_t)at) == (ssize_t)sizeof head) {
        if (memcmp(head.magic, magic, sizeof magic) != 0 || (at > 0 && head.turn != turn) ||
            head.n > size - at - sizeof head)
            break;
        turn = head.turn;
        at += sizeof head + head.n;
    }
    return at;
}

size_t kap_redo_leftover_bytes(const char *path)
{
    size_t bytes = 0;
    for (int i = 0; i < 2; i++) {
        KAP_AUTO_FREE char *name = make_file_path(path, i);
        const int fd = open(name, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            continue;
        bytes += measure_latest_turn(fd);
        close(fd);
    }
    return bytes;
}

/* Reports each file that is damaged, or that is empty although the other file shows that it had content. */
static void report_damage(const char *path, const struct file files[2])
{
    const bool was_emptied[2] = { files[0].is_empty && files[1].turn > 1,
                                  files[1].is_empty && files[0].bytes && !files[0].is_empty };
    for (int i = 0; i < 2; i++) {
        KAP_AUTO_FREE char *name = make_file_path(path, i);
        if (files[i].is_damaged || was_emptied[i])
            kap_damage_copy(name,
                            "changes of alerts in the last seconds before the crash may be lost, so notifications "
                            "may be missing or repeated. A member of a cluster takes them from the others");
    }
}

enum kap_status kap_redo_replay(const char *path, const char *const *statements, size_t nstatements, kap_redo_fn fn,
                                void *ctx, struct kap_error *err)
{
    struct file files[2] = { { 0 }, { 0 } };
    struct reader r = { .ctx = ctx,
                        .statements = KAP_ARRAY(struct kap_str, nstatements + 1),
                        .nstatements = nstatements };
    for (size_t i = 0; i < nstatements; i++)
        r.statements[i] = kap_str(statements[i]);
    enum kap_status status = KAP_OK;
    for (int i = 0; i < 2 && status == KAP_OK; i++) {
        KAP_AUTO_FREE char *name = make_file_path(path, i);
        status = read_file(name, &files[i], err);
    }
    if (status == KAP_OK) {
        report_damage(path, files);
        status = replay(files, &r, fn, err);
    }
    kap_free(files[0].bytes);
    kap_free(files[1].bytes);
    kap_free(r.cancelled.v);
    kap_free(r.statements);
    return status;
}
