/* The list of problems (base/problems.h) as the API shows it. The results are the caller's. Threads: any that may wait. */
#ifndef KAP_API_V1_PROBLEMS_H
#define KAP_API_V1_PROBLEMS_H

#include "api/v1/resource.h"

#include <jansson.h>

/* Runs the checks, and returns the problems of all members: as objects in "problem-list", and as sentences in "problems"
 * and "warnings". Also the "handlers" that accept no alerts, and the "certificates" of this member. It waits some
 * seconds for what may pass, such as a task that fetches its state. Another member gets only this member's part, at once. */
json_t *kap_problems_gather(const struct kap_api *api, struct kap_request *rq);
/* Sets "problems" and "warnings" of `object` to the sentences of this member. Runs no check. */
void kap_problems_set_sentences(json_t *object);
/* The number of problems of each kind that has any. */
void kap_problems_write_stats(struct kap_stat_writer *w);

#endif
