/* The daemon: starts every room in its order, connects them, and stops them in the opposite order.
 * kap_daemon_run() returns after SIGTERM or SIGINT (or a second one, which does not wait for what is under way).
 * Threads: the caller's becomes the control loop's. */
#ifndef KAP_SERVER_DAEMON_H
#define KAP_SERVER_DAEMON_H

#include "base/error.h"

#include <stdbool.h>

struct kap_config;

/* While no server runs on the data folder: puts a backup in the place of its definitions. *ret_kept: there were some, which are
 * kept. */
enum kap_status kap_daemon_restore(const struct kap_config *config, const char *backup, bool *ret_kept,
                                   struct kap_error *err);
/* Likewise: the next start takes over the store of an earlier Kapacitor; NULL: where the configuration says that it is. */
enum kap_status kap_daemon_import(const struct kap_config *config, const char *file, struct kap_error *err);
/* Likewise: lets a single server start without the definitions that it has lost. */
enum kap_status kap_daemon_accept_loss(const struct kap_config *config, struct kap_error *err);
/* At SIGHUP: reads the configuration again, and opens the log file anew. Owned. */
typedef enum kap_status (*kap_daemon_reload_fn)(void *ctx, struct kap_config **ret, struct kap_error *err);
/* The configuration is borrowed until it returns. Failures name what could not be opened. */
enum kap_status kap_daemon_run(const struct kap_config *config, kap_daemon_reload_fn reload_fn, void *ctx,
                               struct kap_error *err);
/* Afterwards: whether the program is to be executed again, as the server has stopped only to take a new identity. */
bool kap_daemon_wants_restart(void);

#endif
