/* The daemon, which is the top layer of the server. It starts all modules in order, connects them, runs the control
 * loop, and stops them in reverse order. This header also has the maintenance commands that work on the data directory
 * of a stopped server. All functions are called by the main thread of `kapacitord`, which becomes the thread of the
 * control loop. */
#ifndef KAP_SERVER_DAEMON_H
#define KAP_SERVER_DAEMON_H

#include "base/error.h"

#include <stdbool.h>

struct kap_config;
struct kap_restore_run;

/* Replaces the definitions in the data directory with a backup (backup/restore_access.h). This function and the next
 * two fail if a server is running on the data directory. */
enum kap_status kap_daemon_restore(const struct kap_config *config, struct kap_restore_run *run, struct kap_error *err);
/* Makes the next start import the BoltDB file of Kapacitor 1.x. If `file` is NULL, its path is taken from the
 * configuration. */
enum kap_status kap_daemon_import(const struct kap_config *config, const char *file, struct kap_error *err);
/* Allows a single server to start without the definitions that it has lost through damage to catalog.db. */
enum kap_status kap_daemon_accept_loss(const struct kap_config *config, struct kap_error *err);
/* Called at a reload to read the configuration again and to reopen the log file. The caller owns *ret. */
typedef enum kap_status (*kap_daemon_reload_fn)(void *ctx, struct kap_config **ret, struct kap_error *err);
/* Runs the server, and returns after SIGTERM or SIGINT has stopped it. A second such signal ends the process at once,
 * without waiting for work in progress. `config` is borrowed until the function returns. If the start fails, the error
 * names what could not be opened. */
enum kap_status kap_daemon_run(const struct kap_config *config, kap_daemon_reload_fn reload_fn, void *ctx,
                               struct kap_error *err);
/* After kap_daemon_run() has returned, says whether the program should execute itself again, because the server has
 * stopped only to take a new identity. */
bool kap_daemon_wants_restart(void);

#endif
