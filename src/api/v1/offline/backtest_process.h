/* Runs a backtest (a run of a script on past data) in a child process, and streams the output as the response to POST
 * /backtests. A backtest that needs too much memory or processor time then cannot harm the server.
 *
 * One backtest runs at a time, and the others wait for their turn. The process is killed when its response ends, as
 * when the client disconnects. Thread-safe. */
#ifndef KAP_API_V1_BACKTEST_PROCESS_H
#define KAP_API_V1_BACKTEST_PROCESS_H

#include "api/http/httpd.h"

/* The exit code of a backtest process that has failed, and has given the reason in its last line of output. */
enum { KAP_BACKTEST_FAILED = 3 };

/* Queues a backtest and responds to `rq` with its output, which is lines of JSON. `input` is the JSON text for the
 * standard input of the process, and is copied. Does not wait for the backtest. Responds with 503 if too many are
 * waiting. */
void kap_backtest_respond(struct kap_request *rq, struct kap_str input);

#endif
