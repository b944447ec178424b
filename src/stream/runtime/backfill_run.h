/* The state of a stream task, filled with points of the past before the task begins. It runs on a rig of its own, on a
 * clock that follows the points. Its outputs are closed: alert nodes keep the levels that their receivers know, and nothing
 * is sent, posted, written or logged (kap_node_run.on_past).
 *
 * It may begin with a checkpoint. Points that this has already are left out: of each group those up to the latest one in
 * its state.
 * Ownership: the caller's; the graph is referenced, all else is borrowed until it is freed. Threads: one at a time. */
#ifndef KAP_STREAM_RUNTIME_BACKFILL_RUN_H
#define KAP_STREAM_RUNTIME_BACKFILL_RUN_H

#include "stream/runtime/services.h"

struct kap_backfill_run;

struct kap_backfill_run_options {
    struct kap_str task;
    struct kap_graph *graph;
    const struct kap_services *services; /* of the live task; its outputs are not used */
    struct kap_str state;                /* the checkpoint; "": none */
    bool state_changed;                  /* it is of an earlier form of the task */
    const bool *kept;                    /* without a checkpoint: see struct kap_lost_past */
    int64_t state_ns;                    /* when it was saved */
    /* The time of the latest point of a series that went into the checkpoint; INT64_MIN: not known. May be NULL. */
    int64_t (*find_latest)(void *ctx, const struct kap_point *p);
    void *latest_ctx;
    int64_t budget_bytes; /* that the state may take; 0: any */
    int64_t from_ns;      /* of the first points */
};

/* KAP_EINVAL: the checkpoint cannot be used. */
enum kap_status kap_backfill_run_new(const struct kap_backfill_run_options *options, struct kap_backfill_run **ret,
                                     struct kap_error *err);
void kap_backfill_run_free(struct kap_backfill_run *f); /* NULL is fine */
/* Points from then on may be new to the checkpoint; INT64_MIN: there is none. */
int64_t kap_backfill_run_resume_time(const struct kap_backfill_run *f);
bool kap_backfill_run_has_point(struct kap_backfill_run *f,
                                const struct kap_point *p); /* whether the checkpoint has the point */
/* Points of a series in the order of time. KAP_ESTATE: a node has ended the task. */
enum kap_status kap_backfill_run_point(struct kap_backfill_run *f, const struct kap_point *p, struct kap_error *err);
/* Appends the state, for a task of the same graph. */
void kap_backfill_run_save(struct kap_backfill_run *f, struct kap_buf *out);

#endif
