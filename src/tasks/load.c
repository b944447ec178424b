#include "tasks/load.h"

#include "base/files.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "config/definitions/files.h"
#include "storage/damage.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

struct folder {
    const struct kap_definition_folder *is;
    void *ctx;
};

/* The IDs are remembered by folder: {"tasks": {"cpu": true}, "templates": {}, "handlers": {"TOPIC/ID": true}}. */
struct load {
    const struct kap_load_options *opt;
    struct folder *folders;
    size_t n, cap;
    json_t *known, *seen; /* in earlier runs; in this one */
    struct kap_load_counts counts;
};

static void remember(struct load *l, const struct folder *folder, struct kap_str id)
{
    json_object_setn_new(json_object_get(l->seen, folder->is->name), id.p, id.n, json_true());
}

/* --- files --- */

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
        char *room = out->n <= KAP_LOAD_FILE_BYTES ? kap_buf_reserve(out, 65536) : NULL;
        n = room ? read(fd, room, 65536) : 0;
        out->n += n > 0 ? (size_t)n : 0;
    } while (n > 0 || (n < 0 && errno == EINTR));
    const int failed = n < 0 ? errno : 0;
    close(fd);
    if (failed)
        return kap_fail(err, KAP_EIO, "cannot be read: %s", strerror(failed));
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

static const char *const scripts[] = { ".tick", NULL }, *const trees[] = { ".json", ".yaml", ".yml", NULL };

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static void load_file(struct load *l, const char *dir, const struct folder *folder, const char *name,
                      kap_definition_take_fn take)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, name);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    bool changed = false;
    enum kap_status st = read_file(path, &text, &err);
    const struct kap_definition_file f = { .path = path,
                                           .name = kap_strn(name, (size_t)(strrchr(name, '.') - name)),
                                           .text = kap_buf_str(&text),
                                           .keeps_disabled = l->opt->keeps_disabled,
                                           .ids = json_object_get(l->seen, folder->is->name) };
    if (st == KAP_OK)
        st = take(folder->ctx, &f, &changed, &err);
    if (st == KAP_EEXIST) { /* Another member has loaded the same file at this moment. */
        changed = false;
        st = take(folder->ctx, &f, &changed, &err);
    }
    /* A mistake in a file deletes nothing. If the file may have had any ID, all definitions of the folder stay. */
    if (!folder->is->text_has_ids)
        remember(l, folder, f.name);
    else if (st != KAP_OK)
        json_object_update_missing(f.ids, json_object_get(l->known, folder->is->name));
    if (st != KAP_OK) {
        l->counts.failed++;
        kap_log(KAP_LOG_ERROR, "load", "cannot load file", kap_kv_s("file", path), kap_kv_s("err", err.msg));
    } else if (!changed) {
        l->counts.unchanged++;
    } else {
        l->counts.loaded++;
        kap_log(KAP_LOG_INFO, "load", "loaded", kap_kv_s("kind", folder->is->name), kap_kv_s("file", path));
    }
}

/* Loads the scripts of a folder, and then its other files. */
static enum kap_status load_folder(struct load *l, const struct folder *folder, struct kap_error *err)
{
    KAP_AUTO_FREE char *dir = kap_asprintf("%s/%s", l->opt->dir, folder->is->name);
    struct dirent **entries = NULL;
    json_object_set_new(l->seen, folder->is->name, json_object());
    const int n = scandir(dir, &entries, NULL, by_name);
    if (n < 0)
        return errno == ENOENT ? KAP_OK : kap_fail(err, KAP_EIO, "cannot read %s: %s", dir, strerror(errno));
    for (int i = 0; i < n && folder->is->take_script; i++)
        if (has_extension(entries[i]->d_name, scripts))
            load_file(l, dir, folder, entries[i]->d_name, folder->is->take_script);
    for (int i = 0; i < n; i++) {
        const char *const own[] = { folder->is->extension, NULL };
        if (folder->is->take_tree &&
            (has_extension(entries[i]->d_name, trees) || has_extension(entries[i]->d_name, own)))
            load_file(l, dir, folder, entries[i]->d_name, folder->is->take_tree);
        kap_free(entries[i]);
    }
    kap_free(entries);
    return KAP_OK;
}

/* --- memory --- */

static enum kap_status read_memory(struct load *l, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    l->known = json_object();
    if (access(l->opt->memory, F_OK) != 0)
        return KAP_OK;
    if (kap_data_read_file(l->opt->memory, KAP_LOAD_FILE_BYTES, &text, err) == KAP_EIO)
        return KAP_EIO;
    json_t *tree = json_loadb(text.p ? text.p : "", text.n, 0, NULL);
    if (!json_is_object(tree)) {
        json_decref(tree);
        kap_damage_move(l->opt->memory, "definitions whose files were removed since the last start are not deleted");
        return KAP_OK;
    }
    json_decref(l->known);
    l->known = tree;
    return KAP_OK;
}

static enum kap_status write_memory(const struct load *l, struct kap_error *err)
{
    KAP_AUTO_FREE char *text = json_dumps(l->seen, JSON_SORT_KEYS | JSON_INDENT(1));
    return kap_file_replace(l->opt->memory, kap_str(text), err);
}

/* A definition may have moved between two folders of its kind. */
static bool has_file(const struct load *l, const struct folder *folder, const char *id)
{
    for (size_t i = 0; i < l->n; i++)
        if (l->folders[i].is->drop == folder->is->drop &&
            json_object_get(json_object_get(l->seen, l->folders[i].is->name), id))
            return true;
    return false;
}

/* Deletes definitions whose file was removed. Those that cannot be deleted are tried again the next time. */
static void remove_missing(struct load *l, const struct folder *folder)
{
    const char *id, *kind = folder->is->name;
    json_t *value;
    struct kap_error err;
    json_object_foreach(json_object_get(l->known, kind), id, value)
    {
        if (has_file(l, folder, id))
            continue;
        if (folder->is->drop(folder->ctx, kap_str(id), &err) == KAP_OK) {
            l->counts.removed++;
            kap_log(KAP_LOG_INFO, "load", "deleted a definition whose file was removed", kap_kv_s("kind", kind),
                    kap_kv_s("id", id));
        } else {
            remember(l, folder, kap_str(id));
            kap_log(KAP_LOG_ERROR, "load", "cannot delete a definition whose file was removed", kap_kv_s("kind", kind),
                    kap_kv_s("id", id), kap_kv_s("err", err.msg));
        }
    }
}

/* --- all folders --- */

static int by_load_rank(const void *a, const void *b)
{
    return ((const struct folder *)a)->is->load_rank - ((const struct folder *)b)->is->load_rank;
}

static int by_drop_rank(const void *a, const void *b)
{
    return ((const struct folder *)a)->is->drop_rank - ((const struct folder *)b)->is->drop_rank;
}

static void find_folders(struct load *l)
{
    KAP_GROW(l->folders, l->cap, 1); /* qsort() needs an array even if it is empty */
    for (enum kap_definition_kind kind = 0; kind < KAP_DEFINITION_KINDS; kind++) {
        struct folder f;
        for (f.is = kap_definitions_folders(l->opt->definitions, kind, &f.ctx); f.is && f.is->name; f.is++) {
            KAP_GROW(l->folders, l->cap, l->n + 1);
            l->folders[l->n++] = f;
        }
    }
}

static enum kap_status load_all(struct load *l, struct kap_error *err)
{
    KAP_TRY(read_memory(l, err));
    l->seen = json_object();
    find_folders(l);
    qsort(l->folders, l->n, sizeof *l->folders, by_load_rank);
    for (size_t i = 0; i < l->n; i++)
        KAP_TRY(load_folder(l, &l->folders[i], err));
    qsort(l->folders, l->n, sizeof *l->folders, by_drop_rank);
    for (size_t i = 0; i < l->n; i++)
        remove_missing(l, &l->folders[i]);
    return write_memory(l, err);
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
    json_decref(l.known);
    json_decref(l.seen);
    if (st == KAP_OK)
        *ret = l.counts;
    return st;
}
