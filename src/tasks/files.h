/* Definitions in files, YAML or JSON: a task with its template and vars, or a handler of a topic. Names may look like
 * numbers (`id: 100`). Ownership: trees are the caller's. Threads: all. */
#ifndef KAP_TASKS_FILES_H
#define KAP_TASKS_FILES_H

#include "base/error.h"
#include "base/str.h"

#include <jansson.h>

/* As the API takes it: "dbrps" may also be the texts of kap_dbrp_parse() in a file. "id" stays, where there is one. */
enum kap_status kap_task_file_read(struct kap_str text, json_t **ret, struct kap_error *err);
/* A list: a file may hold several handlers, parted by lines of "---". */
enum kap_status kap_handler_file_read(struct kap_str text, json_t **ret, struct kap_error *err);
/* Says what is wrong with values of vars, of which the API says "invalid JSON" only. */
enum kap_status kap_vars_check(const json_t *vars, struct kap_error *err);
/* What such a text is wrong with that holds no object. */
enum kap_status kap_no_object(struct kap_str text, struct kap_error *err);

#endif
