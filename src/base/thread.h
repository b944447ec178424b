/* Threads with a name that debuggers, top -H and profilers show, and the ways to wait. Threads leave signals to the main
 * thread. */
#ifndef KAP_BASE_THREAD_H
#define KAP_BASE_THREAD_H

#include "base/lock.h"

#include <semaphore.h>
#include <stdbool.h>

/* As pthread_create(); returns 0 or an errno value. `name`: at most 15 characters. */
int kap_thread_start(pthread_t *ret, const char *name, void *(*fn)(void *arg), void *arg);

/* The signal that makes a thread log its stack (server/crash/signals.h). */
#define KAP_SIGNAL_STACK SIGRTMIN
/* Gives the main thread a stack for signal handlers, so that an overflow of its own stack can be reported.
 * kap_thread_start() does the same for the others. */
void kap_thread_signal_stack(void);

/* Whether this thread is running the control loop. base/loop sets it. */
bool kap_on_loop(void);
void kap_set_on_loop(bool on);

/* The control loop must not call these: see kap_wait_begin() in base/activity.h. */
void kap_thread_join(pthread_t thread);
void kap_sem_wait(sem_t *sem);
void kap_sleep(int64_t ns);

#endif
