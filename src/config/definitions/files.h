/* Reads definitions (tasks, handlers, silences and so on) from YAML or JSON files, for the command line client and the
 * server's load directory. In YAML, names are read as strings even if they look like numbers (`id: 100`).
 *
 * The load directory ([load] in the configuration) is scanned by tasks/load_directory/load.h. Each kind of definition
 * describes its folders there with the structs below. The caller owns the returned JSON trees. All functions are
 * thread-safe. */
#ifndef KAP_CONFIG_DEFINITIONS_FILES_H
#define KAP_CONFIG_DEFINITIONS_FILES_H

#include "base/error.h"
#include "base/text/str.h"

#include <jansson.h>

/* Parses a file that must contain exactly one object. `what` names its kind in messages, such as "task". */
enum kap_status kap_single_file_read(struct kap_str text, const char *what, json_t **ret, struct kap_error *err);
/* Parses a file of topic handlers into an array with one object for each YAML document; documents are separated by
 * "---". Durations in the options, such as "30s", are converted to nanoseconds. */
enum kap_status kap_handler_file_read(struct kap_str text, json_t **ret, struct kap_error *err);
/* Returns whether a handler or a contact has a phone number that was read as a number, as YAML does with +12025550123.
 * The file must then be read again, with strings for the keys that kap_is_phone_key() accepts. Other kinds of handlers
 * may pass a number under such a key on to their service, so that is not done at once. */
bool kap_has_numeric_phone(const json_t *handler);
bool kap_is_phone_key(const char *key);
/* Returns KAP_EINVAL with a message that explains that `text` is not an object, and quotes its beginning. */
enum kap_status kap_fail_not_an_object(struct kap_str text, struct kap_error *err);

/* --- The load directory --- */

/* A file that has been read from the load directory. */
struct kap_definition_file {
    const char *path;
    /* The file's name without its extension, and its content. */
    struct kap_str name, text;
    /* A disabled task that equals its file stays disabled, instead of being enabled. */
    bool keeps_disabled;
    /* In a folder with `text_has_ids`, the load function adds the ID of each definition in the file as a key of this
     * object. */
    json_t *ids;
    /* The `ids` of the folder's files that were loaded before this one. */
    const json_t *earlier_ids;
};

/* Stores the definitions of a file, and sets *changed unless they were stored like that already. `ctx` is the one with
 * which the kind was registered. */
typedef enum kap_status (*kap_definition_load_fn)(void *ctx, const struct kap_definition_file *f, bool *changed,
                                                  struct kap_error *err);

/* A folder of the load directory, such as "handlers". */
struct kap_definition_folder {
    const char *name;
    /* All folders are first loaded in ascending order of `load_rank`. Definitions whose files were removed are then
     * deleted in ascending order of `drop_rank`. */
    int load_rank, drop_rank;
    /* The IDs of the definitions are in the content of the files. Otherwise a file's name is the ID. */
    bool text_has_ids;
    /* `load_script` loads .tick files, and `load_tree` loads .json, .yaml and .yml files. Each is NULL if the folder
     * has no such files. */
    kap_definition_load_fn load_script, load_tree;
    /* Deletes a definition whose file was removed. */
    enum kap_status (*drop)(void *ctx, struct kap_str id, struct kap_error *err);
    /* An additional file extension for `load_tree`, or NULL. */
    const char *extension;
};

#endif
