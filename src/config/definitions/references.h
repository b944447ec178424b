/* Resolves references to secrets in definition files. To keep a secret out of a file, such as that of a handler, a
 * string may be replaced by {"secret-file": PATH} or {"secret-env": NAME}. In a TICKscript, these are written as
 * secretFile('PATH') and secretEnv('NAME'). They are not functions of the language, so a server refuses a script in
 * which they were not resolved.
 *
 * Only the program that has read the definition file from its own disk resolves them: the client, or the server for its
 * load directory. Never resolve a request or a stored definition, because users of the API could then read the server's
 * files and environment.
 *
 * The JSON trees belong to the caller, and may be NULL. All functions are thread-safe. */
#ifndef KAP_CONFIG_DEFINITIONS_REFERENCES_H
#define KAP_CONFIG_DEFINITIONS_REFERENCES_H

#include "base/containers/buf.h"
#include "base/error.h"

#include <jansson.h>
#include <stdbool.h>

#define KAP_REFERENCE_FILE "secret-file"
#define KAP_REFERENCE_ENV "secret-env"
/* A file whose name ends with this has its secret byte for byte, with any white space around it. */
#define KAP_REFERENCE_EXACT_SUFFIX ".exact"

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

/* Makes the calling thread add the path of each secret's file that it reads to the object `stamps`, with the stamp that
 * the file had just before (base/system/file_stamp.h). NULL ends that. */
void kap_references_record_files(json_t *stamps);

/* Returns a new array with the references in a script, in their order and in the form of JSON. */
json_t *kap_references_list_in_script(struct kap_str script);
/* Appends a reference as a script has it. The secret will get the same kind of quotes as the reference. */
void kap_reference_write_in_script(const json_t *reference, bool has_triple_quotes, struct kap_buf *out);
/* The next two functions are like kap_references_resolve(), for the text of a script, and for the "script" and the
 * "vars" of a task or template. */
enum kap_status kap_references_resolve_script(struct kap_buf *script, const char *path, struct kap_error *err);
enum kap_status kap_references_resolve_rule(json_t *rule, const char *path, struct kap_error *err);

#endif
