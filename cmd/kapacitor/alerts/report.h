/* The subcommand `kapacitor alert report`, which open_alerts.c calls. */
#ifndef KAP_CMD_KAPACITOR_REPORT_H
#define KAP_CMD_KAPACITOR_REPORT_H

#include "commands.h"

/* The values of the flags, and the filter. Each string is NULL if it is not given. */
struct kap_report_flags {
    const char *last, *from, *to, *zone, *filter, *by;
    bool is_csv;
};

/* Prints a summary of a range, by default the last 12 hours: the open and ended incidents, who acknowledged them, and
 * the pages by day and by person. With `by` or `is_csv` it prints the figures instead (figures.h). Prints JSON if -json
 * is given, and returns the exit code. */
int kap_alerts_print_report(struct kap_client *c, const struct kap_report_flags *flags);

#endif
