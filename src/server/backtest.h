/* The process that runs one backtest for a server. It has the configuration and the request on its standard input, and answers
 * with lines of JSON. It has no dispatcher, no queues and no state; it writes files below the folder of the cache only. */
#ifndef KAP_SERVER_BACKTEST_H
#define KAP_SERVER_BACKTEST_H

/* Returns the exit code. */
int kap_daemon_backtest(void);

#endif
