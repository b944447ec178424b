/* A backtest in a process of its own, whose lines are the answer to a request. One runs at a time; others wait for their turn.
 * Ownership: the process and its thread end with the answer. Threads: any. */
#ifndef KAP_API_V1_BACKTEST_PROCESS_H
#define KAP_API_V1_BACKTEST_PROCESS_H

#include "api/http/httpd.h"

enum { KAP_BACKTEST_FAILED = 3 }; /* the exit code of the process when its last line says why */

/* Answers with lines of JSON; `input` is copied. Too many that wait: 503. */
void kap_backtest_respond(struct kap_request *rq, struct kap_str input);

#endif
