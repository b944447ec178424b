/* Handles the API requests that create, update and delete tasks (task.h), and has the steps that templates.c shares
 * (internal.h). Each request runs under the change lock: it builds a new definition, checks and stores it, and then
 * starts or stops the task. The order of the checks and their error texts are those of Kapacitor 1.5.7.
 *
 * A dbrp is a database with a retention policy. A task gets those that it reads from either its script or the
 * request. */
#include "tasks/internal.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/numbers/uuid.h"
#include "stream/nodes/sources/query_prom.h"
#include "tasks/replacement.h"

enum kap_status kap_definition_check_id(const char *what, struct kap_str id, struct kap_error *err)
{
    if (kap_id_valid(id))
        return KAP_OK;
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    kap_buf_addq(&quoted, id);
    return kap_fail(err, KAP_EINVAL, "%s ID must contain only letters, numbers, '-', '.' and '_'. %s", what, quoted.p);
}

static enum kap_status fail_unknown_template(struct kap_str id, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "unknown template %.*s: err: no template exists", KAP_STR_ARG(id));
}

enum kap_status kap_definition_new_for_request(struct kap_tasks *t, enum kap_definition_kind kind,
                                               const struct kap_task_request *rq, struct kap_definition **ret,
                                               struct kap_error *err)
{
    const char *what = kind == KAP_DEFINITION_TASK ? "task" : "template";
    kap_uuid uuid;
    struct kap_str id = rq->id;
    if (id.n == 0) {
        kap_uuid_new(uuid);
        id = kap_str(uuid);
    }
    KAP_TRY(kap_definition_check_id(what, id, err));
    if (kap_str_is(id, ".") || kap_str_is(id, ".."))
        return kap_fail(err, KAP_EINVAL, "%s ID must not be \".\" or \"..\", which no URL can name", what);
    struct kap_definition *other = kap_tasks_get(t, kind, id);
    if (other) {
        kap_definition_unref(other);
        return kap_fail(err, KAP_EEXIST, "%s %.*s already exists", what, KAP_STR_ARG(id));
    }
    struct kap_definition *def = kap_definition_new();
    def->id = kap_arena_str(def->arena, id);
    *ret = def;
    return KAP_OK;
}

/* Gives a task the script and type of the template `id`. If that does not exist, the error names `id_in_error`. */
static enum kap_status adopt_template(struct kap_tasks *t, struct kap_definition *def, struct kap_str id,
                                      struct kap_str id_in_error, struct kap_error *err)
{
    struct kap_definition *tmpl = kap_tasks_get(t, KAP_DEFINITION_TEMPLATE, id);
    if (tmpl == NULL)
        return fail_unknown_template(id_in_error, err);
    def->template_id = kap_arena_str(def->arena, id);
    def->script = kap_arena_str(def->arena, tmpl->script);
    def->type = tmpl->type;
    kap_definition_unref(tmpl);
    return KAP_OK;
}

enum kap_status kap_definition_check_script(struct kap_tasks *t, struct kap_definition *def,
                                            const struct kap_tick_script *script, bool is_template,
                                            struct kap_host_access access, struct kap_error *err)
{
    def->type = kap_tick_task_type(script);
    if (def->type == KAP_TASK_INVALID)
        return kap_fail(err, KAP_EINVAL, "invalid task type: invalid");
    struct kap_graph *graph;
    if (kap_definition_build_graph(t, def, is_template, &graph, NULL, NULL, err) != KAP_OK) {
        kap_wrap(err, "invalid TICKscript");
        return KAP_EINVAL;
    }
    const enum kap_status st = kap_host_check_graph(access, graph, err);
    kap_graph_unref(graph);
    return st;
}

/* Moves the variables from the request into the definition. Fails if a value does not fit its type. */
static enum kap_status move_vars(struct kap_definition *def, struct kap_task_request *rq, struct kap_error *err)
{
    if (rq->has_bad_vars)
        return kap_fail(err, KAP_EINVAL, "%s", rq->vars_error.msg);
    kap_tick_vars_done(&def->vars);
    def->vars = rq->vars;
    rq->vars = (struct kap_tick_vars){ 0 };
    return KAP_OK;
}

enum kap_status kap_tasks_handle_request(struct kap_tasks *t, enum kap_definition_kind kind, const struct kap_str *id,
                                         struct kap_str body, const struct kap_task_author *author,
                                         kap_change_fn *change, struct kap_buf *out, struct kap_error *err)
{
    struct kap_task_request rq;
    KAP_TRY(kap_task_request_parse(body, &rq, err));
    rq.access = author->access;
    rq.user = author->user;
    rq.program = author->program;
    kap_tasks_lock_for_request(t);
    t->request = &rq;
    struct kap_definition *old = id ? kap_tasks_get(t, kind, *id) : NULL;
    const enum kap_status st = id && !old ? kap_fail(err, KAP_ENOTFOUND, "%s does not exist, cannot update",
                                                     kind == KAP_DEFINITION_TASK ? "task" : "template")
                                          : change(t, old, &rq, out, err);
    t->request = NULL;
    kap_unlock(&t->change_lock);
    kap_definition_unref(old);
    kap_task_request_done(&rq);
    return st;
}

/* Returns whether the task must name a database. Only one that reads nothing but queryProm() need not. */
static bool needs_dbrp(const struct kap_tasks *t, const struct kap_definition *def)
{
    struct kap_graph *graph;
    struct kap_error err;
    if (kap_definition_build_graph(t, def, false, &graph, NULL, NULL, &err) != KAP_OK)
        return true;
    const bool needs = kap_graph_needs_dbrp(graph);
    kap_graph_unref(graph);
    return needs;
}

/* --- Creating a task --- */

/* Gives a definition without a script that of the request's template, or else that of the request. */
static enum kap_status set_first_script(struct kap_tasks *t, struct kap_definition *def,
                                        const struct kap_task_request *rq, struct kap_error *err)
{
    if (rq->template_id.n > 0)
        return adopt_template(t, def, rq->template_id, rq->template_id, err);
    if (rq->script.n == 0)
        return kap_fail(err, KAP_EINVAL, "must provide TICKscript");
    def->script = kap_arena_str(def->arena, rq->script);
    return KAP_OK;
}

/* Fills an empty definition from the request and checks it. */
static enum kap_status build_new_task(struct kap_tasks *t, struct kap_definition *def, struct kap_task_request *rq,
                                      struct kap_error *err)
{
    KAP_TRY(set_first_script(t, def, rq, err));
    def->enabled = rq->status == KAP_STATUS_ENABLED;
    def->file = kap_arena_str(def->arena, rq->file);
    KAP_TRY(move_vars(def, rq, err));
    struct kap_tick_script *script;
    KAP_TRY(kap_script_parse(def->script, &script, err));
    enum kap_status st = kap_definition_check_script(t, def, script, false, rq->access, err);
    const struct kap_dbrp *dbrps;
    const size_t n = kap_tick_dbrps(script, &dbrps);
    if (st == KAP_OK && n == 0 && rq->ndbrps == 0 && needs_dbrp(t, def))
        st = kap_fail(err, KAP_EINVAL, "must specify dbrp");
    else if (st == KAP_OK && n > 0 && rq->ndbrps > 0)
        st = kap_fail(err, KAP_EINVAL, "cannot specify dbrp in both implicitly and explicitly");
    if (st == KAP_OK)
        kap_definition_set_dbrps(def, n > 0 ? dbrps : rq->dbrps, n > 0 ? n : rq->ndbrps);
    kap_tick_script_free(script);
    def->created_ns = def->modified_ns = kap_clock_wall(t->opt.clock);
    if (def->enabled) {
        def->last_enabled_ns = def->created_ns;
        kap_definition_begin_run(def, def->created_ns);
    }
    return st;
}

/* The kap_change_fn that creates a task, and starts it if it is enabled. */
static enum kap_status create_task(struct kap_tasks *t, struct kap_definition *none, struct kap_task_request *rq,
                                   struct kap_buf *out, struct kap_error *err)
{
    struct kap_definition *def;
    KAP_TRY(kap_definition_new_for_request(t, KAP_DEFINITION_TASK, rq, &def, err));
    enum kap_status st = build_new_task(t, def, rq, err);
    if (st != KAP_OK) {
        kap_definition_unref(def);
        return st;
    }
    st = kap_tasks_store(t, KAP_DEFINITION_TASK, kap_definition_ref(def), err);
    if (st == KAP_OK && def->enabled)
        st = kap_tasks_start_locally(t, def, err);
    if (st == KAP_OK)
        st = kap_tasks_await_start(t, def->id, err);
    if (st == KAP_OK)
        st = kap_definition_show(t, KAP_DEFINITION_TASK, def, &(struct kap_task_view){ 0 }, out, err);
    kap_definition_unref(def);
    return st;
}

enum kap_status kap_task_create_by(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str body,
                                   struct kap_buf *out, struct kap_error *err)
{
    return kap_tasks_handle_request(t, KAP_DEFINITION_TASK, NULL, body, author, create_task, out, err);
}

/* --- Updating and deleting a task --- */

#define KEEPS_SCRIPT "the task keeps running as it was, because the new version cannot start"

enum kap_status kap_definition_check_dbrps_kept(const struct kap_definition *old, const struct kap_task_request *rq,
                                                struct kap_error *err)
{
    struct kap_tick_script *before, *after;
    KAP_TRY(kap_script_parse(old->script, &before, err));
    const struct kap_dbrp *dbrps;
    const bool had = kap_tick_dbrps(before, &dbrps) > 0;
    kap_tick_script_free(before);
    KAP_TRY(kap_script_parse(rq->script, &after, err));
    const bool has = kap_tick_dbrps(after, &dbrps) > 0;
    kap_tick_script_free(after);
    if (had && !has && rq->ndbrps == 0)
        return kap_fail(err, KAP_EINVAL, "must specify dbrp");
    return KAP_OK;
}

/* Sets the script of the updated task: that of its template if it has one, or else that of the request. If the
 * databases came from the old script, the update must name new ones, unless the new script needs none. A request that
 * replaces the task starts without a template, variables and databases, like one that creates it. */
static enum kap_status update_script(struct kap_tasks *t, const struct kap_definition *old, struct kap_definition *def,
                                     const struct kap_task_request *rq, struct kap_error *err)
{
    if (rq->replaces) {
        def->template_id = KAP_STR("");
        def->ndbrps = 0;
        kap_tick_vars_done(&def->vars);
        return set_first_script(t, def, rq, err);
    }
    if (rq->template_id.n > 0 || old->template_id.n > 0)
        return adopt_template(t, def, rq->template_id.n > 0 ? rq->template_id : old->template_id, rq->template_id, err);
    if (rq->script.n == 0)
        return KAP_OK;
    def->script = kap_arena_str(def->arena, rq->script);
    const enum kap_status st = kap_definition_check_dbrps_kept(old, rq, err);
    if (st == KAP_OK || needs_dbrp(t, def))
        return st;
    def->ndbrps = 0;
    return KAP_OK;
}

/* Gives the task the script, variables and databases of an earlier version. A task of a template gets the template's
 * present script instead. */
static enum kap_status restore_version(struct kap_tasks *t, struct kap_definition *def,
                                       const struct kap_task_request *rq, struct kap_error *err)
{
    KAP_TRY(kap_versions_restore(def, rq->restore_version, err));
    return def->template_id.n ? adopt_template(t, def, def->template_id, def->template_id, err) : KAP_OK;
}

/* Applies the databases, status, file and variables of the request, and checks the result. The user's access to the
 * host is checked only if the script or the variables may have changed. */
static enum kap_status update_other_fields(struct kap_tasks *t, const struct kap_definition *old,
                                           struct kap_definition *def, struct kap_task_request *rq,
                                           struct kap_error *err)
{
    const bool is_script_unchanged = kap_str_eq(old->script, def->script) && !rq->has_vars && !rq->restore_version &&
                                     def->vars.n == old->vars.n;
    struct kap_tick_script *script;
    KAP_TRY(kap_script_parse(def->script, &script, err));
    const struct kap_dbrp *dbrps;
    const size_t n = kap_tick_dbrps(script, &dbrps);
    enum kap_status st = KAP_OK;
    if (n > 0 && rq->ndbrps > 0)
        st = kap_fail(err, KAP_EINVAL, "cannot specify dbrp in implicitly and explicitly");
    else if (n > 0)
        kap_definition_set_dbrps(def, dbrps, n);
    else if (rq->ndbrps > 0)
        kap_definition_set_dbrps(def, rq->dbrps, rq->ndbrps);
    if (rq->status != KAP_STATUS_NOT_GIVEN)
        def->enabled = rq->status == KAP_STATUS_ENABLED;
    /* A renamed task loses its file, which still defines the old ID. */
    if (rq->has_file || !kap_str_eq(old->id, def->id))
        def->file = kap_arena_str(def->arena, rq->file);
    if (st == KAP_OK && rq->has_vars)
        st = move_vars(def, rq, err);
    if (st == KAP_OK)
        st = kap_definition_check_script(t, def, script, false, is_script_unchanged ? KAP_HOST_FULL_ACCESS : rq->access,
                                         err);
    if (st == KAP_OK && (!is_script_unchanged || rq->replaces) && def->ndbrps == 0 && needs_dbrp(t, def))
        st = kap_fail(err, KAP_EINVAL, "must specify dbrp");
    kap_tick_script_free(script);
    return st;
}

/* Stores the updated definition. If the ID has changed, stops and deletes the task with the old ID. */
static enum kap_status store_updated_task(struct kap_tasks *t, const struct kap_definition *old,
                                          struct kap_definition *def, struct kap_error *err)
{
    const bool renamed = !kap_str_eq(old->id, def->id);
    if (renamed && kap_task_exists(t, def->id))
        return kap_fail(err, KAP_EINTERNAL, "failed to create new task during ID change: object already exists");
    KAP_TRY(kap_tasks_store(t, KAP_DEFINITION_TASK, kap_definition_ref(def), err));
    if (!renamed)
        return KAP_OK;
    kap_tasks_stop_discarding(t, old->id, true);
    struct kap_error ignored;
    if (kap_tasks_remove(t, KAP_DEFINITION_TASK, old->id, &ignored) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "task_store", "failed to delete old task definition during ID change",
                kap_kv_n("oldID", old->id), kap_kv_n("newID", def->id), kap_kv_s("err", ignored.msg));
    return KAP_OK;
}

/* Returns whether the task is down with an error. Enabling such a task again retries it, because a file that a node
 * reads may have been repaired, or a service may be back. */
static bool has_failed(struct kap_tasks *t, struct kap_str id)
{
    KAP_AUTO_FREE char *error = kap_tasks_get_error(t, id);
    return error && t->opt.engine && !kap_engine_is_executing(t->opt.engine, id);
}

/* The kap_change_fn that updates a task, and starts, stops or reloads it as required. A running task keeps its old
 * script until it is disabled and enabled again, as in Kapacitor 1.5.7. The request's `reload` does both at once, and
 * unchanged nodes then keep their state. */
static enum kap_status update_task(struct kap_tasks *t, struct kap_definition *old, struct kap_task_request *rq,
                                   struct kap_buf *out, struct kap_error *err)
{
    KAP_TRY(kap_versions_check(old, rq, out, err));
    struct kap_definition *def = kap_definition_copy(old);
    if (rq->id.n > 0)
        def->id = kap_arena_str(def->arena, rq->id);
    enum kap_status st = kap_definition_check_id("task", def->id, err);
    if (st == KAP_OK)
        st = rq->restore_version ? restore_version(t, def, rq, err) : update_script(t, old, def, rq, err);
    if (st == KAP_OK)
        st = update_other_fields(t, old, def, rq, err);
    const bool replaces_running_rule = st == KAP_OK && kap_replaces_running_rule(t, old, def);
    if (replaces_running_rule && kap_replacement_try_start(t, def, err) != KAP_OK)
        st = kap_wrap(err, KEEPS_SCRIPT);
    if (st == KAP_OK) {
        const bool is_newly_enabled = def->enabled && !old->enabled, renamed = !kap_str_eq(old->id, def->id);
        def->modified_ns = kap_clock_wall(t->opt.clock);
        const bool is_reload = rq->reload && old->enabled && !renamed;
        const bool begins_new_run = def->enabled && (is_newly_enabled || renamed || is_reload);
        /* The flag stays set for the whole run, because another member may see the reload only together with a later
         * change. */
        def->reloading = is_reload || (old->reloading && def->enabled && !begins_new_run);
        const bool is_retry = !begins_new_run && rq->status == KAP_STATUS_ENABLED && has_failed(t, def->id);
        if (is_newly_enabled)
            def->last_enabled_ns = def->modified_ns;
        if (begins_new_run)
            kap_definition_begin_run(def, def->modified_ns);
        st = store_updated_task(t, old, def, err);
        if (st == KAP_OK && def->enabled && (is_reload || is_retry))
            st = kap_tasks_reload(t, def, true, err);
        else if (st == KAP_OK && begins_new_run)
            st = kap_tasks_start_locally(t, def, err);
        else if (st == KAP_OK && is_reload)
            kap_tasks_stop_and_save(t, def->id);
        else if (st == KAP_OK && old->enabled && !def->enabled)
            kap_tasks_park(t, def->id);
        if (st == KAP_OK && (begins_new_run || is_retry))
            st = kap_tasks_await_start(t, def->id, err);
        if (st != KAP_OK && replaces_running_rule && is_reload && kap_replacement_roll_back(t, old, def)) {
            kap_wrap(err, KEEPS_SCRIPT);
            st = KAP_EINVAL;
        }
    }
    if (st == KAP_OK)
        st = kap_definition_show(t, KAP_DEFINITION_TASK, def, &(struct kap_task_view){ 0 }, out, err);
    kap_definition_unref(def);
    return st;
}

enum kap_status kap_task_update_by(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str id,
                                   struct kap_str body, struct kap_buf *out, struct kap_error *err)
{
    return kap_tasks_handle_request(t, KAP_DEFINITION_TASK, &id, body, author, update_task, out, err);
}

enum kap_status kap_task_delete(struct kap_tasks *t, struct kap_str id, struct kap_error *err)
{
    kap_tasks_lock_for_request(t);
    kap_tasks_stop_discarding(t, id, true);
    const enum kap_status st = kap_task_exists(t, id) ? kap_tasks_remove(t, KAP_DEFINITION_TASK, id, err) : KAP_OK;
    kap_unlock(&t->change_lock);
    return st;
}

void kap_tasks_disable_all(struct kap_tasks *t)
{
    kap_lock(&t->change_lock);
    size_t n;
    struct kap_definition **v = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    for (size_t i = 0; i < n; i++) {
        struct kap_error err;
        if (v[i]->enabled) {
            kap_tasks_stop_discarding(t, v[i]->id, false);
            struct kap_definition *def = kap_definition_copy(v[i]);
            def->enabled = def->reloading = false;
            if (kap_tasks_store(t, KAP_DEFINITION_TASK, def, &err) != KAP_OK)
                kap_log(KAP_LOG_ERROR, "task_store", "failed to disable task", kap_kv_n("task", v[i]->id),
                        kap_kv_s("err", err.msg));
        }
        kap_definition_unref(v[i]);
    }
    kap_free(v);
    kap_unlock(&t->change_lock);
}
