/* Writes and reads the ZIP archives of batch recordings with libzip; zip.h describes the functions. A member is one
 * file in an archive. */
#include "tasks/offline/replay/zip.h"

#include "base/memory/mem.h"
#include "base/system/files.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>
#include <zip.h>
#include <zlib.h>

/* Each member of an open archive takes memory, so their number is limited. */
#define MEMBERS_MAX 65535

static enum kap_status io_error(const char *what, const char *path, struct kap_error *err)
{
    return kap_fail(err, KAP_EIO, "%s %s: %s", what, path, strerror(errno));
}

/* --- Writing --- */

/* A member of an archive that is being written. libzip asks for the data of all members when the archive is closed,
 * whereas a recording produces it over a long time. The writer therefore deflates the data itself and appends it to the
 * file. At the end, libzip copies it from there into the archive that replaces the file. */
struct member {
    char *name;
    /* The file with the deflated data; set when the archive is assembled. */
    FILE *from;
    /* The position and the length of the deflated bytes that libzip has not read yet, and the member's uncompressed
     * size. */
    uint64_t offset, left, size;
    uint32_t crc;
    zip_error_t error;
};

struct kap_zip_writer {
    /* The file at `path`, which collects the deflated data. */
    FILE *f;
    char *path;
    /* Number of bytes in the file. */
    uint64_t file_bytes;
    struct member *members;
    size_t n, cap;
    /* The compressor of the current member, and its output buffer. */
    z_stream deflater;
    unsigned char out[16384];
};

enum kap_status kap_zip_create(const char *path, struct kap_zip_writer **ret, struct kap_error *err)
{
    FILE *f = kap_create_private(path);
    if (!f)
        return io_error("cannot create", path, err);
    struct kap_zip_writer *z = KAP_NEW(struct kap_zip_writer);
    z->f = f;
    z->path = kap_strdup(path);
    if (deflateInit2(&z->deflater, Z_DEFAULT_COMPRESSION, Z_DEFLATED, -MAX_WBITS, 8, Z_DEFAULT_STRATEGY) != Z_OK) {
        (void)kap_zip_finish(z, NULL);
        return kap_fail(err, KAP_EINTERNAL, "the compressor could not be set up");
    }
    *ret = z;
    return KAP_OK;
}

/* Compresses `data` for the current member and appends the output to the file. `flush` is passed to deflate(). */
static enum kap_status deflate_piece(struct kap_zip_writer *z, struct kap_str data, int flush, struct kap_error *err)
{
    assert(data.n <= UINT_MAX);
    z->deflater.next_in = (unsigned char *)(uintptr_t)data.p;
    z->deflater.avail_in = (uInt)data.n;
    do {
        z->deflater.next_out = z->out;
        z->deflater.avail_out = sizeof z->out;
        (void)deflate(&z->deflater, flush);
        const size_t n = sizeof z->out - z->deflater.avail_out;
        if (fwrite(z->out, 1, n, z->f) != n)
            return io_error("cannot write", z->path, err);
        z->file_bytes += n;
        z->members[z->n - 1].left += n;
    } while (z->deflater.avail_out == 0);
    return KAP_OK;
}

static enum kap_status end_member(struct kap_zip_writer *z, struct kap_error *err)
{
    return z->n ? deflate_piece(z, KAP_STR(""), Z_FINISH, err) : KAP_OK;
}

enum kap_status kap_zip_begin_member(struct kap_zip_writer *z, const char *name, struct kap_error *err)
{
    if (z->n == MEMBERS_MAX)
        return kap_fail(err, KAP_ELIMIT, "%s would have more than %d members", z->path, MEMBERS_MAX);
    KAP_TRY(end_member(z, err));
    (void)deflateReset(&z->deflater);
    KAP_GROW(z->members, z->cap, z->n + 1);
    z->members[z->n++] = (struct member){ .name = kap_strdup(name), .offset = z->file_bytes };
    return KAP_OK;
}

enum kap_status kap_zip_write(struct kap_zip_writer *z, struct kap_str data, struct kap_error *err)
{
    struct member *m = &z->members[z->n - 1];
    m->size += data.n;
    m->crc = (uint32_t)crc32_z(m->crc, (const unsigned char *)data.p, data.n);
    return deflate_piece(z, data, Z_NO_FLUSH, err);
}

/* Supplies the deflated data of a member to libzip. zip_source_function(3) describes the commands. */
static zip_int64_t on_source_command(void *ctx, void *data, zip_uint64_t n, zip_source_cmd_t command)
{
    struct member *m = ctx;
    zip_stat_t *st = data;
    switch (command) {
    case ZIP_SOURCE_SUPPORTS: return ZIP_SOURCE_SUPPORTS_READABLE;
    case ZIP_SOURCE_ERROR: return zip_error_to_data(&m->error, data, n);
    case ZIP_SOURCE_STAT:
        st->valid |= ZIP_STAT_COMP_METHOD | ZIP_STAT_SIZE | ZIP_STAT_CRC;
        st->comp_method = ZIP_CM_DEFLATE;
        st->size = m->size;
        st->crc = m->crc;
        return sizeof *st;
    case ZIP_SOURCE_READ:
        n = KAP_MIN(n, m->left);
        if (pread(fileno(m->from), data, n, (off_t)m->offset) != (ssize_t)n) {
            zip_error_set(&m->error, ZIP_ER_READ, EIO);
            return -1;
        }
        m->offset += n;
        m->left -= n;
        return (zip_int64_t)n;
    default: return 0;
    }
}

static bool add_members(struct kap_zip_writer *z, FILE *from, zip_t *archive)
{
    for (struct member *m = z->members; m < z->members + z->n; m++) {
        m->from = from;
        zip_source_t *source = zip_source_function(archive, on_source_command, m);
        if (!source || zip_file_add(archive, m->name, source, 0) < 0) {
            zip_source_free(source);
            return false;
        }
    }
    return true;
}

/* Replaces the file of deflated data with a ZIP archive of its members. */
static enum kap_status write_archive(struct kap_zip_writer *z, struct kap_error *err)
{
    /* An empty archive is written by hand, because libzip deletes one without members. */
    static const char empty[22] = "PK\5\6";
    if (z->n == 0)
        return kap_file_replace(z->path, kap_strn(empty, sizeof empty), err);
    KAP_TRY(end_member(z, err));
    FILE *from = fflush(z->f) == 0 && !ferror(z->f) ? fopen(z->path, "rbe") : NULL;
    if (!from)
        return io_error("cannot write", z->path, err);
    enum kap_status st = KAP_OK;
    zip_t *archive = zip_open(z->path, ZIP_CREATE | ZIP_TRUNCATE, NULL);
    if (!archive || !add_members(z, from, archive) || zip_close(archive) != 0) {
        st = kap_fail(err, KAP_EIO, "cannot write %s: %s", z->path, archive ? zip_strerror(archive) : strerror(errno));
        zip_discard(archive);
    }
    fclose(from);
    /* libzip gives the new file the mode of the old one, but not its owner. */
    const int fd = open(z->path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        kap_chown_like_folder(fd, z->path);
        close(fd);
    }
    return st;
}

enum kap_status kap_zip_finish(struct kap_zip_writer *z, struct kap_error *err)
{
    if (!z)
        return KAP_OK;
    const enum kap_status st = write_archive(z, err);
    (void)deflateEnd(&z->deflater);
    fclose(z->f);
    for (size_t i = 0; i < z->n; i++)
        kap_free(z->members[i].name);
    kap_free(z->members);
    kap_free(z->path);
    kap_free(z);
    return st;
}

/* --- Reading --- */

struct kap_zip {
    char *path;
    zip_t *archive;
};

struct kap_zip_stream {
    const char *path;
    zip_file_t *file;
    uint64_t left; /* Number of bytes still to be read, according to the archive's directory. */
};

static enum kap_status fail_damaged(const char *path, const char *what, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "%s is no valid zip file: %s", path, what);
}

enum kap_status kap_zip_open(const char *path, struct kap_zip **ret, struct kap_error *err)
{
    FILE *f = fopen(path, "rbe");
    if (!f)
        return io_error("cannot open", path, err);
    zip_error_t why;
    zip_error_init(&why);
    zip_source_t *source = zip_source_filep_create(f, 0, -1, &why);
    zip_t *archive = source ? zip_open_from_source(source, ZIP_RDONLY, &why) : NULL;
    const enum kap_status st = archive ? KAP_OK : fail_damaged(path, zip_error_strerror(&why), err);
    zip_error_fini(&why);
    if (!source)
        fclose(f);
    if (!archive) {
        zip_source_free(source);
        return st;
    }
    if (zip_get_num_entries(archive, 0) > MEMBERS_MAX) {
        zip_discard(archive);
        return kap_fail(err, KAP_ELIMIT, "%s has more than %d members", path, MEMBERS_MAX);
    }
    *ret = KAP_NEW(struct kap_zip);
    **ret = (struct kap_zip){ kap_strdup(path), archive };
    return KAP_OK;
}

void kap_zip_close(struct kap_zip *z)
{
    if (!z)
        return;
    zip_discard(z->archive);
    kap_free(z->path);
    kap_free(z);
}

size_t kap_zip_count(const struct kap_zip *z)
{
    return (size_t)zip_get_num_entries(z->archive, 0);
}

enum kap_status kap_zip_stream_open(const struct kap_zip *z, size_t member, struct kap_zip_stream **ret,
                                    struct kap_error *err)
{
    zip_stat_t st;
    if (zip_stat_index(z->archive, member, 0, &st) != 0)
        return fail_damaged(z->path, zip_strerror(z->archive), err);
    /* Recordings use no other method, and bzip2 would let a small file consume much more time and memory. */
    if (st.comp_method != ZIP_CM_STORE && st.comp_method != ZIP_CM_DEFLATE)
        return kap_fail(err, KAP_EINVAL, "%s: a member is packed by the unknown method %u", z->path, st.comp_method);
    zip_file_t *file = zip_fopen_index(z->archive, member, 0);
    if (!file)
        return fail_damaged(z->path, zip_strerror(z->archive), err);
    *ret = KAP_NEW(struct kap_zip_stream);
    **ret = (struct kap_zip_stream){ z->path, file, st.size };
    return KAP_OK;
}

void kap_zip_stream_close(struct kap_zip_stream *s)
{
    if (s)
        (void)zip_fclose(s->file);
    kap_free(s);
}

enum kap_status kap_zip_read(struct kap_zip_stream *s, char *p, size_t n, size_t *got, struct kap_error *err)
{
    const zip_int64_t bytes = zip_fread(s->file, p, n);
    *got = (size_t)KAP_MAX(bytes, 0);
    if (bytes < 0)
        return fail_damaged(s->path, zip_file_strerror(s->file), err);
    if (*got > s->left || (*got == 0 && n && s->left)) /* libzip 1.7 verifies only the checksum, and not the size. */
        return fail_damaged(s->path, "the size of a member differs", err);
    s->left -= *got;
    return KAP_OK;
}
