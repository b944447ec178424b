/* Recurring silences as files named silences/ID.yaml. A recurring silence mutes alerts in repeating time windows, such
 * as "sun 02:00-04:00". A file for one date has "starts" and "expires" instead, and gets a window of whole days. The
 * files are read by `kapacitor apply`, and by the server from its load directory.
 *
 * The "file form" of a silence is the JSON object that the API returns for it, without "id" and "created". It is
 * canonical, so that a file can be compared with a stored silence. The caller owns the returned trees. All functions
 * are thread-safe. */
#ifndef KAP_CONFIG_DEFINITIONS_SILENCE_FILES_H
#define KAP_CONFIG_DEFINITIONS_SILENCE_FILES_H

#include "base/containers/buf.h"
#include "config/definitions/files.h"

/* The folder "silences" of the load directory. The `ctx` of its functions is the struct kap_stored_silences. */
extern const struct kap_definition_folder kap_silence_folders[];

/* Parses and validates the YAML or JSON text of a file, and sets *ret to its file form. `name` is the file's name
 * without extension, which is the silence's ID. */
enum kap_status kap_silence_read_file(struct kap_str text, struct kap_str name, json_t **ret, struct kap_error *err);
/* Converts a silence as the API returns it to its file form. Returns NULL if it is not recurring, and therefore cannot
 * have a file. */
json_t *kap_silence_make_file(const json_t *silence);
/* Returns whether the "expires" time of a file form has passed. The server deletes such a silence, and does not create
 * it again from its file. */
bool kap_silence_file_has_expired(const json_t *file);
/* Returns true, and appends a sentence with the correction, if a file form probably mutes at other times than its
 * author has meant, as with the window "9:00-5:00" or the zone "EST". */
bool kap_silence_file_describe_wrong_times(const json_t *file, struct kap_buf *out);

#endif
