/* A queue of the messages that wait in a node for a background job (jobs.h), such as the request of an httpPost or
 * autoscale node. It lets the task's worker continue instead of blocking.
 *
 * Messages leave the queue in their order of arrival. Each is finished in its original context: the time of its entry
 * or query, and its phase of crash recovery. So the nodes below compute the same as if the worker had waited. Snapshots
 * include the queue.
 *
 * The queue is limited to 32 MiB or a quarter of the task's memory budget, whichever is less. 32 MiB hold about 40,000
 * requests for a point with ten fields.
 *
 * Ownership: struct kap_delayed must be the first member of the node's state. Threads: the worker of the node's
 * task. */
#ifndef KAP_STREAM_RUNTIME_DELAYED_MESSAGES_H
#define KAP_STREAM_RUNTIME_DELAYED_MESSAGES_H

#include "stream/runtime/jobs.h"

/* A queued point or batch. */
struct kap_delayed_message {
    struct kap_point *point;   /* A copy of the point, or NULL if the message is a batch. */
    struct kap_batch batch;    /* The batch. The time and the group in `batch.begin` are set for a point too. */
    const struct kap_sym *run; /* The value of kap_node_task_run() when the message arrived. */
    struct kap_node_job *job;  /* The job that the message waits for, or NULL. The queue releases it. */
    int64_t since_ns;          /* The monotonic time at which the message was queued. */
};

/* The queue. The node sets the first three fields. */
struct kap_delayed {
    /* Is called when a point or batch has been added, or loaded from a snapshot. It may start a job and store it in
     * `m->job`. Returns the memory size of that job. May be NULL. */
    size_t (*start)(struct kap_node *n, void *state, struct kap_delayed_message *m);
    /* Is called for the oldest point or batch when its job is done, or if it has none. Returns true if the message is
     * finished, and false if it has been given another job. */
    bool (*finish)(struct kap_node *n, void *state, struct kap_delayed_message *m);
    /* The node's job queue, which kap_delayed_done() frees. */
    struct kap_jobs *jobs;
    /* The remaining fields are private. `unstarted` is the first item of the list for which start() has not been
     * called. */
    struct kap_delayed_item *first, *last, *unstarted;
    /* Memory used by the queued messages and their jobs. */
    size_t bytes;
    /* The monotonic time until which a snapshot waits for the queue to empty, or 0 if none waits. */
    int64_t save_deadline_ns;
};

/* Cancels the jobs, and frees the queued messages. */
void kap_delayed_done(struct kap_node *n, struct kap_delayed *b);
/* Queues a copy of the point. If the queue is full, the point is dropped, which is reported as an error of the node and
 * as a problem of the server. */
void kap_delayed_add_point(struct kap_node *n, struct kap_delayed *b, const struct kap_point *p);
/* Queues a batch in the same way. Takes ownership of its points, and leaves `batch` empty. */
void kap_delayed_add_batch(struct kap_node *n, struct kap_delayed *b, struct kap_batch *batch);
/* Reports the outcome of a request from finish(). `error` is NULL on success. A wait of more than 30 s counts as a
 * failure too. */
void kap_delayed_report_result(struct kap_delayed *b, const char *error);

/* The remaining functions implement callbacks of struct kap_node_run. These three queue the message behind the waiting
 * points, and are for a node that emits points only after their jobs. */
void kap_delayed_pass_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *barrier, int in);
void kap_delayed_pass_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in);
bool kap_delayed_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in);
/* Finishes the oldest messages, as far as their jobs are done. */
bool kap_delayed_wake(struct kap_node *n, void *state);
/* Waits for the jobs when the task is being stopped, at most until the oldest message is 5 s old. */
void kap_delayed_drain(struct kap_node *n, void *state);
/* Delays a snapshot until the queue is empty, but at most until the oldest message is 1 s old. If the node may block,
 * it drains the queue instead. */
bool kap_delayed_prepare(struct kap_node *n, void *state);
/* These two save and restore the queued messages, whose jobs are started again after loading. */
void kap_delayed_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out);
enum kap_status kap_delayed_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                 struct kap_error *err);

#endif
