/* What the process does when it crashes. The handler of SIGSEGV, SIGBUS, SIGFPE, SIGILL and SIGABRT appends a record
 * (server/crash/list.h) to a file, and logs the signal, the version, the work of the thread and its stack. Then the signal
 * takes its usual course, so that the system can write a core file. */
#ifndef KAP_SERVER_CRASH_SIGNALS_H
#define KAP_SERVER_CRASH_SIGNALS_H

#include "base/activity.h"

/* Once for a process, on its main thread. `version` is a literal for the log. */
void kap_crash_signals_install(const char *version);
/* From now on a crash is also recorded in that file. The strings are copied. */
void kap_crash_set_record_file(const char *path, const char *server_id, struct kap_str hostname);
/* fn(ctx) is called in the signal handler, after the record was written. If it returns true, the other threads get half a
 * second to send the record to the other members. NULL: nothing is called. */
void kap_crash_set_record_hook(bool (*fn)(void *ctx), void *ctx);

/* Logs the stacks of all threads, and ends the process as a crash of the thread that hangs. Any other thread. */
_Noreturn void kap_crash_abort_hung_thread(const struct kap_watched_thread *hung);

#endif
