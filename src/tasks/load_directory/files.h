/* Reads task files: YAML or JSON files that define a task by its template, databases ("dbrps") and variables ("vars").
 * The server uses them for its load directory, and the command-line client for files that the user names.
 * Thread-safe. */
#ifndef KAP_TASKS_FILES_H
#define KAP_TASKS_FILES_H

#include "config/definitions/files.h"

/* Parses a task file into the JSON object that the API accepts, which the caller owns. Entries of "dbrps" may also be
 * strings in the syntax of kap_dbrp_parse(), and are converted. An "id" in the file is kept. */
enum kap_status kap_task_file_read(struct kap_str text, json_t **ret, struct kap_error *err);
/* Checks the JSON of a task's variables. Returns KAP_EINVAL with a precise message for mistakes that the API reports
 * only as "invalid JSON". */
enum kap_status kap_vars_check(const json_t *vars, struct kap_error *err);
/* Returns whether the file has cases for `kapacitor test`, rather than defining a task whose ID ends with ".test". */
bool kap_task_file_is_test(const char *path, struct kap_str text);
/* Returns the last folder and the file name of a path, such as "tasks/cpu.tick", without a trailing ":LINE". A task
 * stores this as its "file". The caller frees the result. */
char *kap_task_file_shorten_path(const char *path);

#endif
