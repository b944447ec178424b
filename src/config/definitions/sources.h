/* Records from which file a definition comes, so that the console can warn that the next `kapacitor apply` or reload
 * will undo a change. This *source* is a short path such as "people/ann.yaml". It is forgotten when the definition is
 * deleted or created anew. Tasks store their file themselves.
 *
 * Users know a definition by its folder and its ID, such as "people" and "ann". `kap_tracked_folders` lists the folders
 * whose definitions have a source, and whose version the API shows (versions.h).
 *
 * A source is not part of its definition. It is one of the internal entries among the users (users_impl.h), which the
 * audit and the comparison of joining servers leave out.
 *
 * All functions are thread-safe. They wait for the store, so the control loop must not call them. */
#ifndef KAP_CONFIG_DEFINITIONS_SOURCES_H
#define KAP_CONFIG_DEFINITIONS_SOURCES_H

#include "config/definitions/definitions.h"

#include <jansson.h>

/* The prefix of the IDs under which sources are stored among the users. */
#define KAP_SOURCE_ENTRY_PREFIX "_src:"

enum { KAP_SOURCE_BYTES = 512 }; /* The maximum length of a source. */

struct kap_tracked_folder {
    const char *name;
    enum kap_definition_kind kind;
    /* The text in front of the ID under which the registry stores a definition of this folder. */
    const char *prefix;
};
extern const struct kap_tracked_folder kap_tracked_folders[]; /* The array ends with a NULL name. */

/* Returns the tracked folder with this name, or NULL. */
const struct kap_tracked_folder *kap_tracked_folder_find(struct kap_str name);
/* Appends the ID under which the registry stores the definition `id` of this folder. */
void kap_tracked_folder_make_key(const struct kap_tracked_folder *folder, struct kap_str id, struct kap_buf *out);

/* Appends the source of a definition, or nothing if it has none. */
void kap_source_get(struct kap_definitions *d, const struct kap_tracked_folder *folder, struct kap_str id,
                    struct kap_buf *out);
/* Stores the source of a definition, or removes it if `file` is empty. Does nothing if it is unchanged, or if the
 * definition does not exist. Returns KAP_EINVAL if `file` is too long or not valid UTF-8. */
enum kap_status kap_source_set(struct kap_definitions *d, const struct kap_tracked_folder *folder, struct kap_str id,
                               struct kap_str file, struct kap_error *err);
/* Returns all sources as {FOLDER: {ID: FILE}}, with a member for each tracked folder. The caller owns the result. */
json_t *kap_sources_list(struct kap_definitions *d);
/* Removes the source of the definition with this key in the registry. The registry calls it. */
void kap_source_forget(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str key);

#endif
