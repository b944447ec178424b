/* Thread pools for jobs that may block. Jobs start in the order in which they were added. Threads are created on
 * demand, and remain until the pool is freed. Besides the pools that modules create, the process has one background
 * pool without a limit on its threads.
 *
 * All functions are thread-safe. Adding a job never blocks, so the control loop (the main thread's event loop) may do
 * it. */
#ifndef KAP_BASE_POOL_H
#define KAP_BASE_POOL_H

#include <stdbool.h>
#include <stddef.h>

struct kap_pool;

/* A job, which runs on a thread of the pool with the `arg` that was passed along with it. */
typedef void (*kap_job_fn)(void *arg);

/* Creates a pool of at most `max_threads` threads. `name` becomes their thread name, and must be a string literal of at
 * most 15 characters. Returns NULL if the first thread cannot be started. */
struct kap_pool *kap_pool_new(const char *name, unsigned max_threads);
/* Queues the job fn(arg). It waits in the queue while all threads are busy. */
void kap_pool_run(struct kap_pool *p, kap_job_fn fn, void *arg);
size_t kap_pool_waiting(struct kap_pool *p); /* Returns the number of jobs that have not started yet. */
/* Waits until all queued and running jobs are done, and frees the pool. Accepts NULL. */
void kap_pool_free(struct kap_pool *p);

/* Starts fn(arg) at once in the background pool. That pool has a thread for each running job, so the caller must limit
 * the number of its jobs. The thread takes the name `name`, a string literal. Returns false, and does not run the job,
 * if no thread can be started. */
bool kap_run_in_background(const char *name, kap_job_fn fn, void *arg);

#endif
