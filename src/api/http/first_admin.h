/* The first admin, from the configuration ([auth] first-admin): created if there is no admin yet, so that a server needs no
 * manual step. Threads: any but the loop's, which a change of the users needs. */
#ifndef KAP_API_HTTP_FIRST_ADMIN_H
#define KAP_API_HTTP_FIRST_ADMIN_H

#include "config/config.h"

struct kap_users;

void kap_first_admin_make(const struct kap_config *config, struct kap_users *users);

#endif
