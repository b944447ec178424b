/* Converts an alertmanager.yml without writing files, for the commands that read it as a part of their directory.
 * Implemented in convert.c. The program has one thread. */
#ifndef KAP_CMD_KAPACITOR_CONVERT_IN_MEMORY_H
#define KAP_CMD_KAPACITOR_CONVERT_IN_MEMORY_H

#include "base/error.h"

#include <jansson.h>
#include <stdbool.h>

/* Returns whether `kapacitor convert` has written files to the directory. */
bool convert_has_written_to(const char *dir);
/* Sets `*ret_files` to a new object with the files that `convert` would write, by their relative paths. It reads no
 * secrets, so each key such as url_file becomes a reference, which is relative to `path`. `present` is an array of the
 * server's handlers, whose IDs their routes keep. For each setting that is lost, an object with "place" and "message"
 * is appended to `losses`, unless a comment accepts that.
 *
 * `ret_without_new_routes` may be NULL. Otherwise it gets the files that would result without the routes which the
 * server lacks, or NULL if it has all. */
enum kap_status convert_in_memory(const char *path, const json_t *present, json_t **ret_files,
                                  json_t **ret_without_new_routes, json_t *losses, struct kap_error *err);

#endif
