/* The warnings in the response of GET /explain/TASK, which help a user find out why a running task does not alert. They
 * are about:
 *
 * - alerts that lack options for absent or old data;
 * - points that this member received in a retention policy that the task does not read;
 * - points that this member dropped as copies of equal points.
 *
 * Threads: any. */
#ifndef KAP_API_CONSOLE_EXPLAIN_WARNINGS_H
#define KAP_API_CONSOLE_EXPLAIN_WARNINGS_H

#include "stream/engine/explain.h"

/* Writes the member "warnings", an array of sentences, into the current JSON object. Writes nothing if there are none.
 * explain.c passes this function to kap_engine_explain() as a callback. `api` is the struct kap_api, and `graph` has
 * the task's nodes. */
void kap_explain_write_warnings(void *api, const struct kap_graph *graph, struct kap_json *j);

#endif
