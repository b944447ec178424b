/* Resolves references to secrets in definition files. To keep a secret out of a file, such as that of a handler, a
 * string may be replaced by {"secret-file": PATH} or {"secret-env": NAME}.
 *
 * Only the program that has read the definition file from its own disk resolves them: the client, or the server for its
 * load directory. Never resolve a request or a stored definition, because users of the API could then read the server's
 * files and environment.
 *
 * The JSON trees belong to the caller, and may be NULL. All functions are thread-safe. */
#ifndef KAP_CONFIG_DEFINITIONS_REFERENCES_H
#define KAP_CONFIG_DEFINITIONS_REFERENCES_H

#include "base/error.h"

#include <jansson.h>
#include <stdbool.h>

#define KAP_REFERENCE_FILE "secret-file"
#define KAP_REFERENCE_ENV "secret-env"

/* Returns whether `v` is an object whose only key is one of the two above, in any case. */
bool kap_is_reference(const json_t *v);
/* Returns whether `tree` is a reference or contains one at any depth. */
bool kap_has_references(const json_t *tree);
/* Reads the secret of a reference, and sets *ret to a new JSON string without leading and trailing white space. `path`
 * is the definition file, from whose directory a relative path is resolved. An empty secret is an error. */
enum kap_status kap_reference_read(const json_t *reference, const char *path, json_t **ret, struct kap_error *err);
/* Replaces all references within the object `tree` by their secrets. `path` is the definition file. If it is NULL,
 * nothing is read, and the references become placeholders with which the definition can be validated. Equal references
 * get equal placeholders. */
enum kap_status kap_references_resolve(json_t *tree, const char *path, struct kap_error *err);

#endif
