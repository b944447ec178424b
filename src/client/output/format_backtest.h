/* Formats the report of the command `kapacitor backtest`. A backtest runs an alerting rule (a task) over past data
 * without sending anything, and may compare it with a second rule, such as its previous version. The input is the JSON
 * result of POST /backtests or kap_backtest_run(). The functions append to `out`, and keep no state. */
#ifndef KAP_CLIENT_FORMAT_BACKTEST_H
#define KAP_CLIENT_FORMAT_BACKTEST_H

#include "base/containers/buf.h"

#include <jansson.h>

/* Appends the report of one backtest. `show` adds a list of individual alerts. It is "lost" for those of the compared
 * rule that the tested rule does not raise, or raises only at a lower level; "new" for the opposite case; or "all". If
 * it is NULL, no alerts are listed. */
void kap_format_backtest(const json_t *result, const char *show, struct kap_buf *out);
/* Appends a summary table with one row for each backtest, followed by their errors. `results` is a JSON object that
 * maps rule IDs to results. */
void kap_format_backtests(json_t *results, struct kap_buf *out);

#endif
