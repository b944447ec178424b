/* The command `kapacitor apply`, which makes the definitions of a server equal to the files of a directory
 * (definitions.h has the layout). The directory is local and is only read. Definitions are replicated, so in a cluster
 * the changes reach all members.
 *
 * It reads the directory (`wanted`), fetches what the server has (`current`), and sends a request for each difference.
 * A file is stored completely or not at all. Its failure is reported, and the other files are still applied. With -plan
 * the differences are only reported. With -prune or -prune-all the definitions that the directory lacks are removed. A
 * "rule" is an alerting rule in a Prometheus rule file, from which a task is generated. A "finding" is an error or
 * warning of the server's validation.
 *
 * A definition whose file is unchanged keeps a change on the server (apply_sources.h). Changes by which alerts stop
 * paging, and those to the definitions of another directory, are refused before anything is stored, and the run then
 * continues as a plan. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "commands.h"
#include "config/definitions/silence_files.h"
#include "definitions/apply.h"
#include "definitions/alertmanager_file.h"
#include "definitions/findings.h"
#include "definitions/layout.h"
#include "definitions/rules.h"
#include "definitions/secrets.h"
#include "tasks/load_directory/compare.h"
#include "tasks/load_directory/file_keys.h"
#include "tasks/load_directory/files.h"

#include <stdio.h>

static struct {
    /* `prune` is also set if `prune_all` is. */
    bool plan, prune, prune_all, overwrite, allow_lost_pages, markdown;
    const char *note;
} options;

/* --- Reporting --- */

/* Removes the change of a definition from the report. People and schedules are reported before they are validated. */
static void withdraw_change(struct apply_run *r, struct kap_str kind, struct kap_str id)
{
    for (size_t i = json_array_size(r->changes); i-- > 0;) {
        const json_t *change = json_array_get(r->changes, i);
        if (kap_str_eq(kap_json_get_str(change, "kind"), kind) && kap_str_eq(kap_json_get_str(change, "id"), id))
            json_array_remove(r->changes, i);
    }
}

static void report_change(struct apply_run *r, enum apply_change change, const struct definition *d,
                          const char *difference)
{
    apply_report(r, change, definition_names[d->kind].singular, d->id, difference);
}

static void report_failure(struct apply_run *r, const struct definition *d, const char *message)
{
    apply_report_failure(r, definition_names[d->kind].singular, d->id, d->path, message);
}

/* Reports a failure and, if the definition is a TICKscript file, also shows the faulty line. */
static void report_script_failure(struct apply_run *r, const struct definition *d, const char *message)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    report_failure(r, d, message);
    if (d->path && kap_str_has_extension(kap_str(d->path), ".tick") &&
        kap_program_read_file(d->path, &text, &err) == KAP_OK)
        kap_command_show_script_error(kap_buf_str(&text), message, d->kind == DEFINITION_TEMPLATE);
}

/* --- Requests that change the server --- */

/* Builds the API paths of the definition ("/tasks/ID") in `item` and of its collection ("/tasks") in `collection`. */
static void build_paths(const struct definition *d, struct kap_buf *item, struct kap_buf *collection)
{
    const char *id = d->id;
    kap_buf_adds(collection, definition_names[d->kind].api_path);
    if (d->kind == DEFINITION_HANDLER) {
        const char *slash = strrchr(d->id, '/');
        KAP_AUTO_FREE char *topic = kap_strndup(d->id, (size_t)(slash - d->id));
        kap_buf_addc(collection, '/');
        kap_client_escape(collection, topic);
        kap_buf_adds(collection, "/handlers");
        id = slash + 1;
    }
    kap_buf_addf(item, "%s/", collection->p);
    kap_client_escape(item, id);
}

/* Returns the request body that creates or updates the definition. The caller owns it. */
static json_t *make_request_body(const struct definition *d)
{
    json_t *body = json_deep_copy(d->body);
    if (d->kind == DEFINITION_HANDLER)
        json_object_del(body, "topic"); /* The topic is part of the request's path. */
    else
        json_object_set_new(body, "id", json_string(d->id));
    if (d->kind == DEFINITION_TASK && !json_object_get(body, "status"))
        json_object_set_new(body, "status", json_string("enabled"));
    return body;
}

/* Returns true if the task that the server has responded with is what the file `d` defines. Kapacitor 1.x ignores
 * the request's "replace", and keeps the template, vars and databases that it omits. */
static bool is_replaced(const struct definition *d, json_t *response)
{
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    json_t *script = json_object_get(d->body, "script");
    if (script && kap_json_get_str(response, "template-id").n == 0)
        json_object_set(response, "script", script); /* The response has it in another layout. */
    return kap_task_compare(d->body, response, json_object_get(response, "script"), "", &ignored);
}

/* Creates the definition on the server, or replaces it if `exists` is set. `extra` has further members for the request,
 * or is NULL. Returns KAP_ESTATE if the server has only updated a part of a task. */
static enum kap_status put_definition(struct kap_client *c, const struct definition *d, bool exists, json_t *extra,
                                      struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf item = { 0 };
    KAP_AUTO_BUF struct kap_buf collection = { 0 };
    json_t *body = make_request_body(d), *response = NULL;
    enum kap_status st;
    build_paths(d, &item, &collection);
    json_object_update(body, extra);
    if (exists && d->kind <= DEFINITION_TASK)
        json_object_set_new(body, "replace", json_true());
    /* A reload makes the running task use its new definition. Its unchanged nodes keep their state. */
    if (exists && d->kind == DEFINITION_TASK)
        json_object_set_new(body, "reload", json_true());
    if (options.note && d->kind <= DEFINITION_TASK && !json_object_get(extra, "note"))
        json_object_set_new(body, "note", json_string(options.note));
    if (d->kind == DEFINITION_INHIBITION || d->kind == DEFINITION_HEARTBEAT)
        st = kap_client_call_json(c, "PUT", item.p, body, NULL, err);
    else if (!exists || d->kind == DEFINITION_SILENCE)
        st = kap_client_call_json(c, "POST", collection.p, body, NULL, err);
    else
        st = kap_client_call_json(c, d->kind == DEFINITION_HANDLER ? "PUT" : "PATCH", item.p, body, &response, err);
    if (st == KAP_OK && response && d->kind == DEFINITION_TASK && !is_replaced(d, response))
        st = kap_fail(err, KAP_ESTATE,
                      "this server cannot remove the template, vars or databases of a task: upgrade the server, or "
                      "delete the task and apply its file again");
    json_decref(response);
    json_decref(body);
    return st;
}

static enum kap_status delete_definition(struct kap_client *c, const struct definition *d, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf item = { 0 };
    KAP_AUTO_BUF struct kap_buf collection = { 0 };
    build_paths(d, &item, &collection);
    /* With -prune-all, a person whom a schedule still names is deleted with a warning instead of being refused. */
    kap_buf_adds(&item, options.prune_all && d->kind == DEFINITION_PERSON ? "?force=true" : "");
    return kap_client_call(c, "DELETE", item.p, NULL, NULL, err);
}

/* --- The source file of each task, which the server stores and the web console shows --- */

/* Returns a new object that maps task IDs to their source files, or NULL if the server does not store them.
 * Kapacitor 1.x rejects a request for the field "file" only if it has a task, so it is recognized by its lack of /me
 * instead. */
static json_t *fetch_task_files(struct kap_client *c)
{
    json_t *list, *task;
    struct kap_error err;
    size_t i;
    if (kap_client_call(c, "GET", "/me", NULL, NULL, &err) != KAP_OK ||
        kap_command_list(c, "/tasks", "tasks", NULL, 0, "&fields=file", &list, &err) != KAP_OK)
        return NULL;
    json_t *files = json_object();
    json_array_foreach(list, i, task)
        json_object_set(files, kap_json_get_cstr(task, "id"), json_object_get(task, "file"));
    json_decref(list);
    return files;
}

/* Stores only the source file of a task that is otherwise unchanged, as after an export. The task keeps running. */
static void store_task_file(struct kap_client *c, const struct definition *d, const char *file)
{
    KAP_AUTO_BUF struct kap_buf item = { 0 }, collection = { 0 };
    struct kap_error err;
    json_t *body = json_pack("{s:s}", "file", file);
    build_paths(d, &item, &collection);
    if (kap_client_call_json(c, "PATCH", item.p, body, NULL, &err) != KAP_OK)
        fprintf(stderr, "%s: warning: the task is not marked as coming from this file: %s\n", d->path, err.msg);
    json_decref(body);
}

/* --- Applying --- */

/* Returns true if the definition is a silence whose file has expired. */
static bool has_expired(const struct definition *d)
{
    return d->kind == DEFINITION_SILENCE && kap_silence_file_has_expired(d->body);
}

/* Returns true if the server's definition `on_server` is what the file's definition `d` would create, as far as the
 * login may see it. Otherwise appends the differences to `diff`. */
static bool is_equal(const struct definitions *current, const struct definition *d, const struct definition *on_server,
                     struct kap_buf *diff)
{
    const struct definition *tmpl = definitions_find(current, DEFINITION_TEMPLATE,
                                                     kap_json_get_cstr(d->body, "template-id"));
    struct definition whole = *d;
    whole.template_script = tmpl ? json_object_get(tmpl->body, "script") : NULL;
    json_auto_t *visible = d->is_blind ? secrets_hide_as_from_reader(&whole) : NULL;
    if (visible)
        whole.body = visible;
    return secrets_compare_definitions(&whole, on_server, "      ", diff);
}

/* Returns true if this run leaves the server's definition as it is. Otherwise appends the differences to `diff`. */
static bool is_unchanged(const struct definitions *current, const struct definition *d,
                         const struct definition *on_server, struct kap_buf *diff)
{
    if (d->is_settled)
        return true;
    if (!is_equal(current, d, on_server, diff))
        return false;
    if (d->has_hidden_change)
        kap_buf_adds(diff, APPLY_HIDDEN_DIFFERENCE);
    return !d->has_hidden_change;
}

static struct source_history get_history(const struct apply_run *r, const struct definition *d)
{
    return sources_get_history(&r->sources, definition_names[d->kind].folder, d->id);
}

/* Returns true if the server's definition was applied from a directory with the same owner as this one. One that was
 * never applied from a file has no owner. */
static bool is_own(const struct apply_run *r, const struct definition *d)
{
    return strcmp(get_history(r, d).owner, r->sources.owner) == 0;
}

/* Returns false if a handler file is broken. The ID of a handler is inside its file, not in the file's name, so any
 * handler that seems to be missing could be defined by the broken file. */
static bool is_pruning_safe(const struct definitions *wanted)
{
    for (size_t i = 0; i < wanted->n; i++)
        if (wanted->v[i].error && wanted->v[i].kind == DEFINITION_HANDLER)
            return false;
    return true;
}

/* Returns true if the directory counts as having all definitions of this kind, so that pruning removes the others. Even
 * -prune-all needs the folder of people, schedules or heartbeats, because many teams keep those only on the server. */
static bool is_kind_complete(const struct definitions *wanted, enum definition_kind kind)
{
    if (options.prune_all)
        return wanted->has_folder[kind] ||
               (kind != DEFINITION_PERSON && kind != DEFINITION_SCHEDULE && kind != DEFINITION_HEARTBEAT);
    return wanted->has_folder[kind] && !wanted->nested_file[kind];
}

/* Returns a new array with the IDs of the template's tasks that this run replaces or removes anyway. The update of the
 * template must skip them, because their present vars may not fit its new script. */
static json_t *list_changing_tasks(const struct definitions *wanted, const struct definitions *current,
                                   const char *template_id, const struct apply_run *r)
{
    json_t *ids = json_array();
    const bool prunes = options.prune && is_kind_complete(wanted, DEFINITION_TASK) && is_pruning_safe(wanted);
    for (size_t i = 0; i < current->n; i++) {
        KAP_AUTO_BUF struct kap_buf ignored = { 0 };
        const struct definition *task = &current->v[i];
        if (task->kind != DEFINITION_TASK || !kap_str_is(kap_json_get_str(task->body, "template-id"), template_id))
            continue;
        const struct definition *file = definitions_find(wanted, DEFINITION_TASK, task->id);
        if (file ? !file->error && !is_unchanged(current, file, task, &ignored) : prunes && is_own(r, task))
            json_array_append_new(ids, json_string(task->id));
    }
    return ids;
}

/* Returns the length of the path of the definition's file, without the ":LINE" of a rule. */
static size_t get_file_length(const struct definition *d)
{
    const char *name = strrchr(d->path, '/'), *colon = d->is_rule ? strrchr(name ? name : d->path, ':') : NULL;
    return colon ? (size_t)(colon - d->path) : strlen(d->path);
}

/* Blocks the other definitions that are in the same file as `failed`. */
static void block_file(const struct definitions *wanted, const struct definition *failed)
{
    const struct kap_str file = kap_strn(failed->path, get_file_length(failed));
    for (size_t i = 0; i < wanted->n; i++)
        wanted->v[i].is_blocked |= &wanted->v[i] != failed &&
                                   kap_str_eq(kap_strn(wanted->v[i].path, get_file_length(&wanted->v[i])), file);
}

/* Blocks each file that has a definition with an error. */
static void block_failed_files(const struct definitions *wanted)
{
    for (size_t i = 0; i < wanted->n; i++) {
        if (!wanted->v[i].error || wanted->v[i].is_blocked)
            continue;
        block_file(wanted, &wanted->v[i]);
        wanted->v[i].is_blocked = true;
    }
}

/* What has been done about one definition of the directory. */
struct outcome {
    /* The definition differs from the server's, as `diff` describes, or is new. */
    bool differs;
    struct kap_buf diff;
    /* The server may have stored the definition. */
    bool is_stored;
    /* Why the request has failed, or NULL if it has not. */
    char *refusal;
};

/* Returns true unless the server is known to still have `former`, or nothing if that is NULL, in place of the task or
 * template `d`. */
static bool may_be_stored(struct kap_client *c, const struct definition *d, const struct definition *former)
{
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    const struct definition_names *names = &definition_names[d->kind];
    char *pattern = d->id;
    struct kap_error err;
    json_t *list;
    if (kap_command_list(c, names->api_path, names->folder, &pattern, 1, "&script-format=raw", &list, &err) != KAP_OK)
        return true;
    const json_t *stored = json_array_get(list, 0);
    const bool differs = stored && (!former || !kap_task_compare(former->body, stored, NULL, "", &ignored));
    json_decref(list);
    return differs;
}

/* Sends one definition to the server unless the server's version is equal. A failure is recorded in `outcome`, and
 * blocks the other definitions of the file. */
static void store_definition(struct kap_client *c, const struct definitions *wanted, const struct definitions *current,
                             struct definition *d, struct outcome *outcome, const struct apply_run *r)
{
    struct kap_error err;
    const struct definition *on_server = definitions_find(current, d->kind, d->id);
    KAP_AUTO_FREE char *file = r->task_files && d->kind == DEFINITION_TASK ? kap_task_file_shorten_path(d->path) : NULL;
    outcome->differs = !on_server || !is_unchanged(current, d, on_server, &outcome->diff);
    if (!outcome->differs && !d->is_settled && file && !kap_str_is(kap_json_get_str(r->task_files, d->id), file))
        store_task_file(c, d, file);
    if (!outcome->differs || options.plan)
        return;
    json_t *extra = json_pack("{s:s*}", "file", file);
    if (on_server && d->kind == DEFINITION_TEMPLATE)
        json_object_set_new(extra, "except-tasks", list_changing_tasks(wanted, current, d->id, r));
    if (on_server && d->kind == DEFINITION_HANDLER)
        definition_apply_handler_defaults(d->body, on_server->body);
    const enum kap_status st = put_definition(c, d, on_server != NULL, extra, &err);
    json_decref(extra);
    /* The server keeps a task that fails to start, and a template whose tasks do, although it responds with an error. A
     * task that another client has just created must not be taken for ours. */
    outcome->is_stored = st == KAP_OK || st == KAP_ESTATE ||
                         (st == KAP_EIO && d->kind <= DEFINITION_TASK && !strstr(err.msg, "already exists") &&
                          may_be_stored(c, d, on_server));
    if (st != KAP_OK) {
        outcome->refusal = kap_strdup(err.msg);
        block_file(wanted, d);
    }
}

/* Undoes the storing of `d`: restores the server's former definition `former`, or deletes `d` if that is NULL. */
static void undo_definition(struct kap_client *c, const struct definition *d, const struct definition *former,
                            const struct apply_run *r)
{
    struct kap_error err;
    enum kap_status st;
    if (former) {
        struct definition copy = *former;
        json_t *extra = d->kind <= DEFINITION_TASK ? json_pack("{s:s}", "note", "undoes a failed apply") : NULL;
        if (d->kind == DEFINITION_TASK && r->task_files)
            json_object_set_new(extra, "file", json_string(kap_json_get_cstr(r->task_files, d->id)));
        copy.body = json_copy(former->body);
        if (definition_script_names_databases(copy.body))
            json_object_del(copy.body, "dbrps");
        st = put_definition(c, &copy, true, extra, &err);
        json_decref(copy.body);
        json_decref(extra);
    } else {
        st = delete_definition(c, d, &err);
    }
    if (st != KAP_OK)
        fprintf(stderr, "%s: warning: the server may have kept the %s %s of this file: %s\n", d->path,
                definition_names[d->kind].singular, d->id, err.msg);
}

/* Sends the directory's definitions of one kind to the server. Returns their outcomes for finish_kind(). */
static struct outcome *store_kind(struct kap_client *c, const struct definitions *wanted,
                                  const struct definitions *current, enum definition_kind kind,
                                  const struct apply_run *r)
{
    struct outcome *outcomes = KAP_ARRAY(struct outcome, wanted->n + 1);
    block_failed_files(wanted);
    for (size_t i = 0; i < wanted->n; i++) {
        struct definition *d = &wanted->v[i];
        if (d->kind == kind && !d->error && !d->is_blocked && !has_expired(d))
            store_definition(c, wanted, current, d, &outcomes[i], r);
    }
    return outcomes;
}

/* Reports a definition that has neither failed nor been blocked. */
static void report_outcome(const struct definitions *current, const struct definition *d, struct outcome *outcome,
                           struct apply_run *r)
{
    const struct definition *on_server = definitions_find(current, d->kind, d->id);
    const struct definition_names *names = &definition_names[d->kind];
    const struct source_history history = get_history(r, d);
    if (on_server && history.keeps_edit &&
        (!is_equal(current, d, on_server, &outcome->diff) || (d->is_blind && secrets_has_hidden_parts(d)))) {
        apply_report_edit(r, names->singular, d->id, &history, kap_buf_str(&outcome->diff).p);
        return;
    }
    if (outcome->differs && !(d->kind == DEFINITION_HANDLER && json_object_get(r->yielding_handlers, d->id)))
        apply_report_update(r, !on_server, names->singular, d->id, &history, kap_buf_str(&outcome->diff).p);
    else
        r->unchanged++;
    r->uncompared += !outcome->differs && d->is_blind && !history.is_recorded && secrets_has_hidden_parts(d);
    sources_confirm(&r->sources, names->folder, d->id);
}

/* Reports and frees the outcomes of one kind. If a definition has failed, those of the same file that were stored are
 * undone, so that the next run finds the same differences. Returns true if the server was changed. */
static bool finish_kind(struct kap_client *c, const struct definitions *wanted, const struct definitions *current,
                        enum definition_kind kind, struct outcome *outcomes, struct apply_run *r)
{
    bool has_changed = false;
    for (size_t i = 0; i < wanted->n; i++) {
        const struct definition *d = &wanted->v[i], *on_server = definitions_find(current, d->kind, d->id);
        if (d->kind != kind || has_expired(d))
            continue;
        const char *error = d->error ? d->error : outcomes[i].refusal;
        if (error)
            report_script_failure(r, d, error);
        else if (d->is_blocked)
            r->unchanged += on_server != NULL;
        else
            report_outcome(current, d, &outcomes[i], r);
        if ((error || d->is_blocked) && outcomes[i].is_stored)
            undo_definition(c, d, on_server, r);
        has_changed |= outcomes[i].is_stored;
        kap_buf_done(&outcomes[i].diff);
        kap_free(outcomes[i].refusal);
    }
    kap_free(outcomes);
    return has_changed;
}

/* Applies and reports the directory's definitions of one kind. Returns true if the server was changed. */
static bool apply_kind(struct kap_client *c, const struct definitions *wanted, const struct definitions *current,
                       enum definition_kind kind, struct apply_run *r)
{
    return finish_kind(c, wanted, current, kind, store_kind(c, wanted, current, kind, r), r);
}

/* Fetches the templates and tasks in `current` again, because the update of a template also changes its tasks. */
static void refresh_tasks(struct kap_client *c, struct definitions *current, struct apply_run *r)
{
    struct definitions fresh;
    struct kap_error err;
    if (definitions_fetch_tasks(c, &fresh, &err) != KAP_OK) {
        apply_report_failure(r, "task", "*", NULL, err.msg);
        return;
    }
    for (size_t i = 0; i < current->n; i++) {
        const struct definition *d = definitions_find(&fresh, current->v[i].kind, current->v[i].id);
        if (d) {
            json_decref(current->v[i].body);
            current->v[i].body = json_incref(d->body);
        }
    }
    definitions_done(&fresh);
}

/* Adds the server's silences to `current` if the directory has a silences folder, or with -prune-all. */
static void fetch_silences(struct kap_client *c, const struct definitions *wanted, struct definitions *current,
                           struct apply_run *r)
{
    struct kap_error err;
    if ((wanted->has_folder[DEFINITION_SILENCE] || options.prune_all) &&
        definitions_add_silences(c, current, &err) != KAP_OK)
        apply_report_failure(r, "silence", "*", NULL, err.msg);
}

/* Applies the silences, and removes from the server those whose file has expired. This runs before tasks and handlers
 * are applied, so that their alerts are muted from the start. */
static void apply_silences(struct kap_client *c, const struct definitions *wanted, const struct definitions *current,
                           struct apply_run *r)
{
    struct kap_error err;
    (void)apply_kind(c, wanted, current, DEFINITION_SILENCE, r);
    for (size_t i = 0; i < wanted->n; i++) {
        const struct definition *d = &wanted->v[i], *on_server = definitions_find(current, d->kind, d->id);
        if (!has_expired(d))
            continue;
        if (!on_server)
            r->unchanged++;
        else if (!options.plan && delete_definition(c, d, &err) != KAP_OK)
            report_failure(r, d, err.msg);
        else
            report_change(r, APPLY_REMOVED, d, "      it has expired\n");
    }
}

/* Returns true if the server's handler or rule `d` may have been renamed to one that was not stored, because another
 * definition in the same file has failed. Pruning `d` would then leave neither of the two. */
static bool has_blocked_successor(const struct definitions *wanted, const struct definitions *current,
                                  const struct definition *d)
{
    for (size_t i = 0; i < wanted->n; i++) {
        const struct definition *next = &wanted->v[i];
        if (next->kind != d->kind || !next->is_blocked || next->error ||
            definitions_find(current, next->kind, next->id))
            continue;
        const size_t topic_length = strcspn(d->id, "/") + 1; /* The ID of a handler is TOPIC/ID. */
        if (d->kind == DEFINITION_HANDLER ? strncmp(next->id, d->id, topic_length) == 0 : rules_is_generated_task(d))
            return true;
    }
    return false;
}

/* Returns a task file that needs the template, or NULL if there is none. A file that has failed needs the template of
 * the task that the server keeps. */
static const struct definition *find_template_user(const struct definitions *wanted, const struct definitions *current,
                                                   const char *template_id, const struct apply_run *r)
{
    for (size_t i = 0; i < wanted->n; i++) {
        const struct definition *file = &wanted->v[i];
        if (file->kind != DEFINITION_TASK)
            continue;
        const struct definition *kept = apply_has_failed(r, file) ? definitions_find(current, file->kind, file->id)
                                                                  : NULL;
        if (kap_str_is(kap_json_get_str(file->body, "template-id"), template_id) ||
            (kept && kap_str_is(kap_json_get_str(kept->body, "template-id"), template_id)))
            return file;
    }
    return NULL;
}

/* Returns true, and reports a failure, if `d` is a template that -prune-all would remove although a task file needs
 * it. */
static bool refuse_used_template(const struct definitions *wanted, const struct definitions *current,
                                 const struct definition *d, struct apply_run *r)
{
    if (!options.prune_all || d->kind != DEFINITION_TEMPLATE || definitions_find(wanted, d->kind, d->id) ||
        !is_own(r, d))
        return false;
    const struct definition *user = find_template_user(wanted, current, d->id, r);
    if (!user)
        return false;
    KAP_AUTO_FREE char *why = kap_asprintf("it has no file in templates, but is not removed, because %s uses it",
                                           user->path);
    report_failure(r, d, why);
    return true;
}

/* Returns true if the directory lacks the server's definition `d`. It is not known to if a broken rule file or handler
 * file may define it. A definition of another owner is never missing. */
static bool is_missing(const struct definitions *wanted, const struct definition *d, const struct apply_run *r)
{
    return !definitions_find(wanted, d->kind, d->id) && is_own(r, d) && !apply_has_failed(r, d) &&
           !(rules_is_generated_task(d) && rules_have_error(wanted)) &&
           !(d->kind == DEFINITION_HANDLER && r->has_broken_handler_file);
}

/* Returns true if all files were read that could define the server's definition `d`. */
static bool is_prunable(const struct definitions *wanted, const struct definition *d)
{
    return rules_is_generated_task(d) && !options.prune_all ? rules_are_complete(wanted)
                                                            : is_kind_complete(wanted, d->kind);
}

/* Returns true if this run removes the server's definition `d`, which the directory lacks. What was removed from
 * alertmanager.yml needs no -prune, because the handler of a former route would go on sending its alerts. But it
 * stays if that file fails, because the other routes then do not take over its alerts. */
static bool is_due_for_removal(const struct definitions *wanted, const struct definition *d, const struct apply_run *r)
{
    if (wanted->alertmanager.path && strcmp(get_history(r, d).file, ALERTMANAGER_FILE) == 0)
        return !alertmanager_file_has_failed(wanted);
    return options.prune && is_prunable(wanted, d);
}

/* Handles the server's definition `d` if the directory lacks it. Removes it if that is due and `is_safe`, and otherwise
 * reports that it is kept. */
static void apply_missing(struct kap_client *c, const struct definitions *wanted, const struct definition *d,
                          bool is_safe, struct apply_run *r)
{
    struct kap_error err;
    if (!is_missing(wanted, d, r))
        return;
    if (!is_safe || !is_due_for_removal(wanted, d, r))
        report_change(r, APPLY_KEPT, d, "");
    else if (!options.plan && delete_definition(c, d, &err) != KAP_OK)
        report_failure(r, d, err.msg);
    else
        report_change(r, APPLY_REMOVED, d, "");
}

/* Calls apply_missing() for the server's people or schedules. Does nothing if the directory has no folder for that
 * kind, because many teams keep only their tasks in files. */
static void apply_missing_on_call(struct kap_client *c, const struct definitions *wanted, enum definition_kind kind,
                                  bool is_safe, struct apply_run *r)
{
    struct definitions current = { 0 };
    struct kap_error err;
    if (wanted->has_folder[kind] && definitions_add_on_call(c, kind, false, &current, &err) != KAP_OK)
        apply_report_failure(r, definition_names[kind].singular, "*", NULL, err.msg);
    for (size_t i = 0; i < current.n; i++)
        apply_missing(c, wanted, &current.v[i], is_safe, r);
    definitions_done(&current);
}

/* --- The effect on pages --- */

/* Sets the new body of a definition in a request for POST /definitions/plan, and takes over the reference to it. */
static void add_planned_change(json_t *changes, const struct definition *d, json_t *body)
{
    const char *kinds = definition_names[d->kind].folder;
    if (!json_object_get(changes, kinds))
        json_object_set_new(changes, kinds, json_object());
    json_object_set_new(json_object_get(changes, kinds), d->id, body);
}

/* Adds the valid definitions of the directory that differ from the server's. `current` has no people and schedules, so
 * all of those are added. So are those that a blind plan cannot compare. */
static void add_planned_updates(json_t *changes, const struct definitions *wanted, const struct definitions *current)
{
    for (size_t i = 0; i < wanted->n; i++) {
        KAP_AUTO_BUF struct kap_buf ignored = { 0 };
        const struct definition *d = &wanted->v[i], *on_server = definitions_find(current, d->kind, d->id);
        if (d->error || d->is_blocked || d->is_settled ||
            (on_server ? !d->is_blind && is_unchanged(current, d, on_server, &ignored) : has_expired(d)))
            continue;
        json_t *body = make_request_body(d);
        if (d->kind == DEFINITION_TASK)
            json_object_set_new(body, "replace", json_true());
        add_planned_change(changes, d, body);
    }
}

static void add_planned_removals(json_t *changes, const struct definitions *wanted, const struct definitions *current,
                                 const struct apply_run *r)
{
    for (size_t i = 0; !r->has_broken_handler_file && i < current->n; i++)
        if (is_missing(wanted, &current->v[i], r) && is_due_for_removal(wanted, &current->v[i], r))
            add_planned_change(changes, &current->v[i], json_null());
}

/* Shows which alerts would stop or start paging, and sets `r->is_refused`. Call it before any definition is stored. */
static void check_pages(struct kap_client *c, const struct definitions *wanted, const struct definitions *current,
                        struct apply_run *r)
{
    json_auto_t *changes = json_object();
    struct definitions on_call = { 0 };
    struct kap_error err;
    enum kap_status st = KAP_OK;
    for (enum definition_kind kind = DEFINITION_PERSON; kind <= DEFINITION_SCHEDULE && st == KAP_OK; kind++)
        if (options.prune && wanted->has_folder[kind])
            st = definitions_add_on_call(c, kind, false, &on_call, &err);
    add_planned_updates(changes, wanted, current);
    add_planned_removals(changes, wanted, current, r);
    add_planned_removals(changes, wanted, &on_call, r);
    definitions_done(&on_call);
    if (json_array_size(r->disabled_sections))
        json_object_set(changes, "disables", r->disabled_sections);
    if (json_object_size(changes) == 0)
        return;
    if (json_array_size(r->changed_sections))
        json_object_set(changes, "configures", r->changed_sections);
    if (st == KAP_OK)
        st = apply_show_page_effects(c, changes, r, &err);
    const bool is_unchecked = st != KAP_OK && st != KAP_ENOTFOUND; /* Kapacitor 1.x has no plans. */
    if (is_unchecked)
        fprintf(stderr, "warning: the server has not checked the effect on pages: %s\n", err.msg);
    r->is_refused = !options.allow_lost_pages && (is_unchecked || apply_loses_pages(r->pages));
}

/* --- Validation and the report --- */

/* Prints a warning about a file or folder, and adds it to the JSON report. `run` is the struct apply_run. */
static void warn_about_layout(void *run, const char *path, const char *message)
{
    const struct apply_run *r = run;
    fprintf(stderr, "%s: warning: %s\n", path, message);
    json_array_append_new(r->warnings,
                          json_pack("{s:s, s:s, s:s}", "kind", "directory", "id", path, "message", message));
}

static void warn_about_misnamed(void *run, enum misnamed_kind kind, const char *path, const char *message)
{
    (void)kind;
    warn_about_layout(run, path, message);
}

static void refuse_misnamed_folder(void *run, enum misnamed_kind kind, const char *path, const char *message)
{
    if (kind != MISNAMED_FOLDER)
        return;
    KAP_AUTO_FREE char *why = kap_asprintf("%s. Nothing is changed, because -prune-all would remove what it defines",
                                           message);
    apply_report_failure(run, "directory", path, path, why);
}

/* Reports that files are not read. This is a failure with -prune, and otherwise a warning. */
static void report_unread_files(struct apply_run *r, const char *path, const char *message)
{
    if (options.prune)
        apply_report_failure(r, "directory", path, path, message);
    else
        warn_about_layout(r, path, message);
}

/* Reports a file in a subfolder, unless `path` is NULL. It does not keep -prune-all from removing definitions. */
static void report_nested_file(struct apply_run *r, const char *path)
{
    if (path && options.prune_all)
        warn_about_layout(r, path, "subfolders are not read");
    else if (path)
        report_unread_files(r, path, DEFINITIONS_IN_SUBFOLDER);
}

/* Warns if the silence of a file has expired, or probably mutes at other times than were meant. */
static void check_silence_times(struct apply_run *r, const struct definition *d)
{
    KAP_AUTO_BUF struct kap_buf mistake = { 0 };
    if (has_expired(d))
        warn_about_layout(r, d->path, "this silence has expired, and mutes nothing");
    else if (kap_silence_file_describe_wrong_times(d->body, &mistake))
        warn_about_layout(r, d->path, mistake.p);
}

/* Reports missing, misnamed and nested files and folders, the times of silences, and the warnings of rule files. */
static void check_layout(const char *dir, const struct definitions *wanted, struct apply_run *r)
{
    struct kap_error err;
    if (definitions_check_layout(dir, &err) != KAP_OK)
        report_unread_files(r, dir, err.msg);
    else if (options.prune && wanted->n == 0)
        warn_about_layout(r, dir, "it has no definitions: -prune removes ALL of each kind whose folder is empty");
    definitions_find_misnamed(dir, warn_about_misnamed, r);
    for (size_t i = 0; i < wanted->n; i++)
        if (wanted->v[i].kind == DEFINITION_SILENCE)
            check_silence_times(r, &wanted->v[i]);
    for (int kind = 0; kind < DEFINITION_KINDS; kind++)
        report_nested_file(r, wanted->nested_file[kind]);
    report_nested_file(r, wanted->rules.nested_file);
    for (size_t i = 0; i < json_array_size(wanted->rules.warnings); i++) {
        const json_t *warning = json_array_get(wanted->rules.warnings, i);
        warn_about_layout(r, kap_json_get_cstr(warning, "place"), kap_json_get_cstr(warning, "message"));
    }
}

/* Warns of unknown keys in task files. Such a file fails instead if it would remove a part of the server's task. */
static void check_task_keys(const struct definitions *wanted, const struct definitions *current, struct apply_run *r)
{
    for (size_t i = 0; i < wanted->n; i++) {
        KAP_AUTO_BUF struct kap_buf warning = { 0 };
        struct kap_error err;
        struct definition *d = &wanted->v[i];
        if (d->kind != DEFINITION_TASK || d->error)
            continue;
        const struct definition *on_server = definitions_find(current, d->kind, d->id);
        if (kap_task_file_drop_unknown_keys(d->body, on_server ? on_server->body : NULL, &warning, &err) != KAP_OK)
            definition_mark_broken(d, err.msg);
        else if (warning.n)
            warn_about_layout(r, d->path, warning.p);
    }
}

/* Lets the server validate the definitions, and prints the warnings. Errors are recorded only with -plan; in a real run
 * the server reports them when it refuses the change. */
static void validate_definitions(struct kap_client *c, const struct definitions *wanted, struct apply_run *r)
{
    struct definitions whole = *wanted;
    for (int kind = 0; kind < DEFINITION_KINDS; kind++) {
        whole.has_folder[kind] = is_kind_complete(wanted, (enum definition_kind)kind);
        whole.nested_file[kind] = NULL;
    }
    json_t *proposal = findings_make_proposal(&whole, options.prune && !sources_has_owners(&r->sources)), *finding;
    if (options.prune_all)
        json_object_set_new(proposal, "force", json_true());
    if (options.plan)
        json_object_set(proposal, "configures", r->changed_sections);
    json_t *findings = findings_fetch(c, proposal);
    rules_shorten_findings(wanted, findings);
    size_t i;
    json_array_foreach(findings, i, finding)
    {
        struct definition *d = findings_find_subject(wanted, finding);
        const char *message = kap_json_get_cstr(finding, "message");
        if (!finding_is_error(finding)) {
            finding_print(finding, d ? d->path : NULL, "warning");
            if (!finding_is_hint(finding))
                json_array_append(r->warnings, finding);
        } else if (options.plan && d && d->kind != DEFINITION_PERSON && d->kind != DEFINITION_SCHEDULE && !d->error) {
            d->error = kap_strdup(message);
        } else if (options.plan) {
            withdraw_change(r, kap_json_get_str(finding, "kind"), kap_json_get_str(finding, "id"));
            apply_report_failure(r, kap_json_get_cstr(finding, "kind"), kap_json_get_cstr(finding, "id"),
                                 d ? d->path : NULL, message);
        }
    }
    json_decref(findings);
    json_decref(proposal);
}

/* Checks the new PromQL expressions of rules, and refuses each rule file that has an invalid one. Without this check
 * the server would accept invalid PromQL in place of a rule that works. */
static void check_expressions(struct kap_client *c, const struct definitions *wanted, const struct definitions *current,
                              struct apply_run *r)
{
    json_t *findings = rules_check_expressions(c, wanted, current, options.plan), *finding;
    size_t i;
    json_array_foreach(findings, i, finding)
    {
        struct definition *d = findings_find_subject(wanted, finding);
        if (finding_is_error(finding) && d && d->is_rule && !d->error) {
            d->error = kap_strdup(kap_json_get_cstr(finding, "message"));
        } else {
            finding_print(finding, d ? d->path : NULL, "warning");
            json_array_append(r->warnings, finding);
        }
    }
    json_decref(findings);
}

/* Prints how to remove a person whom a schedule or an override still names, if such a removal was refused. */
static void explain_refused_removal(const struct apply_run *r)
{
    bool was_refused = false;
    for (size_t i = 0; i < json_array_size(r->errors); i++)
        was_refused |= strstr(kap_json_get_cstr(json_array_get(r->errors, i), "error"),
                              "cannot be removed while named by") != NULL;
    if (was_refused && !options.prune_all)
        fprintf(stderr, "`kapacitor apply -prune-all` and `kapacitor oncall delete person -force ID` remove a person "
                        "who is still named.\n");
}

static void free_run(struct apply_run *r)
{
    json_decref(r->changes);
    json_decref(r->errors);
    json_decref(r->warnings);
    json_decref(r->task_files);
    json_decref(r->changed_sections);
    json_decref(r->disabled_sections);
    json_decref(r->pages);
    json_decref(r->yielding_handlers);
    definitions_done(&r->without_new_routes);
    apply_free_access(r);
    sources_done(&r->sources);
}

const char *apply_parse_arguments(const struct kap_command *self, char **args, size_t n, int *code)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK) {
        *code = kap_command_usage_error(err.msg);
        return NULL;
    }
    if (n == 1)
        return args[0];
    *code = kap_command_usage_error(n ? "Only one directory can be given." : "Must provide a directory.");
    return NULL;
}

static bool has_valid_definition(const struct definitions *wanted)
{
    for (size_t i = 0; i < wanted->n; i++)
        if (!wanted->v[i].error)
            return true;
    return false;
}

/* Returns false, and reports why, if -prune-all would remove definitions because of a mistake in the directory. */
static bool check_prune_all(const char *dir, const struct definitions *wanted, struct apply_run *r)
{
    definitions_find_misnamed(dir, refuse_misnamed_folder, r);
    if (!has_valid_definition(wanted))
        apply_report_failure(r, "directory", dir, dir,
                             "it has no valid definition, so -prune-all would remove everything");
    return r->failed == 0;
}

/* --- The three states --- */

/* Reads the secrets, unless the plan is blind, and adds the digests of the definitions to `sources`. */
static void read_secrets(struct definitions *wanted, struct sources *sources)
{
    for (size_t i = 0; i < wanted->n; i++) {
        struct definition *d = &wanted->v[i];
        const char *folder = definition_names[d->kind].folder;
        if (d->error)
            continue;
        KAP_AUTO_FREE char *file = kap_task_file_shorten_path(d->path);
        json_auto_t *masked = secrets_mask_file(wanted, d);
        sources_add_file(sources, folder, d->id, alertmanager_file_has(wanted, d) ? ALERTMANAGER_FILE : file, masked,
                         d->unresolved_body);
        d->is_blind = sources_is_blind(sources, folder);
        if (d->is_blind)
            continue;
        secrets_resolve(d);
        sources_add_secrets(sources, folder, d->id, d->body);
    }
}

/* Decides from the applied records which definitions need no comparison with the server's, and fails those of other
 * owners. */
static void consult_records(struct definitions *wanted, const struct definitions *current, struct apply_run *r)
{
    for (size_t i = 0; i < wanted->n; i++) {
        struct definition *d = &wanted->v[i];
        const struct source_history history = get_history(r, d);
        const bool is_on_call = d->kind == DEFINITION_PERSON || d->kind == DEFINITION_SCHEDULE;
        struct kap_error err;
        if (!d->error && sources_check_owner(&r->sources, definition_names[d->kind].folder, d->id, &err) != KAP_OK) {
            definition_mark_broken(d, err.msg);
            r->has_conflict = true;
        }
        if (d->error || (!is_on_call && !definitions_find(current, d->kind, d->id)))
            continue;
        d->is_settled = history.keeps_edit || (d->is_blind && history.is_same_file && !history.edit);
        d->has_hidden_change = d->is_blind && history.is_recorded && !d->is_settled && secrets_has_hidden_parts(d);
    }
}

static bool differ_only_in_match(const struct definition *a, const struct definition *b)
{
    json_auto_t *x = json_copy(a->body), *y = json_copy(b->body);
    json_object_del(x, "match");
    json_object_del(y, "match");
    return json_equal(x, y) && !json_equal(a->body, b->body);
}

/* Sets `r->yielding_handlers`. Such a handler would be exactly as it was last applied if the new routes were absent, so
 * a route that is moved or edited in the same commit is still reported. */
static enum kap_status find_yielding_handlers(struct kap_client *c, const struct definitions *wanted,
                                              struct apply_run *r, struct kap_error *err)
{
    struct definitions *fewer = &r->without_new_routes;
    if (fewer->n == 0)
        return KAP_OK;
    struct sources sources = sources_copy_records(&r->sources);
    read_secrets(fewer, &sources);
    const enum kap_status st = sources_compare(&sources, c, err);
    r->yielding_handlers = json_object();
    for (size_t i = 0; i < fewer->n; i++) {
        const struct definition *d = &fewer->v[i], *file = definitions_find(wanted, d->kind, d->id);
        const struct source_history history = sources_get_history(&sources, definition_names[d->kind].folder, d->id);
        if (d->kind == DEFINITION_HANDLER && file && history.is_same_file && !history.edit &&
            (d->is_blind || history.has_same_secrets) && differ_only_in_match(d, file))
            json_object_set_new(r->yielding_handlers, d->id, json_true());
    }
    sources_done(&sources);
    return st;
}

/* --- The command --- */

/* Stores or reports all differences, in an order that loses no alert in between. */
static void apply_differences(struct kap_client *c, const struct definitions *wanted, struct definitions *current,
                              struct apply_run *r)
{
    apply_access(c, wanted, r); /* The configuration is applied first, because tasks may need it. */
    apply_people_and_schedules(c, wanted, r);
    validate_definitions(c, wanted, r);
    check_expressions(c, wanted, current, r);
    apply_silences(c, wanted, current, r);
    /* Inhibitions are applied before handlers, because a new handler is sent all open alerts that are not inhibited. */
    struct outcome *inhibitions = store_kind(c, wanted, current, DEFINITION_INHIBITION, r);
    /* Handlers are stored before tasks, whose first alerts they would otherwise miss, but are reported after them. */
    struct outcome *handlers = store_kind(c, wanted, current, DEFINITION_HANDLER, r);
    (void)finish_kind(c, wanted, current, DEFINITION_INHIBITION, inhibitions, r); /* Both may be in one file. */
    if (apply_kind(c, wanted, current, DEFINITION_TEMPLATE, r))
        refresh_tasks(c, current, r);
    (void)apply_kind(c, wanted, current, DEFINITION_TASK, r);
    (void)finish_kind(c, wanted, current, DEFINITION_HANDLER, handlers, r);
    (void)apply_kind(c, wanted, current, DEFINITION_HEARTBEAT, r);
    /* A handler that the server refuses has a known ID, so it does not stop pruning. Only the plan of -prune also
     * counts the errors of the validation. */
    const bool safe = options.prune_all ? !r->has_broken_handler_file : is_pruning_safe(wanted);
    if (options.prune && !safe)
        fprintf(stderr, "nothing is removed: the broken file of a handler may define any of them\n");
    /* Tasks are removed before their templates, and schedules before the people that they name. */
    for (size_t i = current->n; i-- > 0;)
        if (!refuse_used_template(wanted, current, &current->v[i], r))
            apply_missing(c, wanted, &current->v[i], safe && !has_blocked_successor(wanted, current, &current->v[i]),
                          r);
    apply_missing_on_call(c, wanted, DEFINITION_SCHEDULE, safe, r);
    apply_missing_on_call(c, wanted, DEFINITION_PERSON, safe, r);
}

/* Applies the definitions of `dir`, which have been read into `wanted`. It fails only before anything is changed. */
static enum kap_status apply_directory(struct kap_client *c, const char *dir, struct definitions *wanted,
                                       struct definitions *current, struct apply_run *r, struct kap_error *err)
{
    KAP_TRY(definitions_fetch(c, current, err));
    KAP_TRY(sources_fetch(&r->sources, c, dir, err));
    alertmanager_file_add(wanted, dir, current, &r->without_new_routes);
    if (options.prune_all && !check_prune_all(dir, wanted, r))
        return KAP_OK;
    read_secrets(wanted, &r->sources);
    apply_read_access(dir, wanted, r);
    KAP_TRY(sources_compare(&r->sources, c, err));
    KAP_TRY(find_yielding_handlers(c, wanted, r, err));
    apply_check_access(wanted, r);
    apply_list_changed_sections(r);
    fetch_silences(c, wanted, current, r);
    consult_records(wanted, current, r);
    r->has_broken_handler_file = !is_pruning_safe(wanted);
    r->prunes_options = options.prune_all && !r->has_broken_handler_file;
    check_layout(dir, wanted, r);
    check_task_keys(wanted, current, r);
    block_failed_files(wanted);
    check_pages(c, wanted, current, r);
    r->is_refused |= r->has_conflict;
    r->is_plan = options.plan = options.plan || r->is_refused;
    r->task_files = options.plan ? NULL : fetch_task_files(c);
    apply_differences(c, wanted, current, r);
    if (!options.plan)
        sources_store(&r->sources, c);
    return KAP_OK;
}

static int run_apply(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    int code = 0;
    const char *dir = apply_parse_arguments(self, args, n, &code);
    if (!dir)
        return code;
    if (options.markdown && kap_command_json)
        return kap_command_usage_error("Only one of -markdown and -json can be given.");
    struct definitions wanted, current = { 0 };
    struct kap_error err;
    if (definitions_read(dir, &wanted, &err) != KAP_OK)
        return kap_program_report_error(&err);
    options.prune |= options.prune_all;
    kap_client_omit_idempotency_key(c);
    struct apply_run r = { .is_plan = options.plan,
                           .prunes = options.prune,
                           .prints_markdown = options.markdown,
                           .sources = { .is_plan = options.plan, .overwrites = options.overwrite },
                           .changes = json_array(),
                           .errors = json_array(),
                           .warnings = json_array(),
                           .changed_sections = json_array(),
                           .disabled_sections = json_array() };
    if (apply_directory(c, dir, &wanted, &current, &r, &err) == KAP_OK) {
        explain_refused_removal(&r);
        code = apply_print_report(&r);
    } else {
        code = kap_program_report_error(&err);
    }
    free_run(&r);
    definitions_done(&wanted);
    definitions_done(&current);
    return code;
}

static const struct kap_flag apply_flags[] = {
    { KAP_FLAG_BOOL, "plan", &options.plan, "Show what would change and change nothing." },
    { KAP_FLAG_BOOL, "allow-lost-pages", &options.allow_lost_pages,
      "Make the changes although open or recent alerts would lose their last person or incident service." },
    { KAP_FLAG_BOOL, "markdown", &options.markdown, "Print the report as Markdown, for a pull request." },
    { KAP_FLAG_BOOL, "overwrite", &options.overwrite,
      "Also undo the changes on the server whose files are unchanged, and take over definitions of other owners." },
    { KAP_FLAG_STRING, "note", &options.note, "The reason for the changes; `kapacitor task versions` shows it." },
    { KAP_FLAG_BOOL, "prune", &options.prune,
      "Remove the definitions that their folder lacks, if it exists. Users and the configuration stay." },
    { KAP_FLAG_BOOL, "prune-all", &options.prune_all,
      "Like -prune, but also if a folder is missing, except for people, schedules and heartbeats. Also removes people "
      "whom a "
      "schedule still names, and resets what a file in config/ or users/ omits. Refuses an empty directory." },
    KAP_JSON_FLAG,
    { 0 },
};

const struct kap_command kap_apply_commands[] = {
    { "apply", apply_flags, run_apply },
    { 0 },
};
