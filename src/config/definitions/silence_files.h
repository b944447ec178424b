/* Recurring silences as files, silences/ID.yaml, for `apply` and the load directory. Trees are the caller's. Threads: all. */
#ifndef KAP_CONFIG_DEFINITIONS_SILENCE_FILES_H
#define KAP_CONFIG_DEFINITIONS_SILENCE_FILES_H

#include "config/definitions/files.h"

/* Their `ctx` is the struct kap_stored_silences. */
extern const struct kap_definition_folder kap_silence_folders[];

/* The silence as the API returns it, without "id" and "created". */
enum kap_status kap_silence_read_file(struct kap_str text, struct kap_str name, json_t **ret, struct kap_error *err);
/* The same form of a silence of the API. NULL: it is not recurring, so it cannot have a file. */
json_t *kap_silence_make_file(const json_t *silence);
/* The server deletes such a silence, and its file does not bring it back. */
bool kap_silence_file_has_expired(const json_t *file);

#endif
