/* A task with its template and vars in a file, YAML or JSON. Ownership: trees are the caller's. Threads: all. */
#ifndef KAP_TASKS_FILES_H
#define KAP_TASKS_FILES_H

#include "config/definitions/files.h"

/* As the API takes it: "dbrps" may also be the texts of kap_dbrp_parse() in a file. "id" stays, where there is one. */
enum kap_status kap_task_file_read(struct kap_str text, json_t **ret, struct kap_error *err);
/* Says what is wrong with values of vars, of which the API says "invalid JSON" only. */
enum kap_status kap_vars_check(const json_t *vars, struct kap_error *err);
/* Whether the file is for `kapacitor test`, and not the definition of a task whose ID ends with ".test". */
bool kap_task_file_is_test(const char *path, struct kap_str text);
/* "tasks/cpu.tick": the end of a path, which a task stores as its "file"; without a line number. The caller's. */
char *kap_task_file_shorten_path(const char *path);

#endif
