/* Compares a value with the one in the configuration, also for a secret key, which the API never shows. Implemented in
 * print.c. Thread-safe. */
#ifndef KAP_CONFIG_COMPARE_H
#define KAP_CONFIG_COMPARE_H

#include "config/config.h"

/* Returns whether the element already has the `value` of this key, however that is spelled, so that an override would
 * change nothing. Returns false if the element or the key does not exist, or the value is invalid. */
bool kap_config_has_value(const struct kap_config *c, struct kap_str section, struct kap_str element, const char *key,
                          const struct json_t *value);

#endif
