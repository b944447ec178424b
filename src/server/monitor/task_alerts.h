/* Alerts about the server's own tasks, in the topic KAP_TASK_ALERTS_TOPIC: a task cannot run, or one of its nodes fails
 * for all of its points. An alert ends when its task works again. Handlers that fail and schedules that reach nobody
 * are reported there too.
 *
 * Each member checks its own tasks. Its results are distributed like posted alerts of Alertmanager, so members with the
 * same result raise one alert.
 * Ownership: `api` is borrowed. Threads: a timer checks every ten seconds. */
#ifndef KAP_SERVER_MONITOR_TASK_ALERTS_H
#define KAP_SERVER_MONITOR_TASK_ALERTS_H

#include "api/v1/api.h"

struct kap_task_alerts;

enum kap_status kap_task_alerts_new(const struct kap_api *api, struct kap_task_alerts **ret, struct kap_error *err);
void kap_task_alerts_free(struct kap_task_alerts *a); /* NULL is fine */
/* For tests: kap_task_alerts_idle() creates one without a timer, and kap_task_alerts_look() checks once on the calling
 * thread. */
struct kap_task_alerts *kap_task_alerts_idle(const struct kap_api *api);
void kap_task_alerts_look(struct kap_task_alerts *a, int64_t now_ns);

#endif
