/* Reads definitions from a directory, fetches them from a server, compares them, and formats them as files.
 * definitions.h explains the module and the layout of the directory. A "dbrp" is a database with a retention policy,
 * from which a task reads. */
#include "definitions/definitions.h"

#include "alerts/notify/spec.h"
#include "api/validation/validation.h"
#include "base/daemon/author.h"
#include "base/time/duration.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "base/encoding/yaml.h"
#include "config/definitions/references.h"
#include "client/program.h"
#include "commands.h"
#include "config/definitions/handlers.h"
#include "config/definitions/heartbeats.h"
#include "config/definitions/inhibitions.h"
#include "config/definitions/silence_files.h"
#include "oncall/read.h"
#include "definitions/rules.h"
#include "definitions/secrets.h"
#include "server/registry.h"
#include "stream/nodes/sources/query_prom.h"
#include "lang/pipeline/handler.h"
#include "tasks/load_directory/compare.h"
#include "tasks/load_directory/files.h"
#include "lang/tick/tick.h"

#include <dirent.h>
#include <errno.h>

const struct definition_names definition_names[DEFINITION_KINDS] = {
    [DEFINITION_TEMPLATE] = { "template", "templates", "/templates" },
    [DEFINITION_TASK] = { "task", "tasks", "/tasks" },
    [DEFINITION_HANDLER] = { "handler", "handlers", "/alerts/topics" },
    [DEFINITION_INHIBITION] = { "inhibition", "inhibitions", "/alerts/inhibitions" },
    [DEFINITION_HEARTBEAT] = { "heartbeat", "heartbeats", "/alerts/heartbeats" },
    [DEFINITION_PERSON] = { "person", "people", "/oncall/people" },
    [DEFINITION_SCHEDULE] = { "schedule", "schedules", "/oncall/schedules" },
    [DEFINITION_SILENCE] = { "silence", "silences", "/alerts/silences" },
};

void definitions_done(struct definitions *d)
{
    for (size_t i = 0; i < d->n; i++) {
        kap_free(d->v[i].id);
        kap_free(d->v[i].path);
        kap_free(d->v[i].error);
        json_decref(d->v[i].body);
        json_decref(d->v[i].unresolved_body);
    }
    for (int kind = 0; kind < DEFINITION_KINDS; kind++)
        kap_free(d->nested_file[kind]);
    kap_free(d->rules.nested_file);
    json_decref(d->rules.warnings);
    kap_free(d->alertmanager.path);
    json_decref(d->alertmanager.sections);
    kap_free(d->v);
    *d = (struct definitions){ 0 };
}

/* Orders a definition against a kind and an ID, like strcmp(). */
static int compare_kind_and_id(const struct definition *d, enum definition_kind kind, const char *id)
{
    return d->kind != kind ? (d->kind > kind) - (d->kind < kind) : strcmp(d->id, id);
}

/* Orders definitions for qsort() by kind and ID. Duplicates are ordered by the paths of their files. */
static int compare_definitions(const void *a, const void *b)
{
    const struct definition *x = a, *y = b;
    const int order = compare_kind_and_id(x, y->kind, y->id);
    return order == 0 && x->path && y->path ? strcmp(x->path, y->path) : order;
}

void definitions_sort(struct definitions *d)
{
    if (d->n > 0)
        qsort(d->v, d->n, sizeof *d->v, compare_definitions);
}

const struct definition *definitions_find(const struct definitions *d, enum definition_kind kind, const char *id)
{
    size_t from = 0, to = d->n;
    while (from < to) {
        const size_t middle = from + (to - from) / 2;
        if (compare_kind_and_id(&d->v[middle], kind, id) < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from < d->n && compare_kind_and_id(&d->v[from], kind, id) == 0 ? &d->v[from] : NULL;
}

/* Appends a definition, and takes ownership of its content. */
static void add_definition(struct definitions *d, struct definition one)
{
    KAP_GROW(d->v, d->cap, d->n + 1);
    d->v[d->n++] = one;
}

/* --- Reading a directory --- */

/* Evaluates a script to find its errors, and sets `*ret_needs_dbrp` if it can only run with a database. */
static enum kap_status evaluate_script(struct kap_tick_script *script, bool is_template, bool *ret_needs_dbrp,
                                       struct kap_error *err)
{
    const struct kap_tick_options opt = { .registry = &kap_client_registry,
                                          .type = KAP_TASK_INVALID,
                                          .is_template = is_template };
    struct kap_graph *graph;
    KAP_TRY(kap_tick_eval(script, &opt, &graph, NULL, NULL, err));
    *ret_needs_dbrp = kap_graph_needs_dbrp(graph);
    kap_graph_unref(graph);
    return KAP_OK;
}

/* Validates the TICKscript of a task or a template, and stores it in `body`. */
static enum kap_status read_script(struct kap_str text, bool is_task, json_t *body, struct kap_error *err)
{
    struct kap_tick_script *script;
    KAP_AUTO_BUF struct kap_buf with_placeholders = { 0 };
    kap_buf_add(&with_placeholders, text);
    KAP_TRY(kap_references_resolve_script(&with_placeholders, NULL, err));
    KAP_TRY(kap_tick_parse(kap_buf_str(&with_placeholders), &script, err));
    const struct kap_dbrp *dbrps;
    const size_t n = kap_tick_dbrps(script, &dbrps);
    bool needs_dbrp = true;
    const enum kap_task_type type = kap_tick_task_type(script);
    const enum kap_status st = type == KAP_TASK_INVALID ? kap_fail(err, KAP_EINVAL,
                                                                   "the script starts from neither stream nor "
                                                                   "batch, or from both")
                                                        : evaluate_script(script, !is_task, &needs_dbrp, err);
    kap_tick_script_free(script);
    KAP_TRY(st);
    if (is_task && n == 0 && needs_dbrp)
        return kap_fail(err, KAP_EINVAL, "the script names no database: add a line like dbrp \"telegraf\".\"autogen\"");
    if (json_object_set_new(body, "script", json_stringn(text.p, text.n)) != 0)
        return kap_fail(err, KAP_EINVAL, "is not valid UTF-8");
    if (!is_task) /* The API derives a task's type from its script, but requires that of a template. */
        json_object_set_new(body, "type", json_string(type == KAP_TASK_BATCH ? "batch" : "stream"));
    return KAP_OK;
}

/* Parses a task's YAML or JSON file into `*body`. An ID in the file must equal `id`, which is the file's name. */
static enum kap_status read_task_file(struct kap_str text, const char *id, json_t **body, struct kap_error *err)
{
    KAP_TRY(kap_task_file_read(text, body, err));
    const char *own = json_string_value(json_object_get(*body, "id"));
    if (own && strcmp(own, id) != 0)
        return kap_fail(err, KAP_EINVAL, "the task's ID is the file's name, not \"%s\"", own);
    json_object_del(*body, "id");
    if (!json_object_get(*body, "template-id") && !json_object_get(*body, "script"))
        return kap_fail(err, KAP_EINVAL, "has neither template-id nor script");
    return KAP_OK;
}

/* Validates a handler, and replaces `*id` by "TOPIC/ID". */
static enum kap_status read_handler(const json_t *body, char **id, struct kap_error *err)
{
    struct kap_handler_spec spec;
    KAP_TRY(kap_handler_spec_read(body, NULL, &spec, err));
    struct kap_handler *handler = NULL;
    const enum kap_status st = kap_validate_handler(&spec, &handler, err);
    kap_handler_unref(handler);
    kap_free(*id);
    *id = kap_asprintf("%s/%s", spec.topic, spec.id);
    kap_handler_spec_done(&spec);
    return st;
}

/* Reads the file at `d->path` into `d->body`, for any kind except handlers. */
static enum kap_status read_definition(struct definition *d, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(kap_program_read_file(d->path, &text, err));
    const struct kap_str s = kap_buf_str(&text);
    if (d->kind == DEFINITION_INHIBITION)
        return kap_inhibition_read_file(kap_str(d->id), s, &d->body, err);
    if (d->kind == DEFINITION_HEARTBEAT)
        return kap_heartbeat_rule_read_file(kap_str(d->id), s, &d->body, err);
    if (d->kind == DEFINITION_SILENCE)
        return kap_silence_read_file(s, kap_str(d->id), &d->body, err);
    if (d->kind > DEFINITION_HANDLER)
        return kap_on_call_read_file(s, kap_str(d->id), &d->body, err);
    if (!kap_str_has_extension(kap_str(d->path), ".tick"))
        return read_task_file(s, d->id, &d->body, err);
    d->body = json_object();
    return read_script(s, d->kind == DEFINITION_TASK, d->body, err);
}

void definition_mark_broken(struct definition *d, const char *why)
{
    d->error = kap_strdup(why);
    json_decref(d->body);
    d->body = NULL;
}

/* Returns a definition without a body, whose ID is the file's name without its extension. */
static struct definition make_definition(enum definition_kind kind, const char *path)
{
    struct definition d = { .kind = kind };
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path, *dot = strrchr(name, '.');
    d.path = kap_strdup(path);
    d.id = kap_strndup(name, dot ? (size_t)(dot - name) : strlen(name));
    return d;
}

static void add_single_definition(struct definitions *all, enum definition_kind kind, const char *path)
{
    struct kap_error err;
    struct definition d = make_definition(kind, path);
    if (read_definition(&d, &err) != KAP_OK || secrets_insert_placeholders(&d, &err) != KAP_OK)
        definition_mark_broken(&d, err.msg);
    add_definition(all, d);
}

/* Adds all handlers of a file, which may define several. */
static void add_handler_file(struct definitions *all, const char *path)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    json_t *list = NULL;
    struct definition d = make_definition(DEFINITION_HANDLER, path);
    if (kap_program_read_file(d.path, &text, &err) != KAP_OK ||
        kap_handler_file_read(kap_buf_str(&text), &list, &err) != KAP_OK) {
        definition_mark_broken(&d, err.msg);
        add_definition(all, d);
        return;
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (i)
            d = make_definition(DEFINITION_HANDLER, path);
        d.body = json_incref(json_array_get(list, i));
        if (secrets_insert_placeholders(&d, &err) != KAP_OK || read_handler(d.body, &d.id, &err) != KAP_OK)
            definition_mark_broken(&d, err.msg);
        add_definition(all, d);
    }
    json_decref(list);
}

void definitions_add_file(struct definitions *all, enum definition_kind kind, const char *path)
{
    if (kind == DEFINITION_HANDLER)
        add_handler_file(all, path);
    else
        add_single_definition(all, kind, path);
}

void definitions_add_generated(struct definitions *all, enum definition_kind kind, const char *id, const char *path,
                               struct kap_str text)
{
    struct definition d = { kind, kap_strdup(id), kap_strdup(path) };
    json_auto_t *handlers = NULL;
    struct kap_error err;
    enum kap_status st = kind == DEFINITION_HANDLER ? kap_handler_file_read(text, &handlers, &err)
                                                    : kap_inhibition_read_file(kap_str(id), text, &d.body, &err);
    if (handlers)
        d.body = json_incref(json_array_get(handlers, 0));
    if (st == KAP_OK)
        st = secrets_insert_placeholders(&d, &err);
    if (st == KAP_OK && kind == DEFINITION_HANDLER)
        st = read_handler(d.body, &d.id, &err);
    if (st != KAP_OK)
        definition_mark_broken(&d, err.msg);
    add_definition(all, d);
}

void definitions_refuse_duplicates(struct definitions *d)
{
    for (size_t i = 1; i < d->n; i++) {
        KAP_AUTO_FREE char *why = kap_asprintf("another file defines the same %s: %s",
                                               definition_names[d->v[i].kind].singular, d->v[i - 1].path);
        if (!d->v[i].error && compare_kind_and_id(&d->v[i - 1], d->v[i].kind, d->v[i].id) == 0)
            definition_mark_broken(&d->v[i], why);
    }
}

bool definitions_is_test_file(const char *path)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error ignored; /* An unreadable file is reported later, when it is read as a definition. */
    return strcasestr(path, ".test.") && kap_program_read_file(path, &text, &ignored) == KAP_OK &&
           kap_task_file_is_test(path, kap_buf_str(&text));
}

bool definitions_reads_file(enum definition_kind kind, const char *path)
{
    if (kind == RULE_FILES)
        return kap_rule_file_has_extension(path);
    const struct kap_str s = kap_str(path);
    const bool is_script = kap_str_has_extension(s, ".tick");
    const bool is_yaml_or_json = kap_str_has_extension(s, ".yaml") || kap_str_has_extension(s, ".yml") ||
                                 kap_str_has_extension(s, ".json");
    return (is_script && kind <= DEFINITION_TASK) ||
           (is_yaml_or_json && kind != DEFINITION_TEMPLATE && !definitions_is_test_file(path));
}

/* Returns the path of one definition file in a subfolder of `folder`, or NULL. The caller frees it, and passes 0 as
 * `depth`. Hidden folders, such as those of Git and Kubernetes, are skipped. */
static char *find_nested_file(enum definition_kind kind, const char *folder, int depth)
{
    enum { DEPTH_MAX = 8 }; /* Symbolic links may form a loop. */
    DIR *d = depth < DEPTH_MAX ? opendir(folder) : NULL;
    char *found = NULL;
    if (!d)
        return NULL;
    for (const struct dirent *e; !found && (e = readdir(d)) != NULL;) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, e->d_name);
        if (e->d_name[0] != '.')
            found = depth && definitions_reads_file(kind, path) ? KAP_STEAL(path)
                                                                : find_nested_file(kind, path, depth + 1);
    }
    closedir(d);
    return found;
}

/* Adds the definitions in the folder of one kind. A missing folder is not an error. */
static enum kap_status read_folder(const char *dir, enum definition_kind kind, struct definitions *all,
                                   struct kap_error *err)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", dir, definition_names[kind].folder);
    struct dirent **entries = NULL;
    const int n = scandir(folder, &entries, NULL, alphasort);
    if (n < 0 && errno != ENOENT && kind <= DEFINITION_HEARTBEAT)
        return kap_fail(err, KAP_EIO, "cannot read %s: %s", folder, strerror(errno));
    all->has_folder[kind] = n >= 0;
    all->nested_file[kind] = find_nested_file(kind, folder, 0);
    for (int i = 0; i < n; i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, entries[i]->d_name);
        if (definitions_reads_file(kind, path))
            definitions_add_file(all, kind, path);
        kap_free(entries[i]);
    }
    kap_free(entries);
    return KAP_OK;
}

static enum kap_status read_rule_files(const char *dir, struct definitions *all, struct kap_error *err)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/" KAP_RULES_FOLDER, dir);
    struct dirent **entries = NULL;
    const int n = scandir(folder, &entries, NULL, alphasort);
    if (n < 0 && errno != ENOENT && errno != ENOTDIR)
        return kap_fail(err, KAP_EIO, "cannot read %s: %s", folder, strerror(errno));
    all->rules.has_folder = n >= 0;
    all->rules.nested_file = find_nested_file(RULE_FILES, folder, 0);
    for (int i = 0; i < n; i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, entries[i]->d_name);
        if (definitions_reads_file(RULE_FILES, path))
            rules_add_file(all, path);
        kap_free(entries[i]);
    }
    kap_free(entries);
    return KAP_OK;
}

enum kap_status definitions_read(const char *dir, struct definitions *ret, struct kap_error *err)
{
    struct definitions all = { 0 };
    DIR *opened = opendir(dir);
    if (!opened)
        return kap_fail(err, KAP_EIO, "cannot read %s: %s%s", dir, strerror(errno),
                        errno == ENOTDIR ? "; give the directory that has folders such as tasks and rules" : "");
    closedir(opened);
    enum kap_status st = read_rule_files(dir, &all, err);
    for (int kind = 0; kind < DEFINITION_KINDS && st == KAP_OK; kind++)
        st = read_folder(dir, (enum definition_kind)kind, &all, err);
    if (st != KAP_OK) {
        definitions_done(&all);
        return st;
    }
    definitions_sort(&all);
    definitions_refuse_duplicates(&all);
    *ret = all;
    return KAP_OK;
}

/* --- Fetching from a server --- */

/* Returns a new object with those fields of `from` that the NULL-terminated array `keys` names. */
static json_t *pick_fields(const json_t *from, const char *const *keys)
{
    json_t *body = json_object();
    for (; *keys; keys++) {
        json_t *v = json_object_get(from, *keys);
        if (v)
            json_object_set(body, *keys, v);
    }
    return body;
}

/* Adds a definition for each object in a list from the API, with only the fields in `keys`. `topic` is NULL except for
 * handlers. */
static void add_listed(struct definitions *all, enum definition_kind kind, const json_t *list, const char *topic,
                       const char *const *keys)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        const char *id = json_string_value(json_object_get(one, "id"));
        if (!id)
            continue;
        struct definition d = { .kind = kind, .body = pick_fields(one, keys) };
        d.id = topic ? kap_asprintf("%s/%s", topic, id) : kap_strdup(id);
        if (topic) {
            json_object_set_new(d.body, "topic", json_string(topic));
            json_object_set_new(d.body, "id", json_string(id));
        }
        add_definition(all, d);
    }
}

/* The fields that make up the definition of a handler. */
static const char *const handler_keys[] = { "topic",      "id",       "kind",  "match", "options", "concurrency",
                                            "rate-limit", "deliver",  "hours", "zone",  "repeat",  "ignore-silences",
                                            "always-end", "fallback", "group", "title", "text",    "acknowledgements",
                                            "threads",    "receiver", NULL };

/* Replaces a number of nanoseconds under `key` by a text such as "5m". */
static void format_duration_field(json_t *object, const char *key)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const json_t *ns = json_object_get(object, key);
    if (!json_is_integer(ns))
        return;
    kap_duration_format_influx(&text, json_integer_value(ns));
    json_object_set_new(object, key, json_string(text.p));
}

static void format_durations(json_t *handler)
{
    format_duration_field(handler, "repeat");
    format_duration_field(json_object_get(handler, "group"), "wait");
    format_duration_field(json_object_get(handler, "group"), "interval");
}

static enum kap_status fetch_handlers(struct kap_client *c, struct definitions *all, struct kap_error *err)
{
    json_t *topics = NULL;
    KAP_TRY(kap_client_call_json(c, "GET", "/alerts/topics?with-handlers=true", NULL, &topics, err));
    const json_t *list = json_object_get(topics, "topics");
    enum kap_status st = KAP_OK;
    for (size_t i = 0; i < json_array_size(list) && st == KAP_OK; i++) {
        const char *topic = json_string_value(json_object_get(json_array_get(list, i), "id"));
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        json_t *handlers = NULL;
        if (!topic)
            continue;
        kap_buf_adds(&path, "/alerts/topics/");
        kap_client_escape(&path, topic);
        kap_buf_adds(&path, "/handlers");
        st = kap_client_call_json(c, "GET", path.p, NULL, &handlers, err);
        const json_t *defined = json_object_get(handlers, "handlers");
        for (size_t k = 0; k < json_array_size(defined); k++)
            format_durations(json_array_get(defined, k));
        add_listed(all, DEFINITION_HANDLER, defined, topic, handler_keys);
        json_decref(handlers);
    }
    json_decref(topics);
    return st;
}

/* Fetches the inhibitions or the heartbeats, with their members in `keys`. Kapacitor 1.x lacks
 * these routes, which is not an error. */
static enum kap_status fetch_optional_kind(struct kap_client *c, enum definition_kind kind, const char *const *keys,
                                           struct definitions *all, struct kap_error *err)
{
    json_t *response = NULL;
    const enum kap_status st = kap_client_call_json(c, "GET", definition_names[kind].api_path, NULL, &response, err);
    add_listed(all, kind, json_object_get(response, definition_names[kind].folder), NULL, keys);
    json_decref(response);
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* Fetches all tasks as a new array. Servers before Kapacitor 1.7 refuse to list the field "template-id", so their tasks
 * are then fetched one by one. */
static enum kap_status fetch_tasks(struct kap_client *c, json_t **ret, struct kap_error *err)
{
#define FIELDS "&script-format=raw&fields=type&fields=script&fields=dbrps&fields=status&fields=vars"
    if (kap_command_list(c, "/tasks", "tasks", NULL, 0, FIELDS "&fields=template-id", ret, err) == KAP_OK)
        return KAP_OK;
    if (err->status != KAP_EINVAL)
        return err->status;
    KAP_TRY(kap_command_list(c, "/tasks", "tasks", NULL, 0, "&fields=type", ret, err));
    enum kap_status st = KAP_OK;
    for (size_t i = 0; i < json_array_size(*ret) && st == KAP_OK; i++) {
        const char *id = json_string_value(json_object_get(json_array_get(*ret, i), "id"));
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        json_t *task = NULL;
        kap_buf_adds(&path, "/tasks/");
        kap_client_escape(&path, id ? id : "");
        kap_buf_adds(&path, "?script-format=raw");
        st = kap_client_call_json(c, "GET", path.p, NULL, &task, err);
        if (st == KAP_OK)
            json_array_set_new(*ret, i, task);
    }
    if (st != KAP_OK)
        json_decref(*ret);
    return st;
}

/* Adds the server's templates and tasks to `all`, and also its handlers, inhibitions and heartbeats if `with_handlers`
 * is set. */
static enum kap_status fetch_definitions(struct kap_client *c, struct definitions *all, bool with_handlers,
                                         struct kap_error *err)
{
    static const char *const template_keys[] = { "type", "script", NULL };
    static const char *const task_keys[] = { "type", "script", "dbrps", "status", "template-id", "vars", NULL };
    static const char *const inhibition_keys[] = { "source", "target", "equal", NULL };
    static const char *const heartbeat_keys[] = { "interval", "cron",    "zone",   "grace", "topic",
                                                  "level",    "message", "labels", "match", NULL };
    json_t *list = NULL;
    KAP_TRY(kap_command_list(c, "/templates", "templates", NULL, 0, "&script-format=raw&fields=type&fields=script",
                             &list, err));
    add_listed(all, DEFINITION_TEMPLATE, list, NULL, template_keys);
    json_decref(list);
    KAP_TRY(fetch_tasks(c, &list, err));
    add_listed(all, DEFINITION_TASK, list, NULL, task_keys);
    json_decref(list);
    if (!with_handlers)
        return KAP_OK;
    KAP_TRY(fetch_handlers(c, all, err));
    KAP_TRY(fetch_optional_kind(c, DEFINITION_INHIBITION, inhibition_keys, all, err));
    return fetch_optional_kind(c, DEFINITION_HEARTBEAT, heartbeat_keys, all, err);
}

static enum kap_status fetch_sorted(struct kap_client *c, bool with_handlers, struct definitions *ret,
                                    struct kap_error *err)
{
    struct definitions all = { 0 };
    const enum kap_status st = fetch_definitions(c, &all, with_handlers, err);
    if (st != KAP_OK) {
        definitions_done(&all);
        return st;
    }
    definitions_sort(&all);
    *ret = all;
    return KAP_OK;
}

enum kap_status definitions_fetch(struct kap_client *c, struct definitions *ret, struct kap_error *err)
{
    return fetch_sorted(c, true, ret, err);
}

enum kap_status definitions_fetch_tasks(struct kap_client *c, struct definitions *ret, struct kap_error *err)
{
    return fetch_sorted(c, false, ret, err);
}

/* Fetches the body of a person or a schedule. */
static enum kap_status fetch_body(struct kap_client *c, struct definition *d, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_addf(&path, "%s/", definition_names[d->kind].api_path);
    kap_client_escape(&path, d->id);
    if (kap_client_call_json(c, "GET", path.p, NULL, &d->body, err) != KAP_OK)
        return kap_wrap(err, "%s %s", definition_names[d->kind].singular, d->id);
    json_object_del(d->body, "id"); /* The name of the file is the ID. */
    json_object_del(d->body, definition_names[d->kind].singular);
    return KAP_OK;
}

enum kap_status definitions_add_on_call(struct kap_client *c, enum definition_kind kind, bool with_bodies,
                                        struct definitions *all, struct kap_error *err)
{
    json_t *response = NULL;
    enum kap_status st = kap_client_call_json(c, "GET", "/oncall", NULL, &response, err);
    if (st == KAP_ENOTFOUND)
        return KAP_OK;
    const json_t *list = json_object_get(response, definition_names[kind].folder);
    for (size_t i = 0; i < json_array_size(list) && st == KAP_OK; i++) {
        struct definition d = { kind, kap_strdup(kap_json_get_cstr(json_array_get(list, i), "id")) };
        st = with_bodies ? fetch_body(c, &d, err) : KAP_OK;
        add_definition(all, d);
    }
    json_decref(response);
    return st;
}

enum kap_status definitions_add_silences(struct kap_client *c, struct definitions *all, struct kap_error *err)
{
    json_t *response = NULL, *silence;
    size_t i;
    const enum kap_status st = kap_client_call_json(c, "GET", definition_names[DEFINITION_SILENCE].api_path, NULL,
                                                    &response, err);
    json_array_foreach(json_object_get(response, "silences"), i, silence)
    {
        json_t *body = kap_silence_make_file(silence);
        if (body && !kap_silence_file_has_expired(body))
            add_definition(all, (struct definition){ DEFINITION_SILENCE, kap_strdup(kap_json_get_cstr(silence, "id")),
                                                     .body = json_incref(body) });
        json_decref(body);
    }
    json_decref(response);
    definitions_sort(all);
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* --- Conversion to and from JSON --- */

json_t *definitions_to_json(const struct definitions *d)
{
    json_t *all = json_object();
    for (size_t i = 0; i < d->n; i++) {
        const char *key = definition_names[d->v[i].kind].folder;
        json_t *list = json_object_get(all, key);
        if (!list)
            json_object_set_new(all, key, list = json_object());
        json_object_set(list, d->v[i].id, d->v[i].body);
    }
    return all;
}

void definitions_from_json(const json_t *json, struct definitions *ret)
{
    const char *id;
    json_t *body;
    *ret = (struct definitions){ 0 };
    for (int kind = DEFINITION_TEMPLATE; kind <= DEFINITION_HANDLER; kind++) {
        json_object_foreach(json_object_get(json, definition_names[kind].folder), id, body) add_definition(
            ret, (struct definition){ (enum definition_kind)kind, kap_strdup(id), .body = json_incref(body) });
    }
    definitions_sort(ret);
}

/* --- Comparing --- */

/* Returns a new copy of the handler in the form that the server returns, in which "4h" and "240m" are equal. */
static json_t *normalise_handler(const json_t *body)
{
    struct kap_handler_spec spec;
    struct kap_json_tree tree;
    struct kap_json j;
    if (kap_handler_spec_read(body, NULL, &spec, NULL) != KAP_OK)
        return json_deep_copy(body);
    kap_json_tree_init(&j, &tree);
    kap_handler_spec_json(&spec, &j);
    json_t *normal = kap_json_tree_done(&j);
    format_durations(normal);
    kap_handler_spec_done(&spec);
    return normal;
}

void definition_apply_handler_defaults(json_t *wanted, const json_t *current)
{
    struct kap_handler_spec file, stored;
    if (kap_handler_spec_read(wanted, NULL, &file, NULL) != KAP_OK)
        return;
    if (kap_handler_spec_read(current, NULL, &stored, NULL) == KAP_OK) {
        kap_handler_file_apply_defaults(&file, &stored);
        kap_handler_spec_done(&stored);
    }
    if (file.rules.end == KAP_END_ALWAYS)
        json_object_set_new(wanted, "always-end", json_true());
    kap_handler_spec_done(&file);
}

/* Compares two handlers. A field that the file omits is a difference unless it has its default. */
static bool is_same_handler(const json_t *wanted, const json_t *current, const char *margin, struct kap_buf *diff)
{
    json_t *after = normalise_handler(wanted), *before = normalise_handler(current);
    bool same = true;
    definition_apply_handler_defaults(after, before);
    for (const char *const *key = handler_keys; *key; key++)
        same &= kap_field_compare(*key, json_object_get(after, *key), json_object_get(before, *key), margin, diff);
    json_decref(after);
    json_decref(before);
    return same;
}

bool definition_is_same(const struct definition *wanted, const struct definition *current, const char *margin,
                        struct kap_buf *diff)
{
    const char *key;
    json_t *v;
    bool same = true;
    if (wanted->kind <= DEFINITION_TASK)
        return kap_task_compare(wanted->body, current->body, wanted->template_script, margin, diff);
    if (wanted->kind == DEFINITION_HANDLER)
        return is_same_handler(wanted->body, current->body, margin, diff);
    json_object_foreach(wanted->body, key, v)
    {
        /* The server adds the user who applies a silence to the author that its file names. */
        if (strcmp(key, "author") == 0 && kap_str_eq(kap_author_find_claimed(kap_json_text(v)),
                                                     kap_author_find_claimed(kap_json_get_str(current->body, key))))
            continue;
        same &= kap_field_compare(key, v, json_object_get(current->body, key), margin, diff);
    }
    json_object_foreach(current->body, key, v)
    {
        /* A field that the file omits is a difference, except for the author of a silence, which the server adds. */
        if (!json_object_get(wanted->body, key) && strcmp(key, "author") != 0)
            same &= kap_field_compare(key, NULL, v, margin, diff);
    }
    return same;
}

/* --- Formatting as files --- */

bool definition_script_names_databases(const json_t *body)
{
    struct kap_tick_script *script;
    struct kap_error err;
    if (kap_tick_parse(kap_json_get_str(body, "script"), &script, &err) != KAP_OK)
        return false;
    const struct kap_dbrp *dbrps;
    const size_t n = kap_tick_dbrps(script, &dbrps);
    kap_tick_script_free(script);
    return n > 0; /* The API then accepts no further databases in "dbrps". */
}

/* Appends a name in double quotes, escaped as TICKscript requires. */
static void write_quoted_name(struct kap_buf *out, struct kap_str name)
{
    kap_buf_addc(out, '"');
    for (size_t i = 0; i < name.n; i++) {
        kap_buf_adds(out, name.p[i] == '"' ? "\\" : "");
        kap_buf_addc(out, name.p[i]);
    }
    kap_buf_addc(out, '"');
}

/* Appends the dbrp statements to put in front of a script that has none itself. Returns false if the task has no
 * database at all. */
static bool write_databases(const json_t *body, struct kap_buf *text)
{
    size_t i;
    json_t *one;
    const json_t *list = json_object_get(body, "dbrps");
    if (definition_script_names_databases(body))
        return true;
    json_array_foreach((json_t *)(uintptr_t)list, i, one)
    {
        kap_buf_adds(text, "dbrp ");
        write_quoted_name(text, kap_json_get_str(one, "db"));
        kap_buf_addc(text, '.');
        write_quoted_name(text, kap_json_get_str(one, "rp"));
        kap_buf_addc(text, '\n');
    }
    if (i)
        kap_buf_addc(text, '\n');
    return i > 0;
}

/* Rewrites the value of a duration var as a text, such as "20s" instead of 20000000000. */
static void format_duration_var(json_t *var)
{
    const json_t *v = json_object_get(var, "value");
    if (!json_is_integer(v) || !kap_str_is(kap_json_get_str(var, "type"), "duration"))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_duration_format_influx(&b, json_integer_value(v));
    json_object_set_new(var, "value", json_string(kap_buf_str(&b).p));
}

/* Appends the extension of a task's file to `name`, and its content to `text`. An enabled task with databases, but
 * without a template or vars, becomes a plain TICKscript. Any other task becomes YAML. */
static enum kap_status format_task_file(const struct definition *d, struct kap_buf *name, struct kap_buf *text,
                                        struct kap_error *err)
{
    static const char *const of_template[] = { "template-id", "dbrps", "vars", "status", NULL };
    static const char *const of_script[] = { "type", "dbrps", "status", "vars", "script", NULL };
    const bool has_vars = json_object_size(json_object_get(d->body, "vars")) > 0;
    const bool from_template = kap_json_get_str(d->body, "template-id").n > 0;
    const bool enabled = kap_str_is(kap_json_get_str(d->body, "status"), "enabled");
    if (!from_template && !has_vars && enabled && write_databases(d->body, text)) {
        kap_buf_adds(name, ".tick");
        kap_buf_add(text, kap_json_get_str(d->body, "script"));
        return KAP_OK;
    }
    kap_buf_adds(name, ".yaml");
    json_t *body = pick_fields(d->body, from_template ? of_template : of_script);
    if (enabled)
        json_object_del(body, "status");
    if (!from_template && definition_script_names_databases(d->body))
        json_object_del(body, "dbrps");
    if (!from_template && !has_vars)
        json_object_del(body, "vars");
    const char *var_name;
    json_t *var;
    json_object_foreach(json_object_get(body, "vars"), var_name, var)
    {
        json_object_del(var, "description");
        format_duration_var(var);
    }
    const enum kap_status st = kap_yaml_write(body, text, err);
    json_decref(body);
    return st;
}

static enum kap_status format_handler_file(const struct definition *d, struct kap_buf *text, struct kap_error *err)
{
    json_t *body = pick_fields(d->body, handler_keys);
    if (kap_field_is_empty(json_object_get(body, "match")))
        json_object_del(body, "match");
    if (kap_field_is_empty(json_object_get(body, "options")))
        json_object_del(body, "options");
    const enum kap_status st = kap_yaml_write(body, text, err);
    json_decref(body);
    return st;
}

enum kap_status definition_format_file(const struct definition *d, struct kap_buf *name, struct kap_buf *text,
                                       struct kap_error *err)
{
    if (d->unresolved_body)
        return definition_format_file(&(struct definition){ d->kind, d->id, .body = d->unresolved_body }, name, text,
                                      err);
    /* The file is named ID@TOPIC, which is unambiguous because no ID contains '@'. */
    if (d->kind == DEFINITION_HANDLER) {
        kap_buf_addf(name, "handlers/%s@", kap_json_get_str(d->body, "id").p);
        kap_link_escape(name, kap_json_get_str(d->body, "topic")); /* A topic may contain slashes. */
        kap_buf_adds(name, ".yaml");
        return format_handler_file(d, text, err);
    }
    kap_buf_addf(name, "%s/%s", definition_names[d->kind].folder, d->id);
    if (d->kind == DEFINITION_TASK)
        return format_task_file(d, name, text, err);
    if (d->kind != DEFINITION_TEMPLATE) {
        kap_buf_adds(name, ".yaml");
        return kap_yaml_write(d->body, text, err);
    }
    kap_buf_adds(name, ".tick");
    kap_buf_add(text, kap_json_get_str(d->body, "script"));
    return KAP_OK;
}
