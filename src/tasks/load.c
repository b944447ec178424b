#include "tasks/load.h"

#include "alerts/notify/spec.h"
#include "alerts/oncall/read.h"
#include "base/files.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "storage/damage.h"
#include "tasks/files.h"
#include "tasks/internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* What is remembered: {"tasks": {"cpu": true}, "templates": {}, "handlers": {"TOPIC/ID": true}}. */
struct load {
    const struct kap_load_options *opt;
    json_t *known; /* from earlier runs */
    json_t *seen;  /* handlers of this file */
    struct kap_load_counts counts;
};

struct file {
    const char *path;
    const struct kind *kind;
    struct kap_str id; /* the name without its extension */
    struct kap_str text;
};

enum kept { CHANGED, UNCHANGED };
typedef enum kap_status (*take_fn)(struct load *l, const struct file *f, enum kept *ret, struct kap_error *err);

struct kind {
    const char *folder;
    enum kap_definition_kind stored_as;
    take_fn take_script, take_tree; /* NULL: the folder has no such files */
    enum kap_oncall_kind on_call;
};

static void remember(struct load *l, const char *kind, struct kap_str id)
{
    KAP_AUTO_FREE char *key = kap_strndup(id.p, id.n);
    json_object_set_new(json_object_get(l->seen, kind), key, json_true());
}

/* --- tasks and templates --- */

static struct kap_str text_of(const json_t *tree, struct kap_buf *out)
{
    KAP_AUTO_FREE char *text = json_dumps(tree, JSON_COMPACT);
    kap_buf_adds(out, text ? text : "null");
    return kap_buf_str(out);
}

static bool same_vars(const struct kap_tick_vars *a, const struct kap_tick_vars *b)
{
    KAP_AUTO_BUF struct kap_buf ta = { 0 };
    KAP_AUTO_BUF struct kap_buf tb = { 0 };
    struct kap_json j;
    kap_json_init(&j, &ta, false);
    kap_tick_vars_json(&j, a, false);
    kap_json_init(&j, &tb, false);
    kap_tick_vars_json(&j, b, false);
    return kap_str_eq(kap_buf_str(&ta), kap_buf_str(&tb));
}

static bool same_dbrps(const struct kap_definition *def, const struct kap_task_request *rq)
{
    bool same = def->ndbrps == rq->ndbrps;
    for (size_t i = 0; same && i < rq->ndbrps; i++)
        same = kap_str_eq(def->dbrps[i].db, rq->dbrps[i].db) && kap_str_eq(def->dbrps[i].rp, rq->dbrps[i].rp);
    return same;
}

/* Is the definition equal to the file already? */
static bool is_defined(const struct load *l, enum kap_definition_kind kind, const struct kap_definition *def,
                       const struct kap_task_request *rq)
{
    if ((rq->script.n > 0 && !kap_str_eq(rq->script, def->script)) ||
        (rq->template_id.n > 0 && !kap_str_eq(rq->template_id, def->template_id)) ||
        (rq->ndbrps > 0 && !same_dbrps(def, rq)) || (rq->has_vars && (rq->misfit || !same_vars(&rq->vars, &def->vars))))
        return false;
    if (kind == KAP_DEFINITION_TEMPLATE)
        return true;
    KAP_AUTO_FREE char *failed = kap_tasks_error(l->opt->tasks, def->id);
    return def->enabled ? failed == NULL : l->opt->keeps_disabled;
}

static enum kap_status define(struct load *l, const struct file *f, json_t *tree, enum kept *ret, struct kap_error *err)
{
    struct kap_tasks *t = l->opt->tasks;
    const enum kap_definition_kind kind = f->kind->stored_as;
    const struct kap_str id = f->id;
    KAP_AUTO_FREE char *program = kap_asprintf("file %s", f->path);
    const struct kap_task_author author = { .host_right = KAP_HOST_EXEC, .program = kap_str(program) };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    struct kap_task_request rq;
    const bool is_task = kind == KAP_DEFINITION_TASK;
    struct kap_definition *old = kap_tasks_get(t, kind, id);
    if (old == NULL) {
        json_object_set_new(tree, "id", json_stringn(id.p, id.n));
        if (is_task)
            json_object_set_new(tree, "status", json_string("enabled"));
        const struct kap_str text = text_of(tree, &body);
        return is_task ? kap_task_create_by(t, &author, text, &ignored, err)
                       : kap_template_create(t, text, true, &ignored, err);
    }
    json_object_del(tree, "status");
    if (is_task) { /* it takes up its new definition, what did not change in it keeps its state */
        json_object_set_new(tree, "status", json_string("enabled"));
        json_object_set_new(tree, "reload", json_true());
    }
    const struct kap_str text = text_of(tree, &body);
    enum kap_status st = kap_task_request_parse(text, &rq, err);
    if (st == KAP_OK) {
        if (is_defined(l, kind, old, &rq))
            *ret = UNCHANGED;
        else
            st = is_task ? kap_task_update_by(t, &author, id, text, &ignored, err)
                         : kap_template_update_by(t, &author, id, text, &ignored, err);
        kap_task_request_done(&rq);
    }
    kap_definition_unref(old);
    return st;
}

static enum kap_status take_script(struct load *l, const struct file *f, enum kept *ret, struct kap_error *err)
{
    json_t *script = json_stringn(f->text.p, f->text.n);
    if (script == NULL)
        return kap_fail(err, KAP_EINVAL, "is not valid UTF-8");
    json_t *tree = json_object();
    json_object_set_new(tree, "script", script);
    const enum kap_status st = define(l, f, tree, ret, err);
    json_decref(tree);
    return st;
}

static enum kap_status take_task_file(struct load *l, const struct file *f, enum kept *ret, struct kap_error *err)
{
    json_t *tree = NULL;
    KAP_TRY(kap_task_file_read(f->text, &tree, err));
    json_object_del(tree, "id"); /* the file's name is */
    const enum kap_status st = define(l, f, tree, ret, err);
    json_decref(tree);
    return st;
}

/* --- people and schedules --- */

static enum kap_status take_on_call(struct load *l, const struct file *f, enum kept *ret, struct kap_error *err)
{
    json_t *tree;
    KAP_TRY(kap_on_call_read_file(f->text, f->id, &tree, err));
    json_t *had = kap_oncall_get(l->opt->oncall, f->kind->on_call, f->id);
    *ret = json_equal(had, tree) ? UNCHANGED : CHANGED;
    const enum kap_status st = *ret == CHANGED
                                   ? kap_oncall_put(l->opt->oncall, f->kind->on_call, tree, KAP_HOST_EXEC, NULL, err)
                                   : KAP_OK;
    json_decref(had);
    json_decref(tree);
    return st;
}

/* --- handlers --- */

/* Rules that the file does not set are the defaults of a new handler, which the server has added. */
static bool same_rules(const struct kap_handler_rules *had, const struct kap_handler_rules *wanted)
{
    KAP_AUTO_BUF struct kap_buf a = { 0 }, b = { 0 };
    struct kap_handler_rules all = *wanted;
    struct kap_json j;
    if (all.end == KAP_END_UNSET)
        all.end = had->end;
    kap_json_init(&j, &a, false);
    kap_json_object(&j);
    kap_handler_rules_json(had, &j);
    kap_json_init(&j, &b, false);
    kap_json_object(&j);
    kap_handler_rules_json(&all, &j);
    return kap_str_eq(kap_buf_str(&a), kap_buf_str(&b));
}

static bool same_handler(const struct kap_handler_spec *a, const struct kap_handler_spec *b)
{
    return strcmp(a->kind, b->kind) == 0 && strcmp(a->match, b->match) == 0 && a->concurrency == b->concurrency &&
           a->rate_limit == b->rate_limit && same_rules(&a->rules, &b->rules) &&
           (json_equal(a->options, b->options) ||
            (json_object_size(a->options) == 0 && json_object_size(b->options) == 0));
}

static enum kap_status put_handler(struct load *l, const struct kap_handler_spec *spec, enum kept *ret,
                                   struct kap_error *err)
{
    struct kap_handler_spec old;
    KAP_TRY(kap_handler_spec_check(spec, err));
    const enum kap_status there = kap_topic_handlers_get(l->opt->handlers, kap_str(spec->topic), kap_str(spec->id),
                                                         &old, err);
    if (there != KAP_OK && there != KAP_ENOTFOUND)
        return there;
    if (there == KAP_OK) {
        *ret = same_handler(&old, spec) ? UNCHANGED : CHANGED;
        kap_handler_spec_done(&old);
    }
    if (*ret == UNCHANGED)
        return KAP_OK;
    return kap_topic_handlers_put(l->opt->handlers, spec, there == KAP_OK ? spec->id : NULL, err);
}

static enum kap_status take_one_handler(struct load *l, const json_t *tree, enum kept *ret, struct kap_error *err)
{
    struct kap_handler_spec spec;
    KAP_TRY(kap_handler_spec_read(tree, NULL, &spec, err));
    const enum kap_status st = put_handler(l, &spec, ret, err);
    KAP_AUTO_FREE char *key = kap_asprintf("%s/%s", spec.topic, spec.id);
    remember(l, "handlers", kap_str(key));
    kap_handler_spec_done(&spec);
    return st;
}

static enum kap_status take_handler(struct load *l, const struct file *f, enum kept *ret, struct kap_error *err)
{
    json_t *list = NULL;
    KAP_TRY(kap_handler_file_read(f->text, &list, err));
    enum kap_status st = KAP_OK;
    bool changed = false;
    for (size_t i = 0; i < json_array_size(list) && st == KAP_OK; i++) {
        *ret = CHANGED;
        st = take_one_handler(l, json_array_get(list, i), ret, err);
        changed = changed || *ret == CHANGED;
    }
    *ret = changed ? CHANGED : UNCHANGED;
    json_decref(list);
    return st;
}

/* --- files --- */

static const struct kind templates = { "templates", KAP_DEFINITION_TEMPLATE, take_script };
static const struct kind tasks = { "tasks", KAP_DEFINITION_TASK, take_script, take_task_file };
static const struct kind people = { "people", KAP_DEFINITION_ON_CALL, NULL, take_on_call, KAP_ONCALL_PERSON };
static const struct kind schedules = { "schedules", KAP_DEFINITION_ON_CALL, NULL, take_on_call, KAP_ONCALL_SCHEDULE };
static const struct kind handlers = { "handlers", KAP_DEFINITION_HANDLER, NULL, take_handler };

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

static void load_file(struct load *l, const char *dir, const struct kind *kind, const char *name, take_fn take)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", dir, name);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    struct file f = { .path = path, .kind = kind };
    f.id = kap_strn(name, (size_t)(strrchr(name, '.') - name));
    enum kept kept = CHANGED;
    enum kap_status st = read_file(path, &text, &err);
    f.text = kap_buf_str(&text);
    if (st == KAP_OK)
        st = take(l, &f, &kept, &err);
    if (kind != &handlers)
        remember(l, kind->folder, f.id); /* also when it failed: a mistake in a file deletes nothing */
    if (st != KAP_OK) {
        l->counts.failed++;
        kap_log(KAP_LOG_ERROR, "load", "cannot load file", kap_kv_s("file", path), kap_kv_s("err", err.msg));
    } else if (kept == UNCHANGED) {
        l->counts.unchanged++;
    } else {
        l->counts.loaded++;
        kap_log(KAP_LOG_INFO, "load", "loaded", kap_kv_s("kind", kind->folder), kap_kv_s("file", path));
    }
}

/* Loads the scripts of a folder, and then its other files. */
static enum kap_status load_folder(struct load *l, const struct kind *kind, struct kap_error *err)
{
    KAP_AUTO_FREE char *dir = kap_asprintf("%s/%s", l->opt->dir, kind->folder);
    struct dirent **entries = NULL;
    json_object_set_new(l->seen, kind->folder, json_object());
    const int n = scandir(dir, &entries, NULL, by_name);
    if (n < 0)
        return errno == ENOENT ? KAP_OK : kap_fail(err, KAP_EIO, "cannot read %s: %s", dir, strerror(errno));
    for (int i = 0; i < n && kind->take_script; i++)
        if (has_extension(entries[i]->d_name, scripts))
            load_file(l, dir, kind, entries[i]->d_name, kind->take_script);
    for (int i = 0; i < n; i++) {
        if (kind->take_tree && has_extension(entries[i]->d_name, trees))
            load_file(l, dir, kind, entries[i]->d_name, kind->take_tree);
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

static enum kap_status delete_one(const struct load *l, const struct kind *kind, const char *id, struct kap_error *err)
{
    if (kind == &tasks)
        return kap_task_delete(l->opt->tasks, kap_str(id), err);
    if (kind == &templates)
        return kap_template_delete(l->opt->tasks, kap_str(id), err);
    if (kind != &handlers)
        return kap_oncall_drop(l->opt->oncall, kind->on_call, kap_str(id), err);
    const char *slash = strchr(id, '/');
    if (slash == NULL)
        return KAP_OK;
    return kap_topic_handlers_drop(l->opt->handlers, kap_strn(id, (size_t)(slash - id)), kap_str(slash + 1), err);
}

/* Deletes definitions whose file was removed. Those that cannot be deleted are tried again the next time. */
static void remove_missing(struct load *l, const struct kind *k)
{
    const char *id, *kind = k->folder;
    json_t *value;
    struct kap_error err;
    json_object_foreach(json_object_get(l->known, kind), id, value)
    {
        if (json_object_get(json_object_get(l->seen, kind), id))
            continue;
        if (delete_one(l, k, id, &err) == KAP_OK) {
            l->counts.removed++;
            kap_log(KAP_LOG_INFO, "load", "deleted a definition whose file was removed", kap_kv_s("kind", kind),
                    kap_kv_s("id", id));
        } else {
            remember(l, kind, kap_str(id));
            kap_log(KAP_LOG_ERROR, "load", "cannot delete a definition whose file was removed", kap_kv_s("kind", kind),
                    kap_kv_s("id", id), kap_kv_s("err", err.msg));
        }
    }
}

static enum kap_status load_all(struct load *l, struct kap_error *err)
{
    KAP_TRY(read_memory(l, err));
    l->seen = json_object();
    KAP_TRY(load_folder(l, &templates, err));
    KAP_TRY(load_folder(l, &tasks, err));
    KAP_TRY(load_folder(l, &people, err));
    KAP_TRY(load_folder(l, &schedules, err));
    remove_missing(l, &schedules);
    remove_missing(l, &people);
    const size_t failed = l->counts.failed;
    KAP_TRY(load_folder(l, &handlers, err));
    /* A file that cannot be read does not show which handler it defines, so all handlers stay. */
    if (l->counts.failed > failed)
        json_object_update_missing(json_object_get(l->seen, "handlers"), json_object_get(l->known, "handlers"));
    remove_missing(l, &tasks);
    remove_missing(l, &templates);
    remove_missing(l, &handlers);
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
    json_decref(l.known);
    json_decref(l.seen);
    if (st == KAP_OK)
        *ret = l.counts;
    return st;
}
