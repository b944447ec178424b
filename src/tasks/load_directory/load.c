/* Implements the load directory, whose files define tasks, templates and handlers (load.h). A load first passes each
 * file to the callback of its folder. It then deletes the definitions that are in the manifest of the previous load but
 * have no file any more, and writes the new manifest. */
#include "tasks/load_directory/load.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/system/file_stamp.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "config/definitions/files.h"
#include "config/definitions/sources.h"
#include "storage/damage.h"
#include "tasks/load_directory/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* A folder of the load directory: its name and callbacks, and the argument for these. */
struct folder {
    const struct kap_definition_folder *spec;
    void *ctx;
};

/* One load in progress. */
struct load {
    const struct kap_load_options *opt;
    struct folder *folders;
    size_t n, cap;
    /* The manifests of the previous load and of this one. Each lists the IDs by folder: {"tasks": {"cpu": true},
     * "templates": {}, "handlers": {"TOPIC/ID": true}}. */
    json_t *old_manifest, *new_manifest;
    struct kap_load_counts counts;
    /* In an automatic load: no file has changed while they were read. */
    bool is_consistent;
};

static void add_to_manifest(struct load *l, const struct folder *folder, struct kap_str id)
{
    json_object_setn_new(json_object_get(l->new_manifest, folder->spec->name), id.p, id.n, json_true());
}

/* --- Loading files --- */

/* Reads a regular file of at most KAP_LOAD_FILE_BYTES, and decodes it as text. O_NONBLOCK keeps a named pipe from
 * blocking the open. */
static enum kap_status read_file(const char *path, struct kap_buf *out, struct kap_error *err)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat st;
    if (fd < 0)
        return kap_fail(err, KAP_EIO, "cannot be opened: %s", strerror(errno));
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode)) {
        close(fd);
        return kap_fail(err, KAP_EINVAL, "is not a file");
    }
    ssize_t n = 0;
    do {
        char *space = out->n <= KAP_LOAD_FILE_BYTES ? kap_buf_reserve(out, 65536) : NULL;
        n = space ? read(fd, space, 65536) : 0;
        out->n += n > 0 ? (size_t)n : 0;
    } while (n > 0 || (n < 0 && errno == EINTR));
    const int read_errno = n < 0 ? errno : 0;
    close(fd);
    if (read_errno)
        return kap_fail(err, KAP_EIO, "cannot be read: %s", strerror(read_errno));
    if (out->n > KAP_LOAD_FILE_BYTES)
        return kap_fail(err, KAP_ELIMIT, "is larger than %d bytes", KAP_LOAD_FILE_BYTES);
    return kap_text_decode(out, err);
}

static bool has_extension(const char *name, const char *const *extensions)
{
    while (*extensions && !kap_str_has_extension(kap_strn(name, strlen(name)), *extensions))
        extensions++;
    return *extensions != NULL;
}

static const char *const script_extensions[] = { ".tick", NULL }, *const tree_extensions[] = { ".json", ".yaml", ".yml",
                                                                                               NULL };

static bool is_script_file(const struct folder *folder, const char *name)
{
    return folder->spec->load_script && has_extension(name, script_extensions);
}

static bool is_tree_file(const struct folder *folder, const char *name)
{
    const char *const own[] = { folder->spec->extension, NULL };
    return folder->spec->load_tree && (has_extension(name, tree_extensions) || has_extension(name, own));
}

static int compare_names(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

/* Records that the definitions of a loaded file come from it, if the folder is one whose sources are kept. */
static void record_sources(const struct load *l, const struct folder *folder, const struct kap_definition_file *f)
{
    const struct kap_tracked_folder *tracked = kap_tracked_folder_find(kap_str(folder->spec->name));
    if (!tracked)
        return;
    KAP_AUTO_FREE char *file = kap_task_file_shorten_path(f->path);
    /* A failure only costs a notice in the console, and the next load tries again. */
    for (void *it = json_object_iter(f->ids); it; it = json_object_iter_next(f->ids, it))
        (void)kap_source_set(l->opt->definitions, tracked, kap_str(json_object_iter_key(it)), kap_str(file), NULL);
}

/* Reads one file, passes it to take(), and counts and logs the result. */
static void load_file(struct load *l, const char *dir, const struct folder *folder, const char *name,
                      kap_definition_load_fn take)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, name);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    bool changed = false;
    json_auto_t *ids = json_object();
    json_t *folder_ids = json_object_get(l->new_manifest, folder->spec->name);
    enum kap_status st = read_file(path, &text, &err);
    /* If the IDs are in the text, an empty file just has none, and may_delete() keeps its former definitions. */
    if (st == KAP_OK && text.n == 0 && l->opt->is_automatic && !folder->spec->text_has_ids)
        st = kap_fail(&err, KAP_EINVAL, "is empty");
    const struct kap_definition_file f = { .path = path,
                                           .name = kap_strn(name, (size_t)(strrchr(name, '.') - name)),
                                           .text = kap_buf_str(&text),
                                           .keeps_disabled = l->opt->keeps_disabled,
                                           .ids = ids,
                                           .earlier_ids = folder_ids };
    if (st == KAP_OK)
        st = take(folder->ctx, &f, &changed, &err);
    /* Another member has just created the definition from the same file, so retry as an update. */
    if (st == KAP_EEXIST) {
        changed = false;
        st = take(folder->ctx, &f, &changed, &err);
    }
    /* A mistake in a file must delete nothing. If the IDs are in the text of a bad file, they are unknown, so all
     * earlier definitions of the folder stay. */
    if (!folder->spec->text_has_ids)
        json_object_setn_new(ids, f.name.p, f.name.n, json_true());
    json_object_update(folder_ids, ids);
    if (folder->spec->text_has_ids && st != KAP_OK)
        json_object_update_missing(folder_ids, json_object_get(l->old_manifest, folder->spec->name));
    if (st == KAP_OK)
        record_sources(l, folder, &f);
    if (st != KAP_OK) {
        l->counts.failed++;
        kap_log(KAP_LOG_ERROR, "load", "cannot load file", kap_kv_s("file", path), kap_kv_s("err", err.msg));
    } else if (!changed) {
        l->counts.unchanged++;
    } else {
        l->counts.loaded++;
        kap_log(KAP_LOG_INFO, "load", "loaded", kap_kv_s("kind", folder->spec->name), kap_kv_s("file", path));
    }
}

/* Loads the TICKscripts of a folder, and then its YAML and JSON files. A missing folder counts as empty. */
static enum kap_status load_folder(struct load *l, const struct folder *folder, struct kap_error *err)
{
    KAP_AUTO_FREE char *dir = kap_asprintf("%s/%s", l->opt->dir, folder->spec->name);
    struct dirent **entries = NULL;
    json_object_set_new(l->new_manifest, folder->spec->name, json_object());
    const int n = scandir(dir, &entries, NULL, compare_names);
    if (n < 0)
        return errno == ENOENT ? KAP_OK : kap_fail(err, KAP_EIO, "cannot read %s: %s", dir, strerror(errno));
    for (int i = 0; i < n; i++)
        if (is_script_file(folder, entries[i]->d_name))
            load_file(l, dir, folder, entries[i]->d_name, folder->spec->load_script);
    for (int i = 0; i < n; i++) {
        if (is_tree_file(folder, entries[i]->d_name))
            load_file(l, dir, folder, entries[i]->d_name, folder->spec->load_tree);
        kap_free(entries[i]);
    }
    kap_free(entries);
    return KAP_OK;
}

/* --- The manifest, and deleting what has no file --- */

/* Reads the manifest of the previous load. A missing or damaged one counts as empty. */
static enum kap_status read_manifest(struct load *l, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    l->old_manifest = json_object();
    if (access(l->opt->manifest_path, F_OK) != 0)
        return KAP_OK;
    if (kap_data_read_file(l->opt->manifest_path, KAP_LOAD_FILE_BYTES, &text, err) == KAP_EIO)
        return KAP_EIO;
    json_t *tree = json_loadb(text.p ? text.p : "", text.n, 0, NULL);
    if (!json_is_object(tree)) {
        json_decref(tree);
        kap_damage_move(l->opt->manifest_path,
                        "definitions whose files were removed since the last start are not deleted");
        return KAP_OK;
    }
    json_decref(l->old_manifest);
    l->old_manifest = tree;
    return KAP_OK;
}

static enum kap_status write_manifest(const struct load *l, struct kap_error *err)
{
    KAP_AUTO_FREE char *text = json_dumps(l->new_manifest, JSON_SORT_KEYS | JSON_INDENT(1));
    return kap_file_replace(l->opt->manifest_path, kap_str(text), err);
}

/* Returns whether this load has found a file for the ID in any folder of the same kind, as a definition may have moved
 * between them. Folders of one kind share their `drop` callback. */
static bool has_file(const struct load *l, const struct folder *folder, const char *id)
{
    for (size_t i = 0; i < l->n; i++)
        if (l->folders[i].spec->drop == folder->spec->drop &&
            json_object_get(json_object_get(l->new_manifest, l->folders[i].spec->name), id))
            return true;
    return false;
}

/* Returns whether a missing file of the folder means that its definition is to be deleted. Kubernetes writes all files
 * of a volume into a new folder, and then points the link `..data` to it, so such a volume is never half written. */
static bool may_delete(const struct load *l, const struct folder *folder)
{
    KAP_AUTO_FREE char *whole = kap_asprintf("%s/..data", l->opt->dir);
    KAP_AUTO_FREE char *own = kap_asprintf("%s/%s/..data", l->opt->dir, folder->spec->name);
    return !l->opt->is_automatic || (l->is_consistent && (access(whole, F_OK) == 0 || access(own, F_OK) == 0));
}

/* Deletes the definitions whose files were removed. Those that cannot be deleted stay in the manifest, so the next load
 * tries again. */
static void remove_missing(struct load *l, const struct folder *folder)
{
    const char *id, *kind = folder->spec->name;
    json_t *value;
    struct kap_error err;
    json_object_foreach(json_object_get(l->old_manifest, kind), id, value)
    {
        if (has_file(l, folder, id))
            continue;
        if (!may_delete(l, folder)) {
            add_to_manifest(l, folder, kap_str(id));
            l->counts.kept++;
            kap_log(KAP_LOG_WARN, "load", "a definition whose file is missing stays until a reload is requested",
                    kap_kv_s("kind", kind), kap_kv_s("id", id));
        } else if (folder->spec->drop(folder->ctx, kap_str(id), &err) == KAP_OK) {
            l->counts.removed++;
            kap_log(KAP_LOG_INFO, "load", "deleted a definition whose file was removed", kap_kv_s("kind", kind),
                    kap_kv_s("id", id));
        } else {
            add_to_manifest(l, folder, kap_str(id));
            kap_log(KAP_LOG_ERROR, "load", "cannot delete a definition whose file was removed", kap_kv_s("kind", kind),
                    kap_kv_s("id", id), kap_kv_s("err", err.msg));
        }
    }
}

/* --- The whole directory --- */

static int compare_load_ranks(const void *a, const void *b)
{
    return ((const struct folder *)a)->spec->load_rank - ((const struct folder *)b)->spec->load_rank;
}

static int compare_drop_ranks(const void *a, const void *b)
{
    return ((const struct folder *)a)->spec->drop_rank - ((const struct folder *)b)->spec->drop_rank;
}

/* Collects the folders of all kinds of definitions. */
static void find_folders(struct load *l)
{
    KAP_GROW(l->folders, l->cap, 1); /* qsort() needs a non-NULL array, even an empty one. */
    for (enum kap_definition_kind kind = 0; kind < KAP_DEFINITION_KINDS; kind++) {
        struct folder f;
        for (f.spec = kap_definitions_folders(l->opt->definitions, kind, &f.ctx); f.spec && f.spec->name; f.spec++) {
            KAP_GROW(l->folders, l->cap, l->n + 1);
            l->folders[l->n++] = f;
        }
    }
}

uint64_t kap_load_stamp_files(const struct kap_load_options *options)
{
    struct load l = { .opt = options };
    uint64_t stamp = 0;
    find_folders(&l);
    for (const struct folder *folder = l.folders; folder < l.folders + l.n; folder++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", options->dir, folder->spec->name);
        DIR *dir = opendir(path);
        if (!dir)
            continue;
        for (const struct dirent *entry; (entry = readdir(dir));) {
            KAP_AUTO_FREE char *file = kap_asprintf("%s/%s", path, entry->d_name);
            if (is_script_file(folder, entry->d_name) || is_tree_file(folder, entry->d_name))
                stamp += kap_stamp_file(file);
        }
        closedir(dir);
    }
    kap_free(l.folders);
    return stamp;
}

static enum kap_status load_all(struct load *l, struct kap_error *err)
{
    const uint64_t stamp = l->opt->is_automatic ? kap_load_stamp_files(l->opt) : 0;
    KAP_TRY(read_manifest(l, err));
    l->new_manifest = json_object();
    find_folders(l);
    qsort(l->folders, l->n, sizeof *l->folders, compare_load_ranks);
    /* An unreadable folder, such as that of the handlers, must not keep the tasks from being loaded. */
    enum kap_status st = KAP_OK;
    for (size_t i = 0; i < l->n; i++)
        if (load_folder(l, &l->folders[i], err) != KAP_OK)
            st = KAP_EIO;
    KAP_TRY(st);
    l->is_consistent = l->opt->is_automatic && stamp == kap_load_stamp_files(l->opt);
    qsort(l->folders, l->n, sizeof *l->folders, compare_drop_ranks);
    for (size_t i = 0; i < l->n; i++)
        remove_missing(l, &l->folders[i]);
    return write_manifest(l, err);
}

enum kap_status kap_load(const struct kap_load_options *options, struct kap_load_counts *ret, struct kap_error *err)
{
    struct load l = { .opt = options };
    if (access(options->dir, F_OK) != 0) {
        kap_log(KAP_LOG_INFO, "load", "the load directory does not exist", kap_kv_s("dir", options->dir));
        *ret = l.counts;
        return KAP_OK;
    }
    const enum kap_status st = load_all(&l, err);
    kap_free(l.folders);
    json_decref(l.old_manifest);
    json_decref(l.new_manifest);
    if (st == KAP_OK)
        *ret = l.counts;
    return st;
}
