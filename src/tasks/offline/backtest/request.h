/* Parses the JSON request that the server sends to the separate process in which it runs a backtest.
 * api/v1/offline/backtests.c writes the request, and server/backtest.c reads it with this module. The keys correspond
 * to the fields of struct kap_backtest (backtest.h):
 *
 *      {"scripts": [{"name", "task", "script", "vars"}, ..], "dbrps": [{"db", "rp"}, ..], "influxdb": "",
 *       "values": "warn=78,80", "from", "to": RFC 3339, "long": "5m", "refresh": false, "silences": false,
 *       "list": false, "curve": true or a group ID, "handlers": [..],
 *       "raised": {"script": 1, "alerts": [{"id", "time"}, ..]}}
 *
 * Ownership: strings and JSON values are borrowed from the JSON tree. Threads: one at a time. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_REQUEST_H
#define KAP_TASKS_OFFLINE_BACKTEST_REQUEST_H

#include "tasks/offline/backtest/backtest.h"

/* Storage for the arrays to which a parsed struct kap_backtest points. */
struct kap_backtest_request {
    struct kap_backtest_script scripts[2];
    struct kap_dbrp *dbrps;
    struct kap_backtest_raised *raised;
};

/* Sets those fields of *ret that the request `tree` determines, and leaves the others unchanged. *ret points into
 * `storage` and `tree` afterwards. Call kap_backtest_request_done() on `storage` even after a failure. */
enum kap_status kap_backtest_read_request(const json_t *tree, struct kap_backtest_request *storage,
                                          struct kap_backtest *ret, struct kap_error *err);
void kap_backtest_request_done(struct kap_backtest_request *storage);

#endif
