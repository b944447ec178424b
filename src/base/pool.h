/* A pool of threads that run jobs in the order in which they were added. Threads are started when jobs need them, and
 * stay until the pool is freed. A job may wait. Threads: all; adding a job never waits, so the control loop may do it. */
#ifndef KAP_BASE_POOL_H
#define KAP_BASE_POOL_H

#include <stdbool.h>
#include <stddef.h>

struct kap_pool;

typedef void (*kap_job_fn)(void *arg);

/* `name` is a literal, see kap_thread_start(). NULL: the first thread cannot be started. */
struct kap_pool *kap_pool_new(const char *name, unsigned max_threads);
void kap_pool_run(struct kap_pool *p, kap_job_fn fn, void *arg);
size_t kap_pool_waiting(struct kap_pool *p); /* jobs that have not begun */
void kap_pool_free(struct kap_pool *p);      /* runs the waiting jobs first; NULL is fine */

/* Runs a job at once, in the pool of the process, which has as many threads as it has jobs. So the caller must limit the
 * number of its jobs. The thread takes the `name`, a literal. False: no thread can be started, and the job does not run. */
bool kap_run_in_background(const char *name, kap_job_fn fn, void *arg);

#endif
