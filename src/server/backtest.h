/* The child process that runs one backtest for a server. A backtest runs tasks over past data to show which alerts they
 * would have raised. It has its own process so that its memory and processor time can be limited
 * (api/v1/offline/backtest_process.h starts it).
 *
 * The process reads one JSON object with the configuration and the request from standard input. It writes lines of JSON
 * to standard output: "progress" lines, and then a "result" or an "error". It sends no notifications, has no queues and
 * no stored state, and writes files only below the directory of its cache. */
#ifndef KAP_SERVER_BACKTEST_H
#define KAP_SERVER_BACKTEST_H

/* The main function of that process. Returns its exit code: 0, or KAP_BACKTEST_FAILED after an "error" line. */
int kap_daemon_backtest(void);

#endif
