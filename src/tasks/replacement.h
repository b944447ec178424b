/* Keeps a task that runs from being replaced by a script that cannot start, which would stop its alerts. Most such
 * mistakes are found by a trial before anything is stored. Those that depend on the server's surroundings, such as a
 * missing file, show only in the real start, after which the former definition is put back.
 *
 * Threads: the caller holds the change lock. */
#ifndef KAP_TASKS_REPLACEMENT_H
#define KAP_TASKS_REPLACEMENT_H

#include "tasks/internal.h"

/* Returns whether `def` gives another rule to the task `old`, which is enabled and has not failed, and keeps it
 * enabled. */
bool kap_replaces_running_rule(struct kap_tasks *t, const struct kap_definition *old, const struct kap_definition *def);
/* Opens and closes the nodes of the task without any effect, and checks its queries. Returns KAP_EINVAL if its start
 * is certain to fail. */
enum kap_status kap_replacement_try_start(struct kap_tasks *t, const struct kap_definition *def, struct kap_error *err);
/* Stores and reloads `old` again after the start of `failed` has failed. Does nothing and returns false if another
 * request has changed the task since. */
bool kap_replacement_roll_back(struct kap_tasks *t, const struct kap_definition *old,
                               const struct kap_definition *failed);

#endif
