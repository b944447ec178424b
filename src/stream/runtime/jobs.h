/* Work of a node that waits for something outside the process, such as a request. The jobs of one node run in order, one at a time, on a
 * background thread, and each one wakes the node. A destination has a bounded number of threads, at which its nodes take turns.
 * In a replay or a test, which has its own thread, a job runs when it is added.
 * Threads: the node's worker. A job may outlive its node, so it must borrow nothing from it but the services. */
#ifndef KAP_STREAM_RUNTIME_JOBS_H
#define KAP_STREAM_RUNTIME_JOBS_H

#include "stream/runtime/node.h"

#include <stdatomic.h>

struct kap_jobs;

struct kap_node_job { /* the first member of a larger struct */
    /* False: a stop has cancelled it. It is then never done, and the node's later jobs do not begin. */
    bool (*run)(struct kap_node_job *job, const _Atomic bool *cancel);
    void (*destroy)(struct kap_node_job *job);
    _Atomic bool is_done; /* The node may read the result. */
    /* Private: */
    struct kap_node_job *next;
    _Atomic unsigned refs;
};

/* `destination` is shown to users, and must not contain credentials. */
struct kap_jobs *kap_jobs_new(struct kap_node *n, struct kap_str destination);
void kap_jobs_free(struct kap_jobs *q); /* Cancels the jobs, and does not wait. NULL is fine. */
void kap_jobs_add(struct kap_jobs *q, struct kap_node_job *job);
void kap_jobs_release_job(struct kap_node_job *job); /* once for each job that was added; NULL is fine */

/* The destination is a problem as long as one of its nodes has a failure. NULL ends that of this node. */
void kap_jobs_report_failure(struct kap_jobs *q, const char *why);

/* These two are for a task that is being stopped. Waits for a job until that monotonic time. False: it is not done. */
bool kap_jobs_await_job(struct kap_jobs *q, const struct kap_node_job *job, int64_t until_ns);
void kap_jobs_halt(struct kap_jobs *q); /* No further job begins. One that has just begun may end first. */

/* After all tasks have stopped, and before their services end. */
void kap_jobs_await_threads(void);

#endif
