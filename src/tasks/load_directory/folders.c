/* Defines tasks and templates from the files of the load directory. load.c walks the directory and calls the functions
 * in the tables at the end of this file. Each file becomes an API request that creates or replaces a definition,
 * unless the definition already equals the file.
 *
 *     DIR/templates/NAME.tick            the template NAME
 *     DIR/tasks/NAME.tick                the task NAME; the script names its databases
 *     DIR/tasks/NAME.json|.yaml|.yml     template-id, dbrps and vars of the task NAME
 *     DIR/rules/FILE.yml                 the task FILE.ALERT for each Prometheus alerting rule */
#include "tasks/internal.h"

#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "config/definitions/references.h"
#include "tasks/load_directory/compare.h"
#include "tasks/load_directory/file_keys.h"
#include "tasks/load_directory/files.h"
#include "tasks/outlines.h"
#include "tasks/prometheus_rules/rule_files.h"

/* Appends the JSON text of `tree` to `out`, and returns the contents of `out`. */
static struct kap_str dump_json(const json_t *tree, struct kap_buf *out)
{
    KAP_AUTO_FREE char *text = json_dumps(tree, JSON_COMPACT);
    kap_buf_adds(out, text ? text : "null");
    return kap_buf_str(out);
}

/* Returns true if the request `tree`, which was made from a file, would change nothing. A task that has failed or is
 * disabled needs the request to start it, except that `keeps_disabled` leaves a disabled one alone. */
static bool is_up_to_date(struct kap_tasks *t, enum kap_definition_kind kind, const struct kap_definition_file *f,
                          const struct kap_definition *def, const json_t *tree)
{
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    json_t *stored = kap_tasks_get_rule(t, kind, def->id);
    json_t *tmpl = kap_tasks_get_rule(t, KAP_DEFINITION_TEMPLATE, kap_json_get_str(tree, "template-id"));
    const bool is_same = kap_task_compare(tree, stored, json_object_get(tmpl, "script"), "", &ignored);
    json_decref(stored);
    json_decref(tmpl);
    if (!is_same || kind == KAP_DEFINITION_TEMPLATE)
        return is_same;
    KAP_AUTO_FREE char *error = kap_tasks_get_error(t, def->id);
    return def->enabled ? error == NULL : f->keeps_disabled;
}

/* Returns whether `script` evaluates with the variables of the task. */
static bool fits_task(struct kap_tasks *t, const struct kap_definition *task, struct kap_str script)
{
    struct kap_definition *def = kap_definition_copy(task);
    struct kap_graph *graph = NULL;
    struct kap_error ignored;
    def->script = kap_arena_str(def->arena, script);
    const bool fits = kap_definition_build_graph(t, def, false, &graph, NULL, NULL, &ignored) == KAP_OK;
    kap_graph_unref(graph);
    kap_definition_unref(def);
    return fits;
}

/* Returns a new array with the IDs of the template's tasks that come from files and whose variables do not fit its new
 * script. They keep running the old script until their own files are loaded, which may have the new variables. */
static json_t *list_unfit_tasks(struct kap_tasks *t, struct kap_str template_id, struct kap_str script)
{
    size_t n;
    json_t *ids = json_array();
    struct kap_definition **v = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    for (size_t i = 0; i < n; i++) {
        if (v[i]->file.n > 0 && kap_str_eq(v[i]->template_id, template_id) && !fits_task(t, v[i], script)) {
            json_array_append_new(ids, json_stringn(v[i]->id.p, v[i]->id.n));
            kap_log(KAP_LOG_INFO, "load", "a task keeps the former script of its template until its file is loaded",
                    kap_kv_n("task", v[i]->id), kap_kv_n("file", v[i]->file));
        }
        kap_definition_unref(v[i]);
    }
    kap_free(v);
    return ids;
}

/* Updates only the name of the file from which a task is defined. This must not be called while a member of a cluster
 * starts: its definition may be outdated, and would then replace the newer one. */
static enum kap_status store_file_name(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str id,
                                       struct kap_str file, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 }, ignored = { 0 };
    json_auto_t *tree = json_pack("{s:s%}", "file", file.p, file.n);
    return kap_task_update_by(t, author, id, dump_json(tree, &body), &ignored, err);
}

/* Creates or replaces the task or template that is named after the file, with `tree` as the body of the request. Tasks
 * are enabled. Sets *changed unless the definition was up to date. */
static enum kap_status create_or_replace(struct kap_tasks *t, enum kap_definition_kind kind,
                                         const struct kap_definition_file *f, json_t *tree, bool *changed,
                                         struct kap_error *err)
{
    const struct kap_str id = f->name;
    KAP_AUTO_FREE char *program = kap_asprintf("file %s", f->path);
    const struct kap_task_author author = { .access.right = KAP_HOST_EXEC, .program = kap_str(program) };
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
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
    json_object_set_new(tree, "replace", json_true());
    enum kap_status st = KAP_OK;
    *changed = !is_up_to_date(t, kind, f, old, tree);
    if (*changed && is_task) {
        st = kap_task_update_by(t, &author, id, dump_json(tree, &body), &ignored, err);
    } else if (*changed) {
        json_object_set_new(tree, "except-tasks", list_unfit_tasks(t, id, kap_json_get_str(tree, "script")));
        st = kap_template_update_by(t, &author, id, dump_json(tree, &body), &ignored, err);
    } else if (is_task && !f->keeps_disabled && json_object_get(tree, "file") && !kap_str_is(old->file, file)) {
        st = store_file_name(t, &author, id, kap_str(file), err);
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
    json_auto_t *tree = json_object();
    json_object_set_new(tree, "script", script);
    KAP_TRY(kap_references_resolve_rule(tree, f->path, err));
    return create_or_replace(t, kind, f, tree, changed, err);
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

/* Fails if the task file has an unknown key and would remove a part of its task. Otherwise logs such keys. */
static enum kap_status check_task_keys(struct kap_tasks *t, const struct kap_definition_file *f, json_t *tree,
                                       struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf warning = { 0 };
    json_t *stored = kap_tasks_get_rule(t, KAP_DEFINITION_TASK, f->name);
    const enum kap_status st = kap_task_file_drop_unknown_keys(tree, stored, &warning, err);
    json_decref(stored);
    if (st == KAP_OK && warning.n)
        kap_log(KAP_LOG_WARN, "load", "a part of a task file is not used", kap_kv_s("file", f->path),
                kap_kv_s("reason", warning.p));
    return st;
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
    enum kap_status st = kap_references_resolve_rule(tree, f->path, err);
    if (st == KAP_OK)
        st = check_task_keys(tasks, f, tree, err);
    if (st == KAP_OK)
        st = create_or_replace(tasks, KAP_DEFINITION_TASK, f, tree, changed, err);
    json_decref(tree);
    return st;
}

/* Defines the task for one alerting rule. `f->ids` maps the ID of each such task to the name of its file, which detects
 * two files that define the same task. */
static enum kap_status load_rule(void *tasks, const struct kap_definition_file *f, const struct kap_rule_task *rule,
                                 bool *changed, struct kap_error *err)
{
    const char *name = strrchr(f->path, '/') + 1, *owner = json_string_value(json_object_get(f->earlier_ids, rule->id));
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
    { "templates", .load_rank = 4, .drop_rank = 4, .load_script = load_template_script, .drop = delete_template },
    { 0 },
};
const struct kap_definition_folder kap_task_folders[] = {
    { "tasks", .load_rank = 5, .drop_rank = 3, .load_script = load_task_script, .load_tree = load_task_file,
      .drop = delete_task },
    { KAP_RULES_FOLDER, .load_rank = 5, .drop_rank = 3, .text_has_ids = true, .load_tree = load_rule_file,
      .drop = delete_task, .extension = KAP_RULES_EXTENSION },
    { 0 },
};
