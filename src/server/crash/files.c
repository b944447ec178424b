/* Moves files of the data directory into and out of its subdirectory quarantine/ (files.h). The state is kept only in
 * the names of directories: quarantine/NAME is quarantined, and quarantine/NAME.released is put back at the next
 * start. */
#include "server/crash/files.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/system/files.h"

#include <dirent.h>
#include <errno.h>
#include <time.h>
#include <unistd.h>

#define RELEASED_SUFFIX ".released"

static void log_failure(const char *path)
{
    kap_log(KAP_LOG_ERROR, "run", "cannot move a quarantined file", kap_kv_s("path", path),
            kap_kv_s("err", strerror(errno)));
}

/* Returns true if `name` is a simple file name. Names come from a file and from other members, so they must not be able
 * to lead out of the directory. */
static bool is_safe_name(const char *name)
{
    return name[0] && name[0] != '.' && !strchr(name, '/');
}

/* Moves `name` and all entries that begin with `name` and a dash from the directory `from` to `to`, which is
 * created. */
static void move_entries(const char *from, const char *to, const char *name)
{
    struct kap_error err;
    struct dirent **entries;
    const size_t length = strlen(name);
    const int n = kap_make_folder(to, 0700, &err) == KAP_OK ? scandir(from, &entries, NULL, NULL) : -1;
    if (n < 0) {
        log_failure(to);
        return;
    }
    for (int i = 0; i < n; i++) {
        const char *entry = entries[i]->d_name;
        if (strncmp(entry, name, length) == 0 && (entry[length] == '\0' || entry[length] == '-')) {
            KAP_AUTO_FREE char *source = kap_asprintf("%s/%s", from, entry), *target = kap_asprintf("%s/%s", to, entry);
            if (rename(source, target) != 0)
                log_failure(source);
        }
        free(entries[i]);
    }
    free((void *)entries);
}

void kap_quarantine_file(const char *data_dir, const char *name)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/quarantine/%s", data_dir, name);
    if (is_safe_name(name) && access(folder, F_OK) != 0)
        move_entries(data_dir, folder, name);
}

void kap_quarantine_release_file(const char *data_dir, const char *name)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/quarantine/%s", data_dir, name);
    KAP_AUTO_FREE char *released = kap_asprintf("%s" RELEASED_SUFFIX, folder);
    if (is_safe_name(name) && rename(folder, released) != 0 && errno != ENOENT)
        log_failure(folder);
}

/* Puts back the files of `entry`, a directory NAME.released in the quarantine, after moving their replacements away. */
static void restore_released(const char *data_dir, const char *entry)
{
    KAP_AUTO_FREE char *name = kap_strndup(entry, strlen(entry) - strlen(RELEASED_SUFFIX));
    KAP_AUTO_FREE char *released = kap_asprintf("%s/quarantine/%s", data_dir, entry);
    KAP_AUTO_FREE char *replaced = kap_asprintf("%s/quarantine/%s.replaced-%lld", data_dir, name,
                                                (long long)time(NULL));
    move_entries(data_dir, replaced, name);
    move_entries(released, data_dir, name);
    (void)rmdir(released);
    kap_log(KAP_LOG_WARN, "run", "a quarantined file is used again", kap_kv_s("name", name),
            kap_kv_s("replaced", replaced));
}

void kap_quarantine_restore_files(const char *data_dir)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/quarantine", data_dir);
    struct dirent **entries;
    const int n = scandir(folder, &entries, NULL, NULL);
    if (n < 0)
        return;
    for (int i = 0; i < n; i++) {
        if (is_safe_name(entries[i]->d_name) && kap_str_has_extension(kap_str(entries[i]->d_name), RELEASED_SUFFIX))
            restore_released(data_dir, entries[i]->d_name);
        free(entries[i]);
    }
    free((void *)entries);
}
