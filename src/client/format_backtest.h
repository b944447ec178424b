/* What `kapacitor backtest` prints, from the result that `POST /backtests` and kap_backtest_run() give.
 * Ownership: writes into the caller's buffer. */
#ifndef KAP_CLIENT_FORMAT_BACKTEST_H
#define KAP_CLIENT_FORMAT_BACKTEST_H

#include "base/buf.h"

#include <jansson.h>

/* `show`: single alerts: "lost", "new" or "all"; NULL: none. */
void kap_format_backtest(const json_t *result, const char *show, struct kap_buf *out);
/* One line for each member of an object of results. */
void kap_format_backtests(json_t *results, struct kap_buf *out);

#endif
