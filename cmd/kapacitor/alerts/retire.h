/* The command `kapacitor alert retire`, which removes hosts, or anything else that tags name, from all rules. */
#ifndef KAP_CMD_ALERTS_RETIRE_H
#define KAP_CMD_ALERTS_RETIRE_H

#include "alerts/alert_names.h"

struct kap_retire_flags {
    /* The values of -by and -for, or NULL. */
    const char *by, *duration;
    /* Whether -dry-run and -no-data are given. The latter belongs to other commands. */
    bool is_dry_run, wants_no_data;
};

/* Retires the things with these names, each of which is HOST or TAG=VALUE[,TAG=VALUE...]. Returns the exit code. */
int kap_alerts_retire(struct kap_client *c, char **names, size_t n, struct kap_retire_flags flags);

#endif
