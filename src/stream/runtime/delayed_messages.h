/* The messages that wait in a node for its jobs (stream/runtime/jobs.h). They leave in their order, each with the time of its entry or
 * query and its phase of a recovery, so the nodes below compute the same as if the worker had waited.
 * Ownership: it is the first member of the node's state. Threads: the node's worker.
 * Limits: 32 MiB, or a quarter of the task's memory budget. That is about 40,000 requests for a point with ten fields. */
#ifndef KAP_STREAM_RUNTIME_DELAYED_MESSAGES_H
#define KAP_STREAM_RUNTIME_DELAYED_MESSAGES_H

#include "stream/runtime/jobs.h"

struct kap_delayed_message {
    struct kap_point *point;   /* NULL: it is a batch */
    struct kap_batch batch;    /* The time and the group in `begin` are set for a point too. */
    const struct kap_sym *run; /* kap_node_task_run() at its arrival */
    struct kap_node_job *job;  /* for which it waits; NULL: none. The backlog releases it */
    int64_t since_ns;          /* monotonic */
};

struct kap_delayed {
    /* When a point or batch has been added or loaded. It may set m->job, and returns the bytes of that. May be NULL. */
    size_t (*start)(struct kap_node *n, void *state, struct kap_delayed_message *m);
    /* For the oldest one, when its job is done. False: it has another job now. */
    bool (*finish)(struct kap_node *n, void *state, struct kap_delayed_message *m);
    struct kap_jobs *jobs; /* owned */
    /* Private: */
    struct kap_delayed_item *first, *last, *unstarted;
    size_t bytes;
    int64_t save_deadline_ns; /* A snapshot waits until then at most; 0: none does. */
};

void kap_delayed_done(struct kap_node *n, struct kap_delayed *b);
/* If the backlog is full, the points are dropped, which is an error of the node and a problem of the server. */
void kap_delayed_add_point(struct kap_node *n, struct kap_delayed *b, const struct kap_point *p);
void kap_delayed_add_batch(struct kap_node *n, struct kap_delayed *b, struct kap_batch *batch); /* takes its points */
/* In finish(): the error of a request, or NULL. A long wait counts as a failure too. */
void kap_delayed_report_result(struct kap_delayed *b, const char *error);

/* For struct kap_node_run. The first three are for a node whose output waits. */
void kap_delayed_pass_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *barrier, int in);
void kap_delayed_pass_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in);
bool kap_delayed_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in);
bool kap_delayed_wake(struct kap_node *n, void *state);
void kap_delayed_drain(struct kap_node *n, void *state); /* waits until the oldest message is 5 s old, at most */
bool kap_delayed_prepare(struct kap_node *n, void *state);
void kap_delayed_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out);
enum kap_status kap_delayed_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                 struct kap_error *err);

#endif
