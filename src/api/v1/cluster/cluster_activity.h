/* Collects cluster-wide statistics about tasks for task lists: how many alerts each task has raised, and the activity
 * (points, errors, ..) of tasks that run on other members of the cluster.
 *
 * A route creates one collection for a request, looks up its tasks, and frees it. Creating it can wait for the other
 * members, so only routes that may block can use it. */
#ifndef KAP_API_V1_CLUSTER_ACTIVITY_H
#define KAP_API_V1_CLUSTER_ACTIVITY_H

#include "api/v1/api.h"
#include "tasks/activity.h"

struct cluster_activity;

/* The cluster-wide statistics of one task. */
struct activity_task {
    /* The task's alert count, and its activity if another member runs it. */
    struct kap_task_cluster_facts facts;
    /* The alert counts of the latest days that had any, in no order. */
    struct kap_history_day days[KAP_HISTORY_DAYS];
    /* The number of notifications that all members have sent to people in the last seven days. */
    uint32_t messages;
};

/* Collects the statistics of all tasks from this member's history and from the reachable members, whose responses may
 * be up to five seconds old. For a request that comes from another member (`is_inner`), only the local history is used.
 * The caller frees the result. */
struct cluster_activity *cluster_activity_new(const struct kap_api *api, bool is_inner);
void cluster_activity_free(struct cluster_activity *k);
/* Returns the statistics of a task, borrowed from the collection, or NULL if there are none. */
const struct activity_task *cluster_activity_find_task(const struct cluster_activity *k, struct kap_str task);
/* Returns the `facts` of a task, or zeros if there are none; never NULL. This is the callback for struct kap_task_view,
 * and its context is a struct cluster_activity. */
const struct kap_task_cluster_facts *cluster_activity_get_facts(void *known, struct kap_str task);

/* Appends this member's own statistics as JSON. This is the response to the other members' GET /activity. */
void cluster_activity_write_local(const struct kap_api *api, struct kap_buf *out);

#endif
