/* Definitions whose files refer to secrets (config/definitions/references.h). Reading a directory reads no secret: the body of such
 * a definition has placeholders, and `written` has the references. */
#ifndef KAP_CMD_KAPACITOR_SECRETS_H
#define KAP_CMD_KAPACITOR_SECRETS_H

#include "definitions.h"

/* The part of the body that may have references. NULL: it has none. */
json_t *secrets_find_part(const struct definition *d);
/* For a body that has just been read. */
enum kap_status secrets_insert_placeholders(struct definition *d, struct kap_error *err);
/* Reads the secrets into the bodies. A definition whose secret is missing gets an error. */
void secrets_resolve_all(struct definitions *all);
/* As definition_is_same(), but `why` shows no secret. */
bool secrets_compare_definitions(const struct definition *wanted, const struct definition *current, const char *margin,
                                 struct kap_buf *diff);
/* A copy of the body with marks in place of the values that their descriptors call secret. */
json_t *secrets_mask_values(const struct definition *d);
bool secrets_is_masked(const json_t *value);
/* Whether the value is a URL that may contain a login or a key. */
bool secrets_is_private_url(const json_t *v);

/* Where `export` puts secrets. Both NULL: they stay in the definitions. */
struct secret_locations {
    const char *folder, *env_file;
};
/* export_secrets.c: gives the definitions of a server references, and writes the new secrets. The references in the files
 * `present` are kept. */
enum kap_status secrets_export(const char *dir, struct secret_locations locations, const struct definitions *present,
                               struct definitions *all, struct kap_error *err);

#endif
