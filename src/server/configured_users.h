/* Creates the users that the configuration asks for while the site has no admin: the one of [auth] first-admin, and
 * `anonymous` if the file says [http] auth-enabled = false. Once there is an admin, only the catalog decides who may do
 * what, so that no member's file opens a cluster. */
#ifndef KAP_SERVER_CONFIGURED_USERS_H
#define KAP_SERVER_CONFIGURED_USERS_H

#include "config/config.h"

struct kap_users;

/* Returns whether kap_configured_users_create() may have something to create. If that includes `anonymous`, callers
 * without credentials are asked to try again until then. */
bool kap_configured_users_announce(const struct kap_config *config, struct kap_users *users);
/* Creates the users, and logs the result. `may_lack_admins` says that the cluster may have admins that this member has
 * not received yet. It then does not create `anonymous`, but only extends an existing one. Do not call it on the
 * control loop (the main thread), because a change of users waits for that loop. */
void kap_configured_users_create(const struct kap_config *config, struct kap_users *users, bool may_lack_admins);

#endif
