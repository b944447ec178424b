/* Lists the files from which a configuration has read secrets, as for `password-file`. secrets.c implements it. */
#ifndef KAP_CONFIG_SECRET_FILES_H
#define KAP_CONFIG_SECRET_FILES_H

#include "config/config.h"

struct kap_secret_file {
    const char *path;
    /* The file had no secret when the configuration was read. */
    bool is_empty;
    const struct kap_secret_file *next;
};

/* Returns the first of these files, or NULL. The list is borrowed from `c`. It is empty for a configuration that
 * kap_config_override() has made. */
const struct kap_secret_file *kap_config_get_secret_files(const struct kap_config *c);

#endif
