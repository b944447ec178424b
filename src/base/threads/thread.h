/* Starts named threads, and wraps the blocking waits. The names appear in debuggers, `top -H` and profilers. New
 * threads block all signals except those for their own faults, profiling and stack dumps, so the main thread handles
 * the rest. All functions are thread-safe. */
#ifndef KAP_BASE_THREAD_H
#define KAP_BASE_THREAD_H

#include "base/threads/lock.h"

#include <semaphore.h>
#include <stdbool.h>

/* Starts a thread like pthread_create(), and returns 0 or an errno value. `name` is truncated to 15 characters. */
int kap_thread_start(pthread_t *ret, const char *name, void *(*fn)(void *arg), void *arg);

/* The signal that makes a thread log its stack (server/crash/signals.h). */
#define KAP_SIGNAL_STACK SIGRTMIN
/* Gives the main thread an alternate stack for signal handlers, so that an overflow of its own stack can be reported.
 * kap_thread_start() does the same for all other threads. */
void kap_thread_signal_stack(void);

/* Returns whether the calling thread is running an event loop of base/threads/loop.h, such as the main thread's control
 * loop, and so must not block. kap_loop_run() sets this with kap_set_on_loop(). */
bool kap_on_loop(void);
void kap_set_on_loop(bool on);

/* These functions wait for a thread to end, for a semaphore, or for `ns` nanoseconds. They are blocking waits, which
 * the watchdog (the detector of hanging threads) does not mistake for a hang (kap_wait_begin() in
 * base/threads/activity.h). They continue after a signal, and abort if they are called on the control loop. */
void kap_thread_join(pthread_t thread);
void kap_sem_wait(sem_t *sem);
void kap_sleep(int64_t ns);

#endif
