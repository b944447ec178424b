/* What the definition of a task says about one of its events, whichever member runs the task. Threads: all. */
#ifndef KAP_TASKS_RULE_FACTS_H
#define KAP_TASKS_RULE_FACTS_H

#include "alerts/notify/report.h"

struct kap_tasks;

/* `ret` is not changed if the task does not exist. */
void kap_tasks_find_rule_facts(struct kap_tasks *t, const struct kap_event *ev, struct kap_arena *arena,
                               struct kap_rule_facts *ret);

#endif
