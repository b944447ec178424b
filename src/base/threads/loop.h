/* A libuv event loop on which other threads can run functions. Its main use is the control loop: the loop of the main
 * thread, which runs the cluster's state machines and must never block.
 *
 * The thread that creates a loop must also run and free it. Any thread, including that one, may call kap_loop_post(),
 * kap_loop_call() and kap_loop_stop(). Functions run in the order in which they were posted. */
#ifndef KAP_BASE_LOOP_H
#define KAP_BASE_LOOP_H

#include "base/error.h"
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct kap_loop;

/* A function that runs on the loop's thread, with the `arg` that was passed along with it. */
typedef void (*kap_loop_fn)(void *arg);

/* Creates a loop that belongs to the calling thread. Aborts if libuv cannot set it up. */
struct kap_loop *kap_loop_new(void);
/* Drains the loop and frees it. All other libuv handles must have been closed. Accepts NULL. */
void kap_loop_free(struct kap_loop *l);
/* Returns the underlying libuv loop, for creating timers and sockets. */
uv_loop_t *kap_loop_uv(struct kap_loop *l);
void kap_loop_run(struct kap_loop *l);  /* Runs the loop until kap_loop_stop(). Call it only once. */
void kap_loop_stop(struct kap_loop *l); /* Makes kap_loop_run() return soon. */
/* Call this on the loop's thread after kap_loop_run(). It runs the remaining posted functions, rejects new ones, and
 * then runs the loop until no libuv handle is open. */
void kap_loop_drain(struct kap_loop *l);
/* Makes kap_loop_call() fail, also for threads that are already waiting in it. This is for a loop that will never run,
 * as after a failed startup. */
void kap_loop_refuse_calls(struct kap_loop *l);
/* Queues fn(arg) to run on the loop, and returns at once. Once kap_loop_drain() has begun, the call is dropped,
 * and the result is false. */
bool kap_loop_post(struct kap_loop *l, kap_loop_fn fn, void *arg);
/* Runs fn(arg) on the loop and waits until it has returned. On the loop's own thread it calls `fn` directly. Returns
 * false, without running `fn`, if the loop has stopped. */
bool kap_loop_call(struct kap_loop *l, kap_loop_fn fn, void *arg);

#endif
