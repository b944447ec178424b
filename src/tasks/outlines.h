/* What the validation of definitions reads of the stored tasks and templates. Threads: all. */
#ifndef KAP_TASKS_OUTLINES_H
#define KAP_TASKS_OUTLINES_H

#include "stream/nodes/alert_outline.h"
#include "tasks/task.h"

/* Calls fn, without a lock, for each alert node with a named topic. A script is evaluated only once for this. */
void kap_tasks_each_outline(struct kap_tasks *t,
                            void (*fn)(void *ctx, struct kap_str task, const struct kap_alert_outline *a), void *ctx);
/* The type, script, dbrps and vars of a task or template; the caller's. NULL: there is none. */
json_t *kap_tasks_get_rule(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id);
/* Fails as the start of a batch task does if a query or its schedule is invalid. */
enum kap_status kap_tasks_check_queries(const struct kap_tasks *t, const struct kap_definition *def,
                                        struct kap_error *err);

#endif
