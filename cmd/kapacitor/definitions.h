/* Definitions as a directory holds them and as a server has them, to be compared.
 *
 *     DIR/templates/NAME.tick                  the template NAME
 *     DIR/tasks/NAME.tick                      the task NAME; the script names its databases
 *     DIR/tasks/NAME.json|.yaml|.yml           the task NAME: template-id or script, dbrps, vars, status
 *     DIR/rules/FILE.yml                       the task FILE.ALERT for each alerting rule of Prometheus
 *     DIR/handlers/ANY.json|.yaml|.yml         a topic handler with its topic and ID
 *     DIR/inhibitions/NAME.json|.yaml|.yml     an inhibition by labels
 *     DIR/people/NAME.json|.yaml|.yml          a person who may be on call
 *     DIR/schedules/NAME.json|.yaml|.yml       a schedule of people who are on call
 *     DIR/silences/NAME.json|.yaml|.yml        a recurring silence
 *
 * which is the layout of the [load] directory. A task without a status is enabled. */
#ifndef KAP_CMD_KAPACITOR_DEFINITIONS_H
#define KAP_CMD_KAPACITOR_DEFINITIONS_H

#include "client/http.h"

enum definition_kind {
    DEFINITION_TEMPLATE,
    DEFINITION_TASK,
    DEFINITION_HANDLER,
    DEFINITION_INHIBITION,
    DEFINITION_PERSON,
    DEFINITION_SCHEDULE,
    DEFINITION_SILENCE,
    DEFINITION_KINDS
};

/* The names of a kind: "task", its folder "tasks", and the path of its list in the API. */
extern const struct definition_names {
    const char *singular, *folder, *api_path;
} definition_names[DEFINITION_KINDS];

struct definition {
    enum definition_kind kind;
    char *id;     /* "TOPIC/ID" of a handler */
    char *path;   /* of its file; NULL: it is the server's */
    json_t *body; /* as the API takes it, without the ID; NULL: the file is broken, error says how */
    char *error;
    bool is_rule;            /* a task of a rule file; its path is FILE:LINE */
    bool is_blocked;         /* It is not applied, because the store refuses another rule of its file. */
    json_t *unresolved_body; /* the body with its references to secrets (secrets.h); NULL: it has none */
};

struct definitions { /* by kind, then ID */
    struct definition *v;
    size_t n, cap;
    bool has_folder[DEFINITION_KINDS];
    char *nested_file[DEFINITION_KINDS]; /* the path of a file in a subfolder, which is not read; NULL: there is none */
    struct {                             /* the same for rule files */
        bool has_folder;
        char *nested_file;
        json_t *warnings; /* [{place, message, harmless}] */
    } rules;
};

#define DEFINITIONS_IN_SUBFOLDER "subfolders are not read, so nothing of this kind is pruned: move the file up, or out"

/* Adds what one file defines. definitions_sort() must follow the last one. */
void definitions_add_file(struct definitions *all, enum definition_kind kind, const char *path);
void definitions_sort(struct definitions *d);
/* Fails if the directory has none of the folders that `apply` reads. */
enum kap_status definitions_check_layout(const char *dir, struct kap_error *err);
/* Calls fn for each folder and file that is not read, but whose name is close to one that would be. */
void definitions_find_misnamed(const char *dir, void (*fn)(void *ctx, const char *path, const char *message),
                               void *ctx);
/* Broken files are entries with an error. KAP_EIO: there is no such directory. */
enum kap_status definitions_read(const char *dir, struct definitions *ret, struct kap_error *err);
/* Templates, tasks, handlers and inhibitions. */
enum kap_status definitions_fetch(struct kap_client *c, struct definitions *ret, struct kap_error *err);
/* Only tasks and templates. */
enum kap_status definitions_fetch_tasks(struct kap_client *c, struct definitions *ret, struct kap_error *err);
/* Appends the people or the schedules. A server without on-call, such as Kapacitor 1.x, has none. */
enum kap_status definitions_add_on_call(struct kap_client *c, enum definition_kind kind, bool with_bodies,
                                        struct definitions *all, struct kap_error *err);
/* Appends the recurring silences. Kapacitor 1.x has none. */
enum kap_status definitions_add_silences(struct kap_client *c, struct definitions *all, struct kap_error *err);
json_t *definitions_to_json(const struct definitions *d); /* the caller's */
void definitions_from_json(const json_t *json, struct definitions *ret);
void definitions_done(struct definitions *d);
const struct definition *definitions_find(const struct definitions *d, enum definition_kind kind, const char *id);
/* Whether the server's definition is what the file wants. If not, `why` gets lines that say what differs, each with
 * `margin` in front. */
bool definition_is_same(const struct definition *wanted, const struct definition *current, const char *margin,
                        struct kap_buf *diff);
/* The file for a definition: its name below the directory, and its text. */
enum kap_status definition_format_file(const struct definition *d, struct kap_buf *name, struct kap_buf *text,
                                       struct kap_error *err);

#endif
