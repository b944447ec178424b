/* Runs tests of routes for `kapacitor test`, without a server. Such a file NAME.test.yaml has cases under "routes":
 *
 *      - {name: .., labels: {team: db}, topic: alertmanager, at: 2027-01-10T03:00:00Z, notifies: [chat, schedule:db]}
 *
 * The alert is routed through the handlers and silences of the site, which is the nearest folder at or above the file
 * that has handlers/ or alertmanager.yml. The program has one thread. */
#ifndef KAP_CMD_KAPACITOR_ROUTE_TESTS_H
#define KAP_CMD_KAPACITOR_ROUTE_TESTS_H

#include "tasks/offline/test/task_test.h"

/* Returns whether the file has cases of routes. */
bool route_tests_recognize_file(const char *path);
/* Works like kap_task_test_run_file() for such a file. Of the options, it uses `run` and `verbose`. */
enum kap_status route_tests_run_file(const char *path, const struct kap_task_test_options *options, struct kap_buf *out,
                                     struct kap_task_test_result *ret, struct kap_error *err);

#endif
