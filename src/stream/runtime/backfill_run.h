/* Builds the state of a stream task from past points before the task starts (a *backfill*), so that its windows are
 * full from the beginning. The caller (inputs/backfill) reads the points, feeds them in, and gets a snapshot for the
 * live task.
 *
 * The task runs on its own offline runner (offline_runner.h), whose clock follows the points. Its outputs are disabled
 * according to kap_node_run.on_past: nothing is sent, posted, written or logged, and alert nodes keep the levels that
 * their receivers know.
 *
 * A backfill may start from a checkpoint. It then skips the points that the checkpoint already contains, which are
 * those of each group up to the newest point in the group's state.
 *
 * Ownership: a run holds a reference to the graph, and borrows everything else in its options until it is freed.
 *
 * Threads: one at a time. */
#ifndef KAP_STREAM_RUNTIME_BACKFILL_RUN_H
#define KAP_STREAM_RUNTIME_BACKFILL_RUN_H

#include "stream/runtime/services.h"

struct kap_backfill_run;

struct kap_backfill_run_options {
    struct kap_str task;
    struct kap_graph *graph;
    /* The services of the live task. Those that produce output are not used. */
    const struct kap_services *services;
    /* The checkpoint to start from. Is empty if there is none. */
    struct kap_str state;
    /* The checkpoint is from an earlier version of the script. */
    bool state_changed;
    /* Used without a checkpoint. After an edit it says, for each node index, whether that node keeps its state in the
     * live task. May be NULL. */
    const bool *kept;
    /* The time at which the checkpoint was saved. */
    int64_t state_ns;
    /* Returns the time of the newest point of the series of `p` that went into the checkpoint, or INT64_MIN if that is
     * unknown. May be NULL. */
    int64_t (*find_latest)(void *ctx, const struct kap_point *p);
    void *latest_ctx;
    /* The memory budget for the state, or 0 for no limit. */
    int64_t budget_bytes;
    /* The time of the first points that will be fed. */
    int64_t from_ns;
};

/* Creates a run, and loads the checkpoint if there is one. Returns KAP_EINVAL if the checkpoint cannot be used. */
enum kap_status kap_backfill_run_new(const struct kap_backfill_run_options *options, struct kap_backfill_run **ret,
                                     struct kap_error *err);
void kap_backfill_run_free(struct kap_backfill_run *f); /* Accepts NULL. */
/* Returns the time from which the checkpoint may lack points, so that the caller has to feed them. Returns INT64_MIN if
 * there is no checkpoint. */
int64_t kap_backfill_run_resume_time(const struct kap_backfill_run *f);
/* Returns whether the checkpoint already contains the point. */
bool kap_backfill_run_has_point(struct kap_backfill_run *f, const struct kap_point *p);
/* Feeds a past point, unless the checkpoint contains it. The points of a series must come in the order of time. Returns
 * KAP_ESTATE if a node has ended the task. */
enum kap_status kap_backfill_run_point(struct kap_backfill_run *f, const struct kap_point *p, struct kap_error *err);
/* Appends a snapshot of the resulting state, which a task with the same graph can load. */
void kap_backfill_run_save(struct kap_backfill_run *f, struct kap_buf *out);

#endif
