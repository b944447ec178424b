/* The commands `kapacitor define`, `define-template` and `define-topic-handler`, which create or update a task, a
 * template, or the handlers in one local file, respectively. Definitions are replicated, so in a cluster the change
 * reaches all members.
 *
 * Each builds a JSON body from flags and files, asks the server whether the object exists, sends the matching request,
 * and then prints the warnings of the server's validation. The file also implements kap_command_put_vars() of
 * commands.h, which reads the values of a script's variables from a file. */
#include "api/validation/validation.h"
#include "base/encoding/json_member.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "commands.h"
#include "config/definitions/references.h"
#include "definitions/file_errors.h"
#include "definitions/findings.h"
#include "tasks/dbrp.h"
#include "tasks/load_directory/files.h"

#include <stdio.h>

static struct {
    const char *tick, *type, *template_id, *vars, *file, *note;
    bool no_reload;
    struct kap_flag_list dbrps;
} options;

/* --- Building the request body --- */

/* A parser for the text of a file. The caller owns `*ret`. */
typedef enum kap_status (*read_fn)(struct kap_str text, json_t **ret, struct kap_error *err);

/* Parses YAML or JSON that must be an object. */
static enum kap_status parse_object(struct kap_str text, json_t **ret, struct kap_error *err)
{
    json_t *tree = NULL;
    KAP_TRY(kap_yaml_read(text, NULL, &tree, err));
    if (json_is_object(tree)) {
        *ret = tree;
        return KAP_OK;
    }
    json_decref(tree);
    return kap_fail_not_an_object(text, err);
}

/* Reads a file and parses it with `read`. A parse error is prefixed with the path. */
static enum kap_status read_file(const char *path, read_fn read, json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(kap_program_read_file(path, &text, err));
    return read(kap_buf_str(&text), ret, err) == KAP_OK ? KAP_OK : kap_wrap(err, "%s", path);
}

/* Sets "script" in `body` to the content of the file. */
static enum kap_status put_script(json_t *body, const char *path, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(kap_program_read_file(path, &text, err));
    KAP_TRY(kap_references_resolve_script(&text, path, err));
    if (json_object_set_new(body, "script", json_stringn(text.n ? text.p : "", text.n)) != 0)
        return kap_fail(err, KAP_EINVAL, "%s is not valid UTF-8", path);
    return KAP_OK;
}

static bool has_extension(const char *path, const char *extension)
{
    return kap_str_has_extension(kap_str(path), extension);
}

/* Sets "vars" in `body` from a file that has either the vars themselves or a whole task. A var that is itself named
 * "vars" has a "type", which distinguishes it from the "vars" of a task file. */
enum kap_status kap_command_put_vars(json_t *body, const char *path, struct kap_error *err)
{
    json_t *tree = NULL;
    KAP_TRY(read_file(path, parse_object, &tree, err));
    json_t *inside = json_object_get(tree, "vars");
    const bool is_task_file = json_is_object(inside) && json_object_get(inside, "type") == NULL;
    json_t *vars = is_task_file ? inside : tree;
    enum kap_status st = kap_references_resolve(vars, path, err);
    if (st == KAP_OK)
        st = kap_vars_check(vars, err);
    if (st == KAP_OK)
        json_object_set(body, "vars", vars);
    json_decref(tree);
    return st == KAP_OK ? KAP_OK : kap_wrap(err, "%s", path);
}

/* Fills `body` from a file with a whole task definition. Fails if the file has an ID other than `id`. */
static enum kap_status put_task_file(json_t *body, const char *path, const char *id, struct kap_error *err)
{
    if (!has_extension(path, ".yaml") && !has_extension(path, ".yml") && !has_extension(path, ".json"))
        return kap_fail(err, KAP_EINVAL, "bad file extension. Must be YAML or JSON");
    json_t *tree = NULL;
    KAP_TRY(read_file(path, kap_task_file_read, &tree, err));
    const char *own = json_string_value(json_object_get(tree, "id"));
    const bool same = !own || !*own || strcmp(own, id) == 0;
    json_object_update(body, tree);
    json_object_del(body, "id");
    json_decref(tree);
    KAP_TRY(kap_references_resolve_rule(body, path, err));
    return same ? KAP_OK : kap_fail(err, KAP_EINVAL, "Task id given on command line does not match id in %s", path);
}

/* Fills `body` from -file, or else from the other flags. */
static enum kap_status build_body(const char *id, json_t *body, struct kap_error *err)
{
    if (options.file)
        return put_task_file(body, options.file, id, err);
    if (options.tick)
        KAP_TRY(put_script(body, options.tick, err));
    if (options.type && (strcmp(options.type, "stream") == 0 || strcmp(options.type, "batch") == 0))
        json_object_set_new(body, "type", json_string(options.type));
    else if (options.type)
        return kap_fail(err, KAP_EINVAL, "-type must be stream or batch, not \"%s\"", options.type);
    if (options.template_id)
        json_object_set_new(body, "template-id", json_string(options.template_id));
    json_t *dbrps = json_array();
    json_object_set_new(body, "dbrps", dbrps);
    for (size_t i = 0; i < options.dbrps.n; i++)
        KAP_TRY(kap_dbrp_parse(options.dbrps.v[i], dbrps, err));
    return options.vars ? kap_command_put_vars(body, options.vars, err) : KAP_OK;
}

/* --- Creating and updating --- */

/* Creates the object `id` in the collection at `list`, such as "/tasks", or updates it if it exists. The object's API
 * path is left in `path`. If `reloads` is set, an enabled task is reloaded by the same request, so that it misses no
 * point and its unchanged nodes keep their state. */
static enum kap_status create_or_update(struct kap_client *c, const char *list, const char *id, json_t *body,
                                        bool reloads, struct kap_buf *path, struct kap_error *err)
{
    json_t *before = NULL;
    kap_buf_addf(path, "%s/", list);
    kap_client_escape(path, id);
    const enum kap_status lookup_status = kap_client_call_json(c, "GET", path->p, NULL, &before, err);
    const bool is_enabled = kap_str_is(kap_str(json_string_value(json_object_get(before, "status"))), "enabled");
    json_decref(before);
    if (lookup_status == KAP_ENOTFOUND) {
        json_object_set_new(body, "id", json_string(id));
        return kap_client_call_json(c, "POST", list, body, NULL, err);
    }
    KAP_TRY(lookup_status);
    kap_command_warn_of_lost_pages(c, list + strlen("/"), json_pack("{s:O}", id, body));
    if (!reloads || !is_enabled)
        return kap_client_call_json(c, "PATCH", path->p, body, NULL, err);
    json_object_set_new(body, "status", json_string("enabled"));
    json_object_set_new(body, "reload", json_true());
    KAP_TRY(kap_client_call_json(c, "PATCH", path->p, body, NULL, err));
    return kap_command_finish_reload(c, path->p, err);
}

/* Prints the error, and the faulty line of the script in `body` if it has one. Returns the exit code. */
static int report_script_failure(const struct kap_error *err, const json_t *body, bool is_template)
{
    const json_t *script = json_object_get(body, "script");
    kap_program_report_error(err);
    if (json_is_string(script))
        kap_command_show_script_error(kap_strn(json_string_value(script), json_string_length(script)), err->msg,
                                      is_template);
    return KAP_EXIT_FAILED;
}

/* Validates definitions that the server has just accepted, and prints the warnings. Like Kapacitor 1.5.7, the server
 * accepts some definitions that will not work. `kinds` is a word such as "tasks", and `definitions` maps IDs to bodies.
 * Takes ownership of `definitions`. */
static void show_warnings(struct kap_client *c, const char *kinds, json_t *definitions)
{
    json_t *proposal = json_pack("{s:o}", kinds, definitions), *findings = findings_fetch(c, proposal);
    for (size_t i = 0; i < json_array_size(findings); i++)
        if (!finding_is_error(json_array_get(findings, i)))
            finding_print(json_array_get(findings, i), NULL, "warning");
    json_decref(findings);
    json_decref(proposal);
}

/* Parses the flags, and moves the ID to `args[0]`. On a usage error, prints it, sets `*code` to the exit code and
 * returns false. `missing` is the message for a missing ID. */
static bool read_arguments(const struct kap_command *self, char **args, size_t n, const char *missing, int *code)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK) {
        *code = kap_command_usage_error(err.msg);
        return false;
    }
    if (n == 0 || args[0][0] == '-') {
        *code = kap_command_usage_error(missing);
        return false;
    }
    if (n > 1) {
        const bool is_script = kap_str_has_suffix(kap_str(args[1]), KAP_STR(".tick"));
        KAP_AUTO_FREE char *what = kap_asprintf("Unexpected argument \"%s\".%s", args[1],
                                                is_script ? " Put -tick before it." : "");
        *code = kap_command_usage_error(what);
        return false;
    }
    return true;
}

static int define_task(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    int code = 0;
    if (!read_arguments(self, args, n, "Must provide a task ID.", &code))
        return code;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *body = json_object();
    enum kap_status st = build_body(args[0], body, &err);
    if (options.note)
        json_object_set_new(body, "note", json_string(options.note));
    if (st == KAP_OK)
        st = create_or_update(c, "/tasks", args[0], body, !options.no_reload, &path, &err);
    code = st == KAP_OK ? 0 : report_script_failure(&err, body, false);
    if (st == KAP_OK)
        show_warnings(c, "tasks", json_pack("{s:O}", args[0], json_object_get(body, "script") ? body : json_null()));
    json_decref(body);
    return code;
}

static int define_template(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    int code = 0;
    if (!read_arguments(self, args, n, "Must provide a template ID.", &code))
        return code;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *body = json_object();
    enum kap_status st = build_body(args[0], body, &err);
    json_object_del(body, "dbrps");
    if (st == KAP_OK)
        st = create_or_update(c, "/templates", args[0], body, false, &path, &err);
    code = st == KAP_OK ? 0 : report_script_failure(&err, body, true);
    if (st == KAP_OK)
        show_warnings(c, "templates", json_pack("{s:O}", args[0], body));
    json_decref(body);
    return code;
}

/* Creates the handler, or replaces it if it exists. */
static enum kap_status put_handler(struct kap_client *c, const json_t *spec, struct kap_error *err)
{
    const char *topic = json_string_value(json_object_get(spec, "topic")),
               *id = json_string_value(json_object_get(spec, "id"));
    if (topic == NULL || *topic == '\0' || id == NULL || *id == '\0')
        return kap_fail(err, KAP_EINVAL, "a handler file must have \"topic\" and \"id\"");
    KAP_AUTO_BUF struct kap_buf list = { 0 };
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&list, "/alerts/topics/");
    kap_client_escape(&list, topic);
    kap_buf_adds(&list, "/handlers");
    kap_buf_addf(&path, "%s/", list.p);
    kap_client_escape(&path, id);
    const enum kap_status lookup_status = kap_client_call_json(c, "GET", path.p, NULL, NULL, err);
    if (lookup_status == KAP_OK)
        return kap_client_call_json(c, "PUT", path.p, spec, NULL, err);
    return lookup_status == KAP_ENOTFOUND ? kap_client_call_json(c, "POST", list.p, spec, NULL, err) : lookup_status;
}

/* Appends "did you mean .." to the error if the handler's kind is unknown but resembles a known one. */
static void suggest_handler_kind(const json_t *spec, struct kap_error *err)
{
    const char *kind = json_string_value(json_object_get(spec, "kind")),
               *meant = kind ? kap_suggest_handler_kind(kind) : NULL;
    const struct kap_error why = *err;
    if (meant)
        (void)kap_fail(err, KAP_EINVAL, "%s, did you mean \"%s\"?", why.msg, meant);
}

/* Returns the ID by which the server's checks know a handler, "TOPIC/ID". The caller frees it. */
static char *make_handler_key(const json_t *spec)
{
    return kap_asprintf("%s/%s", kap_json_get_cstr(spec, "topic"), kap_json_get_cstr(spec, "id"));
}

/* Checks the handlers of a file together, because one may take over the alerts of another. */
static void warn_of_lost_pages(struct kap_client *c, const json_t *list)
{
    json_t *handlers = json_object();
    for (size_t i = 0; i < json_array_size(list); i++) {
        KAP_AUTO_FREE char *key = make_handler_key(json_array_get(list, i));
        json_object_set(handlers, key, json_array_get(list, i));
    }
    kap_command_warn_of_lost_pages(c, "handlers", handlers);
}

static int define_topic_handler(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    if (n != 1)
        return kap_command_usage_error("Must provide a path to a handler file.");
    struct kap_error err;
    json_t *list = NULL, *defined = json_object();
    enum kap_status st = read_file(args[0], kap_handler_file_read, &list, &err);
    for (size_t i = 0; i < json_array_size(list) && st == KAP_OK; i++)
        st = kap_references_resolve(json_object_get(json_array_get(list, i), "options"), args[0], &err);
    if (st == KAP_OK)
        warn_of_lost_pages(c, list);
    for (size_t i = 0; i < json_array_size(list) && st == KAP_OK; i++) {
        json_t *spec = json_array_get(list, i);
        st = put_handler(c, spec, &err);
        KAP_AUTO_FREE char *key = make_handler_key(spec);
        if (st == KAP_OK)
            json_object_set(defined, key, spec);
        else
            suggest_handler_kind(spec, &err);
    }
    if (json_object_size(defined))
        show_warnings(c, "handlers", json_incref(defined));
    json_decref(defined);
    json_decref(list);
    if (st == KAP_OK)
        return 0;
    KAP_AUTO_FREE char *explained = file_errors_explain(args[0], err.msg);
    (void)kap_fail(&err, err.status, "%s", explained);
    return kap_program_report_error(&err);
}

static const struct kap_flag task_flags[] = {
    { KAP_FLAG_STRING, "tick", &options.tick, "File with the TICKscript." },
    { KAP_FLAG_STRING, "type", &options.type, "stream or batch." },
    { KAP_FLAG_LIST, "dbrp", &options.dbrps,
      "Database and retention policy, \"db\".\"rp\"; may be given several times." },
    { KAP_FLAG_STRING, "template", &options.template_id, "Template to make the task from." },
    { KAP_FLAG_STRING, "vars", &options.vars, "File with values for the script's variables, JSON or YAML." },
    { KAP_FLAG_STRING, "file", &options.file, "File with the whole definition, JSON or YAML." },
    { KAP_FLAG_STRING, "note", &options.note, "The reason for the change; `kapacitor task versions` shows it." },
    { KAP_FLAG_BOOL, "no-reload", &options.no_reload, "Leave a running task as it is." },
    { 0 },
};
static const struct kap_flag template_flags[] = {
    { KAP_FLAG_STRING, "tick", &options.tick, "File with the TICKscript." },
    { KAP_FLAG_STRING, "type", &options.type, "stream or batch." },
    { 0 },
};

const struct kap_command kap_define_commands[] = {
    { "define", task_flags, define_task },
    { "define-template", template_flags, define_template },
    { "define-topic-handler", NULL, define_topic_handler },
    { 0 },
};
