/* A backtest as JSON, for the process that runs it:
 *
 *     {"scripts": [{"name", "task", "script", "vars"}, ..], "dbrps": [{"db", "rp"}, ..], "influxdb": "", "values": "warn=78,80",
 *      "from", "to": RFC 3339, "long": "5m", "refresh": false, "silences": false,
 *      "handlers": [..], "raised": {"script": 1, "alerts": [{"id", "time"}, ..]}}
 *
 * Ownership: texts are borrowed from the tree. Threads: one at a time. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_REQUEST_H
#define KAP_TASKS_OFFLINE_BACKTEST_REQUEST_H

#include "tasks/offline/backtest/backtest.h"

struct kap_backtest_request {
    struct kap_backtest_script scripts[2];
    struct kap_dbrp *dbrps;
    struct kap_backtest_raised *raised;
};

/* Sets what the tree says; the rest of *ret stays. */
enum kap_status kap_backtest_read_request(const json_t *tree, struct kap_backtest_request *storage,
                                          struct kap_backtest *ret, struct kap_error *err);
void kap_backtest_request_done(struct kap_backtest_request *storage);

#endif
