/* What the cluster knows of tasks: the alerts that they raised, and the activity of tasks that run on other
 * members. Other members are asked for what this one does not have.
 * Ownership: the caller's. Threads: those of routes that may wait. */
#ifndef KAP_API_V1_CLUSTER_ACTIVITY_H
#define KAP_API_V1_CLUSTER_ACTIVITY_H

#include "api/v1/api.h"
#include "tasks/activity.h"

struct cluster_activity;

struct activity_task {
    struct kap_task_cluster_facts facts;
    struct kap_history_day days[KAP_HISTORY_DAYS];
    uint32_t messages; /* to people, in the last seven days */
};

struct cluster_activity *cluster_activity_new(const struct kap_api *api, bool is_inner);
void cluster_activity_free(struct cluster_activity *k);
/* NULL: nothing is known of it. */
const struct activity_task *cluster_activity_find_task(const struct cluster_activity *k, struct kap_str task);
/* For kap_task_view.find_cluster_facts; never NULL. */
const struct kap_task_cluster_facts *cluster_activity_get_facts(void *known, struct kap_str task);

/* What this member answers to others. */
void cluster_activity_write_local(const struct kap_api *api, struct kap_buf *out);

#endif
