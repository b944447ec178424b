/* Finds the settings under which the commands `test`, `check` and `backtest` run rules without a server, so that their
 * results agree with those of the site's servers.
 *
 * Only the keys that change the results of rules are read. The others may name secrets and programs that exist only on
 * the servers. */
#ifndef KAP_CMD_KAPACITOR_SITE_CONFIG_H
#define KAP_CMD_KAPACITOR_SITE_CONFIG_H

#include "lang/pipeline/graph.h"

/* The settings that change the results of rules. The struct owns nothing. */
struct site_config {
    struct kap_node_defaults defaults;
    unsigned single_messages;
};

/* Reads the settings of the configuration file at `path`. */
enum kap_status site_config_read(const char *path, struct site_config *ret, struct kap_error *err);

/* Reads the settings for the file or folder at `path` from the nearest kapacitor.conf, in that folder or above it. The
 * defaults apply if there is none, and with a warning if it cannot be read or is not valid TOML. Fails if it has an
 * invalid setting. */
enum kap_status site_config_find(const char *path, struct site_config *ret, struct kap_error *err);

#endif
