/* The watchdog detects threads that hang. Once a second, on its own thread, it checks whether the watched threads
 * (base/threads/activity.h) make progress. It logs when one does not, and ends the process if that lasts, so that the
 * service manager starts a new one and other members take over. It also sends the keep-alive messages for systemd's
 * watchdog.
 *
 * The functions are called on the main thread. */
#ifndef KAP_SERVER_CRASH_WATCHDOG_H
#define KAP_SERVER_CRASH_WATCHDOG_H

#include "base/threads/loop.h"

struct kap_watchdog;

/* Starts the watchdog, and has it watch the calling thread with a generous limit for the start of the server. The
 * caller owns *ret. */
enum kap_status kap_watchdog_new(struct kap_watchdog **ret, struct kap_error *err);
/* Runs the control loop like kap_loop_run(), and meanwhile watches the main thread with the shorter limit for that
 * loop. The main thread is not watched afterwards. */
void kap_watchdog_run_loop(struct kap_watchdog *w, struct kap_loop *loop);
/* Must be called after the loop has closed all its handles. Accepts NULL. */
void kap_watchdog_free(struct kap_watchdog *w);

#endif
