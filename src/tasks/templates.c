/* Handles the API requests that create, update and delete templates (task.h). A template is a TICKscript from which
 * tasks are made by setting its variables. Each such task has a copy of the script, so an update of the template also
 * updates and reloads its tasks. Requests run under the change lock. */
#include "tasks/internal.h"

#include "base/encoding/json_member.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "tasks/replacement.h"

/* The kap_change_fn that creates a template. */
static enum kap_status create_template(struct kap_tasks *t, struct kap_definition *none, struct kap_task_request *rq,
                                       struct kap_buf *out, struct kap_error *err)
{
    struct kap_definition *def;
    KAP_TRY(kap_definition_new_for_request(t, KAP_DEFINITION_TEMPLATE, rq, &def, err));
    def->script = kap_arena_str(def->arena, rq->script);
    struct kap_tick_script *script;
    enum kap_status st = kap_script_parse(def->script, &script, err);
    if (st == KAP_OK) {
        st = kap_definition_check_script(t, def, script, true, rq->access, err);
        kap_tick_script_free(script);
    }
    if (st == KAP_OK) {
        def->created_ns = def->modified_ns = kap_clock_wall(t->opt.clock);
        st = kap_tasks_store(t, KAP_DEFINITION_TEMPLATE, kap_definition_ref(def), err);
    }
    if (st == KAP_OK)
        st = kap_definition_show(t, KAP_DEFINITION_TEMPLATE, def, &(struct kap_task_view){ 0 }, out, err);
    kap_definition_unref(def);
    return st;
}

enum kap_status kap_template_create(struct kap_tasks *t, struct kap_str body, struct kap_host_access access,
                                    struct kap_buf *out, struct kap_error *err)
{
    const struct kap_task_author author = { .access = access };
    return kap_tasks_handle_request(t, KAP_DEFINITION_TEMPLATE, NULL, body, &author, create_template, out, err);
}

/* Makes a copy of the task with the script of the template. The caller owns `*ret`. */
static enum kap_status copy_with_template(const struct kap_definition *task, const struct kap_definition *tmpl,
                                          struct kap_definition **ret, struct kap_error *err)
{
    struct kap_tick_script *script;
    KAP_TRY(kap_script_parse(tmpl->script, &script, err));
    struct kap_definition *def = kap_definition_copy(task);
    def->template_id = kap_arena_str(def->arena, tmpl->id);
    def->script = kap_arena_str(def->arena, tmpl->script);
    def->type = tmpl->type;
    const struct kap_dbrp *dbrps;
    const size_t n = kap_tick_dbrps(script, &dbrps);
    if (n > 0)
        kap_definition_set_dbrps(def, dbrps, n);
    kap_tick_script_free(script);
    *ret = def;
    return KAP_OK;
}

/* Gives a task the script of a template and stores it. Reloads the task if it is enabled. */
static enum kap_status apply_template_to_task(struct kap_tasks *t, const struct kap_definition *task,
                                              const struct kap_definition *tmpl, struct kap_error *err)
{
    struct kap_definition *def;
    KAP_TRY(copy_with_template(task, tmpl, &def, err));
    def->reloading = def->enabled;
    if (def->enabled)
        kap_definition_begin_run(def, kap_clock_wall(t->opt.clock));
    enum kap_status st = kap_tasks_store(t, KAP_DEFINITION_TASK, kap_definition_ref(def), err);
    if (st == KAP_OK && def->enabled)
        /* Do not wait for the other members, because a template may have thousands of tasks. */
        st = kap_tasks_reload(t, def, false, err);
    kap_definition_unref(def);
    return st;
}

/* Returns whether an update of the template `old` also updates the task. It does not if the request lists the task in
 * "except-tasks", because its sender is about to replace or delete it. */
static bool follows_template(const struct kap_definition *task, const struct kap_definition *old,
                             const struct kap_task_request *rq)
{
    const json_t *excepted = json_object_get(rq->json, "except-tasks");
    bool follows = kap_str_eq(task->template_id, old->id);
    for (size_t i = 0; follows && i < json_array_size(excepted); i++)
        follows = !kap_str_eq(kap_json_text(json_array_get(excepted, i)), task->id);
    return follows;
}

/* Fails if one of the running tasks that follow `old` is certain not to start with the new template `tmpl`. */
static enum kap_status try_template_on_tasks(struct kap_tasks *t, const struct kap_definition *old,
                                             const struct kap_definition *tmpl, const struct kap_task_request *rq,
                                             struct kap_error *err)
{
    size_t n;
    struct kap_definition **v = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    enum kap_status st = KAP_OK;
    for (size_t i = 0; i < n; i++) {
        struct kap_definition *def = NULL;
        if (st == KAP_OK && follows_template(v[i], old, rq))
            st = copy_with_template(v[i], tmpl, &def, err);
        if (def && kap_replaces_running_rule(t, v[i], def) && kap_replacement_try_start(t, def, err) != KAP_OK) {
            kap_wrap(err, "error reloading associated task %.*s", KAP_STR_ARG(def->id));
            st = KAP_EINTERNAL;
        }
        kap_definition_unref(def);
        kap_definition_unref(v[i]);
    }
    kap_free(v);
    return st;
}

/* Gives the new template `tmpl` to the tasks that follow `old`. If one fails, the tasks changed so far go back to the
 * old script. */
static enum kap_status apply_template_to_tasks(struct kap_tasks *t, const struct kap_definition *old,
                                               const struct kap_definition *tmpl, const struct kap_task_request *rq,
                                               struct kap_error *err)
{
    size_t n, done = 0;
    struct kap_definition **v = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    enum kap_status st = KAP_OK;
    for (; done < n && st == KAP_OK; done++) {
        if (!follows_template(v[done], old, rq))
            continue;
        st = apply_template_to_task(t, v[done], tmpl, err);
        if (st != KAP_OK) {
            kap_wrap(err, "error reloading associated task %.*s", KAP_STR_ARG(v[done]->id));
            st = KAP_EINTERNAL;
        }
    }
    for (size_t i = 0; st != KAP_OK && i < done; i++) {
        struct kap_error again;
        if (follows_template(v[i], old, rq) && apply_template_to_task(t, v[i], old, &again) != KAP_OK)
            kap_log(KAP_LOG_ERROR, "task_store", "error rolling back associated task", kap_kv_n("task", v[i]->id),
                    kap_kv_s("err", again.msg));
    }
    for (size_t i = 0; i < n; i++)
        kap_definition_unref(v[i]);
    kap_free(v);
    return st;
}

/* Fails if the template has tasks, and its old script names their databases while the new one names none. A request
 * that replaces the template is not refused, because the files of the tasks may name the databases now. */
static enum kap_status check_dbrps(struct kap_tasks *t, const struct kap_definition *old,
                                   const struct kap_task_request *rq, struct kap_error *err)
{
    size_t n;
    struct kap_error lost;
    if (rq->replaces || rq->script.n == 0 || kap_definition_check_dbrps_kept(old, rq, &lost) == KAP_OK)
        return KAP_OK;
    enum kap_status st = KAP_OK;
    struct kap_definition **v = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    for (size_t i = 0; i < n; i++) {
        if (st == KAP_OK && kap_str_eq(v[i]->template_id, old->id))
            st = kap_fail(err, KAP_EINTERNAL, "error reloading associated task %.*s: task does contain any dbrps",
                          KAP_STR_ARG(v[i]->id));
        kap_definition_unref(v[i]);
    }
    kap_free(v);
    return st;
}

/* Checks that the new script does no more on the host than `access` allows. It is also checked with the variables of
 * each task of the template, because it may use one of them as a path. */
static enum kap_status check_host_access(struct kap_tasks *t, const struct kap_definition *old,
                                         const struct kap_definition *tmpl, const struct kap_graph *graph,
                                         struct kap_host_access access, struct kap_error *err)
{
    size_t n;
    enum kap_status st = kap_host_check_graph(access, graph, err);
    struct kap_definition **v = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    for (size_t i = 0; i < n; i++) {
        if (st == KAP_OK && kap_str_eq(v[i]->template_id, old->id)) {
            struct kap_definition *def = kap_definition_copy(v[i]);
            struct kap_graph *task_graph = NULL;
            struct kap_error unusable; /* A task that does not evaluate cannot run, and its next change is checked. */
            def->script = kap_arena_str(def->arena, tmpl->script);
            def->type = tmpl->type;
            if (kap_definition_build_graph(t, def, false, &task_graph, NULL, NULL, &unusable) == KAP_OK &&
                kap_host_check_graph(access, task_graph, err) != KAP_OK)
                st = kap_wrap(err, "task %.*s", KAP_STR_ARG(def->id));
            kap_graph_unref(task_graph);
            kap_definition_unref(def);
        }
        kap_definition_unref(v[i]);
    }
    kap_free(v);
    return st;
}

/* Stores the updated template. If the ID has changed, deletes the template with the old ID. */
static enum kap_status store_updated_template(struct kap_tasks *t, const struct kap_definition *old,
                                              struct kap_definition *def, struct kap_error *err)
{
    const bool renamed = !kap_str_eq(old->id, def->id);
    struct kap_definition *other = renamed ? kap_tasks_get(t, KAP_DEFINITION_TEMPLATE, def->id) : NULL;
    if (other) {
        kap_definition_unref(other);
        return kap_fail(err, KAP_EINTERNAL, "failed to create new template for ID change: object already exists");
    }
    KAP_TRY(kap_tasks_store(t, KAP_DEFINITION_TEMPLATE, kap_definition_ref(def), err));
    return renamed ? kap_tasks_remove(t, KAP_DEFINITION_TEMPLATE, old->id, err) : KAP_OK;
}

/* Stores the updated template and gives it to its tasks. If one of them fails, the old template is put back, because
 * the tasks would otherwise get the new script with their next change. */
static enum kap_status replace_template(struct kap_tasks *t, const struct kap_definition *old,
                                        struct kap_definition *def, const struct kap_task_request *rq,
                                        struct kap_error *err)
{
    def->modified_ns = kap_clock_wall(t->opt.clock);
    KAP_TRY(store_updated_template(t, old, def, err));
    const enum kap_status st = apply_template_to_tasks(t, old, def, rq, err);
    if (st == KAP_OK)
        return KAP_OK;
    struct kap_definition *former = kap_definition_copy(old);
    struct kap_error again;
    if (store_updated_template(t, def, former, &again) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "task_store", "error rolling back template", kap_kv_n("template", old->id),
                kap_kv_s("err", again.msg));
    kap_definition_unref(former);
    return st;
}

/* Sets the type of a template to that of its script. */
static enum kap_status derive_type(struct kap_definition *def, struct kap_error *err)
{
    struct kap_tick_script *script;
    KAP_TRY(kap_script_parse(def->script, &script, err));
    def->type = kap_tick_task_type(script);
    kap_tick_script_free(script);
    return def->type == KAP_TASK_INVALID ? kap_fail(err, KAP_EINVAL, "invalid task type: invalid") : KAP_OK;
}

/* The kap_change_fn that updates a template and its tasks. */
static enum kap_status update_template(struct kap_tasks *t, struct kap_definition *old, struct kap_task_request *rq,
                                       struct kap_buf *out, struct kap_error *err)
{
    struct kap_definition *def = kap_definition_copy(old);
    struct kap_graph *graph = NULL;
    if (rq->id.n > 0)
        def->id = kap_arena_str(def->arena, rq->id);
    if (rq->script.n > 0 || rq->replaces)
        def->script = kap_arena_str(def->arena, rq->script);
    if (rq->type != KAP_TASK_INVALID)
        def->type = rq->type;
    enum kap_status st = kap_definition_check_id("template", def->id, err);
    if (st == KAP_OK && rq->replaces)
        st = derive_type(def, err);
    if (st == KAP_OK && kap_definition_build_graph(t, def, true, &graph, NULL, NULL, err) != KAP_OK) {
        kap_wrap(err, "invalid TICKscript");
        st = KAP_EINVAL;
    }
    if (st == KAP_OK && (rq->access.right != KAP_HOST_EXEC || rq->access.find_guarded_config) &&
        !kap_str_eq(old->script, def->script))
        st = check_host_access(t, old, def, graph, rq->access, err);
    kap_graph_unref(graph);
    if (st == KAP_OK)
        st = check_dbrps(t, old, rq, err);
    if (st == KAP_OK)
        st = try_template_on_tasks(t, old, def, rq, err);
    if (st == KAP_OK)
        st = replace_template(t, old, def, rq, err);
    if (st == KAP_OK)
        st = kap_definition_show(t, KAP_DEFINITION_TEMPLATE, def, &(struct kap_task_view){ 0 }, out, err);
    kap_definition_unref(def);
    return st;
}

enum kap_status kap_template_update_by(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str id,
                                       struct kap_str body, struct kap_buf *out, struct kap_error *err)
{
    return kap_tasks_handle_request(t, KAP_DEFINITION_TEMPLATE, &id, body, author, update_template, out, err);
}

enum kap_status kap_template_delete(struct kap_tasks *t, struct kap_str id, struct kap_error *err)
{
    kap_tasks_lock_for_request(t);
    struct kap_definition *old = kap_tasks_get(t, KAP_DEFINITION_TEMPLATE, id);
    const enum kap_status st = old ? kap_tasks_remove(t, KAP_DEFINITION_TEMPLATE, id, err) : KAP_OK;
    kap_definition_unref(old);
    kap_unlock(&t->change_lock);
    return st;
}
