/* Records from which file a definition comes, so that the console can say so to those who change it. This *source* is a
 * short path such as "people/ann.yaml". It is forgotten when the definition is deleted or created anew.
 *
 * `kapacitor apply` adds an *applied record* to the source: digests of the file, the owner of its directory, and the
 * version (versions.h) that the definition then had. From it, a later run learns whether the file or the server has
 * changed. The client makes the digests, so the server only compares them.
 *
 * Users know a definition by its folder and its ID, such as "people" and "ann". `kap_tracked_folders` lists them.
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
    /* The text in front of the ID under which the registry stores a definition of this folder. */
    const char *prefix;
    enum kap_definition_kind kind;
    /* The API shows the sources and versions of these definitions. The others only have applied records. */
    bool is_shown;
};
extern const struct kap_tracked_folder kap_tracked_folders[]; /* The array ends with a NULL name. */

/* Returns the folder with this name, or NULL. The second function finds only those with `is_shown`. */
const struct kap_tracked_folder *kap_applied_folder_find(struct kap_str name);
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
/* Returns all sources as {FOLDER: {ID: FILE}}, with a member for each shown folder. The caller owns the result. */
json_t *kap_sources_list(struct kap_definitions *d);
/* Stores the source and the applied record of a definition, from the texts "file", "owner", "digest" and "secrets" of
 * `applied`. Does nothing if they and the definition are unchanged, or if that does not exist. Returns KAP_EINVAL if a
 * text is too long, or the file or the digest is missing. */
enum kap_status kap_source_set_applied(struct kap_definitions *d, const struct kap_tracked_folder *folder,
                                       struct kap_str id, const json_t *applied, int64_t now_ns, struct kap_error *err);
/* Returns all applied records as {FOLDER: {ID: RECORD}}, which the caller owns. A record has these four texts, the
 * definition's "version", and the "time" in nanoseconds at which it was stored. */
json_t *kap_sources_list_applied(struct kap_definitions *d);
/* Removes the source of the definition with this key in the registry. The registry calls it. */
void kap_source_forget(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str key);

#endif
