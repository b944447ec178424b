/* Warns about settings of the server's environment that would otherwise be ignored, or mean something else than their
 * author expects. */
#ifndef KAP_CMD_KAPACITORD_ENVIRONMENT_H
#define KAP_CMD_KAPACITORD_ENVIRONMENT_H

#include "config/config.h"

/* Logs a warning for an unknown time zone in $TZ, an unreadable $SSL_CERT_FILE, and a relative data_dir. */
void kap_environment_log_warnings(const struct kap_config *config);

#endif
