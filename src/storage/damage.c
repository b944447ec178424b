/* Implements the reports about damaged files (storage/damage.h). Each report is stored in DATA_DIR/damaged as a copy of
 * the file and a note of one line, whose name is that of the copy plus NOTE_SUFFIX. The folder is the only list of
 * reports, so deleting it clears them. */
#include "storage/damage.h"

#include "base/containers/buf.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/system/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#define NOTE_SUFFIX ".txt"
enum { NAME_BYTES = 200, NOTE_BYTES = 1024, BLOCK_BYTES = 16384, UNSTORED_MAX = 8 };

/* Empty if damage is only logged. */
static char data_dir[PATH_MAX];
/* Notes that could not be written, as on a full disk. They are shown until the server stops. */
static struct {
    char text[NOTE_BYTES];
    _Atomic bool is_set;
} unstored[UNSTORED_MAX];
static _Atomic size_t nunstored;
static _Atomic unsigned nreports;

unsigned kap_damage_count(void)
{
    return nreports;
}

void kap_damage_begin(const char *folder)
{
    snprintf(data_dir, sizeof data_dir, "%s", folder ? folder : "");
}

static char *make_folder_path(void)
{
    return kap_asprintf("%s/damaged", data_dir);
}

/* --- Notes --- */

/* The note files in the folder, with their modification times. */
struct notes {
    struct note {
        char *path;
        struct timespec at;
    } * v;
    size_t n, cap;
};

static int compare_note_times(const void *a, const void *b)
{
    const struct note *x = a, *y = b;
    if (x->at.tv_sec != y->at.tv_sec)
        return x->at.tv_sec < y->at.tv_sec ? -1 : 1;
    if (x->at.tv_nsec != y->at.tv_nsec)
        return x->at.tv_nsec < y->at.tv_nsec ? -1 : 1;
    return strcmp(x->path, y->path);
}

/* Returns the notes in the folder, the oldest first. The caller releases them with notes_done(). */
static struct notes list_notes(const char *folder)
{
    struct notes all = { 0 };
    DIR *dir = opendir(folder);
    if (!dir)
        return all;
    for (const struct dirent *e; (e = readdir(dir));) {
        struct stat st;
        if (!kap_str_has_extension(kap_str(e->d_name), NOTE_SUFFIX) || fstatat(dirfd(dir), e->d_name, &st, 0) != 0 ||
            !S_ISREG(st.st_mode))
            continue;
        KAP_GROW(all.v, all.cap, all.n + 1);
        all.v[all.n++] = (struct note){ kap_asprintf("%s/%s", folder, e->d_name), st.st_mtim };
    }
    closedir(dir);
    if (all.n)
        qsort(all.v, all.n, sizeof *all.v, compare_note_times);
    return all;
}

static void notes_done(struct notes *all)
{
    for (size_t i = 0; i < all->n; i++)
        kap_free(all->v[i].path);
    kap_free(all->v);
}

/* Deletes the oldest notes and their copies, so that one more report fits within KAP_DAMAGE_KEPT. */
static void delete_oldest(const char *folder)
{
    struct notes all = list_notes(folder);
    for (size_t i = 0; i + KAP_DAMAGE_KEPT <= all.n; i++) {
        char *path = all.v[i].path;
        (void)unlink(path);
        path[strlen(path) - strlen(NOTE_SUFFIX)] = '\0';
        (void)unlink(path);
    }
    notes_done(&all);
}

/* Writes the note beside the file `copy`, or keeps it in memory if that fails. */
static void write_note(const char *copy, const char *text)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s" NOTE_SUFFIX, copy);
    FILE *f = kap_create_private(path);
    const bool is_written = f && fprintf(f, "%s\n", text) > 0 && fflush(f) == 0 && fsync(fileno(f)) == 0;
    if (f)
        fclose(f);
    if (is_written)
        return;
    (void)unlink(path);
    const size_t i = atomic_fetch_add(&nunstored, 1);
    if (i >= UNSTORED_MAX)
        return;
    snprintf(unstored[i].text, sizeof unstored[i].text, "%s", text);
    unstored[i].is_set = true;
}

void kap_damage_each(void (*fn)(void *ctx, const char *text), void *ctx)
{
    if (!data_dir[0])
        return;
    KAP_AUTO_FREE char *folder = make_folder_path();
    struct notes all = list_notes(folder);
    for (size_t i = 0; i < all.n; i++) {
        char line[NOTE_BYTES];
        FILE *f = fopen(all.v[i].path, "re");
        if (f && fgets(line, sizeof line, f)) {
            KAP_AUTO_FREE char *text = kap_asprintf("%.*s. Check the disk, then delete %s to end this report",
                                                    (int)strcspn(line, "\n"), line, folder);
            fn(ctx, text);
        }
        if (f)
            fclose(f);
    }
    notes_done(&all);
    for (size_t i = 0; i < UNSTORED_MAX; i++)
        if (unstored[i].is_set)
            fn(ctx, unstored[i].text);
}

/* --- Copies of damaged files --- */

static uint64_t hash_file(const char *path)
{
    char block[BLOCK_BYTES];
    uint64_t hash = 0;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return hash;
    for (ssize_t n; (n = read(fd, block, sizeof block)) > 0;)
        hash = XXH3_64bits_withSeed(block, (size_t)n, hash);
    close(fd);
    return hash;
}

/* Returns the path relative to the data directory, or unchanged if it lies outside. */
static const char *strip_data_dir(const char *path)
{
    const size_t n = strlen(data_dir);
    return n && strncmp(path, data_dir, n) == 0 && path[n] == '/' ? path + n + 1 : path;
}

/* Returns the path for the copy of a file, such as "FOLDER/audit-00000001.journal.5f0c21aa". It ends with a hash of the
 * content, so a repeated report replaces the earlier one. The caller frees the result. */
static char *make_copy_path(const char *folder, const char *path)
{
    char name[NAME_BYTES];
    snprintf(name, sizeof name, "%s", strip_data_dir(path));
    for (char *slash = name; (slash = strchr(slash, '/'));)
        *slash = '-';
    return kap_asprintf("%s/%s.%08x", folder, name + (name[0] == '-'), (unsigned)hash_file(path));
}

/* Copies or moves the file into the folder, logs the damage and writes the note. Returns whether the file is gone from
 * its place. */
static bool report_file(const char *path, bool should_move, const char *loss)
{
    char now[32];
    struct tm tm;
    KAP_AUTO_FREE char *folder = make_folder_path(), *copy = make_copy_path(folder, path);
    bool is_kept = false;
    nreports++;
    if (data_dir[0] && kap_make_folder(folder, 0700, NULL) == KAP_OK) {
        delete_oldest(folder);
        is_kept = (should_move && rename(path, copy) == 0) || kap_file_copy(path, copy, NULL) == KAP_OK;
    }
    kap_log(KAP_LOG_ERROR, "store", "a file is damaged", kap_kv_s("file", path), kap_kv_s("loss", loss),
            kap_kv_s("copy", is_kept ? copy : "none"));
    strftime(now, sizeof now, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&(time_t){ time(NULL) }, &tm));
    KAP_AUTO_FREE char *text = kap_asprintf("%s was found damaged at %s: %s", strip_data_dir(path), now, loss);
    if (data_dir[0])
        write_note(copy, text);
    if (should_move && is_kept)
        (void)unlink(path); /* Needed if rename() has failed and the file was copied. */
    return access(path, F_OK) != 0 && errno == ENOENT;
}

void kap_damage_copy(const char *path, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf loss = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&loss, fmt, ap);
    va_end(ap);
    report_file(path, false, loss.p ? loss.p : "");
}

bool kap_damage_move(const char *path, const char *fmt, ...)
{
    KAP_AUTO_BUF struct kap_buf loss = { 0 };
    va_list ap;
    va_start(ap, fmt);
    kap_buf_vaddf(&loss, fmt, ap);
    va_end(ap);
    return report_file(path, true, loss.p ? loss.p : "");
}
