/* Lists the tasks that keep failing on this member of the cluster, so that the server can report them as problems.
 *
 * A task that fails is restarted after pauses that grow from one second to five minutes (restart.c). It counts as
 * failing until it has run for half a minute. */
#ifndef KAP_TASKS_FAILING_H
#define KAP_TASKS_FAILING_H

#include "base/text/str.h"

struct kap_tasks;

/* A task that has failed and has not recovered yet. */
struct kap_task_failing {
    struct kap_str id;
    const char *error; /* The error of the latest failure, or "" if the task is running again. */
    unsigned failures; /* Number of consecutive failures. */
};

/* Calls fn() for each enabled task that is failing. `f` and its strings are valid only during the call. Thread-safe. */
void kap_tasks_each_failing(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_failing *f), void *ctx);

#endif
