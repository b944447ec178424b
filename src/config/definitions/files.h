/* Definitions in files, and the folders that a kind has for them in the load directory (tasks/load.h). In YAML, names may
 * look like numbers (`id: 100`). Ownership: trees are the caller's. Threads: all. */
#ifndef KAP_CONFIG_DEFINITIONS_FILES_H
#define KAP_CONFIG_DEFINITIONS_FILES_H

#include "base/error.h"
#include "base/str.h"

#include <jansson.h>

/* The object of a file in YAML or JSON that must hold only one, of a kind such as "task". */
enum kap_status kap_single_file_read(struct kap_str text, const char *what, json_t **ret, struct kap_error *err);
/* A list: a file may hold several handlers, parted by lines of "---". */
enum kap_status kap_handler_file_read(struct kap_str text, json_t **ret, struct kap_error *err);
/* What such a text is wrong with that holds no object. */
enum kap_status kap_fail_not_an_object(struct kap_str text, struct kap_error *err);

/* --- the load directory --- */

struct kap_definition_file {
    const char *path;
    struct kap_str name, text; /* The name is without its extension. */
    bool keeps_disabled;       /* a disabled definition that equals its file is not enabled */
    json_t *ids;               /* If the text has the IDs, they are set as members of this object. */
};

/* Defines what a file says, and sets *changed unless it was defined so already. `ctx` is that of the kind. */
typedef enum kap_status (*kap_definition_load_fn)(void *ctx, const struct kap_definition_file *f, bool *changed,
                                                  struct kap_error *err);

struct kap_definition_folder {
    const char *name;
    /* All folders are loaded by the first, and then what has lost its file is deleted by the second, the lowest first. */
    int load_rank, drop_rank;
    bool text_has_ids;                             /* Otherwise the name of a file is the ID of its definition. */
    kap_definition_load_fn load_script, load_tree; /* for .tick, and for .json, .yaml and .yml; NULL: it has none */
    enum kap_status (*drop)(void *ctx, struct kap_str id, struct kap_error *err);
    const char *extension; /* a further one for take_tree, or NULL */
};

#endif
