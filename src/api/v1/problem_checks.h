/* The checks that poll the parts of the server, and raise and end what they find in the list of problems
 * (base/problems.h). Threads: any that may wait, also several at a time. */
#ifndef KAP_API_V1_PROBLEM_CHECKS_H
#define KAP_API_V1_PROBLEM_CHECKS_H

#include "api/v1/api.h"
#include "base/duration.h"
#include "base/problems.h"
#include "cluster/membership/cluster_api.h"

#define KAP_HANDLER_STUCK_NS (5 * KAP_S) /* a handler may take that long for a delivery */

/* `is_periodic`: the monitor calls, and not a request. */
struct kap_cluster_check kap_problems_run_checks(const struct kap_api *api, bool is_periodic);
/* Appends why /ready fails. False: it does not. */
bool kap_api_is_unready(const struct kap_api *api, struct kap_buf *why);

/* problem_handlers.c */
void kap_problems_check_handlers(const struct kap_api *api);

/* problem_tasks.c */
void kap_problems_check_tasks(const struct kap_api *api);
/* Appends why the task, or its latest query, failed at the last check. False: it worked. */
bool kap_problems_get_task_error(struct kap_str task, struct kap_buf *ret);

#endif
