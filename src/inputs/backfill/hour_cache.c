/* Implements the disk cache for hours of points from InfluxDB (hour_cache.h). A file has a header with the format and
 * the key, followed by the output of kap_past_points_write(), all compressed with gzip. Its modification time records
 * its latest use. */
#include "inputs/backfill/hour_cache.h"

#include "base/encoding/gzip.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/time/duration.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORMAT_LINE "kapacitor past 2\n"
#define FILE_BYTES ((size_t)1 << 30) /* Largest size of a file after decompression. */
/* Estimate of the disk space that a file takes beyond its size. */
#define BLOCK_BYTES 4096

/* Appends the header of a file. It has the whole key, so that keys with equal hashes are not confused. */
static void write_header(struct kap_str key, struct kap_buf *b)
{
    kap_buf_addf(b, FORMAT_LINE "%zu\n", key.n);
    kap_buf_add(b, key);
}

/* Returns the path of an hour's file, which the caller frees. */
static char *make_path(const char *folder, const struct kap_buf *header, int64_t hour_ns)
{
    return kap_asprintf("%s/%016llx/%lld", folder, (unsigned long long)kap_str_hash(kap_buf_str(header)),
                        (long long)(hour_ns / KAP_HOUR));
}

static bool read_file(const char *path, struct kap_buf *to)
{
    FILE *f = fopen(path, "rbe");
    if (!f)
        return false;
    char piece[16384];
    for (size_t n; (n = fread(piece, 1, sizeof piece, f)) > 0;)
        kap_buf_addn(to, piece, n);
    const bool ok = !ferror(f);
    (void)futimens(fileno(f), NULL); /* Mark the file as recently used. */
    fclose(f);
    return ok;
}

/* Returns the uncompressed size that gzip data state in their last four bytes, up to FILE_BYTES. */
static size_t get_uncompressed_size(const struct kap_buf *compressed)
{
    uint32_t n = 0;
    if (compressed->n >= sizeof n)
        memcpy(&n, compressed->p + compressed->n - sizeof n, sizeof n);
    return KAP_MIN((size_t)n, FILE_BYTES);
}

bool kap_hour_cache_load(const char *folder, struct kap_str key, int64_t hour_ns, const struct kap_sym *db,
                         const struct kap_sym *rp, struct kap_past_points *to)
{
    KAP_AUTO_BUF struct kap_buf head = { 0 };
    KAP_AUTO_BUF struct kap_buf compressed = { 0 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    write_header(key, &head);
    KAP_AUTO_FREE char *path = make_path(folder, &head, hour_ns);
    if (!read_file(path, &compressed) ||
        !kap_gunzip(kap_buf_str(&compressed), get_uncompressed_size(&compressed), &text) ||
        !kap_str_has_prefix(kap_buf_str(&text), kap_buf_str(&head)))
        return false;
    struct kap_past_points *points = kap_past_points_new();
    const bool ok = kap_past_points_read(points, kap_strn(text.p + head.n, text.n - head.n), db, rp, NULL) == KAP_OK;
    if (ok)
        kap_past_points_move(to, points);
    kap_past_points_free(points);
    return ok;
}

/* Writes a file under a temporary name and renames it, so that readers never see a part of it. */
static bool write_file_atomically(const char *path, const struct kap_buf *text)
{
    KAP_AUTO_FREE char *temporary = kap_asprintf("%s.%d", path, (int)getpid());
    FILE *f = kap_create_private(temporary);
    if (!f)
        return false;
    bool ok = fwrite(text->p, 1, text->n, f) == text->n;
    ok = fclose(f) == 0 && ok && rename(temporary, path) == 0;
    if (!ok)
        (void)unlink(temporary);
    return ok;
}

uint64_t kap_hour_cache_save(const char *folder, struct kap_str key, int64_t hour_ns,
                             const struct kap_past_points *points)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_AUTO_BUF struct kap_buf compressed = { 0 };
    write_header(key, &text);
    KAP_AUTO_FREE char *path = make_path(folder, &text, hour_ns);
    if (kap_past_points_count(points) == 0) {
        (void)unlink(path); /* The hour may have had points when it was read before. */
        return 0;
    }
    KAP_AUTO_FREE char *parent = kap_strndup(path, (size_t)(strrchr(path, '/') - path));
    kap_past_points_write(points, &text);
    kap_gzip(kap_buf_str(&text), &compressed);
    return kap_make_folder(parent, 0700, NULL) == KAP_OK && write_file_atomically(path, &compressed)
               ? compressed.n + BLOCK_BYTES
               : 0;
}

/* --- Limiting the size of the cache --- */

/* A file of the cache, with the time of its latest use and the disk space that it takes. */
struct file {
    char *path;
    struct timespec used;
    uint64_t bytes;
};

/* All files of the cache, and their total disk space. */
struct files {
    struct file *v;
    size_t n, cap;
    uint64_t bytes;
};

/* Adds `path` to the list if it is a regular file. Takes ownership of `path`. */
static void add_file(struct files *to, char *path)
{
    struct stat s;
    if (lstat(path, &s) != 0 || !S_ISREG(s.st_mode)) {
        kap_free(path);
        return;
    }
    KAP_GROW(to->v, to->cap, to->n + 1);
    to->v[to->n++] = (struct file){ path, s.st_mtim, (uint64_t)s.st_blocks * 512 };
    to->bytes += (uint64_t)s.st_blocks * 512;
}

/* Calls fn() with the path of each entry of a folder. fn() takes ownership of the path. */
static void each_entry(const char *folder, void (*fn)(struct files *to, char *path), struct files *to)
{
    DIR *dir = opendir(folder);
    for (const struct dirent *e; dir && (e = readdir(dir)) != NULL;)
        if (e->d_name[0] != '.')
            fn(to, kap_asprintf("%s/%s", folder, e->d_name));
    if (dir)
        closedir(dir);
}

/* Adds the files in the folder of one key to the list, and frees `path`. */
static void add_folder(struct files *to, char *path)
{
    each_entry(path, add_file, to);
    (void)rmdir(path); /* This succeeds only if the folder is empty. */
    kap_free(path);
}

static int compare_last_use(const void *a, const void *b)
{
    const struct timespec x = ((const struct file *)a)->used, y = ((const struct file *)b)->used;
    if (x.tv_sec != y.tv_sec)
        return x.tv_sec < y.tv_sec ? -1 : 1;
    return x.tv_nsec < y.tv_nsec ? -1 : x.tv_nsec > y.tv_nsec;
}

void kap_hour_cache_limit(const char *folder, uint64_t max_bytes)
{
    struct files all = { 0 };
    each_entry(folder, add_folder, &all);
    if (all.bytes > max_bytes)
        qsort(all.v, all.n, sizeof *all.v, compare_last_use);
    for (size_t i = 0; i < all.n; i++) {
        if (all.bytes > max_bytes && unlink(all.v[i].path) == 0)
            all.bytes -= all.v[i].bytes;
        kap_free(all.v[i].path);
    }
    kap_free(all.v);
}
