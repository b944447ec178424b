/* Background jobs for nodes. A *job* is work that waits for something outside the process, such as an HTTP request, and
 * so must not run on the worker thread that several tasks share.
 *
 * Each node has a queue (struct kap_jobs). Its jobs run in order, one at a time, on a background thread, and each
 * finished job wakes the node with kap_node_wake(). A queue belongs to a *destination*, such as the address of an
 * endpoint. The queues of a destination take turns on a limited number of threads. In a replay or a test, which has its
 * own thread, a job runs synchronously when it is added.
 *
 * Threads: call the functions on the worker of the node's task. A job may outlive its node, so it must borrow nothing
 * from the node except the services. */
#ifndef KAP_STREAM_RUNTIME_JOBS_H
#define KAP_STREAM_RUNTIME_JOBS_H

#include "stream/runtime/node.h"

#include <stdatomic.h>

struct kap_jobs;

/* A job. It is the first member of a larger struct that has the job's input and result. */
struct kap_node_job {
    /* Does the work, and should give up when `*cancel` becomes true. Returns false if it was cancelled. The job then
     * never counts as done, and the node's later jobs do not start. */
    bool (*run)(struct kap_node_job *job, const _Atomic bool *cancel);
    /* Frees the job, on the thread that releases it last. */
    void (*destroy)(struct kap_node_job *job);
    /* run() has returned true, so the node may read the result. */
    _Atomic bool is_done;
    /* The remaining fields are private. */
    struct kap_node_job *next;
    _Atomic unsigned refs;
};

/* Creates the job queue of a node. `destination` is shown to users, and must not contain credentials. */
struct kap_jobs *kap_jobs_new(struct kap_node *n, struct kap_str destination);
/* Cancels all jobs and frees the queue, without waiting for a running job. Accepts NULL. */
void kap_jobs_free(struct kap_jobs *q);
/* Appends a job, whose `run` and `destroy` the caller has set. The task fails if no thread can be started. */
void kap_jobs_add(struct kap_jobs *q, struct kap_node_job *job);
/* Releases the caller's reference to a job. Call it once for each job that was added. Accepts NULL. */
void kap_jobs_release_job(struct kap_node_job *job);

/* Reports that the node's requests fail, or that they work again if `why` is NULL. The server shows a problem for the
 * destination as long as the requests of any of its nodes fail. */
void kap_jobs_report_failure(struct kap_jobs *q, const char *why);

/* Waits for a job until the monotonic time `until_ns`, and returns whether it is done. This is for a task that is being
 * stopped. */
bool kap_jobs_await_job(struct kap_jobs *q, const struct kap_node_job *job, int64_t until_ns);
/* Prevents further jobs from starting when the task is being stopped. If a job is running, waits until it ends or is 2
 * s old. */
void kap_jobs_halt(struct kap_jobs *q);

/* Waits until all job threads have ended. Call it after all tasks have stopped, and before their services are freed. */
void kap_jobs_await_threads(void);

#endif
