#include "base/numbered_files.h"

#include "base/files.h"
#include "base/mem.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

char *kap_numbered_path(const char *folder, struct kap_numbering names, uint64_t number)
{
    return kap_asprintf(names.is_hex ? "%s/%016llx%s" : "%s/%08llu%s", folder, (unsigned long long)number,
                        names.suffix);
}

static int ascending(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

uint64_t *kap_numbered_list(const char *folder, const struct kap_numbering *names, size_t n, size_t *ret_n)
{
    size_t found = 0, cap = 1;
    *ret_n = 0;
    DIR *dir = opendir(folder);
    if (!dir)
        return NULL;
    uint64_t *v = KAP_ARRAY(uint64_t, cap);
    for (const struct dirent *e; (e = readdir(dir));) {
        for (size_t i = 0; i < n; i++) {
            char *end;
            KAP_GROW(v, cap, found + 1);
            v[found] = strtoull(e->d_name, &end, names[i].is_hex ? 16 : 10);
            found += end == e->d_name + (names[i].is_hex ? 16 : 8) && strcmp(end, names[i].suffix) == 0;
        }
    }
    closedir(dir);
    qsort(v, found, sizeof *v, ascending);
    for (size_t i = 0; i < found; i++) /* a file that is being renamed may be listed under both names */
        if (i == 0 || v[i] != v[i - 1])
            v[(*ret_n)++] = v[i];
    return v;
}

bool kap_numbered_remove(const char *folder, struct kap_numbering names, uint64_t number)
{
    KAP_AUTO_FREE char *path = kap_numbered_path(folder, names, number);
    return unlink(path) == 0;
}

enum kap_status kap_numbered_create(const char *folder, struct kap_numbering names, uint64_t number,
                                    struct kap_str head, int *ret_fd, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_numbered_path(folder, names, number);
    *ret_fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (*ret_fd >= 0 && kap_write_at(*ret_fd, 0, head))
        return KAP_OK;
    (void)kap_fail(err, KAP_EIO, "%s: %s", path, strerror(errno));
    if (*ret_fd >= 0)
        (void)unlink(path);
    kap_close(ret_fd);
    return KAP_EIO;
}

enum kap_status kap_numbered_append(const char *folder, int *fd, uint64_t size, struct kap_str bytes,
                                    struct kap_error *err)
{
    if (kap_write_at(*fd, size, bytes))
        return KAP_OK;
    (void)kap_fail(err, KAP_EIO, "%s: %s", folder, strerror(errno));
    if (ftruncate(*fd, (off_t)size) != 0)
        kap_close(fd);
    return KAP_EIO;
}
