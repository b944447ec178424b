/* Handles the secrets in definitions for the commands `apply`, `check` and `export`. The program has one thread.
 *
 * A file may have a "reference" in place of a secret string: {"secret-file": PATH} or {"secret-env": NAME}
 * (config/definitions/references.h). Reading a directory reads no secret. The `body` of such a definition has
 * placeholders until secrets_resolve() is called, and its `unresolved_body` keeps the references. */
#ifndef KAP_CMD_KAPACITOR_SECRETS_H
#define KAP_CMD_KAPACITOR_SECRETS_H

#include "definitions/definitions.h"

struct services; /* definitions/export_services.h */

/* Returns true if the body has a reference in a place where one is allowed. */
bool secrets_has_references(const struct definition *d);
/* Replaces the references in a body that has just been read by placeholders, and keeps the original in
 * `unresolved_body`. A placeholder is a text that stands in for the secret until that is read. */
enum kap_status secrets_insert_placeholders(struct definition *d, struct kap_error *err);
/* Reads the secrets of all references into the body. The definition gets an error if one cannot be read. */
void secrets_resolve(struct definition *d);
/* Returns true if the file's definition `wanted` is equivalent to the server's `current`. Otherwise appends the
 * differences to `diff`, like definition_is_same(). That text hides, on both sides, the secret options, the keys in
 * URLs, and the values for which the file has references. */
bool secrets_compare_definitions(const struct definition *wanted, const struct definition *current, const char *margin,
                                 struct kap_buf *diff);
/* Appends "CURRENT -> WANTED" for the member `key` of a person, a schedule, a user or a configuration section. The
 * secret options of contacts, the URL of a calendar and the keys in other URLs are hidden. Either value may be NULL. */
void secrets_describe_change(const char *key, const json_t *wanted, const json_t *current, struct kap_buf *out);
/* Does the same for two versions of one contact of a person. */
void secrets_describe_contact_change(const json_t *wanted, const json_t *current, struct kap_buf *out);
/* Returns a new copy of the body in which a fixed text, the "mask", replaces each secret: the options that handlers and
 * nodes declare secret, and the URL of a calendar. */
json_t *secrets_mask_values(const struct definition *d);
/* Does the same for a definition of the directory `all`, whose template says which vars of a task are secret. */
json_t *secrets_mask_file(const struct definitions *all, const struct definition *d);
/* Returns a new copy of the body as the server would show it to a user who may only read. */
json_t *secrets_hide_as_from_reader(const struct definition *d);
/* Returns true if such a user cannot see all of the definition. */
bool secrets_has_hidden_parts(const struct definition *d);
/* Returns true if a value from secrets_mask_values() is the mask. */
bool secrets_is_masked(const json_t *value);
/* Returns true if the value is a URL that may contain a login or a key. */
bool secrets_is_private_url(const json_t *v);

/* The folder of a directory that gets its secrets by default, and that Git ignores. */
#define SECRETS_FOLDER "secrets"

/* Where `export` writes secrets: into a folder with one file each, or into a file of environment variables. If both are
 * NULL, they go into SECRETS_FOLDER, or with `is_plain` new ones stay in the definitions. */
struct secret_locations {
    const char *folder, *env_file;
    bool is_plain;
};
/* Replaces the secrets in the server's definitions `all` by references, and writes the new secrets to their location.
 * `present` has the definitions that are already in the directory `dir`, whose references are kept where possible.
 * The options of the `services` are treated likewise. Implemented in export_secrets.c. */
enum kap_status secrets_export(const char *dir, struct secret_locations locations, const struct definitions *present,
                               struct definitions *all, const struct services *services, struct kap_error *err);
/* Does the same for `convert`, with SECRETS_FOLDER. `files` maps paths in handlers/ and config/ of `dir` to their
 * contents. The references that these already have stay. */
enum kap_status secrets_move_out(const char *dir, json_t *files, struct kap_error *err);

#endif
