/* The member "warnings" of GET /explain: options that the task's alerts lack, and points that this member received and the task misses
 * because of their retention policy, or as copies. Nothing is written when there are none. Threads: all. */
#ifndef KAP_API_CONSOLE_EXPLAIN_WARNINGS_H
#define KAP_API_CONSOLE_EXPLAIN_WARNINGS_H

#include "stream/engine/explain.h"

void kap_explain_write_warnings(void *api, const struct kap_graph *graph, struct kap_json *j);

#endif
