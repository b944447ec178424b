/* Lists the settings of the services that handlers notify, such as [pagerduty2], in a form that can be compared: with
 * those of another member, or with those at the time when a service refused an alert. Any thread may use it. */
#ifndef KAP_CONFIG_SERVICE_SETTINGS_H
#define KAP_CONFIG_SERVICE_SETTINGS_H

#include "config/config.h"

/* One key of a service. The strings are borrowed for the call that gets them. */
struct kap_service_setting {
    /* The section, and the name of the element if it has one: `[pagerduty2]` or `[[slack]] "ops"`. */
    const char *service;
    const struct kap_prop *key;
    /* The value, which may be a secret. It does not depend on the spelling or on where it was set. */
    struct kap_str value;
};

/* Calls `fn` for each key of each element of a section that is in use. `section` may be NULL. */
void kap_config_each_service_setting(const struct kap_config *c, const char *section,
                                     void (*fn)(void *ctx, const struct kap_service_setting *s), void *ctx);
/* Returns a hash of these settings, or 0 if there are none. */
uint32_t kap_config_hash_service(const struct kap_config *c, const char *section);

#endif
