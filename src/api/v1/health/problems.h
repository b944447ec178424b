/* Presents the server's problems as JSON and as statistics, for GET /cluster/status, the console and the metrics. A
 * *problem* is a fault that the server reports about itself (base/daemon/problems.h), such as a member that is down or
 * a failing task. The functions are thread-safe, but may block. */
#ifndef KAP_API_V1_PROBLEMS_H
#define KAP_API_V1_PROBLEMS_H

#include "api/v1/resource.h"

#include <jansson.h>

/* Runs the health checks, and returns an object with the problems of all members, which the caller owns:
 * - "problem-list" has each problem as an object.
 * - "problems" and "warnings" have their sentences, split by severity.
 * - "handlers" has the handlers that accept no alerts.
 * - "certificates" has the expiry times of this member's certificates.
 *
 * It waits a few seconds for problems that may be transient, such as a task that is fetching its state. A request from
 * another member gets only this member's problems and handlers, without that wait. */
json_t *kap_problems_gather(const struct kap_api *api, struct kap_request *rq);
/* Sets "problems" and "warnings" of `object` to the sentences of this member's current problems, and "advice" to
 * an object with the advice for each sentence. Runs no check. */
void kap_problems_set_sentences(json_t *object);
/* Writes one statistic for each kind of problem that this member shows at present, with their number. */
void kap_problems_write_stats(struct kap_stat_writer *w);

#endif
