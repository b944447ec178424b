/* The part of `kapacitor server compare` whose first server is an Alertmanager. That keeps no history, so the command
 * looks at the open alerts of both servers again and again, and compares their receivers and muting. The program has
 * one thread. */
#ifndef KAP_CMD_KAPACITOR_COMPARE_ALERTMANAGER_H
#define KAP_CMD_KAPACITOR_COMPARE_ALERTMANAGER_H

#include <stdint.h>

struct alertmanager_trial {
    const char *alertmanager_url, *kapacitor_url;
    /* The time between two looks, and for how long they go on. With 0, they end as soon as the result is certain. */
    int64_t every_ns, for_ns;
    /* A difference counts once it has lasted this long, because the servers do not get an alert at the same moment. */
    int64_t near_ns;
};

/* Prints each difference when it is found, and then a summary. Returns the exit code, which is KAP_EXIT_FAILED if there
 * are differences, or if no alert could be compared. */
int compare_with_alertmanager(const struct alertmanager_trial *trial);

#endif
