/* The command `kapacitor check`, which finds errors in TICKscripts, other definition files, and whole directories for
 * `apply`, without a server. It only reads local files.
 *
 * Each script is parsed and evaluated, so that errors are shown with their line. All definitions are then passed
 * together, as a "proposal", to the validation that the server uses too (api/validation/validation.h), which returns
 * "findings": errors and warnings. A "rule file" has alerting rules of Prometheus, each of which becomes a task.
 * Messages go to standard error.
 *
 * The file also implements kap_command_show_script_error() of commands.h, with which other commands print the line of a
 * script that an error refers to. */
#include "alerts/handlers/handlers.h"
#include "api/validation/validation.h"
#include "definitions/alertmanager_file.h"
#include "definitions/apply.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/encoding/yaml.h"
#include "commands.h"
#include "config/definitions/references.h"
#include "config/config.h"
#include "config/definitions/files.h"
#include "server/registry.h"
#include "definitions/file_errors.h"
#include "definitions/findings.h"
#include "definitions/layout.h"
#include "definitions/rules.h"
#include "lang/pipeline/dot.h"
#include "lang/pipeline/json.h"
#include "lang/tick/tick.h"
#include "site_config.h"
#include "stream/nodes/alert/missing_data_warnings.h"
#include "tasks/load_directory/files.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

static struct {
    const char *vars;
    const char *pipeline;
    const char *config;
    struct kap_node_defaults defaults; /* The defaults for nodes from -config, or else from the site. */
    bool strict, is_template;
} options;

/* A script file that is being checked. */
struct script_file {
    const char *path;
    struct kap_buf text;
    bool is_template;
    size_t nerrors;
};

/* Prints "PATH: KIND: MESSAGE", the line of the script that the message refers to, and the suggestion in `hint`, which
 * may be NULL. `kind` is "error" or "warning". */
static void print_message(const struct script_file *f, const char *kind, const char *message,
                          const struct kap_tick_hint *hint)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    const size_t n = strlen(f->path);
    /* The message about an unreadable file already begins with its path, which is not repeated. */
    if (strncmp(message, f->path, n) == 0 && strncmp(message + n, ": ", 2) == 0)
        message += n + 2;
    kap_buf_addf(&b, "%s: %s: ", f->path, kind);
    if (hint && hint->line && !strstr(message, "line "))
        kap_buf_addf(&b, "line %d char %d: ", hint->line, hint->character);
    kap_buf_addf(&b, "%s\n", message);
    if (f->text.n)
        (void)kap_tick_error_excerpt(&b, kap_buf_str(&f->text), message, hint);
    if (hint && hint->text[0])
        kap_buf_addf(&b, "      %s\n", hint->text);
    fputs(b.p, stderr);
}

void kap_command_show_script_error(struct kap_str text, const char *message, bool is_template)
{
    const struct kap_tick_options opt = { .registry = &kap_client_registry,
                                          .type = KAP_TASK_INVALID,
                                          .is_template = is_template };
    struct kap_tick_hint hint = { 0 };
    struct kap_tick_script *script;
    struct kap_graph *graph;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (kap_tick_parse(text, &script, &err) == KAP_OK) {
        if (kap_tick_eval(script, &opt, &graph, NULL, &hint, &err) == KAP_OK)
            kap_graph_unref(graph);
        else if (strstr(message, err.msg) == NULL)
            hint = (struct kap_tick_hint){ 0 };
        kap_tick_script_free(script);
    }
    (void)kap_tick_error_excerpt(&b, text, message, &hint);
    if (hint.text[0])
        kap_buf_addf(&b, "      %s\n", hint.text);
    fputs(kap_buf_str(&b).p, stderr);
}

/* Prints a warning of the script's evaluation. With -strict it counts as an error. */
static void on_script_warning(void *ctx, int line, int character, const char *message)
{
    struct script_file *f = ctx;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_addf(&b, "line %d char %d: %s", line, character, message);
    print_message(f, options.strict ? "error" : "warning", b.p, NULL);
    f->nerrors += options.strict;
}

/* Prints a warning about an alert that has no option for old data. The script works as it does in Kapacitor
 * 1.5.7, so this is not an error even with -strict. */
static void on_missing_data_warning(void *ctx, const struct kap_graph_node *node, const char *text)
{
    KAP_AUTO_FREE char *message = kap_asprintf("line %d char %d: %s", node->line, node->character, text);
    print_message(ctx, "warning", message, NULL);
}

/* Loads the configuration in -config. Leaves `*ret` unchanged if the flag is not given. */
static enum kap_status read_config(struct kap_config **ret, struct kap_error *err)
{
    const struct kap_config_args args = { .path = options.config,
                                          .handlers = kap_handler_types,
                                          .sections = kap_daemon_sections };
    if (!options.config)
        return KAP_OK;
    KAP_TRY(kap_config_load(&args, ret, err));
    options.defaults = kap_node_defaults_from_config(*ret);
    return KAP_OK;
}

/* Reads the file in -vars, if the flag is given. References to secrets become placeholders. */
static enum kap_status read_vars(struct kap_tick_vars *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_t *tree;
    if (options.vars == NULL)
        return KAP_OK;
    KAP_TRY(kap_program_read_file(options.vars, &text, err));
    if (kap_yaml_read(kap_buf_str(&text), NULL, &tree, err) != KAP_OK)
        return kap_wrap(err, "%s", options.vars);
    enum kap_status st = kap_references_resolve(tree, NULL, err);
    if (st == KAP_OK)
        st = kap_tick_vars_from_json(tree, ret, err);
    json_decref(tree);
    if (st != KAP_OK)
        (void)kap_wrap(err, "%s", options.vars);
    return st;
}

static void print_pipeline(const char *path, const struct kap_graph *graph)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    kap_json_init(&j, &b, true);
    if (strcmp(options.pipeline, "json") == 0)
        kap_graph_json(graph, &j);
    else
        kap_graph_dot(graph, kap_strn(name, strcspn(name, ".")), &b);
    puts(kap_buf_str(&b).p);
}

/* Evaluates a parsed script and prints its warnings, and with -pipeline also its graph. */
static enum kap_status evaluate_script(struct script_file *f, struct kap_tick_script *script,
                                       const struct kap_tick_vars *vars, struct kap_tick_hint *hint,
                                       struct kap_error *err)
{
    struct kap_registry registry = kap_client_registry;
    registry.defaults = options.defaults;
    const struct kap_tick_options opt = { .registry = &registry,
                                          .type = KAP_TASK_INVALID,
                                          .vars = vars,
                                          .is_template = f->is_template,
                                          .warn = on_script_warning,
                                          .warn_ctx = f };
    struct kap_graph *graph;
    KAP_TRY(kap_tick_eval(script, &opt, &graph, NULL, hint, err));
    if (options.config)
        kap_graph_missing_data_warnings(graph, on_missing_data_warning, f);
    if (options.pipeline)
        print_pipeline(f->path, graph);
    kap_graph_unref(graph);
    return KAP_OK;
}

/* Reads, parses and evaluates a script file, and prints and counts its errors. `vars` may be NULL. */
static void check_script(struct script_file *f, const struct kap_tick_vars *vars)
{
    struct kap_tick_script *script;
    struct kap_tick_hint hint = { 0 };
    struct kap_error err;
    enum kap_status st = kap_program_read_file(f->path, &f->text, &err);
    if (st == KAP_OK)
        st = kap_references_resolve_script(&f->text, NULL, &err);
    if (st == KAP_OK)
        st = kap_tick_parse(kap_buf_str(&f->text), &script, &err);
    if (st == KAP_OK) {
        st = evaluate_script(f, script, vars, &hint, &err);
        kap_tick_script_free(script);
    }
    if (st == KAP_OK)
        return;
    f->nerrors++;
    print_message(f, "error", err.msg, &hint);
}

/* --- Directories and other definition files --- */

/* The state of one run of the command. */
struct check_run {
    /* The configuration in -config, or NULL. */
    struct kap_config *config;
    /* The vars in -vars, for scripts that are named as arguments. */
    struct kap_tick_vars vars;
    /* The definitions of the files that are named as arguments. They are validated together at the end. */
    struct definitions files;
    size_t nerrors;
    /* A valid Prometheus rule was among the definitions. */
    bool has_promql;
};

static void report_file(struct check_run *r, const char *path, bool is_error, const char *message)
{
    KAP_AUTO_FREE char *explained = file_errors_explain(path, message);
    print_message(&(struct script_file){ .path = path }, is_error ? "error" : "warning", explained, NULL);
    r->nerrors += is_error;
}

static bool is_yaml_or_json(const char *path)
{
    const struct kap_str s = kap_str(path);
    return kap_str_has_extension(s, ".yaml") || kap_str_has_extension(s, ".yml") || kap_str_has_extension(s, ".json");
}

/* Validates the definitions together, and prints the findings and the warnings of rule files. Errors within a script
 * file are skipped, because check_script() has shown them. `sections` names the configuration sections that the
 * directory sets, and may be NULL. */
static void validate_definitions(struct check_run *r, const struct definitions *all, json_t *sections)
{
    json_t *proposal = findings_make_proposal(all, true), *finding;
    json_object_set(proposal, "configures", sections);
    json_t *findings = kap_validate_proposal(&(struct kap_validation_site){ &kap_client_registry, r->config },
                                             proposal);
    rules_shorten_findings(all, findings);
    size_t i;
    for (i = 0; i < all->n; i++)
        r->has_promql |= all->v[i].is_rule && !all->v[i].error;
    json_array_foreach(all->rules.warnings, i, finding)
    {
        const bool is_error = options.strict && !json_is_true(json_object_get(finding, "harmless"));
        report_file(r, kap_json_get_cstr(finding, "place"), is_error, kap_json_get_cstr(finding, "message"));
    }
    json_array_foreach(findings, i, finding)
    {
        const struct definition *d = findings_find_subject(all, finding);
        const bool is_error = (options.strict && !finding_is_hint(finding)) || finding_is_error(finding);
        if (!d ||
            (!d->is_rule && !is_yaml_or_json(d->path) && kap_str_is(kap_json_get_str(finding, "check"), "script")))
            continue;
        finding_print(finding, d->path, is_error ? "error" : "warning");
        r->nerrors += is_error;
    }
    json_decref(findings);
    json_decref(proposal);
}

/* Checks the files of the folder `name`, which is "config" or "users". Appends each file's name, up to the first '@' or
 * '.', to the array `names`, which may be NULL. */
static void check_folder(struct check_run *r, const char *dir, const char *name, json_t *names)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", dir, name);
    struct dirent **entries = NULL;
    struct kap_error err;
    const int n = scandir(folder, &entries, NULL, alphasort);
    for (int i = 0; i < n; i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, entries[i]->d_name);
        if (is_yaml_or_json(path) && apply_check_file(name, path, &err) != KAP_OK)
            report_file(r, path, true, err.msg);
        json_array_append_new(names, json_stringn(entries[i]->d_name, strcspn(entries[i]->d_name, "@.")));
        free(entries[i]);
    }
    free(entries);
}

static void report_misnamed(void *run, enum misnamed_kind kind, const char *path, const char *message)
{
    report_file(run, path, options.strict && kind != MISNAMED_OTHER_FILE, message);
}

/* Checks a directory for `apply`: its layout, each of its files, and the definitions as a whole. */
static void check_directory(struct check_run *r, const char *dir)
{
    struct definitions all;
    struct kap_error err;
    if (definitions_check_layout(dir, &err) != KAP_OK || definitions_read(dir, &all, &err) != KAP_OK) {
        report_file(r, dir, true, err.msg);
        return;
    }
    alertmanager_file_add(&all, dir, NULL, NULL);
    for (int kind = 0; kind < DEFINITION_KINDS; kind++)
        if (all.nested_file[kind])
            report_file(r, all.nested_file[kind], options.strict, DEFINITIONS_IN_SUBFOLDER);
    if (all.rules.nested_file)
        report_file(r, all.rules.nested_file, options.strict, DEFINITIONS_IN_SUBFOLDER);
    definitions_find_misnamed(dir, report_misnamed, r);
    for (size_t i = 0; i < all.n; i++) {
        struct script_file f = { .path = all.v[i].path, .is_template = all.v[i].kind == DEFINITION_TEMPLATE };
        if (!all.v[i].is_rule && !is_yaml_or_json(f.path))
            check_script(&f, NULL);
        if (all.v[i].error && f.nerrors == 0)
            report_file(r, f.path, true, all.v[i].error);
        r->nerrors += f.nerrors;
        kap_buf_done(&f.text);
    }
    json_t *sections = json_array();
    check_folder(r, dir, "config", sections);
    for (void *it = json_object_iter(all.alertmanager.sections); it;
         it = json_object_iter_next(all.alertmanager.sections, it))
        json_array_append_new(sections, json_stringn(json_object_iter_key(it), strcspn(json_object_iter_key(it), "@")));
    check_folder(r, dir, "users", NULL);
    validate_definitions(r, &all, sections);
    json_decref(sections);
    definitions_done(&all);
}

/* Adds a task for the final validation, and takes ownership of `body`. The path serves as its ID, because a single file
 * may be defined under any name. */
static void add_task(struct check_run *r, const char *path, json_t *body)
{
    KAP_GROW(r->files.v, r->files.cap, r->files.n + 1);
    r->files.v[r->files.n++] = (struct definition){ DEFINITION_TASK, kap_strdup(path), kap_strdup(path), body };
}

/* Returns true if the folder that directly contains the file has the name `folder`. */
static bool is_in_folder(const char *path, const char *folder)
{
    KAP_AUTO_FREE char *real_path = realpath(path, NULL), *end = kap_asprintf("/%s", folder);
    return real_path &&
           kap_str_has_suffix(kap_strn(real_path, (size_t)(strrchr(real_path, '/') - real_path)), kap_str(end));
}

/* Finds out what a single YAML or JSON file defines, from the keys of its `first` document or else from the name of its
 * folder. Adds the definition to `r`, except that configuration and user files are checked at once. */
static enum kap_status add_yaml_file(struct check_run *r, const char *path, struct kap_str text, const json_t *first,
                                     struct kap_error *err)
{
    json_t *task;
    if (json_object_get(first, "template-id") || json_object_get(first, "script")) {
        KAP_TRY(kap_task_file_read(text, &task, err));
        add_task(r, path, task);
        return kap_references_resolve_rule(task, NULL, err);
    } else if (!json_object_get(first, "kind") && is_in_folder(path, "config")) {
        return apply_check_file("config", path, err);
    } else if (json_object_get(first, "windows") || json_object_get(first, "expires") ||
               is_in_folder(path, "silences")) {
        definitions_add_file(&r->files, DEFINITION_SILENCE, path);
    } else if (is_in_folder(path, "heartbeats") || json_object_get(first, "cron") ||
               (json_object_get(first, "interval") && !json_object_get(first, "kind"))) {
        definitions_add_file(&r->files, DEFINITION_HEARTBEAT, path);
    } else if (json_object_get(first, "topic") || json_object_get(first, "kind")) {
        definitions_add_file(&r->files, DEFINITION_HANDLER, path);
    } else if (json_object_get(first, "target") || is_in_folder(path, "inhibitions")) {
        definitions_add_file(&r->files, DEFINITION_INHIBITION, path);
    } else if (json_object_get(first, "contacts") || is_in_folder(path, "people")) {
        definitions_add_file(&r->files, DEFINITION_PERSON, path);
    } else if (json_object_get(first, "rotations") || json_object_get(first, "calendar") ||
               is_in_folder(path, "schedules")) {
        definitions_add_file(&r->files, DEFINITION_SCHEDULE, path);
    } else if (json_object_get(first, "permissions") || is_in_folder(path, "users")) {
        return apply_check_file("users", path, err);
    } else {
        return kap_fail(err, KAP_EINVAL,
                        "is neither a handler, with topic and kind, nor a task, with template-id or script, nor a "
                        "person, a schedule or a user");
    }
    return KAP_OK;
}

/* Checks a YAML, JSON or rule file that is named as an argument. Files for `kapacitor test` are skipped. */
static void check_yaml_file(struct check_run *r, const char *path)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    json_t *documents = NULL;
    const size_t before = r->files.n;
    const enum kap_status st = kap_program_read_file(path, &text, &err);
    if (st == KAP_OK && kap_task_file_is_test(path, kap_buf_str(&text)))
        return;
    if (st == KAP_OK && rules_recognize_file(path, kap_buf_str(&text)))
        rules_add_file(&r->files, path);
    else if (st != KAP_OK || kap_handler_file_read(kap_buf_str(&text), &documents, &err) != KAP_OK ||
             add_yaml_file(r, path, kap_buf_str(&text), json_array_get(documents, 0), &err) != KAP_OK)
        report_file(r, path, true, err.msg);
    for (size_t i = before; i < r->files.n; i++)
        if (r->files.v[i].error)
            report_file(r, r->files.v[i].path, true, r->files.v[i].error);
    json_decref(documents);
}

/* Checks a script that is named as an argument, and adds it for the final validation unless it is a template. */
static void check_single_script(struct check_run *r, const char *path)
{
    struct script_file f = { .path = path, .is_template = options.is_template };
    struct kap_json_tree tree;
    struct kap_json j;
    check_script(&f, &r->vars);
    r->nerrors += f.nerrors;
    if (!f.is_template) {
        kap_json_tree_init(&j, &tree);
        kap_json_object(&j);
        kap_json_member_str(&j, "script", kap_buf_str(&f.text));
        kap_json_key(&j, "vars");
        kap_tick_vars_json(&j, &r->vars, false);
        kap_json_object_end(&j);
        add_task(r, path, kap_json_tree_done(&j));
    }
    kap_buf_done(&f.text);
}

/* Takes the defaults for nodes from the site of a file or directory. */
static void use_site_defaults(struct check_run *r, const char *path)
{
    struct site_config site = { 0 };
    struct kap_error err;
    if (site_config_find(path, &site, &err) != KAP_OK)
        report_file(r, path, true, err.msg);
    options.defaults = site.defaults;
}

/* Checks each file or directory. Returns the exit code, which is 1 if there was an error. */
static int check_paths(struct check_run *r, char **paths, size_t n)
{
    struct stat info;
    for (size_t i = 0; i < n; i++) {
        if (!options.config)
            use_site_defaults(r, paths[i]);
        if (stat(paths[i], &info) == 0 && S_ISDIR(info.st_mode))
            check_directory(r, paths[i]);
        else if (is_yaml_or_json(paths[i]) || kap_rule_file_has_extension(paths[i]))
            check_yaml_file(r, paths[i]);
        else
            check_single_script(r, paths[i]);
    }
    definitions_sort(&r->files);
    validate_definitions(r, &r->files, NULL);
    definitions_done(&r->files);
    if (r->has_promql)
        fputs("note: check does not parse PromQL; `kapacitor apply -plan` has the store do that\n", stderr);
    return r->nerrors > 0;
}

static int run_check(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n == 0)
        return kap_command_usage_error("Must provide at least one file.");
    if (options.pipeline && strcmp(options.pipeline, "dot") != 0 && strcmp(options.pipeline, "json") != 0)
        return kap_command_usage_error("-pipeline is dot or json.");
    struct check_run r = { 0 };
    const bool is_ready = read_config(&r.config, &err) == KAP_OK && read_vars(&r.vars, &err) == KAP_OK;
    const int code = is_ready ? check_paths(&r, args, n) : kap_program_report_error(&err);
    kap_tick_vars_done(&r.vars);
    kap_config_free(r.config);
    return code;
}

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "config", &options.config,
      "A kapacitor.conf: warn of services that it lacks. Without it, "
      "[task] and [alert] of the nearest kapacitor.conf apply." },
    { KAP_FLAG_STRING, "pipeline", &options.pipeline, "Show the pipeline of each valid file: dot or json." },
    { KAP_FLAG_BOOL, "strict", &options.strict, "Warnings are errors." },
    { KAP_FLAG_BOOL, "template", &options.is_template, "The files are templates: vars need no values." },
    { KAP_FLAG_STRING, "vars", &options.vars, "A YAML or JSON file with the values of vars." },
    { 0 },
};

const struct kap_command kap_check_commands[] = {
    { "check", flags, run_check },
    { 0 },
};
