/* The watchdog checks the watched threads (base/activity.h) once a second. It logs when one hangs, and ends the process when
 * that lasts, so that the service manager starts a new one and other members take over.
 * Ownership: the caller's. Threads: the main thread, which it watches from kap_watchdog_new() on; and one of its own. */
#ifndef KAP_SERVER_CRASH_WATCHDOG_H
#define KAP_SERVER_CRASH_WATCHDOG_H

#include "base/loop.h"

struct kap_watchdog;

enum kap_status kap_watchdog_new(struct kap_watchdog **ret, struct kap_error *err);
/* As kap_loop_run(), with the limit of the control loop. The main thread is not watched afterwards. */
void kap_watchdog_run_loop(struct kap_watchdog *w, struct kap_loop *loop);
void kap_watchdog_free(struct kap_watchdog *w); /* after the loop has drained; NULL is fine */

#endif
