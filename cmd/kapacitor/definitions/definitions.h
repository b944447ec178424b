/* Definitions (tasks, templates, handlers and so on) in one common form, whether they are read from a directory or
 * fetched from a server. The commands `apply`, `check`, `export` and `compare` use this module to read, compare and
 * write them. The program has one thread.
 *
 * A directory has the same layout as the server's [load] directory:
 *
 *      DIR/templates/NAME.tick                  the template NAME
 *      DIR/tasks/NAME.tick                      the task NAME; the script names its databases
 *      DIR/tasks/NAME.json|.yaml|.yml           the task NAME: template-id or script, dbrps, vars, status
 *      DIR/rules/FILE.yml                       the task FILE.ALERT for each alerting rule of Prometheus
 *      DIR/handlers/ANY.json|.yaml|.yml         a topic handler with its topic and ID
 *      DIR/inhibitions/NAME.json|.yaml|.yml     an inhibition by labels
 *      DIR/heartbeats/NAME.json|.yaml|.yml      a heartbeat, which alerts when its pings stop
 *      DIR/people/NAME.json|.yaml|.yml          a person who may be on call
 *      DIR/schedules/NAME.json|.yaml|.yml       a schedule of people who are on call
 *      DIR/silences/NAME.json|.yaml|.yml        a recurring silence
 *
 * The client also reads DIR/alertmanager.yml (alertmanager_file.h). A task without a status is enabled. */
#ifndef KAP_CMD_KAPACITOR_DEFINITIONS_H
#define KAP_CMD_KAPACITOR_DEFINITIONS_H

#include "client/http.h"

/* The kinds of definitions. The order matters: code compares kinds with `<=`, and templates must sort before the tasks
 * that use them. */
enum definition_kind {
    DEFINITION_TEMPLATE,
    DEFINITION_TASK,
    DEFINITION_HANDLER,
    DEFINITION_INHIBITION,
    DEFINITION_HEARTBEAT,
    DEFINITION_PERSON,
    DEFINITION_SCHEDULE,
    DEFINITION_SILENCE,
    DEFINITION_KINDS
};

/* For each kind, its name ("task"), its folder ("tasks"), and the API path of its collection ("/tasks"). */
extern const struct definition_names {
    const char *singular, *folder, *api_path;
} definition_names[DEFINITION_KINDS];

/* One definition. It owns its strings and JSON values. */
struct definition {
    enum definition_kind kind;
    /* The ID, which for a handler is "TOPIC/ID". */
    char *id;
    /* The path of the file, or NULL for a definition from the server. */
    char *path;
    /* The definition as the API takes it. The ID is left out, except that some kinds, such as handlers, repeat it. It
     * is NULL if the file is broken. */
    json_t *body;
    /* Why the definition is invalid, or NULL if it is valid. */
    char *error;
    /* The definition is a task from a Prometheus rule file. Its `path` is then FILE:LINE. */
    bool is_rule;
    /* The definition is not applied, because another one in its file has failed. */
    bool is_blocked;
    /* `apply` may see only a part of the server's version, so it reads no secrets (apply_sources.h). */
    bool is_blind;
    /* The applied record shows that the server's version stays, or that it changes in a part that is not seen. */
    bool is_settled, has_hidden_change;
    /* The body with its references to secrets, as the file has it (secrets.h). It is NULL if there are no
     * references. */
    json_t *unresolved_body;
    /* The script of the task's template, which is borrowed. It is set only in a copy that is about to be compared. */
    const json_t *template_script;
};

/* A set of definitions, sorted by kind and then by ID. Release it with definitions_done(). For a set that was read from
 * a directory, `has_folder` says for each kind whether the directory has its folder. */
struct definitions {
    struct definition *v;
    size_t n, cap;
    bool has_folder[DEFINITION_KINDS];
    /* For each kind, the path of one file that was not read because it is in a subfolder, or NULL if there is none. */
    char *nested_file[DEFINITION_KINDS];
    /* The same two facts for the folder of Prometheus rule files, and the warnings about those files and
     * alertmanager.yml. */
    struct {
        bool has_folder;
        char *nested_file;
        /* An array of objects with the keys "place", "message" and "harmless", or NULL. */
        json_t *warnings;
    } rules;
    /* The path of the directory's alertmanager.yml, and an object with the files of config/ that it stands for, by
     * their names without extension. Both are NULL unless that file was read and is valid. */
    struct {
        char *path;
        json_t *sections;
    } alertmanager;
};

/* The message about a file in `nested_file`. To prune is to remove definitions that the directory lacks (`apply
 * -prune`). */
#define DEFINITIONS_IN_SUBFOLDER "subfolders are not read, so nothing of this kind is pruned: move the file up, or out"

/* Adds the definitions in one file. References to secrets become placeholders (secrets.h). A broken file is added as a
 * definition with an error. Call definitions_sort() after the last file. */
void definitions_add_file(struct definitions *all, enum definition_kind kind, const char *path);
/* Adds a handler or an inhibition that was generated from the file at `path`. `text` is what its own file would have.
 */
void definitions_add_generated(struct definitions *all, enum definition_kind kind, const char *id, const char *path,
                               struct kap_str text);
/* Marks each definition as broken that has the same kind and ID as the one before it, so that the first file wins. The
 * set must be sorted. */
void definitions_refuse_duplicates(struct definitions *d);
/* Records the error in the definition, and drops its body. */
void definition_mark_broken(struct definition *d, const char *why);
/* Sorts the set by kind and then by ID, as definitions_find() requires. */
void definitions_sort(struct definitions *d);
/* A pseudo kind that stands for rule files in the functions that search folders. */
#define RULE_FILES DEFINITION_KINDS
/* Returns true if the folder of this kind reads a file like `path`. */
bool definitions_reads_file(enum definition_kind kind, const char *path);
/* Returns true if the file has test cases for `kapacitor test`, and is thus no definition. */
bool definitions_is_test_file(const char *path);
/* Reads all definitions of a directory into `*ret`. A broken file, or a second file for the same ID, becomes a
 * definition with an error. Returns KAP_EIO if the directory, or its folder of templates, tasks, rules, handlers,
 * inhibitions or heartbeats, cannot be read. Any other unreadable folder counts as missing. */
enum kap_status definitions_read(const char *dir, struct definitions *ret, struct kap_error *err);
/* Fetches the server's templates, tasks, handlers, inhibitions and heartbeats into `*ret`. */
enum kap_status definitions_fetch(struct kap_client *c, struct definitions *ret, struct kap_error *err);
/* Fetches only the server's templates and tasks into `*ret`. */
enum kap_status definitions_fetch_tasks(struct kap_client *c, struct definitions *ret, struct kap_error *err);
/* Appends the server's people or schedules to `all`, without sorting it. Only their IDs are fetched unless
 * `with_bodies` is set. A server without on-call, such as Kapacitor 1.x, has none. */
enum kap_status definitions_add_on_call(struct kap_client *c, enum definition_kind kind, bool with_bodies,
                                        struct definitions *all, struct kap_error *err);
/* Adds the server's recurring silences that have not expired to `all`, and sorts it. Kapacitor 1.x has none. */
enum kap_status definitions_add_silences(struct kap_client *c, struct definitions *all, struct kap_error *err);
/* Returns a new object of the form {"tasks": {ID: body}, "templates": {ID: body}, ..}, which shares the bodies. */
json_t *definitions_to_json(const struct definitions *d);
/* Reads the templates, tasks and handlers from the result of definitions_to_json() into a new, sorted set in `*ret`,
 * which shares the bodies with `json`. */
void definitions_from_json(const json_t *json, struct definitions *ret);
void definitions_done(struct definitions *d);
/* Returns the definition of this kind and ID, or NULL. The set must be sorted. */
const struct definition *definitions_find(const struct definitions *d, enum definition_kind kind, const char *id);
/* Returns true if the server's definition `current` is equivalent to the file's definition `wanted`. The layout of
 * scripts and the spelling of durations do not count. Nor does a field that `wanted` omits, except in handlers and
 * silences, and for the status of a task. Otherwise appends lines that describe the differences to `diff`, each
 * starting with `margin`. These lines may show secrets. */
bool definition_is_same(const struct definition *wanted, const struct definition *current, const char *margin,
                        struct kap_buf *diff);
/* Adds to the body of a handler's file the defaults that a new server would add, but that a replacement of the server's
 * handler `current` would not get (kap_handler_file_apply_defaults()). */
void definition_apply_handler_defaults(json_t *wanted, const json_t *current);
/* Returns true if the script in the body of a task has dbrp statements. */
bool definition_script_names_databases(const json_t *body);
/* Formats a definition as a file. Appends the file's path below the directory to `name`, and its content to `text`. */
enum kap_status definition_format_file(const struct definition *d, struct kap_buf *name, struct kap_buf *text,
                                       struct kap_error *err);

#endif
