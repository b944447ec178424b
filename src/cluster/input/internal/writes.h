/* Writes: the way of this member's points into the replicated log.
 *
 * writes.c owns a write from when it is encoded until its client has the result. Any thread may queue one, and the
 * control loop proposes it to the log. Entries without points, such as ticks, take the same way. */
#ifndef KAP_CLUSTER_INPUT_INTERNAL_WRITES_H
#define KAP_CLUSTER_INPUT_INTERNAL_WRITES_H

#include "cluster/input/internal/dedup.h"
#include "stream/engine/control_entries.h"

/* A caller that waits for the result of its points. A large batch is split into several writes, which share one
 * client. */
struct cluster_input_client {
    /* Called with `ctx` when all writes have completed. */
    kap_write_result_fn done;
    void *ctx;
    /* Receives the client and its ownership if the points are confirmed. May be NULL. */
    struct cluster_input_client **ret_client;
    /* Number of writes that have not completed yet. */
    _Atomic size_t pending_writes;
    /* At least one write was not committed. */
    _Atomic bool is_refused;
    /* At least one write has `may_lose_response`, so the client may repeat its points although they are confirmed. */
    _Atomic bool may_repeat;
    struct cluster_input_dedup_write dedup;
    /* `is_listed` is set while the client is in the list `clients`. After `is_cancelled` is set, `done` must not be
     * called. Both are guarded by `lock`. */
    bool is_listed, is_cancelled;
    LIST_ENTRY(cluster_input_client) link;
};

/* A write of this member, from when it is queued until it is committed or refused. It becomes one entry. */
struct cluster_input_write {
    /* What the replicated log sees. It must be the first field, as the log's callback casts its address. */
    struct kap_replog_write proposal;
    /* The encoded entry. */
    struct kap_buf bytes;
    /* The caller that waits for the result, or NULL. */
    struct cluster_input_client *client;
    /* Next write in the queue to the control loop. */
    struct cluster_input_write *next;
    /* Number of points in `bytes`. */
    size_t points;
    /* The dedup markers of the points. They go into the trailer, as does the Kafka bookmark. */
    struct kap_dedup_marker_writer markers;
    struct kap_buf bookmark;
    /* Identifies Kafka messages for the quarantine. If it is 0, the digest of the write is used. */
    uint64_t identity;
    /* Link in the list `proposed`, while the write has a trailer. */
    TAILQ_ENTRY(cluster_input_write) link;
    /* This write has its own entry in the log. If it is committed without one, the log took an equal write instead. */
    bool has_entry;
    /* A former view has committed this write already, so other members may have its points. */
    bool is_repeated;
};
_Static_assert(offsetof(struct cluster_input_write, proposal) == 0, "its address is cast to the struct");

/* --- writes.c: proposing writes (any thread, unless noted) --- */
/* Proposes points that only this member has, during a merge. Takes ownership of `markers`. `done` gets `input` as its
 * context. */
void cluster_input_resubmit(struct kap_cluster_input *input, const struct kap_line_batch *b,
                            struct kap_dedup_marker *markers, kap_write_result_fn done);
/* Reports that the merge has resubmitted all points, so that the newer writes of this member may follow. */
void cluster_input_end_resubmission(struct kap_cluster_input *input);
/* Waits up to 2 s until the kapacitorLoopback writes queued so far have completed. Returns false on a timeout. */
bool cluster_input_await_looped(void *cluster_input);
/* Proposes a tick, unless one is pending. */
void cluster_input_propose_tick(void *cluster_input);
/* Proposes a control entry. */
void cluster_input_propose_control_entry(void *cluster_input, struct kap_control_entry control);
/* Proposes the entry at which the replicas of a task change to the run `run_id`. */
void cluster_input_propose_change(void *cluster_input, kap_run_id run_id);
/* Frees a write that was committed or refused. After the last write of a client, it reports the result to that
 * client. */
void cluster_input_complete_write(struct kap_cluster_input *input, struct cluster_input_write *w, bool is_committed);
/* Handles a committed write whose entry this member has skipped. Queues it again if its origin (a subscription, a
 * datagram or a scrape) will not repeat it, and refuses it otherwise. Takes ownership of `w`. */
void cluster_input_repeat_or_refuse_write(struct kap_cluster_input *input, struct cluster_input_write *w);
/* Proposes all queued writes to the replicated log, or refuses them after kap_cluster_input_refuse_writes(). Runs on
 * the control loop. */
void cluster_input_propose_all(void *cluster_input);

#endif
