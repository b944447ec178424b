/* Resets the password of an admin without a login, for `kapacitord reset-admin`. The command leaves a request with the
 * new password's hash in the data folder, which proves access to the machine. The server applies it at its start or at
 * SIGHUP, as an ordinary change of a user. So alerting need not stop, and the other members get the change too. */
#ifndef KAP_SERVER_ADMIN_RESET_H
#define KAP_SERVER_ADMIN_RESET_H

#include "config/config.h"

struct kap_users;

/* Writes the request for the user `name` into the configured data folder, and appends the new password to `ret`. */
enum kap_status kap_admin_reset_request(const struct kap_config *config, const char *name, struct kap_buf *ret,
                                        struct kap_error *err);
/* Applies and deletes the request, if there is one, and logs the result. Do not call it on the control loop. */
void kap_admin_reset_apply(const char *data_dir, struct kap_users *users);

#endif
