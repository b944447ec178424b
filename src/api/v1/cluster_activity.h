/* What the cluster knows of tasks: the alerts that they raised, and the activity of tasks that run on other
 * members. Other members are asked for what this one does not have.
 * Ownership: the caller's. Threads: those of routes that may wait. */
#ifndef KAP_API_V1_CLUSTER_ACTIVITY_H
#define KAP_API_V1_CLUSTER_ACTIVITY_H

#include "api/v1/api.h"
#include "tasks/activity.h"

struct activity_known;

struct activity_task {
    struct kap_task_cluster_facts known;
    struct kap_history_day days[KAP_HISTORY_DAYS];
    uint32_t messages; /* to people, in the last seven days */
};

struct activity_known *activity_known_new(const struct kap_api *api, bool is_inner);
void activity_known_free(struct activity_known *k);
/* NULL: nothing is known of it. */
const struct activity_task *activity_known_of(const struct activity_known *k, struct kap_str task);
/* For kap_task_view.known; never NULL. */
const struct kap_task_cluster_facts *activity_known_find(void *known, struct kap_str task);

/* What this member answers to others. */
void activity_known_write(const struct kap_api *api, struct kap_buf *out);

#endif
