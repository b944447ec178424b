/* The services (stream/runtime/services.h) that backtests and `kapacitor test` have in common. Both run a task on an
 * offline runner, with a private alert table.
 *
 * The services must be the first member of their owner's struct. One `ctx` then stands for the owner in its own
 * callbacks, and for the services in the callbacks below. Threads: one at a time. */
#ifndef KAP_TASKS_OFFLINE_SERVICES_H
#define KAP_TASKS_OFFLINE_SERVICES_H

#include "stream/runtime/services.h"

/* Sets services that send nothing, of a server named localhost with fixed IDs. The caller must add `alert_collect` and
 * `alert_command`. */
void kap_offline_init_services(struct kap_services *s);
/* Passes a recovery that the alert table raises to `alert_collect`. Like a node's event, it counts only in the
 * anonymous topic. */
void kap_offline_collect_recovery(void *ctx, struct kap_event *ev);
/* The default of `alert_end_group`. It passes the command that ends the group's alerts to `alert_command`. */
void kap_offline_end_group(void *ctx, const struct kap_alert_lookup *who, int64_t last_ns, const char *reason);

#endif
