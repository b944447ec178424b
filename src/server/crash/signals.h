/* Reports a crash of the process. The handler for SIGSEGV, SIGBUS, SIGFPE, SIGILL and SIGABRT appends a record (list.h)
 * to a file. It logs the signal, the version, what the thread was working on (base/threads/activity.h), and its stack.
 * Then the signal takes its usual course, so that the system can write a core file. The handler runs on the thread that
 * has crashed. */
#ifndef KAP_SERVER_CRASH_SIGNALS_H
#define KAP_SERVER_CRASH_SIGNALS_H

#include "base/threads/activity.h"

/* Installs the signal handlers. Called once, on the main thread. `version` appears in the log, and must be a string
 * literal. */
void kap_crash_signals_install(const char *version);
/* Sets the file to which crashes are appended, and the names of the server in their records. Before this call, crashes
 * are only logged. The strings are copied. */
void kap_crash_set_record_file(const char *path, const char *server_id, struct kap_str hostname);
/* Sets a function that the signal handler calls after it has written the record, unless the control loop itself has
 * crashed. If the function returns true, the other threads get half a second to send the record to the other members.
 * NULL removes the function. */
void kap_crash_set_record_hook(bool (*fn)(void *ctx), void *ctx);

/* Logs the stacks of all threads, and ends the process as if the hanging thread had crashed. Called by another thread,
 * the watchdog. */
_Noreturn void kap_crash_abort_hung_thread(const struct kap_watched_thread *hung);

#endif
