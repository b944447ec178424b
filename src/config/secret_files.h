/* Lists the files from which a configuration has read secrets, as for `password-file`. secrets.c implements it. */
#ifndef KAP_CONFIG_SECRET_FILES_H
#define KAP_CONFIG_SECRET_FILES_H

#include "config/config.h"

/* Calls `fn` with the path of each such file, and with whether it had no secret when the configuration was read. */
void kap_config_each_secret_file(const struct kap_config *c, void (*fn)(void *ctx, const char *path, bool was_empty),
                                 void *ctx);

#endif
