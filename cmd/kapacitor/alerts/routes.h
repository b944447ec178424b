/* The commands `kapacitor alert route` and `kapacitor alert raise`. The first shows who would be notified of an alert.
 * The second raises one, and shows who is notified. Both functions return the exit code, which is KAP_EXIT_FAILED if
 * the alert reaches nobody. */
#ifndef KAP_CMD_ALERTS_ROUTES_H
#define KAP_CMD_ALERTS_ROUTES_H

#include "commands.h"

/* Shows which handlers would be notified of an alert with these labels in the topic. */
int kap_alerts_show_route(struct kap_client *c, const char *topic, char **labels, size_t n);

/* The values of the flags of `alert raise`. Each is NULL if it is not given. */
struct kap_raise_flags {
    const char *by, *level, *details;
};

/* Raises an alert. `args` are the topic or schedule, the message, and any number of labels as TAG=VALUE. */
int kap_alerts_raise(struct kap_client *c, char **args, size_t n, struct kap_raise_flags flags);

#endif
