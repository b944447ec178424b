/* Tasks that fail at this member. They are started again after pauses that grow from a second to five minutes; one that then runs
 * for half a minute has recovered. */
#ifndef KAP_TASKS_FAILING_H
#define KAP_TASKS_FAILING_H

#include "base/str.h"

struct kap_tasks;

struct kap_task_failing {
    struct kap_str id;
    const char *error; /* of the last failure; "": it runs at present */
    unsigned failures; /* in a row */
};

/* Threads: all. What fn gets is borrowed for the call. */
void kap_tasks_each_failing(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_failing *f), void *ctx);

#endif
