/* Implements the checkpoint files, which hold the saved state of tasks. checkpoint.h describes their format. The state
 * is written first, after a gap that is left for the header, because the header has its size and checksum. */
#include "tasks/checkpoints/checkpoint.h"

#include "base/data/binary.h"
#include "base/system/files.h"
#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "base/encoding/snappy.h"
#include "storage/damage.h"
#include "base/version.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#define SUFFIX ".checkpoint"
/* The suffix of files that are being written, and of spare files. */
#define TEMPORARY ".writing"

/* An encoded ID that is longer than NAME_MAX_BYTES is cut to NAME_KEPT_BYTES, and gets a hash. */
enum { NAME_MAX_BYTES = 180, NAME_KEPT_BYTES = 120, HEADER_MAX_BYTES = 4096 };
enum { PLAIN_FORMAT = 1, SNAPPY_FORMAT = 2, ZSTD_FORMAT = 3, BLOCK_BYTES = 256 << 10 };
/* Higher levels take more time, and make states hardly any smaller. */
enum { COMPRESSION_LEVEL = 1 };
/* A smaller state is not compressed, because the disk writes whole pages anyway. */
enum { MIN_COMPRESSED_BYTES = 4 << 10 };

static enum kap_status fail_errno(struct kap_error *err, const char *what, const char *path)
{
    return kap_fail(err, KAP_EIO, "cannot %s %s: %s", what, path, strerror(errno));
}

/* Returns the path of a task's file with this suffix, which the caller frees. The ID is encoded and shortened, because
 * it may be ".." or longer than a file name. */
static char *make_path(const char *dir, struct kap_str task, const char *suffix)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_percent_encode(&name, task, "-_", 0);
    if (name.n > NAME_MAX_BYTES) {
        name.n = NAME_KEPT_BYTES;
        kap_buf_addf(&name, "~%016llx", (unsigned long long)kap_str_hash(task));
    }
    return kap_asprintf("%s/%.*s%s", dir, (int)name.n, name.p ? name.p : "", suffix);
}

enum kap_status kap_checkpoint_open(const char *dir, struct kap_error *err)
{
    KAP_TRY(kap_make_folder(dir, 0700, err));
    kap_make_private(dir);
    return KAP_OK;
}

/* --- Writing --- */

struct kap_checkpoint_writer {
    int fd;
    char *path;
    char *task;
    uint64_t fingerprint;
    /* Checksum of what is stored so far. */
    struct kap_hash *hash;
    /* Space reserved for the header, and size of what is stored after it so far. */
    size_t header_bytes, bytes;
    /* Size of the state so far. */
    size_t state_bytes;
    /* The part of the state that is not stored yet, and space for compressing it. */
    struct kap_buf block, compressed;
    ZSTD_CCtx *compressor; /* NULL until a block is compressed. */
    /* Previous size of a reused spare file, or 0. */
    size_t old_bytes;
};

/* Returns the checksum of a position, which has its own so that it can be checked without reading the state. */
static uint64_t hash_position(int64_t position_ns)
{
    return kap_str_hash(kap_strn((const char *)&position_ns, sizeof position_ns));
}

/* Appends the JSON of the header, without padding or newline. */
static void write_header(struct kap_buf *out, const struct kap_checkpoint_writer *w, int64_t bytes, int64_t state_bytes,
                         uint64_t sum, int64_t position_ns)
{
    char hex[17];
    struct kap_json j;
    kap_json_init(&j, out, false);
    kap_json_object(&j);
    kap_json_member_i64(&j, "format", state_bytes < MIN_COMPRESSED_BYTES ? PLAIN_FORMAT : ZSTD_FORMAT);
    kap_json_member_cstr(&j, "task", w->task);
    kap_json_key(&j, "graph");
    snprintf(hex, sizeof hex, "%016llx", (unsigned long long)w->fingerprint);
    kap_json_cstr(&j, hex);
    kap_json_member_cstr(&j, "version", KAP_VERSION);
    kap_json_member_i64(&j, "bytes", bytes);
    if (state_bytes >= MIN_COMPRESSED_BYTES)
        kap_json_member_i64(&j, "state_bytes", state_bytes);
    kap_json_key(&j, "sum");
    snprintf(hex, sizeof hex, "%016llx", (unsigned long long)sum);
    kap_json_cstr(&j, hex);
    kap_json_member_i64(&j, "position", position_ns);
    kap_json_key(&j, "position_sum");
    snprintf(hex, sizeof hex, "%016llx", (unsigned long long)hash_position(position_ns));
    kap_json_cstr(&j, hex);
    kap_json_object_end(&j);
}

/* Returns the length of the header line. Its numbers are known only at the end, so space is reserved for the largest
 * ones. */
static size_t measure_header(const struct kap_checkpoint_writer *w)
{
    KAP_AUTO_BUF struct kap_buf longest = { 0 };
    write_header(&longest, w, INT64_MAX, INT64_MAX, 0, INT64_MAX);
    return longest.n + 1;
}

static void writer_free(struct kap_checkpoint_writer *w)
{
    close(w->fd);
    (void)kap_hash_end(w->hash);
    kap_buf_done(&w->block);
    kap_buf_done(&w->compressed);
    if (w->compressor) /* An idle server has only small states, and need not load the library's code. */
        ZSTD_freeCCtx(w->compressor);
    kap_free(w->path);
    kap_free(w->task);
    kap_free(w);
}

/* Opens a usable spare file for the writer. Returns false if there is none. A file with a second hard link is not
 * overwritten, because it belongs to somebody's copy of the folder. */
static bool open_spare(struct kap_checkpoint_spares *spares, struct kap_checkpoint_writer *w)
{
    struct stat info;
    if (!spares || spares->nusable == 0)
        return false;
    KAP_AUTO_FREE char *path = spares->paths[--spares->nusable];
    spares->paths[spares->nusable] = spares->paths[--spares->n];
    w->fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (w->fd < 0 || fstat(w->fd, &info) != 0 || info.st_nlink != 1) {
        kap_close(&w->fd);
        unlink(path);
        return false;
    }
    w->path = KAP_STEAL(path);
    w->old_bytes = (size_t)info.st_size;
    return true;
}

void kap_checkpoint_remove_spares(struct kap_checkpoint_spares *spares)
{
    for (size_t i = 0; i < spares->n; i++) {
        unlink(spares->paths[i]);
        kap_free(spares->paths[i]);
    }
    spares->n = spares->nusable = 0;
}

static enum kap_status create_temporary(const char *dir, struct kap_str task, struct kap_checkpoint_writer *w,
                                        struct kap_error *err)
{
    static _Atomic unsigned writes; /* Gives concurrent writers for one task different file names. */
    char suffix[32];
    snprintf(suffix, sizeof suffix, ".%u" TEMPORARY, writes++);
    KAP_AUTO_FREE char *path = make_path(dir, task, suffix);
    w->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (w->fd < 0)
        return fail_errno(err, "create", path);
    w->path = KAP_STEAL(path);
    return KAP_OK;
}

enum kap_status kap_checkpoint_begin(const char *dir, struct kap_str task, uint64_t fingerprint,
                                     struct kap_checkpoint_spares *spares, struct kap_checkpoint_writer **ret,
                                     struct kap_error *err)
{
    KAP_AUTO_FREE struct kap_checkpoint_writer *w = KAP_NEW(struct kap_checkpoint_writer);
    if (!open_spare(spares, w))
        KAP_TRY(create_temporary(dir, task, w, err));
    w->fingerprint = fingerprint;
    w->task = kap_strndup(task.p, task.n);
    w->hash = kap_hash_new();
    w->header_bytes = measure_header(w);
    *ret = KAP_STEAL(w);
    return KAP_OK;
}

/* Replaces `compressed` by the compressed block, with its size before it. It fails only for lack of memory. */
static enum kap_status compress_block(struct kap_checkpoint_writer *w, struct kap_error *err)
{
    const size_t capacity = ZSTD_compressBound(w->block.n);
    if (!w->compressor)
        w->compressor = ZSTD_createCCtx();
    kap_buf_reset(&w->compressed);
    char *out = kap_buf_reserve(&w->compressed, sizeof(uint32_t) + capacity);
    const size_t n = w->compressor ? ZSTD_compressCCtx(w->compressor, out + sizeof(uint32_t), capacity, w->block.p,
                                                       w->block.n, COMPRESSION_LEVEL)
                                   : 0;
    if (n == 0 || ZSTD_isError(n))
        return kap_fail(err, KAP_EIO, "cannot compress %s: out of memory", w->path);
    const uint32_t size = htole32((uint32_t)n);
    memcpy(out, &size, sizeof size);
    w->compressed.n = sizeof size + n;
    return KAP_OK;
}

/* Appends the collected block to the file, and empties it. */
static enum kap_status store_block(struct kap_checkpoint_writer *w, struct kap_error *err)
{
    const size_t offset = w->header_bytes + w->bytes;
    struct kap_str stored = kap_buf_str(&w->block);
    if (w->state_bytes >= MIN_COMPRESSED_BYTES) {
        KAP_TRY(compress_block(w, err));
        stored = kap_buf_str(&w->compressed);
    }
    kap_hash_add(w->hash, stored);
    w->bytes += stored.n;
    kap_buf_reset(&w->block);
    return kap_write_at(w->fd, offset, stored) ? KAP_OK : fail_errno(err, "write", w->path);
}

enum kap_status kap_checkpoint_add(struct kap_checkpoint_writer *w, struct kap_str piece, struct kap_error *err)
{
    for (size_t at = 0, n; at < piece.n; at += n) {
        n = KAP_MIN(piece.n - at, BLOCK_BYTES - w->block.n);
        kap_buf_addn(&w->block, piece.p + at, n);
        w->state_bytes += n;
        if (w->block.n == BLOCK_BYTES)
            KAP_TRY(store_block(w, err));
    }
    return KAP_OK;
}

void kap_checkpoint_drop(struct kap_checkpoint_writer *w)
{
    if (!w)
        return;
    unlink(w->path);
    writer_free(w);
}

enum kap_status kap_checkpoint_end(struct kap_checkpoint_writer *w, int64_t position_ns, char **temporary,
                                   struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf header = { 0 };
    if (w->block.n && store_block(w, err) != KAP_OK) {
        kap_checkpoint_drop(w);
        return KAP_EIO;
    }
    const uint64_t sum = kap_hash_end(w->hash);
    w->hash = kap_hash_new();
    write_header(&header, w, (int64_t)w->bytes, (int64_t)w->state_bytes, sum, position_ns);
    while (header.n < w->header_bytes - 1)
        kap_buf_addc(&header, ' ');
    kap_buf_addc(&header, '\n');
    const size_t size = header.n + w->bytes;
    if (!kap_write_at(w->fd, 0, kap_buf_str(&header)) || (size < w->old_bytes && ftruncate(w->fd, (off_t)size) != 0)) {
        (void)fail_errno(err, "write", w->path);
        kap_checkpoint_drop(w);
        return KAP_EIO;
    }
    *temporary = KAP_STEAL(w->path);
    writer_free(w);
    return KAP_OK;
}

/* Opens a file and calls `sync_fd` on it, which is fsync() or syncfs(). */
static enum kap_status sync_path(const char *path, int (*sync_fd)(int fd), struct kap_error *err)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    const enum kap_status st = fd >= 0 && sync_fd(fd) == 0 ? KAP_OK : fail_errno(err, "write", path);
    kap_close(&fd);
    return st;
}

enum kap_status kap_checkpoint_sync(char *const *temporaries, size_t n, struct kap_checkpoint_spares *spares,
                                    struct kap_error *err)
{
    const bool is_all_synced = n > KAP_CHECKPOINT_FEW && sync_path(temporaries[0], syncfs, err) == KAP_OK;
    if (spares)
        spares->are_wanted = is_all_synced;
    if (spares && is_all_synced)
        spares->nusable = spares->n;
    for (size_t i = 0; i < n && !is_all_synced; i++)
        KAP_TRY(sync_path(temporaries[i], fsync, err));
    return KAP_OK;
}

enum kap_status kap_checkpoint_write(const char *dir, struct kap_str task, uint64_t fingerprint, struct kap_str state,
                                     int64_t position_ns, char **temporary, struct kap_error *err)
{
    struct kap_checkpoint_writer *w;
    KAP_TRY(kap_checkpoint_begin(dir, task, fingerprint, NULL, &w, err));
    if (kap_checkpoint_add(w, state, err) != KAP_OK) {
        kap_checkpoint_drop(w);
        return KAP_EIO;
    }
    KAP_TRY(kap_checkpoint_end(w, position_ns, temporary, err));
    const enum kap_status st = kap_checkpoint_sync(temporary, 1, NULL, err);
    if (st != KAP_OK)
        kap_checkpoint_abandon(*temporary);
    return st;
}

enum kap_status kap_checkpoint_rename(const char *dir, struct kap_str task, const char *temporary,
                                      struct kap_error *err)
{
    KAP_AUTO_FREE char *path = make_path(dir, task, SUFFIX);
    if (rename(temporary, path) == 0)
        return KAP_OK;
    const enum kap_status st = fail_errno(err, "replace", path);
    kap_checkpoint_abandon(temporary);
    return st;
}

enum kap_status kap_checkpoint_commit(const char *dir, struct kap_str task, const char *temporary,
                                      struct kap_error *err)
{
    KAP_TRY(kap_checkpoint_rename(dir, task, temporary, err));
    return kap_folder_sync(dir, err);
}

/* The atomic exchange leaves the previous checkpoint under the temporary name. It fails if the task has no checkpoint
 * yet or the file system does not support it, and a plain rename is used then. */
enum kap_status kap_checkpoint_exchange(const char *dir, struct kap_str task, const char *temporary,
                                        struct kap_checkpoint_spares *spares, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = make_path(dir, task, SUFFIX);
    if (!spares->are_wanted || spares->n == KAP_COUNT(spares->paths) ||
        renameat2(AT_FDCWD, temporary, AT_FDCWD, path, RENAME_EXCHANGE) != 0)
        return kap_checkpoint_rename(dir, task, temporary, err);
    spares->paths[spares->n++] = kap_strdup(temporary);
    return KAP_OK;
}

void kap_checkpoint_abandon(const char *temporary)
{
    unlink(temporary);
}

/* --- Reading --- */

/* Reads a whole file into an empty buffer. Returns KAP_ENOTFOUND if it does not exist. */
static enum kap_status read_file(const char *path, struct kap_buf *out, struct kap_error *err)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? kap_fail(err, KAP_ENOTFOUND, "there is no %s", path) : fail_errno(err, "open", path);
    struct stat info;
    char *p = fstat(fd, &info) == 0 ? kap_buf_reserve(out, (size_t)info.st_size + 1) : NULL;
    ssize_t k = p ? 1 : -1;
    while (p && out->n < (size_t)info.st_size) {
        k = read(fd, out->p + out->n, (size_t)info.st_size - out->n);
        if (k < 0 && errno == EINTR)
            continue;
        if (k <= 0)
            break;
        out->n += (size_t)k;
    }
    const enum kap_status st = k < 0 ? fail_errno(err, "read", path) : KAP_OK;
    close(fd);
    return st;
}

/* Returns whether the header's value for `key` is `want` in hexadecimal. */
static bool has_hex(const json_t *header, const char *key, uint64_t want)
{
    char hex[17];
    snprintf(hex, sizeof hex, "%016llx", (unsigned long long)want);
    const char *got = json_string_value(json_object_get(header, key));
    return got && strcmp(got, hex) == 0;
}

static bool has_task(const json_t *header, struct kap_str task)
{
    const json_t *v = json_object_get(header, "task");
    return json_is_string(v) && kap_str_eq(kap_strn(json_string_value(v), json_string_length(v)), task);
}

/* The consequence of a damaged checkpoint, for the report to the operator. */
#define LOSS "the saved state is lost. In a cluster a task takes it from another replica"

static json_int_t get_format(const json_t *header)
{
    return json_integer_value(json_object_get(header, "format"));
}

/* Returns whether a later release has written the file. Such a file is unreadable, but not damaged. */
static bool has_newer_format(const json_t *header)
{
    return get_format(header) > ZSTD_FORMAT;
}

/* Returns the original size of a compressed state, or 0 if the state is not compressed. */
static uint64_t get_state_bytes(const json_t *header)
{
    return (uint64_t)json_integer_value(json_object_get(header, "state_bytes"));
}

/* Checks the format, the task, the size and the checksums of a checkpoint. Fails with KAP_EINVAL. */
static enum kap_status check_checkpoint(const json_t *header, struct kap_str task, struct kap_str state,
                                        struct kap_error *err)
{
    if (!json_is_object(header))
        return kap_fail(err, KAP_EINVAL, "it is damaged: no header");
    const json_int_t format = get_format(header);
    if (format < PLAIN_FORMAT || format > ZSTD_FORMAT)
        return kap_fail(err, KAP_EINVAL, "it has format %lld, this version reads up to %d", (long long)format,
                        ZSTD_FORMAT);
    if ((format != PLAIN_FORMAT) != (get_state_bytes(header) > 0))
        return kap_fail(err, KAP_EINVAL, "it is damaged: its header does not fit its format");
    if (!has_task(header, task))
        return kap_fail(err, KAP_EINVAL, "it is of another task");
    const json_int_t bytes = json_integer_value(json_object_get(header, "bytes"));
    if (bytes < 0 || (uint64_t)bytes != state.n)
        return kap_fail(err, KAP_EINVAL, "it is damaged: %zu bytes of %lld", state.n, (long long)bytes);
    if (!has_hex(header, "sum", kap_str_hash(state)))
        return kap_fail(err, KAP_EINVAL, "it is damaged: the checksum differs");
    /* Files of earlier releases have neither the position nor its checksum. */
    const json_t *position = json_object_get(header, "position");
    if ((position || json_object_get(header, "position_sum")) &&
        !has_hex(header, "position_sum", hash_position(json_integer_value(position))))
        return kap_fail(err, KAP_EINVAL, "it is damaged: the checksum of its position differs");
    return KAP_OK;
}

/* Parses the header line, and sets *state to the rest of the file. Returns the header, which the caller owns, or NULL
 * if there is none. */
static json_t *split_header(struct kap_str file, struct kap_str *state)
{
    const char *end = file.n ? memchr(file.p, '\n', KAP_MIN(file.n, (size_t)HEADER_MAX_BYTES)) : NULL;
    if (!end)
        return NULL;
    const size_t n = (size_t)(end - file.p);
    *state = kap_strn(end + 1, file.n - n - 1);
    return json_loadb(file.p, n, 0, NULL);
}

/* Appends a decompressed block to the state. Returns false if the block is invalid. */
static bool decompress_block(json_int_t format, struct kap_str block, struct kap_buf *state)
{
    if (format == SNAPPY_FORMAT)
        return kap_snappy_decompress(block, BLOCK_BYTES, state);
    /* The values for an unknown size and for an error are larger than a block. */
    const unsigned long long size = ZSTD_getFrameContentSize(block.p, block.n);
    if (size > BLOCK_BYTES || ZSTD_decompress(kap_buf_reserve(state, size), size, block.p, block.n) != size)
        return false;
    state->n += size;
    state->p[state->n] = '\0';
    return true;
}

/* Appends the state that is stored after a checked header. Fails with KAP_EINVAL, and then appends nothing. */
static enum kap_status unpack_state(const json_t *header, struct kap_str stored, struct kap_buf *state,
                                    struct kap_error *err)
{
    const size_t before = state->n;
    struct kap_reader in = { .in = stored };
    if (get_state_bytes(header) == 0) {
        kap_buf_add(state, stored);
        return KAP_OK;
    }
    while (in.in.n > 0)
        if (!decompress_block(get_format(header), kap_get_raw(&in, kap_get_le32(&in, "size"), "block"), state))
            kap_reader_fail(&in, "block");
    if (!in.bad && state->n - before == get_state_bytes(header))
        return KAP_OK;
    state->n = before;
    return kap_fail(err, KAP_EINVAL, "it is damaged: it cannot be decompressed");
}

enum kap_status kap_checkpoint_read(const char *dir, struct kap_str task, uint64_t fingerprint, struct kap_buf *state,
                                    bool *changed, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = make_path(dir, task, SUFFIX);
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    KAP_TRY(read_file(path, &file, err));
    struct kap_str rest = KAP_STR("");
    json_auto_t *header = split_header(kap_buf_str(&file), &rest);
    enum kap_status st = check_checkpoint(header, task, rest, err);
    if (st == KAP_OK)
        st = unpack_state(header, rest, state, err);
    if (st == KAP_OK)
        *changed = !has_hex(header, "graph", fingerprint);
    else if (!has_newer_format(header))
        kap_damage_copy(path, LOSS);
    return st;
}

/* Reads only the header of a file. The caller owns it. Returns NULL if the file or its header is missing. */
static json_t *read_header(const char *path)
{
    char line[HEADER_MAX_BYTES];
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return NULL;
    const ssize_t n = read(fd, line, sizeof line);
    close(fd);
    struct kap_str rest;
    return split_header(kap_strn(line, n > 0 ? (size_t)n : 0), &rest);
}

bool kap_checkpoint_position(const char *dir, struct kap_str task, int64_t *ret_ns)
{
    KAP_AUTO_FREE char *path = make_path(dir, task, SUFFIX);
    json_auto_t *header = read_header(path);
    const bool exists = header != NULL;
    *ret_ns = json_integer_value(json_object_get(header, "position"));
    if (!has_hex(header, "position_sum", hash_position(*ret_ns)))
        *ret_ns = 0;
    return exists;
}

int64_t kap_checkpoint_time(const char *dir, struct kap_str task)
{
    KAP_AUTO_FREE char *path = make_path(dir, task, SUFFIX);
    struct stat s;
    return stat(path, &s) == 0 ? s.st_mtim.tv_sec * INT64_C(1000000000) + s.st_mtim.tv_nsec : 0;
}

uint64_t kap_checkpoint_bytes(const char *dir, struct kap_str task)
{
    KAP_AUTO_FREE char *path = make_path(dir, task, SUFFIX);
    struct stat s;
    if (stat(path, &s) != 0)
        return 0;
    json_auto_t *header = read_header(path);
    return KAP_MAX((uint64_t)s.st_size, get_state_bytes(header));
}

/* --- Removing --- */

void kap_checkpoint_remove(const char *dir, struct kap_str task)
{
    KAP_AUTO_FREE char *path = make_path(dir, task, SUFFIX);
    unlink(path);
}

/* Returns the ID of the task that a file belongs to, which the caller frees, or NULL if the file is damaged. The whole
 * file is checked here, because a member that gets the state from another one never reads it later. */
static char *read_task_id(const char *path)
{
    KAP_AUTO_BUF struct kap_buf file = { 0 };
    struct kap_str state = KAP_STR("");
    if (read_file(path, &file, NULL) != KAP_OK)
        return NULL;
    json_auto_t *header = split_header(kap_buf_str(&file), &state);
    const char *task = json_string_value(json_object_get(header, "task"));
    char *ret = task && (has_newer_format(header) || check_checkpoint(header, kap_str(task), state, NULL) == KAP_OK)
                    ? kap_strdup(task)
                    : NULL;
    return ret;
}

void kap_checkpoint_sweep(const char *dir, bool (*wanted)(void *ctx, struct kap_str task), void *ctx)
{
    DIR *d = opendir(dir);
    if (!d)
        return;
    for (const struct dirent *entry; (entry = readdir(d));) {
        const struct kap_str name = kap_str(entry->d_name);
        const bool temporary = kap_str_has_suffix(name, KAP_STR(TEMPORARY));
        if (!temporary && !(wanted && kap_str_has_suffix(name, KAP_STR(SUFFIX))))
            continue;
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, entry->d_name);
        KAP_AUTO_FREE char *task = temporary ? NULL : read_task_id(path);
        if (!task && !temporary)
            kap_damage_move(path, LOSS);
        if (!task || !wanted(ctx, kap_str(task)))
            unlink(path);
    }
    closedir(d);
}
