/* Implements the helpers for private and durable files of base/system/files.h. An atomic replacement writes PATH.new,
 * syncs it, renames it, and then syncs the folder. */
#include "base/system/files.h"

#include "base/memory/mem.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Creates one folder. It is not an error if the path already exists. */
static enum kap_status make_one_folder(const char *path, unsigned mode, struct kap_error *err)
{
    return mkdir(path, mode) == 0 || errno == EEXIST
               ? KAP_OK
               : kap_fail(err, KAP_EIO, "cannot make directory %s: %s", path, strerror(errno));
}

enum kap_status kap_make_folder(const char *path, unsigned mode, struct kap_error *err)
{
    KAP_AUTO_FREE char *parent = kap_strdup(path);
    for (char *p = parent + (*parent == '/'); *p; p++) {
        if (*p != '/')
            continue;
        *p = '\0';
        KAP_TRY(make_one_folder(parent, 0755, err));
        *p = '/';
    }
    return make_one_folder(path, mode, err);
}

void kap_make_private(const char *path)
{
    struct stat st;
    const mode_t others = S_IRWXG | S_IRWXO;
    if (stat(path, &st) == 0 && st.st_uid == geteuid() && (st.st_mode & others) && !(st.st_mode & S_ISVTX))
        (void)chmod(path, st.st_mode & S_IRWXU);
}

/* Returns the folder part of a path, which the caller frees. */
static char *folder_of(const char *path)
{
    const char *name = strrchr(path, '/');
    return name ? kap_strndup(path, (size_t)(name - path) + 1) : kap_strdup(".");
}

void kap_chown_like_folder(int fd, const char *path)
{
    struct stat st;
    KAP_AUTO_FREE char *folder = folder_of(path);
    if (geteuid() == 0 && stat(folder, &st) == 0 && st.st_uid != 0 && !(st.st_mode & S_ISVTX) &&
        fchown(fd, st.st_uid, st.st_gid) != 0)
        return; /* A failure is ignored, because the file is still private. */
}

FILE *kap_create_private(const char *path)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return NULL;
    (void)fchmod(fd, 0600);
    kap_chown_like_folder(fd, path);
    FILE *f = fdopen(fd, "wb");
    if (f == NULL)
        close(fd);
    return f;
}

/* Syncs and closes the new file `f` at `path`, and returns true on success. `f` is NULL if creating it failed, and
 * `is_written` is false if writing failed. After any failure the new file is removed, and errno has the cause. */
static bool finish_file(FILE *f, bool is_written, const char *path)
{
    const bool is_synced = f && is_written && fflush(f) == 0 && fsync(fileno(f)) == 0;
    const int saved_errno = errno;
    if (f)
        fclose(f);
    if (f && !is_synced)
        (void)unlink(path);
    errno = saved_errno;
    return is_synced;
}

enum kap_status kap_file_replace(const char *path, struct kap_str bytes, struct kap_error *err)
{
    KAP_AUTO_FREE char *temp_path = kap_asprintf("%s.new", path), *folder = folder_of(path);
    FILE *f = kap_create_private(temp_path);
    if (finish_file(f, f && fwrite(bytes.p, 1, bytes.n, f) == bytes.n, temp_path) && rename(temp_path, path) == 0)
        return kap_folder_sync(folder, err);
    (void)kap_fail(err, KAP_EIO, "cannot write %s: %s", path, strerror(errno));
    (void)unlink(temp_path);
    return KAP_EIO;
}

enum kap_status kap_file_copy(const char *from, const char *to, struct kap_error *err)
{
    char block[16384];
    FILE *in = fopen(from, "re");
    if (!in)
        return kap_fail(err, KAP_EIO, "cannot open %s: %s", from, strerror(errno));
    FILE *out = kap_create_private(to);
    bool ok = out != NULL;
    for (size_t n; ok && (n = fread(block, 1, sizeof block, in)) > 0;)
        ok = fwrite(block, 1, n, out) == n;
    const enum kap_status st = finish_file(out, ok && !ferror(in), to)
                                   ? KAP_OK
                                   : kap_fail(err, KAP_EIO, "cannot write %s: %s", to, strerror(errno));
    fclose(in);
    return st;
}

enum kap_status kap_folder_sync(const char *folder, struct kap_error *err)
{
    const int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const enum kap_status st = fd >= 0 && fsync(fd) == 0
                                   ? KAP_OK
                                   : kap_fail(err, KAP_EIO, "cannot sync %s: %s", folder, strerror(errno));
    if (fd >= 0)
        close(fd);
    return st;
}

bool kap_write_at(int fd, uint64_t at, struct kap_str bytes)
{
    for (size_t done = 0; done < bytes.n;) {
        const ssize_t n = pwrite(fd, bytes.p + done, bytes.n - done, (off_t)(at + done));
        if (n == 0)
            errno = ENOSPC;
        if (n <= 0 && errno != EINTR)
            return false;
        done += (size_t)KAP_MAX(n, 0);
    }
    return true;
}

bool kap_read_at(int fd, uint64_t at, size_t n, struct kap_buf *to)
{
    kap_buf_reset(to);
    char *p = kap_buf_reserve(to, n);
    for (ssize_t got = 1; p && got != 0 && to->n < n; to->n += (size_t)KAP_MAX(got, 0))
        if ((got = pread(fd, p + to->n, n - to->n, (off_t)(at + to->n))) < 0 && errno != EINTR)
            return false;
    return p != NULL;
}

void kap_close(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

char *kap_resolve_file_to_replace(const char *path)
{
    struct stat st;
    if (stat(path, &st) == 0 && !S_ISREG(st.st_mode))
        return NULL;
    char *resolved = realpath(path, NULL), *result = kap_strdup(resolved ? resolved : path);
    free(resolved);
    return result;
}

void kap_open_standard_streams(void)
{
    int fd;
    while ((fd = open("/dev/null", O_RDWR)) >= 0 && fd <= STDERR_FILENO)
        ;
    if (fd >= 0)
        close(fd);
}
