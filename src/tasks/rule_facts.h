/* Describes the rule behind an alert event in words, such as "alerts if used is more than 90 for 5m", for the text of
 * notifications. The facts come from the task's stored definition, so this also works on a member that does not run the
 * task. Thread-safe. */
#ifndef KAP_TASKS_RULE_FACTS_H
#define KAP_TASKS_RULE_FACTS_H

#include "alerts/notify/content/report.h"

struct kap_map;
struct kap_tasks;

/* Fills *ret with what the script of the event's task says about the event. New strings are allocated in `arena`. *ret
 * is left unchanged if the task does not exist or its script cannot be evaluated.
 *
 * `cache` is NULL, or an initially empty map that keeps each evaluated script for further calls on the same thread. It
 * does not notice changes of tasks, so use it for one request only. */
void kap_tasks_find_rule_facts(struct kap_tasks *t, struct kap_map *cache, const struct kap_event *ev,
                               struct kap_arena *arena, struct kap_rule_facts *ret);
/* Frees such a map with its contents. */
void kap_tasks_free_rule_cache(struct kap_map *cache);

#endif
