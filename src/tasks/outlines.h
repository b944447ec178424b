/* Gives the validation of definitions (api/validation) read access to the stored tasks and templates, so that it can
 * compare a new definition with the existing ones. An outline summarizes an alert node without running it: its topic,
 * its tags and what its event IDs are made of. Thread-safe. */
#ifndef KAP_TASKS_OUTLINES_H
#define KAP_TASKS_OUTLINES_H

#include "stream/nodes/alert/alert_outline.h"
#include "tasks/task.h"

/* Calls fn() with the outline of each alert node in all tasks. No lock is held during the call. The
 * outlines are cached, so each script is evaluated only once. */
void kap_tasks_each_outline(struct kap_tasks *t,
                            void (*fn)(void *ctx, struct kap_str task, const struct kap_alert_outline *a), void *ctx);
/* Returns a JSON object with the template-id, type, dbrps, script and vars of a task or template, or NULL if it does
 * not exist. The caller owns it. */
json_t *kap_tasks_get_rule(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id);
/* Returns whether the task exists and is enabled, on whichever members it runs. */
bool kap_tasks_is_enabled(struct kap_tasks *t, struct kap_str id);
/* Checks the queries of a batch task without starting it. Fails as the start would if a query or its schedule is
 * invalid. */
enum kap_status kap_tasks_check_queries(const struct kap_tasks *t, const struct kap_definition *def,
                                        struct kap_error *err);

#endif
