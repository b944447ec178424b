/* The server's health checks. They poll its parts (members, disk, tasks, handlers, ..), raise each fault that they find
 * in the list of problems (base/daemon/problems.h), and end those that they no longer find. A *problem* is a fault that
 * the server reports about itself.
 *
 * The monitor runs the checks periodically, and GET /cluster/status runs them on demand. They may block, so they must
 * not run on the control loop. Several threads may run them at once. */
#ifndef KAP_API_V1_PROBLEM_CHECKS_H
#define KAP_API_V1_PROBLEM_CHECKS_H

#include "api/v1/api.h"
#include "base/daemon/problems.h"
#include "base/time/duration.h"
#include "cluster/membership/cluster_api.h"

/* A handler counts as stuck once it has accepted no delivery for this long. */
#define KAP_HANDLER_STUCK_NS (5 * KAP_S)
/* Certificates and tokens are reported this long before they expire. */
#define KAP_EXPIRES_SOON_S (14 * 24 * 3600)

/* Runs all checks. `is_periodic` is true for the monitor, and false for a request, which avoids waiting for other
 * members where it can. The result says whether one of the problems may be transient, and how far the members' clocks
 * differ. */
struct kap_cluster_check kap_problems_run_checks(const struct kap_api *api, bool is_periodic);
/* Returns true if the server waits for its cluster or its tasks wait for their state, and appends the reason to `why`.
 *
 * A new task is one that was enabled or reloaded while this member was already working. It starts on all members at
 * once, so a load balancer would have no member left if it made them unready. It counts only with `counts_new_tasks`.
 */
bool kap_api_is_unready(const struct kap_api *api, bool counts_new_tasks, struct kap_buf *why);

/* Raises problems for handlers and schedules whose alerts reach nobody. Part of kap_problems_run_checks(). */
void kap_problems_check_handlers(const struct kap_api *api);

/* Ends the problems about responders that are no longer unknown. Part of kap_problems_run_checks(). */
void kap_problems_check_responders(const struct kap_api *api);

/* Raises problems for silences that match nothing or everything. Part of kap_problems_run_checks(). */
void kap_problems_check_silences(const struct kap_api *api);

/* Raises problems for senders that are locked out, and for tokens in use that expire. Part of
 * kap_problems_run_checks(). */
void kap_problems_check_tokens(const struct kap_api *api);
/* Raises the problems about callers without credentials. Part of kap_problems_run_checks(). */
void kap_problems_check_guests(const struct kap_api *api);

/* Raises problems for this member's tasks that do not run, get no data or fail. Part of kap_problems_run_checks(). */
void kap_problems_check_tasks(const struct kap_api *api);
/* Returns true if the task, or its latest query, was failing at the last check, and appends the reason to `ret`. */
bool kap_problems_get_task_error(struct kap_str task, struct kap_buf *ret);

#endif
