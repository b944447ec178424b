/* Finds the unknown keys of a task file. A file replaces its whole task, so a typing error such as "var" for "vars"
 * would otherwise remove a part of the task. `kapacitor apply` and the load directory use this module. It is
 * thread-safe. */
#ifndef KAP_TASKS_FILE_KEYS_H
#define KAP_TASKS_FILE_KEYS_H

#include "base/containers/buf.h"

#include <jansson.h>

/* The keys that the JSON body of a task may have, separated by spaces. */
#define KAP_TASK_KEYS \
    "id template-id type dbrps script status vars reload note by if-version restore-version file replace"

/* Removes the unknown keys from `file`, which is the result of kap_task_file_read(), and appends a warning about them
 * to `warning`. Returns KAP_EINVAL if there are any and the file would remove all vars, the template or the databases
 * of `stored`, which is the server's task, or NULL if the task is new. Also corrects the letter case of keys such as
 * "Vars". */
enum kap_status kap_task_file_drop_unknown_keys(json_t *file, const json_t *stored, struct kap_buf *warning,
                                                struct kap_error *err);

#endif
