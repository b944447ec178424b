/* The command `kapacitor apply`, which makes the definitions of a server equal to the files of a directory
 * (definitions.h has the layout). The directory is local and is only read. Definitions are replicated, so in a cluster
 * the changes reach all members.
 *
 * It reads the directory (`wanted`), fetches what the server has (`current`), and sends a request for each difference.
 * A failure is reported, and the other definitions are still applied. With -plan the differences are only reported.
 * With -prune the definitions that the directory lacks are removed. A "rule" is an alerting rule in a Prometheus rule
 * file, from which a task is generated. A "finding" is an error or warning of the server's validation.
 *
 * apply.h declares the exported functions. apply_report() and apply_report_failure() add a change or a failure to the
 * report, and apply_parse_arguments() parses the flags and the directory argument of a command. */
#include "apply.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "commands.h"
#include "config/definitions/silence_files.h"
#include "findings.h"
#include "rules.h"
#include "secrets.h"
#include "tasks/files.h"

#include <stdio.h>

static struct {
    bool plan, prune, secrets;
    const char *note;
} options;

/* --- Reporting --- */

void apply_report(struct apply_run *r, enum apply_change change, const char *kind, const char *id,
                  const char *difference)
{
    static const char signs[] = { '+', '~', '-', '?' };
    static const char *const names[] = { "added", "changed", "removed", "left" };
    r->counts[change]++;
    json_array_append_new(r->changes, json_pack("{s:s, s:s, s:s, s:s}", "change", names[change], "kind", kind, "id", id,
                                                "difference", difference));
    kap_buf_addf(&r->out, "%c %s %s%s\n%s", signs[change], kind, id,
                 change == APPLY_KEPT ? ": is not in the directory and stays" : "", difference);
}

void apply_report_failure(struct apply_run *r, const char *kind, const char *id, const char *path, const char *message)
{
    r->failed++;
    json_array_append_new(r->errors, json_pack("{s:s, s:s, s:s, s:s}", "kind", kind, "id", id, "path", path ? path : "",
                                               "error", message));
    if (path)
        fprintf(stderr, "! %s: %s\n", path, message);
    else
        fprintf(stderr, "! %s %s: %s\n", kind, id, message);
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

/* Creates the definition on the server, or updates it if `current` is not NULL. `file` is the name to store as a task's
 * source file, or NULL. */
static enum kap_status put_definition(struct kap_client *c, const struct definition *d,
                                      const struct definition *current, const char *file, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf item = { 0 };
    KAP_AUTO_BUF struct kap_buf collection = { 0 };
    json_t *body = make_request_body(d);
    enum kap_status st;
    build_paths(d, &item, &collection);
    /* A reload makes the running task use its new definition. Its unchanged nodes keep their state. */
    if (current && d->kind == DEFINITION_TASK)
        json_object_set_new(body, "reload", json_true());
    if (file)
        json_object_set_new(body, "file", json_string(file));
    if (options.note && d->kind <= DEFINITION_TASK)
        json_object_set_new(body, "note", json_string(options.note));
    if (d->kind == DEFINITION_INHIBITION)
        st = kap_client_call_json(c, "PUT", item.p, body, NULL, err);
    else if (!current || d->kind == DEFINITION_SILENCE)
        st = kap_client_call_json(c, "POST", collection.p, body, NULL, err);
    else
        st = kap_client_call_json(c, d->kind == DEFINITION_HANDLER ? "PUT" : "PATCH", item.p, body, NULL, err);
    json_decref(body);
    return st;
}

static enum kap_status delete_definition(struct kap_client *c, const struct definition *d, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf item = { 0 };
    KAP_AUTO_BUF struct kap_buf collection = { 0 };
    build_paths(d, &item, &collection);
    return kap_client_call(c, "DELETE", item.p, NULL, NULL, err);
}

/* --- The source file of each task, which the server stores and the web console shows --- */

/* Returns a new object that maps task IDs to their source files, or NULL if the server does not store them. An older
 * server rejects a request for the field "file" only if it has a task, so it is recognized by the lack of "login" in
 * /me instead. */
static json_t *fetch_task_files(struct kap_client *c)
{
    json_t *me = NULL, *list, *task;
    struct kap_error err;
    size_t i;
    const bool has_files = kap_client_call_json(c, "GET", "/me", NULL, &me, &err) == KAP_OK &&
                           json_object_get(me, "login");
    json_decref(me);
    if (!has_files || kap_command_list(c, "/tasks", "tasks", NULL, 0, "&fields=file", &list, &err) != KAP_OK)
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

/* Creates or updates one definition unless the server's version is equal, and reports the outcome. `current` is NULL if
 * the server lacks the definition. */
static void apply_definition(struct kap_client *c, const struct definition *d, const struct definition *current,
                             struct apply_run *r)
{
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf diff = { 0 };
    KAP_AUTO_FREE char *file = r->task_files && d->kind == DEFINITION_TASK ? kap_task_file_shorten_path(d->path) : NULL;
    if (d->error) {
        report_script_failure(r, d, d->error);
    } else if (d->is_blocked) {
        r->unchanged += current != NULL;
    } else if (current && secrets_compare_definitions(d, current, "      ", &diff)) {
        r->unchanged++;
        if (file && !kap_str_is(kap_json_get_str(r->task_files, d->id), file))
            store_task_file(c, d, file);
    } else if (!options.plan && put_definition(c, d, current, file, &err) != KAP_OK) {
        report_script_failure(r, d, err.msg);
    } else {
        report_change(r, current ? APPLY_CHANGED : APPLY_ADDED, d, diff.n ? diff.p : "");
    }
}

/* Applies the silences, and removes from the server those whose file has expired. This runs before tasks and handlers
 * are applied, so that their alerts are muted from the start. The server's silences are added to `current` only if the
 * directory has a silences folder. */
static void apply_silences(struct kap_client *c, const struct definitions *wanted, struct definitions *current,
                           struct apply_run *r)
{
    struct kap_error err;
    if (wanted->has_folder[DEFINITION_SILENCE] && definitions_add_silences(c, current, &err) != KAP_OK)
        apply_report_failure(r, "silence", "*", NULL, err.msg);
    for (size_t i = 0; i < wanted->n; i++) {
        const struct definition *d = &wanted->v[i], *on_server = definitions_find(current, d->kind, d->id);
        if (d->kind != DEFINITION_SILENCE)
            continue;
        if (!kap_silence_file_has_expired(d->body))
            apply_definition(c, d, on_server, r);
        else if (!on_server)
            r->unchanged++;
        else if (!options.plan && delete_definition(c, d, &err) != KAP_OK)
            report_failure(r, d, err.msg);
        else
            report_change(r, APPLY_REMOVED, d, "      it has expired\n");
    }
}

/* Returns true if a failure was already reported for a definition of this kind and ID. */
static bool has_failed(const struct apply_run *r, const struct definition *d)
{
    for (size_t i = 0; i < json_array_size(r->errors); i++) {
        const json_t *error = json_array_get(r->errors, i);
        if (kap_str_is(kap_json_get_str(error, "kind"), definition_names[d->kind].singular) &&
            kap_str_is(kap_json_get_str(error, "id"), d->id))
            return true;
    }
    return false;
}

/* Handles the server's definition `d` if the directory lacks it. Removes it if `prune` is set and all files of its kind
 * were read, and otherwise reports that it is kept. */
static void apply_missing(struct kap_client *c, const struct definitions *wanted, const struct definition *d,
                          bool prune, struct apply_run *r)
{
    struct kap_error err;
    if (definitions_find(wanted, d->kind, d->id) || has_failed(r, d))
        return;
    /* A rule file has an error, and may be the one that defines this task. */
    if (rules_is_generated_task(d) && rules_have_error(wanted))
        return;
    const bool is_complete = rules_is_generated_task(d) ? rules_are_complete(wanted)
                                                        : wanted->has_folder[d->kind] && !wanted->nested_file[d->kind];
    if (!prune || !is_complete)
        report_change(r, APPLY_KEPT, d, "");
    else if (!options.plan && delete_definition(c, d, &err) != KAP_OK)
        report_failure(r, d, err.msg);
    else
        report_change(r, APPLY_REMOVED, d, "");
}

/* Calls apply_missing() for the server's people or schedules. Does nothing if the directory has no folder for that
 * kind, because many teams keep only their tasks in files. */
static void apply_missing_on_call(struct kap_client *c, const struct definitions *wanted, enum definition_kind kind,
                                  bool prune, struct apply_run *r)
{
    struct definitions current = { 0 };
    struct kap_error err;
    if (wanted->has_folder[kind] && definitions_add_on_call(c, kind, false, &current, &err) != KAP_OK)
        apply_report_failure(r, definition_names[kind].singular, "*", NULL, err.msg);
    for (size_t i = 0; i < current.n; i++)
        apply_missing(c, wanted, &current.v[i], prune, r);
    definitions_done(&current);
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

/* Prints a warning about a file or folder, and adds it to the JSON report. `run` is the struct apply_run. */
static void warn_about_layout(void *run, const char *path, const char *message)
{
    const struct apply_run *r = run;
    fprintf(stderr, "%s: warning: %s\n", path, message);
    json_array_append_new(r->warnings,
                          json_pack("{s:s, s:s, s:s}", "kind", "directory", "id", path, "message", message));
}

/* Reports that files are not read. This is a failure with -prune, and otherwise a warning. */
static void report_unread_files(struct apply_run *r, const char *path, const char *message)
{
    if (options.prune)
        apply_report_failure(r, "directory", path, path, message);
    else
        warn_about_layout(r, path, message);
}

/* Reports missing, misnamed and nested files and folders, expired silences, and the warnings of rule files. */
static void check_layout(const char *dir, const struct definitions *wanted, struct apply_run *r)
{
    struct kap_error err;
    if (definitions_check_layout(dir, &err) != KAP_OK)
        report_unread_files(r, dir, err.msg);
    else if (options.prune && wanted->n == 0)
        warn_about_layout(r, dir, "it has no definitions: -prune removes ALL of each kind whose folder is empty");
    definitions_find_misnamed(dir, warn_about_layout, r);
    for (size_t i = 0; i < wanted->n; i++)
        if (wanted->v[i].kind == DEFINITION_SILENCE && kap_silence_file_has_expired(wanted->v[i].body))
            warn_about_layout(r, wanted->v[i].path, "this silence has expired, and mutes nothing");
    for (int kind = 0; kind < DEFINITION_KINDS; kind++)
        if (wanted->nested_file[kind])
            report_unread_files(r, wanted->nested_file[kind], DEFINITIONS_IN_SUBFOLDER);
    if (wanted->rules.nested_file)
        report_unread_files(r, wanted->rules.nested_file, DEFINITIONS_IN_SUBFOLDER);
    for (size_t i = 0; i < json_array_size(wanted->rules.warnings); i++) {
        const json_t *warning = json_array_get(wanted->rules.warnings, i);
        warn_about_layout(r, kap_json_get_cstr(warning, "place"), kap_json_get_cstr(warning, "message"));
    }
}

/* Lets the server validate the definitions, and prints the warnings. Errors are recorded only with -plan; in a real run
 * the server reports them when it refuses the change. */
static void validate_definitions(struct kap_client *c, const struct definitions *wanted, struct apply_run *r)
{
    json_t *proposal = findings_make_proposal(wanted, options.prune), *finding;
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
            json_array_append(r->warnings, finding);
        } else if (options.plan && d && d->kind <= DEFINITION_HANDLER && !d->error) {
            d->error = kap_strdup(message);
        } else if (options.plan) {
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
    json_t *findings = rules_check_expressions(c, wanted, current), *finding;
    size_t i;
    json_array_foreach(findings, i, finding)
    {
        struct definition *d = findings_find_subject(wanted, finding);
        if (finding_is_error(finding) && d && d->is_rule && !d->error) {
            rules_refuse_file(wanted, d, kap_json_get_cstr(finding, "message"));
        } else {
            finding_print(finding, NULL, "warning");
            json_array_append(r->warnings, finding);
        }
    }
    json_decref(findings);
}

static int print_json_report(const struct apply_run *r)
{
    const bool changes = r->counts[APPLY_ADDED] + r->counts[APPLY_CHANGED] + r->counts[APPLY_REMOVED] > 0;
    return kap_command_print_json(
        json_pack("{s:b, s:b, s:I, s:I, s:I, s:I, s:I, s:O, s:O, s:O}", "plan", options.plan, "changed", changes,
                  "added", (json_int_t)r->counts[APPLY_ADDED], "updated", (json_int_t)r->counts[APPLY_CHANGED],
                  "removed", (json_int_t)r->counts[APPLY_REMOVED], "unchanged", (json_int_t)r->unchanged, "failed",
                  (json_int_t)r->failed, "changes", r->changes, "errors", r->errors, "warnings", r->warnings));
}

/* Prints the report, frees the content of `r`, and returns the exit code. */
static int finish_run(struct apply_run *r)
{
    const char *tense = options.plan ? "to be " : "";
    kap_buf_addf(&r->out, "%zu %sadded, %zu %schanged, %zu %sremoved, %zu unchanged, %zu failed\n",
                 r->counts[APPLY_ADDED], tense, r->counts[APPLY_CHANGED], tense, r->counts[APPLY_REMOVED], tense,
                 r->unchanged, r->failed);
    if (r->counts[APPLY_KEPT] > 0 && !options.prune)
        kap_buf_addf(&r->out, "%zu not in the directory: -prune removes them, if their folder exists\n",
                     r->counts[APPLY_KEPT]);
    const int code = kap_command_json ? print_json_report(r) : kap_command_print(&r->out);
    kap_buf_done(&r->out);
    json_decref(r->changes);
    json_decref(r->errors);
    json_decref(r->warnings);
    json_decref(r->task_files);
    json_decref(r->changed_sections);
    return r->failed > 0 ? KAP_EXIT_FAILED : code;
}

const char *apply_parse_arguments(const struct kap_command *self, char **args, size_t n, int *code)
{
    struct kap_error err;
    size_t used = 0;
    const char *dir = n > 0 && args[0][0] != '-' ? args[0] : NULL;
    const size_t skip = dir ? 1 : 0;
    if (kap_flags_parse(self->flags, args + skip, n - skip, &used, &err) != KAP_OK) {
        *code = kap_command_usage_error(self, err.msg);
        return NULL;
    }
    used += skip;
    if (!dir && used < n)
        dir = args[used++];
    if (dir && used == n)
        return dir;
    *code = kap_command_usage_error(self, dir ? "Only one directory can be given." : "Must provide a directory.");
    return NULL;
}

static int run_apply(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    int code = 0;
    const char *dir = apply_parse_arguments(self, args, n, &code);
    if (!dir)
        return code;
    struct definitions wanted, current;
    struct kap_error err;
    if (definitions_read(dir, &wanted, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (definitions_fetch(c, &current, &err) != KAP_OK) {
        definitions_done(&wanted);
        return kap_program_report_error(&err);
    }
    struct apply_run r = { .is_plan = options.plan,
                           .rewrites_secrets = options.secrets,
                           .changes = json_array(),
                           .errors = json_array(),
                           .warnings = json_array(),
                           .task_files = options.plan ? NULL : fetch_task_files(c),
                           .changed_sections = json_array() };
    secrets_resolve_all(&wanted);
    apply_access(c, dir, &r); /* The configuration is applied first, because tasks may need it. */
    check_layout(dir, &wanted, &r);
    validate_definitions(c, &wanted, &r);
    check_expressions(c, &wanted, &current, &r);
    apply_silences(c, &wanted, &current, &r);
    /* Inhibitions are applied before handlers, because a new handler is sent all open alerts that are not inhibited. */
    for (size_t i = 0; i < wanted.n; i++)
        if (wanted.v[i].kind == DEFINITION_INHIBITION)
            apply_definition(c, &wanted.v[i], definitions_find(&current, DEFINITION_INHIBITION, wanted.v[i].id), &r);
    for (size_t i = 0; i < wanted.n && wanted.v[i].kind <= DEFINITION_HANDLER; i++) {
        const struct definition *d = &wanted.v[i];
        apply_definition(c, d, definitions_find(&current, d->kind, d->id), &r);
    }
    const bool safe = is_pruning_safe(&wanted);
    if (options.prune && !safe)
        fprintf(stderr, "nothing is removed: the broken file of a handler may define any of them\n");
    /* Tasks are removed before their templates, and schedules before the people that they name. */
    for (size_t i = current.n; i-- > 0;)
        apply_missing(c, &wanted, &current.v[i], options.prune && safe, &r);
    apply_missing_on_call(c, &wanted, DEFINITION_SCHEDULE, options.prune && safe, &r);
    apply_missing_on_call(c, &wanted, DEFINITION_PERSON, options.prune && safe, &r);
    definitions_done(&wanted);
    definitions_done(&current);
    return finish_run(&r);
}

static const struct kap_flag apply_flags[] = {
    { KAP_FLAG_BOOL, "plan", &options.plan, "Show what would change and change nothing." },
    { KAP_FLAG_STRING, "note", &options.note, "The reason for the changes; `kapacitor versions` shows it." },
    { KAP_FLAG_BOOL, "prune", &options.prune,
      "Remove the definitions that their folder lacks, if it exists. Users and the configuration stay." },
    { KAP_FLAG_BOOL, "secrets", &options.secrets,
      "Also write passwords and other secrets that are set already: they cannot be compared." },
    KAP_JSON_FLAG,
    { 0 },
};

const struct kap_command kap_apply_commands[] = {
    { "apply", "Apply a directory of tasks, templates, handlers, users, schedules and configuration to the server.",
      "[options] DIR", apply_flags, run_apply },
    { 0 },
};
