/* Creates the first admin user from the configuration ([auth] first-admin), so that a new server with authentication
 * needs no manual step. */
#ifndef KAP_API_HTTP_FIRST_ADMIN_H
#define KAP_API_HTTP_FIRST_ADMIN_H

#include "config/config.h"

struct kap_users;

/* Creates the configured user unless an admin already exists, and logs the result. Do not call it on the control loop
 * (the main thread), because a change of users waits for that loop. */
void kap_first_admin_make(const struct kap_config *config, struct kap_users *users);

#endif
