/* References to secrets in definition files: {"secret-file": PATH} or {"secret-env": NAME} in place of a string.
 *
 * Only the program that has read the file from its own disk resolves them: a client, or the server for its load directory.
 * These functions must never get a request or a stored definition, or users of the API could read the server's files.
 * Ownership: trees are the caller's, and may be NULL. Threads: all. */
#ifndef KAP_CONFIG_DEFINITIONS_REFERENCES_H
#define KAP_CONFIG_DEFINITIONS_REFERENCES_H

#include "base/error.h"

#include <jansson.h>
#include <stdbool.h>

#define KAP_REFERENCE_FILE "secret-file"
#define KAP_REFERENCE_ENV "secret-env"

bool kap_is_reference(const json_t *v);
bool kap_has_references(const json_t *tree);
/* The secret as a string, without white space at its ends. A relative path begins at the folder of the file `path`. */
enum kap_status kap_reference_read(const json_t *reference, const char *path, json_t **ret, struct kap_error *err);
/* Replaces the references within an object by their secrets. `path` NULL: nothing is read, and they become placeholders, with
 * which a definition can be checked. Equal references have equal placeholders. */
enum kap_status kap_references_resolve(json_t *tree, const char *path, struct kap_error *err);

#endif
