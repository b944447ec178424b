/* Defines tasks and templates from the files of the load directory. load.c walks the directory and calls the functions
 * in the tables at the end of this file. Each file becomes an ordinary API request, unless the definition already
 * equals it.
 *
 *     DIR/templates/NAME.tick            the template NAME
 *     DIR/tasks/NAME.tick                the task NAME; the script names its databases
 *     DIR/tasks/NAME.json|.yaml|.yml     template-id, dbrps and vars of the task NAME
 *     DIR/rules/FILE.yml                 the task FILE.ALERT for each Prometheus alerting rule */
#include "tasks/internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "config/definitions/references.h"
#include "tasks/files.h"
#include "tasks/rule_files.h"

/* Appends the JSON text of `tree` to `out`, and returns the contents of `out`. */
static struct kap_str dump_json(const json_t *tree, struct kap_buf *out)
{
    KAP_AUTO_FREE char *text = json_dumps(tree, JSON_COMPACT);
    kap_buf_adds(out, text ? text : "null");
    return kap_buf_str(out);
}

static bool are_vars_equal(const struct kap_tick_vars *a, const struct kap_tick_vars *b)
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

static bool are_dbrps_equal(const struct kap_definition *def, const struct kap_task_request *rq)
{
    bool same = def->ndbrps == rq->ndbrps;
    for (size_t i = 0; same && i < rq->ndbrps; i++)
        same = kap_str_eq(def->dbrps[i].db, rq->dbrps[i].db) && kap_str_eq(def->dbrps[i].rp, rq->dbrps[i].rp);
    return same;
}

/* Returns true if the request that was made from a file would change nothing. A task that has failed or is disabled
 * needs the request to start it, except that `keeps_disabled` leaves a disabled one alone. */
static bool is_up_to_date(struct kap_tasks *t, enum kap_definition_kind kind, const struct kap_definition_file *f,
                          const struct kap_definition *def, const struct kap_task_request *rq)
{
    if ((rq->script.n > 0 && !kap_str_eq(rq->script, def->script)) ||
        (rq->template_id.n > 0 && !kap_str_eq(rq->template_id, def->template_id)) ||
        (rq->ndbrps > 0 && !are_dbrps_equal(def, rq)) ||
        (rq->has_vars && (rq->has_bad_vars || !are_vars_equal(&rq->vars, &def->vars))))
        return false;
    if (kind == KAP_DEFINITION_TEMPLATE)
        return true;
    KAP_AUTO_FREE char *error = kap_tasks_get_error(t, def->id);
    return def->enabled ? error == NULL : f->keeps_disabled;
}

/* Updates only the name of the file from which a task is defined. This must not be called while a member of a cluster
 * starts: its definition may be outdated, and would then replace the newer one. */
static enum kap_status store_file_name(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str id,
                                       struct kap_str file, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 }, ignored = { 0 };
    json_t *tree = json_pack("{s:s%}", "file", file.p, file.n);
    const enum kap_status st = kap_task_update_by(t, author, id, dump_json(tree, &body), &ignored, err);
    json_decref(tree);
    return st;
}

/* Creates or updates the task or template that is named after the file, with `tree` as the body of the request. Tasks
 * are enabled. Sets *changed unless the definition was up to date. */
static enum kap_status create_or_update(struct kap_tasks *t, enum kap_definition_kind kind,
                                        const struct kap_definition_file *f, json_t *tree, bool *changed,
                                        struct kap_error *err)
{
    const struct kap_str id = f->name;
    KAP_AUTO_FREE char *program = kap_asprintf("file %s", f->path);
    const struct kap_task_author author = { .access.right = KAP_HOST_EXEC, .program = kap_str(program) };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    struct kap_task_request rq;
    const bool is_task = kind == KAP_DEFINITION_TASK;
    struct kap_definition *old = kap_tasks_get(t, kind, id);
    KAP_AUTO_FREE char *file = kap_task_file_shorten_path(f->path);
    if (is_task)
        json_object_set_new(tree, "file", json_string(file));
    if (old == NULL) {
        *changed = true;
        json_object_set_new(tree, "id", json_stringn(id.p, id.n));
        if (is_task)
            json_object_set_new(tree, "status", json_string("enabled"));
        const struct kap_str text = dump_json(tree, &body);
        return is_task ? kap_task_create_by(t, &author, text, &ignored, err)
                       : kap_template_create(t, text, KAP_HOST_FULL_ACCESS, &ignored, err);
    }
    json_object_del(tree, "status");
    if (is_task) { /* A reload makes the task use its new definition, while unchanged nodes keep their state. */
        json_object_set_new(tree, "status", json_string("enabled"));
        json_object_set_new(tree, "reload", json_true());
    }
    const struct kap_str text = dump_json(tree, &body);
    enum kap_status st = kap_task_request_parse(text, &rq, err);
    if (st == KAP_OK) {
        *changed = !is_up_to_date(t, kind, f, old, &rq);
        if (*changed)
            st = is_task ? kap_task_update_by(t, &author, id, text, &ignored, err)
                         : kap_template_update_by(t, &author, id, text, &ignored, err);
        else if (!f->keeps_disabled && rq.has_file && !kap_str_eq(rq.file, old->file))
            st = store_file_name(t, &author, id, rq.file, err);
        kap_task_request_done(&rq);
    }
    kap_definition_unref(old);
    return st;
}

/* Defines a task or template from a file that holds its TICKscript. */
static enum kap_status load_script(struct kap_tasks *t, enum kap_definition_kind kind,
                                   const struct kap_definition_file *f, bool *changed, struct kap_error *err)
{
    json_t *script = json_stringn(f->text.p, f->text.n);
    if (script == NULL)
        return kap_fail(err, KAP_EINVAL, "is not valid UTF-8");
    json_t *tree = json_object();
    json_object_set_new(tree, "script", script);
    const enum kap_status st = create_or_update(t, kind, f, tree, changed, err);
    json_decref(tree);
    return st;
}

static enum kap_status load_template_script(void *tasks, const struct kap_definition_file *f, bool *changed,
                                            struct kap_error *err)
{
    return load_script(tasks, KAP_DEFINITION_TEMPLATE, f, changed, err);
}

static enum kap_status load_task_script(void *tasks, const struct kap_definition_file *f, bool *changed,
                                        struct kap_error *err)
{
    return load_script(tasks, KAP_DEFINITION_TASK, f, changed, err);
}

/* Defines a task from a YAML or JSON file. Files with test cases are skipped. */
static enum kap_status load_task_file(void *tasks, const struct kap_definition_file *f, bool *changed,
                                      struct kap_error *err)
{
    json_t *tree = NULL;
    if (kap_task_file_is_test(f->path, f->text))
        return KAP_OK;
    KAP_TRY(kap_task_file_read(f->text, &tree, err));
    json_object_del(tree, "id"); /* The name of the file is the ID. */
    enum kap_status st = kap_references_resolve(json_object_get(tree, "vars"), f->path, err);
    if (st == KAP_OK)
        st = create_or_update(tasks, KAP_DEFINITION_TASK, f, tree, changed, err);
    json_decref(tree);
    return st;
}

/* Defines the task for one alerting rule. `f->ids` maps the ID of each such task to the name of its file, which detects
 * two files that define the same task. */
static enum kap_status load_rule(void *tasks, const struct kap_definition_file *f, const struct kap_rule_task *rule,
                                 bool *changed, struct kap_error *err)
{
    const char *name = strrchr(f->path, '/') + 1, *owner = json_string_value(json_object_get(f->ids, rule->id));
    if (owner && strcmp(owner, name) != 0)
        return kap_fail(err, KAP_EINVAL, "%s defines the task %s too", owner, rule->id);
    json_t *value = json_string(name);
    json_object_set_new(f->ids, rule->id, value ? value : json_true());
    struct kap_definition_file one = *f;
    one.name = kap_str(rule->id);
    one.text = rule->script;
    const enum kap_status st = load_task_script(tasks, &one, changed, err);
    /* Retry as an update if another member has just created the task from the same file. */
    return st == KAP_EEXIST ? load_task_script(tasks, &one, changed, err) : st;
}

/* Defines the tasks of a Prometheus rule file, and logs its warnings. Continues after a rule that fails, and returns
 * the first error. */
static enum kap_status load_rule_file(void *tasks, const struct kap_definition_file *f, bool *changed,
                                      struct kap_error *err)
{
    struct kap_rule_file file;
    enum kap_status st = kap_rule_file_read(f->path, f->text, &file, err);
    for (size_t i = 0; i < file.nwarnings; i++)
        kap_log(KAP_LOG_WARN, "load", "a part of a rule file is not used",
                kap_kv_s("file", kap_arena_printf(file.arena, "%s:%zu", f->path, file.warnings[i].line)),
                kap_kv_s("reason", file.warnings[i].text));
    for (size_t i = 0; i < file.ntasks; i++) {
        struct kap_error why;
        bool is_changed = false;
        if (load_rule(tasks, f, &file.tasks[i], &is_changed, &why) != KAP_OK && st == KAP_OK)
            st = kap_fail(err, why.status, "%s:%zu: %s", f->path, file.tasks[i].line, why.msg);
        *changed |= is_changed;
    }
    kap_rule_file_done(&file);
    return st;
}

static enum kap_status delete_template(void *tasks, struct kap_str id, struct kap_error *err)
{
    return kap_template_delete(tasks, id, err);
}

static enum kap_status delete_task(void *tasks, struct kap_str id, struct kap_error *err)
{
    return kap_task_delete(tasks, id, err);
}

/* A task needs its template, so the ranks load templates before tasks and delete them after tasks. */
const struct kap_definition_folder kap_template_folders[] = {
    { "templates", .load_rank = 1, .drop_rank = 4, .load_script = load_template_script, .drop = delete_template },
    { 0 },
};
const struct kap_definition_folder kap_task_folders[] = {
    { "tasks", .load_rank = 2, .drop_rank = 3, .load_script = load_task_script, .load_tree = load_task_file,
      .drop = delete_task },
    { KAP_RULES_FOLDER, .load_rank = 2, .drop_rank = 3, .text_has_ids = true, .load_tree = load_rule_file,
      .drop = delete_task, .extension = KAP_RULES_EXTENSION },
    { 0 },
};
